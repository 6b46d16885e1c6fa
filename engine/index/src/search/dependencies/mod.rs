//! Answers `type:dependency`.
//!
//! Nothing is stored for it. Paths and trigrams select the manifests and lock files that may name a package, and the
//! readers of [`aeterna_dependencies`] verify them. A manifest's versions depend on other files, such as its lock file,
//! so one document is read for each selected revision that has it. A build or configuration file that names the package
//! without an entry makes the answer incomplete.

mod compile;
mod mentions;
mod paths;
mod readers;
mod results;
mod revisions;
mod unread;
mod verify;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use aeterna_dependencies::{Entry, Mention};

pub(crate) use self::compile::Package;
pub use self::paths::{affects_dependencies, decides_dependencies};
pub(crate) use self::readers::Readers;
use self::unread::UnreadFile;
pub(crate) use self::unread::reason;
use crate::document::RevisionName;

/// An entry of a document, with the revisions that have it.
struct Found {
    entry: Entry,
    revisions: Vec<RevisionName>,
}

impl Found {
    fn is_in(&self, revision: &str) -> bool {
        self.revisions.iter().any(|name| name == revision)
    }
}

/// The entries and mentions of one package in one document.
#[derive(Default)]
struct Manifest {
    /// The entries of all versions, by position.
    entries: Vec<Found>,
    mentions: Vec<Mention>,
}

/// What a search has learnt about the manifests and lock files of one segment.
#[derive(Default)]
pub(crate) struct Manifests {
    /// By document and atom, so that neither a result nor a mention has a file parsed again.
    read: BTreeMap<(u32, usize), Arc<Manifest>>,
    /// The first few documents that could not be read, each with the cause.
    unread: BTreeSet<UnreadFile>,
}
