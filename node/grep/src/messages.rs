//! Reports problems with single files, which do not end a search.

use std::fmt::Display;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::options::Options;

pub struct Messages {
    shows_errors: bool,
    shows_invalid_rules: bool,
    shows_debug: bool,
    has_error: AtomicBool,
}

impl Messages {
    pub fn new(options: &Options) -> Self {
        Self {
            shows_errors: !options.no_messages,
            shows_invalid_rules: !options.no_messages && !options.no_ignore_messages,
            shows_debug: options.debug,
            has_error: AtomicBool::new(false),
        }
    }

    /// Reports an error, which makes the exit status 2.
    pub fn error(&self, error: impl Display) {
        self.has_error.store(true, Ordering::Relaxed);
        print_if(self.shows_errors, error);
    }

    pub fn invalid_rules(&self, error: impl Display) {
        print_if(self.shows_invalid_rules, error);
    }

    pub fn debug(&self, text: impl Display) {
        print_if(self.shows_debug, text);
    }

    pub fn has_error(&self) -> bool {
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
