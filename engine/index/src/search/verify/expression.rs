//! Searches for a regular expression of a query within the time limit.

use std::sync::OnceLock;

use aeterna_query::QueryError;
use aeterna_query::regex::compile_syntax;
use aeterna_query::tree::{Pattern, Scope};
use regex_automata::meta::Regex;
use regex_automata::nfa::thompson::WhichCaptures;
use regex_automata::{Anchored, Input};
use regex_syntax::hir::{Hir, HirKind};

use super::caseless::Caseless;
use super::interruptible::Interruptible;
use crate::plan::{is_anchored, name_prefixes};
use crate::search::compile::ascii::{for_ascii_texts, is_small};
use crate::search::running::pace::{Pace, Stopped};

/// Maximum work, in bytes times [`weight`], between two checks of the clock. In the worst case, it takes some tenths of
/// a second.
const UNCHECKED_WORK: usize = 1 << 24;
/// Minimum number of bytes between two checks of the clock, however slow the expression is.
const SHORTEST_STEP: usize = 4 << 10;
/// Usual speed of a search, relative to the worst case.
const USUAL_SPEED: usize = 64;
/// Maximum [`weight`] of an expression that is compared with a table of names, which does not check the clock.
const MAX_NAMES_WEIGHT: usize = 128;

pub(crate) struct Expression {
    /// `ascii` and `caseless` search ASCII texts faster, and at most one of them is set.
    ascii: Option<LazyRegex>,
    caseless: Option<Caseless>,
    whole: LazyRegex,
    weight: usize,
    /// Compiled for long texts on first use; `None` inside if that fails.
    interruptible: OnceLock<Option<Interruptible>>,
}

/// Compiling takes longer than a search without candidates, so it waits for the first text.
struct LazyRegex {
    syntax: Hir,
    /// Whether the texts are names, for which building a prefilter takes longer than it saves.
    is_for_names: bool,
    compiled: OnceLock<Option<Regex>>,
}

impl LazyRegex {
    fn get(&self) -> Option<&Regex> {
        let compile = || {
            if self.is_for_names {
                let config = Regex::config().utf8_empty(false).auto_prefilter(false);
                let config =
                    config.which_captures(WhichCaptures::Implicit).dfa(false).onepass(false);
                Regex::builder().configure(config).build_from_hir(&self.syntax).ok()
            } else {
                compile_syntax(&self.syntax, 0..0).ok()
            }
        };
        self.compiled.get_or_init(compile).as_ref()
    }
}

impl Expression {
    pub(crate) fn new(pattern: &Pattern, syntax: Hir) -> Result<Self, QueryError> {
        let is_for_names = matches!(pattern.scope, Scope::Symbol { .. });
        let lazy = |syntax: Hir| LazyRegex { syntax, is_for_names, compiled: OnceLock::new() };
        let caseless = Caseless::new(pattern);
        let weight = weight(&syntax);
        let ascii = if caseless.is_none() { for_ascii_texts(&syntax).map(lazy) } else { None };
        let mut whole = lazy(syntax);
        if !is_small(&whole.syntax) {
            whole.compiled = Some(compile_syntax(&whole.syntax, pattern.position.clone())?).into();
        }
        Ok(Self { ascii, caseless, whole, weight, interruptible: OnceLock::new() })
    }

    /// Returns whether a search for ASCII applies to a text.
    pub(crate) fn takes_as_ascii(&self, text: &[u8]) -> bool {
        match &self.caseless {
            Some(caseless) => caseless.suits(text),
            None => self.ascii.is_some() && text.is_ascii(),
        }
    }

    /// The error cannot occur: only patterns far below the size limit are compiled here.
    fn regex(&self, is_ascii: bool) -> Result<&Regex, Stopped> {
        let regex = match &self.ascii {
            Some(ascii) if is_ascii => ascii,
            _ => &self.whole,
        };
        regex.get().ok_or(Stopped)
    }

    /// Returns how many bytes of a long text can be searched without a check of the clock, at most `most`.
    pub(crate) fn step(&self, most: usize) -> usize {
        // Half of the work, as the search reads beyond these bytes, to the end of a line or of a match.
        (UNCHECKED_WORK / 2 / self.weight).clamp(SHORTEST_STEP, most)
    }

    /// `is_ascii` is the result of [`Self::takes_as_ascii`], which a caller computes once for all matches in a text.
    #[inline]
    pub(crate) fn find_at(
        &self,
        text: &[u8],
        is_ascii: bool,
        from: usize,
        pace: &Pace,
    ) -> Result<Option<(usize, usize)>, Stopped> {
        let work = (text.len() - from).saturating_mul(self.weight);
        if work > UNCHECKED_WORK
            && let Some(interruptible) = self.interruptible()
        {
            return interruptible.find_at(text, from, pace);
        }
        pace.take(work / USUAL_SPEED)?;
        if is_ascii && let Some(caseless) = &self.caseless {
            return Ok(caseless.find(text, from));
        }
        let found = self.regex(is_ascii)?.find(Input::new(text).range(from..));
        Ok(found.map(|found| (found.start(), found.end())))
    }

    pub(crate) fn is_match(&self, text: &[u8], pace: &Pace) -> Result<bool, Stopped> {
        let work = text.len().saturating_mul(self.weight);
        if work > UNCHECKED_WORK {
            return Ok(self.find_at(text, false, 0, pace)?.is_some());
        }
        pace.take(work / USUAL_SPEED)?;
        let is_ascii = self.takes_as_ascii(text);
        match &self.caseless {
            Some(caseless) if is_ascii => Ok(caseless.find(text, 0).is_some()),
            _ => Ok(self.regex(is_ascii)?.is_match(text)),
        }
    }

    pub(crate) fn is_anchored(&self) -> bool {
        is_anchored(&self.whole.syntax)
    }

    /// Returns the beginnings of the folded names for which [`Self::may_match_folded`] must be asked, if it applies.
    pub(crate) fn name_prefixes(&self) -> Option<Vec<Vec<u8>>> {
        (self.weight <= MAX_NAMES_WEIGHT).then(|| name_prefixes(&self.whole.syntax))?
    }

    /// Returns `false` if no name with this folded form matches.
    pub(crate) fn may_match_folded(&self, name: &[u8]) -> bool {
        if !name.is_ascii() || memchr::memchr2(b'\n', b'\r', name).is_some() {
            return true;
        }
        // A match is the whole name. Most generated names are too long for that.
        let input = Input::new(name).anchored(Anchored::Yes);
        self.whole.syntax.properties().maximum_len().is_none_or(|most| name.len() <= most)
            && self.regex(true).ok().is_none_or(|regex| regex.is_match(input))
    }

    /// Returns the slower, interruptible search for texts in which an ordinary one could take long.
    #[cold]
    fn interruptible(&self) -> Option<&Interruptible> {
        self.interruptible.get_or_init(|| Interruptible::new(&self.whole.syntax)).as_ref()
    }
}

/// Estimates how many states of the automaton can be active at once, which is the maximum number of steps per byte.
fn weight(syntax: &Hir) -> usize {
    match syntax.kind() {
        HirKind::Empty | HirKind::Look(_) | HirKind::Class(_) => 1,
        HirKind::Literal(literal) => literal.0.len(),
        HirKind::Capture(capture) => weight(&capture.sub),
        HirKind::Repetition(repetition) => {
            let copies = repetition.max.unwrap_or(repetition.min.saturating_add(1)).max(1);
            let copies = usize::try_from(copies).unwrap_or(usize::MAX);
            weight(&repetition.sub).saturating_add(1).saturating_mul(copies)
        }
        HirKind::Concat(all) | HirKind::Alternation(all) => {
            all.iter().map(weight).fold(1, usize::saturating_add)
        }
    }
}
