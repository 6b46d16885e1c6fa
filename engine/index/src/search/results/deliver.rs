//! Makes the results of a page, one batch at a time.

use super::event::Ranked;
use super::finding::Finding;
use super::held::Held;
use super::serializer::{Serializer, estimated_bytes};
use crate::IndexError;
use crate::search::rank::key::RankKey;
use crate::search::running::shared::Running;
use crate::search::verify::verifier::{Interrupted, Verified, Verifier, unless_stopped};
use crate::search::verify::windows::Places;

/// Approximate size of a batch of results, in bytes.
const BATCH_BYTES: u64 = 8 << 20;
/// Approximate size of a batch once searches have reached their memory limit. It bounds the further memory that a slow
/// client ties up.
const SMALL_BATCH_BYTES: u64 = 256 << 10;

/// The documents of a page whose results are not made yet.
#[derive(Default)]
pub(crate) struct Pending {
    documents: std::vec::IntoIter<Verified>,
    /// Number of earlier documents on the page.
    before: usize,
    places: Places,
    /// Memory of the batch that the caller has received last.
    held: Held,
}

impl Pending {
    pub(crate) fn new(documents: Vec<Verified>, places: Places) -> Self {
        Self { documents: documents.into_iter(), places, ..Self::default() }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.documents.len() == 0
    }

    /// Makes all results without serializing them. Call it during the search's turn.
    pub(crate) fn make_all(&mut self, running: Running) -> Result<Vec<Finding>, IndexError> {
        let documents = self.documents.by_ref().collect();
        let made = running.map_documents(documents, |verifier, verified| {
            running.results_of(verifier, &verified)
        })?;
        Ok(made.into_iter().flat_map(|(_, results)| results).collect())
    }

    /// Makes and serializes the next results. Call it during the search's turn.
    pub(crate) fn write_batch(
        &mut self,
        running: Running,
        serializer: &Serializer,
    ) -> Result<Vec<Ranked>, IndexError> {
        // The caller asks for more, so it is done with the previous batch.
        self.held = Held::default();
        let has_room = self.held.has_room(running.request.limits.held_bytes);
        let most = if has_room { BATCH_BYTES } else { SMALL_BATCH_BYTES };
        let documents = next_batch(running, &mut self.documents, most);
        let before = self.before;
        self.before += documents.len();
        let made = running.map_documents(documents, |verifier, verified| {
            let key = running.key_of(&verified);
            Ok((key, write_document(running, serializer, verifier, verified)?))
        })?;
        let ranked = made.into_iter().map(|(rank, (key, results))| {
            self.held.add(results.iter().map(Vec::len).sum());
            let (window, within) = self.places.after(before + rank);
            Ranked { key, results, window, within }
        });
        Ok(ranked.collect())
    }
}

/// Returns the serialized results of a document. There are none if time ran out; the answer reports that.
fn write_document(
    running: Running,
    serializer: &Serializer,
    verifier: &mut Verifier,
    mut verified: Verified,
) -> Result<Vec<Vec<u8>>, Interrupted> {
    let mut write = || {
        let written = match verified.written.take() {
            None => running.lines_of(verifier, &verified)?,
            written => written,
        };
        let Some(written) = written else {
            return serializer.results_of(running, verifier, &verified);
        };
        if let Some(info) = running.info(running.repository_of(&verified)) {
            serializer.add_repository(info);
        }
        Ok(vec![written])
    };
    Ok(unless_stopped(write())?.unwrap_or_default())
}

/// Serializes repository results; `first` is the index of the first one among all results.
pub(crate) fn written_repositories(
    serializer: &Serializer,
    found: Vec<(RankKey, Finding)>,
    first: usize,
) -> Vec<Ranked> {
    let ranked = found.into_iter().zip(first as u64 + 1..);
    let ranked = ranked.map(|((key, result), within)| Ranked {
        key,
        results: vec![serializer.bytes_of(result)],
        window: 0,
        within,
    });
    ranked.collect()
}

fn next_batch(
    running: Running,
    found: &mut impl Iterator<Item = Verified>,
    most_bytes: u64,
) -> Vec<Verified> {
    let mut batch = Vec::new();
    let mut bytes = 0;
    while bytes < most_bytes
        && let Some(verified) = found.next()
    {
        bytes += match &verified.written {
            Some(written) => written.len() as u64,
            None => estimated_bytes(running, &verified),
        };
        batch.push(verified);
    }
    batch
}
