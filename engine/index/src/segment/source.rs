//! Reads the texts of a new segment from a repository, from memory, or from the segments that are merged.

use std::collections::HashMap;

use super::build::NewDocument;
use super::{LastUnit, View};
use crate::document::{ContentReader, ContentSource, ReadError, RepositoryId};

/// Maps each repository that may share contents with others to the representative of its group.
pub(crate) type Groups = HashMap<RepositoryId, RepositoryId>;

type Sources<'a> = &'a [(RepositoryId, &'a dyn ContentSource)];

fn source_of(sources: Sources<'_>, repository: RepositoryId) -> Option<&dyn ContentSource> {
    let place = sources.binary_search_by_key(&repository, |(id, _)| *id).ok()?;
    Some(sources[place].1)
}

/// A source of texts. A document's text only comes from what its own repository supplied.
#[derive(Clone, Copy)]
pub(crate) enum Source<'a> {
    /// Contents of the documents' repositories, sorted by id.
    Repositories(Sources<'a>),
    /// Segments to merge. Each document has the location of its text in them.
    Segments(&'a [View<'a>], &'a Groups),
    /// Texts of any repositories. Each document has the index of its text as the blob of its location.
    Memory(&'a [&'a [u8]], &'a Groups),
}

impl<'a> Source<'a> {
    pub(crate) fn reader(&self) -> Reader<'a> {
        Reader { source: *self, open: None, last_unit: LastUnit::default() }
    }

    /// Returns the same id for all repositories that may share contents.
    pub(crate) fn group_of(&self, repository: RepositoryId) -> RepositoryId {
        match self {
            Self::Segments(_, groups) | Self::Memory(_, groups) => {
                groups.get(&repository).copied().unwrap_or(repository)
            }
            Self::Repositories(_) => repository,
        }
    }

    /// Returns the position of a document's text. Texts are read in ascending order of it.
    pub(crate) fn locality(&self, document: &NewDocument) -> u64 {
        match (self, &document.known) {
            (Self::Segments(..) | Self::Memory(..), Some(known)) => {
                (known.place.segment as u64) << 32 | u64::from(known.place.blob)
            }
            (Self::Segments(..) | Self::Memory(..), None) => 0,
            (Self::Repositories(sources), _) => source_of(sources, document.repository)
                .map_or(0, |source| source.locality(&document.entry.content)),
        }
    }
}

pub(crate) struct Reader<'a> {
    source: Source<'a>,
    /// The reader of the repository that was read last.
    open: Option<(RepositoryId, Box<dyn ContentReader + 'a>)>,
    last_unit: LastUnit,
}

impl Reader<'_> {
    /// Replaces `into` by the document's text, or by the file's bytes if the document is new.
    pub(crate) fn read(
        &mut self,
        document: &NewDocument,
        limit: u64,
        into: &mut Vec<u8>,
    ) -> Result<(), ReadError> {
        into.clear();
        let known = document.known.filter(|known| known.omitted.is_none());
        let place = known.map(|known| known.place).ok_or(ReadError::Missing);
        match self.source {
            Source::Repositories(sources) => {
                let id = document.repository;
                let open = match self.open.take().filter(|(of, _)| *of == id) {
                    Some(open) => open,
                    None => (id, open_reader(sources, id)?),
                };
                self.open.insert(open).1.read(&document.entry.content, limit, into)
            }
            Source::Segments(segments, _) => {
                let place = place?;
                segments[place.segment]
                    .read_next_blob(place.blob, &mut self.last_unit, into)
                    .map_err(|error| ReadError::Failed(error.to_string()))
            }
            Source::Memory(texts, _) => {
                into.extend_from_slice(texts[place?.blob as usize]);
                Ok(())
            }
        }
    }
}

/// Every error is [`ReadError::Failed`], because others would only leave out one content.
fn open_reader(
    sources: Sources<'_>,
    repository: RepositoryId,
) -> Result<Box<dyn ContentReader + '_>, ReadError> {
    let source = source_of(sources, repository).ok_or(ReadError::Missing);
    source.and_then(ContentSource::reader).map_err(|error| match error {
        ReadError::Failed(_) => error,
        _ => ReadError::Failed(error.to_string()),
    })
}
