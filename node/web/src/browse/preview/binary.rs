//! Recognises binary formats by their first bytes.

use aeterna_node_api::repos::File;

use crate::links;

/// Number of base64 characters that cover the longest file signature.
const HEAD: usize = 400;

#[derive(Clone, Copy)]
pub(super) struct Kind {
    offset: usize,
    signature: &'static [u8],
    pub name: &'static str,
    /// The media type, if browsers show the format as an image.
    pub image: Option<&'static str>,
}

const fn image(offset: usize, signature: &'static [u8], media_type: &'static str) -> Kind {
    Kind { offset, signature, name: "Image", image: Some(media_type) }
}

const fn other(offset: usize, signature: &'static [u8], name: &'static str) -> Kind {
    Kind { offset, signature, name, image: None }
}

const KINDS: &[Kind] = &[
    image(0, b"\x89PNG\r\n\x1a\n", "image/png"),
    image(0, b"\xff\xd8\xff", "image/jpeg"),
    image(0, b"GIF8", "image/gif"),
    image(8, b"WEBPVP8", "image/webp"),
    image(4, b"ftypavif", "image/avif"),
    other(4, b"ftyp", "MPEG-4 media"),
    image(0, b"\0\0\x01\0", "image/x-icon"),
    other(0, b"%PDF-", "PDF document"),
    other(0, b"PK\x03\x04", "ZIP archive"),
    other(0, b"\x1f\x8b", "gzip archive"),
    other(0, b"BZh", "bzip2 archive"),
    other(0, b"\xfd7zXZ\0", "xz archive"),
    other(0, b"\x28\xb5\x2f\xfd", "Zstandard archive"),
    other(0, b"7z\xbc\xaf", "7-Zip archive"),
    other(257, b"ustar", "tar archive"),
    other(0, b"!<arch>\n", "Static library or ar archive"),
    other(0, b"\x7fELF", "ELF program or library"),
    other(0, b"\xcf\xfa\xed\xfe", "Mach-O program or library"),
    other(0, b"\xca\xfe\xba\xbe", "Java class or Mach-O program"),
    other(0, b"\0asm", "WebAssembly module"),
    other(0, b"SQLite format 3\0", "SQLite database"),
    other(0, b"PAR1", "Parquet table"),
    other(0, b"\x93NUMPY", "NumPy array"),
    other(0, b"wOFF", "WOFF font"),
    other(0, b"wOF2", "WOFF2 font"),
    other(0, b"OTTO", "OpenType font"),
    other(0, b"\0\x01\0\0\0", "TrueType font"),
    other(0, b"II*\0", "TIFF image"),
    other(0, b"MM\0*", "TIFF image"),
    other(0, b"8BPS", "Photoshop image"),
    other(0, b"ID3", "MP3 audio"),
    other(0, b"OggS", "Ogg media"),
    other(8, b"WAVE", "WAV audio"),
    other(0, b"\x1a\x45\xdf\xa3", "WebM or Matroska video"),
    other(0, b"MZ", "Windows program or library"),
    image(0, b"BM", "image/bmp"),
];

pub(super) fn kind(bytes: &[u8]) -> Option<Kind> {
    let fits = |kind: &&Kind| {
        bytes.get(kind.offset..).is_some_and(|rest| rest.starts_with(kind.signature))
    };
    KINDS.iter().find(fits).copied()
}

pub(super) fn head(file: &File) -> Vec<u8> {
    let base64 = file.content_base64.as_deref().map(|all| all.get(..HEAD).unwrap_or(all));
    links::bytes(&file.content[..file.content.floor_char_boundary(HEAD)], base64)
}

/// Returns the size of the file that a Git LFS pointer refers to.
pub(crate) fn lfs_size(content: &str) -> Option<u64> {
    let fields = content.strip_prefix("version https://git-lfs.github.com/spec/v1\n")?;
    fields.lines().find_map(|line| line.strip_prefix("size ")?.parse().ok())
}
