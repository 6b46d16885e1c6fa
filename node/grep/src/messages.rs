//! Reports problems with single files, which do not end a search, and the explanations of `--debug`.

use std::fmt::Display;
use std::sync::atomic::{AtomicBool, Ordering};

use log::{Level, Log, Metadata, Record};

use crate::options::Options;

/// Prints the log of ripgrep's libraries, which names each skipped file with the rule or limit that applies.
struct LibraryLog;

impl Log for LibraryLog {
    fn enabled(&self, message: &Metadata<'_>) -> bool {
        let is_about_files =
            ["ignore", "grep_"].iter().any(|one| message.target().starts_with(one));
        is_about_files || log::max_level() == Level::Trace
    }

    fn log(&self, message: &Record<'_>) {
        print_if(self.enabled(message.metadata()), message.args());
    }

    fn flush(&self) {}
}

pub(crate) struct Messages {
    shows_errors: bool,
    shows_invalid_rules: bool,
    shows_debug: bool,
    has_error: AtomicBool,
}

impl Messages {
    pub(crate) fn new(options: &Options) -> Self {
        // A program that calls this crate keeps its own logger.
        if let Some(level) = options.log_level
            && log::set_logger(&LibraryLog).is_ok()
        {
            log::set_max_level(level.to_level_filter());
        }
        Self {
            shows_errors: !options.no_messages,
            shows_invalid_rules: !options.no_messages && !options.no_ignore_messages,
            shows_debug: options.log_level.is_some(),
            has_error: AtomicBool::new(false),
        }
    }

    /// Reports an error, which makes the exit status 2.
    pub(crate) fn error(&self, error: impl Display) {
        self.has_error.store(true, Ordering::Relaxed);
        print_if(self.shows_errors, error);
    }

    pub(crate) fn invalid_rules(&self, error: impl Display) {
        print_if(self.shows_invalid_rules, error);
    }

    pub(crate) fn debug(&self, text: impl Display) {
        print_if(self.shows_debug, text);
    }

    pub(crate) fn has_error(&self) -> bool {
        self.has_error.load(Ordering::Relaxed)
    }
}

fn print_if(is_shown: bool, text: impl Display) {
    if is_shown {
        // On a terminal, the lock keeps the message out of another thread's matches.
        let _matches = std::io::stdout().lock();
        eprintln!("aeterna: {text}");
    }
}
