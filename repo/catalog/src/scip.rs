//! Uploaded SCIP indexes. Their blocks are opaque to the catalog.

use aeterna_index::RepositoryId;
use aeterna_repo_boxed::boxed;
use time::OffsetDateTime;
use uuid::Uuid;

use super::{Catalog, CatalogError, in_transaction, millis, on, time_of};

/// Maximum number of uploads of a repository.
pub const MAX_UPLOADS: i64 = 100;
/// Number of commits whose uploads are kept, for each root and indexer.
const KEPT_COMMITS: i64 = 5;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Upload {
    pub id: Uuid,
    pub commit: String,
    /// The folder in which the indexer ran; empty for the repository's root.
    pub root: String,
    pub indexer: String,
    pub files: u64,
    /// Total size of the described source files.
    pub text_bytes: u64,
    pub stored_bytes: u64,
    pub created_at: OffsetDateTime,
}

type Row = (Uuid, String, String, String, i64, i64, i64, i64);

#[boxed]
impl Catalog {
    /// Stores an upload in one transaction. Replaces an upload with the same commit, root and indexer, and evicts the
    /// oldest uploads of that root and indexer. Returns false and changes nothing if other roots and indexers already
    /// have [`MAX_UPLOADS`] uploads in the repository.
    #[doc(hidden)]
    pub async fn add_scip_upload(
        &self,
        repository: RepositoryId,
        upload: &Upload,
        blocks: &[Vec<u8>],
    ) -> Result<bool, CatalogError> {
        let failed = || CatalogError::database("storing a SCIP index");
        let signed = |number: u64| i64::try_from(number).unwrap_or(i64::MAX);
        Ok(in_transaction!(self, "storing a SCIP index", tx => {
            let (others,): (i64,) = sqlx::query_as(
                "SELECT COUNT(*) FROM codesearch_scip_uploads \
                 WHERE repository_id = $1 AND NOT (root = $2 AND indexer = $3)",
            )
            .bind(repository.0)
            .bind(&upload.root)
            .bind(&upload.indexer)
            .fetch_one(&mut *tx)
            .await
            .map_err(failed())?;
            let has_room = others < MAX_UPLOADS;
            if has_room {
                sqlx::query(
                    "DELETE FROM codesearch_scip_uploads \
                     WHERE repository_id = $1 AND root = $2 AND indexer = $3 AND id NOT IN \
                     (SELECT id FROM codesearch_scip_uploads \
                      WHERE repository_id = $1 AND root = $2 AND indexer = $3 AND commit_id <> $4 \
                      ORDER BY created_at DESC, id DESC LIMIT $5)",
                )
                .bind(repository.0)
                .bind(&upload.root)
                .bind(&upload.indexer)
                .bind(&upload.commit)
                .bind(KEPT_COMMITS.min(MAX_UPLOADS - others) - 1)
                .execute(&mut *tx)
                .await
                .map_err(failed())?;
                sqlx::query(
                    "INSERT INTO codesearch_scip_uploads (id, repository_id, commit_id, root, \
                     indexer, files, text_bytes, stored_bytes, created_at) \
                     VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9)",
                )
                .bind(upload.id)
                .bind(repository.0)
                .bind(&upload.commit)
                .bind(&upload.root)
                .bind(&upload.indexer)
                .bind(signed(upload.files))
                .bind(signed(upload.text_bytes))
                .bind(signed(upload.stored_bytes))
                .bind(millis(upload.created_at))
                .execute(&mut *tx)
                .await
                .map_err(failed())?;
                for (number, data) in (0_i64..).zip(blocks) {
                    sqlx::query(
                        "INSERT INTO codesearch_scip_blocks (upload_id, number, data) \
                         VALUES ($1, $2, $3)",
                    )
                    .bind(upload.id)
                    .bind(number)
                    .bind(data.as_slice())
                    .execute(&mut *tx)
                    .await
                    .map_err(failed())?;
                }
            }
            has_room
        }))
    }

    /// Returns whether the repository had the upload.
    #[doc(hidden)]
    pub async fn remove_scip_upload(
        &self,
        repository: RepositoryId,
        upload: Uuid,
    ) -> Result<bool, CatalogError> {
        Ok(in_transaction!(self, "deleting a SCIP index", tx => {
            sqlx::query("DELETE FROM codesearch_scip_uploads WHERE repository_id = $1 AND id = $2")
                .bind(repository.0)
                .bind(upload)
                .execute(&mut *tx)
                .await
                .map_err(CatalogError::database("deleting a SCIP index"))?
                .rows_affected()
                > 0
        }))
    }

    /// Lists the uploads of a repository, the newest first.
    pub async fn scip_uploads(
        &self,
        repository: RepositoryId,
    ) -> Result<Vec<Upload>, CatalogError> {
        let rows: Result<Vec<Row>, _> = on!(self, pool => sqlx::query_as(
            "SELECT id, commit_id, root, indexer, files, text_bytes, stored_bytes, created_at \
             FROM codesearch_scip_uploads WHERE repository_id = $1 \
             ORDER BY created_at DESC, id DESC",
        )
        .bind(repository.0)
        .fetch_all(pool)
        .await);
        let upload = |(id, commit, root, indexer, files, text, stored, at): Row| Upload {
            id,
            commit,
            root,
            indexer,
            files: files.unsigned_abs(),
            text_bytes: text.unsigned_abs(),
            stored_bytes: stored.unsigned_abs(),
            created_at: time_of(at),
        };
        let rows = rows.map_err(CatalogError::database("listing SCIP indexes"))?;
        Ok(rows.into_iter().map(upload).collect())
    }

    pub async fn scip_block(
        &self,
        upload: Uuid,
        number: u32,
    ) -> Result<Option<Vec<u8>>, CatalogError> {
        let row: Result<Option<(Vec<u8>,)>, _> = on!(self, pool => sqlx::query_as(
            "SELECT data FROM codesearch_scip_blocks WHERE upload_id = $1 AND number = $2",
        )
        .bind(upload)
        .bind(i64::from(number))
        .fetch_optional(pool)
        .await);
        Ok(row.map_err(CatalogError::database("reading a SCIP index"))?.map(|(data,)| data))
    }
}
