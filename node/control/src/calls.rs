//! The requests that commands send, and their answers. Commands of release 0.2 send a [`Request`](crate::Request)
//! instead.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use crate::messages::{Directory, Needs};
use crate::selection::Select;

/// No variant may have the name of one of [`Request`](crate::Request), as both arrive on the same socket.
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
}

/// A line that the server sends after a [`Call`]. Each but [`Self::Progress`] is the last.
#[derive(Debug, Serialize, Deserialize)]
pub enum Outcome<T> {
    Progress(String),
    Answer(T),
    Failed(String),
    /// The server is stopping, and has done nothing.
    Stopping,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct FolderSize {
    pub root: PathBuf,
    pub repository: String,
    /// The space that the repository takes in the cache. Its folders share it.
    pub bytes: u64,
}
