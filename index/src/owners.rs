//! Reads `CODEOWNERS` by the rules of GitHub and GitLab.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;

use globset::{GlobBuilder, GlobSet, GlobSetBuilder};

/// The owners of a repository's files.
///
/// The last rule that matches a file names its owners. A file with GitLab's sections, or in `.gitlab`, follows GitLab's
/// rules: each section names owners, and a path without a leading slash matches at any depth.
#[derive(Debug)]
pub struct CodeOwners {
    globs: GlobSet,
    /// The rule of each glob.
    rules: Vec<Rule>,
}

#[derive(Clone, Debug)]
struct Rule {
    section: usize,
    /// `None` if the rule removes its files from the section.
    owners: Option<Vec<String>>,
}

impl CodeOwners {
    /// The places of the file. The first that exists applies.
    pub const PATHS: [&str; 4] =
        [".github/CODEOWNERS", "CODEOWNERS", "docs/CODEOWNERS", ".gitlab/CODEOWNERS"];
    /// GitHub's limit on the size of the file.
    pub(crate) const MAX_BYTES: u32 = 3 << 20;

    /// Skips invalid lines, as the forges do. Returns `None` if the patterns together are too complex.
    pub(crate) fn parse(path: &str, text: &str) -> Option<Self> {
        let lines = text.trim_start_matches('\u{feff}').lines().map(str::trim);
        let lines = Vec::from_iter(lines.filter(|line| !line.is_empty() && !line.starts_with('#')));
        let is_gitlab =
            path.starts_with(".gitlab/") || lines.iter().any(|line| heading(line).is_some());
        let (mut globs, mut rules) = (GlobSetBuilder::new(), Vec::new());
        let (mut sections, mut section, mut defaults) = (BTreeMap::new(), 0, Vec::new());
        for line in lines {
            if let Some((name, rest)) = heading(line) {
                let next = sections.len() + 1;
                section = *sections.entry(name.to_lowercase()).or_insert(next);
                defaults = owners_in(rest);
                continue;
            }
            let ends = |(at, c): &(usize, char)| c.is_whitespace() && !line[..*at].ends_with('\\');
            let end = line.char_indices().find(ends).map_or(line.len(), |(at, _)| at);
            let (pattern, named) = (&line[..end], owners_in(&line[end..]));
            let (pattern, owners) = match pattern.strip_prefix('!') {
                Some(pattern) if is_gitlab => (pattern, None),
                Some(_) => continue,
                None => (pattern, Some(if named.is_empty() { defaults.clone() } else { named })),
            };
            for glob in if is_gitlab { vec![gitlab_glob(pattern)] } else { github_globs(pattern) } {
                if let Ok(glob) = GlobBuilder::new(&glob).literal_separator(true).build() {
                    globs.add(glob);
                    rules.push(Rule { section, owners: owners.clone() });
                }
            }
        }
        Some(Self { globs: globs.build().ok()?, rules })
    }

    /// Returns the owners of a file, in alphabetical order.
    pub(crate) fn of(&self, path: &[u8]) -> BTreeSet<&str> {
        let mut by_section = BTreeMap::new();
        for rule in
            self.globs.matches(OsStr::from_bytes(path)).into_iter().map(|at| &self.rules[at])
        {
            let last = by_section.entry(rule.section).or_insert(&rule.owners);
            // No later rule brings a removed file back.
            if last.is_some() {
                *last = &rule.owners;
            }
        }
        by_section.into_values().flatten().flatten().map(String::as_str).collect()
    }

    /// Returns whether some rule names an owner.
    pub(crate) fn mentions(&self, wanted: &str) -> bool {
        let mut owners = self.rules.iter().flat_map(|rule| rule.owners.iter().flatten());
        owners.any(|owner| is_owner(owner, wanted))
    }
}

/// Compares without regard to case and to a leading `@`. The empty name stands for any owner.
pub(crate) fn is_owner(owner: &str, wanted: &str) -> bool {
    wanted.is_empty()
        || owner.trim_start_matches('@').eq_ignore_ascii_case(wanted.trim_start_matches('@'))
}

fn owners_in(text: &str) -> Vec<String> {
    let words = text.split_whitespace().take_while(|word| !word.starts_with('#'));
    words.filter(|word| word.contains('@')).map(str::to_owned).collect()
}

/// Splits a line such as `^[Name][2] @owner` into the section's name and its default owners.
fn heading(line: &str) -> Option<(&str, &str)> {
    let (name, rest) = line.strip_prefix('^').unwrap_or(line).strip_prefix('[')?.split_once(']')?;
    let approvals = rest.strip_prefix('[').and_then(|rest| rest.split_once(']'));
    let rest = approvals.map_or(rest, |(_, rest)| rest);
    (rest.is_empty() || rest.starts_with(char::is_whitespace)).then_some((name, rest))
}

/// As in `.gitignore`, except that brackets are plain characters, and that `folder/*` leaves out subfolders.
fn github_globs(pattern: &str) -> Vec<String> {
    let name = pattern.trim_end_matches('/');
    let mut glob = if name.contains('/') { String::new() } else { "**/".to_owned() };
    for character in name.trim_start_matches('/').chars() {
        if "[]{}".contains(character) && !glob.ends_with('\\') {
            glob.push('\\');
        }
        glob.push(character);
    }
    let is_folder = pattern.ends_with('/');
    let below =
        (is_folder || !name.ends_with("/*")).then(|| format!("{}/**", glob.trim_end_matches('/')));
    below.into_iter().chain((!is_folder).then_some(glob)).collect()
}

fn gitlab_glob(pattern: &str) -> String {
    let glob = pattern.strip_prefix('/').map_or_else(|| format!("**/{pattern}"), str::to_owned);
    match glob.strip_suffix("/**") {
        Some(folder) => format!("{folder}/*"),
        None if pattern.ends_with('/') => format!("{glob}**"),
        None => glob,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn assert_owners(text: &str, expected: &[(&str, &str)]) {
        let owners = CodeOwners::parse("CODEOWNERS", text).unwrap();
        for (path, expected) in expected {
            assert_eq!(Vec::from_iter(owners.of(path.as_bytes())).join(" "), *expected, "{path}");
        }
    }

    #[test]
    fn on_github_the_last_rule_decides() {
        let text = "\u{feff}* @all\r\n*.js @js ann@example.com # not @this\r\ndocs/* @docs\r\napps/ @apps\r\n\
                    /apps/free\r\n**/logs @logs\r\nmy\\ file @space\r\n/pages/[id].tsx @page\r\n!x @no\r\n";
        assert_owners(
            text,
            &[
                ("a/b.js", "@js ann@example.com"),
                ("docs/a.md", "@docs"),
                ("docs/deep/a.md", "@all"),
                ("a/docs/a.md", "@all"),
                ("a/apps/b/c", "@apps"),
                ("apps", "@all"),
                ("apps/free/a", ""),
                ("a/logs/b/c", "@logs"),
                ("my file", "@space"),
                ("pages/[id].tsx", "@page"),
                ("x", "@all"),
            ],
        );
    }

    #[test]
    fn on_gitlab_each_section_names_owners() {
        let text = "* @all\n[Docs][2] @writers\ndocs/\n!docs/old/\ninternal/README.md @ann\n\
                    ^[Ruby]\n*.rb @ruby\n/lib @nobody\n[DOCS]\n/docs/api/ @api\ndocs/old/a.md @late\n";
        assert_owners(
            text,
            &[
                ("docs/a.rb", "@all @ruby @writers"),
                ("a/internal/README.md", "@all @ann"),
                ("docs/api/a/b.md", "@all @api"),
                ("docs/old/a.md", "@all"),
                ("lib/a", "@all"),
            ],
        );
    }
}
