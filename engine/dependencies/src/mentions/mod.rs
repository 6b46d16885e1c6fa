//! Finds the lines that name a package without being an entry.
//!
//! No reader knows every way to declare a dependency. So in any file that is neither prose nor a program's source, the
//! name with a version beside it, in its statement or in its record is a mention. An answer is incomplete unless the question excludes
//! that version, or an entry covers it. Many packages are named by English words, so a name without a version counts only
//! in a list of packages, in a command that installs it, or as an image.

mod files;
mod place;
mod record;
mod role;
mod stated;
mod versions;

use std::ops::Range;

pub use files::may_name_packages;
use files::{Layout, Style};
use place::Place;
use stated::{Joint, Stated};

use crate::question::variable_ending;
use crate::{Ecosystem, Entry, Question, Version, declared};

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
    /// Whether the version is joined to the name, as in `a@1.0`. That of a file or tag, as in `a-1.0`, is not.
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

/// Judges the occurrences of a package's name in one file.
struct Judge<'q> {
    question: &'q Question,
    styles: Vec<(Option<Ecosystem>, Style)>,
    has_group: bool,
    layout: Layout,
    reads_comments: bool,
}

impl Judge<'_> {
    /// Returns the readings of each mention at a place whose version may match.
    fn read(&self, place: &Place<'_>, stated: Option<&Stated>) -> Vec<Vec<Reading>> {
        let installer = place.installer();
        let mut all =
            stated.map_or_else(Vec::new, |stated| self.with_versions(place, stated, installer));
        let is_settled = !all.is_empty() && stated.is_some_and(|stated| stated.is_certain);
        let is_variable = variable_ending(place.rest_of_line().as_bytes()).is_some();
        if !is_settled && !is_variable && !place.is_end_of_module() {
            let mut readings = self.without_version(place, installer);
            if readings.is_empty() && stated.is_none() && self.layout != Layout::Manifest {
                readings = self.before_other_versions(place);
            }
            all.push(readings);
        }
        all.retain(|readings| !readings.is_empty() && self.may_match(readings));
        if !all.is_empty() && self.is_remark(place) {
            all.clear();
        }
        all
    }

    fn is_remark(&self, place: &Place<'_>) -> bool {
        let is_directive = self.layout != Layout::Manifest && place.is_in_directive();
        !self.reads_comments && !is_directive && place.is_in_comment()
    }

    fn with_versions(
        &self,
        place: &Place<'_>,
        stated: &Stated,
        installer: Option<Ecosystem>,
    ) -> Vec<Vec<Reading>> {
        // Outside manifests, Maven's group is often left out or written as a path.
        let has_group = self.has_group || self.layout != Layout::Manifest && place.is_distinct();
        let mut ecosystems = Vec::new();
        for &(ecosystem, style) in &self.styles {
            let applies = match installer {
                Some(_) => ecosystem == installer,
                // A name with a path has no namesakes in other ecosystems.
                None => place.name.contains('/') || stated.applies_to(ecosystem, style),
            };
            if applies && place.names_package(self.question, ecosystem, stated.joint, has_group) {
                ecosystems.push(ecosystem);
            }
        }
        if ecosystems.is_empty() {
            return Vec::new();
        }
        let readings = |text: &String| {
            // A command installs the newest version without `@latest` too.
            let has_version = stated.joint != Some(Joint::At) || text != "latest";
            let reading = |&ecosystem: &Option<Ecosystem>| Reading {
                ecosystem,
                version: has_version.then(|| versions::interpret(text, rules(ecosystem))),
            };
            Vec::from_iter(ecosystems.iter().map(reading))
        };
        stated.versions.iter().map(readings).collect()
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
                    }
                }
                _ if place.is_in_sentence() || !self.has_group => {}
                None if place.is_key_of_text() => {}
                Some(Ecosystem::Npm) if place.is_of_list() => {}
                _ => readings.push(Reading { ecosystem, version: Some(Version::Unknown) }),
            }
        }
        readings
    }

    /// A matching version follows the name, but may belong to something else. So any entry covers the mention.
    fn before_other_versions(&self, place: &Place<'_>) -> Vec<Reading> {
        let following = place.following_versions();
        let mut readings = Vec::new();
        for &(ecosystem, style) in &self.styles {
            let is_admitted = |text: &&str| {
                self.question.admits(rules(ecosystem), &versions::interpret(text, rules(ecosystem)))
            };
            if style != Style::Foreign
                && following.iter().any(is_admitted)
                && place.names_package(self.question, ecosystem, None, self.has_group)
            {
                readings.push(Reading { ecosystem, version: None });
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
        let is_opaque = styles.iter().any(|one| one.1 == Style::Opaque);
        let of_file = Judge {
            question: self,
            reads_comments: is_opaque,
            styles,
            has_group: self.has_group_in(content),
            layout: if is_opaque { Layout::Manifest } else { Layout::of(path) },
        };
        let of_metadata = Judge {
            styles: vec![(Some(Ecosystem::Python), Style::List)],
            reads_comments: true,
            ..of_file
        };
        let is_go_sum = crate::go_mod_beside(path).is_some();
        let text =
            str::from_utf8(content).map_or_else(|_| String::from_utf8_lossy(content), Into::into);
        let lower = text.to_ascii_lowercase();
        let metadata = if is_script { inline_metadata(&lower) } else { 0..0 };
        let mut found = Vec::<Mention>::new();
        let mut line = 1;
        let mut passed = 0;
        for (number, range) in self.whole_names(lower.as_bytes()).enumerate() {
            line += memchr::memchr_iter(b'\n', &lower.as_bytes()[passed..range.start]).count();
            passed = range.start;
            let line = u32::try_from(line).unwrap_or(u32::MAX);
            let judge = if metadata.contains(&range.start) { &of_metadata } else { &of_file };
            if judge.styles.is_empty() || entry_lines.binary_search(&line).is_ok() {
                continue;
            }
            let place = Place::new(&text, &lower, range);
            if number >= MAX_PLACES || found.len() >= MAX_MENTIONS {
                found.push(Mention {
                    line,
                    text: place.excerpt(),
                    readings: Vec::new(),
                    is_joined: true,
                });
                break;
            }
            if is_go_sum && !self.is_module_with_code(&place) {
                continue;
            }
            let stated = place.stated(judge.layout);
            let joint = stated.as_ref().and_then(|stated| stated.joint);
            let is_joined = joint.is_some_and(|joint| joint != Joint::Dash);
            for readings in judge.read(&place, stated.as_ref()) {
                if found.iter().all(|one| one.readings != readings || one.is_joined != is_joined) {
                    found.push(Mention { line, text: place.excerpt(), readings, is_joined });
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
