//! Recognises binary files by their names, for contents that could not be read.

/// Extensions of images, sounds, films, fonts, archives, programs, databases and documents.
const EXTENSIONS: [&str; 95] = [
    "7z",
    "a",
    "aac",
    "aar",
    "apk",
    "avi",
    "avif",
    "bin",
    "blend",
    "bmp",
    "br",
    "bz2",
    "class",
    "db",
    "deb",
    "dex",
    "dll",
    "dmg",
    "doc",
    "docx",
    "dylib",
    "ear",
    "eot",
    "exe",
    "fbx",
    "flac",
    "gif",
    "glb",
    "gz",
    "h5",
    "heic",
    "icns",
    "ico",
    "idx",
    "img",
    "iso",
    "jar",
    "jpeg",
    "jpg",
    "keystore",
    "lib",
    "lz4",
    "m4a",
    "mkv",
    "mov",
    "mp3",
    "mp4",
    "mpg",
    "msi",
    "npy",
    "npz",
    "o",
    "obb",
    "ogg",
    "onnx",
    "otf",
    "pack",
    "parquet",
    "pb",
    "pdb",
    "pdf",
    "pickle",
    "pkl",
    "png",
    "ppt",
    "pptx",
    "psd",
    "pt",
    "pth",
    "pyc",
    "rar",
    "rpm",
    "safetensors",
    "so",
    "sqlite",
    "sqlite3",
    "tar",
    "tflite",
    "tgz",
    "tif",
    "tiff",
    "ttf",
    "war",
    "wasm",
    "wav",
    "webm",
    "webp",
    "whl",
    "wmv",
    "woff",
    "woff2",
    "xls",
    "xlsx",
    "xz",
    "zip",
];

pub(crate) fn has_binary_name(path: &[u8]) -> bool {
    let name = path.rsplit(|byte| *byte == b'/').next().unwrap_or(path);
    let Some(dot) = name.iter().rposition(|byte| *byte == b'.') else { return false };
    let extension = name[dot + 1..].to_ascii_lowercase();
    EXTENSIONS.binary_search_by(|known| known.as_bytes().cmp(&extension)).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn binary_content_is_detected_by_name() {
        assert!(EXTENSIONS.is_sorted());
        for path in ["a/b.PNG", "x.tar", "lib/libz.so", "a.zip"] {
            assert!(has_binary_name(path.as_bytes()), "{path}");
        }
        for path in ["a.sql", "png", "zip/readme", "data.csv", "a.png.txt", ""] {
            assert!(!has_binary_name(path.as_bytes()), "{path}");
        }
    }
}
