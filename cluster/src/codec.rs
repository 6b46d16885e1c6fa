//! Serialisation for the wire between nodes and for their disks: a version byte, then JSON.
//!
//! Unknown fields are ignored, so that newer nodes can add some. An unknown version is refused. Both encoding and
//! decoding have a size limit.

use std::io;

use serde::Serialize;
use serde::de::DeserializeOwned;
use thiserror::Error;

pub const VERSION: u8 = 1;

#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum CodecError {
    #[error("the message is empty")]
    Empty,
    #[error(
        "the message has version {found}, and this node reads version {VERSION}: do all nodes run \
         versions of the program that may run together?"
    )]
    UnknownVersion { found: u8 },
    #[error("the message has {bytes} bytes, more than the limit of {limit}")]
    TooLarge {
        /// The size at which encoding stopped; the whole value may be larger.
        bytes: usize,
        limit: usize,
    },
    #[error("the message cannot be read: {0}")]
    Malformed(String),
    /// JSON cannot represent the value, such as a map whose keys are not strings.
    #[error("the message cannot be written: {0}")]
    NotEncodable(String),
    /// The value was decoded, but breaks an invariant of its type.
    #[error("the message contradicts itself: {0}")]
    Contradiction(String),
}

pub fn encode<T: Serialize + ?Sized>(value: &T, limit: usize) -> Result<Vec<u8>, CodecError> {
    let mut bytes = BoundedWriter { bytes: vec![VERSION], limit, over: 0 };
    match serde_json::to_writer(&mut bytes, value) {
        Ok(()) => Ok(bytes.bytes),
        Err(_) if bytes.over > 0 => Err(CodecError::TooLarge { bytes: bytes.over, limit }),
        Err(error) => Err(CodecError::NotEncodable(error.to_string())),
    }
}

pub fn decode<T: DeserializeOwned>(bytes: &[u8], limit: usize) -> Result<T, CodecError> {
    if bytes.len() > limit {
        return Err(CodecError::TooLarge { bytes: bytes.len(), limit });
    }
    match bytes.split_first() {
        None => Err(CodecError::Empty),
        Some((&VERSION, body)) => {
            serde_json::from_slice(body).map_err(|error| CodecError::Malformed(error.to_string()))
        }
        Some((&found, _)) => Err(CodecError::UnknownVersion { found }),
    }
}

struct BoundedWriter {
    bytes: Vec<u8>,
    limit: usize,
    /// The size that the refused write would have reached.
    over: usize,
}

impl io::Write for BoundedWriter {
    fn write(&mut self, more: &[u8]) -> io::Result<usize> {
        let bytes = self.bytes.len() + more.len();
        if bytes > self.limit {
            self.over = bytes;
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        self.bytes.extend_from_slice(more);
        Ok(more.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use serde::Deserialize;

    use super::*;

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Known {
        name: String,
    }

    #[test]
    fn values_round_trip() {
        let value = Known { name: "a\u{0}\u{10ffff}".to_owned() };
        let bytes = encode(&value, 100).unwrap();
        assert_eq!(bytes[0], VERSION);
        assert_eq!(decode::<Known>(&bytes, 100).unwrap(), value);
    }

    #[test]
    fn unknown_fields_are_ignored_and_unknown_versions_named() {
        let newer = b"\x01{\"name\":\"a\",\"since\":[1,{}]}";
        assert_eq!(decode::<Known>(newer, 100).unwrap(), Known { name: "a".to_owned() });
        assert_eq!(decode::<Known>(b"", 100), Err(CodecError::Empty));
        let error = decode::<Known>(b"\x07{}", 100).unwrap_err();
        assert_eq!(error, CodecError::UnknownVersion { found: 7 });
        assert!(error.to_string().contains("version 7"), "{error}");
    }

    #[test]
    fn limits_hold_on_both_sides() {
        let value = Known { name: "x".repeat(50) };
        let length = encode(&value, 100).unwrap().len();
        assert_eq!(encode(&value, length).unwrap().len(), length);
        assert!(matches!(encode(&value, length - 1), Err(CodecError::TooLarge { .. })));
        let bytes = encode(&value, length).unwrap();
        let refused = decode::<Known>(&bytes, length - 1);
        assert_eq!(refused, Err(CodecError::TooLarge { bytes: length, limit: length - 1 }));
    }

    #[test]
    fn invalid_input_is_refused() {
        for bad in [&b"\x01"[..], b"\x01{", b"\x01{}", b"\x01{\"name\":1}", b"\x01\xff"] {
            assert!(matches!(decode::<Known>(bad, 100), Err(CodecError::Malformed(_))), "{bad:?}");
        }
        let deep = [&[VERSION][..], "[".repeat(100_000).as_bytes()].concat();
        assert!(matches!(
            decode::<serde_json::Value>(&deep, deep.len()),
            Err(CodecError::Malformed(_))
        ));
        let keys = BTreeMap::from([(vec![1], 1)]);
        assert!(matches!(encode(&keys, 100), Err(CodecError::NotEncodable(_))));
    }
}
