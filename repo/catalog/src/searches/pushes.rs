//! The queue of pushes that alerts have not evaluated yet.
//!
//! A push is queued in the transaction that records the indexing, and dequeued in the transaction that records the
//! resulting alert events. A failed evaluation is therefore retried, and a successful one is recorded exactly once.
//!
//! The events are recorded under the shard's epoch.

use aeterna_index::{PullRequest, RepositoryId};
use aeterna_macros::boxed;
use aeterna_repo_model::collection::tenant_of;
use time::OffsetDateTime;
use uuid::Uuid;

use super::alerts::NewAlertEvent;
use crate::database::sql::{Sql, Transaction, Values};
use crate::database::text::json;
use crate::repositories::revisions::Revisions;
use crate::{Catalog, CatalogError, Fence, millis, time_of};

/// Maximum number of queued pushes per revision. Further pushes are merged into the newest queued push.
pub(crate) const MAX_QUEUED: i64 = 100;

/// Takes the place of the commit of a pull request that is left out.
pub const NO_COMMIT: &str = "";
/// Takes the place of the commit of a pull request that was open at the first indexing, until it is fetched.
const AWAITED: &str = "awaited";

/// The branches of the open pull requests whose newest commit is not indexed.
#[derive(Default)]
pub struct UnindexedPullRequests {
    /// Alerts report that these were not searched.
    pub left_out: Vec<String>,
    /// These may still be fetched, and count as unchanged until then.
    pub waiting: Vec<String>,
}

impl UnindexedPullRequests {
    pub(crate) fn added_to(&self, mut indexed: Revisions, before: Option<&Revisions>) -> Revisions {
        for name in &self.left_out {
            indexed.insert(name.clone(), NO_COMMIT.to_owned());
        }
        for name in &self.waiting {
            let former = before.map_or(Some(AWAITED), |all| all.get(name).map(String::as_str));
            indexed.extend(former.map(|commit| (name.clone(), commit.to_owned())));
        }
        indexed
    }
}

/// A change of one branch or tag between two indexing runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Push {
    pub repository: RepositoryId,
    number: i64,
    pub revision: String,
    /// The revision's commit before the push. A new revision is compared with the default branch, or else with any
    /// previously indexed revision; `None` if there is neither.
    pub base: Option<String>,
    pub is_new: bool,
    pub commit: String,
    pub indexed_at: OffsetDateTime,
    /// The pull request that the events name. The evaluation reads it from the mirror.
    pub pull_request: Option<PullRequest>,
}

impl Push {
    /// Returns a unique key for this push, which is the same on every node.
    pub fn key(&self) -> String {
        format!("{}:{}:{}:{}", self.repository, millis(self.indexed_at), self.number, self.commit)
    }
}

/// Returns `(name, base, commit, is_new)` for each changed revision. If the repository's branch globs changed
/// (`is_same_selection` is false), new revisions are skipped: they were selected, not pushed.
pub(crate) fn changes<'a>(
    before: &'a Revisions,
    now: &'a Revisions,
    default_branch: Option<&str>,
    is_same_selection: bool,
) -> Vec<(&'a str, Option<&'a str>, &'a str, bool)> {
    let change = |(name, commit): (&'a String, &'a String)| {
        let other = || {
            let default = default_branch.filter(|default| *default != name.as_str());
            default.and_then(|default| now.get(default)).or_else(|| before.values().next())
        };
        let is_new = !before.contains_key(name);
        let base = before.get(name).or_else(other);
        let is_changed = if is_new {
            is_same_selection && (base != Some(commit) || commit == NO_COMMIT)
        } else {
            base.is_some_and(|base| base != commit && base != AWAITED)
        };
        is_changed.then(|| (name.as_str(), base.map(String::as_str), commit.as_str(), is_new))
    };
    now.iter().filter_map(change).collect()
}

impl Transaction<'_> {
    /// Compares a repository's indexed revisions with those recorded by the previous call, and queues a push for each
    /// change if the tenant has an active alert. The first call only records the revisions, unless the repository is new
    /// on its forge.
    ///
    /// If `is_fetched` is false, nothing is queued and the recorded revisions are kept, because a restored mirror may be
    /// older than the commits that alerts have already evaluated.
    pub(crate) async fn queue_pushes(
        &mut self,
        id: Uuid,
        indexed: Revisions,
        is_fetched: bool,
        unindexed: &UnindexedPullRequests,
    ) -> Result<(), CatalogError> {
        let action = "queueing pushes for alerts";
        type Row = (String, String, Option<String>, i64, Option<String>, Option<String>, bool);
        let sql = "SELECT r.tenant, r.branches, r.default_branch, r.indexed_at, p.revisions, p.branches, \
             EXISTS (SELECT 1 FROM codesearch_alerts WHERE NOT paused) \
               OR EXISTS (SELECT 1 FROM codesearch_pushes WHERE repository_id = $1) \
             FROM codesearch_repositories r \
             LEFT JOIN codesearch_alert_progress p ON p.repository_id = r.id \
             WHERE r.id = $1 AND r.part = 0 AND r.indexed_at IS NOT NULL";
        let row: Option<Row> = self.optional(action, sql, &[&id]).await?;
        let Some((
            tenant,
            branches,
            default_branch,
            indexed_at,
            before,
            former_branches,
            may_queue,
        )) = row
        else {
            return Ok(());
        };
        let before = before.and_then(|text| serde_json::from_str::<Revisions>(&text).ok());
        let (revisions, branches) = match (&before, &former_branches) {
            (Some(before), Some(former)) if !is_fetched => (before.clone(), former.clone()),
            _ => (unindexed.added_to(indexed, before.as_ref()), branches),
        };
        let is_same_selection = former_branches.is_none_or(|former| former == branches);
        let is_pushed = may_queue && (before.is_some() || self.is_new_on_forge(id).await?);
        let before = before.unwrap_or_default();
        let pushes = if is_pushed {
            changes(&before, &revisions, default_branch.as_deref(), is_same_selection)
        } else {
            Vec::new()
        };
        for (revision, base, commit, is_new) in pushes {
            let sql = "UPDATE codesearch_pushes SET commit_id = $3, indexed_at = $4 \
                 WHERE repository_id = $1 AND number = \
                 (SELECT MAX(number) FROM codesearch_pushes \
                  WHERE repository_id = $1 AND revision = $2 GROUP BY revision HAVING COUNT(*) >= $5)";
            let values: Values = &[&id, &revision, &commit, &indexed_at, &MAX_QUEUED];
            let extended = self.execute(action, sql, values).await?;
            if extended > 0 {
                continue;
            }
            let sql = "INSERT INTO codesearch_pushes \
                 (repository_id, number, revision, base, is_new, commit_id, indexed_at) \
                 SELECT $1, (SELECT COALESCE(MAX(number), 0) + 1 FROM codesearch_pushes \
                             WHERE repository_id = $1), $2, $3, $4, $5, $6 \
                 WHERE EXISTS (SELECT 1 FROM codesearch_alerts WHERE tenant = $7 AND NOT paused)";
            let values: Values =
                &[&id, &revision, &base, &is_new, &commit, &indexed_at, &tenant_of(&tenant)];
            self.execute(action, sql, values).await?;
        }
        let sql = "INSERT INTO codesearch_alert_progress (repository_id, revisions, branches, indexed_at) \
             VALUES ($1, $2, $3, $4) ON CONFLICT (repository_id) DO UPDATE SET \
             revisions = excluded.revisions, branches = excluded.branches, \
             indexed_at = excluded.indexed_at";
        self.execute(action, sql, &[&id, &json(&revisions), &branches, &indexed_at]).await.map(drop)
    }

    /// Returns whether a repository appeared after the first listing of each connection that has it.
    async fn is_new_on_forge(&mut self, id: Uuid) -> Result<bool, CatalogError> {
        let sql = "SELECT COUNT(*), COUNT(CASE WHEN is_new_on_forge THEN 1 END) FROM codesearch_connected \
             WHERE repository_id = $1";
        let (entries, new): (u64, u64) =
            self.one("reading whether a repository is new", sql, &[&id]).await?;
        Ok(entries > 0 && new == entries)
    }
}

#[boxed]
impl Catalog {
    pub fn fence(&self) -> Option<Fence> {
        self.fence
    }

    /// Queues the pushes that were indexed by nodes of earlier releases, which have no queue. A fenced catalog covers
    /// only the repositories of its shard.
    pub async fn queue_missed_pushes(&self) -> Result<(), CatalogError> {
        let sql = "SELECT r.id FROM codesearch_repositories r \
             LEFT JOIN codesearch_alert_progress p ON p.repository_id = r.id \
             WHERE ($1 < 0 OR r.shard = $1) AND r.part = 0 AND r.removed_at IS NULL \
             AND r.indexed_at <> COALESCE(p.indexed_at, -1)";
        let values: Values = &[&self.fence.map_or(-1, |fence| i64::from(fence.shard))];
        let ids: Vec<Uuid> = self.all("looking for missed pushes", sql, values).await?;
        let action = "queueing pushes for alerts";
        for id in ids {
            let mut tx = self.begin(action).await?;
            // Locks the repository's row, so that a concurrent indexing job cannot queue the same pushes.
            let sql = "UPDATE codesearch_repositories SET indexed_at = indexed_at WHERE id = $1";
            tx.execute(action, sql, &[&id]).await?;
            let indexed = tx.stored_revisions(id).await?;
            tx.queue_pushes(id, indexed, true, &UnindexedPullRequests::default()).await?;
            tx.commit().await?;
        }
        Ok(())
    }

    pub async fn repositories_with_pushes(&self) -> Result<Vec<RepositoryId>, CatalogError> {
        let sql = "SELECT repository_id FROM codesearch_pushes GROUP BY repository_id ORDER BY MIN(indexed_at)";
        self.all("listing pushes", sql, &[]).await
    }

    pub async fn oldest_push(
        &self,
        repository: RepositoryId,
    ) -> Result<Option<Push>, CatalogError> {
        type Row = (i64, String, Option<String>, bool, String, i64);
        let sql = "SELECT number, revision, base, is_new, commit_id, indexed_at FROM codesearch_pushes \
             WHERE repository_id = $1 ORDER BY number LIMIT 1";
        let row: Option<Row> = self.optional("reading a push", sql, &[&repository.0]).await?;
        let push = |(number, revision, base, is_new, commit, at): Row| Push {
            repository,
            number,
            revision,
            base,
            is_new,
            commit,
            indexed_at: time_of(at),
            pull_request: None,
        };
        Ok(row.map(push))
    }

    /// Dequeues a push and records its events in one transaction. Does nothing if the push was already dequeued, or if
    /// a later push was merged into it.
    pub async fn finish_push(
        &self,
        push: &Push,
        events: &[NewAlertEvent],
    ) -> Result<(), CatalogError> {
        let action = "recording the events of a push";
        let mut tx = self.begin(action).await?;
        let sql = "DELETE FROM codesearch_pushes \
             WHERE repository_id = $1 AND number = $2 AND commit_id = $3 AND indexed_at = $4";
        let values: Values =
            &[&push.repository.0, &push.number, &push.commit, &millis(push.indexed_at)];
        let removed = tx.execute(action, sql, values).await?;
        if removed > 0 {
            let recorded = tx.record_alert_events(events).await?;
            for event in recorded {
                let Some(pull_request) = &push.pull_request else { break };
                let sql = "UPDATE codesearch_alert_events SET pull_request_number = $2, pull_request_url = $3, \
                     pull_request_title = $4, pull_request_author = $5 WHERE id = $1";
                let values: Values = &[
                    &event,
                    &pull_request.number.cast_signed(),
                    &pull_request.url,
                    &pull_request.title,
                    &pull_request.author,
                ];
                tx.execute(action, sql, values).await?;
            }
        }
        tx.commit().await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pull_requests_that_are_not_indexed_are_queued_once() {
        let names = |text: &str| Vec::from_iter(text.chars().map(String::from));
        let mut before: Option<Revisions> = None;
        for (indexed, left_out, waiting, queued) in [
            ("", "1", "2", ""),
            ("", "13", "24", "3"),
            ("24", "13", "", "4"),
            ("2", "1", "34", ""),
            ("14", "23", "", "12"),
        ] {
            let unindexed =
                UnindexedPullRequests { left_out: names(left_out), waiting: names(waiting) };
            let indexed = names(indexed).into_iter().map(|name| (name.clone(), name)).collect();
            let now = unindexed.added_to(indexed, before.as_ref());
            let pushes = changes(before.as_ref().unwrap_or(&now), &now, None, true);
            assert_eq!(pushes.iter().map(|push| push.0).collect::<String>(), queued);
            before = Some(now);
        }
    }
}
