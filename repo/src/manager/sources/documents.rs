//! Repositories of documents that do not come from git, such as the issues of a forge. The application supplies the
//! source.

use std::fs;
use std::sync::atomic::{AtomicBool, Ordering};

use aeterna_index::RepositoryId;
use gix::hash::Kind as HashKind;

use super::importer::Importer;
use super::wiki::WikiMirror;
use crate::ManagerError;
use crate::catalog::Record;
use crate::git::{self, Fetched, Mirror};
use crate::manager::mirrors::cursor_path;
use crate::manager::model::document_source::Documents;
use crate::manager::state::inner::Inner;

fn open(inner: &Inner, address: &str) -> Result<Box<dyn Documents>, ManagerError> {
    let source = inner.remotes.access.documents.as_deref();
    let none = || ManagerError::Internal("no source of documents".to_owned());
    source.ok_or_else(none)?.open(address)
}

/// Updates the mirror from the source of its documents. Returns whether everything was read. Blocks.
pub(crate) fn fetch(
    inner: &Inner,
    record: &Record,
    address: &str,
    cancel: &AtomicBool,
) -> Result<(Fetched, bool), ManagerError> {
    let repository = &record.repository;
    let home = inner.config.mirror_path(repository.id);
    let mirror = match Mirror::open(&home)? {
        Some(mirror) => mirror,
        None => {
            let temporary = inner.config.base_path.join(format!("tmp-{}", repository.id));
            git::remove_folder(&temporary)?;
            Mirror::create(&temporary, HashKind::Sha1)?;
            let failed =
                |source| ManagerError::Io { action: "cannot make", path: home.clone(), source };
            fs::rename(&temporary, &home).map_err(failed)?;
            Mirror::open(&home)?.ok_or_else(|| ManagerError::Internal("a new mirror".to_owned()))?
        }
    };
    mirror.replace_joined_packs()?;
    mirror.remove_leftovers()?;
    let stop = || cancel.load(Ordering::Acquire);
    let cursor = fs::read_to_string(cursor_path(&mirror)).ok();
    let documents = open(inner, address)?;
    let mut importing = Importer::new(inner.git(&stop), &mirror, documents.branches());
    let is_all = documents.read(cursor.as_deref(), &mut importing)?;
    let at = WikiMirror { inner, tenant: &repository.tenant, mirror: &mirror };
    let read =
        if is_all { at.read(documents.wiki().as_ref(), &mut importing, &stop) } else { Ok(()) };
    importing.commit()?;
    let mut fetched = Fetched::of_mirror(mirror.clone())?;
    match read {
        // Index the issues without the wiki, which the next sync tries again.
        Err(error) if !stop() && error.retry_after().is_none() => {
            tracing::warn!(repository = repository.name, %error, "cannot read a wiki");
            fetched.notices.push(format!("its wiki cannot be read: {error}"));
        }
        read => read?,
    }
    Ok((fetched, is_all))
}

/// Joins the small packs that changes leave in a mirror of documents. Runs concurrently with changes. Blocks.
pub(crate) fn join_packs(
    inner: &Inner,
    id: RepositoryId,
    stop: &(dyn Fn() -> bool + Sync),
) -> Result<(), ManagerError> {
    let mirror = Mirror::open(&inner.config.mirror_path(id))?;
    // Only mirrors of documents have a cursor.
    let mirror =
        mirror.filter(|mirror| cursor_path(mirror).exists() && inner.pauses.current().is_none());
    let Some(mirror) = mirror else { return Ok(()) };
    Ok(inner.git(stop).join_packs(&mirror)?)
}

/// Whether the source of the documents or their wiki has changes. Blocks.
pub(crate) fn has_changed(
    inner: &Inner,
    mirror: Option<&Mirror>,
    tenant: &str,
    address: &str,
) -> Result<bool, ManagerError> {
    // A missing mirror is still being restored from cold storage.
    let Some(mirror) = mirror else { return Ok(false) };
    let cursor = fs::read_to_string(cursor_path(mirror)).ok();
    let documents = open(inner, address)?;
    let at = WikiMirror { inner, tenant, mirror };
    Ok(documents.has_changed(cursor.as_deref())? || at.has_changed(documents.wiki().as_ref())?)
}
