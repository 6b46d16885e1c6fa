//! The attributes by which a file is known to be unchanged.

use std::fs::Metadata;
use std::os::unix::fs::MetadataExt;
use std::time::SystemTime;

const NANOSECONDS: i64 = 1_000_000_000;
/// Longest tick of the clock of a file system, in nanoseconds, if its times have fractions of a second and if not.
const FINE_TICK: i64 = 50_000_000;
const COARSE_TICK: i64 = 2 * NANOSECONDS + FINE_TICK;

/// The identity, size and times of a file. The default is that of a file whose attributes cannot be read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stamp {
    pub inode: u64,
    pub size: u64,
    /// Nanoseconds since 1970.
    pub modified: i64,
    /// Time of the last change of content or attributes, which programs cannot set.
    pub changed: i64,
}

impl Stamp {
    pub fn of(file: &Metadata) -> Self {
        Self {
            inode: file.ino(),
            size: file.len(),
            modified: nanoseconds(file.mtime(), file.mtime_nsec()),
            changed: nanoseconds(file.ctime(), file.ctime_nsec()),
        }
    }

    #[allow(clippy::unnecessary_cast, reason = "the types of the fields depend on the system")]
    pub(crate) fn from_stat(file: &rustix::fs::Stat) -> Self {
        Self {
            inode: file.st_ino as u64,
            size: file.st_size as u64,
            modified: nanoseconds(file.st_mtime as i64, file.st_mtime_nsec as i64),
            changed: nanoseconds(file.st_ctime as i64, file.st_ctime_nsec as i64),
        }
    }

    /// Returns whether any change after `read_at` gives the file another stamp. A second change within the same tick of
    /// the clock may not, as git's documentation explains under "racy git".
    pub fn is_settled(&self, read_at: SystemTime) -> bool {
        let now = read_at.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
        let tick = if self.changed % NANOSECONDS == 0 { COARSE_TICK } else { FINE_TICK };
        i64::try_from(now.as_nanos()).is_ok_and(|now| now.saturating_sub(self.changed) > tick)
    }
}

fn nanoseconds(seconds: i64, rest: i64) -> i64 {
    seconds.wrapping_mul(NANOSECONDS).wrapping_add(rest)
}
