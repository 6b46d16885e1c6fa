//! Counts and reports the use of repositories.

use std::collections::HashSet;

use aeterna_index::RepositoryId;
use aeterna_macros::boxed;
use aeterna_query::NameMatch;
use time::OffsetDateTime;

use super::operations::Operations;
use crate::ManagerError;
use crate::catalog::{ListFilter, RepositoryUsage, UsageCounts};
use crate::manager::state::handle::RepoManager;
use crate::repository::Repository;

const PAGE_SIZE: u32 = 500;
/// Maximum number of repositories in usage statistics. The most searched repositories are kept.
const MAX_USAGE_ROWS: u32 = 100_000;
impl RepoManager {
    /// Counts the value of a search's `repo:` as use of the repositories that it names.
    pub fn count_named(&self, tenant: &str, name: &NameMatch) {
        if self.inner.remotes.access.idle.of(tenant) > 0 {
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
        days: u32,
        listed: u32,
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
        let mut filter = ListFilter {
            tenant,
            name: None,
            state: None,
            stage: None,
            after: None,
            limit: PAGE_SIZE,
        };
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
