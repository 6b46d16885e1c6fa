//! Finds the query whose results a terminal shows for the typed words: their phrase, or the server's correction.

use std::io::{self, IsTerminal};

use aeterna_index::search::new_query;
use aeterna_node_api::search::{Count, SearchAnswer, SearchParameters};
use aeterna_query::{Qualifier, Query, Together};
use reqwest::Method;

use crate::client::{Client, ClientError};
use crate::query::typed_query;
use crate::terminal::printable;

async fn sample(client: &Client, query: &Query) -> Result<SearchAnswer, ClientError> {
    let parameters = SearchParameters {
        q: query.without_option(Qualifier::Count).to_string(),
        page_size: Some(1),
        chunks: Some(false),
        ..SearchParameters::default()
    };
    client.json(client.request(Method::POST, &["api", "v1", "search"]).json(&parameters)).await
}

pub(super) async fn files(client: &Client, query: &Query) -> Result<Count, ClientError> {
    Ok(sample(client, query).await?.stats.document_count)
}

/// If the words of the query occur as a phrase, returns the queries for the phrase and for the separate words.
pub(super) async fn phrase(
    client: &Client,
    typed: &Query,
) -> Result<Option<(Query, Query)>, ClientError> {
    // This checks languages too, so that the server reports an unknown one in the query as typed.
    let Some(Together { phrase, apart }) = new_query(typed.text()).together() else {
        return Ok(None);
    };
    let (phrase, apart) = (typed_query(phrase), typed_query(apart));
    Ok((files(client, &phrase).await?.value > 0).then_some((phrase, apart)))
}

/// Returns the query that a search would show in place of this one. Errors are left to the command's own request.
async fn instead_of(client: &Client, typed: &Query) -> Option<Query> {
    if io::stdout().is_terminal()
        && let Some((phrase, _)) = phrase(client, typed).await.ok()?
    {
        return Some(phrase);
    }
    typed.interpretations().queries.first()?;
    Some(typed_query(sample(client, typed).await.ok()?.corrected?.query))
}

/// Returns the query to count, so that the numbers agree with a search. JSON is always that of the typed query.
pub async fn counted(client: &Client, typed: &Query, is_json: bool) -> Query {
    if !is_json && let Some(shown) = instead_of(client, typed).await {
        eprintln!(
            "note: counting the query that a search shows: {}",
            printable(shown.text().as_bytes())
        );
        return shown;
    }
    typed.clone()
}

/// An alert may wait for text that no file has yet, so its query is never replaced.
pub async fn note_watched(client: &Client, typed: &str) {
    if let Some(shown) = instead_of(client, &typed_query(typed)).await {
        let shown = printable(shown.text().as_bytes());
        eprintln!(
            "note: the alert watches the query as typed, but a search shows the results of: {shown}"
        );
    }
}
