//! Follows an agent of `aeterna mcp --local` into the worktrees of its repository.
//!
//! An absolute path chooses the worktree of its call and of later ones, because answers print relative paths, which the
//! agent sends back. Each call keeps the worktree that it began with.

mod disk;
mod paths;

use std::path::{Path, PathBuf};

use aeterna_node_api::pasted::may_be_pasted;
use tokio::task::spawn_blocking;

use self::paths::AbsolutePath;
use super::api::{Api, Checkout, Failure};
use super::query::tool_query;
use super::rows::one_line;
use super::tools::Arguments;

/// Maximum number of inner worktrees that an answer names.
const MAX_NAMED: usize = 5;

/// What a connection remembers between calls.
#[derive(Clone, Debug, Default)]
pub(crate) struct Whereabouts {
    /// The repositories of the project in which the command was started.
    project: Vec<Checkout>,
    /// `None` stands for that project.
    worktree: Option<PathBuf>,
}

#[derive(Debug)]
pub(crate) struct Choice {
    pub whereabouts: Whereabouts,
    /// Whether the worktree is another one than before the call.
    pub has_moved: bool,
    /// The line that names the worktree, if there are several.
    label: Option<String>,
    paths: Vec<AbsolutePath>,
}

impl Whereabouts {
    /// Chooses the worktree for a call. `start` is the folder of `api`.
    pub(crate) async fn choose(
        mut self,
        api: &impl Api,
        start: &Path,
        arguments: &Arguments,
    ) -> Result<Choice, Failure> {
        // Asking would switch the server's default branch away from the chosen worktree.
        if self.worktree.is_none() {
            self.project = api.checkouts().await?;
        }
        let start = start.to_owned();
        let arguments = arguments.clone();
        let chosen = spawn_blocking(move || self.choose_on_disk(&start, &arguments)).await;
        chosen.map_err(|error| Failure(format!("cannot read the worktrees: {error}")))?
    }

    fn choose_on_disk(&self, start: &Path, arguments: &Arguments) -> Result<Choice, Failure> {
        let roots = Vec::from_iter(self.project.iter().map(|one| one.root.as_path()));
        let home = innermost(&roots, start).unwrap_or(start);
        let mut others = disk::other_worktrees(home);
        // In a folder of clones, a path into one of them must not hide the rest.
        let nested = roots.iter().flat_map(|root| disk::other_worktrees(root));
        others.extend(nested.filter(|tree| !roots.contains(&tree.as_path())));
        let open = Vec::from_iter(others.iter().map(PathBuf::as_path).chain([home]));
        let last = self.worktree.as_deref().unwrap_or(home);
        let current = if open.contains(&last) { last } else { home };
        let paths = paths::find(arguments, &open, current)?;
        let wanted = paths.iter().filter(|one| !one.is_negated);
        let mut named = Vec::from_iter(wanted.filter_map(|one| innermost(&open, &one.path)));
        named.dedup();
        let tree = match named.as_slice() {
            [] => in_pasted_text(arguments, &open).unwrap_or(current),
            [only] => *only,
            _ => {
                return Err(Failure(
                    "the paths are in several worktrees; make a call for each".to_owned(),
                ));
            }
        };
        let mut remark = match (current == last, named.is_empty()) {
            (false, _) => format!(" ({} is gone)", last.display()),
            (true, true) => " (an absolute path chooses another, also after `path:`)".to_owned(),
            (true, false) => String::new(),
        };
        // A worktree in a folder that is not ignored is also searched as a part of the project.
        let inner = self.project.iter().filter(|one| tree == home && others.contains(&one.root));
        for one in inner.take(MAX_NAMED) {
            remark.push_str(&format!("; {} is {}", one.repository, one.root.display()));
        }
        let label = (open.len() > 1 || current != last)
            .then(|| one_line(&format!("Worktree {}{remark}", tree.display())));
        let worktree = (tree != home).then(|| tree.to_owned());
        let whereabouts = Self { project: self.project.clone(), worktree };
        Ok(Choice { whereabouts, has_moved: tree != last, label, paths })
    }
}

impl Choice {
    /// Rewrites the arguments for the worktree. Returns its API, unless that is `api`.
    pub(crate) async fn apply<A: Api>(
        self,
        api: &A,
        arguments: &mut Arguments,
    ) -> Result<Option<A>, Failure> {
        let other = self.whereabouts.worktree.and_then(|tree| api.in_folder(&tree));
        if !self.paths.is_empty() {
            let checkouts = other.as_ref().unwrap_or(api).checkouts().await?;
            paths::rewrite(arguments, &self.paths, &checkouts)?;
        }
        arguments.worktree = self.label;
        Ok(other)
    }
}

fn innermost<'a>(folders: &[&'a Path], path: &Path) -> Option<&'a Path> {
    let around = folders.iter().copied().filter(|folder| path.starts_with(folder));
    around.max_by_key(|folder| folder.as_os_str().len())
}

/// Returns the worktree whose files a pasted trace names.
fn in_pasted_text<'a>(arguments: &Arguments, trees: &[&'a Path]) -> Option<&'a Path> {
    let text = arguments.text("query")?;
    let named = trees.iter().copied().filter(|tree| text.contains(&format!("{}/", tree.display())));
    let innermost = named.max_by_key(|tree| tree.as_os_str().len())?;
    if may_be_pasted(&tool_query(text)) { Some(innermost) } else { None }
}
