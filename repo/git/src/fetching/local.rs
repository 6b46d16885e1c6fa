//! Copies the packs and loose objects of a local repository into its mirror.
//!
//! `git-upload-pack` would read the source's configuration, refuse a source with a missing object,
//! and inflate every object again on arrival. A copy starts no program, takes all objects that
//! exist, and runs at the speed of the disk. The files are not linked, as a mapped file must not
//! change while it is read.
#![allow(unsafe_code, reason = "a system call")]

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use aeterna_repo_folder::open_file;
use aeterna_repo_model::repository::{Phase, Progress};
use gix::bstr::{BString, ByteSlice};
use gix::hash::{Kind as HashKind, ObjectId};

use super::fetch::FetchContext;
use super::own_files::OwnFiles;
use super::reftable::Reftable;
use crate::GitError;
use crate::error::{describe, io_errors};
use crate::store::mirror::{Mirror, sync_file, sync_folder};
use crate::store::objects::ObjectDb;
use crate::store::pushed::{note_loose, with_packs};
use crate::store::refs::{HEADS, RefSnapshot};

/// Bytes copied between two checks for cancellation.
const CHUNK: u64 = 16 << 20;
/// Maximum number of listings of the source, whose packs may change while they are copied.
const MAX_ROUNDS: usize = 5;
/// After copying more files than this, the whole file system is synced instead of each file.
pub(crate) const MAX_SYNCED_FILES: usize = 64;

pub struct LocalSource {
    location: String,
    /// The `objects` folders of the repository and of its alternates.
    objects: Vec<PathBuf>,
    pub(crate) hash: HashKind,
    pub(crate) refs: RefSnapshot,
    pub(crate) notices: Vec<String>,
    shallow: Option<PathBuf>,
}

/// Paths of a source's files, relative to its `objects` folder.
#[derive(Debug)]
pub(crate) struct SourceFiles(BTreeSet<PathBuf>);

impl SourceFiles {
    /// Lists the packs of a mirror, and those of its loose objects that are needed.
    pub(crate) fn of_mirror(
        mirror: &Mirror,
        is_needed: impl Fn(&ObjectId) -> bool,
    ) -> Result<Self, GitError> {
        let is_kept = |relative: &PathBuf| {
            let hex = relative.to_string_lossy().replace('/', "");
            ObjectId::from_hex(hex.as_bytes()).map_or(true, |id| is_needed(&id))
        };
        Ok(Self(list_mirror(mirror)?.into_keys().filter(is_kept).collect()))
    }

    /// Removes files from the mirror that the source does not have. Otherwise old packs would
    /// accumulate with each repacking of the source.
    pub(crate) fn prune(&self, mirror: &Mirror) -> Result<(), GitError> {
        let target = mirror.objects_path();
        let present = list_mirror(mirror)?;
        for relative in present.keys().filter(|relative| !self.0.contains(*relative)) {
            let path = target.join(relative);
            fs::remove_file(&path).map_err(GitError::io("cannot remove", path))?;
        }
        Ok(())
    }
}

/// Maps each source file's path relative to the `objects` folder to its full path and size.
type Files = BTreeMap<PathBuf, (PathBuf, u64)>;

impl LocalSource {
    /// Opens a repository. Its remote-tracking branches count as branches, such as `origin/main`, if a glob names their
    /// remote: `*` alone selects only the local ones.
    pub(crate) fn open_for(path: &Path, globs: &[String]) -> Result<Self, GitError> {
        Self::open(path, &|remote| {
            let is_named = |glob: &String| {
                glob.split_once('/').is_some_and(|(first, _)| first.as_bytes() == remote)
            };
            globs.iter().any(is_named)
        })
    }

    /// Opens a repository with the branches of all its remotes.
    pub fn open_with_remotes(path: &Path) -> Result<Self, GitError> {
        Self::open(path, &|_| true)
    }

    /// Returns the place that a working tree was cloned from, or else its repository's folder, and the kind of its ids.
    pub fn origin(tree: &Path) -> Option<(PathBuf, HashKind)> {
        let repository = open_isolated(tree).ok()?;
        let url =
            repository.config_snapshot().string("remote.origin.url").map(|url| url.to_string());
        let place = match url {
            Some(url) => PathBuf::from(url.replace(':', "/")).components().collect(),
            None => repository.common_dir().canonicalize().ok()?,
        };
        Some((place, repository.object_hash()))
    }

    /// Returns whether a working tree's HEAD certainly has nothing at a path.
    pub fn lacks(tree: &Path, inner: &Path) -> bool {
        let has = || {
            let repository = open_isolated(tree).ok().filter(|one| one.workdir().is_some())?;
            let Some(head) = Self::open_for(tree, &[]).ok()?.refs.head else { return Some(false) };
            let root = repository.find_commit(head).ok()?.tree().ok()?;
            Some(root.lookup_entry_by_path(inner).ok()?.is_some())
        };
        has() == Some(false)
    }

    /// Fails if HEAD's commit is missing, as after the removal of a repository whose objects this one borrows.
    pub fn check_head(&self) -> Result<(), GitError> {
        let (Some(head), folders) = (self.refs.head, self.objects()) else { return Ok(()) };
        if let Some((own, borrowed)) = folders.split_first()
            && ObjectDb::open_with(own, borrowed, self.hash, 1)?.has(&head)
        {
            return Ok(());
        }
        let detail = format!("the commit {head} of HEAD is missing");
        Err(GitError::Unreadable { location: self.location.clone(), detail })
    }

    pub fn refs(&self) -> &RefSnapshot {
        &self.refs
    }

    /// Returns the absolute paths of the `objects` folders that can be listed as alternates.
    pub(crate) fn objects(&self) -> Vec<PathBuf> {
        let is_listable = |path: &PathBuf| path.to_str().is_some_and(|text| !text.contains('\n'));
        self.objects
            .iter()
            .filter_map(|path| path.canonicalize().ok())
            .filter(is_listable)
            .collect()
    }

    fn open(path: &Path, wants_remote: &dyn Fn(&[u8]) -> bool) -> Result<Self, GitError> {
        let location = path.display().to_string();
        let failed = |error: gix::Error| refused(path, &error);
        let repository = open_isolated(path).map_err(&failed)?;
        let common = repository.common_dir().to_owned();
        let own = common.join("objects");
        let mut notices = Vec::new();
        let mut objects = vec![own.clone()];
        match gix::odb::alternate::resolve(own, &common) {
            Ok(alternates) => objects.extend(alternates),
            Err(error) => notices.push(format!("its alternates cannot be read: {error}")),
        }
        let mut read = RefReader { wants_remote, refs: RefSnapshot::default(), unusable: 0 };
        let format = repository
            .config_snapshot()
            .string("extensions.refStorage")
            .map(|name| name.to_string().to_ascii_lowercase());
        let unreadable = |detail| GitError::Unreadable { location: location.clone(), detail };
        match format.as_deref() {
            None | Some("files") => read.files(&repository).map_err(&failed)?,
            Some("reftable") => read.reftable(&repository).map_err(|error| match error.kind() {
                io::ErrorKind::PermissionDenied => {
                    GitError::permission_denied(&location, &format!("reftable: {error}"))
                }
                _ => unreadable(format!("its reftable is unusable: {error}")),
            })?,
            Some(format) => {
                return Err(unreadable(format!(
                    "its branches and tags are stored as {format}, which is not supported; \
                     convert them with `git refs migrate --ref-format=files`"
                )));
            }
        }
        let RefReader { refs, unusable, .. } = read;
        if unusable > 0 {
            notices.push(format!("{unusable} of its branches and tags cannot be read"));
        }
        if repository.workdir().is_some() {
            notices.push(
                "only commits are indexed: what a working tree holds beyond them is not found"
                    .to_owned(),
            );
        }
        let shallow = Some(common.join("shallow")).filter(|file| file.is_file());
        if shallow.is_some() {
            notices.push("it is a shallow clone: its history is not complete".to_owned());
        }
        let hash = repository.object_hash();
        Ok(Self { location, objects, hash, refs, notices, shallow })
    }

    /// Copies missing files into the mirror without changing its refs. Returns the files that the mirror needs.
    pub(crate) fn copy_into(
        &self,
        mirror: &Mirror,
        is_first: bool,
        own: &OwnFiles,
        context: &FetchContext<'_>,
    ) -> Result<SourceFiles, GitError> {
        let mut copied = Copier {
            source: self,
            target: mirror.objects_path(),
            context,
            done: 0,
            total: 0,
            loose: Vec::new(),
        };
        // Repacking the source moves objects to other files. Repeat until nothing has moved.
        let mut files = self.files(own)?;
        let mut needed = with_packs(mirror, files.keys().cloned().collect())?;
        for _ in 0..MAX_ROUNDS {
            copied.run(&files, &needed)?;
            let again = self.files(own)?;
            if again.keys().eq(files.keys()) {
                break;
            }
            files = again;
            needed = with_packs(mirror, files.keys().cloned().collect())?;
        }
        Self::copy_shallow(Some(self), mirror)?;
        // Packing the objects of the first copy would cost more than indexing them.
        if !is_first {
            note_loose(mirror, &copied.loose)?;
        }
        Ok(SourceFiles(needed))
    }

    /// Gives the mirror the source's list of commits without parents.
    pub(crate) fn copy_shallow(source: Option<&Self>, mirror: &Mirror) -> Result<(), GitError> {
        let copy = mirror.path().join("shallow");
        match source.and_then(|source| source.shallow.as_ref()) {
            Some(shallow) => {
                let text = fs::read(shallow).map_err(GitError::io("cannot read", shallow))?;
                crate::store::mirror::write_durably(&copy, &text)?;
            }
            // The source is no longer shallow.
            None if copy.exists() => {
                fs::remove_file(&copy).map_err(GitError::io("cannot remove", copy))?;
            }
            None => {}
        }
        Ok(())
    }

    fn files(&self, own: &OwnFiles) -> Result<Files, GitError> {
        list(&self.objects, &self.location, &|real| own.check_objects(real, &self.location))
    }
}

pub(crate) fn open_isolated(path: &Path) -> Result<gix::Repository, gix::Error> {
    gix::open_opts(path, gix::open::Options::isolated().with(gix::sec::Trust::Reduced))
}

fn refused(path: &Path, error: &gix::Error) -> GitError {
    let location = path.display().to_string();
    let detail = describe(error);
    if is_denied(error) {
        return GitError::permission_denied(&location, &detail);
    }
    // gix treats files without read permission as missing.
    let inner = path.join(".git");
    let folder = if inner.is_dir() { inner } else { path.to_owned() };
    for name in ["HEAD", "config", "packed-refs", "refs", "objects"] {
        let file = folder.join(name);
        if let Err(error) = File::open(&file)
            && error.kind() == io::ErrorKind::PermissionDenied
        {
            let reason = format!("{}: {error}", file.display());
            return GitError::permission_denied(&location, &reason);
        }
    }
    GitError::NotARepository { location, detail }
}

fn is_denied(error: &gix::Error) -> bool {
    error.is_permission_denied()
        || io_errors(error).any(|error| error.kind() == io::ErrorKind::PermissionDenied)
}

fn read_head(repository: &gix::Repository, refs: &mut RefSnapshot) -> Result<(), gix::Error> {
    let head = repository.head()?;
    match head.kind {
        gix::head::Kind::Symbolic(reference) => {
            refs.head_branch = Some(reference.name.as_bstr().to_owned());
            refs.head = reference.target.try_id().map(ToOwned::to_owned);
        }
        gix::head::Kind::Unborn(name) => refs.head_branch = Some(name.as_bstr().to_owned()),
        gix::head::Kind::Detached { target, .. } => refs.head = Some(target),
    }
    Ok(())
}

struct RefReader<'a> {
    wants_remote: &'a dyn Fn(&[u8]) -> bool,
    refs: RefSnapshot,
    unusable: usize,
}

impl RefReader<'_> {
    fn files(&mut self, repository: &gix::Repository) -> Result<(), gix::Error> {
        read_head(repository, &mut self.refs)?;
        let platform = repository.references()?;
        for reference in platform.all()? {
            match reference {
                Ok(mut reference) => self.add(reference.name().as_bstr().to_owned(), || {
                    let direct = reference.try_id().map(|id| id.detach());
                    direct.or_else(|| Some(reference.peel_to_id().ok()?.detach()))
                }),
                Err(error) if is_denied(&error) => return Err(error),
                Err(_) => self.unusable += 1,
            }
        }
        // A symbolic HEAD refers to one of the refs that were just read.
        let refs = &mut self.refs;
        refs.head = refs.head.or_else(|| refs.refs.get(refs.head_branch.as_ref()?).copied());
        Ok(())
    }

    fn reftable(&mut self, repository: &gix::Repository) -> io::Result<()> {
        let table = Reftable::open(
            repository.common_dir(),
            repository.git_dir(),
            repository.object_hash(),
        )?;
        (self.refs.head_branch, self.refs.head) = (table.head_branch(), table.resolve(b"HEAD"));
        table.names().for_each(|name| self.add(name.clone(), || table.resolve(name)));
        Ok(())
    }

    fn add(&mut self, mut name: BString, resolve: impl FnOnce() -> Option<ObjectId>) {
        if let Some(tracking) = name.strip_prefix(b"refs/remotes/")
            && tracking
                .split_once_str("/")
                .is_some_and(|(remote, rest)| (self.wants_remote)(remote) && rest != b"HEAD")
        {
            name = [HEADS, tracking].concat().into();
        }
        // As in git, a local branch wins over a remote-tracking one of the same name.
        if RefSnapshot::keeps(name.as_bstr()) && !self.refs.refs.contains_key(&name) {
            match resolve() {
                Some(id) => _ = self.refs.refs.insert(name, id),
                None => self.unusable += 1,
            }
        }
    }
}

fn list_mirror(mirror: &Mirror) -> Result<Files, GitError> {
    list(&[mirror.objects_path()], "the mirror", &|_| Ok(()))
}

/// Lists the packs, indexes and loose objects in these folders. Links to folders are resolved and checked, and links to
/// files are skipped. The listed paths have no links, so one that appears later makes the copy fail.
fn list(
    folders: &[PathBuf],
    location: &str,
    check: &dyn Fn(&Path) -> Result<(), GitError>,
) -> Result<Files, GitError> {
    let denied = |reason: String| GitError::permission_denied(location, &reason);
    let mut files = Files::new();
    for objects in folders {
        let unreadable = |error: io::Error| {
            let detail = format!("{}: {error}", objects.display());
            match error.kind() {
                io::ErrorKind::PermissionDenied => GitError::permission_denied(location, &detail),
                _ => GitError::NotARepository { location: location.to_owned(), detail },
            }
        };
        let objects = objects.canonicalize().map_err(unreadable)?;
        check(&objects)?;
        for entry in fs::read_dir(&objects).map_err(unreadable)?.flatten() {
            let name = entry.file_name();
            let wanted: fn(&str) -> bool = match name.as_encoded_bytes() {
                b"pack" => is_pack_file,
                [high, low] if high.is_ascii_hexdigit() && low.is_ascii_hexdigit() => {
                    is_object_name
                }
                _ => continue,
            };
            let mut folder = entry.path();
            if folder.is_symlink() {
                folder = folder.canonicalize().unwrap_or(folder);
                check(&folder)?;
            }
            list_folder(&folder, &name, wanted, &mut files).map_err(&denied)?;
        }
    }
    // A pack is useless without its index, and an index without its pack.
    let paired = |path: &PathBuf| match path.extension().and_then(|extension| extension.to_str()) {
        Some("pack") => files.contains_key(&path.with_extension("idx")),
        Some("idx") => files.contains_key(&path.with_extension("pack")),
        _ => true,
    };
    Ok(files.iter().filter(|(path, _)| paired(path)).map(|(p, f)| (p.clone(), f.clone())).collect())
}

/// Adds the wanted files of a folder. A folder without read permission is an error, as its objects
/// would be missing without notice. A missing folder is not an error, as repacking removes folders.
fn list_folder(
    folder: &Path,
    name: &OsString,
    wanted: fn(&str) -> bool,
    files: &mut Files,
) -> Result<(), String> {
    let entries = match fs::read_dir(folder) {
        Ok(entries) => entries,
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
            return Err(format!("{}: {error}", folder.display()));
        }
        Err(_) => return Ok(()),
    };
    for entry in entries.flatten() {
        let file = entry.file_name();
        let Some(text) = file.to_str().filter(|text| wanted(text)) else { continue };
        // `DirEntry::metadata` does not follow links.
        if let Ok(metadata) = entry.metadata()
            && metadata.is_file()
        {
            files
                .entry(Path::new(name).join(text))
                .or_insert_with(|| (entry.path(), metadata.len()));
        }
    }
    Ok(())
}

fn is_pack_file(name: &str) -> bool {
    name.strip_suffix(".pack").or_else(|| name.strip_suffix(".idx")).is_some_and(|stem| {
        !stem.is_empty()
            && stem.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'-' || b == b'_')
    }) && !name.starts_with("tmp")
}

fn is_object_name(name: &str) -> bool {
    (name.len() == 38 || name.len() == 62) && name.bytes().all(|byte| byte.is_ascii_hexdigit())
}

struct Copier<'a> {
    source: &'a LocalSource,
    target: PathBuf,
    context: &'a FetchContext<'a>,
    done: u64,
    total: u64,
    /// The loose objects that were missing, with their sizes.
    loose: Vec<(PathBuf, u64)>,
}

impl Copier<'_> {
    fn run(&mut self, files: &Files, needed: &BTreeSet<PathBuf>) -> Result<(), GitError> {
        let missing: Vec<_> = files
            .iter()
            .filter(|(relative, (_, size))| {
                needed.contains(*relative) && !self.has(relative, *size)
            })
            .collect();
        let loose = missing.iter().filter(|(relative, _)| !relative.starts_with("pack"));
        self.loose.extend(loose.map(|(relative, (_, size))| (relative.to_path_buf(), *size)));
        self.total = self.done + missing.iter().map(|(_, (_, size))| size).sum::<u64>();
        let whole: u64 = files.values().map(|(_, size)| size).sum();
        if whole > self.context.config.max_repository_bytes {
            return Err(GitError::TooLarge {
                location: self.source.location.clone(),
                limit: self.context.config.max_repository_bytes,
            });
        }
        // Copy indexes last, as a pack is used as soon as its index exists.
        let (indexes, others): (Vec<_>, Vec<_>) = missing
            .into_iter()
            .partition(|(relative, _)| relative.extension().is_some_and(|e| e == "idx"));
        let many = others.len() + indexes.len() > MAX_SYNCED_FILES;
        // Loose objects are synced after all are written, so that the folder and its inodes reach the disk once.
        let mut unsynced = Vec::new();
        for (relative, (from, size)) in others.into_iter().chain(indexes) {
            let temporary = self.target.join(format!("pack/copying-{}", unsynced.len()));
            let Some(file) = self.copy(from, *size, &temporary)? else { continue };
            if many {
                self.place(&temporary, relative)?;
            } else if relative.starts_with("pack") {
                file.sync_all().map_err(GitError::io("cannot sync", &temporary))?;
                self.place(&temporary, relative)?;
            } else {
                start_writeback(&file);
                unsynced.push((temporary, relative));
            }
        }
        unsynced.iter().try_for_each(|(temporary, _)| sync_file(temporary))?;
        unsynced.iter().try_for_each(|(temporary, relative)| self.place(temporary, relative))?;
        if many {
            sync_file_system(&self.target)?;
        }
        sync_folder(&self.target.join("pack"))
    }

    fn has(&self, relative: &Path, size: u64) -> bool {
        fs::metadata(self.target.join(relative)).is_ok_and(|found| found.len() == size)
    }

    /// Returns the copy, or `None` if the source no longer has the file.
    fn copy(&mut self, from: &Path, size: u64, temporary: &Path) -> Result<Option<File>, GitError> {
        let mut source = match open_file(from) {
            Ok(source) => source,
            // The source was repacked. The next round finds the objects in another file.
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
                let reason = format!("{}: {error}", from.display());
                return Err(GitError::permission_denied(&self.source.location, &reason));
            }
            Err(error) => return Err(GitError::io("cannot open", from)(error)),
        };
        let mut out = File::create(temporary).map_err(GitError::io("cannot create", temporary))?;
        let mut left = size;
        while left > 0 {
            self.context.check(self.done)?;
            let copied = io::copy(&mut (&mut source).take(CHUNK.min(left)), &mut out)
                .map_err(GitError::io("cannot copy to", temporary))?;
            if copied == 0 {
                break;
            }
            left -= copied;
            self.done += copied;
            let total = Some(self.total);
            (self.context.report)(Progress::new(Phase::Fetching, self.done, total, self.done));
        }
        Ok(Some(out))
    }

    fn place(&self, temporary: &Path, relative: &Path) -> Result<(), GitError> {
        let target = self.target.join(relative);
        if let Some(folder) = target.parent() {
            fs::create_dir_all(folder).map_err(GitError::io("cannot create", folder))?;
        }
        fs::rename(temporary, &target).map_err(GitError::io("cannot create", &target))
    }
}

/// Asks the kernel to start writing a file. The sync that follows reports any error.
#[cfg(target_os = "linux")]
fn start_writeback(file: &File) {
    use std::os::fd::AsRawFd;
    // SAFETY: a plain system call on a descriptor that is open for its duration.
    unsafe { libc::sync_file_range(file.as_raw_fd(), 0, 0, libc::SYNC_FILE_RANGE_WRITE) };
}

#[cfg(not(target_os = "linux"))]
fn start_writeback(_: &File) {}

/// Syncs the whole file system, which is faster than a sync for each of many small files.
#[cfg(target_os = "linux")]
pub(crate) fn sync_file_system(folder: &Path) -> Result<(), GitError> {
    let file = File::open(folder).map_err(GitError::io("cannot open", folder))?;
    rustix::fs::syncfs(file).map_err(|error| GitError::io("cannot sync", folder)(error.into()))
}

#[cfg(not(target_os = "linux"))]
pub(crate) fn sync_file_system(_: &Path) -> Result<(), GitError> {
    rustix::fs::sync();
    Ok(())
}
