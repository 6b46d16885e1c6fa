//! Decides which queries can be alerts, and keeps them compiled.

use std::collections::HashMap;
use std::sync::Arc;

use aeterna_access::Caller;
use aeterna_index::TicketKind;
use aeterna_index::query::tree::{Count, ResultType};
use aeterna_index::query::{About, HistoryKind, ParseOptions, named_sets};
use aeterna_index::search::{
    Linguist, PreparedQuery, SearchError, depends_on_time, names_past_revision,
};
use aeterna_repo::catalog::alerts::MatchKind;
use axum::http::StatusCode;
use parking_lot::Mutex;

use crate::http::problem::Problem;
use crate::http::{AppState, blocking, search};

const MAX_COMPILED: usize = 20_000;

/// Compiled queries by their text.
#[derive(Default)]
pub(super) struct Queries(Mutex<HashMap<String, Arc<PreparedQuery>>>);

impl Queries {
    pub(super) fn get(&self, text: &str) -> Result<Arc<PreparedQuery>, SearchError> {
        if let Some(known) = self.0.lock().get(text) {
            return Ok(Arc::clone(known));
        }
        let query = Arc::new(PreparedQuery::new(text)?);
        if !depends_on_time(text) {
            let mut all = self.0.lock();
            if all.len() >= MAX_COMPILED {
                all.clear();
            }
            all.insert(text.to_owned(), Arc::clone(&query));
        }
        Ok(query)
    }
}

/// Returns `None` for documents that alerts do not watch.
pub(super) fn kind_of(query: &PreparedQuery) -> Option<MatchKind> {
    match (query.about(), query.history()) {
        (About::Code, None) => Some(MatchKind::Code),
        (About::Code, Some(HistoryKind::Commit)) => Some(MatchKind::Commit),
        (About::Code, Some(HistoryKind::Diff)) => Some(MatchKind::Diff),
        (About::Tickets(TicketKind::Issue), _) => Some(MatchKind::Issue),
        (About::Tickets(TicketKind::PullRequest), _) => Some(MatchKind::Pr),
        (About::Tickets(_) | About::Any, _) => None,
    }
}

pub(super) fn names_set(text: &str) -> bool {
    !named_sets(text, &ParseOptions::new(&Linguist)).is_empty()
}

/// Refuses a query that is invalid or cannot be an alert.
pub async fn check_query(state: &AppState, caller: &Caller, query: &str) -> Result<(), Problem> {
    search::check_query(query, state.config.max_query_bytes)?;
    let (text, has_history) = (query.to_owned(), state.config.history_max_commits > 0);
    let check = move || PreparedQuery::new(&text).map(|query| refusal(&query, &text, has_history));
    if let Some(reason) = blocking::run(check).await?? {
        let detail = format!("this query cannot be an alert: {reason}");
        return Err(Problem::new(StatusCode::BAD_REQUEST, "not-supported-here", detail));
    }
    crate::saved::resolve(state, caller, query).await.map(drop)
}

fn refusal(query: &PreparedQuery, text: &str, has_history: bool) -> Option<&'static str> {
    let options = query.options();
    Some(if query.is_question() {
        "a question has no exact matches; search for words or a regular expression"
    } else if kind_of(query).is_none() {
        "an alert watches code, `type:commit`, `type:diff`, `type:issue` or `type:pr`; choose one"
    } else if query.history().is_some() && !has_history {
        "the history is not indexed on this server; `history.max_commits` turns it on"
    } else if names_past_revision(text) {
        "a past commit never changes; name a branch in `rev:`"
    } else if query.asks_for_changes() {
        "`author:` and dates describe commits; add `type:diff` or `type:commit`"
    } else if options.select.is_some()
        || matches!(options.result_type, ResultType::Repository | ResultType::Symbol)
    {
        "an alert reports lines and files; leave out `select:`, `type:repo` and `type:symbol`, \
         and use `sym:` for definitions"
    } else if matches!(options.count, Some(Count::Limit(_))) {
        "an alert looks at every match; leave out `count:`"
    } else {
        return None;
    })
}
