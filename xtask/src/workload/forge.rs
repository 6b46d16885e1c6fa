//! Serves git repositories over HTTP, and can be taken away.

use std::fs;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::{Context, Result, ensure};

use super::repository::{git, output};
use super::server::{Request, Response, Server};

pub struct Forge {
    server: Server,
    folder: PathBuf,
    is_away: Arc<AtomicBool>,
}

impl Forge {
    /// Serves the repositories below `folder`, which is emptied first. Nodes need `git.allow_http`.
    pub fn start(ip: IpAddr, folder: &Path) -> Result<Self> {
        if folder.exists() {
            fs::remove_dir_all(folder)?;
        }
        fs::create_dir_all(folder)?;
        let (folder, is_away) = (folder.canonicalize()?, Arc::new(AtomicBool::new(false)));
        let (root, away) = (folder.clone(), Arc::clone(&is_away));
        let server = Server::start(ip, move |request| {
            ensure!(!away.load(Ordering::SeqCst), "the forge is away");
            answer(&root, request)
        })?;
        Ok(Self { server, folder, is_away })
    }

    /// While the forge is away, it closes all connections without an answer. Commits can still be made.
    pub fn set_away(&self, is_away: bool) {
        self.is_away.store(is_away, Ordering::SeqCst);
    }

    pub(crate) fn folder(&self) -> &Path {
        &self.folder
    }

    pub(crate) fn url_of(&self, name: &str) -> String {
        format!("http://{}/{name}", self.server.address)
    }
}

fn answer(root: &Path, request: &Request) -> Result<Response> {
    let (path, query) = request.target.split_once('?').unwrap_or((&request.target, ""));
    let mut backend = git(root);
    backend.arg("http-backend").env("GIT_PROJECT_ROOT", root).envs([
        ("GIT_HTTP_EXPORT_ALL", "1"),
        ("REQUEST_METHOD", &request.method),
        ("PATH_INFO", path),
        ("QUERY_STRING", query),
        ("CONTENT_TYPE", request.header("content-type")),
        ("CONTENT_LENGTH", &request.body.len().to_string()),
        ("HTTP_CONTENT_ENCODING", request.header("content-encoding")),
        ("HTTP_GIT_PROTOCOL", request.header("git-protocol")),
    ]);
    let printed = output(&mut backend, &request.body)?;
    let end = printed.windows(4).position(|bytes| bytes == b"\r\n\r\n").context("no headers")?;
    let mut response = Response { body: printed[end + 4..].to_vec(), ..Response::empty("200 OK") };
    for line in String::from_utf8_lossy(&printed[..end]).lines() {
        match line.strip_prefix("Status: ") {
            Some(status) => status.clone_into(&mut response.status),
            None => response.headers.push(line.to_owned()),
        }
    }
    Ok(response)
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;
    use crate::workload::Repository;

    #[test]
    fn commits_can_be_fetched_unless_the_forge_is_away() {
        let folder = tempfile::tempdir().unwrap();
        let forge = Forge::start(Ipv4Addr::LOCALHOST.into(), &folder.path().join("forge")).unwrap();
        let mut repository = Repository::new(&forge, "a/b", Vec::new()).unwrap();
        repository.push().unwrap();
        repository.push().unwrap();
        let run = |arguments: &[&str]| {
            let printed = output(git(folder.path()).env("no_proxy", "*").args(arguments), b"");
            printed.map(|bytes| String::from_utf8(bytes).unwrap())
        };
        run(&["clone", "--quiet", &repository.url, "clone"]).unwrap();
        let ids = run(&["-C", "clone", "rev-parse", "v1", "main"]).unwrap();
        assert_eq!(Vec::from_iter(ids.lines()), repository.commits);
        forge.set_away(true);
        assert!(run(&["ls-remote", &repository.url]).is_err());
        forge.set_away(false);
        run(&["ls-remote", &repository.url]).unwrap();
    }
}
