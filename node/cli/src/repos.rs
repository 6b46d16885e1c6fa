//! `aeterna repo`: adds, changes, lists and removes repositories, and waits for their jobs.

mod add;
mod format;
mod jobs;
mod lists;
mod paths;
mod status;
mod submodules;

use std::io::{self, IsTerminal, Write};

use aeterna_node_api::repos::{AddRequest, ChangeRequest, Repository, RepositoryReport};
use reqwest::Method;

use self::format::details;
pub use self::format::ready_line;
pub use self::paths::absolute;
use self::paths::existing_repository;
pub(crate) use self::status::note_pending;
use super::client::{Client, ClientError};
use super::client_config::command_for;
pub use super::output::print_json;
use super::output::{print_answer, print_done, print_line};
use super::similar::with_similar;
use super::{CommandError, Exit, clones};
use crate::repo_args::{RepoArgs, RepoCommand};

pub async fn run(args: &RepoArgs) -> Result<Exit, CommandError> {
    let client = Client::new(&args.server.server)?;
    let commands = RepoCommands { client, json: args.json };
    match (commands.run(&args.command).await, args.command.repository()) {
        (Err(error), Some(typed)) => Err(with_similar(&commands.client, typed, error).await),
        (Ok(Exit::Success), _)
            if matches!(args.command, RepoCommand::Add { wait: false, submodules: false, .. })
                && !args.json
                && io::stdout().is_terminal() =>
        {
            let command = |words| command_for(words, &args.server.server);
            eprintln!("indexing runs in the background; wait for it, and then search:");
            eprintln!("  {}\n  {} WORD", command("repo status --wait"), command("search"));
            Ok(Exit::Success)
        }
        (Ok(exit), None)
            if matches!(
                args.command,
                RepoCommand::List { .. } | RepoCommand::Add { wait: true, .. }
            ) =>
        {
            note_pending(&commands.client).await;
            Ok(exit)
        }
        (result, _) => result,
    }
}

/// Shows the progress of a repository's job until it ends.
pub async fn follow(client: &Client, repository: Repository) -> Result<Exit, CommandError> {
    let commands = RepoCommands { client: client.clone(), json: false };
    commands.wait(RepositoryReport::new(repository, None), None).await
}

struct RepoCommands {
    client: Client,
    json: bool,
}

impl RepoCommands {
    async fn run(&self, command: &RepoCommand) -> Result<Exit, CommandError> {
        match command {
            RepoCommand::Add { url, name, branches, exclude_paths, submodules, wait } => {
                let request = |url| AddRequest {
                    url,
                    name: name.clone(),
                    branches: branches.clone(),
                    exclude_paths: exclude_paths.clone(),
                };
                let requests = Vec::from_iter(clones::sources(url).into_iter().map(request));
                self.add_all(&requests, *wait, *submodules).await
            }
            RepoCommand::Set(change) => {
                let before = self.get(&existing_repository(&change.repository)).await?;
                self.change(&before, &change.request(), change.wait).await
            }
            RepoCommand::List { name, state } => self.list(name.as_deref(), state.as_deref()).await,
            RepoCommand::Status { wait } => self.status(*wait).await,
            RepoCommand::Disk => self.disk().await,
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
                self.switch(Method::PUT, "pin", repository.typed(), "pinned").await
            }
            RepoCommand::Unpin { repository } => {
                self.switch(Method::DELETE, "pin", repository.typed(), "not pinned").await
            }
            RepoCommand::Follow { repository } => {
                self.switch(Method::PUT, "follow", repository.typed(), "followed").await
            }
            RepoCommand::Unfollow { repository } => {
                self.switch(Method::DELETE, "follow", repository.typed(), "not followed").await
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

    async fn change(
        &self,
        before: &Repository,
        change: &ChangeRequest,
        wait: bool,
    ) -> Result<Exit, CommandError> {
        let after: RepositoryReport =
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
        typed: &str,
        state: &str,
    ) -> Result<Exit, CommandError> {
        let repository = existing_repository(typed);
        let request = self.client.api(method, &["repos", &repository, flag]);
        let repository: RepositoryReport = self.client.json(request).await?;
        print_answer(self.json, repository, |one| print_line(&format!("{}  {state}", one.name)))
    }

    async fn get(&self, repository: &str) -> Result<RepositoryReport, ClientError> {
        self.client.get(&["repos", repository], &[]).await
    }

    async fn show(&self, repository: &str) -> Result<Exit, CommandError> {
        let repository = self.get(repository).await?;
        print_answer(self.json, &repository, |one| io::stdout().write_all(details(one).as_bytes()))
    }

    async fn remove(&self, repository: &str) -> Result<Exit, CommandError> {
        self.client.delete(&["repos", repository]).await?;
        print_done(self.json, &format!("removed {repository}"))
    }
}
