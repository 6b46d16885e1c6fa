//! The commits and commit times of branches and tags.
//!
//! Every sync needs them for all selected revisions. An object never changes, so a mirror with many revisions stores the
//! answers in a file, and a sync reads only the objects of those that moved.

use std::collections::HashMap;
use std::fs;

use gix::hash::ObjectId;
use gix::objs::{CommitRef, Kind, TagRefIter};

use super::mirror::{Mirror, write_durably};
use super::objects::{ObjectDb, ObjectReader};
use super::refs::SelectedRevision;

/// For each target: its id, the id of its commit, and the commit's time in eight bytes.
const FILE: &str = "tip-commits";
/// The file is written again when it lacks this many targets.
const MIN_UNSTORED: usize = 64;
/// Maximum size of a commit or tag that is read for its date, in bytes.
const MAX_COMMIT: u64 = 1 << 20;
const MAX_TAG_DEPTH: usize = 16;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Tip {
    pub commit: ObjectId,
    /// Commit time, in seconds since 1970.
    pub seconds: i64,
}

/// Tips by the id of a commit or tag object.
#[derive(Debug, Default)]
pub struct Tips(HashMap<ObjectId, Tip>);

impl Tips {
    /// Returns the tips in a mirror's file. Without a readable file there are none.
    pub fn stored(mirror: &Mirror) -> Self {
        let bytes = fs::read(mirror.path().join(FILE)).unwrap_or_default();
        let length = mirror.hash().len_in_bytes();
        let parse = |record: &[u8]| {
            let id = |at: usize| ObjectId::try_from(&record[at..at + length]).ok();
            let seconds = i64::from_le_bytes(*record.last_chunk()?);
            Some((id(0)?, Tip { commit: id(length)?, seconds }))
        };
        Self(bytes.chunks_exact(2 * length + 8).filter_map(parse).collect())
    }

    /// Returns the tips of the selected revisions, and reads those that `self` lacks. A revision that leads to no
    /// readable commit is left out.
    #[must_use]
    pub fn updated(
        self,
        mirror: &Mirror,
        objects: &ObjectDb,
        selected: &[SelectedRevision],
    ) -> Self {
        let mut tips = HashMap::with_capacity(selected.len());
        let mut unstored = 0;
        let mut reader = objects.reader();
        for SelectedRevision { target, .. } in selected {
            let stored = self.get(target).filter(|tip| objects.has(&tip.commit));
            if let Some(tip) = stored.or_else(|| read_tip(&mut reader, *target))
                && tips.insert(*target, tip).is_none()
            {
                unstored += usize::from(stored.is_none());
            }
        }
        if unstored >= MIN_UNSTORED {
            let mut bytes = Vec::new();
            for (target, Tip { commit, seconds }) in &tips {
                bytes.extend_from_slice(target.as_bytes());
                bytes.extend_from_slice(commit.as_bytes());
                bytes.extend_from_slice(&seconds.to_le_bytes());
            }
            if let Err(error) = write_durably(&mirror.path().join(FILE), &bytes) {
                tracing::warn!(%error, "the next sync reads all branches and tags again");
            }
        }
        Self(tips)
    }

    pub fn get(&self, target: &ObjectId) -> Option<Tip> {
        self.0.get(target).copied()
    }

    /// Returns the time of each tip's commit.
    pub(crate) fn times(&self) -> HashMap<ObjectId, i64> {
        self.0.values().map(|tip| (tip.commit, tip.seconds)).collect()
    }
}

/// Returns the time of a commit, or of the commit that a tag leads to, in seconds since 1970;
/// `None` if it cannot be read.
pub fn committed_at(reader: &mut ObjectReader<'_>, id: ObjectId) -> Option<i64> {
    read_tip(reader, id).map(|tip| tip.seconds)
}

pub(crate) fn read_tip(reader: &mut ObjectReader<'_>, mut id: ObjectId) -> Option<Tip> {
    let mut bytes = Vec::new();
    for _ in 0..MAX_TAG_DEPTH {
        match reader.read(&id, MAX_COMMIT, &mut bytes).ok()? {
            Kind::Commit => {
                let commit = CommitRef::from_bytes(&bytes, id.kind()).ok()?;
                return Some(Tip { commit: id, seconds: commit.committer().ok()?.seconds() });
            }
            Kind::Tag => id = TagRefIter::from_bytes(&bytes, id.kind()).target_id().ok()?,
            Kind::Tree | Kind::Blob => return None,
        }
    }
    None
}
