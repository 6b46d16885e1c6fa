//! Matches the text of a pattern with the tokens of a node.
//!
//! A grammar gives the same tokens different trees at different places, and no list of [contexts](super::contexts) has
//! them all. Here the file's own tree decides where tokens and nodes end, so code is always found by its own text.

use std::ops::Range;

use ast_grep_core::meta_var::MetaVariable;
use tree_sitter::{Node, TreeCursor};

use super::Unparsed;
use super::scanner::is_word;
use super::variables::{PatternText, Variable, stands_for_several};

/// Limit on the steps for one node. Each `$$$` multiplies the ways in which a pattern may match.
const MAX_STEPS: usize = 1 << 20;
/// Number of steps between two calls of `stop`.
const STEPS_PER_CHECK: usize = 4096;
/// The ends of the kinds that are the text within a string or comment. A name does not match them.
const TEXTS: [&str; 9] = [
    "content",
    "fragment",
    "text",
    "character",
    "regex_pattern",
    "regex_flags",
    "doc_comment",
    "doc_body",
    "doc_string",
];

pub(super) fn is_text(kind: &str) -> bool {
    kind == "bare_string" || TEXTS.iter().any(|end| kind.ends_with(end))
}

pub(super) struct Spelling<'a> {
    pattern: &'a PatternText,
    /// Whether a node may go on after the pattern, as a class does after `class $A`.
    is_incomplete: bool,
    text: &'a [u8],
    stop: &'a dyn Fn() -> bool,
    values: Vec<(&'a str, Range<usize>)>,
    steps: usize,
    /// The value of `steps` at which the current node is given up.
    last_step: usize,
}

/// The progress of a match.
#[derive(Clone)]
struct Place<'t> {
    /// At the next node to match, unless `is_done`.
    cursor: TreeCursor<'t>,
    is_done: bool,
    depth: usize,
    /// Number of the root's children that have matched.
    children: usize,
    in_pattern: usize,
    in_text: usize,
    /// The end of the root.
    end: usize,
}

impl Place<'_> {
    /// Moves behind the current node, and returns whether a sibling follows it.
    fn pass(&mut self) -> bool {
        let depth = self.depth;
        self.in_text = self.cursor.node().end_byte();
        while !self.cursor.goto_next_sibling() {
            if !self.cursor.goto_parent() {
                self.is_done = true;
                return false;
            }
            self.depth -= 1;
        }
        self.children += usize::from(self.depth == 1);
        self.depth == depth
    }
}

impl<'a> Spelling<'a> {
    pub(super) fn new(
        pattern: &'a PatternText,
        is_incomplete: bool,
        text: &'a [u8],
        stop: &'a dyn Fn() -> bool,
    ) -> Self {
        Self { pattern, is_incomplete, text, stop, values: Vec::new(), steps: 0, last_step: 0 }
    }

    pub(super) fn matches(&mut self, node: Node<'_>) -> Result<bool, Unparsed> {
        if !node.is_named() || !self.has_same_ends(node) || is_text(node.kind()) {
            return Ok(false);
        }
        self.values.clear();
        self.last_step = self.steps + MAX_STEPS;
        self.match_rest(Place {
            cursor: node.walk(),
            is_done: false,
            depth: 0,
            children: 0,
            in_pattern: 0,
            in_text: node.start_byte(),
            end: node.end_byte(),
        })
    }

    /// Returns the bytes of a variable in the last match.
    pub(super) fn value(&self, name: &str) -> Option<Range<usize>> {
        self.values.iter().find(|(other, _)| *other == name).map(|(_, range)| range.clone())
    }

    fn text(&self, range: Range<usize>) -> &'a [u8] {
        self.text.get(range).unwrap_or_default()
    }

    fn rest(&self, place: &Place<'_>) -> &'a [u8] {
        self.pattern.code.as_bytes().get(place.in_pattern..).unwrap_or_default()
    }

    /// Rules out most nodes by their first and last byte.
    fn has_same_ends(&self, node: Node<'_>) -> bool {
        let (code, text) =
            (self.pattern.code.as_bytes(), self.text(node.byte_range()).trim_ascii());
        let ends_with_variable =
            self.pattern.variables.last().is_some_and(|last| last.range.end == code.len());
        (matches!(code, [b'$' | b'\\', ..]) || code.first() == text.first())
            && (self.is_incomplete
                || ends_with_variable
                || code.last() == text.last()
                || text.ends_with(b";"))
    }

    fn step(&mut self) -> Result<(), Unparsed> {
        self.steps += 1;
        if self.steps.is_multiple_of(STEPS_PER_CHECK) && (self.stop)() {
            return Err(Unparsed::Stopped);
        }
        if self.steps > self.last_step { Err(Unparsed::TooComplex) } else { Ok(()) }
    }

    fn match_rest(&mut self, mut place: Place<'_>) -> Result<bool, Unparsed> {
        loop {
            self.step()?;
            let node = place.cursor.node();
            // The tree lacks some parts of the text, such as the prefix of a raw string.
            let next = if place.is_done { place.end } else { node.start_byte() };
            if !self.take(self.text(place.in_text..next).trim_ascii(), next, &mut place) {
                return Ok(false);
            }
            place.in_text = next;
            let rest = self.rest(&place).trim_ascii_start();
            if place.is_done {
                return Ok(rest.is_empty());
            }
            let (text, end) = (self.text(node.byte_range()), node.end_byte());
            let is_comment = place.depth > 0 && node.is_extra() && !node.is_error();
            if is_comment || text.is_empty() || !node.is_named() && text.trim_ascii().is_empty() {
                // A comment that the pattern lacks is skipped, except around the match: that is then an inner node.
                let is_around = place.in_pattern == 0 || rest.is_empty() && !self.is_incomplete;
                if !self.take(text.trim_ascii(), end, &mut place) && is_around {
                    return Ok(false);
                }
                place.pass();
                continue;
            }
            if rest.is_empty() {
                let may_end = self.is_incomplete || text == b";" && end == place.end;
                return Ok(may_end && place.depth == 1 && place.children > 1);
            }
            let pattern = self.pattern;
            if let Some(variable) = pattern.variable_at(pattern.code.len() - rest.len())
                && self.match_variable(variable, place.clone())?
            {
                return Ok(true);
            }
            if place.cursor.goto_first_child() {
                place.depth += 1;
                continue;
            }
            // White space is a part of the text in a string, unless the pattern ends with it.
            let is_exact = node.is_named() && rest != text.trim_ascii();
            if !self.take(if is_exact { text } else { text.trim_ascii() }, end, &mut place) {
                return Ok(false);
            }
            place.pass();
        }
    }

    /// Moves behind a token that ends at `end` in the text, if the pattern goes on with it.
    fn take(&self, token: &[u8], end: usize, place: &mut Place<'_>) -> bool {
        let Some(last) = token.last() else { return true };
        let rest = self.rest(place);
        let after = rest.strip_prefix(token).or_else(|| match rest.trim_ascii_start() {
            [b'\\', escaped @ ..] if token.starts_with(b"$") => escaped.strip_prefix(token),
            trimmed => trimmed.strip_prefix(token),
        });
        let Some(after) = after else { return false };
        let goes_on = |next: Option<&u8>| is_word(*last) && next.is_some_and(|it| is_word(*it));
        if goes_on(after.first()) && !goes_on(self.text.get(end)) {
            return false;
        }
        place.in_pattern = self.pattern.code.len() - after.len();
        true
    }

    /// Matches a variable with the current node, or with any number of nodes from it on, and then the rest.
    fn match_variable(
        &mut self,
        variable: &'a Variable,
        mut place: Place<'_>,
    ) -> Result<bool, Unparsed> {
        let (first, meaning) = (place.cursor.node(), &variable.meaning);
        place.in_pattern = variable.range.end;
        if !stands_for_several(meaning) {
            let is_any =
                matches!(meaning, MetaVariable::Capture(_, false) | MetaVariable::Dropped(false));
            place.pass();
            return Ok((is_any || first.is_named())
                && self.match_with(meaning, first.byte_range(), place)?);
        }
        let (mut value, mut has_more) = (0..0, true);
        while !self.match_with(meaning, value.clone(), place.clone())? {
            if !has_more {
                return Ok(false);
            }
            has_more = place.pass();
            value = first.start_byte()..place.in_text;
        }
        Ok(true)
    }

    /// Matches the rest, given the value of a variable.
    fn match_with(
        &mut self,
        variable: &'a MetaVariable,
        value: Range<usize>,
        place: Place<'_>,
    ) -> Result<bool, Unparsed> {
        let known = self.values.len();
        if let MetaVariable::Capture(name, _) | MetaVariable::MultiCapture(name) = variable {
            match self.value(name) {
                Some(earlier) if self.text(earlier.clone()) != self.text(value.clone()) => {
                    return self.step().map(|()| false);
                }
                _ => self.values.push((name.as_str(), value)),
            }
        }
        let is_match = self.match_rest(place)?;
        if !is_match {
            self.values.truncate(known);
        }
        Ok(is_match)
    }
}
