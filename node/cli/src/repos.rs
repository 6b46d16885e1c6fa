//! `aeterna repo`: adds, changes, lists and removes repositories, and waits for their jobs.

use std::io::{self, IsTerminal, Write};
use std::path::Path;
use std::time::{Duration, Instant};

use aeterna_node_api::access::Me;
use aeterna_node_api::repos::{
    AddRequest, EventList, NotIndexedFile, NotIndexedList, Repository, RepositoryList,
    TransitionList,
};
use aeterna_node_api::visitors::{OPEN_TO_VISITORS, SIGN_IN_HINT};
use reqwest::Method;
use serde_json::Value;

use super::client::{Client, ClientError};
use super::progress::{Outcome, ProgressDisplay, outcome};
use super::repo_args::SetArgs;
use super::similar::with_similar;
use super::terminal::{print_table, printable};
use super::{CommandError, Exit, clones};
use crate::repo_args::{RepoArgs, RepoCommand};

/// Polling interval of `--wait`.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// How long `--wait` repeats a poll that is refused with 503, as during a failover.
const UNAVAILABLE_TIMEOUT: Duration = Duration::from_secs(30);
/// Page size of list requests.
const PAGE: &str = "1000";

pub async fn run(args: &RepoArgs) -> Result<Exit, CommandError> {
    let client = Client::new(&args.server.server)?;
    let commands = RepoCommands { client, json: args.json };
    match (commands.run(&args.command).await, args.command.repository()) {
        (Err(error), Some(typed)) => Err(with_similar(&commands.client, typed, error).await),
        (result, _) => result,
    }
}

/// Shows the progress of a repository's job until it ends.
pub async fn follow(client: &Client, repository: Repository) -> Result<Exit, CommandError> {
    let commands = RepoCommands { client: client.clone(), json: false };
    commands.wait(repository, None).await
}

/// Makes the path of an existing folder absolute, because the server has another working directory. Returns anything
/// else unchanged.
pub fn absolute(typed: &str) -> String {
    let is_folder = !typed.contains("://") && Path::new(typed).is_dir();
    if is_folder { resolved(typed) } else { existing_repository(typed) }
}

/// Like [`absolute`], for an argument that names an indexed repository. A relative path must start with a dot, since
/// `owner/name` also looks like a relative path.
fn existing_repository(typed: &str) -> String {
    let dotted = matches!(typed, "." | "..") || typed.starts_with("./") || typed.starts_with("../");
    if dotted { resolved(typed) } else { typed.to_owned() }
}

fn resolved(typed: &str) -> String {
    let path = Path::new(typed);
    let found = path.canonicalize().or_else(|_| std::path::absolute(path));
    found.ok().and_then(|path| path.to_str().map(str::to_owned)).unwrap_or_else(|| typed.to_owned())
}

struct RepoCommands {
    client: Client,
    json: bool,
}

impl RepoCommands {
    async fn run(&self, command: &RepoCommand) -> Result<Exit, CommandError> {
        match command {
            RepoCommand::Add { url, name, branches, exclude_paths, wait } => {
                let request = |url| AddRequest {
                    url,
                    name: name.clone(),
                    branches: branches.clone(),
                    exclude_paths: exclude_paths.clone(),
                };
                let requests = Vec::from_iter(clones::sources(url).into_iter().map(request));
                self.add_all(&requests, *wait).await
            }
            RepoCommand::Set(change) => self.set(change).await,
            RepoCommand::List { name, state } => self.list(name.as_deref(), state.as_deref()).await,
            RepoCommand::Show { repository } => self.show(&existing_repository(repository)).await,
            RepoCommand::Sync { repository, wait } => {
                self.start_job(&existing_repository(repository), "sync", *wait).await
            }
            RepoCommand::Reindex { repository, wait } => {
                self.start_job(&existing_repository(repository), "reindex", *wait).await
            }
            RepoCommand::Archive { repository, wait } => {
                self.archive(&existing_repository(repository.typed()), *wait).await
            }
            RepoCommand::Restore { repository, wait } => {
                self.start_job(&existing_repository(repository.typed()), "restore", *wait).await
            }
            RepoCommand::Pin { repository } => {
                self.pin(Method::PUT, &existing_repository(repository.typed())).await
            }
            RepoCommand::Unpin { repository } => {
                self.pin(Method::DELETE, &existing_repository(repository.typed())).await
            }
            RepoCommand::Rm { repository } => self.remove(&existing_repository(repository)).await,
            RepoCommand::NotIndexed { repository, history } => {
                self.not_indexed(&existing_repository(repository), *history).await
            }
            RepoCommand::Events { repository, limit } => {
                self.events(&existing_repository(repository), *limit).await
            }
            RepoCommand::Transitions { repository, limit } => {
                self.transitions(&existing_repository(repository), *limit).await
            }
        }
    }

    /// Adds one repository, or the clones in a folder. One that fails does not keep the others from being added.
    async fn add_all(&self, requests: &[AddRequest], wait: bool) -> Result<Exit, CommandError> {
        if let [AddRequest { name: Some(_), .. }, _, ..] = requests {
            let count = requests.len();
            return Err(CommandError::Other(format!(
                "the folder holds {count} repositories, and `--name` names one"
            )));
        }
        let mut exit = Exit::Success;
        for request in requests {
            match self.add(request, wait).await {
                Ok(Exit::Success) => {}
                Ok(failed) => exit = failed,
                Err(CommandError::Client(ClientError::Problem(problem))) if requests.len() > 1 => {
                    eprintln!("aeterna: {}", printable(problem.detail.as_bytes()));
                    exit = Exit::Error;
                }
                Err(error) => return Err(error),
            }
        }
        Ok(exit)
    }

    async fn add(&self, request: &AddRequest, wait: bool) -> Result<Exit, CommandError> {
        let bytes = self.client.post_bytes(&["api", "v1", "repos"], request).await?;
        let repository = parse(&bytes)?;
        if let Some(note) = clones::enclosing(&request.url, &repository.url) {
            eprintln!("note: {}", printable(note.as_bytes()));
        }
        if !repository.url.starts_with("http")
            && self.notices(&repository.id, "").await.iter().any(|one| one == OPEN_TO_VISITORS)
        {
            eprintln!("note: {OPEN_TO_VISITORS}");
        }
        // The repository already existed, and its last sync failed. Retry, as the cause may have been fixed.
        if wait && repository.state == "error" {
            return self.start_job(&repository.id, "sync", true).await;
        }
        self.started(repository, None, wait).await
    }

    async fn set(&self, change: &SetArgs) -> Result<Exit, CommandError> {
        let before = self.get(&existing_repository(&change.repository)).await?;
        let request = self.client.request(Method::PATCH, &["api", "v1", "repos", &before.id]);
        let after: Repository = self.client.json(request.json(&change.request())).await?;
        // No job starts if nothing has changed.
        let is_changed = (&before.name, &before.branches, &before.exclude_paths)
            != (&after.name, &after.branches, &after.exclude_paths);
        let since = is_changed.then_some(&*before.updated_at);
        self.started(after, since, change.wait).await
    }

    async fn start_job(
        &self,
        repository: &str,
        what: &str,
        wait: bool,
    ) -> Result<Exit, CommandError> {
        let before = self.get(repository).await?;
        let request = self.client.request(Method::POST, &["api", "v1", "repos", &before.id, what]);
        let repository = self.client.json(request).await?;
        // No job starts if the repository is not archived.
        let before =
            (what != "restore" || has_archived_history(&before)).then_some(&*before.updated_at);
        self.started(repository, before, wait).await
    }

    async fn archive(&self, repository: &str, wait: bool) -> Result<Exit, CommandError> {
        let path = ["api", "v1", "repos", repository, "archive"];
        let mut repository: Repository =
            self.client.json(self.client.request(Method::POST, &path)).await?;
        let mut follower = ProgressDisplay::new();
        // The state also changes when archiving fails or a restore is requested.
        while wait && repository.state == "archiving" {
            follower.update(&repository);
            tokio::time::sleep(POLL_INTERVAL).await;
            repository = self.get(&repository.id.clone()).await?;
        }
        let is_archived = repository.state == "archived";
        if wait {
            let name = printable(repository.name.as_bytes());
            follower.finish(&match is_archived {
                true => format!("{name}: archived"),
                false => {
                    format!("{name}: not archived; `aeterna repo transitions {name}` says why")
                }
            });
        }
        self.print_result(&repository, wait)?;
        Ok(if wait && !is_archived { Exit::Error } else { Exit::Success })
    }

    async fn pin(&self, method: Method, repository: &str) -> Result<Exit, CommandError> {
        let request = self.client.request(method, &["api", "v1", "repos", repository, "pin"]);
        let repository: Repository = self.client.json(request).await?;
        if self.json {
            print_json(&repository)?;
        } else {
            let name = printable(repository.name.as_bytes());
            let pinned = if repository.pinned { "pinned" } else { "not pinned" };
            writeln!(io::stdout(), "{name}  {pinned}")?;
        }
        Ok(Exit::Success)
    }

    async fn started(
        &self,
        repository: Repository,
        before: Option<&str>,
        wait: bool,
    ) -> Result<Exit, CommandError> {
        if wait {
            return self.wait(repository, before).await;
        }
        self.print_result(&repository, false)?;
        Ok(Exit::Success)
    }

    /// Prints the repository, unless `--wait` has already printed the outcome.
    fn print_result(&self, repository: &Repository, has_waited: bool) -> Result<(), CommandError> {
        if self.json {
            print_json(repository)?;
        } else if !has_waited {
            let name = printable(repository.name.as_bytes());
            writeln!(io::stdout(), "{name}  {}  {}", state_of(repository), repository.id)?;
        }
        Ok(())
    }

    async fn wait(
        &self,
        mut repository: Repository,
        before: Option<&str>,
    ) -> Result<Exit, CommandError> {
        let mut follower = ProgressDisplay::new();
        let first_job = repository.indexed_at.is_none().then_some(&repository.created_at);
        let since = before.unwrap_or(first_job.unwrap_or(&repository.updated_at)).to_owned();
        loop {
            match outcome(&repository, before) {
                Outcome::Working => follower.update(&repository),
                Outcome::Ready => {
                    self.notices(&repository.id, &since)
                        .await
                        .iter()
                        .filter(|one| *one != OPEN_TO_VISITORS)
                        .for_each(|one| follower.note(one));
                    follower.finish(&ready_line(&repository));
                    if self.json {
                        print_json(&repository)?;
                    }
                    return Ok(Exit::Success);
                }
                Outcome::Failed(reason) => {
                    let name = printable(repository.name.as_bytes());
                    follower.finish(&format!("{name}: failed: {}", printable(reason.as_bytes())));
                    if self.json {
                        print_json(&repository)?;
                    }
                    return Ok(Exit::Error);
                }
            }
            repository = self.poll(&repository.id).await?;
        }
    }

    async fn poll(&self, id: &str) -> Result<Repository, ClientError> {
        let until = Instant::now() + UNAVAILABLE_TIMEOUT;
        loop {
            tokio::time::sleep(POLL_INTERVAL).await;
            let request = self.client.request(Method::GET, &["api", "v1", "repos", id]);
            match self.client.json(request).await {
                Err(ClientError::Problem(problem))
                    if problem.status == 503 && Instant::now() < until => {}
                answer => return answer,
            }
        }
    }

    /// Returns the warnings since a time, oldest first. The job has succeeded, even if the caller may not read them.
    async fn notices(&self, id: &str, since: &str) -> Vec<String> {
        let request = self.client.request(Method::GET, &["api", "v1", "repos", id, "events"]);
        let list: Result<EventList, _> = self.client.json(request).await;
        let events = list.into_iter().flat_map(|list| list.events).rev();
        events
            .filter(|one| one.kind == "notice" && one.at.as_str() >= since)
            .map(|one| one.message)
            .collect()
    }

    async fn get(&self, repository: &str) -> Result<Repository, CommandError> {
        let request = self.client.request(Method::GET, &["api", "v1", "repos", repository]);
        Ok(self.client.json(request).await?)
    }

    async fn list(&self, name: Option<&str>, state: Option<&str>) -> Result<Exit, CommandError> {
        let mut all = Vec::new();
        let mut cursor: Option<String> = None;
        loop {
            let mut request = self.client.request(Method::GET, &["api", "v1", "repos"]);
            request = request.query(&[("limit", PAGE)]);
            for (key, value) in [("name", name), ("state", state), ("cursor", cursor.as_deref())] {
                if let Some(value) = value {
                    request = request.query(&[(key, value)]);
                }
            }
            let page: RepositoryList = self.client.json(request).await?;
            all.extend(page.repositories);
            cursor = page.next_cursor;
            if cursor.is_none() {
                break;
            }
        }
        if all.is_empty() {
            let me = self.client.json::<Me>(self.client.request(Method::GET, &["api", "v1", "me"]));
            // The list is valid even if the server does not tell who has asked.
            if me.await.is_ok_and(|me| me.sign_in == "visitor") {
                eprintln!("note: {SIGN_IN_HINT}");
            }
        }
        if self.json {
            print_json(&RepositoryList { repositories: all, next_cursor: None })?;
        } else {
            table(&all)?;
        }
        Ok(Exit::Success)
    }

    async fn show(&self, repository: &str) -> Result<Exit, CommandError> {
        let repository = self.get(repository).await?;
        if self.json {
            print_json(&repository)?;
        } else {
            io::stdout().write_all(details(&repository).as_bytes())?;
        }
        Ok(Exit::Success)
    }

    async fn remove(&self, repository: &str) -> Result<Exit, CommandError> {
        let request = self.client.request(Method::DELETE, &["api", "v1", "repos", repository]);
        self.client.bytes(request).await?;
        if !self.json {
            writeln!(io::stdout(), "removed {}", printable(repository.as_bytes()))?;
        }
        Ok(Exit::Success)
    }

    async fn not_indexed(&self, repository: &str, history: bool) -> Result<Exit, CommandError> {
        let mut cursor: Option<String> = None;
        let mut all = Vec::new();
        loop {
            let path = ["api", "v1", "repos", repository, "not-indexed"];
            let mut request = self.client.request(Method::GET, &path).query(&[("limit", PAGE)]);
            if let Some(cursor) = &cursor {
                request = request.query(&[("cursor", cursor)]);
            }
            if history {
                request = request.query(&[("history", true)]);
            }
            let mut page: NotIndexedList = self.client.json(request).await?;
            cursor = page.next_cursor.take();
            all.append(&mut page.files);
            if cursor.is_none() {
                break;
            }
        }
        if self.json {
            print_json(&NotIndexedList { files: all, next_cursor: None })?;
            return Ok(Exit::Success);
        }
        if history {
            let row = |file: NotIndexedFile| {
                let commit = printable(file.revisions.concat().as_bytes());
                [commit, printable(file.path.as_bytes()), file.reason, file.message]
            };
            let rows = all.into_iter().map(row).collect();
            print_table(["COMMIT", "PATH", "REASON", "MESSAGE"], rows)?;
            return Ok(Exit::Success);
        }
        let row =
            |file: NotIndexedFile| [printable(file.path.as_bytes()), file.reason, file.message];
        print_table(["PATH", "REASON", "MESSAGE"], all.into_iter().map(row).collect())?;
        Ok(Exit::Success)
    }

    async fn events(&self, repository: &str, limit: u32) -> Result<Exit, CommandError> {
        let path = ["api", "v1", "repos", repository, "events"];
        let request = self.client.request(Method::GET, &path).query(&[("limit", limit)]);
        let list: EventList = self.client.json(request).await?;
        if self.json {
            print_json(&list)?;
            return Ok(Exit::Success);
        }
        let rows = list.events.into_iter().map(|event| {
            let message = printable(event.message.as_bytes());
            [event.at, event.kind, message]
        });
        print_table(["TIME", "EVENT", "MESSAGE"], rows.collect())?;
        Ok(Exit::Success)
    }

    async fn transitions(&self, repository: &str, limit: u32) -> Result<Exit, CommandError> {
        let path = ["api", "v1", "repos", repository, "transitions"];
        let request = self.client.request(Method::GET, &path).query(&[("limit", limit)]);
        let list: TransitionList = self.client.json(request).await?;
        if self.json {
            print_json(&list)?;
            return Ok(Exit::Success);
        }
        let rows = list.transitions.into_iter().map(|one| {
            let by = one.principal.unwrap_or_else(|| "-".to_owned());
            let reason = printable(one.reason.as_bytes());
            [one.at, one.from, one.to, printable(by.as_bytes()), reason]
        });
        print_table(["TIME", "FROM", "TO", "BY", "REASON"], rows.collect())?;
        Ok(Exit::Success)
    }
}

fn parse(bytes: &[u8]) -> Result<Repository, CommandError> {
    serde_json::from_slice(bytes).map_err(|error| {
        CommandError::Other(format!("the server's answer cannot be read: {error}"))
    })
}

pub fn print_json(value: &impl serde::Serialize) -> Result<(), CommandError> {
    let text = serde_json::to_string_pretty(value)
        .map_err(|error| CommandError::Other(format!("cannot write JSON: {error}")))?;
    writeln!(io::stdout(), "{text}")?;
    Ok(())
}

/// Returns the final line of a successful `--wait`.
pub fn ready_line(repository: &Repository) -> String {
    let revisions = repository.revisions.len();
    let plural = if revisions == 1 { "" } else { "s" };
    format!(
        "{}: ready, {} documents of {revisions} revision{plural}",
        printable(repository.name.as_bytes()),
        repository.document_count
    )
}

fn has_archived_history(repository: &Repository) -> bool {
    repository.archive.is_some() && repository.state != "archived"
}

/// Formats the state with the job's progress.
fn state_of(repository: &Repository) -> String {
    let percent = repository
        .progress
        .and_then(|progress| progress.percent)
        .map(|percent| format!(" {percent:.0}%"))
        .unwrap_or_default();
    // Scripts read the state. To people, `approved` means nothing on a server without requests.
    if repository.state == "approved" && io::stdout().is_terminal() {
        let before = repository.queue_position.map(|position| format!(", {position} before it"));
        return format!("queued{}", before.unwrap_or_default());
    }
    if has_archived_history(repository) && io::stdout().is_terminal() {
        return format!("{} (history archived)", repository.state);
    }
    match repository.queue_position {
        Some(position) => format!("{} (queued, {position} before it)", repository.state),
        None => format!("{}{percent}", repository.state),
    }
}

fn table(repositories: &[Repository]) -> io::Result<()> {
    let rows: Vec<[String; 5]> = repositories
        .iter()
        .map(|repository| {
            let unindexed = if repository.archive.is_some() { "-" } else { "never" };
            [
                printable(repository.name.as_bytes()),
                state_of(repository),
                repository.document_count.to_string(),
                repository.indexed_at.clone().unwrap_or_else(|| unindexed.to_owned()),
                printable(repository.url.as_bytes()),
            ]
        })
        .collect();
    print_table(["NAME", "STATE", "FILES", "INDEXED", "URL"], rows)
}

fn details(repository: &Repository) -> String {
    let Ok(Value::Object(facts)) = serde_json::to_value(repository) else { return String::new() };
    let order = [
        "name",
        "id",
        "url",
        "state",
        "queuePosition",
        "lastError",
        "attempts",
        "nextAttemptAt",
        "symbols",
        "lastChanges",
        "documentCount",
        "sizeBytes",
        "defaultBranch",
        "branches",
        "excludePaths",
        "description",
        "topics",
        "license",
        "createdAt",
        "updatedAt",
        "indexedAt",
    ];
    let mut text = String::new();
    for key in order {
        // An archived repository has no index, which these fields describe.
        if repository.state == "archived" && ["symbols", "lastChanges"].contains(&key) {
            continue;
        }
        let value = match facts.get(key) {
            None | Some(Value::Null) => continue,
            Some(Value::String(value)) => value.clone(),
            Some(Value::Array(list)) if list.is_empty() => continue,
            Some(Value::Array(list)) => {
                list.iter().filter_map(Value::as_str).collect::<Vec<_>>().join(", ")
            }
            Some(value) => value.to_string(),
        };
        text.push_str(&format!("{:<15} {}\n", heading(key), printable(value.as_bytes())));
    }
    if let Some(progress) = &repository.progress {
        let total = progress.total.map(|total| format!(" of {total}")).unwrap_or_default();
        let line = format!("{} {}{total}", progress.phase.as_str(), progress.done);
        text.push_str(&format!("{:<15} {line}\n", "progress"));
    }
    if has_archived_history(repository) {
        text.push_str(&format!("{:<15} archived; the text is still searched\n", "history"));
    }
    if let Some(archive) = &repository.archive {
        let key = archive.key.as_deref().unwrap_or("no commits");
        text.push_str(&format!("{:<15} {}\n", "archived at", archive.archived_at));
        text.push_str(&format!("{:<15} {}\n", "archive", printable(key.as_bytes())));
    }
    if repository.pinned {
        text.push_str(&format!("{:<15} yes\n", "pinned"));
    }
    for (number, part) in (1..).zip(&repository.parts) {
        let of = repository.parts.len();
        let line = format!("{number} of {of} in shard {}: {}", part.shard, part.state);
        text.push_str(&format!("{:<15} {line}\n", "part"));
    }
    for revision in &repository.revisions {
        let name = printable(revision.name.as_bytes());
        text.push_str(&format!("{:<15} {name} {}\n", "revision", revision.commit));
    }
    text
}

/// Turns `queuePosition` into `queue position`.
fn heading(key: &str) -> String {
    key.chars().fold(String::new(), |mut words, letter| {
        if letter.is_ascii_uppercase() {
            words.push(' ');
        }
        words.push(letter.to_ascii_lowercase());
        words
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_become_absolute_and_urls_stay() {
        for same in [
            "https://example.com/a/b",
            "git@example.com:a/b.git",
            "ext::sh -c true",
            "--upload-pack=true",
            "owner/name",
            "0190a7f0-0000-7000-8000-000000000000",
        ] {
            assert_eq!(absolute(same), same);
        }
        assert!(Path::new(&absolute(".")).is_absolute());
        assert!(Path::new(&absolute("./does-not-exist")).is_absolute());
        assert!(Path::new(&absolute("src")).is_absolute());
        assert_eq!(existing_repository("src"), "src");
        assert!(Path::new(&existing_repository("..")).is_absolute());
    }

    #[test]
    fn field_names_become_words() {
        assert_eq!(heading("nextAttemptAt"), "next attempt at");
    }
}
