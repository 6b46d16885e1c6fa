//! A Python package with only the program, for `pip install` and `uvx`.
//!
//! The format is <https://packaging.python.org/en/latest/specifications/binary-distribution-format/>.

use std::env::consts::ARCH;
use std::io::{Cursor, Write};

use anyhow::Result;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use sha2::{Digest, Sha256};
use zip::write::SimpleFileOptions;
use zip::{CompressionMethod, ZipWriter};

use super::contents::{Contents, DESCRIPTION, HOMEPAGE, LICENSE, SUMMARY, VERSION};
use super::program::{OLDEST_MACOS, System};

/// The name as normalised for file names. Users install `aeterna-code-search`.
const NAME: &str = "aeterna_code_search";

fn tag(system: System, processor: &str) -> String {
    match (system, processor) {
        (System::Linux((major, minor)), _) => {
            format!("py3-none-manylinux_{major}_{minor}_{processor}")
        }
        (System::Macos, "aarch64") => format!("py3-none-macosx_{OLDEST_MACOS}_0_arm64"),
        (System::Macos, _) => format!("py3-none-macosx_{OLDEST_MACOS}_0_{processor}"),
    }
}

pub(super) fn name(contents: &Contents) -> String {
    format!("{NAME}-{VERSION}-{}.whl", tag(contents.system, ARCH))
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
        tag(contents.system, ARCH)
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tags_have_the_names_that_pip_looks_for() {
        assert_eq!(tag(System::Linux((2, 31)), "aarch64"), "py3-none-manylinux_2_31_aarch64");
        assert_eq!(tag(System::Macos, "aarch64"), "py3-none-macosx_11_0_arm64");
        assert_eq!(tag(System::Macos, "x86_64"), "py3-none-macosx_11_0_x86_64");
    }
}
