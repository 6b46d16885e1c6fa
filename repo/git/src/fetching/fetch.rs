//! Fetches a remote into the existing mirror, or into a new one that then replaces it.

use std::fs;
use std::io::ErrorKind::{DirectoryNotEmpty, NotFound};
use std::path::Path;
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use aeterna_repo_model::failpoint;
use aeterna_repo_model::git::GitConfig;
use aeterna_repo_model::repository::Progress;
use gix::hash::{Kind as HashKind, ObjectId};

use super::local::{LocalSource, SourceFiles};
use super::login::Remote;
use super::own_files::OwnFiles;
use super::pinned::{Pinned, PinnedFetch};
use super::remote::{Received, RemoteClient};
use super::selection;
use crate::store::mirror::{Mirror, sync_folder};
use crate::store::refs::{RefSnapshot, Selector};
use crate::{GitError, RemoteUrl};

/// Maximum number of packs in a mirror. Each makes lookups of objects slower, and only small ones are joined.
/// A mirror with more packs is fetched from scratch.
const MAX_PACKS: usize = 200;
/// Number of attempts to remove a folder that another process writes to, and the delay between attempts.
const REMOVAL_ATTEMPTS: u32 = 20;
const REMOVAL_DELAY: Duration = Duration::from_millis(50);

pub struct FetchContext<'a> {
    pub config: &'a GitConfig,
    pub stop: &'a (dyn Fn() -> bool + Sync),
    pub report: &'a (dyn Fn(Progress) + Sync),
    /// Receives the repository's URL after all redirects, once a remote has answered over HTTP.
    pub reached: Option<&'a OnceLock<String>>,
    pub location: String,
    pub started: Instant,
}

impl FetchContext<'_> {
    pub(crate) fn check(&self, received: u64) -> Result<(), GitError> {
        if (self.stop)() {
            return Err(GitError::Cancelled);
        }
        let location = self.location.clone();
        if self.started.elapsed() > self.config.fetch_timeout {
            let limit = self.config.fetch_timeout;
            return Err(GitError::TimedOut { location, what: "the fetch", limit });
        }
        if received > self.config.max_repository_bytes {
            return Err(GitError::TooLarge { location, limit: self.config.max_repository_bytes });
        }
        Ok(())
    }

    pub(crate) fn stalled(&self) -> GitError {
        GitError::TimedOut {
            location: self.location.clone(),
            what: "waiting for the remote",
            limit: self.config.stall_timeout,
        }
    }
}

#[derive(Debug)]
pub struct Fetched {
    pub mirror: Mirror,
    pub refs: RefSnapshot,
    pub notices: Vec<String>,
    pub(crate) source: Option<SourceFiles>,
}

impl Fetched {
    pub fn of_mirror(mirror: Mirror) -> Result<Self, GitError> {
        let refs = mirror.refs()?;
        Ok(Self { mirror, refs, notices: Vec::new(), source: None })
    }

    /// Removes packs and objects that a local source has dropped by repacking. Call this only after indexing has
    /// compared the old and new commits. Does nothing for other remotes.
    pub fn prune(&self) -> Result<(), GitError> {
        self.source.as_ref().map_or(Ok(()), |source| source.prune(&self.mirror))
    }
}

/// Folders of a mirror and of its replacement, on the same file system.
#[derive(Clone, Copy, Debug)]
pub struct MirrorPaths<'p> {
    pub home: &'p Path,
    /// Folder that only this fetch uses.
    pub temporary: &'p Path,
}

#[derive(Clone, Copy)]
pub struct WantedRefs<'a> {
    pub globs: &'a [String],
    /// Commits that other repositories pin. The mirror gets those that a branch or tag of the remote contains.
    pub pinned: &'a [ObjectId],
}

/// Updates the mirror from its remote. With `from_scratch`, everything is fetched again into a new mirror.
/// A local repository that leads to the server's `own` files is refused.
///
/// # Errors
/// After an error, the mirror has its former refs, and possibly more objects.
pub fn fetch(
    own: &OwnFiles,
    remote: &Remote<'_>,
    place: MirrorPaths<'_>,
    wanted: WantedRefs<'_>,
    from_scratch: bool,
    context: &FetchContext<'_>,
) -> Result<Fetched, GitError> {
    let existing = if from_scratch { None } else { usable(place.home) };
    match remote.url {
        RemoteUrl::Local(path) => copy(path, own, place, wanted, existing, context),
        RemoteUrl::Http(_) | RemoteUrl::Ssh(_) => receive(remote, place, wanted, existing, context),
    }
}

/// Checks that a remote answers and accepts the credential. Fetches nothing.
pub fn check(
    remote: &Remote<'_>,
    temporary: &Path,
    context: &FetchContext<'_>,
) -> Result<(), GitError> {
    if let RemoteUrl::Local(path) = remote.url {
        return LocalSource::open_for(path, &[]).map(drop);
    }
    with_empty_mirror(temporary, |mirror| RemoteClient { remote, mirror, context }.list_all())
        .map(drop)
}

/// gix needs a repository even to list the refs of a remote.
pub(crate) fn with_empty_mirror<T>(
    temporary: &Path,
    ask: impl FnOnce(&Mirror) -> Result<T, GitError>,
) -> Result<T, GitError> {
    let asked = Mirror::create_unsynced(temporary, HashKind::Sha1).and_then(|mirror| ask(&mirror));
    remove_folder(temporary)?;
    asked
}

/// Whether the refs of a remote have changed since the last fetch. Fetches nothing.
pub fn has_changed(
    remote: &Remote<'_>,
    mirror: &Mirror,
    globs: &[String],
    context: &FetchContext<'_>,
) -> Result<bool, GitError> {
    let client = RemoteClient { remote, mirror, context };
    let now = match remote.url {
        RemoteUrl::Local(path) => {
            let mut source = LocalSource::open_for(path, globs)?;
            selection::check(&mut source.refs, globs, &context.location)?;
            source.refs
        }
        RemoteUrl::Http(_) | RemoteUrl::Ssh(_) => match client.poll(globs)? {
            Received::OtherFormat(_) => return Ok(true),
            Received::Refs(refs) => select(&client, globs, refs, &|globs| client.poll(globs))?.0,
        },
    };
    let mut before = mirror.refs()?;
    let pinned = Pinned::take_from(&mut before);
    if !matches!(remote.url, RemoteUrl::Local(_)) && pinned.has_moved(&client)? {
        return Ok(true);
    }
    let is_same = now.refs == before.refs
        && now.head == before.head
        && now.default_branch() == before.default_branch();
    Ok(!is_same)
}

/// Returns the existing mirror unless it is damaged or has too many packs.
pub fn usable(home: &Path) -> Option<Mirror> {
    let mirror = Mirror::open(home).ok()??;
    mirror.remove_leftovers().ok()?;
    mirror.refs().ok()?;
    let objects = mirror.objects(1).ok()?;
    (objects.damaged().is_empty() && objects.pack_count() <= MAX_PACKS).then_some(mirror)
}

fn copy(
    path: &Path,
    own: &OwnFiles,
    place: MirrorPaths<'_>,
    wanted: WantedRefs<'_>,
    existing: Option<Mirror>,
    context: &FetchContext<'_>,
) -> Result<Fetched, GitError> {
    let globs = wanted.globs;
    own.check_repository(path)?;
    let mut source = LocalSource::open_for(path, globs)?;
    source.notices.extend(selection::check(&mut source.refs, globs, &context.location)?);
    let existing = existing.filter(|mirror| mirror.hash() == source.hash);
    let target = Target::new(place, existing, source.hash)?;
    failpoint!("fetch-objects");
    let files = source.copy_into(&target.mirror, target.fresh, own, context)?;
    PinnedFetch { mirror: &target.mirror, wanted, context }.add_local(&mut source.refs)?;
    let mirror = target.finish(place, &source.refs)?;
    Ok(Fetched { mirror, refs: source.refs, notices: source.notices, source: Some(files) })
}

fn receive(
    remote: &Remote<'_>,
    place: MirrorPaths<'_>,
    wanted: WantedRefs<'_>,
    existing: Option<Mirror>,
    context: &FetchContext<'_>,
) -> Result<Fetched, GitError> {
    let globs = wanted.globs;
    let mut target = Target::new(place, existing, HashKind::Sha1)?;
    failpoint!("fetch-objects");
    let mut received = RemoteClient { remote, mirror: &target.mirror, context }.receive(globs)?;
    if let Received::OtherFormat(hash) = received {
        target = Target::new(place, None, hash)?;
        received = RemoteClient { remote, mirror: &target.mirror, context }.receive(globs)?;
    }
    let refs = received.refs(context)?;
    let client = RemoteClient { remote, mirror: &target.mirror, context };
    let (mut refs, mut notices) = select(&client, globs, refs, &|globs| client.receive(globs))?;
    let pinned = PinnedFetch { mirror: &target.mirror, wanted, context };
    let scratch = place.temporary.with_extension("pinned");
    notices.extend(pinned.add_remote(&client, &scratch, &mut refs)?);
    target.mirror.remove_leftovers()?;
    let size = target.mirror.size();
    context.check(size)?;
    let mirror = target.finish(place, &refs)?;
    Ok(Fetched { mirror, refs, notices, source: None })
}

/// Checks that the globs match some of the remote's refs. If HEAD refers to a missing branch, uses a fallback branch
/// instead. Returns the refs to index, and notices for users.
fn select(
    client: &RemoteClient<'_>,
    globs: &[String],
    mut refs: RefSnapshot,
    ask: &dyn Fn(&[String]) -> Result<Received, GitError>,
) -> Result<(RefSnapshot, Vec<String>), GitError> {
    let context = client.context;
    if !selection::needs_all_refs(&refs, globs) {
        let notices = selection::check(&mut refs, globs, &context.location)?;
        return Ok((refs, notices));
    }
    let mut all = client.list_all()?.refs(context)?;
    let notices = selection::check(&mut all, globs, &context.location)?;
    if refs.head.is_none()
        && all.head.is_some()
        && let Some(branch) = &all.head_branch
    {
        if !refs.refs.contains_key(branch) && Selector::new(globs).wants_head() {
            let mut wanted = globs.to_vec();
            wanted.push(branch.to_string());
            refs = ask(&wanted)?.refs(context)?;
        }
        refs.head = refs.refs.get(branch).copied();
        refs.head_branch = Some(branch.clone());
    }
    if refs.select(globs).is_empty() && !all.select(globs).is_empty() {
        let detail = "its branches changed between two requests".to_owned();
        return Err(GitError::Fetch { location: context.location.clone(), detail });
    }
    Ok((refs, notices))
}

pub(crate) struct Target {
    pub(crate) mirror: Mirror,
    fresh: bool,
}

impl Target {
    pub(crate) fn new(
        place: MirrorPaths<'_>,
        existing: Option<Mirror>,
        hash: HashKind,
    ) -> Result<Self, GitError> {
        if let Some(mirror) = existing {
            return Ok(Self { mirror, fresh: false });
        }
        remove_folder(place.temporary)?;
        Ok(Self { mirror: Mirror::create_unsynced(place.temporary, hash)?, fresh: true })
    }

    pub(crate) fn finish(
        self,
        place: MirrorPaths<'_>,
        refs: &RefSnapshot,
    ) -> Result<Mirror, GitError> {
        failpoint!("fetch-refs");
        if !self.fresh {
            self.mirror.write_refs(refs)?;
            return Ok(self.mirror);
        }
        self.mirror.write_first_refs(refs)?;
        failpoint!("fetch-rename");
        let gone = place.temporary.with_extension("old");
        if place.home.exists() {
            remove_folder(&gone)?;
            fs::rename(place.home, &gone).map_err(GitError::io("cannot move", place.home))?;
        }
        fs::rename(place.temporary, place.home)
            .map_err(GitError::io("cannot move into place", place.home))?;
        sync_folder(place.home.parent().unwrap_or(place.home))?;
        remove_folder(&gone)?;
        Mirror::open(place.home)?.ok_or_else(|| GitError::Mirror {
            path: place.home.to_owned(),
            detail: "it is gone right after it was made".to_owned(),
        })
    }
}

/// Removes a folder with its contents. A missing folder is not an error.
pub fn remove_folder(path: &Path) -> Result<(), GitError> {
    let mut attempts = 1;
    loop {
        match fs::remove_dir_all(path) {
            // A git process may have outlived a killed server and still write there.
            Err(error) if error.kind() == DirectoryNotEmpty && attempts < REMOVAL_ATTEMPTS => {
                attempts += 1;
                std::thread::sleep(REMOVAL_DELAY);
            }
            Err(error) if error.kind() != NotFound => {
                return Err(GitError::io("cannot remove", path)(error));
            }
            _ => return Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_is_removed_despite_a_concurrent_writer() {
        let parent = tempfile::tempdir().unwrap();
        let folder = parent.path().join("clone");
        fs::create_dir(&folder).unwrap();
        let until = Instant::now() + REMOVAL_DELAY * 2;
        std::thread::scope(|scope| {
            scope.spawn(|| {
                for number in 0_u64.. {
                    let written = fs::write(folder.join(number.to_string()), "");
                    if written.is_err() || Instant::now() > until {
                        return;
                    }
                }
            });
            remove_folder(&folder).unwrap();
        });
        assert!(!folder.exists());
    }
}
