//! A server or program that is started once, by the first request for it.

use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, OnceLock};

use aeterna_testkit::services::START_TIMEOUT;
use anyhow::{Result, anyhow};

/// The outcome of the only start. A failure is kept too, so that every test reports it without another wait.
pub(super) struct OnDemand<T>(OnceLock<Result<Arc<T>, String>>);

impl<T> Default for OnDemand<T> {
    fn default() -> Self {
        Self(OnceLock::new())
    }
}

impl<T: Send + Sync + 'static> OnDemand<T> {
    /// Returns the result of the first call's `start`. Concurrent calls wait for it.
    pub(super) fn get(&self, start: impl FnOnce() -> Result<T> + Send + 'static) -> Result<Arc<T>> {
        self.0.get_or_init(|| on_lasting_thread(start)).clone().map_err(|error| anyhow!(error))
    }
}

/// Runs `start` on a thread that lasts as long as this program, because the kernel stops a server when the thread that
/// started it ends: see [`crate::servers::as_account`].
fn on_lasting_thread<T: Send + Sync + 'static>(
    start: impl FnOnce() -> Result<T> + Send + 'static,
) -> Result<Arc<T>, String> {
    let (sender, receiver) = mpsc::channel();
    std::thread::spawn(move || {
        // If the wait has timed out, sending fails and drops the server.
        if sender.send(start()).is_ok() {
            loop {
                std::thread::park();
            }
        }
    });
    match receiver.recv_timeout(START_TIMEOUT) {
        Ok(started) => started.map(Arc::new).map_err(|error| format!("{error:#}")),
        Err(RecvTimeoutError::Timeout) => {
            Err(format!("not installed and started within {START_TIMEOUT:?}"))
        }
        Err(RecvTimeoutError::Disconnected) => Err("its start panicked".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_request_starts() {
        let server = OnDemand::default();
        assert_eq!(*server.get(|| Ok(1)).unwrap(), 1);
        assert_eq!(*server.get(|| Ok(2)).unwrap(), 1);
    }

    #[test]
    fn every_request_gets_the_failure_with_its_cause() {
        let server = OnDemand::<u8>::default();
        let first = server.get(|| Err(anyhow!("no port").context("no start")));
        for outcome in [first, server.get(|| Ok(1))] {
            assert_eq!(outcome.unwrap_err().to_string(), "no start: no port");
        }
    }
}
