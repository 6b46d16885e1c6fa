//! Decides how often lists are read again although nothing says that they have changed.
//!
//! A credential's *allowance* is half of its forge's limit. Polls and reported changes take what they need. The *rounds* of
//! permissions get the rest, by what the forge has counted in the last hour. *Checks* of single repositories get what is
//! expected to remain after that: their interval must be steady, because each new value moves all of them.

use std::time::Duration;

use aeterna_forge::Kind;
use aeterna_repo::catalog::forge_budgets::{Demand, Spending};
use aeterna_repo::catalog::{Connection, now};

use crate::Forges;

pub(crate) const HOUR: u64 = 3600;
/// The part of the allowance up to which rounds fill it, in percent. The rest absorbs an hour that is busier than the last.
const FILLED: u64 = 85;
/// The part that is expected to remain after reported changes.
const PLANNED: u64 = 60;
/// Rounds and checks get these parts in any case.
const MIN_FOR_ROUNDS: u64 = 15;
const MIN_FOR_CHECKS: u64 = 5;
/// Above this part, GitLab's projects are listed only at every second poll.
const MAX_FOR_LISTING: u64 = 25;
/// Half of GitHub's limit for a minute, which includes the requests that it does not count.
const GITHUB_PER_MINUTE: u64 = 450;
/// More frequent polls do not read less each, as long as the hour has requests left.
const MIN_TURN: Duration = Duration::from_secs(240);

/// Returns the ages at which sets and the lists of repositories are read again, if the allowance permits.
pub(crate) fn shortest_rounds(kind: Kind) -> [Duration; 2] {
    if kind == Kind::Github { [15, 55] } else { [0, 0] }
        .map(|minutes| Duration::from_secs(minutes * 60))
}

/// Returns the requests an hour of work that is repeated.
pub(crate) fn hourly(requests: u64, period: Duration) -> u64 {
    requests.saturating_mul(HOUR) / period.as_secs().max(1)
}

/// One connection's view of its credential's allowance.
pub(crate) struct Pace {
    kind: Kind,
    /// The setting `forges.requests_per_hour`.
    setting: Option<u64>,
    connection: String,
    spent: Spending,
}

impl Pace {
    /// In counted requests an hour; `None` without a limit.
    pub(crate) fn allowance(&self) -> Option<u64> {
        self.setting.or(self.spent.terms.map(|terms| terms.per_hour / 2))
    }

    fn part(&self, percent: u64) -> Option<u64> {
        self.allowance().map(|all| (all.saturating_mul(percent) / 100).max(1))
    }

    pub(crate) fn are_repeats_free(&self) -> bool {
        self.spent.terms.is_some_and(|terms| terms.are_repeats_free)
    }

    fn demanded(&self, part: fn(&Demand) -> u64) -> u64 {
        self.spent.demands.values().map(part).sum()
    }

    /// Returns the requests that a round may send in a minute, counted or not.
    pub(crate) fn per_minute(&self) -> Option<u64> {
        let limit = self.spent.terms?.per_hour;
        Some(if self.kind == Kind::Github { GITHUB_PER_MINUTE } else { (limit / 60 / 2).max(1) })
    }

    /// Returns the counted requests an hour for the rounds of all connections.
    fn for_rounds(&self) -> Option<u64> {
        let Spending { requests, fetches, rounds, .. } = &self.spent;
        let all: u64 = requests.values().chain(fetches.values()).sum();
        let others = all.saturating_sub(rounds.values().sum());
        Some(self.part(FILLED)?.saturating_sub(others).max(self.part(MIN_FOR_ROUNDS)?))
    }

    /// Connections share in proportion to their needs, so their rounds take equally long.
    fn for_own_rounds(&self) -> Option<u64> {
        let own = self.spent.demands.get(&self.connection).map_or(0, |own| own.permissions);
        let all = self.demanded(|one| one.permissions);
        Some((self.for_rounds()?.saturating_mul(own.max(1)) / all.max(1)).max(1))
    }

    /// Returns the counted requests that one poll may spend on its round.
    pub(crate) fn turn(&self, period: Duration) -> Option<u64> {
        let has_room = self.spent.rounds.values().sum::<u64>() < self.for_rounds()?;
        let period = if has_room { period.max(MIN_TURN) } else { period };
        Some(self.for_own_rounds()?.saturating_mul(period.as_secs()).div_ceil(HOUR).max(1))
    }

    /// Returns the least time in which the allowance pays for the unchanged lists of repositories. Sets take up to half of it.
    pub(crate) fn time_for(&self, requests: u64, sets_per_hour: u64) -> Duration {
        if self.are_repeats_free() {
            return Duration::ZERO;
        }
        let per_hour = self.for_own_rounds();
        let left = per_hour.map(|all| all - sets_per_hour.min(all / 2));
        Duration::from_secs(left.map_or(0, |left| requests.saturating_mul(HOUR) / left))
    }

    pub(crate) fn is_listing_costly(&self) -> bool {
        self.part(MAX_FOR_LISTING).is_some_and(|most| self.demanded(|one| one.listing) > most)
    }

    /// Returns the least seconds between two checks of a repository; `None` if every poll can check.
    pub(crate) fn check_seconds(&self) -> Option<i64> {
        let rounds = if self.are_repeats_free() { 0 } else { self.demanded(|one| one.permissions) };
        let left = self.part(PLANNED)?.saturating_sub(self.demanded(|one| one.listing) + rounds);
        let seconds = self.demanded(|one| one.checks) * HOUR / left.max(self.part(MIN_FOR_CHECKS)?);
        let unit = [24 * HOUR, HOUR, 60].into_iter().find(|unit| seconds >= *unit)?;
        i64::try_from(seconds.next_multiple_of(unit)).ok()
    }
}

impl Forges {
    pub(crate) async fn pace(&self, connection: &Connection, kind: Kind, account: &str) -> Pace {
        let spent =
            self.manager.budgets().read(self.manager.catalog(), account, super::MAX_AGE).await;
        let connection = connection.id.to_string();
        Pace { kind, setting: self.requests_per_hour, connection, spent }
    }

    /// Tells the credential's other connections what this one needs.
    pub(crate) fn announce_demand(&self, connection: &Connection, account: &str, demand: Demand) {
        let demands = [(connection.id.to_string(), Demand { seen_at: now(), ..demand })].into();
        self.manager.budgets().record(account, &Spending { demands, ..Spending::default() });
    }
}

#[cfg(test)]
mod tests {
    use aeterna_repo::catalog::forge_budgets::Terms;

    use super::*;

    const DEMAND: Demand = Demand { listing: 500, permissions: 5000, checks: 10_000, seen_at: 0 };

    fn pace(limit: Option<u64>, are_repeats_free: bool) -> Pace {
        let terms = limit.map(|per_hour| Terms { per_hour, are_repeats_free, seen_at: 0 });
        let demands = [("own".to_owned(), DEMAND)].into();
        let spent = Spending { terms, demands, ..Spending::default() };
        Pace { kind: Kind::Github, setting: None, connection: "own".to_owned(), spent }
    }

    #[test]
    fn only_a_limit_or_the_setting_slows_anything_down() {
        let free = pace(None, false);
        assert_eq!(
            (free.turn(MIN_TURN), free.check_seconds(), free.per_minute()),
            (None, None, None)
        );
        assert!(!free.is_listing_costly());
        let capped = Pace { setting: Some(1000), ..free };
        assert_eq!(capped.turn(MIN_TURN), Some(57));
        assert!(capped.is_listing_costly());
    }

    #[test]
    fn rounds_get_what_other_work_and_other_connections_leave() {
        let mut pace = pace(Some(6000), false);
        assert_eq!(pace.turn(MIN_TURN), Some(170));
        (pace.spent.requests, pace.spent.rounds) = ([(0, 2050)].into(), [(0, 1000)].into());
        assert_eq!(pace.turn(MIN_TURN), Some(100));
        assert_eq!([500, 9000].map(|sets| pace.time_for(3000, sets).as_secs() / HOUR), [3, 4]);
        pace.spent.demands.insert("other".to_owned(), DEMAND);
        assert_eq!(pace.turn(MIN_TURN), Some(50));
        pace.spent.fetches.insert(0, 9000);
        assert_eq!(pace.turn(MIN_TURN), Some(15));
        assert_eq!(pace.turn(Duration::from_secs(1)), Some(1));
    }

    #[test]
    fn checks_come_after_the_permissions_that_are_counted() {
        assert_eq!(pace(Some(5000), true).check_seconds(), Some(10 * 3600));
        assert_eq!(pace(Some(5000), false).check_seconds(), Some(4 * 86_400));
        assert_eq!(pace(Some(120_000), false).check_seconds(), Some(20 * 60));
    }
}
