//! Counts searches and reads of repositories, and archives idle repositories.
//!
//! Counts are collected in memory and regularly added to the catalog.

use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_query::NameMatch;
use aeterna_query::tree::{Filter, Node};

use super::idle::archive_idle;
use crate::ManagerError;
use crate::catalog::{ListFilter, today};
use crate::manager::state::inner::Inner;

const FLUSH_INTERVAL: Duration = Duration::from_secs(10);
const ARCHIVE_INTERVAL: Duration = Duration::from_secs(3600);
/// Days for which usage counts are kept. In PostgreSQL, this also applies to events.
const RETENTION_DAYS: i64 = 400;
const NAMES_PER_FLUSH: usize = 100;
/// A text that is in the names of more repositories names none of them.
const MAX_NAMESAKES: u32 = 20;

pub(crate) async fn run(inner: Arc<Inner>) {
    let mut looked = None::<Instant>;
    let mut lacked_shards = false;
    while !inner.stopping() {
        if lacked_shards
            && inner.remotes.access.idle.fewest().is_some()
            && !inner.ownership.catalogs().is_empty()
            || looked.is_none_or(|looked| looked.elapsed() >= ARCHIVE_INTERVAL)
        {
            inner.usage.expire_names();
            // A node of a cluster gets its shards after the start.
            let has_shards = !inner.ownership.catalogs().is_empty();
            let archived = async {
                let first = inner.catalog.clock().await?.trusted_day() - RETENTION_DAYS;
                if let Err(error) = inner.catalog.maintain_partitions(first).await {
                    tracing::warn!(%error, "cannot create or drop partitions");
                }
                if let Err(error) = inner.catalog.expire_account_states().await {
                    tracing::warn!(%error, "cannot delete old states of forges' accounts");
                }
                inner.catalog.expire_usage(first).await?;
                archive_idle(&inner).await
            };
            match archived.await {
                Ok(()) => (looked, lacked_shards) = (Some(Instant::now()), !has_shards),
                Err(error) => tracing::warn!(%error, "cannot look for unused repositories"),
            }
        }
        inner.shutdown.sleep(FLUSH_INTERVAL).await;
        flush(&inner).await;
    }
    flush(&inner).await;
}

async fn flush(inner: &Inner) {
    let Inner { catalog, usage, .. } = inner;
    for key in usage.due_names(NAMES_PER_FLUSH) {
        if let Err(error) = touch_named(inner, &key.0, &key.1).await {
            tracing::debug!(%error, "searches by name cannot be recorded yet");
            break;
        }
        usage.looked_up(key);
    }
    let mut counts = usage.take();
    if counts.is_empty() {
        return;
    }
    // Several nodes flush their counts concurrently. Updating rows in the same order prevents deadlocks.
    counts.sort_by(|(a, _), (b, _)| a.cmp(b));
    if let Err(error) = catalog.add_usage(today(), &counts).await {
        tracing::debug!(%error, "usage cannot be recorded yet");
        for ((tenant, repository), used) in counts {
            usage.add(&tenant, repository, used);
        }
    }
}

async fn touch_named(inner: &Inner, tenant: &str, name: &NameMatch) -> Result<(), ManagerError> {
    let records = match name {
        // PostgreSQL rejects texts with a NUL.
        NameMatch::Substring(part) if !part.contains('\0') => {
            let tenant = tenant.to_owned();
            let name = Some(part.clone());
            let limit = MAX_NAMESAKES + 1;
            let filter = ListFilter { tenant, name, state: None, stage: None, after: None, limit };
            let found = inner.catalog.list(&filter).await?;
            if found.len() < limit as usize { found } else { Vec::new() }
        }
        _ => {
            let names = Node::Filter(Filter::Repository(name.clone())).repository_names();
            let names = Vec::from_iter(names.unwrap_or_default());
            inner.catalog.find_names(tenant, &names).await?
        }
    };
    records.iter().for_each(|record| inner.usage.touch(tenant, record.repository.id));
    Ok(())
}
