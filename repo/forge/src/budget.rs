//! The interface through which all clients of one credential share its rate limit.

use std::collections::VecDeque;
use std::pin::Pin;
use std::time::Duration;

use parking_lot::Mutex;
use reqwest::header::HeaderMap;
use tokio::time::Instant;

use super::pauses::{limit_header, until_reset};

type Pending<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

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
#[non_exhaustive]
pub struct Meter {
    pub resource: &'static str,
    pub is_anonymous: bool,
}

/// A rate limit, as the headers of a response describe it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct RateLimit {
    pub limit: u64,
    pub remaining: u64,
    pub resets_in: Duration,
}

impl RateLimit {
    pub(crate) fn of(headers: &HeaderMap) -> Option<Self> {
        Some(Self {
            limit: limit_header(headers, "limit").filter(|limit| *limit > 0)?,
            remaining: limit_header(headers, "remaining")?,
            resets_in: until_reset(headers)?,
        })
    }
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

    /// Records a response, which the forge may not have counted.
    fn record(&self, meter: Meter, is_counted: bool, limit: Option<RateLimit>);

    /// Records that the forge takes no requests for a while.
    fn pause(&self, meter: Meter, wait: Duration) -> Pending<'_, ()>;
}
