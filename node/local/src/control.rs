//! Answers one request on the socket.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use aeterna_index::RepositoryId;
use aeterna_node_control::{
    Build, Envelope, MAX_REQUEST_BYTES, Needs, Reply, Request, Session, SessionRepository,
};
use aeterna_repo::{DEFAULT_TENANT, Phase};
use aeterna_repo_folder::project_of;
use parking_lot::Mutex;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::UnixStream;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, interval_at, sleep, timeout};

use crate::gate::{SIGN_IN, caller_of};
use crate::server::LocalServer;

/// Time limit for receiving a request, and for sending a reply.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(10);
const PROGRESS_INTERVAL: Duration = Duration::from_millis(500);
/// First and longest interval at which pending work is checked.
const FIRST_CHECK: Duration = Duration::from_millis(2);
const LONGEST_CHECK: Duration = Duration::from_millis(100);
/// After this time, a search goes on without the definitions or the history, and says that it is incomplete.
const PENDING_TIMEOUT: Duration = Duration::from_secs(900);

/// What an opening project waits for.
#[derive(Default)]
struct Waiting {
    repositories: Vec<RepositoryId>,
    /// The work after the text.
    later: Option<&'static str>,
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
    if build > Build::current() {
        stop.begin();
    }
    let reply = match serde_json::from_value(request) {
        _ if stop.asked.is_cancelled() => Reply::Stopping,
        Err(_) => {
            Reply::Failed("a newer `aeterna` runs the local server; use that program".to_owned())
        }
        Ok(Request::Stop) => {
            stop.begin();
            Reply::Done
        }
        Ok(Request::Index(directories)) => {
            directories.into_iter().for_each(|directory| server.index_later(directory));
            Reply::Done
        }
        Ok(Request::Lookup(lookup)) => {
            let server = Arc::clone(server);
            let places =
                move || lookup.directories.iter().map(|one| server.places(&lookup, one)).collect();
            Reply::Places(spawn_blocking(places).await?)
        }
        Ok(Request::Open { directory, needs, for_browser }) => {
            let waiting = Mutex::default();
            let mut opening =
                std::pin::pin!(open(server, (directory, needs, for_browser), &waiting));
            let mut ticks = interval_at(Instant::now() + PROGRESS_INTERVAL, PROGRESS_INTERVAL);
            let report = async {
                loop {
                    ticks.tick().await;
                    let text = progress(server, &waiting).await;
                    if let Err(error) = send(&mut stream, &Reply::Progress(text)).await {
                        return error;
                    }
                }
            };
            tokio::select! {
                opened = &mut opening => match opened {
                    Err(_) if stop.asked.is_cancelled() => Reply::Stopping,
                    opened => opened.map_or_else(Reply::Failed, Reply::Session),
                },
                error = report => return Err(error),
            }
        }
    };
    send(&mut stream, &reply).await
}

async fn send(stream: &mut UnixStream, reply: &Reply) -> io::Result<()> {
    let mut line = serde_json::to_vec(reply)?;
    line.push(b'\n');
    timeout(TRANSFER_TIMEOUT, stream.write_all(&line)).await?
}

async fn open(
    server: &LocalServer,
    (directory, needs, for_browser): (PathBuf, Needs, bool),
    waiting: &Mutex<Waiting>,
) -> Result<Session, String> {
    let state = &server.state;
    // Those who only use `aeterna grep` do not pay for the history.
    state.manager.index_history(state.config.history_max_commits);
    let root = spawn_blocking(move || project_of(&directory).to_owned())
        .await
        .map_err(|error| error.to_string())?;
    let project = server
        .open_project(&root, |folder| waiting.lock().repositories.push(folder.repository()))
        .await?;
    let (until, mut delay) = (Instant::now() + PENDING_TIMEOUT, FIRST_CHECK);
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
    let (session, dropped) = server.sessions.of(&root);
    dropped
        .into_iter()
        .for_each(|dropped| state.access.confine(&caller_of(&dropped).principal, None));
    let port = state.address.port();
    let page =
        || format!("http://{}:{port}{SIGN_IN}?{}", session.host, server.sessions.new_key(&session));
    let repositories = project.folders.iter().map(|(name, folder)| SessionRepository {
        name: name.clone(),
        root: folder.root().to_owned(),
    });
    Ok(Session {
        url: format!("http://{}", state.address),
        token: session.token.expose().to_owned(),
        page: for_browser.then(page),
        repositories: repositories.collect(),
    })
}

#[expect(clippy::disallowed_methods, reason = "the socket's user may see every repository")]
async fn progress(server: &LocalServer, waiting: &Mutex<Waiting>) -> String {
    let (repositories, later) = {
        let waiting = waiting.lock();
        (waiting.repositories.clone(), waiting.later)
    };
    for id in repositories.iter().filter(|_| later.is_none()) {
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
    later.unwrap_or("listing the files").to_owned()
}
