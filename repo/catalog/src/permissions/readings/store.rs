//! Writes readings. An older one never replaces a newer one.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use aeterna_macros::boxed;
use uuid::Uuid;

use super::responses::UNUSED_MILLIS;
use super::{FormerReaders, Members, Observation, Reading, SetReading};
use crate::database::sql::{Sql, Transaction, Values, row};
use crate::database::text::json;
use crate::people::account_links::parse_ids;
use crate::permissions::readers::lists::digest;
use crate::permissions::restrictions::{ACTION, ReportingForge, forge_at, place_and_identity};
use crate::{Catalog, CatalogError, ForgeRepository, now};

/// Longer lists are stored once, instead of in each repository's row.
const MAX_READERS_IN_ROW: usize = 32;
/// The list in the row of a repository whose readers are all in sets or in a shared list. It is empty, but differs from
/// `[]`, which is the sign of a deleted repository.
const READERS_ELSEWHERE: &str = "[ ]";

/// The columns with a repository's readers.
#[derive(Default)]
struct ListRow {
    at: i64,
    source: Option<String>,
    requests: i64,
    /// `None` for a repository that is not restricted.
    code: Option<String>,
    issues: Option<String>,
    pull_requests: Option<String>,
    account_ids: Option<String>,
    /// The id and the members of the shared list.
    shared: Option<(Uuid, String)>,
    sets: Option<String>,
}

impl ListRow {
    fn is_refusal(&self) -> bool {
        self.source.is_some() && self.requests == 0
    }

    fn new(connection: Uuid, reading: &Reading) -> Self {
        let Reading { at, source, requests, code, issues, pull_requests, sets } = reading;
        let is_long = issues.len() > MAX_READERS_IN_ROW;
        let (shared, own): (Members, Members) = code.clone().into_iter().partition(|(login, _)| {
            is_long
                && issues.contains(login)
                && pull_requests.as_ref().is_none_or(|all| all.contains(login))
        });
        let rest = |all: &BTreeSet<String>| {
            json(&Vec::from_iter(all.iter().filter(|login| !shared.contains_key(*login))))
        };
        let ids: BTreeMap<&String, String> =
            own.iter().filter_map(|(login, id)| Some((login, (*id)?.to_string()))).collect();
        let code = if own.is_empty() && (sets.is_some() || !shared.is_empty()) {
            READERS_ELSEWHERE.to_owned()
        } else {
            json(&Vec::from_iter(own.keys()))
        };
        let members = (!shared.is_empty()).then(|| json(&shared));
        Self {
            at: *at,
            source: source.clone(),
            requests: *requests,
            code: Some(code),
            issues: Some(rest(issues)),
            pull_requests: pull_requests.as_ref().map(rest),
            account_ids: (!ids.is_empty()).then(|| json(&ids)),
            shared: members.map(|members| (digest(connection, &members), members)),
            sets: sets.as_ref().map(json),
        }
    }
}

row! {
    struct StoredLists {
        readers: Option<String>,
        account_ids: Option<String>,
        members: Option<String>,
        sets: Option<String>,
        former_readers: Option<String>,
    }
}

impl StoredLists {
    fn into_former_readers(self) -> Option<String> {
        let logins: Vec<String> = serde_json::from_str(&self.readers?).unwrap_or_default();
        let ids = parse_ids(&self.account_ids.unwrap_or_default());
        let mut members: Members =
            serde_json::from_str(&self.members.unwrap_or_default()).unwrap_or_default();
        for login in logins {
            let id = ids.get(&login).and_then(|id| id.parse().ok());
            members.insert(login, id);
        }
        let sets = self.sets.and_then(|names| serde_json::from_str(&names).ok());
        if members.is_empty() && sets.is_none() {
            return self.former_readers;
        }
        Some(json(&FormerReaders { members, sets }))
    }
}

/// A change of one repository's rows.
struct Write<'a> {
    forge_id: &'a str,
    /// With whether the local repository needs an update.
    description: Option<(&'a ForgeRepository, bool)>,
    lists: Option<ListRow>,
    /// Whether the lists only replace those of the same source.
    is_repeated: bool,
}

impl Transaction<'_> {
    /// Stores a repository's description and restrictions. Without `readers`, a restricted one keeps its readers.
    async fn describe(
        &mut self,
        forge: ReportingForge<'_>,
        one: &ForgeRepository,
        is_pending: bool,
        readers: Option<Option<&str>>,
    ) -> Result<(), CatalogError> {
        let sql = "INSERT INTO codesearch_connected \
             (connection_id, forge_id, name, url, public, fork, archived, pushed, wanted, pending, readers, \
              topics, description, wanted_since, is_new_on_forge) \
             VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $16, \
              EXISTS (SELECT 1 FROM codesearch_connections o WHERE o.id = $1 AND o.listed_at IS NOT NULL)) \
             ON CONFLICT (connection_id, forge_id) DO UPDATE SET name = excluded.name, url = excluded.url, \
             public = excluded.public, fork = excluded.fork, archived = excluded.archived, \
             topics = excluded.topics, description = excluded.description, \
             pushed = excluded.pushed, wanted = excluded.wanted, \
             wanted_since = CASE WHEN codesearch_connected.wanted THEN codesearch_connected.wanted_since ELSE $16 END, \
             is_new_on_forge = codesearch_connected.is_new_on_forge OR codesearch_connected.pushed = $15, \
             readers = COALESCE(CASE WHEN $14 THEN codesearch_connected.readers END, excluded.readers), \
             failure = CASE WHEN excluded.pending THEN NULL ELSE codesearch_connected.failure END, \
             request = codesearch_connected.request + CASE WHEN excluded.pending THEN 1 ELSE 0 END, \
             pending = codesearch_connected.pending OR excluded.pending RETURNING readers";
        let values: Values = &[
            &forge.connection,
            &one.forge_id,
            &one.name,
            &one.url,
            &one.public,
            &one.fork,
            &one.archived,
            &one.pushed,
            &one.wanted,
            &is_pending,
            &readers.unwrap_or(Some("[]")),
            &json(&one.topics),
            &one.description,
            &readers.is_none(),
            &ForgeRepository::NEVER_PUSHED,
            &now(),
        ];
        let readers: Option<String> =
            self.one("recording a forge's repositories", sql, values).await?;
        if let Some(readers) = readers
            && let Some((place, identity)) = place_and_identity(&one.url, &one.name, &one.forge_id)
        {
            // An empty list of readers means that the repository was deleted.
            let is_there = one.wanted || readers != "[]";
            self.restrict(forge, &place, &identity, is_there).await?;
            self.restrict_other_places(forge, one.forge_id.as_str()).await?;
        }
        Ok(())
    }

    /// Returns the JSON of the [`FormerReaders`] that a refusal keeps; `None` if the forge has listed none.
    async fn former_readers(
        &mut self,
        connection: Uuid,
        forge_id: &str,
    ) -> Result<Option<String>, CatalogError> {
        let sql = "SELECT c.readers, r.account_ids, l.members, r.sets, r.former_readers FROM codesearch_connected c \
             JOIN codesearch_issue_readers r ON r.connection_id = c.connection_id AND r.forge_id = c.forge_id \
             LEFT JOIN codesearch_reader_lists l ON l.id = r.list_id WHERE c.connection_id = $1 AND c.forge_id = $2";
        let stored: Option<StoredLists> =
            self.optional(ACTION, sql, &[&connection, &forge_id]).await?;
        Ok(stored.and_then(StoredLists::into_former_readers))
    }

    async fn insert_list(
        &mut self,
        connection: Uuid,
        id: Uuid,
        members: &str,
    ) -> Result<(), CatalogError> {
        let sql = "INSERT INTO codesearch_reader_lists (id, connection_id, members) VALUES ($1, $2, $3) \
             ON CONFLICT (id) DO NOTHING";
        let values: Values = &[&id, &connection, &members];
        self.execute(ACTION, sql, values).await.map(drop)
    }

    /// Runs a statement with the columns of a [`ListRow`], and returns the number of rows.
    async fn with_lists(
        &mut self,
        connection: Uuid,
        forge_id: &str,
        lists: &ListRow,
        former_readers: Option<&str>,
        sql: &'static str,
    ) -> Result<u64, CatalogError> {
        let values: Values = &[
            &connection,
            &forge_id,
            &lists.at,
            &lists.source,
            &lists.requests,
            &lists.issues,
            &lists.account_ids,
            &lists.pull_requests,
            &lists.shared.as_ref().map(|shared| shared.0),
            &lists.sets,
            &former_readers,
        ];
        self.execute(ACTION, sql, values).await
    }

    /// Stores a [`ListRow`], and returns whether nodes have to read it. They need a new time only while there are doubts.
    async fn store_lists(
        &mut self,
        connection: Uuid,
        forge_id: &str,
        lists: &ListRow,
        former_readers: Option<&str>,
    ) -> Result<bool, CatalogError> {
        let sql = "UPDATE codesearch_connected SET readers = $3 \
             WHERE connection_id = $1 AND forge_id = $2 AND readers IS DISTINCT FROM $3";
        let changed = self.execute(ACTION, sql, &[&connection, &forge_id, &lists.code]).await?;
        let sql = "UPDATE codesearch_issue_readers SET read_at = $3, source = $4, requests = $5 \
             WHERE connection_id = $1 AND forge_id = $2 AND readers = $6 AND account_ids IS NOT DISTINCT FROM $7 \
             AND pull_request_readers IS NOT DISTINCT FROM $8 AND list_id IS NOT DISTINCT FROM $9 \
             AND sets IS NOT DISTINCT FROM $10 AND former_readers IS NOT DISTINCT FROM $11 \
             AND NOT EXISTS (SELECT 1 FROM codesearch_reader_doubts d WHERE d.connection_id = $1 \
               AND d.at >= COALESCE(codesearch_issue_readers.read_at, 0))";
        let confirmed = self.with_lists(connection, forge_id, lists, former_readers, sql).await?;
        if confirmed == 0 {
            // The triggers watch most of these columns only as a whole row.
            let sql =
                "DELETE FROM codesearch_issue_readers WHERE connection_id = $1 AND forge_id = $2";
            self.execute(ACTION, sql, &[&connection, &forge_id]).await?;
            if let Some((id, members)) = &lists.shared {
                self.insert_list(connection, *id, members).await?;
            }
            if lists.issues.is_some() {
                let sql = "INSERT INTO codesearch_issue_readers (connection_id, forge_id, read_at, source, requests, readers, \
                     account_ids, pull_request_readers, list_id, sets, former_readers) \
                     VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11)";
                self.with_lists(connection, forge_id, lists, former_readers, sql).await?;
            }
        }
        Ok(changed > 0 || confirmed == 0)
    }
}

#[boxed]
impl Catalog {
    /// Stores the results of a poll that began at `began`. Returns the forge's ids of the repositories that keep a newer
    /// reading.
    pub async fn record_observations(
        &self,
        connection: Uuid,
        began: i64,
        all: &[Observation],
    ) -> Result<HashSet<String>, CatalogError> {
        if all.is_empty() {
            return Ok(HashSet::new());
        }
        let mut writes = Vec::new();
        for Observation { repository, is_new, is_pending, reading } in all {
            let lists = match repository.readers {
                Some(_) => reading.as_ref().map(|one| ListRow::new(connection, one)),
                None => Some(ListRow { at: began, ..ListRow::default() }),
            };
            let description = is_new.then_some((repository, *is_pending));
            let forge_id = &repository.forge_id;
            writes.push(Write { forge_id, description, lists, is_repeated: false });
        }
        self.write_connected(connection, &writes).await
    }

    /// Replaces an older reading of the same source. Returns false if there is none.
    pub async fn repeat_reading(
        &self,
        connection: Uuid,
        forge_id: &str,
        reading: &Reading,
    ) -> Result<bool, CatalogError> {
        let lists = Some(ListRow::new(connection, reading));
        let writes = [Write { forge_id, description: None, lists, is_repeated: true }];
        Ok(self.write_connected(connection, &writes).await?.is_empty())
    }

    async fn write_connected(
        &self,
        id: Uuid,
        writes: &[Write<'_>],
    ) -> Result<HashSet<String>, CatalogError> {
        let sql = "SELECT url FROM codesearch_connections WHERE id = $1";
        let url: Option<String> = self.optional(ACTION, sql, &[&id]).await?;
        let authority = url.map_or(String::new(), |url| forge_at(&url));
        let forge = ReportingForge { connection: id, authority: &authority };
        let mut superseded = HashSet::new();
        let mut has_changed = false;
        let mut tx = self.begin("recording a forge's repositories").await?;
        tx.tick(id).await?;
        for Write { forge_id, description, lists, is_repeated } in writes {
            let sql = "SELECT read_at, source FROM codesearch_issue_readers WHERE connection_id = $1 AND forge_id = $2";
            let stored: Option<(Option<i64>, Option<String>)> =
                tx.optional(ACTION, sql, &[&id, forge_id]).await?;
            let (read_at, source) = stored.unwrap_or_default();
            if let Some(new) = lists
                && (Some(new.at) < read_at || *is_repeated && new.source != source)
            {
                superseded.insert((*forge_id).to_owned());
                continue;
            }
            let former_readers = if lists.as_ref().is_some_and(ListRow::is_refusal) {
                tx.former_readers(id, forge_id).await?
            } else {
                None
            };
            if let Some((one, is_pending)) = *description {
                let readers = lists.as_ref().map(|new| new.code.as_deref());
                tx.describe(forge, one, is_pending, readers).await?;
                has_changed = true;
            }
            if let Some(lists) = lists {
                has_changed |=
                    tx.store_lists(id, forge_id, lists, former_readers.as_deref()).await?;
            }
        }
        if has_changed {
            let sql = "UPDATE codesearch_connections SET readers_version = readers_version + 1 WHERE id = $1";
            tx.execute(ACTION, sql, &[&id]).await?;
        }
        tx.commit().await?;
        Ok(superseded)
    }

    pub async fn record_set(
        &self,
        connection: Uuid,
        name: &str,
        reading: &SetReading,
    ) -> Result<(), CatalogError> {
        let members = json(&reading.members);
        let repositories = reading.repositories.as_ref().map(json);
        let list_id = digest(connection, &members);
        let mut tx = self.begin("recording the members of a team").await?;
        tx.tick(connection).await?;
        let sql = "SELECT COUNT(*) FROM codesearch_reader_sets s WHERE s.connection_id = $1 AND s.name = $2 \
             AND s.list_id = $3 AND s.repositories IS NOT DISTINCT FROM $4 AND s.is_unconfirmed = $5 \
             AND NOT EXISTS (SELECT 1 FROM codesearch_reader_doubts d WHERE d.connection_id = $1 AND d.at >= s.read_at)";
        let values: Values =
            &[&connection, &name, &list_id, &repositories, &reading.is_unconfirmed];
        let same: i64 = tx.one(ACTION, sql, values).await?;
        let sql = "INSERT INTO codesearch_reader_sets (connection_id, name, list_id, repositories, read_at, requests, \
             is_unconfirmed) VALUES ($1, $2, $3, $4, $5, $6, $7) ON CONFLICT (connection_id, name) DO UPDATE SET \
             list_id = excluded.list_id, repositories = excluded.repositories, read_at = excluded.read_at, \
             requests = excluded.requests, is_unconfirmed = excluded.is_unconfirmed \
             WHERE codesearch_reader_sets.read_at < excluded.read_at";
        let values: Values = &[
            &connection,
            &name,
            &list_id,
            &repositories,
            &reading.at,
            &reading.requests,
            &reading.is_unconfirmed,
        ];
        tx.execute(ACTION, sql, values).await?;
        if same == 0 {
            tx.insert_list(connection, list_id, &members).await?;
            tx.announce_sets(connection).await?;
        }
        tx.commit().await
    }

    /// Deletes these sets, the doubts with these times, the lists that nothing refers to, and unused responses.
    pub async fn forget_readings(
        &self,
        connection: Uuid,
        sets: &[String],
        doubts: &[i64],
    ) -> Result<(), CatalogError> {
        let mut tx = self.begin("deleting old permissions").await?;
        tx.tick(connection).await?;
        for name in sets {
            let sql = "DELETE FROM codesearch_reader_sets WHERE connection_id = $1 AND name = $2";
            tx.execute(ACTION, sql, &[&connection, &name]).await?;
        }
        for at in doubts {
            let sql = "DELETE FROM codesearch_reader_doubts WHERE connection_id = $1 AND at = $2";
            tx.execute(ACTION, sql, &[&connection, at]).await?;
        }
        let sql = "DELETE FROM codesearch_reader_lists WHERE connection_id = $1 AND id NOT IN ( \
             SELECT list_id FROM codesearch_issue_readers WHERE connection_id = $1 AND list_id IS NOT NULL \
             UNION SELECT list_id FROM codesearch_reader_sets WHERE connection_id = $1)";
        tx.execute(ACTION, sql, &[&connection]).await?;
        let sql =
            "DELETE FROM codesearch_forge_responses WHERE connection_id = $1 AND used_at < $2";
        tx.execute(ACTION, sql, &[&connection, &(now() - UNUSED_MILLIS)]).await?;
        if !sets.is_empty() || !doubts.is_empty() {
            tx.announce_sets(connection).await?;
        }
        tx.commit().await
    }
}
