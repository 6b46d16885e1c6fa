//! A file or folder at a revision, and its URLs.

use crate::links;

#[derive(Clone, Debug)]
pub(crate) struct Location {
    pub repository: String,
    pub path: Vec<u8>,
    /// Empty for the default branch.
    pub revision: String,
}

impl Location {
    pub(crate) fn new(repository: &str, path: &[u8], revision: &str) -> Self {
        Self {
            repository: repository.to_owned(),
            path: path.to_vec(),
            revision: revision.to_owned(),
        }
    }

    pub(crate) fn with_path(&self, path: &[u8]) -> Self {
        Self::new(&self.repository, path, &self.revision)
    }

    /// Links to a page such as `blame`.
    pub(crate) fn link(&self, kind: &str) -> String {
        links::path(kind, &self.repository, &self.path, &self.revision)
    }

    /// Returns the URL at which a route of the API, such as `/file`, reads this location.
    pub(crate) fn api(&self, route: &str) -> String {
        links::api(&self.repository, route) + &links::api_path(&self.path, &self.revision)
    }
}
