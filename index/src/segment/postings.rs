//! Posting lists: for each gram, the units that contain it.
//!
//! They take three sections: the grams in ascending order, 4 bytes each; for each gram 4 bytes that are either a single
//! unit (top bit set) or an offset in the third section; and the lists. A list starts with `count << 1 | dense` as a
//! varint. A dense list, with more than a sixth of the units, is a bitmap. Any other has blocks of 128 units, each with
//! a bit width and that many bits for each distance (the `bitpacking` crate's strictly sorted form), and then the
//! remaining units as varint distances.

use std::fs::File;
use std::io::Write;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use bitpacking::{BitPacker, BitPacker4x};

use super::file::{SectionFile, SectionWriter};
use super::grams::{PARTITIONS, Run, RunCursor, read_varint, write_varint};
use crate::IndexError;
use crate::bits::Bits;
use crate::parallel::map_in_order;

const INLINE: u32 = 1 << 31;
/// A list with more than one in this many units is a bitmap.
const DENSE: u32 = 6;
const BLOCK: usize = BitPacker4x::BLOCK_LEN;

#[derive(Clone, Copy)]
pub(crate) struct ListSections {
    pub(crate) grams: u32,
    pub(crate) places: u32,
    pub(crate) lists: u32,
}

/// Runs to merge, in an unnamed file, so that a crash leaves nothing behind.
pub(crate) struct RunFile {
    file: File,
    path: PathBuf,
    length: u64,
    runs: Vec<StoredRun>,
}

struct StoredRun {
    offset: u64,
    partitions: [u32; PARTITIONS + 1],
    base: u32,
}

impl RunFile {
    pub(crate) fn create(folder: &Path) -> Result<Self, IndexError> {
        let file =
            unnamed_file(folder).map_err(IndexError::io("cannot create a file in", folder))?;
        Ok(Self { file, path: folder.to_owned(), length: 0, runs: Vec::new() })
    }

    /// Stores a run whose first unit is `base`. Runs must be added in ascending order.
    pub(crate) fn push(&mut self, run: &Run, base: u32) -> Result<(), IndexError> {
        self.file.write_all(&run.bytes).map_err(IndexError::io("cannot write to", &self.path))?;
        self.runs.push(StoredRun { offset: self.length, partitions: run.partitions, base });
        self.length += run.bytes.len() as u64;
        Ok(())
    }

    /// Writes the lists of all runs. Only the grams and a few partitions are in memory at a time.
    pub(crate) fn merge(
        &self,
        units: u32,
        threads: usize,
        writer: &mut SectionWriter,
        sections: ListSections,
    ) -> Result<(), IndexError> {
        let mut lists = ListWriter::new(writer, sections);
        let merge = |(): &mut (), partition| self.merge_partition(partition, units);
        map_in_order(PARTITIONS, threads, || Ok(()), merge, |part| lists.append(part))?;
        lists.finish()
    }

    fn merge_partition(&self, partition: usize, units: u32) -> Result<Lists, IndexError> {
        let mut parts = Vec::with_capacity(self.runs.len());
        for run in &self.runs {
            let (from, to) = (run.partitions[partition], run.partitions[partition + 1]);
            let mut bytes = vec![0; (to - from) as usize];
            self.file
                .read_exact_at(&mut bytes, run.offset + u64::from(from))
                .map_err(IndexError::io("cannot read from", &self.path))?;
            parts.push((bytes, run.base));
        }
        let mut cursors: Vec<_> =
            parts.iter().map(|(bytes, base)| RunCursor::new(bytes, partition, *base)).collect();
        let mut lists = Lists::default();
        let mut list = Vec::new();
        while let Some(gram) = cursors.iter().filter_map(|cursor| cursor.gram).min() {
            list.clear();
            for cursor in &mut cursors {
                if cursor.gram == Some(gram) {
                    cursor.take(&mut list);
                }
            }
            lists.push(gram, &list, units);
        }
        Ok(lists)
    }
}

fn unnamed_file(folder: &Path) -> std::io::Result<File> {
    #[cfg(target_os = "linux")]
    {
        use std::os::unix::fs::OpenOptionsExt;
        let unnamed = std::fs::OpenOptions::new()
            .read(true)
            .write(true)
            .custom_flags(libc::O_TMPFILE)
            .open(folder);
        // Some file systems do not support unnamed files. Unlinking a named file at once has the same effect.
        if unnamed.is_ok() {
            return unnamed;
        }
    }
    let path = folder.join(format!("tmp-{}", uuid::Uuid::new_v4()));
    let file = std::fs::OpenOptions::new().read(true).write(true).create_new(true).open(&path)?;
    std::fs::remove_file(path)?;
    Ok(file)
}

#[derive(Default)]
struct Lists {
    grams: Vec<u32>,
    places: Vec<u32>,
    bytes: Vec<u8>,
}

impl Lists {
    fn push(&mut self, gram: u32, list: &[u32], units: u32) {
        self.grams.push(gram);
        if let [unit] = list {
            self.places.push(INLINE | unit);
            return;
        }
        self.places.push(self.bytes.len() as u32);
        encode(list, units, &mut self.bytes);
    }
}

struct ListWriter<'a> {
    writer: &'a mut SectionWriter,
    sections: ListSections,
    grams: Vec<u32>,
    places: Vec<u32>,
}

impl<'a> ListWriter<'a> {
    fn new(writer: &'a mut SectionWriter, sections: ListSections) -> Self {
        writer.begin(sections.lists);
        Self { writer, sections, grams: Vec::new(), places: Vec::new() }
    }

    /// Adds lists whose grams follow those added before.
    fn append(&mut self, lists: Lists) -> Result<(), IndexError> {
        let base = self.writer.section_length();
        // Offsets have 31 bits, so the limit on a segment's units must keep its lists below 2 GiB.
        debug_assert!(base + (lists.bytes.len() as u64) < u64::from(INLINE));
        let moved = |place: u32| if place & INLINE == 0 { place + base as u32 } else { place };
        self.grams.extend(lists.grams);
        self.places.extend(lists.places.into_iter().map(moved));
        self.writer.append(&lists.bytes)
    }

    fn finish(self) -> Result<(), IndexError> {
        self.writer.section(self.sections.grams, &little_endian(&self.grams))?;
        self.writer.section(self.sections.places, &little_endian(&self.places))
    }
}

pub(crate) fn little_endian(numbers: &[u32]) -> Vec<u8> {
    numbers.iter().flat_map(|number| number.to_le_bytes()).collect()
}

fn encode(list: &[u32], units: u32, bytes: &mut Vec<u8>) {
    let dense = list.len() as u32 > units / DENSE;
    write_varint(bytes, (list.len() as u32) << 1 | u32::from(dense));
    if dense {
        let start = bytes.len();
        bytes.resize(start + units.div_ceil(8) as usize, 0);
        for unit in list {
            bytes[start + (unit / 8) as usize] |= 1 << (unit % 8);
        }
        return;
    }
    let packer = BitPacker4x::new();
    let mut before = None;
    let blocks = list.chunks_exact(BLOCK);
    let rest = blocks.remainder();
    for block in blocks {
        let width = packer.num_bits_strictly_sorted(before, block);
        bytes.push(width);
        let start = bytes.len();
        bytes.resize(start + BitPacker4x::compressed_block_size(width), 0);
        packer.compress_strictly_sorted(before, block, &mut bytes[start..], width);
        before = block.last().copied();
    }
    let mut last = before.unwrap_or(0);
    for unit in rest {
        write_varint(bytes, unit - last);
        last = *unit;
    }
}

pub(crate) struct ListReader<'a> {
    file: &'a SectionFile,
    grams: &'a [u8],
    places: &'a [u8],
    lists: std::ops::Range<usize>,
    units: u32,
}

#[derive(Clone, Copy)]
pub(crate) enum ListLocation {
    /// The only unit with the gram, which has no list.
    One(u32),
    List {
        count: u32,
        at: usize,
    },
}

impl ListLocation {
    pub(crate) fn count(&self) -> u32 {
        match self {
            Self::One(_) => 1,
            Self::List { count, .. } => *count,
        }
    }
}

impl<'a> ListReader<'a> {
    pub(crate) fn open(
        file: &'a SectionFile,
        sections: ListSections,
        units: u32,
    ) -> Result<Self, IndexError> {
        let reader = Self {
            file,
            grams: file.section(sections.grams)?,
            places: file.section(sections.places)?,
            lists: file.range(sections.lists),
            units,
        };
        if reader.grams.len() != reader.places.len() {
            return Err(file.damaged("grams and places differ in number"));
        }
        Ok(reader)
    }

    fn number(bytes: &[u8], index: usize) -> u32 {
        let at = index * 4;
        u32::from_le_bytes([bytes[at], bytes[at + 1], bytes[at + 2], bytes[at + 3]])
    }

    pub(crate) fn find(&self, gram: u32) -> Result<Option<ListLocation>, IndexError> {
        let (mut low, mut high) = (0, self.grams.len() / 4);
        while low < high {
            let middle = (low + high) / 2;
            if Self::number(self.grams, middle) < gram {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        if low * 4 >= self.grams.len() || Self::number(self.grams, low) != gram {
            return Ok(None);
        }
        let place = Self::number(self.places, low);
        if place & INLINE != 0 {
            return Ok(Some(ListLocation::One(place & !INLINE)));
        }
        let at = self.lists.start + place as usize;
        let head = self.file.bytes(at..self.lists.end.min(at + 5))?;
        let mut rest = head;
        Ok(Some(ListLocation::List { count: read_varint(&mut rest) >> 1, at }))
    }

    /// Adds the units of a list to a set, and returns the number of bytes read.
    pub(crate) fn read(&self, place: ListLocation, into: &mut Bits) -> Result<usize, IndexError> {
        let (count, at) = match place {
            ListLocation::One(unit) => {
                self.check(unit)?;
                into.insert(unit);
                return Ok(0);
            }
            ListLocation::List { count, at } => (count, at),
        };
        // Upper limit for the list's length: varints of three bytes for each unit, or a bitmap, and a header.
        let most = (count as usize * 4).max(self.units as usize / 8) + 512;
        let bytes = self.file.bytes(at..self.lists.end.min(at + most))?;
        let mut rest = bytes;
        let dense = read_varint(&mut rest) & 1 == 1;
        if dense {
            let length = self.units.div_ceil(8) as usize;
            let bitmap =
                rest.get(..length).ok_or_else(|| self.file.damaged("a list is cut short"))?;
            into.or_bytes(bitmap);
            return Ok(length);
        }
        let rest = self.read_packed(count as usize, rest, into)?;
        Ok(bytes.len() - rest.len())
    }

    fn read_packed<'b>(
        &self,
        count: usize,
        mut rest: &'b [u8],
        into: &mut Bits,
    ) -> Result<&'b [u8], IndexError> {
        let packer = BitPacker4x::new();
        let mut before = None;
        let mut block = [0; BLOCK];
        for _ in 0..count / BLOCK {
            let (width, packed) =
                rest.split_first().ok_or_else(|| self.file.damaged("a list is cut short"))?;
            let length = BitPacker4x::compressed_block_size(*width);
            if *width > 32 || packed.len() < length {
                return Err(self.file.damaged("a list is cut short"));
            }
            packer.decompress_strictly_sorted(before, packed, &mut block, *width);
            rest = &packed[length..];
            before = block.last().copied();
            for unit in block {
                self.check(unit)?;
                into.insert(unit);
            }
        }
        let mut last = before.unwrap_or(0);
        for _ in 0..count % BLOCK {
            last = last.wrapping_add(read_varint(&mut rest));
            self.check(last)?;
            into.insert(last);
        }
        Ok(rest)
    }

    fn check(&self, unit: u32) -> Result<(), IndexError> {
        if unit < self.units {
            return Ok(());
        }
        Err(self.file.damaged(format!("a list names unit {unit} of {}", self.units)))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    const SECTIONS: ListSections = ListSections { grams: 1, places: 2, lists: 3 };

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]
        #[test]
        fn lists_round_trip(
            lists in prop::collection::btree_map(0u32..1 << 21, prop::collection::btree_set(0u32..3000, 1..900), 1..12)
        ) {
            let folder = tempfile::tempdir().unwrap();
            let path = folder.path().join("lists");
            let mut all = Lists::default();
            for (gram, units) in &lists {
                all.push(*gram, &units.iter().copied().collect::<Vec<_>>(), 3000);
            }
            let mut writer = SectionWriter::create(&path).unwrap();
            let mut list_writer = ListWriter::new(&mut writer, SECTIONS);
            list_writer.append(all).unwrap();
            list_writer.finish().unwrap();
            writer.finish().unwrap();
            let file = SectionFile::open(&path).unwrap();
            let reader = ListReader::open(&file, SECTIONS, 3000).unwrap();
            for (gram, units) in &lists {
                let place = reader.find(*gram).unwrap().unwrap();
                prop_assert_eq!(place.count() as usize, units.len());
                let mut found = Bits::none(3000);
                reader.read(place, &mut found).unwrap();
                prop_assert_eq!(&found.iter().collect::<BTreeSet<_>>(), units);
            }
            prop_assert!(reader.find(1 << 21).unwrap().is_none());
        }
    }
}
