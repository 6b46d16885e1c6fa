//! Counts the issues, pull requests, wiki pages and accounts that match the query of a code search. The requests run beside
//! that for the first page, so the command does not wait for them one after the other.

use aeterna_node_api::reading::other_kinds;
use aeterna_node_api::report::total;
use aeterna_node_api::search::Count;
use aeterna_query::Query;
use reqwest::StatusCode;
use tokio::task::JoinHandle;

use super::reading::files;
use crate::client::{Client, ClientError};
use crate::terminal::printable;

#[derive(Default)]
pub(super) struct OtherKinds {
    /// The changes that added or removed the text. They are counted only if no code is found.
    history: Option<Kind>,
    tickets: Vec<Kind>,
}

struct Kind {
    query: Query,
    /// The noun for these results, in singular and plural.
    names: (&'static str, &'static str),
    count: Counting,
}

enum Counting {
    Later,
    Running(JoinHandle<Result<Count, ClientError>>),
    /// Errors are ignored: the query may not apply to this kind, or the server may lack it.
    Ended(Option<Count>),
}

impl OtherKinds {
    /// Sends the requests in the background, if the query searches files.
    pub(super) fn start(client: &Client, query: &Query) -> Self {
        let mut tickets = Vec::new();
        for (kind, query) in other_kinds(query) {
            let (client, asked) = (client.clone(), query.clone());
            let request = tokio::spawn(async move { files(&client, &asked).await });
            tickets.push(Kind { query, names: kind.names(), count: Counting::Running(request) });
        }
        let names = ("change in the history", "changes in the history");
        let history = Kind { query: query.with_type("diff"), names, count: Counting::Later };
        Self { history: (!tickets.is_empty()).then_some(history), tickets }
    }

    /// Waits for the requests that run, and returns whether there were any. Those that exceeded a limit on concurrent
    /// requests are left to [`Self::print`].
    pub(super) async fn wait(&mut self) -> bool {
        let mut has_waited = false;
        for kind in &mut self.tickets {
            let Counting::Running(request) = &mut kind.count else { continue };
            has_waited = true;
            kind.count = match request.await {
                Ok(Err(error)) if is_over_limit(&error) => Counting::Later,
                ended => Counting::Ended(ended.ok().and_then(Result::ok)),
            };
        }
        has_waited
    }

    /// Prints the counts that are not 0.
    pub(super) async fn print(mut self, client: &Client, has_code: bool) {
        self.wait().await;
        for kind in self.history.filter(|_| !has_code).into_iter().chain(self.tickets) {
            let found = match kind.count {
                Counting::Ended(found) => found,
                _ => files(client, &kind.query).await.ok(),
            };
            if let Some(found) = found.filter(|found| found.value > 0) {
                let name = if found.value == 1 { kind.names.0 } else { kind.names.1 };
                let query = printable(kind.query.text().as_bytes());
                eprintln!("also {} {name}: {query}", total(found));
            }
        }
    }
}

pub(super) fn is_over_limit(error: &ClientError) -> bool {
    let too_many = StatusCode::TOO_MANY_REQUESTS.as_u16();
    matches!(error, ClientError::Problem(problem) if problem.status == too_many)
}
