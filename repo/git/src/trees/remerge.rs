//! Finds what was changed while a merge was resolved, like `git show --remerge-diff`.
//!
//! The parents are merged again, and the result is compared with the commit. A conflict keeps the lines of both sides,
//! without markers.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::ops::Range;
use std::time::{Duration, Instant};

use gix::diff::blob::{Algorithm, Hunk};
use gix::hash::ObjectId;
use gix::objs::tree::EntryKind;

use super::changes::{Change, Side, changed_files};
use super::encodings::DeclaredEncodings;
use super::line_diff::hunks;
use super::patch::{COMPARISON_DEADLINE, Patch, text};
use super::renames::find_renames;
use super::tree::Trees;
use crate::GitError;
use crate::commits::commit::node;
use crate::commits::commit_log::commit_log;

/// Time for finding the common ancestor of two parents.
const WALK_DEADLINE: Duration = Duration::from_secs(60);
const MAX_MERGED_BYTES: usize = 64 << 20;

/// A text, or the reason why a version has none.
pub(crate) type Text = Result<String, Patch>;

/// The changed files of a commit.
#[derive(Default)]
pub(crate) struct Changes {
    pub(crate) files: Vec<Change>,
    /// The old texts that are in no commit, because both parents changed the file, by their path.
    pub(crate) merged: HashMap<Vec<u8>, Text>,
    pub(crate) is_complete: bool,
}

/// Compares the tree of a merge with the merge of its parents. Renames are not detected.
pub(crate) fn resolution(
    trees: &mut Trees<'_, '_>,
    tree: ObjectId,
    first: ObjectId,
    others: &[ObjectId],
) -> Result<Changes, GitError> {
    if node(trees, first)?.is_none() {
        return Ok(Changes::default());
    }
    let ours = trees.tree_of(&first)?;
    let (mut made, mut is_complete) = changed_files(trees, Some(ours), tree)?;
    let mut merge = Merge {
        trees,
        encodings: DeclaredEncodings::new(tree),
        ours,
        files: BTreeMap::new(),
        bytes: 0,
    };
    for other in others {
        let Some(base) = base_tree(merge.trees, first, *other)? else {
            return Ok(Changes::default());
        };
        let their_tree = merge.trees.tree_of(other)?;
        let (mut theirs, has_all) = changed_files(merge.trees, base, their_tree)?;
        is_complete &= has_all;
        // Most changes of the other parent were taken as they are.
        let [of_merge, of_parent] =
            [&made, &theirs].map(|all| all.iter().map(identity).collect::<HashSet<_>>());
        made.retain(|change| !of_parent.contains(&identity(change)));
        theirs.retain(|change| !of_merge.contains(&identity(change)));
        merge.add(base, theirs)?;
    }
    made.retain(|change| !merge.files.contains_key(change.path()));
    made.retain(|change| id(change.old.as_ref()) != id(change.new.as_ref()));
    let mut changes = Changes { files: made, merged: HashMap::new(), is_complete };
    for (path, file) in merge.files {
        let new = side(merge.trees, tree, &path)?;
        let (old, merged) = file.map(|file| (file.side, file.merged)).unzip();
        let is_same = match merged.flatten() {
            Some(merged) => {
                let is_same = merged.is_ok()
                    && new.is_some()
                    && merged == text(merge.trees, &mut merge.encodings, new.as_ref())?;
                changes.merged.extend((!is_same).then_some((path, merged)));
                is_same
            }
            None => id(old.as_ref()) == id(new.as_ref()),
        };
        if !is_same {
            changes.files.push(Change { old, new, similarity: None });
        }
    }
    Ok(changes)
}

fn id(side: Option<&Side>) -> Option<ObjectId> {
    side.map(|side| side.id)
}

fn identity(change: &Change) -> (Vec<u8>, Option<ObjectId>, Option<ObjectId>) {
    (change.path().to_vec(), id(change.old.as_ref()), id(change.new.as_ref()))
}

fn side(trees: &mut Trees<'_, '_>, tree: ObjectId, path: &[u8]) -> Result<Option<Side>, GitError> {
    let file = trees.lookup(&tree, path)?.filter(|(kind, _)| *kind != EntryKind::Tree);
    Ok(file.map(|(kind, id)| Side { path: path.to_vec(), kind, id }))
}

/// Returns the tree of the newest common ancestor: `Some(None)` for unrelated histories, and `None` if it is unknown.
fn base_tree(
    trees: &mut Trees<'_, '_>,
    ours: ObjectId,
    theirs: ObjectId,
) -> Result<Option<Option<ObjectId>>, GitError> {
    let until = Instant::now() + WALK_DEADLINE;
    let Some(log) = commit_log(trees, ours, Some(theirs), 0, 0, until)? else {
        return Ok(None);
    };
    let base = log.divergence.and_then(|divergence| divergence.merge_base);
    match base.and_then(|base| ObjectId::from_hex(base.as_bytes()).ok()) {
        Some(base) => Ok(Some(Some(trees.tree_of(&base)?))),
        None => Ok((!log.is_cut_off).then_some(None)),
    }
}

struct File {
    side: Side,
    /// Replaces the content of `side`.
    merged: Option<Text>,
}

impl File {
    fn has_content_of(&self, other: Option<&Side>) -> bool {
        self.merged.is_none() && Some(self.side.id) == id(other)
    }
}

struct Merge<'t, 'r, 'a> {
    trees: &'t mut Trees<'r, 'a>,
    /// The declarations of the merge commit, which apply to all versions.
    encodings: DeclaredEncodings,
    /// The tree of the first parent.
    ours: ObjectId,
    /// The files that replace those of `ours`.
    files: BTreeMap<Vec<u8>, Option<File>>,
    /// Size of the merged texts.
    bytes: usize,
}

impl Merge<'_, '_, '_> {
    /// Merges the changes between the base and another parent.
    fn add(&mut self, base: Option<ObjectId>, mut theirs: Vec<Change>) -> Result<(), GitError> {
        find_renames(self.trees, &mut theirs)?;
        let renamed = self.our_renames(base, &theirs)?;
        for change in &theirs {
            let old = change.old.as_ref();
            let new = change.new.as_ref();
            let former = old.map_or(change.path(), |old| old.path.as_slice());
            let our_path = renamed.get(former).map_or(former, Vec::as_slice);
            let ours = match self.files.insert(our_path.to_vec(), None) {
                Some(known) => known,
                None => {
                    side(self.trees, self.ours, our_path)?.map(|side| File { side, merged: None })
                }
            };
            let theirs = new.map(|new| File { side: new.clone(), merged: None });
            let file = match (ours, theirs) {
                (ours, _) if id(old) == id(new) => ours,
                (Some(ours), theirs) if ours.has_content_of(old) => theirs,
                (Some(ours), Some(_)) if !ours.has_content_of(new) => {
                    Some(self.combine(ours, old, new)?)
                }
                // As in git, a file that one side has changed and the other deleted is kept.
                (ours, theirs) => ours.or(theirs),
            };
            if let Some(mut file) = file {
                let path = if change.similarity.is_some() { change.path() } else { our_path };
                file.side.path = path.to_vec();
                self.files.insert(path.to_vec(), Some(file));
            }
        }
        Ok(())
    }

    /// Returns the new paths of the files that the first parent has renamed and the other has changed.
    fn our_renames(
        &mut self,
        base: Option<ObjectId>,
        theirs: &[Change],
    ) -> Result<HashMap<Vec<u8>, Vec<u8>>, GitError> {
        let mut gone = HashSet::new();
        for old in theirs.iter().filter(|one| one.new.is_some()).filter_map(|one| one.old.as_ref())
        {
            if side(self.trees, self.ours, &old.path)?.is_none() {
                gone.insert(old.path.as_slice());
            }
        }
        if gone.is_empty() {
            return Ok(HashMap::new());
        }
        let (mut changes, _) = changed_files(self.trees, base, self.ours)?;
        changes.retain(|change| change.old.is_none() || gone.contains(change.path()));
        find_renames(self.trees, &mut changes)?;
        Ok(changes.into_iter().filter_map(|one| Some((one.old?.path, one.new?.path))).collect())
    }

    fn combine(
        &mut self,
        ours: File,
        base: Option<&Side>,
        theirs: Option<&Side>,
    ) -> Result<File, GitError> {
        let our_text = match ours.merged {
            Some(merged) => merged,
            None => text(self.trees, &mut self.encodings, Some(&ours.side))?,
        };
        let base_text = text(self.trees, &mut self.encodings, base)?;
        let their_text = text(self.trees, &mut self.encodings, theirs)?;
        let merged = match (base_text, our_text, their_text) {
            (Err(why), ..) | (_, Err(why), _) | (.., Err(why)) => Err(why),
            _ if self.bytes > MAX_MERGED_BYTES => Err(Patch::TooLarge),
            (Ok(base), Ok(ours), Ok(theirs)) => {
                merge_texts(&base, [&ours, &theirs]).ok_or(Patch::TooLarge)
            }
        };
        self.bytes += merged.as_ref().map_or(0, String::len);
        Ok(File { side: ours.side, merged: Some(merged) })
    }
}

/// Applies the changes of both sides to the base. Returns `None` if that takes too long.
fn merge_texts(base: &str, sides: [&str; 2]) -> Option<String> {
    let until = Instant::now() + COMPARISON_DEADLINE;
    let mut all: Vec<(usize, Hunk)> = Vec::new();
    for (side, text) in sides.iter().enumerate() {
        let changes = hunks(Algorithm::Histogram, base.as_bytes(), text.as_bytes(), until)?;
        all.extend(changes.into_iter().map(|hunk| (side, hunk)));
    }
    all.sort_by_key(|(_, hunk)| hunk.before.start);
    let base = lines(base);
    let sides = sides.map(lines);
    let mut merged = String::new();
    let mut all = all.into_iter().peekable();
    // The end of each side's last hunk, in the base and in that side.
    let mut end = 0;
    let mut last = [(0, 0); 2];
    let in_side = |line: u32, (before, after): (u32, u32)| after + (line - before);
    while let Some(start) = all.peek().map(|(_, hunk)| hunk.before.start) {
        append(&mut merged, &base, end..start);
        let starts = last.map(|last| in_side(start, last));
        let mut is_changed = [false; 2];
        end = start;
        // As in git, adjacent changes conflict.
        while let Some((side, hunk)) = all.next_if(|(_, hunk)| hunk.before.start <= end) {
            end = end.max(hunk.before.end);
            (last[side], is_changed[side]) = ((hunk.before.end, hunk.after.end), true);
        }
        let [ours, theirs] = [0, 1].map(|side| {
            let mut part = String::new();
            let range = starts[side]..in_side(end, last[side]);
            if is_changed[side] {
                append(&mut part, &sides[side], range);
            }
            part
        });
        append_union(&mut merged, &ours, &theirs, until)?;
    }
    append(&mut merged, &base, end..base.len() as u32);
    Some(merged)
}

/// Appends the lines of both texts, and their common lines only once.
fn append_union(merged: &mut String, ours: &str, theirs: &str, until: Instant) -> Option<()> {
    let our_lines = lines(ours);
    let their_lines = lines(theirs);
    let mut end = 0;
    for hunk in hunks(Algorithm::Histogram, ours.as_bytes(), theirs.as_bytes(), until)? {
        append(merged, &our_lines, end..hunk.before.end);
        append(merged, &their_lines, hunk.after);
        end = hunk.before.end;
    }
    append(merged, &our_lines, end..our_lines.len() as u32);
    Some(())
}

fn lines(text: &str) -> Vec<&str> {
    text.split_inclusive('\n').collect()
}

fn append(text: &mut String, lines: &[&str], range: Range<u32>) {
    for line in lines.get(range.start as usize..range.end as usize).unwrap_or_default() {
        if !text.is_empty() && !text.ends_with('\n') {
            text.push('\n');
        }
        text.push_str(line);
    }
}
