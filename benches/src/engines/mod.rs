//! The engines that are compared, behind one trait.

pub(crate) mod aeterna;
pub(crate) mod codesearch;
pub(crate) mod ripgrep;
pub(crate) mod zoekt;

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::Result;

use super::patterns::Pattern;

pub(crate) const PAGE: usize = 50;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Want {
    /// The best `PAGE` files, with the lines around their matches.
    FirstPage,
    /// Number of matches in each file.
    Counts,
    /// Every matching line, with its text.
    Every,
}

impl Want {
    /// Returns the label for the report's tables.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::FirstPage => "first page",
            Self::Counts => "counts of every file",
            Self::Every => "every match",
        }
    }
}

/// Number of matching lines by file. Bytes of paths that are not UTF-8 are replaced.
pub(crate) type Matches = BTreeMap<String, u64>;

/// Answer of an engine, and the time that it took. Parsing is deferred, so that it is not measured.
pub(crate) struct Found {
    pub(crate) elapsed: Duration,
    pub(crate) matches: Box<dyn FnOnce() -> Result<Matches>>,
}

/// A search engine for file contents. Searches are case-sensitive.
pub(crate) trait Engine {
    /// Returns the label for the report's tables.
    fn name(&self) -> &'static str;

    /// Returns the supported kinds of results. Patterns with millions of matches use only the first kind.
    fn wants(&self) -> &'static [Want];

    fn search(&mut self, pattern: &Pattern, want: Want) -> Result<Found>;

    /// Returns how many non-matching files the engine read for a first page, if it reports that.
    fn false_candidates(&mut self, _pattern: &Pattern) -> Result<Option<u64>> {
        Ok(None)
    }
}

/// Parses output like that of `grep --count`: each line has a path, `separator` and a count.
fn parse_counts(output: &[u8], separator: u8, prefix: &str) -> Matches {
    let mut matches = Matches::new();
    for line in output.split(|byte| *byte == b'\n') {
        let Some(at) = line.iter().rposition(|byte| *byte == separator) else {
            continue;
        };
        let path = String::from_utf8_lossy(&line[..at]);
        let count = String::from_utf8_lossy(&line[at + 1..]);
        if let Ok(count) = count.trim().parse::<u64>() {
            let path = path.strip_prefix(prefix).unwrap_or(&path);
            matches.insert(path.to_owned(), count);
        }
    }
    matches
}

/// Returns a regular expression for a literal, in the syntax of Go and Rust. All special characters are escaped,
/// including those of query languages.
fn escaped(literal: &str) -> String {
    let mut escaped = String::with_capacity(literal.len());
    for c in literal.chars() {
        if c.is_alphanumeric() || c == '_' {
            escaped.push(c);
        } else {
            escaped.push_str(&format!("\\x{{{:x}}}", u32::from(c)));
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_are_read() {
        let matches = parse_counts(b"./a:b.c\x002\n./d\x0013\n", 0, "./");
        assert_eq!(matches, Matches::from([("a:b.c".to_owned(), 2), ("d".to_owned(), 13)]));
    }

    #[test]
    fn nothing_is_left_that_could_be_syntax() {
        assert_eq!(escaped("a_1 (\"x\")"), r"a_1\x{20}\x{28}\x{22}x\x{22}\x{29}");
    }
}
