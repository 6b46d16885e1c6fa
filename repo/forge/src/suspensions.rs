//! Leaves the suspended accounts of GitHub Enterprise Server out of lists of members.
//!
//! The lists show them like active ones, and GraphQL's `suspendedAt` needs a site administrator's token. So each account
//! takes a request for its profile: once before it is first listed, and then again at a limited pace. The answers are
//! only in an [`AccountStateStore`], so no node has a copy that could be outdated.

use std::collections::HashMap;
use std::sync::atomic::Ordering;

use parking_lot::Mutex;
use serde::Deserialize;
use time::{Duration, OffsetDateTime};

use super::budget::{Pending, Priority};
use super::error::ForgeError;
use super::http::Http;
use super::members::Members;

/// No profile is read again while this many of a server's accounts have been checked in the last hour.
const MAX_PER_HOUR: u32 = 2_000;
/// A state is current for this time multiplied by the number of known accounts. Repeats thus stay below [`MAX_PER_HOUR`],
/// and every list gets its turn.
const LIFETIME_PER_ACCOUNT: Duration = Duration::seconds(2);

#[derive(Deserialize)]
struct Profile {
    suspended_at: Option<String>,
}

#[derive(Clone, Copy, Debug)]
pub struct AccountState {
    pub is_suspended: bool,
    pub read_at: OffsetDateTime,
}

#[derive(Clone, Copy, Debug, Default)]
pub struct AccountCounts {
    pub known: u32,
    /// Accounts that were checked after the time given to [`AccountStateStore::count`].
    pub recent: u32,
}

/// Keeps the states of one server's accounts by their logins.
pub trait AccountStateStore: Send + Sync {
    /// Omits the accounts that have no state.
    fn load<'a>(
        &'a self,
        logins: &'a [String],
    ) -> Pending<'a, Result<HashMap<String, AccountState>, ForgeError>>;

    fn count(&self, since: OffsetDateTime) -> Pending<'_, Result<AccountCounts, ForgeError>>;

    /// `None` stands for a missing profile. It keeps the last state, as the account may have been renamed since it was
    /// listed. A store that several clients share must not let an earlier reading end a suspension.
    fn save<'a>(
        &'a self,
        login: &'a str,
        is_suspended: Option<bool>,
        read_at: OffsetDateTime,
    ) -> Pending<'a, Result<(), ForgeError>>;
}

/// The store of a client that was given none.
#[derive(Default)]
pub(crate) struct MemoryStates(Mutex<HashMap<String, AccountState>>);

impl AccountStateStore for MemoryStates {
    fn load<'a>(
        &'a self,
        logins: &'a [String],
    ) -> Pending<'a, Result<HashMap<String, AccountState>, ForgeError>> {
        let all = self.0.lock();
        let found: HashMap<String, AccountState> =
            logins.iter().filter_map(|login| Some((login.clone(), *all.get(login)?))).collect();
        Box::pin(async move { Ok(found) })
    }

    fn count(&self, since: OffsetDateTime) -> Pending<'_, Result<AccountCounts, ForgeError>> {
        let mut counts = AccountCounts::default();
        for state in self.0.lock().values() {
            counts.known += 1;
            counts.recent += u32::from(state.read_at > since);
        }
        Box::pin(async move { Ok(counts) })
    }

    fn save<'a>(
        &'a self,
        login: &'a str,
        is_suspended: Option<bool>,
        read_at: OffsetDateTime,
    ) -> Pending<'a, Result<(), ForgeError>> {
        let mut all = self.0.lock();
        let was_suspended = all.get(login).is_some_and(|state| state.is_suspended);
        let is_suspended = is_suspended.unwrap_or(was_suspended);
        all.insert(login.to_owned(), AccountState { is_suspended, read_at });
        Box::pin(async { Ok(()) })
    }
}

/// Omits the suspended members. Fails if a profile or the store cannot be read, so the list grants nothing new.
pub(crate) async fn active(http: &Http, mut members: Members) -> Result<Members, ForgeError> {
    if !http.is_enterprise_server() {
        return Ok(members);
    }
    let logins: Vec<String> = members.keys().cloned().collect();
    let mut states = http.account_states.load(&logins).await?;
    let mut has_checked = false;
    for login in &logins {
        if !states.contains_key(login) {
            check(http, login).await?;
            has_checked = true;
        }
    }
    for login in due_repeats(http, &states).await? {
        // Repeats must not make the poll wait for the rate limit, or the permissions would expire.
        if http.is_limit_low.load(Ordering::Relaxed) {
            break;
        }
        check(http, &login).await?;
        has_checked = true;
    }
    if has_checked {
        // The checks can take hours, in which other clients store states too.
        states.extend(http.account_states.load(&logins).await?);
    }
    members.retain(|login, _| states.get(login).is_some_and(|state| !state.is_suspended));
    Ok(members)
}

async fn check(http: &Http, login: &str) -> Result<(), ForgeError> {
    let asked_at = OffsetDateTime::now_utc();
    let profile: Option<Profile> = http.get(&["users", login], &[]).await?;
    let is_suspended = profile.map(|profile| profile.suspended_at.is_some());
    http.account_states.save(login, is_suspended, asked_at).await
}

/// Returns the logins whose profiles are to be read again, beginning with the oldest state.
async fn due_repeats(
    http: &Http,
    states: &HashMap<String, AccountState>,
) -> Result<Vec<String>, ForgeError> {
    // People lack repositories until the lists that a webhook names have been read.
    if http.priority == Priority::Permissions || states.is_empty() {
        return Ok(Vec::new());
    }
    let now = OffsetDateTime::now_utc();
    let counts = http.account_states.count(now - Duration::HOUR).await?;
    let lifetime = LIFETIME_PER_ACCOUNT * counts.known;
    let mut due = Vec::new();
    for (login, state) in states {
        if now - state.read_at >= lifetime {
            due.push((state.read_at, login));
        }
    }
    due.sort_unstable();
    due.truncate(MAX_PER_HOUR.saturating_sub(counts.recent) as usize);
    Ok(due.into_iter().map(|(_, login)| login.clone()).collect())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::sets::ORGANISATION;
    use crate::testing::FakeForge;
    use crate::{Address, ClientOptions, Kind, ListedRepository, ResponseCache};

    const ANN: &str = "/api/v3/users/ann";
    const BOB: &str = "/api/v3/users/bob";
    const ACTIVE: &str = r#"{"suspended_at":null}"#;
    const SUSPENDED: &str = r#"{"suspended_at":"2026-01-01T00:00:00Z"}"#;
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

    /// Returns a client of a node that has just started.
    fn client(server: &FakeForge, store: &Arc<MemoryStates>) -> Http {
        let address = Address::new(Kind::Github, &server.url, true).unwrap();
        let answers = Some(ResponseCache::default().with_account_states(store.clone()));
        Http::new(&address, ClientOptions { answers, ..ClientOptions::default() }).unwrap()
    }

    fn members(logins: &[&str]) -> Members {
        logins.iter().map(|login| ((*login).to_owned(), None)).collect()
    }

    fn days_ago(days: i64) -> OffsetDateTime {
        OffsetDateTime::now_utc() - Duration::days(days)
    }

    #[tokio::test]
    async fn a_suspended_account_beyond_the_hourly_number_is_left_out() {
        let server = FakeForge::start(&[("/api/v3/users/zoe", 200, SUSPENDED)]).await;
        let others: Members =
            (0..MAX_PER_HOUR).map(|number| (format!("u{number}"), None)).collect();
        let mut all = others.clone();
        all.insert("zoe".to_owned(), None);
        let http = client(&server, &Arc::default());
        assert_eq!(active(&http, all).await.unwrap(), others);
    }

    #[tokio::test]
    async fn a_restart_keeps_the_states_even_of_a_list_that_failed() {
        let server = FakeForge::start(&[(ANN, 200, SUSPENDED), (BOB, 502, "")]).await;
        let store: Arc<MemoryStates> = Arc::default();
        // Other accounts lengthen the lifetime of a state beyond that of the test.
        for number in 0..100 {
            store.save(&format!("u{number}"), Some(false), days_ago(0)).await.unwrap();
        }
        assert!(active(&client(&server, &store), members(&["ann", "bob"])).await.is_err());
        *server.answers.lock().unwrap() = &[(ANN, 200, ACTIVE), (BOB, 200, ACTIVE)];
        for _ in 0..2 {
            let found = active(&client(&server, &store), members(&["ann", "bob"])).await.unwrap();
            assert_eq!(found, members(&["bob"]));
        }
        assert_eq!(*server.statuses.lock().unwrap(), [200, 502, 200]);
    }

    #[tokio::test]
    async fn repeats_begin_with_the_oldest_state_and_end_at_the_hourly_number() {
        let server = FakeForge::start(&[(ANN, 200, SUSPENDED), (BOB, 200, SUSPENDED)]).await;
        let store: Arc<MemoryStates> = Arc::default();
        for number in 1..MAX_PER_HOUR {
            store.save(&format!("u{number}"), Some(false), days_ago(0)).await.unwrap();
        }
        store.save("ann", Some(false), days_ago(1)).await.unwrap();
        store.save("bob", Some(false), days_ago(2)).await.unwrap();
        for _ in 0..2 {
            let found = active(&client(&server, &store), members(&["ann", "bob"])).await.unwrap();
            assert_eq!(found, members(&["ann"]));
        }
        assert_eq!(server.asked.lock().unwrap().len(), 1);
    }

    #[tokio::test]
    async fn a_low_rate_limit_postpones_only_the_repeats() {
        const EVE: &str = "/api/v3/users/eve";
        let server = FakeForge::start_with(
            &[(ANN, 200, SUSPENDED), (BOB, 200, SUSPENDED), (EVE, 200, ACTIVE)],
            &[
                (BOB, "x-ratelimit-limit: 1000"),
                (BOB, "x-ratelimit-remaining: 300"),
                (BOB, "x-ratelimit-reset: 1"),
            ],
        )
        .await;
        let store: Arc<MemoryStates> = Arc::default();
        store.save("ann", Some(false), days_ago(1)).await.unwrap();
        let http = client(&server, &store);
        let found = active(&http, members(&["ann", "bob", "eve"])).await.unwrap();
        assert_eq!(found, members(&["ann", "eve"]));
        assert_eq!(server.asked.lock().unwrap().len(), 2);
    }
}
