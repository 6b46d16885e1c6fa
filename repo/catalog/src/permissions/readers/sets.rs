//! Joins a repository's own lists with its connection's sets and doubts.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use uuid::Uuid;

use super::lists::{Grant, List, ListPool, Names, digest, find, sorted};
use super::rows::ConnectedRow;
use crate::database::sql::row;
use crate::permissions::readings::{ACCOUNTS, Doubt, FormerReaders, Holder};

row! {
    pub(crate) struct SetRow {
        name: String,
        pub(super) list_id: Uuid,
        repositories: Option<String>,
        read_at: i64,
        requests: i64,
        is_unconfirmed: bool,
    }
}

/// What the forge has listed for one repository.
pub(crate) struct OwnLists {
    pub(crate) code: List,
    issues: List,
    pull_requests: List,
    /// Further readers of all three.
    pub(crate) shared: Option<List>,
    /// `None` if the lists have all readers.
    pub(crate) sets: Option<Vec<String>>,
    pub(crate) read_at: i64,
    /// Whether the forge refuses the list. `shared` and `sets` then have the former readers, and grant nothing.
    is_refused: bool,
}

impl OwnLists {
    /// Returns `None` if the forge does not restrict the repository.
    pub(crate) fn new(row: &ConnectedRow, pool: &ListPool) -> Option<Self> {
        let parse =
            |list: &str| pool.of_logins(row.connection_id, list, row.account_ids.as_deref());
        let code = parse(row.readers.as_deref()?);
        let issues = match row.issue_readers.as_deref() {
            Some(list) if row.issue_readers != row.readers => parse(list),
            _ => Arc::clone(&code),
        };
        let pull_requests =
            row.pull_request_readers.as_deref().map_or_else(|| Arc::clone(&issues), parse);
        let mut lists = Self {
            code,
            issues,
            pull_requests,
            shared: row.list_id.and_then(|id| pool.get(id)),
            sets: row.sets.as_deref().and_then(|names| serde_json::from_str(names).ok()),
            read_at: row.read_at.unwrap_or(0),
            is_refused: false,
        };
        if row.requests == Some(0)
            && let Some(text) = &row.former_readers
            && let Ok(former) = serde_json::from_str::<FormerReaders>(text)
        {
            let id = digest(row.connection_id, text);
            lists.shared = Some(pool.intern(row.connection_id, id, former.members));
            lists.sets = former.sets;
            lists.is_refused = true;
        }
        Some(lists)
    }

    pub(crate) fn holder<'a>(&self, forge_id: &'a str) -> Holder<'a> {
        let is_complete = self.sets.as_ref().is_none_or(|names| *names == [ACCOUNTS]);
        Holder::Repository { forge_id, is_complete }
    }
}

/// The accounts that may read a repository now.
#[derive(Default, PartialEq, Eq)]
pub(crate) struct Granted {
    pub(crate) code: Names,
    pub(super) issues: Names,
    pub(super) pull_requests: Names,
}

pub(crate) struct Set {
    pub(crate) list: List,
    pub(crate) repositories: Option<BTreeSet<String>>,
    pub(crate) read_at: i64,
    pub(crate) requests: i64,
    is_unconfirmed: bool,
}

/// The sets and doubts of a connection.
#[derive(Default)]
pub(crate) struct Sets {
    pub(crate) by_name: BTreeMap<String, Set>,
    /// The names of teams, by the forge's id of a repository.
    teams: HashMap<String, Vec<String>>,
    /// Each with its time, the oldest first.
    pub(crate) doubts: Vec<(i64, Doubt)>,
}

impl Sets {
    pub(super) fn new(rows: Vec<SetRow>, doubts: &[(i64, String)], pool: &ListPool) -> Self {
        let doubts = doubts.iter().map(|(at, text)| (*at, Doubt::parse(text))).collect();
        let mut all = Self { doubts, ..Self::default() };
        for SetRow { name, list_id, repositories, read_at, requests, is_unconfirmed } in rows {
            let repositories: Option<BTreeSet<String>> =
                repositories.map(|ids| serde_json::from_str(&ids).unwrap_or_default());
            for id in repositories.iter().flatten() {
                all.teams.entry(id.clone()).or_default().push(name.clone());
            }
            let list = pool.get(list_id).unwrap_or_default();
            all.by_name.insert(name, Set { list, repositories, read_at, requests, is_unconfirmed });
        }
        all
    }

    pub(crate) fn doubts_since(&self, time: i64) -> &[(i64, Doubt)] {
        &self.doubts[self.doubts.partition_point(|(at, _)| *at < time)..]
    }

    /// Lists that were read before `valid_from` have expired.
    pub(crate) fn granted(&self, forge_id: &str, own: &OwnLists, valid_from: i64) -> Granted {
        let valid_from = if own.is_refused { i64::MAX } else { valid_from };
        let grant = |holder: Holder<'_>, list: &List, read_at: i64| {
            (!list.is_empty()).then(|| self.grant(forge_id, holder, list, read_at, valid_from))
        };
        let of_own = |list: &List| grant(own.holder(forge_id), list, own.read_at);
        let mut common = Vec::from_iter(own.shared.as_ref().and_then(of_own));
        if let Some(names) = &own.sets {
            for name in names.iter().chain(self.teams.get(forge_id).into_iter().flatten()) {
                let Some(set) = self.by_name.get(name) else { continue };
                let holder = Holder::Set { name, repositories: set.repositories.as_ref() };
                let Some(mut of_set) = grant(holder, &set.list, set.read_at) else { continue };
                of_set.is_suspended |= set.is_unconfirmed;
                of_set.is_for_all_accounts = name == ACCOUNTS;
                common.push(of_set);
            }
        }
        let with = |list: &List| Names(common.iter().cloned().chain(of_own(list)).collect());
        Granted {
            code: with(&own.code),
            issues: with(&own.issues),
            pull_requests: with(&own.pull_requests),
        }
    }

    fn grant(
        &self,
        forge_id: &str,
        holder: Holder<'_>,
        list: &List,
        read_at: i64,
        valid_from: i64,
    ) -> Grant {
        let mut except = Vec::new();
        let mut is_suspended = read_at < valid_from;
        for (_, doubt) in self.doubts_since(read_at) {
            if doubt.hides(holder, forge_id) {
                is_suspended |= doubt.people.is_none();
                let people = doubt.people.iter().flatten();
                except.extend(people.filter_map(|login| find(list, login)).cloned());
            }
        }
        let except = (!except.is_empty()).then(|| sorted(except.into_iter()));
        Grant { list: Arc::clone(list), except, is_suspended, ..Grant::default() }
    }
}
