//! Passes a command to an installed ripgrep, which may be newer and know more flags.
//!
//! Any `rg` in `PATH` may be this program again: a link, a copy, or a script that calls it. So each is first asked for
//! its version. In case a script answers that differently than it searches, no `rg` gets the same command twice.

use std::env;
use std::ffi::OsString;
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::mpsc;
use std::time::Duration;

use crate::parse;

/// The words in the version that tell this program from ripgrep.
pub(crate) const OWN_MARK: &str = "as `aeterna grep`";
/// Lists the programs that have already got the command, in the format of `PATH`.
const TRIED_VARIABLE: &str = "RG_TRIED_BY_AETERNA";
const VERSION_FLAG: &str = "--version";
const VERSION_TIMEOUT: Duration = Duration::from_secs(10);
const MAX_VERSION_BYTES: u64 = 4 << 10;

/// Replaces this process with ripgrep. Returns only if there is none that starts.
pub(crate) fn hand_over(arguments: &[OsString]) {
    // This may be the question of `is_ripgrep`, through a script that adds flags. Asking in turn would never end.
    if arguments.iter().any(|argument| argument == VERSION_FLAG) {
        return;
    }
    let paths = |variable: &str| -> Vec<PathBuf> {
        let list = env::var_os(variable).unwrap_or_default();
        // A relative entry would run a file of the searched project.
        env::split_paths(&list).filter(|path| path.is_absolute()).collect()
    };
    let identity = |path: &Path| path.metadata().ok().map(|file| (file.dev(), file.ino()));
    let own = env::current_exe().ok().and_then(|own| identity(&own));
    let mut tried = paths(TRIED_VARIABLE);
    for program in paths("PATH").into_iter().map(|folder| folder.join("rg")) {
        let is_other = identity(&program).is_some_and(|other| Some(other) != own);
        if !is_other || tried.contains(&program) {
            continue;
        }
        tried.push(program.clone());
        if let Ok(list) = env::join_paths(&tried)
            && is_ripgrep(&program).unwrap_or(false)
        {
            let mut command = Command::new(&program);
            command.args(parse::without_own_flags(arguments)).env(TRIED_VARIABLE, list);
            let error = command.exec();
            eprintln!("aeterna: cannot run {}: {error}", program.display());
        }
    }
}

fn is_ripgrep(program: &Path) -> io::Result<bool> {
    let (reader, writer) = io::pipe()?;
    let (sender, receiver) = mpsc::channel();
    std::thread::Builder::new().spawn(move || {
        let mut text = Vec::new();
        let read = reader.take(MAX_VERSION_BYTES).read_to_end(&mut text);
        let _ = sender.send(read.map(|_| text));
    })?;
    let mut child = Command::new(program)
        .arg(VERSION_FLAG)
        .stdin(Stdio::null())
        .stdout(writer.try_clone()?)
        .stderr(writer)
        .spawn()?;
    let text = receiver.recv_timeout(VERSION_TIMEOUT);
    child.kill()?;
    child.wait()?;
    let text = text.map_err(io::Error::other)??;
    let is_own = |line: &str| line.contains(OWN_MARK) || line.starts_with("aeterna: ");
    Ok(!String::from_utf8_lossy(&text).lines().any(is_own))
}
