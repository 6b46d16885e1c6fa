//! Tests of the order of readings and doubts, and of what nodes of earlier releases see of them.

use std::collections::BTreeSet;
use std::sync::Arc;

use aeterna_access::reader::Reader;
use aeterna_access::{Actor, SignInMethod};
use aeterna_index::{ChangeLog, RepositoryId};
use aeterna_repo::catalog::readings::{ACCOUNTS, Doubt, Members, Observation, Reading, SetReading};
use aeterna_repo::catalog::{
    AccountLink, Catalog, ForgeRepository, LinkSource, Permissions, ReaderTables, ReadersUpdate,
};
use time::{Duration, OffsetDateTime};
use uuid::Uuid;

use crate::catalog::{Databases, inserted, new};
use crate::releases::run;
use crate::restrictions::{self, APP, forge, private, public};

/// A node that follows one private repository, whose id on the forge is 7.
struct Node {
    catalog: Catalog,
    connection: Uuid,
    app: RepositoryId,
    tables: ReaderTables,
    permissions: Arc<Permissions>,
}

/// Returns `p0`, `p1` and so on, with their numbers as ids.
fn people(numbers: std::ops::Range<u64>) -> Members {
    numbers.map(|number| (format!("p{number}"), Some(number))).collect()
}

fn reading(at: i64, code: Members) -> Reading {
    let issues = code.keys().cloned().collect();
    let source = Some("app".to_owned());
    Reading { at, source, requests: 1, code, issues, ..Reading::default() }
}

fn loss_of_p0() -> Doubt {
    let people = Some(BTreeSet::from(["p0".to_owned()]));
    Doubt { is_loss: true, people, sets: vec!["team/".to_owned()], ..Doubt::default() }
}

impl Node {
    async fn new(catalog: Catalog) -> Self {
        let app = inserted(&catalog, &new("acme/app", APP)).await.repository.id;
        let connection = forge(&catalog, "acme", true).await.id;
        let (tables, permissions) = Default::default();
        Self { catalog, connection, app, tables, permissions }
    }

    async fn time(&self) -> i64 {
        self.catalog.reading_time(self.connection).await.unwrap()
    }

    /// Returns whether the observation was stored.
    async fn observe(
        &self,
        at: i64,
        repository: ForgeRepository,
        reading: Option<Reading>,
    ) -> bool {
        let all = [Observation { repository, is_new: true, is_pending: false, reading }];
        self.catalog.record_observations(self.connection, at, &all).await.unwrap().is_empty()
    }

    async fn store(&self, reading: Reading) -> bool {
        self.observe(reading.at, private("[]"), Some(reading)).await
    }

    async fn finds(&mut self, name: &str) -> bool {
        let permissions = &mut self.permissions;
        let mut changes = ChangeLog::default();
        let mut apply = |update: ReadersUpdate| update.apply(permissions, &mut changes);
        self.catalog.follow_readers(&mut self.tables, &mut apply).await.unwrap();
        let finds = self.permissions.of[&self.app].contains(name);
        assert_eq!(
            restrictions::permissions(&self.catalog).await.of[&self.app].contains(name),
            finds
        );
        finds
    }

    /// Returns whether a person is told that the repository is missing.
    async fn is_told(&mut self, name: &str) -> bool {
        let reader = Reader { name: name.to_owned(), is_login: true };
        !self.finds(name).await && self.permissions.of[&self.app].withholds(&reader)
    }

    async fn begin_poll(&self) {
        let until = OffsetDateTime::now_utc() + Duration::HOUR;
        self.catalog.lease_connection(until).await.unwrap().unwrap();
    }

    async fn end_poll(&self, failure: Option<(&str, &str)>) {
        let next = OffsetDateTime::UNIX_EPOCH;
        self.catalog
            .record_poll(self.connection, OffsetDateTime::now_utc(), failure, next)
            .await
            .unwrap();
    }
}

/// Moves the last successful poll into the distant past.
const OVERDUE: &str = "UPDATE codesearch_connections SET created_at = 0, listed_at = 1, readers_at = 1, \
    readers_last = 3600000 RETURNING created_at";

#[tokio::test]
async fn an_internal_repository_is_for_its_members_and_for_confirmed_accounts() {
    let databases = Databases::new().await;
    for (url, catalog) in databases.urls.iter().zip(databases.open().await) {
        let mut node = Node::new(catalog.clone()).await;
        let connection = catalog.connections(None).await.unwrap().remove(0);
        for (name, id) in [("ann", 0), ("eve", 5)] {
            let person = Actor::new(&connection.tenant, name, SignInMethod::OpenId);
            let link = AccountLink::new(&person, &connection.forge_name(), name, LinkSource::Claim);
            catalog.link_account(&Actor::local(), &link.with_account_id(id)).await.unwrap();
        }
        let id = node.connection;
        let accounts = async |at: i64, is_unconfirmed: bool| {
            let members = people(0..2);
            let set = SetReading { at, requests: 1, members, is_unconfirmed, repositories: None };
            catalog.record_set(id, ACCOUNTS, &set).await.unwrap();
        };
        let internal = |at: i64| Reading {
            sets: Some(vec![ACCOUNTS.to_owned()]),
            ..reading(at, people(2..3))
        };
        node.end_poll(None).await;
        accounts(node.time().await, false).await;
        node.store(internal(node.time().await)).await;
        assert!(node.finds("ann").await && node.finds("p2").await && !node.finds("eve").await);
        assert!(catalog.connected(id).await.unwrap()["7"].is_internal);
        for (name, reads) in [("ann", true), ("p1", true), ("eve", false), ("zoe", false)] {
            let person = Reader { name: name.to_owned(), is_login: false };
            let reader = catalog.forge_reader(&connection, &person, true).await.unwrap();
            assert_eq!(reader.reads("7", &[]), reads, "{name}");
        }

        accounts(node.time().await, true).await;
        assert!(node.is_told("ann").await && !node.is_told("eve").await);
        assert!(node.finds("p2").await);

        // The members include those of groups.
        let loss = Doubt { people: Some(BTreeSet::from(["p2".to_owned()])), ..loss_of_p0() };
        catalog.add_doubt(id, &loss).await.unwrap();
        assert!(node.is_told("p2").await);

        accounts(node.time().await, false).await;
        assert!(node.finds("ann").await);
        run(url, OVERDUE).await;
        assert!(node.is_told("ann").await && !node.is_told("eve").await);
        node.end_poll(None).await;
        node.store(internal(node.time().await)).await;
        assert!(node.is_told("ann").await);
        accounts(node.time().await, false).await;
        assert!(node.finds("ann").await);
    }
}

#[tokio::test]
async fn an_expired_list_returns_only_with_its_own_reading() {
    let databases = Databases::new().await;
    for (url, catalog) in databases.urls.iter().zip(databases.open().await) {
        let mut node = Node::new(catalog.clone()).await;
        node.end_poll(None).await;
        node.store(reading(node.time().await, people(0..2))).await;
        assert!(node.finds("p0").await);
        run(url, OVERDUE).await;
        assert!(node.is_told("p0").await && !node.is_told("p2").await);

        // A node of 0.5.0 notes the progress of its poll.
        run(
            url,
            "UPDATE codesearch_connections SET readers_at = 9000000000000 RETURNING readers_at",
        )
        .await;
        assert!(node.is_told("p0").await);
        assert_eq!(catalog.reading_times(node.connection).await.unwrap().expired, 1);

        // A poll's readings count while it runs, and are lost if it fails.
        run(url, OVERDUE).await;
        for failure in [Some(("forge-limited", "wait")), None] {
            node.begin_poll().await;
            assert!(node.is_told("p1").await);
            node.store(reading(node.time().await, people(1..2))).await;
            assert!(node.finds("p1").await && !node.finds("p0").await && !node.is_told("p0").await);
            node.end_poll(failure).await;
            assert_eq!(node.finds("p1").await, failure.is_none());
        }
    }
}

#[tokio::test]
async fn a_long_poll_keeps_only_the_lists_that_it_has_read() {
    let databases = Databases::new().await;
    for (url, catalog) in databases.urls.iter().zip(databases.open().await) {
        let mut node = Node::new(catalog.clone()).await;
        node.end_poll(None).await;
        node.store(reading(node.time().await, people(0..2))).await;
        assert!(node.finds("p0").await);
        for is_read in [true, false] {
            node.begin_poll().await;
            if is_read {
                let same = reading(node.time().await, people(0..2));
                catalog.repeat_reading(node.connection, "7", &same).await.unwrap();
                run(url, OVERDUE).await;
                assert!(node.finds("p0").await);
            } else {
                run(url, OVERDUE).await;
            }
            node.end_poll(None).await;
            assert_eq!(node.finds("p0").await, is_read);
        }
    }
}

#[tokio::test]
async fn the_lease_of_a_killed_poll_does_not_delay_an_expiry() {
    let databases = Databases::new().await;
    for (url, catalog) in databases.urls.iter().zip(databases.open().await) {
        let mut node = Node::new(catalog.clone()).await;
        node.end_poll(None).await;
        run(url, OVERDUE).await;
        catalog.set_readers_ttl(node.connection, 5_000).await.unwrap();
        node.begin_poll().await;
        node.store(reading(node.time().await, people(0..1))).await;
        assert!(node.finds("p0").await);

        // The last renewal was ten seconds ago, so the lease has twenty left.
        let until = OffsetDateTime::now_utc() + Duration::seconds(20);
        catalog.renew_connection(node.connection, until).await.unwrap();
        assert!(node.is_told("p0").await);
    }
}

#[tokio::test]
async fn the_expired_lists_of_people_who_search_become_the_most_urgent() {
    let databases = Databases::new().await;
    for (url, catalog) in databases.urls.iter().zip(databases.open().await) {
        let mut node = Node::new(catalog.clone()).await;
        let id = node.connection;
        node.store(reading(node.time().await, people(0..1))).await;
        let other = ForgeRepository { forge_id: "8".to_owned(), ..private("[]") };
        let at = node.time().await;
        node.observe(at, other, Some(reading(at, people(1..2)))).await;
        run(url, OVERDUE).await;
        // The first reload records the expiry, and the second has it.
        assert!(node.is_told("p1").await && node.is_told("p1").await);
        let waiting = BTreeSet::from([("default".to_owned(), "p1".to_owned())]);
        let awaited = node.tables.awaited_lists(&waiting);
        let at = catalog.add_doubt(id, &awaited[0].1).await.unwrap();
        let stored = catalog.stored_readings(id).await.unwrap().repositories;
        assert_eq!(stored["8"].doubted_at, Some(at));
        assert!(stored["7"].doubted_at.is_some_and(|expiry| expiry < at));
        assert!(node.is_told("p1").await && node.tables.awaited_lists(&waiting).is_empty());
    }
}

#[tokio::test]
async fn a_list_that_contradicts_a_doubt_counts_only_after_its_time() {
    let databases = Databases::new().await;
    for catalog in databases.open().await {
        let mut node = Node::new(catalog.clone()).await;
        let id = node.connection;
        let until = node.time().await + 3_600_000;
        for taken in 0..2 {
            let at = catalog.add_doubt_until(id, &loss_of_p0(), until).await.unwrap();
            assert_eq!(at, until + taken);
        }
        for (first, is_due) in [(0, true), (1, false)] {
            node.store(reading(node.time().await, people(first..2))).await;
            assert!(!node.finds("p0").await && node.finds("p1").await);
            assert_eq!(node.is_told("p0").await, is_due);
            let stored = catalog.stored_readings(id).await.unwrap();
            assert_eq!(stored.repositories["7"].doubted_at.is_some(), is_due);
        }
        node.store(reading(until + 2, people(0..2))).await;
        assert!(node.finds("p0").await);
    }
}

#[tokio::test]
async fn a_response_is_kept_until_it_is_unused_for_long() {
    let databases = Databases::new().await;
    for (url, catalog) in databases.urls.iter().zip(databases.open().await) {
        let id = forge(&catalog, "acme", true).await.id;
        let response = |tag: &str| (tag.to_owned(), None, vec![0, 255]);
        for (page, tag) in [("used", "1"), ("used", "2"), ("unused", "3")] {
            catalog.store_forge_response(id, page, &response(tag)).await.unwrap();
        }
        run(url, "UPDATE codesearch_forge_responses SET used_at = 0 RETURNING used_at").await;
        for _ in 0..2 {
            assert_eq!(catalog.forge_response(id, "used").await.unwrap(), Some(response("2")));
            catalog.forget_readings(id, &[], &[]).await.unwrap();
        }
        assert_eq!(catalog.forge_response(id, "unused").await.unwrap(), None);
    }
}

#[tokio::test]
async fn only_a_later_reading_ends_a_suspension() {
    let databases = Databases::new().await;
    let start = OffsetDateTime::now_utc();
    let logins = ["ann".to_owned()];
    for catalog in databases.open().await {
        for (second, answer, expected) in [
            (0, None, false),
            (2, Some(true), true),
            (1, Some(false), true),
            (3, None, true),
            (5, Some(false), false),
            (4, Some(true), true),
        ] {
            let at = start + Duration::seconds(second);
            catalog.store_account_state("default", "ghe", "ann", answer, at).await.unwrap();
            let states = catalog.account_states("default", "ghe", &logins).await.unwrap();
            assert_eq!(states[0].1, expected, "second {second}");
        }
    }
}

#[tokio::test]
async fn states_of_accounts_are_kept_by_tenant_and_server_until_they_are_old() {
    let databases = Databases::new().await;
    let now = OffsetDateTime::now_utc();
    let logins: Vec<String> = people(0..1_500).into_keys().collect();
    for catalog in databases.open().await {
        for (tenant, server, login, days) in [
            ("default", "ghe", "p0", 8),
            ("default", "ghe", "p999", 0),
            ("default", "other", "p1", 0),
            ("other", "ghe", "p2", 0),
        ] {
            let at = now - Duration::days(days);
            catalog.store_account_state(tenant, server, login, Some(true), at).await.unwrap();
        }
        let counts = catalog.count_account_states("default", "ghe", now - Duration::HOUR).await;
        assert_eq!(counts.unwrap(), (2, 1));
        catalog.expire_account_states().await.unwrap();
        let states = catalog.account_states("default", "ghe", &logins).await.unwrap();
        assert!(states.iter().map(|state| state.0.as_str()).eq(["p999"]));
    }
}

#[tokio::test]
async fn neither_an_older_reading_nor_one_under_way_brings_a_person_back() {
    let databases = Databases::new().await;
    for catalog in databases.open().await {
        let mut node = Node::new(catalog.clone()).await;
        let linked = Actor::new("default", "linked", SignInMethod::OpenId);
        let link = AccountLink::new(&linked, "git.example", "p0", LinkSource::Person);
        catalog.link_account(&linked, &link.with_account_id(0)).await.unwrap();
        // The longer list is stored apart from the repository.
        for count in [2, 50] {
            assert!(node.store(reading(node.time().await, people(0..count))).await);
            assert!(node.finds("p0").await && node.finds("linked").await);
            let under_way = reading(node.time().await, people(0..count));
            let at = catalog.add_doubt(node.connection, &loss_of_p0()).await.unwrap();
            assert!(!node.finds("p0").await && !node.finds("linked").await);
            assert!(node.store(under_way.clone()).await);
            assert!(!node.finds("p0").await && node.finds("p1").await);
            let stored = catalog.stored_readings(node.connection).await.unwrap();
            assert_eq!(stored.repositories["7"].doubted_at, Some(at));

            // The forge still lists the person, and later no longer does.
            for first in [0, 1] {
                let newer = reading(node.time().await, people(first..count));
                assert!(catalog.repeat_reading(node.connection, "7", &newer).await.unwrap());
                assert_eq!(node.finds("p0").await, first == 0);
            }
            catalog.forget_readings(node.connection, &[], &[at]).await.unwrap();
            assert!(!node.observe(under_way.at, public(), None).await);
            assert!(node.observe(under_way.at, private(r#"["p0"]"#), None).await);
            assert!(!node.store(under_way).await);
            assert!(!node.finds("p0").await && node.finds("p1").await);
        }
    }
}

#[tokio::test]
async fn a_team_reads_its_repositories_and_earlier_releases_see_no_more() {
    let databases = Databases::new().await;
    for (url, catalog) in databases.urls.iter().zip(databases.open().await) {
        let mut node = Node::new(catalog.clone()).await;
        let id = node.connection;
        let team = async |at: i64, repository: &str| {
            let repositories = Some(BTreeSet::from([repository.to_owned()]));
            let members = people(0..2);
            let set = SetReading { at, requests: 2, members, is_unconfirmed: false, repositories };
            catalog.record_set(id, "team/web/", &set).await.unwrap();
        };
        let first = node.time().await;
        team(first, "7").await;
        node.store(Reading { sets: Some(Vec::new()), ..reading(first, Members::new()) }).await;
        assert!(node.finds("p0").await && !node.finds("p2").await);
        assert_eq!(catalog.connected_statuses(id).await.unwrap()[0].readers, Some(Vec::new()));
        assert!(!catalog.reading_times(id).await.unwrap().is_by_repository);
        assert_eq!(catalog.stored_set(id, "team/web/").await.unwrap().unwrap().members.len(), 2);

        let at = catalog.add_doubt(id, &loss_of_p0()).await.unwrap();
        assert!(!node.finds("p0").await && node.finds("p1").await);
        let elsewhere = Doubt { repositories: Some(BTreeSet::new()), ..loss_of_p0() };
        catalog.replace_doubt(id, at, &elsewhere).await.unwrap();
        assert!(node.finds("p0").await);
        team(node.time().await, "8").await;
        team(first, "7").await;
        assert!(!node.finds("p1").await);

        // A list without a time, as from an earlier release, replaces the teams and is older than every doubt.
        team(node.time().await, "7").await;
        catalog.add_doubt(id, &loss_of_p0()).await.unwrap();
        run(url, "DELETE FROM codesearch_issue_readers RETURNING CAST(1 AS BIGINT)").await;
        run(url, r#"UPDATE codesearch_connected SET readers = '["p0","p2"]' RETURNING CAST(1 AS BIGINT)"#).await;
        assert!(!node.finds("p0").await && !node.finds("p1").await && node.finds("p2").await);
    }
}
