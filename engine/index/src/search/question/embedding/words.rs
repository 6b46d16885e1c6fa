//! Splits a text into the words of the embedding. `engine/index/embedding/corpus.py` does the same for training.

/// Number of letters that a word keeps. They fit into 64 bits.
const MAX_LETTERS: usize = 12;
const LETTER_BITS: usize = 5;

/// The first letters of a word, case-folded and packed with the first letter in the highest bits. It is never 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Word(pub(super) u64);

impl Word {
    fn new(letters: &[u8]) -> Self {
        let letters = &letters[..letters.len().min(MAX_LETTERS)];
        let add = |bits, letter: &u8| bits << LETTER_BITS | u64::from(letter & 31);
        Self(letters.iter().fold(0, add) << bits_after(letters.len()))
    }

    pub(super) fn letters(self) -> usize {
        MAX_LETTERS - self.0.trailing_zeros() as usize / LETTER_BITS
    }

    /// Returns the first `count` letters and the others. Both parts must have some.
    pub(super) fn split_at(self, count: usize) -> (Self, Self) {
        let rest = self.0 & ((1 << bits_after(count)) - 1);
        (Self(self.0 - rest), Self(rest << (LETTER_BITS * count)))
    }
}

fn bits_after(letters: usize) -> usize {
    LETTER_BITS * (MAX_LETTERS - letters)
}

/// Returns the runs of two or more ASCII letters, divided at changes of case.
pub(super) fn words(text: &[u8]) -> impl Iterator<Item = Word> {
    let skip = |from: usize, is_skipped: fn(&u8) -> bool| {
        from + text[from..].iter().take_while(|byte| is_skipped(byte)).count()
    };
    let mut end = 0;
    std::iter::from_fn(move || {
        loop {
            let start = skip(end, |byte| !byte.is_ascii_alphabetic());
            let capitals = skip(start, u8::is_ascii_uppercase);
            end = skip(capitals, u8::is_ascii_lowercase);
            if capitals > start + 1 && end > capitals {
                // The last capital of `HTTPHeader` begins the next word.
                end = capitals - 1;
            }
            match end - start {
                0 => return None,
                1 => {}
                _ => return Some(Word::new(&text[start..end])),
            }
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn identifiers_are_divided_and_long_words_are_cut() {
        let text = "parseHTTPHeader2(x, MAX_SIZE) é AList internationalisation";
        let expected = ["parse", "http", "header", "max", "size", "list", "internationa"];
        assert!(words(text.as_bytes()).eq(expected.map(|word| Word::new(word.as_bytes()))));
        assert_eq!(Word::new(b"heap").letters(), 4);
        assert_eq!(Word::new(b"hashtable").split_at(4), (Word::new(b"hash"), Word::new(b"table")));
    }
}
