//! Rows of the database, and their conversion to the catalog's types.

use aeterna_index::{ForgeTexts, Part, RepositoryId, RepositoryInfo};
use aeterna_repo_model::repository::{Readiness, Repository, Revision, State};
use serde::de::DeserializeOwned;
use sqlx::AssertSqlSafe;

use super::revisions::parse_revisions;
use crate::database::sql::{Column, Decoded, Row};
use crate::{Catalog, CatalogError};

/// Returns the query for [`Record`] with these clauses. The table of repositories is called `r`.
fn select(revisions: &str, clauses: &str) -> AssertSqlSafe<String> {
    AssertSqlSafe(format!(
        "SELECT r.id, r.tenant, r.name, r.former_names, r.url, r.branches, r.state, r.default_branch, r.fork, \
         r.archived, r.public, r.license, r.topics, r.description, r.created_at, r.updated_at, r.indexed_at, r.size_bytes, \
         r.document_count, r.removed_at, r.part_of, r.part, r.parts, j.attempts, j.last_error, j.last_error_code, \
         j.next_attempt_at, ({revisions}) AS revisions, CASE WHEN r.removed_at IS NULL THEN FALSE \
           ELSE EXISTS (SELECT 1 FROM codesearch_hidden kept WHERE kept.repository_id = r.id) END AS is_kept \
         FROM codesearch_repositories r LEFT JOIN codesearch_jobs j ON j.repository_id = r.id {clauses}"
    ))
}

pub(crate) fn select_without_revisions(clauses: &str) -> AssertSqlSafe<String> {
    select("CAST(NULL AS TEXT)", clauses)
}

impl Catalog {
    pub(crate) fn select_records(&self, clauses: &str) -> AssertSqlSafe<String> {
        select(&self.select_revisions("r.id"), clauses)
    }
}

#[derive(Clone, Debug, PartialEq)]
pub struct Record {
    /// Lacks progress, symbol readiness and queue position, which only the scheduler and the index know.
    pub repository: Repository,
    /// Whether the repository was removed or [hidden](crate::HiddenRepository). Nobody may find it.
    pub removed: bool,
    /// Whether it is only hidden, so that its data must stay.
    pub is_kept: bool,
    /// The remaining parts of a split repository, in order.
    pub others: Vec<Repository>,
}

impl Record {
    /// Returns whether the repository's data is to be deleted.
    pub fn is_erased(&self) -> bool {
        self.removed && !self.is_kept
    }

    pub fn info(&self) -> RepositoryInfo {
        let repository = &self.repository;
        RepositoryInfo {
            id: repository.id,
            tenant: repository.tenant.clone(),
            name: repository.name.clone(),
            default_branch: repository.default_branch.clone(),
            fork: repository.fork,
            archived: repository.archived,
            public: repository.public,
            license: repository.license.clone(),
            part: repository.part,
        }
    }

    pub fn texts(&self) -> ForgeTexts {
        let Repository { topics, description, former_names, .. } = &self.repository;
        ForgeTexts {
            topics: topics.clone(),
            description: description.clone(),
            former_names: former_names.clone(),
        }
    }
}

impl Decoded for Record {
    fn decode(row: &Row) -> Result<Self, CatalogError> {
        let revisions = parse_revisions(row.get("revisions")?)?.into_iter();
        let mut revisions: Vec<_> =
            revisions.map(|(name, commit)| Revision { name, commit }).collect();
        let default_branch: Option<String> = row.get("default_branch")?;
        let default = default_branch.as_deref();
        revisions.sort_by(|a, b| {
            let is_default = |revision: &Revision| Some(revision.name.as_str()) == default;
            is_default(b).cmp(&is_default(a)).then_with(|| a.name.cmp(&b.name))
        });
        let id: RepositoryId = row.get("id")?;
        let whole = row.get::<Option<RepositoryId>>("part_of")?.unwrap_or(id);
        let part = Some(Part { whole, number: row.get("part")?, of: row.get("parts")? });
        let repository = Repository {
            id,
            part: part.filter(|part| part.of > 1),
            parts: Vec::new(),
            tenant: row.get("tenant")?,
            name: row.get("name")?,
            former_names: parse_json("the former names", &row.get::<String>("former_names")?)?,
            url: row.get("url")?,
            branches: parse_json("the branches", &row.get::<String>("branches")?)?,
            state: row.get("state")?,
            progress: None,
            revisions,
            default_branch,
            symbols: Readiness::Pending,
            last_changes: Readiness::Pending,
            // The caller computes the shard from the id and the number of shards.
            shard: 0,
            attempts: row.get::<Option<u32>>("attempts")?.unwrap_or(0),
            last_error: row.get("last_error")?,
            last_error_code: row.get("last_error_code")?,
            next_attempt_at: row.get("next_attempt_at")?,
            queue_position: None,
            fork: row.get("fork")?,
            archived: row.get("archived")?,
            public: row.get("public")?,
            license: row.get("license")?,
            topics: row.get("topics")?,
            description: row.get("description")?,
            created_at: row.get("created_at")?,
            updated_at: row.get("updated_at")?,
            indexed_at: row.get("indexed_at")?,
            size_bytes: row.get("size_bytes")?,
            document_count: row.get("document_count")?,
        };
        let removed = row.get::<Option<i64>>("removed_at")?.is_some();
        Ok(Self { repository, removed, is_kept: row.get("is_kept")?, others: Vec::new() })
    }
}

impl Column for State {
    type Stored = String;

    fn from_stored(word: String) -> Result<Self, CatalogError> {
        word.parse().map_err(|_| unreadable("the state", &word))
    }
}

pub(crate) fn parse_json<T: DeserializeOwned>(
    what: &'static str,
    text: &str,
) -> Result<T, CatalogError> {
    serde_json::from_str(text).map_err(|_| unreadable(what, text))
}

pub(crate) fn unreadable(what: &'static str, value: &str) -> CatalogError {
    CatalogError::Unreadable { what, value: value.chars().take(64).collect() }
}
