//! Tests that a repository's parts, issues and pull requests change with it, in each kind of database.

use std::collections::{BTreeMap, HashSet};

use aeterna_index::RepositoryId;
use aeterna_repo::State;
use aeterna_repo::catalog::naming::RepositoryChanges;
use aeterna_repo::catalog::{
    Catalog, CatalogError, Fence, ForgeDescription, ForgeRepository, IndexedFacts, JobKind,
    NewConnection, NewRepository, PartLayout,
};
use aeterna_repo::collection::{ISSUES, PULL_REQUESTS, collection, pull_requests_url};
use uuid::Uuid;

use crate::catalog::{Databases, inserted, new};
use crate::descriptions::{connected, described, forge};
use crate::restrictions::observe;

fn owner(catalog: &Catalog, shard: u32) -> Catalog {
    catalog.under(Fence { shard, epoch: 1 })
}

/// Returns the code and its pull requests in shard 2, a part in shard 0, and the issues in shard 1. Only the first and
/// the part have the forge's attributes.
async fn family(catalog: &Catalog) -> [RepositoryId; 4] {
    for shard in 0..3 {
        catalog.raise_epoch(Fence { shard, epoch: 1 }).await.unwrap();
    }
    let connection = catalog.connect(&forge(false), None).await.unwrap().0.id;
    let listed = connected(&["web"]);
    observe(catalog, connection, std::slice::from_ref(&listed), true).await;
    let (request, pending) = catalog.pending_changes(None, 1).await.unwrap().remove(0);
    let code = new(&listed.name, &listed.url);
    let dependent = |name, url: &str| NewRepository {
        tenant: collection("default", name),
        ..new(&code.name, url)
    };
    let pulls = dependent(PULL_REQUESTS, &pull_requests_url(code.id));
    let issues = dependent(ISSUES, "documents://7");
    catalog.reserve(&pending, code.id).await.unwrap();
    for (shard, row) in [(2, &code), (2, &pulls), (1, &issues)] {
        inserted(&owner(catalog, shard), row).await;
    }
    catalog.set_issues(&pending, Some(issues.id)).await.unwrap();
    catalog.finish_change(&pending, request, Some((code.id, true)), None).await.unwrap();
    let part = RepositoryId(Uuid::now_v7());
    let layout =
        PartLayout { of: 2, new: vec![(1, part, 0)], done: HashSet::new(), kind: JobKind::Sync };
    catalog.set_state(code.id, State::Cloning).await.unwrap();
    catalog.set_state(code.id, State::Indexing).await.unwrap();
    let facts = IndexedFacts { revisions: BTreeMap::new(), document_count: 0 };
    catalog.set_indexed(code.id, &facts, &Default::default(), Some(&layout), 1).await.unwrap();
    [code.id, pulls.id, part, issues.id]
}

async fn removed(catalog: &Catalog, ids: [RepositoryId; 4]) -> Vec<bool> {
    let mut all = Vec::new();
    for id in ids {
        let is_removed = catalog.record(id).await.unwrap().map(|record| record.removed);
        let job = catalog.job(id).await.unwrap().map(|job| job.kind);
        assert_eq!(is_removed == Some(true), job == Some(JobKind::Remove));
        all.push(is_removed != Some(false));
    }
    all
}

#[tokio::test]
async fn one_transaction_changes_all_rows_and_tells_their_shards() {
    let databases = Databases::new().await;
    for catalog in databases.open().await {
        let ids @ [code, ..] = family(&catalog).await;
        let before = catalog.changes().await.unwrap();
        let owner = owner(&catalog, 2);
        let to = ForgeDescription { public: false, ..described(&connected(&["secret"])) };
        owner.describe(code, &to).await.unwrap();
        let to = RepositoryChanges { name: Some("acme/shop".to_owned()), branches: None };
        owner.update_repository(code, &to).await.unwrap();
        let mut changed = HashSet::new();
        for (shard, counters) in before {
            for record in catalog.changed_since(shard, counters.changes).await.unwrap() {
                let one = record.repository;
                assert_eq!(
                    (&*one.name, one.public, &*one.topics[0]),
                    ("acme/shop", false, "secret")
                );
                changed.insert(one.id);
            }
        }
        assert_eq!(changed, HashSet::from(ids));

        let refused = catalog.under(Fence { shard: 2, epoch: 0 }).remove_family(code).await;
        assert!(matches!(refused, Err(CatalogError::Fenced { .. })));
        assert_eq!(removed(&catalog, ids).await, [false; 4]);
        owner.request_archive(code, None, "").await.unwrap();
        assert!(owner.set_archived(code, "bundle", 1).await.unwrap());
        assert_eq!(removed(&catalog, ids).await, [false, true, true, false]);
        owner.remove_family(code).await.unwrap();
        assert_eq!(removed(&catalog, ids).await, [true; 4]);
    }
}

async fn former_names(catalog: &Catalog, id: RepositoryId) -> Vec<String> {
    catalog.record(id).await.unwrap().unwrap().repository.former_names
}

#[tokio::test]
async fn all_rows_keep_their_former_names_until_a_release() {
    let databases = Databases::new().await;
    for catalog in databases.open().await {
        let ids @ [code, ..] = family(&catalog).await;
        for name in ["acme/shop", "acme/app", "other/store"] {
            let to = RepositoryChanges { name: Some(name.to_owned()), branches: None };
            owner(&catalog, 2).update_repository(code, &to).await.unwrap();
        }
        for id in ids {
            assert_eq!(former_names(&catalog, id).await, ["acme/shop", "acme/app"]);
        }
        assert_eq!(catalog.repair_families(None).await.unwrap(), []);

        let before = catalog.changes().await.unwrap();
        catalog.release_former_names(code, &["acme/app".to_owned()]).await.unwrap();
        let mut changed = HashSet::new();
        for (shard, counters) in before {
            for record in catalog.changed_since(shard, counters.changes).await.unwrap() {
                assert_eq!(record.repository.former_names, ["acme/shop"]);
                changed.insert(record.repository.id);
            }
        }
        assert_eq!(changed, HashSet::from(ids));
    }
}

#[tokio::test]
async fn a_transferred_repository_gets_the_names_that_another_connection_has_seen() {
    let databases = Databases::new().await;
    for catalog in databases.open().await {
        for (url, name) in [
            ("https://git.example/acme", "acme/first"),
            ("https://git.example/acme", "acme/second"),
            ("https://elsewhere.example/acme", "acme/unrelated"),
            ("https://git.example/other", "other/app"),
        ] {
            let connection = NewConnection { url: url.to_owned(), ..forge(false) };
            let connection = catalog.connect(&connection, None).await.unwrap().0.id;
            let listed = ForgeRepository { name: name.to_owned(), ..connected(&[]) };
            observe(&catalog, connection, &[listed], name == "other/app").await;
        }
        let (_, pending) = catalog.pending_changes(None, 1).await.unwrap().remove(0);
        let code = new("other/app", "https://git.example/other/app");
        catalog.reserve(&pending, code.id).await.unwrap();
        inserted(&catalog, &code).await;
        assert_eq!(former_names(&catalog, code.id).await, ["acme/first", "acme/second"]);
    }
}

#[tokio::test]
async fn rows_that_were_left_behind_are_repaired() {
    let databases = Databases::new().await;
    for catalog in databases.open().await {
        let ids @ [code, pulls, part, _] = family(&catalog).await;
        assert_eq!(catalog.repair_families(Some(part)).await.unwrap(), []);
        assert!(catalog.repair_families(Some(pulls)).await.unwrap().contains(&pulls));
        for id in ids {
            assert_eq!(catalog.record(id).await.unwrap().unwrap().repository.topics, ["web"]);
        }
        assert_eq!(catalog.repair_families(None).await.unwrap(), []);

        // A refused removal has taken a part, and no job is due.
        catalog.remove_family(part).await.unwrap();
        catalog.archive_cleared(&catalog.job(code).await.unwrap().unwrap()).await.unwrap();
        assert_eq!(catalog.repair_families(None).await.unwrap(), [code]);
        assert_eq!(removed(&catalog, ids).await, [false, false, true, false]);

        catalog.delete(code).await.unwrap();
        catalog.repair_families(None).await.unwrap();
        assert_eq!(removed(&catalog, ids).await, [true; 4]);
    }
}
