//! Checks contents that earlier versions may have assigned to the wrong repositories.
//!
//! Their merges joined the documents of all repositories by content id, so a repository that lacked an object got the
//! text of another. A caller with access to the mirrors compares them with the contents listed here, once for each
//! repository.

use std::collections::{BTreeMap, BTreeSet};

use roaring::RoaringBitmap;

use super::Shard;
use super::live::Live;
use super::manifest::Manifest;
use super::snapshot::{Loaded, Snapshot};
use crate::IndexError;
use crate::bits::Bits;
use crate::document::{ContentId, OmitReason, RepositoryId};
use crate::segment::View;

/// Whether live documents of a segment may have contents of other repositories.
pub(super) fn is_unchecked(manifest: &Manifest, loaded: &Loaded) -> bool {
    let has_others = |id: &RepositoryId| may_have_others(manifest, id);
    !loaded.segment.meta.own_contents && loaded.live.repositories().iter().any(has_others)
}

fn may_have_others(manifest: &Manifest, id: &RepositoryId) -> bool {
    manifest.repositories.get(id).is_some_and(|state| !state.own_contents)
}

impl Snapshot {
    /// Removes unchecked documents from a set if their text may come from a repository that is not visible. Returns the
    /// removed documents, or `None` if the segment needs no check.
    pub(crate) fn withhold(
        &self,
        loaded: &Loaded,
        view: &View<'_>,
        is_visible: impl Fn(&RepositoryId) -> bool,
        from: &mut Bits,
    ) -> Option<Bits> {
        if !loaded.is_unchecked {
            return None;
        }
        let repositories = loaded.segment.meta.repositories.iter();
        let known: Vec<(bool, bool)> =
            repositories.map(|id| (is_visible(id), may_have_others(&self.manifest, id))).collect();
        let known = |document: u32| known[view.documents.get(document).repository as usize];
        let mut withheld = Bits::none(view.documents.len());
        for blob in loaded.segment.shared(view) {
            if view.documents_of(*blob).any(|document| !known(document).0) {
                let unchecked = view.documents_of(*blob).filter(|document| known(*document).1);
                unchecked.for_each(|document| withheld.insert(document));
            }
        }
        withheld.and(from);
        from.and_not(&withheld);
        Some(withheld)
    }

    /// Calls `each` with the live documents of a repository that may have contents of others.
    fn documents_to_check(
        &self,
        id: RepositoryId,
        mut each: impl FnMut(&Loaded, u32, ContentId),
    ) -> Result<(), IndexError> {
        let may_be_of_others = |loaded: &&Loaded| !loaded.segment.meta.own_contents;
        for loaded in self.segments.iter().filter(may_be_of_others) {
            if loaded.live.of(id).is_none() {
                continue;
            }
            let view = loaded.segment.view()?;
            for number in view.documents_in(id).filter(|number| loaded.alive.contains(*number)) {
                let blob = view.documents.get(number).blob;
                if was_read(&view, blob) {
                    each(loaded, number, view.content_id(blob)?);
                }
            }
        }
        Ok(())
    }
}

/// Whether indexing read the content. If it did not, there is nothing to check.
fn was_read(view: &View<'_>, blob: u32) -> bool {
    match OmitReason::from_u8(view.blobs.get(blob).omitted) {
        None
        | Some(
            OmitReason::Binary
            | OmitReason::BinarySource
            | OmitReason::TooLarge
            | OmitReason::LfsPointer,
        ) => true,
        Some(
            OmitReason::Symlink
            | OmitReason::Submodule
            | OmitReason::Missing
            | OmitReason::Corrupt
            | OmitReason::NoDefinitions
            | OmitReason::SomeDefinitions,
        ) => false,
    }
}

impl Shard {
    /// Repositories to which a merge by an earlier version may have assigned contents of other repositories.
    /// [`Shard::set_checked`] completes their check.
    pub fn unchecked(&self) -> Vec<RepositoryId> {
        let manifest = &self.snapshot().manifest;
        let ids = manifest.repositories.keys();
        ids.filter(|id| may_have_others(manifest, id)).copied().collect()
    }

    /// The contents that must be looked up in the mirror of an [unchecked](Shard::unchecked) repository.
    ///
    /// # Errors
    /// When the index cannot be read.
    pub fn contents_to_check(&self, id: RepositoryId) -> Result<BTreeSet<ContentId>, IndexError> {
        let mut contents = BTreeSet::new();
        self.snapshot().documents_to_check(id, |_, _, content| {
            contents.insert(content);
        })?;
        Ok(contents)
    }

    /// Records which of its [contents](Shard::contents_to_check) each repository lacks. Searches no longer find
    /// documents with these contents. Returns the affected repositories, which need complete listings.
    ///
    /// # Errors
    /// When the change cannot be written, or the shard is closed. Nothing has changed then.
    pub fn set_checked(
        &self,
        lacking: &BTreeMap<RepositoryId, BTreeSet<ContentId>>,
    ) -> Result<Vec<RepositoryId>, IndexError> {
        let _writing = self.writing()?;
        let _commit = self.commit.lock();
        let snapshot = self.snapshot();
        let mut manifest = snapshot.manifest.clone();
        let mut changed: BTreeMap<u64, Live> = BTreeMap::new();
        let mut found = Vec::new();
        for (id, lacking) in lacking {
            let Some(state) = manifest.repositories.get_mut(id) else { continue };
            state.own_contents = true;
            let mut of_others: BTreeMap<u64, RoaringBitmap> = BTreeMap::new();
            if !lacking.is_empty() {
                snapshot.documents_to_check(*id, |loaded, number, content| {
                    if lacking.contains(&content) {
                        of_others.entry(loaded.entry.id).or_default().insert(number);
                    }
                })?;
            }
            if !of_others.is_empty() {
                state.damaged = true;
                found.push(*id);
            }
            for (segment, documents) in of_others {
                let Some(loaded) = snapshot.segment(segment) else { continue };
                let live = changed.entry(segment).or_insert_with(|| (*loaded.live).clone());
                live.remove_documents(*id, &documents);
            }
        }
        let written = self.write_live(&mut manifest, changed);
        self.commit_or_discard(manifest, written)?;
        if !found.is_empty() {
            // Past snapshots, which cursors use, still have these documents.
            self.past.lock().clear();
        }
        Ok(found)
    }
}
