//! Measures how much of a message a template covers in order.
//!
//! Each token that both have scores its weight. Tokens of the template that the message lacks cost most of theirs, and
//! so does text of the message where the template has no hole. The best path is found by dynamic programming over the
//! pairs of equal tokens.

use std::ops::Range;

use super::message::{Message, weight};
use super::template::{Template, is_word};

/// Cost of a token that the message lacks, relative to its weight.
const MISSING: f32 = 0.7;
/// Maximum cost of the missing tokens at one end, since people paste parts of messages.
const MAX_MISSING_END: f32 = 14.0;
/// Cost of text between two tokens that have no hole between them: once, and relative to its weight.
const INSERTION: f32 = 4.0;
const INSERTED: f32 = 0.5;
const FILLED_HOLE: f32 = 1.0;
/// Cost of a hole without a value, and of a message that goes on where the template ends.
const MISFIT: f32 = 2.0;
const OTHER_CASE: f32 = 0.9;
/// Maximum number of pairs of equal tokens. The time grows with its square.
const MAX_PAIRS: usize = 400;
const MIN_WORDS: usize = 2;

/// Indexes of two equal tokens.
#[derive(Clone, Copy, Debug)]
pub(super) struct Pair {
    pub message: usize,
    pub template: usize,
}

#[derive(Debug)]
pub(super) struct Fit {
    pub score: f32,
    pub pairs: Vec<Pair>,
    /// Number of words among the pairs.
    pub words: usize,
    /// Whether the message has every word of the literals that it shares a word with.
    pub is_whole: bool,
    /// Whether the template has a hole wherever the message has other text.
    pub is_tight: bool,
}

impl Fit {
    pub(super) fn covered(&self) -> impl Iterator<Item = usize> {
        self.pairs.iter().map(|pair| pair.message)
    }
}

pub(super) fn fit(message: &Message<'_>, template: &Template<'_>) -> Option<Fit> {
    let is_of_word = |pair: &&Pair| is_word(template.tokens[pair.template].text);
    let all = equal_tokens(message, template);
    if all.iter().filter(is_of_word).count() < MIN_WORDS {
        return None;
    }
    let (score, pairs) = Costs::new(message, template).best_path(&all)?;
    let words: Vec<Pair> = pairs.iter().filter(is_of_word).copied().collect();
    let lacks = |index: usize| {
        let token = &template.tokens[index];
        is_word(token.text)
            && token.text.len() > 1
            && words.iter().any(|pair| template.tokens[pair.template].argument == token.argument)
            && words.iter().all(|pair| pair.template != index)
    };
    let is_whole = template.is_string && !(0..template.tokens.len()).any(lacks);
    let is_tight = is_tight(message, template, &pairs);
    (words.len() >= MIN_WORDS).then_some(Fit {
        score,
        words: words.len(),
        pairs,
        is_whole,
        is_tight,
    })
}

/// Returns the pairs in the order of the template. Punctuation is left out if there are too many.
fn equal_tokens(message: &Message<'_>, template: &Template<'_>) -> Vec<Pair> {
    let mut pairs = Vec::new();
    for (index, token) in template.tokens.iter().enumerate() {
        let all = message.tokens.iter().enumerate();
        let equal = all.filter(|(_, other)| other.text.eq_ignore_ascii_case(token.text));
        pairs.extend(equal.map(|(message, _)| Pair { message, template: index }));
    }
    if pairs.len() > MAX_PAIRS {
        pairs.retain(|pair| is_word(template.tokens[pair.template].text));
        pairs.truncate(MAX_PAIRS);
    }
    pairs
}

fn is_tight(message: &Message<'_>, template: &Template<'_>, pairs: &[Pair]) -> bool {
    let (Some(first), Some(last)) = (pairs.first(), pairs.last()) else { return false };
    let holes = |pair: &Pair| template.tokens[pair.template].holes;
    let has_words =
        |tokens: Range<usize>| message.tokens[tokens].iter().any(|token| is_word(token.text));
    (holes(first) > 0 || !has_words(0..first.message))
        && (template.holes > holes(last) || !has_words(last.message + 1..message.tokens.len()))
        && pairs.iter().zip(&pairs[1..]).all(|(one, next)| {
            holes(next) > holes(one) || !has_words(one.message + 1..next.message)
        })
}

struct Costs<'a> {
    message: &'a Message<'a>,
    template: &'a Template<'a>,
    /// The weight of all tokens before each index.
    message_sums: Vec<f32>,
    template_sums: Vec<f32>,
}

impl<'a> Costs<'a> {
    fn new(message: &'a Message<'a>, template: &'a Template<'a>) -> Self {
        let message_sums = sums(message.tokens.iter().map(|token| token.weight));
        let template_sums = sums(template.tokens.iter().map(|token| weight(token.text)));
        Self { message, template, message_sums, template_sums }
    }

    fn best_path(&self, pairs: &[Pair]) -> Option<(f32, Vec<Pair>)> {
        // For each pair, the best score of a path that ends there, and the pair before it on that path.
        let mut paths: Vec<(f32, Option<usize>)> = Vec::with_capacity(pairs.len());
        for pair in pairs {
            let mut best = (-self.before(*pair), None);
            for (index, (earlier, (score, _))) in pairs.iter().zip(&paths).enumerate() {
                if earlier.message < pair.message && earlier.template < pair.template {
                    let score = score - self.between(*earlier, *pair);
                    if score > best.0 {
                        best = (score, Some(index));
                    }
                }
            }
            paths.push((best.0 + self.gain(*pair), best.1));
        }
        let ends = pairs.iter().zip(&paths).map(|(pair, (score, _))| score - self.after(*pair));
        let (last, score) = ends.enumerate().max_by(|a, b| a.1.total_cmp(&b.1))?;
        let backwards = std::iter::successors(Some(last), |index| paths[*index].1);
        let mut path: Vec<Pair> = backwards.map(|index| pairs[index]).collect();
        path.reverse();
        Some((score, path))
    }

    fn gain(&self, pair: Pair) -> f32 {
        let token = &self.message.tokens[pair.message];
        match token.text == self.template.tokens[pair.template].text {
            true => token.weight,
            false => token.weight * OTHER_CASE,
        }
    }

    fn missing(&self, tokens: Range<usize>) -> f32 {
        MISSING * (self.template_sums[tokens.end] - self.template_sums[tokens.start])
    }

    fn before(&self, first: Pair) -> f32 {
        let tokens = &self.template.tokens;
        let argument = tokens[first.template].argument;
        let start = tokens.partition_point(|token| token.argument < argument);
        self.missing(start..first.template).min(MAX_MISSING_END)
    }

    fn between(&self, one: Pair, next: Pair) -> f32 {
        let tokens = &self.template.tokens;
        let has_hole = tokens[next.template].holes > tokens[one.template].holes;
        let inserted = self.message_sums[next.message] - self.message_sums[one.message + 1];
        let gap = match (has_hole, next.message > one.message + 1) {
            (true, true) => FILLED_HOLE,
            (true, false) => MISFIT,
            (false, true) => INSERTION + INSERTED * inserted,
            (false, false) => 0.0,
        };
        gap + self.missing(one.template + 1..next.template)
    }

    fn after(&self, last: Pair) -> f32 {
        let token = &self.template.tokens[last.template];
        let end = self.template.tokens.partition_point(|other| other.argument <= token.argument);
        let is_misfit = match last.message + 1 < self.message.tokens.len() {
            true => !self.template.has_hole_after(last.template),
            false => token.precedes_placeholder,
        };
        let missing = self.missing(last.template + 1..end).min(MAX_MISSING_END);
        if is_misfit { missing + MISFIT } else { missing }
    }
}

fn sums(weights: impl Iterator<Item = f32>) -> Vec<f32> {
    let running = weights.scan(0.0, |sum, weight| {
        *sum += weight;
        Some(*sum)
    });
    std::iter::once(0.0).chain(running).collect()
}

#[cfg(test)]
mod tests {
    use aeterna_node_api::pasted::LogMessage;

    use super::*;
    use crate::pasted::template::templates;

    fn fit_of(text: &str, code: &str) -> Fit {
        let mut log = LogMessage::default();
        log.text = text.to_owned();
        fit(&Message::new(&log), &templates(code)[0]).unwrap()
    }

    #[test]
    fn the_format_that_printed_a_message_fits_best() {
        let text = "cannot lease volume vol-7 to node 12";
        let right = fit_of(text, r#"f("cannot lease volume %s to node %d")"#);
        assert!(right.is_whole && right.is_tight && right.words == 5, "{right:?}");
        for other in [
            r#"f("cannot lease volume %s")"#,
            r#"f("cannot lease volume to node")"#,
            r#"f("cannot lease volume %s to node %d twice")"#,
            r#"f("cannot lease volume " + v + " to node " + n + " again")"#,
            r#"f("to node %d: cannot lease volume %s")"#,
            r#"f("Cannot lease volume %s to node %d")"#,
        ] {
            assert!(fit_of(text, other).score < right.score, "{other}");
        }
        assert!(fit_of(text, r#"x = v ? 'cannot lease volume ' + v : 'no volume'"#).is_whole);
        assert!(!fit_of(text, r#"f("cannot lease volume")"#).is_tight);
        assert!(!fit_of(text, r#"f("cannot lease volume %s now")"#).is_whole);
        assert!(fit_of(text, r#"f("cannot lease volume", "size", n)"#).is_whole);
    }
}
