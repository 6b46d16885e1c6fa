//! Finds the lines that name a package without being an entry.
//!
//! No reader knows every way to declare a dependency. So in any file that is neither prose nor a program's source, the
//! name with a version beside it or in the lines around it is a mention. An answer is incomplete unless the question
//! excludes that version, or an entry covers it. A needless mention is only noise, and a missed one is a wrong answer, so
//! nothing guesses what a line means. Many packages are named by English words, so a name without a version counts only
//! in a list of packages, in a command that installs it, or as an image.

mod files;
mod place;
mod versions;

use std::cell::LazyCell;
use std::ops::Range;

use files::Style;
pub use files::may_name_packages;
use place::Place;
use versions::Beside;

use crate::{Ecosystem, Entry, Question, Version, declared, entries};

/// Begins the comment in which a Python script lists its packages (PEP 723).
pub const INLINE_METADATA: &str = "# /// script";
/// A file with more occurrences of a name is reported at the next one.
const MAX_PLACES: usize = 16_384;
/// So is a file with more mentions that differ in their ecosystems or versions.
const MAX_MENTIONS: usize = 16;

/// A line that names a package, and has no entry for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mention {
    /// The number of the line, from 1.
    pub line: u32,
    /// The text around the name, without control characters and backquotes.
    pub text: String,
    readings: Vec<Reading>,
    /// Whether the version is joined to the name, as in `a@1.0`.
    is_joined: bool,
}

/// An ecosystem that a line may refer to, with the version that the line then states.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Reading {
    /// `None` stands for those without a reader.
    ecosystem: Option<Ecosystem>,
    version: Option<Version>,
}

impl Mention {
    /// Whether the line adds nothing to an entry of its repository: it states the same version, or none.
    pub fn is_covered_by(&self, entry: &Entry) -> bool {
        let is_same = |stated: &Version| match (stated, &entry.version) {
            (Version::Exact(stated), Version::Exact(listed)) => {
                stated.trim_start_matches('v').eq_ignore_ascii_case(listed.trim_start_matches('v'))
            }
            _ => *stated == entry.version && *stated != Version::Unknown,
        };
        self.readings.iter().any(|reading| {
            reading.ecosystem == Some(entry.ecosystem)
                && reading.version.as_ref().is_none_or(is_same)
        })
    }
}

/// The ecosystem by whose rules a version is compared. Most of those without a reader have semantic versions.
fn rules(ecosystem: Option<Ecosystem>) -> Ecosystem {
    ecosystem.unwrap_or(Ecosystem::Go)
}

fn inline_metadata(script: &str) -> Range<usize> {
    let Some(start) = script.find(INLINE_METADATA) else { return 0..0 };
    let length = script[start..].find("\n# ///").unwrap_or(0);
    start..start + length
}

/// Returns `lower` with spaces in the place of the file's entries, because their versions belong to their own packages.
fn without_entries(path: &str, text: &str, lower: &str) -> String {
    let mut rest = lower.to_owned();
    let mut passed = 0;
    for entry in entries(path, text.as_bytes()).unwrap_or_default() {
        let start = entry.range.start.max(passed);
        let Some(below) = lower.get(start..) else { continue };
        let mut length = below.find(['\n', '}', ';']).unwrap_or(below.len());
        // POMs, and tables of TOML, have the version in the next line.
        let next = below[length..].trim_start();
        if next.starts_with("<version>") || next.starts_with("version =") {
            length = below.len() - next.len() + next.find('\n').unwrap_or(next.len());
        }
        passed = start + length;
        rest.replace_range(start..passed, &" ".repeat(length));
    }
    rest
}

/// Judges the occurrences of a package's name in one file.
struct Judge<'q> {
    question: &'q Question,
    styles: Vec<(Option<Ecosystem>, Style)>,
    has_group: bool,
    reads_comments: bool,
    /// The offset up to which the versions near a name have been read.
    passed: usize,
}

impl Judge<'_> {
    /// Returns the mentions at a place whose versions may match. `text` is the file [`without_entries`].
    fn read(&mut self, place: &Place<'_>, is_whole: bool, text: &str) -> Vec<Mention> {
        if place.is_in_closing_tag() || place.is_other_artifact(self.question) {
            return Vec::new();
        }
        let Beside { mut versions, is_joined, is_certain } =
            versions::beside(&text[place.following()]);
        let installer = if is_whole { place.installer() } else { None };
        // A command installs the newest version without `@latest` too.
        if installer.is_some() && versions == ["latest"] {
            versions.clear();
        }
        let mut found = Vec::new();
        for version in &versions {
            let readings = self.with_version(version, installer, is_joined);
            found.extend(self.mention(place, readings, is_joined));
        }
        if is_certain {
            return found;
        }
        if is_whole && (self.reads_comments || !place.is_in_comment()) {
            found.extend(self.mention(place, self.without_version(place, installer), false));
        }
        // Of the known installers, only Cargo takes a version that is not beside the name.
        if installer.is_none_or(|one| one == Ecosystem::Cargo) {
            let near = place.surroundings();
            let unread = text.get(near.start.max(self.passed)..near.end).unwrap_or_default();
            self.passed = self.passed.max(near.end);
            for version in versions::anywhere(unread) {
                let readings = self.with_version(&version, None, false);
                found.extend(self.mention(place, readings, false));
            }
        }
        found
    }

    fn mention(
        &self,
        place: &Place<'_>,
        readings: Vec<Reading>,
        is_joined: bool,
    ) -> Option<Mention> {
        if readings.is_empty() || !self.may_match(&readings) {
            return None;
        }
        Some(Mention { line: place.line, text: place.excerpt(), readings, is_joined })
    }

    fn with_version(
        &self,
        version: &str,
        installer: Option<Ecosystem>,
        is_joined: bool,
    ) -> Vec<Reading> {
        // A name with a path or a group has no namesakes in other ecosystems.
        let is_distinct = self.question.name().contains(['/', ':']);
        let mut readings = Vec::new();
        for &(ecosystem, style) in &self.styles {
            let applies = match installer {
                Some(_) => ecosystem == installer,
                None => style != Style::Foreign || is_joined || is_distinct,
            };
            if applies {
                let version = Some(versions::interpret(version, rules(ecosystem)));
                readings.push(Reading { ecosystem, version });
            }
        }
        readings
    }

    fn without_version(&self, place: &Place<'_>, installer: Option<Ecosystem>) -> Vec<Reading> {
        let mut readings = Vec::new();
        for &(ecosystem, style) in &self.styles {
            match ecosystem {
                Some(one) if style != Style::Opaque => {
                    if installer == ecosystem
                        || place.is_package(self.question, one, style, self.has_group)
                    {
                        readings.push(Reading { ecosystem, version: place.implied_version(one) });
                    } else if one != Ecosystem::Maven && place.has_branch_or_tag() {
                        readings.push(Reading { ecosystem, version: Some(Version::Unknown) });
                    }
                }
                _ if place.is_in_sentence() || !self.has_group => {}
                _ => readings.push(Reading { ecosystem, version: Some(Version::Unknown) }),
            }
        }
        readings
    }

    /// Only the ecosystems in which the version is valid decide.
    fn may_match(&self, readings: &[Reading]) -> bool {
        let verdict = |reading: &Reading| {
            let version =
                reading.version.as_ref().filter(|version| **version != Version::Unknown)?;
            Some(self.question.admits(rules(reading.ecosystem), version))
        };
        readings.iter().filter_map(verdict).max().unwrap_or(true)
    }
}

impl Question {
    /// The mentions in a file that may be of a matching version. Of those that are alike, only the first is returned.
    ///
    /// `entry_lines` are the lines of the file's entries for any version, in ascending order.
    pub fn mentions(&self, path: &str, content: &[u8], entry_lines: &[u32]) -> Vec<Mention> {
        let styles = self.styles(path);
        let is_script = path.ends_with(".py") && self.may_be_in_inline_metadata();
        if styles.is_empty() && !is_script {
            return Vec::new();
        }
        let mut of_file = Judge {
            question: self,
            reads_comments: styles.iter().any(|one| one.1 == Style::Opaque),
            styles,
            has_group: self.has_group_in(content),
            passed: 0,
        };
        let mut of_metadata = Judge {
            styles: vec![(Some(Ecosystem::Python), Style::List)],
            reads_comments: true,
            ..of_file
        };
        let is_go_sum = crate::go_mod_beside(path).is_some();
        let text =
            str::from_utf8(content).map_or_else(|_| String::from_utf8_lossy(content), Into::into);
        let lower = text.to_ascii_lowercase();
        let unexplained = LazyCell::new(|| without_entries(path, &text, &lower));
        let metadata = if is_script { inline_metadata(&lower) } else { 0..0 };
        let mut whole_names = self.whole_names(lower.as_bytes()).peekable();
        let mut found = Vec::<Mention>::new();
        let mut line = 1;
        let mut passed = 0;
        for (number, range) in self.last_parts(text.as_bytes(), lower.as_bytes()).enumerate() {
            line += memchr::memchr_iter(b'\n', &lower.as_bytes()[passed..range.start]).count();
            passed = range.start;
            let line = u32::try_from(line).unwrap_or(u32::MAX);
            let judge =
                if metadata.contains(&range.start) { &mut of_metadata } else { &mut of_file };
            if judge.styles.is_empty() || entry_lines.binary_search(&line).is_ok() {
                continue;
            }
            while whole_names.next_if(|whole| whole.end < range.end).is_some() {}
            let whole = whole_names.next_if(|whole| whole.end == range.end);
            let is_whole = whole.is_some();
            let place = Place::new(&text, &lower, whole.unwrap_or(range), line);
            if number >= MAX_PLACES || found.len() >= MAX_MENTIONS {
                found.push(Mention {
                    line,
                    text: place.excerpt(),
                    readings: Vec::new(),
                    is_joined: true,
                });
                break;
            }
            let has_owner = is_whole || self.has_owner_in(&lower[place.surroundings()]);
            if !has_owner || is_go_sum && !self.is_module_with_code(&place) {
                continue;
            }
            for new in judge.read(&place, is_whole, &unexplained) {
                if found
                    .iter()
                    .all(|one| one.readings != new.readings || one.is_joined != new.is_joined)
                {
                    found.push(new);
                }
            }
        }
        // A manifest names its own package, beside its own version.
        if !found.is_empty()
            && let Some(own) = declared(path, content)
            && self.is_about(own.ecosystem, &own.package)
        {
            found.retain(|one| one.is_joined);
        }
        found
    }

    /// Whether a line of `go.sum` is about the package. It also lists the versions of which Go reads only `go.mod`.
    fn is_module_with_code(&self, place: &Place<'_>) -> bool {
        let rest = place.rest_of_line();
        let module = [place.start, place.name, rest.split(' ').next().unwrap_or(rest)].concat();
        self.is_about(Ecosystem::Go, &module) && !rest.contains("/go.mod ")
    }
}
