//! Records of repositories that stay searchable while their git data is archived.

use aeterna_index::RepositoryId;
use aeterna_macros::boxed;

use crate::database::sql::Sql;
use crate::{Catalog, CatalogError, Job, now};

/// A job archives a history only while it has this number. Any later request turns it into a sync.
const FIRST_REQUEST: i64 = 1;

/// An archived history is stored in the phase `restored`. `history_archived_at` equals `changed_at` until the mirror
/// is back.
const SET_HISTORY_ARCHIVED: &str = "INSERT INTO codesearch_archives \
     (repository_id, phase, bundle, bytes, changed_at, history_archived_at) \
     VALUES ($1, 'restored', $2, $3, $4, $4) ON CONFLICT (repository_id) DO UPDATE SET \
     bundle = excluded.bundle, bytes = excluded.bytes, changed_at = excluded.changed_at, \
     history_archived_at = excluded.changed_at WHERE codesearch_archives.phase = 'restored'";
const SET_HISTORY_RESTORED: &str = "INSERT INTO codesearch_archives (repository_id, phase, bundle, changed_at) \
     VALUES ($1, 'restored', $2, $3) \
     ON CONFLICT (repository_id) DO UPDATE SET history_archived_at = NULL";

#[boxed]
impl Catalog {
    /// Requests the job that archives a history. Returns false if the repository has another job, or a push that alerts
    /// have not seen yet.
    pub async fn request_history_archive(&self, id: RepositoryId) -> Result<bool, CatalogError> {
        let action = "archiving a history";
        let mut tx = self.begin(action).await?;
        let sql = "INSERT INTO codesearch_jobs \
             (repository_id, kind, request, requested_at, attempts, next_attempt_at, archives_history) \
             SELECT r.id, 'sync', 1, $2, 0, $2, TRUE FROM codesearch_repositories r \
             WHERE r.id = $1 AND r.state = 'ready' \
             AND NOT EXISTS (SELECT 1 FROM codesearch_archives a WHERE a.repository_id = r.id) \
             AND NOT EXISTS (SELECT 1 FROM codesearch_pushes p WHERE p.repository_id = r.id) \
             ON CONFLICT (repository_id) DO NOTHING";
        let added = tx.execute(action, sql, &[&id.0, &now()]).await?;
        tx.commit().await?;
        Ok(added > 0)
    }

    /// Returns whether a job is to archive a history, and nothing else was requested since.
    pub async fn archives_history(&self, job: &Job) -> Result<bool, CatalogError> {
        if job.request != FIRST_REQUEST {
            return Ok(false);
        }
        let sql =
            "SELECT archives_history FROM codesearch_jobs WHERE repository_id = $1 AND request = 1";
        let row: Option<bool> = self.optional("reading a job", sql, &[&job.repository.0]).await?;
        Ok(row == Some(true))
    }

    /// Records the bundle of a history. Returns false if the whole repository is to be archived instead.
    pub async fn set_history_archived(
        &self,
        id: RepositoryId,
        bundle: &str,
        bytes: u64,
    ) -> Result<bool, CatalogError> {
        let mut tx = self.begin("recording an archive").await?;
        tx.count_change(id.0).await?;
        let changed = tx.record_bundle(SET_HISTORY_ARCHIVED, id, bundle, bytes).await?;
        tx.commit().await?;
        Ok(changed > 0)
    }

    /// Records that the mirror is back, so that the archive may be deleted. A database from an older backup gets the
    /// archive's row, which that deletion needs.
    pub async fn set_history_restored(
        &self,
        id: RepositoryId,
        bundle: &str,
    ) -> Result<(), CatalogError> {
        let action = "recording a restore";
        let mut tx = self.begin(action).await?;
        tx.count_change(id.0).await?;
        tx.execute(action, SET_HISTORY_RESTORED, &[&id.0, &bundle, &now()]).await?;
        tx.commit().await
    }
}
