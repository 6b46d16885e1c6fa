//! Finds a package's name in a text, and decides whether it is only a part of another name.

use std::ops::Range;

use super::Question;

/// The words that make a variable for its version of the package's name that they follow.
const VERSION_WORDS: [&str; 8] =
    ["version", "versions", "ver", "tag", "rev", "revision", "release", "ref"];
/// A longer rest of a name is not the ending of a variable.
const MAX_ENDING_BYTES: usize = 32;
/// Linux distributions put these before the name of a language's package, as in `python3-yaml`.
const LANGUAGES: [&str; 6] = ["librust", "node", "py", "python", "ruby", "rust"];
/// These make such a variable of the name that they precede.
const VERSION_PREFIXES: [&str; 3] = ["version", "versions", "ver"];
/// The part of the word before a name that is looked at.
const MAX_QUALIFIER_BYTES: usize = 16;

impl Question {
    /// Whether `content` has some spelling of the name, perhaps within a longer name.
    pub(crate) fn occurs_in(&self, content: &[u8]) -> bool {
        let content = content.to_ascii_lowercase();
        self.places(&content, |next, _| next.is_ascii_alphanumeric()).next().is_some()
    }

    /// Whether `content` has some spelling of the whole name.
    pub(crate) fn is_named_in(&self, content: &[u8]) -> bool {
        self.has_group_in(content)
            && self.whole_names(&content.to_ascii_lowercase()).next().is_some()
    }

    /// Whether `content` has the group of `group:artifact`. Other names need none.
    pub(crate) fn has_group_in(&self, content: &[u8]) -> bool {
        let group = self.name.split_once(':').map_or("", |parts| parts.0);
        memchr::memmem::find(content, group.as_bytes()).is_some()
    }

    /// The places of the name, without its group, in a text in lower case.
    pub(crate) fn whole_names(&self, content: &[u8]) -> impl Iterator<Item = Range<usize>> {
        self.places(content, |next, beyond| {
            next.is_ascii_alphanumeric() || is_separator(next) && beyond.is_ascii_alphabetic()
        })
    }

    /// `extends` gets the two bytes on one side of an occurrence, the nearer one first.
    fn places(
        &self,
        content: &[u8],
        extends: fn(u8, u8) -> bool,
    ) -> impl Iterator<Item = Range<usize>> {
        let byte = move |at: usize| content.get(at).copied().unwrap_or(b' ');
        self.words.split_first().into_iter().flat_map(move |(first, others)| {
            memchr::memmem::find_iter(content, first).filter_map(move |start| {
                let end = others.iter().try_fold(start + first.len(), |at, word| {
                    let gap = content[at..].iter().take_while(|byte| is_separator(**byte)).count();
                    let follows = gap > 0 && content[at + gap..].starts_with(word.as_bytes());
                    follows.then_some(at + gap + word.len())
                })?;
                let start = self.start_with_host(&content[..start])?;
                let rest = &content[end..];
                let starts = !extends(byte(start.wrapping_sub(1)), byte(start.wrapping_sub(2)))
                    || is_qualified(&content[..start], rest);
                if !starts {
                    return None;
                }
                let ends = !extends(byte(end), byte(end + 1))
                    || rest.starts_with(b".git")
                    || rest.starts_with(b".js/")
                    || rest.starts_with(b"-v$")
                    || starts_with_release(rest)
                    || variable_ending(rest).is_some();
                ends.then_some(start..end)
            })
        })
    }

    /// The start of a name whose path follows `before`, or `None` if the path is at another host.
    fn start_with_host(&self, before: &[u8]) -> Option<usize> {
        match before.strip_suffix(self.host.as_bytes()) {
            Some(rest) => Some(rest.len()),
            // A variable may be the host.
            None if before.ends_with(b"/") && !before.ends_with(b"}/") => None,
            None => Some(before.len()),
        }
    }
}

/// Whether the word that is joined to the start of a name leaves it the name of the same package.
fn is_qualified(before: &[u8], rest: &[u8]) -> bool {
    let Some((&last, start)) = before.split_last() else { return false };
    if !is_separator(last) {
        return before.ends_with(b"version");
    }
    // The name of an archive often begins with the vendor, as in `apache-tomcat-9.0.1.zip`.
    if rest.starts_with(b"-") && starts_with_release(rest) || variable_ending(rest).is_some() {
        return true;
    }
    let start = &start[start.len().saturating_sub(MAX_QUALIFIER_BYTES)..];
    let mut words = start.rsplit(|byte| !byte.is_ascii_alphabetic());
    let Some(word) = words.find(|word| !word.is_empty()) else { return false };
    let is_among = |all: &[&str]| all.iter().any(|one| one.as_bytes() == word);
    // A plural is a table of packages, as in `dependencies.serde`. So is any word in `ext.guava = '31.1'`.
    let next = rest.iter().take(MAX_ENDING_BYTES).find(|byte| !b" \"'".contains(byte));
    let is_key = next.is_some_and(|byte| b"=:]{>".contains(byte));
    let is_table = last == b'.' && is_key && (word.ends_with(b"s") || assigns_release(rest));
    is_table || is_among(&VERSION_PREFIXES) || last != b'.' && is_among(&LANGUAGES)
}

/// Whether a key without quotes has a version as its value. Quotes surround a whole name, as in `"lodash.merge"`.
fn assigns_release(rest: &[u8]) -> bool {
    let gap =
        rest.iter().take(MAX_ENDING_BYTES).take_while(|byte| b" =:>\"'".contains(byte)).count();
    !matches!(rest, [b'"' | b'\'', ..]) && starts_with_release(&rest[gap..])
}

/// Whether a text begins with a version of two or more numbers, as the rests of `go1.20` and `helm-v3.9.0` do.
fn starts_with_release(rest: &[u8]) -> bool {
    let rest = match rest {
        [first, others @ ..] if is_separator(*first) => others,
        _ => rest,
    };
    let rest = rest.strip_prefix(b"v").unwrap_or(rest);
    let digits = rest.iter().take_while(|byte| byte.is_ascii_digit()).count();
    digits > 0 && matches!(rest[digits..], [b'.', b'0'..=b'9', ..])
}

/// The length of the ending that makes a variable of the name before `rest`, as in `NGINX_VERSION` and `nginx.image.tag`.
pub(crate) fn variable_ending(rest: &[u8]) -> Option<usize> {
    let is_part = |byte: &&u8| byte.is_ascii_alphanumeric() || is_separator(**byte);
    let length = rest.iter().take(MAX_ENDING_BYTES).take_while(is_part).count();
    let is_among =
        |word: &[u8], all: &[&str]| all.iter().any(|one| one.as_bytes().eq_ignore_ascii_case(word));
    let mut words = rest[..length].split(|byte| is_separator(*byte));
    let is_ending = match [words.next(), words.next(), words.next(), words.next()] {
        [Some(word), None, ..] | [Some([]), Some(word), None, _] => {
            is_among(word, &VERSION_WORDS) || is_among(word, &["imagetag", "imageversion"])
        }
        [Some([]), Some(first), Some(second), None] => {
            is_among(first, &["version"]) || is_among(second, &["version", "tag"])
        }
        _ => false,
    };
    // A comparison follows another package's name or a variable that is only tested, as in `yaml-env-tag>=0.1`.
    let next = rest[length..].strip_prefix(b" ").unwrap_or(&rest[length..]);
    let is_compared =
        matches!(next, [b'<' | b'>' | b'=' | b'!' | b'~', b'=', ..] | [b'>', b'>', ..]);
    (is_ending && !is_compared).then_some(length)
}

fn is_separator(byte: u8) -> bool {
    matches!(byte, b'-' | b'_' | b'.')
}
