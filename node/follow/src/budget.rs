//! Divides a credential's rate limit between permissions, pushes, other work, and the credential's other users.

pub(super) mod pace;
mod report;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use aeterna_forge::{Budget, CORE, Charge, Kind, Meter, Priority, RateLimit};
use aeterna_repo::RepoManager;
use aeterna_repo::catalog::forge_budgets::{
    Backoff, MINUTE, Quota, SLOT, SLOTS, Spending, Terms, time_until,
};
use aeterna_repo::catalog::now;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;

use super::Forges;
use super::client::ForgeAccess;

/// Interval at which a node tells the others about its requests.
const STORE_INTERVAL: Duration = Duration::from_secs(2);
/// How long a node relies on what the others had stored. A request to a forge is under way for about as long.
const MAX_AGE: Duration = Duration::from_millis(100);
/// The tokens of a GitHub App begin with this. They last an hour, and so do their entity tags.
const APP_TOKEN: &str = "ghs_";

/// The part of a limit in which requests of one priority are sent, in percent.
struct Share {
    /// This server's requests of all priorities stay below this.
    max_own: u64,
    /// More than this remains, whoever has used the rest.
    min_left: u64,
    /// Requests in a minute, counted or not. GitHub refuses more than 900, and announces that limit in no header.
    max_sent: u64,
}

impl Share {
    fn of(priority: Priority) -> Self {
        match priority {
            Priority::Permissions => Self { max_own: 80, min_left: 0, max_sent: 850 },
            Priority::Pushes => Self { max_own: 75, min_left: 1, max_sent: 750 },
            Priority::Other => Self { max_own: 60, min_left: 20, max_sent: 600 },
        }
    }

    fn is_used_up(&self, quota: &Quota) -> bool {
        let part = |percent: u64| quota.limit.saturating_mul(percent) / 100;
        quota.own >= part(self.max_own).max(1) || quota.remaining <= part(self.min_left)
    }
}

fn delay(spent: &Spending, resource: &str, priority: Priority, now: i64) -> Option<Duration> {
    let own_pause = spent.backoffs.get(resource).and_then(|own| time_until(own.until, now));
    time_until(spent.paused_until, now).max(own_pause).or_else(|| {
        let quota = spent.quotas.get(resource)?;
        if Share::of(priority).is_used_up(quota) {
            return time_until(quota.resets_at, now);
        }
        let is_burst = spent.sent.values().sum::<u64>() >= Share::of(priority).max_sent;
        if !is_burst {
            return None;
        }
        time_until((spent.sent.keys().next()? + SLOTS) * SLOT, now)
    })
}

/// The names of a client's rate limits in the catalog.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Accounts {
    pub(super) signed: Option<String>,
    pub(super) anonymous: String,
}

impl Accounts {
    /// Returns the one that most requests count against.
    pub(super) fn main(&self) -> &str {
        self.signed.as_ref().unwrap_or(&self.anonymous)
    }
}

pub(super) struct SharedBudget {
    manager: Arc<RepoManager>,
    accounts: Mutex<Accounts>,
    priority: Priority,
    kind: Kind,
    is_app: bool,
    /// Whether the client now reads permissions again. The two counts cover only that.
    is_in_round: AtomicBool,
    counted: AtomicU64,
    sent: AtomicU64,
}

impl SharedBudget {
    pub(super) fn new(
        manager: Arc<RepoManager>,
        kind: Kind,
        access: &ForgeAccess,
        priority: Priority,
    ) -> Self {
        let is_app = access
            .login
            .as_ref()
            .is_some_and(|login| login.password.expose().starts_with(APP_TOKEN));
        let (is_in_round, counted, sent) = Default::default();
        let accounts = Mutex::new(access.accounts.clone());
        Self { manager, accounts, priority, kind, is_app, is_in_round, counted, sent }
    }

    pub(super) fn main_account(&self) -> String {
        self.accounts.lock().main().to_owned()
    }

    pub(super) fn begin_round(&self) {
        self.is_in_round.store(true, Ordering::Relaxed);
    }

    pub(super) fn counted_in_round(&self) -> u64 {
        self.counted.load(Ordering::Relaxed)
    }

    pub(super) fn sent_in_round(&self) -> u64 {
        self.sent.load(Ordering::Relaxed)
    }

    /// Returns whether a signed request costs nothing if its response is unchanged, however old the last one is.
    pub(super) fn are_repeats_free(&self) -> bool {
        self.kind == Kind::Github && !self.is_app
    }

    fn terms(&self, meter: Meter, per_hour: u64) -> Terms {
        let are_repeats_free = self.are_repeats_free() && !meter.is_anonymous;
        Terms { per_hour, are_repeats_free, seen_at: now() }
    }

    /// Follows a replaced credential. Returns whether the accounts differ from the former ones.
    pub(super) fn switch_to(&self, accounts: &Accounts) -> bool {
        std::mem::replace(&mut *self.accounts.lock(), accounts.clone()) != *accounts
    }

    fn account(&self, meter: Meter) -> String {
        let Accounts { signed, anonymous } = self.accounts.lock().clone();
        if meter.is_anonymous { anonymous } else { signed.unwrap_or(anonymous) }
    }
}

impl Budget for SharedBudget {
    fn delay(&self, meter: Meter) -> BoxFuture<'_, Option<Duration>> {
        Box::pin(async move {
            let catalog = self.manager.catalog();
            let account = self.account(meter);
            let spent = self.manager.budgets().read(catalog, &account, MAX_AGE).await;
            delay(&spent, meter.resource, self.priority, now())
        })
    }

    fn record(&self, meter: Meter, charge: Charge) {
        let Charge { is_counted, is_accepted, limit, .. } = charge;
        let mut spent = Spending::default();
        let own = u64::from(is_counted);
        let seen_at = now();
        spent.requests.insert(seen_at / MINUTE, own);
        spent.sent.insert(seen_at / SLOT, u64::from(self.kind == Kind::Github));
        if self.is_in_round.load(Ordering::Relaxed) {
            spent.rounds.insert(seen_at / MINUTE, own);
            self.counted.fetch_add(own, Ordering::Relaxed);
            self.sent.fetch_add(1, Ordering::Relaxed);
        }
        if is_accepted {
            let backoff = Backoff { accepted_at: seen_at, ..Backoff::default() };
            spent.backoffs.insert(meter.resource.to_owned(), backoff);
        }
        if let Some(RateLimit { limit, remaining, resets_in, per_hour, .. }) = limit {
            let resets_at = seen_at + i64::try_from(resets_in.as_millis()).unwrap_or(0);
            let quota = Quota { limit, remaining, own, resets_at, seen_at };
            spent.quotas.insert(meter.resource.to_owned(), quota);
            spent.terms = (meter.resource == CORE).then(|| self.terms(meter, per_hour));
        }
        self.manager.budgets().record(&self.account(meter), &spent);
    }

    fn pause(&self, meter: Meter, named: Option<Duration>) -> BoxFuture<'_, Duration> {
        Box::pin(async move {
            let budgets = self.manager.budgets();
            let catalog = self.manager.catalog();
            let account = self.account(meter);
            let before = budgets.read(catalog, &account, MAX_AGE).await;
            let (refusal, wait) = refusal(&before, meter.resource, named, now());
            budgets.record(&account, &refusal);
            budgets.store(catalog, &account).await;
            wait
        })
    }
}

/// Returns the record of a refused request, and the length of its pause. Searches have a limit of their own, and so pause
/// alone.
fn refusal(
    before: &Spending,
    resource: &str,
    named: Option<Duration>,
    now: i64,
) -> (Spending, Duration) {
    let last = before.backoffs.get(resource).copied().unwrap_or_default();
    let backoff = match named {
        Some(wait) => {
            let until = now + i64::try_from(wait.as_millis()).unwrap_or(0);
            Backoff { since: until, until, ..last }
        }
        None => last.after_refusal(now),
    };
    let paused_until = if resource == CORE { backoff.until } else { 0 };
    let backoffs = [(resource.to_owned(), backoff)].into();
    let wait = time_until(backoff.until, now).unwrap_or_default();
    (Spending { paused_until, backoffs, ..Spending::default() }, wait)
}

impl Forges {
    pub(super) async fn store_spending(&self) {
        while self.sleep(STORE_INTERVAL).await {
            self.manager.budgets().store_all(self.manager.catalog()).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn uncounted_requests_stay_below_the_limit_for_a_minute() {
        let quota = Quota { limit: 5000, remaining: 5000, resets_at: MINUTE, ..Quota::default() };
        let quotas = [(CORE.to_owned(), quota)].into();
        let sent = [(0, 300), (2, 400)].into();
        let spent = Spending { quotas, sent, ..Spending::default() };
        assert_eq!(delay(&spent, CORE, Priority::Other, 3 * SLOT), Some(Duration::from_secs(40)));
        assert_eq!(delay(&spent, CORE, Priority::Pushes, 3 * SLOT), None);
    }

    #[test]
    fn a_refused_search_pauses_only_searches_and_longer_each_time() {
        let waits = |spent: &Spending, now| {
            [CORE, "search"]
                .map(|name| delay(spent, name, Priority::Pushes, now).unwrap_or_default().as_secs())
        };
        let (first, _) = refusal(&Spending::default(), "search", None, 0);
        assert_eq!((first.paused_until, waits(&first, 0)), (0, [0, 60]));
        assert_eq!(waits(&refusal(&first, "search", None, MINUTE).0, MINUTE), [0, 120]);
        let (named, wait) = refusal(&first, CORE, Some(Duration::from_secs(900)), 0);
        assert_eq!((waits(&named, 0), wait.as_secs()), ([900; 2], 900));
        assert_eq!(refusal(&named, CORE, None, 15 * MINUTE).1.as_secs(), 60);
    }

    #[test]
    fn less_important_requests_wait_first() {
        let allowed = |own, remaining, paused_until| {
            let quota = Quota { limit: 5000, remaining, own, resets_at: MINUTE, seen_at: 0 };
            let quotas = [(CORE.to_owned(), quota)].into();
            let spent = Spending { paused_until, quotas, ..Spending::default() };
            [Priority::Permissions, Priority::Pushes, Priority::Other]
                .map(|priority| delay(&spent, CORE, priority, 0).is_none())
        };
        assert_eq!(allowed(100, 2000, 0), [true, true, true]);
        assert_eq!(allowed(3000, 2000, 0), [true, true, false]);
        assert_eq!(allowed(3800, 1200, 0), [true, false, false]);
        assert_eq!(allowed(4000, 1000, 0), [false; 3]);
        // The credential's other users have taken most of the limit.
        assert_eq!(allowed(10, 100, 0), [true, true, false]);
        assert_eq!(allowed(10, 20, 0), [true, false, false]);
        assert_eq!(allowed(10, 4000, 1), [false; 3]);
    }
}
