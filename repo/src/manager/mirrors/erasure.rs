//! Drops all unreachable objects of a mirror, however few. The mirror itself shows them, so that no kill or move hides a
//! forced push.
//!
//! A mark describes the last state without such objects. The whole history is read only if the commits since then do
//! not account for the mirror's objects.

use aeterna_repo_model::kind::Kind;
use gix::hash::ObjectId;

use super::marks::{self, Erased};
use super::pass::Pass;
use super::{Role, compaction};
use crate::catalog::host_in;
use crate::git::{Git, GitError, Mirror, remove_folder};
use crate::manager::model::types::object_ids;
use crate::manager::state::mirror_queue::Outcome;
use crate::repository::Repository;
use crate::{ManagerError, StoredUrl};

/// A larger mirror of a local repository is not repacked, because its next sync would copy all packs again.
const MAX_LOCAL_BYTES: u64 = 64 << 20;

pub(super) fn run(pass: &Pass<'_>, repository: &Repository) -> Result<Outcome, ManagerError> {
    let inner = pass.inner;
    let id = repository.id;
    let Some(mirror) = Mirror::open(&inner.config.mirror_path(id))? else {
        return Ok(Outcome::Done);
    };
    let before = marks::ERASED.read(mirror.path());
    let former = object_ids(before.iter().flat_map(|before| &before.tips));
    if inner.cluster.is_some() {
        check_bundles(&mirror, &former)?;
    }
    let is_local = match StoredUrl::read(&repository.url) {
        StoredUrl::Git(url) => host_in(url).is_none() && pass.role == Role::Owner,
        _ if Kind::of(repository).holds_pull_requests() => false,
        // Other documents are never overwritten, and each snapshot of a folder prunes its mirror.
        _ => return Ok(Outcome::Done),
    };
    let Some(lock) = inner.mirrors.try_lock(id) else { return Ok(Outcome::Deferred) };
    let tips = compaction::tips(inner, &mirror, repository)?;
    let bytes = mirror.object_bytes();
    // The size reveals a push that a later one has undone.
    if former == tips && before.as_ref().is_some_and(|before| before.bytes == bytes) {
        return Ok(Outcome::Done);
    }
    let mut now = Erased { tips: tips.iter().map(ObjectId::to_string).collect(), bytes, sum: None };
    if !is_local || bytes <= MAX_LOCAL_BYTES {
        let (count, sum) = mirror.count_objects()?;
        drop(lock);
        let stop = || pass.is_interrupted();
        let git = inner.git(&stop);
        let added = before.and_then(|before| before.sum).map(|before| sum.wrapping_sub(before));
        let is_clean = || -> Result<bool, GitError> {
            Ok(added.is_some() && added == sum_of_pushes(pass, &git, &mirror, &tips, &former)?
                || git.count_reachable(&mirror, &tips)? >= count)
        };
        match is_clean() {
            Ok(true) => now.sum = Some(sum),
            Ok(false) => match compaction::compact(pass, repository, true)? {
                Outcome::Done => now.bytes = mirror.object_bytes(),
                unfinished => return Ok(unfinished),
            },
            Err(error @ GitError::Bundle { .. }) if is_local => {
                tracing::warn!(repository = %id, %error, "cannot repack the mirror of an incomplete clone");
            }
            Err(error @ GitError::Bundle { .. }) => {
                inner.mirrors.suspect(id);
                return Err(error.into());
            }
            Err(error) => return Err(error.into()),
        }
    }
    marks::ERASED.write(mirror.path(), &now)?;
    Ok(Outcome::Done)
}

/// Requests a full bundle if the mirror has lost a commit that it uploaded, as after `git gc` in a local source.
fn check_bundles(mirror: &Mirror, former: &[ObjectId]) -> Result<(), GitError> {
    let home = mirror.path();
    let objects = mirror.objects(1)?;
    if !object_ids(&marks::bundled(home)).iter().chain(former).all(|id| objects.has(id)) {
        marks::set_needs_full_bundle(home)?;
    }
    marks::clear_bundled(home)
}

/// Returns the checksum of the objects that `tips` add to `former`, or `None` unless they build on all of these.
fn sum_of_pushes(
    pass: &Pass<'_>,
    git: &Git<'_>,
    mirror: &Mirror,
    tips: &[ObjectId],
    former: &[ObjectId],
) -> Result<Option<u64>, GitError> {
    let objects = mirror.objects(1)?;
    if !former.iter().all(|id| objects.has(id)) || git.reaches_more(mirror, former, tips)? {
        return Ok(None);
    }
    let folder = pass.inner.config.base_path.join(format!("tmp-{}.compacted", pass.turn.id));
    remove_folder(&folder)?;
    let counted = Mirror::create(&folder, mirror.hash()).and_then(|pushed| {
        git.copy_reachable(mirror, tips, former, &pushed)?;
        pushed.count_objects()
    });
    remove_folder(&folder)?;
    Ok(Some(counted?.1))
}
