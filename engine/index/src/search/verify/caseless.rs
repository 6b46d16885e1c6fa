//! Finds an ASCII word in either case, as most queries ask. A regular expression for it takes longer to compile than a
//! rare word takes to find, and scans more slowly.
#![allow(unsafe_code, reason = "vector instructions")]

use aeterna_query::tree::{Case, Matcher, Pattern};
use memchr::arch::all::packedpair::Pair;

/// Limits the work for each place of a text, as every place may have to be compared with the whole word.
const MAX_BYTES: usize = 64;
/// The bit in which the cases of an ASCII letter differ.
const CASE_BIT: u8 = 0x20;

pub(crate) struct Caseless {
    /// The word in lower case.
    word: Vec<u8>,
    /// Offsets of two rare bytes of the word.
    rare: [usize; 2],
    /// Whether the word has a `k` or an `s`, the only ASCII letters with a form outside of ASCII.
    has_other_forms: bool,
}

impl Caseless {
    /// Returns `None` for all other patterns.
    pub(crate) fn new(pattern: &Pattern) -> Option<Self> {
        let Matcher::Literal(text) = &pattern.matcher else { return None };
        let is_word =
            (1..=MAX_BYTES).contains(&text.len()) && text.is_ascii() && !text.contains('\n');
        (is_word && pattern.case == Case::Insensitive).then(|| {
            let word = text.as_bytes().to_ascii_lowercase();
            let rare = Pair::new(&word).map_or([0, 0], |pair| [pair.index1(), pair.index2()]);
            let has_other_forms = word.iter().any(|byte| matches!(byte, b'k' | b's'));
            Self { word, rare: rare.map(usize::from), has_other_forms }
        })
    }

    /// Returns whether [`Self::find`] finds all matches in a text. It would miss those with the Kelvin sign or a long s,
    /// whose last bytes are looked for.
    pub(crate) fn suits(&self, text: &[u8]) -> bool {
        !self.has_other_forms || memchr::memchr2(0xaa, 0xbf, text).is_none()
    }

    /// Returns the start and the end of the first match at or after `from`.
    pub(crate) fn find(&self, text: &[u8], from: usize) -> Option<(usize, usize)> {
        #[cfg(target_arch = "x86_64")]
        // SAFETY: every processor of this architecture has SSE2.
        let from = match unsafe { self.find_with_sse2(text, from) } {
            Ok(at) => return Some((at, at + self.word.len())),
            Err(untested) => untested,
        };
        self.find_by_eights(text, from)
    }

    /// Tests 32 places at a time. Returns the start of the first match, or else the first place that it has not tested.
    ///
    /// On source code, this is twice as fast as [`Self::find_by_eights`], which saves about 5 % of a first page.
    #[cfg(target_arch = "x86_64")]
    #[target_feature(enable = "sse2")]
    fn find_with_sse2(&self, text: &[u8], from: usize) -> Result<usize, usize> {
        use std::arch::x86_64::{
            _mm_and_si128, _mm_cmpeq_epi8, _mm_loadu_si128, _mm_movemask_epi8, _mm_or_si128,
            _mm_set1_epi8,
        };

        let length = self.word.len();
        let last = text.len().checked_sub(length).filter(|last| from <= *last).ok_or(from)?;
        let [first, second] = self.rare;
        let firsts = text[from + first..=last + first].as_chunks::<32>().0;
        let seconds = text[from + second..=last + second].as_chunks::<32>().0;
        let case = _mm_set1_epi8(CASE_BIT.cast_signed());
        let first = _mm_set1_epi8((self.word[first] | CASE_BIT).cast_signed());
        let second = _mm_set1_epi8((self.word[second] | CASE_BIT).cast_signed());
        for (number, (one, other)) in firsts.iter().zip(seconds).enumerate() {
            let mut places = 0_u32;
            for half in [0_usize, 16] {
                // SAFETY: each load reads the 16 bytes of its slice.
                let (one, other) = unsafe {
                    let one = _mm_loadu_si128(one[half..half + 16].as_ptr().cast());
                    (one, _mm_loadu_si128(other[half..half + 16].as_ptr().cast()))
                };
                let one = _mm_cmpeq_epi8(_mm_or_si128(one, case), first);
                let other = _mm_cmpeq_epi8(_mm_or_si128(other, case), second);
                places |= _mm_movemask_epi8(_mm_and_si128(one, other)).cast_unsigned() << half;
            }
            while places != 0 {
                let at = from + 32 * number + places.trailing_zeros() as usize;
                if text[at..at + length].eq_ignore_ascii_case(&self.word) {
                    return Ok(at);
                }
                places &= places - 1;
            }
        }
        Err(from + 32 * firsts.len())
    }

    /// Like [`Self::find`], on any processor. It tests eight places at a time.
    fn find_by_eights(&self, text: &[u8], from: usize) -> Option<(usize, usize)> {
        let length = self.word.len();
        let last = text.len().checked_sub(length).filter(|last| from <= *last)?;
        let is_at = |at: usize| text[at..at + length].eq_ignore_ascii_case(&self.word);
        let [(firsts, first), (seconds, second)] = self.rare.map(|offset| {
            let words = text[from + offset..=last + offset].as_chunks::<8>().0;
            (words, u64::from_le_bytes([self.word[offset] | CASE_BIT; 8]))
        });
        let [case, low, high] = [CASE_BIT, 1, 0x80].map(|byte| u64::from_le_bytes([byte; 8]));
        for (number, (one, other)) in firsts.iter().zip(seconds).enumerate() {
            let differences = ((u64::from_le_bytes(*one) | case) ^ first)
                | ((u64::from_le_bytes(*other) | case) ^ second);
            // Marks all bytes that are zero, and maybe some after them.
            let mut places = differences.wrapping_sub(low) & !differences & high;
            while places != 0 {
                let at = from + 8 * number + places.trailing_zeros() as usize / 8;
                if is_at(at) {
                    return Some((at, at + length));
                }
                places &= places - 1;
            }
        }
        (from + 8 * firsts.len()..=last).find(|at| is_at(*at)).map(|at| (at, at + length))
    }
}

#[cfg(test)]
mod tests {
    use aeterna_query::regex::compile;
    use aeterna_query::tree::Scope;
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn matches_equal_those_of_the_regular_expression(
            word in "[aAkS@`]{1,3}",
            text in prop_oneof!["[aAkKsS@`\né]{0,60}", "(x{0,70}[aAkKsS@`]{1,4}){0,4}", "[aks\u{212a}\u{17f}]{0,20}"],
        ) {
            let pattern = Pattern { matcher: Matcher::Literal(word), case: Case::Insensitive, scope: Scope::Content, position: 0..0 };
            let caseless = Caseless::new(&pattern).unwrap();
            let regex = compile(&pattern).unwrap();
            let text = text.as_bytes();
            prop_assert!(caseless.suits(text) || !text.is_ascii());
            if caseless.suits(text) {
                for from in 0..=text.len() {
                    let expected = regex.find(&text[from..]).map(|one| (from + one.start(), from + one.end()));
                    prop_assert_eq!(caseless.find(text, from), expected);
                    prop_assert_eq!(caseless.find_by_eights(text, from), expected);
                }
            }
        }
    }
}
