//! Fetches the pull requests that are due, and writes their branches. The failure of one does not affect the others.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::{Duration, Instant};

use aeterna_index::PullRequest;
use gix::bstr::{BString, ByteSlice};
use gix::hash::ObjectId;

use super::Fetch;
use super::stored::Entry;
use crate::catalog::now;
use crate::git::{
    BranchWriter, FetchContext, ForkPoint, GitError, RemoteUrl, ScratchMirror, Trees,
};
use crate::manager::model::types::duration_millis;
use crate::repository::Repository;
use crate::{GitConfig, ManagerError};

/// Number of heads that one request fetches. If it fails, each is fetched alone.
const BATCH_HEADS: usize = 50;
/// Limits of such a request. The size also applies to each inflated object.
const MAX_DOWNLOAD_MEBIBYTES: u64 = 64;
const DOWNLOAD_TIMEOUT: Duration = Duration::from_secs(300);
/// Limit on the contents of all branches.
const MAX_TOTAL_MEBIBYTES: u64 = 512;
/// A job that has downloaded heads for this long, or this many bytes, leaves the others to the next one.
const JOB_TIME: Duration = Duration::from_secs(600);
const JOB_BYTES: u64 = 1 << 30;
/// Forges update the ref of a pull request shortly after their API shows a push. A job waits this often and this long.
const LAG_WAITS: u32 = 4;
const LAG_DELAY: Duration = Duration::from_millis(500);
/// Every job retries a pull request with fewer failures than this. Others wait until they are due.
const EAGER_ATTEMPTS: u32 = 5;
/// Part of the error of gix for an object that inflates beyond the limit.
const LARGE_OBJECT: &str = "too large to fit in memory";
const REF_LAGS: &str = "the forge does not serve its newest commit yet";

type Refs = BTreeMap<BString, ObjectId>;

pub(super) struct Update<'a> {
    job: &'a Fetch<'a>,
    code: &'a Repository,
    scratch: &'a ScratchMirror,
    entries: &'a mut [Entry],
    /// Positions of the entries that this job has yet to fetch.
    work: BTreeSet<usize>,
    bases: Refs,
}

impl<'a> Update<'a> {
    pub(super) fn new(
        job: &'a Fetch<'a>,
        code: &'a Repository,
        scratch: &'a ScratchMirror,
        entries: &'a mut [Entry],
    ) -> Self {
        let time = now();
        let is_due =
            |one: &Entry| one.due_at.is_some_and(|at| at <= time || one.failures < EAGER_ATTEMPTS);
        let work = (0..entries.len()).filter(|at| is_due(&entries[*at])).collect();
        Self { job, code, scratch, entries, work, bases: Refs::new() }
    }

    pub(super) fn has_work(&self) -> bool {
        !self.work.is_empty()
    }

    pub(super) fn run(&mut self) -> Result<(), ManagerError> {
        self.list_refs()?;
        self.fetch_bases()?;
        self.add_moved()?;
        if !self.has_work() {
            return Ok(());
        }
        let max_bytes = MAX_DOWNLOAD_MEBIBYTES << 20;
        self.scratch.prepare_for_heads(self.bases.clone(), max_bytes)?;
        let mut config = self.job.inner.config.git.clone();
        config.max_repository_bytes = config.max_repository_bytes.min(max_bytes);
        config.fetch_timeout = config.fetch_timeout.min(DOWNLOAD_TIMEOUT);
        // Batches are taken from the end, so those that have failed before come last.
        let (fresh, failed): (Vec<usize>, Vec<usize>) =
            self.work.iter().partition(|at| self.entries[**at].failures == 0);
        let batches = fresh.chunks(BATCH_HEADS).chain(failed.chunks(BATCH_HEADS));
        let mut batches: Vec<&[usize]> = batches.rev().collect();
        let started = Instant::now();
        let room = self.scratch.mirror.size() + JOB_BYTES;
        while started.elapsed() < JOB_TIME
            && self.scratch.mirror.size() < room
            && let Some(batch) = batches.pop()
        {
            let names = Vec::from_iter(batch.iter().map(|at| self.entries[*at].head_ref.clone()));
            match self.request(&names, true, &config) {
                Ok(heads) => self.write_batch(batch, &heads)?,
                Err(ManagerError::Git(
                    error @ (GitError::TooLarge { .. }
                    | GitError::TimedOut { .. }
                    | GitError::Fetch { .. }),
                )) => match batch {
                    [at] => self.fail(*at, &error),
                    _ => batches.extend(batch.chunks(1).rev()),
                },
                Err(error) => return Err(error),
            }
        }
        for at in &self.work {
            self.entries[*at].shown.left_out =
                Some("its newest commit is not fetched yet".to_owned());
        }
        Ok(())
    }

    fn request(
        &self,
        names: &[String],
        receive: bool,
        config: &GitConfig,
    ) -> Result<Refs, ManagerError> {
        let Fetch { inner, stop, .. } = *self.job;
        let url = RemoteUrl::parse_stored(&self.code.url, config)?;
        inner.remotes.caller(&self.code.tenant, &url).call(stop, |remote, context| {
            let context = FetchContext { config, location: context.location.clone(), ..*context };
            self.scratch.request(remote, names, receive, &context)
        })
    }

    /// Lists the base branches, and waits briefly for the refs of new pushes.
    fn list_refs(&mut self) -> Result<(), ManagerError> {
        let work = self.work.iter().map(|at| &self.entries[*at]);
        let pushed: Vec<&Entry> = work.filter(|one| one.failures == 0).collect();
        let mut names = Vec::from_iter(self.entries.iter().map(|one| one.base_ref.clone()));
        names.extend(pushed.iter().map(|one| one.head_ref.clone()));
        for waits in 0..=LAG_WAITS {
            self.bases = self.request(&names, false, &self.job.inner.config.git)?;
            let is_served = |one: &&Entry| {
                find(&self.bases, &one.head_ref).is_some_and(|head| is_listed(one, head))
            };
            if waits == LAG_WAITS || pushed.iter().all(is_served) {
                break;
            }
            std::thread::sleep(LAG_DELAY);
        }
        self.bases.retain(|name, _| name.starts_with(b"refs/heads/"));
        Ok(())
    }

    /// Fetches the base branches that are needed, unless the code's mirror has them.
    fn fetch_bases(&mut self) -> Result<(), ManagerError> {
        let objects = self.scratch.mirror.objects(1)?;
        let mut names = Vec::new();
        for (at, entry) in self.entries.iter().enumerate() {
            if (self.work.contains(&at) || self.move_of(entry).is_some())
                && find(&self.bases, &entry.base_ref).is_some_and(|base| !objects.has(&base))
            {
                names.push(entry.base_ref.clone());
            }
        }
        let fetched = self.request(&names, true, &self.job.inner.config.git)?;
        self.bases.extend(fetched);
        Ok(())
    }

    /// Returns the former and the current commit of a base branch that has moved under an unchanged pull request.
    fn move_of(&self, entry: &Entry) -> Option<(ObjectId, ObjectId)> {
        let old = entry.base.parse::<ObjectId>().ok()?;
        let new = find(&self.bases, &entry.base_ref)?;
        (old != new && entry.due_at.is_none()).then_some((old, new))
    }

    /// Adds the pull requests whose merge base may have changed with their base branch.
    fn add_moved(&mut self) -> Result<(), GitError> {
        let objects = self.scratch.mirror.objects(self.job.inner.config.git.delta_cache_bytes)?;
        let mut reader = objects.reader();
        let mut trees = Trees::new(&mut reader, usize::MAX, self.job.stop);
        let mut moves = HashMap::<_, Vec<usize>>::new();
        for (at, entry) in self.entries.iter().enumerate() {
            if let Some(moved) = self.move_of(entry) {
                moves.entry(moved).or_default().push(at);
            }
        }
        for ((old, new), affected) in moves {
            let gained = ForkPoint::gained_commits(&mut trees, old, new)?;
            for at in affected {
                let entry = &mut self.entries[at];
                if gained
                    .as_ref()
                    .is_none_or(|gained| entry.first_commits.iter().any(|id| gained.contains(id)))
                {
                    entry.renew();
                    self.work.insert(at);
                }
                entry.base = new.to_string();
            }
        }
        Ok(())
    }

    fn write_batch(&mut self, batch: &[usize], heads: &Refs) -> Result<(), GitError> {
        let objects = self.scratch.mirror.objects(self.job.inner.config.git.delta_cache_bytes)?;
        let mut reader = objects.reader();
        let writer = BranchWriter::open(&self.scratch.mirror)?;
        let mut trees = Trees::new(&mut reader, usize::MAX, self.job.stop);
        for &at in batch {
            match self.write(&mut trees, &writer, at, heads) {
                Ok(None) => _ = self.work.remove(&at),
                Ok(Some(reason)) => self.retry(at, reason),
                Err(error @ GitError::Object { .. }) => self.fail(at, &error),
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Writes a branch or leaves it out. Returns the reason if another attempt is needed.
    fn write(
        &mut self,
        trees: &mut Trees<'_, '_>,
        writer: &BranchWriter,
        at: usize,
        heads: &Refs,
    ) -> Result<Option<String>, GitError> {
        let total: u64 = self.entries.iter().map(|one| one.bytes).sum();
        let entry = &mut self.entries[at];
        let Some(head) = find(heads, &entry.head_ref) else { return Ok(Some(REF_LAGS.to_owned())) };
        let Some(base) = find(&self.bases, &entry.base_ref) else {
            return Ok(Some("its base branch does not exist".to_owned()));
        };
        let fork = ForkPoint::find(trees, head, base)?;
        let shown = PullRequest {
            head: head.to_string(),
            tip: String::new(),
            left_out: None,
            ..entry.shown.clone()
        };
        match writer.write(trees, &fork, &shown)? {
            Ok((_, bytes)) if total - entry.bytes + bytes > MAX_TOTAL_MEBIBYTES << 20 => {
                return Ok(Some(format!(
                    "the repository's pull requests have more than {MAX_TOTAL_MEBIBYTES} MiB together"
                )));
            }
            Ok((tip, bytes)) => {
                entry.shown = PullRequest { tip: tip.to_string(), ..shown };
                (entry.bytes, entry.due_at) = (bytes, None);
            }
            Err(reason) => entry.leave_out(reason),
        }
        (entry.base, entry.first_commits) = (base.to_string(), fork.first_commits);
        Ok((!is_listed(entry, head)).then(|| REF_LAGS.to_owned()))
    }

    fn fail(&mut self, at: usize, error: &GitError) {
        let repository = &self.code.name;
        let entry = &mut self.entries[at];
        let exceeded = match error {
            GitError::TooLarge { limit, .. } => Some(limit >> 20),
            GitError::Fetch { detail, .. } if detail.contains(LARGE_OBJECT) => {
                Some(MAX_DOWNLOAD_MEBIBYTES)
            }
            _ => None,
        };
        if let Some(limit) = exceeded {
            entry.leave_out(format!("its commits have more than {limit} MiB"));
            self.work.remove(&at);
        } else {
            tracing::warn!(%repository, number = entry.shown.number, %error, "cannot fetch a pull request; will retry");
            self.retry(at, unfetched(error.code()));
        }
    }

    /// Records a failure that affects all remaining pull requests.
    pub(super) fn fail_rest(&mut self, error: &ManagerError) {
        let reason = if let ManagerError::MirrorPending { .. } = error {
            "its newest commit is fetched once the repository's history is restored".to_owned()
        } else {
            tracing::warn!(repository = %self.code.name, %error, "cannot fetch pull requests; will retry");
            unfetched(error.code())
        };
        while let Some(at) = self.work.pop_first() {
            self.retry(at, reason.clone());
        }
    }

    /// Plans another attempt. An earlier version of the pull request stays searchable until then.
    fn retry(&mut self, at: usize, reason: String) {
        let retry = &self.job.inner.config.retry;
        let entry = &mut self.entries[at];
        entry.failures = entry.failures.saturating_add(1);
        entry.due_at =
            Some(now() + duration_millis(retry.wait(entry.failures).unwrap_or(retry.longest)));
        entry.shown.left_out = Some(reason);
        self.work.remove(&at);
    }
}

/// Every reader sees this reason, so it omits the error's text, which may name paths and credentials.
fn unfetched(code: &str) -> String {
    format!("its newest commit cannot be fetched: {code}; see the server's log")
}

fn find(refs: &Refs, name: &str) -> Option<ObjectId> {
    refs.get(name.as_bytes().as_bstr()).copied()
}

/// Some forges list no head for a pull request whose fork was deleted.
fn is_listed(entry: &Entry, head: ObjectId) -> bool {
    head.to_string().starts_with(&entry.listed_head)
}
