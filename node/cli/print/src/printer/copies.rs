//! The lines below a result that name its other versions and its copies.

use std::io::{self, Write};

use aeterna_node_api::copies::{CopiedFile, Copies};

use super::{DIM, Printer};
use crate::text::{paint, printable};

impl<W: Write> Printer<W> {
    pub(crate) fn copies(&mut self, copies: &Copies) -> io::Result<()> {
        let line = copies.described(&|file: &CopiedFile| {
            let on_disk = match file.other_revision {
                Some(_) => None,
                None => self.local.find(file.repository.as_bytes(), file.path.as_bytes()),
            };
            printable(&on_disk.unwrap_or_else(|| file.name().into_bytes()))
        });
        self.remark_below(&line)
    }

    pub(crate) fn other_versions(&mut self, line: &str) -> io::Result<()> {
        self.remark_below(&printable(line.as_bytes()))
    }

    fn remark_below(&mut self, line: &str) -> io::Result<()> {
        paint(&mut self.out, DIM, self.colors, line.as_bytes())?;
        self.out.write_all(b"\n")
    }
}
