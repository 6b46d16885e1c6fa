//! Scores the places at which several words of a query meet: a few lines, or a definition with its container and path.
//!
//! The frequency of a word in the index differs between shards and between callers, so it cannot be part of a score.
//! Instead, a longer word counts as rarer, and lines are examined only around the word with the fewest matches in the
//! document.

use smallvec::SmallVec;

use super::score::{is_term, symbol_index};
use super::weights::{ALL_WORDS, PART_OF_WORD, Weights};
use crate::search::compile::query::{Atom, Compiled};
use crate::search::verify::verifier::{AtomMatches, Hit, Verifier};
use crate::segment::symbols::StoredSymbol;

/// Further terms of a query do not affect the closeness.
const MAX_TERMS: usize = 32;
/// Words of this many bytes and more are equally rare, and so are regular expressions.
const RARE_BYTES: usize = 8;
/// A word of at most this many bytes counts only as a whole word.
const SHORT_BYTES: usize = 2;
/// Maximum number of bytes between two adjacent terms, as in `a = b`.
const ADJACENT_BYTES: u32 = 3;
/// Maximum distance of two terms that count as being in one line. A minified file has all terms in one line.
const LINE_BYTES: u32 = 120;
/// Maximum distance of two terms that are near each other, in lines and in bytes.
const NEAR_LINES: u32 = 3;
const NEAR_BYTES: u32 = 400;

/// Returns a number that is higher for a term that is probably rarer.
pub(super) fn rarity(atom: &Atom) -> usize {
    atom.folded.as_ref().map_or(RARE_BYTES, |text| text.len().clamp(1, RARE_BYTES))
}

/// Returns the matches of the term that has the fewest in a document, but at least one.
pub(crate) fn fewest_hits<'f>(query: &Compiled, found: &'f [Option<AtomMatches>]) -> &'f [Hit] {
    let terms = query.atoms.iter().zip(found).filter(|(atom, _)| is_term(atom));
    let terms = terms.filter_map(|(_, found)| found.as_ref()).filter(|found| found.count > 0);
    terms.min_by_key(|found| found.count).map_or(&[], |found| &found.hits)
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Distance {
    Far,
    Near,
    Line,
}

fn distance(earlier: &Hit, later: &Hit) -> Distance {
    match (later.line.saturating_sub(earlier.line), later.start.saturating_sub(earlier.end)) {
        (0, ..=LINE_BYTES) => Distance::Line,
        (..=NEAR_LINES, ..=NEAR_BYTES) => Distance::Near,
        _ => Distance::Far,
    }
}

struct Term {
    atom: usize,
    rarity: usize,
    /// Whether it is one of the query's several words.
    is_word: bool,
    /// Its latest match in the pass over the document.
    last: Option<Hit>,
}

impl Term {
    fn in_line_of(&self, end: &Hit) -> Option<&Hit> {
        self.last.as_ref().filter(|last| distance(last, end) == Distance::Line)
    }
}

fn is_whole(hit: &Hit) -> bool {
    hit.word_start && hit.word_end
}

impl Verifier<'_> {
    /// Returns the bonus for the lines in which the terms are closest together. `hits` are those of all atoms.
    pub(super) fn closeness(&self, hits: &[Hit]) -> f32 {
        let query = self.query;
        let atoms = query.atoms.iter().enumerate().filter(|(_, atom)| is_term(atom));
        let terms = atoms.take(MAX_TERMS).map(|(number, atom)| Term {
            atom: number,
            rarity: rarity(atom),
            is_word: query.wording.words.contains(&number),
            last: None,
        });
        let mut terms: SmallVec<[Term; 4]> = terms.collect();
        if terms.len() < 2 {
            return 0.0;
        }
        let Some(rarest) = fewest_hits(query, &self.found).first() else { return 0.0 };
        let mut best = 0f32;
        let mut anchor = None;
        for hit in hits {
            let term = terms.iter_mut().find(|term| term.atom == usize::from(hit.atom));
            let Some(term) = term.filter(|term| term.rarity > SHORT_BYTES || is_whole(hit)) else {
                continue;
            };
            term.last = Some(*hit);
            if hit.atom == rarest.atom {
                anchor = Some(hit);
            }
            if anchor.is_some_and(|anchor| distance(anchor, hit) != Distance::Far) {
                best = best.max(links(&terms, hit, &query.weights) + all_words(&terms, hit));
            }
        }
        best
    }
}

/// Returns the mean weight for the distance of each term from the match at which the lines end. Rare terms count more.
fn links(terms: &[Term], end: &Hit, weights: &Weights) -> f32 {
    let are_adjacent = |pair: &[Term]| match (pair[0].in_line_of(end), pair[1].in_line_of(end)) {
        (Some(first), Some(second)) => {
            second.start.checked_sub(first.end).is_some_and(|gap| gap <= ADJACENT_BYTES)
        }
        _ => false,
    };
    let mut sum = 0f32;
    let mut strongest = 0f32;
    let mut own = 0;
    let mut all = 0;
    for (place, term) in terms.iter().enumerate() {
        all += term.rarity;
        if term.atom == usize::from(end.atom) {
            own = term.rarity;
            continue;
        }
        let neighbours = &terms[place.saturating_sub(1)..terms.len().min(place + 2)];
        let link = match term.last.map_or(Distance::Far, |last| distance(&last, end)) {
            Distance::Line if neighbours.windows(2).any(are_adjacent) => weights.adjacent,
            Distance::Line => weights.same_line,
            Distance::Near => weights.near,
            Distance::Far => 0.0,
        };
        sum += link * term.rarity as f32;
        strongest = strongest.max(link);
    }
    (sum + strongest * own as f32) / all as f32
}

/// Returns the bonus for a line with all of several words.
fn all_words(terms: &[Term], end: &Hit) -> f32 {
    let factors = terms.iter().filter(|term| term.is_word).map(|term| match term.in_line_of(end) {
        Some(hit) if is_whole(hit) => 1.0,
        Some(_) => PART_OF_WORD,
        None => 0.0,
    });
    ALL_WORDS * factors.reduce(f32::min).unwrap_or(0.0)
}

/// Says how many of several words describe each definition of a document, by its name, its container or its path.
#[derive(Default)]
pub(super) struct Coverage {
    /// For each symbol, a bit for each word in its name.
    in_name: Vec<u32>,
    in_path: u32,
    words: usize,
}

impl Coverage {
    pub(super) fn new(verifier: &Verifier, symbols: &[StoredSymbol], folded_path: &str) -> Self {
        let query = verifier.query;
        let words = &query.wording.words;
        if words.is_empty() {
            return Self::default();
        }
        let mut in_name = vec![0; symbols.len()];
        let mut in_path = 0;
        for (number, bit) in words.iter().zip((0..u32::BITS).map(|place| 1_u32 << place)) {
            if query.atoms[*number].folded.as_deref().is_some_and(|word| folded_path.contains(word))
            {
                in_path |= bit;
            }
            for hit in verifier.found(*number).into_iter().flat_map(|found| &found.hits) {
                if let Some(index) = symbol_index(symbols, hit.start, hit.end) {
                    in_name[index] |= bit;
                }
            }
        }
        Self { in_name, in_path, words: words.len() }
    }

    fn count(&self, index: usize, symbol: &StoredSymbol) -> usize {
        let in_name = |index: usize| self.in_name.get(index).copied().unwrap_or(0);
        let in_container = symbol.container.map_or(0, |outer| in_name(outer as usize));
        (in_name(index) | in_container | self.in_path).count_ones() as usize
    }

    /// Returns the factor for a definition. One that has only one of two words is worth less than a line with both.
    pub(super) fn factor(&self, symbols: &[StoredSymbol], symbol: &StoredSymbol) -> f32 {
        if self.words == 0 {
            return 1.0;
        }
        let index = symbol_index(symbols, symbol.start, symbol.start);
        let count = index.map_or(0, |index| self.count(index, symbol));
        (count as f32 / self.words as f32).powi(2)
    }

    /// Returns the bonus of a line with all words if they all describe one definition.
    pub(super) fn bonus(&self, symbols: &[StoredSymbol]) -> f32 {
        let mut named = self.in_name.iter().zip(symbols).enumerate();
        let has_all = named
            .any(|(index, (words, symbol))| *words != 0 && self.count(index, symbol) == self.words);
        if has_all { ALL_WORDS } else { 0.0 }
    }
}
