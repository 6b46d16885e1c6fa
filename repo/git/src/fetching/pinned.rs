//! Keeps commits in a mirror that other repositories pin as a submodule, although no indexed revision contains them.
//!
//! A forge sends any object by its id, including those of private forks and those that a forced push has removed. So a
//! pinned commit is fetched through a *carrier*: a branch or tag of the remote that contains it. Each fetch and poll checks
//! the carriers, and a commit that has lost its last one is erased like any unreachable object.
//!
//! Both are stored as refs, so they change atomically with the branches, and reach cold storage with them.

use std::collections::{BTreeMap, BTreeSet, HashSet, VecDeque};
use std::path::Path;

use gix::bstr::{BString, ByteSlice};
use gix::hash::ObjectId;

use super::fetch::{FetchContext, WantedRefs, remove_folder};
use super::login::Remote;
use super::remote::RemoteClient;
use crate::GitError;
use crate::commits::ancestry::MAX_ANCESTORS;
use crate::commits::commit::node;
use crate::imports::pull_requests::ScratchMirror;
use crate::store::mirror::Mirror;
use crate::store::refs::{RefSnapshot, Selector};
use crate::trees::tree::Trees;

const PINNED: &str = "refs/aeterna/pinned/";
/// Precedes the full name that a carrier has on the remote.
const CARRIERS: &[u8] = b"refs/aeterna/carriers/";
const CACHE_BYTES: usize = 8 << 20;

type Refs = BTreeMap<BString, ObjectId>;

impl RefSnapshot {
    /// Returns the commits that may be read because another repository pins them.
    pub fn pinned_commits(&self) -> Vec<ObjectId> {
        let pinned = self.refs.iter().filter(|(name, _)| name.starts_with(PINNED.as_bytes()));
        pinned.map(|(_, id)| *id).collect()
    }
}

#[derive(Default)]
pub(crate) struct Pinned {
    commits: BTreeSet<ObjectId>,
    carriers: Refs,
}

impl Pinned {
    /// Removes the pinned commits and their carriers from the refs of a mirror.
    pub(crate) fn take_from(refs: &mut RefSnapshot) -> Self {
        let commits = BTreeSet::from_iter(refs.pinned_commits());
        let mut carriers = Refs::new();
        refs.refs.retain(|name, id| {
            let carrier = name.strip_prefix(CARRIERS);
            carriers.extend(carrier.map(|name| (BString::from(name), *id)));
            carrier.is_none() && !name.starts_with(PINNED.as_bytes())
        });
        Self { commits, carriers }
    }

    fn add_to(self, refs: &mut RefSnapshot) {
        for id in self.commits {
            refs.refs.insert(format!("{PINNED}{id}").into(), id);
        }
        for (name, id) in self.carriers {
            refs.refs.insert([CARRIERS, name.as_slice()].concat().into(), id);
        }
    }

    pub(crate) fn has_moved(&self, client: &RemoteClient<'_>) -> Result<bool, GitError> {
        Ok(self.request_carriers(client, false)? != self.carriers)
    }

    /// Returns the carriers as the remote has them now. With `receive`, also fetches their objects.
    fn request_carriers(&self, client: &RemoteClient<'_>, receive: bool) -> Result<Refs, GitError> {
        if self.carriers.is_empty() {
            return Ok(Refs::new());
        }
        let names = Vec::from_iter(self.carriers.keys().map(BString::to_string));
        Ok(client.exact(&names, receive)?.refs)
    }
}

/// Drops the pinned commits whose only carriers the globs exclude, without a remote. Returns whether the refs have changed.
pub fn drop_excluded_pins(
    mirror: &Mirror,
    globs: &[String],
    context: &FetchContext<'_>,
) -> Result<bool, GitError> {
    let mut refs = mirror.refs()?;
    let selector = Selector::new(globs);
    let Pinned { commits, carriers } = Pinned::take_from(&mut refs);
    if !carriers.keys().any(|name| selector.excludes(name)) {
        return Ok(false);
    }
    let pinned = Vec::from_iter(commits);
    let step = PinnedFetch { mirror, wanted: WantedRefs { globs, pinned: &pinned }, context };
    step.find(mirror, None, &carriers)?.add_to(&mut refs);
    mirror.write_refs(&refs)?;
    Ok(true)
}

/// The step of a fetch that adds the wanted commits to the new refs of a mirror.
pub(crate) struct PinnedFetch<'a> {
    pub(crate) mirror: &'a Mirror,
    pub(crate) wanted: WantedRefs<'a>,
    pub(crate) context: &'a FetchContext<'a>,
}

impl PinnedFetch<'_> {
    /// The mirror of a local repository already has all its branches and tags.
    pub(crate) fn add_local(&self, refs: &mut RefSnapshot) -> Result<(), GitError> {
        if self.wanted.pinned.is_empty() {
            return Ok(());
        }
        let mut pinned = Pinned::take_from(&mut self.mirror.refs()?);
        if !self.is_current(&pinned, &refs.refs) {
            pinned = self.find(self.mirror, refs.head, &refs.refs)?;
        }
        pinned.add_to(refs);
        Ok(())
    }

    /// Returns a notice for users if the remote is too large to look for new carriers.
    pub(crate) fn add_remote(
        &self,
        client: &RemoteClient<'_>,
        scratch: &Path,
        refs: &mut RefSnapshot,
    ) -> Result<Option<String>, GitError> {
        if self.wanted.pinned.is_empty() {
            return Ok(None);
        }
        let mut pinned = Pinned::take_from(&mut self.mirror.refs()?);
        let mut carriers = pinned.request_carriers(client, true)?;
        if !self.is_current(&pinned, &carriers) {
            pinned = self.find(self.mirror, None, &carriers)?;
        }
        let mut notice = None;
        if !self.is_current(&pinned, &carriers) {
            let found = self.find_in_all_refs(client.remote, scratch, refs);
            remove_folder(scratch)?;
            match found {
                Ok(found) => {
                    carriers = found.request_carriers(client, true)?;
                    pinned = self.find(self.mirror, None, &carriers)?;
                }
                Err(error @ (GitError::TooLarge { .. } | GitError::TimedOut { .. })) => {
                    notice = Some(format!("cannot look for pinned commits: {error}"));
                }
                Err(error) => return Err(error),
            }
        }
        pinned.add_to(refs);
        Ok(notice)
    }

    fn is_current(&self, pinned: &Pinned, now: &Refs) -> bool {
        let selector = Selector::new(self.wanted.globs);
        pinned.commits == BTreeSet::from_iter(self.wanted.pinned.iter().copied())
            && pinned
                .carriers
                .iter()
                .all(|(name, id)| now.get(name) == Some(id) && !selector.excludes(name))
    }

    /// Fetches all branches and tags into a scratch mirror, so that those without a pinned commit leave nothing behind.
    fn find_in_all_refs(
        &self,
        remote: &Remote<'_>,
        folder: &Path,
        fetched: &RefSnapshot,
    ) -> Result<Pinned, GitError> {
        let scratch = ScratchMirror::create(folder, self.mirror.hash(), Some(self.mirror))?.mirror;
        scratch.write_refs(fetched)?;
        // Reaching a limit here must leave enough time and space to finish the fetch.
        let mut config = self.context.config.clone();
        config.fetch_timeout /= 2;
        config.max_repository_bytes =
            config.max_repository_bytes.saturating_sub(self.mirror.size());
        let context = FetchContext {
            config: &config,
            location: self.context.location.clone(),
            ..*self.context
        };
        let globs = ["*", "tags/*"].map(str::to_owned);
        let client = RemoteClient { remote, mirror: &scratch, context: &context };
        let all = client.receive(&globs)?.refs(&context)?;
        context.check(scratch.size())?;
        self.find(&scratch, fetched.head, &all.refs)
    }

    /// Chooses carriers among the refs. A commit in the history of `head` needs none if that is indexed.
    fn find(
        &self,
        mirror: &Mirror,
        head: Option<ObjectId>,
        refs: &Refs,
    ) -> Result<Pinned, GitError> {
        let objects = mirror.objects(CACHE_BYTES)?;
        let selector = Selector::new(self.wanted.globs);
        let mut reader = objects.reader();
        let mut trees = Trees::new(&mut reader, usize::MAX, self.context.stop);
        let mut missing = BTreeSet::from_iter(self.wanted.pinned.iter().copied());
        missing.retain(|id| id.kind() == mirror.hash() && objects.has(id));
        let head = match head {
            Some(id) if selector.wants_head() => Some((None, id)),
            _ => None,
        };
        // Tags rarely move, and come first in this order.
        let allowed =
            refs.iter().rev().filter(|(name, _)| name.is_utf8() && !selector.excludes(name));
        let mut found = Pinned::default();
        let mut seen = HashSet::new();
        for (name, tip) in head.into_iter().chain(allowed.map(|(name, id)| (Some(name), *id))) {
            if missing.is_empty() || !objects.has(&tip) {
                continue;
            }
            let mut next = VecDeque::from_iter(trees.peel(tip)?);
            while let Some(id) = next.pop_front()
                && !missing.is_empty()
                && seen.len() < MAX_ANCESTORS
            {
                if seen.insert(id) {
                    next.extend(node(&mut trees, id)?.into_iter().flat_map(|one| one.parents));
                }
                if missing.remove(&id)
                    && let Some(name) = name
                {
                    found.commits.insert(id);
                    found.carriers.insert(name.clone(), tip);
                }
            }
        }
        Ok(found)
    }
}
