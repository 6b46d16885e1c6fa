//! `aeterna connect`: adds, lists, syncs and removes connections to forges.

use std::io;
use std::time::Duration;

use aeterna_node_api::connections::{
    Connection, ConnectionChange, ConnectionList, FilterChange, Permissions, with_masked_secrets,
};
use reqwest::Method;

use super::client::Client;
use super::connect_args::{AddForgeArgs, ConnectArgs, ConnectCommand};
use super::output::{note, print_answer, print_done, print_facts};
use super::terminal::{print_headed_table, printable};
use super::{CommandError, Exit};

/// Polling interval of `--wait`.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

pub(crate) async fn run(args: &ConnectArgs) -> Result<Exit, CommandError> {
    let client = Client::new(&args.server.server)?;
    let connection = match &args.command {
        None => {
            let new = request(&args.add)?;
            let added: Connection = client.submit(Method::POST, &["connections"], &new).await?;
            if let Some(notice) = &added.notice {
                note(notice);
            }
            if args.add.wait { wait_until_listed(&client, &added).await? } else { added }
        }
        Some(ConnectCommand::List) => {
            let list: ConnectionList = client.get(&["connections"], &[]).await?;
            return print_answer(args.json, list, |list| print_connections(&list.connections));
        }
        Some(ConnectCommand::Show { which }) => {
            let found = find(&client, which).await?;
            client.get(&["connections", &found.id], &[]).await?
        }
        Some(ConnectCommand::Sync { which, wait }) => {
            let found = find(&client, which).await?;
            let path = ["connections", &found.id, "sync"];
            client.bytes(client.api(Method::POST, &path)).await?;
            if *wait { wait_until_listed(&client, &found).await? } else { found }
        }
        Some(ConnectCommand::Remove { which }) => {
            let found = find(&client, which).await?;
            client.delete(&["connections", &found.id]).await?;
            let kept = "its repositories stay, without issues, pull requests and wikis";
            print_done(args.json, &format!("disconnected {}; {kept}", found.url))?;
            if found.configured {
                eprintln!(
                    "note: the server connects it again at its next start, unless you delete its `[[connections]]` entry"
                );
            }
            return Ok(Exit::Success);
        }
    };
    print_answer(args.json, &connection, print_details)?;
    let has_waited =
        args.add.wait || matches!(args.command, Some(ConnectCommand::Sync { wait: true, .. }));
    if has_waited {
        crate::repos::note_pending(&client).await;
    }
    if has_waited && connection.added == 0 && connection.waiting.is_none() {
        let url = printable(connection.url.as_bytes());
        if connection.failed > 0 {
            let reason = "none of its repositories can be added";
            return Err(CommandError::Other(format!("{url} is connected, but {reason}")));
        }
        eprintln!(
            "note: {url} has no repository to add: it is empty, the filters leave out all, or private ones need a credential"
        );
    }
    Ok(Exit::Success)
}

fn request(args: &AddForgeArgs) -> Result<ConnectionChange, CommandError> {
    let url = args.url.clone().ok_or_else(|| {
        CommandError::Other(
            "give the URL of a forge, or one of the commands in `--help`".to_owned(),
        )
    })?;
    // `--include ''` resets the list.
    let list = |all: &[String]| {
        let named = all.iter().filter(|one| !one.is_empty()).cloned().collect();
        (!all.is_empty()).then_some(named)
    };
    let mut change = ConnectionChange::new(url);
    change.filter = FilterChange {
        include: list(&args.include),
        exclude: list(&args.exclude),
        topics: list(&args.topics),
        no_forks: args.no_forks,
        no_archived: args.no_archived,
        issues: args.issues,
        max_megabytes: args.max_size,
    };
    change.permissions = args.permissions.as_deref().map(|word| match word {
        "forge" => Permissions::Forge,
        _ => Permissions::Policies,
    });
    change.show_private = change.permissions == Some(Permissions::Policies);
    change.kind = args.kind.clone();
    change.exclude_paths = list(&args.exclude_paths);
    change.branches = list(&args.branches);
    change.pull_requests = args.pull_requests;
    Ok(change)
}

/// Waits until the server has listed the forge's repositories again and has added them.
async fn wait_until_listed(
    client: &Client,
    before: &Connection,
) -> Result<Connection, CommandError> {
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        let now: Connection = client.get(&["connections", &before.id], &[]).await?;
        if now.listed_at != before.listed_at && now.added + now.failed >= now.repositories {
            return Ok(now);
        }
        if now.next_look_at != before.next_look_at
            && let Some(error) = now.last_error
        {
            return Err(CommandError::Other(error));
        }
    }
}

/// Finds a connection by its id or URL.
async fn find(client: &Client, which: &str) -> Result<Connection, CommandError> {
    let plain = |url: &str| {
        let url = url.trim().trim_end_matches('/');
        url.split_once("://")
            .map_or(url, |(_, rest)| rest)
            .to_lowercase()
            // Bitbucket Data Center has several URLs for a project.
            .replace("/projects/", "/scm/")
            .replace("/users/", "/scm/~")
    };
    let list: ConnectionList = client.get(&["connections"], &[]).await?;
    let url = plain(&with_masked_secrets(which));
    let is_meant =
        |one: &Connection| one.id == which || plain(&with_masked_secrets(&one.url)) == url;
    list.connections.into_iter().find(is_meant).ok_or_else(|| {
        let which = aeterna_access::without_secrets(which);
        let which = printable(which.as_bytes());
        CommandError::Other(format!(
            "no connection {which}; `aeterna connect list` shows all connections"
        ))
    })
}

/// Describes the connection's webhook, or how to set one up.
fn webhook_of(connection: &Connection) -> String {
    match &connection.webhook {
        _ if connection.has_webhook => "added".to_owned(),
        Some(webhook) if connection.kind == "gerrit" => {
            format!("none; to add one: {}?token={}", webhook.path, webhook.secret.expose())
        }
        Some(webhook) => format!(
            "none; to add one: {}, with the secret {}",
            webhook.path,
            webhook.secret.expose()
        ),
        None => "none".to_owned(),
    }
}

fn state_of(connection: &Connection) -> String {
    match (&connection.last_error, &connection.listed_at) {
        (Some(error), _) if connection.permissions_outdated => format!(
            "private repositories are hidden, because the forge does not report their permissions: {error}"
        ),
        (None, _) if connection.permissions_outdated => {
            "private repositories are hidden until the forge reports their permissions".to_owned()
        }
        (Some(error), _) => error.clone(),
        (None, None) => "being listed".to_owned(),
        (None, Some(_)) if connection.failed > 0 => {
            let waiting = connection.waiting.iter().map(|reason| format!("; {reason}"));
            format!("{} cannot be added{}", connection.failed, String::from_iter(waiting))
        }
        (None, Some(_)) if connection.waiting.is_some() => {
            connection.waiting.clone().unwrap_or_default()
        }
        (None, Some(_)) if connection.untold > 0 => {
            format!("{} with incomplete data from the forge", connection.untold)
        }
        (None, Some(_)) if connection.broken > 0 => {
            format!("{} with errors; see `aeterna repo list --state error`", connection.broken)
        }
        (None, Some(_)) => match (&connection.issues_error, &connection.pull_requests_error) {
            (Some(error), _) => format!("issues cannot be read: {error}"),
            (None, Some(error)) => format!("pull requests cannot be indexed: {error}"),
            (None, None) => "connected".to_owned(),
        },
    }
}

fn branches_of(connection: &Connection) -> String {
    let all: Vec<&str> =
        ["default"].into_iter().chain(connection.branches.iter().map(String::as_str)).collect();
    all.join(", ")
}

fn print_connections(connections: &[Connection]) -> io::Result<()> {
    let rows = connections.iter().map(|one| {
        let count = format!("{} of {}", one.added, one.repositories);
        [one.url.clone(), one.kind.clone(), count, state_of(one), branches_of(one)]
    });
    if connections.iter().all(|one| one.branches.is_empty()) {
        let rows = rows.map(|[url, kind, count, state, _]| [url, kind, count, state]);
        return print_headed_table(["URL", "KIND", "REPOSITORIES", "STATE"], rows.collect());
    }
    print_headed_table(["URL", "KIND", "REPOSITORIES", "STATE", "BRANCHES"], rows.collect())
}

fn print_details(connection: &Connection) -> io::Result<()> {
    let filter = serde_json::to_string(&connection.filter).unwrap_or_default();
    let facts = [
        ("url", Some(connection.url.clone())),
        ("id", Some(connection.id.clone())),
        ("kind", Some(connection.kind.clone())),
        ("filter", Some(filter).filter(|filter| filter != "{}")),
        ("branches", (!connection.branches.is_empty()).then(|| branches_of(connection))),
        ("pull requests", connection.pull_requests.then(|| "open ones are indexed".to_owned())),
        (
            "excluded paths",
            Some(connection.exclude_paths.join(", ")).filter(|paths| !paths.is_empty()),
        ),
        (
            "repositories",
            Some(format!("{} of {} added", connection.added, connection.repositories)),
        ),
        (
            "permissions",
            (connection.permissions == Permissions::Forge).then(|| "those of the forge".to_owned()),
        ),
        (
            "configured",
            connection
                .configured
                .then(|| "in `[[connections]]`, which replaces changes at each start".to_owned()),
        ),
        ("state", Some(state_of(connection))),
        ("listed at", connection.listed_at.clone()),
        ("next listing", Some(connection.next_look_at.clone())),
        ("webhook", Some(webhook_of(connection))),
    ];
    let errors =
        connection.errors.iter().map(|one| ("error", Some(format!("{}: {}", one.name, one.error))));
    let budget = connection.budget.iter().flat_map(|budget| {
        let warnings = budget.warnings.iter().map(|text| ("warning", text.clone()));
        budget.facts().into_iter().chain(warnings).map(|(name, text)| (name, Some(text)))
    });
    let hidden = connection
        .hidden
        .iter()
        .map(|one| ("hidden", Some(format!("{}: it is deleted {}", one.name, one.deletion()))));
    let excluded = connection.excluded.iter().map(|one| {
        ("removed", Some(format!("{}: `aeterna repo add {}` brings it back", one.name, one.url)))
    });
    print_facts(facts.into_iter().chain(budget).chain(errors).chain(hidden).chain(excluded))
}
