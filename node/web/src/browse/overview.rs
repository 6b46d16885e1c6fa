//! Finds the language and the last change of repositories, examples from their code, and the repositories that changed last.

use std::hash::RandomState;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use aeterna_index::search::{GapCause, GapReason, new_query};
use aeterna_node_api::repos::Repository;
use aeterna_node_api::search::{SearchParameters, SearchResult, Symbol};
use aeterna_node_http::problem::Problem;
use aeterna_node_search::Search;
use aeterna_node_search::request::{Flag, Purpose};
use aeterna_query::{Qualifier, Query, RepositoryNames, in_slashes};
use aeterna_syntax::languages::{Language, LanguageType};
use axum::http::StatusCode;
use lru::LruCache;

use crate::search::searches::{request, within_limits};
use crate::visitor::Visitor;

/// Maximum number of overviews in memory.
const MAX_CACHED: usize = 1_024;
/// Number of the newest commits that one search reads, and the maximum number of such searches.
const NEWEST_COMMITS: usize = 50;
const MAX_COMMIT_SEARCHES: usize = 3;
/// Time limit for one search.
const SEARCH_TIME: Duration = Duration::from_secs(2);
/// Time after which a page goes without the remaining overviews. The next page continues with them.
const PAGE_TIME: Duration = Duration::from_secs(2);
/// Number of results from which examples are taken.
const CANDIDATES: usize = 16;
/// Names of two or three capitalised words, which are mostly types.
const TYPE_NAME: &str = "^(?:[A-Z][a-z]{2,9}){2,3}$";
const ANY_NAME: &str = "^[A-Za-z][A-Za-z_]{4,23}$";
const TYPES: [&str; 4] = ["class", "struct", "interface", "trait"];
/// Words that an example does not end with.
const JOINING_WORDS: [&str; 14] =
    ["a", "an", "and", "as", "at", "for", "from", "in", "of", "on", "or", "the", "to", "with"];
/// The start of a string that reports a failure.
const MESSAGE: &str =
    r"[\x22\x27](?:cannot|could not|failed to|unable to|invalid|unexpected)(?: [a-z]{1,12}\b){2,6}";

#[derive(Clone, Default)]
pub(crate) struct Overview {
    pub language: Option<String>,
    /// The day of the newest commit, or the month of the newest change if the history is not indexed.
    pub changed: Option<String>,
    /// The name of a definition.
    pub name: Option<String>,
    /// The name of a type to ask about.
    pub subject: Option<String>,
    /// An error message in the code.
    pub message: Option<String>,
}

/// The key of a cached overview. It lacks the visitor, because permissions apply to whole repositories.
#[derive(PartialEq, Eq, Hash)]
struct Key {
    id: String,
    commit: String,
    indexed_at: Option<String>,
    has_last_changes: bool,
    has_examples: bool,
}

/// The overviews that this node has made.
pub(crate) struct Overviews(Mutex<LruCache<Key, Overview, RandomState>>);

impl Default for Overviews {
    fn default() -> Self {
        Self(Mutex::new(LruCache::unbounded_with_hasher(RandomState::new())))
    }
}

impl Overviews {
    fn get(&self, key: &Key) -> Option<Overview> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).get(key).cloned()
    }

    fn insert(&self, key: Key, overview: Overview) {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.put(key, overview);
        if all.len() > MAX_CACHED {
            all.pop_lru();
        }
    }
}

/// Returns an overview of each repository, with examples for the first `examples`. The visitor must be allowed to find them
/// all. Missing facts stay empty.
pub(crate) async fn describe(
    visitor: &Visitor,
    repositories: &[&Repository],
    examples: usize,
) -> Vec<Overview> {
    let mut all = vec![Overview::default(); repositories.len()];
    let mut missing = Vec::new();
    let mut with_examples = 0;
    for (at, repository) in repositories.iter().enumerate() {
        if repository.state == "archived" {
            continue;
        }
        let Some(revision) = repository.revisions.first() else { continue };
        let key = Key {
            id: repository.id.clone(),
            commit: revision.commit.clone(),
            indexed_at: repository.indexed_at.clone(),
            has_last_changes: repository.last_changes == "ready",
            has_examples: with_examples < examples && repository.symbols == "ready",
        };
        with_examples += usize::from(key.has_examples);
        match visitor.overviews.get(&key) {
            Some(known) => all[at] = known,
            None => missing.push((at, key, repository.name.clone())),
        }
    }
    if missing.is_empty() {
        return all;
    }
    match search(visitor, missing).await {
        Ok(found) => found.into_iter().for_each(|(at, overview)| all[at] = overview),
        Err(problem) => tracing::debug!(detail = problem.detail(), "a page lacks overviews"),
    }
    all
}

/// Returns the ids of the repositories with the newest commits that the visitor may find; none without an indexed history.
pub(crate) async fn lately_changed(
    visitor: &Visitor,
    wanted: usize,
) -> Result<Vec<String>, Problem> {
    let all = new_query(Qualifier::Type.with("commit"));
    let request = request(visitor, Purpose::Probe, &all, SearchParameters::default())?;
    within_limits(visitor, request.within(SEARCH_TIME), move |search| {
        let mut query = all.clone();
        let mut ids = Vec::new();
        let mut searches = Searches { search, all, is_final: true };
        // One busy repository may have all commits of a search.
        for _ in 0..MAX_COMMIT_SEARCHES {
            let commits = searches.find(query.clone(), NEWEST_COMMITS, false).results;
            let is_last = commits.len() < NEWEST_COMMITS;
            for commit in commits {
                if ids.len() < wanted && !ids.contains(&commit.repository_id) {
                    query =
                        query.excluding(&RepositoryNames::from_iter([commit.repository]).filter());
                    ids.push(commit.repository_id);
                }
            }
            if is_last || ids.len() == wanted {
                break;
            }
        }
        Ok(ids)
    })
    .await
}

async fn search(
    visitor: &Visitor,
    missing: Vec<(usize, Key, String)>,
) -> Result<Vec<(usize, Overview)>, Problem> {
    let files = new_query(Qualifier::Type.with("path"));
    let request = request(visitor, Purpose::Probe, &files, SearchParameters::default())?;
    let cache = Arc::clone(&visitor.overviews);
    let started = Instant::now();
    within_limits(visitor, request.within(SEARCH_TIME), move |search| {
        let mut found = Vec::new();
        for (at, key, name) in missing.into_iter().take_while(|_| started.elapsed() < PAGE_TIME) {
            let all = new_query(RepositoryNames::from_iter([name]).filter())
                .with_option(Qualifier::Fork, "yes")
                .with_option(Qualifier::Archived, "yes");
            let mut searches = Searches { search, all, is_final: true };
            let overview = searches.overview(key.has_examples);
            if searches.is_final {
                cache.insert(key, overview.clone());
            }
            found.push((at, overview));
        }
        Ok(found)
    })
    .await
}

/// The searches in one repository.
struct Searches<'a> {
    search: Search<'a>,
    /// The query for the whole repository.
    all: Query,
    /// False if searching again may find more.
    is_final: bool,
}

#[derive(Default)]
struct Found {
    results: Vec<SearchResult>,
    /// The most frequent language comes first.
    languages: Vec<String>,
    newest_month: Option<String>,
}

impl Searches<'_> {
    fn overview(&mut self, has_examples: bool) -> Overview {
        let current = self.all.with_filter(&Qualifier::Revision.with("HEAD"));
        let own = current.excluding(&Qualifier::Is.with("vendored"));
        let files = self.find(own.with_type("path"), 1, true);
        let commit = self.find(self.all.with_type("commit"), 1, false).results.pop();
        let day = commit.and_then(|commit| commit.change).map(|change| change.day().to_owned());
        let mut overview = Overview {
            language: main_language(&files.languages).cloned(),
            changed: day.or(files.newest_month),
            ..Overview::default()
        };
        if has_examples {
            let code = own.excluding(&Qualifier::Path.with("test"));
            let mut found = self.definitions(&code, TYPE_NAME);
            if found.is_empty() {
                found = self.definitions(&code, ANY_NAME);
            }
            overview.name = found.first().map(|symbol| symbol.name.clone());
            let last_type = found.into_iter().rfind(|symbol| TYPES.contains(&symbol.kind.as_str()));
            overview.subject = last_type.map(|symbol| symbol.name);
            let messages = self.find(code.with_filter(&in_slashes(MESSAGE)), CANDIDATES, false);
            overview.message = messages.results.iter().find_map(message_in);
        }
        overview
    }

    /// Returns definitions whose names match, the best first.
    fn definitions(&mut self, code: &Query, regex: &str) -> Vec<Symbol> {
        let query = code.with_filter(&Qualifier::Symbol.matching(regex));
        let query = query.with_option(Qualifier::Case, "yes").with_type("symbol");
        let found = self.find(query, CANDIDATES, false).results;
        found.into_iter().filter_map(|result| result.symbol).collect()
    }

    fn find(&mut self, query: Query, results: usize, facets: bool) -> Found {
        let request = self.search.request.probe(query, results).with_facets(facets);
        let request = request.with(Flag::Incidental, true);
        let (results, outcome) = match self.search.collect(&request) {
            Ok(found) => found,
            Err(problem) => {
                // A server that indexes no history refuses to search it.
                self.is_final &= problem.status() == StatusCode::BAD_REQUEST;
                tracing::debug!(detail = problem.detail(), "an overview lacks a detail");
                return Found::default();
            }
        };
        // A search that ran out of time is not repeated, or it would slow down every visit.
        self.is_final &= outcome.skipped.iter().all(|gap| {
            use GapReason::{FileNotIndexed, HistoryCut, MatchLimit, ShardTimeout};
            matches!(gap.reason, FileNotIndexed | HistoryCut | MatchLimit | ShardTimeout)
                || gap.cause == Some(GapCause::Stale)
        });
        let mut found = Found { results, ..Found::default() };
        if let Some(facets) = outcome.facets {
            found.languages = facets.language.into_iter().map(|one| one.value).collect();
            found.newest_month = facets.updated.into_iter().map(|one| one.value).max();
        }
        found
    }
}

/// Prefers a programming language to prose and data, which many repositories have more files of.
fn main_language(languages: &[String]) -> Option<&String> {
    let is_code = |name: &&String| {
        Language::from_name(name)
            .is_some_and(|one| one.language_type() == LanguageType::Programming)
    };
    languages.iter().find(is_code).or(languages.first())
}

/// Returns the text of a result's first match, without its opening quote and dangling words.
fn message_in(result: &SearchResult) -> Option<String> {
    let chunk = result.chunks.first().filter(|chunk| chunk.content_base64.is_none())?;
    let range = chunk.ranges.first()?;
    let place = |offset: u64| usize::try_from(offset.checked_sub(chunk.start.offset)?).ok();
    let text = chunk.content.get(place(range.start.offset)?..place(range.end.offset)?)?;
    let mut text = text.strip_prefix(['"', '\''])?;
    while let Some((start, _)) =
        text.rsplit_once(' ').filter(|(_, last)| JOINING_WORDS.contains(last))
    {
        text = start;
    }
    Some(text.to_owned())
}
