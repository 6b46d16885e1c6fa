//! Offers other kinds of results after a code search. The requests for issues, pull requests, wiki pages and accounts run beside
//! that for the first page, so the command does not wait for them one after the other.

use aeterna_node_api::kinds::{Kind, better_kind};
use aeterna_node_api::search::Count;
use aeterna_query::{Query, TicketKind};
use reqwest::StatusCode;
use tokio::task::JoinHandle;

use super::reading::files;
use crate::client::{Client, ClientError};
use crate::terminal::printable;

#[derive(Default)]
pub(super) struct OtherKinds {
    tickets: Vec<Other>,
}

struct Other {
    kind: Kind,
    query: Query,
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
        let is_of_code = Kind::of(query) == Some(Kind::Code);
        for kind in TicketKind::ALL.map(Kind::Tickets).into_iter().filter(|_| is_of_code) {
            let Some(query) = kind.query(query) else { continue };
            let (client, asked) = (client.clone(), query.clone());
            let request = tokio::spawn(async move { files(&client, &asked).await });
            tickets.push(Other { kind, query, count: Counting::Running(request) });
        }
        Self { tickets }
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

    /// Prints the kind that fits a query better, and the counts that are not 0.
    pub(super) async fn print(mut self, client: &Client, query: &Query, is_empty: bool) {
        self.wait().await;
        let count = |query: Query| async move { files(client, &query).await };
        let mut lines = Vec::from_iter(better_kind(query, is_empty, count).await);
        for Other { kind, query, count } in self.tickets {
            let found = match count {
                Counting::Ended(found) => found,
                _ => files(client, &query).await.ok(),
            };
            lines.extend(found.and_then(|found| kind.offer(&query, found)));
        }
        for line in lines {
            eprintln!("{}", printable(line.as_bytes()));
        }
    }
}

pub(super) fn is_over_limit(error: &ClientError) -> bool {
    let too_many = StatusCode::TOO_MANY_REQUESTS.as_u16();
    matches!(error, ClientError::Problem(problem) if problem.status == too_many)
}
