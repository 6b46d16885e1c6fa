//! Searches with `type:any`: one search for each kind of document, whose results alternate in one
//! list.
//!
//! Scores of different kinds are not comparable. So the best result of each kind comes first, then
//! the second best, and so on. When a kind has no more results, the others fill its positions.

use std::sync::Arc;
use std::time::Duration;

use aeterna_index::search::{
    Alert, FACET_VALUES, FacetValue, GapCause, Gatherer, Place, Ranked, SearchFailure,
    SearchOutcome, SourceEnd,
};
use aeterna_node_http::problem::Problem;
use aeterna_query::{About, Query};
use xxhash_rust::xxh3::xxh3_64;

use crate::request::Purpose;
use crate::request::position::{InKind, KindsCursor, Position};
use crate::run::{Next, Outcome, Search};
use crate::sink::Sink;

struct KindSearch {
    about: About,
    query: Query,
    next: InKind,
    found: Vec<Ranked>,
}

/// Searches all kinds, and sends a page of results.
pub(crate) fn search_each_kind(search: Search<'_>, sink: &mut dyn Sink, next: Next<'_>) -> Outcome {
    let request = search.request;
    let parsed = search.request.query();
    if request.purpose() == Purpose::Probe || parsed.about() != About::Any {
        return next.run(request, sink);
    }
    let queries = parsed.of_each_kind()?;
    let query = xxh3_64(request.query.text().as_bytes());
    let before = match request.position() {
        Position::Kinds(one) if one.query == query && one.kinds.len() == queries.len() => Some(one),
        _ if request.is_first_page() => None,
        _ => return Err(SearchFailure::BadCursor.into()),
    };
    let turn = before.map_or(0, |before| before.turn);
    let nexts = before.map_or(vec![InKind::First; queries.len()], |one| one.kinds.clone());
    let kind = |((about, query), next)| KindSearch { about, query, next, found: Vec::new() };
    let mut kinds: Vec<KindSearch> = queries.into_iter().zip(nexts).map(kind).collect();
    let mut endings = Vec::new();
    let mut counted = Vec::new();
    let mut wanted = request.results_per_page()?;
    let mut is_first = true;
    loop {
        let shares = shares(&kinds, turn, wanted);
        let mut taken = 0;
        for (kind, share) in kinds.iter_mut().zip(&shares) {
            // On the first page, a kind that contributes no results is still searched for its counts.
            let is_counted = is_first && (kind.next != InKind::End || request.facets);
            if *share == 0 && !is_counted {
                continue;
            }
            let (number, mut response) = kind.search(search, next, *share)?;
            taken += number;
            if is_first {
                let count = response.counts.documents.value;
                counted.push(FacetValue { value: kind.about.as_str().to_owned(), count });
                response.alerts.clear();
                // The query does not require a repository to have every kind.
                response.caveats.retain(|one| one.cause != Some(GapCause::WithoutIssues));
                endings.push(response);
            }
        }
        wanted -= taken.min(wanted);
        if wanted == 0 || shares.iter().all(|share| *share == 0) {
            break;
        }
        is_first = false;
    }
    let mut response = merge(endings, search.started.elapsed());
    response.alerts.splice(0..0, parsed.tree()?.alerts.iter().cloned().map(Alert::from));
    if let Some(facets) = &mut response.facets {
        counted.retain(|one| one.count > 0);
        facets.kind = counted;
    }
    if let Some(before) = before {
        response.counts = before.counts;
    }
    let nexts: Vec<InKind> = kinds.iter().map(|kind| kind.next.clone()).collect();
    let has_more = nexts.iter().any(|next| *next != InKind::End);
    let (results, turn) = interleave(kinds, turn);
    let cursor = Arc::new(KindsCursor { query, kinds: nexts, turn, counts: response.counts });
    response.next =
        has_more.then(|| Position::Kinds(cursor).encode(request.query.text())).flatten();
    if sink.send(results).is_break() {
        return Err(SearchFailure::Cancelled.into());
    }
    Ok(response)
}

impl KindSearch {
    /// Fetches up to `number` more results, or only counts if it is 0. Returns how many it fetched.
    fn search(
        &mut self,
        search: Search<'_>,
        next: Next<'_>,
        number: usize,
    ) -> Result<(usize, SearchOutcome), Problem> {
        let cursor = match &self.next {
            InKind::After(cursor) => Some(cursor.clone()),
            InKind::First | InKind::End => None,
        };
        let visible = search.state.access.visible(search.caller, self.about);
        let request = search.request.of_kind(self.query.clone(), number.max(1)).after(cursor);
        let request =
            request.with_visible(visible, &search.state.manager).within(search.time_left());
        let mut found: Vec<Ranked> = Vec::new();
        let response = next.run(&request, &mut found)?;
        if number == 0 {
            if found.is_empty() {
                self.next = InKind::End;
            }
            return Ok((0, response));
        }
        let taken = found.len();
        self.next = match &response.next {
            Some(cursor) if taken > 0 => InKind::After(cursor.clone()),
            _ => InKind::End,
        };
        self.found.extend(found);
        Ok((taken, response))
    }
}

fn merge(responses: Vec<SearchOutcome>, elapsed: Duration) -> SearchOutcome {
    let is_cut = |response: &SearchOutcome| {
        let facets = response.facets.iter();
        let mut lists = facets.flat_map(|one| [&one.repository, &one.author, &one.language]);
        lists.any(|list| list.len() == FACET_VALUES)
    };
    let is_exact = !responses.iter().any(is_cut);
    let mut gather = Gatherer::new(&vec![Place::default(); responses.len()], 0);
    for (source, response) in responses.into_iter().enumerate() {
        gather.end(source, SourceEnd::from(response));
    }
    let mut response = gather.finish(elapsed).response;
    response.facets.iter_mut().for_each(|facets| facets.exact &= is_exact);
    response.has_exact_repositories &= is_exact;
    response
}

/// Distributes the wanted results over the kinds. Each next result goes to the kind that has the fewest so far.
fn shares(kinds: &[KindSearch], turn: usize, wanted: usize) -> Vec<usize> {
    let mut shares = vec![0; kinds.len()];
    for _ in 0..wanted {
        let open = (0..kinds.len()).filter(|number| kinds[*number].next != InKind::End);
        let place = |number: &usize| {
            (
                kinds[*number].found.len() + shares[*number],
                position_in_round(*number, turn, kinds.len()),
            )
        };
        let Some(next) = open.min_by_key(place) else { break };
        shares[next] += 1;
    }
    shares
}

/// Returns the position of kind `number` in a round-robin that starts with kind `turn`.
fn position_in_round(number: usize, turn: usize, kinds: usize) -> usize {
    (number + kinds - turn % kinds) % kinds
}

/// Interleaves the results of all kinds. Also returns the kind of the next result.
fn interleave(kinds: Vec<KindSearch>, turn: usize) -> (Vec<Ranked>, usize) {
    let count = kinds.len();
    let places = |(number, kind): (usize, KindSearch)| {
        let found = kind.found.into_iter().enumerate();
        found
            .map(move |(level, one)| ((level, position_in_round(number, turn, count)), number, one))
    };
    let mut all: Vec<_> = kinds.into_iter().enumerate().flat_map(places).collect();
    all.sort_by_key(|(place, ..)| *place);
    let next = all.last().map_or(turn, |(_, number, _)| (number + 1) % count);
    (all.into_iter().map(|(.., one)| one).collect(), next)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kinds_alternate_at_any_page_size() {
        // The number of results of each kind.
        let there = [3, 0, 1, 6];
        let pages_of = |size: usize| {
            let mut given = [0; 4];
            let mut turn = 0;
            let mut order = Vec::new();
            while given != there {
                let mut kinds: Vec<KindSearch> = Vec::new();
                for number in 0..there.len() {
                    let next =
                        if given[number] < there[number] { InKind::First } else { InKind::End };
                    let about = About::Code;
                    let query = aeterna_index::search::new_query("");
                    kinds.push(KindSearch { about, query, next, found: Vec::new() });
                }
                let mut wanted = size;
                while wanted > 0 && given != there {
                    let mut taken = 0;
                    for (number, share) in shares(&kinds, turn, wanted).into_iter().enumerate() {
                        let found = share.min(there[number] - given[number]);
                        given[number] += found;
                        taken += found;
                        kinds[number].found.extend((0..found).map(|_| ranked(number)));
                        if given[number] == there[number] {
                            kinds[number].next = InKind::End;
                        }
                    }
                    wanted -= taken;
                }
                let (page, next) = interleave(kinds, turn);
                order.extend(page.into_iter().map(|one| one.window));
                turn = next;
            }
            order
        };
        for size in 1..12 {
            assert_eq!(pages_of(size), [0, 2, 3, 0, 3, 0, 3, 3, 3, 3], "pages of {size}");
        }
    }

    fn ranked(kind: usize) -> Ranked {
        let mut bytes = vec![2, 0];
        bytes.extend([0; 24]);
        let key = aeterna_index::search::RankKey::decode(&bytes).expect("the key of a repository");
        Ranked { key, results: Vec::new(), window: kind as u64, within: 0 }
    }
}
