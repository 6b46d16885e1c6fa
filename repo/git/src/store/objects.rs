//! Reads objects of a mirror from its packs and loose files.
//!
//! Unlike the object store of gix, this one returns the position of an object in its pack and its
//! size before inflating it, and continues after damaged packs and objects. The index needs this to
//! read whole repositories.

mod cache;
mod comparison;
mod deltas;

use std::collections::{BTreeSet, HashSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use aeterna_index::{ContentId, ReadError};
use gix::hash::{Kind as HashKind, ObjectId, Prefix, oid};
use gix::objs::Kind;
use gix::odb::loose;
use gix::odb::pack::{data, index};
use gix::zlib::Inflate;

use self::cache::Cache;
pub(crate) use self::comparison::Comparison;
use super::mapping::Mapping;
use super::mirror::files_in;
use super::pushed::is_of_loose;
use crate::GitError;
use crate::commits::commit_facts::CommitFacts;
use crate::commits::commit_table::CommitTable;

/// Maximum number of bytes that are allocated for an object, whatever the headers of its pack claim.
const ALLOCATION_LIMIT: usize = 3 << 30;
/// The versions of a file are neighbours in a pack, so a larger cache would only cost page faults.
const VERSIONS_CACHE_BYTES: usize = 12 << 20;
/// Bits of [`ObjectDb::locality`] that hold the offset in a pack, enough for 1 TiB.
const OFFSET_BITS: u32 = 40;
/// Maximum number of times that the pack folder is listed, as packs may be added and removed while they are opened.
const MAX_LISTINGS: u32 = 5;

/// File below `objects` that lists the folders whose objects a mirror borrows.
pub(crate) const ALTERNATES: &str = "info/alternates";

struct Pack {
    index: index::File,
    data: data::File<Mapping>,
    mapping: Mapping,
    /// The sorted offsets of all entries, for a [`Comparison`].
    offsets: OnceLock<Vec<u64>>,
}

pub struct ObjectDb {
    hash: HashKind,
    packs: Vec<Pack>,
    /// The mirror's own loose objects, and then the borrowed ones.
    loose: Vec<loose::Store>,
    damaged: Vec<(PathBuf, String)>,
    cache_bytes: usize,
    /// See [`ObjectDb::for_history`].
    history_cache: Option<Arc<Cache>>,
    /// The indexes that existed when this was opened.
    listed: BTreeSet<PathBuf>,
    /// The objects folder, unless the caller is its only writer.
    shared_folder: Option<PathBuf>,
    /// See [`ObjectDb::repacked`].
    repacked: OnceLock<Box<ObjectDb>>,
    pub(crate) commit_table: Option<CommitTable>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct PackPosition {
    pack: usize,
    offset: u64,
}

impl ObjectDb {
    /// Opens the objects folder of a mirror. Packs that cannot be opened are left out.
    pub fn open(objects: &Path, hash: HashKind, cache_bytes: usize) -> Result<Self, GitError> {
        let alternates = std::fs::read_to_string(objects.join(ALTERNATES)).unwrap_or_default();
        let borrowed = Vec::from_iter(alternates.lines().map(PathBuf::from));
        let db = Self::open_with(objects, &borrowed, hash, cache_bytes)?;
        Ok(Self { shared_folder: Some(objects.to_owned()), ..db })
    }

    /// Opens the folder again if loose objects have moved into a pack. Unlike packs, they cannot be read after their
    /// removal.
    fn repacked(&self) -> Option<&Self> {
        if self.repacked.get().is_none() {
            let folder = self.shared_folder.as_ref()?;
            indexes(folder).ok()?.difference(&self.listed).find(|path| is_of_loose(path))?;
            let db = Self::open(folder, self.hash, self.cache_bytes).ok()?;
            self.repacked.get_or_init(|| Box::new(db));
        }
        self.repacked.get().map(Box::as_ref)
    }

    /// Borrowed folders that are gone are left out.
    pub(crate) fn open_with(
        own: &Path,
        borrowed: &[PathBuf],
        hash: HashKind,
        cache_bytes: usize,
    ) -> Result<Self, GitError> {
        let list = || {
            let mut all = indexes(own)?;
            all.extend(borrowed.iter().flat_map(|folder| indexes(folder).unwrap_or_default()));
            Ok::<_, GitError>(all)
        };
        let borrowed = borrowed.iter().map(PathBuf::as_path).filter(|folder| folder.is_dir());
        let objects = &Vec::from_iter([own].into_iter().chain(borrowed));
        let mut indexes = list()?;
        for _ in 1..MAX_LISTINGS {
            let db = Self::open_packs(objects, &indexes, hash, cache_bytes);
            let now = list()?;
            if now.is_subset(&indexes) {
                return Ok(db);
            }
            // A new pack may have replaced some of the listed packs before they were opened.
            indexes = now;
        }
        Ok(Self::open_packs(objects, &indexes, hash, cache_bytes))
    }

    fn open_packs(
        objects: &[&Path],
        indexes: &BTreeSet<PathBuf>,
        hash: HashKind,
        cache_bytes: usize,
    ) -> Self {
        let mut db = Self {
            hash,
            packs: Vec::new(),
            loose: objects.iter().map(|folder| loose::Store::at(folder, hash)).collect(),
            damaged: Vec::new(),
            cache_bytes: cache_bytes.max(1),
            history_cache: None,
            listed: indexes.clone(),
            shared_folder: None,
            repacked: OnceLock::new(),
            commit_table: None,
        };
        for path in indexes {
            match open_pack(path, hash) {
                Ok(pack) => db.packs.push(pack),
                // The pack was deleted after its objects moved to a new pack.
                Err(_) if !path.exists() => {}
                Err(reason) => db.damaged.push((path.clone(), reason)),
            }
        }
        // The largest pack has most objects, so search it first.
        db.packs.sort_by_key(|pack| std::cmp::Reverse(pack.index.num_objects()));
        db
    }

    pub fn hash(&self) -> HashKind {
        self.hash
    }

    pub fn damaged(&self) -> &[(PathBuf, String)] {
        &self.damaged
    }

    pub fn pack_count(&self) -> usize {
        self.packs.len()
    }

    /// Gives all readers one cache, which also keeps the versions of files that were only decoded on the way to others.
    #[must_use]
    pub fn for_history(self) -> Self {
        Self { history_cache: Some(Cache::new(self.cache_bytes)), ..self }
    }

    pub fn reader(&self) -> ObjectReader<'_> {
        self.reader_with_cache(self.cache_bytes)
    }

    pub fn reader_with_cache(&self, cache_bytes: usize) -> ObjectReader<'_> {
        ObjectReader {
            db: self,
            inflate: Inflate::default(),
            cache: self.history_cache.clone().unwrap_or_else(|| Cache::new(cache_bytes)),
            keeps_versions: self.history_cache.is_some(),
            last: 0,
            hops: 0,
        }
    }

    /// Returns a reader for many versions of the same files, in the order of their pack.
    pub(crate) fn reader_of_versions(&self) -> ObjectReader<'_> {
        let reader = self.reader_with_cache(self.cache_bytes.min(VERSIONS_CACHE_BYTES));
        ObjectReader { keeps_versions: true, ..reader }
    }

    /// Whether an object exists. Packed objects are not read.
    pub fn has(&self, id: &oid) -> bool {
        self.find(id, 0).is_some()
            || self.find_loose(id).is_ok()
            || self.repacked().is_some_and(|db| db.has(id))
    }

    /// Returns the store of a loose object, with its kind and size.
    fn find_loose(&self, id: &oid) -> Result<(&loose::Store, Kind, u64), ReadError> {
        let mut failure = ReadError::Missing;
        for store in &self.loose {
            match store.try_header(id) {
                Ok(Some((size, kind))) => return Ok((store, kind, size)),
                Ok(None) => {}
                Err(error) => failure = corrupt(error),
            }
        }
        Err(failure)
    }

    pub fn with_prefix(&self, prefix: Prefix) -> Result<Vec<ObjectId>, GitError> {
        if prefix.hex_len() >= self.hash.len_in_hex() {
            let id = prefix.as_oid();
            let exists = id.kind() == self.hash && self.has(id);
            return Ok(Vec::from_iter(exists.then(|| id.to_owned())));
        }
        let mut found = HashSet::new();
        for store in &self.loose {
            store.lookup_prefix(prefix, Some(&mut found)).map_err(|error| GitError::Object {
                id: prefix.to_string(),
                detail: error.to_string(),
            })?;
        }
        for Pack { index, .. } in &self.packs {
            let mut entries = 0..0;
            index.lookup_prefix(prefix, Some(&mut entries));
            found.extend(entries.map(|entry| index.oid_at_index(entry).to_owned()));
        }
        if let Some(db) = self.repacked() {
            found.extend(db.with_prefix(prefix)?);
        }
        Ok(found.into_iter().collect())
    }

    /// Returns a number that orders objects by pack and offset; 0 for loose objects.
    pub(crate) fn locality(&self, id: &oid) -> u64 {
        self.find(id, 0).map_or(0, |place| {
            ((place.pack as u64 + 1) << OFFSET_BITS) | (place.offset & ((1 << OFFSET_BITS) - 1))
        })
    }

    /// Searches pack `first` before the others.
    fn find(&self, id: &oid, first: usize) -> Option<PackPosition> {
        let order = (first..self.packs.len()).chain(0..first.min(self.packs.len()));
        order.into_iter().find_map(|number| {
            let index = &self.packs[number].index;
            let entry = index.lookup(id)?;
            Some(PackPosition { pack: number, offset: index.pack_offset_at_index(entry) })
        })
    }
}

pub(crate) fn indexes(objects: &Path) -> Result<BTreeSet<PathBuf>, GitError> {
    let mut files = files_in(&objects.join("pack"))?;
    files.retain(|path| path.extension().is_some_and(|extension| extension == "idx"));
    Ok(files)
}

fn open_pack(index_path: &Path, hash: HashKind) -> Result<Pack, String> {
    let pack_path = index_path.with_extension("pack");
    let index = index::File::at(index_path, hash).map_err(|error| error.to_string())?;
    let mapping = Mapping::open(&pack_path).map_err(|error| error.to_string())?;
    let data = data::File::from_data(mapping.clone(), pack_path, hash)
        .map_err(|error| error.to_string())?
        .with_alloc_limit_bytes(Some(ALLOCATION_LIMIT));
    Ok(Pack { index, data, mapping, offsets: OnceLock::new() })
}

pub struct ObjectReader<'a> {
    db: &'a ObjectDb,
    inflate: Inflate,
    cache: Arc<Cache>,
    /// Whether the versions of files that a chain of deltas passes are cached too.
    keeps_versions: bool,
    last: usize,
    hops: u32,
}

impl ObjectReader<'_> {
    /// Replaces `into` with the object's bytes and returns its kind.
    ///
    /// # Errors
    /// Fails with [`ReadError::TooLarge`] before the object is decoded.
    pub fn read(&mut self, id: &oid, limit: u64, into: &mut Vec<u8>) -> Result<Kind, ReadError> {
        into.clear();
        match self.db.find(id, self.last) {
            Some(place) => {
                self.last = place.pack;
                self.read_packed(place, limit, into)
            }
            None => self.read_loose(id, limit, into).or_else(|error| {
                let mut reader = self.db.repacked().ok_or(error)?.reader();
                reader.hops = self.hops;
                reader.read(id, limit, into)
            }),
        }
    }

    /// Returns a commit's row in the table of commits, unless the mirror has lost the commit since.
    pub(crate) fn listed_commit(&self, id: &oid) -> Option<CommitFacts> {
        let commit = self.db.commit_table.as_ref()?.get(id)?;
        self.db.has(id).then_some(commit)
    }

    pub fn header(&mut self, id: &oid) -> Result<(Kind, u64), ReadError> {
        let Some(place) = self.db.find(id, self.last) else {
            let header = self.db.find_loose(id).map(|(_, kind, size)| (kind, size));
            return header.or_else(|error| self.db.repacked().ok_or(error)?.reader().header(id));
        };
        let pack = &self.db.packs[place.pack];
        let entry = pack.data.entry(place.offset).map_err(corrupt)?;
        let resolve = |id: &oid| Ok(in_pack_header(pack, id));
        let header =
            pack.data.decode_header(entry, &mut self.inflate, &resolve).map_err(corrupt)?;
        Ok((header.kind, header.object_size))
    }

    fn read_loose(&mut self, id: &oid, limit: u64, into: &mut Vec<u8>) -> Result<Kind, ReadError> {
        let (store, _, size) = self.db.find_loose(id)?;
        if size > limit {
            return Err(ReadError::TooLarge(size));
        }
        match store.try_find(id, into) {
            Ok(Some(object)) => Ok(object.kind),
            Ok(None) => Err(ReadError::Missing),
            Err(error) => Err(corrupt(error)),
        }
    }
}

fn in_pack_header(pack: &Pack, id: &oid) -> Option<data::decode::header::ResolvedBase> {
    let offset = pack.index.pack_offset_at_index(pack.index.lookup(id)?);
    pack.data.entry(offset).ok().map(data::decode::header::ResolvedBase::InPack)
}

fn corrupt(error: impl std::fmt::Display) -> ReadError {
    ReadError::Corrupt(error.to_string())
}

/// Returns the object id of a content; `None` if the content is not from git.
pub fn object_id(content: &ContentId) -> Option<ObjectId> {
    ObjectId::try_from(content.as_bytes()).ok()
}

pub(crate) fn content_id(id: &oid) -> Option<ContentId> {
    ContentId::from_bytes(id.as_bytes())
}
