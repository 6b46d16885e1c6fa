//! Converts and describes the gaps of an answer.

use aeterna_index::search as engine;

use crate::gap_texts::{rest_of, shard_of};
use crate::notes::Note;
use crate::search::{Count, LISTED_ITEMS, MissingRepositories, Relation, Skipped};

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

    /// Returns the state of the repositories among the items.
    pub fn cause(&self) -> Option<engine::GapCause> {
        self.decode()?.cause
    }

    /// Returns a gap with the items and their number. Its reason means nothing, as lookups have reasons of their own.
    fn listed(&self) -> engine::Gap {
        let mut gap = engine::Gap::new(engine::GapReason::MatchLimit, "");
        gap.cause = self.cause();
        for item in &self.items {
            match (rest_of(item), shard_of(item)) {
                (Some(rest), _) => (gap.unlisted, gap.may_have_more) = rest,
                (None, Some(shard)) => gap.items.push(engine::GapItem::Shard(shard)),
                (None, None) => gap.items.push(engine::GapItem::Name(item.clone())),
            }
        }
        if let (Some(MissingRepositories { count, .. }), Some(_)) = (&self.repositories, gap.cause)
        {
            gap.unlisted = count.value.saturating_sub(gap.items.len() as u64);
            gap.may_have_more = count.relation == Relation::Gte;
        }
        gap
    }

    /// Adds the items of the same gap in another search.
    pub(crate) fn add_items(&mut self, other: &Self) {
        let mut all = self.listed();
        all.merge(other.listed());
        let Self { items, repositories, .. } = Self::from_gap(all);
        (self.items, self.repositories) =
            (items, repositories.or_else(|| self.repositories.take()));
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
        let Some(MissingRepositories { names, count }) =
            self.repositories.as_ref().filter(|_| self.cause().is_none())
        else {
            let mut listed = self.listed();
            listed.items.retain(|item| !matches!(item, engine::GapItem::Shard(_)));
            return listed.list();
        };
        let names_text = names.join(", ");
        match (count.value.saturating_sub(names.len() as u64), count.relation) {
            (0, _) => names_text,
            (more, Relation::Eq) => format!("{names_text} and {more} more"),
            (more, Relation::Gte) => format!("{names_text} and at least {more} more"),
        }
    }

    /// Describes the gap in one sentence, with its files or repositories.
    pub fn sentence(&self) -> String {
        Note::of_gap(self, LISTED_ITEMS).to_string()
    }

    /// Converts a gap, with at most [`LISTED_ITEMS`] of its items.
    pub fn from_gap(gap: engine::Gap) -> Self {
        let mut shortened = Self::from(gap);
        shortened.items.truncate(LISTED_ITEMS);
        shortened
    }
}

impl From<engine::Gap> for Skipped {
    fn from(mut gap: engine::Gap) -> Self {
        let is_of_repositories = gap.cause.is_some_and(engine::GapCause::names_repositories);
        let repositories = (is_of_repositories && gap.is_cut()).then(|| {
            let names = gap.names().filter_map(|item| item.split(" (").next());
            let relation = if gap.may_have_more { Relation::Gte } else { Relation::Eq };
            MissingRepositories {
                names: names.map(str::to_owned).collect(),
                count: Count { value: gap.total(), relation },
            }
        });
        // The JSON has no field for the number of other items, so the last one says it.
        if !is_of_repositories && gap.is_cut() && gap.items.len() >= LISTED_ITEMS {
            gap.items.pop();
            gap.unlisted = gap.unlisted.saturating_add(1);
        }
        let rest = gap.rest().filter(|_| !is_of_repositories);
        let items = gap.items.iter().map(engine::GapItem::to_string);
        Self {
            reason: gap.reason.as_str().to_owned(),
            items: items.chain(gap.files).chain(rest).collect(),
            message: gap.message,
            repositories,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::search::SearchAnswer;

    #[test]
    fn failed_shards_are_counted_beyond_those_that_are_listed() {
        let mut gap =
            engine::Gap::new(engine::GapReason::ShardUnavailable, "node-2 does not answer");
        gap.items.extend((0..12).map(engine::GapItem::Shard));
        let mut outcome = engine::SearchOutcome::default();
        outcome.skipped.push(gap);
        let answer = SearchAnswer::from_outcome(outcome, 16);
        assert_eq!(answer.stats.shards.failed, 12);
        assert_eq!(Vec::from_iter(answer.skipped[0].shards()), Vec::from_iter(0..10));
        assert_eq!(answer.skipped[0].gap_reason(), Some(engine::GapReason::ShardUnavailable));
    }

    #[test]
    fn a_list_that_is_cut_keeps_its_number_in_the_api() {
        let of_files = engine::Gap::new(engine::GapReason::ManifestUnread, "unread");
        for (gap, first, both) in [
            (engine::GapCause::Failed.gap(), "19 and 4 more", "19 and 18 more"),
            (of_files, "18 and 5 more", "18 and 19 more"),
        ] {
            let from = |start: u32| {
                Skipped::from_gap(
                    gap.clone().with_names((start..start + 14).map(|one| one.to_string())),
                )
            };
            let mut skipped = from(10);
            assert!(skipped.sentence().contains(first), "{skipped:?}");
            skipped.add_items(&from(30));
            assert!(skipped.sentence().contains(both), "{skipped:?}");
            assert_eq!(skipped.items.len(), LISTED_ITEMS);
        }
    }
}
