//! The server's second answer, for which it compares the stamps of the files while the search runs.

use std::path::PathBuf;
use std::thread::JoinHandle;

use aeterna_node_control::{ControlError, Home, Select, Selected};

use crate::visits::Visits;
use crate::walk::Walk;

pub(crate) struct Comparison {
    /// The directories of the request, as they were typed.
    directories: Vec<PathBuf>,
    /// `None` if no thread could be started.
    request: Option<JoinHandle<Result<Selected, ControlError>>>,
}

impl Comparison {
    pub(crate) fn start(directories: Vec<PathBuf>, select: Select) -> Self {
        let request = std::thread::Builder::new().spawn(|| Home::of_user().select_again(select));
        Self { directories, request: request.ok() }
    }

    /// Waits for the entries that may match. Without an answer, these are all.
    pub(crate) fn finish(self, walk: &Walk<'_>) -> Visits {
        let selected = self.request.and_then(|request| request.join().ok()?.ok());
        let mut places = selected.unwrap_or_default().places.into_iter();
        let mut visits = Visits::everything(walk);
        for directory in &self.directories {
            match places.next().flatten() {
                Some(places) => visits.narrow(walk, directory, &places),
                None => walk.messages.debug(format_args!(
                    "no comparison of sizes and times for {}: all its files are read",
                    directory.display()
                )),
            }
        }
        visits
    }
}
