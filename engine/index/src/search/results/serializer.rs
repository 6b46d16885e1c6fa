//! Turns results into bytes on the threads that make them.

use std::collections::HashMap;
use std::mem;
use std::sync::Arc;

use parking_lot::Mutex;

use super::chunks::ChunkView;
use super::finding::Finding;
use super::lines::WriteLines;
use crate::document::{RepositoryId, RepositoryInfo};
use crate::search::running::shared::Running;
use crate::search::verify::verifier::{Interrupted, Verified, Verifier};

/// Estimated size of a serialized result without matches, of each match with its line, and of a line of context.
const RESULT_BYTES: u64 = 512;
const MATCH_BYTES: u64 = 256;
const LINE_BYTES: u64 = 48;
/// Further lines of context are mostly shared with the next match.
const MAX_ESTIMATED_CONTEXT: usize = 2;

/// Appends a result to a buffer in three steps, so that its chunks need not be copied out of the index first. The
/// search's threads write each result as soon as its lines are cut, concurrently and in any order. The
/// [`chunks`](Finding::chunks) of the results that they pass are empty.
pub trait ResultWriter: Sync {
    /// Writes the part before the chunks. [`Finding::ranges_cut`] may not be set yet.
    fn begin(&self, result: &Finding, into: &mut Vec<u8>);
    /// Writes the next chunk.
    fn chunk(&self, chunk: ChunkView<'_>, into: &mut Vec<u8>);
    /// Writes the part after the chunks.
    fn end(&self, result: &Finding, into: &mut Vec<u8>);
}

pub(crate) struct Serializer<'a> {
    writer: &'a dyn ResultWriter,
    pub(crate) write_lines: Option<WriteLines<'a>>,
    /// Repositories of the results so far. One part stands for a repository that is indexed in parts.
    repositories: Mutex<HashMap<RepositoryId, Arc<RepositoryInfo>>>,
}

impl<'a> Serializer<'a> {
    pub(crate) fn new(writer: &'a dyn ResultWriter) -> Self {
        Self { writer, write_lines: None, repositories: Mutex::default() }
    }

    /// Returns the serialized results of a document.
    pub(crate) fn results_of(
        &self,
        running: Running,
        verifier: &mut Verifier,
        verified: &Verified,
    ) -> Result<Vec<Vec<u8>>, Interrupted> {
        if !running.has_plain_chunks(verified) {
            let results = running.results_of(verifier, verified)?;
            return Ok(results.into_iter().map(|result| self.bytes_of(result)).collect());
        }
        let Some(mut result) = running.describe(verified)? else { return Ok(Vec::new()) };
        let again = running.with_more_hits(verifier, verified)?;
        let verified = again.as_ref().unwrap_or(verified);
        let mut bytes = Vec::with_capacity(estimated_bytes(running, verified) as usize);
        self.writer.begin(&result, &mut bytes);
        let mut ranges = 0;
        verifier.each_chunk(verified, running.chunk_options(verified), &mut |chunk| {
            ranges += chunk.ranges.len() as u64;
            self.writer.chunk(chunk, &mut bytes);
        })?;
        result.ranges_cut = ranges < verified.count;
        self.writer.end(&result, &mut bytes);
        self.add_repository(&result.repository);
        Ok(vec![bytes])
    }

    pub(crate) fn bytes_of(&self, mut result: Finding) -> Vec<u8> {
        self.add_repository(&result.repository);
        let chunks = mem::take(&mut result.chunks);
        let capacity = RESULT_BYTES as usize + MATCH_BYTES as usize * chunks.len();
        let mut bytes = Vec::with_capacity(capacity);
        self.writer.begin(&result, &mut bytes);
        for chunk in &chunks {
            self.writer.chunk(chunk.into(), &mut bytes);
        }
        self.writer.end(&result, &mut bytes);
        bytes
    }

    pub(crate) fn add_repository(&self, info: &Arc<RepositoryInfo>) {
        self.repositories.lock().entry(info.whole()).or_insert_with(|| Arc::clone(info));
    }

    pub(crate) fn repositories(&self) -> Vec<Arc<RepositoryInfo>> {
        self.repositories.lock().values().cloned().collect()
    }
}

/// Returns the approximate size of a document's serialized results.
pub(super) fn estimated_bytes(running: Running, verified: &Verified) -> u64 {
    let context = 2 * running.request.context_lines.min(MAX_ESTIMATED_CONTEXT) as u64;
    let matches = verified.count.min(running.matches_of_result() as u64);
    (RESULT_BYTES + matches * (MATCH_BYTES + context * LINE_BYTES)) * verified.occurrences()
}
