//! `aeterna request`: asks for a repository to be added, and decides on such requests.

use std::io;
use std::time::Duration;

use aeterna_node_api::requests::{CreateRequest, DecisionRequest, RepositoryRequest, RequestList};
use reqwest::Method;

use super::client::Client;
use super::output::{print_answer, print_facts, print_line};
use super::repos::{absolute, follow};
use super::request_args::{DecisionArgs, RequestArgs, RequestCommand};
use super::terminal::print_headed_table;
use super::{CommandError, Exit};

/// Polling interval of `--wait`.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

pub(crate) async fn run(args: &RequestArgs) -> Result<Exit, CommandError> {
    let client = Client::new(&args.server.server)?;
    let request = match &args.command {
        RequestCommand::Create { url, reason, name, branches } => {
            let new = CreateRequest {
                url: absolute(url),
                name: name.clone(),
                branches: branches.clone(),
                reason: reason.clone(),
            };
            client.submit(Method::POST, &["requests"], &new).await?
        }
        RequestCommand::List { state, mine } => {
            let query = (("mine", mine), ("state", state));
            let list = client
                .get_all(&["requests"], &query, |list: &mut RequestList| {
                    (&mut list.requests, &mut list.next_cursor)
                })
                .await?;
            return print_answer(args.json, list, |list| print_requests(&list.requests));
        }
        RequestCommand::Show { id } => {
            let request: RepositoryRequest = client.get(&["requests", id], &[]).await?;
            return print_answer(args.json, &request, print_details);
        }
        RequestCommand::Approve { decision, wait } => {
            let approved = decide(&client, "approve", decision).await?;
            if *wait {
                return wait_for(&client, approved, args.json).await;
            }
            approved
        }
        RequestCommand::Reject(decision) => decide(&client, "reject", decision).await?,
        RequestCommand::Cancel(decision) => decide(&client, "cancel", decision).await?,
    };
    print_answer(args.json, &request, print_state)
}

async fn decide(
    client: &Client,
    action: &str,
    DecisionArgs { id, comment }: &DecisionArgs,
) -> Result<RepositoryRequest, CommandError> {
    let decision = DecisionRequest { comment: comment.clone() };
    Ok(client.submit(Method::POST, &["requests", id, action], &decision).await?)
}

/// Waits until the repository of an approved request can be searched.
async fn wait_for(
    client: &Client,
    mut request: RepositoryRequest,
    json: bool,
) -> Result<Exit, CommandError> {
    let id = request.id.clone();
    while !request.added && request.error.is_none() {
        tokio::time::sleep(POLL_INTERVAL).await;
        request = client.get(&["requests", &id], &[]).await?;
    }
    if let Some(error) = request.error {
        return Err(CommandError::Other(error));
    }
    let exit = match request.repository.take() {
        Some(repository) => follow(client, repository).await?,
        // The repository was removed since, or the policies hide it from the approver.
        None => Exit::Success,
    };
    print_answer(json, &client.get(&["requests", &id], &[]).await?, print_state)?;
    Ok(exit)
}

fn print_state(request: &RepositoryRequest) -> io::Result<()> {
    print_line(&format!("{}  {}  {}", request.url, state_of(request), request.id))
}

/// Formats the state with the name of the person who decided.
fn state_of(request: &RepositoryRequest) -> String {
    match &request.decided_by {
        Some(by) => format!("{} by {by}", request.state),
        None => request.state.clone(),
    }
}

fn print_requests(requests: &[RepositoryRequest]) -> io::Result<()> {
    let rows = requests.iter().map(|one| {
        [&one.id, &state_of(one), &one.requested_by, &one.url, &one.reason].map(String::clone)
    });
    print_headed_table(["ID", "STATE", "REQUESTED BY", "URL", "REASON"], rows.collect())
}

fn print_details(request: &RepositoryRequest) -> io::Result<()> {
    let repository = request.repository.as_ref();
    let added = repository.map(|repository| format!("{} ({})", repository.name, repository.state));
    let error = request.error.as_ref().or(repository.and_then(|one| one.last_error.as_ref()));
    let facts = [
        ("url", Some(request.url.clone())),
        ("id", Some(request.id.clone())),
        ("name", request.name.clone()),
        ("branches", Some(request.branches.join(", "))),
        ("reason", Some(request.reason.clone())),
        ("requested by", Some(request.requested_by.clone())),
        ("requested at", Some(request.requested_at.clone())),
        ("state", Some(state_of(request))),
        ("decided at", request.decided_at.clone()),
        ("comment", request.comment.clone()),
        ("repository", added),
        ("error", error.cloned()),
    ];
    print_facts(facts.into_iter().filter(|(_, value)| value.as_deref() != Some("")))
}
