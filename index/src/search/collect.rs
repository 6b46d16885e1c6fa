//! Ranks verified documents, and counts their matches and facets.

use std::cmp::Ordering;
use std::collections::{BTreeMap, HashMap};

use super::facets::{most_frequent, newest};
use super::response::{Count, Counts, Facets, Relation};
use super::running::Running;
use super::verify::Verified;
use super::windows::Places;
use crate::IndexError;
use crate::document::RepositoryId;
use crate::query::dates::{DAY, month};
use crate::shard::Changed;

#[derive(Default)]
pub(crate) struct Page {
    pub(crate) results: Vec<Verified>,
    /// Cursor position after each result.
    pub(crate) places: Places,
    /// Number of candidates verified, from the first.
    pub(crate) looked_at: usize,
    /// Number of candidates known.
    pub(crate) of: usize,
    /// Cursor position of the next page.
    pub(crate) next: Option<(u64, u64)>,
}

pub(crate) struct Collector<'a> {
    pub(super) running: Running<'a>,
    matches: u64,
    lines: u64,
    documents: u64,
    languages: HashMap<&'static str, u64>,
    authors: HashMap<&'a str, u64>,
    /// Documents by the day of their last change. Computing the month of every document would take longer.
    days: HashMap<i64, u64>,
    /// Last changes of each segment's documents, if facets are requested.
    changes: Vec<&'a [Option<Changed>]>,
    pub(super) repositories: BTreeMap<RepositoryId, u64>,
}

impl<'a> Collector<'a> {
    pub(crate) fn new(running: Running<'a>) -> Result<Self, IndexError> {
        let segments = if running.request.facets { running.segments } else { &[] };
        let changes = segments
            .iter()
            .map(|segment| segment.snapshot.changes(segment.loaded, &segment.view))
            .collect::<Result<_, _>>()?;
        Ok(Self {
            running,
            changes,
            authors: HashMap::new(),
            days: HashMap::new(),
            matches: 0,
            lines: 0,
            documents: 0,
            languages: HashMap::new(),
            repositories: BTreeMap::new(),
        })
    }

    /// Counts the documents of a window, and returns them in rank order.
    pub(crate) fn take_window(&mut self, mut window: Vec<Verified>) -> Vec<Verified> {
        for verified in &window {
            self.matches += verified.matches();
            self.lines += verified.lines;
            self.documents += 1;
            let repository = self.running.repository_of(verified);
            *self.repositories.entry(repository).or_default() += 1;
            if self.running.request.facets {
                self.count_attributes(verified, repository);
            }
        }
        window.sort_by(|a, b| self.compare(a, b));
        window
    }

    fn count_attributes(&mut self, verified: &Verified, repository: RepositoryId) {
        if let Some(language) = self.running.language_of(verified) {
            *self.languages.entry(language).or_default() += 1;
        }
        let (segment, document) = (verified.segment as usize, verified.document as usize);
        if self.running.query.history.is_some() {
            let commits = self.running.segments[segment].view.commits();
            let Some(commit) = commits.of(verified.document) else { return };
            *self.days.entry(i64::from(commit.seconds).div_euclid(DAY)).or_default() += 1;
            *self.authors.entry(&commits.people[commit.author as usize]).or_default() += 1;
            return;
        }
        let Some(change) = self.changes[segment][document] else { return };
        *self.days.entry(change.seconds.div_euclid(DAY)).or_default() += 1;
        let history = self.running.segments[segment].snapshot.histories.get(&repository);
        let author = history.and_then(|history| history.authors().get(change.author as usize));
        if let Some(author) = author {
            *self.authors.entry(author).or_default() += 1;
        }
    }

    /// Compares by score, highest first. Ties are ordered by repository, path and content, so that the order does not
    /// depend on how the documents came into the index.
    fn compare(&self, a: &Verified, b: &Verified) -> Ordering {
        let place = |verified: &Verified| {
            let segment = &self.running.segments[verified.segment as usize];
            segment.view.path(verified.document)
        };
        let content = |verified: &Verified| {
            let view = &self.running.segments[verified.segment as usize].view;
            let document = view.documents.get(verified.document);
            (view.content_id(document.blob).ok(), document.attributes)
        };
        b.score
            .total_cmp(&a.score)
            .then_with(|| {
                let (a, b) = (self.running.repository_of(a), self.running.repository_of(b));
                if a == b {
                    Ordering::Equal
                } else {
                    let key = |id| (self.running.name(id), self.running.whole(id));
                    key(a).cmp(&key(b))
                }
            })
            .then_with(|| place(a).cmp(place(b)))
            .then_with(|| content(a).cmp(&content(b)))
            .then_with(|| (a.segment, a.document).cmp(&(b.segment, b.document)))
    }

    pub(crate) fn counts(&self, exact: bool) -> Counts {
        let relation = if exact { Relation::Equal } else { Relation::GreaterOrEqual };
        let count = |value| Count { value, relation };
        Counts {
            matches: count(self.matches),
            lines: count(self.lines),
            documents: count(self.documents),
        }
    }

    pub(crate) fn facets(&self, exact: bool) -> Facets {
        let most = self.running.request.facet_values;
        let languages = self.languages.iter().map(|(name, count)| ((*name).to_owned(), *count));
        let repositories =
            self.repositories.iter().map(|(id, count)| (self.running.name(*id).to_owned(), *count));
        let authors = self.authors.iter().map(|(author, count)| ((*author).to_owned(), *count));
        let mut months: HashMap<String, u64> = HashMap::new();
        for (day, count) in &self.days {
            *months.entry(month(day.saturating_mul(DAY))).or_default() += count;
        }
        let mut by_topic: HashMap<&str, u64> = HashMap::new();
        for (id, count) in &self.repositories {
            for topic in self.running.topics(*id) {
                *by_topic.entry(topic).or_default() += count;
            }
        }
        let topics = by_topic.into_iter().map(|(topic, count)| (topic.to_owned(), count));
        Facets {
            language: most_frequent(languages, most),
            repository: most_frequent(repositories, most),
            author: most_frequent(authors, most),
            updated: newest(months, most),
            topic: most_frequent(topics, most),
            kind: Vec::new(),
            exact,
        }
    }
}
