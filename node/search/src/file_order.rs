//! Pages in the order of repositories and paths, for clients that read all results.
//!
//! Their cursor is a [`FilePosition`], which names no node and no snapshot. Each page is a new search that begins after
//! it, with the caller's current permissions, on whichever nodes hold the shards then.

use std::ops::ControlFlow;

use aeterna_index::search::{
    FilePosition, Progress, RankKey, Ranked, SearchFailure, SearchOutcome,
};
use aeterna_node_api::lines::FILE_ORDER;
use aeterna_node_request::problem::Problem;
use aeterna_query::ErrorCode;
use axum::http::HeaderMap;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use crate::parsed::ParsedRequest;
use crate::sink::Sink;

/// Prefix of these cursors. Its digit is the format's version.
const START: &str = "f1.";

/// Returns the position after which a request asks for files, or `None` if it asks for the rank order.
pub(crate) fn requested(
    headers: &HeaderMap,
    request: &ParsedRequest,
) -> Result<Option<FilePosition>, SearchFailure> {
    let Some(cursor) = &request.cursor else {
        let values = headers.get_all("prefer").iter().filter_map(|value| value.to_str().ok());
        let mut preferences = values.flat_map(|value| value.split(','));
        let is_preferred = preferences.any(|one| one.trim().eq_ignore_ascii_case(FILE_ORDER));
        return Ok(
            (is_preferred && FilePosition::suits(&request.query())).then(FilePosition::default)
        );
    };
    let decoded = |text| decode(text, &request.query).ok_or(SearchFailure::BadCursor);
    cursor.strip_prefix(START).map(decoded).transpose()
}

/// Runs `search` in the order that the client's request, `typed`, asks for. `request` is the same request with its sets
/// and predicates resolved. A first page is in rank order if the query or a node does not support the file order.
pub(crate) fn search(
    typed: &ParsedRequest,
    request: &ParsedRequest,
    sink: &mut dyn Sink,
    search: impl Fn(&ParsedRequest, &mut dyn Sink) -> Result<SearchOutcome, Problem>,
) -> Result<SearchOutcome, Problem> {
    let Some(after) = &typed.file_order else { return search(request, sink) };
    let mut request = request.clone();
    if FilePosition::suits(&request.query()) {
        let cursor = request.cursor.take();
        request.file_order = Some(after.clone());
        let mut tracked = Tracked { sink: &mut *sink, last: None };
        match search(&request, &mut tracked) {
            Ok(mut response) => {
                let last = tracked.last.as_ref().and_then(RankKey::file_position);
                response.next = response.next.and(last).map(|last| encode(last, &typed.query));
                return Ok(response);
            }
            Err(problem)
                if cursor.is_none()
                    && tracked.last.is_none()
                    && problem.body().code == ErrorCode::NotSupportedHere.as_str() => {}
            Err(problem) => return Err(problem),
        }
    }
    request.file_order = None;
    search(&request, sink)
}

/// Remembers the key of the last result.
struct Tracked<'a> {
    sink: &'a mut dyn Sink,
    last: Option<RankKey>,
}

impl Sink for Tracked<'_> {
    fn send(&mut self, ranked: Vec<Ranked>) -> ControlFlow<()> {
        if let Some(last) = ranked.last() {
            self.last = Some(last.key.clone());
        }
        self.sink.send(ranked)
    }

    fn progress(&mut self, progress: Progress) {
        self.sink.progress(progress);
    }

    fn is_live(&self) -> bool {
        self.sink.is_live()
    }
}

/// Detects a damaged cursor, and one that is sent with another query.
fn checksum(position: &[u8], query: &str) -> [u8; 8] {
    xxh3_64_with_seed(position, xxh3_64(query.as_bytes())).to_le_bytes()
}

fn encode(position: &FilePosition, query: &str) -> String {
    let mut bytes = position.encode();
    bytes.extend(checksum(&bytes, query));
    format!("{START}{}", URL_SAFE_NO_PAD.encode(bytes))
}

fn decode(text: &str, query: &str) -> Option<FilePosition> {
    let bytes = URL_SAFE_NO_PAD.decode(text).ok()?;
    let (position, sum) = bytes.split_last_chunk::<8>()?;
    (checksum(position, query) == *sum).then(|| FilePosition::decode(position))?
}
