//! The line below a result that names its copies.

use std::io::{self, Write};

use aeterna_node_api::copies::{CopiedFile, Copies};

use super::{DIM, Printer};
use crate::text::{paint, printable};

impl<W: Write> Printer<W> {
    pub(crate) fn copies(&mut self, copies: &Copies) -> io::Result<()> {
        let line = copies.described(&|file: &CopiedFile| {
            let (repository, path) = (file.repository.as_bytes(), file.path.as_bytes());
            let on_disk = self.local.find(repository, path);
            printable(&on_disk.unwrap_or_else(|| [repository, path].join(&b':')))
        });
        paint(&mut self.out, DIM, self.colors, line.as_bytes())?;
        self.out.write_all(b"\n")
    }
}
