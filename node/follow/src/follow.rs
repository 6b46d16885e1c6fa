//! Adds, updates and hides the repositories of this node's shards as listed by their forges.

mod apply;

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::time::{Duration, Instant};

use aeterna_index::RepositoryId;
use aeterna_node_api::connections::ConnectionFilter;
use aeterna_node_cluster::{Location, local_repository_id};
use aeterna_repo::catalog::{PendingRepository, Work};
use aeterna_repo::collection::ISSUES;
use aeterna_repo::manager::Relatives;
use aeterna_repo::{ForgeFacts, ISSUE_BRANCHES, ManagerError};
use uuid::Uuid;

use self::apply::{Applied, Applier};
use super::document_address::DocumentAddress;
use super::{Forges, caller_of, from_stored};

/// Interval at which the catalog is checked for changes.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
const PAGE: u32 = 500;
/// Time that one round spends on choosing shards, which may ask remotes. Further additions wait for the next round, so
/// that they do not hold up changes that narrow access.
const MAX_CHOOSING: Duration = Duration::from_secs(10);

impl Forges {
    pub(super) async fn follow(&self) {
        let mut last_error = String::new();
        loop {
            let right_clock = self.wait_for_right_clock("apply the changes of forges");
            let Some(()) = self.stop.run_until_cancelled(right_clock).await else { return };
            match self.follow_all().await {
                Ok(()) => last_error.clear(),
                Err(error) => {
                    let error = error.to_string();
                    if error != last_error {
                        tracing::warn!(%error, "cannot apply the changes of a forge; retrying");
                        last_error = error;
                    }
                }
            }
            tokio::select! {
                () = self.stop.cancelled() => return,
                () = self.changed.notified() => {}
                () = self.manager.catalog().wait_for(Work::ForgeChanges, POLL_INTERVAL) => {}
            }
        }
    }

    /// Applies all pending changes. A failure does not stop the others.
    async fn follow_all(&self) -> Result<(), ManagerError> {
        let catalog = self.manager.catalog();
        let mut outcome = Ok(());
        let mut after: Option<PendingRepository> = None;
        let mut choosing = Duration::ZERO;
        loop {
            let page = catalog.pending_changes(after.as_ref(), PAGE).await?;
            let is_last = page.len() < PAGE as usize;
            // Owners are read after the changes, so that a change never gets the rights of an earlier owner.
            let mut appliers = HashMap::new();
            for (request, pending) in &page {
                if self.stop.is_cancelled() {
                    return outcome;
                }
                match self.follow_one(pending, *request, &mut appliers, &mut choosing).await {
                    Err(error) if error.is_final() => {
                        let known = pending.repository.map(|id| (id, pending.is_own));
                        let failure = error.to_string();
                        catalog.finish_change(pending, *request, known, Some(&failure)).await?;
                    }
                    Err(error) => outcome = Err(error),
                    Ok(()) => {}
                }
            }
            if page.iter().any(|(_, pending)| !pending.is_added) {
                self.manager.refresh_gaps();
            }
            after = page.into_iter().next_back().map(|(_, pending)| pending);
            if is_last {
                return outcome;
            }
        }
    }

    async fn follow_one(
        &self,
        pending: &PendingRepository,
        request: i64,
        appliers: &mut HashMap<Uuid, Applier>,
        choosing: &mut Duration,
    ) -> Result<(), ManagerError> {
        let catalog = self.manager.catalog();
        match (pending.repository, pending.connected.wanted) {
            (None, false) => return self.finish(pending, request, None).await,
            // The node that owns the repository applies the change.
            (Some(id), _) if !self.is_here(id) => return Ok(()),
            (None, true) if *choosing >= MAX_CHOOSING => return Ok(()),
            _ => {}
        }
        let applier = match appliers.entry(pending.connection) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(unknown) => match self.applier(pending.connection).await? {
                Some(applier) => unknown.insert(applier),
                None => return Ok(()),
            },
        };
        let id = match pending.repository {
            Some(id) => Some(id),
            None => {
                let started = Instant::now();
                let id = self.new_id_here(applier, pending).await;
                *choosing += started.elapsed();
                id?
            }
        };
        let Some(id) = id else { return Ok(()) };
        match self.apply(applier, pending, id).await? {
            Applied::Follows { id: followed, is_own } => {
                self.finish(pending, request, Some((followed, is_own))).await?;
                // Jobs find a connection's excluded paths through the entry, which only now names a repository that
                // existed before.
                if followed != id && !catalog.exclusions(pending.connection).await?.is_empty() {
                    self.sync(followed).await?;
                }
                Ok(())
            }
            Applied::Gone => self.finish(pending, request, None).await,
            Applied::Deferred { reason, refused } => {
                Ok(catalog.defer_change(pending, request, &reason, refused).await?)
            }
            Applied::Pending => Ok(()),
        }
    }

    async fn finish(
        &self,
        pending: &PendingRepository,
        request: i64,
        followed: Option<(RepositoryId, bool)>,
    ) -> Result<(), ManagerError> {
        self.follow_issues(pending, followed.map(|(id, _)| id)).await?;
        self.manager.catalog().finish_change(pending, request, followed, None).await?;
        if let Some(code) = followed.map(|(id, _)| id).or(pending.repository)
            && self.is_here(code)
            && let Err(error) = self.follow_pull_requests(code).await
        {
            tracing::warn!(repository = %code, %error, "cannot follow pull requests; retrying after the next poll");
        }
        Ok(())
    }

    /// Adds or removes the row that holds the issues of the repository `code`.
    async fn follow_issues(
        &self,
        pending: &PendingRepository,
        code: Option<RepositoryId>,
    ) -> Result<(), ManagerError> {
        let wanted: ConnectionFilter = from_stored(&pending.filter);
        let catalog = self.manager.catalog();
        let code = if wanted.issues { code } else { None };
        let code = match (code, pending.issues) {
            (None, None) => return Ok(()),
            (None, Some(issues)) => {
                self.manager.remove_dependent(issues).await?;
                return Ok(catalog.set_issues(pending, None).await?);
            }
            (Some(_), Some(issues)) if self.current(issues).await?.is_some() => return Ok(()),
            (Some(code), _) => self.current(code).await?,
        };
        let Some((code, id)) = code.zip(local_repository_id(self.cluster.as_deref())) else {
            return Ok(());
        };
        // The id is stored first, so that the read permissions are in place before the documents exist.
        catalog.set_issues(pending, Some(id)).await?;
        let forge_id = &pending.connected.forge_id;
        let url = DocumentAddress::Issues { connection: pending.connection, forge_id }.url();
        let added = self.manager.add_dependent(&code, ISSUES, id, url, &ISSUE_BRANCHES).await?;
        Ok(catalog.set_issues(pending, Some(added)).await?)
    }

    /// Returns the id for a new repository, or `None` if another node owns its shard and will add the repository.
    async fn new_id_here(
        &self,
        applier: &Applier,
        pending: &PendingRepository,
    ) -> Result<Option<RepositoryId>, ManagerError> {
        let caller = caller_of(&pending.tenant);
        let listed = &pending.connected;
        // A list does not know which of its repositories are forks.
        let relatives =
            if listed.fork || applier.is_list() { Relatives::Any } else { Relatives::Forks };
        let operations = self.manager.for_caller(&caller);
        let choice = operations.choose_shard(&listed.url, Some(&listed.name), relatives).await?;
        let Some(cluster) = &self.cluster else { return Ok(Some(choice.id(self.manager.index()))) };
        let served = cluster.served_location(&choice);
        Ok(served.filter(|(_, location)| matches!(location, Location::Here)).map(|(id, _)| id))
    }

    pub(super) fn is_here(&self, id: RepositoryId) -> bool {
        let is_here = |cluster: &aeterna_node_cluster::Cluster| {
            matches!(cluster.location_of(id), Location::Here)
        };
        self.cluster.as_deref().is_none_or(is_here)
    }
}

fn facts(pending: &PendingRepository) -> ForgeFacts {
    let connected = &pending.connected;
    ForgeFacts {
        name: connected.name.clone(),
        url: connected.url.clone(),
        public: connected.public,
        fork: connected.fork,
        archived: connected.archived,
        topics: connected.topics.clone(),
        description: connected.description.clone(),
    }
}
