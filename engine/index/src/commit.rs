//! Commits as documents: one for a commit's message, and one for each file that it changed.
//!
//! | document | path | content |
//! |---|---|---|
//! | message | [`CommitKey`], a space, author time, author, committer | the message |
//! | file | [`CommitKey`], `/`, the file's path | a line with the sizes of the hunks, the changed lines, the former path |
//!
//! Segments sort documents by path. So the documents of a commit are adjacent, and its message comes first. The record of
//! a message has the flag [`CURRENT`], and the commit's depth as its attributes; that of a file has its [`FileStatus`].

use std::ops::Range;

use aeterna_syntax::languages;
use aeterna_syntax::languages::Language;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::Xxh3;

use crate::document::{ContentId, OmitReason};
use crate::segment::build::{BlobLocation, KnownEncoding, StoredFacts};
use crate::segment::tables::flag;

/// Commit times are clamped to this second of the year 2096.
pub(crate) const LATEST: u32 = 4_000_000_000;
/// Flag of the message of a commit that was read by the rules of this version. Earlier versions stored no depth, no
/// changes of merges, and no large changes of lock files.
pub(crate) const CURRENT: u8 = 0x80;
/// Subjects are cut to this length.
pub(crate) const SUBJECT_BYTES: usize = 512;
const TIME_DIGITS: usize = 6;
const KEY_BYTES: usize = TIME_DIGITS + 8;
/// Keys are written in base 64, whose digits are the 64 ASCII characters starting at this one. All sort after `/`.
const ZERO: u8 = b'0';
const PERSON_BYTES: usize = 512;
/// The content id of a change starts with this many bytes of its commit's id. The rest is a hash of path and content.
const COMMIT_ID_BYTES: usize = 12;

/// Identity of a commit in the index: its time and 48 bits of its id. The keys of newer commits are smaller.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct CommitKey([u8; KEY_BYTES]);

impl CommitKey {
    /// Returns the key of the commit with this id and committer time, in seconds since 1970.
    pub fn new(id: &[u8], seconds: i64) -> Self {
        let age = u128::from(LATEST) - seconds.clamp(0, i64::from(LATEST)) as u128;
        let start: [u8; 6] = id.first_chunk().copied().unwrap_or_default();
        let number = start.iter().fold(age, |number, byte| number << 8 | u128::from(*byte));
        Self(std::array::from_fn(|at| ZERO + (number >> (6 * (KEY_BYTES - 1 - at)) & 63) as u8))
    }

    pub(crate) fn of_path(path: &[u8]) -> Option<Self> {
        path.first_chunk().copied().map(Self)
    }

    pub(crate) fn seconds(&self) -> u32 {
        let digits = self.0[..TIME_DIGITS].iter().map(|digit| digit.wrapping_sub(ZERO) & 63);
        let age = digits.fold(0, |age, digit| age << 6 | u64::from(digit));
        u64::from(LATEST).saturating_sub(age) as u32
    }
}

/// Returns the subject of a commit message: its first paragraph as one line, like `%s` in `git log`.
pub fn commit_subject(message: &str) -> String {
    let lines = message.split('\n').map(str::trim_ascii_end).skip_while(|line| line.is_empty());
    let mut subject = lines.take_while(|line| !line.is_empty()).collect::<Vec<_>>().join(" ");
    subject.truncate(subject.floor_char_boundary(SUBJECT_BYTES));
    subject
}

/// A commit to be indexed.
#[derive(Clone, Debug)]
pub struct NewCommit {
    /// The git object id, which results report as their commit.
    pub id: ContentId,
    /// Name and address, such as `Ada Lovelace <ada@example.org>`.
    pub author: String,
    /// Author time, in seconds since 1970.
    pub authored: i64,
    /// Name and address, in the same form as `author`.
    pub committer: String,
    /// Committer time, in seconds since 1970.
    pub committed: i64,
    /// The full message, including its subject.
    pub message: String,
    /// The changed files. Their paths must be distinct.
    pub files: Vec<FileDiff>,
}

/// How a commit changed a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FileStatus {
    /// The file exists at the same path before and after the commit.
    Modified = 0,
    /// The file does not exist in the parent.
    Added = 1,
    /// The file exists only in the parent.
    Deleted = 2,
    /// The file has a new path. Its content may have changed too.
    Renamed = 3,
}

impl FileStatus {
    pub(crate) fn from_u8(number: u8) -> Self {
        let others = [Self::Added, Self::Deleted, Self::Renamed];
        others.into_iter().find(|status| *status as u8 == number).unwrap_or(Self::Modified)
    }

    /// Returns the name of the status in the API.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Modified => "modified",
            Self::Added => "added",
            Self::Deleted => "deleted",
            Self::Renamed => "renamed",
        }
    }
}

/// The lines that a commit changed in one file.
#[derive(Clone, Debug)]
pub struct FileDiff {
    pub(crate) path: Vec<u8>,
    pub(crate) status: FileStatus,
    pub(crate) language: Option<Language>,
    pub(crate) flags: u8,
    pub(crate) content: Result<Vec<u8>, OmitReason>,
}

impl FileDiff {
    /// Copies the changed lines from the old and the new text. `hunks` are ascending ranges of lines in both,
    /// counted from 0. `old_path` is empty unless the file was renamed.
    pub fn new(
        old_path: &[u8],
        path: &[u8],
        status: FileStatus,
        old: &str,
        new: &str,
        hunks: &[(Range<u32>, Range<u32>)],
    ) -> Self {
        let mut content = Vec::new();
        let mut end = 0;
        for (removed, added) in hunks {
            let unchanged = removed.start.saturating_sub(end);
            content.extend(format!("{unchanged} {} {} ", removed.len(), added.len()).bytes());
            end = removed.end;
        }
        content.push(b'\n');
        let mut sides = [old, new].map(|text| Lines::new(text.as_bytes(), 0));
        for (removed, added) in hunks {
            for (side, lines) in sides.iter_mut().zip([removed, added]) {
                side.advance(lines.start.saturating_sub(side.line));
                let bytes = side.advance(lines.len() as u32);
                content.extend_from_slice(&side.text[bytes]);
                if !content.ends_with(b"\n") {
                    content.push(b'\n');
                }
            }
        }
        content.extend_from_slice(old_path);
        let text = if status == FileStatus::Deleted { old } else { new };
        Self::described(path, status, text.as_bytes(), Ok(content))
    }

    /// Returns a changed file without its lines.
    pub fn omitted(path: &[u8], status: FileStatus, reason: OmitReason) -> Self {
        Self::described(path, status, &[], Err(reason))
    }

    fn described(
        path: &[u8],
        status: FileStatus,
        text: &[u8],
        content: Result<Vec<u8>, OmitReason>,
    ) -> Self {
        let flags = (u8::from(languages::is_vendored(path)) * flag::VENDORED)
            | (u8::from(languages::is_generated(path, text)) * flag::GENERATED);
        let language = languages::detect(path, text);
        Self { path: path.to_vec(), status, language, flags, content }
    }

    /// Returns the path of the file; the new one if it was renamed.
    pub fn path(&self) -> &[u8] {
        &self.path
    }

    /// Drops the lines, and marks the change as too large.
    pub fn omit_lines(&mut self) {
        self.content = Err(OmitReason::TooLarge);
    }

    /// Returns the number of bytes that the index will store for the change.
    pub fn bytes(&self) -> usize {
        self.content.as_ref().map_or(0, Vec::len)
    }

    /// Returns the reason why the change has no lines.
    pub fn omission(&self) -> Option<OmitReason> {
        self.content.as_ref().err().copied()
    }

    /// Returns whether the file is vendored or generated.
    pub fn is_derived(&self) -> bool {
        self.flags != 0
    }
}

pub(crate) struct CommitDocument<'a> {
    pub(crate) path: Vec<u8>,
    pub(crate) id: ContentId,
    pub(crate) text: &'a [u8],
    pub(crate) facts: StoredFacts,
}

impl NewCommit {
    pub(crate) fn key(&self) -> CommitKey {
        CommitKey::new(self.id.as_bytes(), self.committed)
    }

    pub(crate) fn documents(&self, depth: u8) -> impl Iterator<Item = CommitDocument<'_>> {
        let key = self.key().0;
        let plain = StoredFacts {
            language: None,
            flags: 0,
            attributes: 0,
            omitted: None,
            encoded: KnownEncoding::Decided(None),
            place: BlobLocation::default(),
        };
        let person = |text: &str| {
            text[..text.floor_char_boundary(PERSON_BYTES)].replace(char::is_control, " ")
        };
        let mut people = format!(" {}\n{}", self.authored, person(&self.author));
        if self.committer != self.author {
            people = format!("{people}\n{}", person(&self.committer));
        }
        let path = [&key[..], people.as_bytes()].concat();
        let facts = StoredFacts { flags: CURRENT, attributes: depth, ..plain };
        let message = CommitDocument { path, id: self.id, text: self.message.as_bytes(), facts };
        let files = self.files.iter().map(move |file| {
            let text = file.content.as_deref().unwrap_or_default();
            let facts = StoredFacts {
                language: file.language,
                flags: file.flags,
                attributes: file.status as u8,
                omitted: file.content.as_ref().err().map(|reason| (*reason, 0)),
                ..plain
            };
            let path = [&key[..], b"/", &file.path].concat();
            CommitDocument { id: self.id_of(&path, text), path, text, facts }
        });
        std::iter::once(message).chain(files)
    }

    /// Returns the content id of a change. Merging deduplicates by id, so the id includes a part of the commit's id:
    /// otherwise, a repository could forge the id of a change in another repository.
    fn id_of(&self, path: &[u8], text: &[u8]) -> ContentId {
        let mut hash = Xxh3::new();
        [path, &[0], text].iter().for_each(|bytes| hash.update(bytes));
        let id = [&self.id.as_bytes()[..COMMIT_ID_BYTES], &hash.digest().to_le_bytes()].concat();
        ContentId::from_bytes(&id).unwrap_or(self.id)
    }
}

/// Extracts the file's path from the path of a document. Returns `None` for the document of a message.
pub(crate) fn file_path(stored: &[u8]) -> Option<&[u8]> {
    stored.get(KEY_BYTES..)?.strip_prefix(b"/")
}

/// The author and committer fields, which are stored in the path of a commit message's document.
pub(crate) struct People<'a> {
    pub(crate) authored: i64,
    pub(crate) author: &'a str,
    pub(crate) committer: &'a str,
}

impl<'a> People<'a> {
    pub(crate) fn of_path(stored: &'a [u8]) -> Option<Self> {
        let text = std::str::from_utf8(stored.get(KEY_BYTES..)?.strip_prefix(b" ")?).ok()?;
        let mut fields = text.split('\n');
        let authored = fields.next()?.parse().ok()?;
        let author = fields.next()?;
        Some(Self { authored, author, committer: fields.next().unwrap_or(author) })
    }
}

/// The removed or the added lines of a hunk.
pub(crate) struct Run {
    /// Line numbers in the file, from 0.
    pub(crate) lines: Range<u32>,
    /// Byte range in the stored content.
    pub(crate) bytes: Range<usize>,
    /// Number of changed lines that precede the run in the stored content.
    pub(crate) line: u32,
}

/// The content of a changed file's document.
pub(crate) struct StoredDiff<'a> {
    /// The removed and the added lines of each hunk.
    pub(crate) hunks: Vec<[Run; 2]>,
    pub(crate) old_path: &'a [u8],
}

impl<'a> StoredDiff<'a> {
    pub(crate) fn read(content: &'a [u8]) -> Option<Self> {
        let end = memchr::memchr(b'\n', content)?;
        let sizes = std::str::from_utf8(&content[..end]).ok()?.split_ascii_whitespace();
        let sizes: Vec<u32> = sizes.map(|size| size.parse().ok()).collect::<Option<_>>()?;
        let mut text = Lines::new(content, end + 1);
        let mut ends = [0u32; 2];
        let mut hunks = Vec::with_capacity(sizes.len() / 3);
        for sizes in sizes.chunks_exact(3) {
            hunks.push([0, 1].map(|side| {
                let start = ends[side].saturating_add(sizes[0]);
                let count = sizes[1 + side];
                ends[side] = start.saturating_add(count);
                Run { lines: start..ends[side], line: text.line, bytes: text.advance(count) }
            }));
        }
        Some(Self { hunks, old_path: &content[text.at..] })
    }
}

/// A position at the start of a line.
struct Lines<'a> {
    text: &'a [u8],
    at: usize,
    line: u32,
}

impl<'a> Lines<'a> {
    fn new(text: &'a [u8], at: usize) -> Self {
        Self { text, at, line: 0 }
    }

    /// Skips `count` lines, and returns their byte range.
    fn advance(&mut self, count: u32) -> Range<usize> {
        let start = self.at;
        if let Some(last) = count.checked_sub(1) {
            let end = memchr::memchr_iter(b'\n', &self.text[start..]).nth(last as usize);
            self.at = end.map_or(self.text.len(), |end| start + end + 1);
            self.line = self.line.saturating_add(count);
        }
        start..self.at
    }
}
