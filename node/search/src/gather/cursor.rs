//! The cursor of a search over several nodes: a position in each node's results.

use aeterna_cluster::name::NodeName;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

/// Prefix that distinguishes these cursors from those of a single node. Its digit is the format's
/// version.
const START: &str = "c1.";
const MAX_BYTES: usize = 1 << 20;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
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

impl ClusterCursor {
    pub fn encode(&self) -> String {
        // Serialisation cannot fail: the type has only text keys and integers.
        let mut bytes = serde_json::to_vec(self).unwrap_or_default();
        bytes.extend_from_slice(&xxh3_64(&bytes).to_le_bytes());
        format!("{START}{}", URL_SAFE_NO_PAD.encode(bytes))
    }

    /// Decodes a cursor; `None` if it is malformed or damaged.
    pub fn decode(text: &str) -> Option<Self> {
        if text.len() > MAX_BYTES {
            return None;
        }
        let bytes = URL_SAFE_NO_PAD.decode(text.strip_prefix(START)?).ok()?;
        let (body, sum) = bytes.split_at_checked(bytes.len().checked_sub(8)?)?;
        (xxh3_64(body).to_le_bytes() == sum).then(|| serde_json::from_slice(body).ok())?
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cursors_round_trip_and_damaged_ones_are_refused() {
        let place = NodeCursor {
            node: "a-1".parse().unwrap(),
            shards: vec![(3, 9)],
            cursor: "00ff".to_owned(),
        };
        let cursor = ClusterCursor {
            request: u64::MAX,
            parts: vec![place],
            missing: vec![7],
            repeats: vec![u128::MAX, 1],
            united: 2,
            is_narrowed: true,
        };
        let text = cursor.encode();
        assert_eq!(ClusterCursor::decode(&text), Some(cursor));
        for bad in ["", "c1.", "c1.AAAA", "c2.x", &text[3..], &text[..text.len() - 2], "c1.é"] {
            assert_eq!(ClusterCursor::decode(bad), None, "{bad}");
        }
    }
}
