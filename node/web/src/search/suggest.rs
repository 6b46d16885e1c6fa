//! Completes the current word in the search box.
//!
//! Names come from searches and lists on behalf of the visitor, so only from repositories that the
//! visitor may find.

use std::collections::BTreeSet;
use std::time::Duration;

use aeterna_index::search::{CountMethod, new_query};
use aeterna_node_api::repos::{Repository, RepositoryList};
use aeterna_node_api::search::{Relation, SearchAnswer, SearchParameters, SearchResult, Symbol};
use aeterna_node_http::extract::Parameters;
use aeterna_node_http::problem::Problem;
use aeterna_node_search::request::Purpose;
use aeterna_query::{
    About, ConditionOn, Field, FilePlace, GLOBAL_SET, PartialTerm, Qualifier, Query, SymbolKind,
    all_of, quoted, term,
};
use aeterna_syntax::languages::Language;
use axum::Json;
use axum::http::{StatusCode, header};
use axum::response::IntoResponse;
use serde::{Deserialize, Serialize};

use super::counts::counted;
use super::saved::{Entry, repository_sets, saved_searches};
use super::searches::{request, within_limits};
use crate::amount::Amount;
use crate::chosen::qualified;
use crate::code::plain;
use crate::facets::values_of;
use crate::links;
use crate::visitor::Visitor;

const MAX_SUGGESTIONS: usize = 8;
/// Maximum numbers of saved searches, repositories of that name, definitions, files and other repositories for a plain word.
const OF_PLAIN_WORD: [usize; 5] = [2, 2, 3, 2, 2];
/// Minimum number of typed characters for a name lookup. The index cannot narrow a search with fewer.
const MIN_CHARACTERS: usize = 3;
/// Number of results from which suggestions are chosen.
const CANDIDATES: usize = 20;
/// Number of definitions that are taken from one file. A generated file can have a hundred thousand that match.
const DEFINITIONS: i64 = 32;
/// A file with too many matching definitions is known to return those of the typed name if it returns fewer than this.
const BEST_DEFINITIONS: usize = 4;
/// Time limit for each search. After it, the results found so far are used.
const DEADLINE: Duration = Duration::from_secs(2);

const QUALIFIERS: &[(Qualifier, &str)] = &[
    (Qualifier::Repository, "a repository, such as owner/name"),
    (Qualifier::Language, "a language"),
    (Qualifier::Path, "a folder, file or glob"),
    (Qualifier::File, "paths, by a regular expression"),
    (Qualifier::Symbol, "definitions with this name"),
    (Qualifier::Revision, "a branch, tag, commit or date"),
    (Qualifier::Author, "files that someone changed last"),
    (Qualifier::Updated, "files by their last change, such as <30d"),
    (Qualifier::Type, "file, path, repo, symbol, diff, commit, issue, pr or wiki"),
    (Qualifier::Select, "repo, file, content or symbol"),
    (Qualifier::Is, "test, vendored, generated, archived, fork, public or private"),
    (Qualifier::Case, "yes to tell upper from lower case"),
    (
        Qualifier::PatternType,
        "question for plain English, exact for matches alone, ast for code by its shape",
    ),
    (Qualifier::In, "matches in code, in a comment or in a string"),
    (Qualifier::Content, "text in files, not in their paths"),
    (Qualifier::Organisation, "an organisation or user"),
    (Qualifier::Set, "a repository set"),
    (Qualifier::License, "a licence, such as MIT"),
    (Qualifier::Topic, "repositories with this topic on their forge"),
    (Qualifier::PullRequest, "files that pull requests change: open, or a number"),
    (Qualifier::Submodules, "yes to search submodules at their pinned commits"),
    (Qualifier::State, "issues that are open or closed"),
    (Qualifier::Label, "issues with this label"),
    (Qualifier::Milestone, "issues of this milestone"),
    (Qualifier::Mentions, "issues that name someone"),
    (Qualifier::Created, "issues by the time they were made, such as <30d"),
];

/// Qualifiers that apply only with `type:diff` or `type:commit`.
const OF_HISTORY: &[(Qualifier, &str)] = &[
    (Qualifier::Field(Field::Added), "text in lines that a commit added"),
    (Qualifier::Field(Field::Removed), "text in lines that a commit removed"),
    (Qualifier::Field(Field::Message), "text in the message of a commit"),
    (Qualifier::Field(Field::Committer), "commits that someone committed"),
    (Qualifier::After, "commits since a date, such as 2026-01 or 30d"),
    (Qualifier::Before, "commits before a date"),
];

/// Further qualifiers of a query with `pr:`.
const OF_PULL_REQUESTS: &[(Qualifier, &str)] = &[
    (Qualifier::Field(Field::Added), "text in lines that a pull request adds"),
    (Qualifier::Field(Field::Removed), "text in lines that a pull request removes"),
];

/// The values of qualifiers that have a fixed set.
const VALUES: &[(Qualifier, &[&str])] = &[
    (
        Qualifier::Type,
        &["file", "path", "repo", "symbol", "diff", "commit", "issue", "pr", "wiki", "dependency"],
    ),
    (Qualifier::State, &["open", "closed", "merged", "draft"]),
    (Qualifier::Select, &["repo", "file", "content", "symbol", "symbol.function", "symbol.class"]),
    (Qualifier::Is, &["test", "vendored", "generated", "archived", "fork", "public", "private"]),
    (Qualifier::Case, &["yes", "no", "auto"]),
    (Qualifier::Archived, &["yes", "no", "only"]),
    (Qualifier::Fork, &["yes", "no", "only"]),
    (Qualifier::PatternType, &["literal", "word", "regexp", "phrase", "question", "exact", "ast"]),
    (Qualifier::PullRequest, &["open"]),
    (Qualifier::Submodules, &["yes", "no"]),
    (Qualifier::In, &["code", "comment", "string"]),
];

#[derive(Debug, Deserialize)]
pub(crate) struct SuggestParameters {
    /// The word up to the caret.
    #[serde(default)]
    word: String,
    /// The query without this word.
    #[serde(default)]
    q: String,
}

#[derive(Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Suggestion {
    /// The text that replaces the word.
    text: String,
    about: String,
    /// Set if choosing the suggestion opens a page.
    #[serde(skip_serializing_if = "Option::is_none")]
    target: Option<Target>,
}

#[derive(Debug, PartialEq, Eq, Serialize)]
struct Target {
    kind: &'static str,
    name: String,
    /// The path of the page, without the server's base path.
    link: String,
}

impl Suggestion {
    fn new(text: String, about: &str) -> Self {
        Self { text, about: plain(about).into_owned(), target: None }
    }

    fn of_value(qualifier: Qualifier, value: &str, about: &str) -> Self {
        Self::new(qualifier.with(value), about)
    }

    fn opening(self, kind: &'static str, name: &str, link: String) -> Self {
        Self { target: Some(Target { kind, name: plain(name).into_owned(), link }), ..self }
    }

    /// Returns whether the target has this name, apart from its owner or folder.
    fn is_named(&self, name: &str) -> bool {
        let own = self.target.as_ref().and_then(|target| target.name.rsplit('/').next());
        own.is_some_and(|own| own.eq_ignore_ascii_case(name))
    }
}

pub(crate) async fn suggest(
    visitor: Visitor,
    Parameters(typed): Parameters<SuggestParameters>,
) -> Result<impl IntoResponse, Problem> {
    let PartialTerm { before, text: word, name, .. } = PartialTerm::read(&typed.word);
    let query = new_query(typed.q.as_str());
    let is_first = before.is_empty() && query.words().is_empty();
    let revisions = query.conditions().into_iter().filter(|one| one.on == ConditionOn::Revision);
    let revisions = all_of(revisions.map(|one| query.only(&one).to_string()));
    let names = Names { visitor: &visitor, scope: all_of([query.repository_scope(), revisions]) };
    let place = if is_first { FilePlace::find(word) } else { None };
    let mut found = match qualified(word).or_else(|| before_its_value(word)) {
        _ if let Some(place) = &place => names.of_place(word, place).await?,
        Some((qualifier, value)) => {
            names.of_qualifier(name.unwrap_or_default(), qualifier, &value).await?
        }
        None if query.searches_pull_requests() => {
            qualifiers(&[OF_PULL_REQUESTS, QUALIFIERS].concat(), word)
        }
        None if query.history_kind().is_some() => {
            qualifiers(&[OF_HISTORY, QUALIFIERS].concat(), word)
        }
        None => qualifiers(QUALIFIERS, word),
    };
    // Names are suggested only for the first word; later, the list would cover the results while a sentence is typed.
    if is_first
        && name.is_none()
        && !query.searches_pull_requests()
        && !query.searches_dependencies()
    {
        found.extend(names.of_plain_word(word).await?);
    }
    found.truncate(MAX_SUGGESTIONS);
    found.iter_mut().for_each(|one| one.text.insert_str(0, before));
    Ok(([(header::CACHE_CONTROL, "private, no-cache")], Json(found)))
}

fn qualifiers(all: &[(Qualifier, &str)], word: &str) -> Vec<Suggestion> {
    let word = word.to_ascii_lowercase();
    let found = all.iter().filter(|(one, _)| !word.is_empty() && one.name().starts_with(&word));
    found.map(|(qualifier, about)| Suggestion::new(qualifier.unquoted(""), about)).collect()
}

/// Reads a term such as `pr:o`, whose name is a qualifier only once its value is whole.
fn before_its_value(word: &str) -> Option<(Qualifier, String)> {
    let (name, value) = word.split_once(':')?;
    let (qualifier, _) = VALUES.iter().find(|(one, _)| one.name().eq_ignore_ascii_case(name))?;
    Some((*qualifier, value.to_owned()))
}

fn fixed_values(qualifier: Qualifier) -> &'static [&'static str] {
    VALUES.iter().find(|(of, _)| *of == qualifier).map_or(&[][..], |(_, values)| *values)
}

fn fixed(qualifier: Qualifier, value: &str) -> Vec<Suggestion> {
    let found =
        fixed_values(qualifier).iter().filter(|one| one.starts_with(value) && **one != value);
    found.map(|one| Suggestion::of_value(qualifier, one, "")).collect()
}

/// Returns whether `name` starts with `typed`, or `typed` is an alias of the language `name`.
fn begins(qualifier: Qualifier, name: &str, typed: &str) -> bool {
    let is_alias = || Language::from_name(typed).is_some_and(|language| language.name() == name);
    name.to_lowercase().starts_with(typed) || qualifier == Qualifier::Language && is_alias()
}

/// Suggests the values that start with the typed text, then the values that contain it. Both groups keep their order.
fn counted_values(
    qualifier: Qualifier,
    values: Vec<(String, Amount)>,
    typed: &str,
) -> Vec<Suggestion> {
    let typed = typed.to_lowercase();
    let (first, others): (Vec<_>, Vec<_>) =
        values.into_iter().partition(|(name, _)| begins(qualifier, name, &typed));
    let others = others.into_iter().filter(|(name, _)| name.to_lowercase().contains(&typed));
    let suggestion = |(name, amount): (String, Amount)| match amount.count.value {
        0 => Suggestion::of_value(qualifier, &name, ""),
        _ => Suggestion::of_value(qualifier, &name, &amount.with_unit("file", "files")),
    };
    first.into_iter().chain(others).take(MAX_SUGGESTIONS).map(suggestion).collect()
}

/// Looks up names to suggest, within the repositories that the query selects.
struct Names<'a> {
    visitor: &'a Visitor,
    /// The filters of the query that name repositories and revisions.
    scope: String,
}

impl Names<'_> {
    async fn of_qualifier(
        &self,
        typed_name: &str,
        qualifier: Qualifier,
        value: &str,
    ) -> Result<Vec<Suggestion>, Problem> {
        let found = match qualifier {
            Qualifier::Repository => self.repositories(value).await?,
            Qualifier::Set => self.sets(typed_name, value).await?,
            Qualifier::Revision => self.branches(value).await,
            Qualifier::Symbol => self.definitions(value).await?,
            Qualifier::Path => self.files(value).await?,
            Qualifier::Language | Qualifier::Author | Qualifier::Topic => {
                self.frequent(qualifier, value).await?
            }
            _ => fixed(qualifier, value),
        };
        Ok(found.into_iter().map(|one| Suggestion { target: None, ..one }).collect())
    }

    async fn of_plain_word(&self, word: &str) -> Result<Vec<Suggestion>, Problem> {
        if word.chars().count() < MIN_CHARACTERS {
            return Ok(Vec::new());
        }
        let definitions = self.definitions(word).await?;
        let files = self.files(word).await?;
        let repositories =
            if self.scope.is_empty() { self.repositories(word).await? } else { Vec::new() };
        let saved = self.saved(word).await?;
        let (named, others): (Vec<Suggestion>, Vec<Suggestion>) =
            repositories.into_iter().partition(|one| one.is_named(word));
        let lists = [saved, named, definitions, files, others].into_iter().zip(OF_PLAIN_WORD);
        Ok(lists.flat_map(|(list, most)| list.into_iter().take(most)).collect())
    }

    async fn of_place(&self, word: &str, place: &FilePlace) -> Result<Vec<Suggestion>, Problem> {
        let suggestion = |result: &SearchResult| {
            let name = format!("{}:{}", result.path, place.line);
            let link = format!("{}#L{}", page_of(result), place.line);
            Suggestion::of_value(Qualifier::Path, &result.path, &result.repository)
                .opening("File", &name, link)
        };
        for query in place.queries(word) {
            let results = self.results(&new_query(query), word).await?;
            if !results.is_empty() {
                return Ok(results.iter().map(suggestion).collect());
            }
        }
        Ok(Vec::new())
    }

    /// The suggestions keep the alias of `set:` that was typed, because people know it from another tool.
    async fn sets(&self, typed_name: &str, typed: &str) -> Result<Vec<Suggestion>, Problem> {
        let qualifier = typed_name.to_ascii_lowercase();
        let (sets, _) = repository_sets(self.visitor).await?;
        let names = sets.iter().map(|set| (&*set.summary.reference, &*set.summary.description));
        let typed = typed.to_lowercase();
        let found = names
            .chain([(GLOBAL_SET, "all repositories")])
            .filter(|(name, _)| name.to_lowercase().contains(&typed));
        Ok(found.map(|(name, about)| Suggestion::new(term(&qualifier, name), about)).collect())
    }

    async fn saved(&self, typed: &str) -> Result<Vec<Suggestion>, Problem> {
        let typed = typed.to_lowercase();
        let all = saved_searches(self.visitor).await?.into_iter();
        let suggestion = |Entry { summary, query, link, .. }: Entry| {
            Suggestion::new(query.clone(), &query).opening("Saved", &summary.reference, link)
        };
        Ok(all.filter(|entry| entry.summary.name.contains(&typed)).map(suggestion).collect())
    }

    /// Searches within the scope. Returns `None` if the resulting query is invalid, which is common while typing.
    async fn search(&self, query: &Query, chunks: bool) -> Result<Option<SearchAnswer>, Problem> {
        let parameters = SearchParameters {
            chunks: Some(chunks),
            ranges_per_file: Some(DEFINITIONS),
            ..SearchParameters::default()
        };
        let query = query.with_filter(&self.scope);
        let request = request(self.visitor, Purpose::Probe, &query, parameters)?;
        within_limits(self.visitor, request.probe(query, CANDIDATES).within(DEADLINE), |search| {
            let (results, response) = match search.collect(search.request) {
                Err(problem) if problem.status() == StatusCode::BAD_REQUEST => return Ok(None),
                found => found?,
            };
            let answer = SearchAnswer::from_outcome(response, search.shards());
            Ok(Some(SearchAnswer { results, ..answer }))
        })
        .await
    }

    async fn results(&self, query: &Query, name: &str) -> Result<Vec<SearchResult>, Problem> {
        if name.chars().count() < MIN_CHARACTERS {
            return Ok(Vec::new());
        }
        Ok(self.search(query, false).await?.map(|answer| answer.results).unwrap_or_default())
    }

    /// Suggests the values that indexed files have, most frequent first.
    async fn frequent(
        &self,
        qualifier: Qualifier,
        typed: &str,
    ) -> Result<Vec<Suggestion>, Problem> {
        let files = new_query(Qualifier::Type.with("path")).with_filter(&self.scope);
        let counts = match counted(self.visitor, &files, CountMethod::Attributes).await {
            Err(problem) if problem.status() == StatusCode::BAD_REQUEST => return Ok(Vec::new()),
            counts => counts?,
        };
        let mut values = values_of(qualifier, About::Code, &counts);
        // A search that timed out may have missed rare languages.
        if qualifier == Qualifier::Language && counts.documents.relation == Relation::Gte {
            let seen: BTreeSet<String> = values.iter().map(|(name, _)| name.clone()).collect();
            let unseen = Language::all().map(Language::name).filter(|name| !seen.contains(*name));
            let unknown = Amount::within(&counts, 0);
            values.extend(unseen.map(|name| (name.to_owned(), unknown)));
        }
        Ok(counted_values(qualifier, values, typed))
    }

    async fn definitions(&self, name: &str) -> Result<Vec<Suggestion>, Problem> {
        if name.chars().count() < MIN_CHARACTERS {
            return Ok(Vec::new());
        }
        let query = new_query(Qualifier::Symbol.with(name));
        let Some(answer) = self.search(&query, true).await? else { return Ok(Vec::new()) };
        let typed = name.to_lowercase();
        let files = answer.stats.document_count;
        let mut found: Vec<Definition> = answer.results.iter().flat_map(definitions_in).collect();
        let is_typed = |symbol: &Symbol| symbol.name.to_lowercase() == typed;
        let typed_in =
            |file: &SearchResult| definitions_in(file).filter(|(_, one)| is_typed(one)).count();
        let has_all_files = files.relation == Relation::Eq
            && answer.next_cursor.is_none()
            && files.value <= CANDIDATES as u64;
        let mut cut = answer.results.iter().filter(|file| file.ranges_cut).peekable();
        let has_all = has_all_files && cut.peek().is_none();
        // Files that define the typed name rank first, so all of them are there if another file follows.
        let has_all_typed = cut.all(|file| typed_in(file) < BEST_DEFINITIONS)
            && (has_all_files || answer.results.last().is_some_and(|last| typed_in(last) == 0));
        // An exact match comes first, then names that start with the typed text.
        found.sort_by_cached_key(|(_, symbol)| {
            let starts = symbol.name.to_lowercase().starts_with(&typed);
            (symbol.name != name, !is_typed(symbol), !starts)
        });
        let mut known = BTreeSet::new();
        let names = found.iter().map(|(_, symbol)| *symbol).filter(|one| known.insert(&one.name));
        let suggestions = names.filter_map(|symbol| {
            let is_all = has_all || has_all_typed && is_typed(symbol);
            self.of_name(&places(&found, &symbol.name), is_all)
        });
        Ok(suggestions.take(MAX_SUGGESTIONS).collect())
    }

    /// Opens the only definition of a name, or else a search for all. `is_all` says whether no further one can exist.
    fn of_name(&self, places: &[Definition], is_all: bool) -> Option<Suggestion> {
        let ((result, symbol), others) = places.split_first()?;
        let mut about = format!("{} in {} · {}", symbol.kind, result.path, result.repository);
        if !others.is_empty() {
            let least = if is_all { "" } else { "at least " };
            about = format!("{about}, and {least}{} more", others.len());
        }
        let suggestion = Suggestion::of_value(Qualifier::Symbol, &symbol.name, &about);
        if is_all && others.is_empty() {
            let link = format!("{}#L{}", page_of(result), symbol.range.start.line);
            return Some(suggestion.opening("Definition", &symbol.name, link));
        }
        let all = new_query(Qualifier::Symbol.with(&symbol.name)).with_filter(&self.scope);
        Some(suggestion.opening("Definitions", &symbol.name, links::search(all.text().trim())))
    }

    async fn files(&self, name: &str) -> Result<Vec<Suggestion>, Problem> {
        let results = self.results(&new_query(quoted(name)).with_type("path"), name).await?;
        let mut known = BTreeSet::new();
        let suggestion = |result: &SearchResult| {
            let suggestion =
                Suggestion::of_value(Qualifier::Path, &result.path, &result.repository);
            let is_shared = results
                .iter()
                .any(|other| other.path == result.path && other.repository != result.repository);
            if !is_shared {
                return suggestion.opening("File", &result.path, page_of(result));
            }
            let all = new_query(suggestion.text.as_str()).with_filter(&self.scope);
            let about = format!("{} and other repositories", suggestion.about);
            let link = links::search(all.text().trim());
            Suggestion { about, ..suggestion }.opening("Files", &result.path, link)
        };
        Ok(results.iter().filter(|result| known.insert(&result.path)).map(suggestion).collect())
    }

    async fn repositories(&self, name: &str) -> Result<Vec<Suggestion>, Problem> {
        let list = format!("/api/v1/repos?limit={CANDIDATES}&name={}", links::value(name));
        let list: RepositoryList = self.visitor.get(&list).await?;
        let suggestion = |Repository { name, description, .. }: Repository| {
            let suggestion = Suggestion::of_value(
                Qualifier::Repository,
                &name,
                &description.unwrap_or_default(),
            );
            suggestion.opening("Repository", &name, links::repository(&name))
        };
        Ok(list.repositories.into_iter().map(suggestion).collect())
    }

    /// Suggests branches and tags, if the scope is one repository.
    async fn branches(&self, typed: &str) -> Vec<Suggestion> {
        let named =
            qualified(&self.scope).filter(|(qualifier, _)| *qualifier == Qualifier::Repository);
        let Some((_, name)) = named else { return Vec::new() };
        // The name may be incomplete, so there may be no such repository.
        let repository = self.visitor.get::<Repository>(&links::api(&name, "")).await;
        let revisions = repository.map(|repository| repository.revisions).unwrap_or_default();
        let found = revisions.iter().filter(|revision| revision.name.contains(typed));
        found
            .map(|revision| Suggestion::of_value(Qualifier::Revision, &revision.name, ""))
            .collect()
    }
}

type Definition<'a> = (&'a SearchResult, &'a Symbol);

fn definitions_in(file: &SearchResult) -> impl Iterator<Item = Definition<'_>> {
    file.chunks.iter().flat_map(|chunk| &chunk.symbols).map(move |symbol| (file, symbol))
}

/// Returns the definitions of a name, without those that only belong to another one, as a constructor does to its class.
fn places<'a>(found: &[Definition<'a>], name: &str) -> Vec<Definition<'a>> {
    let is_part = |(_, symbol): &Definition| {
        [SymbolKind::Impl, SymbolKind::Constructor].iter().any(|kind| kind.as_str() == symbol.kind)
    };
    let named = found.iter().copied().filter(|(_, symbol)| symbol.name == name);
    let (parts, wholes): (Vec<Definition>, Vec<Definition>) = named.partition(is_part);
    if wholes.is_empty() { parts } else { wholes }
}

fn page_of(result: &SearchResult) -> String {
    let path = links::bytes(&result.path, result.path_base64.as_deref());
    let branch = result.branches.first().map_or("", String::as_str);
    links::path("file", &result.repository, &path, branch)
}

#[cfg(test)]
mod tests {
    use aeterna_node_api::search::Count;

    use super::*;

    #[test]
    fn qualifiers_and_values_are_completed() {
        let texts =
            |found: Vec<Suggestion>| found.into_iter().map(|one| one.text).collect::<Vec<_>>();
        assert_eq!(texts(qualifiers(QUALIFIERS, "re")), ["repo:", "rev:"]);
        assert_eq!(qualifiers(QUALIFIERS, ""), []);
        assert_eq!(texts(fixed(Qualifier::Case, "y")), ["case:yes"]);
        assert_eq!(fixed(Qualifier::Label, "y"), []);
        let languages = |typed| {
            let count = Count { value: 1, relation: Relation::Eq };
            let count = Amount { count, is_estimate: false };
            let indexed = ["Perl", "Rust", "C++", "Ruby"].map(|name| (name.to_owned(), count));
            texts(counted_values(Qualifier::Language, indexed.into(), typed))
        };
        assert_eq!(languages("R"), ["lang:Rust", "lang:Ruby", "lang:Perl"]);
        assert_eq!(languages("cpp"), ["lang:C++"]);
    }
}
