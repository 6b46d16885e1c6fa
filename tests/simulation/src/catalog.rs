//! Simulates the shared database, reduced to documents and the epochs of shards. Each change checks the epoch in its
//! transaction, as `repo/catalog/src` does in SQL.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use aeterna_repo::catalog::Fence;
use parking_lot::Mutex;
use tokio::time::timeout;

use crate::checker::Checker;
use crate::mistakes::{Mistake, is_made};
use crate::remote::Remote;

const DEADLINE: Duration = Duration::from_secs(2);

pub(crate) type Document = u64;

#[derive(Clone, Debug, Default)]
pub(crate) struct Rows {
    pub added: BTreeSet<Document>,
    pub indexed: BTreeSet<Document>,
    /// Documents that are waiting to be indexed or reindexed.
    pub planned: BTreeSet<Document>,
}

#[derive(Debug, Default)]
struct Tables {
    epochs: BTreeMap<u32, u64>,
    shards: BTreeMap<u32, Rows>,
}

#[derive(Default)]
pub(crate) struct Database(Mutex<Tables>);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CatalogError {
    Fenced,
    /// There was no answer in time, so the change may have been made.
    Unavailable,
}

#[derive(Clone)]
pub(crate) struct Catalog {
    node: usize,
    database: Arc<Database>,
    remote: Arc<Remote>,
    checker: Arc<Checker>,
}

impl Database {
    pub(crate) fn epochs(&self) -> BTreeMap<u32, u64> {
        self.0.lock().epochs.clone()
    }

    /// Returns the rows of a shard, for checks from outside the nodes.
    pub(crate) fn rows(&self, shard: u32) -> Rows {
        self.0.lock().shards.get(&shard).cloned().unwrap_or_default()
    }
}

impl Tables {
    /// Corresponds to `UPDATE codesearch_shard_epochs SET epoch = epoch WHERE shard = $1 AND epoch = $2` in the
    /// transaction of the change.
    fn check(&self, fence: Fence) -> Result<(), CatalogError> {
        let is_owned = self.epochs.get(&fence.shard) == Some(&fence.epoch);
        if is_owned || is_made(Mistake::NoEpochCheck) { Ok(()) } else { Err(CatalogError::Fenced) }
    }
}

impl Catalog {
    pub(crate) fn new(
        node: usize,
        database: Arc<Database>,
        remote: Arc<Remote>,
        checker: Arc<Checker>,
    ) -> Self {
        Self { node, database, remote, checker }
    }

    async fn call<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut Tables) -> Result<T, CatalogError> + Send + 'static,
    ) -> Result<T, CatalogError> {
        let database = Arc::clone(&self.database);
        let answer = self.remote.call(self.node, move || work(&mut database.0.lock()));
        match timeout(DEADLINE, answer).await {
            Ok(Ok(answer)) => answer,
            Ok(Err(_)) | Err(_) => Err(CatalogError::Unavailable),
        }
    }

    async fn change(
        &self,
        fence: Fence,
        work: impl FnOnce(&mut Tables) -> Result<(), CatalogError> + Send + 'static,
    ) -> Result<(), CatalogError> {
        self.checker.check_write(self.node, fence.shard, "the catalog");
        self.call(work).await
    }

    /// Raises the epoch under which a shard can be changed.
    ///
    /// # Errors
    /// [`CatalogError::Fenced`] if the shard already has a later epoch.
    pub(crate) async fn raise_epoch(&self, fence: Fence) -> Result<(), CatalogError> {
        self.change(fence, move |tables| {
            let known = tables.epochs.entry(fence.shard).or_default();
            if *known > fence.epoch {
                return Err(CatalogError::Fenced);
            }
            *known = fence.epoch;
            Ok(())
        })
        .await
    }

    pub(crate) async fn answers(&self) -> bool {
        self.call(|_| Ok(())).await.is_ok()
    }

    pub(crate) async fn epochs(&self) -> Result<BTreeMap<u32, u64>, CatalogError> {
        self.call(|tables| Ok(tables.epochs.clone())).await
    }

    /// Returns the queued documents of a shard at once, for checks.
    pub(crate) fn planned(&self, shard: u32) -> BTreeSet<Document> {
        self.database.rows(shard).planned
    }

    pub(crate) async fn rows_of(&self, shard: u32) -> Result<Rows, CatalogError> {
        self.call(move |tables| Ok(tables.shards.get(&shard).cloned().unwrap_or_default())).await
    }

    /// Adds a document and queues it for indexing. Has no effect if the document already exists.
    pub(crate) async fn add(&self, fence: Fence, document: Document) -> Result<(), CatalogError> {
        self.change(fence, move |tables| {
            tables.check(fence)?;
            let rows = tables.shards.entry(fence.shard).or_default();
            if rows.added.insert(document) {
                rows.planned.insert(document);
            }
            Ok(())
        })
        .await
    }

    pub(crate) async fn plan(&self, fence: Fence, document: Document) -> Result<(), CatalogError> {
        self.change(fence, move |tables| {
            tables.check(fence)?;
            tables.shards.entry(fence.shard).or_default().planned.insert(document);
            Ok(())
        })
        .await
    }

    pub(crate) async fn indexed(
        &self,
        fence: Fence,
        document: Document,
    ) -> Result<(), CatalogError> {
        let checker = Arc::clone(&self.checker);
        self.change(fence, move |tables| {
            tables.check(fence)?;
            let rows = tables.shards.entry(fence.shard).or_default();
            rows.planned.remove(&document);
            rows.indexed.insert(document);
            checker.indexed(fence, document);
            Ok(())
        })
        .await
    }
}
