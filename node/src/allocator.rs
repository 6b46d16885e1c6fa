//! Keeps the C library's allocator from holding on to large buffers after they are freed.

/// Gives each large allocation its own mapping, which the system reclaims when it is freed.
///
/// By default, glibc raises this limit to the size of the largest freed buffer, up to 32 MiB. After one large file was
/// indexed, such buffers would stay in the heap of each thread that used one.
pub fn configure() {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    {
        /// Larger than the buffers of a usual page of results, for which a new mapping would cost page faults.
        const LARGE_BYTES: libc::c_int = 2 << 20;
        // SAFETY: the calls take no pointers, and `main` makes them before it starts any thread.
        unsafe {
            libc::mallopt(libc::M_MMAP_THRESHOLD, LARGE_BYTES);
            libc::mallopt(libc::M_TRIM_THRESHOLD, 2 * LARGE_BYTES);
        }
    }
}
