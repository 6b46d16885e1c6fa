//! Finds the versions that belong to a name: beside it, further along its line, or in the other fields of its record.
//!
//! The [`Role`] of the name decides how far they are looked for. No key or syntax of any tool is required.

use super::Style;
use super::files::Layout;
use super::place::{Place, QUOTES, is_name_char, starts_with_digit};
use super::record::NEARBY_LINES;
use super::role::{Role, has_option};
use super::versions::{self, OPERATORS};
use crate::Ecosystem::{self, Docker, Go, Maven, Python};
use crate::question::variable_ending;

/// The hosts of Go modules that have no images. The last part of a path there is not a package's name.
const MODULE_HOSTS: [&str; 3] = ["github.com/", "golang.org/", "gopkg.in/"];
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
    /// Whether the name cannot have another version. Only then can the question exclude it.
    pub(super) is_certain: bool,
}

impl Stated {
    /// Returns `None` if neither kind of version was found.
    fn nearby(keyed: Vec<String>, others: Vec<String>) -> Option<Self> {
        let is_certain = !keyed.is_empty();
        let versions = [keyed, others].concat();
        if versions.is_empty() {
            return None;
        }
        Some(Self { joint: None, versions, is_certain })
    }

    pub(super) fn applies_to(&self, ecosystem: Option<Ecosystem>, style: Style) -> bool {
        match self.joint {
            Some(Joint::Comparison) => matches!(ecosystem, None | Some(Python)),
            Some(Joint::Colon) => matches!(ecosystem, None | Some(Docker | Maven)),
            Some(Joint::At | Joint::Dash) => true,
            None => style != Style::Foreign,
        }
    }
}

/// The value of a key, if it is in the key's line and begins no block.
fn own_value(after: &str) -> Option<&str> {
    let rest = after.trim_start_matches(QUOTES).trim_start().strip_prefix([':', '='])?;
    let value = rest.split(',').next().unwrap_or(rest);
    let value = value.split(" #").next().unwrap_or(value).trim_start_matches(['=', '>']).trim();
    let begins_block = value.starts_with(['&', '!']) || value.contains(['{', '(', '[']);
    (value.contains(char::is_alphanumeric) && !begins_block).then_some(value)
}

/// The text up to the end of the command, element, list or object that it is in.
fn until_end(text: &str) -> &str {
    let ends = ["&&", "/>", " | "].into_iter().filter_map(|end| text.find(end));
    let text = &text[..ends.min().unwrap_or(text.len())];
    let mut depth = 0_usize;
    for (at, bracket) in text.match_indices(['{', '[', '}', ']']) {
        let is_subscript = text[at + 1..].trim_start().starts_with(['[', '=']);
        if matches!(bracket, "{" | "[") {
            depth += 1;
        } else if depth > 0 {
            depth -= 1;
        } else if !is_subscript {
            return &text[..at];
        }
    }
    text
}

impl Place<'_> {
    pub(super) fn stated(&self, layout: Layout) -> Option<Stated> {
        let mut after = self.after_package();
        let joint = self.joint(after);
        let is_markup = layout == Layout::Text && self.before().ends_with('<');
        if is_markup || self.is_title(after) {
            return None;
        }
        let found = self.beside(after, joint);
        if !found.is_empty() {
            return Some(Stated { joint, versions: found, is_certain: true });
        }
        after = &after[variable_ending(after.as_bytes()).unwrap_or(0)..];
        if self.is_end_of_module() {
            return None;
        }
        if layout == Layout::Records
            && let Some(major) = versions::major(after)
        {
            return Stated::nearby(Vec::new(), vec![major.to_owned()]);
        }
        let role = self.role(after);
        if role == Role::Fragment {
            return self.in_url(after, layout).or_else(|| self.in_line(&[after], layout));
        }
        if role == Role::Key
            && let Some(value) = own_value(after)
        {
            return self.in_value(value, layout);
        }
        self.in_statement(after, role, layout)
            .or_else(|| self.in_record(role, layout))
            .or_else(|| self.in_line(&[self.start, after], layout))
            .or_else(|| self.in_line(&[self.continuation()?], layout))
    }

    /// The versions after a name that may belong to something else: a variable, or any near a name that is no common word.
    pub(super) fn following_versions(&self) -> Vec<&str> {
        if versions::starts_with_variable(self.after_package()) {
            return vec![versions::UNKNOWN];
        }
        if !self.is_distinct() || self.is_in_sentence() {
            return Vec::new();
        }
        self.below.lines().take(NEARBY_LINES).flat_map(versions::anywhere).collect()
    }

    pub(super) fn is_distinct(&self) -> bool {
        self.name.contains(['-', '_', '.', '/'])
    }

    /// Whether the name is a product's in a sentence, as in "requires JUnit 4.5 or later".
    fn is_title(&self, after: &str) -> bool {
        self.name.starts_with(char::is_uppercase)
            && after.strip_prefix(' ').is_some_and(starts_with_digit)
            && self.role(after) == Role::Word
            && versions::unmistakable(after).is_empty()
    }

    pub(super) fn is_end_of_module(&self) -> bool {
        let path = &self.before()[self.lead().len()..];
        !self.name.contains('/') && MODULE_HOSTS.iter().any(|host| path.starts_with(host))
    }

    /// The line after the name and whatever any ecosystem appends to one.
    fn after_package(&self) -> &str {
        let rest = self.rest_of_line();
        let rest = rest.strip_prefix(".git").unwrap_or(rest);
        let rest = rest.strip_prefix(".js").unwrap_or(rest);
        // As in `a.1.0` and `a.v1.0`.
        if let Some(version) = rest.strip_prefix('.')
            && starts_with_digit(version.trim_start_matches('v'))
        {
            return version;
        }
        if let Some(tag) = TAG_PATHS.iter().find_map(|path| rest.strip_prefix(path)) {
            return tag;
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
        if !found.is_empty() || !is_expected {
            return found;
        }
        // As in `a@npm:1.0` and `a:release-1.0`.
        let word = after.split(|c: char| c.is_whitespace() || QUOTES.contains(&c)).next();
        let found = versions::within(word.unwrap_or(after));
        if found.is_empty() && self.has_branch_or_tag(after, joint) {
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

    fn in_value(&self, value: &str, layout: Layout) -> Option<Stated> {
        // The value of a common word may be any address or number.
        let is_other = value.contains('/') && !self.is_distinct()
            || value.trim_end_matches(['}', ']']).parse::<f64>().is_ok();
        if layout != Layout::Records || is_other {
            return None;
        }
        if value.contains(' ') {
            return self.in_line(&[value], layout);
        }
        Stated::nearby(Vec::new(), versions::within(value))
    }

    /// Finds any version with three numbers in parts of a statement.
    fn in_line(&self, parts: &[&str], layout: Layout) -> Option<Stated> {
        // Sentences capitalise the names of products.
        if layout != Layout::Records
            || self.name.starts_with(char::is_uppercase) && self.is_in_sentence()
        {
            return None;
        }
        Stated::nearby(Vec::new(), parts.iter().copied().flat_map(versions::unmistakable).collect())
    }

    /// The versions in the rest of a URL that has the name as a folder.
    fn in_url(&self, after: &str, layout: Layout) -> Option<Stated> {
        if layout != Layout::Records || !self.is_in_url() || !after.starts_with('/') {
            return None;
        }
        let path = after.split(|c: char| c.is_whitespace() || QUOTES.contains(&c)).next()?;
        let folders = path.rsplit_once('/')?.0;
        Stated::nearby(Vec::new(), versions::within(folders))
    }

    /// The versions in the same object, element or command, as in `{name: a, version: 1.0}`.
    fn in_statement(&self, after: &str, role: Role, layout: Layout) -> Option<Stated> {
        let mut rest = after.to_owned();
        for line in self.below.lines().skip(1).take(NEARBY_LINES) {
            if !rest.ends_with(" \\") && !rest.ends_with(" `") {
                break;
            }
            rest.push_str(line);
        }
        let is_among_words = matches!(role, Role::Argument | Role::Word);
        let mut parts = vec![until_end(&rest)];
        if !is_among_words || has_option(self.before()) || self.is_in_url() {
            parts.extend(self.start.rsplit(['{', '[', '<', '&', '(']).next());
        }
        let mut keyed = Vec::from_iter(parts.iter().copied().flat_map(versions::keyed));
        // The first word of a command is the program, as in `docker build --tag $IMAGE`.
        let lead = self.lead().trim();
        let is_program = lead.is_empty() || lead.ends_with([':', ';', '&', '|', '(']);
        let is_installed = has_option(parts[0]) && !is_program;
        if is_among_words && !is_installed {
            keyed.retain(|text| text != versions::UNKNOWN);
        }
        if layout != Layout::Records || role == Role::Word {
            return Stated::nearby(keyed, Vec::new());
        }
        Stated::nearby(keyed, parts.into_iter().flat_map(versions::unclaimed).collect())
    }

    /// The versions in the block that the name begins, or in the fields beside the one that has it.
    fn in_record(&self, role: Role, layout: Layout) -> Option<Stated> {
        let ends_line = self.rest_of_line().split_whitespace().count() <= 1;
        let has_record = match role {
            Role::Key | Role::Field | Role::Item => true,
            Role::Argument => ends_line,
            Role::Word | Role::Fragment => false,
        };
        if layout == Layout::Text || !has_record {
            return None;
        }
        let is_section = self.start.starts_with('[') && self.rest_of_line().contains(']');
        let is_name = ["name", "artifactid", "image"].iter().any(|key| self.lead().contains(key));
        // In a manifest, the version beside any other field is the project's own.
        let is_in_record =
            matches!(role, Role::Field | Role::Item) && (layout == Layout::Records || is_name);
        let record =
            if is_section || is_in_record { self.record_around() } else { self.record_within() };
        let mut keyed = Vec::from_iter(record.nested.iter().copied().flat_map(versions::keyed));
        // Settings below another field often pass on a variable with the project's own version.
        if is_in_record {
            keyed.retain(|text| text != versions::UNKNOWN);
        }
        keyed.extend(record.fields.iter().copied().flat_map(versions::keyed));
        // So do the lines around a list or a command.
        let is_assigned =
            self.lead().trim_end_matches(QUOTES).trim_end().ends_with([':', '=', '>']);
        if role != Role::Key && !is_assigned {
            keyed.retain(|text| text != versions::UNKNOWN);
        }
        let mut others = Vec::new();
        if layout == Layout::Records && role != Role::Argument {
            others.extend(record.fields.iter().copied().flat_map(versions::unclaimed));
            if keyed.is_empty() && others.is_empty() {
                others.extend(record.nested.iter().copied().flat_map(versions::unmistakable));
            }
            if role == Role::Field && keyed.is_empty() && others.is_empty() {
                let majors = record.fields.iter().copied().filter_map(versions::major_of_field);
                others.extend(majors.map(str::to_owned));
                others.extend(self.next_lines().flat_map(versions::keyed));
                others.retain(|text| text != versions::UNKNOWN);
            }
        }
        let mut stated = Stated::nearby(keyed, others)?;
        // The version beside a list need not be that of its items.
        stated.is_certain &= matches!(role, Role::Key | Role::Field) || is_section;
        Some(stated)
    }
}
