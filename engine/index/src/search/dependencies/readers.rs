//! Shares readers between the manifests of a repository, and between revisions that have the same lock files.

use std::collections::BTreeMap;

use aeterna_dependencies::{Entry, Kind, Question, Reader, Unread, kind};

use super::revisions::{Location, Revision};
use crate::search::running::pace::Pace;
use crate::search::verify::verifier::Interrupted;

/// Number of readers that a thread keeps. A trend searches up to 64 days at once.
const MAX_READERS: usize = 128;
/// Memory for the files that these readers remember, beside those of the last one.
const MAX_HELD_BYTES: usize = 128 << 20;

/// The readers of one thread, for the repository that it has verified last.
#[derive(Default)]
pub(crate) struct Readers<'a>(Vec<SharedReader<'a>>);

/// A reader caches files by path. It serves every revision that has the same documents at the paths it has seen.
struct SharedReader<'a> {
    reader: Reader<'a>,
    question: &'a Question,
    first: Revision<'a>,
    seen: Vec<(String, Option<Location>)>,
    /// For each revision, how many of `seen` it is known to share; `None` if it differs.
    agreed: BTreeMap<&'a str, Option<usize>>,
}

impl<'a> SharedReader<'a> {
    fn serves(&mut self, revision: Revision<'a>, pace: &Pace) -> Result<bool, Interrupted> {
        let agreed = self.agreed.entry(revision.name).or_insert(Some(0));
        let Some(from) = agreed.take() else { return Ok(false) };
        for (path, location) in &self.seen[from..] {
            if revision.locate(path, pace)? != *location {
                return Ok(false);
            }
        }
        *agreed = Some(self.seen.len());
        Ok(true)
    }
}

impl<'a> Readers<'a> {
    /// Returns the entries of a file that answer a question in one revision.
    pub(super) fn find(
        &mut self,
        question: &'a Question,
        revision: Revision<'a>,
        path: &str,
        text: &[u8],
        pace: &Pace,
    ) -> Result<Result<Vec<Entry>, Unread>, Interrupted> {
        let mut shared = self.take(question, revision, pace)?;
        let SharedReader { reader, seen, agreed, .. } = &mut shared;
        // Of the files that it is given, a reader remembers only lock files.
        if matches!(kind(path), Some(Kind::Lock(_))) {
            seen.push((path.to_owned(), revision.locate(path, pace)?));
        }
        let mut read = |path: &str| {
            let location = revision.locate(path, pace)?;
            seen.push((path.to_owned(), location));
            match location.map(|location| revision.read(location)).transpose()? {
                Some(text) if !pace.read(text.len()) => Err(Interrupted::Budget),
                text => Ok(text),
            }
        };
        let mut failure = None;
        let mut files = |path: &str| match failure {
            Some(_) => None,
            None => read(path).map_err(|error| failure = Some(error)).ok().flatten(),
        };
        let entries = reader.find(path, text, &mut files, &|| pace.go_on());
        // The reader has taken a file for absent, and is dropped.
        if let Some(failure) = failure {
            return Err(failure);
        }
        if entries == Err(Unread::Interrupted) {
            return Err(Interrupted::Budget);
        }
        agreed.insert(revision.name, Some(seen.len()));
        let mut held = 0;
        self.0.retain(|one| {
            held += one.reader.held_bytes();
            held <= MAX_HELD_BYTES
        });
        self.0.truncate(MAX_READERS - 1);
        self.0.insert(0, shared);
        Ok(entries)
    }

    fn take(
        &mut self,
        question: &'a Question,
        revision: Revision<'a>,
        pace: &Pace,
    ) -> Result<SharedReader<'a>, Interrupted> {
        self.0.retain(|one| {
            one.first.repository == revision.repository
                && std::ptr::eq(one.first.snapshot, revision.snapshot)
        });
        for (place, one) in self.0.iter_mut().enumerate() {
            if std::ptr::eq(one.question, question) && one.serves(revision, pace)? {
                return Ok(self.0.remove(place));
            }
        }
        let (seen, agreed) = Default::default();
        Ok(SharedReader { reader: Reader::new(question), question, first: revision, seen, agreed })
    }
}
