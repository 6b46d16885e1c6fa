//! The cursor that clients get: the results so far, or the id under which they are stored.

use aeterna_index::search::Ranked;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use xxhash_rust::xxh3::xxh3_64;

/// Prefix that distinguishes these cursors from all others. Its digit is the format's version.
pub const START: &str = "p1.";
const MAX_BYTES: usize = 1_000;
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
pub struct Cursor {
    /// Hash of the request, to detect a cursor that is sent with a different one.
    pub request: u64,
    /// Key of the position in the [store](super::store).
    pub id: i64,
    /// The results of all earlier pages; `None` if they are too many, and thus in the catalog.
    pub listed: Option<Vec<Fingerprint>>,
}

impl Cursor {
    pub fn encode(&self) -> String {
        let mut bytes = [self.request.to_le_bytes(), self.id.to_le_bytes()].concat();
        bytes.push(u8::from(self.listed.is_some()));
        bytes.extend(self.listed.iter().flatten().flatten());
        bytes.extend((xxh3_64(&bytes) as u32).to_le_bytes());
        format!("{START}{}", URL_SAFE_NO_PAD.encode(bytes))
    }

    /// Decodes a cursor; `None` if it is malformed or damaged.
    pub fn decode(text: &str) -> Option<Self> {
        let text = text.strip_prefix(START).filter(|_| text.len() <= MAX_BYTES)?;
        let bytes = URL_SAFE_NO_PAD.decode(text).ok()?;
        let (body, sum) = bytes.split_last_chunk::<4>()?;
        if (xxh3_64(body) as u32).to_le_bytes() != *sum {
            return None;
        }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cursors_round_trip_and_damaged_or_long_ones_are_refused() {
        let with = |listed| Cursor { request: u64::MAX, id: -7, listed };
        for cursor in [None, Some(Vec::new()), Some(vec![[9; 6]; MAX_LISTED])].map(with) {
            let text = cursor.encode();
            assert_eq!(Cursor::decode(&text), Some(cursor));
            for bad in ["", "p1.", "p1.AAAA", "p1.é", &text[3..], &text[..text.len() - 4]] {
                assert_eq!(Cursor::decode(bad), None, "{bad}");
            }
        }
        assert_eq!(Cursor::decode(&with(Some(vec![[9; 6]; 2 * MAX_LISTED])).encode()), None);
    }
}
