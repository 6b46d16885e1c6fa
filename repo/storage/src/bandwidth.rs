//! Limits the bytes that are transferred per second.

use std::num::NonZeroU64;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

#[derive(Debug)]
pub(crate) struct Bandwidth {
    rate: Option<NonZeroU64>,
    /// Time at which all reserved transfers are finished at the given rate.
    free_at: Mutex<Option<Instant>>,
}

impl Bandwidth {
    pub(crate) fn new(rate: Option<NonZeroU64>) -> Self {
        Self { rate, free_at: Mutex::new(None) }
    }

    /// Waits until `bytes` may be transferred. Concurrent callers are served in order.
    pub(crate) async fn take(&self, bytes: u64) {
        let wait = self.reserve(bytes, Instant::now());
        if !wait.is_zero() {
            tokio::time::sleep(wait).await;
        }
    }

    /// Counts bytes that are transferred without waiting. Later callers of [`Self::take`] wait longer instead.
    pub(crate) fn charge(&self, bytes: u64) {
        self.reserve(bytes, Instant::now());
    }

    fn reserve(&self, bytes: u64, now: Instant) -> Duration {
        let Some(rate) = self.rate else { return Duration::ZERO };
        let mut free_at = self.free_at.lock();
        let start = free_at.map_or(now, |at| at.max(now));
        let nanos = u128::from(bytes) * 1_000_000_000 / u128::from(rate.get());
        *free_at = Some(start + Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX)));
        start - now
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_limited_rate_causes_waits() {
        let now = Instant::now();
        let limited = Bandwidth::new(NonZeroU64::new(1_000));
        assert_eq!(limited.reserve(500, now), Duration::ZERO);
        assert_eq!(limited.reserve(500, now), Duration::from_millis(500));
        assert_eq!(limited.reserve(1, now), Duration::from_secs(1));
        // Idle time earns no credit for a later burst.
        assert_eq!(limited.reserve(500, now + Duration::from_secs(60)), Duration::ZERO);
        assert_eq!(Bandwidth::new(None).reserve(u64::MAX, now), Duration::ZERO);
    }
}
