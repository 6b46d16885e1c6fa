//! Stores the result of a scan in the catalog.

use std::collections::HashMap;

use aeterna_repo::ManagerError;
use aeterna_repo::catalog::{
    Catalog, Connection, ForgeRepository, Restrictions, TrackedRepository,
};

use super::scan::RepositoryStatus;
use super::{Forges, filter_of};

/// What the catalog had at the start of a scan.
pub(super) struct Stored {
    pub(super) restrictions: Restrictions,
    reader_ids: HashMap<String, String>,
    pull_request_readers: HashMap<String, String>,
}

impl Stored {
    pub(super) async fn read(
        catalog: &Catalog,
        connection: &Connection,
    ) -> Result<Self, ManagerError> {
        let restrictions = catalog.restrictions(&connection.tenant).await?;
        Ok(Self {
            restrictions,
            reader_ids: catalog.reader_ids(connection.id).await?,
            pull_request_readers: catalog.pull_request_readers(connection.id).await?,
        })
    }
}

impl Forges {
    /// Stores changes, and schedules a fetch of repositories with new commits. Unchanged entries
    /// are not written.
    pub(super) async fn store_changes(
        &self,
        connection: &Connection,
        stored: &Stored,
        statuses: Vec<(Option<TrackedRepository>, RepositoryStatus)>,
    ) -> Result<(), ManagerError> {
        let catalog = self.manager.catalog();
        let wanted = filter_of(connection);
        // The repository may have been added before the connection included issues.
        let has_its_issues = |known: &TrackedRepository, now: &ForgeRepository| {
            known.repository.is_none() || known.issues.is_some() == (wanted.issues && now.wanted)
        };
        let is_followed = |known: &TrackedRepository, now: &ForgeRepository| {
            known.is_described && has_its_issues(known, now)
        };
        let (mut changed, mut same) = (Vec::new(), Vec::new());
        let (mut problems, mut shown, mut other_urls) = (Vec::new(), Vec::new(), Vec::new());
        let (mut ids, mut of_pulls) = (HashMap::new(), HashMap::new());
        let (mut public, mut closed) = (Vec::new(), Vec::new());
        for (known, status) in statuses {
            let RepositoryStatus {
                mut now,
                problem,
                is_shown,
                clone_urls,
                reader_ids,
                pull_request_readers,
            } = status;
            // Without clone URLs, the status only repeats what was stored.
            if now.public && clone_urls.is_some() {
                public.push(now.url.clone());
            } else if !now.public && known.as_ref().is_none_or(|known| known.connected.public) {
                closed.push(now.url.clone());
            }
            // The ids change without the names when a login name passes to someone else.
            let has_same_readers = stored.reader_ids.get(&now.forge_id) == reader_ids.as_ref()
                && stored.pull_request_readers.get(&now.forge_id) == pull_request_readers.as_ref();
            of_pulls.extend(pull_request_readers.map(|list| (now.forge_id.clone(), list)));
            ids.extend(reader_ids.map(|list| (now.forge_id.clone(), list)));
            other_urls.extend(clone_urls.map(|urls| (now.forge_id.clone(), urls)));
            if known.as_ref().and_then(|known| known.problem.as_ref()) != problem.as_ref() {
                problems.push((now.forge_id.clone(), problem));
            }
            let was_restricted =
                known.as_ref().is_some_and(|known| known.connected.readers.is_some());
            if is_shown && (was_restricted || stored.restrictions.covers(&now)) {
                shown.push(now.clone());
            }
            // A push is stored only together with its fetch, and is otherwise left to the next poll. New commits must not
            // be indexed before a new description applies, and a repository may have been added since the scan began.
            if let Some(known) = &known
                && known.connected.wanted
                && now.wanted
                && (known.repository.is_none() || !known.connected.is_described_by(&now))
            {
                now.pushed.clone_from(&known.connected.pushed);
            }
            match known {
                Some(known)
                    if known.connected == now && has_same_readers && is_followed(&known, &now) => {}
                Some(known) if known.connected.is_described_by(&now) => {
                    if known.connected.pushed != now.pushed
                        && now.wanted
                        && let Some(id) = known.repository
                    {
                        // Schedule the fetch before storing the time of the push. After a crash in
                        // between, it is scheduled again.
                        self.sync_for(connection.id, id, id).await?;
                    }
                    let all = if is_followed(&known, &now) { &mut same } else { &mut changed };
                    all.push(now);
                }
                _ => changed.push(now),
            }
        }
        self.manager.note_listed(connection, &public, &closed).await?;
        for (all, is_changed) in [(changed, true), (same, false)] {
            if !all.is_empty() {
                catalog
                    .record_connected_with_readers(connection.id, &all, is_changed, &ids, &of_pulls)
                    .await?;
            }
        }
        catalog.record_other_urls(connection, &other_urls).await?;
        if !shown.is_empty() {
            // Restrictions are derived from the readers, so they must end only after the readers have been stored.
            catalog.end_restrictions(connection, &shown).await?;
        }
        if !problems.is_empty() {
            catalog.record_problems(connection.id, &problems).await?;
        }
        self.changed.notify_one();
        Ok(())
    }
}
