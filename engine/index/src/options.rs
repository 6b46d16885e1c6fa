//! Limits and options of indexing, and control of its priority.
#![allow(unsafe_code, reason = "a system call")]

/// Options of a shard. The defaults suit machines of any size.
#[derive(Clone, Debug)]
pub struct ShardOptions {
    /// Threads for one update.
    pub threads: usize,
    /// Size limit for files. Larger files are searchable only by path.
    pub max_file_bytes: u64,
    /// Largest number of units (16 KiB of content each) in a segment. The memory for indexing and the duration of a
    /// merge grow with it.
    pub max_segment_units: u32,
    /// Number of segments of similar size that are merged into one.
    pub merge_factor: usize,
    /// `nice` value of indexing threads, so that searches come first. 0 leaves the threads unchanged.
    pub nice: i32,
    /// Limit on the work of finding the symbols of one file: 500 is the usual limit, 1000 allows twice as much. It
    /// counts steps instead of time, so that the symbols of a file do not depend on the machine's load; see
    /// [`aeterna_syntax::Limits::time`].
    pub symbol_timeout_ms: u64,
}

impl Default for ShardOptions {
    fn default() -> Self {
        Self {
            threads: std::thread::available_parallelism().map_or(1, usize::from),
            max_file_bytes: 256 << 20,
            max_segment_units: 1 << 18,
            merge_factor: 8,
            nice: 15,
            symbol_timeout_ms: 500,
        }
    }
}

impl ShardOptions {
    /// Size limit for contents. Offsets in a document have 32 bits.
    pub(crate) fn content_limit(&self) -> u64 {
        self.max_file_bytes.min(u64::from(u32::MAX) / 2)
    }
}

/// Receives the progress of indexing and can cancel it.
pub trait ProgressSink: Sync {
    /// Reports the contents and bytes that were read, and the number of contents to read.
    fn progress(&self, contents_done: u64, contents_total: u64, bytes_done: u64);
    /// Whether to stop. The update then fails with [`crate::IndexError::Cancelled`].
    fn cancelled(&self) -> bool;
}

/// A [`ProgressSink`] that ignores progress and never cancels.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoProgress;

impl ProgressSink for NoProgress {
    fn progress(&self, _: u64, _: u64, _: u64) {}
    fn cancelled(&self) -> bool {
        false
    }
}

/// Sets the calling thread's `nice` value, so that searches come first. If the system refuses, the thread keeps its
/// priority. A positive value never raises the priority, even for root.
pub fn yield_to_searches(nice: i32) {
    #[cfg(target_os = "linux")]
    if nice != 0 {
        // SAFETY: plain system calls without pointers; on Linux PRIO_PROCESS takes a thread's id.
        unsafe {
            let thread = libc::syscall(libc::SYS_gettid) as libc::id_t;
            if nice < 0 || libc::getpriority(libc::PRIO_PROCESS, thread) < nice {
                libc::setpriority(libc::PRIO_PROCESS, thread, nice);
            }
        }
    }
    #[cfg(not(target_os = "linux"))]
    let _ = nice;
}
