//! The author and date of the last change of each file.
//!
//! Each repository has a small file, which a caller with access to the commits provides. Changes are found by path and
//! content instead of document number, so merging segments does not affect them.
//!
//! A push to a large repository rewrites only a second file, which has the changes since the first was written. Earlier
//! versions ignore it, and take these commits for unread.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::Xxh3;

use super::Shard;
use super::folder::Folder;
use super::history_records::{Records, encode};
use crate::IndexError;
use crate::document::{ContentId, RepositoryId, RevisionName};
use crate::segment::file::{SectionFile, SectionWriter, discard};
use crate::sort::SharedSort;

const AUTHORS: u32 = 1;
const CHANGES: u32 = 2;
/// Limit on outdated changes. With more, the last changes of all documents are looked up again.
const MAX_OUTDATED: usize = 1_000;
/// Recent changes get their own file if there are this many others, and this many for each revision. The file has its own
/// list of revisions in the manifest.
const MIN_OLDER: usize = 256;
const MIN_OLDER_PER_REVISION: usize = 32;

/// The last change of one file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LastChange {
    /// Path of the file.
    pub path: Vec<u8>,
    /// Content after the change.
    pub content: ContentId,
    /// Time in seconds since 1970.
    pub seconds: i64,
    /// Index in [`HistoryUpdate::authors`].
    pub author: u32,
}

/// The last changes of a repository's files, for [`Shard::set_histories`].
#[derive(Clone, Debug, Default)]
pub struct HistoryUpdate {
    /// Indexed revisions whose files are covered, with their commits.
    pub commits: BTreeMap<RevisionName, String>,
    /// Whether all commits that could matter were read.
    pub complete: bool,
    /// Whether to keep earlier changes that the update does not replace.
    pub keep: bool,
    /// Authors, such as `Ada Lovelace <ada@example.org>`.
    pub authors: Vec<String>,
    /// The changes, at most one for each file. A file without a change has no known author or date.
    pub changes: Vec<LastChange>,
}

/// Reasons why the last changes of some files are unknown. Once these no longer apply, the history can be read again.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryGaps {
    /// The limit on commits, if it was reached.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit: Option<u64>,
    /// Some of the unreadable commits, in hex.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unreadable: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct HistoryEntry {
    /// Number in the file's name.
    pub(crate) number: u64,
    pub(crate) commits: BTreeMap<RevisionName, String>,
    pub(crate) complete: bool,
    /// Why it is incomplete; `None` if that was not recorded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) gaps: Option<HistoryGaps>,
    /// Whether authors were decoded with the encodings of their commits.
    #[serde(default)]
    pub(crate) decoded: bool,
    /// The file with later changes and further authors.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    recent: Option<Box<HistoryEntry>>,
}

impl HistoryEntry {
    pub(crate) fn newest(&self) -> &Self {
        self.recent.as_deref().unwrap_or(self)
    }

    pub(crate) fn files(&self) -> impl Iterator<Item = String> {
        [self].into_iter().chain(self.recent.as_deref()).map(Self::file)
    }

    fn file(&self) -> String {
        file_name(self.number)
    }
}

fn file_name(number: u64) -> String {
    format!("{number:010}.history")
}

/// Time and author of a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Changed {
    /// Time in seconds since 1970.
    pub seconds: i64,
    /// Index in [`History::authors`].
    pub author: u32,
}

/// The last changes of a repository's files.
#[derive(Debug)]
pub struct History {
    entry: HistoryEntry,
    authors: Vec<String>,
    changes: Records,
    /// Number of the authors in the file of `changes`.
    older_authors: usize,
    /// These take precedence over `changes`.
    recent: Option<Records>,
    misread: bool,
}

impl History {
    /// The covered revisions with their commits.
    pub fn commits(&self) -> &BTreeMap<RevisionName, String> {
        &self.entry.newest().commits
    }

    /// Whether all commits that could matter were read.
    pub fn is_complete(&self) -> bool {
        self.entry.newest().complete
    }

    /// Why the history is incomplete; `None` if it is complete, or if that was not recorded.
    pub fn gaps(&self) -> Option<&HistoryGaps> {
        self.entry.newest().gaps.as_ref()
    }

    /// Whether the file has turned out to be damaged, or names are garbled because an earlier version took all commits
    /// for UTF-8. The history must then be read again.
    pub fn is_misread(&self) -> bool {
        self.misread || self.records().any(Records::is_damaged)
    }

    /// Number of files with a known last change.
    pub fn len(&self) -> usize {
        let is_new = |key| !matches!(self.changes.find(key), Ok(Some(_)));
        let recent = self.recent.as_ref().and_then(|recent| recent.all().ok());
        self.changes.len() + recent.map_or(0, |all| all.filter(|(key, _)| is_new(*key)).count())
    }

    /// Whether no last change is known.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Names and addresses of the authors, indexed by [`Changed::author`].
    pub fn authors(&self) -> &[String] {
        &self.authors
    }

    /// The last change of a file, if it is known and can be read.
    pub fn of(&self, path: &[u8], content: &ContentId) -> Option<Changed> {
        self.find(path, content).unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot read the last change of a file");
            None
        })
    }

    pub(super) fn find(
        &self,
        path: &[u8],
        content: &ContentId,
    ) -> Result<Option<Changed>, IndexError> {
        let key = key(path, content);
        if let Some(recent) = &self.recent
            && let Some(changed) = recent.find(key)?
        {
            return Ok(Some(changed));
        }
        self.changes.find(key)
    }

    fn records(&self) -> impl Iterator<Item = &Records> {
        [&self.changes].into_iter().chain(&self.recent)
    }

    /// Returns all changes, sorted by key.
    fn all(&self) -> Result<Vec<(u128, Changed)>, IndexError> {
        match &self.recent {
            Some(recent) => Ok(merged(self.changes.all()?, recent.all()?)),
            None => Ok(self.changes.all()?.collect()),
        }
    }

    /// Whether an update is added to the file of recent changes. Pushes write least if that file grows to about the square
    /// root of the other.
    fn takes_as_recent(&self, update: &HistoryUpdate) -> bool {
        let older = self.changes.len();
        let recent = self.recent.as_ref().map_or(0, Records::len) + update.changes.len();
        older >= MIN_OLDER.max(update.commits.len() * MIN_OLDER_PER_REVISION)
            && recent <= 2 * older.isqrt()
    }

    /// Asks for all records, before most of them are looked up.
    pub(super) fn prefetch(&self) {
        self.records().for_each(Records::prefetch);
    }

    /// Returns the changes of an earlier history that are outdated in this one. An element `None` stands for files that
    /// the earlier history lacked. Returns `None` if there are too many, if the authors were renumbered, or if a file
    /// cannot be read.
    pub(super) fn outdated(&self, before: &Self) -> Option<HashSet<Option<Changed>>> {
        if !self.authors.starts_with(&before.authors) || before.records().any(Records::is_damaged) {
            return None;
        }
        let mut outdated = HashSet::new();
        let mut known = before.all().ok()?.into_iter().peekable();
        for (key, changed) in self.all().ok()? {
            while let Some((_, gone)) = known.next_if(|(other, _)| *other < key) {
                outdated.insert(Some(gone));
            }
            let was = known.next_if(|(other, _)| *other == key).map(|(_, was)| was);
            if was != Some(changed) {
                outdated.insert(was);
            }
            if outdated.len() > MAX_OUTDATED {
                return None;
            }
        }
        outdated.extend(known.map(|(_, gone)| Some(gone)));
        (outdated.len() <= MAX_OUTDATED).then_some(outdated)
    }

    pub(super) fn is(&self, entry: &HistoryEntry) -> bool {
        self.entry == *entry
    }

    pub(super) fn open(folder: Folder<'_>, entry: &HistoryEntry) -> Result<Self, IndexError> {
        let mut authors = Vec::new();
        let changes = read_file(folder.open(&entry.file())?, &mut authors)?;
        let older_authors = authors.len();
        let recent = match &entry.recent {
            Some(recent) => Some(read_file(folder.open(&recent.file())?, &mut authors)?),
            None => None,
        };
        // U+FFFD replaced bytes that were not UTF-8. The escape character starts Japanese text in ISO-2022-JP.
        let is_broken = |author: &String| author.contains(['\u{fffd}', '\u{1b}']);
        let misread = !entry.decoded && authors[..older_authors].iter().any(is_broken);
        Ok(Self { entry: entry.clone(), authors, changes, older_authors, recent, misread })
    }
}

/// Returns the records of a file, and appends its authors.
fn read_file(file: SectionFile, authors: &mut Vec<String>) -> Result<Records, IndexError> {
    let further: Vec<String> = serde_json::from_slice(file.section(AUTHORS)?)
        .map_err(|error| file.damaged(error.to_string()))?;
    authors.extend(further);
    Records::open(file, CHANGES, authors.len())
}

/// Merges sorted changes. A newer one replaces an older one with the same key.
fn merged(
    older: impl Iterator<Item = (u128, Changed)>,
    newer: impl Iterator<Item = (u128, Changed)>,
) -> Vec<(u128, Changed)> {
    let mut all = Vec::new();
    let mut older = older.peekable();
    for change in newer {
        all.extend(std::iter::from_fn(|| older.next_if(|(key, _)| *key < change.0)));
        older.next_if(|(key, _)| *key == change.0);
        all.push(change);
    }
    all.extend(older);
    all
}

/// Writes all changes, or only the [recent](History::takes_as_recent) ones.
fn write(path: &Path, update: &HistoryUpdate, before: Option<&History>) -> Result<(), IndexError> {
    let mut authors: Vec<String> = before.map_or(Vec::new(), |before| before.authors.clone());
    let known = authors.iter().zip(0..).map(|(author, number)| (author.clone(), number));
    let mut numbers: HashMap<String, u32> = known.collect();
    let mut number_of = |author: &String| {
        *numbers.entry(author.clone()).or_insert_with(|| {
            authors.push(author.clone());
            authors.len() as u32 - 1
        })
    };
    let places: Vec<u32> = update.authors.iter().map(&mut number_of).collect();
    let said = update.changes.iter().map(|change| {
        let author = places[change.author as usize];
        (key(&change.path, &change.content), Changed { seconds: change.seconds, author })
    });
    let mut said: Vec<(u128, Changed)> = said.collect();
    said.order_by_key(|(key, _)| *key);
    said.dedup_by_key(|(key, _)| *key);
    let (first_author, kept) = match before {
        Some(before) if before.takes_as_recent(update) => {
            let recent = before.recent.as_ref().map(Records::all).transpose()?;
            (before.older_authors, recent.into_iter().flatten().collect())
        }
        Some(before) => (0, before.all()?),
        None => (0, Vec::new()),
    };
    let authors = serde_json::to_vec(&authors[first_author..])
        .map_err(|error| IndexError::io("cannot encode", path)(error.into()))?;
    let mut writer = SectionWriter::create(path)?;
    writer.section(AUTHORS, &authors)?;
    writer.begin(CHANGES);
    for (key, changed) in merged(kept.into_iter(), said.into_iter()) {
        writer.append(&encode(key, changed))?;
    }
    writer.finish().map(drop)
}

fn key(path: &[u8], content: &ContentId) -> u128 {
    let mut hasher = Xxh3::new();
    // The length separates path and content, so that no other pair hashes the same bytes.
    hasher.update(&(path.len() as u64).to_le_bytes());
    hasher.update(path);
    hasher.update(content.as_bytes());
    hasher.digest128()
}

impl Shard {
    /// Replaces the last changes of the files of distinct repositories, with one manifest for all of them. The gaps say
    /// why an incomplete update lacks some files. Unknown repositories are no error.
    ///
    /// # Errors
    /// When they cannot be written, or the shard is closed. Nothing has changed then.
    ///
    /// # Panics
    /// If a change has an author index that is out of range.
    pub fn set_histories(
        &self,
        updates: &[(RepositoryId, &HistoryUpdate, Option<&HistoryGaps>)],
    ) -> Result<(), IndexError> {
        let _writing = self.writing()?;
        let mut entries = Vec::new();
        let written = updates.iter().try_for_each(|(id, update, gaps)| {
            entries.push((*id, self.write_history(*id, update, *gaps)?));
            Ok(())
        });
        fail::fail_point!("history-before-commit");
        let _commit = self.commit.lock();
        let mut manifest = self.snapshot().manifest.clone();
        let mut is_changed = false;
        for (id, entry) in entries {
            match manifest.repositories.get_mut(&id) {
                Some(state) => (state.history, is_changed) = (Some(entry), true),
                None => discard(&self.folder.join(entry.newest().file())),
            }
        }
        if is_changed { self.commit_or_discard(manifest, written) } else { written }
    }

    fn write_history(
        &self,
        id: RepositoryId,
        update: &HistoryUpdate,
        gaps: Option<&HistoryGaps>,
    ) -> Result<HistoryEntry, IndexError> {
        let authors = update.authors.len();
        assert!(update.changes.iter().all(|change| (change.author as usize) < authors));
        let before = if update.keep { self.history(id) } else { None };
        let number = self.next_id.fetch_add(1, Ordering::Relaxed);
        write(&self.folder.join(file_name(number)), update, before.as_deref())?;
        let entry = HistoryEntry {
            number,
            commits: update.commits.clone(),
            complete: update.complete,
            gaps: if update.complete { None } else { gaps.cloned() },
            decoded: true,
            recent: None,
        };
        Ok(match before.filter(|before| before.takes_as_recent(update)) {
            Some(before) => HistoryEntry { recent: Some(Box::new(entry)), ..before.entry.clone() },
            None => entry,
        })
    }

    /// The known last changes of a repository's files.
    pub fn history(&self, id: RepositoryId) -> Option<Arc<History>> {
        self.snapshot().histories.get(&id).cloned()
    }

    /// Whether some indexed commits are not covered by the history yet.
    pub fn history_pending(&self, id: RepositoryId) -> bool {
        self.snapshot().history_pending(id)
    }
}

pub(super) type Histories = BTreeMap<RepositoryId, Arc<History>>;

#[cfg(test)]
mod tests;
