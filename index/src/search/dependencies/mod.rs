//! Answers `type:dependency`.
//!
//! Nothing is stored for it. Paths and trigrams select the manifests and lock files that may name a package, and the
//! readers of [`aeterna_dependencies`] verify them. A manifest's versions depend on other files, such as its lock file,
//! so one document is read for each selected revision that has it.

mod compile;
mod readers;
mod results;
mod revisions;
mod unread;
mod verify;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, LazyLock};

use aeterna_dependencies::{Entry, context_pattern};
use regex::bytes::Regex;

pub(crate) use self::compile::Package;
pub(crate) use self::readers::Readers;
pub(crate) use self::unread::{UNREAD_MANIFESTS, reason};
use crate::document::RevisionName;

/// An entry of a document, with the revisions in which it matches.
struct Found {
    entry: Entry,
    revisions: Vec<RevisionName>,
}

impl Found {
    fn is_in(&self, revision: &str) -> bool {
        self.revisions.iter().any(|name| name == revision)
    }
}

/// What a search has learnt about the manifests and lock files of one segment.
#[derive(Default)]
pub(crate) struct Manifests {
    /// The matches by document and atom, so that making a result does not parse its file again.
    found: BTreeMap<(u32, usize), Arc<[Found]>>,
    /// The first few documents that could not be read, each with the cause.
    unread: BTreeSet<(u32, String)>,
}

/// Returns whether a file can affect the answer to `type:dependency`.
pub fn affects_dependencies(path: &[u8]) -> bool {
    static PATHS: LazyLock<Option<Regex>> = LazyLock::new(|| Regex::new(&context_pattern()).ok());
    PATHS.as_ref().is_none_or(|paths| paths.is_match(path))
}
