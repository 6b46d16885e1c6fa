//! Pairs deleted files with added ones, like `git diff --find-renames`.
//!
//! The limits count work instead of time, so that the result is deterministic and all pages of a diff agree.

use std::cmp::{Ordering, Reverse};
use std::collections::{HashMap, VecDeque};
use std::hash::{DefaultHasher, Hash, Hasher};

use gix::hash::ObjectId;
use gix::objs::tree::EntryKind;

use super::changes::{Change, Side, changed_files};
use super::tree::Trees;
use crate::GitError;

/// Minimum similarity of a renamed file in percent, as in git.
const MIN_SIMILARITY: u8 = 50;
/// A file with the same name and at least this similarity is chosen without comparing the others.
const SAME_NAME_SIMILARITY: u8 = 75;
const PIECE_BYTES: usize = 64;
const MAX_FILE_BYTES: u64 = 4 << 20;
const MAX_READ_BYTES: u64 = 64 << 20;
const MAX_PAIRS: usize = 1_000_000;
const MAX_COMPARED_PIECES: usize = 200_000_000;

/// Joins the deletion and addition of each renamed file into one change. Returns `false` if a limit
/// may have hidden renames.
pub(crate) fn find_renames(
    trees: &mut Trees<'_, '_>,
    changes: &mut Vec<Change>,
) -> Result<bool, GitError> {
    let mut search = Search { trees, changes, pieces: HashMap::new(), read: 0, compared: 0 };
    search.pair_identical();
    search.pair_by_name()?;
    let is_complete = search.pair_similar()?;
    changes.retain(|change| change.old.is_some() || change.new.is_some());
    Ok(is_complete)
}

/// Returns the file of the tree `old` that was renamed to `path` in the tree `new`.
pub(crate) fn renamed_from(
    trees: &mut Trees<'_, '_>,
    old: ObjectId,
    new: ObjectId,
    path: &[u8],
) -> Result<Option<Side>, GitError> {
    let (mut changes, _) = changed_files(trees, Some(old), new)?;
    changes.retain(|change| change.new.is_none() || change.path() == path);
    find_renames(trees, &mut changes)?;
    Ok(changes.into_iter().find(|change| change.similarity.is_some()).and_then(|one| one.old))
}

/// Fingerprint of a content: the sorted hashes of its lines, each with the line's length. Long lines are split.
type Pieces = Vec<(u32, u8)>;

/// A deleted or added file, with the index of its change.
type Candidate = (usize, Side);

struct Search<'s, 'r, 'a> {
    trees: &'s mut Trees<'r, 'a>,
    changes: &'s mut [Change],
    /// `None` for contents that cannot be read or are too large.
    pieces: HashMap<ObjectId, Option<(Pieces, usize)>>,
    read: u64,
    compared: usize,
}

impl Search<'_, '_, '_> {
    fn unpaired(&self, is_wanted: fn(EntryKind) -> bool) -> (Vec<Candidate>, Vec<Candidate>) {
        let mut deleted = Vec::new();
        let mut added = Vec::new();
        for (at, change) in self.changes.iter().enumerate() {
            match (&change.old, &change.new) {
                (Some(old), None) if is_wanted(old.kind) => deleted.push((at, old.clone())),
                (None, Some(new)) if is_wanted(new.kind) => added.push((at, new.clone())),
                _ => {}
            }
        }
        (deleted, added)
    }

    /// Does nothing if either file is already paired.
    fn pair(&mut self, deleted: usize, added: usize, similarity: u8) {
        if self.changes[added].old.is_none()
            && let Some(old) = self.changes[deleted].old.take()
        {
            self.changes[added].old = Some(old);
            self.changes[added].similarity = Some(similarity);
        }
    }

    fn pair_identical(&mut self) {
        for by_name in [true, false] {
            let (deleted, added) = self.unpaired(|_| true);
            let key =
                |side: &Side| (side.id, is_file(side.kind), by_name.then(|| name(side).to_vec()));
            let mut sources: HashMap<_, VecDeque<usize>> = HashMap::new();
            for (at, side) in &deleted {
                sources.entry(key(side)).or_default().push_back(*at);
            }
            for (at, side) in &added {
                if let Some(source) = sources.get_mut(&key(side)).and_then(VecDeque::pop_front) {
                    self.pair(source, *at, 100);
                }
            }
        }
    }

    fn pair_by_name(&mut self) -> Result<(), GitError> {
        let (deleted, added) = self.unpaired(is_file);
        let sources = by_unique_name(&deleted);
        let targets = by_unique_name(&added);
        for (at, new) in &added {
            if let (Some(Some((source, old))), Some(Some(_))) =
                (sources.get(name(new)), targets.get(name(new)))
                && let Some(similarity) = self.similarity(old.id, new.id)?
                && similarity >= SAME_NAME_SIMILARITY
            {
                self.pair(*source, *at, similarity);
            }
        }
        Ok(())
    }

    fn pair_similar(&mut self) -> Result<bool, GitError> {
        let (deleted, added) = self.unpaired(is_file);
        if deleted.len().saturating_mul(added.len()) > MAX_PAIRS {
            return Ok(false);
        }
        let mut pairs = Vec::new();
        let mut is_complete = true;
        for (target, new) in &added {
            for (source, old) in &deleted {
                match self.similarity(old.id, new.id)? {
                    Some(similarity) if similarity >= MIN_SIMILARITY => {
                        pairs.push((Reverse(similarity), name(old) != name(new), *source, *target));
                    }
                    Some(_) => {}
                    None => is_complete = false,
                }
            }
        }
        pairs.sort_unstable();
        for (Reverse(similarity), _, source, target) in pairs {
            self.pair(source, target, similarity);
        }
        Ok(is_complete)
    }

    /// Returns the common bytes as a percentage of the larger content; `None` if a size or work limit is exceeded.
    fn similarity(&mut self, old: ObjectId, new: ObjectId) -> Result<Option<u8>, GitError> {
        self.load(new)?;
        self.load(old)?;
        let (Some(Some((old, old_size))), Some(Some((new, new_size)))) =
            (self.pieces.get(&old), self.pieces.get(&new))
        else {
            return Ok(None);
        };
        let smaller = *old_size.min(new_size);
        let larger = *old_size.max(new_size);
        if smaller == 0 || smaller * 100 < larger * usize::from(MIN_SIMILARITY) {
            return Ok(Some(0));
        }
        self.compared += old.len() + new.len();
        let length = |piece: &(u32, u8)| usize::from(piece.1);
        // Cap at 99, because 100 is reserved for identical contents.
        let percent = || (common(old, new, length) * 100 / larger).min(99) as u8;
        Ok((self.compared <= MAX_COMPARED_PIECES).then(percent))
    }

    fn load(&mut self, id: ObjectId) -> Result<(), GitError> {
        if !self.pieces.contains_key(&id) {
            let limit = MAX_FILE_BYTES.min(MAX_READ_BYTES.saturating_sub(self.read));
            let content = self.trees.content(&id, limit)?;
            self.read += content.map_or(0, |content| content.len() as u64);
            self.pieces.insert(id, content.map(|content| (pieces(content), content.len())));
        }
        Ok(())
    }
}

fn is_file(kind: EntryKind) -> bool {
    matches!(kind, EntryKind::Blob | EntryKind::BlobExecutable)
}

fn name(side: &Side) -> &[u8] {
    side.path.rsplit(|byte| *byte == b'/').next().unwrap_or_default()
}

/// Maps file names to files; a name that several files share maps to `None`.
fn by_unique_name(files: &[Candidate]) -> HashMap<&[u8], Option<&Candidate>> {
    let mut names = HashMap::new();
    for file in files {
        names.entry(name(&file.1)).and_modify(|known| *known = None).or_insert(Some(file));
    }
    names
}

fn pieces(content: &[u8]) -> Pieces {
    let lines = content.split_inclusive(|byte| *byte == b'\n');
    let hashed = lines.flat_map(|line| line.chunks(PIECE_BYTES)).map(|piece| {
        let mut hasher = DefaultHasher::new();
        piece.hash(&mut hasher);
        (hasher.finish() as u32, piece.len() as u8)
    });
    let mut pieces: Pieces = hashed.collect();
    pieces.sort_unstable();
    pieces
}

/// Sums the weights of the items that two sorted lists have in common.
fn common<T: Ord>(old: &[T], new: &[T], weight: impl Fn(&T) -> usize) -> usize {
    let mut in_old = 0;
    let mut in_new = 0;
    let mut common = 0;
    while let (Some(a), Some(b)) = (old.get(in_old), new.get(in_new)) {
        match a.cmp(b) {
            Ordering::Less => in_old += 1,
            Ordering::Greater => in_new += 1,
            Ordering::Equal => {
                common += weight(a);
                (in_old, in_new) = (in_old + 1, in_new + 1);
            }
        }
    }
    common
}
