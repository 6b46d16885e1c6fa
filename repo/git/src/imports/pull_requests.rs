//! A mirror that holds only the files that the open pull requests of a repository change.
//!
//! Pull requests are fetched into a scratch mirror, which borrows the objects of the code's mirror. Their
//! [branches](branch) are written there, and only the objects of these branches are kept.

mod branch;

use std::collections::{BTreeMap, HashSet};
use std::fs::{self, OpenOptions};
use std::io::Write;
use std::path::Path;

use gix::bstr::{BString, ByteSlice};
use gix::hash::{Kind as HashKind, ObjectId};
use gix::objs::tree::EntryKind;

pub use self::branch::{BranchWriter, ForkPoint, LeftOut, pull_request_files, pull_request_of};
use crate::GitError;
use crate::commits::commit::{node, with_commit};
use crate::fetching::fetch::{FetchContext, Fetched, MirrorPaths, Target, remove_folder};
use crate::fetching::login::Remote;
use crate::fetching::remote::RemoteClient;
use crate::store::bundle::Git;
use crate::store::mirror::Mirror;
use crate::store::objects::ALTERNATES;
use crate::store::refs::RefSnapshot;
use crate::trees::tree::Trees;

/// Ref of a commit whose message is the manager's state. Unlike a file, it changes atomically with the branches, and
/// reaches cold storage with them.
const STATE_REF: &str = "refs/aeterna/pull-requests";
const CACHE_BYTES: usize = 16 << 20;

/// Returns the state that [`ScratchMirror::finish`] has stored, unless it is missing or damaged.
pub fn pull_request_state(mirror: &Mirror) -> Result<Option<Vec<u8>>, GitError> {
    let Some(id) = mirror.refs()?.refs.remove(STATE_REF.as_bytes().as_bstr()) else {
        return Ok(None);
    };
    let objects = mirror.objects(1)?;
    let mut reader = objects.reader();
    with_commit(&mut Trees::new(&mut reader, 0, &|| false), id, |commit, _| commit.message.to_vec())
}

pub struct ScratchMirror {
    pub mirror: Mirror,
}

impl ScratchMirror {
    /// Replaces the folder by an empty mirror. The caller removes it.
    pub fn create(folder: &Path, hash: HashKind, code: Option<&Mirror>) -> Result<Self, GitError> {
        remove_folder(folder)?;
        let mirror = Mirror::create_unsynced(folder, hash)?;
        if let Some(code) = code {
            let path = mirror.objects_path().join(ALTERNATES);
            fs::write(&path, code.objects_path().as_os_str().as_encoded_bytes())
                .map_err(GitError::io("cannot write", path))?;
        }
        Ok(Self { mirror })
    }

    /// Returns those of the refs with these full names that the remote has. With `receive`, also fetches their objects.
    pub fn request(
        &self,
        remote: &Remote<'_>,
        names: &[String],
        receive: bool,
        context: &FetchContext<'_>,
    ) -> Result<BTreeMap<BString, ObjectId>, GitError> {
        // A name must not act as a pattern, nor name a destination.
        let mut names = names.to_vec();
        names.retain(|name| {
            name.starts_with("refs/")
                && gix::validate::reference::name(name.as_bytes().as_bstr()).is_ok()
        });
        names.sort();
        names.dedup();
        if names.is_empty() {
            return Ok(BTreeMap::new());
        }
        Ok(RemoteClient { remote, mirror: &self.mirror, context }.exact(&names, receive)?.refs)
    }

    /// Makes later fetches build on these branches, and fail at a larger object. A small pack can inflate to any size.
    pub fn prepare_for_heads(
        &self,
        mut bases: BTreeMap<BString, ObjectId>,
        max_object_bytes: u64,
    ) -> Result<(), GitError> {
        let objects = self.mirror.objects(1)?;
        bases.retain(|_, id| objects.has(id));
        self.mirror.write_refs(&RefSnapshot { refs: bases, ..RefSnapshot::default() })?;
        let path = self.mirror.path().join("config");
        let text = format!("[gitoxide \"objects\"]\n\tallocLimit = {max_object_bytes}\n");
        let file = OpenOptions::new().append(true).open(&path);
        file.and_then(|mut file| file.write_all(text.as_bytes()))
            .map_err(GitError::io("cannot write", path))
    }

    /// Gives the `existing` mirror, or a new one, exactly these branches and this state.
    pub fn finish(
        &self,
        git: &Git<'_>,
        place: MirrorPaths<'_>,
        existing: Option<Mirror>,
        mut refs: RefSnapshot,
        state: &str,
    ) -> Result<Fetched, GitError> {
        refs.refs.insert(STATE_REF.into(), BranchWriter::open(&self.mirror)?.write_note(state)?);
        let target = Target::new(place, existing, self.mirror.hash())?;
        let missing = self.missing_objects(&target.mirror, &refs, git.stop)?;
        if !missing.is_empty() {
            let before = target.mirror.pack_files()?;
            let mut command = git.command(&self.mirror);
            command.args(["pack-objects", "-q", "--delta-base-offset"]);
            command.arg(target.mirror.objects_path().join("pack/pack"));
            git.run(command, missing.as_bytes(), self.mirror.path())?;
            target.mirror.remove_leftovers()?;
            target.mirror.sync_except(&before)?;
        }
        Fetched::of_mirror(target.finish(place, &refs)?)
    }

    /// Lists the objects of `refs` that `target` lacks, with the file names by which `git` finds similar ones.
    fn missing_objects(
        &self,
        target: &Mirror,
        refs: &RefSnapshot,
        stop: &dyn Fn() -> bool,
    ) -> Result<String, GitError> {
        let objects = self.mirror.objects(CACHE_BYTES)?;
        let held = target.objects(1)?;
        let mut reader = objects.reader();
        let mut trees = Trees::new(&mut reader, usize::MAX, stop);
        let commit = |id: &ObjectId| (Vec::<u8>::new(), EntryKind::Commit, *id);
        let mut next: Vec<_> = refs.refs.values().map(commit).collect();
        let mut list = String::new();
        let mut seen = HashSet::new();
        while let Some((name, kind, id)) = next.pop() {
            if held.has(&id) || !seen.insert(id) {
                continue;
            }
            // `git` reads lines of a limited length, and compares only the ends of names.
            list += &format!("{id} {}\n", name[name.len().saturating_sub(16)..].escape_ascii());
            if kind == EntryKind::Commit {
                next.push((name, EntryKind::Tree, trees.tree_of(&id)?));
                next.extend(node(&mut trees, id)?.iter().flat_map(|one| &one.parents).map(commit));
            } else if kind == EntryKind::Tree {
                // The commit of a submodule is in another repository.
                let children = trees.children(&id)?.into_iter();
                next.extend(children.filter(|(_, kind, _)| *kind != EntryKind::Commit));
            }
        }
        Ok(list)
    }
}
