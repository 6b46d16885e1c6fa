//! Picks the words of a bug report that tell its subject. A question uses only its first words, and those of a report are
//! often the headings of a form.

use std::collections::{HashMap, HashSet};

use aeterna_index::search::is_stop_word;
use aeterna_node_api::pasted::is_unspaced;
use aeterna_syntax::languages::{LanguageType, detect};

const MAX_WORDS: usize = 24;
const MAX_NAMES: usize = 5;
const MAX_PATHS: usize = 3;
const MAX_WORD_BYTES: usize = 64;
/// A word with more digits is an id or a version.
const MAX_DIGITS: usize = 2;
/// Weights of one occurrence, where one in the prose has 1.
const IN_TITLE: f32 = 2.5;
const IN_SAMPLE: f32 = 0.35;
/// Factor for a word in backticks, and for a name.
const STRESSED: f32 = 1.5;
/// Shorter words weigh less, as they are more common.
const LONG_WORD: usize = 8;
/// Words of reports and of sample code, whatever their subject.
const USUAL_WORDS: &str = "\
    above actual actually additional already always anything bar behavior behaviour below bug case cause causes \
    code com const correct currently def describe description docs documentation else environment even example \
    examples expect expected false fine fix fixed fixes following foo func function get github got hello however \
    import instead issue issues just let linux look looks macos main make may maybe might minimal more much need \
    new now only org package possible print println problem public report reproduce reproduction result return \
    same see seem seems since something steps still sure test tested testing tests thank thanks think tried true \
    try trying ubuntu var version void want way working wrong";

#[derive(Debug, Default)]
pub(super) struct Keywords<'t> {
    pub title: Vec<&'t str>,
    /// The words of the whole report, the weightiest first.
    pub words: Vec<&'t str>,
    /// Every word, with the sum of the weights of its lines.
    pub frequencies: Vec<(&'t str, f32)>,
    /// The identifiers and options among the words, such as `TimerWheel` and `max-count`.
    pub names: Vec<&'t str>,
    /// The ends of the paths that the prose mentions or links to.
    pub paths: Vec<&'t str>,
}

impl<'t> Keywords<'t> {
    pub(super) fn of(text: &'t str) -> Self {
        let usual: HashSet<&str> = USUAL_WORDS.split(' ').collect();
        let mut keywords = Self::default();
        let mut weighed = Vec::<(&str, f32)>::new();
        let mut indexes: HashMap<String, usize> = HashMap::new();
        for (line, weight) in weighed_lines(text) {
            let mut seen = HashSet::new();
            for (part, is_quoted) in line.split('`').zip([false, true].into_iter().cycle()) {
                for word in words(part) {
                    let lower = word.to_lowercase();
                    if usual.contains(lower.as_str()) || !seen.insert(lower.clone()) {
                        continue;
                    }
                    let index = *indexes.entry(lower).or_insert(weighed.len());
                    if index == weighed.len() {
                        weighed.push((word, 0.0));
                        keywords.frequencies.push((word, 0.0));
                    }
                    keywords.frequencies[index].1 += weight;
                    let stress = STRESSED.powi(i32::from(is_quoted) + i32::from(is_name(word)));
                    let length = (word.len().min(LONG_WORD) + LONG_WORD / 2) as f32;
                    weighed[index].1 += weight * stress * length;
                    keywords.title.extend((weight == IN_TITLE).then_some(word));
                }
            }
            if weight > IN_SAMPLE {
                for path in paths(line) {
                    if keywords.paths.len() < MAX_PATHS && !keywords.paths.contains(&path) {
                        keywords.paths.push(path);
                    }
                }
            }
        }
        weighed.sort_by(|a, b| b.1.total_cmp(&a.1));
        let all = || weighed.iter().map(|(word, _)| *word);
        keywords.title.truncate(MAX_WORDS);
        keywords.words = all().take(MAX_WORDS).collect();
        keywords.names = all().filter(|word| is_name(word)).take(MAX_NAMES).collect();
        keywords
    }
}

/// Returns the lines with the weight of their words. The headings, boxes and hints of a form are left out.
fn weighed_lines(text: &str) -> impl Iterator<Item = (&str, f32)> {
    let mut is_in_fence = false;
    let mut is_in_hint = false;
    text.lines().enumerate().filter_map(move |(index, line)| {
        let bare = line.trim();
        let is_fence = bare.matches("```").count() == 1;
        let is_hint = is_in_hint || !is_in_fence && bare.starts_with("<!--");
        (is_in_fence, is_in_hint) = (is_in_fence != is_fence, is_hint && !bare.contains("-->"));
        let is_of_form = ["#", "- [", "* ["].iter().any(|start| bare.starts_with(start))
            || bare.starts_with("**") && bare.ends_with("**");
        let weight = match index {
            0 => IN_TITLE,
            _ if is_fence || is_hint || is_of_form => return None,
            _ if is_in_fence || line.starts_with("    ") || line.starts_with('\t') => IN_SAMPLE,
            _ => 1.0,
        };
        Some((line, weight))
    })
}

fn words(text: &str) -> Vec<&str> {
    let mut all = Vec::new();
    for spaced in text.split_whitespace().filter(|word| !word.contains("://")) {
        let is_option = spaced.starts_with("--");
        let is_letter = |c: char| c.is_alphanumeric() || c == '_' || c == '-' && is_option;
        let spelled = spaced.split(|c: char| !is_letter(c) || is_unspaced(c));
        all.extend(spelled.map(|word| word.trim_matches('-')));
        for mut rest in spaced.split(|c: char| !is_unspaced(c)) {
            while let Some((at, second)) = rest.char_indices().nth(1) {
                let (pair, after) = rest.split_at(at + second.len_utf8());
                all.push(pair);
                rest = after;
            }
        }
    }
    all.retain(|word| {
        (3..=MAX_WORD_BYTES).contains(&word.len())
            && !word.starts_with(|c: char| c.is_ascii_digit())
            && word.contains(char::is_alphabetic)
            && word.bytes().filter(u8::is_ascii_digit).count() <= MAX_DIGITS
            && !is_stop_word(word)
    });
    all
}

fn is_name(word: &str) -> bool {
    let is_hump = |pair: &[u8]| pair[0].is_ascii_lowercase() && pair[1].is_ascii_uppercase();
    word.trim_matches('_').contains(['_', '-']) || word.as_bytes().windows(2).any(is_hump)
}

/// Returns the names of source files in a line, with their folder if it is no version or branch of a link.
fn paths(line: &str) -> impl Iterator<Item = &str> {
    line.split(|c: char| !c.is_ascii_alphanumeric() && !"_-./".contains(c)).filter_map(|word| {
        let linked = word.split_once("/blob/").and_then(|(_, rest)| rest.split_once('/'));
        let path = linked.map_or(word, |(_, path)| path).trim_end_matches('.');
        let end = &path[path.rmatch_indices('/').nth(1).map_or(0, |(at, _)| at + 1)..];
        let may_be_file = end.contains('.') && end.len() > 3 && !path.starts_with("//");
        let language = may_be_file.then(|| detect(end.as_bytes(), b""))??;
        (language.language_type() == LanguageType::Programming)
            .then(|| end.trim_start_matches(['.', '/']))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_form_and_its_samples_do_not_hide_the_subject() {
        let keywords = Keywords::of(
            "Discount is NOT rounded\n### Operating system\n<!-- Kindly\nattach logs -->\n\
             ```\ntotal(3)\n```\n`round_cents` ignores --half-up, see https://example.org/a/b/blob/v1/till.py#L3",
        );
        assert_eq!(keywords.title, ["Discount", "rounded"]);
        let expected = ["Discount", "rounded", "round_cents", "half-up", "ignores", "total"];
        assert_eq!(keywords.words, expected);
        assert_eq!(keywords.names, ["round_cents", "half-up"]);
        assert_eq!(keywords.paths, ["till.py"]);
    }
}
