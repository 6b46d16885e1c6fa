//! Reads versions from a text whose format is unknown.

use std::net::Ipv4Addr;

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
const KEYS: [&str; 6] = ["ver", "vers", "rev", "ref", "digest", "commit"];
const KEY_ENDINGS: [&str; 5] = ["version", "versions", "tag", "revision", "release"];
/// Keys that begin so have the version of a language or of the file's format.
const OTHER_SUBJECTS: [&str; 9] =
    ["python", "node", "go-", "java", "rust", "api", "schema", "lockfile", "model"];
/// A number with more digits after its point is a measurement.
const MAX_DECIMALS: usize = 8;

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

/// Returns `1.75.0` for `1_75_0`, and any other word as it is, such as the number `1_234_000`.
fn with_points(word: &str) -> String {
    let is_number = |part: &str| part.parse::<u32>().is_ok();
    let is_grouped = word.split('_').skip(1).all(|group| group.len() == 3);
    if word.matches('_').count() == 2 && word.split('_').all(is_number) && !is_grouped {
        return word.replace('_', ".");
    }
    word.to_owned()
}

/// Skips the epoch that Linux distributions write before a version, as in `1:8.0`.
fn without_epoch(text: &str) -> &str {
    match text.split_once(':') {
        Some((epoch, version)) if epoch.parse::<u8>().is_ok() && count_numbers(version) > 1 => {
            version
        }
        _ => text,
    }
}

fn is_measurement(word: &str) -> bool {
    let decimals = word.split_once('.').map_or("", |parts| parts.1);
    decimals.len() > MAX_DECIMALS && decimals.bytes().all(|byte| byte.is_ascii_digit())
}

/// Whether a word is a version by its form alone, and not a count, a size, an interval or an address.
fn is_release(word: &str) -> bool {
    match count_numbers(word) {
        0 | 1 => false,
        2 => {
            let minor = word.split(['.', '-']).nth(1).unwrap_or_default();
            (1..=2).contains(&minor.len()) && minor.bytes().all(|byte| byte.is_ascii_digit())
        }
        _ => !word.contains("..") && word.parse::<Ipv4Addr>().is_err(),
    }
}

/// Each word of a text, with the text before it.
fn words(text: &str) -> impl Iterator<Item = (&str, &str)> {
    let mut end = 0;
    text.split_inclusive(|c| !is_name_char(c)).map(move |piece| {
        let before = &text[..end];
        end += piece.len();
        (before, piece.trim_end_matches(|c| !is_name_char(c)))
    })
}

fn is_other_subject(key: &str) -> bool {
    let key = key.trim_start_matches(['-', '_']).to_ascii_lowercase();
    OTHER_SUBJECTS.iter().any(|one| key.starts_with(one))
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

/// Skips the bracket that ends a subscript or call before an assignment, as in `pins["a"] = "1.0"`.
fn without_bracket(text: &str) -> &str {
    let rest = ["\"]", "']", ")"].into_iter().find_map(|end| text.strip_prefix(end));
    match rest {
        Some(rest) if rest.trim_start().starts_with('=') || rest.starts_with(" >= ") => rest,
        _ => text,
    }
}

/// The versions and ranges that follow the punctuation at the start of `text`.
///
/// A single number, a commit or a variable counts only if a version `is_expected`.
pub(super) fn leading(text: &str, is_expected: bool) -> Vec<String> {
    let mut all = Vec::<String>::new();
    let mut text = without_bracket(text);
    loop {
        let start = text.trim_start_matches(|c| PUNCTUATION.contains(c) || OPERATORS.contains(&c));
        let gap = &text[..text.len() - start.len()];
        let (word, rest) = split_word(without_epoch(start));
        let operator = operator(gap, rest);
        if gap.contains(" #") || gap.contains("://") || is_measurement(word) {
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
        let word = with_points(word);
        let is_version = match count_numbers(&word) {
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

/// The version without a point that is all the rest of a field or folder, as in `node: "14"` and `postgresql-11`.
pub(super) fn major(text: &str) -> Option<&str> {
    let start = text.trim_start_matches(|c| " \t:=-_".contains(c) || QUOTES.contains(&c));
    let gap = &text[..text.len() - start.len()];
    let (word, rest) = split_word(start);
    let is_whole = rest.trim().is_empty() || rest.starts_with(['"', '\'', ',', ']', '/']);
    // 0 and 1 are switches, larger numbers are ports and sizes, and JSON has no quotes around a count.
    let is_count = gap.starts_with('"') && !gap.ends_with(QUOTES);
    let is_small = word.parse::<u8>().is_ok_and(|number| (2..100).contains(&number));
    let is_marked = word.strip_prefix('v').is_some_and(|number| number.parse::<u32>().is_ok());
    let is_date = word.starts_with("20") && word.len() >= "20YYMMDD".len();
    let is_any = word == "*" && gap.ends_with(QUOTES) || MOVING_TAGS.contains(&word);
    let is_version =
        (is_small || is_date) && !is_count || is_marked || is_any || pinned(word).is_some();
    (!gap.is_empty() && is_whole && is_version).then_some(word)
}

/// The number that is the value of a line's first key, unless it is written like a count.
pub(super) fn major_of_field(line: &str) -> Option<&str> {
    let value = &line[line.find([':', '='])?..];
    let word = major(value)?;
    let is_count = value[1..].trim().trim_end_matches(',') == word && starts_with_digit(word);
    let is_short = word.trim_start_matches('v').parse::<u8>().is_ok();
    (is_short && !is_count).then_some(word)
}

/// The versions that follow keys such as `version`, `newTag` and `--rev`.
pub(super) fn keyed(text: &str) -> Vec<String> {
    let mut all = Vec::new();
    let lower = text.to_ascii_lowercase();
    for (before, word) in words(&lower) {
        let key = word.trim_matches(['-', '_']);
        let last_word = key.rsplit(['-', '_', '.']).next().unwrap_or(key);
        let is_key = KEYS.contains(&last_word) || KEY_ENDINGS.iter().any(|one| key.ends_with(one));
        if !is_key || is_other_subject(key) {
            continue;
        }
        // A closing tag and the use of a variable have no value.
        if ["</", "$", "${", "$("].iter().any(|end| before.ends_with(end)) {
            continue;
        }
        let rest = &text[before.len() + word.len()..];
        let value = rest.trim_start_matches(QUOTES).trim_start();
        let is_field = word.starts_with('-')
            || !before.contains(char::is_alphanumeric)
            || rest.trim_start().starts_with([':', '=', '>', '"', '\'', '?', '(']);
        let mut found = leading(rest, is_field);
        if found.is_empty() && (key.ends_with("version") || key.ends_with("tag")) && is_label(value)
        {
            found.push(UNKNOWN.to_owned());
        }
        // Settings such as `default_version: latest` are about something else.
        if last_word == "version" && key != last_word {
            found.retain(|text| !MOVING_TAGS.contains(&text.as_str()));
        }
        all.extend(found);
    }
    all
}

/// Whether a text assigns a word with a digit, as in `: jdk11`.
fn is_label(text: &str) -> bool {
    let Some(value) = text.strip_prefix([':', '=']) else { return false };
    let (word, _) = split_word(value.trim_start().trim_start_matches(QUOTES));
    word.contains(|c: char| c.is_ascii_digit())
}

/// The versions under any key or none, unless they are joined to another name.
pub(super) fn unclaimed(text: &str) -> Vec<String> {
    let mut all = Vec::new();
    for (before, word) in words(text).filter(|one| is_release(one.1)) {
        let head = before.trim_end_matches(|c| PUNCTUATION.contains(c) || OPERATORS.contains(&c));
        let gap = &before[head.len()..];
        let start = head.trim_end_matches(is_name_char);
        let key = &head[start.len()..];
        let is_joined =
            gap.starts_with('@') || matches!(gap, ":" | "==" | ">=" | "<=" | "~=" | "<");
        // The version in a URL belongs to the record's package, even if the URL ends in another name.
        let is_of_url = start.rsplit(' ').next().is_some_and(|path| path.contains("://"));
        let is_of_name = is_joined && key.starts_with(char::is_alphabetic) && !is_of_url;
        // A second bound was read with the first.
        if is_of_name || is_other_subject(key) || is_release(key) {
            continue;
        }
        // Texts have two numbers too, as in `Apache License 2.0` and `HTTP/1.1`.
        let is_field = !matches!(gap, " " | "/")
            || key.starts_with('-')
            || !start.contains(char::is_alphanumeric);
        if is_field || count_numbers(word) >= 3 {
            all.extend(leading(&text[head.len()..], false));
        }
    }
    all
}

/// Those of the [`unclaimed`] versions that have three numbers, and so can be little else.
pub(super) fn unmistakable(text: &str) -> Vec<String> {
    let mut all = unclaimed(text);
    all.retain(|found| count_numbers(found.trim_start_matches(OPERATORS)) >= 3);
    all
}

/// The versions among the parts of one word, as in `stable-1.20` and `jar:tests:4.2.0`.
pub(super) fn within(word: &str) -> Vec<String> {
    let parts = word.split(|c: char| !c.is_ascii_alphanumeric() && c != '.');
    parts.filter(|part| is_release(part)).map(str::to_owned).collect()
}

/// Whether a text begins with a variable that is named like a version, as in `-${VERSION}.zip`.
pub(super) fn starts_with_variable(text: &str) -> bool {
    let text = text.trim_start_matches(['-', '_', '/', 'v']);
    let Some(name) = text.strip_prefix(['$', '%', '#', '{']) else { return false };
    let name = split_word(name.trim_start_matches(['{', '(', ' '])).0.to_ascii_lowercase();
    name.ends_with("version") || name.split(['_', '.']).any(|word| word.starts_with("ver"))
}

/// All words of a text that begin with three numbers.
pub(super) fn anywhere(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c| !is_name_char(c)).filter(|word| count_numbers(word) >= 3 && is_release(word))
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
