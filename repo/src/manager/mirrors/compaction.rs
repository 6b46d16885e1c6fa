//! Drops the objects that forced pushes and deleted branches leave in a mirror.
//!
//! After each sync, the objects that only the former tips reach are measured. When their sum is a large share of the
//! mirror, the reachable objects are packed anew.

use std::path::Path;

use gix::hash::ObjectId;

use super::marks::{self, Unreachable};
use super::pass::Pass;
use super::refs_with_objects;
use crate::ManagerError;
use crate::git::{Git, Mirror, remove_folder};
use crate::manager::model::types::object_ids;
use crate::manager::state::inner::Inner;
use crate::manager::state::mirror_queue::{Needs, Outcome};
use crate::repository::Repository;

const MIN_UNREACHABLE_BYTES: u64 = 1 << 20;
/// A mirror is compacted when one of this many bytes is unreachable.
const UNREACHABLE_SHARE: u64 = 4;

/// Returns the objects from which everything that the mirror must keep is reachable, sorted.
pub(super) fn tips(
    inner: &Inner,
    mirror: &Mirror,
    repository: &Repository,
) -> Result<Vec<ObjectId>, ManagerError> {
    let mut tips = inner.indexed_commits(repository);
    let objects = mirror.objects(1)?;
    tips.retain(|commit| objects.has(commit));
    tips.extend(refs_with_objects(mirror)?.into_iter().map(|(_, id)| id));
    tips.sort_unstable();
    tips.dedup();
    Ok(tips)
}

/// With `is_forced`, the mirror is packed anew however few objects are unreachable.
pub(super) fn compact(
    pass: &Pass<'_>,
    repository: &Repository,
    is_forced: bool,
) -> Result<Outcome, ManagerError> {
    let inner = pass.inner;
    let id = repository.id;
    let Some(mirror) = Mirror::open(&inner.config.mirror_path(id))? else {
        return Ok(Outcome::Done);
    };
    let stop = || pass.is_interrupted();
    let git = inner.git(&stop);
    let folder = inner.config.base_path.join(format!("tmp-{id}.compacted"));
    let compaction = Compaction { pass, repository, mirror: &mirror, git, folder: &folder };
    let outcome = compaction.run(is_forced);
    remove_folder(&folder)?;
    outcome
}

struct Compaction<'a> {
    pass: &'a Pass<'a>,
    repository: &'a Repository,
    mirror: &'a Mirror,
    git: Git<'a>,
    folder: &'a Path,
}

impl Compaction<'_> {
    fn run(&self, is_forced: bool) -> Result<Outcome, ManagerError> {
        let inner = self.pass.inner;
        let id = self.repository.id;
        let tips = tips(inner, self.mirror, self.repository)?;
        let bytes = self.unreachable_bytes(&tips)?;
        self.record(&tips, bytes)?;
        if !is_forced && bytes < MIN_UNREACHABLE_BYTES.max(self.mirror.size() / UNREACHABLE_SHARE) {
            return Ok(Outcome::Done);
        }
        if self.has_queued_push()? {
            return Ok(Outcome::Deferred);
        }
        let compacted = self.copy(&tips, &[])?;
        let Some(_lock) = inner.mirrors.try_lock(id) else { return Ok(Outcome::Deferred) };
        let record = inner.block_on(inner.catalog.record(id))?;
        let Some(record) = record else { return Ok(Outcome::Done) };
        // Jobs may have run meanwhile. Their pushes need the commits that they overwrote.
        let now = self::tips(inner, self.mirror, &record.repository)?;
        if now != tips {
            if self.has_queued_push()? {
                return Ok(Outcome::Deferred);
            }
            self.git.copy_reachable(self.mirror, &now, &tips, &compacted)?;
        }
        if inner.cluster.is_some() {
            marks::set_needs_full_bundle(self.mirror.path())?;
        }
        self.mirror.replace_objects(&compacted, || Ok(()))?;
        self.record(&now, 0)?;
        let left = self.mirror.size();
        inner.mirrors.note(id, |notes| notes.bytes = left);
        tracing::info!(repository = %id, bytes, "dropped unreachable objects of a mirror");
        if inner.cluster.is_some() {
            inner.mirrors.request(id, Needs::EXCHANGE);
        }
        Ok(Outcome::Done)
    }

    /// Alerts compare a push with the commit that it replaced.
    fn has_queued_push(&self) -> Result<bool, ManagerError> {
        let oldest = self.pass.inner.catalog.oldest_push(self.repository.id);
        Ok(self.pass.inner.block_on(oldest)?.is_some())
    }

    fn unreachable_bytes(&self, tips: &[ObjectId]) -> Result<u64, ManagerError> {
        let Some(before) = marks::UNREACHABLE.read(self.mirror.path()) else { return Ok(0) };
        let objects = self.mirror.objects(1)?;
        let mut former = object_ids(&before.tips);
        let new: Vec<_> =
            tips.iter().copied().filter(|id| former.binary_search(id).is_err()).collect();
        former.retain(|id| tips.binary_search(id).is_err() && objects.has(id));
        let reaches_more = |tips: &[ObjectId]| self.git.reaches_more(self.mirror, &former, tips);
        // After a fast-forward the new tips settle it, and `git` need not read all others.
        if former.is_empty() || !reaches_more(&new)? || !reaches_more(tips)? {
            return Ok(before.bytes);
        }
        Ok(before.bytes.saturating_add(self.copy(&former, tips)?.size()))
    }

    fn copy(&self, tips: &[ObjectId], without: &[ObjectId]) -> Result<Mirror, ManagerError> {
        remove_folder(self.folder)?;
        let copy = Mirror::create(self.folder, self.mirror.hash())?;
        self.git.copy_reachable(self.mirror, tips, without, &copy)?;
        Ok(copy)
    }

    fn record(&self, tips: &[ObjectId], bytes: u64) -> Result<(), ManagerError> {
        let tips = tips.iter().map(ObjectId::to_string).collect();
        Ok(marks::UNREACHABLE.write(self.mirror.path(), &Unreachable { tips, bytes })?)
    }
}
