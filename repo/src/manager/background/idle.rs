//! Finds the repositories that nobody uses, and requests their archiving.

use std::collections::HashMap;
use std::sync::Arc;

use aeterna_index::search::{PreparedQuery, new_query};
use aeterna_index::{RepositoryId, ShardSet};
use aeterna_repo_model::kind::Kind;
use uuid::Uuid;

use crate::catalog::{Record, today};
use crate::manager::state::inner::Inner;
use crate::repository::EventKind;
use crate::stage::Stage;
use crate::{ManagerError, blocking};

const PAGE_SIZE: u32 = 500;

/// Archives repositories that have been unused for as many days as their tenant allows. Days on which no node ran do
/// not count.
pub(super) async fn archive_idle(inner: &Inner) -> Result<(), ManagerError> {
    let rule = &inner.remotes.access.idle;
    let Some(fewest) = rule.fewest() else { return Ok(()) };
    let days = inner.catalog.days_with_running_nodes().await?;
    // Repositories that were last used on or before the resulting day are idle. That use may have been late in the day.
    let since = |idle: u32| {
        if idle == 0 {
            return None;
        }
        let day = days.get(idle as usize).copied()?;
        Some(day.min(today() - i64::from(idle) - 1))
    };
    let Some(latest) = since(fewest) else { return Ok(()) };
    let mut watches = HashMap::new();
    for catalog in inner.ownership.catalogs() {
        let mut after = RepositoryId(Uuid::nil());
        loop {
            let page = catalog.idle(latest + 1, after, PAGE_SIZE).await?;
            for one in &page {
                let idle = rule.of(&one.tenant);
                if since(idle).is_some_and(|since| one.last <= since) {
                    archive(inner, one.id, idle, &mut watches).await?;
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

async fn archive(
    inner: &Inner,
    id: RepositoryId,
    days: u32,
    watches: &mut HashMap<String, Arc<Watches>>,
) -> Result<(), ManagerError> {
    let keeps_text = inner.remotes.access.keep_searchable;
    if keeps_text && inner.history_archive(id).is_some() {
        return Ok(());
    }
    let Some(record) = inner.catalog.record(id).await? else { return Ok(()) };
    let tenant = &record.repository.tenant;
    let of_tenant = match watches.get(tenant) {
        Some(known) => Arc::clone(known),
        None => {
            let queries = inner.catalog.active_alert_queries(tenant).await?;
            let compile = move || Ok(Arc::new(Watches::new(&queries, keeps_text)));
            blocking::run("compile-alerts", compile).await?
        }
    };
    let is_watched = of_tenant.cover(&record);
    watches.insert(tenant.clone(), of_tenant);
    if is_watched {
        inner.usage.touch(tenant, id);
        return Ok(());
    }
    let why = format!("nobody has used it for {days} day{}", if days == 1 { "" } else { "s" });
    if !keeps_text {
        inner.archive(id, None, &why).await?;
    } else if needs_mirror(&inner.index, &record)?
        || !inner.ownership.catalog_of(id)?.request_history_archive(id).await?
    {
        return Ok(());
    }
    inner.ownership.event(id, EventKind::Queued, &format!("archiving started: {why}")).await;
    inner.scheduler.notify_one();
    Ok(())
}

/// The parts of a split repository share one mirror in cold storage, and changes of a folder are found through its mirror.
fn needs_mirror(
    index: &ShardSet,
    Record { repository, others, .. }: &Record,
) -> Result<bool, ManagerError> {
    Ok(!others.is_empty()
        || repository.revisions.is_empty()
        || Kind::of(repository).is_read_from_disk()
        || index.shard_of(repository.id)?.history_pending(repository.id))
}

/// The alerts of a tenant that count as use.
#[derive(Default)]
struct Watches {
    queries: Vec<PreparedQuery>,
    cover_all: bool,
}

impl Watches {
    /// If the text is kept, pushes reach every alert, so only those that name repositories count.
    fn new(texts: &[String], keeps_text: bool) -> Self {
        let mut watches = Self::default();
        for text in texts {
            let query = new_query(text.as_str());
            if keeps_text && !query.names_repositories() {
                continue;
            }
            // The members of a set depend on the alert's owner.
            let is_plain = query.named_sets().is_empty();
            match PreparedQuery::compile(&query) {
                Ok(prepared) if is_plain => watches.queries.push(prepared),
                _ => watches.cover_all |= !keeps_text,
            }
        }
        watches
    }

    fn cover(&self, record: &Record) -> bool {
        let info = record.info();
        let texts = record.texts();
        self.cover_all || self.queries.iter().any(|query| query.covers(&info, &texts))
    }
}

impl Inner {
    pub(crate) async fn archive(
        &self,
        id: RepositoryId,
        by: Option<&str>,
        why: &str,
    ) -> Result<Option<Stage>, ManagerError> {
        self.archives()?;
        let family = self.catalog.family(id).await?;
        let stage = self.ownership.catalog_of(id)?.request_archive(id, by, why).await?;
        self.changed(&family).await?;
        Ok(stage)
    }
}
