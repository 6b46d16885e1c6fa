//! What forges have said about who reads their repositories, and when.
//!
//! A [`Reading`] has either all readers of a repository, or only its direct members. In the second case, *sets* add the
//! others: teams, groups and organisations, each with a [`SetReading`] of its own. A long list is stored once, however many
//! repositories and sets have it.
//!
//! An *internal* repository is read by its members and by the set [`ACCOUNTS`].
//!
//! A webhook changes no list. It adds a [`Doubt`], which nodes subtract from every list that was read before it, so it needs
//! no request to the forge and no reading under way can undo it. An expiry is a doubt too. All times come from
//! [`Catalog::reading_time`].

mod account_states;
mod doubts;
pub(crate) mod expiry;
mod responses;
mod state;
mod store;

use std::collections::{BTreeMap, BTreeSet};

use aeterna_macros::boxed;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

pub use self::doubts::Doubt;
pub(crate) use self::doubts::Holder;
pub use self::expiry::POLL_LEASE;
pub use self::responses::StoredResponse;
pub use self::state::{ReadingTimes, StoredReading, StoredReadings};
use crate::database::sql::{Sql, Transaction};
use crate::database::text::json;
use crate::permissions::restrictions::ACTION;
use crate::{Catalog, CatalogError, ForgeRepository, now};

/// The name of the set of the accounts that read all internal repositories of a forge.
pub const ACCOUNTS: &str = "accounts/";

/// Returns whether a value of the column `sets` is that of an internal repository.
pub(crate) fn names_accounts(sets: &str) -> bool {
    sets.contains(&json(ACCOUNTS))
}

/// The ids of accounts, if the forge tells them, by login name in lower case.
pub type Members = BTreeMap<String, Option<u64>>;

/// The people whom a forge has listed for a repository.
#[derive(Clone, Debug, Default)]
pub struct Reading {
    /// Taken before the first request.
    pub at: i64,
    /// What the forge was asked for, in the caller's format; `None` if it was not asked.
    pub source: Option<String>,
    /// 0 if the forge has refused.
    pub requests: i64,
    pub code: Members,
    pub issues: BTreeSet<String>,
    /// `None` for the readers of the issues.
    pub pull_requests: Option<BTreeSet<String>>,
    /// The sets that also read, besides the repository's teams; `None` if the lists have all readers.
    pub sets: Option<Vec<String>>,
}

/// The last readers of a repository's code before the forge refused the list. They are told that their answers lack it.
#[derive(Serialize, Deserialize)]
pub(crate) struct FormerReaders {
    pub(crate) members: Members,
    pub(crate) sets: Option<Vec<String>>,
}

#[derive(Clone, Debug, Default)]
pub struct SetReading {
    /// Taken before the first request.
    pub at: i64,
    /// 0 if the forge has refused.
    pub requests: i64,
    pub members: Members,
    /// Whether the members get no access, and are only told that their answers are incomplete.
    pub is_unconfirmed: bool,
    /// For a team, the forge's ids of its repositories.
    pub repositories: Option<BTreeSet<String>>,
}

/// What a poll has found out about a repository.
#[derive(Clone, Debug)]
pub struct Observation {
    /// Its lists of readers only say whether it is restricted.
    pub repository: ForgeRepository,
    /// Whether the description is stored, and whether the local repository then needs an update.
    pub is_new: bool,
    pub is_pending: bool,
    /// `None` keeps the stored readers.
    pub reading: Option<Reading>,
}

impl Transaction<'_> {
    /// Locks and advances a connection's clock. Returns its time, or `None` if the connection is gone.
    async fn tick(&mut self, connection: Uuid) -> Result<Option<i64>, CatalogError> {
        let sql = "INSERT INTO codesearch_reader_clocks (connection_id, at, stamp) \
             SELECT id, CAST($2 AS BIGINT), id FROM codesearch_connections WHERE id = $1 \
             ON CONFLICT (connection_id) DO UPDATE SET at = CASE WHEN codesearch_reader_clocks.at < excluded.at \
             THEN excluded.at ELSE codesearch_reader_clocks.at + 1 END RETURNING at";
        self.optional(ACTION, sql, &[&connection, &now()]).await
    }

    /// Makes every node read a connection's sets and doubts again.
    async fn announce_sets(&mut self, connection: Uuid) -> Result<(), CatalogError> {
        let sql = "UPDATE codesearch_reader_clocks SET stamp = $2 WHERE connection_id = $1";
        self.execute(ACTION, sql, &[&connection, &Uuid::now_v7()]).await?;
        let sql =
            "UPDATE codesearch_connections SET readers_version = readers_version + 1 WHERE id = $1";
        self.execute(ACTION, sql, &[&connection]).await.map(drop)
    }
}

#[boxed]
impl Catalog {
    /// Returns the time in milliseconds since 1970, but later than any that a node has got for this connection.
    pub async fn reading_time(&self, connection: Uuid) -> Result<i64, CatalogError> {
        let mut tx = self.begin("beginning to read permissions").await?;
        let at = tx.tick(connection).await?;
        tx.commit().await?;
        Ok(at.unwrap_or(0))
    }
}
