//! Finds out whether the words of a query occur as a phrase. The search page then shows only the phrase's results.

use std::time::Duration;

use aeterna_node_api::reading::phrase_of_words;
use aeterna_node_api::search::Count;
use aeterna_node_search::Search;
use aeterna_query::Query;

/// Counting of the files that contain all the words stops at this number.
const MAX_COUNTED: usize = 100;
/// Time limit for each search. After it, a count is a lower bound.
const TIME_LIMIT: Duration = Duration::from_secs(2);

/// The words of a query, found as one phrase.
pub struct Phrase {
    /// The query for the phrase.
    pub together: Query,
    /// The query for the words at any distance.
    pub apart: Query,
    /// Number of files that have all the words, together or apart.
    pub files: Count,
}

/// Returns the phrase if the request is for the first page of a plain-word query, and some file contains the words as a
/// phrase. Words that are also the name of a definition, as `write batch` is of `WriteBatch`, are no phrase: its results
/// would lack that definition. Blocks.
///
/// Errors give `None`: the search for the words then runs as typed, and reports its own errors.
pub fn find(search: Search<'_>) -> Option<Phrase> {
    let query = search.request.query();
    let (together, apart) = phrase_of_words(&query).filter(|_| search.request.is_first_page())?;
    let count = |query: &Query, page_size: usize| {
        let probe = search.probe(query.clone(), page_size).with_chunks(false).within(TIME_LIMIT);
        Some(Count::from(search.collect(&probe).ok()?.1.counts.documents))
    };
    count(&together, 1).filter(|files| files.value > 0)?;
    let definitions = query.as_joined_name().and_then(|name| count(&name, 1));
    if definitions.is_some_and(|files| files.value > 0) {
        return None;
    }
    let files = count(&apart, MAX_COUNTED)?;
    Some(Phrase { together, apart, files })
}
