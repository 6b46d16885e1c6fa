//! A Python package with only the program, for `pip install` and `uvx`.
//!
//! The format is <https://packaging.python.org/en/latest/specifications/binary-distribution-format/>.

use std::io::{Cursor, Write};

use anyhow::Result;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use sha2::{Digest, Sha256};
use zip::write::SimpleFileOptions;
use zip::{CompressionMethod, ZipWriter};

use super::contents::{Contents, DESCRIPTION, HOMEPAGE, LICENSE, SUMMARY, VERSION};

/// The name as normalised for file names. Users install `aeterna-code-search`.
const NAME: &str = "aeterna_code_search";

fn tag(contents: &Contents) -> String {
    let (major, minor) = contents.glibc;
    format!("py3-none-manylinux_{major}_{minor}_{}", std::env::consts::ARCH)
}

pub(super) fn name(contents: &Contents) -> String {
    format!("{NAME}-{VERSION}-{}.whl", tag(contents))
}

pub(super) fn make(contents: &Contents) -> Result<Vec<u8>> {
    let about = format!("{NAME}-{VERSION}.dist-info");
    let metadata = format!(
        "Metadata-Version: 2.4\n\
         Name: aeterna-code-search\n\
         Version: {VERSION}\n\
         Summary: {SUMMARY}\n\
         License-Expression: {LICENSE}\n\
         License-File: LICENSE\n\
         Project-URL: Repository, {HOMEPAGE}\n\
         Requires-Python: >=3.8\n\
         \n{DESCRIPTION}\n"
    );
    let wheel = format!(
        "Wheel-Version: 1.0\nGenerator: cargo xtask package\nRoot-Is-Purelib: false\nTag: {}\n",
        tag(contents)
    );
    let method = match contents.compression.level() {
        0 => CompressionMethod::Stored,
        _ => CompressionMethod::Deflated,
    };
    let mut archive =
        Archive { method, zip: ZipWriter::new(Cursor::new(Vec::new())), record: String::new() };
    archive.add(&format!("{NAME}-{VERSION}.data/scripts/aeterna"), 0o755, &contents.program)?;
    archive.add(&format!("{about}/licenses/LICENSE"), 0o644, &contents.license)?;
    archive.add(&format!("{about}/METADATA"), 0o644, metadata.as_bytes())?;
    archive.add(&format!("{about}/WHEEL"), 0o644, wheel.as_bytes())?;
    // `RECORD` lists itself without a checksum.
    let path = format!("{about}/RECORD");
    let record = format!("{}{path},,\n", archive.record);
    archive.add(&path, 0o644, record.as_bytes())?;
    Ok(archive.zip.finish()?.into_inner())
}

struct Archive {
    method: CompressionMethod,
    zip: ZipWriter<Cursor<Vec<u8>>>,
    /// Content of `RECORD`: each file with its checksum and size.
    record: String,
}

impl Archive {
    fn add(&mut self, path: &str, mode: u32, bytes: &[u8]) -> Result<()> {
        // Files have the default time of zip archives, so that the same sources give the same package.
        let options =
            SimpleFileOptions::default().compression_method(self.method).unix_permissions(mode);
        self.zip.start_file(path, options)?;
        self.zip.write_all(bytes)?;
        let checksum = URL_SAFE_NO_PAD.encode(Sha256::digest(bytes));
        self.record.push_str(&format!("{path},sha256={checksum},{}\n", bytes.len()));
        Ok(())
    }
}
