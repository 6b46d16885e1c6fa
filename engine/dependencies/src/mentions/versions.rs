//! Reads versions from a text whose format is unknown.

use super::place::{QUOTES, is_name_char, starts_with_digit};
use crate::Ecosystem::{self, Actions, Cargo, Docker, Go, Maven, Npm, Python};
use crate::Version;
use crate::version::pinned;

/// Stands for a version that cannot be read, such as a variable.
pub(super) const UNKNOWN: &str = "?";
pub(super) const OPERATORS: [char; 6] = ['<', '>', '=', '!', '~', '^'];
/// The other characters between a name or key and its version.
const PUNCTUATION: &str = " \t\"'`:@,([|%#?*/\\-_";
const MOVING_TAGS: [&str; 6] = ["latest", "next", "stable", "lts", "alpine", "slim"];
/// These follow the version in the name of a file.
const FILE_ENDINGS: [&str; 9] =
    [".jar", ".war", ".tar", ".tgz", ".zip", ".crate", ".min", ".js", "-py"];
const KEYS: [&str; 5] = ["ver", "vers", "rev", "ref", "digest"];
const KEY_ENDINGS: [&str; 5] = ["version", "versions", "tag", "revision", "release"];
/// Keys that begin so have the version of a language or of the file's format.
const OTHER_SUBJECTS: [&str; 9] =
    ["python", "node", "go-", "java", "rust", "api", "schema", "lockfile", "model"];

/// Splits off the longest text that may be a version, a commit or a digest.
fn split_word(text: &str) -> (&str, &str) {
    let is_part = |c: char| is_name_char(c) || "+*".contains(c);
    let mut rest = text.strip_prefix("sha256:").unwrap_or(text).trim_start_matches(is_part);
    if let Some(digits) = rest.strip_prefix("@sha256:") {
        rest = digits.trim_start_matches(is_part);
    }
    let word = &text[..text.len() - rest.len()];
    let end = FILE_ENDINGS.iter().filter_map(|ending| word.find(ending)).min();
    (word[..end.unwrap_or(word.len())].trim_end_matches('.'), rest)
}

/// The count of the numbers that begin a word: 3 for `v1.2.3-rc.1`.
fn count_numbers(word: &str) -> usize {
    let word = word.strip_prefix('v').unwrap_or(word);
    let numbers = word.split(|c: char| !c.is_ascii_digit() && !".x*".contains(c)).next();
    let numbers = numbers.filter(|numbers| starts_with_digit(numbers));
    numbers.map_or(0, |numbers| numbers.split_terminator('.').count())
}

/// The comparison at the end of the `gap` before a version, which `rest` follows.
fn operator<'t>(gap: &'t str, rest: &str) -> &'t str {
    let gap = gap.trim_end();
    let start = gap.trim_end_matches(OPERATORS);
    match &gap[start.len()..] {
        "=" | "=>" => "",
        // The end of an XML tag, or an arrow.
        ">" if rest.starts_with("</") || start.ends_with('-') => "",
        "~>" => ">=",
        operator => operator,
    }
}

/// The versions and ranges that follow the punctuation at the start of `text`.
///
/// A single number, a commit or a variable counts only if a version `is_expected`.
pub(super) fn leading(text: &str, is_expected: bool) -> Vec<String> {
    let mut all = Vec::<String>::new();
    let mut text = text;
    loop {
        let start = text.trim_start_matches(|c| PUNCTUATION.contains(c) || OPERATORS.contains(&c));
        let gap = &text[..text.len() - start.len()];
        let (word, rest) = split_word(start);
        let operator = operator(gap, rest);
        if gap.contains(" #") {
            return all;
        }
        if is_expected && all.is_empty() {
            if start.starts_with('$') || start.starts_with("{{") {
                return vec![UNKNOWN.to_owned()];
            }
            if MOVING_TAGS.contains(&word) || pinned(word).is_some() {
                return vec![word.to_owned()];
            }
        }
        let is_version = match count_numbers(word) {
            0 => false,
            1 => {
                is_expected && (all.is_empty() || gap.contains(','))
                    || matches!(operator, "^" | "~" | ">=" | "<")
            }
            // JSON has no quotes around a fraction.
            2 => !gap.starts_with('"') || gap[1..].contains(QUOTES) || gap.contains(OPERATORS),
            _ => true,
        };
        if !is_version || rest.starts_with('%') {
            return all;
        }
        // An interval, as in `[1.0,2.0)` or `1.0 - 2.0`.
        if gap.ends_with(['[', '(', ',']) && rest.starts_with(',') && !rest.starts_with(", ")
            || gap.ends_with("(,")
            || !all.is_empty() && gap == " - "
        {
            return vec![UNKNOWN.to_owned()];
        }
        let is_bound = !operator.is_empty() && !gap.contains(QUOTES) && !gap.contains('|');
        match all.last_mut() {
            Some(range) if is_bound && range.starts_with(OPERATORS) => {
                *range = format!("{range},{operator}{word}");
            }
            _ => all.push(format!("{operator}{word}")),
        }
        text = rest;
    }
}

/// The versions that follow keys such as `version`, `newTag` and `--rev`.
pub(super) fn keyed(text: &str) -> Vec<String> {
    let mut all = Vec::new();
    let lower = text.to_ascii_lowercase();
    let mut end = 0;
    for piece in lower.split_inclusive(|c| !is_name_char(c)) {
        let key = piece.trim_end_matches(|c| !is_name_char(c));
        let value = &text[end + key.len()..];
        let is_closing_tag = text[..end].ends_with("</");
        end += piece.len();
        let key = key.trim_matches(['-', '_']);
        let last_word = key.rsplit(['-', '_', '.']).next().unwrap_or(key);
        let is_key = KEYS.contains(&last_word) || KEY_ENDINGS.iter().any(|one| key.ends_with(one));
        if is_key && !is_closing_tag && !OTHER_SUBJECTS.iter().any(|one| key.starts_with(one)) {
            // Settings such as `default_version: latest` are about something else.
            let is_setting = last_word == "version" && key != last_word;
            let is_kept = |text: &String| !is_setting || !MOVING_TAGS.contains(&text.as_str());
            all.extend(leading(value, true).into_iter().filter(is_kept));
        }
    }
    all
}

/// The version with three numbers that is the value of a line's first key, whatever that is.
pub(super) fn value(line: &str) -> Vec<String> {
    let key = line.trim_start_matches(|c: char| !c.is_ascii_alphanumeric());
    let mut all = leading(key.trim_start_matches(is_name_char), false);
    all.retain(|text| count_numbers(text.trim_start_matches(OPERATORS)) >= 3);
    all
}

/// All words of a text that begin with three numbers.
pub(super) fn anywhere(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c| !is_name_char(c)).filter(|word| count_numbers(word) >= 3)
}

/// Interprets a result of this module by the rules of an ecosystem.
pub(super) fn interpret(text: &str, ecosystem: Ecosystem) -> Version {
    let plain = text.trim_start_matches('=');
    let required = |text: &str| Version::required(ecosystem, Some(text));
    let is_prefix = count_numbers(text) < 3 && text.chars().all(|c| c.is_ascii_digit() || c == '.');
    match ecosystem {
        Docker | Actions => Version::of_reference(ecosystem, plain),
        Maven if count_numbers(plain) == 0 => Version::Unknown,
        Maven => required(plain.trim_start_matches('v')),
        // Conda's `a=1.2` allows 1.2.3.
        Python if is_prefix => required(&format!("~={text}.0")),
        Python => required(text),
        Npm => required(&plain.replace(',', " ")),
        Go => required(plain),
        Cargo => match Version::locked(Cargo, Some(plain)) {
            Version::Unknown => required(plain),
            exact => exact,
        },
    }
}
