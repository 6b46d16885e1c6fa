//! The paths of results that come from folders on this disk.

use std::io;
use std::path::{Component, PathBuf};

use aeterna_node_control::Session;
use aeterna_query::Query;

/// Turns the paths of results into paths from the working directory.
#[derive(Clone, Debug, Default)]
pub struct LocalPaths {
    /// Names of repositories, with their folders.
    roots: Vec<(String, PathBuf)>,
    start: PathBuf,
}

impl LocalPaths {
    pub fn of(session: &Session) -> io::Result<Self> {
        let roots = session.repositories.iter().map(|one| (one.name.clone(), one.root.clone()));
        Ok(Self { roots: roots.collect(), start: std::env::current_dir()? })
    }

    /// Returns the paths for the results of a query. The lines of another revision are not those of the file on disk.
    pub fn for_query(&self, query: &Query) -> Self {
        if query.names_revision() { Self::default() } else { self.clone() }
    }

    pub fn is_empty(&self) -> bool {
        self.roots.is_empty()
    }

    /// Returns `None` for a repository that is not on this disk, and for an empty path.
    pub fn find(&self, repository: &[u8], path: &[u8]) -> Option<Vec<u8>> {
        use std::os::unix::ffi::{OsStrExt, OsStringExt};
        let (_, root) = self
            .roots
            .iter()
            .find(|(name, _)| name.as_bytes() == repository && !path.is_empty())?;
        let file = root.join(std::ffi::OsStr::from_bytes(path));
        let shared =
            file.components().zip(self.start.components()).take_while(|(a, b)| a == b).count();
        let up = self.start.components().skip(shared).map(|_| Component::ParentDir);
        Some(
            PathBuf::from_iter(up.chain(file.components().skip(shared)))
                .into_os_string()
                .into_vec(),
        )
    }
}
