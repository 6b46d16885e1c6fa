//! Makes results and sends them, one batch at a time.

use std::cell::Cell;
use std::time::Instant;

use super::held::Held;
use super::key::RankKey;
use super::output::{Output, Ranked};
use super::response::{Match, SearchError};
use super::running::Running;
use super::verify::{Interrupted, Verified, Verifier};
use super::windows::Places;

/// Approximate size of a batch of results, in bytes.
const BATCH_BYTES: u64 = 8 << 20;
/// Approximate size of a batch when searches hold as much memory as they may. Clients that read slowly need little
/// more.
const SMALL_BATCH_BYTES: u64 = 256 << 10;
/// Estimated size of a result that is not serialized yet, and of each of its matches, in bytes.
const RESULT_BYTES: u64 = 512;
const MATCH_BYTES: u64 = 256;

pub(crate) struct Delivery<'a> {
    running: Running<'a>,
    batch: Batch<'a>,
    pending: Pending,
}

enum Batch<'a> {
    /// Returned to the caller.
    Returned(Vec<Match>),
    /// Sent to the output.
    Written(&'a dyn Output, Vec<Ranked>),
}

/// The documents of a page whose results are not made yet.
struct Pending {
    documents: std::vec::IntoIter<Verified>,
    /// Number of documents on the page before them.
    before: usize,
    places: Places,
    /// Memory held by the batch that is being sent.
    held: Held,
}

impl Pending {
    fn new(documents: Vec<Verified>, places: Places) -> Self {
        Self { documents: documents.into_iter(), before: 0, places, held: Held::default() }
    }
}

impl<'a> Delivery<'a> {
    /// Makes the first batch of results, or all results if there is no output. Call it within
    /// [`Workers::run`](super::workers::Workers::run).
    pub(crate) fn start(
        running: Running<'a>,
        found: Vec<Verified>,
        places: Places,
    ) -> Result<Self, SearchError> {
        let mut pending = Pending::new(found, places);
        let batch = match running.output {
            Some(output) => Batch::Written(output, pending.write_batch(running, output)?),
            None => {
                let found = pending.documents.by_ref().collect();
                let made = running
                    .made(found, |verifier, verified| running.results_of(verifier, &verified))?;
                Batch::Returned(made.into_iter().flat_map(|(_, results)| results).collect())
            }
        };
        Ok(Self { running, batch, pending })
    }

    /// Starts with repositories, which need no content; `first` is the number of those before them.
    pub(crate) fn of_repositories(
        running: Running<'a>,
        found: Vec<(RankKey, Match)>,
        first: usize,
    ) -> Self {
        let batch = match running.output {
            Some(output) => Batch::Written(output, written_repositories(output, found, first)),
            None => Batch::Returned(found.into_iter().map(|(_, result)| result).collect()),
        };
        Self { running, batch, pending: Pending::new(Vec::new(), Places::default()) }
    }

    /// Returns the results, or sends them and makes and sends the remaining ones. This blocks on the client, so the
    /// thread must not hold a processor. `sent` is set once results were sent.
    pub(crate) fn finish(mut self, sent: &Cell<bool>) -> Result<Vec<Match>, SearchError> {
        let running = self.running;
        let (output, mut batch) = match self.batch {
            Batch::Returned(results) => return Ok(results),
            Batch::Written(output, batch) => (output, batch),
        };
        loop {
            if !batch.is_empty() {
                sent.set(true);
                let before = Instant::now();
                if output.send(batch).is_break() {
                    running.request.cancel.cancel();
                }
                running.budget.extend(before.elapsed());
            }
            if self.pending.documents.len() == 0 || !running.budget.go_on() {
                return Ok(Vec::new());
            }
            batch = running.workers.run(|| self.pending.write_batch(running, output))?;
        }
    }
}

impl Pending {
    fn write_batch(
        &mut self,
        running: Running,
        output: &dyn Output,
    ) -> Result<Vec<Ranked>, SearchError> {
        // The previous batch was sent, so its memory is free.
        self.held = Held::default();
        let has_room = self.held.has_room(running.request.limits.held_bytes);
        let most = if has_room { BATCH_BYTES } else { SMALL_BATCH_BYTES };
        let documents = next_batch(running, &mut self.documents, most);
        let before = self.before;
        self.before += documents.len();
        let made = running.made(documents, |verifier, verified| {
            let key = running.key_of(&verified);
            Ok((key, write_document(running, output, verifier, verified)?))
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
    output: &dyn Output,
    verifier: &mut Verifier,
    verified: Verified,
) -> Result<Vec<Vec<u8>>, Interrupted> {
    if let Some(written) = verified.written {
        return Ok(vec![written]);
    }
    match running.results_of(verifier, &verified) {
        Ok(results) => Ok(results.into_iter().map(|result| written(output, result)).collect()),
        Err(Interrupted::Budget) => Ok(Vec::new()),
        Err(error) => Err(error),
    }
}

/// Serializes repositories; `first` is the number of those before them.
pub(crate) fn written_repositories(
    output: &dyn Output,
    found: Vec<(RankKey, Match)>,
    first: usize,
) -> Vec<Ranked> {
    let ranked = found.into_iter().zip(first as u64 + 1..);
    let ranked = ranked.map(|((key, result), within)| Ranked {
        key,
        results: vec![written(output, result)],
        window: 0,
        within,
    });
    ranked.collect()
}

fn written(output: &dyn Output, result: Match) -> Vec<u8> {
    let mut written = Vec::new();
    output.write(result, &mut written);
    written
}

fn next_batch(
    running: Running,
    found: &mut impl Iterator<Item = Verified>,
    most_bytes: u64,
) -> Vec<Verified> {
    let most = running.matches_of_result() as u64;
    let mut batch = Vec::new();
    let mut bytes = 0;
    while bytes < most_bytes
        && let Some(verified) = found.next()
    {
        bytes += match &verified.written {
            Some(written) => written.len() as u64,
            None => RESULT_BYTES + MATCH_BYTES * verified.count.min(most),
        };
        batch.push(verified);
    }
    batch
}
