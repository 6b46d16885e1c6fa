//! The place at which a search continues, and its text as a cursor.
//!
//! A cursor is a prefix with the format's version, and then a body and its checksum in Base64. Nodes of earlier releases
//! read these bytes, so a change needs a new prefix.

use std::sync::Arc;

use aeterna_cluster::name::NodeName;
use aeterna_index::search::{Counts, FilePosition, Ranked};
use aeterna_node_api::json;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

/// Each stage of a search takes its own kind of position, and gives the next stage one of a later kind.
#[derive(Clone, Debug)]
pub enum Position {
    Start,
    /// After the ranked results that a client has got. It names no node or snapshot, and has at most 1 KB.
    Page(PageCursor),
    /// In the results of each kind of `type:any`.
    Kinds(Arc<KindsCursor>),
    /// After a file, in the order of repositories and paths.
    File(FilePosition),
    /// In the results of each node.
    Nodes(Arc<ClusterCursor>),
    /// In the snapshots of one node. Only the engine reads such a cursor, and it refuses any other text.
    Snapshots,
}

struct Format {
    prefix: &'static str,
    checksum_bytes: usize,
    max_bytes: usize,
}

const PAGE: Format = Format { prefix: "p1.", checksum_bytes: 4, max_bytes: 1_000 };
const KINDS: Format = Format { prefix: "a1.", checksum_bytes: 0, max_bytes: 8 << 20 };
const FILE: Format = Format { prefix: "f1.", checksum_bytes: 8, max_bytes: usize::MAX };
const NODES: Format = Format { prefix: "c1.", checksum_bytes: 8, max_bytes: 1 << 20 };

impl Format {
    fn write(&self, mut body: Vec<u8>, seed: u64) -> String {
        let checksum = xxh3_64_with_seed(&body, seed).to_le_bytes();
        body.extend(&checksum[..self.checksum_bytes]);
        format!("{}{}", self.prefix, URL_SAFE_NO_PAD.encode(body))
    }

    fn read(&self, text: &str, seed: u64) -> Option<Vec<u8>> {
        if text.len() > self.max_bytes {
            return None;
        }
        let text = text.strip_prefix(self.prefix)?;
        let mut body = URL_SAFE_NO_PAD.decode(text).ok()?;
        let checksum = body.split_off(body.len().checked_sub(self.checksum_bytes)?);
        xxh3_64_with_seed(&body, seed).to_le_bytes().starts_with(&checksum).then_some(body)
    }
}

impl Position {
    /// Returns the cursor, or `None` for a position that has no format here. That of a file is valid only with this query.
    pub fn encode(&self, query: &str) -> Option<String> {
        match self {
            Self::Start | Self::Snapshots => None,
            Self::Page(page) => Some(PAGE.write(page.to_bytes(), 0)),
            Self::Kinds(kinds) => Some(KINDS.write(json(&**kinds), 0)),
            Self::File(file) => Some(FILE.write(file.encode(), xxh3_64(query.as_bytes()))),
            Self::Nodes(nodes) => Some(NODES.write(json(&**nodes), 0)),
        }
    }

    pub(super) fn decode(cursor: Option<&str>, query: &str) -> Self {
        let Some(text) = cursor else { return Self::Start };
        let page = || PageCursor::from_bytes(&PAGE.read(text, 0)?);
        let kinds = || serde_json::from_slice(&KINDS.read(text, 0)?).ok().map(Arc::new);
        let file = || FilePosition::decode(&FILE.read(text, xxh3_64(query.as_bytes()))?);
        let nodes = || serde_json::from_slice(&NODES.read(text, 0)?).ok().map(Arc::new);
        page()
            .map(Self::Page)
            .or_else(|| kinds().map(Self::Kinds))
            .or_else(|| file().map(Self::File))
            .or_else(|| nodes().map(Self::Nodes))
            .unwrap_or(Self::Snapshots)
    }
}

/// Maximum number of results that a cursor lists.
pub const MAX_LISTED: usize = 100;

/// A hash of a result's repository, path and content. Two of 10,000 results have the same one in one search of five
/// million.
pub type Fingerprint = [u8; 6];

pub fn fingerprint(result: &Ranked) -> Fingerprint {
    let [a, b, c, d, e, f, ..] = result.key.identity().to_le_bytes();
    [a, b, c, d, e, f]
}

pub fn to_text(results: &[Fingerprint]) -> String {
    URL_SAFE_NO_PAD.encode(results.as_flattened())
}

pub fn from_text(text: &str) -> Option<Vec<Fingerprint>> {
    from_bytes(&URL_SAFE_NO_PAD.decode(text).ok()?)
}

fn from_bytes(bytes: &[u8]) -> Option<Vec<Fingerprint>> {
    let (results, rest) = bytes.as_chunks::<6>();
    rest.is_empty().then(|| results.to_vec())
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PageCursor {
    /// Hash of the request, to detect a cursor that is sent with a different one.
    pub request: u64,
    /// Key of the position in the node's memory and in the catalog.
    pub id: i64,
    /// The results of all earlier pages; `None` if they are too many, and thus in the catalog.
    pub listed: Option<Vec<Fingerprint>>,
}

impl PageCursor {
    fn to_bytes(&self) -> Vec<u8> {
        let mut bytes = [self.request.to_le_bytes(), self.id.to_le_bytes()].concat();
        bytes.push(u8::from(self.listed.is_some()));
        bytes.extend(self.listed.iter().flatten().flatten());
        bytes
    }

    fn from_bytes(body: &[u8]) -> Option<Self> {
        let (request, rest) = body.split_first_chunk()?;
        let (id, rest) = rest.split_first_chunk()?;
        let listed = match rest {
            [0] => None,
            [1, results @ ..] => Some(from_bytes(results)?),
            _ => return None,
        };
        Some(Self { request: u64::from_le_bytes(*request), id: i64::from_le_bytes(*id), listed })
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub struct KindsCursor {
    /// Hash of the query.
    pub query: u64,
    pub kinds: Vec<InKind>,
    /// Index of the kind that supplies the next result.
    pub turn: usize,
    /// The counts of the first page.
    pub counts: Counts,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum InKind {
    First,
    After(String),
    End,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterCursor {
    /// Hash of the request, to detect a cursor that is sent with a different request.
    pub request: u64,
    pub parts: Vec<NodeCursor>,
    /// Shards that earlier pages lacked.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing: Vec<u32>,
    /// Results of earlier pages that nodes will send again.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub repeats: Vec<u128>,
    /// Number of repositories on earlier pages that are indexed in several parts.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub united: usize,
    /// Whether the shards that are neither in `parts` nor in `missing` cannot have results.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_narrowed: bool,
}

fn is_zero(count: &usize) -> bool {
    *count == 0
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeCursor {
    pub node: NodeName,
    /// The node's shards, with their epochs.
    pub shards: Vec<(u32, u64)>,
    /// The node's own cursor, which is opaque here.
    pub cursor: String,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn page(listed: Option<usize>) -> Position {
        let listed = listed.map(|results| vec![[9; 6]; results]);
        Position::Page(PageCursor { request: u64::MAX, id: -7, listed })
    }

    fn is_refused(text: &str, query: &str) -> bool {
        matches!(Position::decode(Some(text), query), Position::Snapshots)
    }

    #[test]
    fn cursors_keep_their_bytes() {
        let text = "p1.yneoP9LzlyItP5QxygOj6AFxjwo511m_aahw";
        assert_eq!(Position::decode(Some(text), "").encode("").as_deref(), Some(text));
        let body = vec![b'x'; 1_000];
        let bytes = URL_SAFE_NO_PAD.encode([&body[..], &xxh3_64(&body).to_le_bytes()].concat());
        assert_eq!(NODES.write(body, 0), format!("c1.{bytes}"));
    }

    #[test]
    fn cursors_round_trip_and_damaged_or_long_ones_are_refused() {
        let node = "a-1".parse().unwrap();
        let cursor = "00ff".to_owned();
        let nodes = Position::Nodes(Arc::new(ClusterCursor {
            request: u64::MAX,
            parts: vec![NodeCursor { node, shards: vec![(3, 9)], cursor }],
            missing: vec![7],
            repeats: vec![u128::MAX, 1],
            united: 2,
            is_narrowed: true,
        }));
        let file = Position::File(FilePosition::default());
        assert!(is_refused(&file.encode("needle").unwrap(), "thread"));
        assert!(is_refused(&page(Some(2 * MAX_LISTED)).encode("").unwrap(), ""));
        for position in [page(None), page(Some(0)), page(Some(MAX_LISTED)), nodes, file] {
            let text = position.encode("").unwrap();
            assert_eq!(format!("{:?}", Position::decode(Some(&text), "")), format!("{position:?}"));
            let (prefix, body) = text.split_at(3);
            let bad = ["", "AAAA", "é", &body[..body.len() - 4]].map(|bad| [prefix, bad].concat());
            assert!(bad.iter().all(|bad| is_refused(bad, "")), "{text}");
            assert!(["", "c2.x", body].iter().all(|bad| is_refused(bad, "")));
        }
    }
}
