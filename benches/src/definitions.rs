//! `cargo xtask bench definitions`: finds definitions that Universal Ctags reports and Aeterna does not.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::fmt::Write as _;
use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use aeterna_xtask::http::Client;
use aeterna_xtask::{build, children, paths};
use anyhow::{Context, Result, bail};
use serde::Deserialize;

use super::engines::aeterna::{Aeterna, Stage};
use super::measure::to_f64;

const DEADLINE: Duration = Duration::from_secs(3600);
/// Query for all definitions of a repository.
const QUERY: &str = "type:symbol /./ count:all timeout:60s";
/// Maximum number of kinds of missing definitions that are listed per language.
const NAMED_KINDS: usize = 4;

/// Kinds of tags to ignore, by ctags' language name: imports, parameters, ports, local variables, and tags that are not
/// names.
const LEFT_OUT: &[(&str, &[&str])] = &[
    ("C#", &["typedef"]),
    ("C++", &["module"]),
    ("D", &["mixin", "version"]),
    ("DosBatch", &["variable"]),
    ("Elixir", &["test"]),
    ("Elm", &["namespace"]),
    ("EmacsLisp", &["unknown"]),
    ("Fortran", &["component", "variable"]),
    ("Go", &["anonMember", "package", "packageName"]),
    ("Haskell", &["module"]),
    ("Java", &["package"]),
    ("JavaScript", &["field", "property"]),
    ("Kotlin", &["package"]),
    ("Lisp", &["parameter", "unknown"]),
    ("MatLab", &["variable"]),
    ("PHP", &["alias", "variable"]),
    ("Perl", &["label"]),
    ("PowerShell", &["variable"]),
    ("Protobuf", &["package"]),
    ("PuppetManifest", &["param", "resource", "variable"]),
    ("Python", &["module", "namespace", "unknown"]),
    ("R", &["dataframe", "functionVar", "list", "nameattr", "vector"]),
    ("RSpec", &["context", "describe", "it"]),
    ("SQL", &["field", "variable"]),
    ("Scheme", &["unknown"]),
    ("Sh", &["heredoc"]),
    ("SystemVerilog", &["assert", "block", "instance", "net", "port", "register"]),
    ("Terraform", &["local"]),
    ("Thrift", &["namespace"]),
    ("VHDL", &["alias", "architecture", "generic", "port", "variable"]),
    ("Verilog", &["instance", "net", "port", "register"]),
    ("Vim", &["augroup", "map"]),
    ("Zsh", &["heredoc"]),
];
/// Languages for which ctags does not distinguish local variables. In these, variables on indented lines are ignored.
const LOCALS_ARE_INDENTED: &[&str] = &["JavaScript", "R", "TypeScript"];
const VARIABLES: &[&str] = &["constant", "globalVar", "typedef", "variable"];
/// Scopes whose variables are local.
const CALLABLE: &[&str] =
    &["anon", "constructor", "function", "getter", "method", "process", "subprogram"];

#[derive(clap::Args)]
pub(crate) struct Options {
    /// Working trees of git repositories
    #[arg(required = true, value_name = "FOLDER")]
    repositories: Vec<PathBuf>,
    /// The `aeterna` binary to compare; default: a release build of this tree
    #[arg(long, value_name = "FILE")]
    aeterna: Option<PathBuf>,
    /// Universal Ctags 6 or newer
    #[arg(long, value_name = "PROGRAM", default_value = "ctags")]
    ctags: PathBuf,
    /// List missing definitions of this language, by ctags' name
    #[arg(long, value_name = "LANGUAGE")]
    missing: Option<String>,
}

#[derive(Deserialize)]
struct Tag {
    name: String,
    path: String,
    /// The line of the tag, as a search command: `/^int a;$/`.
    pattern: String,
    language: String,
    kind: String,
    line: u64,
    #[serde(rename = "scopeKind")]
    scope: Option<String>,
}

#[derive(Default)]
struct Compared {
    tags: u64,
    missing: BTreeMap<String, u64>,
}

/// Names of the definitions in each file.
type Names = HashMap<String, HashSet<String>>;

pub(super) fn run(options: &Options) -> Result<()> {
    let binary = build::release(options.aeterna.as_deref())?;
    let data = paths::cache()?.join("bench/definitions");
    let mut languages: BTreeMap<String, Compared> = BTreeMap::new();
    for repository in &options.repositories {
        let section = children::section(&format!("bench: {}", repository.display()));
        let names = definitions(&binary, &data, repository)?;
        for tag in tags(&options.ctags, repository)?.iter().filter(|tag| is_definition(tag)) {
            let compared = languages.entry(tag.language.clone()).or_default();
            compared.tags += 1;
            if names.get(&tag.path).is_some_and(|names| names.contains(plain(&tag.name))) {
                continue;
            }
            *compared.missing.entry(tag.kind.clone()).or_default() += 1;
            if options.missing.as_ref() == Some(&tag.language) {
                println!("{}:{}: {} {}", tag.path, tag.line, tag.kind, tag.name);
            }
        }
        section.done();
    }
    print!("{}", table(&languages));
    Ok(())
}

fn definitions(binary: &Path, data: &Path, repository: &Path) -> Result<Names> {
    if data.exists() {
        fs::remove_dir_all(data).with_context(|| format!("cannot remove {}", data.display()))?;
    }
    let server = Aeterna::serve(binary, data, Some(repository))?;
    server.wait_until(Stage::Symbols, 1, DEADLINE)?;
    let answer = Client::new(server.address()).get("/api/v1/search", &[("q", QUERY)])?.json()?;
    server.stop()?;
    if answer["complete"] != true {
        bail!("not all definitions of {} were listed: {}", repository.display(), answer["skipped"]);
    }
    let mut names = Names::new();
    for result in answer["results"].as_array().context("an answer without results")? {
        if let (Some(path), Some(name)) =
            (result["path"].as_str(), result["symbol"]["name"].as_str())
        {
            names.entry(path.to_owned()).or_default().insert(plain(name).to_owned());
        }
    }
    Ok(names)
}

/// Returns the tags that ctags finds in the files that git tracks.
fn tags(ctags: &Path, repository: &Path) -> Result<Vec<Tag>> {
    let files = Command::new("git").arg("-C").arg(repository).arg("ls-files").output()?;
    if !files.status.success() {
        bail!("{} is not a git repository", repository.display());
    }
    let mut running = Command::new(ctags)
        .current_dir(repository)
        .args(["--output-format=json", "--fields=+nKl", "-L", "-", "-f", "-"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .with_context(|| format!("cannot run {}: install Universal Ctags", ctags.display()))?;
    let mut input = running.stdin.take().context("ctags has no input")?;
    // ctags answers while it reads, so writing and reading have to happen at the same time.
    let writer = std::thread::spawn(move || input.write_all(&files.stdout));
    let output = running.wait_with_output()?;
    writer.join().ok().context("the list of files was not written")??;
    if !output.status.success() {
        bail!("{} failed: Universal Ctags with JSON support is required", ctags.display());
    }
    let lines = output.stdout.split(|byte| *byte == b'\n');
    // Lines that do not parse are ctags' metadata, or have a file name that is not UTF-8.
    Ok(lines.filter_map(|line| serde_json::from_slice(line).ok()).collect())
}

fn is_definition(tag: &Tag) -> bool {
    let left_out = LEFT_OUT.iter().find(|(language, _)| *language == tag.language);
    let is_left_out = left_out.is_some_and(|(_, kinds)| kinds.contains(&&*tag.kind));
    let line = tag.pattern.trim_start_matches("/^");
    let is_indented =
        LOCALS_ARE_INDENTED.contains(&&*tag.language) && line.starts_with([' ', '\t']);
    let is_in_callable = tag.scope.as_ref().is_some_and(|scope| CALLABLE.contains(&&**scope));
    let is_local = VARIABLES.contains(&&*tag.kind) && (is_indented || is_in_callable);
    // ctags invents names for anonymous definitions, which the source does not contain.
    !is_left_out && !is_local && line.contains(plain(&tag.name))
}

/// Returns a name without its scope and quotes; for a method in Objective-C, its first part.
fn plain(name: &str) -> &str {
    let name = name.trim_matches(['`', '"', '\'', '$']);
    if let Some(parts) = name.strip_suffix(':') {
        return parts.split(':').next().unwrap_or(parts);
    }
    // The names of Ruby's setters end in `=`.
    let name =
        name.strip_suffix('=').filter(|name| name.ends_with(char::is_alphanumeric)).unwrap_or(name);
    let last = name.rsplit(['.', '\\', '/', ':']).next();
    last.filter(|last| !last.is_empty()).unwrap_or(name)
}

fn table(languages: &BTreeMap<String, Compared>) -> String {
    let mut text = String::from(
        "| language | definitions of ctags | found | most often missed |\n|---|--:|--:|---|\n",
    );
    for (language, compared) in languages {
        let missing: u64 = compared.missing.values().sum();
        let share = 100.0 * to_f64(compared.tags - missing) / to_f64(compared.tags);
        let mut kinds: Vec<_> = compared.missing.iter().collect();
        kinds.sort_by_key(|(_, count)| std::cmp::Reverse(**count));
        let kinds: Vec<_> =
            kinds.iter().take(NAMED_KINDS).map(|(kind, count)| format!("{count} {kind}")).collect();
        let kinds = kinds.join(", ");
        // Writing to a string does not fail.
        let _ = writeln!(text, "| {language} | {} | {share:.1} % | {kinds} |", compared.tags);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tag(language: &str, kind: &str, name: &str, line: &str) -> Tag {
        let [name, language, kind] = [name, language, kind].map(str::to_owned);
        Tag {
            name,
            path: String::new(),
            pattern: format!("/^{line}$/"),
            language,
            kind,
            line: 1,
            scope: None,
        }
    }

    #[test]
    fn definitions_are_distinguished_from_other_tags() {
        for (expected, tag) in [
            (true, tag("JavaScript", "constant", "limit", "const limit = 3;")),
            (false, tag("JavaScript", "constant", "limit", "  const limit = 3;")),
            (true, tag("C", "variable", "limit", "  int limit;")),
            (false, tag("Java", "package", "shop", "package shop;")),
            (false, tag("Kotlin", "method", "<lambda>", "run { }")),
        ] {
            assert_eq!(is_definition(&tag), expected, "{}", tag.pattern);
        }
        let scope = Some("subprogram".to_owned());
        assert!(!is_definition(&Tag {
            scope,
            ..tag("Ada", "variable", "Limit", "Limit : Natural;")
        }));
    }

    #[test]
    fn names_are_compared_without_their_scope() {
        for (name, expected) in [
            ("shop::Order", "Order"),
            ("shop.Order", "Order"),
            ("setImage:placeholder:", "setImage"),
            ("content=", "content"),
            ("`a b`", "a b"),
            ("s:Open", "Open"),
            ("+", "+"),
        ] {
            assert_eq!(plain(name), expected, "{name}");
        }
    }

    #[test]
    fn the_table_has_shares() {
        let missing = BTreeMap::from([("field".to_owned(), 1), ("type".to_owned(), 2)]);
        let languages = BTreeMap::from([("C".to_owned(), Compared { tags: 12, missing })]);
        assert!(table(&languages).ends_with("| C | 12 | 75.0 % | 2 type, 1 field |\n"));
    }
}
