//! Runs openraft's test suite on the store.

use openraft::testing::{StoreBuilder, Suite};
use tempfile::TempDir;
use uuid::Uuid;

use super::super::{StateMachine, Store};
use crate::consensus::types::{StorageError, Types};

struct Stores;

impl StoreBuilder<Types, Store, StateMachine, TempDir> for Stores {
    async fn build(&self) -> Result<(TempDir, Store, StateMachine), StorageError> {
        let folder = tempfile::tempdir().unwrap();
        let store = Store::open(folder.path()).unwrap();
        let machine = StateMachine::open(store.clone(), Uuid::nil(), 8).await.unwrap();
        Ok((folder, store, machine))
    }
}

#[test]
fn the_store_passes_the_openraft_suite() {
    Suite::test_all(Stores).unwrap();
}
