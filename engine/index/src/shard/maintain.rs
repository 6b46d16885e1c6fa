//! Background work: extracting symbols, and merging and recompressing segments, one step at a time.

mod erase;
mod policy;
mod quiet;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

pub use self::erase::Erasure;
use super::Shard;
use super::manifest::SegmentEntry;
use super::merge::{known_symbols, scans_of};
use super::sharing::{Sharing, overlapping};
use super::snapshot::{Loaded, Snapshot};
use crate::IndexError;
use crate::allocator::release_memory;
use crate::document::RepositoryId;
use crate::segment::block::UNIT_BYTES;
use crate::segment::file::discard;
use crate::segment::read_symbols::{KnownSymbols, SymbolReader};
use crate::segment::recompress::recompress;
use crate::segment::source::Groups;
use crate::segment::{Segment, file_name};
use crate::sort::SharedSort;

/// Segments with less content than this, times the merge factor, are small. Merging them is cheap. Larger ones are
/// merged with others of their size class.
const SMALLEST_CLASS: u64 = 1 << 20;
/// Segments with more than this share of deleted documents are rewritten.
const DEAD_PART: f64 = 0.5;
/// Segments with less content than this lose their deleted documents only by an [`Erasure`].
const SMALLEST_REWRITE: u64 = 16 << 20;
/// A shorter step has used little memory. Releasing it, and faulting it in for the next one, would cost more than the step.
const LONG_STEP: Duration = Duration::from_millis(100);

/// Result of one maintenance step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Maintenance {
    /// Nothing was due.
    Idle,
    /// The symbols of a segment were extracted.
    Symbols,
    /// Segments were merged, or one was rewritten.
    Merged,
}

enum Task {
    Merge(Vec<Loaded>),
    Symbols(Box<Loaded>),
    Recompress(Box<Loaded>),
}

impl Shard {
    /// Runs the first task that is due, in this order:
    ///
    /// 1. merging many small segments, or segments with many of the same contents;
    /// 2. extracting the symbols of a segment that has none;
    /// 3. any other merge;
    /// 4. recompressing a segment that was compressed quickly;
    /// 5. extracting symbols again, because an older extractor found them or [`Shard::retry_symbols`] was called;
    /// 6. rewriting a segment of an earlier version with long lines or random data.
    ///
    /// Searches and updates continue meanwhile. This blocks; call it repeatedly until it returns [`Maintenance::Idle`].
    ///
    /// # Errors
    /// [`IndexError::Cancelled`] when `cancelled` returns true, [`IndexError::Closed`], or the error of the failed
    /// step. Nothing has changed then, and the step is still due unless it is a quiet merge.
    pub fn maintain(
        &self,
        cancelled: &(dyn Fn() -> bool + Sync),
    ) -> Result<Maintenance, IndexError> {
        self.maintain_except(Sharing::default(), &BTreeSet::new(), cancelled)
    }

    /// Like [`Shard::maintain`], with a choice of the repositories that may share contents. The segments that hold a
    /// repository of `except` stay as they are.
    ///
    /// # Errors
    /// As [`Shard::maintain`].
    pub fn maintain_except(
        &self,
        sharing: Sharing,
        except: &BTreeSet<RepositoryId>,
        cancelled: &(dyn Fn() -> bool + Sync),
    ) -> Result<Maintenance, IndexError> {
        let groups = self.groups.get(sharing, &self.snapshot());
        self.maintain_groups(&groups, except, cancelled)
    }

    /// Returns the step that [`Shard::maintain_except`] would run now, with the repository of the largest file in its
    /// segments.
    ///
    /// # Errors
    /// When a segment cannot be read.
    pub fn due_maintenance(
        &self,
        sharing: Sharing,
        except: &BTreeSet<RepositoryId>,
    ) -> Result<Option<(Maintenance, RepositoryId)>, IndexError> {
        let groups = self.groups.get(sharing, &self.snapshot());
        let (step, segments) = match self.due_task(&groups, except)? {
            None => return Ok(None),
            Some(Task::Merge(inputs)) => (Maintenance::Merged, inputs),
            Some(Task::Symbols(loaded)) => (Maintenance::Symbols, vec![*loaded]),
            Some(Task::Recompress(loaded)) => (Maintenance::Merged, vec![*loaded]),
        };
        Ok(with_largest_file(&segments)?.map(|id| (step, id)))
    }

    pub(super) fn maintain_groups(
        &self,
        groups: &Groups,
        except: &BTreeSet<RepositoryId>,
        cancelled: &(dyn Fn() -> bool + Sync),
    ) -> Result<Maintenance, IndexError> {
        let cancelled = &|| self.gate.is_closed() || cancelled();
        self.step(|| match self.due_task(groups, except)? {
            None => Ok(Maintenance::Idle),
            Some(Task::Merge(inputs)) => {
                // A quiet merge is optional, so it is not repeated if it fails.
                self.quiet_merge.lock().clear();
                self.merge(&inputs, groups, cancelled)
            }
            Some(Task::Symbols(loaded)) => {
                self.read_symbols(&loaded, cancelled).map(|()| Maintenance::Symbols)
            }
            Some(Task::Recompress(loaded)) => {
                self.recompress(&loaded, cancelled).map(|()| Maintenance::Merged)
            }
        })
    }

    /// Extracts the symbols of one segment, unless it is tiny or a merge should come first. This is the maintenance
    /// that pays while more segments arrive.
    ///
    /// # Errors
    /// As [`Shard::maintain`].
    pub fn extract_lasting_symbols(
        &self,
        sharing: Sharing,
        cancelled: &(dyn Fn() -> bool + Sync),
    ) -> Result<Maintenance, IndexError> {
        self.step(|| {
            let snapshot = self.snapshot();
            let is_due = |loaded: &&Loaded| {
                loaded.symbols.is_none()
                    && loaded.entry.content_bytes >= SMALLEST_CLASS
                    && !self.has_text_only(loaded)
            };
            let Some(loaded) = snapshot.segments.iter().find(is_due) else {
                return Ok(Maintenance::Idle);
            };
            let groups = self.groups.get(sharing, &snapshot);
            if self.has_many_small(&snapshot)
                || overlapping(&snapshot, &groups, self.merge_limit())?.is_some()
            {
                return Ok(Maintenance::Idle);
            }
            self.read_symbols(loaded, &|| self.gate.is_closed() || cancelled())?;
            Ok(Maintenance::Symbols)
        })
    }

    /// Rewrites the segments that still hold files or commits of removed repositories. [`Shard::maintain`] would
    /// keep them until most of a large segment is deleted. This blocks.
    ///
    /// # Errors
    /// As [`Shard::maintain`].
    pub fn erase_removed(
        &self,
        sharing: Sharing,
        cancelled: &(dyn Fn() -> bool + Sync),
    ) -> Result<(), IndexError> {
        let groups = self.groups.get(sharing, &self.snapshot());
        for shard in [self].into_iter().chain(self.commits.as_ref().map(|commits| &commits.shard)) {
            let with_removed = || {
                let snapshot = shard.snapshot();
                let is_removed = |id: &RepositoryId| !snapshot.infos.contains_key(id);
                let has_removed =
                    |loaded: &&Loaded| loaded.segment.meta.repositories.iter().any(is_removed);
                Vec::from_iter(snapshot.segments.iter().filter(has_removed).cloned())
            };
            if with_removed().is_empty() {
                continue;
            }
            shard.step(|| {
                // The step may have waited for a merge, which has replaced segments.
                for loaded in with_removed() {
                    shard.merge(&[loaded], &groups, &|| self.gate.is_closed() || cancelled())?;
                }
                Ok(Maintenance::Merged)
            })?;
        }
        Ok(())
    }

    fn step(
        &self,
        task: impl FnOnce() -> Result<Maintenance, IndexError>,
    ) -> Result<Maintenance, IndexError> {
        let _writing = self.writing()?;
        let _maintenance = self.maintenance.lock();
        let began = Instant::now();
        let result = task();
        if let Err(error) = &result {
            self.report(error);
        }
        if !matches!(result, Ok(Maintenance::Idle)) && began.elapsed() >= LONG_STEP {
            release_memory();
        }
        self.ended(result)
    }

    fn due_task(
        &self,
        groups: &Groups,
        except: &BTreeSet<RepositoryId>,
    ) -> Result<Option<Task>, IndexError> {
        let mut snapshot = self.snapshot();
        let is_left_out = |loaded: &Loaded| except.iter().any(|id| loaded.live.of(*id).is_some());
        if snapshot.segments.iter().any(is_left_out) {
            Arc::make_mut(&mut snapshot).segments.retain(|loaded| !is_left_out(loaded));
        }
        let smallest = |is_due: fn(&&Loaded) -> bool| {
            if !self.is_of_code() {
                return None;
            }
            let due = snapshot.segments.iter().filter(is_due);
            let due = due.filter(|loaded| !self.has_text_only(loaded));
            due.min_by_key(|loaded| loaded.entry.bytes).cloned().map(Box::new)
        };
        Ok(if let Some(inputs) = self.many_small(&snapshot) {
            Some(Task::Merge(inputs))
        } else if let Some(inputs) = overlapping(&snapshot, groups, self.merge_limit())? {
            Some(Task::Merge(inputs))
        } else if let Some(loaded) = smallest(|loaded| loaded.symbols.is_none()) {
            Some(Task::Symbols(loaded))
        } else if let Some(inputs) = self.due_merge(&snapshot) {
            Some(Task::Merge(inputs))
        } else if let Some(inputs) = self.requested_merge(&snapshot) {
            Some(Task::Merge(inputs))
        } else if let Some(loaded) = smallest(|loaded| loaded.segment.meta.is_quick) {
            Some(Task::Recompress(loaded))
        } else if let Some(loaded) = smallest(|loaded| loaded.symbols_due()) {
            Some(Task::Symbols(loaded))
        } else {
            with_unselective_units(&snapshot)?.map(|loaded| Task::Merge(vec![loaded.clone()]))
        })
    }

    fn recompress(
        &self,
        loaded: &Loaded,
        cancelled: &(dyn Fn() -> bool + Sync),
    ) -> Result<(), IndexError> {
        let id = self.next_id.fetch_add(1, Ordering::Relaxed);
        let path = self.folder.join(file_name(id));
        let _scan = loaded.segment.file().sequential();
        let bytes = recompress(&loaded.segment.view()?, &path, &self.options, cancelled)?;
        fail::fail_point!("recompress-before-commit");
        self.commit_file(loaded, &path, |entry| (entry.id, entry.bytes) = (id, bytes))
    }

    /// Commits a new file of a segment, or removes the file if the segment was removed meanwhile.
    fn commit_file(
        &self,
        loaded: &Loaded,
        path: &Path,
        change: impl FnOnce(&mut SegmentEntry),
    ) -> Result<(), IndexError> {
        let _commit = self.commit.lock();
        let mut manifest = self.snapshot().manifest.clone();
        let Some(entry) = manifest.segments.iter_mut().find(|entry| entry.id == loaded.entry.id)
        else {
            discard(path);
            return Ok(());
        };
        change(entry);
        self.commit_or_discard(manifest, Ok(()))
    }

    pub(super) fn symbols_path(&self, number: u64) -> PathBuf {
        self.folder.join(format!("{number:010}.symbols"))
    }

    fn read_symbols(
        &self,
        loaded: &Loaded,
        cancelled: &(dyn Fn() -> bool + Sync),
    ) -> Result<(), IndexError> {
        let _scans = scans_of(loaded);
        let mut known = KnownSymbols::new();
        if loaded.lasting_symbols().is_some() {
            let view = loaded.segment.view()?;
            for blob in 0..view.blobs.len() {
                known.extend(known_symbols(loaded, &view, blob)?);
            }
        }
        let number = self.write_symbols(&loaded.segment, &known, cancelled)?;
        let path = self.symbols_path(number);
        fail::fail_point!("symbols-before-commit");
        self.commit_file(loaded, &path, |entry| {
            entry.symbols = Some(number);
            entry.retry_symbols = false;
        })
    }

    /// Makes [`Shard::maintain`] reparse the files of a repository whose definitions were omitted.
    ///
    /// # Errors
    /// When the manifest cannot be written, or the shard is closed.
    pub fn retry_symbols(&self, id: RepositoryId) -> Result<(), IndexError> {
        let _writing = self.writing()?;
        let _commit = self.commit.lock();
        let snapshot = self.snapshot();
        let lacks_symbols = |loaded: &&Loaded| -> Result<bool, IndexError> {
            let (Some(symbols), Some(_)) = (&loaded.symbols, loaded.live.of(id)) else {
                return Ok(false);
            };
            let view = loaded.segment.view()?;
            let documents = view.documents_in(id);
            let mut of_gaps = symbols.gaps().iter().flat_map(|(blob, _)| view.documents_of(*blob));
            Ok(of_gaps.any(|document| documents.contains(&document)))
        };
        let mut manifest = snapshot.manifest.clone();
        let mut is_changed = false;
        for loaded in &snapshot.segments {
            if loaded.entry.retry_symbols || !lacks_symbols(&loaded)? {
                continue;
            }
            let entry = manifest.segments.iter_mut().find(|entry| entry.id == loaded.entry.id);
            if let Some(entry) = entry {
                entry.retry_symbols = true;
                is_changed = true;
            }
        }
        if is_changed { self.commit_manifest(manifest) } else { Ok(()) }
    }

    pub(super) fn write_symbols(
        &self,
        segment: &Segment,
        known: &KnownSymbols,
        cancelled: &(dyn Fn() -> bool + Sync),
    ) -> Result<u64, IndexError> {
        let number = self.next_id.fetch_add(1, Ordering::Relaxed);
        let reader =
            SymbolReader { view: segment.view()?, known, options: &self.options, cancelled };
        reader.write(&self.symbols_path(number)).map(|()| number)
    }

    /// Returns small segments to merge, once their number reaches the merge factor. The result may be as large as a
    /// merge of the next class. They are merged before their symbols are extracted, because each new repository adds a
    /// segment, and thousands of segments slow down every search.
    fn many_small(&self, snapshot: &Snapshot) -> Option<Vec<Loaded>> {
        let small = self.balanced_small(snapshot)?;
        let factor = self.options.merge_factor.max(2);
        let most = self.merge_limit().min(self.small_limit().saturating_mul(factor as u64));
        let mut together = 0;
        let of_one_merge = small.into_iter().enumerate().take_while(|(place, loaded)| {
            let is_taken = *place < factor || together < most;
            together += loaded.entry.content_bytes;
            is_taken
        });
        Some(of_one_merge.map(|(_, loaded)| loaded.clone()).collect())
    }

    pub(super) fn has_many_small(&self, snapshot: &Snapshot) -> bool {
        self.balanced_small(snapshot).is_some()
    }

    /// Returns the small segments in ascending order of size, except those that are much larger than all before them.
    /// Returns `None` if they are fewer than the merge factor.
    fn balanced_small<'a>(&self, snapshot: &'a Snapshot) -> Option<Vec<&'a Loaded>> {
        let factor = self.options.merge_factor.max(2);
        let limit = self.small_limit();
        if snapshot.segments.len() < factor {
            return None;
        }
        let size = |loaded: &&Loaded| loaded.entry.content_bytes;
        let small = snapshot.segments.iter().filter(|loaded| size(loaded) < limit);
        let (proposed, code): (Vec<&Loaded>, _) =
            small.partition(|loaded| snapshot.is_of_pull_requests(loaded));
        [code, proposed].into_iter().find_map(|mut small| {
            small.order_by_key(size);
            let sizes = Vec::from_iter(small.iter().map(size));
            small.truncate(policy::balanced_count(&sizes));
            (small.len() >= factor).then_some(small)
        })
    }

    /// Segments with less content than this are small.
    fn small_limit(&self) -> u64 {
        let factor = self.options.merge_factor.max(2) as u64;
        self.merge_limit().min(SMALLEST_CLASS * factor)
    }

    /// Segments with less content than this are merged, as two of them fit into one.
    fn merge_limit(&self) -> u64 {
        if self.is_of_code() {
            u64::from(self.options.max_segment_units) * UNIT_BYTES as u64 / 2
        } else {
            super::commits::MERGE_LIMIT
        }
    }

    /// Returns larger segments to merge: as many of one size class as the merge factor, or one with mostly deleted
    /// documents. Otherwise returns a segment of an earlier version whose units mix repositories, which must be
    /// rewritten.
    fn due_merge(&self, snapshot: &Snapshot) -> Option<Vec<Loaded>> {
        let mut classes: BTreeMap<(bool, u32), Vec<&Loaded>> = BTreeMap::new();
        let factor = self.options.merge_factor.max(2);
        let merged_sizes = self.small_limit()..self.merge_limit();
        for loaded in &snapshot.segments {
            let size = loaded.entry.content_bytes;
            let dead =
                1.0 - f64::from(loaded.alive.count()) / f64::from(loaded.entry.documents.max(1));
            if dead > DEAD_PART && size > SMALLEST_REWRITE {
                return Some(vec![loaded.clone()]);
            }
            if merged_sizes.contains(&size) && !loaded.segment.is_full() {
                let class = (size / SMALLEST_CLASS).ilog(factor as u64);
                classes
                    .entry((snapshot.is_of_pull_requests(loaded), class))
                    .or_default()
                    .push(loaded);
            }
        }
        if let Some(due) = classes.into_values().find(|class| class.len() >= factor) {
            return Some(due.into_iter().take(factor).cloned().collect());
        }
        let mixed = snapshot.segments.iter().find(|loaded| loaded.segment.mixes_repositories())?;
        Some(vec![mixed.clone()])
    }
}

fn with_unselective_units(snapshot: &Snapshot) -> Result<Option<&Loaded>, IndexError> {
    for loaded in &snapshot.segments {
        if loaded.segment.has_unselective_units()? {
            return Ok(Some(loaded));
        }
    }
    Ok(None)
}

fn with_largest_file(segments: &[Loaded]) -> Result<Option<RepositoryId>, IndexError> {
    let mut largest: Option<(u32, RepositoryId)> = None;
    for loaded in segments {
        let view = loaded.segment.view()?;
        for blob in 0..view.blobs.len() {
            let length = view.blobs.get(blob).length;
            if largest.is_none_or(|(most, _)| length > most)
                && let Some(document) =
                    view.documents_of(blob).find(|document| loaded.alive.contains(*document))
            {
                largest = Some((length, view.repository_of(document)));
            }
        }
    }
    Ok(largest.map(|(_, id)| id))
}

#[cfg(test)]
mod tests;
