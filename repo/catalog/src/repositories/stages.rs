//! Stages of repositories, and the history of their changes.

use aeterna_index::RepositoryId;
use aeterna_macros::boxed;
use aeterna_repo_model::repository::State;
use aeterna_repo_model::stage::{ArchivePhase, Stage};
use sqlx::AssertSqlSafe;
use time::OffsetDateTime;
use uuid::Uuid;

use super::rows::unreadable;
use crate::database::sql::{Decoded, Row, Sql, Transaction, Values, row};
use crate::{Catalog, CatalogError, Pool, now};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transition {
    pub at: OffsetDateTime,
    pub from: Stage,
    pub to: Stage,
    /// `None` if the node caused the change.
    pub principal: Option<String>,
    pub reason: String,
}

impl Decoded for Transition {
    fn decode(row: &Row) -> Result<Self, CatalogError> {
        let stage =
            |word: String| word.parse::<Stage>().map_err(|_| unreadable("the state", &word));
        Ok(Self {
            at: row.get("at")?,
            from: stage(row.get("from_stage")?)?,
            to: stage(row.get("to_stage")?)?,
            principal: Some(row.get::<String>("principal")?).filter(|name| !name.is_empty()),
            reason: row.get("reason")?,
        })
    }
}

row! {
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub(crate) struct StageColumns {
        pub(crate) state: State,
        pub(crate) phase: Option<ArchivePhase>,
        pub(crate) is_indexed: bool,
    }
}

impl StageColumns {
    pub(crate) fn stage(self) -> Stage {
        Stage::of(self.state, self.phase)
    }
}

/// Returns the SQL condition on archives that, combined with a condition on the state, selects the repositories (alias
/// `r`) in a stage. Must agree with [`crate::ArchiveStatus::stage`].
pub(crate) fn archive_condition(stage: Stage) -> String {
    let archiving = "a.phase = 'archiving' OR (a.phase = 'archived' AND NOT a.cleared)";
    let restoring = "(a.phase = 'restoring' AND r.state <> 'error')";
    let (exists, phases) = match stage {
        Stage::Archiving => ("EXISTS", archiving.to_owned()),
        Stage::Restoring => ("EXISTS", restoring.to_owned()),
        _ => ("NOT EXISTS", format!("{archiving} OR {restoring}")),
    };
    format!(
        "{exists} (SELECT 1 FROM codesearch_archives a \
         WHERE a.repository_id = r.id AND ({phases}))"
    )
}

impl Transaction<'_> {
    /// Reads the columns that determine a repository's stage. Returns `None` if the repository does not
    /// exist or was removed. No other transaction that calls this can change the stage until this one ends.
    pub(crate) async fn staged(&mut self, id: Uuid) -> Result<Option<StageColumns>, CatalogError> {
        // A fence has locked the shard's row, and SQLite has only one writer. The lock needs its own statement, so that
        // the next one sees the changes that it has waited for.
        if self.catalog.fence.is_none() && matches!(self.catalog.pool, Pool::Postgres(_)) {
            let sql = "SELECT 1 FROM codesearch_repositories WHERE id = $1 FOR NO KEY UPDATE";
            self.execute("locking a repository", sql, &[&id]).await?;
        }
        let sql = "SELECT r.state, a.phase, r.indexed_at IS NOT NULL AS is_indexed FROM codesearch_repositories r \
             LEFT JOIN codesearch_archives a ON a.repository_id = r.id \
             WHERE r.id = $1 AND r.removed_at IS NULL";
        self.optional("reading a state", sql, &[&id]).await
    }

    /// Records a change of a repository's stage, in the transaction that causes it. Does nothing if the
    /// stage stays the same.
    pub(crate) async fn record_transition(
        &mut self,
        id: Uuid,
        from: Stage,
        to: Stage,
        by: Option<&str>,
        why: &str,
    ) -> Result<(), CatalogError> {
        if from == to {
            return Ok(());
        }
        let action = "recording a change of state";
        if let Some(sql) = self.catalog.due_trim("codesearch_transitions") {
            self.execute(action, AssertSqlSafe(sql), &[&id]).await?;
        }
        let sql = "INSERT INTO codesearch_transitions \
             (repository_id, at, from_stage, to_stage, principal, reason) \
             VALUES ($1, $2, $3, $4, $5, $6)";
        let values: Values =
            &[&id, &now(), &from.as_str(), &to.as_str(), &by.unwrap_or_default(), &why];
        self.execute(action, sql, values).await.map(drop)
    }
}

#[boxed]
impl Catalog {
    pub async fn transitions(
        &self,
        id: RepositoryId,
        limit: u32,
    ) -> Result<Vec<Transition>, CatalogError> {
        let sql = "SELECT at, from_stage, to_stage, principal, reason FROM codesearch_transitions \
             WHERE repository_id = $1 ORDER BY id DESC LIMIT $2";
        self.replica().all("reading changes of state", sql, &[&id.0, &i64::from(limit)]).await
    }
}
