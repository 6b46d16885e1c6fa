//! Repositories that are indexed in parts. Each part has a row; the first part uses the repository's own row.

use std::collections::{HashMap, HashSet};

use aeterna_index::RepositoryId;
use uuid::Uuid;

use super::rows::Record;
use crate::database::sql::{Sql, Transaction, Values, each};
use crate::database::text::{MAX_IDS_PER_STATEMENT, placeholders};
use crate::{Catalog, CatalogError, JobKind};

#[derive(Clone, Debug)]
pub struct PartLayout {
    /// Number of parts, including the repository itself.
    pub of: u32,
    /// Parts that may not have a row yet: number, id and shard.
    pub new: Vec<(u32, RepositoryId, u32)>,
    pub done: HashSet<RepositoryId>,
    /// Job for all other parts.
    pub kind: JobKind,
}

impl Transaction<'_> {
    /// Records the parts of a repository in the transaction that records its indexing: creates missing rows and requests
    /// the parts' jobs. The epochs of the parts' shards are not checked, because the owners of those shards pick up every
    /// such change through the jobs.
    pub(crate) async fn set_parts(
        &mut self,
        whole: Uuid,
        parts: &PartLayout,
    ) -> Result<(), CatalogError> {
        let action = "recording the parts of a repository";
        let sql =
            "UPDATE codesearch_repositories SET parts = $2 WHERE id = $1 AND removed_at IS NULL";
        let known = self.execute(action, sql, &[&whole, &i64::from(parts.of)]).await?;
        if known == 1 && parts.of > 1 {
            let sql = "UPDATE codesearch_repositories SET parts = $2 \
                 WHERE part_of = $1 AND removed_at IS NULL";
            self.execute(action, sql, &[&whole, &i64::from(parts.of)]).await?;
            for (number, id, shard) in &parts.new {
                let sql = "INSERT INTO codesearch_repositories \
                     (id, tenant, name, url, url_key, branches, state, created_at, updated_at, \
                      shard, part_of, part, parts, default_branch, fork, archived, public, topics, description, \
                      former_names) \
                     SELECT i.id, r.tenant, r.name, r.url, r.url_key, r.branches, 'approved', \
                      r.updated_at, r.updated_at, i.shard, r.id, i.part, r.parts, \
                      r.default_branch, r.fork, r.archived, r.public, r.topics, r.description, r.former_names \
                     FROM codesearch_repositories r, \
                      (SELECT $1 AS id, CAST($2 AS BIGINT) AS shard, CAST($3 AS BIGINT) AS part) i \
                     WHERE r.id = $4 ON CONFLICT DO NOTHING";
                let values: Values = &[&id.0, &i64::from(*shard), &i64::from(*number), &whole];
                self.execute(action, sql, values).await?;
            }
            let sql = "SELECT id FROM codesearch_repositories \
                 WHERE part_of = $1 AND removed_at IS NULL ORDER BY part";
            let ids: Vec<Uuid> = self.all(action, sql, &[&whole]).await?;
            for id in ids {
                if !parts.done.contains(&RepositoryId(id)) {
                    self.request_job(id, parts.kind).await?;
                }
            }
        }
        Ok(())
    }
}

impl Catalog {
    pub(crate) async fn with_parts(
        &self,
        mut records: Vec<Record>,
    ) -> Result<Vec<Record>, CatalogError> {
        let is_whole = |record: &Record| record.repository.is_in_parts();
        let wholes: Vec<Uuid> =
            records.iter().filter(|one| is_whole(one)).map(|one| one.repository.id.0).collect();
        if wholes.is_empty() {
            return Ok(records);
        }
        let mut others: HashMap<Uuid, Vec<Record>> = HashMap::new();
        for some in wholes.chunks(MAX_IDS_PER_STATEMENT) {
            let wholes = placeholders(some.len());
            let sql = self.select_records(&format!(
                "WHERE r.removed_at IS NULL AND r.part_of IN ({wholes}) ORDER BY r.part"
            ));
            let rows: Vec<Record> =
                self.replica().all("reading parts of repositories", sql, &[&each(some)]).await?;
            for record in rows {
                if let Some(part) = record.repository.part {
                    others.entry(part.whole.0).or_default().push(record);
                }
            }
        }
        for record in records.iter_mut().filter(|one| is_whole(one)) {
            let others = others.remove(&record.repository.id.0).unwrap_or_default();
            record.others = others.into_iter().map(|other| other.repository).collect();
        }
        Ok(records)
    }
}
