//! Tells from a text alone that a pattern cannot match in it, which is far cheaper than parsing.

use std::collections::BTreeSet;

use ast_grep_core::matcher::PatternNode;
use memchr::memmem::Finder;

use super::optional;
use super::scanner::is_word;
use super::shape_pattern::is_for_several;
use crate::grammar::Grammar;

/// The grammars in which a token is written as its kind is named, and only [`COMMENTS`] may stand between any two.
const REGULAR: [&str; 9] =
    ["C", "C++", "Rust", "Go", "Java", "Python", "JavaScript", "TypeScript", "TSX"];
const COMMENTS: [&[u8]; 4] = [b"//", b"/*", b"#", b"<!--"];
/// Number of bytes and keywords between two tokens after which a place counts as a possible match.
const MAX_SKIPPED: usize = 256;

pub(super) struct Tokens {
    /// For each reading of a pattern, the runs that all its matches have.
    readings: Vec<Vec<Run>>,
    keywords: BTreeSet<&'static [u8]>,
}

/// Tokens between which the matcher skips only comments, punctuation, keywords and [`optional`] parts.
struct Run {
    first: Finder<'static>,
    tokens: Vec<Token>,
}

impl PartialEq for Run {
    fn eq(&self, other: &Self) -> bool {
        self.tokens == other.tokens
    }
}

#[derive(PartialEq)]
struct Token {
    text: Vec<u8>,
    is_whole_word: bool,
}

impl Tokens {
    /// `code` is the text of the pattern.
    pub(super) fn new(grammar: &'static Grammar, readings: &[&PatternNode], code: &str) -> Self {
        let mut all = Self { readings: Vec::new(), keywords: BTreeSet::new() };
        if !REGULAR.contains(&grammar.name()) {
            all.readings.push(Vec::new());
            return all;
        }
        let language = grammar.language();
        let kinds = (0..language.node_kind_count()).filter_map(|id| u16::try_from(id).ok());
        let unnamed = kinds.filter(|id| !language.node_kind_is_named(*id));
        let names = unnamed.filter_map(|id| language.node_kind_for_id(id));
        all.keywords.extend(names.flat_map(|name| name.as_bytes().split(|byte| !is_word(*byte))));
        for reading in readings {
            let mut lists = vec![Vec::new()];
            let mut runs = Vec::new();
            collect(grammar, reading, true, &mut lists);
            if optional::may_have_supertypes(grammar.name(), code) {
                lists = lists.into_iter().flatten().map(|token| vec![token]).collect();
            }
            for tokens in lists {
                let Some(first) = tokens.first() else { continue };
                let run = Run { first: Finder::new(&first.text).into_owned(), tokens };
                // The tree lacks some parts of the text, such as the prefix of a raw string.
                if all.has(&run, code.as_bytes()) {
                    runs.push(run);
                }
            }
            runs.sort_by_key(|run| std::cmp::Reverse(run.tokens[0].text.len()));
            if !all.readings.contains(&runs) {
                all.readings.push(runs);
            }
        }
        all
    }

    pub(super) fn may_match(&self, text: &[u8]) -> bool {
        self.readings.iter().any(|runs| runs.iter().all(|run| self.has(run, text)))
    }

    fn has(&self, run: &Run, text: &[u8]) -> bool {
        run.first.find_iter(text).any(|at| self.may_start(&run.tokens, &text[at..]))
    }

    fn may_start(&self, tokens: &[Token], mut text: &[u8]) -> bool {
        let mut place = 0;
        let mut skipped = 0;
        while let Some(token) = tokens.get(place) {
            let is_comment = COMMENTS.iter().any(|start| text.starts_with(start));
            if is_comment || skipped == MAX_SKIPPED || text.first().is_some_and(|it| !it.is_ascii())
            {
                return true;
            }
            let goes_on =
                |rest: &[u8]| rest.first().is_some_and(|it| it.is_ascii() && is_word(*it));
            let rest = text.strip_prefix(token.text.as_slice());
            if let Some(rest) = rest.filter(|rest| !token.is_whole_word || !goes_on(rest)) {
                (text, place, skipped) = (rest, place + 1, 0);
                continue;
            }
            if place > 0 && optional::may_start(text) {
                return true;
            }
            let word = text.iter().take(MAX_SKIPPED).take_while(|it| goes_on(&[**it])).count();
            if place == 0 || text.is_empty() || word > 0 && !self.keywords.contains(&text[..word]) {
                return false;
            }
            (text, skipped) = (&text[word.max(1)..], skipped + 1);
        }
        true
    }
}

/// Appends the tokens of a node to the last list, and starts a new list wherever other code may follow. The matcher
/// ignores keywords and punctuation after `$$$`, which clears `is_needed`.
fn collect(grammar: &Grammar, node: &PatternNode, is_needed: bool, lists: &mut Vec<Vec<Token>>) {
    match node {
        PatternNode::Terminal { text, is_named, kind_id } => {
            let kind = grammar.language().node_kind_for_id(*kind_id).unwrap_or_default();
            let is_word = text.bytes().all(is_word);
            let is_sign = text.bytes().all(|byte| byte.is_ascii_punctuation());
            let is_fixed = *is_named || is_needed && kind == text && (is_word || is_sign);
            if is_fixed
                && !text.is_empty()
                && let Some(list) = lists.last_mut()
            {
                let is_whole_word = is_word && (!is_named || kind.ends_with("identifier"));
                list.push(Token { text: text.as_bytes().to_vec(), is_whole_word });
                return;
            }
        }
        PatternNode::Internal { children, .. } => {
            let mut is_needed = true;
            for child in children {
                collect(grammar, child, is_needed, lists);
                is_needed &= !is_for_several(child);
            }
        }
        PatternNode::MetaVar { .. } => {}
    }
    lists.push(Vec::new());
}
