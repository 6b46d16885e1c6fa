//! The symbol file of a segment.
//!
//! For each blob, it has the positions of its definitions' names, compressed as distances. An index of the folded names
//! finds a definition without looking at its uses. It is divided into parts, each of which is a bundle of files: a
//! [table of names](names), another for the names of types, a [table of their trigrams](name_grams), and a
//! [tantivy index](tantivy_index) of the same names, in which [similar] ones are found.
//!
//! The tables, the version of the extractor and the blobs with missing definitions were added later: files of earlier
//! versions lack them, and earlier versions ignore them.

mod name_grams;
mod name_list;
mod names;
mod nearby;
mod similar;
mod tantivy_index;

use std::collections::{BTreeMap, HashMap};
use std::fmt;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use aeterna_query::SymbolKind;
use aeterna_syntax::{Extractor, Symbol};

use self::name_grams::GramLists;
use self::name_list::{BlobNames, NameList};
use self::names::TableWriter;
use self::nearby::LongLists;
pub(crate) use self::similar::SimilarNames;
use self::tantivy_index::TantivyNames;
use super::file::{SectionFile, SectionWriter};
use super::grams::{Collector, read_varint, write_varint};
use super::tables::{Record, encode};
use crate::IndexError;
use crate::document::OmitReason;
use crate::plan::GramExpr;
use crate::rounds::{self, fetch};
use crate::trigram::fold_text;

const STARTS: u32 = 1;
const SYMBOLS: u32 = 2;
const FILE_NAMES: u32 = 3;
const FILES: u32 = 4;
const EXTRACTOR: u32 = 5;
const GAPS: u32 = 6;
/// Size of a record for a blob with missing definitions: the blob's number and the reason.
const GAP_BYTES: usize = 5;
/// Name of a part's [table of names](names) among its files.
const NAME_TABLE: &str = "names";
/// Name of the table that has only the names of types.
const TYPE_TABLE: &str = "types";
/// Name of a part's [table of trigrams](name_grams) among its files.
const GRAM_TABLE: &str = "grams";
/// Longer names are not indexed, since nobody types them. Text searches still find them.
const MAX_NAME_BYTES: usize = 256;

/// A definition as the index stores it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoredSymbol {
    /// Byte offset of the name in the content.
    pub start: u32,
    /// Length of the name in bytes.
    pub length: u32,
    /// Kind of the definition.
    pub kind: SymbolKind,
    /// Index of the enclosing definition in the blob's list.
    pub container: Option<u32>,
}

impl From<&Symbol> for StoredSymbol {
    fn from(symbol: &Symbol) -> Self {
        Self {
            start: symbol.name.start,
            length: symbol.name.end - symbol.name.start,
            kind: symbol.kind,
            container: symbol.container,
        }
    }
}

/// Writes a symbol file, blob by blob. The name index is divided into parts, each of which is built in memory and
/// appended, so that memory does not grow with the segment.
pub(crate) struct SymbolWriter {
    writer: SectionWriter,
    names: NameList,
    types: NameList,
    grams: GramLists,
    /// For each file of the name index: the first blob of its part, its name and its length.
    files: Vec<(u32, PathBuf, usize)>,
    starts: Vec<u32>,
    symbols: Vec<u8>,
    gaps: Vec<u8>,
    /// Extractor version to record in the file.
    pub(crate) version: u32,
}

#[derive(Default)]
pub(crate) struct BlobSymbols {
    /// Encoded symbols, sorted by position.
    pub(crate) encoded: Vec<u8>,
    pub(crate) names: BlobNames,
    /// Those of `names` that are the names of types.
    pub(crate) types: BlobNames,
    /// Numbers of the distinct grams of all names, also of those that are too long for `names`.
    pub(crate) grams: Vec<u32>,
    pub(crate) gap: Option<OmitReason>,
}

impl BlobSymbols {
    /// Returns a blob with these names and no positions. `collector` is a scratch buffer.
    pub(crate) fn with_names<'a>(
        written: impl Iterator<Item = &'a [u8]>,
        collector: &mut Collector,
    ) -> Self {
        let mut names = BlobNames::default();
        let mut before: &[u8] = &[];
        for name in written {
            names.add(name);
            // Generated names share long prefixes, whose grams are known already.
            let shared = before.iter().zip(name).take_while(|(a, b)| a == b).count();
            if name.is_ascii() {
                collector.add_form(&name[shared.saturating_sub(2)..]);
            } else {
                collector.add(name);
            }
            before = name;
        }
        let grams = collector.grams().to_vec();
        collector.end_unit(false);
        Self { names, grams, ..Self::default() }
    }
}

fn failed(error: impl fmt::Display) -> IndexError {
    IndexError::Symbols(error.to_string())
}

impl SymbolWriter {
    pub(crate) fn create(path: &Path) -> Result<Self, IndexError> {
        let mut writer = SectionWriter::create(path)?;
        writer.begin(FILES);
        Ok(Self {
            writer,
            names: NameList::default(),
            types: NameList::default(),
            grams: GramLists::default(),
            files: Vec::new(),
            starts: vec![0],
            symbols: Vec::new(),
            gaps: Vec::new(),
            version: Extractor::VERSION,
        })
    }

    pub(crate) fn add(&mut self, blob: &BlobSymbols) -> Result<(), IndexError> {
        if let Some(reason) = blob.gap {
            self.gaps.extend_from_slice(&(self.starts.len() as u32 - 1).to_le_bytes());
            self.gaps.push(reason as u8);
        }
        if self.names.is_full() || self.grams.is_full() {
            self.end_part()?;
        }
        self.names.add(&blob.names);
        self.types.add(&blob.types);
        self.grams.add(&blob.grams);
        self.symbols.extend_from_slice(&blob.encoded);
        let end = u32::try_from(self.symbols.len())
            .map_err(|_| failed("a segment has more than 4 GiB of symbols"))?;
        self.starts.push(end);
        Ok(())
    }

    /// Appends the files of the open part.
    fn end_part(&mut self) -> Result<(), IndexError> {
        let names = std::mem::take(&mut self.names);
        let first = self.starts.len() as u32 - 1 - names.blobs();
        let mut table = TableWriter::default();
        let index = tantivy_index::build(names, &mut table).map_err(failed)?;
        let mut files = tantivy_index::read_files(&index).map_err(failed)?;
        files.push((NAME_TABLE.into(), table.finish()));
        files.push((TYPE_TABLE.into(), std::mem::take(&mut self.types).into_table()));
        files.push((GRAM_TABLE.into(), std::mem::take(&mut self.grams).into_table()));
        for (name, bytes) in files {
            self.files.push((first, name, bytes.len()));
            self.writer.append(&bytes)?;
        }
        Ok(())
    }

    pub(crate) fn finish(mut self) -> Result<(), IndexError> {
        self.end_part()?;
        let files = serde_json::to_vec(&self.files).map_err(failed)?;
        self.writer.section(STARTS, &encode(&self.starts))?;
        self.writer.section(SYMBOLS, &self.symbols)?;
        // The sections that opening reads are next to the footer.
        self.writer.section(FILE_NAMES, &files)?;
        self.writer.section(EXTRACTOR, &self.version.to_le_bytes())?;
        self.writer.section(GAPS, &self.gaps)?;
        self.writer.finish().map(drop)
    }
}

/// Encodes a blob's symbols, which must be sorted by position.
pub(crate) fn encode_symbols(symbols: &[StoredSymbol]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(symbols.len() * 5);
    let mut before = 0;
    for (index, symbol) in symbols.iter().enumerate() {
        write_varint(&mut bytes, symbol.start - before);
        write_varint(&mut bytes, symbol.length);
        bytes.push(symbol.kind as u8);
        let container =
            symbol.container.map_or(0, |container| 1 + zigzag(i64::from(container) - index as i64));
        write_varint(&mut bytes, container);
        before = symbol.start;
    }
    bytes
}

/// Reads a varint. Distances between symbols have one byte as often as two, so a branch on that would be mispredicted.
fn read_distance(bytes: &mut &[u8]) -> u32 {
    match **bytes {
        [low, high, ..] if low & high < 0x80 => {
            let is_long = low >> 7;
            *bytes = &bytes[1 + usize::from(is_long)..];
            u32::from(low & 0x7f) | (u32::from(high * is_long) << 7)
        }
        _ => read_varint(bytes),
    }
}

/// Decodes the symbols that start at or before `end` with their containers, and maybe some more.
pub(crate) fn decode_symbols(mut bytes: &[u8], end: u32) -> Vec<StoredSymbol> {
    // Each symbol takes at least four bytes, and has a name.
    let mut symbols = Vec::with_capacity((bytes.len() / 4).min(end as usize) + 1);
    let mut before = 0u32;
    let mut last_container = 0;
    while !bytes.is_empty() && (before <= end || symbols.len() <= last_container) {
        let start = before.saturating_add(read_distance(&mut bytes));
        let length = read_varint(&mut bytes).min(u32::MAX - start);
        let kind = bytes.split_off_first().copied().unwrap_or_default();
        let container = match read_varint(&mut bytes) {
            0 => None,
            distance => u32::try_from(symbols.len() as i64 + unzigzag(distance - 1)).ok(),
        };
        if start <= end {
            last_container = last_container.max(container.unwrap_or(0) as usize);
        }
        before = start;
        // A later version may have written an unknown kind. Its symbol must keep its index, which containers refer to.
        let kind = SymbolKind::from_number(kind).unwrap_or(SymbolKind::Variable);
        symbols.push(StoredSymbol { start, length, kind, container });
    }
    symbols
}

/// Maps small numbers of either sign to small unsigned numbers. A container can come before its members or after them,
/// as in C's `typedef struct { … } name`.
fn zigzag(number: i64) -> u32 {
    (number << 1 ^ number >> 63) as u32
}

fn unzigzag(number: u32) -> i64 {
    i64::from(number >> 1) ^ -i64::from(number & 1)
}

/// Returns the indexed form of a name, with case folded; `None` if the name is not indexed.
pub(crate) fn folded_name(name: &[u8]) -> Option<String> {
    let mut folded = Vec::with_capacity(name.len());
    fold_text(name, &mut folded);
    String::from_utf8(folded).ok().filter(|name| is_indexed_name(name))
}

pub(crate) fn is_indexed_name(folded: &str) -> bool {
    (1..=MAX_NAME_BYTES).contains(&folded.len())
}

pub(crate) struct SymbolFile {
    file: Arc<SectionFile>,
    /// The parts of the name index, with their first blobs.
    parts: Vec<(u32, Part)>,
    /// The table of trigrams of each part; `None` if the file has none.
    gram_tables: Option<Vec<Range<usize>>>,
    /// Version of the extractor that found the symbols; 0 if the file does not have it.
    version: u32,
    /// Blobs with missing definitions, in ascending order.
    gaps: Vec<(u32, OmitReason)>,
    long_lists: LongLists,
}

struct Part {
    /// `None` if an earlier version wrote the file.
    table: Option<Range<usize>>,
    /// Likewise.
    types: Option<Range<usize>>,
    dictionary: TantivyNames,
}

/// The blobs that define a name, and those that define a longer name that starts with it.
#[derive(Default)]
pub(crate) struct Defining {
    pub(crate) name: Vec<u32>,
    /// Those of `name` that define it as a type.
    pub(crate) types: Vec<u32>,
    /// Empty if too many names match, since such a prefix is useless for ranking.
    pub(crate) longer: Vec<u32>,
}

/// Folded names that are similar to a typed one, and the blobs that define them; both unsorted and with duplicates.
#[derive(Default)]
pub(crate) struct Spellings {
    pub(crate) names: Vec<Vec<u8>>,
    pub(crate) blobs: Vec<u32>,
}

impl SymbolFile {
    pub(crate) fn open(path: &Path) -> Result<Self, IndexError> {
        Self::from_file(SectionFile::open(path)?)
    }

    pub(crate) fn from_file(file: SectionFile) -> Result<Self, IndexError> {
        let file = Arc::new(file);
        file.prefetch([FILE_NAMES, EXTRACTOR, GAPS].map(|section| file.range(section)));
        let names: Vec<(u32, PathBuf, usize)> = serde_json::from_slice(file.section(FILE_NAMES)?)
            .map_err(|error| file.damaged(error.to_string()))?;
        let mut at = file.range(FILES).start;
        let mut bundles: BTreeMap<u32, HashMap<PathBuf, Range<usize>>> = BTreeMap::new();
        for (first, name, length) in names {
            bundles.entry(first).or_default().insert(name, at..at + length);
            at += length;
        }
        let gram_tables =
            bundles.values_mut().map(|files| files.remove(Path::new(GRAM_TABLE))).collect();
        let part = |mut files: HashMap<PathBuf, Range<usize>>| Part {
            table: files.remove(Path::new(NAME_TABLE)),
            types: files.remove(Path::new(TYPE_TABLE)),
            dictionary: TantivyNames::new(Arc::clone(&file), files),
        };
        let parts = bundles.into_iter().map(|(first, files)| (first, part(files))).collect();
        let version =
            file.section(EXTRACTOR)?.first_chunk().map_or(0, |raw| u32::from_le_bytes(*raw));
        let gaps = file.section(GAPS)?.chunks_exact(GAP_BYTES).filter_map(|gap| {
            let blob = u32::from_le_bytes(*gap.first_chunk()?);
            // A later version may have written an unknown reason, which also stands for missing definitions.
            Some((blob, OmitReason::from_u8(gap[4]).unwrap_or(OmitReason::NoDefinitions)))
        });
        let gaps = gaps.collect();
        Ok(Self { file, parts, gram_tables, version, gaps, long_lists: LongLists::default() })
    }

    /// Whether an older extractor found the symbols, so that this one may find others.
    pub(crate) fn is_outdated(&self) -> bool {
        self.version < Extractor::VERSION
    }

    /// Blobs with missing definitions and the reasons, in ascending order.
    pub(crate) fn gaps(&self) -> &[(u32, OmitReason)] {
        &self.gaps
    }

    pub(crate) fn gap(&self, blob: u32) -> Option<OmitReason> {
        let at = self.gaps.binary_search_by_key(&blob, |(blob, _)| *blob).ok()?;
        Some(self.gaps[at].1)
    }

    pub(crate) fn file(&self) -> &SectionFile {
        &self.file
    }

    /// Returns the place of the start and the end of a blob's symbols.
    fn bounds(&self, blob: u32) -> Range<usize> {
        let start = self.file.range(STARTS).start + blob as usize * u32::BYTES;
        start..start + 2 * u32::BYTES
    }

    fn range_of(&self, blob: u32) -> Result<Range<usize>, IndexError> {
        let bounds = self.bounds(blob);
        if bounds.end > self.file.range(STARTS).end {
            return Err(self.file.damaged(format!("it has no symbols of blob {blob}")));
        }
        let (start, end) = self.file.bytes(bounds)?.split_at(u32::BYTES);
        let base = self.file.range(SYMBOLS).start;
        Ok(base + u32::read(start) as usize..base + u32::read(end) as usize)
    }

    pub(crate) async fn fetch_symbols(&self, blobs: &[u32]) -> Result<(), IndexError> {
        if self.file.may_be_cold() {
            fetch(&self.file, blobs.iter().map(|blob| self.bounds(*blob))).await;
            let ranges: Vec<_> =
                blobs.iter().map(|blob| self.range_of(*blob)).collect::<Result<_, _>>()?;
            fetch(&self.file, ranges).await;
        }
        Ok(())
    }

    pub(crate) fn symbols(&self, blob: u32) -> Result<Vec<StoredSymbol>, IndexError> {
        self.symbols_until(blob, u32::MAX)
    }

    /// Returns at least the symbols that start at or before `end`, and their containers. A generated file can have a
    /// hundred thousand more.
    pub(crate) fn symbols_until(
        &self,
        blob: u32,
        end: u32,
    ) -> Result<Vec<StoredSymbol>, IndexError> {
        Ok(decode_symbols(self.file.bytes(self.range_of(blob)?)?, end))
    }

    /// Like [`Self::symbols_until`], but may leave out the symbols that are not next to any of the `places`.
    pub(crate) fn symbols_near(
        &self,
        blob: u32,
        end: u32,
        places: impl Iterator<Item = u32>,
    ) -> Result<Vec<StoredSymbol>, IndexError> {
        let bytes = self.file.bytes(self.range_of(blob)?)?;
        let near = self.long_lists.decode_near(blob, bytes, places);
        Ok(near.unwrap_or_else(|| decode_symbols(bytes, end)))
    }

    /// Returns at least the symbols that start in the ascending `ranges`. They may lack their containers.
    pub(crate) fn symbols_within(
        &self,
        blob: u32,
        ranges: &[Range<u32>],
    ) -> Result<Vec<StoredSymbol>, IndexError> {
        Ok(self.long_lists.decode_within(blob, self.file.bytes(self.range_of(blob)?)?, ranges))
    }

    /// Returns the blobs that define a folded name.
    pub(crate) async fn defining(&self, name: &str) -> Result<Vec<u32>, IndexError> {
        Ok(self.look_up(name, false).await?.name)
    }

    /// Returns the blobs that may define a name whose grams satisfy `condition`; `None` if all may.
    pub(crate) async fn may_define(
        &self,
        condition: &GramExpr,
    ) -> Result<Option<Vec<u32>>, IndexError> {
        let Some(tables) = self.gram_tables.as_ref() else { return Ok(None) };
        if *condition == GramExpr::All {
            return Ok(None);
        }
        let blobs = (self.file.range(STARTS).len() / u32::BYTES).saturating_sub(1) as u32;
        let mut lookups = Vec::with_capacity(tables.len());
        for (number, ((first, _), table)) in self.parts.iter().zip(tables).enumerate() {
            let end = self.parts.get(number + 1).map_or(blobs, |(next, _)| blobs.min(*next));
            let count = end.saturating_sub(*first);
            lookups.push(name_grams::satisfying(&self.file, table.clone(), condition, count));
        }
        let mut all = Vec::new();
        for ((first, _), found) in self.parts.iter().zip(rounds::all(lookups).await) {
            all.extend(found?.iter().map(|blob| first + blob));
        }
        Ok(Some(all))
    }

    /// Returns the blobs, in ascending order, that define a folded name which starts with one of `prefixes` and passes
    /// `accepts`. Returns `None` if the names with these prefixes exceed `max_bytes`, or if the file has no tables of names.
    pub(crate) async fn defining_any(
        &self,
        prefixes: &[Vec<u8>],
        max_bytes: usize,
        accepts: impl Fn(&[u8]) -> bool,
    ) -> Result<Option<Vec<u32>>, IndexError> {
        let mut asked = Vec::new();
        let mut lookups = Vec::new();
        for (first, part) in &self.parts {
            let Some(table) = &part.table else { return Ok(None) };
            for prefix in prefixes {
                asked.push((*first, prefix));
                lookups.push(names::leaves_with_prefix(&self.file, table.clone(), prefix));
            }
        }
        let found = rounds::all(lookups).await;
        let leaves = found.into_iter().collect::<Result<Vec<Range<usize>>, _>>()?;
        if leaves.iter().map(ExactSizeIterator::len).sum::<usize>() > max_bytes {
            return Ok(None);
        }
        fetch(&self.file, leaves.clone()).await;
        let mut all = Vec::new();
        for ((first, prefix), leaves) in asked.into_iter().zip(leaves) {
            let blobs = names::defining_any(self.file.bytes(leaves)?, prefix, &accepts);
            all.extend(blobs.into_iter().map(|blob| first + blob));
        }
        all.sort_unstable();
        all.dedup();
        Ok(Some(all))
    }

    /// A file in cold storage has no spellings, as its dictionaries would have to be fetched as a whole.
    pub(crate) fn spellings(&self, similar: &SimilarNames) -> Result<Spellings, IndexError> {
        let mut all = Spellings::default();
        if self.file.is_remote() {
            return Ok(all);
        }
        for (first, part) in &self.parts {
            let Spellings { names, blobs } = part.dictionary.spellings(similar)?;
            all.names.extend(names);
            all.blobs.extend(blobs.iter().map(|blob| first + blob));
        }
        Ok(all)
    }

    /// Returns whether the file is known to have none of the names, without opening a dictionary.
    pub(crate) fn lacks(&self, similar: &SimilarNames) -> bool {
        self.parts.iter().all(|(_, part)| part.dictionary.lacks(similar))
    }

    /// Like [`Self::defining`], but tells types apart.
    pub(crate) async fn defining_by_kind(
        &self,
        name: &str,
        wants_longer: bool,
    ) -> Result<Defining, IndexError> {
        let (all, types) =
            rounds::both(self.look_up(name, wants_longer), self.defining_type(name)).await;
        Ok(Defining { types: types?, ..all? })
    }

    async fn defining_type(&self, name: &str) -> Result<Vec<u32>, IndexError> {
        let mut firsts = Vec::with_capacity(self.parts.len());
        let mut lookups = Vec::with_capacity(self.parts.len());
        for (first, part) in &self.parts {
            if let Some(table) = part.types.clone() {
                firsts.push(first);
                lookups.push(names::look_up(&self.file, table, name.as_bytes(), false));
            }
        }
        let mut blobs = Vec::new();
        for (first, named) in firsts.into_iter().zip(rounds::all(lookups).await) {
            blobs.extend(named?.exact.iter().map(|blob| first + blob));
        }
        Ok(blobs)
    }

    async fn look_up(&self, name: &str, wants_longer: bool) -> Result<Defining, IndexError> {
        let mut lookups = Vec::with_capacity(self.parts.len());
        for (_, part) in &self.parts {
            lookups.push(async move {
                match part.table.clone() {
                    Some(table) => {
                        names::look_up(&self.file, table, name.as_bytes(), wants_longer).await
                    }
                    None => part.dictionary.look_up(name, wants_longer).await,
                }
            });
        }
        let found = rounds::all(lookups).await;
        let mut all = Defining::default();
        let mut is_common = false;
        for ((first, _), named) in self.parts.iter().zip(found) {
            let named = named?;
            all.name.extend(named.exact.iter().map(|blob| first + blob));
            all.longer.extend(named.longer.iter().map(|blob| first + blob));
            is_common |= named.is_common;
        }
        if is_common {
            all.longer.clear();
        }
        all.longer.sort_unstable();
        all.longer.dedup();
        Ok(all)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn symbols_round_trip_with_any_containers() {
        let symbol = |start, container| StoredSymbol {
            start,
            length: 3,
            kind: SymbolKind::Field,
            container,
        };
        let symbols =
            [symbol(0, Some(2)), symbol(9, None), symbol(9, Some(0)), symbol(400, Some(2))];
        assert_eq!(decode_symbols(&encode_symbols(&symbols), u32::MAX), symbols);
        assert_eq!(decode_symbols(&encode_symbols(&symbols), 0), symbols[..3]);
        for number in [0, 1, -1, 5, -70_000] {
            assert_eq!(unzigzag(zigzag(number)), number);
        }
    }
}
