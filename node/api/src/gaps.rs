//! Converts and describes the gaps of an answer.

use aeterna_index::search::{self as engine, GapCause, GapItem, GapReason};

use crate::notes::Note;
use crate::search::{Count, GapSubject, LISTED_ITEMS, MissingRepositories, Relation, Skipped};

impl Skipped {
    /// Returns a gap without subjects. Lookups have reasons that the engine lacks.
    pub fn new(reason: &str, message: impl Into<String>) -> Self {
        Self {
            reason: reason.to_owned(),
            cause: Some(reason.to_owned()),
            subjects: Vec::new(),
            more: None,
            message: message.into(),
            brief: None,
            items: Vec::new(),
            repositories: None,
        }
    }

    pub fn add_name(&mut self, name: &str) {
        self.subjects.push(GapSubject::named(name));
        self.items.push(name.to_owned());
    }

    /// Returns the numbers of the shards among the subjects.
    pub fn shards(&self) -> impl Iterator<Item = u32> {
        self.subjects.iter().filter_map(|subject| subject.shard)
    }

    /// Returns whether the subjects are shards.
    pub fn is_of_shards(&self) -> bool {
        self.shards().next().is_some()
    }

    /// Returns the reason, more precisely than its code. `None` for a code that is no reason of the engine.
    pub fn gap_reason(&self) -> Option<GapReason> {
        let broad = GapReason::from_name(&self.reason)?;
        let finer = match self.cause() {
            Some(cause) => Some(cause.reason()),
            None => self.cause.as_deref().and_then(GapReason::from_name),
        };
        Some(finer.filter(|finer| finer.broad() == broad).unwrap_or(broad))
    }

    /// Returns the cause, if it says more than a reason and this release knows it.
    pub fn cause(&self) -> Option<GapCause> {
        GapCause::from_name(self.cause.as_deref()?)
    }

    /// Returns whether two gaps differ only in their subjects. A message may have details, such as the name of a node.
    pub fn is_like(&self, other: &Self) -> bool {
        self.reason == other.reason && self.cause == other.cause && self.message == other.message
    }

    /// Returns `None` if the reason is none of the engine's.
    pub fn to_gap(&self) -> Option<engine::Gap> {
        Some(engine::Gap { reason: self.gap_reason()?, ..self.listed() })
    }

    /// Like [`Self::to_gap`] for any gap, but its reason means nothing.
    pub(crate) fn listed(&self) -> engine::Gap {
        let mut gap = engine::Gap::new(GapReason::MatchLimit, &self.message);
        if self.cause.is_none() {
            gap.items.extend(self.items.iter().cloned().map(GapItem::Name));
            return gap;
        }
        gap.cause = self.cause();
        let counts_files = self.subjects.iter().any(|subject| subject.file_count.is_some());
        for item in self.subjects.iter().cloned().filter_map(GapSubject::into_item) {
            match item {
                GapItem::Subject(file) if counts_files => gap.files.push(file),
                item => gap.items.push(item),
            }
        }
        if let Some(more) = self.more {
            gap.unlisted = more.value;
            gap.may_have_more = more.relation == Relation::Gte;
        }
        gap
    }

    /// Adds the subjects of the same gap in another search.
    pub(crate) fn add_items(&mut self, other: &Self) {
        let mut all = self.listed();
        all.merge_overlapping(other.listed());
        let merged = Self::from_gap(all);
        self.items = merged.items;
        if self.cause.is_some() {
            self.subjects = merged.subjects;
            self.more = merged.more;
        }
        if merged.repositories.is_some() {
            self.repositories = merged.repositories;
        }
    }

    /// Returns whether the gap counts files that are not wholly indexed.
    pub fn counts_omitted_files(&self) -> bool {
        let is_count =
            |item: &GapItem| matches!(item, GapItem::Omitted { .. } | GapItem::Files { .. });
        self.listed().items.iter().any(is_count)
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

impl MissingRepositories {
    /// Lists the names, and counts the others.
    pub fn list(&self) -> String {
        let names = self.names.join(", ");
        match (self.count.value.saturating_sub(self.names.len() as u64), self.count.relation) {
            (0, _) => names,
            (more, Relation::Eq) => format!("{names} and {more} more"),
            (more, Relation::Gte) => format!("{names} and at least {more} more"),
        }
    }
}

impl From<engine::Gap> for Skipped {
    fn from(mut gap: engine::Gap) -> Self {
        let relation = if gap.may_have_more { Relation::Gte } else { Relation::Eq };
        let mut repositories = None;
        let mut rest = None;
        if gap.is_cut() && gap.cause.is_some_and(GapCause::names_repositories) {
            let names = gap.names().map(str::to_owned).collect();
            let count = Count { value: gap.total(), relation };
            repositories = Some(MissingRepositories { names, count });
        } else if gap.is_cut() {
            // For clients that do not read `more`, the last item says the number.
            if gap.items.len() >= LISTED_ITEMS {
                gap.items.pop();
                gap.unlisted = gap.unlisted.saturating_add(1);
            }
            rest = gap.rest();
        }
        let more = gap.is_cut().then_some(Count { value: gap.unlisted, relation });
        let mut listed = gap.items;
        listed.extend(gap.files.into_iter().map(GapItem::Subject));
        Self {
            reason: gap.reason.as_str().to_owned(),
            cause: Some(gap.cause.map_or_else(|| gap.reason.name().to_owned(), GapCause::name)),
            items: listed.iter().map(GapItem::to_string).chain(rest).collect(),
            subjects: listed.into_iter().map(GapSubject::from).collect(),
            more,
            message: gap.message,
            brief: gap.brief,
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
        assert_eq!(Vec::from_iter(answer.skipped[0].shards()), Vec::from_iter(0..12));
        assert_eq!(answer.skipped[0].items.len(), LISTED_ITEMS);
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
