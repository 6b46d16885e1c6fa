//! Counts searches and reads of repositories, and archives idle repositories.
//!
//! Counts are collected in memory and regularly added to the catalog.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_index::RepositoryId;
use aeterna_repo_boxed::boxed;
use time::OffsetDateTime;
use uuid::Uuid;

use super::inner::Inner;
use super::{ListFilter, Operations, RepoManager};
use crate::ManagerError;
use crate::catalog::{RepositoryUsage, UsageCounts, today};
use crate::repository::{EventKind, Repository};

const FLUSH_INTERVAL: Duration = Duration::from_secs(10);
const ARCHIVE_INTERVAL: Duration = Duration::from_secs(3600);
/// Days for which usage counts are kept. In PostgreSQL, this also applies to events.
const RETENTION_DAYS: i64 = 400;
const PAGE_SIZE: u32 = 500;
/// Maximum number of repositories in usage statistics. The most searched repositories are kept.
const MAX_USAGE_ROWS: u32 = 100_000;

pub(crate) async fn run(inner: Arc<Inner>) {
    let mut looked = None::<Instant>;
    while !inner.stopping() {
        if looked.is_none_or(|looked| looked.elapsed() >= ARCHIVE_INTERVAL) {
            if let Err(error) = inner.catalog.maintain_partitions(today() - RETENTION_DAYS).await {
                tracing::warn!(%error, "cannot create or drop partitions");
            }
            match archive_idle(&inner).await {
                Ok(()) => looked = Some(Instant::now()),
                Err(error) => tracing::warn!(%error, "cannot look for unused repositories"),
            }
        }
        inner.shutdown.sleep(FLUSH_INTERVAL).await;
        flush(&inner).await;
    }
    flush(&inner).await;
}

async fn flush(inner: &Inner) {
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

/// Archives repositories that have been unused for as many days as their tenant allows. Days on which no node ran do
/// not count.
async fn archive_idle(inner: &Inner) -> Result<(), ManagerError> {
    inner.catalog.expire_usage(today() - RETENTION_DAYS).await?;
    let rule = &inner.remotes.idle;
    let Some(fewest) = rule.fewest() else { return Ok(()) };
    let days = inner.catalog.days_with_running_nodes().await?;
    // Counts back `idle` days on which a node ran, not including today. Repositories last used on or before the
    // resulting day are idle.
    let since = |idle: u32| days.get(idle as usize).copied().filter(|_| idle > 0);
    let Some(latest) = since(fewest) else { return Ok(()) };
    for catalog in inner.catalogs() {
        let mut after = RepositoryId(Uuid::nil());
        loop {
            let page = catalog.idle(latest + 1, (after, PAGE_SIZE)).await?;
            for one in &page {
                let idle = rule.of(&one.tenant);
                if since(idle).is_some_and(|since| one.last <= since) {
                    let why = format!("nobody has used it for {idle} days");
                    inner.archive(one.id, None, &why).await?;
                    let message = format!("archiving started: {why}");
                    inner.event(one.id, EventKind::Queued, &message).await;
                }
            }
            match page.last() {
                Some(last) if page.len() == PAGE_SIZE as usize && !inner.stopping() => {
                    after = last.id
                }
                _ => break,
            }
        }
    }
    Ok(())
}

impl RepoManager {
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
