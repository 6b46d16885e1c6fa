//! The state of a split repository, which is derived from the states of its parts.

use std::collections::{BTreeMap, HashSet};

use aeterna_index::RepositoryId;
use aeterna_repo::catalog::{IndexedFacts, JobKind, PartLayout};
use aeterna_repo::{DEFAULT_TENANT, State};
use uuid::Uuid;

use crate::support::{Node, Origin, add};

#[tokio::test(flavor = "multi_thread")]
async fn a_split_repository_is_ready_only_when_each_part_is() {
    let node = Node::new();
    let manager = node.open().await;
    let origin = Origin::with_file("a.txt", "text");
    let whole = add(&manager, &origin.url(), &[]).await.id;
    let catalog = manager.catalog();
    let revisions = BTreeMap::from([("main".to_owned(), origin.head())]);
    let facts = |document_count| IndexedFacts { revisions: revisions.clone(), document_count };

    // A part in `done` gets no job, so only this test changes its state.
    let part = RepositoryId(Uuid::now_v7());
    let done = HashSet::from([part]);
    let layout = PartLayout { of: 2, new: vec![(1, part, 1)], done, kind: JobKind::Sync };
    catalog.set_indexed(whole, &facts(1), &Default::default(), Some(&layout), 0).await.unwrap();

    // In this state, `set_indexed` writes the revisions but not the row. A reader sees the same if the part finishes
    // between the query for its row and the query for its revisions.
    catalog.set_state(part, State::Cloning).await.unwrap();
    catalog.set_indexed(part, &facts(7), &Default::default(), None, 0).await.unwrap();
    let record = catalog.record(whole).await.unwrap().unwrap();
    assert_eq!(record.others[0].revisions, record.repository.revisions);
    let repository = manager.for_tenant(DEFAULT_TENANT).get(whole).await.unwrap();
    assert_eq!((repository.state, repository.document_count), (State::Indexing, 1));

    catalog.set_state(part, State::Indexing).await.unwrap();
    catalog.set_indexed(part, &facts(7), &Default::default(), None, 0).await.unwrap();
    let repository = manager.for_tenant(DEFAULT_TENANT).get(whole).await.unwrap();
    assert_eq!((repository.state, repository.document_count), (State::Ready, 8));
    manager.shutdown().await;
}
