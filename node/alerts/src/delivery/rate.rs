//! Hourly limits on the number of messages per person.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

const HOUR: Duration = Duration::from_secs(3600);

/// Counts the messages of each person on this node. A count is reset an hour after its first
/// message.
pub struct HourlyLimit {
    most: u64,
    counts: Mutex<HashMap<(String, String), (Instant, u64)>>,
}

impl HourlyLimit {
    pub fn new(most: u64) -> Self {
        Self { most, counts: Mutex::default() }
    }

    /// Counts a message. At the limit, returns the time until the next one is allowed.
    pub fn take(&self, tenant: &str, principal: &str) -> Result<(), Duration> {
        let mut counts = self.counts.lock();
        counts.retain(|_, (since, _)| since.elapsed() < HOUR);
        let person = (tenant.to_owned(), principal.to_owned());
        let (since, count) = counts.entry(person).or_insert_with(|| (Instant::now(), 0));
        if *count >= self.most {
            return Err(HOUR.saturating_sub(since.elapsed()));
        }
        *count += 1;
        Ok(())
    }
}
