//! Checks that a server allows public access. Forges keep the marks of public repositories when it is switched off, and
//! most show that switch only to administrators, so a request without a credential has to tell.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use serde::de::IgnoredAny;

use super::error::ForgeError;
use super::http::Http;
use super::repository::{ListedRepository, Visibility};

/// Hosts that have no such switch, and allow few requests without a credential.
const ALWAYS_OPEN: [&str; 2] = ["github.com", "gitlab.com"];
/// How long an answer without a credential still counts while later requests are throttled or fail.
const ANSWER_LIFETIME: Duration = Duration::from_secs(1800);

/// When a server last answered without a credential. It is kept by owner, as Azure DevOps has a switch for each.
#[derive(Debug, Default)]
pub(crate) struct LastAnswer(Mutex<HashMap<String, Instant>>);

impl LastAnswer {
    /// Records an answer, and returns whether the server counts as open.
    fn update(&self, owner: &str, answer: &Result<bool, ForgeError>, now: Instant) -> bool {
        let mut open = self.0.lock();
        open.retain(|_, at| now.saturating_duration_since(*at) < ANSWER_LIFETIME);
        match answer {
            Ok(true) => _ = open.insert(owner.to_owned(), now),
            Err(
                ForgeError::Limited { .. }
                | ForgeError::Server { .. }
                | ForgeError::Unreachable { .. },
            ) => {}
            Ok(false) | Err(_) => _ = open.remove(owner),
        }
        open.contains_key(owner)
    }
}

/// Returns the repository's visibility, or `closed` if it is marked as public and the server does not count as open.
pub(crate) async fn visibility(
    http: &Http,
    repository: &ListedRepository,
    closed: Visibility,
    answer: impl Future<Output = Result<bool, ForgeError>>,
) -> Visibility {
    // A client without a credential has already been shown the repository.
    let is_certain = repository.shown_to != Visibility::Everyone
        || !http.has_login()
        || ALWAYS_OPEN.contains(&http.host());
    let owner = repository.name.split('/').next().unwrap_or_default();
    let is_open = async { http.last_public.update(owner, &answer.await, Instant::now()) };
    if is_certain || *http.is_open.get_or_init(|| is_open).await {
        repository.shown_to
    } else {
        closed
    }
}

/// Returns whether a resource can be read without a credential.
pub(crate) async fn is_readable(http: &Http, path: &[&str]) -> Result<bool, ForgeError> {
    Ok(http.anonymous().get::<IgnoredAny>(path, &[]).await?.is_some())
}

/// Returns whether a list shows any entry without a credential.
pub(crate) async fn has_entries(
    http: &Http,
    path: &[&str],
    query: &[(&str, &str)],
) -> Result<bool, ForgeError> {
    let page = http.anonymous().list_page::<IgnoredAny>(path, query, None).await?;
    Ok(page.is_some_and(|page| !page.entries.is_empty()))
}

#[cfg(test)]
mod tests {
    use super::super::Kind;
    use super::super::testing::FakeForge;
    use super::*;

    const AZURE: &str = r#"{"value":[{"id":"1","name":"app","remoteUrl":"https://a.example/acme/Shop/_git/app",
        "project":{"id":"p1","name":"Shop","visibility":"public"}}]}"#;

    #[test]
    fn a_throttled_request_keeps_the_last_answer_for_a_while() {
        let last = LastAnswer::default();
        let start = Instant::now();
        let limited = || Err(ForgeError::Limited { url: String::new(), wait: Duration::ZERO });
        for (minute, owner, answer, is_open) in [
            (0, "acme", limited(), false),
            (1, "acme", Ok(true), true),
            (2, "other", limited(), false),
            (30, "acme", limited(), true),
            (31, "acme", limited(), false),
            (32, "acme", Ok(true), true),
            (33, "acme", Ok(false), false),
            (34, "acme", limited(), false),
        ] {
            let now = start + Duration::from_secs(60 * minute);
            assert_eq!(last.update(owner, &answer, now), is_open, "{minute}");
        }
    }

    #[tokio::test]
    async fn a_public_mark_counts_only_if_the_server_answers_without_a_credential() {
        macro_rules! answers {
            ($status:literal, $one:literal, $list:literal) => {
                &[
                    ("/api/v3/users/acme", $status, $one),
                    ("/api/v4/projects/1", $status, $one),
                    ("/api/v1/repos/search?limit=1", $status, $list),
                    ("/rest/api/1.0/repos?limit=1&archived=ALL", $status, $list),
                    ("/acme/_apis/git/repositories?api-version=6.0", 200, AZURE),
                    ("/acme/Shop/_apis/git/repositories?api-version=6.0", $status, $list),
                ]
            };
        }
        let private = ListedRepository::new("1".to_owned(), "acme/app".to_owned(), String::new());
        let public = ListedRepository { shown_to: Visibility::Everyone, ..private.clone() };
        for (answers, is_open) in [
            (answers!(200, "{}", r#"{"values":[{}]}"#), true),
            (answers!(200, "<html>", r#"{"values":[]}"#), false),
            (answers!(302, "", ""), false),
            (answers!(401, "{}", "{}"), false),
            (answers!(403, "{}", "{}"), false),
            (answers!(404, "{}", "{}"), false),
            (answers!(429, "{}", "{}"), false),
            (answers!(502, "{}", "{}"), false),
        ] {
            for (kind, owner, closed) in [
                (Kind::Github, "acme", Visibility::Accounts),
                (Kind::Gitlab, "acme", Visibility::Accounts),
                (Kind::Gitea, "acme", Visibility::Accounts),
                (Kind::BitbucketDc, "", Visibility::Members),
                (Kind::Azure, "acme", Visibility::Members),
            ] {
                let server = FakeForge::start(answers).await;
                let forge = server.client(kind, owner);
                assert_eq!(forge.visibility(&private).await, Visibility::Members);
                assert!(server.asked.lock().unwrap().is_empty());
                let expected = if is_open { Visibility::Everyone } else { closed };
                for _ in 0..2 {
                    assert_eq!(forge.visibility(&public).await, expected, "{kind} {answers:?}");
                }
                let asked = server.asked.lock().unwrap();
                assert_eq!(asked.iter().filter(|one| one.ends_with(' ')).count(), 1, "{asked:?}");
            }
        }
    }
}
