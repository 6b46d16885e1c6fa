//! Results of `type:diff` and `type:commit` as text.

use std::io::{self, Write};

use aeterna_node_api::changes::{Change, LineChange};
use aeterna_node_api::search::{ResultType, SearchResult};
use anstyle::{AnsiColor, Style};

use super::{DIM, Lines, PATH, Printer, lines, separator, summary};
use crate::text::{paint, printable};

const ADDED: Style = AnsiColor::Green.on_default();
const REMOVED: Style = AnsiColor::Red.on_default();
/// Default number of changed lines above and below a match on a terminal.
const CONTEXT: usize = 3;

impl<W: Write> Printer<W> {
    /// Writes a heading for each commit, and below it the lines of its message or of each file.
    pub(super) fn grouped_change(
        &mut self,
        result: &SearchResult,
        change: &Change,
    ) -> io::Result<()> {
        if self.heading(result)? {
            self.release_lines(result)?;
        }
        if result.kind == ResultType::Commit {
            for chunk in &result.chunks {
                // Skip line 1, the subject, which the heading already shows.
                for line in
                    lines(chunk, chunk.content.as_bytes()).iter().filter(|line| line.number > 1)
                {
                    self.out.write_all(b"    ")?;
                    self.text(result, line, chunk.cut)?;
                }
            }
            return Ok(());
        }
        paint(&mut self.out, PATH, self.colors, printable(result.path.as_bytes()).as_bytes())?;
        if let Some(note) = change.file_note() {
            let note = printable(format!(" ({note})").as_bytes());
            paint(&mut self.out, DIM, self.colors, note.as_bytes())?;
        }
        self.out.write_all(b"\n")?;
        self.changed_lines(result, None, self.lines.context.max(CONTEXT))
    }

    fn release_lines(&mut self, result: &SearchResult) -> io::Result<()> {
        let commit = (result.repository.clone(), result.commit.clone());
        for line in self.releases.get(&commit).into_iter().flatten() {
            self.out.write_all(b"  ")?;
            paint(&mut self.out, DIM, self.colors, printable(line.as_bytes()).as_bytes())?;
            self.out.write_all(b"\n")?;
        }
        Ok(())
    }

    /// Writes `owner/name@COMMIT:path:-LINE:text` for each changed line, or one line for a commit.
    pub(super) fn plain_change(&mut self, title: &[u8], result: &SearchResult) -> io::Result<()> {
        if result.hunks.is_empty() {
            let summary = format!(": {}", summary(result));
            return self.end_line(title, summary.as_bytes());
        }
        self.changed_lines(result, Some(title), self.lines.context)
    }

    fn changed_lines(
        &mut self,
        result: &SearchResult,
        title: Option<&[u8]>,
        context: usize,
    ) -> io::Result<()> {
        let Lines { around, most, only_matching, null, .. } = self.lines;
        let context = around.map_or(context, |(above, below)| above.max(below));
        let mut left = most.unwrap_or(u64::MAX);
        for (kind, chunk) in result.changed_chunks(context) {
            if left == 0 {
                break;
            }
            let mut all = lines(&chunk, chunk.content.as_bytes());
            if only_matching || !chunk.ranges.is_empty() {
                all = self.lines.of(all, |_| super::take_one(&mut left));
            }
            for line in &all {
                if let Some(title) = title {
                    self.path(title)?;
                    self.out.write_all(if null { b"" } else { b":" })?;
                }
                let style = if kind == LineChange::Added { ADDED } else { REMOVED };
                let number = format!("{}{}", kind.sign(), line.number);
                paint(&mut self.out, style, self.colors, number.as_bytes())?;
                self.out.write_all(separator(line))?;
                self.text(result, line, chunk.cut)?;
            }
        }
        Ok(())
    }
}
