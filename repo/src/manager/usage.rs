//! Counts searches and reads of repositories, and archives idle repositories.
//!
//! Counts are collected in memory and regularly added to the catalog.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_index::RepositoryId;
use aeterna_query::NameMatch;
use aeterna_query::tree::{Filter, Node};
use aeterna_repo_boxed::boxed;
use time::OffsetDateTime;

use super::idle::archive_idle;
use super::inner::Inner;
use super::{ListFilter, Operations, RepoManager};
use crate::ManagerError;
use crate::catalog::{RepositoryUsage, UsageCounts, today};
use crate::repository::Repository;

const FLUSH_INTERVAL: Duration = Duration::from_secs(10);
const ARCHIVE_INTERVAL: Duration = Duration::from_secs(3600);
/// Days for which usage counts are kept. In PostgreSQL, this also applies to events.
const RETENTION_DAYS: i64 = 400;
const PAGE_SIZE: u32 = 500;
const NAMES_PER_FLUSH: usize = 100;
/// A text that is in the names of more repositories names none of them.
const MAX_NAMESAKES: u32 = 20;
/// Maximum number of repositories in usage statistics. The most searched repositories are kept.
const MAX_USAGE_ROWS: u32 = 100_000;

pub(crate) async fn run(inner: Arc<Inner>) {
    let mut looked = None::<Instant>;
    let mut lacked_shards = false;
    while !inner.stopping() {
        if lacked_shards && inner.remotes.idle.fewest().is_some() && !inner.catalogs().is_empty()
            || looked.is_none_or(|looked| looked.elapsed() >= ARCHIVE_INTERVAL)
        {
            if let Err(error) = inner.catalog.maintain_partitions(today() - RETENTION_DAYS).await {
                tracing::warn!(%error, "cannot create or drop partitions");
            }
            inner.usage.expire_names();
            // A node of a cluster gets its shards after the start.
            let has_shards = !inner.catalogs().is_empty();
            let archived = async {
                inner.catalog.expire_usage(today() - RETENTION_DAYS).await?;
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
    for key in inner.usage.due_names(NAMES_PER_FLUSH) {
        if let Err(error) = touch_named(inner, &key.0, &key.1).await {
            tracing::debug!(%error, "searches by name cannot be recorded yet");
            break;
        }
        inner.usage.looked_up(key);
    }
    let mut counts = inner.usage.take();
    if counts.is_empty() {
        return;
    }
    // Several nodes flush their counts concurrently. Updating rows in the same order prevents deadlocks.
    counts.sort_by(|(a, _), (b, _)| a.cmp(b));
    if let Err(error) = inner.catalog.add_usage(today(), &counts).await {
        tracing::debug!(%error, "usage cannot be recorded yet");
        for ((tenant, repository), used) in counts {
            inner.usage.add(&tenant, repository, used);
        }
    }
}

async fn touch_named(inner: &Inner, tenant: &str, name: &NameMatch) -> Result<(), ManagerError> {
    let records = match name {
        // PostgreSQL rejects texts with a NUL.
        NameMatch::Substring(part) if !part.contains('\0') => {
            let (tenant, name, limit) = (tenant.to_owned(), Some(part.clone()), MAX_NAMESAKES + 1);
            let filter = ListFilter { tenant, name, state: None, after: None, limit };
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

impl RepoManager {
    /// Counts the value of a search's `repo:` as use of the repositories that it names.
    #[doc(hidden)]
    pub fn count_named(&self, tenant: &str, name: &NameMatch) {
        if self.inner.remotes.idle.of(tenant) > 0 {
            self.inner.usage.named(tenant, name);
        }
    }

    pub fn count_search(&self, tenant: &str) {
        self.inner.usage.add(tenant, None, UsageCounts { searches: 1, reads: 0 });
    }

    /// Counts a search with results in a repository.
    #[inline]
    pub fn count_found(&self, tenant: &str, repository: RepositoryId) {
        self.inner.usage.found(tenant, repository);
    }
}

type MayFind<'a> = &'a (dyn Fn(&Repository) -> bool + Sync);

/// Counts by day (newest first) and by repository (most searched first).
type Usage = (Vec<(OffsetDateTime, UsageCounts)>, Vec<RepositoryUsage>);

#[boxed]
impl Operations<'_> {
    /// Returns the usage of the last `days`, with the `listed` most searched repositories. `only` restricts the result
    /// to the repository with this id, name or URL. With `may_find`, reads count only for repositories that the caller
    /// may find; removed repositories are left out, as their permissions are unknown. `may_find` does not filter the
    /// daily search counts.
    pub async fn usage(
        &self,
        only: Option<&str>,
        (days, listed): (u32, u32),
        may_find: Option<MayFind<'_>>,
    ) -> Result<Usage, ManagerError> {
        let catalog = &self.manager.inner.catalog;
        if let Some(what) = only {
            let one = self.resolve(what).await?;
            if may_find.is_some_and(|may_find| !may_find(&one)) {
                return Err(ManagerError::NotFound { what: what.to_owned() });
            }
            let used = catalog.repository_usage(self.tenant, days, MAX_USAGE_ROWS).await?;
            let by_day = catalog.daily_usage(self.tenant, Some(one.id), days).await?;
            return Ok((by_day, used.into_iter().filter(|used| used.id == one.id).collect()));
        }
        let by_day = catalog.daily_usage(self.tenant, None, days).await?;
        let Some(may_find) = may_find else {
            let repositories = catalog.repository_usage(self.tenant, days, listed).await?;
            return Ok((by_day, repositories));
        };
        let found = self.found(may_find).await?;
        let mut repositories = catalog.repository_usage(self.tenant, days, MAX_USAGE_ROWS).await?;
        repositories.retain(|one| found.contains(&one.id));
        let read = repositories.iter().filter(|one| one.used.reads > 0).map(|one| one.id);
        let reads = catalog.daily_reads(self.tenant, &read.collect::<Vec<_>>(), days).await?;
        let reads_on = |day: OffsetDateTime| reads.get(&day).copied().unwrap_or(0);
        let known = by_day
            .into_iter()
            .map(|(day, used)| (day, UsageCounts { reads: reads_on(day), ..used }));
        let by_day = known.filter(|(_, used)| *used != UsageCounts::default()).collect();
        repositories.truncate(usize::try_from(listed).unwrap_or(usize::MAX));
        Ok((by_day, repositories))
    }

    async fn found(&self, may_find: MayFind<'_>) -> Result<HashSet<RepositoryId>, ManagerError> {
        let tenant = self.tenant.to_owned();
        let mut filter =
            ListFilter { tenant, name: None, state: None, after: None, limit: PAGE_SIZE };
        let mut found = HashSet::new();
        loop {
            let page = self.manager.inner.catalog.list(&filter).await?;
            let all = page.iter().map(|record| &record.repository);
            found.extend(all.filter(|one| may_find(one)).map(|one| one.id));
            if page.len() < PAGE_SIZE as usize {
                return Ok(found);
            }
            filter.after = page.last().map(|last| last.repository.name.clone());
        }
    }
}
