//! Reads versions from a text in lower case whose format is unknown.

use super::place::{QUOTES, is_name_char, starts_with_digit};
use crate::Ecosystem::{self, Actions, Cargo, Docker, Go, Maven, Npm, Python};
use crate::Version;
use crate::version::{digest, pinned};

/// Stands for a version that cannot be read, such as a variable.
const UNKNOWN: &str = "?";
const OPERATORS: [char; 6] = ['<', '>', '=', '!', '~', '^'];
const SEPARATORS: [char; 3] = ['-', '_', '.'];
const MOVING_TAGS: [&str; 9] =
    ["*", "latest", "next", "stable", "lts", "nightly", "main", "master", "head"];
/// These follow the version in the name of a file.
const FILE_ENDINGS: [&str; 9] =
    [".jar", ".war", ".tar", ".tgz", ".zip", ".crate", ".min", ".js", "-py"];
/// The words in keys whose values are versions, whatever their form.
const KEYS: [&str; 10] =
    ["v", "ver", "vers", "rev", "ref", "digest", "commit", "branch", "channel", "major"];
const KEY_ENDINGS: [&str; 5] = ["version", "versions", "tag", "revision", "release"];
const LOCAL_ADDRESSES: [&str; 2] = ["127.0.0.1", "0.0.0.0"];
const COMMIT_DIGITS: usize = 40;

/// The versions that follow a name with nothing but punctuation before them.
#[derive(Default)]
pub(super) struct Beside {
    pub(super) versions: Vec<String>,
    /// Whether the name and the first version have no space or quote between them, as in `a@1.0`.
    pub(super) is_joined: bool,
    /// Whether they are surely the name's, so that the other versions near it do not count.
    pub(super) is_certain: bool,
}

/// What precedes a word. The more it suggests a version, the less the word needs to look like one.
#[derive(Clone, Copy, PartialEq, Eq)]
enum After {
    Other,
    /// The package's name, as in `a 14`.
    Name,
    /// A key for a version, or the name as a key, as in `tag: jdk11` and `a==$PIN`.
    Key,
}

#[derive(Clone, Copy)]
struct Word<'t> {
    /// The spaces and punctuation before the word.
    gap: &'t str,
    text: &'t str,
    rest: &'t str,
}

fn words(mut text: &str) -> impl Iterator<Item = Word<'_>> {
    std::iter::from_fn(move || {
        let (gap, start) =
            text.split_at(text.find(|c: char| c.is_ascii_alphanumeric() || c == '*')?);
        text = start.trim_start_matches(|c| is_name_char(c) || c == '+' || c == '*');
        Some(Word { gap, text: &start[..start.len() - text.len()], rest: text })
    })
}

fn is_key(word: &str) -> bool {
    word.split(SEPARATORS)
        .any(|part| KEYS.contains(&part) || KEY_ENDINGS.iter().any(|end| part.ends_with(end)))
}

fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// The count of the numbers that begin a word: 3 for `v1.2.3-rc.1`.
fn count_numbers(word: &str) -> usize {
    let word = word.strip_prefix('v').unwrap_or(word);
    let numbers = word.split(|c: char| !c.is_ascii_digit() && !".x*".contains(c)).next();
    let numbers = numbers.filter(|numbers| starts_with_digit(numbers));
    numbers.map_or(0, |numbers| numbers.split_terminator('.').count())
}

/// Whether a word is a large number with groups of digits, as `1_234_000` is.
fn is_grouped_number(word: &str) -> bool {
    let Some((first, groups)) = word.split_once('_') else { return false };
    is_number(first) && groups.split('_').all(|group| group.len() == 3 && is_number(group))
}

/// Returns `curl-7.88.1` for `curl-7_88_1`, and `1.2.3` for `1-2-3`.
fn with_points(word: &str) -> String {
    let mut text = word.to_owned();
    for (at, _) in word.match_indices(['_', '-']) {
        let is_between_digits = word[..at].ends_with(|c: char| c.is_ascii_digit())
            && starts_with_digit(&word[at + 1..]);
        if is_between_digits {
            text.replace_range(at..=at, ".");
        }
    }
    text
}

/// The ends of a word that begin with two or more numbers, as `1.20-alpine` does in `stable-1.20-alpine`.
fn releases(word: &str) -> Vec<&str> {
    let mut all = Vec::new();
    let mut rest = word;
    while let Some(at) = rest.find(|c: char| c.is_ascii_digit()) {
        let start = &rest[at..];
        if count_numbers(start) > 1 {
            let end = FILE_ENDINGS.iter().filter_map(|ending| start.find(ending)).min();
            all.push(start[..end.unwrap_or(start.len())].trim_end_matches(SEPARATORS));
        }
        rest = start.trim_start_matches(|c: char| c.is_ascii_digit() || c == '.');
    }
    all
}

impl Word<'_> {
    /// The versions in the word, each with the comparison before it.
    fn versions(self, after: After) -> Vec<String> {
        if self.is_variable() {
            let is_version = after == After::Key || is_key(self.text);
            return if is_version { vec![UNKNOWN.to_owned()] } else { Vec::new() };
        }
        if after == After::Key && MOVING_TAGS.contains(&self.text) {
            return vec![self.text.to_owned()];
        }
        if !self.text.contains(|c: char| c.is_ascii_digit()) || self.is_other_number() {
            return Vec::new();
        }
        let pointed;
        let mut found = releases(self.text);
        if found.is_empty() {
            pointed = with_points(self.text);
            found = releases(&pointed);
        }
        let is_commit = self.text.len() == COMMIT_DIGITS && pinned(self.text).is_some();
        if is_commit || found.is_empty() && self.is_single_version(after) {
            found = vec![self.text];
        }
        if !found.is_empty() && self.is_in_interval() {
            return vec![UNKNOWN.to_owned()];
        }
        found.into_iter().map(|version| format!("{}{version}", self.operator())).collect()
    }

    fn is_variable(self) -> bool {
        let gap = self.gap.trim_end_matches([' ', '.']);
        self.gap.ends_with('$')
            || ["${", "$(", "{{", "%{", "#{"].iter().any(|mark| gap.ends_with(mark))
    }

    fn is_other_number(self) -> bool {
        // As in `a-0:8.0`.
        let is_epoch =
            self.text.len() == 1 && self.rest.strip_prefix(':').is_some_and(starts_with_digit);
        is_epoch || is_grouped_number(self.text) || LOCAL_ADDRESSES.contains(&self.text)
    }

    /// Whether a word with a digit, but without a point, may be a version.
    fn is_single_version(self, after: After) -> bool {
        let is_marked = self.text.strip_prefix('v').is_some_and(starts_with_digit);
        match after {
            After::Key => true,
            After::Name => is_marked || starts_with_digit(self.text),
            After::Other => {
                // 0 and 1 are switches, and larger numbers are ports and sizes, unless they are dates.
                let is_plausible =
                    matches!(self.text.parse::<u32>(), Ok(2..100 | 20_000_000..21_000_000));
                is_marked || is_plausible && self.gap.contains([':', '=', '>', '@', '"', '\''])
            }
        }
    }

    /// Whether the word is a bound, as in `[1.0,2.0)`, `1.0 - 2.0` and `1.0 <= v < 2.0`.
    fn is_in_interval(self) -> bool {
        let is_in_brackets = self.gap.ends_with(['[', '('])
            && self.rest.starts_with(',')
            && !self.rest.starts_with(", ");
        is_in_brackets
            || self.gap.ends_with("(,")
            || self.text.contains("..")
            || self.rest.starts_with(" <= ")
            || self.rest.strip_prefix(" - ").is_some_and(starts_with_digit)
    }

    /// The comparison at the end of the gap. Assignments, arrows and the brackets of tags are none.
    fn operator(&self) -> &str {
        let gap = self.gap.trim_end();
        let start = gap.trim_end_matches(OPERATORS);
        match &gap[start.len()..] {
            "=" | "=>" => "",
            ">" if self.rest.starts_with('<') || start.ends_with('-') => "",
            "<" if self.rest.starts_with('>') => "",
            ">" | "~>" => ">=",
            operator => operator,
        }
    }

    /// Whether the word is a further part of the name or path before it.
    fn continues_name(&self) -> bool {
        self.gap.chars().all(|c| SEPARATORS.contains(&c) || c == '/')
            && self.versions(After::Name).is_empty()
    }
}

/// Reads the text after a name.
pub(super) fn beside(text: &str) -> Beside {
    // Python's extras.
    let extras = text.strip_prefix('[').and_then(|rest| rest.split_once(']'));
    let text = extras.map_or(text, |parts| parts.1);
    let mut words = words(text).peekable();
    let ending = std::iter::from_fn(|| words.next_if(Word::continues_name)).last();
    let is_of_name = ending.is_none_or(|word| is_key(word.text) || word.gap == "/");
    let Some(&first) = words.peek() else { return Beside::default() };
    let is_in_line = !first.gap.contains(['\n', '\r']) && !first.gap.contains(" #");
    let is_assigned = first.gap.contains([':', '=', '@', '#', '$']) && !first.gap.contains("://");
    let mut after = if is_of_name && is_in_line && is_assigned { After::Key } else { After::Name };
    let mut versions = Vec::<String>::new();
    for word in words {
        let found = word.versions(after);
        if found.is_empty() {
            break;
        }
        let is_bound = word.gap.chars().all(|c| OPERATORS.contains(&c) || c == ',' || c == ' ');
        for version in found {
            match versions.last_mut() {
                Some(range) if is_bound && range.starts_with('>') && version.starts_with('<') => {
                    *range = format!("{range},{version}");
                }
                _ => versions.push(version),
            }
        }
        after = After::Name;
    }
    let is_joined = !first.gap.contains(|c: char| c.is_whitespace() || QUOTES.contains(&c));
    // A shorter number may be a part of the name, a port or a count, as in `glib-2.0`, `a:8080` and `a: 3`.
    let is_suffix = first.gap.chars().all(|c| SEPARATORS.contains(&c));
    let is_version = match count_numbers(first.text) {
        0 => false,
        1 => is_joined && !is_suffix && first.text.len() <= "v99".len(),
        2 => !is_suffix,
        _ => true,
    };
    let is_certain = is_version && is_of_name && is_in_line && !versions.is_empty();
    Beside { versions, is_joined, is_certain }
}

/// All versions in a text.
pub(super) fn anywhere(text: &str) -> Vec<String> {
    let mut all = Vec::new();
    let mut follows_key = false;
    for word in words(text) {
        let is_value = follows_key && !word.gap.contains(['\n', '\r']);
        let found = word.versions(if is_value { After::Key } else { After::Other });
        follows_key = found.is_empty() && is_key(word.text);
        all.extend(found);
    }
    all
}

/// Interprets a result of this module by the rules of an ecosystem.
pub(super) fn interpret(text: &str, ecosystem: Ecosystem) -> Version {
    let plain = text.trim_start_matches('=');
    let required = |text: &str| Version::required(ecosystem, Some(text));
    let is_prefix = count_numbers(text) < 3 && text.chars().all(|c| c.is_ascii_digit() || c == '.');
    match ecosystem {
        Docker | Actions => Version::of_reference(ecosystem, plain),
        _ if digest(plain).is_some() => Version::Unknown,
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
