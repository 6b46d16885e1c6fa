//! Finds the versions that belong to a name: beside it, or in the other fields of its record.

use super::Style;
use super::place::{Place, QUOTES, is_name_char};
use super::versions::{self, OPERATORS};
use crate::Ecosystem::{self, Docker, Go, Maven, Python};
use crate::question::variable_ending;

/// The lines on each side of a name that may have its version.
const NEARBY_LINES: usize = 5;
/// The parts of a repository's URL between its name and a tag.
const TAG_PATHS: [&str; 4] = ["/releases/download", "/archive/refs/tags", "/archive", "/tarball"];

/// What joins a version to a name.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Joint {
    /// As in `a==1.0`.
    Comparison,
    /// As in `a:1.0`.
    Colon,
    /// As in `a@1.0`.
    At,
    /// As in `a-1.0.jar`.
    Dash,
}

pub(super) struct Stated {
    pub(super) joint: Option<Joint>,
    pub(super) versions: Vec<String>,
}

impl Stated {
    pub(super) fn applies_to(&self, ecosystem: Option<Ecosystem>, style: Style) -> bool {
        match self.joint {
            Some(Joint::Comparison) => matches!(ecosystem, None | Some(Python)),
            Some(Joint::Colon) => matches!(ecosystem, None | Some(Docker | Maven)),
            Some(Joint::At | Joint::Dash) => true,
            None => style != Style::Foreign,
        }
    }
}

fn indent(line: &str) -> usize {
    line.len() - line.trim_start().len()
}

/// The column of a line's first key, after the dash of an item in YAML.
fn key_column(line: &str) -> usize {
    let text = line.trim_start();
    line.len() - text.strip_prefix("- ").unwrap_or(text).trim_start().len()
}

fn is_field(line: &str) -> bool {
    !line.trim().is_empty() && !line.starts_with('[')
}

fn is_comment(line: &str) -> bool {
    line.trim_start().starts_with('#')
}

impl Place<'_> {
    /// `needs_key` says whether the file has so many other versions that only a key such as `version` tells this one.
    pub(super) fn stated(&self, needs_key: bool) -> Option<Stated> {
        let after = self.after_package();
        let joint = self.joint(after);
        let mut found = self.beside(after, joint);
        if !found.is_empty() {
            return Some(Stated { joint, versions: found });
        }
        if let Some(length) = variable_ending(after.as_bytes()) {
            let end = &after[length..];
            let begins_block = matches!(end.trim_start_matches(QUOTES).trim(), "{" | ":");
            if begins_block {
                found = self.in_record(end, needs_key);
            }
        } else {
            found = self.in_line(after);
            if found.is_empty() {
                found = self.in_record(after, needs_key);
            }
        }
        (!found.is_empty()).then_some(Stated { joint: None, versions: found })
    }

    /// The versions after a name that is no common word, whatever they belong to.
    pub(super) fn following_versions(&self) -> Vec<&str> {
        if !self.is_distinct() || self.is_in_sentence() {
            return Vec::new();
        }
        self.below.lines().take(NEARBY_LINES).flat_map(versions::anywhere).collect()
    }

    fn is_distinct(&self) -> bool {
        self.name.contains(['-', '_', '.', '/'])
    }

    /// The line after the name and whatever any ecosystem appends to one.
    fn after_package(&self) -> &str {
        let rest = self.rest_of_line();
        let rest = rest.strip_prefix(".git").unwrap_or(rest);
        let rest = rest.strip_prefix(".js").unwrap_or(rest);
        if let Some(tag) = TAG_PATHS.iter().find_map(|path| rest.strip_prefix(path)) {
            return tag;
        }
        // RPM's `python3dist(a) = 1.0`.
        if rest.starts_with(") = ") || rest.starts_with(") >= ") {
            return &rest[1..];
        }
        if rest.starts_with('[') {
            return self.after(Python);
        }
        if rest.starts_with('_')
            && self.after(Maven).starts_with([':', '<', '"'])
            && variable_ending(rest.as_bytes()).is_none()
        {
            return self.after(Maven);
        }
        // A package in a module, or a later major version.
        if rest.starts_with('/')
            && self.name.contains('/')
            && self.after(Go).starts_with(['@', ' ', '"'])
        {
            return self.after(Go);
        }
        rest
    }

    fn joint(&self, after: &str) -> Option<Joint> {
        let mut chars = after.chars();
        let first = chars.next()?;
        let second = chars.next().filter(|c| !c.is_whitespace() && !QUOTES.contains(c))?;
        match first {
            ':' => Some(Joint::Colon),
            '@' => Some(Joint::At),
            '-' if second.is_ascii_digit() => Some(Joint::Dash),
            '=' if second != '=' => None,
            '>' if self.before().ends_with(['<', '/']) => None,
            '<' if second == '/' => None,
            _ if OPERATORS.contains(&first) => Some(Joint::Comparison),
            _ => None,
        }
    }

    fn beside(&self, after: &str, joint: Option<Joint>) -> Vec<String> {
        if let Some(length) = variable_ending(after.as_bytes()) {
            let mut found = versions::leading(&after[length..], true);
            // The variable is used here, or set from another one.
            found.retain(|text| text != versions::UNKNOWN);
            return found;
        }
        let is_port = joint == Some(Joint::Colon) && self.before().ends_with("//");
        let is_of_path =
            self.before().ends_with('/') && !self.name.contains('/') && !self.is_in_url();
        // The last part of a module or action, as in `actions/cache@v4`.
        let is_other_package = is_of_path
            && (after.starts_with("@v")
                || after.starts_with(" v")
                || self.before().contains("uses:"));
        if is_port || is_other_package && joint != Some(Joint::Colon) {
            return Vec::new();
        }
        let is_expected = matches!(joint, Some(Joint::Colon | Joint::At | Joint::Comparison))
            && !after.starts_with(":/")
            && !after.starts_with("::");
        let found = versions::leading(after, is_expected);
        if found.is_empty() && is_expected && self.has_branch_or_tag(after, joint) {
            return vec![versions::UNKNOWN.to_owned()];
        }
        found
    }

    /// Whether a word takes the place of the version, as in `o/a@main` and `BASE=debian:buster`.
    fn has_branch_or_tag(&self, after: &str, joint: Option<Joint>) -> bool {
        if self.name.contains('/') {
            return matches!(joint, Some(Joint::At | Joint::Colon));
        }
        let Some(tag) = after.strip_prefix(':') else { return false };
        let key = self.before().trim_end_matches(QUOTES);
        let is_value = key.ends_with('=') || key.ends_with("- ") || key.ends_with(": ");
        is_value && tag.trim_end().trim_end_matches(QUOTES).chars().all(is_name_char)
    }

    /// The versions in the same object, element or command, as in `{name: a, version: 1.0}`.
    fn in_line(&self, after: &str) -> Vec<String> {
        let next = after.trim_start_matches(QUOTES).trim_start();
        let value = next.split(',').next().unwrap_or(next);
        let has_own_value = next.starts_with([':', '=']) && !value.contains(['{', '(']);
        let is_in_path = after.starts_with(|c| is_name_char(c) || c == '/');
        if has_own_value || is_in_path || self.is_in_sentence() && !after.starts_with(" version") {
            return Vec::new();
        }
        let fields = after.split(['}', ']', '&']).next().unwrap_or(after);
        let found = versions::keyed(fields.split("/>").next().unwrap_or(fields));
        if !found.is_empty() {
            return found;
        }
        let ends_sentence =
            self.before().strip_suffix(' ').is_some_and(|text| text.ends_with(char::is_alphabetic));
        if ends_sentence {
            return Vec::new();
        }
        versions::keyed(self.start.rsplit(['{', '[', '<', '&', '(']).next().unwrap_or_default())
    }

    /// The versions in the block that the name begins, or in the fields beside the one whose value it is.
    fn in_record(&self, after: &str, needs_key: bool) -> Vec<String> {
        let column = key_column(self.start);
        let end = after.split(" #").next().unwrap_or(after);
        let end = end.split("</").next().unwrap_or(end);
        if end.contains(char::is_alphanumeric) {
            return self.in_continuation(after);
        }
        let is_of_path = |c: char| is_name_char(c) || "/:@${}".contains(c);
        let quoted_key = self.before().trim_end_matches(is_of_path);
        let key = quoted_key.trim_end_matches(QUOTES).trim();
        let following = |column: usize| {
            let lines =
                self.below.lines().skip(1).take(NEARBY_LINES).filter(|line| !is_comment(line));
            let lines = lines.filter(move |line| column == 0 || !line.trim().is_empty());
            lines.take_while(move |line| is_field(line) && indent(line) >= column)
        };
        let in_block = |column: usize| -> Vec<String> {
            let read =
                |line: &str| [versions::keyed(line), versions::leading(line, false)].concat();
            following(column).flat_map(read).collect()
        };
        if self.start.starts_with('[') && end.contains(']')
            || matches!(key, "" | "-") && !end.contains(':')
        {
            return in_block(column);
        }
        if end.contains([':', '{', '[', '(', '=', '>']) {
            // YAML need not indent a list.
            let is_list =
                following(column).next().is_some_and(|line| line.trim_start().starts_with("- "));
            let column = column + usize::from(!is_list);
            let found = in_block(column);
            if found.is_empty() && !needs_key {
                return following(column).flat_map(versions::value).collect();
            }
            return found;
        }
        let is_value = key.ends_with([':', '=', '>'])
            || quoted_key.ends_with(QUOTES)
                && key.trim_start_matches('(').chars().all(is_name_char);
        let is_name = key.contains("name") || key.contains("artifactid") || key.contains("image");
        if !is_value || needs_key && !is_name {
            return Vec::new();
        }
        let fields = Vec::from_iter(following(column).chain(self.preceding_fields(column)));
        let found = Vec::from_iter(fields.iter().copied().flat_map(versions::keyed));
        if !found.is_empty() || needs_key {
            return found;
        }
        following(column).flat_map(versions::value).collect()
    }

    /// The versions in the further lines of a call or command that has the name as an argument.
    fn in_continuation(&self, after: &str) -> Vec<String> {
        let is_quoted = after.strip_prefix(QUOTES).is_some_and(|rest| rest.starts_with([',', ' ']));
        let is_argument = is_quoted || after.starts_with(" -") && after.ends_with('\\');
        if !is_argument || after.contains([']', '}']) {
            return Vec::new();
        }
        let lines = self.below.lines().skip(1).take(NEARBY_LINES);
        lines
            .take_while(|line| indent(line) > key_column(self.start))
            .flat_map(versions::keyed)
            .collect()
    }

    fn preceding_fields(&self, column: usize) -> Vec<&str> {
        let mut fields = Vec::new();
        let mut is_first = indent(self.start) < column;
        for line in self.above.rsplit('\n').skip(1).take(NEARBY_LINES) {
            if is_first || !is_field(line) || key_column(line) < column {
                break;
            }
            is_first = indent(line) < column;
            if key_column(line) == column && !is_comment(line) {
                fields.push(line);
            }
        }
        fields
    }
}
