//! Determines the package, namespace or module of a file, for languages that name it in a clause such as `package a.b;`
//! or derive it from the file's path.

use crate::languages::Language;

/// Package clauses are recognized only within this many bytes from the start of a file.
pub const CLAUSE_BYTES: u32 = 1 << 20;

/// Where a language names the package of a file.
#[derive(Clone, Copy)]
enum Origin {
    /// A clause with this keyword, which applies up to the next one.
    Clause(&'static str),
    /// A clause with this keyword. Each clause nests inside the previous one.
    Nested(&'static str),
    /// The path without its extension. The listed file stems, such as `__init__`, take the name of their folder.
    Path(&'static [&'static str]),
}

/// Keyed by linguist's language name. C++, Ruby, TypeScript and others are absent: their namespaces are ordinary
/// symbols that contain their members.
const ORIGINS: [(&str, Origin); 17] = [
    ("C#", Origin::Clause("namespace")),
    ("D", Origin::Path(&["package"])),
    ("F#", Origin::Clause("namespace")),
    ("Go", Origin::Clause("package")),
    ("Groovy", Origin::Clause("package")),
    ("Haskell", Origin::Path(&[])),
    ("Java", Origin::Clause("package")),
    ("Kotlin", Origin::Clause("package")),
    ("Lua", Origin::Path(&["init"])),
    ("OCaml", Origin::Path(&[])),
    ("PHP", Origin::Clause("namespace")),
    ("Perl", Origin::Clause("package")),
    ("Protocol Buffer", Origin::Clause("package")),
    ("Python", Origin::Path(&["__init__", "__main__"])),
    ("Rust", Origin::Path(&["mod", "lib", "main"])),
    ("Scala", Origin::Nested("package")),
    ("Zig", Origin::Path(&["root"])),
];

pub struct Packages {
    /// Start of each package, with its names, outermost first.
    clauses: Vec<(u32, Vec<String>)>,
    /// The module paths derived from the file's path. Each applies to the whole file.
    by_path: Vec<Vec<String>>,
}

impl Packages {
    /// Whether the language declares packages in the source text. If not, [`Packages::of`] does not need the text.
    pub fn are_in_text(language: Option<Language>) -> bool {
        matches!(origin(language), Some(Origin::Clause(_) | Origin::Nested(_)))
    }

    /// Determines the packages of a file from the start of its text, its path, and its repository's name.
    pub fn of(language: Option<Language>, text: &[u8], path: &str, repository: &str) -> Self {
        let clauses = match origin(language) {
            Some(Origin::Clause(keyword)) => clauses(text, keyword),
            Some(Origin::Nested(keyword)) => nested(clauses(text, keyword)),
            Some(Origin::Path(_)) | None => Vec::new(),
        };
        let by_path = match (language.map(Language::name), origin(language)) {
            (Some("Rust"), Some(Origin::Path(roots))) => rust_modules(path, repository, roots),
            (Some("Swift"), _) => swift_module(path).into_iter().collect(),
            (_, Some(Origin::Path(roots))) => vec![module(path, roots)],
            _ => Vec::new(),
        };
        let mut packages = Self { clauses, by_path };
        match language.map(Language::name) {
            Some("Go") => packages.add_import_path(path, repository),
            // Functions outside of classes belong to a class that is named after the file.
            Some("Kotlin") => packages.add_facade(path),
            _ => {}
        }
        packages
    }

    /// Whether the full scope of the definition at `offset` ends with `wanted`. The full scope is its package followed
    /// by `containers`, the names of the enclosing definitions. Both lists are outermost first.
    pub fn hold(&self, offset: u32, containers: &[String], wanted: &[String]) -> bool {
        let Some(left) = wanted.len().checked_sub(containers.len()).filter(|left| *left > 0) else {
            return containers.ends_with(wanted);
        };
        if wanted[left..] != *containers {
            return false;
        }
        let clause = self.clauses.iter().take_while(|(at, _)| *at <= offset).last();
        let mut all = clause.map(|(_, names)| names).into_iter().chain(&self.by_path);
        all.any(|names| names.ends_with(&wanted[..left]))
    }

    /// Converts all names, for example by folding case.
    pub fn map(mut self, convert: impl Fn(&str) -> String) -> Self {
        let clauses = self.clauses.iter_mut().map(|(_, names)| names);
        for name in clauses.chain(&mut self.by_path).flatten() {
            *name = convert(name);
        }
        self
    }

    /// Adds a Go package's import path: the repository's name followed by the folder, as in `acme/tools/httpx`.
    fn add_import_path(&mut self, path: &str, repository: &str) {
        let folder = path.rsplit_once('/').map_or("", |(folder, _)| folder);
        let names = components(&format!("{repository}/{folder}"));
        if let (Some((_, clause)), Some(last)) = (self.clauses.first(), names.last())
            && clause.last() != Some(last)
        {
            let mut by_clause = names[..names.len() - 1].to_vec();
            by_clause.extend(clause.iter().cloned());
            self.by_path.push(by_clause);
        }
        self.by_path.push(names);
    }

    fn add_facade(&mut self, path: &str) {
        let mut names = self.clauses.first().map(|(_, names)| names.clone()).unwrap_or_default();
        let mut rest = stem(path).chars();
        let first: String = rest.next().into_iter().flat_map(char::to_uppercase).collect();
        names.push(format!("{first}{}Kt", rest.as_str()));
        self.by_path.push(names);
    }
}

fn origin(language: Option<Language>) -> Option<Origin> {
    let name = language?.name();
    ORIGINS.iter().find(|(known, _)| *known == name).map(|(_, origin)| *origin)
}

/// Splits `a::b`, `a.b`, `a\b`, `a/b`, `Outer$Inner` or `Type<T>#method` into names, outermost first. Omits the host at
/// the start of a Go import path.
pub fn components(text: &str) -> Vec<String> {
    let text = match text.split_once('/') {
        Some((host, path)) if host.contains('.') => path,
        _ => text,
    };
    // Type arguments are not names. The `>` of PHP's `->` is a separator like any other.
    let mut depth = 0u32;
    let without_arguments: String = text
        .chars()
        .filter_map(|c| match c {
            '<' => {
                depth += 1;
                None
            }
            '>' => {
                depth = depth.saturating_sub(1);
                Some(':')
            }
            c => (depth == 0).then_some(c),
        })
        .collect();
    let names = without_arguments.split([':', '.', '#', '\\', '/', '$', '+', '(', ')', '*', '`']);
    let names = names.map(|name| name.trim_end_matches('-')).filter(|name| !name.is_empty());
    names.map(str::to_owned).collect()
}

fn stem(path: &str) -> &str {
    let name = path.rsplit('/').next().unwrap_or(path);
    name.split_once('.').map_or(name, |(stem, _)| stem)
}

/// Returns the folders and the file stem. A stem in `roots` stands for its folder and is omitted.
fn module(path: &str, roots: &[&str]) -> Vec<String> {
    let folders = path.rsplit_once('/').map(|(folders, _)| folders.split('/'));
    let mut names: Vec<String> = folders.into_iter().flatten().map(str::to_owned).collect();
    if !roots.contains(&stem(path)) {
        names.push(stem(path).to_owned());
    }
    names
}

/// Returns the module path twice: as `crate::a::b`, and starting with the crate's name. That name is taken from the
/// crate's folder or from the repository.
fn rust_modules(path: &str, repository: &str, roots: &[&str]) -> Vec<Vec<String>> {
    let mut names = module(path, roots);
    let Some(source) = names.iter().rposition(|name| name == "src") else { return vec![names] };
    let mut from_crate = vec!["crate".to_owned()];
    from_crate.extend_from_slice(&names[source + 1..]);
    let name = match source.checked_sub(1) {
        Some(folder) => names[folder].clone(),
        None => repository.rsplit('/').next().unwrap_or(repository).to_owned(),
    };
    names[source] = name.replace('-', "_");
    vec![from_crate, names.split_off(source)]
}

/// Returns the folder below `Sources` or `Tests`, after which the package manager names the module.
fn swift_module(path: &str) -> Option<Vec<String>> {
    let mut folders = path.split('/').skip_while(|name| !matches!(*name, "Sources" | "Tests"));
    folders.next()?;
    let module = folders.next().filter(|name| !name.ends_with(".swift"))?;
    Some(vec![module.to_owned()])
}

/// Finds the clauses with a keyword, and returns the end of each with its names.
fn clauses(text: &[u8], keyword: &str) -> Vec<(u32, Vec<String>)> {
    let mut found = Vec::new();
    let mut in_comment = false;
    let mut start = 0;
    for line in text.split_inclusive(|byte| *byte == b'\n') {
        let mut at = 0;
        loop {
            if in_comment {
                let Some(end) = memchr::memmem::find(&line[at..], b"*/") else { break };
                at += end + 2;
                in_comment = false;
            }
            let rest = &line[at..];
            let skipped = rest.len() - rest.trim_ascii_start().len();
            at += skipped;
            let rest = &line[at..];
            if rest.starts_with(b"/*") {
                at += 2;
                in_comment = true;
                continue;
            }
            if rest.starts_with(b"//") || rest.starts_with(b"#") {
                break;
            }
            if let Some((length, names)) = clause(rest, keyword) {
                found.push(((start + at + length) as u32, names));
            }
            // Continue with the next statement, or with a comment that begins in this one.
            let comment = memchr::memmem::find(rest, b"/*");
            let next = memchr::memchr(b';', rest).map(|end| end + 1);
            let opened = rest.starts_with(b"<?php").then_some(5);
            match [comment, next, opened].into_iter().flatten().min() {
                Some(next) => at += next,
                None => break,
            }
        }
        start += line.len();
    }
    found
}

/// Returns the length and the names of the clause at the start of a text.
fn clause(text: &[u8], keyword: &str) -> Option<(usize, Vec<String>)> {
    let after = text.strip_prefix(keyword.as_bytes())?;
    let name = after.trim_ascii_start();
    if name.len() == after.len() {
        return None;
    }
    let is_part =
        |byte: &u8| byte.is_ascii_alphanumeric() || *byte >= 0x80 || b"_.:\\`$".contains(byte);
    let length = name.iter().take_while(|byte| is_part(byte)).count();
    let written = std::str::from_utf8(&name[..length]).ok()?;
    // A colon ends Scala's clauses with blocks. `package object` is a definition.
    let names = components(written);
    let is_clause = !names.is_empty() && written != "object";
    is_clause.then(|| (text.len() - name.len() + length, names))
}

fn nested(mut clauses: Vec<(u32, Vec<String>)>) -> Vec<(u32, Vec<String>)> {
    for at in 1..clauses.len() {
        let mut names = clauses[at - 1].1.clone();
        names.append(&mut clauses[at].1);
        clauses[at].1 = names;
    }
    clauses
}

#[cfg(test)]
mod tests {
    use super::*;

    fn holds(language: &str, path: &str, text: &str, wanted: &str) -> bool {
        let language = Language::from_name(language);
        assert!(language.is_some());
        let packages = Packages::of(language, text.as_bytes(), path, "acme/big-tools");
        packages.hold(text.len() as u32, &["Outer".to_owned()], &components(wanted))
    }

    #[test]
    fn names_are_split_at_any_separator() {
        for text in
            ["a::b::c", "a.b#c", r"\a\b\c", "a/b.c", "a.b$c", "a::b<T, x::Y>::c", "a.(*b).c"]
        {
            assert_eq!(components(text), ["a", "b", "c"], "{text}");
        }
        assert_eq!(components(""), [""; 0]);
    }

    #[test]
    fn clauses_name_the_package() {
        let licence = "/*\n package of.license;\n */\n// package no;\n/* x */ package com.acme;\n";
        for (language, (path, text), right, wrong) in [
            ("Java", ("A.java", licence), "com.acme", "of.license"),
            ("Java", ("A.java", licence), "acme", "org.acme"),
            ("Kotlin", ("x/ledger.kt", "package com.`in`\n"), "com.in", "com"),
            ("Go", ("net/http/a.go", "package http\n"), "http", "http2"),
            (
                "Go",
                ("net/httpx/a.go", "package http\n"),
                "github.com/acme/big-tools/net/httpx",
                "x/httpx",
            ),
            ("PHP", ("a.php", "<?php namespace A\\B;\n"), r"A\B", r"A\C"),
            ("PHP", ("a.php", "<?php\ndeclare(strict_types=1); namespace A;\n"), "A", "B"),
            ("PHP", ("a.php", "<?php\nnamespace A;\nnamespace B;\n"), "B", "A"),
            ("C#", ("a.cs", "using System;\nnamespace Acme.Net;\n"), "Acme.Net", "Acme.Web"),
            ("Scala", ("a.scala", "package a.b\npackage c\n"), "a.b.c", "a.b"),
            ("Perl", ("a.pm", "use strict;\npackage Acme::Net;\n"), "Acme::Net", "Net::Acme"),
        ] {
            assert!(holds(language, path, text, &format!("{right}.Outer")), "{language} {right}");
            assert!(!holds(language, path, text, &format!("{wrong}.Outer")), "{language} {wrong}");
            assert!(holds(language, path, text, "Outer"), "{language}");
            assert!(!holds(language, path, text, "Other"), "{language}");
        }
    }

    #[test]
    fn paths_name_the_module() {
        for (language, path, right, wrong) in [
            ("Python", "src/requests/sessions.py", "requests.sessions", "requests"),
            ("Python", "src/requests/__init__.py", "requests", "requests.__init__"),
            ("Rust", "crates/net-core/src/io/mod.rs", "net_core::io", "crates::io"),
            ("Rust", "crates/net-core/src/io/mod.rs", "crate::io", "io::io"),
            ("Rust", "src/lib.rs", "big_tools", "tools"),
            ("Swift", "Sources/Net/a/b.swift", "Net", "a"),
            ("Haskell", "src/Data/Map.hs", "Data.Map", "Data"),
        ] {
            assert!(holds(language, path, "", &format!("{right}.Outer")), "{path} {right}");
            assert!(!holds(language, path, "", &format!("{wrong}.Outer")), "{path} {wrong}");
        }
        assert!(!holds("JavaScript", "a/b.js", "package b;", "b.Outer"));
    }
}
