//! Writes and reads the branch of a pull request. Equal inputs give equal commits.
//!
//! | commit | its tree |
//! |---|---|
//! | the tip | the changed files at the head of the pull request |
//! | its parent | the same files at the merge base |
//! | the root | the base branch's `.gitattributes` files that apply to them |

use std::collections::{BTreeSet, HashSet};
use std::time::{Duration, Instant};

use aeterna_index::{FileEntry, PullRequest};
use gix::hash::ObjectId;
use gix::objs::Kind;
use gix::objs::tree::EntryKind;

use crate::GitError;
use crate::commits::commit::{node, with_commit};
use crate::commits::commit_log::commit_log;
use crate::store::loose::LooseWriter;
use crate::store::mirror::Mirror;
use crate::trees::changes::{Side, changed_files};
use crate::trees::tree::{Trees, attach, unreadable};

const MAX_FILES: usize = 1000;
/// Limit on the old and new contents of the changed files together.
const MAX_MEBIBYTES: u64 = 32;
const MAX_COMMITS: usize = 10_000;
const MAX_FOLDERS: usize = 3 * MAX_FILES;
const MAX_DEPTH: usize = 100;
const MAX_PATH_BYTES: usize = 4096;
const MAX_FIRST_COMMITS: usize = 16;
const WALK_TIMEOUT: Duration = Duration::from_secs(60);
/// Header of a tip that holds its [`PullRequest`] as JSON.
const HEADER: &str = "pull-request";
const NOBODY: Signature<'static> = Signature { name: "aeterna", seconds: 0 };

#[derive(Clone, Copy)]
struct Signature<'a> {
    name: &'a str,
    seconds: i64,
}

/// The reason why a pull request is not indexed, for users.
pub type LeftOut = String;

/// The place where a pull request leaves its base branch.
pub struct ForkPoint {
    pub head: ObjectId,
    pub base: ObjectId,
    merge_base: Result<ObjectId, LeftOut>,
    /// The oldest commits that the base lacks. A fast-forward of the base moves the merge base only if it adds one of them.
    pub first_commits: Vec<String>,
}

impl ForkPoint {
    pub fn find(
        trees: &mut Trees<'_, '_>,
        head: ObjectId,
        base: ObjectId,
    ) -> Result<Self, GitError> {
        let until = Instant::now() + WALK_TIMEOUT;
        let log = commit_log(trees, head, Some(base), 0, MAX_COMMITS, until)?;
        let log =
            log.ok_or_else(|| unreadable(&head, "the search for its merge base takes too long"))?;
        let own: Vec<ObjectId> = log.commits.iter().filter_map(|one| one.id.parse().ok()).collect();
        let all = HashSet::<&ObjectId>::from_iter(&own);
        let mut first_commits = Vec::new();
        for id in own.iter().rev() {
            if first_commits.len() < MAX_FIRST_COMMITS
                && node(trees, *id)?
                    .is_some_and(|one| !one.parents.iter().any(|id| all.contains(id)))
            {
                first_commits.push(id.to_string());
            }
        }
        let merge_base = match log.divergence.and_then(|found| found.merge_base?.parse().ok()) {
            Some(_) if log.has_more => Err(format!("it has more than {MAX_COMMITS} commits")),
            Some(id) => Ok(id),
            None if log.is_cut_off => return Err(unreadable(&head, "its history is incomplete")),
            None => Err("it has no commit in common with its base branch".to_owned()),
        };
        Ok(Self { head, base, merge_base, first_commits })
    }

    /// Returns the commits that a base branch has gained. Returns `None` unless it is known to have lost none.
    pub fn gained_commits(
        trees: &mut Trees<'_, '_>,
        old: ObjectId,
        new: ObjectId,
    ) -> Result<Option<HashSet<String>>, GitError> {
        if trees.size(&old).is_none() {
            return Ok(None);
        }
        let until = Instant::now() + WALK_TIMEOUT;
        let log = commit_log(trees, new, Some(old), 0, MAX_COMMITS, until)?.filter(|log| {
            !log.has_more && log.divergence.as_ref().is_some_and(|found| found.behind == 0)
        });
        Ok(log.map(|log| log.commits.into_iter().map(|one| one.id).collect()))
    }
}

pub struct BranchWriter(LooseWriter);

impl BranchWriter {
    pub fn open(scratch: &Mirror) -> Result<Self, GitError> {
        LooseWriter::open(scratch, &[], 1).map(Self)
    }

    /// Returns the tip, and the size of the old and new contents.
    pub fn write(
        &self,
        trees: &mut Trees<'_, '_>,
        fork: &ForkPoint,
        about: &PullRequest,
    ) -> Result<Result<(ObjectId, u64), LeftOut>, GitError> {
        let old = match &fork.merge_base {
            Ok(commit) => trees.tree_of(commit)?,
            Err(reason) => return Ok(Err(reason.clone())),
        };
        let new = trees.tree_of(&fork.head)?;
        let (changes, is_complete) = changed_files(trees, Some(old), new)?;
        if changes.len() > MAX_FILES {
            return Ok(Err(format!("it changes more than {MAX_FILES} files")));
        }
        if !is_complete {
            return Ok(Err("its folders are damaged or too large to compare".to_owned()));
        }
        let old: Vec<Side> = changes.iter().filter_map(|change| change.old.clone()).collect();
        let new: Vec<Side> = changes.into_iter().filter_map(|change| change.new).collect();
        let mut bytes = 0_u64;
        let mut folders = BTreeSet::from([&b""[..]]);
        for Side { path, kind, id } in old.iter().chain(&new) {
            let slashes = || memchr::memchr_iter(b'/', path);
            if path.len() > MAX_PATH_BYTES || slashes().count() > MAX_DEPTH {
                return Ok(Err(format!(
                    "one of its paths has more than {MAX_PATH_BYTES} bytes or {MAX_DEPTH} folders"
                )));
            }
            folders.extend(slashes().map(|end| &path[..=end]));
            if *kind != EntryKind::Commit {
                bytes = bytes.saturating_add(trees.file_size(id)?);
            }
        }
        if folders.len() > MAX_FOLDERS {
            return Ok(Err(format!("it changes more than {MAX_FOLDERS} folders")));
        }
        if bytes > MAX_MEBIBYTES << 20 {
            return Ok(Err(format!("its changed files have more than {MAX_MEBIBYTES} MiB")));
        }
        let root =
            self.commit(&attribute_files(trees, fork.base, &folders)?, None, NOBODY, "\n")?;
        let parent = self.commit(&old, Some(root), NOBODY, "\n")?;
        let seconds = node(trees, fork.head)?.map_or(0, |head| head.seconds);
        let facts = serde_json::to_string(about).map_err(|error| {
            GitError::io("cannot write a commit to", self.0.path())(error.into())
        })?;
        let rest = format!("{HEADER} {facts}\n\n{}\n", about.title);
        let author = Signature { name: &about.author, seconds };
        Ok(Ok((self.commit(&new, Some(parent), author, &rest)?, bytes)))
    }

    pub(super) fn write_note(&self, message: &str) -> Result<ObjectId, GitError> {
        self.commit(&[], None, NOBODY, &format!("\n{message}"))
    }

    /// `rest` has further headers, an empty line, and the message.
    fn commit(
        &self,
        files: &[Side],
        parent: Option<ObjectId>,
        author: Signature<'_>,
        rest: &str,
    ) -> Result<ObjectId, GitError> {
        let tree = self.tree(files, 0)?;
        let parent = parent.map(|id| format!("parent {id}\n")).unwrap_or_default();
        let name = author.name.replace(['<', '>', '\n'], "");
        let by = format!("{name} <{name}> {} +0000", author.seconds.clamp(0, i64::from(i32::MAX)));
        let text = format!("tree {tree}\n{parent}author {by}\ncommitter {by}\n{rest}");
        self.0.write(Kind::Commit, text.as_bytes())
    }

    /// Writes the folder that the first `start` bytes of all paths name. The files must be sorted by path, which is
    /// also the order of git.
    fn tree(&self, mut files: &[Side], start: usize) -> Result<ObjectId, GitError> {
        let mut bytes = Vec::new();
        while let Some(Side { path, kind, id }) = files.first() {
            let (end, count, kind, id) = match memchr::memchr(b'/', &path[start..]) {
                None => (path.len(), 1, *kind, *id),
                Some(length) => {
                    let end = start + length;
                    let count = files.partition_point(|file| file.path.starts_with(&path[..=end]));
                    (end, count, EntryKind::Tree, self.tree(&files[..count], end + 1)?)
                }
            };
            let mode: &[u8] = kind.as_octal_str();
            bytes.extend([mode, b" ", &path[start..end], b"\0", id.as_bytes()].concat());
            files = &files[count..];
        }
        self.0.write(Kind::Tree, &bytes)
    }
}

/// Returns a commit's `.gitattributes` files in these folders, sorted by path.
fn attribute_files(
    trees: &mut Trees<'_, '_>,
    commit: ObjectId,
    folders: &BTreeSet<&[u8]>,
) -> Result<Vec<Side>, GitError> {
    let root = trees.tree_of(&commit)?;
    let paths = folders.iter().map(|folder| [*folder, b".gitattributes"].concat());
    let mut files = Vec::new();
    for path in BTreeSet::from_iter(paths) {
        if let Some((kind @ (EntryKind::Blob | EntryKind::BlobExecutable), id)) =
            trees.lookup(&root, &path)?
        {
            files.push(Side { path, kind, id });
        }
    }
    Ok(files)
}

/// Returns the pull request that a tip was written for.
pub fn pull_request_of(
    trees: &mut Trees<'_, '_>,
    tip: ObjectId,
) -> Result<Option<PullRequest>, GitError> {
    let found = with_commit(trees, tip, |commit, _| {
        serde_json::from_slice::<PullRequest>(commit.extra_headers().find(HEADER)?).ok()
    })?;
    Ok(found.flatten().map(|found| PullRequest { tip: tip.to_string(), ..found }))
}

/// Lists the files of a tip or of its parent, with the attributes that the base branch gives them.
pub fn pull_request_files(
    trees: &mut Trees<'_, '_>,
    commit: ObjectId,
) -> Result<Vec<FileEntry>, GitError> {
    let mut root = commit;
    while let Some(parent) = node(trees, root)?.and_then(|one| one.parents.first().copied()) {
        root = parent;
    }
    let rules = trees.list_plain(&root)?.files;
    let mut files = trees.list_plain(&commit)?.files;
    attach(&mut files, &trees.attribute_rules(&rules));
    Ok(files)
}
