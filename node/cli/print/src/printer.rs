//! Results as text: for people on a terminal, and for programs behind a pipe.

mod best_lines;
mod copies;
mod history;

use std::collections::HashSet;
use std::io::{self, BufRead, Write};

use aeterna_node_api::bytes_of;
use aeterna_node_api::change_lines::short_commit;
use aeterna_node_api::revision_names::at_revision;
use aeterna_node_api::search::{
    Chunk, Explain, Facets, ForgePage, Position, ResultType, SearchResult,
};
use aeterna_node_api::worth::LineWorths;
use aeterna_query::{AnyLanguage, Query};
use anstyle::{AnsiColor, Style};
use xxhash_rust::xxh3::xxh3_64;

use super::listing::ReleaseLines;
use super::paths::LocalPaths;
use super::text::{one_line, paint, printable, printable_lines};

const PATH: Style = AnsiColor::Magenta.on_default().bold();
const LINE: Style = AnsiColor::Green.on_default();
const MATCH: Style = AnsiColor::Red.on_default().bold();
const SOURCE: Style = AnsiColor::Yellow.on_default();
const DIM: Style = Style::new().dimmed();

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// Grouped by file under a heading, with line numbers.
    Grouped,
    /// `owner/name:path:line:text`, one match a line.
    Plain,
    /// `path:line:column:text` for editors, with a line for each match.
    Vimgrep,
    Paths,
    /// Paths with the number of matches.
    Counts,
}

#[derive(Clone, Copy, Debug, Default)]
pub struct Lines {
    /// Number of context lines to print above and below a match; the server may have sent more.
    pub around: Option<(usize, usize)>,
    /// Number of changed lines to print around a match in a diff, unless `around` is set.
    pub context: usize,
    /// Maximum number of matching lines per file.
    pub most: Option<u64>,
    /// Whether files with many matches are shortened, with a note below them.
    pub is_short: bool,
    /// Whether only the matched text is printed, each match on its own line.
    pub only_matching: bool,
    /// Whether a NUL byte follows each path.
    pub null: bool,
}

/// Number of matching lines to print from a shortened file.
const SHORT: u64 = 20;

/// Maximum number of remembered paths. Each takes 8 bytes, or 16 while the table grows.
const KNOWN_PATHS: usize = 4 << 20;

#[derive(Debug)]
pub(crate) struct Printer<W> {
    out: W,
    pub(crate) form: Form,
    lines: Lines,
    colors: bool,
    /// Whether escape sequences in results are neutralised, which is required on a terminal.
    safe: bool,
    printed: bool,
    /// Hashes of the paths printed so far in `Form::Paths`, so that a file with several results is printed once.
    paths: HashSet<u64>,
    /// In `Form::Counts`: the current file and its matches so far.
    counted: Option<(Vec<u8>, u64)>,
    /// The commit or pull request in the last heading that was printed, so that its heading is not repeated.
    source: String,
    pub(crate) releases: ReleaseLines,
    /// The repositories whose files are printed by their paths on disk.
    pub(crate) local: LocalPaths,
    /// The typed query, by which the lines of a shortened file are chosen.
    pub(crate) query: String,
    /// A query of several words, for which each file begins with its best line.
    pub(crate) words: Option<String>,
}

struct Line<'a> {
    number: u64,
    /// The line without its line ending.
    text: &'a [u8],
    /// Byte ranges of the matches in `text`.
    matched: Vec<(usize, usize)>,
}

impl<W: Write> Printer<W> {
    pub(crate) fn new(out: W, form: Form, lines: Lines, colors: bool, terminal: bool) -> Self {
        Self {
            out,
            form,
            lines,
            colors,
            safe: terminal || colors,
            printed: false,
            paths: HashSet::new(),
            counted: None,
            source: String::new(),
            releases: ReleaseLines::new(),
            local: LocalPaths::default(),
            query: String::new(),
            words: None,
        }
    }

    /// Turns shortening off, for an answer with a single file.
    pub(crate) fn show_whole_files(&mut self) {
        self.lines.is_short = false;
    }

    /// Writes one result. Returns false if its file was printed or counted already.
    pub(crate) fn result(&mut self, result: &SearchResult) -> io::Result<bool> {
        let title = self.title(result);
        match self.form {
            Form::Grouped => self.grouped(&title, result)?,
            Form::Plain => self.plain(&title, result)?,
            Form::Vimgrep => self.vimgrep(result)?,
            Form::Paths => {
                if self.paths.len() == KNOWN_PATHS {
                    self.paths.clear();
                }
                if !self.paths.insert(xxh3_64(&title)) {
                    return Ok(false);
                }
                self.path(&title)?;
                if !self.lines.null {
                    self.out.write_all(b"\n")?;
                }
            }
            Form::Counts => match &mut self.counted {
                // The definitions in one file arrive as consecutive results.
                Some((known, count)) if *known == title => {
                    *count += result.match_count;
                    return Ok(false);
                }
                _ => {
                    self.end_count()?;
                    self.counted = Some((title, result.match_count));
                }
            },
        }
        Ok(true)
    }

    /// Writes a file of the lines format in `Form::Plain`, without colours.
    pub(crate) fn file(&mut self, [repository, path, mut text]: [&[u8]; 3]) -> io::Result<()> {
        let title =
            self.local.find(repository, path).unwrap_or_else(|| [repository, path].join(&b':'));
        let mut prefix = if self.lines.null { title } else { one_line(&title) };
        prefix.push(if self.lines.null { 0 } else { b':' });
        for _ in 0..self.lines.most.unwrap_or(u64::MAX) {
            let line = text;
            let length = text.skip_until(b'\n')?;
            if length == 0 {
                break;
            }
            self.out.write_all(&prefix)?;
            self.out.write_all(&line[..length])?;
        }
        Ok(())
    }

    /// Returns whether the result's file has already been printed.
    pub(crate) fn has(&self, result: &SearchResult) -> bool {
        match self.form {
            Form::Grouped | Form::Plain | Form::Vimgrep => false,
            Form::Paths => self.paths.contains(&xxh3_64(&self.title(result))),
            Form::Counts => {
                self.counted.as_ref().is_some_and(|(title, _)| *title == self.title(result))
            }
        }
    }

    fn end_count(&mut self) -> io::Result<()> {
        let Some((title, count)) = self.counted.take() else { return Ok(()) };
        let count = self.lines.most.map_or(count, |most| most.min(count));
        self.path(&title)?;
        let separator = if self.lines.null { "" } else { ":" };
        writeln!(self.out, "{separator}{count}")
    }

    pub(crate) fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }

    pub(crate) fn finish(mut self) -> io::Result<W> {
        self.end_count()?;
        self.out.flush()?;
        Ok(self.out)
    }

    /// Returns the [`source`] with `:path`, or without it for a repository.
    fn title(&self, result: &SearchResult) -> Vec<u8> {
        let path = result.outer_path();
        let mut title = source(result).into_bytes();
        if !path.is_empty() {
            title.push(b':');
            title.extend_from_slice(&path);
        }
        if result.change.is_none() && result.other_revision.is_none() {
            title = self.local.find(result.outer_repository().as_bytes(), &path).unwrap_or(title);
        }
        match (self.safe, self.lines.null) {
            (true, _) => printable(&title).into_bytes(),
            (false, true) => title,
            (false, false) => one_line(&title),
        }
    }

    /// Writes a path as the prefix of a line.
    fn path(&mut self, title: &[u8]) -> io::Result<()> {
        paint(&mut self.out, PATH, self.colors, title)?;
        if self.lines.null { self.out.write_all(b"\0") } else { Ok(()) }
    }

    /// Formats the metadata of an issue, a pull request, a wiki page or an account.
    fn about(&self, result: &SearchResult) -> String {
        let Some(ForgePage { title, state, author, labels, url, .. }) = &result.page else {
            return String::new();
        };
        let known: Vec<&str> = state.iter().chain(labels).map(String::as_str).collect();
        let known =
            if known.is_empty() { String::new() } else { format!(" ({})", known.join(", ")) };
        let is_account = matches!(result.kind, ResultType::User | ResultType::Org);
        let by =
            if author.is_empty() || is_account { String::new() } else { format!(" by {author}") };
        let about = format!(": {title}{by}{known} {url}");
        if self.safe { printable(about.as_bytes()) } else { about }
    }

    fn end_line(&mut self, title: &[u8], rest: &[u8]) -> io::Result<()> {
        paint(&mut self.out, PATH, self.colors, title)?;
        self.out.write_all(rest)?;
        self.out.write_all(b"\n")
    }

    /// Describes the pull request or commit of a result, unless the last heading did. Returns whether it wrote a line.
    fn heading(&mut self, result: &SearchResult) -> io::Result<bool> {
        let source = printable(source(result).as_bytes());
        if self.source == source {
            return Ok(false);
        }
        if std::mem::replace(&mut self.printed, true) {
            self.out.write_all(b"\n")?;
        }
        paint(&mut self.out, SOURCE, self.colors, source.as_bytes())?;
        writeln!(self.out, " {}", summary(result))?;
        self.source = source;
        Ok(true)
    }

    fn grouped(&mut self, title: &[u8], result: &SearchResult) -> io::Result<()> {
        if let Some(change) = &result.change {
            return self.grouped_change(result, change);
        }
        let has_heading = result.pull_request.is_some() && self.heading(result)?;
        if self.printed && !has_heading && !result.chunks.is_empty() {
            self.out.write_all(b"\n")?;
        }
        self.printed = true;
        self.end_line(title, self.about(result).as_bytes())?;
        let has_best_line = self.words.is_some() && !result.chunks.is_empty();
        let is_short = self.lines.is_short && (has_best_line || result.match_count > 2 * SHORT);
        let written = if has_best_line {
            self.best_lines(result)?
        } else {
            self.lines_in_order(result, is_short)?
        };
        if is_short && written < result.match_count {
            let more = result.match_count - written;
            let unit = if more == 1 { "match" } else { "matches" };
            let more = format!("+{more} {unit} in this file; `-m` sets how many lines are shown");
            paint(&mut self.out, DIM, self.colors, more.as_bytes())?;
            self.out.write_all(b"\n")?;
        }
        if result.chunks.is_empty() {
            self.symbol(result)?;
        }
        Ok(())
    }

    fn worths(&self, result: &SearchResult) -> LineWorths {
        match &self.words {
            Some(text) => {
                LineWorths::in_file(&result.chunks, &Query::new(text, &AnyLanguage), &result.path)
            }
            None => LineWorths::new(&result.chunks, &self.query),
        }
    }

    /// Returns the number of matches that were printed.
    fn lines_in_order(&mut self, result: &SearchResult, is_short: bool) -> io::Result<u64> {
        let most = if is_short { Some(SHORT) } else { self.lines.most };
        let chosen = Lines { most, ..self.lines };
        let best = is_short.then(|| self.worths(result).best(SHORT as usize));
        let mut left = most.unwrap_or(u64::MAX);
        let mut is_shown = |line: u64| match &best {
            Some(best) => best.contains(&line),
            None => take_one(&mut left),
        };
        let mut written = 0;
        let mut has_context = false;
        for chunk in result.chunks.iter().map(Chunk::readable) {
            let content = bytes_of(&chunk.content, chunk.content_base64.as_deref());
            let lines = chosen.of(lines(&chunk, &content), &mut is_shown);
            has_context |= lines.iter().any(|line| line.matched.is_empty());
            if written > 0 && has_context && !lines.is_empty() {
                paint(&mut self.out, DIM, self.colors, b"--")?;
                self.out.write_all(b"\n")?;
            }
            for line in &lines {
                self.numbered(line)?;
                self.text(result, line, chunk.cut)?;
                written += line.matched.len() as u64;
            }
        }
        Ok(written)
    }

    fn plain(&mut self, title: &[u8], result: &SearchResult) -> io::Result<()> {
        if result.change.is_some() {
            return self.plain_change(title, result);
        }
        if result.chunks.is_empty() {
            self.end_line(title, self.about(result).as_bytes())?;
            return self.symbol(result);
        }
        let mut left = self.lines.most.unwrap_or(u64::MAX);
        for chunk in result.chunks.iter().map(Chunk::readable) {
            let content = bytes_of(&chunk.content, chunk.content_base64.as_deref());
            for line in self.lines.of(lines(&chunk, &content), |_| take_one(&mut left)) {
                self.path(title)?;
                if !self.lines.null {
                    self.out.write_all(separator(&line))?;
                }
                self.numbered(&line)?;
                self.text(result, &line, chunk.cut)?;
            }
        }
        Ok(())
    }

    /// Columns count bytes from 1. For a match over several lines, only the first line is printed.
    fn vimgrep(&mut self, result: &SearchResult) -> io::Result<()> {
        let path = result.outer_path();
        let path = match result.other_revision {
            // With the path alone, an editor would open the file of the checkout at this line.
            Some(_) => [source(result).into_bytes(), path].join(&b':'),
            None => self.local.find(result.outer_repository().as_bytes(), &path).unwrap_or(path),
        };
        let path = if self.safe { printable(&path).into_bytes() } else { one_line(&path) };
        let mut is_bare = true;
        for chunk in result.chunks.iter().map(Chunk::readable) {
            let content = bytes_of(&chunk.content, chunk.content_base64.as_deref());
            let lines = lines(&chunk, &content);
            let places: Vec<Position> = match &result.symbol {
                // Definitions that are near each other have the same chunk.
                Some(symbol) => vec![symbol.range.start],
                None => chunk.ranges.iter().map(|range| range.start).collect(),
            };
            for place in places {
                let number = u64::from(place.line);
                let index = place.line.checked_sub(chunk.start.line);
                let Some(line) = index.and_then(|index| lines.get(index as usize)) else {
                    continue;
                };
                // The first line of a chunk may have been cut at its start.
                let first = if place.line == chunk.start.line { chunk.start.column } else { 1 };
                let before = bytes_before(line.text, place.column.saturating_sub(first) as usize);
                is_bare = false;
                paint(&mut self.out, PATH, self.colors, &path)?;
                write!(self.out, ":{number}:{}:", before + first as usize)?;
                self.text(result, line, false)?;
            }
        }
        if is_bare {
            paint(&mut self.out, PATH, self.colors, &path)?;
            self.out.write_all(b":1:1:")?;
            self.end_line(&path, b"")?;
        }
        Ok(())
    }

    /// Writes a definition that was requested without its lines.
    fn symbol(&mut self, result: &SearchResult) -> io::Result<()> {
        let Some(symbol) = &result.symbol else { return Ok(()) };
        let line = symbol.range.start.line.to_string();
        paint(&mut self.out, LINE, self.colors, line.as_bytes())?;
        writeln!(self.out, ":{} ({})", printable(symbol.name.as_bytes()), symbol.kind)
    }

    fn numbered(&mut self, line: &Line) -> io::Result<()> {
        paint(&mut self.out, LINE, self.colors, line.number.to_string().as_bytes())?;
        self.out.write_all(separator(line))
    }

    /// Writes a line, and after a tab the dependencies that it declares, whose versions may stand elsewhere.
    fn text(&mut self, result: &SearchResult, line: &Line, cut: bool) -> io::Result<()> {
        let mut at = 0;
        for (start, end) in &line.matched {
            self.escaped(&line.text[at..*start], false)?;
            self.escaped(&line.text[*start..*end], true)?;
            at = *end;
        }
        self.escaped(&line.text[at..], false)?;
        if cut && self.safe {
            paint(&mut self.out, DIM, self.colors, " […]".as_bytes())?;
        }
        // Scripts get the whole description.
        let seen: &[u8] = if self.safe { line.text } else { &[] };
        if !self.lines.only_matching
            && let Some(found) = result.dependencies_in(line.number, seen)
        {
            self.out.write_all(b"\t")?;
            paint(&mut self.out, SOURCE, self.colors, printable(found.as_bytes()).as_bytes())?;
        }
        self.out.write_all(b"\n")
    }

    fn escaped(&mut self, bytes: &[u8], is_match: bool) -> io::Result<()> {
        let shown = self.safe.then(|| printable(bytes));
        let bytes = shown.as_ref().map_or(bytes, String::as_bytes);
        paint(&mut self.out, MATCH, self.colors && is_match, bytes)
    }
}

/// Returns `owner/name`, followed by `#NUMBER` for a pull request, `@COMMIT` for a result from the history, or
/// `@REVISION` for a file that the default branch lacks.
pub(crate) fn source(result: &SearchResult) -> String {
    let name = result.outer_repository();
    match (&result.pull_request, &result.change) {
        (Some(pull_request), _) => format!("{name}#{}", pull_request.number),
        (None, Some(_)) => format!("{name}@{}", short_commit(&result.commit)),
        (None, None) => at_revision(name, result.other_revision.as_deref()),
    }
}

/// Describes a result's pull request or commit. It is escaped even in a pipe, because it is no part of a file.
fn summary(result: &SearchResult) -> String {
    let text = match (&result.pull_request, &result.change) {
        (Some(pull_request), _) => pull_request.described(),
        (None, Some(change)) => change.summary(),
        (None, None) => String::new(),
    };
    printable(text.as_bytes())
}

impl Lines {
    /// Selects the lines of a chunk to print. `is_shown` is asked with the number of each matching line, in order.
    fn of<'a>(self, lines: Vec<Line<'a>>, mut is_shown: impl FnMut(u64) -> bool) -> Vec<Line<'a>> {
        if self.around.is_none() && self.most.is_none() && !self.only_matching {
            return lines;
        }
        let has_match = |line: &Line| !line.matched.is_empty();
        let mut kept: Vec<bool> =
            lines.iter().map(|line| has_match(line) && is_shown(line.number)).collect();
        if self.only_matching {
            let matched = lines.into_iter().zip(kept).filter(|(_, is_kept)| *is_kept);
            return matched.flat_map(|(line, _)| line.matches()).collect();
        }
        let matched: Vec<usize> = (0..lines.len()).filter(|line| kept[*line]).collect();
        let (above, below) = self.around.unwrap_or((lines.len(), lines.len()));
        let mut done = 0;
        for line in matched {
            let end = line.saturating_add(below).saturating_add(1).min(lines.len());
            for near in line.saturating_sub(above).max(done)..end {
                // A match beyond the limit is not printed as context.
                kept[near] |= !has_match(&lines[near]);
            }
            done = end;
        }
        lines.into_iter().zip(kept).filter(|(_, is_kept)| *is_kept).map(|(line, _)| line).collect()
    }
}

impl<'a> Line<'a> {
    /// Returns each non-empty match as a line of its own.
    fn matches(self) -> impl Iterator<Item = Line<'a>> {
        let Line { number, text, matched } = self;
        let found = matched.into_iter().filter(|(start, end)| start < end);
        found.map(move |(start, end)| Line {
            number,
            text: &text[start..end],
            matched: vec![(0, end - start)],
        })
    }
}

/// Counts a matching line against the limit of its file. Returns whether it is within the limit.
fn take_one(left: &mut u64) -> bool {
    left.checked_sub(1).map(|rest| *left = rest).is_some()
}

/// Returns `:` for a matching line and `-` for context, as in grep.
fn separator(line: &Line) -> &'static [u8] {
    if line.matched.is_empty() { b"-" } else { b":" }
}

/// Returns the length in bytes of the first `characters` characters.
fn bytes_before(text: &[u8], characters: usize) -> usize {
    let starts = text.iter().enumerate().filter(|(_, byte)| **byte & 0xc0 != 0x80);
    starts.map(|(at, _)| at).nth(characters).unwrap_or(text.len())
}

/// Splits a chunk into lines with their matches. A match over several lines is marked on each.
fn lines<'a>(chunk: &Chunk, content: &'a [u8]) -> Vec<Line<'a>> {
    let base = chunk.start.offset;
    let mut offset = 0;
    let mut found = Vec::new();
    let mut ranges = chunk.ranges.as_slice();
    let place = |position: Position| position.offset.saturating_sub(base) as usize;
    for (number, whole) in
        (u64::from(chunk.start.line)..).zip(content.split_inclusive(|b| *b == b'\n'))
    {
        let text = whole.strip_suffix(b"\n").unwrap_or(whole);
        let text = text.strip_suffix(b"\r").unwrap_or(text);
        let line_start = offset;
        let line_end = offset + whole.len();
        let mut matched: Vec<(usize, usize)> = Vec::new();
        // An empty match, such as that of `^`, still marks its line as matching.
        let passed = ranges.partition_point(|range| {
            place(range.end) <= line_start && place(range.start) < line_start
        });
        ranges = &ranges[passed..];
        for range in ranges.iter().take_while(|range| place(range.start) < line_end) {
            let previous_end = matched.last().map_or(0, |(_, end)| *end);
            let from = place(range.start)
                .saturating_sub(line_start)
                .clamp(previous_end, text.len().max(previous_end));
            let to = place(range.end).saturating_sub(line_start).clamp(from, text.len().max(from));
            matched.push((from, to));
        }
        found.push(Line { number, text, matched });
        offset = line_end;
    }
    found
}

pub fn facets(out: &mut impl Write, facets: &Facets) -> io::Result<()> {
    let lists = [
        ("language", &facets.language),
        ("repository", &facets.repository),
        ("author", &facets.author),
        ("updated", &facets.updated),
        ("topic", &facets.topic),
        ("type", &facets.kind),
    ];
    for (title, values) in lists {
        for facet in values {
            writeln!(out, "{title}\t{}\t{}", printable(facet.value.as_bytes()), facet.count)?;
        }
    }
    Ok(())
}

pub fn explain(out: &mut impl Write, explain: &Explain) -> io::Result<()> {
    let block = |text: &str| printable_lines(text).join("\n  ");
    writeln!(out, "query:\n  {}", block(&explain.tree))?;
    writeln!(out, "trigrams:\n  {}", block(&explain.plan))?;
    // With access control, only the administrator gets the statistics of the index.
    if explain.segments > 0 {
        writeln!(out, "segments:      {}", explain.segments)?;
        writeln!(out, "candidates:    {}", explain.candidates)?;
        writeln!(out, "verified:      {}", explain.verified)?;
        writeln!(out, "content read:  {} bytes", explain.bytes_read)?;
        writeln!(out, "postings read: {} bytes", explain.posting_bytes)?;
    }
    writeln!(out, "time:")?;
    for step in &explain.steps {
        writeln!(out, "  {:<12} {:>9.3} ms", step.step, step.duration_ms)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests;
