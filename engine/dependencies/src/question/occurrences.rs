//! Finds a package's name in a text, as a whole or as a part of a longer name.

use std::ops::Range;

use super::{Question, words};

/// A shorter part of a name, such as `x`, `js` or `v2`, is in most texts.
const MIN_PART_BYTES: usize = 3;
/// These may be joined to the start of a name without a separator.
const PREFIXES: [&str; 2] = ["lib", "version"];

/// A name as a file of an unknown format may write it: `acme/tool` as `tool`, with `acme` in another field.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Parts {
    /// The words of the owner, scope or namespace, in lower case. Most names have none.
    owner: Vec<String>,
    /// The words of the rest, in lower case.
    last: Vec<String>,
}

impl Parts {
    pub(super) fn new(name: &str) -> Self {
        let lower =
            |part: &str| Vec::from_iter(words(part).into_iter().map(str::to_ascii_lowercase));
        if let Some((start, last)) = name.rsplit_once('/').or_else(|| name.rsplit_once('.')) {
            let owner = start.rsplit(['/', '@']).next().unwrap_or(start);
            if owner.len().min(last.len()) >= MIN_PART_BYTES {
                return Self { owner: lower(owner), last: lower(last) };
            }
        }
        Self { owner: Vec::new(), last: lower(name) }
    }
}

impl Question {
    /// A regular expression that, ignoring case, matches every file that names the package.
    pub fn content_pattern(&self) -> String {
        let [owner, last] = [&self.parts.owner, &self.parts.last].map(|all| all.join("[-_.:/]*"));
        if owner.is_empty() {
            return last;
        }
        format!("{owner}(?s:.)*{last}|{last}(?s:.)*{owner}")
    }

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

    /// Whether a text in lower case has the owner that belongs to the [`Self::last_parts`].
    pub(crate) fn has_owner_in(&self, text: &str) -> bool {
        self.parts.owner.iter().all(|word| text.contains(word.as_str()))
    }

    /// The places of the name, without its group, in a text in lower case.
    pub(crate) fn whole_names(&self, content: &[u8]) -> impl Iterator<Item = Range<usize>> {
        self.places(content, |next, beyond| {
            next.is_ascii_alphanumeric() || is_separator(next) && beyond.is_ascii_alphabetic()
        })
    }

    /// The places of the name without its group or owner, also in longer names. `lower` is `text` in lower case.
    pub(crate) fn last_parts(
        &self,
        text: &[u8],
        lower: &[u8],
    ) -> impl Iterator<Item = Range<usize>> {
        spellings(&self.parts.last, lower).filter(move |range| {
            let has_prefix =
                PREFIXES.iter().any(|one| lower[..range.start].ends_with(one.as_bytes()));
            // The letter of an option or an escape, as in `-DZLIB_VERSION` and `\nzlib`.
            let has_letter =
                matches!(text[..range.start], [.., b'-', b'A'..=b'Z'] | [.., b'\\', _]);
            let starts = has_prefix || has_letter || is_boundary(text, range.start);
            starts && (is_boundary(text, range.end) || lower[range.end..].starts_with(b"ver"))
        })
    }

    /// `extends` gets the two bytes on one side of an occurrence, the nearer one first.
    fn places(
        &self,
        content: &[u8],
        extends: fn(u8, u8) -> bool,
    ) -> impl Iterator<Item = Range<usize>> {
        let byte = move |at: usize| content.get(at).copied().unwrap_or(b' ');
        spellings(&self.words, content).filter_map(move |Range { start, end }| {
            let start = self.start_with_host(&content[..start])?;
            let starts = !extends(byte(start.wrapping_sub(1)), byte(start.wrapping_sub(2)))
                || content[..start].ends_with(b"dependencies.");
            let ends = !extends(byte(end), byte(end + 1)) || content[end..].starts_with(b".git");
            (starts && ends).then_some(start..end)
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

/// The places where the words follow each other, with any separators or none.
fn spellings(words: &[String], content: &[u8]) -> impl Iterator<Item = Range<usize>> {
    words.split_first().into_iter().flat_map(move |(first, others)| {
        memchr::memmem::find_iter(content, first).filter_map(move |start| {
            let end = others.iter().try_fold(start + first.len(), |at, word| {
                let gap = content[at..].iter().take_while(|byte| b"-_.:/".contains(byte)).count();
                let follows = content[at + gap..].starts_with(word.as_bytes());
                follows.then_some(at + gap + word.len())
            })?;
            Some(start..end)
        })
    })
}

/// Whether a word or a number begins or ends before `text[at]`, as in `a-b`, `a2`, `aB` and `ABc`.
fn is_boundary(text: &[u8], at: usize) -> bool {
    let byte = |at: usize| text.get(at).copied().unwrap_or(b' ');
    let before = byte(at.wrapping_sub(1));
    let next = byte(at);
    if before.is_ascii_alphabetic() && next.is_ascii_alphabetic() {
        return next.is_ascii_uppercase()
            && (before.is_ascii_lowercase() || byte(at + 1).is_ascii_lowercase());
    }
    !(before.is_ascii_digit() && next.is_ascii_digit())
}

fn is_separator(byte: u8) -> bool {
    matches!(byte, b'-' | b'_' | b'.')
}
