//! Rate limits: how long a forge wants requests to pause, and how a request waits.

use std::time::Duration;

use aeterna_access::network::retry_after;
use parking_lot::Mutex;
use reqwest::StatusCode;
use reqwest::header::{DATE, HeaderMap, RETRY_AFTER};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc2822;
use tokio::sync::{mpsc, oneshot};

use super::http::Login;

/// Pause after a rate limit if the forge does not say how long to wait.
const PAUSE: Duration = Duration::from_secs(60);
const LONGEST_PAUSE: Duration = Duration::from_secs(3600);
/// How long a request waits in total if nobody receives its pauses.
const MAX_UNATTENDED_WAIT: Duration = Duration::from_secs(10);

/// A request that waits because of a rate limit. If the pause is dropped, the request fails with
/// [`ForgeError::Limited`](crate::ForgeError::Limited).
#[derive(Debug)]
pub struct Pause {
    /// How long the forge takes no requests.
    pub wait: Duration,
    /// Sum of the request's earlier pauses.
    pub waited: Duration,
    resume: oneshot::Sender<Option<Login>>,
}

impl Pause {
    /// Repeats the request now. `renewed` replaces the client's credential.
    pub fn resume(self, renewed: Option<Login>) {
        // Sending fails if the request was cancelled, which leaves nothing to resume.
        let _ = self.resume.send(renewed);
    }
}

/// Waits until a refused request may be repeated. Returns false if it must fail instead.
pub(crate) async fn wait(
    pauses: Option<&mpsc::Sender<Pause>>,
    wait: Duration,
    waited: Duration,
    login: &Mutex<Option<Login>>,
) -> bool {
    let Some(pauses) = pauses else {
        let is_short = waited + wait <= MAX_UNATTENDED_WAIT;
        if is_short {
            tokio::time::sleep(wait).await;
        }
        return is_short;
    };
    let (resume, resumed) = oneshot::channel();
    if pauses.send(Pause { wait, waited, resume }).await.is_err() {
        return false;
    }
    let Ok(renewed) = resumed.await else { return false };
    if renewed.is_some() {
        *login.lock() = renewed;
    }
    true
}

/// Returns the time of a response by the forge's clock.
pub(crate) fn sent_at(headers: &HeaderMap) -> OffsetDateTime {
    let date = headers.get(DATE).and_then(|date| date.to_str().ok());
    let at = date.and_then(|date| OffsetDateTime::parse(date, &Rfc2822).ok());
    at.unwrap_or_else(OffsetDateTime::now_utc)
}

/// Reads GitHub's `X-RateLimit-NAME` or GitLab's `RateLimit-NAME`.
pub(crate) fn limit_header(headers: &HeaderMap, name: &str) -> Option<u64> {
    let find = |prefix: &str| headers.get(format!("{prefix}ratelimit-{name}"));
    find("x-").or_else(|| find(""))?.to_str().ok()?.trim().parse().ok()
}

pub(crate) fn until_reset(headers: &HeaderMap) -> Option<Duration> {
    let now = u64::try_from(sent_at(headers).unix_timestamp()).ok()?;
    let seconds = limit_header(headers, "reset")?.saturating_sub(now);
    Some(Duration::from_secs(seconds).min(LONGEST_PAUSE))
}

fn is_used_up(headers: &HeaderMap) -> Option<bool> {
    limit_header(headers, "remaining").map(|remaining| remaining == 0)
}

/// Returns the wait that a refusal names.
pub(crate) fn named_wait(headers: &HeaderMap) -> Option<Duration> {
    let wait = match retry_after(headers) {
        Some(wait) => wait,
        None if is_used_up(headers).unwrap_or(true) => until_reset(headers)?,
        None => return None,
    };
    Some(wait.clamp(Duration::from_secs(1), LONGEST_PAUSE))
}

/// Returns how long a forge wants requests to pause.
pub(crate) fn pause(status: StatusCode, headers: &HeaderMap, message: &str) -> Option<Duration> {
    let message = message.to_lowercase();
    let is_limit = match status {
        StatusCode::TOO_MANY_REQUESTS => true,
        StatusCode::SERVICE_UNAVAILABLE => retry_after(headers).is_some(),
        // GitHub reports rate limits with 403, which other forges only use for missing permissions. Its secondary
        // limits may be recognisable only by the message.
        StatusCode::FORBIDDEN => {
            is_used_up(headers) == Some(true)
                || headers.contains_key(RETRY_AFTER)
                || ["rate limit", "abuse detection"].iter().any(|words| message.contains(words))
        }
        _ => false,
    };
    is_limit.then(|| named_wait(headers).unwrap_or(PAUSE))
}

#[cfg(test)]
mod tests {
    use reqwest::header::HeaderValue;

    use super::super::http::Http;
    use super::super::testing::{FakeForge, login};
    use super::super::{Address, ClientOptions, ForgeError, Kind, ListedRepository, client};
    use super::*;

    #[tokio::test]
    async fn a_list_continues_after_a_pause_with_the_renewed_credential() {
        const FIRST: &str = "/rest/api/1.0/users?limit=1000&permission.1=LICENSED_USER&permission.2=REPO_READ&permission.2.repositoryId=1";
        const SECOND: &str = "/rest/api/1.0/users?limit=1000&permission.1=LICENSED_USER&permission.2=REPO_READ&permission.2.repositoryId=1&start=1";
        const ANN: &str = r#"{"nextPageStart":1,"values":[{"name":"ann","active":true}]}"#;
        let server = FakeForge::start(&[(FIRST, 200, ANN), (SECOND, 429, "")]).await;
        let address = Address::new(Kind::BitbucketDc, &server.url, true).unwrap();
        let access = ClientOptions { login: Some(login("svc")), ..ClientOptions::default() };
        let (sender, mut pauses) = tokio::sync::mpsc::channel(1);
        let http = Http::new(&address, access).unwrap().with_pauses(Some(sender));
        let forge = client(&address, http);
        let app = ListedRepository::new("1".to_owned(), "shop/app".to_owned(), String::new());
        let attend = async {
            pauses.recv().await.unwrap().resume(None);
            let again = pauses.recv().await.unwrap();
            assert_eq!((again.wait, again.waited), (PAUSE, PAUSE));
            *server.answers.lock().unwrap() =
                &[(FIRST, 429, ""), (SECOND, 200, r#"{"values":[{"name":"bob","active":true}]}"#)];
            again.resume(Some(login("x-token-auth")));
        };
        let (readers, ()) = tokio::join!(forge.readers(&app), attend);
        assert_eq!(Vec::from_iter(readers.unwrap().code), ["ann", "bob"]);
        assert_eq!(server.asked.lock().unwrap()[3], format!("{SECOND} bearer"));

        let (refused, ()) = tokio::join!(forge.readers(&app), async { drop(pauses.recv().await) });
        assert!(matches!(refused, Err(ForgeError::Limited { .. })), "{refused:?}");
    }

    #[test]
    fn a_pause_is_as_long_as_the_forge_says() {
        let headers = |all: &[(&'static str, &'static str)]| {
            let all = all
                .iter()
                .map(|(name, value)| (name.parse().unwrap(), HeaderValue::from_static(value)));
            all.collect::<HeaderMap>()
        };
        let pause_for = |status, all, message| pause(status, &headers(all), message);
        let seconds = |status, all| pause_for(status, all, "").map(|wait| wait.as_secs());
        let many = StatusCode::TOO_MANY_REQUESTS;
        let forbidden = StatusCode::FORBIDDEN;
        assert_eq!(seconds(many, &[("retry-after", "7")]), Some(7));
        let dates = [
            ("date", "Wed, 21 Oct 2015 07:26:00 GMT"),
            ("retry-after", "Wed, 21 Oct 2015 07:28:00 GMT"),
        ];
        assert_eq!(seconds(many, &dates), Some(120));
        assert_eq!(seconds(many, &[]), Some(PAUSE.as_secs()));
        assert_eq!(seconds(many, &[("retry-after", "999999999")]), Some(LONGEST_PAUSE.as_secs()));
        assert_eq!(seconds(forbidden, &[]), None);
        assert_eq!(seconds(StatusCode::SERVICE_UNAVAILABLE, &[("retry-after", "7")]), Some(7));
        assert_eq!(seconds(StatusCode::SERVICE_UNAVAILABLE, &[]), None);
        let reset = [("x-ratelimit-remaining", "0"), ("x-ratelimit-reset", "1")];
        assert_eq!(seconds(forbidden, &reset), Some(1));
        assert_eq!(seconds(StatusCode::OK, &reset), None);
        let secondary = "You have exceeded a secondary rate limit. Please wait a few minutes.";
        let left = [("x-ratelimit-remaining", "4000"), ("x-ratelimit-reset", "9999999999")];
        assert_eq!(pause_for(forbidden, &left, secondary), Some(PAUSE));
        assert_eq!(pause_for(forbidden, &[], "Must have push access"), None);
    }
}
