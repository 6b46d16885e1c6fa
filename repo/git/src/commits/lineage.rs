//! Tells forks and copies of a repository from unrelated repositories.

use std::path::Path;

use gix::hash::ObjectId;

use super::commit;
use crate::fetching::fetch::{FetchContext, MirrorPaths, WantedRefs, fetch, remove_folder};
use crate::fetching::local::LocalSource;
use crate::fetching::login::Remote;
use crate::fetching::own_files::OwnFiles;
use crate::store::mirror::Mirror;
use crate::store::objects::ObjectDb;
use crate::trees::tree::Trees;
use crate::{GitError, RemoteUrl};

const CACHE_BYTES: usize = 4 << 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lineage {
    /// HEAD has no commit.
    Empty,
    Known {
        /// The end of HEAD's chain of first parents, which forks have in common.
        root: ObjectId,
        /// HEAD's tree, which copies without the history have in common.
        tree: ObjectId,
    },
    /// The history is shallow, or could not be read.
    Unknown,
}

impl Lineage {
    pub fn is_related(self, other: Self) -> bool {
        match (self, other) {
            (Self::Known { root, tree }, Self::Known { root: its_root, tree: its_tree }) => {
                root == its_root || tree == its_tree
            }
            _ => false,
        }
    }

    pub fn of_mirror(mirror: &Mirror, stop: &dyn Fn() -> bool) -> Result<Self, GitError> {
        Self::read(&mirror.objects(CACHE_BYTES)?, mirror.refs()?.head, stop)
    }

    /// Reads a local repository in place. Others are fetched into `place`, within the limits of `context`, and removed.
    pub fn of_remote(
        remote: &Remote<'_>,
        place: MirrorPaths<'_>,
        context: &FetchContext<'_>,
    ) -> Result<Self, GitError> {
        if let RemoteUrl::Local(path) = remote.url {
            return Self::of_local(path, context.stop);
        }
        let wanted = WantedRefs { globs: &[], pinned: &[] };
        let read = fetch(&OwnFiles::default(), remote, place, wanted, true, context)
            .and_then(|fetched| Self::of_mirror(&fetched.mirror, context.stop));
        remove_folder(place.temporary)?;
        remove_folder(place.home)?;
        read
    }

    fn of_local(path: &Path, stop: &dyn Fn() -> bool) -> Result<Self, GitError> {
        let source = LocalSource::open_for(path, &[])?;
        let folders = source.objects();
        let Some((own, borrowed)) = folders.split_first() else { return Ok(Self::Unknown) };
        let objects = ObjectDb::open_with(own, borrowed, source.hash, CACHE_BYTES)?;
        Self::read(&objects, source.refs.head, stop)
    }

    fn read(
        objects: &ObjectDb,
        head: Option<ObjectId>,
        stop: &dyn Fn() -> bool,
    ) -> Result<Self, GitError> {
        let Some(mut root) = head else { return Ok(Self::Empty) };
        let mut reader = objects.reader();
        let mut trees = Trees::new(&mut reader, usize::MAX, stop);
        let tree = trees.tree_of(&root)?;
        while let Some(node) = commit::node(&mut trees, root)? {
            match node.parents.first() {
                Some(parent) => root = *parent,
                None => return Ok(Self::Known { root, tree }),
            }
        }
        Ok(Self::Unknown)
    }
}
