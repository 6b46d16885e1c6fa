//! Judges one occurrence of a name by the text around it.

use std::ops::Range;

use aeterna_files::text::without_mark;

use super::Style;
use crate::Ecosystem::{self, Actions, Cargo, Docker, Go, Maven, Npm, Python};
use crate::{Question, Version};

/// The text on each side of a name that is looked at.
const CONTEXT_BYTES: usize = 512;
/// The characters of a line that are shown on each side of a name.
const SHOWN_CHARS: usize = 60;
const QUOTES: [char; 3] = ['"', '\'', '`'];
const INSTALLING: [&str; 6] = ["install", "i", "add", "get", "binstall", "inject"];
/// The options of package managers whose values are often common words.
const OPTIONS: [&str; 9] =
    ["--group", "--extra", "--only", "--path", "--features", "--prefix", "--filter", "--bin", "-w"];

pub(super) struct Place {
    /// The text before the name, in lower case.
    above: String,
    /// The start of the name's line.
    start: String,
    name: String,
    below: String,
}

fn is_name_char(c: char) -> bool {
    c.is_ascii_alphanumeric() || "-_.".contains(c)
}

fn starts_with_digit(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_digit())
}

/// The text up to the end of a shell's word, a string or an element.
fn token(text: &str) -> &str {
    text.split(|c: char| c.is_whitespace() || "\"'`;)\\".contains(c)).next().unwrap_or(text)
}

impl Place {
    pub(super) fn new(content: &[u8], name: Range<usize>) -> Self {
        let text = |range: Range<usize>| String::from_utf8_lossy(&content[range]).into_owned();
        let mut above = text(name.start.saturating_sub(CONTEXT_BYTES)..name.start);
        let start = without_mark(above.rsplit(['\n', '\r']).next().unwrap_or_default()).to_owned();
        above.make_ascii_lowercase();
        let below = text(name.end..content.len().min(name.end + CONTEXT_BYTES));
        Self { above, start, name: text(name), below }
    }

    /// The line before the name, in lower case.
    fn before(&self) -> &str {
        &self.above[self.above.len() - self.start.len()..]
    }

    fn rest_of_line(&self) -> &str {
        self.below.split(['\n', '\r']).next().unwrap_or_default()
    }

    pub(super) fn excerpt(&self) -> String {
        let skipped = self.start.chars().count().saturating_sub(SHOWN_CHARS);
        let start = self.start.chars().skip(skipped).chain(self.name.chars());
        let text = String::from_iter(start.chain(self.rest_of_line().chars().take(SHOWN_CHARS)));
        text.replace(char::is_control, " ").replace('`', "'").trim().to_owned()
    }

    /// The line after the name and its extras, its folder or its version of Scala.
    fn after(&self, ecosystem: Ecosystem) -> &str {
        let rest = self.rest_of_line();
        match (ecosystem, rest.as_bytes().first()) {
            (Python, Some(b'[')) => rest.split_once(']').map_or(rest, |parts| parts.1),
            (Go | Actions, Some(b'/')) => rest.trim_start_matches(|c| is_name_char(c) || c == '/'),
            (Maven, Some(b'_')) => {
                rest.trim_start_matches(|c| is_name_char(c) || "${}".contains(c))
            }
            _ => rest,
        }
    }

    /// The version that follows the name in the ecosystem's own notation.
    pub(crate) fn stated_version(&self, ecosystem: Ecosystem) -> Option<Version> {
        let after = self.after(ecosystem);
        let is_version = |text: &&str| starts_with_digit(text) || text.starts_with(['$', '{', '%']);
        let text = match ecosystem {
            Python => {
                let range = after.trim_start();
                let value = range.trim_start_matches(['<', '>', '=', '!', '~']);
                let operator = &range[..range.len() - value.len()];
                let value = Some(token(value.trim_start())).filter(is_version)?;
                let is_comparison =
                    operator == "==" || starts_with_digit(value) && !matches!(operator, "" | "=");
                is_comparison.then(|| format!("{operator}{}", value.trim_end_matches(',')))?
            }
            Maven => {
                let file = after.strip_prefix('-').and_then(|rest| token(rest).split_once(".jar"));
                let file = file.map(|parts| parts.0).filter(|text| starts_with_digit(text));
                let rest = after.strip_prefix(':').or(file).filter(is_version)?;
                token(rest).split([':', '@', '<']).next()?.to_owned()
            }
            Docker => {
                return Some(Version::of_reference(Docker, token(after.strip_prefix([':', '@'])?)));
            }
            Actions => {
                return Some(Version::of_reference(Actions, token(after.strip_prefix('@')?)));
            }
            // Bazel's `go_repository` sorts its attributes.
            Go if self.before().ends_with("importpath = \"") && self.below.starts_with('"') => {
                let mut call = self.below.lines().map(str::trim).take_while(|line| *line != ")");
                let version = call.find_map(|line| line.strip_prefix("version = \""));
                version.map_or("", token).to_owned()
            }
            Go => token(after.strip_prefix('@')?).to_owned(),
            Npm | Cargo => {
                let text = token(after.strip_prefix('@')?).split(['/', '?']).next()?;
                let is_range = text.starts_with(['^', '~']) || ["latest", "next"].contains(&text);
                (is_range || is_version(&text)).then(|| text.to_owned())?
            }
        };
        Some(Version::required(ecosystem, Some(&text)))
    }

    /// Whether the name asks for the newest version, as it would without any.
    pub(crate) fn is_latest(&self, ecosystem: Ecosystem) -> bool {
        ecosystem != Actions && token(self.after(ecosystem)) == "@latest"
    }

    /// Returns [`Version::Unknown`] if a version in another notation may belong to the name.
    pub(crate) fn nearby_version(&self, ecosystem: Ecosystem) -> Option<Version> {
        let between = |c: char| c.is_whitespace() || "\"'=:,-~^<>".contains(c);
        let next = self.after(ecosystem).trim_start_matches(between);
        let next = next.strip_prefix("version").unwrap_or(next).trim_start_matches(between);
        let is_near = match ecosystem {
            Docker => true,
            // Gradle and XML have the version on a line of its own.
            Maven if !self.before().ends_with(':') => {
                let mut lines = self.above.rsplit('\n').take(3).chain(self.below.lines().take(3));
                lines.any(|line| line.to_ascii_lowercase().contains("version"))
            }
            _ => false,
        };
        (is_near || starts_with_digit(next.trim_start_matches('v'))).then_some(Version::Unknown)
    }

    /// `has_group` says whether the file has the question's group, and `has_version` whether the name has a version.
    pub(crate) fn is_package(
        &self,
        question: &Question,
        ecosystem: Ecosystem,
        style: Style,
        has_group: bool,
        has_version: bool,
    ) -> bool {
        let before = self.before();
        // Emails, paths and actions have an `@` too.
        let is_reference = has_version
            && match ecosystem {
                Go => self.name.contains('/') && !before.ends_with('/'),
                Actions => self.name.contains('/') && before.contains("uses"),
                Npm => !before.ends_with('/') || self.is_in_url() && !self.has_scope(),
                Python => !before.ends_with(['/', '$', '-']),
                Cargo => self.name.starts_with("cargo-"),
                Maven | Docker => false,
            };
        !self.is_in_comment()
            && match ecosystem {
                Maven => self.is_artifact(question, style == Style::List && has_group, has_version),
                Docker => self.is_image(question, has_version),
                _ => {
                    is_reference
                        || self.is_installed(ecosystem)
                        || style == Style::List && self.is_item(ecosystem)
                }
            }
    }

    pub(crate) fn is_in_sentence(&self) -> bool {
        self.below.strip_prefix(' ').is_some_and(|rest| rest.starts_with(char::is_alphabetic))
    }

    fn is_in_comment(&self) -> bool {
        let line = self.before().trim_start();
        ["#", "//", "/*", "* ", ";", "rem "].iter().any(|mark| line.starts_with(mark))
            || [" # ", " // "].iter().any(|mark| line.contains(mark))
            || self.above.rfind("<!--") > self.above.rfind("-->")
    }

    /// The characters before the name, back to a space or quote.
    fn prefix(&self) -> &str {
        self.before()
            .rsplit(|c: char| c.is_whitespace() || QUOTES.contains(&c))
            .next()
            .unwrap_or("")
    }

    fn is_in_url(&self) -> bool {
        self.prefix().contains("://") || self.prefix().starts_with("git@")
    }

    fn has_scope(&self) -> bool {
        self.prefix().rsplit('/').nth(1).is_some_and(|part| part.starts_with('@'))
    }

    /// The words of the shell command before the one with the name, the last one first.
    fn command(&self) -> Vec<String> {
        let text = &self.above[..self.above.len() - self.prefix().len()];
        let text = text.replace("\\\r\n", " ").replace("\\\n", " ");
        let command = text.rsplit(['\n', ';', '&', '|']).next().unwrap_or_default();
        let words = command.rsplit(|c: char| !is_name_char(c)).filter(|word| !word.is_empty());
        words.map(str::to_owned).collect()
    }

    /// Whether the name is an argument of a command that installs or runs packages.
    fn is_installed(&self, ecosystem: Ecosystem) -> bool {
        let (tools, runners): (&[&str], &[&str]) = match ecosystem {
            Npm => (&["npm", "yarn", "pnpm", "bun", "deno"], &["npx", "pnpx", "bunx", "dlx"]),
            Python => (&["pip", "pip3", "pipx", "uv", "poetry", "pdm", "conda", "mamba"], &["uvx"]),
            Go => (&["go"], &[]),
            Cargo => (&["cargo"], &[]),
            Maven | Actions | Docker => return false,
        };
        let is_word = self.prefix().is_empty()
            && !self.after(ecosystem).starts_with(|c| is_name_char(c) || "/:".contains(c));
        let command = if is_word { self.command() } else { Vec::new() };
        if command.first().is_some_and(|word| OPTIONS.contains(&word.as_str())) {
            return false;
        }
        let words = Vec::from_iter(
            command.iter().map(String::as_str).filter(|word| !word.starts_with('-')),
        );
        let verb = words.iter().position(|word| INSTALLING.contains(word));
        match words.as_slice() {
            ["run", "go" | "pipx", ..] => tools.contains(&words[1]),
            [runner, ..] if runners.contains(runner) => true,
            _ => verb.is_some_and(|at| words[at..].iter().any(|word| tools.contains(word))),
        }
    }

    /// Whether the name stands alone, as an item of a list or a part of a URL, and not in a sentence or as a key.
    fn is_item(&self, ecosystem: Ecosystem) -> bool {
        let (before, after) = (self.before().trim(), self.after(ecosystem));
        if self.is_in_url() {
            // Other parts of the path are owners and folders.
            let is_last = !after.starts_with(|c| is_name_char(c) || c == '/');
            let has_code =
                [".git", "/archive/", "/releases/"].iter().any(|end| after.starts_with(end));
            return before.ends_with('/') && (is_last || has_code);
        }
        let is_listed = self.prefix().is_empty() || before.ends_with(['=', ',']);
        let starts =
            is_listed && (before.is_empty() || before.ends_with(['"', '\'', '=', ':', ',', '-']));
        let after = after.trim_start();
        let ends = after.is_empty()
            || after.starts_with(['"', '\'', ',', ';', '@', '#', '<', '>', ']'])
            || after.strip_prefix('=').is_some_and(starts_with_digit);
        starts && ends
    }

    /// `is_list` says whether the file is one of the JVM that has the question's group.
    fn is_artifact(&self, question: &Question, is_list: bool, has_version: bool) -> bool {
        let (before, after) = (self.before(), self.after(Maven));
        if before.contains("exclu")
            || self.above.rfind("<exclusion>") > self.above.rfind("</exclusion>")
        {
            return false;
        }
        if after.starts_with('-') {
            return has_version;
        }
        if let Some(start) = before.strip_suffix(':') {
            let length = start.trim_end_matches(|c| is_name_char(c) || "${}".contains(c)).len();
            let group = &self.start[length..start.len()];
            let is_asked = question
                .name()
                .split_once(':')
                .map_or(group.contains('.'), |parts| parts.0 == group);
            // Gradle's own projects begin with a colon too.
            let is_computed = group.contains(['$', '}']) || group.is_empty() && has_version;
            return is_asked && (is_list || has_version)
                || is_computed && (is_list || has_version && after.contains('.'));
        }
        let has_group = |text: &str| question.has_group_in(text.as_bytes());
        if before.ends_with("artifactid>") {
            let mut lines = self.above.rsplit('\n').take(3).chain(self.below.lines().take(3));
            return is_list && after.starts_with('<') && lines.any(has_group);
        }
        // Without its group, a single word is too common.
        let is_distinct = question.name().contains([':', '-', '.']);
        let has_other_group = before.contains("group") && !has_group(&self.start);
        let is_other_name = ["version", "archive", "project", "bazel_dep", "= ["]
            .iter()
            .any(|key| before.contains(key));
        is_list
            && is_distinct
            && !(has_other_group || is_other_name)
            && before.ends_with(QUOTES)
            && after.starts_with(QUOTES)
    }

    fn is_image(&self, question: &Question, has_version: bool) -> bool {
        let registry = self.prefix().rsplit(['=', ',']).next().unwrap_or_default();
        let image = format!("{}{}", registry.trim_start_matches("docker://"), self.name);
        let is_whole = !self.rest_of_line().starts_with(|c| is_name_char(c) || c == '/');
        if !is_whole || !question.is_about(Docker, &image) {
            return false;
        }
        let (command, has) = (self.command(), |words: &[String], all: &[&str]| {
            words.iter().any(|word| all.contains(&word.as_str()))
        });
        let key = command.first().map_or("", String::as_str);
        let is_run =
            has(&command, &["docker", "podman"]) && has(&command, &["run", "pull", "create"]);
        key == "image"
            || (key == "repository" || is_run) && image.contains('/') && !self.is_in_url()
            || has_version && (is_run || key.ends_with("image") || self.prefix().contains("image="))
    }
}
