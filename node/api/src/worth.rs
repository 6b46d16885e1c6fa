//! Chooses the lines of a result that are shown if not all fit: the definition, the phrase, the most words.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::Range;

use aeterna_index::search::LineWorth;
use aeterna_index::symbols::SymbolKind;

use super::bytes_of;
use super::search::{self, Chunk, Symbol};

/// Worth of a definition whose name has capitals and was typed with them. It outweighs a better kind of definition.
const TYPED_CAPITALS: u32 = 20;
/// Worth of a definition whose name has no capitals and was typed without. It only breaks ties.
const TYPED_LOWER_CASE: u32 = 1;
/// Longer matches are not looked for in the query.
const MAX_TERM_BYTES: usize = 256;

/// The matching lines of one result, each with a number that is higher for a better line.
#[derive(Clone, Debug, Default)]
pub struct LineWorths(BTreeMap<u64, u32>);

impl LineWorths {
    /// Weighs the lines of a result. `query` is the text that was searched for, or empty if that is unknown.
    pub fn new(chunks: &[Chunk], query: &str) -> Self {
        let typed = Typed { written: query, folded: query.to_lowercase() };
        let mut worths = Self::default();
        chunks.iter().for_each(|chunk| worths.add(&chunk.readable(), &typed));
        worths
    }

    /// Returns the worth of a line, or `None` if it has no match.
    pub fn of_line(&self, line: u64) -> Option<u32> {
        self.0.get(&line).copied()
    }

    /// Returns the numbers of the matching lines, best first. Equal lines keep their order.
    pub fn ranked(&self) -> Vec<u64> {
        let mut lines: Vec<u64> = self.0.keys().copied().collect();
        lines.sort_by_cached_key(|line| Reverse(self.of_line(*line)));
        lines
    }

    /// Returns the numbers of the `most` best lines.
    pub fn best(&self, most: usize) -> BTreeSet<u64> {
        self.ranked().into_iter().take(most).collect()
    }

    fn add(&mut self, chunk: &Chunk, typed: &Typed) {
        let text = bytes_of(&chunk.content, chunk.content_base64.as_deref());
        let place = |range: &search::Range| {
            let at = |offset: u64| {
                let at = offset.saturating_sub(chunk.start.offset);
                usize::try_from(at).unwrap_or(usize::MAX).min(text.len())
            };
            at(range.start.offset)..at(range.end.offset.max(range.start.offset))
        };
        let matches: Vec<Range<usize>> = chunk.ranges.iter().map(place).collect();
        let (mut rest, mut symbols, mut end) = (&matches[..], chunk.symbols.iter().peekable(), 0);
        let lines = text.split_inclusive(|byte| *byte == b'\n');
        for (number, line) in (u64::from(chunk.start.line)..).zip(lines) {
            let start = end;
            end += line.len();
            // A match over several lines counts on each, and an empty one on the line where it is.
            rest = &rest[rest.partition_point(|one| one.end <= start && one.start < start)..];
            let here = &rest[..rest.partition_point(|one| one.start < end)];
            if here.is_empty() {
                continue;
            }
            let (mut worth, mut case) = (LineWorth::default(), 0);
            for one in here {
                let term = typed.term(&text[one.clone()]).unwrap_or_default();
                worth.add_match(one.start as u64..one.end as u64, term, is_word(&text, one));
            }
            while let Some(symbol) = symbols.next_if(|one| place(&one.range).start < end) {
                let kind = SymbolKind::from_name(&symbol.kind).unwrap_or(SymbolKind::Variable);
                let name = name_around(&text, place(&symbol.range), symbol);
                let is_spelled = typed.spells(&text, name, here);
                worth.add_definition(kind, is_spelled);
                case = case.max(if is_spelled { typed.case(&symbol.name) } else { 0 });
            }
            let known = self.0.entry(number).or_default();
            *known = (*known).max(worth.value() + case);
        }
    }
}

struct Typed<'a> {
    written: &'a str,
    folded: String,
}

impl Typed<'_> {
    /// Returns a number for a matched text if the query has it. Other texts match an expression, or a part of their name.
    fn term(&self, matched: &[u8]) -> Option<u64> {
        if matched.len() > MAX_TERM_BYTES {
            return None;
        }
        let (folded, mut hasher) =
            (String::from_utf8_lossy(matched).to_lowercase(), DefaultHasher::new());
        folded.hash(&mut hasher);
        (self.folded.is_empty() || self.folded.contains(&folded)).then(|| hasher.finish())
    }

    /// Returns whether texts of the query make up a name, with at most one character between two of them.
    fn spells(&self, text: &[u8], name: Range<usize>, matches: &[Range<usize>]) -> bool {
        let from = &matches[matches.partition_point(|one| one.start < name.start)..];
        let parts = from.iter().take_while(|one| one.end <= name.end);
        let parts = parts.filter(|one| self.term(&text[(*one).clone()]).is_some());
        parts.map(|one| one.len() + 1).sum::<usize>() > name.len()
    }

    fn case(&self, name: &str) -> u32 {
        match (self.written.contains(name), name.contains(char::is_uppercase)) {
            (true, true) => TYPED_CAPITALS,
            (true, false) => TYPED_LOWER_CASE,
            (false, _) => 0,
        }
    }
}

/// Returns the place of a definition's whole name. The range of a symbol is only that of the match in it.
fn name_around(text: &[u8], matched: Range<usize>, symbol: &Symbol) -> Range<usize> {
    let name = symbol.name.as_bytes();
    let mut starts = matched.end.saturating_sub(name.len())..=matched.start;
    let start = starts.find(|start| text[*start..].starts_with(name)).unwrap_or(matched.start);
    start..start + name.len()
}

fn is_word(text: &[u8], bytes: &Range<usize>) -> bool {
    let is_letter = |at: Option<usize>| {
        at.and_then(|at| text.get(at))
            .is_some_and(|one| one.is_ascii_alphanumeric() || *one == b'_')
    };
    !is_letter(bytes.start.checked_sub(1)) && !is_letter(Some(bytes.end))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::search::Position;

    /// Returns the best of some lines, in which brackets mark matches. A line defines its last word if it begins with a
    /// kind of definition.
    fn best(query: &str, lines: &[&str]) -> u64 {
        let chunk = |(line, marked): (u32, &&str)| {
            let at = |offset: usize| Position { offset: offset as u64, line, column: 1 };
            let (mut content, mut ranges) = (String::new(), Vec::new());
            for (index, part) in marked.split(['[', ']']).enumerate() {
                let (start, end) = (at(content.len()), at(content.len() + part.len()));
                ranges.extend((index % 2 == 1).then_some(search::Range { start, end }));
                content.push_str(part);
            }
            let defined =
                content.split_once(' ').filter(|(kind, _)| SymbolKind::from_name(kind).is_some());
            let symbols = defined.iter().flat_map(|(kind, name)| {
                ranges.iter().map(|range| Symbol {
                    name: (*name).to_owned(),
                    kind: (*kind).to_owned(),
                    container: None,
                    range: *range,
                })
            });
            let symbols = symbols.collect();
            let (content_base64, encoding) = (None, None);
            Chunk { content, content_base64, encoding, start: at(0), ranges, symbols, cut: false }
        };
        let chunks: Vec<Chunk> = (1..).zip(lines).map(chunk).collect();
        LineWorths::new(&chunks, query).ranked()[0]
    }

    #[test]
    fn the_last_of_these_lines_is_the_best() {
        for (query, lines) in [
            ("Latch", &["// a [Latch], a [Latch]", "impl [Latch]", "struct [Latch]"][..]),
            ("Latch", &["struct [Latch]Error", "field [latch]", "fn [latch]", "struct [Latch]"]),
            ("Open", &["struct [open]", "fn [Open]"]),
            ("sym:compact", &["struct [CompactOp]", "method [Compact]"]),
            ("udp transport", &["// [udp] [transport]", "struct [UDP][Transport]"]),
            ("read full", &["fn [read]", "fn [read]_[full]"]),
            ("sort Slice", &["// see [sort].[Slice]", "fn [Slice]"]),
            ("no free slot", &["fn [slot]", "[slot] is [no]t [free]", "x([no] [free] [slot])"]),
            ("lease node", &["[lease] [lease] [lease]", "[node] has a [lease]"]),
            ("ring", &["st[ring]", "a [ring]"]),
        ] {
            assert_eq!(best(query, lines), lines.len() as u64, "{query}: {lines:?}");
        }
    }

    #[test]
    fn equal_lines_keep_their_order() {
        assert_eq!(best("/\\d+/", &["[1]", "[2] [3] [4]"]), 1);
    }
}
