//! A Levenshtein automaton for the names that a mistyped one may stand for.
//!
//! A typo is a letter that is added, missing or changed, or two swapped ones. Case, `_` and `-` do not count, so the
//! automaton also accepts other styles of the same words. Numbers have no typos. The automata of `levenshtein_automata`
//! can do neither, and their builder takes longer than a search.
//!
//! The states of the nondeterministic automaton are bits: bit `n` means that `n` letters of the typed name are used up.

use tantivy::directory::OwnedBytes;
use tantivy_fst::raw::{Fst, Node};

use crate::trigram::fold_text;

const MAX_LETTERS: usize = u64::BITS as usize - 1;
/// Names of this many letters may have two typos next to each other.
const LONG_NAME: usize = 8;
/// Two typos may not start among this many first letters, where they would lead to much of a dictionary.
const FIRST_LETTERS: usize = 4;

pub(crate) struct SimilarNames {
    letters: Vec<char>,
    /// The places of each ASCII character among the letters.
    ascii: [u64; 128],
    /// The places of the letters that are not digits.
    editable: u64,
    /// The states after a typo in which a second one may follow.
    doubling: u64,
}

#[derive(Clone, Copy, Default)]
struct State {
    /// The states without a typo.
    exact: u64,
    /// The states directly after a typo, if another may follow.
    after_typo: u64,
    /// The states with typos.
    mistyped: u64,
    /// The states in which the next letter was read too early.
    swapping: u64,
    /// The first bytes of an incomplete character, and their number.
    partial: ([u8; 4], u8),
}

impl State {
    fn can_match(&self) -> bool {
        (self.exact | self.mistyped | self.swapping) != 0
    }
}

fn places(letters: &[char], test: impl Fn(char) -> bool) -> u64 {
    letters.iter().rev().fold(0, |bits, letter| (bits << 1) | u64::from(test(*letter)))
}

impl SimilarNames {
    /// Returns `None` if the folded name is too long.
    pub(crate) fn new(folded: &str) -> Option<Self> {
        let letters = Vec::from_iter(folded.chars().filter(|c| !matches!(c, '_' | '-')));
        (letters.len() <= MAX_LETTERS).then(|| Self {
            ascii: std::array::from_fn(|byte| places(&letters, |letter| letter as usize == byte)),
            editable: places(&letters, |letter| !letter.is_numeric()),
            doubling: if letters.len() < LONG_NAME { 0 } else { u64::MAX << (FIRST_LETTERS + 1) },
            letters,
        })
    }

    /// Tests a name as it is written.
    pub(crate) fn accepts(&self, name: &[u8]) -> bool {
        let mut folded = Vec::new();
        if !name.is_ascii() {
            fold_text(name, &mut folded);
        }
        let bytes = if folded.is_empty() { name } else { folded.as_slice() };
        let end = bytes.iter().try_fold(self.start(), |state, byte| {
            Some(self.accept(&state, byte.to_ascii_lowercase())).filter(State::can_match)
        });
        end.is_some_and(|state| self.is_match(&state))
    }

    /// Returns the similar names of a dictionary. Tantivy's own search takes several times as long, as it also decodes
    /// the nodes behind the rejected transitions.
    pub(super) fn find_in(&self, fst: &Fst<OwnedBytes>) -> Vec<Vec<u8>> {
        let mut found = Vec::new();
        self.walk(fst, &fst.root(), &self.start(), &mut Vec::new(), &mut found);
        found
    }

    /// The depth is that of the longest indexed name.
    fn walk(
        &self,
        fst: &Fst<OwnedBytes>,
        node: &Node<'_>,
        state: &State,
        name: &mut Vec<u8>,
        found: &mut Vec<Vec<u8>>,
    ) {
        if node.is_final() && self.is_match(state) {
            found.push(name.clone());
        }
        for number in 0..node.len() {
            let transition = node.transition(number);
            let next = self.accept(state, transition.inp);
            if next.can_match() {
                name.push(transition.inp);
                self.walk(fst, &fst.node(transition.addr), &next, name, found);
                name.pop();
            }
        }
    }

    /// Returns the states after the next typed letter is skipped or replaced.
    fn past_letter(&self, states: u64) -> u64 {
        (states & self.editable) << 1
    }

    /// Reads a letter that the typed name has at the places `same`.
    #[inline(always)]
    fn step(&self, state: &State, same: u64, is_digit: bool) -> State {
        let as_typo = |states: u64| if is_digit { 0 } else { states | self.past_letter(states) };
        let exact = (state.exact & same) << 1;
        let first = as_typo(state.exact) | self.past_letter(exact);
        let after_typo = first & self.doubling;
        let second = as_typo(state.after_typo) | self.past_letter(after_typo);
        let continued = ((state.mistyped & same) << 1) | ((state.swapping & same) << 2);
        let swappable = if is_digit { self.editable } else { u64::MAX };
        State {
            exact,
            after_typo,
            mistyped: continued | first | second,
            swapping: state.exact & (same >> 1) & swappable,
            ..State::default()
        }
    }

    #[cold]
    fn accept_beyond_ascii(&self, state: &State, byte: u8) -> State {
        let (mut bytes, length) = state.partial;
        let Some(next) = bytes.get_mut(usize::from(length)) else { return State::default() };
        *next = byte;
        match str::from_utf8(&bytes[..=usize::from(length)]).map(|text| text.chars().next()) {
            Ok(Some(c)) if c.is_alphanumeric() => {
                self.step(state, places(&self.letters, |letter| letter == c), c.is_numeric())
            }
            Err(error) if error.error_len().is_none() => {
                State { partial: (bytes, length + 1), ..*state }
            }
            _ => State::default(),
        }
    }

    fn start(&self) -> State {
        State { exact: 1, mistyped: self.past_letter(1), ..State::default() }
    }

    fn is_match(&self, state: &State) -> bool {
        ((state.exact | state.mistyped) >> self.letters.len()) & 1 == 1 && state.partial.1 == 0
    }

    #[inline(always)]
    fn accept(&self, state: &State, byte: u8) -> State {
        if !byte.is_ascii() || state.partial.1 > 0 {
            self.accept_beyond_ascii(state, byte)
        } else if byte.is_ascii_alphanumeric() {
            self.step(state, self.ascii[usize::from(byte)], byte.is_ascii_digit())
        } else if matches!(byte, b'_' | b'-') {
            *state
        } else {
            State::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::trigram::fold;

    fn finds(typed: &str, name: &str) -> bool {
        SimilarNames::new(&fold(typed)).unwrap().accepts(name.as_bytes())
    }

    #[test]
    fn every_single_typo_is_found() {
        let longest = "abcdefg".repeat(9);
        for right in ["Worker", "drain_workers", "ReadWriteLocker", "Größe_値", &longest[1..]] {
            let letters: Vec<char> = right.chars().collect();
            for at in 0..letters.len() {
                let mut typos: [Vec<char>; 5] = std::array::from_fn(|_| letters.clone());
                typos[0].swap(at, at.saturating_sub(1));
                typos[1].insert(at, 'q');
                typos[2].insert(at + 1, 'é');
                typos[3][at] = 'q';
                typos[4].remove(at);
                for typed in typos.map(String::from_iter) {
                    assert!(finds(&typed, right) && finds(right, &typed), "{typed}");
                }
            }
        }
        assert!(SimilarNames::new(&format!("{longest}h")).is_none());
    }

    #[test]
    fn styles_do_not_count_and_numbers_must_agree() {
        for (typed, name, is_similar) in [
            ("readFile", "__READ_FILE", true),
            ("ne_wnotebook", "new_notebook", true),
            ("drainAllWrokers", "drain-all-workers", true),
            ("readFile", "read.file", false),
            ("fixe3d2", "fixed32", true),
            ("fixed32", "fixed23", false),
            ("fixed32", "fixed33", false),
            ("fixed32", "fixed3", false),
            ("fixed", "fixed3", false),
            ("semapvvre", "Semaphore", true),
            ("zzmaphore", "Semaphore", false),
            ("sxmaphorx", "Semaphore", false),
            ("workxx", "Worker", false),
            ("semaphore", "SemaphoreGuard", false),
        ] {
            assert_eq!(finds(typed, name), is_similar, "{typed} {name}");
        }
        let similar = SimilarNames::new("worker").unwrap();
        assert!(!similar.accepts(b"worker\xc3") && !similar.accepts(b"work\xc3er"));
    }
}
