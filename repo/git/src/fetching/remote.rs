//! Fetches over https and ssh into a mirror, with gix.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::thread;
use std::time::Duration;

use aeterna_access::credential::{Login, LoginSecret};
use gix::bstr::{BString, ByteSlice};
use gix::hash::{Kind as HashKind, ObjectId, oid};
use gix::objs::Kind;
use gix::protocol::handshake::Ref;
use gix::protocol::transport::Protocol;
use gix::protocol::transport::client::blocking_io::{Transport, http};
use gix::remote::fetch::{RefMap, Tags};

use super::address_guard;
use super::fetch::FetchContext;
use super::login::{self, Remote, SignIn};
use super::progress::{Counters, Meter};
use super::smart_http::{self, SmartHttp};
use super::ssh::{KillHandle, Ssh};
use super::ssh_agent::Agent;
use crate::error::{describe, io_errors};
use crate::store::mirror::Mirror;
use crate::store::refs::{RefSnapshot, Selector, TAGS};
use crate::{GitError, RemoteUrl, SshUrl};

const CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// Refspec that makes the remote list its tags without sending any: the part before `*` is sent as a ref prefix, and no
/// real tag matches the rest.
const LIST_TAGS: &str = "+refs/tags/*.aeterna-list-only:refs/tags/*.aeterna-list-only";
/// Maximum number of unselected tags that a mirror records.
pub const MAX_LISTED_TAGS: usize = 10_000;
/// gix locks and rewrites every ref that a fetch matches, even an unchanged one. With more refs than this, those with
/// new objects are fetched by name in a second request, unless these are too many as well.
const MAX_FETCHED_REFS: usize = 200;

/// Placeholder URL. gix requires a URL even for an existing connection, but does not use it. The real URL cannot be
/// passed, because gix rejects some valid ssh addresses.
const CONNECTED: &str = "ssh://host/repository";

pub(crate) enum Received {
    /// Refs of the remote. If objects were requested, the mirror has them.
    Refs(RefSnapshot),
    OtherFormat(HashKind),
}

impl Received {
    /// Returns the refs. Fails if the remote's object format changed since an earlier request.
    pub(crate) fn refs(self, context: &FetchContext<'_>) -> Result<RefSnapshot, GitError> {
        match self {
            Self::Refs(refs) => Ok(refs),
            Self::OtherFormat(_) => {
                let detail = "it changed its object format between two requests".to_owned();
                Err(GitError::Fetch { location: context.location.clone(), detail })
            }
        }
    }
}

#[derive(Clone, Copy)]
enum Request<'a> {
    /// Lists the refs that these globs select.
    List(&'a [String]),
    /// Also lists all tags.
    Poll(&'a [String]),
    /// Also fetches their objects, except for those in [`Answer::unfetched`].
    Fetch(&'a [String]),
    /// Fetches HEAD and the refs with these full names.
    FetchNamed(&'a [String]),
    /// Lists only the refs with these full names, which need not be branches or tags, and may fetch their objects.
    Exact { names: &'a [String], receive: bool },
}

struct Answer {
    received: Received,
    /// All tags of the remote with their commits, after [`Request::Poll`] and [`Request::Fetch`].
    tags: Vec<(BString, ObjectId)>,
    /// Full names of the refs whose objects are still to be fetched.
    unfetched: Vec<String>,
    /// The repository's URL after all redirects; `None` over ssh.
    reached: Option<String>,
}

/// Makes requests to a remote for a mirror.
pub(crate) struct RemoteClient<'a> {
    pub(crate) remote: &'a Remote<'a>,
    pub(crate) mirror: &'a Mirror,
    pub(crate) context: &'a FetchContext<'a>,
}

impl RemoteClient<'_> {
    /// Returns all branches and tags, without their objects.
    pub(crate) fn list_all(&self) -> Result<Received, GitError> {
        let globs = ["*", "tags/*"].map(str::to_owned);
        Ok(self.exchange(Request::List(&globs))?.received)
    }

    /// Returns the refs that [`Self::receive`] would return if there were no new commits. Fetches nothing.
    pub(crate) fn poll(&self, globs: &[String]) -> Result<Received, GitError> {
        let Answer { received, tags, .. } = self.exchange(Request::Poll(globs))?;
        let Received::Refs(mut refs) = received else { return Ok(received) };
        // The mirror of an archived history has refs, but no objects.
        self.add_tags(&mut refs, tags, &self.mirror.refs()?)?;
        Ok(Received::Refs(refs))
    }

    pub(crate) fn reach(&self) -> Result<String, GitError> {
        let reached = self.exchange(Request::List(&[]))?.reached;
        Ok(reached.unwrap_or_else(|| self.remote.url.to_string()))
    }

    /// Fetches the objects that `globs` select into the mirror, without changing its refs.
    pub(crate) fn receive(&self, globs: &[String]) -> Result<Received, GitError> {
        let Answer { received, tags, unfetched, .. } = self.exchange(Request::Fetch(globs))?;
        let Received::Refs(mut refs) = received else { return Ok(received) };
        if !unfetched.is_empty() {
            // These refs may have moved or been deleted since the first request.
            let answer = self.exchange(Request::FetchNamed(&unfetched))?;
            let named = answer.received.refs(self.context)?;
            for name in &unfetched {
                refs.refs.remove(name.as_bytes().as_bstr());
            }
            refs.refs.extend(named.refs);
            (refs.head, refs.head_branch) = (named.head, named.head_branch);
        }
        self.add_tags(&mut refs, tags, &RefSnapshot::default())?;
        Ok(Received::Refs(refs))
    }

    /// Adds the tags that are in `known`, or whose commits the mirror has. They name revisions and releases, even if
    /// they are not indexed.
    fn add_tags(
        &self,
        refs: &mut RefSnapshot,
        tags: Vec<(BString, ObjectId)>,
        known: &RefSnapshot,
    ) -> Result<(), GitError> {
        if tags.is_empty() {
            return Ok(());
        }
        let objects = self.mirror.objects(1)?;
        let mut reader = objects.reader();
        let mut is_fetched = |id: &ObjectId| matches!(reader.header(id), Ok((Kind::Commit, _)));
        let tags = tags.into_iter().rev();
        let tags = tags
            .filter(|(name, commit)| known.refs.get(name) == Some(commit) || is_fetched(commit));
        for (name, commit) in tags.take(MAX_LISTED_TAGS) {
            refs.refs.entry(name).or_insert(commit);
        }
        Ok(())
    }

    /// Makes a [`Request::Exact`].
    pub(crate) fn exact(&self, names: &[String], receive: bool) -> Result<RefSnapshot, GitError> {
        self.exchange(Request::Exact { names, receive })?.received.refs(self.context)
    }

    fn exchange(&self, request: Request<'_>) -> Result<Answer, GitError> {
        let Self { remote, mirror, context } = *self;
        let location = remote.url.to_string();
        match remote.url {
            RemoteUrl::Http(address) => {
                let parsed = parse(&location)?;
                let (client, guard) = super::http::client(address, remote.public_only, context)?;
                let sign_in = remote.login.and_then(|login| SignIn::new(address, login));
                let client = SmartHttp::new(client, address, sign_in);
                let transport =
                    http::Transport::new_http(client.clone(), parsed, Protocol::V2, false);
                let fetched =
                    Fetch { url: &location, mirror, request, context }.run(transport, None);
                if let Some(reached) = context.reached
                    && fetched.is_ok()
                {
                    reached.get_or_init(|| client.reached());
                }
                let fetched = fetched.map(|one| Answer { reached: Some(client.reached()), ..one });
                fetched.map_err(|failure| match (guard.refused.get(), client.pause()) {
                    (Some(refused), _) => address_guard::refused(location, refused),
                    (None, Some(wait)) => GitError::throttled(location, wait),
                    (None, None) => failure.classify("", remote),
                })
            }
            RemoteUrl::Ssh(address) => self.over_ssh(address, request),
            RemoteUrl::Local(_) => Err(GitError::Fetch {
                location,
                detail: "a local repository is copied, not fetched".to_owned(),
            }),
        }
    }

    fn over_ssh(&self, address: &SshUrl, request: Request<'_>) -> Result<Answer, GitError> {
        let Self { remote, mirror, context } = *self;
        let mut options = if remote.public_only {
            address_guard::ssh_options(address, context)?
        } else {
            Vec::new()
        };
        // The agent must run until the fetch ends.
        let agent = match remote.login.map(|login| &login.secret) {
            Some(LoginSecret::SshKey { key, known_hosts }) => {
                Some(Agent::start(&context.config.ssh_program, key, known_hosts.as_deref())?)
            }
            _ => None,
        };
        options.extend(agent.iter().flat_map(Agent::options));
        let (ssh, connection) = Ssh::start(address, context.config, &options)?;
        let fetch = Fetch { url: CONNECTED, mirror, request, context };
        let fetched = fetch.run(connection, Some(ssh.killer()));
        let stderr_text = ssh.finish();
        fetched.map_err(|failure| failure.classify(&stderr_text, remote))
    }
}

fn parse(location: &str) -> Result<gix::Url, GitError> {
    gix::url::parse(location.as_bytes().as_bstr()).map_err(|_| GitError::InvalidUrl {
        url: location.to_owned(),
        reason: "it cannot be parsed",
    })
}

struct Fetch<'a> {
    url: &'a str,
    mirror: &'a Mirror,
    request: Request<'a>,
    context: &'a FetchContext<'a>,
}

struct Failure {
    /// Set if the watchdog ended the fetch.
    ended: Option<GitError>,
    error: gix::Error,
    /// Whether the remote had answered like a git server.
    connected: bool,
}

impl Fetch<'_> {
    fn run<T: Transport>(
        &self,
        transport: T,
        killer: Option<KillHandle>,
    ) -> Result<Answer, Failure> {
        let watch = Watchdog::default();
        let connected = AtomicBool::new(false);
        let result = thread::scope(|scope| {
            let watcher = scope.spawn(|| watch.run(self.context, killer));
            let result = self.fetch(transport, &watch, &connected);
            watch.finished.store(true, Ordering::Release);
            watcher.thread().unpark();
            result
        });
        result.map_err(|error| Failure {
            ended: watch.ended.into_inner(),
            error,
            connected: connected.into_inner(),
        })
    }

    fn fetch<T: Transport>(
        &self,
        transport: T,
        watch: &Watchdog,
        connected: &AtomicBool,
    ) -> Result<Answer, gix::Error> {
        let open = gix::open::Options::isolated().with(gix::sec::Trust::Full);
        let repository = gix::open_opts(self.mirror.path(), open)?;
        let specs = match self.request {
            Request::List(globs) => Selector::new(globs).refspecs(),
            Request::Poll(globs) | Request::Fetch(globs) => {
                [Selector::new(globs).refspecs(), vec![LIST_TAGS.to_owned()]].concat()
            }
            Request::FetchNamed(names) => [names, &["HEAD".to_owned()]].concat(),
            Request::Exact { names, .. } => names.to_vec(),
        };
        let remote = repository
            .remote_at_without_url_rewrite(self.url)?
            .with_refspecs(specs.iter().map(String::as_str), gix::remote::Direction::Fetch)?
            .with_fetch_tags(Tags::None);
        let prepared = remote
            .to_connection_with_transport(transport)
            // The transport signs in by itself. Without these two, gix would consult git's configuration and helpers.
            .with_credentials(|_| Ok(None))
            .with_transport_options(Box::new(()))
            .prepare_fetch(Meter::new(watch.counters.clone()), Default::default())?;
        connected.store(true, Ordering::Release);
        let map = prepared.ref_map();
        let received = Received::OtherFormat(map.object_hash);
        let mut answer =
            Answer { received, tags: Vec::new(), unfetched: Vec::new(), reached: None };
        if map.object_hash != self.mirror.hash() {
            return Ok(answer);
        }
        answer.received = Received::Refs(snapshot(map, self.request));
        if matches!(self.request, Request::List(_) | Request::Exact { receive: false, .. })
            || map.mappings.is_empty()
        {
            return Ok(answer);
        }
        if let Request::Poll(_) = self.request {
            return Ok(Answer { tags: peeled_tags(map), ..answer });
        }
        if let Request::Fetch(_) = self.request {
            answer.tags = peeled_tags(map);
            if let Some(unfetched) = few_of_many(map, |id| repository.has_object(id)) {
                return Ok(Answer { unfetched, ..answer });
            }
        }
        prepared
            .with_write_packed_refs_only(true)
            .receive(Meter::new(watch.counters.clone()), &watch.interrupt)?;
        Ok(answer)
    }
}

/// Returns the names of the refs whose objects are missing, if they are few among many.
fn few_of_many(map: &RefMap, has_object: impl Fn(&oid) -> bool) -> Option<Vec<String>> {
    if map.mappings.len() <= MAX_FETCHED_REFS {
        return None;
    }
    let sources = map.mappings.iter().map(|mapping| &mapping.remote);
    let missing = sources.filter(|source| source.as_id().is_some_and(|id| !has_object(id)));
    let names = missing.take(MAX_FETCHED_REFS + 1).map(|source| {
        let name = source.as_name().filter(|name| *name == "HEAD" || RefSnapshot::keeps(name))?;
        name.to_str().ok().map(str::to_owned)
    });
    names.collect::<Option<Vec<_>>>().filter(|names| names.len() <= MAX_FETCHED_REFS)
}

fn peeled_tags(map: &RefMap) -> Vec<(BString, ObjectId)> {
    let tags = map.remote_refs.iter().filter_map(|reference| {
        let (name, target, peeled) = reference.unpack();
        let id = peeled.or(target)?;
        if !name.starts_with(TAGS) || !RefSnapshot::keeps(name) {
            return None;
        }
        Some((name.to_owned(), id.to_owned()))
    });
    tags.collect()
}

fn snapshot(map: &RefMap, request: Request<'_>) -> RefSnapshot {
    let mut refs = RefSnapshot::default();
    for reference in &map.remote_refs {
        match reference {
            Ref::Symbolic { full_ref_name, target, object, .. } if full_ref_name == "HEAD" => {
                refs.head_branch = Some(target.clone());
                refs.head = Some(*object);
            }
            Ref::Unborn { full_ref_name, target } if full_ref_name == "HEAD" => {
                refs.head_branch = Some(target.clone());
            }
            Ref::Direct { full_ref_name, object } if full_ref_name == "HEAD" => {
                refs.head = Some(*object);
            }
            _ => {}
        }
    }
    for mapping in &map.mappings {
        let Some(name) = mapping.remote.as_name() else { continue };
        let is_kept = RefSnapshot::keeps(name) || matches!(request, Request::Exact { .. });
        if let (true, Some(id)) = (is_kept, mapping.remote.as_id()) {
            refs.refs.insert(BString::from(name), id.to_owned());
        }
    }
    refs
}

#[derive(Default)]
struct Watchdog {
    counters: Arc<Counters>,
    interrupt: AtomicBool,
    finished: AtomicBool,
    ended: OnceLock<GitError>,
}

impl Watchdog {
    fn run(&self, context: &FetchContext<'_>, killer: Option<KillHandle>) {
        let mut last = (0, std::time::Instant::now());
        while !self.finished.load(Ordering::Acquire) {
            thread::park_timeout(CHECK_INTERVAL);
            let activity = self.counters.activity();
            if activity != last.0 {
                last = (activity, std::time::Instant::now());
                (context.report)(self.counters.progress());
            }
            let stalled = last.1.elapsed() > context.config.stall_timeout;
            let end = context.check(self.counters.bytes()).err().or_else(|| {
                // Only ssh needs the stall check; the HTTP client has its own read timeout.
                (stalled && killer.is_some()).then(|| context.stalled())
            });
            if let Some(end) = end {
                // Only this thread sets the cell, and only once.
                let _ = self.ended.set(end);
                self.interrupt.store(true, Ordering::Release);
                if let Some(killer) = &killer {
                    killer.kill();
                }
                return;
            }
        }
    }
}

impl Failure {
    fn classify(self, stderr_text: &str, remote: &Remote<'_>) -> GitError {
        if let Some(ended) = self.ended {
            return ended;
        }
        let location = remote.url.to_string();
        if let Some(full) = disk_full(&self.error) {
            return GitError::Io {
                action: "cannot write the pack of",
                path: location.into(),
                source: full,
            };
        }
        let chain: Vec<String> = self.error.iter_errors().map(ToString::to_string).collect();
        let detail =
            if stderr_text.is_empty() { describe(&self.error) } else { stderr_text.to_owned() };
        // Drop the final full stop, because the message continues after `detail`.
        let detail = detail.trim_end_matches('.').to_owned();
        let stderr_has = |words: &[&str]| {
            let stderr_text = stderr_text.to_ascii_lowercase();
            words.iter().any(|word| stderr_text.contains(word))
        };
        let status =
            |code: &str| chain.iter().any(|error| error.contains(&format!("status {code}")));
        if let Some(detail) = explain_ssh_refusal(stderr_text, &detail, remote) {
            return GitError::AuthenticationRequired { location, detail };
        }
        if let Some(moved) = chain.iter().find(|error| error.starts_with(smart_http::MOVED)) {
            return GitError::AuthenticationRequired { location, detail: moved.clone() };
        }
        if self.error.is_unauthenticated()
            || self.error.is_permission_denied()
            || status("401")
            || status("403")
        {
            let reason = if status("403") {
                "the host refuses access (HTTP 403)"
            } else {
                "the host asks for a login (HTTP 401)"
            };
            let detail = format!("{reason}; {}", login::advice(remote));
            return GitError::AuthenticationRequired { location, detail };
        }
        if status("404")
            || status("410")
            || stderr_has(&["does not appear to be a git repository", "repository not found"])
        {
            // Many hosts report private repositories as not found.
            let detail = match remote.login {
                Some(login) => {
                    format!("{detail}; the credential {} may not read it either", login.prefix)
                }
                None => detail,
            };
            return GitError::RemoteNotFound { location, detail };
        }
        if chain.iter().any(|error| error.contains("invalid peer certificate")) {
            let detail = format!(
                "{detail}; to trust it, name the file with its certificate or that of its issuer in \
                 GIT_SSL_CAINFO where the server is started"
            );
            return GitError::HostUnreachable { location, detail };
        }
        if self.connected || status("5") {
            return GitError::Fetch { location, detail };
        }
        let unreachable = ["resolve hostname", "refused", "timed out", "unreachable", "no route"];
        if self.error.is_retryable() || network(&self.error) || stderr_has(&unreachable) {
            return GitError::HostUnreachable { location, detail };
        }
        if !stderr_text.is_empty() {
            return GitError::Fetch { location, detail };
        }
        GitError::NotARepository { location, detail }
    }
}

/// Returns what to do if ssh has refused the host's key, or the host has refused the login.
fn explain_ssh_refusal(stderr_text: &str, detail: &str, remote: &Remote<'_>) -> Option<String> {
    let stderr_text = stderr_text.to_ascii_lowercase();
    if !stderr_text.contains("host key verification failed") {
        let is_denied = stderr_text.contains("permission denied");
        return is_denied.then(|| format!("{detail}; {}", login::advice(remote)));
    }
    let pinned = remote
        .login
        .filter(|login| matches!(login.secret, LoginSecret::SshKey { known_hosts: Some(_), .. }));
    if let Some(Login { prefix, .. }) = pinned {
        return Some(format!(
            "the host has none of the keys that the credential {prefix} names; if it has new ones, replace them: \
             `aeterna credential rotate {prefix} --known-hosts FILE`"
        ));
    }
    let command = remote
        .login
        .map_or_else(|| "add HOST".to_owned(), |login| format!("rotate {}", login.prefix));
    Some(format!(
        "{detail}; add the host's key to ~/.ssh/known_hosts of the user that runs the server, or to the \
         credential with `aeterna credential {command} --known-hosts FILE`"
    ))
}

fn disk_full(error: &gix::Error) -> Option<std::io::Error> {
    let full = io_errors(error).find(|error| aeterna_repo_model::is_disk_full(error))?;
    Some(std::io::Error::new(full.kind(), full.to_string()))
}

fn network(error: &gix::Error) -> bool {
    use std::io::ErrorKind::{
        ConnectionAborted, ConnectionRefused, ConnectionReset, HostUnreachable, NetworkUnreachable,
        TimedOut,
    };
    io_errors(error).any(|error| {
        matches!(
            error.kind(),
            ConnectionAborted
                | ConnectionRefused
                | ConnectionReset
                | HostUnreachable
                | NetworkUnreachable
                | TimedOut
        )
    })
}
