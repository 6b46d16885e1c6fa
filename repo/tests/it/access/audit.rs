use aeterna_access::audit::{AuditEvent, AuditRecord, BrokenChain, Chain, Link, verify};
use aeterna_access::{Action, Actor};
use aeterna_repo::catalog::{Catalog, CatalogError};
use time::{Duration, OffsetDateTime};
use tokio::task::JoinSet;

use super::{change, pairs};
use crate::catalog::Databases;

fn event(tenant: &str, detail: &str) -> AuditEvent {
    let caller = Actor::local().with_tenant(tenant);
    AuditEvent::new(&caller, Action::RemoveRepository, "a/b", false).with_detail(detail)
}

fn events(tenant: &str, number: usize) -> Vec<AuditEvent> {
    (0..number).map(|number| event(tenant, &number.to_string())).collect()
}

async fn audit_records(
    catalog: &Catalog,
    tenant: &str,
    after: u64,
    limit: u32,
) -> Vec<AuditRecord> {
    let page = catalog.audit_page(tenant, after, limit).await.unwrap();
    page.into_iter().map(Result::unwrap).collect()
}

async fn broken(catalog: &Catalog, tenant: &str) -> BrokenChain {
    match catalog.verify_audit(tenant).await.unwrap_err() {
        CatalogError::BrokenAudit(broken) => broken,
        other => panic!("{other}"),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_that_append_at_the_same_time_make_one_chain() {
    let databases = Databases::new().await;
    for nodes in pairs(&databases).await {
        let mut appending = JoinSet::new();
        for number in 0..8 {
            let node = nodes[number % 2].clone();
            appending.spawn(async move {
                // Different orders would cause deadlocks if chains were locked in the order of the
                // events.
                let mut events = [event("a", "1"), event("b", "2"), event("a", "3")];
                events.rotate_left(number % 3);
                for _ in 0..10 {
                    assert_eq!(node.append_audit(&events).await.unwrap().len(), 3);
                }
            });
        }
        appending.join_all().await;
        for (tenant, number) in [("a", 160), ("b", 80)] {
            let chain = nodes[0].verify_audit(tenant).await.unwrap();
            assert_eq!((chain.start, chain.end.sequence), (Link::START, number));
            let records = audit_records(&nodes[1], tenant, 0, 1000).await;
            assert_eq!(records.len() as u64, number);
            assert_eq!(verify(Link::START, &records), Ok(chain.end));
        }
    }
}

#[tokio::test]
async fn records_are_read_in_pages_as_they_were_appended() {
    for catalog in Databases::new().await.open().await {
        let nul = event("a", "a\0b");
        let written = catalog.append_audit(&[events("a", 4), vec![nul]].concat()).await.unwrap();
        catalog.append_audit(&events("b", 1)).await.unwrap();
        let page = async |after| audit_records(&catalog, "a", after, 3).await;
        assert_eq!([page(0).await, page(3).await].concat(), written);
        assert!(page(5).await.is_empty());
        assert_eq!(written[4].event.detail, "a\u{fffd}b");
        let chains = catalog.audit_chains().await.unwrap();
        assert_eq!(chains.keys().collect::<Vec<_>>(), ["a", "b"]);
        assert_eq!(chains["a"], Chain { start: Link::START, end: written[4].link() });
        assert_eq!(catalog.verify_audit("nobody").await.unwrap(), Chain::EMPTY);
    }
}

#[tokio::test]
async fn changed_and_deleted_records_are_found() {
    let databases = Databases::new().await;
    for (catalog, url) in databases.open().await.into_iter().zip(&databases.urls) {
        for tenant in ["changed", "deleted", "cut", "emptied", "good"] {
            // More records than one verification batch holds.
            catalog.append_audit(&events(tenant, 600)).await.unwrap();
            assert_eq!(catalog.verify_audit(tenant).await.unwrap().end.sequence, 600);
        }
        let statement = "UPDATE codesearch_audit SET allowed = TRUE \
                         WHERE tenant = 'changed' AND sequence = 550";
        change(url, statement).await;
        assert_eq!(broken(&catalog, "changed").await, BrokenChain::Changed { sequence: 550 });
        let statement = "UPDATE codesearch_audit SET hash = '?' \
                         WHERE tenant = 'changed' AND sequence = 9";
        change(url, statement).await;
        assert_eq!(broken(&catalog, "changed").await, BrokenChain::Changed { sequence: 9 });
        change(url, "DELETE FROM codesearch_audit WHERE tenant = 'deleted' AND sequence = 1").await;
        let missing = BrokenChain::Missing { expected: 1, found: 2 };
        assert_eq!(broken(&catalog, "deleted").await, missing);
        change(url, "DELETE FROM codesearch_audit WHERE tenant = 'cut' AND sequence = 600").await;
        let cut = BrokenChain::End { written: 600, found: 599 };
        assert_eq!(broken(&catalog, "cut").await, cut);
        change(url, "DELETE FROM codesearch_audit_chains WHERE tenant = 'emptied'").await;
        let emptied = BrokenChain::End { written: 0, found: 600 };
        assert_eq!(broken(&catalog, "emptied").await, emptied);
        catalog.verify_audit("good").await.unwrap();
    }
}

/// Ways to tamper with a log of ten records, each with the expected error.
const CHANGES: [(&str, &[&str], &str); 12] = [
    (
        "a",
        &["UPDATE codesearch_audit SET detail = 'x' WHERE tenant = 'a' AND sequence = 5"],
        "record 5 was changed",
    ),
    (
        "b",
        &["DELETE FROM codesearch_audit WHERE tenant = 'b' AND sequence IN (4, 5, 6)"],
        "records 4 to 6 are missing before record 7",
    ),
    (
        "c",
        &["DELETE FROM codesearch_audit WHERE tenant = 'c' AND sequence < 3"],
        "records 1 to 2 are missing before record 3",
    ),
    (
        "d",
        &["DELETE FROM codesearch_audit WHERE tenant = 'd' AND sequence > 8"],
        "records 9 to 10 are missing at the end",
    ),
    (
        "e",
        &[
            "UPDATE codesearch_audit SET sequence = -3 WHERE tenant = 'e' AND sequence = 3",
            "UPDATE codesearch_audit SET sequence = 3 WHERE tenant = 'e' AND sequence = 4",
            "UPDATE codesearch_audit SET sequence = 4 WHERE tenant = 'e' AND sequence = -3",
        ],
        "record 3 was changed",
    ),
    (
        "f",
        &["UPDATE codesearch_audit_chains SET last_sequence = 7 WHERE tenant = 'f'"],
        "the log ends with record 7, but has records up to 10",
    ),
    (
        "g",
        &["UPDATE codesearch_audit_chains SET last_hash = '?' WHERE tenant = 'g'"],
        "the stored ends of the log were changed",
    ),
    (
        "h",
        &["UPDATE codesearch_audit_chains SET last_hash = expired_hash WHERE tenant = 'h'"],
        "record 10, the last one, was replaced",
    ),
    (
        "i",
        &["UPDATE codesearch_audit_chains SET expired_sequence = 3 WHERE tenant = 'i'"],
        "record 3 or 4 was replaced",
    ),
    (
        "j",
        &["UPDATE codesearch_audit_chains SET expired_sequence = 99 WHERE tenant = 'j'"],
        "the stored ends of the log were changed",
    ),
    (
        "k",
        &[
            "UPDATE codesearch_audit SET at = 9223372036854775807 WHERE tenant = 'k' AND sequence = 10",
        ],
        "record 10 was changed",
    ),
    (
        "l",
        &["DELETE FROM codesearch_audit_chains WHERE tenant = 'l'"],
        "the log ends with record 0, but has records up to 10",
    ),
];

/// Changes that only SQLite allows, as its columns accept values of any type.
const OTHER_TYPES: [(&str, &[&str], &str); 7] = [
    (
        "m",
        &["UPDATE codesearch_audit SET at = 'yesterday' WHERE tenant = 'm' AND sequence = 5"],
        "record 5 was changed: its value `at` cannot be read",
    ),
    (
        "n",
        &[
            "UPDATE codesearch_audit SET resource = CAST(x'ff' AS TEXT) WHERE tenant = 'n' AND sequence = 5",
        ],
        "record 5 was changed: its value `resource` cannot be read",
    ),
    (
        "o",
        &["UPDATE codesearch_audit SET detail = x'00' WHERE tenant = 'o' AND sequence = 5"],
        "record 5 was changed",
    ),
    (
        "p",
        &["UPDATE codesearch_audit SET allowed = 'maybe' WHERE tenant = 'p' AND sequence = 5"],
        "record 5 was changed: its value `allowed` cannot be read",
    ),
    (
        "q",
        &["UPDATE codesearch_audit SET sequence = 'five' WHERE tenant = 'q' AND sequence = 5"],
        "record 5 is missing before record 6",
    ),
    (
        "r",
        &["UPDATE codesearch_audit SET sequence = 'ten' WHERE tenant = 'r' AND sequence = 10"],
        "record 10 was changed: its value `sequence` cannot be read",
    ),
    (
        "s",
        &["UPDATE codesearch_audit_chains SET last_sequence = 'ten' WHERE tenant = 's'"],
        "the stored ends of the log were changed",
    ),
];

#[tokio::test]
async fn each_change_is_reported_with_its_record() {
    let databases = Databases::new().await;
    for (catalog, url) in databases.open().await.into_iter().zip(&databases.urls) {
        let of_sqlite = url.expose().starts_with("sqlite:");
        let others: &[_] = if of_sqlite { &OTHER_TYPES } else { &[] };
        for (tenant, statements, expected) in CHANGES.iter().chain(others) {
            let written = catalog.append_audit(&events(tenant, 10)).await.unwrap();
            for statement in *statements {
                change(url, statement).await;
            }
            let broken = catalog.check_audit(tenant).await.unwrap().unwrap_err();
            let text = broken.to_string();
            assert!(text.contains(&format!("`{tenant}`")) && text.contains(expected), "{text}");
            // The error has the number and time of the last intact record.
            let first = broken.reason.sequence().unwrap_or(1);
            let intact = broken.intact.map_or(0, |(sequence, _)| sequence);
            assert!(intact == 0 || intact + 1 >= first, "{text}");
            if let Some((sequence, at)) = broken.intact {
                assert_eq!(written[sequence as usize - 1].event.at, at, "{text}");
            }
        }
        // A page has the sequence number of the unreadable record.
        if of_sqlite {
            assert_eq!(audit_records(&catalog, "n", 5, 100).await.len(), 5);
            for (tenant, number) in [("m", 5), ("n", 5), ("p", 5), ("q", 11), ("r", 10)] {
                let page = catalog.audit_page(tenant, 0, 100).await.unwrap();
                let unreadable: Vec<_> = page.iter().filter_map(|one| one.as_ref().err()).collect();
                assert_eq!((page.len(), unreadable.len()), (10, 1), "{tenant}");
                assert_eq!(unreadable[0].sequence, number, "{tenant}: {unreadable:?}");
            }
        }
    }
}

#[tokio::test]
async fn a_failed_append_is_an_error_and_leaves_nothing() {
    let databases = Databases::new().await;
    for (catalog, url) in databases.open().await.into_iter().zip(&databases.urls) {
        let written = catalog.append_audit(&events("a", 3)).await.unwrap();
        // Causes a conflict with the second record that is appended.
        change(url, "UPDATE codesearch_audit SET sequence = 5 WHERE sequence = 3").await;
        let error = catalog.append_audit(&events("a", 2)).await.unwrap_err();
        assert_eq!(error.code(), "catalog-failed", "{error}");
        assert_eq!(catalog.audit_chain("a").await.unwrap().end, written[2].link());
        change(url, "UPDATE codesearch_audit SET sequence = 3 WHERE sequence = 5").await;
        assert_eq!(audit_records(&catalog, "a", 0, 9).await, written);
        let next = catalog.append_audit(&events("a", 1)).await.unwrap();
        assert_eq!(next[0].sequence, 4);
        catalog.verify_audit("a").await.unwrap();
    }
}

/// Returns two nodes on SQLite. PostgreSQL drops whole months, which `partitions.rs` tests.
async fn sqlite(databases: &Databases) -> [Catalog; 2] {
    pairs(databases).await.swap_remove(0)
}

#[tokio::test]
async fn expired_records_are_deleted_and_the_rest_still_verifies() {
    let databases = Databases::new().await;
    let [catalog, _] = sqlite(&databases).await;
    let now = OffsetDateTime::now_utc();
    let aged = |tenant, days, number| {
        let event = AuditEvent { at: now - Duration::days(days), ..event(tenant, "") };
        vec![event; number]
    };
    // More records than one batch deletes.
    let events = [aged("a", 30, 2_100), aged("a", 5, 2), aged("b", 30, 1)].concat();
    let written = catalog.append_audit(&events).await.unwrap();
    let limit = now - Duration::days(10);
    assert_eq!(catalog.expire_audit(limit).await.unwrap(), 2_101);
    assert_eq!(catalog.expire_audit(limit).await.unwrap(), 0);
    let rest = audit_records(&catalog, "a", 0, 10).await;
    assert_eq!(rest, written[2_100..2_102]);
    let chain = Chain { start: written[2_099].link(), end: written[2_101].link() };
    assert_eq!(catalog.verify_audit("a").await.unwrap(), chain);
    assert!(audit_records(&catalog, "b", 0, 10).await.is_empty());

    // New records continue the chain even after all earlier records have expired.
    assert_eq!(catalog.expire_audit(now).await.unwrap(), 2);
    catalog.verify_audit("a").await.unwrap();
    let next = catalog.append_audit(&aged("a", 0, 1)).await.unwrap();
    assert_eq!((next[0].sequence, next[0].previous), (2_103, chain.end.hash));
    assert_eq!(catalog.verify_audit("a").await.unwrap().start, chain.end);
}

#[tokio::test(flavor = "multi_thread")]
async fn records_that_expire_while_they_are_verified_are_not_missing() {
    let databases = Databases::new().await;
    let [one, other] = sqlite(&databases).await;
    let start = OffsetDateTime::now_utc() - Duration::DAY;
    let at = move |number| start + Duration::seconds(number);
    let event = |number| AuditEvent { at: at(number), ..event("a", "") };
    let events: Vec<_> = (0..2_000).map(event).collect();
    one.append_audit(&events).await.unwrap();
    let expiring = tokio::spawn(async move {
        for number in (0..=2_000).step_by(50) {
            other.expire_audit(at(number)).await.unwrap();
        }
    });
    while !expiring.is_finished() {
        assert_eq!(one.verify_audit("a").await.unwrap().end.sequence, 2_000);
    }
    expiring.await.unwrap();
    let chain = one.verify_audit("a").await.unwrap();
    assert_eq!(chain.start, chain.end);
}
