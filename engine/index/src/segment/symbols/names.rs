//! A table of names with the blobs that define them, in which a lookup reads three or four small blocks.
//!
//! It is a B-tree: the leaves in the order of their names, then each level of inner blocks, then the starts of the
//! first inner block and of the root, 4 bytes each. An entry has the number of bytes that its name shares with the
//! previous one, the rest of the name, and a value; the last two start with their length, and all numbers are varints.
//! The first entry of a block shares nothing. A leaf's value lists blobs as distances. An inner block has the last name
//! of each child, with the child's start and length.

use std::ops::Range;

use crate::IndexError;
use crate::rounds::{self, fetch};
use crate::segment::file::SectionFile;
use crate::segment::grams::{read_varint, write_varint};

/// A block ends with the entry that reaches this size.
const BLOCK_BYTES: usize = 2 << 10;
const TRAILER_BYTES: usize = 8;
/// Bytes at the end of a table that contain its root.
const TAIL_BYTES: usize = BLOCK_BYTES + 2 * super::MAX_NAME_BYTES;
/// Least number of further bytes that are read if the names with a prefix continue in the next leaves.
const FURTHER_BYTES: usize = 8 << 10;
/// Largest number of longer names that a prefix may match.
pub(super) const MAX_PREFIX_NAMES: usize = 256;

/// The blobs of one part that define a name.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Named {
    pub(super) exact: Vec<u32>,
    /// Blobs that define a longer name with this prefix, unsorted and with duplicates.
    pub(super) longer: Vec<u32>,
    /// Whether more than [`MAX_PREFIX_NAMES`] names are longer. `longer` is then empty.
    pub(super) is_common: bool,
}

#[derive(Default)]
pub(super) struct TableWriter {
    bytes: Vec<u8>,
    /// Start of the open block.
    start: usize,
    last: Vec<u8>,
    /// The ended blocks of the current level, with their last names.
    blocks: Vec<(Vec<u8>, Range<usize>)>,
    value: Vec<u8>,
}

impl TableWriter {
    /// Adds a name that follows all earlier ones. `blobs` ascend, and there is at least one.
    pub(super) fn add(&mut self, name: &[u8], blobs: &[u32]) {
        let mut before = 0;
        for blob in blobs {
            write_varint(&mut self.value, blob - before);
            before = *blob;
        }
        self.end_entry(name);
    }

    fn end_entry(&mut self, name: &[u8]) {
        let shared = self.last.iter().zip(name).take_while(|(a, b)| a == b).count();
        write_varint(&mut self.bytes, shared as u32);
        for part in [&name[shared..], &self.value] {
            write_varint(&mut self.bytes, part.len() as u32);
            self.bytes.extend_from_slice(part);
        }
        self.value.clear();
        self.last.truncate(shared);
        self.last.extend_from_slice(&name[shared..]);
        if self.bytes.len() - self.start >= BLOCK_BYTES {
            self.end_block();
        }
    }

    fn end_block(&mut self) {
        if self.start < self.bytes.len() {
            self.blocks.push((std::mem::take(&mut self.last), self.start..self.bytes.len()));
            self.start = self.bytes.len();
        }
    }

    pub(super) fn finish(mut self) -> Vec<u8> {
        self.end_block();
        let inner = self.start;
        let root = loop {
            let level = self.start;
            for (name, child) in std::mem::take(&mut self.blocks) {
                write_varint(&mut self.value, child.start as u32);
                write_varint(&mut self.value, child.len() as u32);
                self.end_entry(&name);
            }
            self.end_block();
            if self.blocks.len() <= 1 {
                break level;
            }
        };
        self.bytes.extend([inner, root].into_iter().flat_map(|at| (at as u32).to_le_bytes()));
        self.bytes
    }
}

/// Looks a name up in the table at a range of a file.
pub(super) async fn look_up(
    file: &SectionFile,
    table: Range<usize>,
    name: &[u8],
    wants_longer: bool,
) -> Result<Named, IndexError> {
    let (mut block, inner) = find_leaf(file, table, name).await?;
    if block.is_empty() {
        return Ok(Named::default());
    }
    loop {
        let (named, is_whole) = read_leaves(file.bytes(block.clone())?, name, wants_longer);
        if is_whole || block.end >= inner {
            return Ok(named);
        }
        block.end = inner.min(block.end + block.len().max(FURTHER_BYTES));
        fetch(file, Some(block.clone())).await;
    }
}

/// Returns the range of the leaves that have all names with a prefix.
pub(super) async fn leaves_with_prefix(
    file: &SectionFile,
    table: Range<usize>,
    prefix: &[u8],
) -> Result<Range<usize>, IndexError> {
    // Names are UTF-8, so none has this byte.
    let after = [prefix, &[u8::MAX]].concat();
    let (first, last) =
        rounds::both(find_leaf(file, table.clone(), prefix), find_leaf(file, table, &after)).await;
    let start = first?.0.start;
    Ok(start..last?.0.end.max(start))
}

/// Returns the blobs that define an accepted name with a prefix in some leaves, unsorted and with duplicates.
pub(super) fn defining_any(
    leaves: &[u8],
    prefix: &[u8],
    accepts: impl Fn(&[u8]) -> bool,
) -> Vec<u32> {
    let mut entries = Entries::new(leaves);
    let mut blobs = Vec::new();
    let mut next = entries.seek(prefix);
    while let Some(value) = next
        && entries.name.starts_with(prefix)
    {
        if accepts(&entries.name) {
            add_blobs(value, &mut blobs);
        }
        next = entries.advance();
    }
    blobs
}

/// Fetches the leaf with the first name that is not before `name`. Returns its range and the end of all leaves. If there
/// is no such name, the range is empty and lies at that end.
async fn find_leaf(
    file: &SectionFile,
    table: Range<usize>,
    name: &[u8],
) -> Result<(Range<usize>, usize), IndexError> {
    let invalid = || file.damaged("its table of names is invalid");
    if table.len() < TRAILER_BYTES {
        return Err(invalid());
    }
    fetch(file, Some(table.end - table.len().min(TAIL_BYTES)..table.end)).await;
    let end = table.end - TRAILER_BYTES;
    let (starts, _) = file.bytes(end..table.end)?.as_chunks();
    let [inner, root] = [0, 1].map(|at| table.start + u32::from_le_bytes(starts[at]) as usize);
    let mut block = root..end;
    while block.start >= inner {
        let mut entries = Entries::new(file.bytes(block.clone())?);
        let Some(mut child) = entries.seek(name) else { return Ok((inner..inner, inner)) };
        let start = table.start + read_varint(&mut child) as usize;
        if start >= block.start {
            return Err(invalid());
        }
        block = start..start + read_varint(&mut child) as usize;
        fetch(file, Some(block.clone())).await;
    }
    Ok((block, inner))
}

/// Reads adjacent leaves, the last of which may be cut. Also returns whether later leaves cannot add anything.
fn read_leaves(bytes: &[u8], name: &[u8], wants_longer: bool) -> (Named, bool) {
    let mut entries = Entries::new(bytes);
    let mut named = Named::default();
    let mut next = entries.seek(name);
    if let Some(value) = next
        && entries.name == name
    {
        add_blobs(value, &mut named.exact);
        next = entries.advance();
    }
    if !wants_longer {
        return (named, true);
    }
    let mut values = Vec::new();
    while let Some(value) = next
        && entries.name.starts_with(name)
    {
        if values.len() == MAX_PREFIX_NAMES {
            return (Named { is_common: true, ..named }, true);
        }
        values.push(value);
        next = entries.advance();
    }
    values.into_iter().for_each(|value| add_blobs(value, &mut named.longer));
    (named, next.is_some())
}

fn add_blobs(mut value: &[u8], blobs: &mut Vec<u32>) {
    let mut blob = 0u32;
    while !value.is_empty() {
        blob = blob.wrapping_add(read_varint(&mut value));
        blobs.push(blob);
    }
}

struct Entries<'a> {
    rest: &'a [u8],
    /// Name of the entry that was read last.
    name: Vec<u8>,
}

impl<'a> Entries<'a> {
    fn new(rest: &'a [u8]) -> Self {
        Self { rest, name: Vec::with_capacity(super::MAX_NAME_BYTES) }
    }

    /// Returns the value of the next entry; `None` if there is none, or it is cut.
    fn advance(&mut self) -> Option<&'a [u8]> {
        self.name.truncate(read_varint(&mut self.rest) as usize);
        let rest_of_name = self.take()?;
        self.name.extend_from_slice(rest_of_name);
        self.take().filter(|value| !value.is_empty())
    }

    fn take(&mut self) -> Option<&'a [u8]> {
        let length = read_varint(&mut self.rest) as usize;
        self.rest.split_off(..length)
    }

    /// Returns the value of the first entry whose name is not before `name`. The names before it are not put together.
    fn seek(&mut self, name: &[u8]) -> Option<&'a [u8]> {
        // Number of bytes that the previous entry shares with `name`.
        let mut equal = 0;
        loop {
            let shared = read_varint(&mut self.rest) as usize;
            let rest = self.take()?;
            let value = self.take().filter(|value| !value.is_empty())?;
            // An entry that shares more with the previous one differs from `name` in the same byte.
            if shared <= equal {
                let wanted = &name[shared..];
                let more = rest.iter().zip(wanted).take_while(|(a, b)| a == b).count();
                if rest.get(more) >= wanted.get(more) {
                    self.name.clear();
                    self.name.extend(name[..shared].iter().chain(rest));
                    return Some(value);
                }
                equal = shared + more;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::rounds::complete;
    use crate::segment::file::SectionWriter;

    fn check(names: &BTreeMap<String, Vec<u32>>, asked: impl Iterator<Item = String>) {
        let mut table = TableWriter::default();
        names.iter().for_each(|(name, blobs)| table.add(name.as_bytes(), blobs));
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("names");
        let mut writer = SectionWriter::create(&path).unwrap();
        writer.section(1, b"before").unwrap();
        writer.section(2, &table.finish()).unwrap();
        writer.finish_unsynced().unwrap();
        let file = SectionFile::open(&path).unwrap();
        for name in asked {
            let from = names.range(name.clone()..).take_while(|(one, _)| one.starts_with(&name));
            let longer: Vec<_> = from.filter(|(one, _)| **one != name).map(|one| one.1).collect();
            let is_common = longer.len() > MAX_PREFIX_NAMES;
            let longer = if is_common {
                Vec::new()
            } else {
                longer.into_iter().flatten().copied().collect()
            };
            let exact = names.get(&name).cloned().unwrap_or_default();
            let find = |wants_longer| {
                complete(look_up(&file, file.range(2), name.as_bytes(), wants_longer)).unwrap()
            };
            let leaves = complete(leaves_with_prefix(&file, file.range(2), name.as_bytes()));
            let is_even = |name: &[u8]| name.len().is_multiple_of(2);
            let from = names.range(name.clone()..).take_while(|(one, _)| one.starts_with(&name));
            let even = from.filter(|(one, _)| is_even(one.as_bytes())).flat_map(|one| one.1);
            let found =
                defining_any(file.bytes(leaves.unwrap()).unwrap(), name.as_bytes(), is_even);
            assert!(found.iter().eq(even), "{name}");
            assert_eq!(find(false).exact, exact, "{name}");
            assert_eq!(find(true), Named { exact, longer, is_common }, "{name}");
        }
    }

    #[test]
    fn names_and_prefixes_are_found_in_tables_of_any_depth() {
        for count in [0, 1, 300, 4_000] {
            let name = |number: u32| format!("n{number}{}", "_".repeat(number as usize % 7 * 40));
            let blobs = |number: u32| (0..=number % 1_000 / 990 * 3_000).map(move |n| n + number);
            let names = (0..count).map(|number| (name(number), blobs(number).collect())).collect();
            let others = ["a", "n", "z"].map(str::to_owned);
            let prefixes = (0..count / 9).map(|number| format!("n{number}"));
            check(&names, (0..count).step_by(3).map(name).chain(prefixes).chain(others));
        }
    }
}
