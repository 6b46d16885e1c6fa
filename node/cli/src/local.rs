//! Reaches the local server for the working directory, and `aeterna open`.

use std::io::{self, IsTerminal};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use aeterna_node_control::{Call, Directory, Home, Needs, Session};
use clap::Args;
use indicatif::ProgressBar;
use serde::de::DeserializeOwned;
use url::Url;

use super::terminal::printable;
use super::{CommandError, Exit};

/// File in the server's folder that leads a browser to its address.
const REDIRECT_FILE: &str = "open.html";
/// Time limit for connecting to a port of this machine.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const NO_NETWORK: &str =
    "this command has no network, as in a sandbox; run `aeterna open` outside of it";

#[derive(Debug, Args)]
#[command(
    after_help = "The pages show the files as they are at each request. Only you can reach them."
)]
pub struct OpenArgs {
    /// The folder.
    #[arg(default_value = ".")]
    pub folder: PathBuf,
    /// Only print the address.
    #[arg(long)]
    pub no_browser: bool,
}

/// The user of a session.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Audience {
    Browser,
    Terminal,
    /// Progress is not shown.
    Program,
}

/// Starts the server if necessary, and waits until a folder is indexed.
pub(crate) async fn session(
    folder: &Path,
    needs: Needs,
    audience: Audience,
) -> Result<Session, CommandError> {
    let for_browser = audience == Audience::Browser;
    let is_shown = audience != Audience::Program;
    call(Call::OpenProject { directory: directory(folder)?, needs, for_browser }, is_shown).await
}

pub(crate) fn directory(folder: &Path) -> Result<Directory, CommandError> {
    let directory = folder.canonicalize().and_then(|path| {
        let file = path.metadata()?;
        if file.is_dir() {
            Ok(Directory { path, identity: (file.dev(), file.ino()) })
        } else {
            Err(io::ErrorKind::NotADirectory.into())
        }
    });
    directory.map_err(|error| {
        CommandError::Other(format!("cannot search {}: {error}", folder.display()))
    })
}

/// Starts the server if necessary, and waits for its answer. Progress is shown if `is_shown`.
pub(crate) async fn call<T: DeserializeOwned + Send + 'static>(
    call: Call,
    is_shown: bool,
) -> Result<T, CommandError> {
    let ask = move || {
        let bar = if is_shown && io::stderr().is_terminal() {
            ProgressBar::new_spinner()
        } else {
            ProgressBar::hidden()
        };
        let answer = Home::of_user()
            .call_or_start(&call, |text| bar.set_message(printable(text.as_bytes())));
        bar.finish_and_clear();
        answer
    };
    tokio::task::spawn_blocking(ask)
        .await
        .map_err(CommandError::other)?
        .map_err(CommandError::other)
}

/// Returns the address for a browser. A server that a command in a sandbox has started has no port that a browser
/// reaches, so a command with a network replaces it.
async fn page(folder: &Path) -> Result<String, CommandError> {
    let mut page = session(folder, Needs::default(), Audience::Browser).await?.page;
    let port = page.as_ref().and_then(|page| Url::parse(page).ok()?.port());
    if !port.is_some_and(is_reachable) {
        if has_network() {
            Home::of_user().stop_server().map_err(CommandError::other)?;
            page = session(folder, Needs::default(), Audience::Browser).await?.page;
        } else if page.is_some() {
            eprintln!("warning: {NO_NETWORK}");
        }
    }
    page.ok_or_else(|| CommandError::Other(format!("the pages need a port, but {NO_NETWORK}")))
}

fn is_reachable(port: u16) -> bool {
    TcpStream::connect_timeout(&(Ipv4Addr::LOCALHOST, port).into(), CONNECT_TIMEOUT).is_ok()
}

fn has_network() -> bool {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0));
    listener.is_ok_and(|open| open.local_addr().is_ok_and(|own| is_reachable(own.port())))
}

pub(crate) async fn open(args: &OpenArgs) -> Result<Exit, CommandError> {
    let page = page(&args.folder).await?;
    println!("{page}");
    if !args.no_browser
        && let Err(error) = start_browser(&page)
    {
        eprintln!("cannot start a browser ({error}); open the address yourself");
    }
    Ok(Exit::Success)
}

/// Other users can read the arguments of a program, so the browser gets a private file that leads to the address.
fn start_browser(page: &str) -> io::Result<()> {
    let file = Home::of_user().path().join(REDIRECT_FILE);
    std::fs::write(
        &file,
        format!("<!doctype html><meta http-equiv=\"refresh\" content=\"0;url={page}\">\n"),
    )?;
    let usual = if cfg!(target_os = "macos") { "open" } else { "xdg-open" };
    let program =
        std::env::var_os("BROWSER").filter(|name| !name.is_empty()).unwrap_or_else(|| usual.into());
    Command::new(program)
        .arg(file)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .map(drop)
}
