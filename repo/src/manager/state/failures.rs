//! This node's copy of the catalog's list of failing repositories, from which searches learn which ones are stale.

use std::collections::{BTreeMap, HashSet};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use aeterna_index::RepositoryId;
use parking_lot::Mutex;

use crate::catalog::{Catalog, CatalogError, now};
use crate::manager::model::types::duration_millis;

#[derive(Default)]
pub(crate) struct Failures {
    /// No repository is stale until this is set.
    pub(crate) stale_after: OnceLock<Duration>,
    /// Keeps an older reading from replacing a newer one.
    reading: tokio::sync::Mutex<()>,
    known: Mutex<Known>,
}

#[derive(Default)]
struct Known {
    failing: HashSet<RepositoryId>,
    unfollowed: HashSet<RepositoryId>,
    /// Those that have failed for too long, each with a remark for people.
    stale: Arc<BTreeMap<RepositoryId, String>>,
    /// The stale ones whose own success ends that, as git has failed for them.
    of_git: HashSet<RepositoryId>,
}

impl Failures {
    pub(crate) fn stale(&self) -> Arc<BTreeMap<RepositoryId, String>> {
        Arc::clone(&self.known.lock().stale)
    }

    pub(crate) fn is_unfollowed(&self, id: RepositoryId) -> bool {
        self.known.lock().unfollowed.contains(&id)
    }

    pub(crate) async fn read(&self, catalog: &Catalog) -> Result<(), CatalogError> {
        let Some(after) = self.stale_after.get() else { return Ok(()) };
        let _reading = self.reading.lock().await;
        let (time, mut known, mut stale) = (now(), Known::default(), BTreeMap::new());
        let until = time.saturating_sub(duration_millis(*after));
        for one in catalog.update_failures(until).await? {
            known.failing.insert(one.id);
            if one.since > until {
                continue;
            }
            if !stale.contains_key(&one.id) && !one.is_of_connection {
                known.of_git.insert(one.id);
            } else {
                known.of_git.remove(&one.id);
            }
            let subject = if one.is_of_connection { "its connection has" } else { "updates have" };
            stale.entry(one.id).or_insert_with(|| {
                format!("{subject} failed for {}", age(time.saturating_sub(one.since)))
            });
        }
        known.unfollowed = catalog.unfollowed().await?;
        *self.known.lock() = Known { stale: Arc::new(stale), ..known };
        Ok(())
    }

    /// Records the outcome of a job or a poll. The catalog is written only if that differs from the last one.
    pub(crate) async fn note(
        &self,
        catalog: &Catalog,
        id: RepositoryId,
        has_failed: bool,
    ) -> Result<(), CatalogError> {
        if self.known.lock().failing.contains(&id) == has_failed {
            return Ok(());
        }
        let _reading = self.reading.lock().await;
        if has_failed {
            catalog.begin_failure(id).await?;
            self.known.lock().failing.insert(id);
        } else {
            catalog.end_failure(id).await?;
            let mut known = self.known.lock();
            known.failing.remove(&id);
            if known.of_git.remove(&id) {
                Arc::make_mut(&mut known.stale).remove(&id);
            }
        }
        Ok(())
    }
}

/// The units are coarse, because cached answers are valid only while the text is the same.
fn age(millis: i64) -> String {
    match millis / 60_000 {
        ..2 => "less than 2 minutes".to_owned(),
        minutes @ 2..120 => format!("{minutes} minutes"),
        minutes @ 120..2880 => format!("{} hours", minutes / 60),
        minutes => format!("{} days", minutes / 1440),
    }
}
