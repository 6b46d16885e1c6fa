//! The calls that commands send, and their outcomes. A server also answers the commands of the previous release, so the
//! JSON of existing variants must not change.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use crate::messages::{Directory, Needs};
use crate::selection::Select;

#[derive(Debug, Serialize, Deserialize)]
pub enum Call<S = Select> {
    /// Answered with a [`Selected`](crate::Selected).
    Select(S),
    /// Indexes the project of a directory. Answered with a [`Session`](crate::Session) for requests through the
    /// [HTTP socket](crate::Home::http_socket). The server opens a port only for a browser, and leaves
    /// out the page if it cannot.
    OpenProject { directory: Directory, needs: Needs, for_browser: bool },
    /// Indexes only the text of a directory's project. Answered with the roots of its folders.
    AddFolder(Directory),
    /// Answered with a list of [`FolderSize`].
    ListFolders,
    /// Removes the folders at and below a path from the cache, or else the project of that path. Answered with their
    /// roots.
    ForgetFolders(PathBuf),
    /// Indexes directories in the background. Answered with [`Outcome::Done`].
    Index(Vec<PathBuf>),
    /// Answered with [`Outcome::Done`].
    Stop,
}

/// A line that the server sends after a [`Call`]. Each but [`Self::Progress`] is the last.
#[derive(Debug, Serialize, Deserialize)]
pub enum Outcome<T = ()> {
    Progress(String),
    Answer(T),
    /// The answer to a call that returns nothing. [`Home::call`](crate::Home::call) returns it as `()`.
    Done,
    Failed(String),
    /// The server is stopping, and has done nothing.
    Stopping,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct FolderSize {
    pub root: PathBuf,
    pub repository: String,
    /// The space that the repository takes in the cache. Its folders share it.
    pub bytes: u64,
}

#[cfg(test)]
mod tests {
    use serde_json::{json, to_value};

    use super::*;
    use crate::{Build, Envelope};

    #[test]
    fn every_release_can_stop_and_replace_the_server_of_another() {
        let stop = Envelope { build: Build::current(), request: <Call>::Stop };
        let stop = to_value(stop).unwrap();
        assert_eq!(stop["request"], json!("Stop"));
        assert!(stop["build"]["version"].is_array());
        assert!(stop["build"]["modified"].is_u64());
        assert_eq!(to_value(<Outcome>::Stopping).unwrap(), json!("Stopping"));
    }
}
