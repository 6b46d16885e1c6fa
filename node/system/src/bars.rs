//! The progress bars on standard error, which log lines must not overwrite.

use std::sync::OnceLock;

use indicatif::MultiProgress;

/// The progress bars on the terminal, which must be hidden while a log line is written.
static BARS: OnceLock<MultiProgress> = OnceLock::new();

pub fn bars() -> &'static MultiProgress {
    BARS.get_or_init(MultiProgress::new)
}

/// Runs `write`, which writes to standard error, while all progress bars are hidden.
pub fn above_bars(write: impl FnOnce()) {
    match BARS.get() {
        Some(bars) => bars.suspend(write),
        None => write(),
    }
}
