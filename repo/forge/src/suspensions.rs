//! Leaves the suspended accounts of GitHub Enterprise Server out of lists of members.
//!
//! The lists show them like active ones, and GraphQL's `suspendedAt` needs a site administrator's token. So each account
//! takes a request for its profile. All clients of a server share the answers in memory, and an hourly limit.

use std::collections::HashMap;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use serde::Deserialize;

use super::budget::Priority;
use super::error::ForgeError;
use super::http::Http;
use super::members::Members;

const HOUR: Duration = Duration::from_secs(3600);
/// Maximum number of accounts of a server that are checked in an hour. Further ones keep their last state, or count as
/// active.
const MAX_PER_HOUR: usize = 2_000;
/// A state is current for this time multiplied by the number of known accounts. Repeats thus stay below [`MAX_PER_HOUR`],
/// and every list gets its turn.
const LIFETIME_PER_ACCOUNT: Duration = Duration::from_secs(2);
/// Age at which the state of an account is forgotten, because no list has it any more.
const MAX_AGE: Duration = Duration::from_secs(7 * 24 * 3600);

#[derive(Deserialize)]
struct Profile {
    suspended_at: Option<String>,
}

struct AccountState {
    is_suspended: bool,
    read_at: Instant,
}

#[derive(Default)]
struct States {
    by_login: HashMap<String, AccountState>,
    hour_began: Option<Instant>,
    read_in_hour: usize,
}

impl States {
    /// Returns the members whose profiles are to be read: unknown ones, and then the oldest ones if `may_repeat`.
    fn due(&mut self, members: &Members, may_repeat: bool, now: Instant) -> Vec<String> {
        if self.hour_began.is_none_or(|began| now.duration_since(began) >= HOUR) {
            self.hour_began = Some(now);
            self.read_in_hour = 0;
            self.by_login.retain(|_, state| now.duration_since(state.read_at) < MAX_AGE);
        }
        let known = u32::try_from(self.by_login.len()).unwrap_or(u32::MAX);
        let lifetime = LIFETIME_PER_ACCOUNT * known;
        let mut due = Vec::new();
        for login in members.keys() {
            let read_at = self.by_login.get(login).map(|state| state.read_at);
            if read_at.is_none_or(|at| may_repeat && now.duration_since(at) >= lifetime) {
                due.push((read_at, login));
            }
        }
        due.sort_unstable();
        // Each account counts at most once, so that repeats leave no account of a smaller server unchecked.
        let spent = self.read_in_hour.min(self.by_login.len());
        due.truncate(MAX_PER_HOUR.saturating_sub(spent));
        due.into_iter().map(|(_, login)| login.clone()).collect()
    }

    /// A missing profile keeps the last state, as the account may have been renamed since it was listed.
    fn record(&mut self, login: String, profile: Option<Profile>, now: Instant) {
        let is_suspended = match profile {
            Some(profile) => profile.suspended_at.is_some(),
            None => self.is_suspended(&login),
        };
        self.by_login.insert(login, AccountState { is_suspended, read_at: now });
        self.read_in_hour += 1;
    }

    fn is_suspended(&self, login: &str) -> bool {
        self.by_login.get(login).is_some_and(|state| state.is_suspended)
    }
}

/// The known states of one server's accounts.
#[derive(Default)]
pub(crate) struct Suspensions(Mutex<States>);

/// Omits the members who are known to be suspended. Fails if a profile cannot be read, so the list grants nothing new.
pub(crate) async fn active(http: &Http, mut members: Members) -> Result<Members, ForgeError> {
    if !http.is_enterprise_server() {
        return Ok(members);
    }
    // People lack repositories until the lists that a webhook names have been read.
    let may_repeat = http.priority != Priority::Permissions;
    let states = &http.suspensions.0;
    let due = states.lock().due(&members, may_repeat, Instant::now());
    for login in due {
        // Repeats come last. They must not make the poll wait for the rate limit, or the permissions would expire.
        let is_repeat = states.lock().by_login.contains_key(&login);
        if is_repeat && http.is_limit_low.load(Ordering::Relaxed) {
            break;
        }
        let profile: Option<Profile> = http.get(&["users", login.as_str()], &[]).await?;
        states.lock().record(login, profile, Instant::now());
    }
    members.retain(|login, _| !states.lock().is_suspended(login));
    Ok(members)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sets::ORGANISATION;
    use crate::testing::FakeForge;
    use crate::{Address, ClientOptions, Kind, ListedRepository};

    const LIST: &str =
        r#"[{"id":1,"login":"ann","type":"User"},{"id":2,"login":"bob","type":"User"}]"#;
    const COLLABORATORS: &str = "/api/v3/repos/acme/app/collaborators?affiliation=all&per_page=100";

    fn app() -> ListedRepository {
        ListedRepository::new("7".into(), "acme/app".into(), String::new())
    }

    #[tokio::test]
    async fn a_suspended_account_is_in_no_list() {
        let server = FakeForge::start(&[
            (COLLABORATORS, 200, LIST),
            ("/api/v3/orgs/acme/members?per_page=100", 200, LIST),
            ("/api/v3/users?per_page=100", 200, LIST),
            ("/api/v3/users/ann", 200, r#"{"suspended_at":"2026-01-01T00:00:00Z"}"#),
            ("/api/v3/users/bob", 200, r#"{"suspended_at":null}"#),
        ])
        .await;
        let forge = server.client(Kind::Github, "acme");
        assert!(forge.readers(&app()).await.unwrap().code.iter().eq(["bob"]));
        let members = forge.sets().unwrap().set(ORGANISATION).await.unwrap().unwrap();
        assert!(members.members.keys().eq(["bob"]));
        assert!(forge.internal_readers().await.unwrap().unwrap().members.keys().eq(["bob"]));
    }

    #[tokio::test]
    async fn a_list_fails_if_a_profile_cannot_be_read() {
        let server =
            FakeForge::start(&[(COLLABORATORS, 200, LIST), ("/api/v3/users/ann", 502, "")]).await;
        let error = server.client(Kind::Github, "acme").readers(&app()).await.unwrap_err();
        assert!(matches!(error, ForgeError::Repository { .. }), "{error}");
    }

    #[tokio::test]
    async fn a_low_rate_limit_postpones_only_the_repeats() {
        const BOB: &str = "/api/v3/users/bob";
        const SUSPENDED: &str = r#"{"suspended_at":"2026-01-01T00:00:00Z"}"#;
        let server = FakeForge::start_with(
            &[("/api/v3/users/ann", 200, SUSPENDED), (BOB, 200, SUSPENDED)],
            &[
                (BOB, "x-ratelimit-limit: 1000"),
                (BOB, "x-ratelimit-remaining: 300"),
                (BOB, "x-ratelimit-reset: 1"),
            ],
        )
        .await;
        let address = Address::new(Kind::Github, &server.url, true).unwrap();
        let http = Http::new(&address, ClientOptions::default()).unwrap();
        let earlier = Instant::now().checked_sub(Duration::from_secs(10)).unwrap();
        http.suspensions.0.lock().record("ann".to_owned(), None, earlier);
        let members: Members =
            ["ann", "bob", "eve"].into_iter().map(|login| (login.to_owned(), None)).collect();
        let found = active(&http, members).await.unwrap();
        assert!(found.keys().eq(["ann", "eve"]));
        assert_eq!(server.asked.lock().unwrap().len(), 2);
    }

    #[test]
    fn a_long_list_is_checked_over_several_hours() {
        let members: Members =
            (0..=MAX_PER_HOUR).map(|number| (format!("u{number:05}"), None)).collect();
        let start = Instant::now();
        let mut states = States::default();
        let first = states.due(&members, true, start);
        assert_eq!(first.len(), MAX_PER_HOUR);
        for login in first {
            states.record(login, None, start);
        }
        assert!(states.due(&members, true, start).is_empty());
        assert_eq!(states.due(&members, true, start + HOUR), ["u02000"]);
        assert_eq!(states.due(&members, false, start + HOUR * 2), ["u02000"]);
        assert_eq!(states.due(&members, true, start + HOUR * 2)[..2], ["u02000", "u00000"]);
    }
}
