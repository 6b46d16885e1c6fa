//! Writes the files of a folder into a mirror as a commit, a *snapshot*, so that they are indexed and read like those of
//! any repository.
//!
//! The snapshot of a working tree is a child of its HEAD, or HEAD itself if nothing has changed. It keeps the tracked
//! files that are not searched, such as links, and names them so that they are not indexed.
//!
//! Every changed file is read. Git's index is no proof of a file's content, as a filter may have stored other text.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::ffi::OsStr;
use std::io::{self, Read};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::SystemTime;

use aeterna_index::encoding::starts_as_binary;
use aeterna_repo_folder::{Stamp, open_file};
use aeterna_repo_model::repository::{Phase, Progress};
use gix::hash::ObjectId;
use gix::objs::tree::EntryKind;
use gix::objs::{Kind, WriteTo};

use crate::GitError;
use crate::commits::commit::{details, node};
use crate::fetching::fetch::FetchContext;
use crate::store::loose::LooseWriter;
use crate::trees::tree::{Entry, Trees, unreadable};

const AUTHOR: &str = "Not Committed Yet <not.committed.yet>";
/// Bytes at the start of a large file that decide whether it is binary.
const SNIFFED_BYTES: u64 = 8 << 10;
/// Number of files between two reports of progress, and minimum number of files for each thread.
const BATCH: usize = 256;
/// Limit on the nesting of the tracked directories that are examined for skipped files.
const MAX_DEPTH: usize = 256;

type Entries = BTreeMap<Vec<u8>, Entry>;
/// A path, with its new entry unless it was removed.
type Edit<'a> = (&'a [u8], Option<Entry>);

/// The state of a folder that a snapshot is to have.
pub struct FolderFiles<'a> {
    pub root: &'a Path,
    /// The tree of an earlier snapshot's files, or `None` if `changed` lists all files.
    pub base: Option<ObjectId>,
    /// The files that differ from `base`. Those without a stamp are gone.
    pub changed: &'a [(Vec<u8>, Option<Stamp>)],
    /// Entries that exist but are not searched.
    pub unlisted: &'a BTreeSet<Vec<u8>>,
    /// Larger files are recorded as missing.
    pub max_file_bytes: u64,
}

#[derive(Clone, Debug)]
pub struct Snapshot {
    pub commit: ObjectId,
    /// The tree of only the searched files.
    pub files: ObjectId,
    /// The files and directories of the commit that are not searched.
    pub hidden: HashSet<Vec<u8>>,
    /// Files that have changed again since they were listed.
    pub outdated: Vec<Vec<u8>>,
    /// Number of these that were gone when they were to be read.
    pub vanished: u64,
}

impl Snapshot {
    pub fn hides(&self, path: &[u8]) -> bool {
        let ends = memchr::memchr_iter(b'/', path).chain([path.len()]);
        !self.hidden.is_empty() && ends.into_iter().any(|end| self.hidden.contains(&path[..end]))
    }
}

/// Returns the commit that a snapshot is based on, if any. Other commits are returned as they are.
pub fn committed(trees: &mut Trees<'_, '_>, id: ObjectId) -> Result<Option<ObjectId>, GitError> {
    match details(trees, id)? {
        Some(commit) if commit.about.author == AUTHOR => {
            Ok(node(trees, id)?.and_then(|node| node.parents.first().copied()))
        }
        _ => Ok(Some(id)),
    }
}

/// Writes a snapshot. `former` is the previous one, which is reused if nothing has changed.
pub(crate) fn write(
    writer: &LooseWriter,
    folder: &FolderFiles<'_>,
    head: Option<ObjectId>,
    former: Option<ObjectId>,
    context: &FetchContext<'_>,
) -> Result<Snapshot, GitError> {
    let read = read_files(writer, folder, context)?;
    let outdated = folder.changed.iter().zip(&read).filter(|(_, (_, is_current))| !is_current);
    let outdated = outdated.map(|((path, _), _)| path.clone()).collect();
    let vanished = read.iter().filter(|file| matches!(file, (None, false))).count() as u64;
    let edits = folder.changed.iter().zip(&read).map(|((path, _), (entry, _))| (&**path, *entry));
    let mut reader = writer.objects().reader();
    let trees = Trees::new(&mut reader, usize::MAX, context.stop);
    let mut builder = Builder { writer, trees, unlisted: folder.unlisted, hidden: HashSet::new() };
    let files = builder.edit(folder.base, edits.collect())?;
    let files = files.map_or_else(|| writer.write(Kind::Tree, &[]), Ok)?;
    // A HEAD that cannot be read, as during a clone, counts as missing.
    let head = head.and_then(|head| Some((head, builder.trees.tree_of(&head).ok()?)));
    let tree = match head {
        Some((_, tracked)) => builder.with_hidden(&[], Some(files), tracked)?.unwrap_or(files),
        None => files,
    };
    let parent = head.map(|(head, _)| head);
    let mut is_same = |former: &ObjectId| {
        builder.trees.tree_of(former).is_ok_and(|known| known == tree)
            && committed(&mut builder.trees, *former).is_ok_and(|known| known == parent)
    };
    let commit = match (head, former.filter(&mut is_same)) {
        (Some((head, tracked)), _) if tracked == tree => head,
        (_, Some(former)) => former,
        _ => writer.write(Kind::Commit, commit_text(tree, parent).as_bytes())?,
    };
    Ok(Snapshot { commit, files, hidden: builder.hidden, outdated, vanished })
}

fn commit_text(tree: ObjectId, parent: Option<ObjectId>) -> String {
    let now =
        SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().as_secs();
    let (parent, subject) = match parent {
        Some(parent) => (format!("parent {parent}\n"), "Uncommitted changes"),
        None => (String::new(), "Files on disk"),
    };
    format!(
        "tree {tree}\n{parent}author {AUTHOR} {now} +0000\ncommitter {AUTHOR} {now} +0000\n\n{subject}\n"
    )
}

/// The entry of a file unless it is gone, and whether the file still had its listed stamp.
type ReadFile = (Option<Entry>, bool);

/// Maximum sizes of a file, in bytes.
#[derive(Clone, Copy)]
struct SizeLimits {
    shown: u64,
    indexed: u64,
}

fn read_files(
    writer: &LooseWriter,
    folder: &FolderFiles<'_>,
    context: &FetchContext<'_>,
) -> Result<Vec<ReadFile>, GitError> {
    let next = AtomicUsize::new(0);
    let bytes = AtomicU64::new(0);
    let total = folder.changed.len();
    let work = || {
        let mut done = Vec::new();
        let mut content = Vec::new();
        loop {
            let number = next.fetch_add(1, Ordering::Relaxed);
            let Some((path, stamp)) = folder.changed.get(number) else { return Ok(done) };
            let read = bytes.fetch_add(content.len() as u64, Ordering::Relaxed);
            context.check(read)?;
            if number.is_multiple_of(BATCH) {
                (context.report)(Progress::new(
                    Phase::Fetching,
                    number as u64,
                    Some(total as u64),
                    read,
                ));
            }
            let limits =
                SizeLimits { shown: context.config.max_file_bytes, indexed: folder.max_file_bytes };
            content.clear();
            let file =
                stamp.map(|stamp| store(writer, folder.root, path, stamp, limits, &mut content));
            done.push((number, file.transpose()?.unwrap_or((None, true))));
        }
    };
    let threads = std::thread::available_parallelism().map_or(1, usize::from).min(total / BATCH);
    let parts: Vec<Result<Vec<(usize, ReadFile)>, GitError>> = std::thread::scope(|scope| {
        let spawn = |_| std::thread::Builder::new().spawn_scoped(scope, work).ok();
        let helpers: Vec<_> = (1..threads).filter_map(spawn).collect();
        let own = work();
        let joined = helpers.into_iter().map(|helper| helper.join());
        joined
            .map(|part| part.unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
            .chain([own])
            .collect()
    });
    let mut all = vec![(None, true); total];
    for part in parts {
        part?.into_iter().for_each(|(number, file)| all[number] = file);
    }
    Ok(all)
}

fn store(
    writer: &LooseWriter,
    root: &Path,
    path: &[u8],
    listed: Stamp,
    limits: SizeLimits,
    content: &mut Vec<u8>,
) -> Result<ReadFile, GitError> {
    match read(&root.join(OsStr::from_bytes(path)), limits, content) {
        Ok((kind, stamp)) => {
            Ok((Some(Entry { kind, id: writer.write(Kind::Blob, content)? }), stamp == listed))
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok((None, false)),
        // No object has this id, so the index reports the file as missing.
        Err(_) => {
            let id = writer.id_of(Kind::Tag, &[format!("{listed:?}").as_bytes(), path].concat())?;
            Ok((Some(Entry { kind: EntryKind::Blob, id }), true))
        }
    }
}

/// Reads a file. A binary file that is too large to be shown is replaced by a note, which is binary too.
fn read(path: &Path, limits: SizeLimits, content: &mut Vec<u8>) -> io::Result<(EntryKind, Stamp)> {
    content.clear();
    let file = open_file(path)?;
    let before = file.metadata()?;
    if !before.is_file() {
        return Err(io::ErrorKind::InvalidInput.into());
    }
    if before.len() > limits.shown.min(limits.indexed) {
        (&file).take(SNIFFED_BYTES).read_to_end(content)?;
    }
    if starts_as_binary(content) {
        *content =
            format!("\0\0\0\0A binary file of {} bytes, which is not stored.\n", before.len())
                .into_bytes();
    } else if before.len() > limits.indexed {
        return Err(io::ErrorKind::FileTooLarge.into());
    } else {
        content.reserve(before.len() as usize);
        (&file).take(limits.indexed + 1).read_to_end(content)?;
    }
    let kind = if before.mode() & 0o100 == 0 { EntryKind::Blob } else { EntryKind::BlobExecutable };
    Ok((kind, Stamp::of(&before)))
}

struct Builder<'w, 'r, 'a> {
    writer: &'w LooseWriter,
    trees: Trees<'r, 'a>,
    unlisted: &'w BTreeSet<Vec<u8>>,
    hidden: HashSet<Vec<u8>>,
}

impl Builder<'_, '_, '_> {
    /// Applies edits to a tree. Returns `None` if no file is left.
    fn edit(
        &mut self,
        base: Option<ObjectId>,
        edits: Vec<Edit<'_>>,
    ) -> Result<Option<ObjectId>, GitError> {
        let mut entries = self.entries(base)?;
        let mut files = Vec::new();
        let mut nested = BTreeMap::<&[u8], Vec<Edit<'_>>>::new();
        for (path, entry) in edits {
            match memchr::memchr(b'/', path) {
                Some(slash) => {
                    nested.entry(&path[..slash]).or_default().push((&path[slash + 1..], entry))
                }
                None => files.push((path, entry)),
            }
        }
        // A name may have changed from a file to a directory, or the other way round.
        for (name, edits) in nested {
            let old = entries.get(name).filter(|old| old.kind == EntryKind::Tree).map(|old| old.id);
            match self.edit(old, edits)? {
                Some(id) => _ = entries.insert(name.to_vec(), Entry { kind: EntryKind::Tree, id }),
                None if old.is_some() => _ = entries.remove(name),
                None => {}
            }
        }
        for (name, entry) in files {
            match entry {
                Some(entry) => _ = entries.insert(name.to_vec(), entry),
                None if entries.get(name).is_some_and(|old| old.kind == EntryKind::Tree) => {}
                None => _ = entries.remove(name),
            }
        }
        self.write_tree(entries)
    }

    /// Adds the entries of a `tracked` tree that exist on disk but are not searched.
    fn with_hidden(
        &mut self,
        path: &[u8],
        files: Option<ObjectId>,
        tracked: ObjectId,
    ) -> Result<Option<ObjectId>, GitError> {
        let prefix = if path.is_empty() { Vec::new() } else { [path, b"/"].concat() };
        let has_unlisted = self
            .unlisted
            .range(prefix.clone()..)
            .next()
            .is_some_and(|next| next.starts_with(&prefix));
        if files == Some(tracked)
            || !has_unlisted
            || memchr::memchr_iter(b'/', path).count() > MAX_DEPTH
        {
            return Ok(files);
        }
        let mut entries = self.entries(files)?;
        for (name, entry) in self.trees.entries(&tracked)?.unwrap_or_default() {
            let full = [&prefix[..], &name].concat();
            let own = entries.get(&name).copied();
            if own.is_none() && self.unlisted.contains(&full) {
                entries.insert(name, entry);
                self.hidden.insert(full);
            } else if entry.kind == EntryKind::Tree
                && own.is_none_or(|own| own.kind == EntryKind::Tree)
                && let Some(id) = self.with_hidden(&full, own.map(|own| own.id), entry.id)?
            {
                entries.insert(name, Entry { kind: EntryKind::Tree, id });
            }
        }
        self.write_tree(entries)
    }

    fn entries(&mut self, tree: Option<ObjectId>) -> Result<Entries, GitError> {
        let Some(id) = tree else { return Ok(Entries::new()) };
        let lost = || unreadable(&id, "it is missing or damaged");
        Ok(self.trees.entries(&id)?.ok_or_else(lost)?.into_iter().collect())
    }

    fn write_tree(&self, entries: Entries) -> Result<Option<ObjectId>, GitError> {
        if entries.is_empty() {
            return Ok(None);
        }
        let entry = |(name, Entry { kind, id }): (Vec<u8>, Entry)| gix::objs::tree::Entry {
            mode: kind.into(),
            filename: name.into(),
            oid: id,
        };
        let mut tree = gix::objs::Tree { entries: entries.into_iter().map(entry).collect() };
        tree.entries.sort();
        let mut bytes = Vec::new();
        tree.write_to(&mut bytes)
            .map_err(GitError::io("cannot encode a tree for", self.writer.path()))?;
        self.writer.write(Kind::Tree, &bytes).map(Some)
    }
}
