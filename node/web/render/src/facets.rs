//! Result counts by repository, branch, language, folder, owner, author and month, as links that choose or exclude values.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use aeterna_index::search::{FACET_VALUES, newest_revision_first};
use aeterna_node_api::facets::FacetCounts;
use aeterna_node_api::query::Counting;
use aeterna_node_api::search::{Count, FacetValue, Relation};
use aeterna_query::{About, Choice, HistoryKind, Qualifier, Query, TicketKind};
use aeterna_syntax::languages::Language;
use askama::Template;

use super::amount::Amount;
use super::chosen::{qualified, selections};
use super::people::by_name;
use super::{filters, folders, links, text};

/// Number of values that are visible before the list is unfolded.
const SHOWN: usize = 8;
/// Size limit for all facets together, in bytes of HTML.
const PAGE_BYTES: usize = 36_000;
/// Size limit for the folder facet, in bytes of HTML.
const FOLDER_BYTES: usize = 8_000;
/// Estimated bytes of markup around a value.
const VALUE_MARKUP: usize = 110;
/// Length of a name that fits on one line beside its count.
const LINE_BYTES: usize = 17;
/// The qualifiers that have a facet, in display order.
const QUALIFIERS: [Qualifier; 7] = [
    Qualifier::Repository,
    Qualifier::Revision,
    Qualifier::Language,
    Qualifier::Organisation,
    Qualifier::Topic,
    Qualifier::Author,
    Qualifier::Updated,
];

pub struct List<'q> {
    qualifier: Qualifier,
    about: About,
    narrowed: &'q Query,
    values: Vec<(String, Amount)>,
    /// The query's filter on this qualifier, if it has one.
    choice: Option<Choice<'q>>,
    /// Whether a link counts the unselected values.
    offers_others: bool,
}

impl<'q> List<'q> {
    pub fn all(narrowed: &'q Query, about: About, counts: &FacetCounts) -> Vec<Self> {
        // No filter can narrow a search for accounts.
        if about.is_of_accounts() {
            return Vec::new();
        }
        let list = |qualifier| {
            let values = values_of(qualifier, about, counts);
            let chooses = |choice: &Choice| {
                let is_of_list =
                    |term: &&str| qualified(term).is_some_and(|(own, _)| own == qualifier);
                choice.terms.iter().all(is_of_list)
                    && values.iter().any(|(value, _)| term_of(choice, value).is_some())
            };
            let choice = selections(narrowed).into_iter().find(chooses);
            Self { qualifier, about, narrowed, values, choice, offers_others: false }
        };
        // Files in submodules cannot be filtered by their last change.
        let applies = |qualifier: &Qualifier| {
            !matches!(qualifier, Qualifier::Author | Qualifier::Updated)
                || narrowed.submodules() != Some(true)
        };
        // A single repository or owner narrows nothing, and an owner for each repository repeats their list.
        let is_useful = |list: &Self| match list.qualifier {
            Qualifier::Repository if list.choice.is_none() => list.values.len() > 1,
            Qualifier::Organisation if list.choice.is_none() => {
                (2..counts.facets.repository.len()).contains(&list.values.len())
            }
            _ => !list.values.is_empty(),
        };
        QUALIFIERS.into_iter().filter(applies).map(list).filter(is_useful).collect()
    }

    /// Returns the query that also counts the unselected values; `None` if no value is selected.
    pub fn wider_query(&self) -> Option<Query> {
        self.choice.as_ref().map(|choice| choice.replaced(&[]))
    }

    /// Leaves [`Self::wider_query`] to a link.
    pub fn offer_others(&mut self) {
        self.offers_others = true;
    }

    /// Merges in the answer to [`Self::wider_query`]. Values take the order of that answer, so that they keep their
    /// positions when the visitor selects one.
    pub fn widen(&mut self, wider: &FacetCounts) {
        let mut values = values_of(self.qualifier, self.about, wider);
        for (value, count) in self.values.drain(..) {
            match values.iter_mut().find(|(known, _)| *known == value) {
                Some((_, known)) if !known.is_exact() => *known = count,
                Some(_) => {}
                None => values.push((value, count)),
            }
        }
        self.values = values;
    }

    fn title(&self) -> &'static str {
        let is_of_history = self.narrowed.history_kind().is_some();
        match (self.qualifier, self.about) {
            (Qualifier::Repository, _) => "Repository",
            (Qualifier::Revision, _) => "Branch",
            (Qualifier::Language, _) => "Language",
            (Qualifier::Organisation, _) => "Repository owner",
            (Qualifier::Topic, _) => "Topic",
            (Qualifier::Author, _) if is_of_history || self.narrowed.searches_pull_requests() => {
                "Author"
            }
            (_, _) if is_of_history => "Committed in",
            (
                Qualifier::Author,
                About::Code | About::Any | About::Tickets(TicketKind::WikiPage),
            ) => "Last changed by",
            (Qualifier::Author, About::Tickets(_)) => "Made by",
            _ => "Last changed in",
        }
    }

    fn is_chosen(&self, name: &str) -> bool {
        self.choice.as_ref().is_some_and(|choice| term_of(choice, name).is_some())
    }

    fn value(&self, name: &str, count: Amount) -> Value {
        let term = self.qualifier.with(name);
        let chosen = self.choice.as_ref().map(|choice| (choice, term_of(choice, name)));
        let toggled = match chosen {
            Some((choice, Some(given))) => choice.without(given),
            Some((choice, None)) => choice.replaced(&[&choice.terms[..], &[&*term]].concat()),
            None => self.narrowed.with_filter(&term),
        };
        // If some values are selected, all others are excluded already and need no link for exclusion.
        let exclude = chosen.is_none().then(|| self.narrowed.excluding(&term));
        let value = Value { is_chosen: self.is_chosen(name), ..Value::new(name, count, &toggled) };
        // The files of a branch are not counted, and excluding it would also hide the files that it shares with others.
        if self.qualifier == Qualifier::Revision {
            return Value { count: String::new(), ..value };
        }
        Value { exclude: exclude.map(|query| links::search(query.text())), ..value }
    }

    /// Lists the selected values, and as many others as fit into `bytes` of HTML.
    fn facet(&self, bytes: usize) -> Facet {
        let mut facet = Facet { has_boxes: true, ..Facet::new(self.title(), Vec::new()) };
        for (at, (name, count)) in self.values.iter().enumerate() {
            let is_chosen = self.is_chosen(name);
            if facet.bytes >= bytes && !is_chosen {
                facet.unlisted += 1;
                continue;
            }
            let value = self.value(name, *count);
            facet.bytes += value.bytes();
            if at < SHOWN || is_chosen {
                facet.values.push(value);
            } else {
                facet.more.push(value);
            }
        }
        if self.qualifier == Qualifier::Repository && facet.unlisted > 0 {
            let wider = self.wider_query().unwrap_or_else(|| self.narrowed.clone());
            let all = wider.with_filter(&Qualifier::Select.with("repo"));
            facet.all = Some(links::search(all.text()));
        }
        if self.offers_others {
            facet.others = Some(links::all_counts(self.narrowed.text()));
        }
        facet
    }
}

/// Returns the term of a choice that selects `value`.
fn term_of<'q>(choice: &Choice<'q>, value: &str) -> Option<&'q str> {
    choice.terms.iter().copied().find(|term| {
        qualified(term).is_some_and(|(qualifier, given)| {
            if qualifier == Qualifier::Language
                && let Some(language) = Language::from_name(&given)
            {
                value.eq_ignore_ascii_case(language.name())
            } else {
                value.eq_ignore_ascii_case(&given)
            }
        })
    })
}

pub fn values_of(
    qualifier: Qualifier,
    about: About,
    counts: &FacetCounts,
) -> Vec<(String, Amount)> {
    let facets = &counts.facets;
    let values = match qualifier {
        Qualifier::Repository => &facets.repository,
        Qualifier::Language => &facets.language,
        Qualifier::Organisation => return owners(counts),
        Qualifier::Revision => return branches(counts),
        Qualifier::Topic => &facets.topic,
        Qualifier::Author => &facets.author,
        _ => &facets.updated,
    };
    // Authors of issues and pull requests are filtered by login name, without an e-mail address.
    let is_login = qualifier == Qualifier::Author && matches!(about, About::Tickets(_));
    let values = values.iter().map(|FacetValue { value, count }| {
        let name = match value.split_once(" <") {
            Some((login, _)) if is_login => login,
            _ => value.as_str(),
        };
        (name, *count)
    });
    let values: Vec<(&str, u64)> = values.collect();
    let values = if qualifier == Qualifier::Author { by_name(&values) } else { values };
    let amount =
        if qualifier == Qualifier::Repository { Amount::of_repository } else { Amount::within };
    values.into_iter().map(|(name, count)| (name.to_owned(), amount(counts, count))).collect()
}

/// Lists the branches that most repositories have first, and among those the newest.
fn branches(counts: &FacetCounts) -> Vec<(String, Amount)> {
    let mut all: Vec<&FacetValue> = counts.facets.revision.iter().collect();
    all.sort_by(|a, b| {
        b.count.cmp(&a.count).then_with(|| newest_revision_first(&a.value, &b.value))
    });
    all.into_iter().map(|one| (one.value.clone(), Amount::within(counts, one.count))).collect()
}

/// Adds up the repositories of each owner, most frequent first.
fn owners(counts: &FacetCounts) -> Vec<(String, Amount)> {
    let repositories = &counts.facets.repository;
    let mut sums = BTreeMap::<&str, u64>::new();
    for FacetValue { value, count } in repositories {
        if let Some((owner, _)) = value.split_once('/') {
            *sums.entry(owner).or_default() += count;
        }
    }
    let mut sums = Vec::from_iter(sums);
    sums.sort_by_key(|(_, sum)| Reverse(*sum));
    let is_whole = repositories.len() < FACET_VALUES;
    let relation = if is_whole { counts.facets.relation } else { Relation::Gte };
    let amount = |value| Amount { count: Count { value, relation }, is_estimate: counts.estimated };
    sums.into_iter().map(|(owner, sum)| (owner.to_owned(), amount(sum))).collect()
}

struct Facet {
    name: &'static str,
    /// Whether the values have checkboxes, so that several can be selected.
    has_boxes: bool,
    values: Vec<Value>,
    more: Vec<Value>,
    /// Estimated size of the values' HTML.
    bytes: usize,
    /// Number of values that do not fit.
    unlisted: usize,
    /// Link to all repositories of the results, if not all are listed.
    all: Option<String>,
    /// Link to the unselected values, if they are not counted.
    others: Option<String>,
}

impl Facet {
    fn new(name: &'static str, values: Vec<Value>) -> Self {
        Self {
            name,
            has_boxes: false,
            values,
            more: Vec::new(),
            bytes: 0,
            unlisted: 0,
            all: None,
            others: None,
        }
    }
}

struct Value {
    name: String,
    count: String,
    /// Link that toggles the selection of this value.
    link: String,
    is_chosen: bool,
    exclude: Option<String>,
}

impl Value {
    fn new(name: &str, count: Amount, query: &Query) -> Self {
        Self {
            name: name.to_owned(),
            count: count.short(),
            link: links::search(query.text()),
            is_chosen: false,
            exclude: None,
        }
    }

    fn is_long(&self) -> bool {
        self.name.len() > LINE_BYTES
    }

    /// Splits a long name of a repository or folder before its last part, which is shortened last.
    fn parts(&self) -> Option<(&str, &str)> {
        if !self.is_long() {
            return None;
        }
        let slash = self.name.trim_end_matches('/').rfind('/')?;
        Some(self.name.split_at(slash))
    }

    fn bytes(&self) -> usize {
        let exclude = self.exclude.as_ref().map_or(0, String::len);
        VALUE_MARKUP + 3 * self.name.len() + self.link.len() + exclude
    }
}

#[derive(Template)]
#[template(path = "facets.html")]
pub struct Facets {
    /// `None` if the query searches for no text.
    matches: Option<String>,
    /// The formatted number of results, such as `3 files`.
    documents: String,
    /// A link to exact counts, if some are estimated or missing.
    exact: Option<String>,
    has_estimates: bool,
    facets: Vec<Facet>,
}

impl Facets {
    /// Unlike [`Template::render`], this is compiled in this crate.
    pub fn into_html(self) -> askama::Result<String> {
        self.render()
    }

    /// `states` has the counts by state.
    pub fn new(
        query: &Query,
        counts: &FacetCounts,
        lists: Vec<List<'_>>,
        states: Vec<(&'static str, Amount)>,
    ) -> Self {
        let listed = lists.iter().flat_map(|list| &list.values).map(|(_, amount)| amount);
        let mut listed = listed.chain(states.iter().map(|(_, amount)| amount));
        let has_estimates = counts.estimated || listed.any(|amount| amount.is_estimate);
        let exact = (has_estimates || counts.matches.is_none())
            .then(|| format!("{}&counts=exact", links::search(query.text())));
        let mut facets = Vec::new();
        if states.len() > 1 {
            let narrowed = query.grouped();
            let state = |(state, count): (&str, Amount)| {
                Value::new(state, count, &narrowed.with_filter(&Qualifier::State.with(state)))
            };
            facets.push(Facet::new("State", states.into_iter().map(state).collect()));
        }
        let mut by_folder = by_folder(query, counts);
        let mut left = PAGE_BYTES.saturating_sub(by_folder.as_ref().map_or(0, |facet| facet.bytes));
        for (lists_left, list) in (1..=lists.len()).rev().zip(lists) {
            if !matches!(
                list.qualifier,
                Qualifier::Repository | Qualifier::Revision | Qualifier::Language
            ) {
                facets.extend(by_folder.take());
            }
            let facet = list.facet(left / lists_left);
            left = left.saturating_sub(facet.bytes);
            facets.push(facet);
        }
        facets.extend(by_folder);
        let matches = counts.matches.filter(|matches| matches.value > 0);
        let matches = matches.map(|matches| text::counted(matches, "match", "matches"));
        Self { matches, documents: results_of(query, counts), exact, has_estimates, facets }
    }
}

/// Folders of the same name in different repositories are unrelated, so only the results of one repository have them.
fn by_folder(query: &Query, counts: &FacetCounts) -> Option<Facet> {
    if counts.facets.repository.len() > 1 {
        return None;
    }
    let narrowed = query.grouped();
    let mut facet = Facet::new("Folder", Vec::new());
    for FacetValue { value: folder, count } in &counts.folders {
        if facet.bytes >= FOLDER_BYTES {
            facet.unlisted += 1;
            continue;
        }
        let term = folders::filter(folder);
        let value = Value {
            exclude: Some(links::search(narrowed.excluding(&term).text())),
            ..Value::new(folder, Amount::within(counts, *count), &folders::within(&narrowed, &term))
        };
        facet.bytes += value.bytes();
        if facet.values.len() < SHOWN {
            facet.values.push(value);
        } else {
            facet.more.push(value);
        }
    }
    (!facet.values.is_empty()).then_some(facet)
}

/// Returns the singular and plural noun for the results of a query.
pub fn nouns_of(query: &Query) -> (&'static str, &'static str) {
    match query.history_kind() {
        Some(HistoryKind::Diff) => ("changed file", "changed files"),
        Some(_) => ("commit", "commits"),
        None => documents_of(query.about()),
    }
}

fn results_of(query: &Query, counts: &FacetCounts) -> String {
    let documents = counts.documents;
    let repositories = match Counting::for_query(query) {
        Counting::Documents => {
            let (one, several) = nouns_of(query);
            return Amount::documents(counts).with_unit(one, several);
        }
        Counting::Repositories => documents,
        Counting::DocumentsOfRepositories => {
            let listed = counts.facets.repository.len();
            let relation = if listed < FACET_VALUES { documents.relation } else { Relation::Gte };
            Count { value: listed as u64, relation }
        }
    };
    text::counted(repositories, "repository", "repositories")
}

fn documents_of(about: About) -> (&'static str, &'static str) {
    match about {
        About::Code => ("file", "files"),
        About::Any => ("result", "results"),
        About::Tickets(kind) => kind.names(),
    }
}
