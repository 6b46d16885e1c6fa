//! A hash of each document, by which searches draw samples.

use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::tables::section;
use super::{View, once};
use crate::IndexError;

impl<'a> View<'a> {
    /// Returns a hash of the path and the content of each document. It is the same in any segment.
    pub(crate) fn document_hashes(&self) -> Result<&'a [u32], IndexError> {
        let hash = |document: u32| {
            let content = self.content_id(self.documents.get(document).blob)?;
            Ok(xxh3_64_with_seed(self.path(document), xxh3_64(content.as_bytes())) as u32)
        };
        let hashes = once(&self.segment.cache.document_hashes, || {
            self.prefetch_tables(&[section::DOCUMENTS, section::PATHS, section::BLOB_IDS]);
            let hashes: Result<Vec<u32>, IndexError> =
                (0..self.documents.len()).map(hash).collect();
            self.check().and(hashes)
        })?;
        Ok(hashes.as_slice())
    }
}
