//! Ranks verified documents, and counts their matches and facets.

use std::cmp::Ordering;
use std::collections::{BTreeMap, HashMap};

use aeterna_query::dates::{DAY, month};

use super::facets::{most_frequent, newest};
use crate::IndexError;
use crate::document::RepositoryId;
use crate::search::candidates::file_order;
use crate::search::results::response::{Count, Counts, Facets, Relation};
use crate::search::running::shared::Running;
use crate::search::verify::verifier::Verified;

#[derive(Default)]
pub(crate) struct Collector {
    matches: u64,
    lines: u64,
    documents: u64,
    languages: HashMap<&'static str, u64>,
    authors: HashMap<String, u64>,
    /// Documents by the day of their last change. Computing the month of every document would take longer.
    days: HashMap<i64, u64>,
    pub(crate) repositories: BTreeMap<RepositoryId, u64>,
}

impl Collector {
    /// Counts the documents of a window, and returns them in rank order.
    pub(crate) fn take_window(
        &mut self,
        running: Running,
        mut window: Vec<Verified>,
    ) -> Result<Vec<Verified>, IndexError> {
        for verified in &window {
            self.matches += verified.matches();
            self.lines += verified.lines;
            self.documents += 1;
            let repository = running.repository_of(verified);
            *self.repositories.entry(repository).or_default() += 1;
            if running.request.facets {
                self.count_attributes(running, verified, repository)?;
            }
        }
        if running.mode.file_order.is_some() {
            file_order::sort(running, &mut window);
        } else if !running.mode.repositories {
            // Repositories are ranked by their number of documents instead.
            window.sort_unstable_by(|a, b| compare(running, a, b));
        }
        Ok(window)
    }

    fn count_attributes(
        &mut self,
        running: Running,
        verified: &Verified,
        repository: RepositoryId,
    ) -> Result<(), IndexError> {
        if let Some(language) = running.language_of(verified) {
            *self.languages.entry(language).or_default() += 1;
        }
        let segment = &running.segments[verified.segment as usize];
        let mailmaps = segment.snapshot.mailmaps()?;
        if running.query.history.is_some() {
            let commits = segment.view.commits();
            if let Some(commit) = commits.of(verified.document) {
                let author = mailmaps.apply(repository, &commits.people[commit.author as usize]);
                self.count_change(i64::from(commit.seconds), Some(&author));
            }
            return Ok(());
        }
        let (snapshot, loaded, view) = (segment.snapshot, segment.loaded, &segment.view);
        let change = match running.mode.exhaustive {
            true => snapshot.changes(loaded, view)?.get(verified.document),
            false => snapshot.change_of(loaded, view, verified.document)?,
        };
        if let Some(change) = change {
            let history = segment.snapshot.histories.get(&repository);
            let author = history.and_then(|history| history.authors().get(change.author as usize));
            let author = author.map(|author| mailmaps.apply(repository, author));
            self.count_change(change.seconds, author.as_deref());
        }
        Ok(())
    }

    fn count_change(&mut self, seconds: i64, author: Option<&str>) {
        *self.days.entry(seconds.div_euclid(DAY)).or_default() += 1;
        let Some(author) = author else { return };
        match self.authors.get_mut(author) {
            Some(count) => *count += 1,
            None => _ = self.authors.insert(author.to_owned(), 1),
        }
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

    pub(crate) fn facets(&self, running: Running, exact: bool) -> Facets {
        let most = running.request.facet_values;
        let languages = self.languages.iter().map(|(name, count)| ((*name).to_owned(), *count));
        let repositories =
            self.repositories.iter().map(|(id, count)| (running.name(*id).to_owned(), *count));
        let authors = self.authors.iter().map(|(author, count)| (author.clone(), *count));
        let mut months: HashMap<String, u64> = HashMap::new();
        for (day, count) in &self.days {
            *months.entry(month(day.saturating_mul(DAY))).or_default() += count;
        }
        let mut by_topic: HashMap<&str, u64> = HashMap::new();
        for (id, count) in &self.repositories {
            for topic in running.topics(*id) {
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

/// Compares by score, highest first. Ties are ordered by repository, path and content, so that the order does not
/// depend on how the documents came into the index.
fn compare(running: Running, a: &Verified, b: &Verified) -> Ordering {
    let place = |verified: &Verified| {
        let segment = &running.segments[verified.segment as usize];
        (
            running.query.place_in_second(&segment.view, verified.document),
            segment.view.path(verified.document),
        )
    };
    let content = |verified: &Verified| {
        let view = &running.segments[verified.segment as usize].view;
        let document = view.documents.get(verified.document);
        (view.content_id(document.blob).ok(), document.attributes)
    };
    b.score
        .total_cmp(&a.score)
        .then_with(|| {
            let (a, b) = (running.repository_of(a), running.repository_of(b));
            if a == b {
                Ordering::Equal
            } else {
                let key = |id| (running.name(id), running.whole(id));
                key(a).cmp(&key(b))
            }
        })
        .then_with(|| place(a).cmp(&place(b)))
        .then_with(|| content(a).cmp(&content(b)))
        .then_with(|| (a.segment, a.document).cmp(&(b.segment, b.document)))
}
