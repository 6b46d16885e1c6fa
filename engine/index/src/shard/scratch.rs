//! Temporary indexes of a few documents, such as the files that a push has changed.

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;

use super::Shard;
use super::past::PastRevisions;
use crate::IndexError;
use crate::options::ShardOptions;
use crate::search::{PreparedQuery, SearchFailure, SearchOutcome, SearchRequest, Searcher};

/// A shard that searches of its [`ShardSet`](super::ShardSet) do not see. Its folder is removed on drop, or after a
/// crash when the set is opened.
pub struct Scratch {
    shard: Arc<Shard>,
    /// Unlike the searcher of the set, it never reads revisions that the shard lacks.
    searcher: Searcher,
}

impl Scratch {
    pub(super) fn create(folder: PathBuf, options: &ShardOptions) -> Result<Self, IndexError> {
        let options = ShardOptions { threads: 1, ..options.clone() };
        let searcher = Searcher::new(1, PastRevisions::new(folder.join("past"), &options)?)?;
        Ok(Self { shard: Arc::new(Shard::open(&folder, 0, options)?), searcher })
    }

    /// The shard, for adding documents.
    pub fn shard(&self) -> &Shard {
        &self.shard
    }

    /// Returns false if a search for the query would find nothing, and skip no file. It is much faster than the search.
    ///
    /// # Errors
    /// When the index cannot be read.
    pub fn has_candidates(&self, query: &PreparedQuery) -> Result<bool, SearchFailure> {
        match query.history() {
            Some(_) => query.has_candidates(&self.shard.commit_view()),
            None => query.has_candidates(&self.shard.snapshot()),
        }
    }

    /// Searches the shard. This blocks.
    ///
    /// # Errors
    /// When the query is invalid, or the index cannot be read.
    pub fn find(&self, request: &SearchRequest) -> Result<SearchOutcome, SearchFailure> {
        self.searcher.start(vec![Arc::clone(&self.shard)], 1, request, None).response()
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        self.shard.close();
        if let Err(error) = fs::remove_dir_all(&self.shard.folder) {
            tracing::warn!(%error, "cannot remove a temporary index; the next start removes it");
        }
    }
}
