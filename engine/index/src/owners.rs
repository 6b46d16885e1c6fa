//! Reads `CODEOWNERS` by the rules of GitHub and GitLab.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::sync::{Arc, OnceLock};

use aeterna_common::text::decode_leniently;
use globset::{GlobBuilder, GlobSet, GlobSetBuilder};
use serde::{Deserialize, Serialize};

/// Maximum size of the rules of an [`OwnersFile`], which every commit of its shard writes again.
const MAX_STORED_BYTES: usize = 256 << 10;
/// Maximum length of a pattern. `globset` handles nested braces by recursion.
const MAX_PATTERN_BYTES: usize = 1024;
/// Maximum memory for compiling a file. `globset` has no such limit, so the following sizes estimate it.
const MAX_COMPILED_BYTES: usize = 192 << 20;
const OWNER_BYTES: usize = 128;
/// The memory for a glob, and for each of its bytes: if it is a plain path, and if it needs a regular expression.
const PLAIN_BYTES: (usize, usize) = (512, 64);
const REGEX_BYTES: (usize, usize) = (12_288, 512);

/// A `CODEOWNERS` that applies although it is no document, because it is hidden or excluded.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct OwnersFile {
    path: String,
    /// The lines without comments; `None` if they are too long or cannot be read.
    rules: Option<String>,
    #[serde(skip)]
    parsed: Arc<OnceLock<Option<Arc<CodeOwners>>>>,
}

impl OwnersFile {
    /// Size of the largest file that is read.
    pub const MAX_BYTES: u64 = CodeOwners::MAX_BYTES as u64;

    /// `content` is `None` for a file that exists but cannot be read. Its owners are then unknown.
    pub fn new(path: &str, content: Option<&[u8]>) -> Self {
        let text = content.and_then(|content| decode_leniently(content).ok());
        let rules = text.map(|text| rule_lines(&text).join("\n"));
        let rules = rules.filter(|rules| rules.len() <= MAX_STORED_BYTES);
        Self { path: path.to_owned(), rules, parsed: Arc::default() }
    }

    pub(crate) fn owners(&self) -> Option<Arc<CodeOwners>> {
        let parse = || CodeOwners::parse(&self.path, self.rules.as_ref()?.as_bytes()).map(Arc::new);
        self.parsed.get_or_init(parse).clone()
    }
}

impl PartialEq for OwnersFile {
    fn eq(&self, other: &Self) -> bool {
        self.path == other.path && self.rules == other.rules
    }
}

/// The owners of a repository's files.
///
/// The last rule that matches a file names its owners. A file in `.gitlab`, or with sections and not in `.github`,
/// follows GitLab's rules: each section names owners, and a path without a leading slash matches at any depth.
#[derive(Debug)]
pub struct CodeOwners {
    globs: GlobSet,
    /// The rule of each glob.
    rules: Vec<Rule>,
    /// The owners that each line names. The rules of a section share those of its heading.
    lists: Vec<Vec<String>>,
}

#[derive(Clone, Debug)]
struct Rule {
    section: usize,
    /// The number of a list; `None` if the rule removes its files from the section.
    owners: Option<usize>,
}

impl CodeOwners {
    /// The places of the file. The first that exists applies.
    pub const PATHS: [&str; 4] =
        [".github/CODEOWNERS", "CODEOWNERS", "docs/CODEOWNERS", ".gitlab/CODEOWNERS"];
    /// GitHub's limit on the size of the file.
    pub(crate) const MAX_BYTES: u32 = 3 << 20;

    /// Skips invalid lines, as the forges do. Returns `None` if the file is no text, or the patterns together are too
    /// complex.
    pub(crate) fn parse(path: &str, content: &[u8]) -> Option<Self> {
        let text = decode_leniently(content).ok()?;
        let lines = rule_lines(&text);
        let is_gitlab = follows_gitlab(path, &lines);
        let mut spellings = HashMap::new();
        let mut globs = GlobSetBuilder::new();
        let mut rules = Vec::new();
        let mut sections = BTreeMap::new();
        let mut section = 0;
        let mut defaults = 0;
        let mut lists = vec![Vec::new()];
        let mut room = MAX_COMPILED_BYTES;
        for line in lines {
            room = room.checked_sub(OWNER_BYTES * (1 + line.matches('@').count()))?;
            if is_gitlab && let Some((name, rest)) = heading(line) {
                let next = sections.len() + 1;
                section = *sections.entry(name.to_lowercase()).or_insert(next);
                defaults = lists.len();
                lists.push(owners_in(rest, &mut spellings));
                continue;
            }
            let ends = |(at, c): &(usize, char)| c.is_whitespace() && !line[..*at].ends_with('\\');
            let end = line.char_indices().find(ends).map_or(line.len(), |(at, _)| at);
            if end > MAX_PATTERN_BYTES {
                return None;
            }
            let pattern = &line[..end];
            let named = owners_in(&line[end..], &mut spellings);
            let (pattern, owners) = match pattern.strip_prefix('!') {
                Some(pattern) if is_gitlab => (pattern, None),
                Some(_) => continue,
                None => (pattern, Some(if named.is_empty() { defaults } else { lists.len() })),
            };
            lists.push(named);
            for glob in if is_gitlab { vec![gitlab_glob(pattern)] } else { github_globs(pattern) } {
                room = room.checked_sub(compiled_bytes(&glob))?;
                if let Ok(glob) = GlobBuilder::new(&glob).literal_separator(true).build() {
                    globs.add(glob);
                    rules.push(Rule { section, owners });
                }
            }
        }
        Some(Self { globs: globs.build().ok()?, rules, lists })
    }

    /// Returns the owners of a file, in alphabetical order.
    pub(crate) fn of(&self, path: &[u8]) -> BTreeSet<&str> {
        let mut by_section = BTreeMap::new();
        for rule in
            self.globs.matches(OsStr::from_bytes(path)).into_iter().map(|at| &self.rules[at])
        {
            let last = by_section.entry(rule.section).or_insert(rule.owners);
            // No later rule brings a removed file back.
            if last.is_some() {
                *last = rule.owners;
            }
        }
        by_section
            .into_values()
            .flatten()
            .flat_map(|list| &self.lists[list])
            .map(String::as_str)
            .collect()
    }

    /// Returns whether some rule names an owner.
    pub(crate) fn mentions(&self, wanted: &str) -> bool {
        let used = BTreeSet::from_iter(self.rules.iter().filter_map(|rule| rule.owners));
        used.into_iter().flat_map(|list| &self.lists[list]).any(|owner| is_owner(owner, wanted))
    }
}

fn compiled_bytes(glob: &str) -> usize {
    let path = glob.strip_prefix("**/").or(glob.strip_suffix("/**")).unwrap_or(glob);
    let (each, per_byte) =
        if path.contains(['*', '?', '[', '{']) { REGEX_BYTES } else { PLAIN_BYTES };
    each + per_byte * glob.len()
}

/// Compares without regard to case and to a leading `@`. The empty name stands for any owner.
pub(crate) fn is_owner(owner: &str, wanted: &str) -> bool {
    wanted.is_empty()
        || owner.trim_start_matches('@').eq_ignore_ascii_case(wanted.trim_start_matches('@'))
}

fn rule_lines(text: &str) -> Vec<&str> {
    text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#')).collect()
}

/// Each forge reads only its own folder. Elsewhere, a line in brackets that no rule follows is a path, not a section.
fn follows_gitlab(path: &str, lines: &[&str]) -> bool {
    let is_section = |pair: &[&str]| heading(pair[0]).is_some() && heading(pair[1]).is_none();
    path.starts_with(".gitlab/")
        || !path.starts_with(".github/") && lines.windows(2).any(is_section)
}

/// Returns each owner as the file first spells it. `spellings` has these by their lower case.
fn owners_in(text: &str, spellings: &mut HashMap<String, String>) -> Vec<String> {
    let words = text.split_whitespace().take_while(|word| !word.starts_with('#'));
    let is_separator = |c: char| ",;|()[]<>\"`".contains(c);
    let words = words.flat_map(|word| word.split(is_separator));
    let words = words.map(|word| word.trim_matches(['.', ':', '\'']));
    let spelled = |word: &str| {
        spellings.entry(word.to_ascii_lowercase()).or_insert_with(|| word.to_owned()).clone()
    };
    words.filter(|word| word.contains('@')).map(spelled).collect()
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
        let owners = CodeOwners::parse("CODEOWNERS", text.as_bytes()).unwrap();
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
    fn a_line_in_brackets_is_a_section_only_where_gitlab_may_read_it() {
        let last = "* @all\n/web @web\n[id] @id";
        let middle = "* @all\n[id] @id\n/web @web";
        for (path, text, expected) in [
            (".github/CODEOWNERS", last, ["@web", "@id"]),
            (".github/CODEOWNERS", middle, ["@web", "@id"]),
            ("CODEOWNERS", last, ["@web", "@id"]),
            ("CODEOWNERS", middle, ["@all", "@all"]),
            (".gitlab/CODEOWNERS", last, ["@all", "@all"]),
        ] {
            let owners = CodeOwners::parse(path, text.as_bytes()).unwrap();
            let of = |file: &str| Vec::from_iter(owners.of(file.as_bytes())).join(" ");
            assert_eq!(["web/a", "app/[id]/a"].map(of), expected, "{path}: {text}");
        }
    }

    #[test]
    fn punctuation_is_no_part_of_an_owner() {
        let text = "/a @web, @ops,@a/b.c;\n/b (@web) and Ann <ann@example.com>, @@developer.";
        assert_owners(
            text,
            &[("a", "@a/b.c @ops @web"), ("b", "@@developer @web ann@example.com")],
        );
    }

    #[test]
    fn an_owner_has_one_spelling() {
        assert_owners("/a @Web @web\r/b @WEB\r", &[("a", "@Web"), ("b", "@Web")]);
    }

    #[test]
    fn a_stored_file_keeps_its_rules_unless_they_are_too_long() {
        let stored = |content: &[u8]| {
            let json = serde_json::to_vec(&OwnersFile::new("CODEOWNERS", Some(content))).unwrap();
            serde_json::from_slice::<OwnersFile>(&json).unwrap().owners()
        };
        assert!(stored(b"# J\xFCrgen\r/a @web\r").unwrap().of(b"a").contains("@web"));
        assert!(stored("/a @web\n".repeat(MAX_STORED_BYTES / 4).as_bytes()).is_none());
    }

    #[test]
    fn a_file_is_refused_before_its_patterns_use_much_memory() {
        let parse = |text: &str| CodeOwners::parse(".gitlab/CODEOWNERS", text.as_bytes());
        assert!(parse(&"a*b.c\n".repeat(25_000)).is_none());
        assert!(parse(&format!("{}a{}", "{".repeat(50_000), "}".repeat(50_000))).is_none());
        let shared =
            parse(&format!("[All] {}\n{}", "@a ".repeat(5_000), "/a\n".repeat(5_000))).unwrap();
        assert_eq!(shared.lists.iter().flatten().count(), 5_000);
        assert!(shared.of(b"a").contains("@a") && !shared.mentions("b"));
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
