//! Measures the time of each step of a search.

use std::time::{Duration, Instant};

use crate::search::results::response::StepTime;

pub(crate) struct Steps {
    pub(crate) started: Instant,
    last: Instant,
    pub(crate) times: Vec<StepTime>,
}

impl Steps {
    pub(crate) fn start() -> Self {
        let now = Instant::now();
        Self { started: now, last: now, times: Vec::new() }
    }

    pub(crate) fn end(&mut self, step: &'static str) {
        let now = Instant::now();
        let elapsed = now.saturating_duration_since(self.last);
        match self.times.iter_mut().find(|time| time.step == step) {
            Some(time) => time.elapsed += elapsed,
            None => self.times.push(StepTime { step, elapsed }),
        }
        self.last = now;
    }

    /// Excludes time spent waiting for the caller from the current step.
    pub(crate) fn exclude(&mut self, waited: Duration) {
        self.last += waited;
    }
}
