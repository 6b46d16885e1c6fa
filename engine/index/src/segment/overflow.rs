//! Holds the first units and runs of a very large block on the disk. A block has at least one whole file, and the
//! units and the runs of random data are each as large as its text.

use std::fs::File;
use std::io::Write;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use super::file::SectionWriter;
use super::grams::Run;
use super::postings::{RunFile, unnamed_file};
use crate::IndexError;

const COPY_BYTES: usize = 1 << 20;

pub(super) struct Overflow {
    folder: PathBuf,
    content: File,
    pub(super) content_bytes: u64,
    pub(super) runs: RunFile,
}

impl Overflow {
    pub(super) fn create(folder: &Path) -> Result<Self, IndexError> {
        let content =
            unnamed_file(folder).map_err(IndexError::io("cannot create a file in", folder))?;
        Ok(Self {
            folder: folder.to_owned(),
            content,
            content_bytes: 0,
            runs: RunFile::create(folder)?,
        })
    }

    /// Moves compressed units and their runs to the disk.
    pub(super) fn take(
        &mut self,
        content: &mut Vec<u8>,
        runs: &mut Vec<(u32, Run)>,
    ) -> Result<(), IndexError> {
        self.content.write_all(content).map_err(IndexError::io("cannot write to", &self.folder))?;
        self.content_bytes += content.len() as u64;
        content.clear();
        runs.drain(..).try_for_each(|(base, run)| self.runs.push(&run, base))
    }

    pub(super) fn copy_content(&self, writer: &mut SectionWriter) -> Result<(), IndexError> {
        let mut buffer = vec![0; COPY_BYTES];
        for offset in (0..self.content_bytes).step_by(COPY_BYTES) {
            let part = &mut buffer[..COPY_BYTES.min((self.content_bytes - offset) as usize)];
            let read = self.content.read_exact_at(part, offset);
            read.map_err(IndexError::io("cannot read from", &self.folder))?;
            writer.append(part)?;
        }
        Ok(())
    }
}
