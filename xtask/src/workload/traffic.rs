//! Pushes and requests of every kind for a cluster on loopback.

use std::net::Ipv4Addr;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, bail, ensure};
use parking_lot::Mutex;
use serde_json::{Value, json};

use super::{Forge, Found, Kind, Read, Reading, Receiver, Repository, unreported, wrong_messages};
use crate::cluster::node::poll_pause;
use crate::cluster::rotation::Rotation;
use crate::cluster::world::World;
use crate::http::{Client, escape};

/// Number of commits that a repository has when it is added.
const FIRST_COMMITS: u32 = 3;
/// Number of the commit that [`Kind::OldCommit`] asks for. It has no tag, and is never the newest.
const OLD_COMMIT: u32 = 2;
const PUSH_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum number of unanswered requests. Further ones wait, which counts towards their times.
const CLIENTS: usize = 64;
const RETRY_DELAY: Duration = Duration::from_millis(40);
/// Longer than the first four pauses between attempts to send an alert's message.
const WAIT_TIMEOUT: Duration = Duration::from_secs(180);

/// Repositories on a forge, which a cluster has indexed and watches with an alert.
pub struct Workload {
    repositories: Vec<Mutex<Repository>>,
    receiver: Receiver,
    _forge: Forge,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    Complete,
    /// The answer says that it lacks something, for this reason.
    Incomplete(String),
    /// An error, or no answer.
    Failed(String),
    /// The answer claims to be complete, and is not that of any commit.
    Wrong(String),
}

impl Outcome {
    /// Returns why the answer is not complete. Reasons that differ only in numbers have the same text.
    pub fn cause(&self) -> Option<String> {
        match self {
            Self::Complete => None,
            Self::Incomplete(reason) => Some(format!("incomplete: {}", without_numbers(reason))),
            Self::Failed(error) => Some(format!("failed: {}", without_numbers(error))),
            Self::Wrong(what) => Some(format!("wrong: {what}")),
        }
    }
}

fn without_numbers(text: &str) -> String {
    let mut plain = String::new();
    for character in text.chars() {
        match character.is_ascii_digit() {
            true if plain.ends_with('N') => {}
            true => plain.push('N'),
            false => plain.push(character),
        }
    }
    plain
}

#[derive(Clone, Debug)]
pub struct Sample {
    pub kind: Kind,
    /// When the request was due.
    pub due: Instant,
    /// Time from then until the answer.
    pub elapsed: Duration,
    pub outcome: Outcome,
}

impl Workload {
    /// Creates `count` repositories below `folder`, and waits until the cluster has indexed them.
    pub fn start(world: &World, folder: &Path, count: usize) -> Result<Self> {
        let forge = Forge::start(Ipv4Addr::LOCALHOST.into(), folder)?;
        let receiver = Receiver::start(Ipv4Addr::LOCALHOST.into())?;
        let client = world.nodes[0].client();
        client.post("/api/v1/alerts", &receiver.alert())?.json()?;
        let mut repositories = Vec::new();
        for number in 1..=count {
            let mut repository = Repository::new(&forge, &format!("work/{number}"), Vec::new())?;
            (0..FIRST_COMMITS).try_for_each(|_| repository.push().map(drop))?;
            let body = json!({"url": repository.url, "name": repository.name});
            client.post("/api/v1/repos", &body)?.json()?;
            repositories.push(Mutex::new(repository));
        }
        let workload = Self { repositories, receiver, _forge: forge };
        (0..count).try_for_each(|place| workload.indexed(client, place))?;
        Ok(workload)
    }

    /// Returns the shard of each repository.
    pub fn shards(&self, world: &World) -> Result<Vec<usize>> {
        let listed = world.repositories()?;
        let shard = |repository: &Mutex<Repository>| {
            let shard = listed.get(&repository.lock().name)?["shard"].as_u64()?;
            usize::try_from(shard).ok()
        };
        self.repositories.iter().map(shard).collect::<Option<_>>().context("a repository is lost")
    }

    /// Pushes a commit, and waits until it is reported as indexed.
    pub fn push(&self, client: &Client, place: usize) -> Result<()> {
        self.repositories[place].lock().push()?;
        self.sync(client, place)?;
        self.indexed(client, place)
    }

    fn path(&self, place: usize) -> String {
        format!("/api/v1/repos/{}", escape(&self.repositories[place].lock().name))
    }

    fn sync(&self, client: &Client, place: usize) -> Result<()> {
        client.post(&format!("{}/sync", self.path(place)), &json!({}))?.json().map(drop)
    }

    fn indexed(&self, client: &Client, place: usize) -> Result<()> {
        let newest = json!(self.repositories[place].lock().commits.last());
        eventually(|| {
            let shown = client.get(&self.path(place), &[])?.json()?;
            let is_indexed = shown["state"] == "ready" && shown["revisions"][0]["commit"] == newest;
            Ok((!is_indexed).then(|| format!("not indexed: {shown}")))
        })
    }

    fn read(&self, kind: Kind, place: usize) -> Read {
        let repository = self.repositories[place].lock();
        let old = &repository.commits[OLD_COMMIT as usize - 1];
        Read::new(kind, &repository.name, OLD_COMMIT, old)
    }

    /// Sends a request. Also returns whether the answer has the newest commits.
    fn ask(&self, client: &Client, read: &Read) -> (Outcome, bool) {
        let answer = match client.get(&read.target(), &[]) {
            Ok(answer) => answer,
            Err(error) => return (Outcome::Failed(error.root_cause().to_string()), false),
        };
        let body: Value = serde_json::from_slice(&answer.body).unwrap_or_default();
        match read.parse(answer.status, &body) {
            Some(reading) if reading.complete => match self.compare(read, &reading) {
                Ok(is_newest) => (Outcome::Complete, is_newest),
                Err(error) => (Outcome::Wrong(error.to_string()), false),
            },
            Some(reading) if reading.skipped.is_empty() => {
                (Outcome::Wrong("incomplete without a reason".to_owned()), false)
            }
            Some(reading) => (Outcome::Incomplete(reading.skipped.join("; ")), false),
            None => {
                let [code, detail] = ["code", "detail"].map(|key| body[key].as_str().unwrap_or(""));
                (Outcome::Failed(format!("{} {code}: {detail}", answer.status)), false)
            }
        }
    }

    /// Fails unless a complete answer is that of a commit of each repository. Returns whether they are the newest.
    fn compare(&self, read: &Read, reading: &Reading) -> Result<bool> {
        let mut is_newest = true;
        for repository in &self.repositories {
            let repository = repository.lock();
            let name = &repository.name;
            if read.repository.as_ref().is_some_and(|wanted| wanted != name) {
                continue;
            }
            let found = reading.repositories.get(name);
            let found = found.with_context(|| format!("nothing of {name}"))?;
            let Found::Commit { number, id } = found else { bail!("{name} as {found:?}") };
            let wanted = read.past.as_ref().map(|(number, _)| *number);
            let is_allowed = wanted.map_or(*number >= FIRST_COMMITS, |wanted| wanted == *number);
            let is_known = is_allowed && repository.commits.get(*number as usize - 1) == Some(id);
            ensure!(is_known, "{name} as {found:?}");
            is_newest &= *number == wanted.unwrap_or(repository.newest());
        }
        Ok(is_newest)
    }

    /// Repeats a request for one repository until its answer is complete and current. Fails if an answer is wrong.
    pub fn answered(&self, client: &Client, kind: Kind, place: usize) -> Result<()> {
        self.repeat(client, &self.read(kind, place))
    }

    fn repeat(&self, client: &Client, read: &Read) -> Result<()> {
        eventually(|| match self.ask(client, read) {
            (Outcome::Wrong(what), _) => bail!("a wrong answer to {read:?}: {what}"),
            (_, true) => Ok(None),
            (outcome, false) => Ok(Some(format!("no current answer to {read:?}: {outcome:?}"))),
        })
    }

    /// Waits until all commits are indexed, every node answers every kind of request with them, and the alert has
    /// reported each of them once.
    pub fn check(&self, clients: &[Client]) -> Result<()> {
        let places = || (0..self.repositories.len()).zip(clients.iter().cycle());
        for (place, client) in places() {
            eventually(|| Ok(self.sync(client, place).err().map(|error| format!("{error:#}"))))?;
        }
        places().try_for_each(|(place, client)| self.indexed(client, place))?;
        for (kind, client) in
            Kind::ALL.iter().flat_map(|kind| clients.iter().map(move |one| (kind, one)))
        {
            let count = if kind.can_cover_all() { 1 } else { self.repositories.len() };
            (0..count)
                .try_for_each(|place| self.repeat(client, &self.read(*kind, place).widened()))?;
        }
        for repository in &self.repositories {
            let Repository { name, commits, .. } = &*repository.lock();
            eventually(|| {
                let messages = self.receiver.messages();
                let wrong = wrong_messages(&messages, name, commits);
                ensure!(wrong.is_empty(), "{}", wrong.join("\n"));
                let open = unreported(&messages, commits, FIRST_COMMITS);
                Ok((!open.is_empty()).then(|| format!("no alert for commits {open:?} of {name}")))
            })?;
        }
        Ok(())
    }

    /// Runs `work` beside a push each second and `rate` requests of each kind each second. Requests are sent when they
    /// are due, whether or not earlier ones were answered, and are not repeated.
    pub fn during<T>(
        &self,
        rotation: &Rotation,
        rate: u32,
        work: impl FnOnce() -> Result<T>,
    ) -> Result<(T, Vec<Sample>)> {
        let clients: Vec<Client> = rotation.nodes.iter().map(|(at, _)| Client::new(*at)).collect();
        let begun = Instant::now();
        let next = AtomicU32::new(0);
        let is_over = AtomicBool::new(false);
        // Each round has a push, and then the requests.
        let round = 1 + rate * Kind::ALL.len() as u32;
        let client = || -> Result<Vec<Sample>> {
            let mut samples = Vec::new();
            loop {
                let turn = next.fetch_add(1, Ordering::Relaxed);
                let due = begun + PUSH_INTERVAL * turn / round;
                while !is_over.load(Ordering::SeqCst) && Instant::now() < due {
                    std::thread::sleep(
                        due.saturating_duration_since(Instant::now()).min(PUSH_INTERVAL / 5),
                    );
                }
                if is_over.load(Ordering::SeqCst) {
                    return Ok(samples);
                }
                let client = &clients[rotation.take()];
                let rounds = turn / round;
                let Some(step) = (turn % round).checked_sub(1) else {
                    self.push_and_notify(client, rounds as usize % self.repositories.len())?;
                    continue;
                };
                let kind = Kind::ALL[step as usize % Kind::ALL.len()];
                let nth = (rounds * rate) as usize + step as usize / Kind::ALL.len();
                let read = self.read(kind, nth % self.repositories.len()).widened();
                let (outcome, _) = self.ask(client, &read);
                samples.push(Sample { kind, due, elapsed: due.elapsed(), outcome });
            }
        };
        std::thread::scope(|scope| {
            let threads: Vec<_> = (0..CLIENTS).map(|_| scope.spawn(client)).collect();
            let outcome = work();
            is_over.store(true, Ordering::SeqCst);
            let mut samples = Vec::new();
            for thread in threads {
                samples.extend(thread.join().map_err(|_| anyhow!("a client panicked"))??);
            }
            samples.sort_by_key(|sample| sample.due);
            Ok((outcome?, samples))
        })
    }

    /// Pushes a commit, and tells the cluster once, as a forge's webhook does.
    fn push_and_notify(&self, client: &Client, place: usize) -> Result<()> {
        self.repositories[place].lock().push()?;
        if let Err(error) = self.sync(client, place) {
            println!("a push waits for the next sync: {error:#}");
        }
        Ok(())
    }
}

/// Repeats `obstacle` until it returns `None`.
fn eventually(mut obstacle: impl FnMut() -> Result<Option<String>>) -> Result<()> {
    let until = Instant::now() + WAIT_TIMEOUT;
    while let Some(what) = obstacle()? {
        ensure!(Instant::now() < until, "after {WAIT_TIMEOUT:?}: {what}");
        std::thread::sleep(RETRY_DELAY);
        poll_pause()?;
    }
    Ok(())
}
