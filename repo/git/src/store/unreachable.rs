//! Counts the objects of a mirror, and those that its tips reach. The difference is left by forced pushes and deleted branches.

use gix::hash::{ObjectId, oid};
use gix::odb::loose;
use gix::odb::pack::index;

use super::bundle::Git;
use super::mirror::{Mirror, folder_size};
use super::objects::indexes;
use super::repack::revisions;
use crate::GitError;

impl Mirror {
    pub fn object_bytes(&self) -> u64 {
        folder_size(&self.objects_path())
    }

    /// Returns the number of distinct objects, and the wrapping sum of their ids. Nothing may write to the mirror meanwhile.
    pub fn count_objects(&self) -> Result<(usize, u64), GitError> {
        // Eight bytes tell the objects of one repository apart, in a quarter of the memory.
        let prefix = |id: &oid| id.as_bytes().first_chunk().copied().map_or(0, u64::from_be_bytes);
        let loose = loose::Store::at(self.objects_path(), self.hash());
        let mut ids: Vec<u64> = loose.iter().flatten().map(|id| prefix(&id)).collect();
        for path in indexes(&self.objects_path())? {
            let index = index::File::at(&path, self.hash()).map_err(|error| {
                GitError::io("cannot read", &path)(std::io::Error::other(error.to_string()))
            })?;
            ids.extend((0..index.num_objects()).map(|place| prefix(index.oid_at_index(place))));
        }
        ids.sort_unstable();
        ids.dedup();
        Ok((ids.len(), ids.into_iter().fold(0, u64::wrapping_add)))
    }
}

impl Git<'_> {
    /// Walks the whole history.
    pub fn count_reachable(&self, mirror: &Mirror, tips: &[ObjectId]) -> Result<usize, GitError> {
        let mut command = self.command(mirror);
        command.args(["rev-list", "--objects", "--count", "--stdin"]);
        let printed = self.run(command, revisions(tips, &[]).as_bytes(), mirror.path())?;
        String::from_utf8_lossy(&printed).trim().parse().map_err(|_| GitError::Bundle {
            path: mirror.path().to_owned(),
            detail: "git has printed no count of objects".to_owned(),
        })
    }
}
