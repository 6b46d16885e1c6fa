//! Lists of what has changed in all repositories of an owner, which spare a request for each repository.
//!
//! A list is read from a time that lies a little before its last reading, because changes appear in it late. The entries
//! of that overlap are remembered, so that each is reported once.

use std::collections::{BTreeMap, BTreeSet};

use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use time::format_description::well_known::Rfc3339;
use time::{Duration, OffsetDateTime};

use super::error::ForgeError;
use super::http::Http;

const SIZE: (&str, &str) = ("per_page", "100");
/// How late a change may appear in a list. GitHub's search index is the slowest.
const OVERLAP_SECONDS: i64 = 600;
/// Pages of issues in one reading; the next reading continues. GitHub's search has no more.
const MAX_TICKET_PAGES: usize = 10;
/// After more pages of pushes, fetching all repositories is no more work.
const MAX_PUSH_PAGES: usize = 100;
/// Repositories that one search names, and the bytes of their names. Both keep its URL short.
const MAX_NAMED: usize = 100;
const MAX_NAMED_BYTES: usize = 3_000;
/// Entries that a cursor takes over from another. Further ones are reported by both.
const MAX_SKIPPED: usize = 1_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Feed {
    /// Issues and pull requests.
    Tickets,
    Pushes,
}

/// How far the lists of a feed have been read.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct FeedCursor {
    /// Start of the next reading, in seconds since 1970.
    since: i64,
    /// The entries that were reported, with their times.
    seen: BTreeMap<String, i64>,
}

impl FeedCursor {
    pub fn starting(at: OffsetDateTime) -> Self {
        Self { since: at.unix_timestamp() - OVERLAP_SECONDS, seen: BTreeMap::new() }
    }

    /// Keeps this cursor from reporting what another has reported about some repositories.
    pub fn skip_reported(&mut self, other: &Self, has: &dyn Fn(&str) -> bool) {
        let reported = other.seen.iter().filter(|(key, _)| key.split(' ').next().is_some_and(has));
        let room = MAX_SKIPPED.saturating_sub(self.seen.len());
        self.seen.extend(reported.take(room).map(|(key, at)| (key.clone(), *at)));
    }

    pub fn time(&self) -> OffsetDateTime {
        OffsetDateTime::from_unix_timestamp(self.since).unwrap_or(OffsetDateTime::UNIX_EPOCH)
    }

    fn text(&self) -> String {
        self.time().format(&Rfc3339).unwrap_or_default()
    }
}

/// Repositories with changes: on GitLab their ids, on GitHub their names in lower case.
#[derive(Clone, Debug, Default)]
pub struct Changes {
    pub repositories: BTreeSet<String>,
    /// Those of `repositories` in which a pull request has changed.
    pub with_pull_requests: BTreeSet<String>,
    /// Whether there were too many changes to list, so that any repository may have some.
    pub has_overflowed: bool,
    /// Whether they come from GitHub's search, which covers at most 4,000 repositories.
    pub is_from_search: bool,
    pub cursor: FeedCursor,
}

#[derive(Deserialize)]
struct Ticket {
    #[serde(alias = "iid")]
    number: u64,
    project_id: Option<u64>,
    #[serde(default)]
    repository_url: String,
    pull_request: Option<IgnoredAny>,
    #[serde(with = "time::serde::rfc3339")]
    updated_at: OffsetDateTime,
}

impl Ticket {
    fn repository(&self) -> String {
        if let Some(id) = self.project_id {
            return id.to_string();
        }
        let name = self.repository_url.split_once("/repos/").unwrap_or_default().1;
        name.to_lowercase()
    }
}

#[derive(Deserialize)]
struct Push {
    id: u64,
    project_id: u64,
    #[serde(with = "time::serde::rfc3339")]
    created_at: OffsetDateTime,
}

struct Reading<'a> {
    http: &'a Http,
    changes: Changes,
    /// The time until which all lists so far are complete.
    until: i64,
}

impl<'a> Reading<'a> {
    fn new(http: &'a Http, cursor: &FeedCursor) -> Self {
        let changes = Changes { cursor: cursor.clone(), ..Changes::default() };
        Self { http, changes, until: i64::MAX }
    }

    fn add(&mut self, repository: String, number: u64, is_pull: bool, at: OffsetDateTime) {
        let Changes { repositories, with_pull_requests, cursor, .. } = &mut self.changes;
        let key = format!("{repository} {number} {is_pull}");
        let at = at.unix_timestamp();
        if at >= cursor.since && cursor.seen.insert(key, at) != Some(at) {
            with_pull_requests.extend(is_pull.then(|| repository.clone()));
            repositories.insert(repository);
        }
    }

    /// Reads a list that begins with the oldest change. Returns false if the credential has no such list.
    async fn tickets(&mut self, path: &[&str], query: &[(&str, &str)]) -> Result<bool, ForgeError> {
        let since = self.changes.cursor.since;
        let are_pulls = path.ends_with(&["merge_requests"]);
        let mut next = None::<String>;
        let mut newest = since;
        for _ in 0..MAX_TICKET_PAGES {
            let page = self.http.list_page::<Ticket>(path, query, next.as_deref()).await;
            let Some(page) = if_allowed(page)? else { return Ok(false) };
            if page.is_partial {
                return Err(self.http.unexpected(path, "an incomplete list".to_owned()));
            }
            self.until = self.until.min(page.at.unix_timestamp() - OVERLAP_SECONDS);
            let is_full = page.entries.len() >= super::pages::LARGEST;
            for one in page.entries {
                newest = one.updated_at.unix_timestamp();
                let is_pull = are_pulls || one.pull_request.is_some();
                self.add(one.repository(), one.number, is_pull, one.updated_at);
            }
            next = page.next;
            match next {
                // A search ends on a full page at its limit of results.
                None if is_full => break,
                None => return Ok(true),
                Some(_) => {}
            }
        }
        self.until = self.until.min(newest.max(since + 1));
        Ok(true)
    }

    /// An App must search for issues and pull requests separately.
    async fn search(
        mut self,
        scopes: &[String],
        syntax: &[(&str, &str)],
    ) -> Result<Option<Changes>, ForgeError> {
        let since = self.changes.cursor.text();
        for scope in scopes {
            for kind in ["issue", "pull-request"] {
                let words = format!("{scope} is:{kind} updated:>={since}");
                let query = [("q", words.as_str()), ("sort", "updated"), ("order", "asc"), SIZE];
                if !self.tickets(&["search", "issues"], &[&query[..], syntax].concat()).await? {
                    return Ok(None);
                }
            }
        }
        Ok(Some(Changes { is_from_search: true, ..self.finish() }))
    }

    fn finish(mut self) -> Changes {
        let FeedCursor { since, seen } = &mut self.changes.cursor;
        *since = self.until;
        seen.retain(|_, at| *at >= self.until);
        self.changes
    }
}

fn if_allowed<T>(found: Result<Option<T>, ForgeError>) -> Result<Option<T>, ForgeError> {
    match found {
        Err(
            ForgeError::SignIn { status: 403, .. } | ForgeError::SignIn { has_login: false, .. },
        ) => Ok(None),
        found => found,
    }
}

/// Returns the path of an owner's list, or of the whole server's.
fn list_of<'a>(owners: &'a str, owner: Option<&'a str>, list: &'a str) -> Vec<&'a str> {
    owner.map_or(vec![list], |owner| vec![owners, owner, list])
}

pub(crate) async fn github_tickets(
    http: &Http,
    owner: Option<&str>,
    cursor: &FeedCursor,
) -> Result<Option<Changes>, ForgeError> {
    let mut reading = Reading::new(http, cursor);
    let since = cursor.text();
    let query = [
        ("filter", "all"),
        ("state", "all"),
        ("sort", "updated"),
        ("direction", "asc"),
        SIZE,
        ("since", &since),
    ];
    if http.has_login() && reading.tickets(&list_of("orgs", owner, "issues"), &query).await? {
        return Ok(Some(reading.finish()));
    }
    // That list is only for members, so an App has to search.
    let Some(owner) = owner else { return Ok(None) };
    reading.search(&[format!("user:{owner}")], &[]).await
}

/// A space between two `repo:` means AND in GitHub's advanced syntax, and OR in its earlier one. A server that has only
/// the earlier one refuses a query with more than five operators, and is then asked in that syntax.
pub(crate) async fn github_tickets_in(
    http: &Http,
    names: &[&str],
    cursor: &FeedCursor,
) -> Result<Option<Changes>, ForgeError> {
    let reading = || Reading::new(http, cursor);
    if names.is_empty() {
        return Ok(Some(reading().changes));
    }
    let mut groups = Vec::<Vec<String>>::new();
    let mut bytes = 0;
    for name in names {
        let term = format!("repo:{name}");
        bytes += term.len();
        match groups.last_mut().filter(|last| last.len() < MAX_NAMED && bytes <= MAX_NAMED_BYTES) {
            Some(last) => last.push(term),
            None => {
                bytes = term.len();
                groups.push(vec![term]);
            }
        }
    }
    let advanced = Vec::from_iter(groups.iter().map(|terms| format!("({})", terms.join(" OR "))));
    match reading().search(&advanced, &[("advanced_search", "true")]).await {
        Err(ForgeError::Unexpected { reason, .. }) if reason.starts_with("422") => {
            let earlier = Vec::from_iter(groups.iter().map(|terms| terms.join(" ")));
            reading().search(&earlier, &[("advanced_search", "false")]).await
        }
        found => found,
    }
}

/// Confidential issues count too, because one that has just become confidential must leave the index.
pub(crate) async fn gitlab_tickets(
    http: &Http,
    owner: Option<&str>,
    cursor: &FeedCursor,
) -> Result<Option<Changes>, ForgeError> {
    let mut reading = Reading::new(http, cursor);
    let since = cursor.text();
    let query = [
        ("scope", "all"),
        ("state", "all"),
        ("order_by", "updated_at"),
        ("sort", "asc"),
        SIZE,
        ("updated_after", &since),
    ];
    for list in ["issues", "merge_requests"] {
        if !reading.tickets(&list_of("groups", owner, list), &query).await? {
            return Ok(None);
        }
    }
    Ok(Some(reading.finish()))
}

/// GitLab's `last_activity_at` changes at most once an hour, so pushes are taken from the events of the credential's user.
pub(crate) async fn gitlab_pushes(
    http: &Http,
    owner: Option<&str>,
    cursor: &FeedCursor,
) -> Result<Option<Changes>, ForgeError> {
    if !http.has_login() {
        return Ok(None);
    }
    // The day itself is left out, and ends in the server's time zone.
    let day = cursor.time().saturating_sub(Duration::days(2)).date().to_string();
    let query = [("scope", "all"), ("action", "pushed"), ("sort", "desc"), SIZE, ("after", &day)];
    let mut reading = Reading::new(http, cursor);
    let mut next = None::<String>;
    for _ in 0..MAX_PUSH_PAGES {
        let page = http.list_page::<Push>(&["events"], &query, next.as_deref()).await;
        let Some(page) = if_allowed(page)? else { return Ok(None) };
        reading.until = reading.until.min(page.at.unix_timestamp() - OVERLAP_SECONDS);
        let is_old = page.entries.last().is_some_and(|last| last.created_at < cursor.time());
        for one in page.entries {
            reading.add(one.project_id.to_string(), one.id, false, one.created_at);
        }
        next = if is_old { None } else { page.next };
        if next.is_none() {
            break;
        }
    }
    let changes = Changes { has_overflowed: next.is_some(), ..reading.finish() };
    Ok(is_member_of_all(http, owner).await?.then_some(changes))
}

/// A user's events lack the projects that the user reads without being a member, even as an administrator.
async fn is_member_of_all(http: &Http, owner: Option<&str>) -> Result<bool, ForgeError> {
    let path = list_of("groups", owner, "projects");
    let all = [("include_subgroups", "true"), ("with_shared", "false"), ("per_page", "1")];
    let own = [all[0], all[1], ("min_access_level", "20"), all[2]];
    Ok(match (http.count(&path, &all).await?, http.count(&path, &own).await?) {
        // GitLab counts up to 10,000 entries. The list is missing if the owner is a user.
        (None, None) => http.list_page::<IgnoredAny>(&path, &own, None).await?.is_some(),
        (all, own) => all == own,
    })
}

#[cfg(test)]
mod tests {
    use super::super::Kind;
    use super::super::testing::FakeForge;
    use super::*;

    const DATE: &str = "date: Thu, 01 Jan 2026 00:10:00 GMT";

    fn start() -> FeedCursor {
        FeedCursor::starting(OffsetDateTime::parse("2026-01-01T00:10:00Z", &Rfc3339).unwrap())
    }

    #[tokio::test]
    async fn an_app_searches_and_reports_each_change_once() {
        const LIST: &str = "/api/v3/orgs/o/issues?filter=all&state=all&sort=updated&direction=asc&per_page=100&since=2026-01-01T00%3A00%3A00Z";
        const ISSUES: &str = "/api/v3/search/issues?q=user%3Ao+is%3Aissue+updated%3A%3E%3D2026-01-01T00%3A00%3A00Z&sort=updated&order=asc&per_page=100";
        const PULLS: &str = "/api/v3/search/issues?q=user%3Ao+is%3Apull-request+updated%3A%3E%3D2026-01-01T00%3A00%3A00Z&sort=updated&order=asc&per_page=100";
        const ISSUE: &str = r#"{"items":[{"number":1,"repository_url":"/repos/o/App","updated_at":"2026-01-01T00:05:00Z"}]}"#;
        const PULL: &str = r#"{"items":[{"number":1,"repository_url":"/repos/o/web","pull_request":{},"updated_at":"2026-01-01T00:05:00Z"}]}"#;
        let answers = &[(LIST, 403, "{}"), (ISSUES, 200, ISSUE), (PULLS, 200, PULL)];
        let server = FakeForge::start_with(answers, &[(ISSUES, DATE)]).await;
        let forge = server.client(Kind::Github, "o");
        let first = forge.changes(Feed::Tickets, &start()).await.unwrap().unwrap();
        assert_eq!(Vec::from_iter(first.repositories), ["o/app", "o/web"]);
        assert_eq!(Vec::from_iter(first.with_pull_requests), ["o/web"]);
        let second = forge.changes(Feed::Tickets, &first.cursor).await.unwrap().unwrap();
        assert!(second.repositories.is_empty());

        *server.answers.lock().unwrap() =
            &[(ISSUES, 200, r#"{"incomplete_results":true,"items":[]}"#)];
        assert!(forge.changes(Feed::Tickets, &second.cursor).await.is_err());
    }

    #[tokio::test]
    async fn a_search_by_name_skips_what_another_search_has_reported() {
        const ISSUES: &str = "/api/v3/search/issues?q=%28repo%3Ao%2Fa+OR+repo%3Ao%2Fb%29+is%3Aissue+updated%3A%3E%3D2026-01-01T00%3A00%3A00Z&sort=updated&order=asc&per_page=100&advanced_search=true";
        const PULLS: &str = "/api/v3/search/issues?q=%28repo%3Ao%2Fa+OR+repo%3Ao%2Fb%29+is%3Apull-request+updated%3A%3E%3D2026-01-01T00%3A00%3A00Z&sort=updated&order=asc&per_page=100&advanced_search=true";
        const FOUND: &str = r#"{"items":[{"number":1,"repository_url":"/repos/o/a","updated_at":"2026-01-01T00:05:00Z"},
            {"number":1,"repository_url":"/repos/o/b","updated_at":"2026-01-01T00:05:00Z"}]}"#;
        let answers = &[(ISSUES, 200, FOUND), (PULLS, 200, r#"{"items":[]}"#)];
        let server = FakeForge::start_with(answers, &[(ISSUES, DATE)]).await;
        let forge = server.client(Kind::Github, "o");
        let mut cursor = start();
        let first = forge.changes_in(&["o/a", "o/b"], &cursor).await.unwrap().unwrap();
        assert_eq!(Vec::from_iter(first.repositories), ["o/a", "o/b"]);
        cursor.skip_reported(&first.cursor, &|name| name == "o/a");
        let second = forge.changes_in(&["o/a", "o/b"], &cursor).await.unwrap().unwrap();
        assert_eq!(Vec::from_iter(second.repositories), ["o/b"]);

        // This server has only the earlier syntax.
        const OLD_ISSUES: &str = "/api/v3/search/issues?q=repo%3Ao%2Fa+repo%3Ao%2Fb+is%3Aissue+updated%3A%3E%3D2026-01-01T00%3A00%3A00Z&sort=updated&order=asc&per_page=100&advanced_search=false";
        const OLD_PULLS: &str = "/api/v3/search/issues?q=repo%3Ao%2Fa+repo%3Ao%2Fb+is%3Apull-request+updated%3A%3E%3D2026-01-01T00%3A00%3A00Z&sort=updated&order=asc&per_page=100&advanced_search=false";
        *server.answers.lock().unwrap() =
            &[(ISSUES, 422, "{}"), (OLD_ISSUES, 200, FOUND), (OLD_PULLS, 200, r#"{"items":[]}"#)];
        let third = forge.changes_in(&["o/a", "o/b"], &start()).await.unwrap().unwrap();
        assert_eq!(Vec::from_iter(third.repositories), ["o/a", "o/b"]);
    }

    #[tokio::test]
    async fn events_report_pushes_only_to_a_member_of_all_projects() {
        const EVENTS: &str =
            "/api/v4/events?scope=all&action=pushed&sort=desc&per_page=100&after=2025-12-30";
        const ALL: &str =
            "/api/v4/groups/o/projects?include_subgroups=true&with_shared=false&per_page=1";
        const OWN: &str = "/api/v4/groups/o/projects?include_subgroups=true&with_shared=false&min_access_level=20&per_page=1";
        const PUSHES: &str = r#"[{"id":9,"project_id":4,"created_at":"2026-01-01T00:05:00.123Z"},
            {"id":8,"project_id":5,"created_at":"2025-12-31T00:05:00Z"}]"#;
        let server =
            FakeForge::start(&[(EVENTS, 200, PUSHES), (ALL, 200, "[{}]"), (OWN, 200, "[{}]")])
                .await;
        let forge = server.client(Kind::Gitlab, "o");
        let found = forge.changes(Feed::Pushes, &start()).await.unwrap().unwrap();
        assert_eq!(Vec::from_iter(found.repositories), ["4"]);
        *server.answers.lock().unwrap() =
            &[(EVENTS, 200, PUSHES), (ALL, 200, "[{}]"), (OWN, 200, "[]")];
        assert!(forge.changes(Feed::Pushes, &start()).await.unwrap().is_none());
    }
}
