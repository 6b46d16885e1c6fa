//! Queries that are compiled once and tested against many small indexes.

use aeterna_query::{About, HistoryKind, Query};

use super::query::{Compiled, compile};
use crate::document::{ForgeTexts, RepositoryInfo};
use crate::rounds::complete;
use crate::search::candidates::screen;
use crate::search::candidates::segment::candidates;
use crate::search::gaps::unindexed::may_match;
use crate::search::results::response::{Limits, SearchFailure, Visible};
use crate::search::running::budget::{Budget, Cancel};
use crate::search::running::pace::Pace;
use crate::shard::Snapshot;

/// A compiled query. Relative dates in it count from the time at which its [`Query`] was made.
pub struct PreparedQuery {
    compiled: Compiled,
    query: Query,
}

impl PreparedQuery {
    /// Compiles a query.
    ///
    /// # Errors
    /// When the query is invalid.
    pub fn compile(query: &Query) -> Result<Self, SearchFailure> {
        Ok(Self { compiled: compile(query)?, query: query.clone() })
    }

    /// The query that was compiled.
    pub fn query(&self) -> &Query {
        &self.query
    }

    /// The kind of documents that the query searches.
    pub fn about(&self) -> About {
        self.compiled.about
    }

    /// The kind of results of a history query; `None` for other queries.
    pub fn history(&self) -> Option<HistoryKind> {
        self.compiled.history
    }

    /// Whether the query needs the symbols of files.
    pub fn asks_for_definitions(&self) -> bool {
        self.compiled.asks_for_definitions()
    }

    /// Whether the query needs the repository's `CODEOWNERS`.
    pub fn asks_for_owners(&self) -> bool {
        self.compiled.asks_for_owners()
    }

    /// Returns false if the query's filters exclude the whole repository.
    pub fn covers(&self, repository: &RepositoryInfo, texts: &ForgeTexts) -> bool {
        may_match(&self.compiled, repository, texts)
    }

    /// Returns false if filters and trigrams rule out every document, including those without indexed text. It reads no content.
    pub(crate) fn has_candidates(&self, snapshot: &Snapshot) -> Result<bool, SearchFailure> {
        let budget = Budget::start(&Limits::default(), None, Cancel::default());
        for loaded in &snapshot.segments {
            let outline = loaded.segment.paged_view()?.outline;
            let may_have_gaps = self.compiled.dependencies || outline.lacks_text;
            if !may_have_gaps && !screen::may_match(&self.compiled, loaded, outline) {
                continue;
            }
            let pace = Pace::alone(&budget);
            let found =
                complete(candidates(&self.compiled, snapshot, loaded, None, &Visible::All, pace))?;
            let has_unread = found.manifests.lock().has_unread();
            if has_unread
                || !found.omitted.is_empty()
                || !found.unsearched.iter().all(|(_, changes)| changes.is_empty())
                || found.left_out.has_selected()
                || budget.has_run_out()
                || !complete(found.read_lists(&self.compiled))?.may.is_empty()
            {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
