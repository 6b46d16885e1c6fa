//! How much of each repository is indexed, and how much space that takes. No segment is read for this.

use std::collections::BTreeMap;
use std::sync::Arc;

use roaring::MultiOps;

use super::snapshot::Loaded;
use super::{Coverage, Shard};
use crate::document::{RepositoryId, RepositoryInfo};

/// The bytes of a segment with several repositories are divided by their numbers of documents.
#[derive(Clone, Debug)]
pub struct RepositoryTally {
    /// Name and attributes.
    pub info: Arc<RepositoryInfo>,
    /// Number of documents of all revisions.
    pub documents: u64,
    /// Number of documents whose definitions are still to be extracted.
    pub unparsed: u64,
    /// Whether the last changes of some files are still to be read.
    pub lacks_last_changes: bool,
    /// `None` until the commits are listed.
    pub coverage: Option<Coverage>,
    /// Size of the text before compression.
    pub text_bytes: u64,
    /// Size of the index of text and definitions.
    pub index_bytes: u64,
    /// Size of the index of commits.
    pub history_bytes: u64,
}

/// A repository's documents in a segment, and those of all repositories.
struct Share {
    id: RepositoryId,
    own: u64,
    all: u64,
}

impl Share {
    fn of(&self, bytes: u64) -> u64 {
        bytes.saturating_mul(self.own) / self.all.max(1)
    }
}

fn shares(loaded: &Loaded) -> impl Iterator<Item = Share> {
    let all = u64::from(loaded.alive.count());
    loaded.live.repositories().into_iter().filter_map(move |id| {
        Some(Share { id, own: loaded.live.of(id)?.values().union().len(), all })
    })
}

impl Shard {
    /// Returns a number that changes whenever [`Shard::tallies`] may have changed.
    pub fn tally_stamp(&self) -> u64 {
        self.snapshot().state() ^ self.commit_shard().snapshot().state().rotate_left(1)
    }

    /// Counts the documents, commits and bytes of each repository.
    pub fn tallies(&self) -> Vec<RepositoryTally> {
        let code = self.snapshot();
        let commits = self.commit_shard().snapshot();
        let mut all = BTreeMap::new();
        for (id, info) in &code.infos {
            let tally = RepositoryTally {
                info: Arc::clone(info),
                documents: 0,
                unparsed: 0,
                lacks_last_changes: code.history_pending(*id),
                coverage: commits.manifest.repositories.get(id).and_then(|state| state.coverage),
                text_bytes: 0,
                index_bytes: 0,
                history_bytes: 0,
            };
            all.insert(*id, tally);
        }
        for loaded in &code.segments {
            for share in shares(loaded) {
                let Some(tally) = all.get_mut(&share.id) else { continue };
                tally.documents += share.own;
                tally.unparsed += if loaded.symbols_due() { share.own } else { 0 };
                tally.text_bytes += share.of(loaded.entry.content_bytes);
                tally.index_bytes += share.of(loaded.bytes());
            }
        }
        if self.is_of_code() {
            for loaded in &commits.segments {
                for share in shares(loaded) {
                    let Some(tally) = all.get_mut(&share.id) else { continue };
                    tally.history_bytes += share.of(loaded.bytes());
                }
            }
        }
        all.into_values().collect()
    }
}
