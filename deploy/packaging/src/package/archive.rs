//! A compressed archive that can be unpacked anywhere.

use std::io::Write;

use anyhow::Result;
use flate2::GzBuilder;
use tar::{Builder, EntryType, Header};

use super::contents::{Contents, File, VERSION};
use super::program::System;

fn folder(contents: &Contents) -> String {
    let system = match contents.system {
        System::Linux(_) => "linux",
        System::Macos => "macos",
    };
    format!("aeterna-{VERSION}-{}-{system}", std::env::consts::ARCH)
}

pub(super) fn name(contents: &Contents) -> String {
    format!("{}.tar.gz", folder(contents))
}

pub(super) fn make(contents: &Contents) -> Result<Vec<u8>> {
    let folder = folder(contents);
    let file = |name: &str, mode, bytes: &[u8]| File {
        path: format!("{folder}/{name}"),
        mode,
        bytes: bytes.to_vec(),
    };
    let mut files =
        vec![file("aeterna", 0o755, &contents.program), file("LICENSE", 0o644, &contents.license)];
    for (_, name, script) in &contents.completions {
        files.push(file(&format!("completions/{name}"), 0o644, script));
    }
    for (name, page) in &contents.man_pages {
        files.push(file(&format!("man/man1/{name}"), 0o644, page));
    }
    tar_gz(&files, contents)
}

/// Returns an archive of files and their folders, all owned by root.
pub(super) fn tar_gz(files: &[File], contents: &Contents) -> Result<Vec<u8>> {
    let header = |kind, mode, size: usize| {
        let mut header = Header::new_gnu();
        header.set_entry_type(kind);
        header.set_mode(mode);
        header.set_uid(0);
        header.set_gid(0);
        header.set_mtime(contents.time.into());
        header.set_size(size as u64);
        header
    };
    let compressed = GzBuilder::new().mtime(0).write(Vec::new(), contents.compression);
    let mut archive = Builder::new(compressed);
    let mut folders = std::collections::BTreeSet::new();
    for file in files {
        for (end, _) in file.path.match_indices('/') {
            let folder = &file.path[..=end];
            if folders.insert(folder) {
                let mut header = header(EntryType::Directory, 0o755, 0);
                archive.append_data(&mut header, folder, &[][..])?;
            }
        }
        let mut header = header(EntryType::Regular, file.mode, file.bytes.len());
        archive.append_data(&mut header, &file.path, &file.bytes[..])?;
    }
    let mut compressed = archive.into_inner()?;
    compressed.flush()?;
    Ok(compressed.finish()?)
}
