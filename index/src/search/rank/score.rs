//! Scores verified documents by their path, their kind of file and their matches: definitions, whole words, terms close
//! together. The weights were tuned only on the first halves of the labelled sets in `benches/relevance/`.

use aeterna_query::About;

use super::weights::Weights;
use crate::languages::is_example;
use crate::search::compile::query::Atom;
use crate::search::compile::wording::Joined;
use crate::search::verify::verifier::{AtomMatches, Hit, Interrupted, Verified, Verifier};
use crate::segment::symbols::StoredSymbol;
use crate::segment::tables::flag;
use crate::symbols::SymbolKind;
use crate::trigram::fold;

/// Maximum number of matches of one atom that affect the score.
const WEIGHED_HITS: usize = 512;

/// Returns the weight of a kind of definition relative to functions and types.
fn kind_factor(kind: SymbolKind) -> f32 {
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

impl Verifier<'_> {
    /// Scores the document that was verified last, whose matches are still in `found`.
    pub(crate) fn score(&mut self, verified: &Verified) -> Result<f32, Interrupted> {
        if self.query.history.is_some() {
            return self.score_of_commit(verified);
        }
        if self.query.about != About::Code {
            return Ok(self.score_of_ticket(verified));
        }
        let candidates = &self.segments[verified.segment as usize];
        let document = candidates.view.documents.get(verified.document);
        let path = ScoredPath::new(candidates.view.path(verified.document));
        let last_hits = self.found.iter().flatten().filter_map(|found| found.hits.last());
        let symbols = match last_hits.map(|hit| hit.end).max() {
            Some(end) if !verified.hits.is_empty() => {
                self.stored_symbols(verified.segment, document.blob, end)?
            }
            _ => Vec::new(),
        };
        let (weights, wording) = (&self.query.weights, &self.query.wording);
        let mut score = 0.0;
        for (number, atom) in self.query.atoms.iter().enumerate() {
            if !atom.positive {
                continue;
            }
            let found = self.found(number);
            if wording.is_keyword(number) {
                score += found.map_or(0.0, |found| best_word(found, weights));
                continue;
            }
            let content = found.map_or(0.0, |found| self.best_hit(number, found, &symbols));
            let in_path = atom.folded.as_deref().map_or(0.0, |text| path.score(text, weights));
            score += content.max(in_path) + 0.5 * content.min(in_path);
        }
        score += self.joined(&symbols, &path);
        score += self.proximity();
        score += weights.count * (1.0 + verified.count as f32).ln().min(5.0);
        score += weights.depth * path.folded.matches('/').count().min(10) as f32;
        for (bit, weight) in [
            (flag::VENDORED, weights.vendored),
            (flag::GENERATED, weights.generated),
            (flag::TEST, weights.test),
            (flag::DOCUMENTATION, weights.documentation),
        ] {
            if document.flags & bit != 0 {
                score += weight;
            }
        }
        if document.flags & flag::TEST == 0 && is_example(path.written) {
            score += weights.example;
        }
        Ok(score)
    }

    fn best_hit(&self, number: usize, found: &AtomMatches, symbols: &[StoredSymbol]) -> f32 {
        let weights = &self.query.weights;
        let mut best = 0f32;
        // Number of symbols that start before the hit. Hits ascend, so one pass over the symbols serves all of them.
        let mut before = 0;
        for hit in found.hits.iter().take(WEIGHED_HITS) {
            let mut value = word(hit, weights);
            before += symbols[before..].iter().take_while(|one| one.start < hit.start).count();
            let at_start =
                symbols[before..].iter().take_while(|one| one.start == hit.start).count();
            let last = symbols[..before + at_start].last();
            if let Some(symbol) = last.filter(|one| hit.end <= one.start + one.length) {
                let end = symbol.start + symbol.length;
                let defines = match (symbol.start == hit.start, end == hit.end) {
                    (true, true) => weights.definition,
                    (true, false) => weights.definition_prefix,
                    _ => weights.definition_part,
                };
                value += defines * self.factor(symbol.kind);
                if symbol.start == hit.start {
                    value += self.containers(number, symbol, symbols);
                }
            } else if let Some(symbol) = symbols.get(before)
                && symbol.start + symbol.length <= hit.end
            {
                // An expression such as `fn \w+` matches more than the name.
                value += weights.definition_part * self.factor(symbol.kind);
            }
            best = best.max(value);
        }
        best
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
        let others = self.query.atoms.iter().enumerate().filter(|(other, atom)| {
            *other != number && is_term(atom) && !self.query.wording.is_keyword(*other)
        });
        let is_in_name = |(other, _): &(usize, &Atom)| {
            let hits = self.found(*other).map_or(&[][..], |found| &found.hits);
            let next = hits.get(hits.partition_point(|hit| hit.start < outer.start));
            next.is_some_and(|hit| hit.end <= outer.start + outer.length)
        };
        self.query.weights.container * others.filter(is_in_name).count() as f32
    }

    /// Returns a bonus for a definition or file whose name consists of several words of the query.
    fn joined(&self, symbols: &[StoredSymbol], path: &ScoredPath) -> f32 {
        let weights = &self.query.weights;
        let of_run = |joined: &Joined| {
            let long = symbols.iter().filter(|symbol| symbol.length >= joined.length);
            let named = long.map(|symbol| match self.joins(joined, symbol) {
                Some(true) => weights.joined * self.factor(symbol.kind),
                Some(false) => weights.joined_part * self.factor(symbol.kind),
                None => 0.0,
            });
            let stem = match joined.names.iter().any(|name| path.is_called(name)) {
                true => weights.joined_stem,
                false => 0.0,
            };
            named.fold(0.0, f32::max) + stem
        };
        self.query.wording.joined.iter().map(of_run).fold(0.0, f32::max)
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

    pub(crate) fn proximity(&self) -> f32 {
        let lists: Vec<&[Hit]> = self
            .query
            .atoms
            .iter()
            .enumerate()
            .filter(|(_, atom)| is_term(atom))
            .filter_map(|(number, _)| self.found(number))
            .map(|found| &found.hits[..found.hits.len().min(WEIGHED_HITS)])
            .filter(|hits| !hits.is_empty())
            .collect();
        let mut total = 0.0;
        for pair in lists.windows(2) {
            total += closeness(pair[0], pair[1], &self.query.weights);
        }
        total / (lists.len().saturating_sub(1)).max(1) as f32
    }
}

pub(crate) fn is_term(atom: &Atom) -> bool {
    atom.positive && atom.in_content
}

/// Returns the bonus of the closest pair from two ascending lists. A pair is adjacent only if the hit of `first` comes
/// first.
fn closeness(first: &[Hit], second: &[Hit], weights: &Weights) -> f32 {
    let mut best = 0f32;
    let mut at = 0;
    for hit in first {
        while at < second.len() && second[at].start < hit.start {
            at += 1;
        }
        let neighbours = second[at.saturating_sub(1)..].iter().take(2);
        for other in neighbours {
            let value =
                if other.start >= hit.end && other.start - hit.end <= 2 && other.line == hit.line {
                    weights.adjacent
                } else if other.line == hit.line {
                    weights.same_line
                } else if other.line.abs_diff(hit.line) <= 3 {
                    weights.near
                } else {
                    0.0
                };
            best = best.max(value);
        }
    }
    best
}

pub(crate) fn word(hit: &Hit, weights: &Weights) -> f32 {
    match (hit.word_start, hit.word_end) {
        (true, true) => weights.whole_word,
        (true, false) | (false, true) => weights.word_edge,
        (false, false) => 0.0,
    }
}

fn best_word(found: &AtomMatches, weights: &Weights) -> f32 {
    found.hits.iter().take(WEIGHED_HITS).map(|hit| word(hit, weights)).fold(0.0, f32::max)
}

/// Returns the symbol whose name contains a range.
pub(crate) fn symbol_at(symbols: &[StoredSymbol], start: u32, end: u32) -> Option<&StoredSymbol> {
    let after = symbols.partition_point(|symbol| symbol.start <= start);
    let symbol = symbols.get(after.checked_sub(1)?)?;
    (end <= symbol.start + symbol.length).then_some(symbol)
}

struct ScoredPath<'a> {
    written: &'a [u8],
    folded: String,
    /// Start of the file's name in `folded`.
    base: usize,
}

impl<'a> ScoredPath<'a> {
    fn new(written: &'a [u8]) -> Self {
        let folded = fold(&String::from_utf8_lossy(written));
        let base = folded.rfind('/').map_or(0, |slash| slash + 1);
        Self { written, folded, base }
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
        let (before, after) = (self.written[at - 1], self.written[at]);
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
