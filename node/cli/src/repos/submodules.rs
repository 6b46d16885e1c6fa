//! Names the submodules of an added repository, and adds them for `--submodules`.
//!
//! Each one is added by an ordinary request, so the server checks it like any other addition.

use std::collections::{HashSet, VecDeque};
use std::path::Path;

use aeterna_node_api::repos::{
    AddRequest, PinnedCommits, Repository, SubmoduleEntry, SubmoduleList,
};
use reqwest::Method;

use super::RepoCommands;
use super::add::AddOptions;
use crate::client::ClientError;
use crate::output::note;
use crate::terminal::printable;
use crate::{CommandError, Exit};

const MAX_NAMED: usize = 10;
/// Number of the parent's branches and tags whose submodules are added.
const MAX_REVISIONS: usize = 100;
/// Limits for one parent, including nested submodules.
const MAX_ADDITIONS: usize = 500;
const MAX_PINS: usize = 10_000;
const MAX_DEPTH: usize = 8;

/// The state of a walk through the submodules of one parent.
#[derive(Default)]
struct Walk {
    /// Each has its path from the parent's root, and its depth.
    queue: VecDeque<(SubmoduleEntry, usize)>,
    /// The source and the commit of all that were queued.
    seen: HashSet<(String, String)>,
    /// The URLs that were added, each with the id of its repository unless that failed.
    added: Vec<(String, Option<String>)>,
    /// The ids of the repositories that were asked for a commit, each with that commit.
    requested: HashSet<(String, String)>,
    has_failed: bool,
}

impl Walk {
    fn extend(&mut self, list: SubmoduleList, prefix: &str, depth: usize) {
        if list.truncated {
            self.fail(&format!(
                "{prefix}.gitmodules has too many entries; add the last ones by URL"
            ));
        }
        for mut one in list.submodules {
            one.path.insert_str(0, prefix);
            let source = one.url.as_ref().unwrap_or(&one.path);
            if self.seen.insert((source.clone(), one.commit.clone())) {
                self.queue.push_back((one, depth));
            }
        }
    }

    fn fail(&mut self, message: &str) {
        eprintln!("aeterna: {}", printable(message.as_bytes()));
        self.has_failed = true;
    }

    /// Returns the default branch and all that the entries for a URL name, or nothing if they name none.
    fn branches(&self, first: &SubmoduleEntry) -> Vec<String> {
        let same = self.queue.iter().map(|(one, _)| one).filter(|one| one.url == first.url);
        let mut branches = Vec::from_iter(same.chain([first]).filter_map(|one| one.branch.clone()));
        branches.extend((!branches.is_empty()).then(|| "HEAD".to_owned()));
        branches.sort();
        branches.dedup();
        branches
    }
}

impl RepoCommands {
    async fn submodules(&self, id: &str, revision: &str) -> Result<SubmoduleList, ClientError> {
        self.client.get(&["repos", id, "submodules"], &[("rev", revision)]).await
    }

    /// The addition has succeeded, even if the caller may not read the files, or the server cannot list submodules.
    pub(super) async fn name_submodules(&self, id: &str) {
        let Ok(parent) = self.get(id).await else { return };
        let name = &parent.name;
        let advice = format!("`aeterna repo add --submodules {name}` adds them");
        // A read would restore an archived history.
        let revision = if parent.any_archive().is_some() { None } else { parent.revisions.first() };
        let Some(revision) = revision else {
            if Path::new(&parent.url)
                .join(".gitmodules")
                .metadata()
                .is_ok_and(|file| file.len() > 0)
            {
                note(&format!("{name} has submodules; {advice}"));
            }
            return;
        };
        let Ok(list) = self.submodules(id, &revision.name).await else { return };
        let (indexed, missing): (Vec<_>, Vec<_>) =
            list.submodules.iter().partition(|one| one.repository.is_some());
        if !indexed.is_empty() {
            note(&format!("{name} has submodules, which `submodules:yes` includes in a search:"));
            print_entries(&indexed);
        }
        if !missing.is_empty() {
            note(&format!("{name} has submodules that are not indexed; {advice}:"));
            print_entries(&missing);
        }
    }

    /// One that fails does not keep the others from being added.
    pub(super) async fn add_submodules(&self, id: &str) -> Result<Exit, CommandError> {
        let parent = self.get(id).await?;
        let mut walk = Walk::default();
        for revision in parent.revisions.iter().take(MAX_REVISIONS) {
            walk.extend(self.submodules(id, &revision.name).await?, "", 1);
        }
        if parent.revisions.len() > MAX_REVISIONS {
            note(&format!(
                "only the first {MAX_REVISIONS} branches and tags are read for submodules"
            ));
        }
        while let Some((one, depth)) = walk.queue.pop_front() {
            let path = &one.path;
            if depth > MAX_DEPTH || walk.added.len() >= MAX_ADDITIONS || walk.seen.len() > MAX_PINS
            {
                walk.fail(&format!(
                    "stopped at the submodule {path}: the limits are {MAX_ADDITIONS} new repositories, \
                     {MAX_PINS} pinned commits and {MAX_DEPTH} levels; add the others by URL"
                ));
                break;
            }
            match self.add_submodule(&one, &mut walk).await {
                Ok(Some(nested)) => walk.extend(nested, &format!("{path}/"), depth + 1),
                Ok(None) => {}
                Err(
                    error
                    @ (CommandError::Client(ClientError::Problem(_)) | CommandError::Other(_)),
                ) => {
                    walk.fail(&format!("cannot add the submodule {path}: {error}"));
                }
                Err(error) => return Err(error),
            }
        }
        if walk.has_failed {
            return Ok(Exit::Error);
        }
        let name = &parent.name;
        note(&if walk.seen.is_empty() {
            format!("{name} has no submodule with a valid entry in .gitmodules")
        } else {
            format!("`repo:{name} submodules:yes` searches it with its submodules")
        });
        Ok(Exit::Success)
    }

    /// Returns the submodule's own submodules, or `None` if its pinned commit cannot be read.
    async fn add_submodule(
        &self,
        one: &SubmoduleEntry,
        walk: &mut Walk,
    ) -> Result<Option<SubmoduleList>, CommandError> {
        let mut url = one.url.clone();
        let mut branches = walk.branches(one);
        if let Some(name) = &one.repository {
            let known = self.get(name).await?;
            if known.indexed_at.is_none() {
                // It is being indexed, or has failed. Adding it again waits for it or retries it.
                (url, branches) = (Some(known.url.clone()), known.branches.clone());
            } else if let Some(nested) = self.at_pin(name, one).await? {
                return Ok(Some(nested));
            } else if !known.url.starts_with('/')
                || url.as_ref().is_none_or(|url| *url == known.url)
            {
                // Only a local clone can lack a commit that the submodule's own URL offers.
                return self.fetch_pin(&known, one, walk).await;
            }
        }
        let url =
            url.ok_or_else(|| CommandError::Other(one.refusal.clone().unwrap_or_default()))?;
        if walk.added.iter().all(|(other, _)| *other != url) {
            let request =
                AddRequest { url: url.clone(), name: None, branches, exclude_paths: Vec::new() };
            let options = AddOptions { wait: true, ..AddOptions::default() };
            let added = match self.add(&request, options).await {
                // The URL redirects to an existing repository, which keeps its branches.
                Err(CommandError::Client(ClientError::Problem(problem)))
                    if problem.code == "other-branches" =>
                {
                    self.add(&AddRequest { branches: Vec::new(), ..request.clone() }, options).await
                }
                added => added,
            };
            let ready = added.as_ref().ok().filter(|(_, exit)| matches!(exit, Exit::Success));
            walk.has_failed |= ready.is_none();
            walk.added.push((url.clone(), ready.map(|(id, _)| id.clone())));
            added?;
        }
        let Some((_, Some(id))) = walk.added.iter().find(|(other, _)| *other == url) else {
            return Ok(None);
        };
        match self.at_pin(id, one).await? {
            None => {
                let added = self.get(id).await?;
                self.fetch_pin(&added, one, walk).await
            }
            nested => Ok(nested),
        }
    }

    /// Asks for a commit that no indexed branch contains, together with the queued ones of the same URL.
    async fn fetch_pin(
        &self,
        repository: &Repository,
        one: &SubmoduleEntry,
        walk: &mut Walk,
    ) -> Result<Option<SubmoduleList>, CommandError> {
        let SubmoduleEntry { path, commit, .. } = one;
        let id = &repository.id;
        let name = &repository.name;
        let give_up = |reason: &str| {
            note(&format!("the submodule {path} cannot be searched at {commit:.12}: {reason}"));
            Ok(None)
        };
        if !walk.requested.contains(&(id.clone(), commit.clone())) {
            let queued = walk.queue.iter().map(|(other, _)| other);
            let same =
                queued.filter(|other| other.url == one.url && other.repository == one.repository);
            let mut body = PinnedCommits::default();
            body.commits.push(commit.clone());
            body.commits
                .extend(same.take(PinnedCommits::MAX - 1).map(|other| other.commit.clone()));
            let route = ["repos", id, "pinned-commits"];
            let after = match self.client.submit(Method::POST, &route, &body).await {
                Err(error @ ClientError::Problem(_)) => {
                    return give_up(&format!(
                        "{name} lacks that commit, and the request to fetch it failed: {error}"
                    ));
                }
                after => after?,
            };
            note(&format!("fetching the commit {commit:.12} of {name}, which {path} pins"));
            if self.started(after, Some(&repository.updated_at), true).await? != Exit::Success {
                return give_up(&format!("the sync of {name} failed"));
            }
            walk.requested.extend(body.commits.into_iter().map(|commit| (id.clone(), commit)));
        }
        match self.at_pin(id, one).await? {
            None => give_up(&format!(
                "that commit was not found in any branch or tag of {name} that is not excluded; \
                 push a tag for it, or pin another commit"
            )),
            nested => Ok(nested),
        }
    }

    async fn at_pin(
        &self,
        repository: &str,
        one: &SubmoduleEntry,
    ) -> Result<Option<SubmoduleList>, ClientError> {
        match self.submodules(repository, &one.commit).await {
            Err(ClientError::Problem(problem)) if problem.code == "revision-not-indexed" => {
                Ok(None)
            }
            list => list.map(Some),
        }
    }
}

fn print_entries(entries: &[&SubmoduleEntry]) {
    for one in entries.iter().take(MAX_NAMED) {
        let about = one.repository.as_deref().or(one.url.as_deref()).or(one.refusal.as_deref());
        let line = format!("{}  {}", one.path, about.unwrap_or_default());
        eprintln!("  {}", printable(line.as_bytes()));
    }
    if entries.len() > MAX_NAMED {
        eprintln!("  and {} more", entries.len() - MAX_NAMED);
    }
}
