//! Prints a file that was found by several words: its best line first, with the lines around it.

use std::io::{self, Write};

use aeterna_node_api::bytes_of;
use aeterna_node_api::search::{Chunk, SearchResult};

use super::{DIM, Line, Printer, lines};
use crate::text::paint;

/// Number of matching lines to print from a shortened file.
const BEST_LINES: usize = 6;

impl<W: Write> Printer<W> {
    /// Returns the number of matches that were printed.
    pub(super) fn best_lines(&mut self, result: &SearchResult) -> io::Result<u64> {
        let worths = self.worths(result);
        let Some(best) = worths.ranked().first().copied() else { return Ok(0) };
        let shown = self.lines.is_short.then(|| worths.best(BEST_LINES));
        let is_around = |line: &Line| line.number.abs_diff(best) <= 1;
        let is_further = |line: &Line| {
            let is_shown = shown.as_ref().is_none_or(|shown| shown.contains(&line.number));
            is_shown && !line.matched.is_empty() && !is_around(line)
        };
        let chunks = Vec::from_iter(result.chunks.iter().map(Chunk::readable));
        let contents =
            chunks.iter().map(|one| bytes_of(&one.content, one.content_base64.as_deref()));
        let contents = Vec::from_iter(contents);
        let all = chunks.iter().zip(&contents).flat_map(|(chunk, content)| {
            lines(chunk, content).into_iter().map(move |line| (line, chunk.cut))
        });
        let (around, mut further): (Vec<_>, Vec<_>) = all.partition(|(line, _)| is_around(line));
        further.retain(|(line, _)| is_further(line));
        let mut written = 0;
        for (index, (line, is_cut)) in around.iter().chain(&further).enumerate() {
            if index == around.len() {
                paint(&mut self.out, DIM, self.colors, b"--")?;
                self.out.write_all(b"\n")?;
            }
            self.numbered(line)?;
            self.text(result, line, *is_cut)?;
            written += line.matched.len() as u64;
        }
        Ok(written)
    }
}
