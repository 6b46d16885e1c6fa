//! Finds the commit that deleted or moved a path.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Instant;

use gix::hash::ObjectId;
use gix::objs::tree::EntryKind;

use super::commit::{CommitSummary, node};
use super::file_log::file_log;
use crate::GitError;
use crate::trees::changes::changed_files;
use crate::trees::renames::find_renames;
use crate::trees::tree::{Trees, unreadable};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Removal {
    pub commit: CommitSummary,
    /// The commit's first parent, which has the last version.
    pub parent: String,
    pub was_folder: bool,
    pub moved_to: Option<Vec<u8>>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RemovalSearch {
    Found(Removal),
    /// The path exists, or never did.
    NotRemoved,
    /// The time ran out, or the mirror lacks older commits.
    Unknown,
}

/// Searches the history of `start` for the newest commit that removed a path.
pub fn find_removal(
    trees: &mut Trees<'_, '_>,
    path: &[u8],
    start: ObjectId,
    until: Instant,
) -> Result<RemovalSearch, GitError> {
    let root = trees.tree_of(&start)?;
    if trees.lookup(&root, path)?.is_some() {
        return Ok(RemovalSearch::NotRemoved);
    }
    let mut log = file_log(trees, path, false, vec![(start, Rc::from(path))], 1, until)?;
    let Some(change) = log.commits.pop() else {
        let is_whole = log.next.is_empty() && !log.is_cut_off;
        return Ok(if is_whole { RemovalSearch::NotRemoved } else { RemovalSearch::Unknown });
    };
    let id = ObjectId::from_hex(change.commit.id.as_bytes())
        .map_err(|error| unreadable(&start, error))?;
    let Some(parent) = node(trees, id)?.and_then(|commit| commit.parents.first().copied()) else {
        return Ok(RemovalSearch::Unknown);
    };
    let before = trees.tree_of(&parent)?;
    let after = trees.tree_of(&id)?;
    Ok(RemovalSearch::Found(Removal {
        commit: change.commit,
        parent: parent.to_string(),
        was_folder: matches!(trees.lookup(&before, path)?, Some((EntryKind::Tree, _))),
        moved_to: destination(trees, path, before, after)?,
    }))
}

/// Returns the new path of a renamed file, or of a folder that was moved with more than half of its files.
fn destination(
    trees: &mut Trees<'_, '_>,
    path: &[u8],
    before: ObjectId,
    after: ObjectId,
) -> Result<Option<Vec<u8>>, GitError> {
    let (mut changes, _) = changed_files(trees, Some(before), after)?;
    find_renames(trees, &mut changes)?;
    let mut files = 0_usize;
    let mut moved = BTreeMap::<&[u8], usize>::new();
    for change in &changes {
        if let Some(old) = &change.old
            && let Some(rest) = old.path.strip_prefix(path)
            && (rest.is_empty() || rest.starts_with(b"/"))
        {
            files += 1;
            if let Some(target) = change.new.as_ref().and_then(|new| new.path.strip_suffix(rest)) {
                *moved.entry(target).or_default() += 1;
            }
        }
    }
    let most = moved.into_iter().find(|(_, count)| *count > files / 2);
    Ok(most.map(|(target, _)| target.to_vec()))
}
