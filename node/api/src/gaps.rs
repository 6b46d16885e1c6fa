//! Converts and describes the gaps of an answer.

use aeterna_index::search as engine;

use crate::compat::shard_of;
use crate::search::{LISTED_ITEMS, MissingRepositories, Relation, Skipped};

impl Skipped {
    /// Returns the numbers of the shards among the items.
    pub fn shards(&self) -> impl Iterator<Item = u32> {
        self.items.iter().filter_map(|item| shard_of(item))
    }

    /// Returns whether the items are shards.
    pub fn is_of_shards(&self) -> bool {
        self.shards().next().is_some()
    }

    /// Returns the reason, more precisely than its code. `None` for a code that is no reason of the engine.
    pub fn gap_reason(&self) -> Option<engine::GapReason> {
        Some(self.decode()?.reason)
    }

    /// Returns the numbers of files that the index lacks, each with its cause.
    pub fn omitted_files(&self) -> Vec<(u64, String)> {
        let items = self.decode().into_iter().flat_map(|gap| gap.items);
        let files = items.filter_map(|item| match item {
            engine::GapItem::Files { count, cause } => Some((count, cause)),
            _ => None,
        });
        files.collect()
    }

    /// Lists what is missing for a searcher, to whom the numbers of shards mean nothing. The text may be empty.
    pub fn subjects(&self) -> String {
        let Some(MissingRepositories { names, count }) = &self.repositories else {
            let items = self.items.iter().filter(|item| shard_of(item).is_none());
            return items.map(String::as_str).collect::<Vec<_>>().join(", ");
        };
        let names_text = names.join(", ");
        match (count.value.saturating_sub(names.len() as u64), count.relation) {
            (0, _) => names_text,
            (more, Relation::Eq) => format!("{names_text} and {more} more"),
            (more, Relation::Gte) => format!("{names_text} and at least {more} more"),
        }
    }

    /// Returns the message, followed by the [subjects](Self::subjects).
    pub fn sentence(&self) -> String {
        match (self.subjects().as_str(), &self.repositories) {
            ("", _) => self.message.clone(),
            (subjects, Some(_)) => format!("{}; repositories: {subjects}", self.message),
            (subjects, None) => format!("{}: {subjects}", self.message),
        }
    }

    /// Converts a gap, with at most [`LISTED_ITEMS`] of its items.
    pub fn from_gap(gap: engine::Gap) -> Self {
        let mut shortened = Self::from(gap);
        shortened.items.truncate(LISTED_ITEMS);
        shortened
    }
}

impl From<engine::Gap> for Skipped {
    fn from(gap: engine::Gap) -> Self {
        Self {
            reason: gap.reason.as_str().to_owned(),
            message: gap.message,
            items: gap.items.iter().map(engine::GapItem::to_string).collect(),
            repositories: None,
        }
    }
}
