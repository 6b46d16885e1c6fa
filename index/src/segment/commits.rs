//! The table of the commits in a segment of the history, read from the paths once.

use std::cmp::Reverse;
use std::collections::HashMap;
use std::ops::Range;

use super::{LastUnit, View};
use crate::IndexError;
use crate::bits::Bits;
use crate::commit::{CURRENT, CommitKey, FileStatus, People, StoredDiff};
use crate::document::ContentId;

pub(crate) struct Commit {
    /// The document of the message, followed by those of the changed files.
    pub(crate) documents: Range<u32>,
    /// Committer time.
    pub(crate) seconds: u32,
    /// Indexes into [`Commits::people`].
    pub(crate) author: u32,
    pub(crate) committer: u32,
}

impl Commit {
    /// Returns the commit's object id, which is the content id of its message.
    pub(crate) fn id(&self, view: &View) -> Result<ContentId, IndexError> {
        view.content_id(view.documents.get(self.documents.start).blob)
    }

    /// Returns whether the commit was read by the rules of this version.
    pub(crate) fn is_current(&self, view: &View) -> bool {
        view.documents.get(self.documents.start).flags & CURRENT != 0
    }

    /// Returns the commit's depth, which orders the commits of one second: it is greater than that of their parents.
    pub(crate) fn depth(&self, view: &View) -> u8 {
        view.documents.get(self.documents.start).attributes
    }
}

/// The document of a renamed file, and the file's path before.
pub(crate) type FormerPath = (u32, Box<[u8]>);

impl<'a> View<'a> {
    /// Returns the former paths of all renamed files. The first call reads their contents.
    pub(crate) fn former_paths(&self) -> Result<&'a [FormerPath], IndexError> {
        if let Some(known) = self.segment.former_paths.get() {
            return Ok(known);
        }
        let files = self.commits().files.iter().map(|number| (number, self.documents.get(number)));
        let renamed = files.filter(|(_, one)| one.attributes == FileStatus::Renamed as u8);
        let mut renamed: Vec<(u32, u32)> =
            renamed.map(|(number, one)| (one.blob, number)).collect();
        renamed.sort_unstable();
        let (mut paths, mut unit, mut content) = (Vec::new(), LastUnit::default(), Vec::new());
        for (blob, document) in renamed {
            content.clear();
            self.read_next_blob(blob, &mut unit, &mut content)?;
            // An omitted change has no content.
            paths.extend(StoredDiff::read(&content).map(|diff| (document, diff.old_path.into())));
        }
        Ok(self.segment.former_paths.get_or_init(|| paths))
    }
}

pub(crate) struct Commits {
    /// In the order of the documents.
    pub(crate) rows: Vec<Commit>,
    /// Indexes into `rows`.
    pub(crate) newest_first: Vec<u32>,
    pub(crate) people: Vec<Box<str>>,
    /// Documents of messages.
    pub(crate) messages: Bits,
    /// Documents of changed files.
    pub(crate) files: Bits,
}

impl Commits {
    pub(super) fn new(view: &View) -> Self {
        let count = view.documents.len();
        let (mut rows, mut people) = (Vec::<Commit>::new(), Vec::new());
        let (mut messages, mut files) = (Bits::none(count), Bits::none(count));
        let mut numbers: HashMap<&str, u32> = HashMap::new();
        for document in 0..count {
            let path = view.path(document);
            if let Some((key, named)) = CommitKey::of_path(path).zip(People::of_path(path)) {
                let [author, committer] = [named.author, named.committer].map(|person| {
                    *numbers.entry(person).or_insert_with(|| {
                        people.push(person.into());
                        people.len() as u32 - 1
                    })
                });
                let documents = document..document + 1;
                rows.push(Commit { documents, seconds: key.seconds(), author, committer });
                messages.insert(document);
            } else if let Some(commit) = rows.last_mut() {
                commit.documents.end = document + 1;
                files.insert(document);
            }
        }
        let mut newest_first: Vec<u32> = (0..rows.len() as u32).collect();
        newest_first.sort_by_key(|row| Reverse(rows[*row as usize].seconds));
        Self { rows, newest_first, people, messages, files }
    }

    /// Returns the index of the commit that a document belongs to.
    pub(crate) fn row_of(&self, document: u32) -> usize {
        self.rows.partition_point(|commit| commit.documents.end <= document)
    }

    pub(crate) fn of(&self, document: u32) -> Option<&Commit> {
        self.rows.get(self.row_of(document))
    }

    /// Returns the commits of a repository's range of documents.
    pub(crate) fn within(&self, documents: Range<u32>) -> &[Commit] {
        &self.rows[self.row_of(documents.start)..self.row_of(documents.end)]
    }

    /// Returns all documents of the commits for which `keep` returns true.
    pub(crate) fn documents(&self, keep: impl Fn(&Commit) -> bool) -> Bits {
        let mut set = Bits::none(self.files.len());
        for commit in self.rows.iter().filter(|commit| keep(commit)) {
            set.insert_range(commit.documents.start, commit.documents.end);
        }
        set
    }

    /// Returns all documents of the commits that contain any of these documents.
    pub(crate) fn widened(&self, documents: &Bits) -> Bits {
        self.documents(|commit| documents.any_in(commit.documents.start, commit.documents.end))
    }
}
