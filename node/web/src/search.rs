//! The search page. Results are sent as soon as they are found; the facets follow in the same
//! response.

use std::convert::Infallible;
use std::time::Duration;

use aeterna_access::Action;
use aeterna_index::search::{Intent, new_query, reads_as_sentence};
use aeterna_node_api::query::{Counting, parts};
use aeterna_node_api::question::{SearchMode, remove_repeated};
use aeterna_node_api::search::{
    Corrected, Count, Relation, SearchAnswer, SearchNotice, SearchParameters, SearchResult,
    Skipped, Span,
};
use aeterna_node_request::blocking;
use aeterna_node_request::extract::Parameters;
use aeterna_node_request::problem::Problem;
use aeterna_node_request::visible::visible_repositories;
use aeterna_node_search::answer::Collected;
use aeterna_node_search::entry;
use aeterna_node_search::execute::find_one_kind;
use aeterna_query::{AlertCode, FilePlace, PatternType, Query};
use aeterna_repo::ListFilter;
use askama::Template;
use axum::body::{Body, Bytes};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use futures_util::{StreamExt, stream};
use serde::Deserialize;

use super::changes::in_history;
use super::chosen::removable;
use super::code::message;
use super::counts::{facets, others};
use super::facets::{documents_of, nouns_of};
use super::frame::{Frame, Html, Pages, html, page, render, render_part};
use super::phrase::{self, Phrase};
use super::results::{Group, PAGE_BYTES, groups, passages};
use super::saved::{Entry, saved_searches};
use super::searches::{request, within_limits};
use super::switches::{Switch, switches};
use super::visitor::Visitor;
use super::{filters, links, text};

const CONTEXT: i64 = 1;
/// Results per page: few enough to render at each keystroke.
const RESULTS: i64 = 30;
/// Results for a sentence that is typed without `patterntype:question`.
const PASSAGES: usize = 10;
/// Maximum number of results per page, whatever `count:` says.
const MAX_RESULTS: usize = 100;
/// Maximum number of matches shown for a file.
const MATCHES: usize = 100;
/// Maximum number of repositories listed on a page without results.
const LISTED_REPOSITORIES: u32 = 12;
/// Maximum number of saved searches on the start page.
const LISTED_SEARCHES: usize = 8;
/// Number of commits suggested on a page without results.
const CHANGES: usize = 3;
/// Time limit for finding the suggested commits.
const HISTORY_DEADLINE: Duration = Duration::from_secs(2);
/// Minimum number of plain words for which a page with many matches offers to search them as a question.
const QUESTION_WORDS: usize = 4;
/// Alerts that an unfinished query causes: an open quote, an open parenthesis, or a qualifier without a value.
const HALF_TYPED: [AlertCode; 2] = [AlertCode::LiteralQuery, AlertCode::LooksLikeQualifier];
/// The template's placeholder for the facets.
const FACETS_PLACEHOLDER: &str = "<!--facets-->";

#[derive(Debug, Default, Deserialize)]
pub struct Search {
    #[serde(default)]
    q: String,
    cursor: Option<String>,
    part: Option<Fragment>,
}

/// A fragment of the page, which the browser's script can request separately.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Fragment {
    Results,
    Facets,
}

/// An alert or error about the query, with a suggested rewrite.
struct Advice {
    message: Html,
    /// The parts of the query before, in and after the range that the advice refers to.
    query: Option<[String; 3]>,
    rewrite: Option<(String, String)>,
}

#[derive(Template)]
#[template(path = "results.html")]
struct Results {
    error: Option<Advice>,
    alerts: Vec<Advice>,
    skipped: Vec<Skipped>,
    /// Each removable filter, with a link to the query without it.
    filters: Vec<(String, String)>,
    switches: Vec<Switch>,
    total: String,
    groups: Vec<Group>,
    /// A link to the exact matches, if the query was taken as a question.
    exactly: Option<String>,
    export: Option<String>,
    /// The URL-encoded query, for the links that save it.
    saving: String,
    /// Whether the query may be unfinished. The script then shows these results only after a pause in typing.
    is_doubtful: bool,
    pages: Pages,
    nothing: Option<Nothing>,
    /// If the results are for a corrected query: a link to that query, and its text.
    corrected: Option<(String, String)>,
    /// If the results are for a phrase: the number of files that contain all its words, and a link to those files.
    apart: Option<(String, String)>,
    /// A link that searches the query as a question, if the query reads like a question and has no related results.
    as_question: Option<String>,
    related: Option<Related>,
    /// The query that the facets count; `None` if the page has no facets.
    counted: Option<Query>,
}

/// The best files for a question.
struct Related {
    groups: Vec<Group>,
    /// A link to more related results; `None` if they are the page's main results.
    more: Option<String>,
}

/// Suggestions for a page without results.
struct Nothing {
    /// Counts of matching documents of other kinds, with links.
    others: Vec<(String, String)>,
    /// Variants of the query with one filter removed, each with a link.
    fewer: Vec<(String, String)>,
    history: Option<InHistory>,
    /// The noun for the kind of document that was searched, such as `file`.
    document: &'static str,
    searched: Searched,
}

/// The newest commits that added or removed a text that no current file contains.
struct InHistory {
    groups: Vec<Group>,
    /// A link to all such commits.
    all: String,
}

struct Searched {
    repositories: Vec<(String, String, String)>,
    has_more: bool,
    may_add: bool,
    may_connect: bool,
}

#[derive(Template)]
#[template(path = "home.html")]
struct Home {
    searched: Searched,
    saved: Vec<Entry>,
    lacks_saved: bool,
}

impl Home {
    async fn of(visitor: &Visitor) -> Result<Self, Problem> {
        let (mut saved, lacks_saved) = match saved_searches(visitor).await {
            Err(problem) if problem.body().code == "catalog-unavailable" => (Vec::new(), true),
            saved => (saved?, false),
        };
        saved.sort_by_key(|entry| entry.summary.owner != visitor.caller.principal);
        saved.truncate(LISTED_SEARCHES);
        Ok(Self { searched: searched(visitor).await?, saved, lacks_saved })
    }
}

#[derive(Template)]
#[template(path = "help.html")]
struct Help {
    manual: &'static [crate::manual::Page],
}

pub async fn home(visitor: Visitor) -> Result<Response, Problem> {
    let frame = Frame { is_search: true, ..visitor.frame("Search") };
    page(&frame, &Home::of(&visitor).await?)
}

pub async fn help(visitor: Visitor) -> Result<Response, Problem> {
    page(&visitor.frame("Help").at("/help"), &Help { manual: visitor.manual })
}

pub async fn search(
    visitor: Visitor,
    Parameters(search): Parameters<Search>,
) -> Result<Response, Problem> {
    if search.q.trim().is_empty() {
        return match search.part {
            Some(_) => Ok(html(render_part(&Home::of(&visitor).await?)?)),
            None => home(visitor).await,
        };
    }
    let (query, cursor) = (new_query(&search.q), search.cursor.as_deref());
    if search.part == Some(Fragment::Facets) {
        return Ok(html(facets(&visitor, &query).await));
    }
    let (status, results) = match found(&visitor, &query, cursor).await {
        Ok((answer, reading)) => {
            (StatusCode::OK, shown(&visitor, &query, cursor, answer, reading).await?)
        }
        Err(problem) if problem.status().is_client_error() => {
            let related = Related::new(&query, problem.body().related.clone(), PAGE_BYTES).await?;
            (problem.status(), Results { related, ..Results::refused(&query, &problem) })
        }
        Err(problem) => return Err(problem),
    };
    if search.part.is_some() {
        return Ok((status, html(render_part(&results)?)).into_response());
    }
    let title = format!("{} · Search", search.q.chars().take(80).collect::<String>());
    let frame = Frame { query: search.q.clone(), is_search: true, ..visitor.frame(&title) };
    let page = render(&frame, &results)?;
    let Some(((before, after), query)) = page.split_once(FACETS_PLACEHOLDER).zip(results.counted)
    else {
        return Ok((status, html(page)).into_response());
    };
    let [before, after] = [before, after].map(|part| Bytes::from(part.to_owned()));
    let counted = async move { Bytes::from(facets(&visitor, &query).await) };
    let parts = stream::iter([before]).chain(stream::once(counted)).chain(stream::iter([after]));
    Ok(html(Body::from_stream(parts.map(Ok::<_, Infallible>))))
}

/// The meaning that a page gives to the words of its query.
enum Reading {
    AsTyped,
    /// The words occur as a phrase.
    Phrase(Phrase),
    /// The words are a sentence that no file has.
    Question,
}

async fn found(
    visitor: &Visitor,
    query: &Query,
    cursor: Option<&str>,
) -> Result<(SearchAnswer, Reading), Problem> {
    let config = &visitor.state.config;
    let [most, largest] = [config.max_context_lines, config.max_page_size]
        .map(|limit| i64::try_from(limit).unwrap_or(i64::MAX));
    let parameters = SearchParameters {
        cursor: cursor.map(str::to_owned),
        context: Some(CONTEXT.min(most)),
        page_size: Some(RESULTS.min(largest)),
        ..SearchParameters::default()
    };
    let mut request = request(visitor, query, parameters)?;
    let limits = &mut request.limits;
    limits.documents = limits.documents.min(MAX_RESULTS);
    limits.ranges_per_document = limits.ranges_per_document.min(MATCHES);
    within_limits(visitor, request, |state, caller, request| {
        let (query, phrase) = (request.query(), phrase::find(state, caller, request));
        if phrase.is_none() && request.cursor.is_none() && reads_as_sentence(&query) {
            let mut request = request.clone();
            request.page_size = PASSAGES;
            // If this fails, the exact search reports why.
            let answer = entry::answer(
                state,
                caller,
                &request,
                SearchMode::Question,
                &mut Collected::default(),
            );
            if let Some(answer) = answer.ok().filter(|answer| !answer.related.is_empty()) {
                return Ok((SearchAnswer { next_cursor: None, ..answer }, Reading::Question));
            }
        }
        let request =
            request.with_query(phrase.as_ref().map_or(query, |phrase| phrase.together.clone()));
        let mut results = Collected::default();
        let answer = entry::answer(state, caller, &request, SearchMode::Auto, &mut results)?;
        Ok((
            SearchAnswer { results: results.take(), ..answer },
            phrase.map_or(Reading::AsTyped, Reading::Phrase),
        ))
    })
    .await
}

async fn shown(
    visitor: &Visitor,
    typed: &Query,
    cursor: Option<&str>,
    mut answer: SearchAnswer,
    reading: Reading,
) -> Result<Results, Problem> {
    let exactly = matches!(reading, Reading::Question)
        .then(|| links::search(typed.with_pattern_type(PatternType::Literal).text()));
    let (mut query, apart) = match reading {
        Reading::Phrase(Phrase { together, apart, files }) => {
            let (one, several) = nouns_of(typed);
            (together, Some((text::counted(files, one, several), links::search(apart.text()))))
        }
        Reading::AsTyped | Reading::Question => (typed.clone(), None),
    };
    let mut corrected = None;
    if let Some(instead) = answer.corrected.take() {
        let Corrected { query: meant, results, stats, next_cursor } = *instead;
        query = typed.for_text(&meant);
        corrected = Some((links::search(&meant), meant));
        remove_repeated(&mut answer.related, &results);
        answer = SearchAnswer { results, stats, next_cursor, ..answer };
        // The corrected results are already on the page, so a link to them is unnecessary.
        answer.alerts.iter_mut().for_each(|alert| alert.rewrite = None);
    }
    let intent = Intent::from(typed);
    let is_question = intent == Intent::Question || exactly.is_some();
    let files = answer.related.len() as u64;
    let is_empty = answer.results.is_empty() && cursor.is_none() && !(is_question && files > 0);
    let has_many_words = intent == Intent::Either && typed.words().len() >= QUESTION_WORDS;
    let as_question = (has_many_words && files == 0 && !is_empty)
        .then(|| links::search(typed.as_question().text()));
    let nothing = if is_empty { Some(nothing(visitor, typed).await?) } else { None };
    let stats = &answer.stats;
    let (one, several) = nouns_of(&query);
    let documents = match Counting::for_query(&query) {
        _ if is_question => {
            text::counted(Count { value: files, relation: Relation::Eq }, one, several)
        }
        Counting::Documents => text::counted(stats.document_count, one, several),
        Counting::Repositories => text::counted(stats.document_count, "repository", "repositories"),
        Counting::DocumentsOfRepositories => {
            let is_all = cursor.is_none() && answer.next_cursor.is_none();
            let relation = if is_all { stats.document_count.relation } else { Relation::Gte };
            let count = Count { value: answer.results.len() as u64, relation };
            text::counted(count, "repository", "repositories")
        }
    };
    let has_matches = !answer.results.is_empty();
    let is_half_typed =
        |alert: &SearchNotice| HALF_TYPED.iter().any(|code| code.as_str() == alert.code);
    let is_doubtful = !has_matches && files == 0 || answer.alerts.iter().any(is_half_typed);
    let counted = (has_matches && corrected.is_none()).then(|| query.clone());
    let export = has_matches.then(|| links::export(query.text()));
    let bytes = if has_matches && files > 0 { PAGE_BYTES / 2 } else { PAGE_BYTES };
    let related = Related::new(typed, answer.related, bytes).await?;
    let list = links::search(query.text());
    // Highlighting takes a while, and must not block other requests.
    let mut groups = blocking::run(move || groups(&query, answer.results, bytes)).await?;
    if let Some(place) = FilePlace::find(typed.text()).filter(|_| corrected.is_some()) {
        let hits = groups.iter_mut().flat_map(|group| &mut group.files);
        for hit in hits.filter(|hit| hit.chunks.is_empty()) {
            hit.link = format!("{}#L{}", hit.link, place.line);
            hit.about.insert(0, format!("line {}", place.line));
        }
    }
    Ok(Results {
        error: None,
        alerts: answer.alerts.into_iter().map(|alert| Advice::new(typed, alert)).collect(),
        skipped: answer.skipped,
        filters: linked(typed),
        switches: switches(typed),
        total: format!("{documents} in {:.0} ms", stats.duration_ms.ceil()),
        groups,
        exactly,
        export,
        saving: links::value(typed.text()),
        is_doubtful,
        pages: Pages::new(&list, cursor, answer.next_cursor.as_deref()),
        nothing,
        corrected,
        apart,
        as_question,
        related,
        counted,
    })
}

async fn nothing(visitor: &Visitor, query: &Query) -> Result<Nothing, Problem> {
    let kind = query.about();
    let others = others(visitor, query).await.into_iter().map(|(kind, query, count)| {
        let (one, several) = documents_of(kind);
        (text::counted(count, one, several), links::search(query.text()))
    });
    // Without its `type:`, the query would search for a different kind of document.
    let is_like = |without: &Query| {
        !without.text().is_empty()
            && without.about() == kind
            && nouns_of(without) == nouns_of(query)
    };
    let fewer = removable(query).into_iter().map(|filter| filter.without).filter(is_like);
    Ok(Nothing {
        others: others.collect(),
        fewer: fewer.map(|query| (query.to_string(), links::search(query.text()))).collect(),
        document: nouns_of(query).0,
        history: history(visitor, query).await,
        searched: searched(visitor).await?,
    })
}

/// Searches commit diffs for a query that matches no current file. Errors are ignored, since this is only a suggestion.
async fn history(visitor: &Visitor, query: &Query) -> Option<InHistory> {
    let query = in_history(query)?;
    let mut request = request(visitor, &query, SearchParameters::default()).ok()?;
    (request.page_size, request.limits.documents) = (CHANGES, CHANGES);
    request.limits.ranges_per_document = request.limits.ranges_per_document.min(MATCHES);
    request.limits.deadline = request.limits.deadline.min(HISTORY_DEADLINE);
    let all = links::search(query.text());
    let groups = within_limits(visitor, request, move |state, caller, request| {
        let mut results = Collected::default();
        find_one_kind(state, caller, request, &mut results)?;
        Ok(groups(&query, results.take(), PAGE_BYTES / 4))
    });
    // Not every query is valid for the history.
    let groups = groups.await.ok().filter(|groups| !groups.is_empty())?;
    Some(InHistory { groups, all })
}

fn linked(query: &Query) -> Vec<(String, String)> {
    let filters = removable(query).into_iter();
    filters.map(|filter| (filter.text.to_owned(), links::search(filter.without.text()))).collect()
}

impl Results {
    fn refused(query: &Query, problem: &Problem) -> Self {
        let body = problem.body();
        let about = SearchNotice {
            code: body.code.clone(),
            message: body.detail.clone(),
            rewrite: body.rewrite.clone(),
            position: body.position,
        };
        let restart = (problem.status() == StatusCode::GONE).then(|| links::search(query.text()));
        Self {
            error: Some(Advice::new(query, about)),
            alerts: Vec::new(),
            skipped: Vec::new(),
            filters: linked(query),
            switches: Vec::new(),
            total: String::new(),
            groups: Vec::new(),
            exactly: None,
            export: None,
            saving: String::new(),
            is_doubtful: true,
            pages: Pages { first: restart, next: None },
            nothing: None,
            corrected: None,
            apart: None,
            as_question: None,
            related: None,
            counted: None,
        }
    }
}

impl Related {
    async fn new(
        query: &Query,
        results: Vec<SearchResult>,
        bytes: usize,
    ) -> Result<Option<Self>, Problem> {
        if results.is_empty() {
            return Ok(None);
        }
        let is_question = Intent::from(query) == Intent::Question;
        let question = if is_question { query.clone() } else { query.as_question() };
        let more = (!is_question).then(|| links::search(question.text()));
        let groups = blocking::run(move || passages(&question, results, bytes)).await?;
        Ok(Some(Self { groups, more }))
    }
}

impl Advice {
    fn new(query: &Query, alert: SearchNotice) -> Self {
        let marked = |Span { start, end }| parts(query.text(), start, end).map(str::to_owned);
        let rewrite = alert.rewrite.map(|rewrite| (links::search(&rewrite), rewrite));
        Self { message: message(&alert.message), query: alert.position.map(marked), rewrite }
    }
}

/// Lists the first repositories that the visitor may find.
async fn searched(visitor: &Visitor) -> Result<Searched, Problem> {
    let filter = ListFilter {
        tenant: visitor.caller.tenant.clone(),
        name: None,
        state: None,
        after: None,
        limit: LISTED_REPOSITORIES + 1,
    };
    let mut found = visible_repositories(&visitor.state, &visitor.caller, filter).await?;
    let has_more = found.len() > LISTED_REPOSITORIES as usize;
    found.truncate(LISTED_REPOSITORIES as usize);
    let repositories = found.into_iter().map(|repository| {
        let branches: Vec<&str> =
            repository.revisions.iter().take(3).map(|revision| &*revision.name).collect();
        let about = match repository.revisions.len() {
            0 => repository.state.as_str().to_owned(),
            1..=3 => branches.join(", "),
            all => format!("{} and {} more", branches.join(", "), all - 3),
        };
        (links::repository(&repository.name), repository.name, about)
    });
    let may_add = visitor.may(Action::AddRepository);
    Ok(Searched {
        repositories: repositories.collect(),
        has_more,
        may_add,
        may_connect: visitor.may(Action::ManageConnections),
    })
}
