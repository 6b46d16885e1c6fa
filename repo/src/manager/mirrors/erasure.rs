//! Drops all unreachable objects of a mirror, however few. The mirror itself shows them, so that no kill or move hides a
//! forced push.

use gix::hash::ObjectId;
use xxhash_rust::xxh3::Xxh3;

use super::pass::Pass;
use super::queue::Outcome;
use super::{Role, compaction, marks};
use crate::catalog::host_in;
use crate::git::{Git, GitError, Mirror};
use crate::repository::Repository;
use crate::{ManagerError, StoredUrl};

/// A larger mirror of a local repository is not repacked, because its next sync would copy all packs again.
const MAX_LOCAL_BYTES: u64 = 64 << 20;

pub(super) fn run(pass: &Pass<'_>, repository: &Repository) -> Result<Outcome, ManagerError> {
    let (inner, id) = (pass.inner, repository.id);
    // Documents are never overwritten, and each snapshot of a folder prunes its mirror.
    let StoredUrl::Git(url) = StoredUrl::read(&repository.url) else { return Ok(Outcome::Done) };
    let Some(mirror) = Mirror::open(&inner.mirror_path(id))? else { return Ok(Outcome::Done) };
    let Some(lock) = inner.mirrors.try_lock(id) else { return Ok(Outcome::Deferred) };
    let tips = compaction::tips(inner, &mirror, repository)?;
    let mut bytes = mirror.object_bytes();
    if marks::erased(mirror.path()) == Some(fingerprint(&tips, bytes)) {
        return Ok(Outcome::Done);
    }
    let is_local = host_in(url).is_none() && pass.role == Role::Owner;
    if is_local && inner.cluster.is_some() {
        // `git gc` in the source may have taken objects from the mirror that its bundles still have.
        marks::set_needs_full_bundle(mirror.path())?;
    }
    if !is_local || bytes <= MAX_LOCAL_BYTES {
        let objects = mirror.count_objects()?;
        drop(lock);
        let (config, stop) = (&inner.config.git, || pass.is_interrupted());
        let git = Git { program: &config.git_program, timeout: config.bundle_timeout, stop: &stop };
        match git.count_reachable(&mirror, &tips) {
            Ok(reachable) if reachable >= objects => {}
            Ok(_) => match compaction::force(pass, repository)? {
                Outcome::Done => bytes = mirror.object_bytes(),
                unfinished => return Ok(unfinished),
            },
            Err(error @ GitError::Bundle { .. }) if is_local => {
                tracing::warn!(repository = %id, %error, "cannot repack the mirror of an incomplete clone");
            }
            Err(error) => {
                inner.mirrors.suspect(id);
                return Err(error.into());
            }
        }
    }
    marks::set_erased(mirror.path(), fingerprint(&tips, bytes))?;
    Ok(Outcome::Done)
}

/// The size reveals a push that a later one has undone.
fn fingerprint(tips: &[ObjectId], bytes: u64) -> u64 {
    let mut hasher = Xxh3::with_seed(bytes);
    tips.iter().for_each(|tip| hasher.update(tip.as_bytes()));
    hasher.digest()
}
