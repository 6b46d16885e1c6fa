//! Reads values of `rev:` that name a commit in the history: an id, an ancestor such as `v1.2~3`, or a date; and ranges
//! of commits.

use std::ops::RangeInclusive;

use super::dates::parse_range;

/// Lengths of a commit id in hexadecimal digits, abbreviated or not.
const ID_DIGITS: RangeInclusive<usize> = 7..=64;
const AT_TIME: &str = "at.time(";
const DAY_LENGTH: usize = "2026-01-31".len();
/// Most repositories that lack one of these have another, so looking for it among their tags would slow down most
/// searches with `rev:`.
const USUAL_BRANCHES: [&str; 5] = ["HEAD", "main", "master", "trunk", "develop"];

/// A commit in a repository's history, which need not be the tip of an indexed branch or tag.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PastRevision {
    /// A branch, tag or commit id, followed by any number of `~N` and `^N`.
    pub start: String,
    /// If set, selects the first commit in the first-parent history of `start` that is older than this Unix time.
    pub before: Option<i64>,
}

impl PastRevision {
    /// Returns the commit that `start` itself names.
    pub fn new(start: String) -> Self {
        Self { start, before: None }
    }

    /// Returns whether `start` begins with a name that can only be that of a branch or tag.
    pub fn starts_at_name(&self) -> bool {
        !is_past(self.start.split(['~', '^']).next().unwrap_or_default())
    }

    /// Returns the meanings of a value of `rev:`, in the order in which they are tried. As in git, a tag comes before
    /// the date that it is named after.
    pub fn meanings(name: &str, now: i64) -> impl Iterator<Item = Self> {
        let tag = end_of_day(name).map(|_| Self { start: name.to_owned(), before: None });
        tag.into_iter().chain(Self::parse(name, now))
    }

    /// Returns `None` for an `at.time(…)` without a valid date. Ages count from `now`, in seconds since 1970.
    pub fn parse(name: &str, now: i64) -> Option<Self> {
        let Some(call) = name.strip_prefix(AT_TIME) else {
            let before = end_of_day(name);
            let start = if before.is_some() { "HEAD" } else { name };
            return Some(Self { start: start.to_owned(), before });
        };
        let arguments = call.strip_suffix(')')?;
        let (time, start) = arguments.split_once(',').unwrap_or((arguments, "HEAD"));
        let time = time.trim().trim_matches(['"', '\'']);
        let before = end_of(time, now)?;
        Some(Self { start: start.trim().to_owned(), before: Some(before) })
    }
}

/// Returns whether a value of `rev:` has the form of a commit id, an ancestor, a date or a range.
pub fn is_past(name: &str) -> bool {
    is_commit_id(name) || name.contains(['~', '^']) || is_dated(name) || range_ends(name).is_some()
}

/// Splits a range such as `v1..v2` into the revision whose history is left out, and the one whose history is listed. A
/// missing one is `HEAD`, as in git. No name of a branch or tag contains `..`.
pub fn range_ends(name: &str) -> Option<[&str; 2]> {
    let (start, end) = name.split_once("..")?;
    Some([start, end].map(|one| if one.is_empty() { "HEAD" } else { short_name(one) }))
}

pub(super) fn short_name(name: &str) -> &str {
    name.strip_prefix("refs/heads/").or_else(|| name.strip_prefix("refs/tags/")).unwrap_or(name)
}

/// Returns whether a name or glob may mean a tag that is not indexed. `*` means all indexed revisions, and `*main*` is
/// the translation of Zoekt's `branch:main`.
pub fn may_be_tag(name: &str) -> bool {
    let inner = name.strip_prefix('*').and_then(|rest| rest.strip_suffix('*'));
    name != "*" && !USUAL_BRANCHES.contains(&inner.unwrap_or(name))
}

/// Returns whether a text has the form of a commit id, abbreviated or not.
pub fn is_commit_id(text: &str) -> bool {
    ID_DIGITS.contains(&text.len()) && text.bytes().all(|c| c.is_ascii_hexdigit())
}

/// Returns whether a value of `rev:` is a date or `at.time(…)`.
pub fn is_dated(name: &str) -> bool {
    name.starts_with(AT_TIME) || end_of_day(name).is_some()
}

/// Returns the first second after a date that names at least a day. Bare years and months are too common as tag names.
fn end_of_day(text: &str) -> Option<i64> {
    if text.len() < DAY_LENGTH || text.contains(' ') {
        return None;
    }
    end_of(text, 0)
}

/// Returns the first second after a date.
fn end_of(text: &str, now: i64) -> Option<i64> {
    parse_range(&format!("..{text}"), now)?.to
}
