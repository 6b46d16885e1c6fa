//! Lets a loop leave out its visit of all shards while none of them changes.

use std::time::Duration;

use tokio::time::Instant;

/// Decides which rounds of a loop do its work, from a cheap key such as [`Shards::changes`](super::Shards::changes).
#[derive(Debug)]
pub struct Rounds<K> {
    last: Option<(K, Instant)>,
    is_repeated: bool,
    idle_interval: Duration,
}

impl<K: PartialEq> Rounds<K> {
    /// Without a change, a round is due after `idle_interval`. It notices what the key omits, such as passing time.
    pub fn new(idle_interval: Duration) -> Self {
        Self { last: None, is_repeated: false, idle_interval }
    }

    /// Returns true for a new key, and for the round after it, which sees the rest of a change that was under way. Read
    /// the key before the state for which it stands.
    pub fn is_due(&mut self, key: K) -> bool {
        let unchanged_since = self.last.as_ref().filter(|(last, _)| *last == key).map(|(_, at)| at);
        if self.is_repeated && unchanged_since.is_some_and(|at| at.elapsed() < self.idle_interval) {
            return false;
        }
        self.is_repeated = unchanged_since.is_some();
        self.last = Some((key, Instant::now()));
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_round_is_due_twice_after_a_change_and_seldom_without_one() {
        let mut rounds = Rounds::new(Duration::from_secs(5));
        let due = [1, 1, 1, 2, 3, 3, 3].map(|key| rounds.is_due(key));
        assert_eq!(due, [true, true, false, true, true, true, false]);
        tokio::time::advance(Duration::from_secs(5)).await;
        assert_eq!([3, 3].map(|key| rounds.is_due(key)), [true, false]);
    }
}
