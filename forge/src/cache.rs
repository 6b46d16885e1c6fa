//! Cache of forge responses for conditional requests, which avoid downloading unchanged responses again.

use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aws_lc_rs::digest::{Context, SHA256};
use parking_lot::Mutex;
use reqwest::header::HeaderValue;
use url::Url;

use super::http::Login;

/// Largest compressed size of all cached responses, in bytes.
const MAX_BYTES: usize = 16 << 20;
/// Time without use after which a response may be evicted.
const UNUSED: Duration = Duration::from_secs(2 * 3600);
/// Fastest compression level of zstd.
const LEVEL: i32 = 1;

/// Keyed by URL and credential. Clones share the cache.
#[derive(Clone, Default)]
pub struct ResponseCache(Arc<Mutex<CacheEntries>>);

#[derive(Default)]
struct CacheEntries {
    all: HashMap<Key, Compressed>,
    /// Compressed size of all bodies.
    bytes: usize,
}

/// Digest of a URL and a credential, because the response can depend on the credential.
pub(crate) type Key = [u8; 32];

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct CachedResponse {
    pub(crate) tag: HeaderValue,
    /// `Link` header, which points to other pages.
    pub(crate) links: Option<HeaderValue>,
    pub(crate) body: Vec<u8>,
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

impl ResponseCache {
    pub(crate) fn find(&self, key: &Key) -> Option<CachedResponse> {
        let mut kept = self.0.lock();
        let answer = kept.all.get_mut(key)?;
        answer.used = Instant::now();
        let body = zstd::bulk::decompress(&answer.body, answer.length).ok()?;
        Some(CachedResponse { tag: answer.tag.clone(), links: answer.links.clone(), body })
    }

    /// Replaces the cached response for this key. If the cache is full, the response is not stored.
    pub(crate) fn keep(&self, key: Key, CachedResponse { tag, links, body }: CachedResponse) {
        let Ok(compressed) = zstd::bulk::compress(&body, LEVEL) else { return };
        let mut kept = self.0.lock();
        kept.remove(&key);
        if kept.bytes + compressed.len() > MAX_BYTES {
            let unused = kept.all.iter().filter(|(_, answer)| answer.used.elapsed() > UNUSED);
            for key in unused.map(|(key, _)| *key).collect::<Vec<_>>() {
                kept.remove(&key);
            }
        }
        if kept.bytes + compressed.len() <= MAX_BYTES {
            kept.bytes += compressed.len();
            let (length, used) = (body.len(), Instant::now());
            kept.all.insert(key, Compressed { tag, links, body: compressed, length, used });
        }
    }
}

impl CacheEntries {
    fn remove(&mut self, key: &Key) {
        if let Some(answer) = self.all.remove(key) {
            self.bytes -= answer.body.len();
        }
    }
}

impl fmt::Debug for ResponseCache {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("Answers")
            .field("bytes", &self.0.lock().bytes)
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use aeterna_access::token::Secret;

    use super::super::testing::FakeForge;
    use super::super::{Kind, ListedRepository};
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
        .take(MAX_BYTES * 2 / 3)
        .collect();
        answers.keep(keys[0], answer(&large));
        answers.keep(keys[1], answer(&large));
        answers.keep(keys[0], answer(&large));
        assert_eq!(answers.find(&keys[0]), Some(answer(&large)));
        assert_eq!(answers.find(&keys[1]), None);
        answers.keep(keys[1], answer(b"small"));
        assert_eq!(answers.find(&keys[1]), Some(answer(b"small")));
    }
}
