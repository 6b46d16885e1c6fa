//! Percent-encoding of paths in URLs.

use std::fmt::Write;

/// Decodes like git: invalid codes and `%00` stay as they are.
pub fn decode(text: &str) -> Vec<u8> {
    let digit = |at: Option<&u8>| at.and_then(|byte| char::from(*byte).to_digit(16));
    let (bytes, mut decoded, mut at) = (text.as_bytes(), Vec::with_capacity(text.len()), 0);
    while let Some(&byte) = bytes.get(at) {
        let code = match (byte, digit(bytes.get(at + 1)), digit(bytes.get(at + 2))) {
            (b'%', Some(high), Some(low)) => u8::try_from(high * 16 + low).ok(),
            _ => None,
        };
        let code = code.filter(|code| *code != 0);
        decoded.push(code.unwrap_or(byte));
        at += if code.is_some() { 3 } else { 1 };
    }
    decoded
}

/// Encodes `%`, and characters that the path of a URL cannot contain.
pub fn encode(path: &str) -> String {
    let mut encoded = String::with_capacity(path.len());
    for byte in path.bytes() {
        if byte.is_ascii_graphic() && !br##""#%<>?`{}"##.contains(&byte) {
            encoded.push(char::from(byte));
        } else {
            // Writing to a string cannot fail.
            let _ = write!(encoded, "%{byte:02X}");
        }
    }
    encoded
}

#[cfg(test)]
mod tests {
    use super::{decode, encode};

    #[test]
    fn encoding_round_trips() {
        for path in ["/a/b.git", "/My Project/größe", "/100%/a#b?c", "/%41", "/a+b@c"] {
            assert_eq!(decode(&encode(path)), path.as_bytes());
        }
        assert_eq!(encode("/My Project/ö+@"), "/My%20Project/%C3%B6+@");
    }

    #[test]
    fn invalid_escapes_are_kept() {
        for text in ["%", "%4", "%zz", "%00", "a%", "%+1"] {
            assert_eq!(decode(text), text.as_bytes());
        }
        assert_eq!(decode("%41%c3%B6%2541"), "Aö%41".as_bytes());
    }
}
