//! Reads the worktrees of a repository from git's files, and resolves paths. All functions block.

use std::fs;
use std::path::{Component, Path, PathBuf};

/// Maximum number of linked worktrees that are read for one repository.
const MAX_WORKTREES: usize = 1_000;
const MAX_PATH_BYTES: usize = 4_096;

/// Returns the other worktrees of a tree's repository. A tree and its repository must name each other, so an outdated
/// or copied pointer opens no folder.
pub(crate) fn other_worktrees(tree: &Path) -> Vec<PathBuf> {
    let Some(common) = common_folder(tree) else { return Vec::new() };
    let entries = fs::read_dir(common.join("worktrees")).into_iter().flatten().flatten();
    let linked = entries.take(MAX_WORKTREES).filter_map(|entry| pointer(&entry.path(), "gitdir"));
    let all = linked.chain([common.clone()]).filter_map(|git| Some(git.parent()?.to_owned()));
    let (own, mut others): (Vec<PathBuf>, Vec<PathBuf>) = all
        .filter(|other| common_folder(other).as_ref() == Some(&common))
        .partition(|other| other == tree);
    others.sort();
    if own.is_empty() { Vec::new() } else { others }
}

/// Returns the git folder that all worktrees of a repository share.
fn common_folder(tree: &Path) -> Option<PathBuf> {
    let own = pointer(tree, ".git").or_else(|| tree.join(".git").canonicalize().ok())?;
    Some(pointer(&own, "commondir").unwrap_or(own))
}

/// Follows the path in a file of a folder.
fn pointer(folder: &Path, name: &str) -> Option<PathBuf> {
    let file = folder.join(name);
    file.metadata().ok().filter(|file| file.is_file() && file.len() <= MAX_PATH_BYTES as u64)?;
    let text = fs::read_to_string(file).ok()?;
    folder.join(text.trim_start_matches("gitdir:").trim()).canonicalize().ok()
}

/// Resolves the links in an absolute path. Its end need not exist: it may be a glob, or have a line number.
pub(super) fn resolved(text: &str) -> Option<PathBuf> {
    let path = Path::new(text);
    if !path.is_absolute() || text.len() > MAX_PATH_BYTES {
        return None;
    }
    let (start, real) = path.ancestors().find_map(|one| Some((one, one.canonicalize().ok()?)))?;
    let rest = path.strip_prefix(start).ok()?.components();
    let is_below = rest.clone().all(|part| part != Component::ParentDir);
    is_below.then(|| real.components().chain(rest).collect())
}

/// Whether a path that begins with `/` exists below a root, up to its first wildcard.
pub(crate) fn exists_below(root: &Path, text: &str) -> bool {
    let parts = text.split('/').take_while(|part| !part.contains(['*', '?', '{']));
    let path = parts.fold(root.to_owned(), |path, part| path.join(part));
    path.canonicalize().is_ok_and(|path| path.starts_with(root))
}
