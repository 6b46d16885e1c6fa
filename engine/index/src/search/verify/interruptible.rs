//! Searches for a regular expression in a way that can be interrupted at any byte.
//!
//! A search by `regex-automata` runs to its end, which can take minutes in one text. This module steps through the same
//! automata and finds the same matches. It uses lazily built DFAs while they are fast, and otherwise simulates the NFA.

use aeterna_query::regex::DFA_SIZE_LIMIT;
use regex_automata::hybrid::LazyStateID;
use regex_automata::hybrid::dfa::{Cache, Config, DFA};
use regex_automata::nfa::thompson::{self, NFA, WhichCaptures};
use regex_automata::util::pool::Pool;
use regex_automata::util::prefilter::Prefilter;
use regex_automata::{Anchored, Input, MatchKind, Span};
use regex_syntax::hir::Hir;

use super::simulation::Simulation;
use crate::search::running::pace::{Pace, Stopped};

/// Number of cache resets after which a slow DFA is abandoned, as in `regex-automata`.
const CACHE_RESETS: usize = 3;
/// Minimum number of bytes searched per new DFA state; a DFA with fewer is slow.
const BYTES_PER_STATE: usize = 10;
/// Building a DFA state is charged one step per this many NFA states. The charge is low because most DFA states are
/// already cached.
const STATES_PER_STEP: usize = 16;
/// Number of bytes whose steps are counted together.
const BYTES_PER_COUNT: usize = 4 << 10;

pub(crate) struct Interruptible {
    nfa: NFA,
    /// Whether a match can only begin at the start of the text.
    at_start: bool,
    /// Whether the text before a match affects it.
    looks_back: bool,
    /// Finds positions where a match may begin.
    prefilter: Option<Prefilter>,
    /// `None` if the automata would be too large.
    automata: Option<Automata>,
    /// Caches reused across searches, many of which are as short as a match.
    caches: Pool<Caches, NewCaches>,
}

type NewCaches = Box<dyn Fn() -> Caches + Send + Sync>;

/// DFAs that find the end of a match, and from there backwards its start.
#[derive(Clone)]
struct Automata {
    forward: DFA,
    reverse: DFA,
}

struct Caches {
    automata: Option<Box<(Cache, Cache)>>,
    simulation: Simulation,
}

impl Caches {
    fn new(automata: Option<&Automata>, nfa: &NFA) -> Self {
        let caches = |Automata { forward, reverse }: &Automata| {
            Box::new((forward.create_cache(), reverse.create_cache()))
        };
        Self { automata: automata.map(caches), simulation: Simulation::new(nfa) }
    }
}

enum Halt {
    Stopped,
    /// The DFA grows too fast or does not support a character of the text, so the NFA must be simulated.
    GaveUp,
}

impl From<Stopped> for Halt {
    fn from(Stopped: Stopped) -> Self {
        Self::Stopped
    }
}

impl Interruptible {
    /// Compiles an expression. Returns `None` on failure, which cannot happen if the ordinary engine has compiled it.
    pub(crate) fn new(syntax: &Hir) -> Option<Self> {
        let compile = |reverse| {
            let config = thompson::Config::new()
                .utf8(false)
                .reverse(reverse)
                .which_captures(WhichCaptures::None);
            NFA::compiler().configure(config).build_from_hir(syntax).ok()
        };
        let nfa = compile(false)?;
        let at_start = nfa.is_always_start_anchored();
        let looks_back = !nfa.look_set_prefix_any().is_empty();
        let prefilter = if at_start {
            None
        } else {
            Prefilter::from_hir_prefix(MatchKind::LeftmostFirst, syntax)
        };
        let build = |nfa, config: Config| {
            let config = config
                .unicode_word_boundary(true)
                .cache_capacity(DFA_SIZE_LIMIT)
                .minimum_cache_clear_count(Some(CACHE_RESETS))
                .minimum_bytes_per_state(Some(BYTES_PER_STATE));
            DFA::builder().configure(config).build_from_nfa(nfa).ok()
        };
        let forward = Config::new().specialize_start_states(prefilter.is_some());
        let reverse = Config::new().match_kind(MatchKind::All);
        let automata = || {
            Some(Automata {
                forward: build(nfa.clone(), forward)?,
                reverse: build(compile(true)?, reverse)?,
            })
        };
        let automata = automata();
        let of = automata.clone();
        let simulated = nfa.clone();
        let create: NewCaches = Box::new(move || Caches::new(of.as_ref(), &simulated));
        let caches = Pool::new(create);
        Some(Self { nfa, at_start, looks_back, prefilter, automata, caches })
    }

    pub(crate) fn find_at(
        &self,
        text: &[u8],
        from: usize,
        pace: &Pace,
    ) -> Result<Option<(usize, usize)>, Stopped> {
        if self.at_start && from > 0 {
            return Ok(None);
        }
        let mut caches = self.caches.get();
        if let Some(automata) = &self.automata
            && let Some(built) = &mut caches.automata
        {
            let (forward, reverse) = &mut **built;
            let mut find = || {
                let Some(end) = self.end(&automata.forward, forward, text, from, pace)? else {
                    return Ok(None);
                };
                let start = start(&automata.reverse, reverse, text, from, end, pace)?;
                Ok(start.map(|start| (start, end)))
            };
            match find() {
                Ok(found) => return Ok(found),
                Err(Halt::Stopped) => return Err(Stopped),
                Err(Halt::GaveUp) => {}
            }
        }
        let prefilter = self.prefilter.as_ref();
        caches.simulation.find(&self.nfa, prefilter, text, from, pace)
    }

    /// Returns the end of the leftmost match at or after `from`.
    fn end(
        &self,
        dfa: &DFA,
        cache: &mut Cache,
        text: &[u8],
        from: usize,
        pace: &Pace,
    ) -> Result<Option<usize>, Halt> {
        let anchored = if self.at_start { Anchored::Yes } else { Anchored::No };
        let start = |cache: &mut Cache, at: usize| {
            let input = Input::new(text).range(at..).anchored(anchored);
            dfa.start_state_forward(cache, &input).map_err(|_| Halt::GaveUp)
        };
        let mut state = start(cache, from)?;
        let mut at = from;
        let mut end = None;
        cache.search_start(at);
        while at < text.len() {
            if state.is_start()
                && end.is_none()
                && let Some(prefilter) = &self.prefilter
            {
                let Some(next) = prefilter.find(text, Span::from(at..text.len())) else {
                    return Ok(None);
                };
                if next.start > at {
                    at = next.start;
                    if self.looks_back {
                        state = start(cache, at)?;
                    }
                }
            }
            let bytes = &text[at..text.len().min(at + BYTES_PER_COUNT)];
            let (passed, next) = pass(dfa, cache, state, bytes.iter());
            pace.take(passed)?;
            at += passed;
            state = next;
            if passed == bytes.len() {
                continue;
            }
            state = step(dfa, cache, state, text[at], at, pace)?;
            // A DFA reports a match one byte after its end.
            if state.is_match() {
                end = Some(at);
            } else if state.is_dead() {
                return Ok(end);
            } else if state.is_quit() {
                return Err(Halt::GaveUp);
            }
            at += 1;
        }
        let state = dfa.next_eoi_state(cache, state).map_err(|_| Halt::GaveUp)?;
        Ok(if state.is_match() { Some(at) } else { end })
    }
}

/// Returns the start of the leftmost match that ends at `end` and begins at or after `from`.
fn start(
    dfa: &DFA,
    cache: &mut Cache,
    text: &[u8],
    from: usize,
    end: usize,
    pace: &Pace,
) -> Result<Option<usize>, Halt> {
    let input = Input::new(text).range(from..end).anchored(Anchored::Yes);
    let mut state = dfa.start_state_reverse(cache, &input).map_err(|_| Halt::GaveUp)?;
    let mut start = None;
    cache.search_start(end);
    // The byte before `from` affects a match that begins at `from`.
    let first = from.saturating_sub(1);
    let mut at = end;
    while at > first {
        let bytes = &text[first.max(at.saturating_sub(BYTES_PER_COUNT))..at];
        let (passed, next) = pass(dfa, cache, state, bytes.iter().rev());
        pace.take(passed)?;
        at -= passed;
        state = next;
        if passed == bytes.len() {
            continue;
        }
        state = step(dfa, cache, state, text[at - 1], at, pace)?;
        if state.is_match() {
            start = Some(at);
        } else if state.is_dead() {
            return Ok(start);
        } else if state.is_quit() {
            return Err(Halt::GaveUp);
        }
        at -= 1;
    }
    if from == 0 {
        let state = dfa.next_eoi_state(cache, state).map_err(|_| Halt::GaveUp)?;
        if state.is_match() {
            start = Some(0);
        }
    }
    Ok(start)
}

/// Skips bytes that lead from one ordinary state to another that is already built. Returns their number and the last
/// state.
#[inline]
fn pass<'a>(
    dfa: &DFA,
    cache: &Cache,
    mut state: LazyStateID,
    bytes: impl ExactSizeIterator<Item = &'a u8>,
) -> (usize, LazyStateID) {
    let count = bytes.len();
    if state.is_tagged() {
        return (0, state);
    }
    for (passed, byte) in bytes.enumerate() {
        let next = dfa.next_state_untagged(cache, state, *byte);
        if next.is_tagged() {
            return (passed, state);
        }
        state = next;
    }
    (count, state)
}

/// Returns the state after a byte, and builds it if necessary.
fn step(
    dfa: &DFA,
    cache: &mut Cache,
    state: LazyStateID,
    byte: u8,
    at: usize,
    pace: &Pace,
) -> Result<LazyStateID, Halt> {
    pace.take(1 + dfa.get_nfa().states().len() / STATES_PER_STEP)?;
    cache.search_update(at);
    dfa.next_state(cache, state, byte).map_err(|_| Halt::GaveUp)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use aeterna_testkit::Random;

    use super::*;
    use crate::search::compile::query::compile_query;
    use crate::search::running::budget::{Budget, Stop};
    use crate::search::{Cancel, Limits};
    use aeterna_query::regex::{compile, syntax};

    fn budget(deadline: Duration) -> Budget {
        Budget::start(&Limits { deadline, ..Limits::default() }, None, Cancel::default())
    }

    /// Returns texts of up to a few hundred bytes from a small alphabet.
    fn texts() -> Vec<Vec<u8>> {
        let characters = ["a", "b", "a", "b", "_", " ", "\n", "\r\n", "\u{e9}", "\u{20ac}"];
        let mut random = Random::new(1);
        let mut text = |length: usize| {
            let mut text = Vec::new();
            while text.len() < length {
                text.extend_from_slice(random.pick(&characters).as_bytes());
            }
            text
        };
        let mut texts: Vec<Vec<u8>> = (0..40).map(|number| text(number * 8)).collect();
        // Invalid UTF-8.
        texts.push(b"a\xe9\x80b a\xff_\x80\x80\x80\x80b\n\xe2\x82".to_vec());
        texts
    }

    #[test]
    fn matches_equal_those_of_an_ordinary_search() {
        let budget = budget(Duration::from_secs(3600));
        let pace = Pace::alone(&budget);
        for source in [
            "ab",
            "b*",
            "(?s)a.*b",
            "(?s)a.*?b",
            "(?s)a.{0,5}b.*_",
            "(?s)(ab|a)(b_|_)?.",
            "a|ab|b_",
            "(?:a?b?){3}_",
            r"\bab?\b",
            r"\B_",
            r"(?-u:\b)a",
            r"(?i)É\s+",
            r"\Aa.",
            r"(?s)b.*\z",
            r"^$",
            r"^\s*b+$",
            r"a$\n^b",
            r"\w{2,}\n+",
            r"(?-u:\xa9)",
            r"[^a]{3}",
            r"[ab]{0,4}a[ab]{4}[^ab]",
            r"nothing",
            r"[a&&b]",
        ] {
            let query = compile_query(&format!("content:/{source}/ case:yes")).unwrap();
            let pattern = &query.atoms[0].pattern;
            let regex = compile(pattern).unwrap();
            let syntax = syntax(pattern).unwrap();
            let new = || Interruptible::new(&syntax).unwrap();
            for (search, how) in [
                (new(), "by DFAs"),
                (Interruptible { automata: None, ..new() }, "by simulation"),
                (Interruptible { automata: None, prefilter: None, ..new() }, "byte by byte"),
            ] {
                for text in texts() {
                    for from in 0..=text.len() {
                        let wanted = regex.find(Input::new(&text).range(from..));
                        let wanted = wanted.map(|found| (found.start(), found.end()));
                        let found = search.find_at(&text, from, &pace).unwrap();
                        assert_eq!(found, wanted, "{source} {how} from {from} in {text:?}");
                    }
                }
            }
        }
    }

    #[test]
    fn the_deadline_ends_the_search() {
        let mut text = b"ab".repeat(1 << 22);
        text.push(b'!');
        for source in ["[^b]!", "(?s)a.{0,3000}b.*_", "(?:a?b?){2000}_"] {
            let query = compile_query(&format!("content:/{source}/")).unwrap();
            let syntax = syntax(&query.atoms[0].pattern).unwrap();
            let new = || Interruptible::new(&syntax).unwrap();
            for search in [new(), Interruptible { automata: None, ..new() }] {
                let budget = budget(Duration::ZERO);
                assert_eq!(
                    search.find_at(&text, 0, &Pace::alone(&budget)),
                    Err(Stopped),
                    "{source}"
                );
                assert_eq!(budget.stopped(), Some(Stop::Time));
            }
        }
    }
}
