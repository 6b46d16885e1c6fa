//! Guesses whether pages are in memory, so that a warm search spends no time on advice to the kernel.
//!
//! A search counts as warm until the first major fault since its start, on any thread that reads the index. So a cold
//! one pays for a few unannounced reads. A wrong guess only costs time.
#![allow(unsafe_code, reason = "a system call")]

use std::cell::Cell;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use crate::remote::wait;

/// Microseconds between two looks at a thread's faults, each a system call. Reading one page from a disk takes longer.
const FAULTS_INTERVAL: u64 = 50;
/// Microseconds for which a fault counts outside of searches.
const COLD_TIME: u64 = 1_000_000;

/// The time at which a fault was last noticed.
static LAST_FAULT: AtomicU64 = AtomicU64::new(0);

thread_local! {
    /// The time of the last look, and the number of major faults then.
    static FAULTS: Cell<(u64, libc::c_long)> = const { Cell::new((0, 0)) };
}

fn microseconds(time: Instant) -> u64 {
    static START: LazyLock<Instant> = LazyLock::new(Instant::now);
    time.saturating_duration_since(*START).as_micros() as u64
}

/// Returns whether a mapped page had to be read from the disk lately, so that others may be absent too.
pub(crate) fn is_faulting() -> bool {
    let now = microseconds(Instant::now());
    let since = wait::started().map_or(now.saturating_sub(COLD_TIME), microseconds);
    if LAST_FAULT.load(Ordering::Relaxed) > since {
        return true;
    }
    let (looked, before) = FAULTS.get();
    if looked >= since && now < looked + FAULTS_INTERVAL {
        return false;
    }
    let faults = major_faults();
    FAULTS.set((now, faults));
    // Faults since an older look may be those of earlier work.
    let has_faulted = looked >= since && faults != before;
    if has_faulted {
        LAST_FAULT.store(now, Ordering::Relaxed);
    }
    has_faulted
}

fn major_faults() -> libc::c_long {
    // The sum of a process takes longer with each of its threads.
    #[cfg(target_os = "linux")]
    let who = libc::RUSAGE_THREAD;
    #[cfg(not(target_os = "linux"))]
    let who = libc::RUSAGE_SELF;
    // SAFETY: `rusage` consists of integers, and the call only writes to it. After a failure, they are still zero.
    unsafe {
        let mut usage: libc::rusage = std::mem::zeroed();
        libc::getrusage(who, &raw mut usage);
        usage.ru_majflt
    }
}
