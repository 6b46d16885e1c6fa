//! Shows the progress of a long command: a bar on a terminal, an occasional line elsewhere.

use std::io::{self, IsTerminal};
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressStyle};
use parking_lot::Mutex;

/// Interval of progress lines if there is no terminal.
const LINE_EVERY: Duration = Duration::from_secs(10);

/// Dropping it removes the bar.
pub(super) struct Progress {
    bar: Option<ProgressBar>,
    line: Mutex<Instant>,
    unit: &'static str,
}

impl Progress {
    pub(super) fn new(unit: &'static str) -> Self {
        let bar = io::stderr().is_terminal().then(|| {
            let template = ["{spinner} {msg} [{bar:20}] {pos} of {len} ", unit].concat();
            let style = ProgressStyle::with_template(&template)
                .unwrap_or_else(|_| ProgressStyle::default_spinner());
            ProgressBar::new(0).with_style(style.progress_chars("=> "))
        });
        Self { bar, line: Mutex::new(Instant::now()), unit }
    }

    pub(super) fn update(&self, done: u64, total: u64, message: String) {
        if let Some(bar) = &self.bar {
            bar.set_length(total);
            bar.set_position(done);
            bar.set_message(message);
            return;
        }
        let mut last = self.line.lock();
        if last.elapsed() >= LINE_EVERY {
            *last = Instant::now();
            eprintln!("{done} of {total} {}; {message}", self.unit);
        }
    }
}
