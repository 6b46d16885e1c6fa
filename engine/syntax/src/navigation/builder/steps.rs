//! Limits the work of reading one syntax tree.
//!
//! A reader may look through a node's children once for each of them, as in `int a, b, c, …`, which is quadratic. The
//! counter belongs to the thread because the helpers for nodes have no builder.

use std::cell::Cell;

/// Ordinary code takes a few steps for each byte.
const STEPS_PER_BYTE: usize = 32;
const STEPS_PER_FILE: usize = 1 << 20;

thread_local! {
    static LEFT: Cell<usize> = const { Cell::new(0) };
}

/// Runs `read` with the limit for a text of this size. Returns false if it reached the limit, and so missed nodes.
pub(super) fn limited(bytes: usize, read: impl FnOnce()) -> bool {
    LEFT.set(STEPS_PER_FILE + bytes * STEPS_PER_BYTE);
    read();
    LEFT.get() > 0
}

/// Charges `steps` to the current thread's counter. Returns false if the limit is exceeded.
pub(super) fn take(steps: usize) -> bool {
    LEFT.set(LEFT.get().saturating_sub(steps));
    LEFT.get() > 0
}
