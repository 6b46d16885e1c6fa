//! HTTP client for forges. It only connects to the forge's own host, with deadlines and limits on the size of
//! responses. This module reads resources and lists through the cache; `exchange` sends the requests.

mod exchange;

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use aeterna_access::http_client::{self, Guard, Route, Trust};
use aeterna_access::network::AddressPolicy;
use aeterna_access::token::Secret;
use aeterna_access::{trusted, without_secrets};
use aeterna_macros::{SendSync, boxed};
use parking_lot::Mutex;
use reqwest::header::{ETAG, HeaderMap, LINK};
use reqwest::{Client, Method, StatusCode};
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::sync::{OnceCell, mpsc};
use url::Url;

use super::address::{Address, Kind};
use super::budget::{Budget, MemberLists, Priority};
use super::cache::{self, CachedResponse, ResponseCache};
use super::error::ForgeError;
use super::pages::{self, Entries, ListPage};
use super::pauses::{self, Pause};
use super::public::LastAnswer;
use super::suspensions::{AccountStateStore, MemoryStates};

const CONNECT_DEADLINE: Duration = Duration::from_secs(10);
/// Deadline for a complete response. Large instances take long to produce a page.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);
pub(crate) const MAX_PAGES: u32 = 1_000;

/// User name under which Bitbucket Cloud accepts an access token for git. Its API expects the token without a user
/// name.
const BITBUCKET_TOKEN: &str = "x-token-auth";
/// User name of a credential that was added without one.
const UNNAMED: &str = "x-access-token";
/// User name under which Bitbucket Data Center accepts an OAuth token for git.
const OAUTH: &str = "oauth2";
/// Gerrit begins all JSON with this, so that other sites cannot load it as a script.
pub(crate) const GERRIT_PREFIX: &[u8] = b")]}'";

#[derive(Clone, Debug)]
pub struct Login {
    pub user: String,
    /// Access token or password.
    pub password: Secret,
}

impl Login {
    /// Returns whether the API of a kind of forge gets the secret alone, and not as the password of a user.
    pub fn is_bearer_for(&self, kind: Kind) -> bool {
        match kind {
            Kind::Github | Kind::Gitlab => true,
            Kind::Bitbucket => self.user == BITBUCKET_TOKEN,
            Kind::BitbucketDc => [UNNAMED, BITBUCKET_TOKEN, OAUTH].contains(&&*self.user),
            Kind::Gitea | Kind::Azure | Kind::Gerrit | Kind::List => false,
        }
    }
}

#[derive(Clone, Debug, Default)]
pub struct ClientOptions {
    pub login: Option<Login>,
    /// Whether the forge's host must have a public address.
    pub public_only: bool,
    /// Cache for conditional requests; without it, every response is sent in full.
    pub answers: Option<ResponseCache>,
}

#[derive(SendSync)]
pub(crate) struct Http {
    client: Client,
    kind: Kind,
    server: Url,
    base: Url,
    /// A [`Pause`] can replace it, as it may expire in the meantime.
    login: Mutex<Option<Login>>,
    public_only: bool,
    answers: Option<ResponseCache>,
    pauses: Option<mpsc::Sender<Pause>>,
    budget: Option<Arc<dyn Budget>>,
    pub(crate) priority: Priority,
    pub(crate) last_public: Arc<LastAnswer>,
    pub(crate) account_states: Arc<dyn AccountStateStore>,
    /// Whether the last response left less than a third of the rate limit. Polls have to wait at about a quarter.
    pub(crate) is_limit_low: AtomicBool,
    /// Whether the server answers without a credential; asked at first use.
    pub(crate) is_open: OnceCell<bool>,
    /// For [`Self::get_again`].
    last_resource: Mutex<Option<(Url, Vec<u8>)>>,
    member_lists: MemberLists,
}

pub(crate) struct Reply {
    /// Whether the status is 304 (Not Modified): the cached body is valid, and `body` is empty.
    is_unchanged: bool,
    headers: HeaderMap,
    body: Vec<u8>,
}

#[boxed]
impl Http {
    pub(crate) fn new(address: &Address, access: ClientOptions) -> Result<Self, ForgeError> {
        let mut base = base_of(address);
        // Gerrit ignores credentials unless the path begins with `a/`.
        if address.kind == Kind::Gerrit && access.login.is_some() {
            base.set_path(&format!("{}a/", base.path()));
        }
        let failed =
            |reason| ForgeError::Unreachable { url: without_secrets(base.as_str()), reason };
        let tls = trusted::client_config().map_err(failed)?;
        let guard = access.public_only.then(|| Guard::new(AddressPolicy::public()));
        let builder = http_client::builder(Route::Environment, Trust::Config(&tls), guard)
            .map_err(failed)?
            .user_agent(concat!("aeterna/", env!("CARGO_PKG_VERSION")))
            .connect_timeout(CONNECT_DEADLINE)
            .timeout(RESPONSE_TIMEOUT);
        let client = builder.build().map_err(|error| failed(error.to_string()))?;
        let ClientOptions { login, public_only, answers } = access;
        let kind = address.kind;
        let server = address.server.clone();
        let login = Mutex::new(login);
        let last_public = answers.as_ref().map(|all| all.last_public(&server)).unwrap_or_default();
        let shared_states = answers.as_ref().and_then(|all| all.account_states.clone());
        let account_states: Arc<dyn AccountStateStore> = match shared_states {
            Some(store) => store,
            None => Arc::new(MemoryStates::default()),
        };
        Ok(Self {
            client,
            kind,
            server,
            base,
            login,
            public_only,
            answers,
            pauses: None,
            budget: None,
            priority: Priority::Pushes,
            last_public,
            account_states,
            is_limit_low: AtomicBool::new(false),
            is_open: OnceCell::new(),
            last_resource: Mutex::default(),
            member_lists: MemberLists::default(),
        })
    }

    pub(crate) fn with_budget(self, budget: Arc<dyn Budget>, priority: Priority) -> Self {
        Self { budget: Some(budget), priority, ..self }
    }

    pub(crate) fn with_pauses(self, pauses: Option<mpsc::Sender<Pause>>) -> Self {
        Self { pauses, ..self }
    }

    /// Returns a client for the same API that sends no credential.
    pub(crate) fn anonymous(&self) -> Self {
        Self {
            client: self.client.clone(),
            kind: self.kind,
            server: self.server.clone(),
            base: self.base.clone(),
            login: Mutex::new(None),
            public_only: self.public_only,
            answers: None,
            pauses: None,
            budget: self.budget.clone(),
            priority: self.priority,
            last_public: Arc::clone(&self.last_public),
            account_states: Arc::clone(&self.account_states),
            is_limit_low: AtomicBool::new(false),
            is_open: OnceCell::new(),
            last_resource: Mutex::default(),
            member_lists: MemberLists::default(),
        }
    }

    pub(crate) fn host(&self) -> &str {
        self.server.host_str().unwrap_or_default()
    }

    /// GitHub's own services have their API on another host.
    pub(crate) fn is_enterprise_server(&self) -> bool {
        self.kind == Kind::Github && self.base.host_str() == self.server.host_str()
    }

    pub(crate) fn has_login(&self) -> bool {
        self.login.lock().is_some()
    }

    /// Formats a URL for an error. The query of a list's URL may hold a token.
    fn shown(&self, url: &Url) -> String {
        if self.kind == Kind::List { without_secrets(url.as_str()) } else { url.to_string() }
    }

    /// Reads a resource of the API; `None` if it does not exist.
    pub(crate) async fn get<T: DeserializeOwned>(
        &self,
        path: &[&str],
        query: &[(&str, &str)],
    ) -> Result<Option<T>, ForgeError> {
        let url = self.url(path, query);
        let Some(reply) = self.read(&url).await? else { return Ok(None) };
        let parsed = parse(&url, &reply.body).map(Some);
        if self.budget.is_some() {
            *self.last_resource.lock() = Some((url, reply.body));
        }
        parsed
    }

    /// Like [`Self::get`], but repeats its last response if that was for the same resource. Only a client with a budget
    /// does so, as it is opened for one short task.
    pub(crate) async fn get_again<T: DeserializeOwned>(
        &self,
        path: &[&str],
    ) -> Result<Option<T>, ForgeError> {
        let url = self.url(path, &[]);
        let last = self.last_resource.lock().clone();
        match last.filter(|(of, _)| *of == url) {
            Some((_, body)) => parse(&url, &body).map(Some),
            None => self.get(path, &[]).await,
        }
    }

    /// Reads a page of a list; `None` if the list does not exist. `query` selects the first page, and `after` is
    /// [`ListPage::next`] of the previous one.
    pub(crate) async fn list_page<T: DeserializeOwned>(
        &self,
        path: &[&str],
        query: &[(&str, &str)],
        after: Option<&str>,
    ) -> Result<Option<ListPage<T>>, ForgeError> {
        let mut url = self.url(path, query);
        // Page tokens of earlier releases are plain page numbers. With such a token, the list starts again.
        if let Some(after) = after.filter(|after| after.contains('=')) {
            url.set_query(Some(after));
        }
        let Some(reply) = self.read(&url).await? else { return Ok(None) };
        let text = |name: &str| reply.headers.get(name)?.to_str().ok();
        let entries: Entries<T> = parse(&url, &reply.body)?;
        // An entity tag does not cover the links, so an unchanged last page that is full may have a successor by now.
        let may_have_grown = reply.is_unchanged && entries.fill_page(&url);
        let next = entries.next(self.kind, &url, text(LINK.as_str()));
        let next = next.or_else(|| may_have_grown.then(|| pages::next_page_query(&url)));
        let is_partial = entries.is_partial
            || text("x-github-sso").is_some_and(|sso| sso.starts_with("partial-results"));
        let at = pauses::sent_at(&reply.headers);
        Ok(Some(ListPage { at, entries: entries.all, next, is_partial }))
    }

    pub(crate) async fn all<T: DeserializeOwned>(
        &self,
        path: &[&str],
        query: &[(&str, &str)],
    ) -> Result<Option<Vec<T>>, ForgeError> {
        let mut all = Vec::new();
        let mut next = None;
        for _ in 0..MAX_PAGES {
            let Some(part) = self.list_page(path, query, next.as_deref()).await? else {
                return Ok(None);
            };
            all.extend(part.entries);
            next = part.next;
            if next.is_none() {
                return Ok(Some(all));
            }
        }
        Err(self.unexpected(path, format!("a list with more than {MAX_PAGES} pages")))
    }

    pub(crate) fn unexpected(&self, path: &[&str], reason: String) -> ForgeError {
        ForgeError::Unexpected { url: self.shown(&self.url(path, &[])), reason }
    }

    /// Returns the number of entries in a list, if the forge reveals it. `query` must ask for pages with one entry.
    /// The request is not conditional, because an entity tag does not cover the headers with the number.
    pub(crate) async fn count(
        &self,
        path: &[&str],
        query: &[(&str, &str)],
    ) -> Result<Option<u64>, ForgeError> {
        let url = self.url(path, query);
        let Some(reply) = self.execute(Method::GET, &url, None, None).await? else {
            return Ok(None);
        };
        let found: Entries<Value> = parse(&url, &reply.body)?;
        Ok(pages::total(&reply.headers, found.all.len() as u64))
    }

    /// Reads a URL of the API, from the cache if the forge reports no change.
    pub async fn read(&self, url: &Url) -> Result<Option<Reply>, ForgeError> {
        // A cached page with a cursor could never lead to a page that was added after it.
        let kept = match &self.answers {
            Some(all) if !pages::has_cursor(url) => {
                let key = cache::key(url, self.login.lock().as_ref());
                Some((all, key))
            }
            _ => None,
        };
        let known = match &kept {
            Some((all, key)) => all.load(url, key).await,
            None => None,
        };
        let tag = known.as_ref().map(|known| &known.tag);
        let Some(mut reply) = self.execute(Method::GET, url, None, tag).await? else {
            return Ok(None);
        };
        if let Some(known) = known
            && reply.is_unchanged
        {
            reply.body = known.body;
            reply.headers.remove(LINK);
            reply.headers.extend(known.links.map(|links| (LINK, links)));
        } else if let (Some((all, key)), Some(tag)) = (kept, reply.headers.get(ETAG)) {
            let links = reply.headers.get(LINK).cloned();
            let response = CachedResponse { tag: tag.clone(), links, body: reply.body.clone() };
            all.save(url, key, response, self.priority).await;
        }
        Ok(Some(reply))
    }

    /// Sends a request that modifies a resource; `None` if the path does not exist.
    pub(crate) async fn send(
        &self,
        method: Method,
        path: &[&str],
        body: Option<&Value>,
    ) -> Result<Option<()>, ForgeError> {
        Ok(self.execute(method, &self.url(path, &[]), body, None).await?.map(drop))
    }

    /// Downloads the address's URL itself, for forges that are plain lists.
    pub(crate) async fn text(&self) -> Result<Option<Vec<u8>>, ForgeError> {
        Ok(self.read(&self.base).await?.map(|reply| reply.body))
    }

    pub(crate) fn url(&self, path: &[&str], query: &[(&str, &str)]) -> Url {
        let mut url = self.base.clone();
        if let Ok(mut segments) = url.path_segments_mut() {
            segments.pop_if_empty().extend(path);
        }
        if !query.is_empty() {
            url.query_pairs_mut().extend_pairs(query);
        }
        if self.kind == Kind::Azure {
            url.query_pairs_mut().append_pair("api-version", super::azure::API_VERSION);
        }
        url
    }

    /// Returns the URL of a page on the forge's website.
    pub(crate) fn page(&self, name: &str) -> String {
        let mut url = self.server.clone();
        if let Ok(mut segments) = url.path_segments_mut() {
            segments.pop_if_empty().push(name);
        }
        url.to_string()
    }

    pub(crate) fn no_owner(&self, owner: &str) -> ForgeError {
        let url = format!("{}: {owner}", self.shown(&self.base));
        ForgeError::NotFound { url, has_login: self.has_login() }
    }

    /// Returns the error for a list from which GitHub omits repositories that require single sign-on.
    pub(crate) fn no_single_sign_on(&self, owner: &str) -> ForgeError {
        let message = "the list omits repositories until the credential is authorized for the organisation's single \
                       sign-on"
            .to_owned();
        let url = format!("{}: {owner}", self.base);
        ForgeError::SignIn { url, status: 200, has_login: self.has_login(), message }
    }

    /// Returns the error for a 404 on a list that should exist for every repository.
    pub(crate) fn no_list(&self, path: &[&str]) -> ForgeError {
        let reason = StatusCode::NOT_FOUND.to_string();
        ForgeError::Repository { url: self.url(path, &[]).to_string(), reason }
    }
}

fn parse<T: DeserializeOwned>(url: &Url, body: &[u8]) -> Result<T, ForgeError> {
    serde_json::from_slice(body.strip_prefix(GERRIT_PREFIX).unwrap_or(body))
        .map_err(|error| ForgeError::Unexpected { url: url.to_string(), reason: error.to_string() })
}

/// Returns the base URL of a forge's API, which for `github.com` is on `api.github.com`.
fn base_of(address: &Address) -> Url {
    let server = &address.server;
    let known = match (address.kind, server.host_str()) {
        (Kind::Github, Some(host)) if host == "github.com" || host.ends_with(".ghe.com") => {
            Url::parse(&format!("https://api.{host}/")).ok()
        }
        (Kind::Bitbucket, Some("bitbucket.org")) => {
            Url::parse("https://api.bitbucket.org/2.0/").ok()
        }
        _ => None,
    };
    let below = match address.kind {
        Kind::Github => "api/v3/",
        Kind::Gitlab => "api/v4/",
        Kind::Gitea => "api/v1/",
        Kind::Bitbucket => "2.0/",
        Kind::BitbucketDc => "rest/api/1.0/",
        Kind::List | Kind::Azure | Kind::Gerrit => return server.clone(),
    };
    known.or_else(|| server.join(below).ok()).unwrap_or_else(|| server.clone())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_api_is_at_the_forge_itself() {
        let base = |kind, text| base_of(&Address::new(kind, text, false).unwrap()).to_string();
        assert_eq!(base(Kind::Github, "github.com/acme"), "https://api.github.com/");
        assert_eq!(base(Kind::Github, "acme.ghe.com/web"), "https://api.acme.ghe.com/");
        assert_eq!(base(Kind::Github, "git.example/acme"), "https://git.example/api/v3/");
        assert_eq!(base(Kind::Gitea, "git.example:3000/acme"), "https://git.example:3000/api/v1/");
        let below = Address::below("/code/", Kind::Gitlab, "git.example/code/acme", false).unwrap();
        assert_eq!(base_of(&below).to_string(), "https://git.example/code/api/v4/");
        assert_eq!(base(Kind::Bitbucket, "bitbucket.org/acme"), "https://api.bitbucket.org/2.0/");
    }

    #[test]
    fn the_services_of_github_are_not_enterprise_servers() {
        for (text, expected) in
            [("github.com/acme", false), ("acme.ghe.com/web", false), ("git.example/acme", true)]
        {
            let address = Address::new(Kind::Github, text, false).unwrap();
            let http = Http::new(&address, ClientOptions::default()).unwrap();
            assert_eq!(http.is_enterprise_server(), expected, "{text}");
        }
    }

    #[tokio::test]
    async fn names_of_this_machine_are_refused_where_addresses_are_public() {
        let address = Address::new(Kind::Gitea, "http://localhost:1/acme", true).unwrap();
        let http =
            Http::new(&address, ClientOptions { public_only: true, ..ClientOptions::default() })
                .unwrap();
        let error = http.get::<Value>(&["version"], &[]).await.unwrap_err();
        assert!(matches!(error, ForgeError::Refused(_)), "{error}");
    }
}
