//! Scores fuzzy matches of typed words against a path.

use std::ops::Range;

/// Points for a letter that directly follows the previous one.
const ADJACENT: i32 = 8;
/// Points for a letter that does not directly follow the previous one.
const GAP: i32 = -3;
/// Points for a letter at the start of a folder's or file's name.
const NAME_START: i32 = 8;
/// Points for a letter at the start of a word within a name.
const WORD_START: i32 = 6;
/// Points for each letter in the file's name.
const IN_FILE_NAME: i32 = 2;
/// Points for a last letter that ends a name, with or without its extension.
const NAME_END: i32 = 4;

struct Letter {
    bytes: Range<usize>,
    lower: char,
    points: i32,
}

/// Returns the score and the matched bytes, ascending; `None` unless the path has the letters of
/// each word in order.
pub fn score(path: &str, words: &[String]) -> Option<(i32, Vec<Range<usize>>)> {
    let letters = letters(path);
    let mut total = 0;
    let mut matched = Vec::new();
    for word in words {
        let (points, places) = best(&letters, word)?;
        total += points;
        matched.extend(places.into_iter().filter_map(|at| Some(letters.get(at)?.bytes.clone())));
    }
    matched.sort_by_key(|bytes| bytes.start);
    matched.dedup_by(|next, kept| {
        let touches = next.start <= kept.end;
        if touches {
            kept.end = next.end;
        }
        touches
    });
    Some((total, matched))
}

fn lower(character: char) -> char {
    character.to_lowercase().next().unwrap_or(character)
}

fn letters(path: &str) -> Vec<Letter> {
    let name = path.rfind('/').map_or(0, |slash| slash + 1);
    let mut previous = '/';
    let letter = |(at, character): (usize, char)| {
        let points = match std::mem::replace(&mut previous, character) {
            '/' => NAME_START,
            before if !before.is_alphanumeric() => WORD_START,
            before if before.is_lowercase() && character.is_uppercase() => WORD_START,
            _ => 0,
        };
        let points = points + if at >= name { IN_FILE_NAME } else { 0 };
        Letter { bytes: at..at + character.len_utf8(), lower: lower(character), points }
    };
    path.char_indices().map(letter).collect()
}

/// Returns the highest score of a word, and the positions of its letters.
fn best(letters: &[Letter], word: &str) -> Option<(i32, Vec<usize>)> {
    // For each letter of the word and each position in the path: the best score so far, and the position of the
    // previous letter.
    let mut rows: Vec<Vec<Option<(i32, usize)>>> = Vec::new();
    for wanted in word.chars().map(lower) {
        let mut row = Vec::with_capacity(letters.len());
        let mut adjacent = None;
        let mut distant = None;
        for (at, letter) in letters.iter().enumerate() {
            let before = if letter.lower != wanted {
                None
            } else if rows.is_empty() {
                Some((0, 0))
            } else {
                adjacent.max(distant)
            };
            row.push(before.map(|(points, from)| (points + letter.points, from)));
            let above = rows.last().and_then(|above| *above.get(at)?);
            adjacent = above.map(|(points, _)| (points + ADJACENT, at));
            distant = distant.max(above.map(|(points, _)| (points + GAP, at)));
        }
        rows.push(row);
    }
    let ends = rows.last()?.iter().enumerate().filter_map(|(at, cell)| {
        let is_end = letters.get(at + 1).is_none_or(|next| matches!(next.lower, '.' | '/'));
        Some(((*cell)?.0 + if is_end { NAME_END } else { 0 }, at))
    });
    let (points, mut at) = ends.max()?;
    let mut places = Vec::new();
    for row in rows.iter().rev() {
        places.push(at);
        at = (*row.get(at)?)?.1;
    }
    Some((points, places))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(path: &str, typed: &str) -> Option<(i32, Vec<Range<usize>>)> {
        score(path, &typed.split(' ').map(str::to_owned).collect::<Vec<_>>())
    }

    #[test]
    fn names_and_starts_of_words_win() {
        for (typed, better, worse) in [
            ("main", "src/main.rs", "main/x.rs"),
            ("main", "src/main.rs", "src/mainline.rs"),
            ("main", "src/domain.rs", "mxaxixn.rs"),
            ("fb", "src/FooBar.java", "src/fabric.java"),
        ] {
            let [better, worse] = [better, worse].map(|path| of(path, typed).map(|found| found.0));
            assert!(worse.is_some() && better > worse, "{typed}: {better:?}, {worse:?}");
        }
        assert_eq!(of("src/main.rs", "niam"), None);
    }

    #[test]
    fn words_match_in_any_order() {
        assert_eq!(of("Über/main.rs", "main üb ai").map(|found| found.1), Some(vec![0..3, 6..10]));
    }
}
