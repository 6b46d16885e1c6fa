//! The age, the cost and the doubts of a connection's stored lists.

use std::collections::{BTreeSet, HashMap};

use aeterna_macros::boxed;
use time::OffsetDateTime;
use uuid::Uuid;

use super::{Doubt, Holder, SetReading};
use crate::database::sql::Sql;
use crate::permissions::readers::lists::{Names, find};
use crate::permissions::readers::sets::{OwnLists, Sets};
use crate::{Catalog, CatalogError, now, time_of};

/// A list that still has a person this soon after the doubt about them is read once more. The forge may lag longer than
/// expected, and nodes of 0.5.0 allow it no time.
const SETTLING_MILLIS: i64 = 60_000;
/// A doubt is kept at least this long, for readings that are under way.
const MIN_DOUBT_MILLIS: i64 = 3 * 3_600_000;

#[derive(Clone, Debug, Default)]
pub struct StoredReading {
    pub at: i64,
    /// Empty for a set.
    pub source: String,
    /// 0 if the forge has refused.
    pub requests: i64,
    /// The time of the newest doubt that makes the list due.
    pub doubted_at: Option<i64>,
}

#[derive(Debug, Default)]
pub struct StoredReadings {
    /// By the forge's id. Repositories for whose readers this release has not asked are missing.
    pub repositories: HashMap<String, StoredReading>,
    pub sets: HashMap<String, StoredReading>,
    /// The sets that repositories name.
    pub named_sets: BTreeSet<String>,
    /// The times of old doubts that no longer concern any list.
    pub settled: Vec<i64>,
}

#[derive(Clone, Copy, Debug, Default)]
pub struct ReadingTimes {
    pub oldest: Option<OffsetDateTime>,
    /// The requests that reading the lists of all repositories takes.
    pub repository_requests: u64,
    /// The same for teams and groups.
    pub set_requests: u64,
    /// Whether every repository's list has all its readers.
    pub is_by_repository: bool,
    /// The number of repositories whose lists have not been read since they expired.
    pub expired: u64,
}

/// Returns the time of the newest doubt that makes a list due, and adds all that concern the list to `open`.
fn doubted_at(
    sets: &Sets,
    holder: Holder<'_>,
    read_at: i64,
    has: &dyn Fn(&str) -> bool,
    open: &mut BTreeSet<i64>,
) -> Option<i64> {
    let mut newest = None;
    for (at, doubt) in sets.doubts_since(read_at - SETTLING_MILLIS) {
        let may_lag = doubt.is_loss && *doubt != Doubt::of_everything();
        let is_due = read_at <= *at || may_lag && now() > at + SETTLING_MILLIS;
        if is_due && doubt.concerns(holder, has) {
            open.insert(*at);
            newest = Some(*at);
        }
    }
    newest
}

#[boxed]
impl Catalog {
    pub async fn stored_readings(&self, connection: Uuid) -> Result<StoredReadings, CatalogError> {
        let mut rows = self.reader_rows_of(connection).await?;
        let sets = rows.sets.remove(&connection).unwrap_or_default();
        let mut all = StoredReadings::default();
        let mut open = BTreeSet::new();
        let mut named = BTreeSet::new();
        for row in &rows.connected {
            let at = row.read_at.unwrap_or(0);
            let requests = row.requests.unwrap_or(0);
            let mut stored = StoredReading { at, requests, ..StoredReading::default() };
            if !sets.doubts_since(at - SETTLING_MILLIS).is_empty()
                && let Some(own) = OwnLists::new(row, &self.reader_lists)
                && (row.source.is_some() || !own.code.is_empty())
            {
                let lists = || own.shared.iter().chain([&own.code]);
                let has = |login: &str| lists().any(|list| find(list, login).is_some());
                stored.doubted_at =
                    doubted_at(&sets, own.holder(&row.forge_id), at, &has, &mut open);
            }
            named.extend(row.sets.as_deref());
            if let Some(source) = row.source.clone() {
                all.repositories.insert(row.forge_id.clone(), StoredReading { source, ..stored });
            }
        }
        for names in named {
            all.named_sets.extend(serde_json::from_str::<Vec<String>>(names).unwrap_or_default());
        }
        for (name, set) in &sets.by_name {
            let holder = Holder::Set { name, repositories: set.repositories.as_ref() };
            let has = |login: &str| find(&set.list, login).is_some();
            let doubted_at = doubted_at(&sets, holder, set.read_at, &has, &mut open);
            let at = set.read_at;
            let source = String::new();
            let requests = set.requests;
            all.sets.insert(name.clone(), StoredReading { at, source, requests, doubted_at });
        }
        let is_settled = |at: &i64| !open.contains(at) && now() > at + MIN_DOUBT_MILLIS;
        all.settled = sets.doubts.iter().map(|(at, _)| *at).filter(is_settled).collect();
        Ok(all)
    }

    pub async fn stored_set(
        &self,
        connection: Uuid,
        name: &str,
    ) -> Result<Option<SetReading>, CatalogError> {
        type Row = (i64, i64, String, bool, Option<String>);
        let sql = "SELECT s.read_at, s.requests, l.members, s.is_unconfirmed, s.repositories FROM codesearch_reader_sets s \
             JOIN codesearch_reader_lists l ON l.id = s.list_id WHERE s.connection_id = $1 AND s.name = $2";
        let row: Option<Row> =
            self.optional("reading the members of a team", sql, &[&connection, &name]).await?;
        Ok(row.map(|(at, requests, members, is_unconfirmed, repositories)| SetReading {
            at,
            requests,
            members: serde_json::from_str(&members).unwrap_or_default(),
            is_unconfirmed,
            repositories: repositories.map(|ids| serde_json::from_str(&ids).unwrap_or_default()),
        }))
    }

    pub async fn reading_times(&self, connection: Uuid) -> Result<ReadingTimes, CatalogError> {
        type Row = (Option<i64>, Option<i64>, i64, i64, Option<i64>, Option<i64>);
        let sql = "SELECT MIN(read_at), CAST(SUM(requests) AS BIGINT), COUNT(sets), \
             COUNT(CASE WHEN read_at <= (SELECT o.expired_at FROM codesearch_connections o WHERE o.id = $1) THEN 1 END), \
             (SELECT MIN(s.read_at) FROM codesearch_reader_sets s WHERE s.connection_id = $1), \
             (SELECT CAST(SUM(s.requests) AS BIGINT) FROM codesearch_reader_sets s WHERE s.connection_id = $1) \
             FROM codesearch_issue_readers WHERE connection_id = $1 AND source IS NOT NULL";
        let (oldest, requests, with_sets, expired, oldest_set, set_requests): Row =
            self.one("reading the age of permissions", sql, &[&connection]).await?;
        Ok(ReadingTimes {
            oldest: oldest.into_iter().chain(oldest_set).min().map(time_of),
            repository_requests: requests.unwrap_or(0).unsigned_abs(),
            set_requests: set_requests.unwrap_or(0).unsigned_abs(),
            is_by_repository: with_sets == 0,
            expired: expired.unsigned_abs(),
        })
    }

    /// Returns the accounts that may read the code of each restricted repository, by the forge's id.
    pub(crate) async fn code_readers(
        &self,
        connection: Uuid,
    ) -> Result<HashMap<String, Names>, CatalogError> {
        let mut rows = self.reader_rows_of(connection).await?;
        let sets = rows.sets.remove(&connection).unwrap_or_default();
        let all = rows.connected.iter().filter_map(|row| {
            let own = OwnLists::new(row, &self.reader_lists)?;
            Some((row.forge_id.clone(), sets.granted(&row.forge_id, &own, rows.valid_from).code))
        });
        Ok(all.collect())
    }
}
