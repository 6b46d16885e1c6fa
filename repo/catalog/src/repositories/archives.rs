//! Catalog entries of repositories that are archived, being archived or being restored.

use std::collections::HashMap;

use aeterna_index::RepositoryId;
use aeterna_macros::boxed;
use aeterna_repo_model::repository::State;
use aeterna_repo_model::stage::{ArchivePhase, Stage};
use sqlx::AssertSqlSafe;
use time::OffsetDateTime;

use super::family::Change;
use super::memory::Details;
use super::rows::unreadable;
use crate::database::sql::{Column, Decoded, Row, Sql, Transaction, Values, each, signed};
use crate::database::text::{MAX_IDS_PER_STATEMENT, placeholders};
use crate::{Catalog, CatalogError, Job, JobKind, StageColumns, now};

/// An archived history is read as restored and cleared.
const ARCHIVE_COLUMNS: &str = "phase, bundle, bytes, changed_at, CASE WHEN phase = 'restored' \
     THEN COALESCE(history_archived_at = changed_at, FALSE) ELSE cleared END AS is_cleared";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Archive {
    pub phase: ArchivePhase,
    /// Key of the git bundle; `None` before it is uploaded, and for repositories without commits.
    pub bundle: Option<String>,
    pub bytes: u64,
    /// Time at which the current phase began.
    pub since: OffsetDateTime,
    /// Whether the data that the archive replaces is deleted.
    pub is_cleared: bool,
}

impl Archive {
    /// Returns whether the repository is searched, while its git data is only in this archive.
    pub fn keeps_text(&self) -> bool {
        self.phase == ArchivePhase::Restored && self.is_cleared
    }
}

/// A repository's archive and pin, which are stored apart from its record.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ArchiveStatus {
    pub archive: Option<Archive>,
    /// Pinned repositories are never archived for lack of use.
    pub is_pinned: bool,
}

impl ArchiveStatus {
    /// Returns the stage of a repository. `state` must have been read just before this status. A repository counts as
    /// archived only after its removal from the index.
    pub fn stage(&self, state: State) -> Stage {
        match &self.archive {
            Some(Archive { phase: ArchivePhase::Archived, is_cleared: true, .. }) => {
                Stage::Archived
            }
            Some(Archive { phase: ArchivePhase::Archived, .. }) => Stage::Archiving,
            archive => Stage::of(state, archive.as_ref().map(|archive| archive.phase)),
        }
    }
}

impl Column for ArchivePhase {
    type Stored = String;

    fn from_stored(word: String) -> Result<Self, CatalogError> {
        [Self::Archiving, Self::Archived, Self::Restoring, Self::Restored]
            .into_iter()
            .find(|phase| phase.as_str() == word)
            .ok_or_else(|| unreadable("the phase of an archive", &word))
    }
}

impl Decoded for Archive {
    fn decode(row: &Row) -> Result<Self, CatalogError> {
        Ok(Self {
            phase: row.get("phase")?,
            bundle: Some(row.get::<String>("bundle")?).filter(|key| !key.is_empty()),
            bytes: row.get("bytes")?,
            since: row.get("changed_at")?,
            is_cleared: row.get("is_cleared")?,
        })
    }
}

impl Decoded for (RepositoryId, Details) {
    fn decode(row: &Row) -> Result<Self, CatalogError> {
        let phase: Option<ArchivePhase> = row.get("phase")?;
        let archive = phase.map(|_| Archive::decode(row)).transpose()?;
        let status = ArchiveStatus { archive, is_pinned: row.get("is_pinned")? };
        let exclusions = row.get::<Option<Vec<String>>>("patterns")?.unwrap_or_default();
        Ok((row.get("id")?, Details { status, exclusions }))
    }
}

impl Transaction<'_> {
    /// Runs a statement whose parameters are a repository, its bundle's key and size, and the time. Returns the number of rows.
    pub(crate) async fn record_bundle(
        &mut self,
        sql: &'static str,
        id: RepositoryId,
        bundle: &str,
        bytes: u64,
    ) -> Result<u64, CatalogError> {
        let values: Values = &[&id.0, &bundle, &signed(bytes), &now()];
        self.execute("recording an archive", sql, values).await
    }
}

#[boxed]
impl Catalog {
    pub async fn archive(&self, id: RepositoryId) -> Result<Option<Archive>, CatalogError> {
        let sql =
            format!("SELECT {ARCHIVE_COLUMNS} FROM codesearch_archives WHERE repository_id = $1");
        self.optional("reading an archive", AssertSqlSafe(sql), &[&id.0]).await
    }

    /// Repositories with neither an archive nor a pin are left out.
    pub async fn archive_statuses(
        &self,
        ids: &[RepositoryId],
    ) -> Result<HashMap<RepositoryId, ArchiveStatus>, CatalogError> {
        let statuses = |known: Vec<(RepositoryId, Details)>| -> HashMap<_, _> {
            let statuses = known.into_iter().map(|(id, details)| (id, details.status));
            statuses.filter(|(_, status)| *status != ArchiveStatus::default()).collect()
        };
        let read = self.read_details(ids).await.map(statuses);
        self.or_from_memory(read, |memory| memory.details(ids.iter().copied()).map(statuses)).await
    }

    pub(crate) async fn read_details(
        &self,
        ids: &[RepositoryId],
    ) -> Result<Vec<(RepositoryId, Details)>, CatalogError> {
        let mut all = Vec::new();
        for some in ids.chunks(MAX_IDS_PER_STATEMENT) {
            let sql = AssertSqlSafe(format!(
                "SELECT r.id, {ARCHIVE_COLUMNS}, p.repository_id IS NOT NULL AS is_pinned, e.patterns \
                 FROM codesearch_repositories r \
                 LEFT JOIN codesearch_archives a ON a.repository_id = r.id \
                 LEFT JOIN codesearch_pins p ON p.repository_id = r.id \
                 LEFT JOIN codesearch_exclusions e ON e.owner_id = r.id WHERE r.id IN ({})",
                placeholders(some.len())
            ));
            let rows: Vec<(RepositoryId, Details)> =
                self.all("reading archives", sql, &[&each(some.iter().map(|id| id.0))]).await?;
            all.extend(rows);
        }
        Ok(all)
    }

    /// Requests that a repository be archived. Does nothing if neither the index nor cold storage holds its content.
    /// Returns the resulting stage, or `None` if the repository does not exist.
    pub async fn request_archive(
        &self,
        id: RepositoryId,
        by: Option<&str>,
        why: &str,
    ) -> Result<Option<Stage>, CatalogError> {
        let action = "archiving a repository";
        let (mut tx, family) = self.begin_in_family(action, id).await?;
        let Some(before) = tx.staged(id.0).await? else { return Ok(None) };
        let from = before.stage();
        let to = match before.phase {
            // Cold storage still holds the repository.
            Some(ArchivePhase::Restoring) if !before.is_indexed => Stage::Archived,
            _ => Stage::Archiving,
        };
        let has_content = before.is_indexed || to == Stage::Archived;
        if from == Stage::Archived || !has_content || !from.may_become(to) {
            return Ok(Some(from));
        }
        let sql = "INSERT INTO codesearch_archives (repository_id, phase, changed_at) \
             VALUES ($1, $2, $3) ON CONFLICT (repository_id) DO UPDATE SET \
             phase = excluded.phase, changed_at = excluded.changed_at, cleared = FALSE";
        tx.execute(action, sql, &[&id.0, &to.as_str(), &now()]).await?;
        if to == Stage::Archived {
            let sql = "UPDATE codesearch_repositories SET state = 'archived', updated_at = $2 \
                 WHERE id = $1";
            tx.execute(action, sql, &[&id.0, &now()]).await?;
            tx.change_family(&family, Change::Archived).await?;
        }
        tx.request_job(id.0, JobKind::Sync).await?;
        tx.record_transition(id.0, from, to, by, why).await?;
        tx.commit().await?;
        Ok(Some(to))
    }

    /// Requests that an archived repository be restored, or stops archiving. Returns the stage
    /// afterwards, or `None` if the repository does not exist.
    pub async fn request_restore(
        &self,
        id: RepositoryId,
        by: Option<&str>,
        why: &str,
    ) -> Result<Option<Stage>, CatalogError> {
        let action = "restoring a repository";
        let mut tx = self.begin(action).await?;
        let Some(before) = tx.staged(id.0).await? else { return Ok(None) };
        let after = match before.stage() {
            Stage::Archived => {
                let phase = Some(ArchivePhase::Restoring);
                StageColumns { state: State::Approved, phase, ..before }
            }
            // The next job deletes the incomplete archive.
            Stage::Archiving => StageColumns { phase: Some(ArchivePhase::Restored), ..before },
            other => return Ok(Some(other)),
        };
        let sql =
            "UPDATE codesearch_archives SET phase = $2, changed_at = $3 WHERE repository_id = $1";
        tx.execute(action, sql, &[&id.0, &after.phase.map(ArchivePhase::as_str), &now()]).await?;
        let sql = "UPDATE codesearch_repositories SET state = $2, updated_at = $3 WHERE id = $1";
        tx.execute(action, sql, &[&id.0, &after.state.as_str(), &now()]).await?;
        tx.count_change(id.0).await?;
        tx.request_job(id.0, JobKind::Sync).await?;
        tx.record_transition(id.0, before.stage(), after.stage(), by, why).await?;
        tx.commit().await?;
        Ok(Some(after.stage()))
    }

    /// Records that a repository is in cold storage, with the key and size of its bundle, so that it may be removed
    /// from the index. Removes its other parts and its pull requests. Returns false if archiving was cancelled meanwhile.
    pub async fn set_archived(
        &self,
        id: RepositoryId,
        bundle: &str,
        bytes: u64,
    ) -> Result<bool, CatalogError> {
        let action = "recording an archive";
        let (mut tx, family) = self.begin_in_family(action, id).await?;
        let before = tx.staged(id.0).await?;
        if before.is_none_or(|before| before.stage() != Stage::Archiving) {
            return Ok(false);
        }
        let sql = "UPDATE codesearch_archives SET phase = 'archived', bundle = $2, bytes = $3, \
             changed_at = $4, cleared = FALSE WHERE repository_id = $1";
        tx.record_bundle(sql, id, bundle, bytes).await?;
        let sql = "UPDATE codesearch_repositories SET state = 'archived', indexed_at = NULL, \
             parts = 1, updated_at = $2 WHERE id = $1";
        tx.execute(action, sql, &[&id.0, &now()]).await?;
        tx.change_family(&family, Change::Archived).await?;
        let why = "archived to cold storage";
        tx.record_transition(id.0, Stage::Archiving, Stage::Archived, None, why).await?;
        tx.commit().await?;
        Ok(true)
    }

    /// Records that the index and mirror of an archived repository are deleted. Ends the job,
    /// unless another one was requested meanwhile.
    pub async fn archive_cleared(&self, job: &Job) -> Result<(), CatalogError> {
        let action = "recording an archive";
        let mut tx = self.begin(action).await?;
        let sql = "UPDATE codesearch_archives SET cleared = TRUE \
             WHERE repository_id = $1 AND phase = 'archived'";
        tx.execute(action, sql, &[&job.repository.0]).await?;
        let sql = "DELETE FROM codesearch_jobs WHERE repository_id = $1 AND request = $2";
        tx.execute(action, sql, &[&job.repository.0, &job.request]).await?;
        tx.commit().await
    }

    /// Deletes the archive's row after the repository was restored.
    pub async fn forget_archive(&self, id: RepositoryId) -> Result<(), CatalogError> {
        let action = "forgetting an archive";
        let mut tx = self.begin(action).await?;
        let sql = "DELETE FROM codesearch_archives WHERE repository_id = $1 AND phase = 'restored'";
        tx.execute(action, sql, &[&id.0]).await?;
        tx.commit().await
    }

    pub async fn pin(&self, id: RepositoryId, is_pinned: bool) -> Result<(), CatalogError> {
        let action = "pinning a repository";
        if !is_pinned {
            let sql = "DELETE FROM codesearch_pins WHERE repository_id = $1";
            return self.execute(action, sql, &[&id.0]).await.map(drop);
        }
        let sql = "INSERT INTO codesearch_pins (repository_id, pinned_at) VALUES ($1, $2) \
             ON CONFLICT DO NOTHING";
        self.execute(action, sql, &[&id.0, &now()]).await.map(drop)
    }
}
