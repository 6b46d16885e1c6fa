//! The table of the commits in a segment of the history, read from the paths once.

use std::cmp::Reverse;
use std::collections::HashMap;
use std::ops::Range;

use super::View;
use crate::IndexError;
use crate::bits::Bits;
use crate::commit::{CommitKey, People};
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
