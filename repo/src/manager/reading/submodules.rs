//! Lists the submodules of a commit, and finds the repositories that their URLs name.

use std::collections::HashMap;
use std::path::Path;

use aeterna_index::RepositoryId;
use aeterna_macros::boxed;
use aeterna_repo_model::git::Location;
use gix::objs::tree::EntryKind;

use super::browse::ReadRequest;
use crate::git::{DeclaredSubmodule, RemoteUrl, cloned_from, declared_submodules};
use crate::manager::requests::operations::Operations;
use crate::{GitConfig, ManagerError, Repository, State, blocking};

const GITMODULES: &str = ".gitmodules";
const MAX_GITMODULES_BYTES: u64 = 1 << 20;

const UNSUPPORTED: &str = "its URL is malformed, or has an unsupported protocol";
const FOREIGN_PATH: &str = "its URL is a local path, but its parent comes from another machine";
const NOT_ON_DISK: &str = "its URL is a local path at which the server can read no repository";

#[derive(Clone, Debug)]
pub struct ResolvedSubmodule {
    /// The most likely one is first. They lack their revisions.
    pub repositories: Vec<Repository>,
    /// The URL or path with which to add the submodule, or the reason why there is none.
    pub source: Result<String, &'static str>,
    /// Whether the source is the submodule's folder in the working tree of its parent.
    pub is_checked_out: bool,
}

#[boxed]
impl Operations<'_> {
    /// Lists the first `limit` submodules of a revision, each with its pinned commit.
    pub async fn submodules(
        &self,
        id: RepositoryId,
        revision: Option<&str>,
        limit: usize,
    ) -> Result<Vec<(DeclaredSubmodule, String)>, ManagerError> {
        // This does not count as use of the repository, because every `repo add` asks for it.
        let reading = self.read_request(id, revision, b"").await?;
        self.manager.inner.wait_for_mirror(&reading.repository).await?;
        blocking::run("submodules", move || pinned(&reading, limit)).await
    }

    /// Resolves each entry among all repositories of the tenant. It needs no shard, and calls no remote.
    pub async fn resolve_submodules(
        &self,
        parent: RepositoryId,
        declared: &[DeclaredSubmodule],
    ) -> Result<Vec<ResolvedSubmodule>, ManagerError> {
        let inner = &self.manager.inner;
        let own = Location::parse(&self.existing(parent).await?.repository.url);
        let origin = if own.as_ref().is_some_and(Location::is_local) {
            inner.catalog.origin(parent).await?
        } else {
            None
        };
        let declared = declared.to_vec();
        let config = inner.config.git.clone();
        let (mut resolved, mut wanted): (Vec<ResolvedSubmodule>, Vec<Vec<Location>>) =
            blocking::run("locate-submodules", move || {
                // The fetches of earlier releases did not record the origin.
                let local = own.as_ref().filter(|own| own.is_local());
                let origin = origin.or_else(|| cloned_from(Path::new(local?.url())));
                let parent = Parent { own, origin, config };
                Ok(declared.iter().map(|one| parent.locate(one)).unzip())
            })
            .await?;
        let mut found = self.repositories_at(&wanted).await?;
        // The resolver reads the entries of all forges, so it gets only the URLs without an indexed repository.
        let mut numbers = Vec::new();
        let mut urls = Vec::new();
        for (number, (wanted, found)) in wanted.iter().zip(&found).enumerate() {
            if !found.first().is_some_and(|best| has_index(best) && !best.url.starts_with('/'))
                && let Some(remote) = wanted.iter().find(|one| !one.is_local())
            {
                numbers.push(number);
                urls.push(remote.url().to_owned());
            }
        }
        let resolutions = inner.catalog.resolve_urls(self.tenant, &urls).await?;
        if resolutions.iter().any(|one| !one.current_urls.is_empty()) {
            for (number, one) in numbers.into_iter().zip(&resolutions) {
                wanted[number]
                    .extend(one.current_urls.iter().filter_map(|url| Location::parse(url)));
            }
            found = self.repositories_at(&wanted).await?;
        }
        for (one, repositories) in resolved.iter_mut().zip(found) {
            one.repositories = repositories;
        }
        Ok(resolved)
    }

    /// Returns the repositories for each list of locations, best first.
    async fn repositories_at(
        &self,
        wanted: &[Vec<Location>],
    ) -> Result<Vec<Vec<Repository>>, ManagerError> {
        let inner = &self.manager.inner;
        let mut found = inner.catalog.find_locations(self.tenant, &wanted.concat()).await?;
        for (record, _) in &mut found {
            // Without the revisions, the state of the whole cannot be derived from its parts.
            let state = record.repository.state;
            inner.complete_parts(&mut record.repository, &record.others);
            record.repository.state = state;
        }
        let mut by_path: HashMap<String, Vec<Known<'_>>> = HashMap::new();
        for (record, origin) in &found {
            let repository = &record.repository;
            for (at, is_clone) in
                [(Location::parse(&repository.url), false), (origin.clone(), true)]
            {
                let Some(at) = at else { continue };
                let same = by_path.entry(at.path().to_ascii_lowercase()).or_default();
                same.push(Known { repository, at, is_clone });
            }
        }
        Ok(wanted.iter().map(|wanted| best_first(wanted, &by_path)).collect())
    }
}

fn pinned(
    reading: &ReadRequest,
    limit: usize,
) -> Result<Vec<(DeclaredSubmodule, String)>, ManagerError> {
    reading.with_trees(1, |trees, _, at| {
        let root = trees.tree_of(&at.commit)?;
        if let Some((_, id)) = trees.lookup(&root, GITMODULES.as_bytes())?
            && let Some(size) = trees.size(&id).filter(|size| *size > MAX_GITMODULES_BYTES)
        {
            let path = GITMODULES.to_owned();
            return Err(ManagerError::FileTooLarge { path, size, limit: MAX_GITMODULES_BYTES });
        }
        let file = trees.file(&at.commit, GITMODULES, MAX_GITMODULES_BYTES)?;
        let declared = file.map(|(_, text)| declared_submodules(text)).unwrap_or_default();
        let is_named = reading.repository.revisions.iter().any(|one| one.name == at.name);
        let mut pinned = Vec::new();
        for mut one in declared {
            if pinned.len() < limit
                && let Some((EntryKind::Commit, commit)) = trees.lookup(&root, &one.path)?
            {
                if one.branch.as_deref() == Some(".") {
                    one.branch = is_named.then(|| at.name.clone());
                }
                pinned.push((one, commit.to_string()));
            }
        }
        Ok(pinned)
    })
}

struct Parent {
    own: Option<Location>,
    origin: Option<Location>,
    config: GitConfig,
}

impl Parent {
    /// Returns the submodule without repositories, and the locations that they may have, best first. Blocks.
    fn locate(&self, declared: &DeclaredSubmodule) -> (ResolvedSubmodule, Vec<Location>) {
        let base = self.origin.as_ref().or(self.own.as_ref());
        let local = self.own.as_ref().filter(|own| own.is_local());
        let folder = std::str::from_utf8(&declared.path).ok();
        let folder = folder.and_then(|path| local?.join(&format!("./{path}")));
        // A symbolic link in the working tree could lead to any repository.
        let checkout = folder.as_ref().filter(|one| self.on_disk(one).as_ref() == Some(*one));
        let named = Location::parse(&declared.url).or_else(|| base?.join(&declared.url));
        let source = match &named {
            None => Err(UNSUPPORTED),
            Some(named) if !named.is_local() => Ok(named.clone()),
            Some(_) if !base.is_some_and(Location::is_local) => Err(FOREIGN_PATH),
            Some(named) => self.on_disk(named).ok_or(NOT_ON_DISK),
        };
        let resolved = ResolvedSubmodule {
            repositories: Vec::new(),
            source: checkout.cloned().map_or(source.clone(), Ok).map(|one| one.url().to_owned()),
            is_checked_out: checkout.is_some(),
        };
        let beside = local.and_then(|own| own.join(&declared.url));
        (resolved, [folder, source.ok(), named, beside].into_iter().flatten().collect())
    }

    /// Returns the canonical path of the repository at a path. Unlike an addition, it accepts no plain folder, and no
    /// repository further up.
    fn on_disk(&self, path: &Location) -> Option<Location> {
        let Ok(RemoteUrl::Local(found)) = RemoteUrl::parse(path.url(), &self.config) else {
            return None;
        };
        let real = Path::new(path.url()).canonicalize();
        let is_above = real.is_ok_and(|real| real != found && real.starts_with(&found));
        if is_above {
            return None;
        }
        Location::parse(found.to_str()?)
    }
}

/// A repository under its own URL, or under that of its origin.
struct Known<'r> {
    repository: &'r Repository,
    at: Location,
    is_clone: bool,
}

fn has_index(repository: &Repository) -> bool {
    repository.indexed_at.is_some() && repository.state != State::Archived
}

fn best_first(wanted: &[Location], by_path: &HashMap<String, Vec<Known<'_>>>) -> Vec<Repository> {
    let mut ranked = Vec::new();
    for (position, wanted) in wanted.iter().enumerate() {
        let same = by_path.get(&wanted.path().to_ascii_lowercase()).into_iter().flatten();
        for Known { repository, at, is_clone } in same.filter(|one| one.at.matches(wanted)) {
            let rank =
                (!has_index(repository), *is_clone, position, at != wanted, &repository.name);
            ranked.push((rank, *repository));
        }
    }
    ranked.sort_unstable_by_key(|(rank, _)| *rank);
    let mut repositories: Vec<Repository> = Vec::new();
    for (_, repository) in ranked {
        if repositories.iter().all(|other| other.id != repository.id) {
            repositories.push(repository.clone());
        }
    }
    repositories
}
