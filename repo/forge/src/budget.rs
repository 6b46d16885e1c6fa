//! The interface through which all clients of one credential share its rate limit.

use std::collections::VecDeque;
use std::pin::Pin;
use std::time::Duration;

use parking_lot::Mutex;
use reqwest::header::HeaderMap;
use tokio::time::Instant;

use super::address::Kind;
use super::pauses::{limit_header, until_reset};

pub(crate) type Pending<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// The limit of all requests other than GitHub's searches, which have their own.
pub const CORE: &str = "core";

/// Decides which requests wait when a rate limit runs low.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Priority {
    /// Also for the few requests that a person waits for.
    Permissions,
    Pushes,
    Other,
}

/// The rate limit that a request counts against.
#[derive(Clone, Copy, Debug)]
pub struct Meter {
    pub resource: &'static str,
    pub is_anonymous: bool,
}

/// A rate limit, as the headers of a response describe it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RateLimit {
    pub limit: u64,
    pub remaining: u64,
    pub resets_in: Duration,
    pub per_hour: u64,
}

impl RateLimit {
    pub(crate) fn of(kind: Kind, headers: &HeaderMap) -> Option<Self> {
        let named = limit_header(headers, "limit").filter(|limit| *limit > 0)?;
        let remaining = limit_header(headers, "remaining")?;
        let (limit, per_hour) = match kind {
            Kind::Github => (named, named),
            // GitLab converts the limit to a minute. Its other headers are for the real period, by default an hour.
            Kind::Gitlab => {
                let used = limit_header(headers, "observed");
                (
                    used.map_or(named, |used| used.saturating_add(remaining)),
                    named.saturating_mul(60),
                )
            }
            // These use the same headers for units other than requests.
            Kind::Gitea
            | Kind::Bitbucket
            | Kind::BitbucketDc
            | Kind::Azure
            | Kind::Gerrit
            | Kind::List => return None,
        };
        Some(Self { limit, remaining, resets_in: until_reset(headers)?, per_hour })
    }
}

/// The effect of a response on a budget.
#[derive(Clone, Copy, Debug)]
pub struct Charge {
    pub is_counted: bool,
    pub is_accepted: bool,
    pub limit: Option<RateLimit>,
}

/// GitLab refuses more than 200 lists of inherited members in a minute, and announces that limit in no header.
const MAX_MEMBER_LISTS: usize = 180;

/// The times of a client's last requests for such lists. Waiting is better than a refusal, which pauses git too.
#[derive(Default)]
pub(crate) struct MemberLists(Mutex<VecDeque<Instant>>);

impl MemberLists {
    pub(crate) async fn wait(&self) {
        let oldest = {
            let mut times = self.0.lock();
            if times.len() >= MAX_MEMBER_LISTS { times.pop_front() } else { None }
        };
        if let Some(oldest) = oldest {
            tokio::time::sleep_until(oldest + Duration::from_secs(60)).await;
        }
    }

    pub(crate) fn record(&self) {
        self.0.lock().push_back(Instant::now());
    }
}

pub trait Budget: Send + Sync {
    /// Returns how long a request has to wait; `None` if it may be sent now.
    fn delay(&self, meter: Meter) -> Pending<'_, Option<Duration>>;

    fn record(&self, meter: Meter, charge: Charge);

    /// Records that the forge has refused a request, with the wait that it has named. Returns the length of the pause.
    fn pause(&self, meter: Meter, named: Option<Duration>) -> Pending<'_, Duration>;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limit_of_gitlab_is_that_of_its_own_period() {
        let mut headers = HeaderMap::new();
        for (name, value) in [
            ("ratelimit-limit", 120),
            ("ratelimit-observed", 200),
            ("ratelimit-remaining", 7000),
            ("ratelimit-reset", 1),
        ] {
            headers.insert(name, reqwest::header::HeaderValue::from(value));
        }
        let found = RateLimit::of(Kind::Gitlab, &headers).unwrap();
        assert_eq!((found.limit, found.remaining, found.per_hour), (7200, 7000, 7200));
        assert_eq!(RateLimit::of(Kind::Azure, &headers), None);
    }
}
