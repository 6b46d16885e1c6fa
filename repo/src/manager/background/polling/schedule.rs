//! The time of each repository's next poll.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::time::{Duration, Instant};

use aeterna_index::RepositoryId;

/// The polling interval is the time since the last change, divided by this number.
const QUIET_TIME_DIVISOR: u32 = 10;
/// Polls of local repositories cost so little that they back off only above this rate.
const LOCAL_POLLS_PER_SECOND: u32 = 20;

pub(super) struct Schedule {
    shortest: Duration,
    longest: Duration,
    due: HashMap<RepositoryId, Instant>,
    queue: BTreeSet<(Instant, RepositoryId)>,
    local: HashSet<RepositoryId>,
}

impl Schedule {
    pub(super) fn new(shortest: Duration, longest: Duration) -> Self {
        let (due, queue, local) = Default::default();
        Self { shortest, longest: longest.max(shortest), due, queue, local }
    }

    pub(super) fn set_local(&mut self, id: RepositoryId) {
        self.local.insert(id);
    }

    fn interval(&self, id: RepositoryId, quiet_for: Duration) -> Duration {
        let longest = if self.local.contains(&id) {
            (Duration::from_secs(self.local.len() as u64) / LOCAL_POLLS_PER_SECOND)
                .clamp(self.shortest, self.longest)
        } else {
            self.longest
        };
        (quiet_for / QUIET_TIME_DIVISOR).clamp(self.shortest, longest)
    }

    /// Plans a repository's first poll on this node, unless one is planned. The time follows from its id and the wall
    /// clock. That spreads the polls, and frequent restarts or takeovers do not put them off forever.
    pub(super) fn add(
        &mut self,
        id: RepositoryId,
        quiet_for: Duration,
        now: Instant,
        wall_millis: u64,
    ) {
        if !self.due.contains_key(&id) {
            let interval = u64::try_from(self.interval(id, quiet_for).as_millis());
            let interval = interval.unwrap_or(u64::MAX).max(1);
            // The second half of an id is random.
            let phase = id.0.as_u64_pair().1.wrapping_add(wall_millis) % interval;
            self.set(id, now, Duration::from_millis(interval - phase));
        }
    }

    /// Plans the poll that follows a poll or a job at the time `at`.
    pub(super) fn plan_next(&mut self, id: RepositoryId, quiet_for: Duration, at: Instant) {
        self.set(id, at, self.interval(id, quiet_for));
    }

    fn set(&mut self, id: RepositoryId, from: Instant, delay: Duration) {
        let Some(due) = from.checked_add(delay) else { return self.remove(id) };
        if let Some(before) = self.due.insert(id, due) {
            self.queue.remove(&(before, id));
        }
        self.queue.insert((due, id));
    }

    pub(super) fn remove(&mut self, id: RepositoryId) {
        if let Some(due) = self.due.remove(&id) {
            self.queue.remove(&(due, id));
        }
        self.local.remove(&id);
    }

    /// Returns up to `most` repositories that were due at the time `at`, the earliest first.
    pub(super) fn due(&self, at: Instant, most: usize) -> Vec<RepositoryId> {
        self.queue.iter().take_while(|(due, _)| *due <= at).take(most).map(|(_, id)| *id).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: Duration = Duration::from_secs(60);
    const HOUR: Duration = Duration::from_secs(3600);
    const YEAR: Duration = Duration::from_secs(365 * 86_400);

    fn id(number: u64) -> RepositoryId {
        RepositoryId(uuid::Uuid::from_u64_pair(0, number.wrapping_mul(0x9e37_79b9_7f4a_7c15)))
    }

    /// Counts the polls in a day of a repository that was synced at its start.
    fn polls_in_a_day(mut schedule: Schedule) -> u32 {
        let start = Instant::now();
        let mut polls = 0;
        schedule.plan_next(id(0), Duration::ZERO, start);
        for quiet_for in (1..=24 * 60).map(|minutes| MINUTE * minutes) {
            for id in schedule.due(start + quiet_for, 10) {
                schedule.plan_next(id, quiet_for, start + quiet_for);
                polls += 1;
            }
        }
        polls
    }

    #[test]
    fn polls_back_off_unless_the_interval_is_fixed_or_they_are_few_and_local() {
        let with_local = |count| {
            let mut schedule = Schedule::new(MINUTE, HOUR);
            (0..count).for_each(|number| schedule.set_local(id(number)));
            polls_in_a_day(schedule)
        };
        assert!((24..70).contains(&with_local(0)));
        assert_eq!(with_local(1_200), 24 * 60);
        assert_eq!(with_local(72_000), with_local(0));
        assert_eq!(polls_in_a_day(Schedule::new(MINUTE, MINUTE)), 24 * 60);
    }

    #[test]
    fn a_job_resets_the_interval() {
        let mut schedule = Schedule::new(MINUTE, HOUR);
        let now = Instant::now();
        schedule.plan_next(id(1), YEAR, now);
        assert!(schedule.due(now + HOUR - MINUTE, 10).is_empty());
        schedule.plan_next(id(1), Duration::ZERO, now);
        assert_eq!(schedule.due(now + MINUTE, 10), [id(1)]);
        assert_eq!(schedule.due(now + YEAR, 10), [id(1)]);
    }

    #[test]
    fn each_repository_is_polled_once_an_hour_though_its_owner_changes_every_minute() {
        let now = Instant::now();
        let mut polled = HashSet::new();
        for minute in 0..60 {
            let mut schedule = Schedule::new(MINUTE, HOUR);
            (0..600).for_each(|number| schedule.add(id(number), YEAR, now, minute * 60_000));
            let due = schedule.due(now + MINUTE, usize::MAX);
            assert!(due.len() < 60, "{} polls in minute {minute}", due.len());
            assert!(due.into_iter().all(|id| polled.insert(id)));
        }
        assert_eq!(polled.len(), 600);
    }
}
