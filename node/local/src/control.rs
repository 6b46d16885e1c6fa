//! Answers one request on the socket.

use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use aeterna_index::RepositoryId;
use aeterna_node_control::{
    Build, Call, Directory, Envelope, MAX_REQUEST_BYTES, Needs, Outcome, Select, Selected, Session,
    SessionRepository,
};
use aeterna_repo::manager::UpdateError;
use aeterna_repo::{DEFAULT_TENANT, Phase};
use aeterna_repo_folder::project_of;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::UnixStream;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, interval_at, sleep, timeout};

use crate::gate::{SIGN_IN, caller_of};
use crate::projects::{ChangeDetection, OpenProject};
use crate::server::LocalServer;

/// Time limit for receiving a request, and for sending a reply.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(10);
const PROGRESS_INTERVAL: Duration = Duration::from_millis(500);
/// First and longest interval at which pending work is checked.
const FIRST_CHECK: Duration = Duration::from_millis(2);
const LONGEST_CHECK: Duration = Duration::from_millis(100);
/// After this time, a search goes on without the definitions or the history, and says that it is incomplete.
const PENDING_TIMEOUT: Duration = Duration::from_secs(900);
/// Time for which a request to stop waits for the removal of deleted folders.
const LAST_SWEEP_TIMEOUT: Duration = Duration::from_secs(3);
/// The URL of a session that uses the HTTP socket.
const SOCKET_URL: &str = "http://localhost";
const UNKNOWN_REQUEST: &str = "a newer `aeterna` runs the local server; use that program";

/// What an opening project waits for.
#[derive(Default)]
struct Waiting {
    repositories: Vec<RepositoryId>,
    /// The work after the text.
    later: Option<&'static str>,
}

/// A connection whose request has been read.
struct Asker<'a> {
    server: &'a Arc<LocalServer>,
    stream: UnixStream,
}

pub(crate) async fn answer(server: &Arc<LocalServer>, mut stream: UnixStream) -> io::Result<()> {
    let mut line = Vec::new();
    timeout(
        TRANSFER_TIMEOUT,
        BufReader::new(&mut stream).take(MAX_REQUEST_BYTES).read_until(b'\n', &mut line),
    )
    .await??;
    let Envelope { build, request } = serde_json::from_slice::<Envelope<serde_json::Value>>(&line)?;
    let stop = &server.state.stop;
    let mut asker = Asker { server, stream };
    if build > Build::current() {
        stop.begin();
    }
    if stop.asked.is_cancelled() {
        asker.send(&<Outcome>::Stopping).await
    } else if let Ok(call) = <Call>::deserialize(&request) {
        asker.answer(call).await
    } else {
        asker.send(&<Outcome>::Failed(UNKNOWN_REQUEST.to_owned())).await
    }
}

impl Asker<'_> {
    async fn answer(mut self, call: Call) -> io::Result<()> {
        let server = self.server;
        let waiting = &Mutex::<Waiting>::default();
        let failed = |error: UpdateError| {
            server.stop_if_damaged(&error);
            error.to_string()
        };
        match call {
            Call::Select(asked) => self.send_json(select(server, asked).await?.to_answer()?).await,
            Call::OpenProject { directory, needs, for_browser } => {
                let opened = async {
                    let root = project_seen_at(directory).await?;
                    open(server, &root, needs, for_browser, waiting).await
                };
                self.finish(opened, waiting).await
            }
            Call::AddFolder(directory) => {
                let added = async {
                    let root = project_seen_at(directory).await?;
                    let project = index(server, &root, false, waiting).await?;
                    Ok(Vec::from_iter(project.folders.iter().map(|(_, one)| one.root().to_owned())))
                };
                self.finish(added, waiting).await
            }
            Call::ListFolders => {
                let listed = async { server.sizes().await.map_err(failed) };
                self.finish(listed, waiting).await
            }
            Call::ForgetFolders(path) => {
                waiting.lock().later = Some("removing the copies");
                let forgotten = async { server.forget_below(path).await.map_err(failed) };
                self.finish(forgotten, waiting).await
            }
            Call::Index(directories) => {
                for directory in directories {
                    server.index_later(directory);
                }
                self.send(&<Outcome>::Done).await
            }
            Call::Stop => {
                if let Ok(swept) = timeout(LAST_SWEEP_TIMEOUT, server.forget_deleted()).await {
                    server.log_failure(swept);
                }
                server.state.stop.begin();
                self.send(&<Outcome>::Done).await
            }
        }
    }

    /// Reports the progress of some work, and then its result.
    async fn finish<T: Serialize>(
        mut self,
        work: impl Future<Output = Result<T, String>>,
        waiting: &Mutex<Waiting>,
    ) -> io::Result<()> {
        let server = self.server;
        let mut ticks = interval_at(Instant::now() + PROGRESS_INTERVAL, PROGRESS_INTERVAL);
        let report = async {
            loop {
                ticks.tick().await;
                let text = progress(server, waiting).await;
                if let Err(error) = self.send(&<Outcome>::Progress(text)).await {
                    return error;
                }
            }
        };
        let result = tokio::select! {
            result = work => result,
            error = report => return Err(error),
        };
        let outcome = match result {
            Ok(answer) => Outcome::Answer(answer),
            Err(_) if server.state.stop.asked.is_cancelled() => Outcome::Stopping,
            Err(reason) => Outcome::Failed(reason),
        };
        self.send(&outcome).await
    }

    async fn send(&mut self, outcome: &Outcome<impl Serialize>) -> io::Result<()> {
        self.send_json(serde_json::to_vec(outcome)?).await
    }

    async fn send_json(&mut self, mut line: Vec<u8>) -> io::Result<()> {
        line.push(b'\n');
        timeout(TRANSFER_TIMEOUT, self.stream.write_all(&line)).await?
    }
}

async fn select(server: &Arc<LocalServer>, asked: Select) -> io::Result<Selected> {
    let server = Arc::clone(server);
    let started = Instant::now();
    let selected = spawn_blocking(move || {
        let selected = server.select(&asked);
        server.claim.home().note_answer(started.elapsed());
        selected
    });
    Ok(selected.await?)
}

/// Returns the root of a directory's project, if this server sees the same directory as the command.
async fn project_seen_at(directory: Directory) -> Result<PathBuf, String> {
    let root = spawn_blocking(move || {
        let Directory { path, identity } = directory;
        if path.metadata().is_ok_and(|file| (file.dev(), file.ino()) == identity) {
            Ok(project_of(&path).to_owned())
        } else {
            Err(format!(
                "the local server does not see the same {} as this command, as one of them runs in a sandbox or \
                 container; run `aeterna stop --local`, or set XDG_CACHE_HOME to another folder",
                path.display()
            ))
        }
    });
    root.await.map_err(|error| error.to_string())?
}

async fn index(
    server: &LocalServer,
    root: &Path,
    for_queries: bool,
    waiting: &Mutex<Waiting>,
) -> Result<OpenProject, String> {
    server.forget_if_misplaced(root).await.map_err(|error| server.failure(root, error))?;
    server
        .open_project(root, for_queries, ChangeDetection::Watcher, |folder| {
            waiting.lock().repositories.push(folder.repository());
        })
        .await
}

async fn open(
    server: &LocalServer,
    root: &Path,
    needs: Needs,
    for_browser: bool,
    waiting: &Mutex<Waiting>,
) -> Result<Session, String> {
    let state = &server.state;
    // Those who only use `aeterna grep` do not pay for the history.
    state.manager.index_history(state.config.history_max_commits);
    let project = index(server, root, true, waiting).await?;
    let until = Instant::now() + PENDING_TIMEOUT;
    let mut delay = FIRST_CHECK;
    while (needs.symbols || needs.history) && Instant::now() < until {
        let mut pending = project
            .folders
            .iter()
            .map(|(_, folder)| state.manager.pending_work(folder.repository()));
        let Some(work) =
            pending.find(|work| needs.symbols && work.symbols || needs.history && work.history)
        else {
            break;
        };
        waiting.lock().later = Some(if needs.symbols && work.symbols {
            "finding definitions"
        } else {
            "reading the history"
        });
        sleep(delay).await;
        delay = (delay + delay / 4).min(LONGEST_CHECK);
    }
    let (session, dropped) = server.sessions.of(root);
    dropped
        .into_iter()
        .for_each(|dropped| state.access.confine(&caller_of(&dropped).principal, None));
    let page = || {
        let address = server.port.lock().address();
        let port = address
            .inspect_err(|error| tracing::warn!("the local server cannot open a port: {error}"))
            .ok()?
            .port();
        Some(format!(
            "http://{}:{port}{SIGN_IN}?{}",
            session.host,
            server.sessions.new_key(&session)
        ))
    };
    let repositories = project.folders.iter().map(|(name, folder)| SessionRepository {
        name: name.clone(),
        root: folder.root().to_owned(),
    });
    Ok(Session {
        url: SOCKET_URL.to_owned(),
        token: session.token.expose().to_owned(),
        page: for_browser.then(page).flatten(),
        repositories: repositories.collect(),
    })
}

#[expect(clippy::disallowed_methods, reason = "the socket's user may see every repository")]
async fn progress(server: &LocalServer, waiting: &Mutex<Waiting>) -> String {
    let (repositories, later) = {
        let waiting = waiting.lock();
        (waiting.repositories.clone(), waiting.later)
    };
    if let Some(later) = later {
        return later.to_owned();
    }
    for id in &repositories {
        let Ok(repository) = server.state.manager.for_tenant(DEFAULT_TENANT).get(*id).await else {
            continue;
        };
        let Some(progress) = repository.progress else { continue };
        let verb = if progress.phase == Phase::Fetching { "reading" } else { "indexing" };
        let share = progress
            .total
            .filter(|total| *total > 1)
            .map(|total| format!(": {} %", progress.done * 100 / total));
        return format!("{verb} {}{}", repository.name, share.unwrap_or_default());
    }
    "listing the files".to_owned()
}
