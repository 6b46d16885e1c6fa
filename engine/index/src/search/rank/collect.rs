//! Ranks verified documents, and counts their matches and facets.

use std::cmp::Ordering;
use std::collections::{BTreeMap, HashMap};

use aeterna_query::About;
use aeterna_query::dates::{DAY, month};

use super::facets::{most_frequent, newest};
use crate::IndexError;
use crate::document::RepositoryId;
use crate::search::candidates::file_order;
use crate::search::counting::FEW_DOCUMENTS;
use crate::search::counting::folders::{by_subfolder, folder_of};
use crate::search::results::response::{Count, Counts, FacetValue, Facets, Relation};
use crate::search::running::shared::Running;
use crate::search::verify::verifier::Verified;
use crate::segment::tables::section;

#[derive(Default)]
pub(crate) struct Collector {
    matches: u64,
    lines: u64,
    pub(crate) documents: u64,
    languages: HashMap<&'static str, u64>,
    /// Documents by the languages that they belong to besides the detected one.
    further_languages: HashMap<&'static str, u64>,
    authors: HashMap<String, u64>,
    /// Documents by the day of their last change. Computing the month of every document would take longer.
    days: HashMap<i64, u64>,
    pub(crate) repositories: BTreeMap<RepositoryId, u64>,
    /// Documents of submodules, by segment. They count for the parent, to which `repo:` applies.
    pub(crate) mounted: BTreeMap<u32, u64>,
    pub(crate) folders: Vec<FacetValue>,
    /// Whether the numbers of documents come from a sample.
    pub(crate) is_estimate: bool,
    /// Whether matches and lines were not counted.
    pub(crate) lacks_matches: bool,
    /// Whether the documents were counted by their attributes.
    pub(crate) has_facets: bool,
    /// All documents so far, while they may still be [few](crate::search::SearchRequest::facets_if_few).
    few: Option<Vec<Verified>>,
}

impl Collector {
    pub(crate) fn new(running: Running) -> Self {
        let Running { query, mode, request, .. } = running;
        let keeps_few = request.facets_if_few
            && !request.facets
            && request.cursor.is_none()
            && !mode.only_counts()
            && query.question.is_none();
        Self { has_facets: request.facets, few: keeps_few.then(Vec::new), ..Self::default() }
    }

    /// Counts the documents of a window, and returns them in rank order.
    pub(crate) fn take_window(
        &mut self,
        running: Running,
        mut window: Vec<Verified>,
    ) -> Result<Vec<Verified>, IndexError> {
        for verified in &window {
            self.add_matches(verified);
            self.add_document(running, verified, 1)?;
        }
        self.few.take_if(|few| few.len() + window.len() > FEW_DOCUMENTS);
        if let Some(few) = &mut self.few {
            few.extend(window.iter().map(|one| {
                Verified::without_matches(one.segment, one.document, &one.pull_requests)
            }));
        }
        if running.mode.file_order.is_some() {
            file_order::sort(running, &mut window);
        } else if !running.mode.repositories {
            // Repositories are ranked by their number of documents instead.
            window.sort_unstable_by(|a, b| compare(running, a, b));
        }
        Ok(window)
    }

    pub(crate) fn add_matches(&mut self, verified: &Verified) {
        self.matches += verified.matches() * verified.occurrences();
        self.lines += verified.lines * verified.occurrences();
    }

    /// Counts all documents of a search, each as often as its weight says. It also counts them by folder.
    pub(crate) fn add_weighted<'v>(
        &mut self,
        running: Running,
        found: impl Iterator<Item = (&'v Verified, u64)> + Clone,
    ) -> Result<(), IndexError> {
        for (verified, weight) in found.clone() {
            self.add_document(running, verified, weight)?;
        }
        self.count_folders(running, found);
        Ok(())
    }

    /// Counts the facets and folders of few documents. Every candidate must have been verified.
    pub(crate) fn count_few(&mut self, running: Running) -> Result<(), IndexError> {
        let Some(few) = self.few.take() else { return Ok(()) };
        for verified in &few {
            self.count_attributes(running, verified, 1)?;
        }
        self.count_folders(running, few.iter().map(|verified| (verified, 1)));
        self.has_facets = true;
        Ok(())
    }

    fn count_folders<'v>(
        &mut self,
        running: Running,
        found: impl Iterator<Item = (&'v Verified, u64)>,
    ) {
        if running.query.about != About::Code || running.query.history.is_some() {
            return;
        }
        let mut mounted = Vec::new();
        let mut folders = Vec::new();
        for (verified, weight) in found {
            let segment = &running.segments[verified.segment as usize];
            let path = segment.view.path(verified.document);
            match segment.mount {
                Some(mount) => mounted.push((mount.whole_path(path), weight)),
                None => folders.push((folder_of(path), weight * verified.occurrences())),
            }
        }
        folders.extend(mounted.iter().map(|(path, weight)| (folder_of(path), *weight)));
        self.folders = by_subfolder(&folders);
    }

    /// Counts all candidates by repository, and reads none of them. Each must be known to match.
    pub(crate) fn count_by_repository(&mut self, running: Running) {
        for (number, found) in (0..).zip(running.segments) {
            let Some(read) = found.read().filter(|read| !read.may.is_empty()) else { continue };
            let all = u64::from(read.may.count());
            self.documents += all;
            if found.mount.is_some() {
                *self.mounted.entry(number).or_default() += all;
                continue;
            }
            for id in &found.loaded.segment.meta.repositories {
                let own = found.view.documents_in(*id);
                let count = own.filter(|document| read.may.contains(*document)).count();
                if count > 0 {
                    *self.repositories.entry(*id).or_default() += count as u64;
                }
            }
        }
    }

    /// Counts all candidates by repository, language and author. Each must be known to match.
    pub(crate) fn add_all_candidates(&mut self, running: Running) -> Result<(), IndexError> {
        for found in running.segments.iter().filter(|found| found.has_candidates()) {
            let Some(read) = found.read() else { break };
            if !running.pace().go_on() {
                break;
            }
            let snapshot = found.snapshot;
            let segment = &found.loaded.segment;
            let view = &found.view;
            if view.may_be_cold() {
                view.prefetch_tables(&[section::DOCUMENTS, section::PATH_SETS]);
            }
            let changes = snapshot.changes(found.loaded, view)?;
            let mailmaps = snapshot.mailmaps()?;
            let mut by_language = vec![0; segment.languages.len()];
            let mut documents = read.may.iter().peekable();
            for id in &segment.meta.repositories {
                let end = view.documents_in(*id).end;
                if documents.peek().is_none_or(|first| *first >= end) {
                    continue;
                }
                let authors = snapshot.histories.get(id).map_or(&[][..], |all| all.authors());
                let mut by_author = vec![0; authors.len()];
                let mut count = 0;
                while let Some(document) = documents.next_if(|document| *document < end) {
                    count += 1;
                    increment(&mut by_language, usize::from(view.documents.get(document).language));
                    if let Some(change) = changes.get(document) {
                        increment(&mut by_author, change.author as usize);
                    }
                }
                self.documents += count;
                *self.repositories.entry(*id).or_default() += count;
                for (author, count) in authors.iter().zip(by_author).filter(|(_, count)| *count > 0)
                {
                    self.count_author(&mailmaps.apply(*id, author), count);
                }
            }
            for (language, set) in &view.path_sets()?.further_languages {
                let count = set.iter().filter(|document| read.may.contains(*document)).count();
                *self.further_languages.entry(language.name()).or_default() += count as u64;
            }
            for (language, count) in segment.languages.iter().zip(by_language) {
                if count > 0
                    && let Some(language) = language
                {
                    *self.languages.entry(language.name()).or_default() += count;
                }
            }
        }
        Ok(())
    }

    pub(crate) fn add_document(
        &mut self,
        running: Running,
        verified: &Verified,
        weight: u64,
    ) -> Result<(), IndexError> {
        if running.request.facets {
            self.count_attributes(running, verified, weight)?;
        }
        let weight = weight * verified.occurrences();
        self.documents += weight;
        let repository = running.repository_of(verified);
        if running.segments[verified.segment as usize].mount.is_some() {
            *self.mounted.entry(verified.segment).or_default() += weight;
        } else {
            *self.repositories.entry(repository).or_default() += weight;
        }
        Ok(())
    }

    fn count_attributes(
        &mut self,
        running: Running,
        verified: &Verified,
        weight: u64,
    ) -> Result<(), IndexError> {
        if running.query.pull_requests {
            for one in
                running.pull_requests_of(verified).iter().filter(|one| !one.author.is_empty())
            {
                self.count_author(&one.author, weight);
            }
        }
        let weight = weight * verified.occurrences();
        let repository = running.repository_of(verified);
        let segment = &running.segments[verified.segment as usize];
        if let Some(language) = segment.language_of(verified.document) {
            *self.languages.entry(language.name()).or_default() += weight;
        }
        for (language, set) in &segment.view.path_sets()?.further_languages {
            if set.contains(verified.document) {
                *self.further_languages.entry(language.name()).or_default() += weight;
            }
        }
        if running.query.pull_requests {
            return Ok(());
        }
        let mailmaps = segment.snapshot.mailmaps()?;
        if running.query.history.is_some() {
            let commits = segment.view.commits();
            if let Some(commit) = commits.of(verified.document) {
                let author = mailmaps.apply(repository, &commits.people[commit.author as usize]);
                self.count_change(i64::from(commit.seconds), Some(&author), weight);
            }
            return Ok(());
        }
        let snapshot = segment.snapshot;
        let loaded = segment.loaded;
        let view = &segment.view;
        let change = if running.mode.exhaustive {
            snapshot.changes(loaded, view)?.get(verified.document)
        } else {
            snapshot.change_of(loaded, view, verified.document)?
        };
        if let Some(change) = change {
            let history = segment.snapshot.histories.get(&repository);
            let author = history.and_then(|history| history.authors().get(change.author as usize));
            let author = author.map(|author| mailmaps.apply(repository, author));
            self.count_change(change.seconds, author.as_deref(), weight);
        }
        Ok(())
    }

    fn count_change(&mut self, seconds: i64, author: Option<&str>, weight: u64) {
        *self.days.entry(seconds.div_euclid(DAY)).or_default() += weight;
        if let Some(author) = author {
            self.count_author(author, weight);
        }
    }

    fn count_author(&mut self, author: &str, weight: u64) {
        match self.authors.get_mut(author) {
            Some(count) => *count += weight,
            None => _ = self.authors.insert(author.to_owned(), weight),
        }
    }

    pub(crate) fn counts(&self, exact: bool) -> Counts {
        let count = |value, exact: bool| {
            let relation = if exact { Relation::Equal } else { Relation::GreaterOrEqual };
            Count { value, relation }
        };
        Counts {
            matches: count(self.matches, exact && !self.lacks_matches),
            lines: count(self.lines, exact && !self.lacks_matches),
            documents: count(self.documents, exact),
        }
    }

    pub(crate) fn unlisted_languages(&self) -> Vec<FacetValue> {
        let all = self.further_languages.iter();
        let all = all.filter(|(name, count)| **count > 0 && !self.languages.contains_key(**name));
        most_frequent(all.map(|(name, count)| ((*name).to_owned(), *count)), usize::MAX)
    }

    pub(crate) fn facets(&self, running: Running, exact: bool) -> Facets {
        let most = running.request.facet_values;
        let languages = self.languages.iter().map(|(name, count)| {
            ((*name).to_owned(), count + self.further_languages.get(name).unwrap_or(&0))
        });
        let authors = self.authors.iter().map(|(author, count)| (author.clone(), *count));
        let mut months: HashMap<String, u64> = HashMap::new();
        for (day, count) in &self.days {
            *months.entry(month(day.saturating_mul(DAY))).or_default() += count;
        }
        let mut by_topic: HashMap<&str, u64> = HashMap::new();
        let mut by_name: HashMap<&str, u64> = HashMap::new();
        let own = self
            .repositories
            .iter()
            .map(|(id, count)| (running.name(*id), running.topics(*id), count));
        let parents = self.mounted.iter().filter_map(|(segment, count)| {
            let parent = &running.segments[*segment as usize].mount?.mount.parent;
            Some((parent.info.name.as_str(), parent.texts.topics.as_slice(), count))
        });
        for (name, topics, count) in own.chain(parents) {
            *by_name.entry(name).or_default() += count;
            for topic in topics {
                *by_topic.entry(topic).or_default() += count;
            }
        }
        let repositories = by_name.into_iter().map(|(name, count)| (name.to_owned(), count));
        let topics = by_topic.into_iter().map(|(topic, count)| (topic.to_owned(), count));
        Facets {
            language: most_frequent(languages, most),
            repository: most_frequent(repositories, most),
            author: most_frequent(authors, most),
            updated: newest(months, most),
            topic: most_frequent(topics, most),
            revision: most_frequent(self.revisions(running), most),
            kind: Vec::new(),
            exact,
        }
    }

    /// Returns the values of [`Facets::revision`]. The files of a revision are unknown, as most versions are not read.
    fn revisions(&self, running: Running) -> Vec<(String, u64)> {
        if !running.mode.folds_versions {
            return Vec::new();
        }
        let mut counts: HashMap<&str, u64> = HashMap::new();
        for name in self.repositories.keys().flat_map(|id| running.revisions_to_choose(*id)) {
            *counts.entry(name).or_default() += 1;
        }
        counts.into_iter().map(|(name, count)| (name.to_owned(), count)).collect()
    }
}

/// Ignores an index beyond the counts, such as that of a document without a language.
fn increment(counts: &mut [u64], index: usize) {
    if let Some(count) = counts.get_mut(index) {
        *count += 1;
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
            segment.mount_key(),
        )
    };
    let content = |one: &Verified| running.segments[one.segment as usize].version_of(one.document);
    b.score
        .total_cmp(&a.score)
        .then_with(|| {
            let a = running.repository_of(a);
            let b = running.repository_of(b);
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
