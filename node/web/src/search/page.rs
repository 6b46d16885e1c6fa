//! The search page. Results are sent as soon as they are found; the facets and the counts of the kinds
//! follow in the same response.
//!
//! Every link, count, export and alert of the page is made from the query that was run. Only the box and the advice
//! refer to the typed one.

use std::sync::Arc;

use aeterna_index::search::{Intent, Ranked, new_query, reads_as_sentence};
use aeterna_node_alerts::evaluation::can_watch;
use aeterna_node_api::facets::FacetCounts;
use aeterna_node_api::kinds;
use aeterna_node_api::names::take_definitions;
use aeterna_node_api::order::Order;
use aeterna_node_api::pasted::{PastedKind, is_trace};
use aeterna_node_api::query::Counting;
use aeterna_node_api::question::{SearchMode, remove_repeated};
use aeterna_node_api::search::{
    Corrected, Count, Relation, SearchAnswer, SearchNotice, SearchParameters, SearchResult,
};
use aeterna_node_http::blocking;
use aeterna_node_http::extract::Parameters;
use aeterna_node_http::problem::Problem;
use aeterna_node_search::answer::read_results;
use aeterna_node_search::request::{Flag, Purpose};
use aeterna_query::{AlertCode, FilePlace, PatternType, Qualifier, Query, with_groups};
use askama::Template;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Redirect, Response};
use serde::Deserialize;
use tokio::sync::oneshot;

use super::counts::{Counts, facets};
use super::kinds::{Row, Shown};
use super::notices::{Advice, Notices};
use super::phrase::{self, Words};
use super::search_box::{self, Toggle};
use super::searches::{request, within_limits};
use super::start::{self, Searched};
use super::switches::{Switch, switches};
use super::versions;
use crate::changes::changing;
use crate::chosen::{qualified, removable};
use crate::facets::nouns_of;
use crate::frame::{Frame, Html, Pages, html, render_part, streamed_twice, unrendered};
use crate::results::{Kind, Listing, PAGE_BYTES};
use crate::visitor::Visitor;
use crate::{links, text};

const CONTEXT: i64 = 1;
/// Results per page: few enough to render at each keystroke.
const RESULTS: i64 = 30;
/// Results for a sentence that is typed without `patterntype:question`.
const PASSAGES: usize = 10;
/// Maximum number of results per page, whatever `count:` says.
const MAX_RESULTS: usize = 100;
/// Maximum number of matches shown for a file.
const MATCHES: usize = 100;
/// Minimum number of plain words for which a page with many matches offers to search them as a question.
const QUESTION_WORDS: usize = 4;
/// Alerts that an unfinished query causes: an open quote, an open parenthesis, or a qualifier without a value.
const HALF_TYPED: [AlertCode; 2] = [AlertCode::LiteralQuery, AlertCode::LooksLikeQualifier];

#[derive(Debug, Default, Deserialize)]
pub(crate) struct Search {
    #[serde(default)]
    q: String,
    cursor: Option<String>,
    #[serde(default)]
    order: Order,
    part: Option<Fragment>,
    /// An option of the box to turn on or off.
    toggle: Option<Toggle>,
    counts: Option<Counts>,
    kinds: Option<Extent>,
    /// The query of a row of kinds. That row then follows the fragment of the facets.
    row: Option<String>,
    /// The text of a line. With `repository`, it replaces `q` by the search for the commits that changed it.
    changed: Option<String>,
    repository: Option<String>,
}

/// Counts the kinds that need a search of their own too.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Extent {
    All,
}

/// A fragment of the page, which the browser's script can request separately.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Fragment {
    Results,
    Facets,
    /// The row of kinds with all of its counts.
    Kinds,
    /// The text of the query after `toggle`.
    Query,
}

#[derive(Default, Template)]
#[template(path = "results.html")]
struct Results {
    error: Option<Advice>,
    kinds: Option<Row>,
    notices: Notices,
    /// Each removable filter, with a link to the query without it.
    filters: Vec<(String, String)>,
    switches: Vec<Switch>,
    total: String,
    /// The definitions of a qualified name.
    definitions: Html,
    /// Which repositories have which version of a package.
    versions: Html,
    groups: Html,
    /// The heading of the results, if the query was taken as pasted text.
    pasted: Option<&'static str>,
    /// A link to the exact matches, if the query was taken as a question or a message.
    exactly: Option<String>,
    export: Option<String>,
    /// The URL-encoded query, for the links that save it.
    saving: String,
    /// Whether the query can be an alert.
    offers_alert: bool,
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
    /// The counts of that query, if its results were so few that their search has counted them.
    counts: Option<FacetCounts>,
}

/// The best files for a question.
struct Related {
    groups: Html,
    /// A link to more related results; `None` if they are the page's main results.
    more: Option<String>,
}

/// Suggestions for a page without results.
struct Nothing {
    /// Variants of the query with one filter removed, each with a link.
    fewer: Vec<(String, String)>,
    /// The noun for the kind of document that was searched, such as `file`.
    document: &'static str,
    searched: Searched,
}

#[derive(Template)]
#[template(path = "help.html")]
struct Help {
    manual: &'static [crate::manual::Page],
}

pub(crate) async fn help(visitor: Visitor) -> Result<Response, Problem> {
    visitor.frame("Help").at("/help").send(&Help { manual: visitor.manual })
}

pub(crate) async fn search(
    visitor: Visitor,
    Parameters(search): Parameters<Search>,
) -> Result<Response, Problem> {
    if let (Some(repository), Some(text)) = (&search.repository, &search.changed) {
        return Ok(Redirect::to(&links::search(&changing(repository, text))).into_response());
    }
    let query = search.order.applied_to(new_query(search_box::read(&search.q)));
    let cursor = search.cursor.as_deref();
    if let Some(toggle) = search.toggle {
        let toggled = toggle.toggled(&query);
        return Ok(match search.part {
            Some(Fragment::Query) => toggled.to_string().into_response(),
            _ => Redirect::to(&links::search(toggled.text())).into_response(),
        });
    }
    if search_box::is_blank(&query) {
        return match search.part {
            Some(_) => start::part(&visitor).await,
            None => start::with_options(visitor, query.text().trim()).await,
        };
    }
    let asked = search.counts;
    if search.part == Some(Fragment::Facets) {
        let (rendered, counts) = facets(&visitor, &query, asked, None).await;
        let row = search.row.as_deref().and_then(|text| Row::new(&visitor, &new_query(text)));
        let kinds =
            counted_kinds(&visitor, row, counts.map(|counts| Shown { query, counts })).await;
        return Ok(html(format!("{rendered}{kinds}")));
    }
    if search.part == Some(Fragment::Kinds) {
        let row = Row::new(&visitor, &query).map(Row::counting_all);
        return Ok(html(counted_kinds(&visitor, row, None).await));
    }
    let has_facets = search.part.is_none();
    let (status, mut results) = match found(&visitor, &query, cursor, has_facets).await {
        Ok((answer, ..)) if let Some(kind) = PastedKind::in_answer(&answer) => {
            (StatusCode::OK, pasted(&visitor, &query, answer, kind).await?)
        }
        Ok((answer, results, reading)) => {
            (StatusCode::OK, shown(&visitor, &query, cursor, answer, results, reading).await?)
        }
        Err(problem) if problem.status().is_client_error() => {
            let related = problem.body().related.clone();
            let related = Related::new(&visitor, &query, related, PAGE_BYTES).await?;
            (problem.status(), Results { related, ..Results::refused(&query, &problem) })
        }
        Err(problem) => return Err(problem),
    };
    if results.nothing.is_some() {
        results.kinds = results.kinds.map(Row::without_results);
    }
    let is_unexplained = results.nothing.is_some() && results.notices.spellings.is_empty();
    if is_unexplained || search.kinds == Some(Extent::All) {
        results.kinds = results.kinds.map(Row::counting_all);
    }
    if search.part.is_some() {
        return Ok((status, html(render_part(&results)?)).into_response());
    }
    let title = format!("{} · Search", query.text().chars().take(80).collect::<String>());
    let frame = Frame { query: query.to_string(), is_search: true, ..visitor.frame(&title) };
    if !status.is_success() {
        return frame.with_status(status).send(&results);
    }
    let counted = results.counted.clone();
    let row = results.kinds.clone();
    let known = results.counts.take();
    let visitor = Arc::new(visitor);
    let same = Arc::clone(&visitor);
    let (sender, receiver) = oneshot::channel::<Option<Shown>>();
    let later_facets = async move {
        let Some(counted) = counted else { return String::new() };
        let (rendered, counts) = facets(&same, &counted, asked, known).await;
        _ = sender.send(counts.map(|counts| Shown { query: counted, counts }));
        rendered
    };
    let later_kinds =
        async move { counted_kinds(&visitor, row, receiver.await.ok().flatten()).await };
    streamed_twice(&frame, &results, later_facets, later_kinds)
}

async fn counted_kinds(visitor: &Visitor, row: Option<Row>, shown: Option<Shown>) -> String {
    let Some(row) = row else { return String::new() };
    row.counted(visitor, shown).await
}

/// The meaning that a page gives to the words of its query.
enum Reading {
    AsTyped,
    /// The words occur as a phrase.
    Phrase(Words),
    /// The words are a sentence that no file has.
    Question,
}

async fn found(
    visitor: &Visitor,
    query: &Query,
    cursor: Option<&str>,
    has_facets: bool,
) -> Result<(SearchAnswer, Vec<SearchResult>, Reading), Problem> {
    let config = &visitor.state.config;
    let [most, largest] = [config.max_context_lines, config.max_page_size]
        .map(|limit| i64::try_from(limit).unwrap_or(i64::MAX));
    let parameters = SearchParameters {
        cursor: cursor.map(str::to_owned),
        context: Some(CONTEXT.min(most)),
        page_size: Some(RESULTS.min(largest)),
        ranges_per_file: Some(MATCHES as i64),
        ..SearchParameters::default()
    };
    let request = request(visitor, Purpose::Page, query, parameters)?.at_most(MAX_RESULTS);
    let request = request.with_selections(&visitor.selections);
    within_limits(visitor, request.with(Flag::FoldsCopies, true), move |search| {
        if let Some(answer) = search.pasted() {
            return Ok((answer, Vec::new(), Reading::AsTyped));
        }
        let request = search.request.clone();
        let request = if has_facets { request.with_facets_if_few() } else { request };
        if let Some((answer, results, words)) = phrase::first_page(search.with(&request)) {
            return Ok((answer, read_results(&results).collect(), Reading::Phrase(words)));
        }
        let query = request.query();
        let mut results = Vec::<Ranked>::new();
        let is_sentence = reads_as_sentence(&query) && !is_trace(&query);
        if request.is_first_page() && is_sentence {
            let question =
                search.request.clone().with_page_size(PASSAGES).with_mode(SearchMode::Question);
            // If this fails, the exact search reports why.
            let answer = search.with(&question).answer(&mut results).ok();
            if let Some(mut answer) = answer.filter(|answer| !answer.related.is_empty()) {
                answer.next_cursor = None;
                return Ok((answer, Vec::new(), Reading::Question));
            }
        }
        let mut answer = search.with(&request).answer(&mut results)?;
        // The copies of corrected results are not folded.
        if let Some(corrected) = answer
            .corrected
            .as_mut()
            .filter(|one| one.results.len() > 1 && one.results[0].change.is_none())
        {
            let meant = request.with_query(request.query().for_text(&corrected.query));
            let meant = meant.with_purpose(Purpose::Correction);
            corrected.next_cursor = search.with(&meant).run(&mut results)?.next;
        }
        answer.query.get_or_insert_with(|| request.query.text().to_owned());
        Ok((answer, read_results(&results).collect(), Reading::AsTyped))
    })
    .await
}

/// Shows the lines that print a pasted message, or the frames of a pasted trace, in their order.
async fn pasted(
    visitor: &Visitor,
    typed: &Query,
    answer: SearchAnswer,
    kind: PastedKind,
) -> Result<Results, Problem> {
    let SearchAnswer { related, alerts, skipped, stats, .. } = answer;
    let places = text::exactly(related.len() as u64, "place", "places");
    let exact = typed.with_pattern_type(PatternType::Literal);
    let has_words =
        kind == PastedKind::Message && !exact.text().contains('\n') && exact.tree().is_ok();
    let listing = Listing::new(visitor.is_local, typed.clone(), Kind::Places);
    Ok(Results {
        notices: Notices::new(typed, alerts, skipped, true),
        kinds: Row::new(visitor, typed),
        filters: linked(typed),
        total: format!("{places} in {:.0} ms", stats.duration_ms.ceil()),
        groups: listed(listing, related, PAGE_BYTES).await?,
        pasted: Some(kind.heading()),
        exactly: has_words.then(|| links::search(exact.text())),
        ..Results::default()
    })
}

async fn shown(
    visitor: &Visitor,
    typed: &Query,
    cursor: Option<&str>,
    mut answer: SearchAnswer,
    mut results: Vec<SearchResult>,
    reading: Reading,
) -> Result<Results, Problem> {
    let exactly = matches!(reading, Reading::Question)
        .then(|| links::search(typed.with_pattern_type(PatternType::Literal).text()));
    let mut query = typed.for_text(answer.query.as_deref().unwrap_or(typed.text()));
    // All of a malformed query has matched as text, so no part of it may become a filter.
    if query.is_literal() && !results.is_empty() && !query.grouped().choices().is_empty() {
        query = query.for_text(&with_groups(query.text(), &query.parse_options()));
    }
    let is_as_typed = matches!(reading, Reading::AsTyped);
    let apart = match reading {
        Reading::Phrase(Words { apart, files }) => {
            let (one, several) = nouns_of(typed);
            Some((text::counted(files, one, several), links::search(apart.text())))
        }
        Reading::AsTyped | Reading::Question => None,
    };
    let definitions = take_definitions(&mut answer);
    let mut corrected = None;
    if let Some(instead) = answer.corrected.take() {
        let Corrected { query: meant, results: others, stats, next_cursor } = *instead;
        query = typed.for_text(&meant);
        corrected = Some((links::search(&meant), meant));
        remove_repeated(&mut answer.related, &others);
        if results.is_empty() {
            results = others;
        }
        answer = SearchAnswer { stats, next_cursor, counts: None, ..answer };
        // The corrected results are already on the page, so a link to them is unnecessary.
        answer.alerts.iter_mut().for_each(|alert| alert.rewrite = None);
    }
    let intent = Intent::from(typed);
    let is_question = query.is_question();
    let files = answer.related.len() as u64;
    let has_matches = !results.is_empty();
    let has_results = has_matches || !definitions.is_empty() || is_question && files > 0;
    let is_empty = !has_results && cursor.is_none();
    let has_many_words = !query.searches_pull_requests()
        && intent == Intent::Either
        && typed.words().len() >= QUESTION_WORDS;
    let as_question = (has_many_words && files == 0 && !is_empty)
        .then(|| links::search(typed.as_question().text()));
    let nothing = if is_empty { Some(nothing(visitor, typed).await?) } else { None };
    let stats = &answer.stats;
    let (one, several) = nouns_of(&query);
    let documents = match Counting::for_query(&query) {
        _ if is_question => text::exactly(files, one, several),
        Counting::Documents => text::counted(stats.document_count, one, several),
        Counting::Repositories => text::counted(stats.document_count, "repository", "repositories"),
        Counting::DocumentsOfRepositories => {
            let is_all = cursor.is_none() && answer.next_cursor.is_none();
            let relation = if is_all { stats.document_count.relation } else { Relation::Gte };
            let count = Count { value: results.len() as u64, relation };
            text::counted(count, "repository", "repositories")
        }
    };
    let is_half_typed =
        |alert: &SearchNotice| HALF_TYPED.iter().any(|code| code.as_str() == alert.code);
    let is_doubtful = !has_results && files == 0 || answer.alerts.iter().any(is_half_typed);
    let has_submodules = results.iter().any(|one| one.submodule.is_some());
    let offers_alert = !has_submodules && can_watch(&visitor.state, &query);
    let counted = has_matches.then(|| query.clone());
    let export = has_matches.then(|| links::in_order(links::export(query.text()), &query));
    let bytes = if has_matches && (files > 0 || !definitions.is_empty()) {
        PAGE_BYTES / 2
    } else {
        PAGE_BYTES
    };
    let related = Related::new(visitor, typed, answer.related, bytes).await?;
    let list = links::in_order(links::search(query.text()), &query);
    // A sentence stays a question when a filter changes, and only its typed form has switches.
    let filtered = if exactly.is_some() { typed } else { &query };
    let places = Listing::new(visitor.is_local, query.clone(), Kind::Places);
    let listing = Listing::new(visitor.is_local, query.clone(), Kind::Matches);
    let place = if corrected.is_some() { FilePlace::find(typed.text()) } else { None };
    let listing = listing.at_line(place.map(|place| place.line));
    let versions = match cursor {
        None => versions::table(visitor, &query, &results, answer.next_cursor.is_some()).await?,
        Some(_) => Html::default(),
    };
    let groups = listed(listing, results, bytes).await?;
    Ok(Results {
        error: None,
        // Each kind decides for itself whether the words are a phrase.
        kinds: Row::new(visitor, if is_as_typed { &query } else { typed }),
        notices: Notices::new(typed, answer.alerts, answer.skipped, !is_empty),
        filters: linked(filtered),
        switches: switches(filtered),
        definitions: listed(places, definitions, bytes).await?,
        total: format!("{documents} in {:.0} ms", stats.duration_ms.ceil()),
        versions,
        groups,
        pasted: None,
        exactly,
        export,
        saving: links::value(query.text()),
        offers_alert,
        is_doubtful,
        pages: Pages::new(&list, cursor, answer.next_cursor.as_deref()),
        nothing,
        corrected,
        apart,
        as_question,
        related,
        counted,
        counts: answer.counts.map(|counts| *counts),
    })
}

/// Highlighting takes a while, and must not block other requests.
async fn listed(
    listing: Listing,
    results: Vec<SearchResult>,
    bytes: usize,
) -> Result<Html, Problem> {
    if results.is_empty() {
        return Ok(Html::default());
    }
    blocking::run(move || listing.render(results, bytes)).await?.map_err(unrendered)
}

async fn nothing(visitor: &Visitor, query: &Query) -> Result<Nothing, Problem> {
    // The row of kinds leads to the query without its `type:`.
    let kind = kinds::Kind::of(query);
    let is_like = |without: &Query| !without.text().is_empty() && kinds::Kind::of(without) == kind;
    let fewer = removable(query).into_iter().map(|filter| filter.without).filter(is_like);
    Ok(Nothing {
        fewer: fewer.map(|query| (query.to_string(), links::search(query.text()))).collect(),
        document: nouns_of(query).0,
        searched: Searched::load(visitor).await?,
    })
}

/// Lists the filters that have no button of their own, each with a link that removes it.
fn linked(query: &Query) -> Vec<(String, String)> {
    let has_tab = kinds::Kind::of(query).is_some_and(|kind| kind != kinds::Kind::Code);
    let has_button = |text: &str| {
        has_tab && matches!(qualified(text), Some((Qualifier::Type, _)))
            || Toggle::ALL.iter().any(|toggle| toggle.is_on(text))
    };
    let filters = removable(query).into_iter().filter(|filter| !has_button(filter.text));
    filters.map(|filter| (filter.text.to_owned(), links::search(filter.without.text()))).collect()
}

impl Results {
    fn refused(query: &Query, problem: &Problem) -> Self {
        let body = problem.body();
        let about = SearchNotice {
            rewrite: body.rewrite.clone(),
            position: body.position,
            ..SearchNotice::new(&body.code, &body.detail)
        };
        let restart = (problem.status() == StatusCode::GONE)
            .then(|| links::in_order(links::search(query.text()), query));
        Self {
            error: Some(Advice::new(query, about)),
            filters: linked(query),
            is_doubtful: true,
            pages: Pages { first: restart, next: None },
            ..Self::default()
        }
    }
}

impl Related {
    async fn new(
        visitor: &Visitor,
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
        let listing = Listing::new(visitor.is_local, question, Kind::Passages);
        let groups = listed(listing, results, bytes).await?;
        Ok(Some(Self { groups, more }))
    }
}
