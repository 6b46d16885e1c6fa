//! Writes the response of a search in the [lines format](aeterna_node_api::lines).

use std::ops::ControlFlow;

use aeterna_index::search::Ranked;
use aeterna_node_api::json;
use aeterna_node_api::lines::{END, FILE, LINES_TYPE, RESULT, header};
use aeterna_node_api::search::SearchAnswer;
use axum::http::HeaderMap;
use axum::http::header::ACCEPT;

use crate::body::Writer;
use crate::sink::Sink;

/// Returns whether this format is the first that the client accepts.
pub(crate) fn is_preferred(headers: &HeaderMap) -> bool {
    let accepted = headers.get(ACCEPT).and_then(|value| value.to_str().ok());
    let first = accepted.and_then(|types| types.split(',').next());
    first.is_some_and(|first| first.trim().eq_ignore_ascii_case(LINES_TYPE))
}

pub(crate) struct Frames(pub Writer);

impl Frames {
    pub(crate) fn end(mut self, rest: &SearchAnswer) {
        // A failure only means that the client has disconnected.
        if self.frame(END, &json(rest)).is_continue() {
            self.0.finish();
        }
    }

    fn frame(&mut self, kind: u8, payload: &[u8]) -> ControlFlow<()> {
        self.0.write(&header(kind, payload.len()))?;
        self.0.write(payload)
    }
}

impl Sink for Frames {
    fn send(&mut self, ranked: Vec<Ranked>) -> ControlFlow<()> {
        let results = || ranked.iter().flat_map(|one| &one.results);
        self.0.expect(results().map(Vec::len).sum());
        // A result is a whole frame already, or JSON.
        results().try_for_each(|result| match result.first() {
            Some(&FILE) => self.0.write(result),
            _ => self.frame(RESULT, result),
        })
    }
}
