//! Fills a page on which copies take no places.
//!
//! Vendored copies rank far below their original, so a page rarely has them. They are looked up with the same query,
//! restricted to the file names on the page. That is an ordinary search of the caller, on all nodes. The position then
//! counts the copies as returned, so every file appears once: as a result or as a copy.

use std::collections::{BTreeSet, HashSet};
use std::time::{Duration, Instant};

use aeterna_index::search::{self as engine, Ranked, SearchOutcome};
use aeterna_node_api::report::Completeness;
use aeterna_node_api::search::Relation;
use aeterna_node_request::problem::Problem;
use aeterna_node_request::search::position::{Fingerprint, fingerprint};
use aeterna_node_request::search::{Flag, Purpose, Request};
use aeterna_query::regex::escaped;
use aeterna_query::tree::ResultType;
use aeterna_query::{About, Qualifier, Query};

use super::Beginning;
use super::fill::{Filled, Page, Shortcut, with_gaps_of};
use super::groups::Groups;
use crate::run::Search;
use crate::sink::Inspected;

/// Maximum number of results on a page, which is held in memory.
const MAX_PLACES: usize = 100;
/// Maximum number of searches that fill the places which copies have left. After them, the page is shorter.
const MAX_REFILLS: usize = 3;
/// Number of files that one search of a lookup compares.
const LOOKUP_FILES: usize = 200;
/// A lookup goes on while most files are copies, up to this many searches.
const MAX_LOOKUP_SEARCHES: usize = 10;
/// A lookup may take this long, or [`LOOKUP_TIME_FACTOR`] times as long as the page has so far.
const LOOKUP_TIME: Duration = Duration::from_millis(500);
const LOOKUP_TIME_FACTOR: u32 = 2;
/// After this many results, copies are folded only within a page, because a lookup reads the whole position.
const MAX_POSITION_SIZE: i64 = 10_000;

/// Returns whether the client wants folded copies, and the results are lines of files. `count:` asks for a number of files.
pub(super) fn applies(request: &Request) -> bool {
    if !request.has(Flag::FoldsCopies) || request.purpose() == Purpose::Pipe || !request.chunks {
        return false;
    }
    let query = request.query();
    let is_of_code = query.about() == About::Code && query.history_kind().is_none();
    is_of_code
        && !(query.is_question() || query.searches_pull_requests() || query.searches_dependencies())
        && query.options().is_some_and(|options| {
            options.result_type == ResultType::File && options.count.is_none()
        })
}

/// Like [`Beginning::fill`]. The results that the page has sent then include the copies.
pub(super) fn fill(
    search: Search<'_>,
    position: &Beginning<'_>,
    page: &mut Page<'_>,
) -> Result<Filled, Problem> {
    let (request, next) = (page.request, page.next);
    let size = request.results_per_page()?.min(MAX_PLACES);
    let fill_places = |groups: &mut Groups, at: Option<Shortcut>| {
        let request = request.clone().with_page_size(size - groups.places());
        let before = Vec::from_iter(groups.ids.iter().copied());
        position.fill(
            &mut Page { request: &request, next, sink: groups, sent: Vec::new() },
            at,
            &before,
        )
    };
    let mut groups = Groups::new(request.context_lines);
    let (mut response, mut rest) = fill_places(&mut groups, position.shortcut())?;
    // A first page is made at each keystroke, and its last few places are not worth another search.
    let enough = if position.is_first { size - size / 5 } else { size };
    for _ in 0..MAX_REFILLS {
        let has_room = groups.places() < enough && groups.places() < groups.ids.len();
        let has_time = search.started.elapsed() < search.time_left();
        let Some(mut at) = rest.take_if(|_| has_room && has_time) else { break };
        // The next results are probably more of the same copies.
        if 2 * groups.places() <= size {
            at.skip(look_up(search, position, &mut groups));
        }
        let later;
        (later, rest) = fill_places(&mut groups, Some(at))?;
        response = with_gaps_of(response, later);
    }
    if let Some(at) = &mut rest {
        at.skip(look_up(search, position, &mut groups));
    }
    prefer_upstream(search, &mut groups);

    let is_whole = Completeness::from(&response) != Completeness::Truncated;
    let (documents, files) = (&mut response.counts.documents, groups.ids.len() as u64);
    if documents.relation == engine::Relation::GreaterOrEqual {
        documents.value = documents.value.max(files);
    } else if position.is_first && is_whole && documents.value == files {
        rest = None;
    }
    response.elapsed = search.started.elapsed();
    page.sent.extend(&groups.ids);
    page.sent.sort_unstable();
    // A client that has disconnected needs no error.
    _ = page.sink.send(groups.finish(is_whole && rest.is_none()));
    Ok((response, rest))
}

/// Adds the copies that later pages would have to their groups, and returns them. Those that a failure or a limit leaves out
/// remain results of these pages.
fn look_up(search: Search<'_>, position: &Beginning<'_>, groups: &mut Groups) -> Vec<Fingerprint> {
    let (names, mut added) = (groups.open_names(), Vec::new());
    if names.is_empty() || position.entry.size > MAX_POSITION_SIZE {
        return added;
    }
    let Ok(earlier) = position.results() else { return added };
    let earlier: HashSet<Fingerprint> = earlier.into_iter().collect();
    let (query, until) = (with_names(search, &names), deadline(search));
    let (mut cursor, mut relation) = (None, Relation::Gte);
    for _ in 0..MAX_LOOKUP_SEARCHES {
        let before = added.len();
        let outcome = run(search, &query, cursor.take(), until, &mut |one| {
            if !earlier.contains(&fingerprint(one)) && groups.add_copy(one) {
                added.push(fingerprint(one));
            }
        });
        let Some(outcome) = outcome else { break };
        cursor = outcome.next;
        if cursor.is_none() {
            relation = Relation::Eq;
        }
        if cursor.is_none() || 2 * (added.len() - before) < LOOKUP_FILES {
            break;
        }
    }
    groups.close(relation);
    added
}

/// A fork has the same rank as its upstream, and only the shards know which is which.
fn prefer_upstream(search: Search<'_>, groups: &mut Groups) {
    let names = groups.names_with_forks();
    if !names.is_empty() && !search.request.query().has(Qualifier::Fork) {
        let query = with_names(search, &names).restricted_to(&Qualifier::Fork.with("no"));
        run(search, &query, None, deadline(search), &mut |one| groups.prefer(one));
    }
}

/// With `\z` instead of `$`, each path is matched from its end, which halves the time.
fn with_names(search: Search<'_>, names: &BTreeSet<String>) -> Query {
    let names = Vec::from_iter(names.iter().map(|name| escaped(name))).join("|");
    search
        .request
        .query()
        .restricted_to(&Qualifier::Path.matching(&format!(r"(?-i)(?:^|/)(?:{names})\z")))
}

fn deadline(search: Search<'_>) -> Instant {
    Instant::now() + LOOKUP_TIME.max(search.started.elapsed() * LOOKUP_TIME_FACTOR)
}

/// Passes on the results of one search, and holds none of them. Returns `None` if it fails or ends early.
fn run(
    search: Search<'_>,
    query: &Query,
    cursor: Option<String>,
    until: Instant,
    take: &mut dyn FnMut(&Ranked),
) -> Option<SearchOutcome> {
    let left = until.saturating_duration_since(Instant::now());
    let probe = search.probe(query.clone(), LOOKUP_FILES).within(left).after(cursor);
    if probe.limits.deadline.is_zero() {
        return None;
    }
    let mut take_all =
        |ranked: &mut Vec<Ranked>| std::mem::take(ranked).iter().for_each(&mut *take);
    let outcome = search.with(&probe).run(&mut Inspected(&mut Vec::<Ranked>::new(), &mut take_all));
    outcome
        .inspect_err(|problem| tracing::debug!(error = problem.detail(), "cannot look up copies"))
        .ok()
        .filter(|outcome| Completeness::from(outcome) != Completeness::Truncated)
}
