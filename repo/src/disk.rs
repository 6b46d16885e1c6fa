//! Measures the used and free space and inodes of a file system.

use std::io;
use std::path::Path;
use std::sync::Arc;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DiskSpace {
    /// Bytes in use plus `free`.
    pub total: u64,
    /// Bytes that this process may still use.
    pub free: u64,
}

impl DiskSpace {
    pub fn of(folder: &Path) -> io::Result<Self> {
        let stats = rustix::fs::statvfs(folder)?;
        Ok(Self {
            // Like `df`, leave out the blocks reserved for root.
            total: (stats.f_blocks.saturating_sub(stats.f_bfree))
                .saturating_add(stats.f_bavail)
                .saturating_mul(stats.f_frsize),
            free: stats.f_bavail.saturating_mul(stats.f_frsize),
        })
    }

    /// Returns the used percentage, rounded down; 0 if the total is 0.
    pub fn used_percent(self) -> u64 {
        let used = u128::from(self.total.saturating_sub(self.free));
        u64::try_from(used * 100 / u128::from(self.total.max(1))).unwrap_or(100)
    }
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct DiskUsage {
    pub(crate) space: DiskSpace,
    /// 0 on a file system that has no fixed number of inodes.
    pub(crate) inodes_percent: u64,
    pub(crate) is_read_only: bool,
}

impl DiskUsage {
    fn measure(folder: &Path) -> io::Result<Self> {
        let stats = rustix::fs::statvfs(folder)?;
        let used = stats.f_files.saturating_sub(stats.f_ffree);
        let inodes = DiskSpace { total: used.saturating_add(stats.f_favail), free: stats.f_favail };
        Ok(Self {
            space: DiskSpace::of(folder)?,
            inodes_percent: inodes.used_percent(),
            is_read_only: stats.f_flag.contains(rustix::fs::StatVfsMountFlags::RDONLY),
        })
    }

    pub(crate) fn percent(self) -> u64 {
        self.space.used_percent().max(self.inodes_percent)
    }
}

type Probe = dyn Fn(&Path) -> io::Result<DiskUsage> + Send + Sync;

/// Source of disk usage, which tests replace.
#[derive(Clone, derive_more::Debug)]
#[debug("DiskProbe")]
pub struct DiskProbe(Arc<Probe>);

impl DiskProbe {
    /// `measure` returns the space, and the percentage of used inodes.
    pub fn new(
        measure: impl Fn(&Path) -> io::Result<(DiskSpace, u64)> + Send + Sync + 'static,
    ) -> Self {
        Self(Arc::new(move |folder| {
            let (space, inodes_percent) = measure(folder)?;
            Ok(DiskUsage { space, inodes_percent, is_read_only: false })
        }))
    }

    pub(crate) fn measure(&self, folder: &Path) -> io::Result<DiskUsage> {
        (self.0)(folder)
    }
}

impl Default for DiskProbe {
    fn default() -> Self {
        Self(Arc::new(DiskUsage::measure))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn used_percent_is_relative_to_usable_space() {
        let percent = |total, free| DiskSpace { total, free }.used_percent();
        assert_eq!((percent(0, 0), percent(100, 100), percent(1000, 49)), (0, 0, 95));
        assert_eq!((percent(100, 0), percent(u64::MAX, 0)), (100, 100));
        let here = DiskSpace::of(&std::env::temp_dir()).unwrap();
        assert!(here.total >= here.free && here.total > 0, "{here:?}");
    }
}
