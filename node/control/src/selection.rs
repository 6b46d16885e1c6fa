//! The request with which `aeterna grep` asks which files it must read.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use crate::calls::Outcome;
use crate::messages::{Directory, Places};

/// Asks in which files ripgrep may find a match.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Select {
    pub directories: Vec<Directory>,
    /// Regular expressions; every match satisfies at least one.
    pub alternatives: Vec<String>,
    /// ripgrep's working directory, and its file of rules for all repositories.
    pub start: PathBuf,
    pub global_rules: Option<PathBuf>,
    /// The text of the caller's `/proc/self/mountinfo`. A container or sandbox may show it other files than the server.
    pub mounts: Option<String>,
    /// Whether flags may select files that are skipped by default.
    pub wants_excluded: bool,
    /// Files with these endings are always candidates: the caller decompresses them, so the index lacks their text.
    pub suffixes: Vec<String>,
    /// Asks for the names of all files of one directory, instead of for those that may match.
    pub lists_files: bool,
    /// Asks for an answer at once, without comparing the stamps of watched files.
    pub trusts_watcher: bool,
}

/// The answer to a [`Select`].
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Selected {
    /// One entry for each directory; `None` if all its files must be searched.
    pub places: Vec<Option<Places>>,
    /// With [`Select::lists_files`], the files that a ripgrep without flags prints. The candidates are then the entries
    /// whose files are not known.
    pub listed: Vec<Listed>,
    /// Whether the candidates may lack files because of [`Select::trusts_watcher`].
    pub is_watched: bool,
}

impl Selected {
    /// Returns this as an [`Outcome::Answer`] in JSON. A list of files has megabytes, and the server's crate is cold.
    #[inline(never)]
    pub fn to_answer(&self) -> serde_json::Result<Vec<u8>> {
        serde_json::to_vec(&Outcome::Answer(self))
    }
}

/// The files in one directory.
#[derive(Debug, Serialize, Deserialize)]
pub struct Listed {
    /// The path from the directory of the request; empty for that one itself.
    pub directory: String,
    /// The names, separated by `/`.
    pub names: String,
}
