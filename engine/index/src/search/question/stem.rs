//! Reduces English words to stems. A stem is a prefix of its word, so that trigram lists can find it.

/// Length of the longest ending in [`shortest_stem`].
const LONGEST_ENDING: usize = 9;

/// Returns the minimum length of a stem before this ending, or `None` if the ending is unknown.
fn shortest_stem(ending: &[u8]) -> Option<usize> {
    match ending {
        b"s" | b"e" | b"es" | b"ed" | b"ing" | b"ings" | b"y" | b"ies" | b"ied" => Some(3),
        b"er" | b"ers" | b"or" | b"ors" | b"ion" | b"ions" | b"ive" | b"ly" | b"able" | b"ible"
        | b"ate" | b"ates" | b"ated" | b"ating" | b"ation" | b"ations" | b"ator" | b"ators"
        | b"ier" | b"iers" | b"ication" | b"ications" => Some(4),
        b"al" | b"ally" | b"ment" | b"ments" | b"ity" | b"ities" | b"ability" | b"ibility"
        | b"ent" | b"ents" | b"ence" | b"ences" | b"ency" | b"encies" | b"ance" | b"ure"
        | b"ures" | b"ize" | b"izes" | b"ized" | b"izing" | b"izer" | b"izers" | b"izable"
        | b"ization" | b"izations" | b"ise" | b"ises" | b"ised" | b"ising" | b"iser"
        | b"isation" | b"ition" | b"itions" => Some(5),
        _ => None,
    }
}

/// Returns the length of the stem of a word in lower case.
pub(super) fn stem_length(word: &[u8]) -> usize {
    if !word.iter().all(u8::is_ascii_lowercase) {
        return word.len();
    }
    let is_stem = |length: &usize| {
        let (stem, ending) = word.split_at(*length);
        // `class`, `status` and `analysis` are not plurals.
        let is_singular = ending == b"s" && matches!(stem.last(), Some(b's' | b'u' | b'i'));
        let has_vowel = stem.iter().any(|letter| b"aeiouy".contains(letter));
        shortest_stem(ending).is_some_and(|shortest| *length >= shortest)
            && !is_singular
            && (has_vowel || ending == b"s")
    };
    let mut lengths = word.len().saturating_sub(LONGEST_ENDING)..word.len();
    match lengths.find(is_stem) {
        Some(length) if length > 3 && is_doubled(&word[..length - 1], word[length - 1]) => {
            length - 1
        }
        Some(length) => length,
        None => word.len(),
    }
}

/// Returns whether `letter` repeats the last letter of a stem, as in `mapping`, and not as in `calling`.
fn is_doubled(stem: &[u8], letter: u8) -> bool {
    stem.last() == Some(&letter)
        && (b"bdgmnprt".contains(&letter) || letter == b'l' && stem.len() > 5)
}

/// Returns whether a stem followed by `rest` is a form of the same word.
pub(super) fn is_form(stem: &[u8], rest: &[u8]) -> bool {
    let is_ending = |ending: &[u8]| {
        // The stem may be one letter shorter than the ending requires, so that `logger` is a form of `log`.
        shortest_stem(ending).is_some_and(|shortest| stem.len() + 1 >= shortest)
    };
    match rest {
        [] => true,
        [first, ending @ ..] => is_ending(rest) || is_doubled(stem, *first) && is_ending(ending),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stem(word: &str) -> &str {
        &word[..stem_length(word.as_bytes())]
    }

    #[test]
    fn forms_of_a_word_have_one_stem() {
        for (expected, words) in [
            ("rout", &["route", "routes", "routing", "router"][..]),
            ("valid", &["valid", "validate", "validation", "validators"]),
            ("serial", &["serialize", "serialization", "serialiser"]),
            ("depend", &["depends", "dependency", "dependencies"]),
            ("map", &["map", "maps", "mapped", "mappings"]),
            ("class", &["class", "classes"]),
            ("string", &["string", "strings"]),
            ("cancel", &["cancel", "cancelled", "cancellation"]),
            ("utf8", &["utf8"]),
        ] {
            for word in words {
                assert_eq!(stem(word), expected);
                assert!(is_form(expected.as_bytes(), &word.as_bytes()[expected.len()..]), "{word}");
            }
        }
        assert!(!is_form(b"rout", b"ine"));
    }
}
