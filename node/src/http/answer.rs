//! Writes the JSON response of a search while the search runs.

use std::ops::ControlFlow;

use aeterna_index::search::{Match, Output, Ranked};
use parking_lot::Mutex;

use super::body::Writer;
use crate::api::json;
use crate::api::result::write_result;
use crate::api::search::{SearchAnswer, SearchResult};

/// The start of every serialised [`SearchAnswer`].
const START: &[u8] = b"{\"results\":[";

/// Estimated size of the fields after the results.
const END_BYTES: usize = 1_024;

/// Streams the JSON of a [`SearchAnswer`].
pub struct Answer(Mutex<ResultWriter>);

struct ResultWriter {
    writer: Writer,
    results: u64,
}

impl Answer {
    pub fn new(writer: Writer) -> Self {
        Self(Mutex::new(ResultWriter { writer, results: 0 }))
    }

    /// Finishes the JSON with the fields that follow `results`.
    pub fn end(self, rest: SearchAnswer) {
        debug_assert!(rest.results.is_empty());
        let rest = json(&rest);
        let ResultWriter { mut writer, results } = self.0.into_inner();
        let from = if results == 0 { 0 } else { START.len() };
        // Errors are ignored, as they only mean that the client has disconnected.
        let _ = writer.write(&rest[from..]).is_continue() && writer.flush().is_continue();
    }
}

impl Output for Answer {
    fn write(&self, found: Match, into: &mut Vec<u8>) {
        write_result(&found, into);
    }

    fn send(&self, ranked: Vec<Ranked>) -> ControlFlow<()> {
        let written: Vec<Vec<u8>> = ranked.into_iter().flat_map(|one| one.results).collect();
        let mut parts = self.0.lock();
        parts
            .writer
            .expect(written.iter().map(|result| result.len() + 1).sum::<usize>() + END_BYTES);
        for result in written {
            let before = if parts.results == 0 { START } else { b"," };
            parts.writer.write(before)?;
            parts.writer.write(&result)?;
            parts.results += 1;
        }
        ControlFlow::Continue(())
    }
}

#[derive(Debug, Default)]
pub struct Collected(Mutex<Vec<SearchResult>>);

impl Collected {
    pub fn take(self) -> Vec<SearchResult> {
        self.0.into_inner()
    }
}

impl Output for Collected {
    fn write(&self, found: Match, into: &mut Vec<u8>) {
        write_result(&found, into);
    }

    fn send(&self, ranked: Vec<Ranked>) -> ControlFlow<()> {
        let mut all = self.0.lock();
        all.extend(read_results(&ranked));
        ControlFlow::Continue(())
    }
}

/// Parses results that [`write_result`] wrote.
pub fn read_results(ranked: &[Ranked]) -> impl Iterator<Item = SearchResult> {
    let written = ranked.iter().flat_map(|one| &one.results);
    written.filter_map(|written| match serde_json::from_slice(written) {
        Ok(result) => Some(result),
        Err(error) => {
            tracing::error!(%error, "a result cannot be read");
            None
        }
    })
}
