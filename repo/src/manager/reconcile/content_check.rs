//! Repairs indexes of earlier versions, which could attribute a content to a repository that never had it.
//!
//! When those versions merged segments, a repository with a missing object could get that object's text from another
//! repository. Each repository is compared with its mirror once. Contents that the mirror lacks are hidden from
//! searches, and the repository is indexed again.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use aeterna_index::{ContentId, IndexError, RepositoryId, Shard};

use crate::catalog::JobKind;
use crate::git::{Mirror, MirrorSource};
use crate::manager::state::inner::Inner;
use crate::repository::EventKind;
use crate::{ManagerConfig, ManagerError, blocking};

/// A concurrent fetch may move an object to another file, so a missing one is looked up again.
const LOOKUP_ATTEMPTS: usize = 2;

/// Checks the repositories of shards before the shards are searched. Failed checks, and repositories without a mirror,
/// are left to [`complete`].
pub(crate) async fn check_before_serving(
    config: &ManagerConfig,
    shards: Vec<Arc<Shard>>,
) -> Result<(), ManagerError> {
    if shards.iter().all(|shard| shard.unchecked().is_empty()) {
        return Ok(());
    }
    let mirrors = config.base_path.clone();
    blocking::run("check-contents", move || {
        check_shards(&shards, &mirrors);
        Ok(())
    })
    .await
}

fn check_shards(shards: &[Arc<Shard>], mirrors: &Path) {
    let next = AtomicUsize::new(0);
    let work = || {
        while let Some(shard) = shards.get(next.fetch_add(1, Ordering::Relaxed)) {
            if let Err(error) = check(shard, mirrors, &|| false) {
                tracing::warn!(shard = shard.number(), %error, "cannot check contents against mirrors; will retry");
            }
        }
    };
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    std::thread::scope(|scope| {
        for _ in 0..threads.min(shards.len()) {
            scope.spawn(work);
        }
    });
}

/// Checks the repositories that were not checked before serving, and requests a reindex of those whose mirror lacks
/// indexed contents.
pub(crate) fn complete(inner: &Inner, shard: &Shard) -> Result<(), ManagerError> {
    let lacking = match check(shard, &inner.config.base_path, &|| inner.stopping()) {
        // The shard was released meanwhile.
        Err(ManagerError::Index(IndexError::Closed { .. })) => return Ok(()),
        lacking => lacking?,
    };
    for id in lacking {
        let message = "the index had contents that the mirror lacks; reindexing";
        inner.block_on(async {
            inner.ownership.event(id, EventKind::Recovered, message).await;
            inner.request(id, JobKind::Reindex).await
        })?;
    }
    Ok(())
}

/// Checks the remaining repositories of a shard that have a mirror. Returns those that lack contents.
fn check(
    shard: &Shard,
    mirrors: &Path,
    stop: &dyn Fn() -> bool,
) -> Result<Vec<RepositoryId>, ManagerError> {
    let mut compared = BTreeMap::new();
    for id in shard.unchecked() {
        if stop() {
            return Ok(Vec::new());
        }
        let contents = shard.contents_to_check(id)?;
        if let Some(lacking) = lacking(contents, &mirrors.join(id.to_string()))? {
            compared.insert(id, lacking);
        }
    }
    if compared.is_empty() {
        return Ok(Vec::new());
    }
    Ok(shard.set_checked(&compared)?)
}

fn lacking(
    mut contents: BTreeSet<ContentId>,
    mirror: &Path,
) -> Result<Option<BTreeSet<ContentId>>, ManagerError> {
    if contents.is_empty() {
        return Ok(Some(contents));
    }
    let Some(mirror) = Mirror::open(mirror)? else { return Ok(None) };
    for _ in 0..LOOKUP_ATTEMPTS {
        let objects = mirror.objects(1)?;
        if !objects.damaged().is_empty() {
            return Ok(None);
        }
        let source = MirrorSource::new(&objects);
        contents.retain(|content| !source.has(content));
        if contents.is_empty() {
            break;
        }
    }
    Ok(Some(contents))
}
