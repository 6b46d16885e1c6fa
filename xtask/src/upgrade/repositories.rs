//! Git repositories with known content, and checks of the nodes' answers about them.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use serde_json::{Value, json};

use crate::children;
use crate::cluster::node::poll_pause;
use crate::cluster::world::Part;
use crate::http::Client;

/// Number of permanent repositories, which exist for the whole test. It is enough for every node to own some.
const PERMANENT: usize = 12;
/// Number of lines in a file that is large enough for nodes to forward it in several parts.
const LARGE_LINES: usize = 60_000;
const LARGE_LINE: &str = "a line of a large file\n";
const LARGE: &str = "docs/large.txt";
const SOURCE: &str = "src/lib.rs";
/// Longest time until something is indexed, including its symbols.
const WAIT_TIMEOUT: Duration = Duration::from_secs(120);

pub(crate) struct Repositories {
    folder: PathBuf,
    permanent: Vec<Part>,
    made: AtomicUsize,
}

pub(crate) struct Found {
    /// The found files, each as its repository and path.
    pub(crate) files: BTreeSet<String>,
    /// Whether the whole index was searched. Stale and archived repositories do not count, as drills cause both.
    pub(crate) is_complete: bool,
    /// The answer's explanation of omitted results.
    pub(crate) skipped: Value,
}

impl Found {
    pub(super) fn read(answer: &Value) -> Result<Self> {
        let results = answer["results"].as_array().context("an answer without `results`")?;
        let file = |result: &Value| {
            Some(format!("{} {}", result["repository"].as_str()?, result["path"].as_str()?))
        };
        let gaps = answer["skipped"].as_array().map_or(&[][..], Vec::as_slice);
        let is_expected = |gap: &Value| gap["cause"] == "stale" || gap["cause"] == "archived";
        let has_only_expected_gaps = !gaps.is_empty() && gaps.iter().all(is_expected);
        Ok(Self {
            files: results.iter().filter_map(file).collect(),
            is_complete: answer["complete"] == true || has_only_expected_gaps,
            skipped: answer["skipped"].clone(),
        })
    }

    /// Returns whether the answer is marked as incomplete, with a reason.
    pub(crate) fn has_reason(&self) -> bool {
        !self.is_complete && self.skipped.as_array().is_some_and(|skipped| !skipped.is_empty())
    }
}

pub(crate) fn search(client: &Client, query: &str) -> Result<Found> {
    let parameters = [("q", query), ("chunks", "false")];
    Found::read(&client.get("/api/v1/search", &parameters)?.json()?)
}

impl Repositories {
    pub(crate) fn new(folder: PathBuf) -> Result<Self> {
        if folder.exists() {
            fs::remove_dir_all(&folder)?;
        }
        let mut repositories = Self { folder, permanent: Vec::new(), made: AtomicUsize::new(0) };
        for number in 0..PERMANENT {
            let name = format!("lasting/{number}");
            let source = format!("pub fn needle_{number}_end() {{}}\n// haystack\n");
            let git_dir = repositories.folder.join(&name);
            make(&git_dir)?;
            commit(&git_dir, &[(SOURCE, &source), (LARGE, &LARGE_LINE.repeat(LARGE_LINES))])?;
            repositories.permanent.push(Part { name, git_dir, file: SOURCE.to_owned() });
        }
        Ok(repositories)
    }

    pub(crate) fn permanent(&self) -> &[Part] {
        &self.permanent
    }

    /// Query for the files in [`Self::permanent_files`].
    pub(crate) const PERMANENT_QUERY: &str = "haystack repo:/^lasting\\// count:all";

    /// Returns one file of each permanent repository.
    pub(crate) fn permanent_files(&self) -> BTreeSet<String> {
        self.permanent.iter().map(|part| format!("{} {SOURCE}", part.name)).collect()
    }

    /// Creates another repository, and returns its name. Its file contains a word that is derived from the name.
    pub(crate) fn make_another(&self) -> Result<String> {
        let name = format!("added/number{}", self.made.fetch_add(1, Ordering::Relaxed));
        make(&self.folder.join(&name))?;
        commit(&self.folder.join(&name), &[(SOURCE, &format!("// {}\n", word_of(&name)))])?;
        Ok(name)
    }

    /// Adds an existing git repository to the cluster. Returns false if the node refuses it temporarily.
    pub(crate) fn add(&self, client: &Client, name: &str) -> Result<bool> {
        let body = json!({"url": self.folder.join(name), "name": name});
        let answer = client.post("/api/v1/repos", &body)?;
        match answer.status {
            202 => Ok(true),
            429 | 503 => Ok(false),
            status => bail!("adding {name}: {status}, {}", String::from_utf8_lossy(&answer.body)),
        }
    }

    /// Waits until an added repository is indexed, and finds it through every node.
    pub(crate) fn find_added(&self, clients: &[Client], name: &str) -> Result<()> {
        let path = format!("/api/v1/repos/{}", name.replace('/', "%2F"));
        eventually(&format!("{name} is not indexed"), || {
            let repository = clients[0].get(&path, &[])?.json()?;
            if repository["state"] == "error" {
                bail!("{name}: {}", repository["lastError"]);
            }
            Ok(repository["state"] == "ready")
        })?;
        let wanted = BTreeSet::from([format!("{name} {SOURCE}")]);
        clients.iter().try_for_each(|client| finds(client, &word_of(name), &wanted))
    }

    /// Reads the permanent repositories through each node.
    pub(crate) fn read_through(&self, clients: &[Client]) -> Result<()> {
        let wanted = self.permanent_files();
        for client in clients {
            // The copy of a shard may still lack a new repository, which the answer reports.
            eventually("answers are still incomplete", || {
                let found = search(client, Self::PERMANENT_QUERY)?;
                if found.files != wanted {
                    bail!("found {:?}; skipped: {}", found.files, found.skipped);
                }
                Ok(found.is_complete)
            })?;
            for (number, part) in self.permanent.iter().enumerate() {
                let wanted = BTreeSet::from([format!("{} {SOURCE}", part.name)]);
                finds(client, &format!("sym:needle_{number}_end repo:/^lasting\\//"), &wanted)?;
                let path = format!("/api/v1/repos/{}/file", part.name.replace('/', "%2F"));
                eventually(&format!("{LARGE} of {} cannot be read", part.name), || {
                    let answer = client.get(&path, &[("path", LARGE)])?;
                    if answer.status == 503 {
                        return Ok(false);
                    }
                    if answer.json()?["content"].as_str() != Some(&LARGE_LINE.repeat(LARGE_LINES)) {
                        bail!("{LARGE} of {} is not what was committed", part.name);
                    }
                    Ok(true)
                })?;
            }
        }
        Ok(())
    }

    /// For each node, adds a repository through it, updates the repository through the next node, and removes it
    /// through the third.
    pub(crate) fn change_through(&self, clients: &[Client]) -> Result<()> {
        for at in 0..clients.len() {
            let via = |more: usize| &clients[(at + more) % clients.len()];
            let name = self.make_another()?;
            if !self.add(via(0), &name)? {
                bail!("the cluster refused {name}, though no fault was injected");
            }
            self.find_added(clients, &name)?;

            let more = format!("{} more", word_of(&name));
            commit(&self.folder.join(&name), &[("more.txt", &more)])?;
            let path = format!("/api/v1/repos/{}", name.replace('/', "%2F"));
            via(1).post(&format!("{path}/sync"), &json!({}))?.json()?;
            let query = format!("\"{more}\"");
            eventually(&format!("a commit of {name} is not found"), || {
                Ok(!search(via(2), &query)?.files.is_empty())
            })?;

            let removed = via(2).delete(&path)?;
            if removed.status != 204 {
                bail!("{name} is not removed: {}", String::from_utf8_lossy(&removed.body));
            }
            eventually(&format!("{name} is still found"), || {
                Ok(search(via(0), &query)?.files.is_empty())
            })?;
        }
        Ok(())
    }

    pub(crate) fn remove(&self) -> Result<()> {
        Ok(fs::remove_dir_all(&self.folder)?)
    }
}

/// Waits until a node finds exactly these files. For a while, the answer may be marked as incomplete.
fn finds(client: &Client, query: &str, wanted: &BTreeSet<String>) -> Result<()> {
    let mut skipped = Value::Null;
    eventually(&format!("no complete answer for {query}"), || {
        let found = search(client, query)?;
        skipped.clone_from(&found.skipped);
        if found.is_complete && found.files != *wanted {
            bail!("{query} finds {:?} and not {wanted:?}", found.files);
        }
        if !found.is_complete && !found.has_reason() {
            bail!("the answer for {query} is not complete, and does not say why");
        }
        Ok(found.is_complete)
    })
    .with_context(|| format!("the last answer left out {skipped}"))
}

pub(crate) fn eventually(what: &str, mut holds: impl FnMut() -> Result<bool>) -> Result<()> {
    let until = Instant::now() + WAIT_TIMEOUT;
    while !holds()? {
        if Instant::now() > until {
            bail!("{what} after {WAIT_TIMEOUT:?}");
        }
        poll_pause()?;
    }
    Ok(())
}

/// Returns a word that occurs in no other repository.
fn word_of(name: &str) -> String {
    format!("word_{}_", name.replace('/', "_"))
}

fn git(folder: &Path) -> Command {
    let mut command = Command::new("git");
    command.current_dir(folder).env("GIT_CONFIG_GLOBAL", "/dev/null");
    command.args(["-c", "user.name=A", "-c", "user.email=a@example.org"]);
    command
}

pub(super) fn make(folder: &Path) -> Result<()> {
    fs::create_dir_all(folder)?;
    children::output(git(folder).args(["init", "--quiet", "--initial-branch=main"])).map(drop)
}

pub(super) fn commit(folder: &Path, files: &[(&str, &str)]) -> Result<()> {
    for (path, text) in files {
        let path = folder.join(path);
        fs::create_dir_all(path.parent().context("a file without a folder")?)?;
        fs::write(path, text)?;
    }
    children::output(git(folder).args(["add", "--all"]))?;
    children::output(git(folder).args(["commit", "--quiet", "--message=more"])).map(drop)
}
