//! Keeps the C library's allocator from holding on to memory after it is freed.
#![allow(unsafe_code, reason = "calls the C library's allocator")]

/// After indexing this many bytes of content, the allocator may hold enough freed memory to be worth releasing.
const MUCH_CONTENT: u64 = 16 << 20;

/// Gives each large allocation its own mapping, which the system reclaims when it is freed.
///
/// By default, glibc raises this limit to the size of the largest freed buffer, up to 32 MiB. After one large file was
/// indexed, such buffers would stay in the heap of each thread that used one.
///
/// The setting holds for the whole process. Call this at the start of `main`, before any thread is started.
pub fn configure_allocator() {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    {
        /// Larger than the buffers of a usual page of results, for which a new mapping would cost page faults.
        const LARGE_BYTES: libc::c_int = 2 << 20;
        // SAFETY: the calls take no pointers, and glibc changes the limits under its lock.
        unsafe {
            libc::mallopt(libc::M_MMAP_THRESHOLD, LARGE_BYTES);
            libc::mallopt(libc::M_TRIM_THRESHOLD, 2 * LARGE_BYTES);
        }
    }
}

pub(crate) fn release_memory_of(content: u64) {
    if content >= MUCH_CONTENT {
        release_memory();
    }
}

/// Returns freed memory to the system. The C library keeps memory that many threads freed, so a server would otherwise
/// hold the peak of its largest repository or answer forever.
pub fn release_memory() {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    // SAFETY: a plain call of the C library, safe from any thread.
    unsafe {
        libc::malloc_trim(0);
    }
}
