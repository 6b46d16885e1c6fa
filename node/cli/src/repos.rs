//! `aeterna repo`: adds, changes, lists and removes repositories, and waits for their jobs.

mod add;
mod format;
mod jobs;
mod lists;
mod paths;
mod status;
mod submodules;

use std::io::{self, IsTerminal, Write};

use aeterna_node_api::repos::{AddRequest, ChangeRequest, EXCLUDED_HEADER, Repository};
use reqwest::Method;

use self::add::AddOptions;
use self::format::details;
pub use self::format::ready_line;
pub use self::paths::absolute;
use self::paths::existing_repository;
pub(crate) use self::status::note_pending;
use super::client::{Client, ClientError};
use super::client_config::command_for;
use super::output::{print_answer, print_done, print_json, print_line};
use super::similar::with_similar;
use super::{CommandError, Exit, clones};
use crate::repo_args::{RepoArgs, RepoCommand};

pub async fn run(args: &RepoArgs) -> Result<Exit, CommandError> {
    let client = Client::new(&args.server.server)?;
    let commands = RepoCommands { client, json: args.json };
    let exit = match (commands.run(&args.command).await, args.command.repository()) {
        (Err(error), Some(typed)) => return Err(with_similar(&commands.client, typed, error).await),
        (result, _) => result?,
    };
    match args.command {
        RepoCommand::Add { wait: false, submodules: false, .. }
            if exit == Exit::Success && !args.json && io::stdout().is_terminal() =>
        {
            let command = |words| command_for(words, &args.server.server);
            eprintln!("indexing runs in the background; wait for it, and then search:");
            eprintln!("  {}\n  {} WORD", command("repo status --wait"), command("search"));
        }
        RepoCommand::List { .. } | RepoCommand::Add { wait: true, .. } => {
            note_pending(&commands.client).await;
        }
        _ => {}
    }
    Ok(exit)
}

/// Shows the progress of a repository's job until it ends.
pub async fn follow(client: &Client, repository: Repository) -> Result<Exit, CommandError> {
    let commands = RepoCommands { client: client.clone(), json: false };
    commands.wait(repository, None).await
}

struct RepoCommands {
    client: Client,
    json: bool,
}

impl RepoCommands {
    async fn run(&self, command: &RepoCommand) -> Result<Exit, CommandError> {
        let repository = &existing_repository(command.repository().unwrap_or_default());
        match command {
            RepoCommand::Add { url, name, branches, exclude_paths, public, submodules, wait } => {
                let request = |url| AddRequest {
                    url,
                    name: name.clone(),
                    branches: branches.clone(),
                    exclude_paths: exclude_paths.clone(),
                };
                let requests = Vec::from_iter(clones::sources(url).into_iter().map(request));
                let options = AddOptions { wait: *wait, submodules: *submodules, public: *public };
                self.add_all(&requests, options).await
            }
            RepoCommand::Set(change) => {
                let before = self.get(repository).await?;
                self.change(&before, &change.request(), change.wait).await
            }
            RepoCommand::List { hidden: true, .. } => self.list_hidden().await,
            RepoCommand::List { name, state, .. } => {
                self.list(name.as_deref(), state.as_deref()).await
            }
            RepoCommand::Status { wait } => self.status(*wait).await,
            RepoCommand::Disk => self.disk().await,
            RepoCommand::Show { .. } => self.show(repository).await,
            RepoCommand::Sync { wait, .. } => self.start_job(repository, "sync", *wait).await,
            RepoCommand::Reindex { wait, .. } => self.start_job(repository, "reindex", *wait).await,
            RepoCommand::Archive { wait, .. } => self.archive(repository, *wait).await,
            RepoCommand::Restore { wait, .. } => self.restore(repository, *wait).await,
            RepoCommand::Pin { .. } => self.switch(Method::PUT, "pin", repository, "pinned").await,
            RepoCommand::Unpin { .. } => {
                self.switch(Method::DELETE, "pin", repository, "not pinned").await
            }
            RepoCommand::Follow { .. } => {
                self.switch(Method::PUT, "follow", repository, "followed").await
            }
            RepoCommand::Unfollow { .. } => {
                self.switch(Method::DELETE, "follow", repository, "not followed").await
            }
            RepoCommand::Rm { .. } => self.remove(repository).await,
            RepoCommand::NotIndexed { history, .. } => self.not_indexed(repository, *history).await,
            RepoCommand::Events { limit, .. } => self.events(repository, *limit).await,
            RepoCommand::Transitions { limit, .. } => self.transitions(repository, *limit).await,
        }
    }

    async fn change(
        &self,
        before: &Repository,
        change: &ChangeRequest,
        wait: bool,
    ) -> Result<Exit, CommandError> {
        let after: Repository =
            self.client.submit(Method::PATCH, &["repos", &before.id], change).await?;
        // No job starts if nothing has changed.
        let is_changed = (&before.name, &before.branches, &before.exclude_paths)
            != (&after.name, &after.branches, &after.exclude_paths);
        let since = is_changed.then_some(&*before.updated_at);
        self.started(after, since, wait).await
    }

    /// Sets or clears a flag of a repository, and prints its new `state`.
    async fn switch(
        &self,
        method: Method,
        flag: &str,
        repository: &str,
        state: &str,
    ) -> Result<Exit, CommandError> {
        let request = self.client.api(method, &["repos", repository, flag]);
        let repository: Repository = self.client.json(request).await?;
        print_answer(self.json, repository, |one| print_line(&format!("{}  {state}", one.name)))
    }

    async fn get(&self, repository: &str) -> Result<Repository, ClientError> {
        self.client.get(&["repos", repository], &[]).await
    }

    async fn show(&self, repository: &str) -> Result<Exit, CommandError> {
        let repository = self.get(repository).await?;
        print_answer(self.json, &repository, |one| io::stdout().write_all(details(one).as_bytes()))
    }

    async fn remove(&self, repository: &str) -> Result<Exit, CommandError> {
        let request = self.client.api(Method::DELETE, &["repos", repository]);
        let headers = self.client.headers(request).await?;
        let mut text = format!("removed {repository}");
        if let Some(url) = headers.get(EXCLUDED_HEADER) {
            let url = String::from_utf8_lossy(url.as_bytes());
            text += &format!(
                ", and excluded it from its connection; `aeterna repo add {url}` brings it back"
            );
        }
        print_done(self.json, &text)
    }
}
