//! Keeps [`super::memory`] current: this node's changes are read again at once, and those of other nodes are found by
//! the shards' change counters.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_index::RepositoryId;
use tokio::time::timeout;

use crate::database::postgres::Connections;
use crate::{Catalog, CatalogError, Changes, PageFilter, Record};

/// A node may miss what other nodes change this long before an outage.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Finds the changes that no counter shows, such as those of pins.
const RELOAD_INTERVAL: Duration = Duration::from_secs(3600);

type ShardOf<'a> = &'a (dyn Fn(RepositoryId) -> u32 + Send + Sync);

/// The state of the last refresh that succeeded.
struct Refreshed {
    loaded_at: Instant,
    polled_at: Instant,
    rewinds: u64,
    counters: Arc<BTreeMap<u32, Changes>>,
}

impl Catalog {
    pub(crate) async fn refresh_memory(&self, connections: &Connections, shard_of: ShardOf<'_>) {
        self.memory.turn_on();
        let mut last = None;
        let mut is_logged = false;
        while !connections.pool.is_closed() {
            let refreshed = self.refresh_once(&mut last, shard_of).await;
            // The probe logs an outage.
            let error = refreshed.err().filter(|error| !error.is_unavailable());
            if let (Some(error), false) = (&error, is_logged) {
                tracing::warn!(%error, "cannot keep the repositories in memory for an outage of the database");
            }
            is_logged = error.is_some();
            // A timeout only means that this node has changed nothing.
            let _ = timeout(POLL_INTERVAL, self.memory.has_changes.notified()).await;
        }
    }

    async fn refresh_once(
        &self,
        last: &mut Option<Refreshed>,
        shard_of: ShardOf<'_>,
    ) -> Result<(), CatalogError> {
        let changed = self.memory.take_changed();
        self.read_again(&changed).await.inspect_err(|_| self.memory.add_changed(&changed))?;
        if last.as_ref().is_some_and(|last| last.polled_at.elapsed() < POLL_INTERVAL) {
            return Ok(());
        }
        let polled_at = Instant::now();
        let rewinds = self.rewinds();
        let counters = Arc::clone(&self.read_shards().await?.counters);
        let loaded_at = match last.as_ref() {
            // An emptied database says nothing about the repositories that this node still serves.
            Some(last) if counters.is_empty() && !last.counters.is_empty() => return Ok(()),
            Some(last) if last.rewinds == rewinds && last.loaded_at.elapsed() < RELOAD_INTERVAL => {
                if !Arc::ptr_eq(&counters, &last.counters) {
                    for (shard, now) in counters.iter() {
                        let before = last.counters.get(shard).copied().unwrap_or_default();
                        self.follow_shard(*shard, before, *now, shard_of).await?;
                    }
                }
                last.loaded_at
            }
            _ => {
                self.load_all().await?;
                polled_at
            }
        };
        *last = Some(Refreshed { loaded_at, polled_at, rewinds, counters });
        Ok(())
    }

    async fn read_again(&self, ids: &[RepositoryId]) -> Result<(), CatalogError> {
        let began = Instant::now();
        let mut records = Vec::new();
        for id in ids {
            records.extend(self.read_record(*id).await?);
        }
        self.keep_with_details(began, records).await
    }

    async fn load_all(&self) -> Result<(), CatalogError> {
        let began = Instant::now();
        let mut pages = self.pages(None, PageFilter::All);
        while let Some(records) = pages.next().await? {
            self.keep_with_details(began, self.with_parts(records).await?).await?;
        }
        self.memory.sweep(began, |_| true);
        self.memory.set_loaded();
        Ok(())
    }

    async fn follow_shard(
        &self,
        shard: u32,
        before: Changes,
        now: Changes,
        shard_of: ShardOf<'_>,
    ) -> Result<(), CatalogError> {
        if before == now {
            return Ok(());
        }
        let began = Instant::now();
        // A deleted row leaves no changed entry.
        let is_scan = before.deletions != now.deletions;
        let records = if is_scan {
            self.of_shard(shard).await?
        } else {
            self.changed_since(shard, before.changes).await?
        };
        self.keep_with_details(began, self.with_parts(records).await?).await?;
        if is_scan {
            self.memory.sweep(began, |id| shard_of(id) == shard);
        }
        Ok(())
    }

    async fn keep_with_details(
        &self,
        read_at: Instant,
        records: Vec<Record>,
    ) -> Result<(), CatalogError> {
        // The records decide permissions, so they must not wait for another query.
        records.iter().for_each(|record| self.memory.keep(read_at, record));
        let ids: Vec<RepositoryId> = records.iter().map(|record| record.repository.id).collect();
        for (id, details) in self.read_details(&ids).await? {
            self.memory.set_details(id, details);
        }
        // The record of a split repository includes its other parts.
        let parts = records.iter().filter(|record| record.repository.is_further_part());
        let wholes: Vec<_> = parts.filter_map(|one| Some(one.repository.part?.whole)).collect();
        self.memory.add_changed(&wholes);
        Ok(())
    }
}
