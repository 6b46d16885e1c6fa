//! Decides whether a content is indexed as text or omitted.

use super::tables::Encoded;
use crate::document::OmitReason;
use crate::encoding::{self, Encoding, Form};

const LFS_POINTER: &[u8] = b"version https://git-lfs.github.com/spec/";
/// Git LFS pointer files are smaller than this.
const LFS_POINTER_BYTES: usize = 1_024;

/// Replaces a content by its text and returns its encoding, unless that is UTF-8. Otherwise returns why the content is
/// omitted. `named` is the encoding that the repository specifies.
///
/// If no encoding fits, the bytes are kept. Those that are not UTF-8 match no character.
pub(crate) fn classify(
    content: &mut Vec<u8>,
    named: Option<Encoding>,
) -> Result<Option<Encoded>, OmitReason> {
    if content.len() < LFS_POINTER_BYTES && content.starts_with(LFS_POINTER) {
        return Err(OmitReason::LfsPointer);
    }
    match encoding::read(content, named) {
        // Records that a file with a notebook's name was checked, so that it is not read again.
        Form::Utf8 => Ok(named
            .filter(|named| *named == Encoding::NOTEBOOK)
            .map(|named| Encoded::new(None, Some(named)))),
        Form::Encoded(encoding) => Ok(Some(Encoded::new(Some(encoding), named))),
        Form::Bytes => Ok(Some(Encoded::new(None, named))),
        Form::Binary => Err(OmitReason::Binary),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn omitted(content: &[u8]) -> Option<OmitReason> {
        classify(&mut content.to_vec(), None).err()
    }

    #[test]
    fn kinds_of_content() {
        assert_eq!(omitted(b"plain\r\n"), None);
        assert_eq!(omitted(b"\xff\xfeh\0\0"), Some(OmitReason::Binary), "odd length");
        assert_eq!(omitted(b"a\0b"), Some(OmitReason::Binary));
        assert_eq!(omitted(b""), None);
        let pointer = b"version https://git-lfs.github.com/spec/v1\noid sha256:0\nsize 1\n";
        assert_eq!(omitted(pointer), Some(OmitReason::LfsPointer));
    }
}
