//! The list of the indexed folders. Only the server writes it. `aeterna grep` reads it to learn whether a folder has an
//! index for which a server is worth starting.

use std::path::{Path, PathBuf};
use std::{fs, io};

use serde::{Deserialize, Serialize};

use crate::home::Home;

const FILE: &str = "folders.json";

/// A folder can be listed with several repositories, because two clones in one project cannot share theirs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IndexedFolder {
    pub root: PathBuf,
    pub repository: String,
}

impl IndexedFolder {
    /// Returns the root of the innermost of these folders that contains a directory.
    pub fn root_around<'a>(folders: &'a [Self], directory: &Path) -> Option<&'a Path> {
        let roots = folders.iter().map(|folder| folder.root.as_path());
        roots.filter(|root| directory.starts_with(root)).max_by_key(|root| root.as_os_str().len())
    }
}

impl Home {
    /// A list that cannot be read counts as empty. The next server then removes the folders from the cache.
    pub fn indexed_folders(&self) -> Vec<IndexedFolder> {
        let text = self.check_private().and_then(|()| fs::read(self.path().join(FILE)));
        text.ok().and_then(|text| serde_json::from_slice(&text).ok()).unwrap_or_default()
    }

    pub fn store_indexed_folders(&self, folders: &[IndexedFolder]) -> io::Result<()> {
        let path = self.path().join(FILE);
        let partial = path.with_added_extension("partial");
        fs::write(&partial, serde_json::to_vec(folders)?)?;
        fs::rename(&partial, &path)
    }
}
