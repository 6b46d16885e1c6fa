//! The event log of each repository, which keeps only the newest events.

use aeterna_index::RepositoryId;
use aeterna_repo_boxed::boxed;
use aeterna_repo_model::repository::{Event, EventKind};

use super::rows::unreadable;
use super::{Catalog, CatalogError, in_transaction, now, read, time_of};

const MAX_MESSAGE_CHARS: usize = 2_000;

#[boxed]
impl Catalog {
    /// Adds an event, and deletes the repository's oldest events beyond the limit.
    pub async fn add_event(
        &self,
        id: RepositoryId,
        kind: EventKind,
        message: &str,
    ) -> Result<(), CatalogError> {
        self.add_events(kind, &[(id, message)]).await
    }

    /// Like [`Catalog::add_event`], for several repositories in one transaction.
    #[doc(hidden)]
    pub async fn add_events(
        &self,
        kind: EventKind,
        messages: &[(RepositoryId, &str)],
    ) -> Result<(), CatalogError> {
        let failed = || CatalogError::database("recording an event");
        in_transaction!(self, "recording an event", tx => {
            for (id, message) in messages {
                let message: String = message.chars().take(MAX_MESSAGE_CHARS).collect();
                // Nothing is inserted if the repository was deleted meanwhile.
                sqlx::query(
                    "INSERT INTO codesearch_events (repository_id, at, kind, message) \
                     SELECT id, $2, $3, $4 FROM codesearch_repositories WHERE id = $1",
                )
                .bind(id.0)
                .bind(now())
                .bind(kind.as_str())
                .bind(&message)
                .execute(&mut *tx)
                .await
                .map_err(failed())?;
                sqlx::query(
                    "DELETE FROM codesearch_events WHERE repository_id = $1 AND id <= \
                     (SELECT id FROM codesearch_events WHERE repository_id = $1 \
                      ORDER BY id DESC LIMIT 1 OFFSET $2)",
                )
                .bind(id.0)
                .bind(i64::from(self.max_events))
                .execute(&mut *tx)
                .await
                .map_err(failed())?;
            }
        });
        Ok(())
    }

    pub async fn events(&self, id: RepositoryId, limit: u32) -> Result<Vec<Event>, CatalogError> {
        let rows: Result<Vec<(i64, String, String)>, _> = read!(self, pool => sqlx::query_as(
            "SELECT at, kind, message FROM codesearch_events WHERE repository_id = $1 \
             ORDER BY id DESC LIMIT $2",
        )
        .bind(id.0)
        .bind(i64::from(limit))
        .fetch_all(pool)
        .await);
        let rows = rows.map_err(CatalogError::database("reading events"))?;
        rows.into_iter()
            .map(|(at, word, message)| {
                let kind = EventKind::ALL.into_iter().find(|kind| kind.as_str() == word);
                let kind = kind.ok_or_else(|| unreadable("the event", &word))?;
                Ok(Event { at: time_of(at), kind, message })
            })
            .collect()
    }
}
