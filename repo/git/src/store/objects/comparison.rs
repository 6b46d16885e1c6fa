//! Checks that two mirrors have the same bytes for an object.
//!
//! An id proves nothing, because the files of a local source are copied unverified. Git reuses compressed entries when it
//! sends a pack, so most objects of a fork can be compared without inflating them.

use std::collections::HashSet;

use gix::hash::oid;
use gix::odb::pack::data::Entry;

use super::deltas::MAX_CHAIN;
use super::{ObjectDb, ObjectReader, Pack, PackPosition};

/// Larger objects count as different unless they are packed alike.
const MAX_DECODED_BYTES: u64 = 4 << 20;
const MAX_REMEMBERED: usize = 100_000;

pub(crate) struct Comparison<'a> {
    readers: [(ObjectReader<'a>, Vec<u8>); 2],
    equal: HashSet<[PackPosition; 2]>,
}

impl<'a> Comparison<'a> {
    pub(crate) fn new(mirrors: [&'a ObjectDb; 2]) -> Self {
        Self { readers: mirrors.map(|db| (db.reader(), Vec::new())), equal: HashSet::new() }
    }

    pub(crate) fn is_equal(&mut self, id: &oid) -> bool {
        if self.equal.len() >= MAX_REMEMBERED {
            self.equal.clear();
        }
        let [ours, theirs] = self.readers.each_ref().map(|(reader, _)| reader.db.find(id, 0));
        let places = ours.zip(theirs).map(<[PackPosition; 2]>::from);
        if let Some(chain) = places.and_then(|places| self.equal_chain(places)) {
            self.equal.extend(chain);
            return true;
        }
        let [ours, theirs] = self.readers.each_mut().map(|(reader, bytes)| {
            let kind = reader.read(id, MAX_DECODED_BYTES, bytes).ok()?;
            Some((kind, &*bytes))
        });
        let is_equal = ours.is_some() && ours == theirs;
        if is_equal {
            self.equal.extend(places);
        }
        is_equal
    }

    /// Returns the positions that were compared, if the entries and all their bases have the same compressed bytes.
    fn equal_chain(&self, mut places: [PackPosition; 2]) -> Option<Vec<[PackPosition; 2]>> {
        let packs = [0, 1].map(|side| &self.readers[side].0.db.packs[places[side].pack]);
        let mut chain = Vec::new();
        while !self.equal.contains(&places) {
            let (ours, our_bytes) = packs[0].compressed(places[0].offset)?;
            let (theirs, their_bytes) = packs[1].compressed(places[1].offset)?;
            let header = |entry: &Entry| (entry.header.as_kind(), entry.decompressed_size);
            if header(&ours) != header(&theirs)
                || our_bytes != their_bytes
                || chain.len() > MAX_CHAIN
            {
                return None;
            }
            chain.push(places);
            if !ours.header.is_delta() {
                break;
            }
            places[0].offset = packs[0].base_of(&ours)?;
            places[1].offset = packs[1].base_of(&theirs)?;
        }
        Some(chain)
    }
}

impl Pack {
    fn compressed(&self, offset: u64) -> Option<(Entry, &[u8])> {
        let offsets = self.offsets.get_or_init(|| {
            let numbers = 0..self.index.num_objects();
            let mut all = Vec::from_iter(numbers.map(|one| self.index.pack_offset_at_index(one)));
            all.sort_unstable();
            all
        });
        let next = offsets.get(offsets.partition_point(|other| *other <= offset));
        let end = next.copied().unwrap_or(self.data.pack_end() as u64);
        let entry = self.data.entry(offset).ok()?;
        let bytes = self.data.entry_slice(entry.data_offset..end)?;
        self.mapping.count(offset, bytes.len() as u64);
        Some((entry, bytes))
    }
}
