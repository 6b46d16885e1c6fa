//! Cache of forge responses for conditional requests, which avoid downloading unchanged responses again.
//!
//! Responses are kept in memory. Lists of members go to a [`ResponseStore`] instead, if there is one.

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aws_lc_rs::digest::{Context, SHA256};
use parking_lot::Mutex;
use reqwest::header::HeaderValue;
use url::Url;

use super::budget::{Pending, Priority};
use super::http::Login;
use super::public::LastAnswer;
use super::suspensions::AccountStateStore;

/// Largest compressed size of all cached responses, in bytes. Those of [`Priority::Other`] are only added while half of
/// it is free, so that issues and pull requests leave room for the lists of repositories and members.
const MAX_BYTES: usize = 48 << 20;
/// Estimated size of an entry without its body.
const ENTRY_BYTES: usize = 512;
/// Shortest time between two searches for unused responses.
const EVICTION_INTERVAL: Duration = Duration::from_secs(60);
/// Maximum number of servers whose [`LastAnswer`] is kept.
const MAX_SERVERS: usize = 1_000;
/// Time without use after which a response may be evicted.
const UNUSED: Duration = Duration::from_secs(2 * 3600);
/// Fastest compression level of zstd.
const LEVEL: i32 = 1;
/// Largest uncompressed body in a [`ResponseStore`], in bytes. A full page of members has about a tenth of that.
const MAX_STORED_BYTES: usize = 1 << 20;

/// Entity tag, `Link` header and compressed body.
pub type StoredResponse = (String, Option<String>, Vec<u8>);

/// Keeps the responses of one connection by their URLs, beyond the end of the process. The forge decides whether one is
/// valid for another credential.
pub trait ResponseStore: Send + Sync {
    fn load<'a>(&'a self, url: &'a str) -> Pending<'a, Option<StoredResponse>>;

    fn save<'a>(&'a self, url: &'a str, response: StoredResponse) -> Pending<'a, ()>;
}

/// Keyed by URL and credential. Clones share the cache.
#[derive(Clone, Default)]
pub struct ResponseCache {
    entries: Arc<Mutex<CacheEntries>>,
    store: Option<Arc<dyn ResponseStore>>,
    pub(crate) account_states: Option<Arc<dyn AccountStateStore>>,
}

#[derive(Default)]
struct CacheEntries {
    all: HashMap<Key, Compressed>,
    bytes: usize,
    evicted_at: Option<Instant>,
    public: HashMap<Url, Arc<LastAnswer>>,
}

/// Digest of a URL and a credential, because the response can depend on the credential. So do entity tags: those of a
/// GitHub App end with its hourly token.
pub(crate) type Key = [u8; 32];

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct CachedResponse {
    pub(crate) tag: HeaderValue,
    /// `Link` header, which points to other pages.
    pub(crate) links: Option<HeaderValue>,
    pub(crate) body: Vec<u8>,
}

impl CachedResponse {
    fn to_stored(&self) -> Option<StoredResponse> {
        if self.body.len() > MAX_STORED_BYTES {
            return None;
        }
        let text = |value: &HeaderValue| value.to_str().map(str::to_owned);
        let links = self.links.as_ref().map(text).transpose().ok()?;
        Some((text(&self.tag).ok()?, links, zstd::bulk::compress(&self.body, LEVEL).ok()?))
    }
}

struct Compressed {
    tag: HeaderValue,
    links: Option<HeaderValue>,
    body: Vec<u8>,
    /// Uncompressed size of the body.
    length: usize,
    used: Instant,
}

pub(crate) fn key(url: &Url, login: Option<&Login>) -> Key {
    let mut digest = Context::new(&SHA256);
    let (user, password) =
        login.map_or(("", ""), |login| (login.user.as_str(), login.password.expose()));
    for part in [url.as_str(), user, password] {
        // The length prefix distinguishes "a" + "bc" from "ab" + "c".
        digest.update(&(part.len() as u64).to_le_bytes());
        digest.update(part.as_bytes());
    }
    let mut key = Key::default();
    key.copy_from_slice(digest.finish().as_ref());
    key
}

/// Returns whether a URL of GitHub's API is a list of people or teams.
fn lists_members(url: &Url) -> bool {
    matches!(
        Vec::from_iter(url.path().split('/'))[..],
        [.., "repos", _, _, "collaborators"]
            | [.., "orgs", _, "members" | "teams"]
            | [.., "orgs", _, "teams", _, "members"]
    )
}

impl ResponseCache {
    /// Returns a cache that shares this one's memory.
    #[must_use]
    pub fn with_store(&self, store: Option<Arc<dyn ResponseStore>>) -> Self {
        Self { store, ..self.clone() }
    }

    #[must_use]
    pub fn with_account_states(self, store: Arc<dyn AccountStateStore>) -> Self {
        Self { account_states: Some(store), ..self }
    }

    fn store_for(&self, url: &Url) -> Option<&dyn ResponseStore> {
        let store = self.store.as_deref()?;
        if lists_members(url) { Some(store) } else { None }
    }

    pub(crate) async fn load(&self, url: &Url, key: &Key) -> Option<CachedResponse> {
        let Some(store) = self.store_for(url) else { return self.find(key) };
        let (tag, links, body) = store.load(url.as_str()).await?;
        Some(CachedResponse {
            tag: HeaderValue::try_from(tag).ok()?,
            links: links.map(HeaderValue::try_from).transpose().ok()?,
            body: zstd::bulk::decompress(&body, MAX_STORED_BYTES).ok()?,
        })
    }

    pub(crate) async fn save(
        &self,
        url: &Url,
        key: Key,
        response: CachedResponse,
        priority: Priority,
    ) {
        let Some(store) = self.store_for(url) else { return self.keep(key, response, priority) };
        if let Some(stored) = response.to_stored() {
            store.save(url.as_str(), stored).await;
        }
    }

    fn find(&self, key: &Key) -> Option<CachedResponse> {
        let mut kept = self.entries.lock();
        let answer = kept.all.get_mut(key)?;
        answer.used = Instant::now();
        let body = zstd::bulk::decompress(&answer.body, answer.length).ok()?;
        Some(CachedResponse { tag: answer.tag.clone(), links: answer.links.clone(), body })
    }

    /// Replaces the cached response for this key. If the cache is full, the response is not stored.
    fn keep(&self, key: Key, response: CachedResponse, priority: Priority) {
        let CachedResponse { tag, links, body } = response;
        let Ok(mut compressed) = zstd::bulk::compress(&body, LEVEL) else { return };
        compressed.shrink_to_fit();
        let bytes = compressed.len() + ENTRY_BYTES;
        let room = if priority == Priority::Other { MAX_BYTES / 2 } else { MAX_BYTES };
        let mut kept = self.entries.lock();
        kept.remove(&key);
        if kept.bytes + bytes > room {
            kept.evict_unused();
        }
        if kept.bytes + bytes <= room {
            kept.bytes += bytes;
            let length = body.len();
            let used = Instant::now();
            let tag = detached(tag);
            let links = links.map(detached);
            kept.all.insert(key, Compressed { tag, links, body: compressed, length, used });
        }
    }

    pub(crate) fn last_public(&self, server: &Url) -> Arc<LastAnswer> {
        let mut kept = self.entries.lock();
        if kept.public.len() >= MAX_SERVERS && !kept.public.contains_key(server) {
            return Arc::default();
        }
        Arc::clone(kept.public.entry(server.clone()).or_default())
    }
}

/// Copies a header, which would otherwise keep its connection's whole read buffer in memory.
fn detached(value: HeaderValue) -> HeaderValue {
    HeaderValue::from_bytes(value.as_bytes()).unwrap_or(value)
}

impl CacheEntries {
    fn remove(&mut self, key: &Key) {
        if let Some(answer) = self.all.remove(key) {
            self.bytes -= answer.body.len() + ENTRY_BYTES;
        }
    }

    fn evict_unused(&mut self) {
        if self.evicted_at.is_none_or(|at| at.elapsed() >= EVICTION_INTERVAL) {
            self.evicted_at = Some(Instant::now());
            self.all.retain(|_, answer| answer.used.elapsed() <= UNUSED);
            self.bytes = self.all.values().map(|answer| answer.body.len() + ENTRY_BYTES).sum();
        }
    }
}

impl fmt::Debug for ResponseCache {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("Answers")
            .field("bytes", &self.entries.lock().bytes)
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use aeterna_access::token::Secret;

    use super::super::http::Http;
    use super::super::testing::FakeForge;
    use super::super::{Address, ClientOptions, Kind, ListedRepository};
    use super::*;

    const LIST: &str =
        "/api/v4/projects?per_page=100&order_by=id&sort=asc&pagination=keyset&id_after=0";
    const ONE: &str = r#"[{"id":4,"path_with_namespace":"acme/app","http_url_to_repo":""}]"#;
    const OTHER: &str = r#"[{"id":4,"path_with_namespace":"acme/shop","http_url_to_repo":""}]"#;

    #[tokio::test]
    async fn an_unchanged_response_comes_from_the_cache() {
        let server = FakeForge::start(&[(LIST, 200, ONE)]).await;
        let answers = ResponseCache::default();
        let page = async || {
            // Like the server, this test creates a new client for each scan.
            let forge = server.client_with(Kind::Gitlab, "", Some(answers.clone()));
            forge.page(None).await.unwrap().repositories
        };
        let names =
            |all: &[ListedRepository]| all.iter().map(|one| one.name.clone()).collect::<Vec<_>>();
        let first = page().await;
        assert_eq!(names(&first), ["acme/app"]);
        assert_eq!(page().await, first);
        *server.answers.lock().unwrap() = &[(LIST, 200, OTHER)];
        assert_eq!(names(&page().await), ["acme/shop"]);
        assert_eq!(names(&page().await), ["acme/shop"]);
        assert_eq!(*server.statuses.lock().unwrap(), [200, 304, 200, 304]);
    }

    #[derive(Default)]
    struct Store(Mutex<HashMap<String, StoredResponse>>);

    impl ResponseStore for Store {
        fn load<'a>(&'a self, url: &'a str) -> Pending<'a, Option<StoredResponse>> {
            Box::pin(async move { self.0.lock().get(url).cloned() })
        }

        fn save<'a>(&'a self, url: &'a str, response: StoredResponse) -> Pending<'a, ()> {
            Box::pin(async move { _ = self.0.lock().insert(url.to_owned(), response) })
        }
    }

    #[tokio::test]
    async fn only_lists_of_members_outlast_the_memory() {
        let server = FakeForge::start(&[
            ("/api/v3/repos/acme/teams/collaborators", 200, "[1]"),
            ("/api/v3/repos/acme/teams/issues", 200, "[2]"),
        ])
        .await;
        let address = Address::new(Kind::Github, &server.url, true).unwrap();
        let store: Arc<dyn ResponseStore> = Arc::new(Store::default());
        for _ in 0..2 {
            let answers = Some(ResponseCache::default().with_store(Some(Arc::clone(&store))));
            let http =
                Http::new(&address, ClientOptions { answers, ..Default::default() }).unwrap();
            for (list, entry) in [("collaborators", 1), ("issues", 2)] {
                let found = http.get::<Vec<u32>>(&["repos", "acme", "teams", list], &[]).await;
                assert_eq!(found.unwrap(), Some(vec![entry]));
            }
        }
        assert_eq!(*server.statuses.lock().unwrap(), [200, 200, 304, 200]);
    }

    #[tokio::test]
    async fn a_list_that_ended_on_a_full_page_grows() {
        const FIRST: &str = "/api/v4/list?per_page=2";
        const SECOND: &str = "/api/v4/list?per_page=2&page=2";
        const LAST: &str = r#"link: </list?page=1>; rel="first""#;
        let server =
            FakeForge::start_with(&[(FIRST, 200, "[1,2]")], &[(FIRST, LAST), (SECOND, LAST)]).await;
        let address = Address::new(Kind::Gitlab, &server.url, true).unwrap();
        let answers = Some(ResponseCache::default());
        let http = Http::new(&address, ClientOptions { answers, ..Default::default() }).unwrap();
        let list = async || http.all::<u32>(&["list"], &[("per_page", "2")]).await.unwrap();
        assert_eq!(list().await, Some(vec![1, 2]));
        *server.answers.lock().unwrap() = &[(FIRST, 200, "[1,2]"), (SECOND, 200, "[3]")];
        assert_eq!(list().await, Some(vec![1, 2, 3]));
        assert_eq!(*server.statuses.lock().unwrap(), [200, 304, 200]);
    }

    #[test]
    fn the_cache_is_keyed_by_credential_and_bounded() {
        let url = Url::parse("https://git.example/a").unwrap();
        let login =
            |user: &str, password| Login { user: user.to_owned(), password: Secret::new(password) };
        let keys = [None, Some(login("ann", "a")), Some(login("an", "na"))]
            .map(|login| key(&url, login.as_ref()));
        assert!(keys[0] != keys[1] && keys[1] != keys[2]);

        let answers = ResponseCache::default();
        let answer = |body: &[u8]| CachedResponse {
            tag: HeaderValue::from_static("\"1\""),
            links: Some(HeaderValue::from_static("</a?page=2>; rel=\"next\"")),
            body: body.to_vec(),
        };
        // Random bytes do not compress.
        let mut state = 1_u64;
        let large: Vec<u8> = std::iter::repeat_with(|| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            (state >> 56) as u8
        })
        .take(MAX_BYTES / 3)
        .collect();
        answers.keep(keys[0], answer(&large), Priority::Other);
        answers.keep(keys[1], answer(&large), Priority::Other);
        answers.keep(keys[0], answer(&large), Priority::Other);
        assert_eq!(answers.find(&keys[0]), Some(answer(&large)));
        assert_eq!(answers.find(&keys[1]), None);
        answers.keep(keys[1], answer(b"small"), Priority::Other);
        assert_eq!(answers.find(&keys[1]), Some(answer(b"small")));
        answers.keep(keys[2], answer(&large), Priority::Permissions);
        assert!(answers.find(&keys[2]).is_some());
    }
}
