//! Scores verified documents by their path, their kind of file and their matches: definitions, whole words, terms close
//! together. Each of several words counts for its path, but only the best definition and the [best lines](super::words)
//! count for all of them. `benches/relevance/README.md` says how the weights were tuned.

use aeterna_query::{About, SymbolKind};
use aeterna_syntax::languages::is_example;

use super::standing::{Declaration, nesting};
use super::weights::{EXACT_SYMBOL, PACKAGE, SPELLED_TYPE, TEST_OR_EXAMPLE, Weights};
use super::words::Coverage;
use crate::search::compile::query::Atom;
use crate::search::compile::wording::Joined;
use crate::search::verify::verifier::{AtomMatches, Hit, Interrupted, Verified, Verifier};
use crate::segment::symbols::StoredSymbol;
use crate::segment::tables::flag;
use crate::sort::SharedSort;
use crate::trigram::fold;

/// Maximum number of matches of one atom that affect the score.
const WEIGHED_HITS: usize = 512;
/// Maximum number of definitions of one term whose lines are read.
const READ_DEFINITIONS: usize = 8;
/// Maximum number of bytes before the name of a definition in which its modifiers are looked for.
const HEAD_BYTES: usize = 200;

/// Returns the weight of a kind of definition relative to functions and types.
pub(super) fn kind_factor(kind: SymbolKind) -> f32 {
    match kind {
        SymbolKind::Class
        | SymbolKind::Struct
        | SymbolKind::Enum
        | SymbolKind::Union
        | SymbolKind::Interface
        | SymbolKind::Trait
        | SymbolKind::Object => 1.1,
        SymbolKind::Function | SymbolKind::Type | SymbolKind::Macro | SymbolKind::Method => 1.0,
        SymbolKind::Constructor => 0.8,
        SymbolKind::Constant
        | SymbolKind::Variable
        | SymbolKind::Module
        | SymbolKind::Namespace
        | SymbolKind::Event
        | SymbolKind::Property => 0.7,
        SymbolKind::Field | SymbolKind::EnumMember => 0.5,
        SymbolKind::Impl => 0.4,
    }
}

/// The document that is scored.
struct Scored<'a> {
    segment: u32,
    blob: u32,
    language: &'a str,
    path: ScoredPath<'a>,
    symbols: Vec<StoredSymbol>,
    coverage: Coverage,
}

impl Scored<'_> {
    fn outer_kind(&self, symbol: &StoredSymbol) -> Option<SymbolKind> {
        self.symbols.get(symbol.container? as usize).map(|outer| outer.kind)
    }
}

/// A definition that the query names. Its value depends on its line, which is read only for the most promising ones.
struct Named {
    symbol: StoredSymbol,
    /// Value of the name if it is public and has the typed case.
    value: f32,
    /// Value of the match apart from the name.
    rest: f32,
}

impl Verifier<'_> {
    /// Scores the document that was verified last, whose matches are still in `found`.
    pub(crate) fn score(&mut self, verified: &Verified) -> Result<f32, Interrupted> {
        if self.query.history.is_some() {
            return self.score_of_commit(verified);
        }
        if self.query.about != About::Code {
            return Ok(self.score_of_ticket(verified));
        }
        let query = self.query;
        let segments = self.segments;
        let candidates = &segments[verified.segment as usize];
        let document = candidates.view.documents.get(verified.document);
        let symbols = self.symbols_for_score(verified, document.blob)?;
        let path = ScoredPath::new(candidates.view.path(verified.document));
        let scored = Scored {
            segment: verified.segment,
            blob: document.blob,
            language: candidates.language_of(verified.document).map_or("", |one| one.name()),
            coverage: Coverage::new(self, &symbols, &path.folded),
            path,
            symbols,
        };
        let weights = &query.weights;
        let path = &scored.path;
        let mut score = 0.0;
        let mut definition = 0f32;
        let mut has_exact_symbol = false;
        for (number, atom) in query.atoms.iter().enumerate() {
            if !atom.positive {
                continue;
            }
            if query.wording.is_keyword(number) {
                score += best_word(self.found(number), weights);
                continue;
            }
            let (others, named) = self.best_hit(number, &scored);
            let (named, is_exact) = self.best_named(named, Some(atom), &scored)?;
            has_exact_symbol |= is_exact && atom.symbol.is_some() && atom.folded.is_some();
            let mut content = others.max(named);
            if query.wording.words.contains(&number) {
                definition = definition.max(content);
                content = best_word(self.found(number), weights);
            }
            let in_path = atom.folded.as_deref().map_or(0.0, |text| path.score(text, weights));
            score += content.max(in_path) + 0.5 * content.min(in_path);
        }
        score += definition + self.joined(&scored)?;
        score += self.closeness(&verified.hits).max(scored.coverage.bonus(&scored.symbols));
        score += weights.count * (1.0 + verified.count as f32).ln().min(5.0);
        let mut flags = candidates.view.flags_of(&document, path.written);
        // Like a copy, a file of declarations repeats the names that another file defines.
        if path.written.ends_with(b".d.ts") {
            flags |= flag::VENDORED;
        }
        let is_test = flags & flag::TEST != 0;
        let is_example = !is_test && is_example(path.written);
        if (is_test || is_example) && !query.atoms.iter().any(asks_for_tests) {
            score *= TEST_OR_EXAMPLE;
        }
        score +=
            weights.depth * path.folded.bytes().filter(|byte| *byte == b'/').count().min(10) as f32;
        for (bit, weight) in [
            (flag::VENDORED, weights.vendored),
            (flag::GENERATED, weights.generated),
            (flag::TEST, weights.test),
            (flag::DOCUMENTATION, weights.documentation),
        ] {
            if flags & bit != 0 {
                score += weight;
            }
        }
        if is_example {
            score += weights.example;
        }
        if has_exact_symbol {
            score += EXACT_SYMBOL;
        }
        Ok(score)
    }

    /// Reads the symbols of the document that can affect its score.
    fn symbols_for_score(
        &self,
        verified: &Verified,
        blob: u32,
    ) -> Result<Vec<StoredSymbol>, Interrupted> {
        // A generated file has thousands of symbols. Only joined names look beyond the weighed hits.
        let most = if self.query.wording.joined.is_empty() { WEIGHED_HITS } else { usize::MAX };
        let found = self.found.iter().flatten();
        let last_hits = found.filter_map(|found| found.hits[..found.hits.len().min(most)].last());
        Ok(match last_hits.map(|hit| hit.end).max() {
            Some(end) if !verified.hits.is_empty() && self.query.wording.joined.is_empty() => {
                let hits =
                    self.found.iter().flatten().flat_map(|found| found.hits.iter().take(most));
                let starts = hits.map(|hit| hit.start);
                match &self.segments[verified.segment as usize].loaded.symbols {
                    Some(file) => file.symbols_near(blob, end, starts)?,
                    None => Vec::new(),
                }
            }
            Some(end) if !verified.hits.is_empty() => {
                self.stored_symbols(verified.segment, blob, end)?
            }
            _ => Vec::new(),
        })
    }

    /// Returns the definitions whose whole name an atom matches, and the value of the best of its other matches. For one
    /// of several words, the values are only those of the definitions.
    fn best_hit(&self, number: usize, scored: &Scored) -> (f32, Vec<Named>) {
        let weights = &self.query.weights;
        let symbols = &scored.symbols[..];
        let hits = self.found(number).map_or(&[][..], |found| &found.hits);
        let mut best = 0f32;
        let mut named = Vec::new();
        let is_alone = !self.query.wording.words.contains(&number);
        let share = |symbol: &StoredSymbol| {
            if is_alone { 1.0 } else { scored.coverage.factor(symbols, symbol) }
        };
        // Number of symbols that start before the hit. Hits ascend, so one pass over the symbols serves all of them.
        let mut before = 0;
        for hit in hits.iter().take(WEIGHED_HITS) {
            let mut value = if is_alone { word(hit, weights) } else { 0.0 };
            before += symbols[before..].iter().take_while(|one| one.start < hit.start).count();
            let at_start =
                symbols[before..].iter().take_while(|one| one.start == hit.start).count();
            let last = symbols[..before + at_start].last();
            if let Some(symbol) = last.filter(|one| hit.end <= one.start + one.length) {
                let is_prefix = symbol.start == hit.start;
                let share = share(symbol);
                if is_prefix {
                    value += share * self.containers(number, symbol, symbols);
                }
                if is_prefix && symbol.start + symbol.length == hit.end {
                    let is_package = self
                        .other_words(number)
                        .any(|(_, other)| other.folded.as_deref() == Some(scored.path.folder()));
                    let weight = weights.definition + if is_package { PACKAGE } else { 0.0 };
                    named.push(self.named(symbol, share * weight, value, scored));
                    continue;
                }
                let defines =
                    if is_prefix { weights.definition_prefix } else { weights.definition_part };
                value += share * defines * self.factor(symbol.kind);
            } else if let Some(symbol) = symbols.get(before)
                && symbol.start + symbol.length <= hit.end
            {
                // An expression such as `fn \w+` matches more than the name.
                value += share(symbol) * weights.definition_part * self.factor(symbol.kind);
            }
            best = best.max(value);
        }
        (best, named)
    }

    fn named(&self, symbol: &StoredSymbol, weight: f32, rest: f32, scored: &Scored) -> Named {
        let value = weight * self.factor(symbol.kind) * nesting(symbol, scored.outer_kind(symbol));
        Named { symbol: *symbol, value, rest }
    }

    /// Returns the value of the best definition, and whether one has exactly the name in `atom`. A match of `sym:` covers
    /// longer names too.
    fn best_named(
        &mut self,
        mut named: Vec<Named>,
        atom: Option<&Atom>,
        scored: &Scored,
    ) -> Result<(f32, bool), Interrupted> {
        let query = self.query;
        let typed = atom.and_then(|atom| atom.literal.as_deref().zip(atom.folded.as_deref()));
        let has_typed_length =
            |one: &Named| typed.is_none_or(|(text, _)| text.len() == one.symbol.length as usize);
        named.order_by(|a, b| {
            let by_length = has_typed_length(b).cmp(&has_typed_length(a));
            by_length.then((b.value + b.rest).total_cmp(&(a.value + a.rest)))
        });
        let mut best = 0f32;
        let mut is_exact = false;
        for Named { symbol, value, rest } in named.into_iter().take(READ_DEFINITIONS) {
            if is_exact && value + rest <= best {
                continue;
            }
            let (head, name) = self.line_of(&symbol, scored)?;
            let outer = scored.outer_kind(&symbol);
            let declaration = Declaration { kind: symbol.kind, outer, head, name };
            let mut factor = declaration.visibility(scored.language, scored.path.written);
            match typed {
                Some((text, folded)) => {
                    let longer = longer_name(&declaration, folded, &query.weights);
                    is_exact |= longer.is_none();
                    factor *= longer.unwrap_or_else(|| declaration.spelling(text));
                }
                None => is_exact = true,
            }
            best = best.max(value * factor + rest);
        }
        Ok((best, is_exact))
    }

    /// Returns the text before a definition's name in its line, and the name. Both are cut at the ends of the piece in
    /// which the name starts, so that no further unit is read.
    fn line_of(
        &mut self,
        symbol: &StoredSymbol,
        scored: &Scored,
    ) -> Result<(&[u8], &[u8]), Interrupted> {
        let candidates = &self.segments[scored.segment as usize];
        let mut pieces = candidates.pieces_of(candidates.view.blobs.get(scored.blob));
        let piece = pieces.find(|(offset, piece)| symbol.start < offset + piece.length);
        let Some((offset, piece)) = piece else { return Ok((&[], &[])) };
        let text = self.piece_text(scored.segment, &piece)?;
        let (before, from) = text.split_at((symbol.start - offset) as usize);
        let before = &before[before.len().saturating_sub(HEAD_BYTES)..];
        let head = before.rsplit(|byte| *byte == b'\n').next().unwrap_or(before);
        Ok((head, &from[..from.len().min(symbol.length as usize)]))
    }

    /// Returns the words of the query other than this atom and keywords, with their numbers.
    fn other_words(&self, number: usize) -> impl Iterator<Item = (usize, &Atom)> {
        self.query.atoms.iter().enumerate().filter(move |(other, atom)| {
            *other != number && is_term(atom) && !self.query.wording.is_keyword(*other)
        })
    }

    /// Returns the factor for a kind of definition, which depends on the keywords in the query.
    fn factor(&self, kind: SymbolKind) -> f32 {
        let weights = &self.query.weights;
        match self.query.wording.asks_for(kind) {
            Some(true) => weights.declared,
            Some(false) => kind_factor(kind) * weights.other_kind,
            None => kind_factor(kind),
        }
    }

    /// Returns a bonus for other words of the query in the name of the enclosing definition.
    fn containers(&self, number: usize, symbol: &StoredSymbol, symbols: &[StoredSymbol]) -> f32 {
        let Some(outer) = symbol.container.and_then(|outer| symbols.get(outer as usize)) else {
            return 0.0;
        };
        let is_in_name = |(other, _): &(usize, &Atom)| {
            let hits = self.found(*other).map_or(&[][..], |found| &found.hits);
            let next = hits.get(hits.partition_point(|hit| hit.start < outer.start));
            next.is_some_and(|hit| hit.end <= outer.start + outer.length)
        };
        self.query.weights.container * self.other_words(number).filter(is_in_name).count() as f32
    }

    /// Returns a bonus for a definition or file whose name consists of several words of the query.
    fn joined(&mut self, scored: &Scored) -> Result<f32, Interrupted> {
        let query = self.query;
        let weights = &query.weights;
        let mut best = 0f32;
        for joined in &query.wording.joined {
            let is_all = joined.atoms.first().is_some_and(|first| {
                self.other_words(*first).all(|(other, _)| joined.atoms.contains(&other))
            });
            let mut longer = 0f32;
            let mut named = Vec::new();
            for symbol in scored.symbols.iter().filter(|symbol| symbol.length >= joined.length) {
                let share = || scored.coverage.factor(&scored.symbols, symbol);
                match self.joins(joined, symbol) {
                    Some(true) => {
                        let is_type = symbol.kind.is_type() && symbol.kind != SymbolKind::Impl;
                        let bonus = if is_all && is_type { SPELLED_TYPE } else { 0.0 };
                        let weight = share() * (weights.joined + bonus);
                        named.push(self.named(symbol, weight, 0.0, scored));
                    }
                    Some(false) => {
                        longer =
                            longer.max(share() * weights.joined_part * self.factor(symbol.kind));
                    }
                    None => {}
                }
            }
            let is_stem = joined.names.iter().any(|name| scored.path.is_called(name));
            let stem = if is_stem { weights.joined_stem } else { 0.0 };
            best = best.max(longer.max(self.best_named(named, None, scored)?.0) + stem);
        }
        Ok(best)
    }

    /// Returns `Some(true)` if a definition's name consists of these words in a row, `Some(false)` if it contains them
    /// and more, and `None` otherwise.
    fn joins(&self, joined: &Joined, symbol: &StoredSymbol) -> Option<bool> {
        let end = symbol.start + symbol.length;
        let mut at = symbol.start;
        for (place, atom) in joined.atoms.iter().enumerate() {
            let hits = &self.found(*atom)?.hits;
            // At most one character may separate two words. Any number of characters may precede the first word.
            let farthest = if place == 0 { end } else { at + 1 };
            let next = hits.get(hits.partition_point(|hit| hit.start < at))?;
            if next.start > farthest || next.end > end {
                return None;
            }
            at = next.end;
        }
        Some(at == end && symbol.length < joined.length + joined.atoms.len() as u32)
    }
}

fn folded(text: &[u8]) -> String {
    match str::from_utf8(text) {
        Ok(text) if text.is_ascii() => text.to_ascii_lowercase(),
        _ => fold(&String::from_utf8_lossy(text)),
    }
}

/// Returns the factor for a name that is longer than the folded term which it contains, or `None` if it is the term.
fn longer_name(declaration: &Declaration, term: &str, weights: &Weights) -> Option<f32> {
    if declaration.name.len() <= term.len() {
        return None;
    }
    let name = folded(declaration.name);
    let last = folded(declaration.last_name());
    let weight =
        if last.starts_with(term) { weights.definition_prefix } else { weights.definition_part };
    (name != term && last != term).then(|| weight / weights.definition.max(weight).max(1.0))
}

/// Returns whether an atom is a word such as `test` or `MockClient`.
fn asks_for_tests(atom: &Atom) -> bool {
    if !atom.positive {
        return false;
    }
    let text = atom.folded.as_deref().unwrap_or_default();
    ["test", "mock", "fake", "example"].iter().any(|word| text.starts_with(word))
}

pub(crate) fn is_term(atom: &Atom) -> bool {
    atom.positive && atom.in_content
}

pub(crate) fn word(hit: &Hit, weights: &Weights) -> f32 {
    match (hit.word_start, hit.word_end) {
        (true, true) => weights.whole_word,
        (true, false) | (false, true) => weights.word_edge,
        (false, false) => 0.0,
    }
}

fn best_word(found: Option<&AtomMatches>, weights: &Weights) -> f32 {
    let hits = found.into_iter().flat_map(|found| &found.hits);
    hits.take(WEIGHED_HITS).map(|hit| word(hit, weights)).fold(0.0, f32::max)
}

/// Returns the symbol whose name contains a range.
pub(crate) fn symbol_at(symbols: &[StoredSymbol], start: u32, end: u32) -> Option<&StoredSymbol> {
    symbols.get(symbol_index(symbols, start, end)?)
}

pub(super) fn symbol_index(symbols: &[StoredSymbol], start: u32, end: u32) -> Option<usize> {
    let index = symbols.partition_point(|symbol| symbol.start <= start).checked_sub(1)?;
    (end <= symbols[index].start + symbols[index].length).then_some(index)
}

struct ScoredPath<'a> {
    written: &'a [u8],
    folded: String,
    /// Start of the file's name in `folded`.
    base: usize,
}

impl<'a> ScoredPath<'a> {
    fn new(written: &'a [u8]) -> Self {
        let folded = folded(written);
        let base = folded.rfind('/').map_or(0, |slash| slash + 1);
        Self { written, folded, base }
    }

    /// Returns the name of the folder that holds the file.
    fn folder(&self) -> &str {
        self.folded[..self.base].rsplit('/').nth(1).unwrap_or_default()
    }

    fn stem(&self) -> &str {
        self.folded[self.base..].split('.').next().unwrap_or_default()
    }

    /// Returns whether the file's name without its extension is `name`, ignoring `_` and `-`.
    fn is_called(&self, name: &str) -> bool {
        let is_letter = |byte: &u8| !matches!(byte, b'_' | b'-');
        self.stem().bytes().filter(is_letter).eq(name.bytes().filter(is_letter))
    }

    fn score(&self, term: &str, weights: &Weights) -> f32 {
        if self.is_called(term) || &self.folded[self.base..] == term {
            return weights.stem;
        }
        let in_name = self.folded[self.base..].find(term).map(|at| self.base + at);
        let (at, value) = match in_name {
            Some(at) => (at, weights.base_name),
            None => match self.folded.find(term) {
                Some(at) => (at, weights.folder),
                None => return 0.0,
            },
        };
        let end = at + term.len();
        let is_folder = |at: usize| self.folded.as_bytes().get(at).is_none_or(|byte| *byte == b'/');
        if in_name.is_none() && (at == 0 || is_folder(at - 1)) && is_folder(end) {
            return weights.folder_name;
        }
        if self.is_edge(at) && self.is_edge(end) { value } else { value * weights.word_part }
    }

    /// Returns whether a word begins or ends here. `fileType` has two words.
    fn is_edge(&self, at: usize) -> bool {
        // If folding changed the length, places in the two texts cannot be compared.
        if self.written.len() != self.folded.len() || at == 0 || at >= self.written.len() {
            return true;
        }
        let before = self.written[at - 1];
        let after = self.written[at];
        let is_other = |byte: u8| byte.is_ascii() && !byte.is_ascii_alphanumeric();
        is_other(before)
            || is_other(after)
            || !before.is_ascii_uppercase() && after.is_ascii_uppercase()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_word_in_a_path_counts_more_by_itself() {
        let weights = Weights::default();
        let score = |path: &str, term| ScoredPath::new(path.as_bytes()).score(term, &weights);
        assert_eq!(score("container/ring/ring.go", "ring"), weights.stem);
        assert_eq!(score("a/Ring.Test.java", "ring.test.java"), weights.stem);
        assert_eq!(score("a/CookieJar.java", "jar"), weights.base_name);
        assert_eq!(score("a/cookie_jar.rs", "cookie"), weights.base_name);
        assert_eq!(score("src/string.rs", "ring"), weights.base_name * weights.word_part);
        assert_eq!(score("a/ObjectClient.rs", "object_client"), weights.stem);
        assert_eq!(score("a/ring/mod.rs", "ring"), weights.folder_name);
        assert_eq!(score("ring-buffer/mod.rs", "ring"), weights.folder);
        assert_eq!(score("strings/mod.rs", "ring"), weights.folder * weights.word_part);
        assert_eq!(score("a/b.rs", "ring"), 0.0);
    }
}
