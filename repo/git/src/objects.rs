//! Reads objects of a mirror from its packs and loose files.
//!
//! Unlike the object store of gix, this one returns the position of an object in its pack and its
//! size before inflating it, and continues after damaged packs and objects. The index needs this to
//! read whole repositories.

use std::collections::{BTreeSet, HashSet};
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use aeterna_index::{ContentId, ReadError};
use gix::hash::{Kind as HashKind, ObjectId, Prefix, oid};
use gix::objs::Kind;
use gix::odb::loose;
use gix::odb::pack::cache::DecodeEntry;
use gix::odb::pack::cache::lru::MemoryCappedHashmap;
use gix::odb::pack::data::decode::entry::ResolvedBase;
use gix::odb::pack::data::entry::Header;
use gix::odb::pack::{data, index};
use gix::zlib::Inflate;

use super::GitError;
use super::mapping::Mapping;
use super::mirror::files_in;
use super::pushed::is_of_loose;

/// Maximum number of bytes that are allocated for an object, whatever the headers of its pack claim.
const ALLOCATION_LIMIT: usize = 3 << 30;
/// Bits of [`ObjectDb::locality`] that hold the offset in a pack, enough for 1 TiB.
const OFFSET_BITS: u32 = 40;
/// Maximum number of packs in a chain of deltas. In an intact mirror, each pack contains its own bases.
const MAX_PACK_HOPS: u32 = 8;
/// Maximum number of times that the pack folder is listed, as packs may be added and removed while they are opened.
const MAX_LISTINGS: u32 = 5;

/// File below `objects` that lists the folders whose objects a mirror borrows.
pub(super) const ALTERNATES: &str = "info/alternates";

struct Pack {
    index: index::File,
    data: data::File<Mapping>,
    mapping: Mapping,
}

pub struct ObjectDb {
    hash: HashKind,
    packs: Vec<Pack>,
    /// The mirror's own loose objects, and then the borrowed ones.
    loose: Vec<loose::Store>,
    damaged: Vec<(PathBuf, String)>,
    cache_bytes: usize,
    /// The indexes that existed when this was opened.
    listed: BTreeSet<PathBuf>,
    /// The objects folder, unless the caller is its only writer.
    shared_folder: Option<PathBuf>,
    /// See [`ObjectDb::repacked`].
    repacked: OnceLock<Box<ObjectDb>>,
}

#[derive(Clone, Copy)]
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
    pub(super) fn open_with(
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
            let db = Self::open_packs(objects, &indexes, (hash, cache_bytes));
            let now = list()?;
            if now.is_subset(&indexes) {
                return Ok(db);
            }
            // A new pack may have replaced some of the listed packs before they were opened.
            indexes = now;
        }
        Ok(Self::open_packs(objects, &indexes, (hash, cache_bytes)))
    }

    fn open_packs(
        objects: &[&Path],
        indexes: &BTreeSet<PathBuf>,
        (hash, cache_bytes): (HashKind, usize),
    ) -> Self {
        let mut db = Self {
            hash,
            packs: Vec::new(),
            loose: objects.iter().map(|folder| loose::Store::at(folder, hash)).collect(),
            damaged: Vec::new(),
            cache_bytes: cache_bytes.max(1),
            listed: indexes.clone(),
            shared_folder: None,
            repacked: OnceLock::new(),
        };
        for path in indexes {
            match open_pack(path, hash, db.packs.len()) {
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

    pub fn reader(&self) -> ObjectReader<'_> {
        self.reader_with_cache(self.cache_bytes)
    }

    #[doc(hidden)]
    pub fn reader_with_cache(&self, cache_bytes: usize) -> ObjectReader<'_> {
        ObjectReader {
            db: self,
            inflate: Inflate::default(),
            cache: MemoryCappedHashmap::new(cache_bytes),
            last: 0,
            hops: 0,
        }
    }

    /// Whether an object exists. Packed objects are not read.
    #[doc(hidden)]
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

    #[doc(hidden)]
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

pub(super) fn indexes(objects: &Path) -> Result<BTreeSet<PathBuf>, GitError> {
    let mut files = files_in(&objects.join("pack"))?;
    files.retain(|path| path.extension().is_some_and(|extension| extension == "idx"));
    Ok(files)
}

fn open_pack(index_path: &Path, hash: HashKind, number: usize) -> Result<Pack, String> {
    let pack_path = index_path.with_extension("pack");
    let index = index::File::at(index_path, hash).map_err(|error| error.to_string())?;
    let mapping = Mapping::open(&pack_path).map_err(|error| error.to_string())?;
    let mut data = data::File::from_data(mapping.clone(), pack_path, hash)
        .map_err(|error| error.to_string())?
        .with_alloc_limit_bytes(Some(ALLOCATION_LIMIT));
    data.id = number as u32;
    Ok(Pack { index, data, mapping })
}

pub struct ObjectReader<'a> {
    db: &'a ObjectDb,
    inflate: Inflate,
    cache: MemoryCappedHashmap,
    last: usize,
    hops: u32,
}

impl ObjectReader<'_> {
    /// Replaces `into` with the object's bytes and returns its kind.
    ///
    /// # Errors
    /// Fails with [`ReadError::TooLarge`] before anything is inflated.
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

    fn read_packed(
        &mut self,
        place: PackPosition,
        limit: u64,
        into: &mut Vec<u8>,
    ) -> Result<Kind, ReadError> {
        let db = self.db;
        let pack = &db.packs[place.pack];
        let entry = pack.data.entry(place.offset).map_err(corrupt)?;
        let size = match entry.header {
            Header::OfsDelta { .. } | Header::RefDelta { .. } => self.delta_result(pack, &entry)?,
            _ => entry.decompressed_size,
        };
        if size > limit {
            return Err(ReadError::TooLarge(size));
        }
        let hops = self.hops + 1;
        let resolve = |id: &oid, out: &mut Vec<u8>| Ok(db.resolve_base(pack, id, hops, out));
        let cache: &mut dyn DecodeEntry = &mut self.cache;
        let outcome = pack
            .data
            .decode_entry(entry, into, &mut self.inflate, &resolve, cache)
            .map_err(corrupt)?;
        // Do not use the size in `outcome`: if the object was cached, that is the size of its delta.
        into.truncate(usize::try_from(size).unwrap_or(usize::MAX));
        pack.mapping.count(place.offset, outcome.compressed_size as u64);
        Ok(outcome.kind)
    }

    /// Returns the size of the object that a delta creates: the second number at the delta's start.
    fn delta_result(&mut self, pack: &Pack, entry: &data::Entry) -> Result<u64, ReadError> {
        let mut start = [0; 32];
        let wanted = start.len().min(usize::try_from(entry.decompressed_size).unwrap_or(32));
        let end = pack.data.pack_end() as u64;
        let packed = pack.data.entry_slice(entry.data_offset..end);
        let packed = packed.ok_or_else(|| ReadError::Corrupt("it is cut off".to_owned()))?;
        self.inflate.reset();
        let (_, _, written) = self.inflate.prefix(packed, &mut start[..wanted]).map_err(corrupt)?;
        let mut bytes = start[..written].iter();
        let base = delta_number(&mut bytes);
        base.and_then(|_| delta_number(&mut bytes))
            .ok_or_else(|| ReadError::Corrupt("its delta has no size".to_owned()))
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

impl ObjectDb {
    /// Finds the base of a delta by its id: in the same pack, or anywhere if the source's packs are thin.
    fn resolve_base(
        &self,
        pack: &Pack,
        id: &oid,
        hops: u32,
        out: &mut Vec<u8>,
    ) -> Option<ResolvedBase> {
        if let Some(entry) = pack.index.lookup(id) {
            let offset = pack.index.pack_offset_at_index(entry);
            return pack.data.entry(offset).ok().map(ResolvedBase::InPack);
        }
        if hops > MAX_PACK_HOPS {
            return None;
        }
        let mut object = Vec::new();
        let mut reader = self.reader();
        reader.hops = hops;
        let kind = reader.read(id, ALLOCATION_LIMIT as u64, &mut object).ok()?;
        out.clear();
        out.extend_from_slice(&object);
        Some(ResolvedBase::OutOfPack { kind, end: out.len() })
    }
}

fn in_pack_header(pack: &Pack, id: &oid) -> Option<data::decode::header::ResolvedBase> {
    let offset = pack.index.pack_offset_at_index(pack.index.lookup(id)?);
    pack.data.entry(offset).ok().map(data::decode::header::ResolvedBase::InPack)
}

/// Parses a number in a delta's header: seven bits per byte, lowest first. The high bit is set if
/// more bytes follow.
fn delta_number<'a>(bytes: &mut impl Iterator<Item = &'a u8>) -> Option<u64> {
    let mut number = 0u64;
    for shift in (0..64).step_by(7) {
        let byte = bytes.next()?;
        number |= u64::from(byte & 0x7f) << shift;
        if byte & 0x80 == 0 {
            return Some(number);
        }
    }
    None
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
