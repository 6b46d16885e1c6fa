//! Guesses whether pages are in memory, so that a warm search spends no time on advice to the kernel.
//!
//! Two signs show that they may not be: a thread has just waited for the disk, or a sample of a file is not in the page
//! cache. Each costs a system call, so each is looked at only now and then. A wrong guess only costs time.

use std::cell::Cell;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use memmap2::Mmap;
use xxhash_rust::xxh3::xxh3_64;

/// Microseconds between two looks at a thread's faults. Reading one page from a disk takes longer.
const FAULTS_INTERVAL: u64 = 50;
/// Microseconds between two samples of a file.
const SAMPLE_INTERVAL: u64 = 100_000;
/// Microseconds for which a sign counts.
const COLD_TIME: u64 = 1_000_000;
/// A multiple of the page size on all supported systems.
const ALIGNMENT: usize = 64 << 10;

static FAULTING_UNTIL: AtomicU64 = AtomicU64::new(0);

thread_local! {
    /// The time of the next look, and the number of major faults at the last one.
    static FAULTS: Cell<(u64, libc::c_long)> = const { Cell::new((0, 0)) };
}

fn now() -> u64 {
    static START: LazyLock<Instant> = LazyLock::new(Instant::now);
    START.elapsed().as_micros() as u64
}

/// Returns whether the process has recently waited for a mapped page, so that pages that it read before may be gone.
pub(super) fn is_faulting() -> bool {
    is_faulting_at(now())
}

fn is_faulting_at(now: u64) -> bool {
    let (next, before) = FAULTS.get();
    if now >= next {
        let faults = major_faults();
        FAULTS.set((now + FAULTS_INTERVAL, faults));
        if faults != before {
            FAULTING_UNTIL.store(now + COLD_TIME, Ordering::Relaxed);
        }
    }
    now < FAULTING_UNTIL.load(Ordering::Relaxed)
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

/// The outcome of the samples of one file.
#[derive(Default)]
pub(super) struct Samples {
    next: AtomicU64,
    cold_until: AtomicU64,
}

impl Samples {
    pub(super) fn may_be_cold(&self, map: &Mmap) -> bool {
        let now = now();
        if now >= self.next.load(Ordering::Relaxed) {
            self.next.store(now + SAMPLE_INTERVAL, Ordering::Relaxed);
            let sample = (xxh3_64(&now.to_le_bytes()) as usize).checked_rem(map.len());
            if sample.is_some_and(|at| !is_resident(map, at)) {
                self.cold_until.store(now + COLD_TIME, Ordering::Relaxed);
            }
        }
        is_faulting_at(now) || now < self.cold_until.load(Ordering::Relaxed)
    }
}

fn is_resident(map: &Mmap, at: usize) -> bool {
    let page = map[at / ALIGNMENT * ALIGNMENT..].as_ptr();
    let mut state = 0_u8;
    // SAFETY: the address is the start of a mapped page, and the call writes one byte for that page.
    let failed = unsafe { libc::mincore(page.cast_mut().cast(), 1, (&raw mut state).cast()) };
    failed == 0 && state & 1 == 1
}
