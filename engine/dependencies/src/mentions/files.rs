//! Decides which files are searched for a package's name: all but prose and the source of programs.

use crate::Ecosystem::{self, Actions, Docker, Go, Maven, Npm, Python};
use crate::paths::{self, Format};
use crate::{Kind, Question};

/// How readily a name in a file counts as a package.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Style {
    /// Unless it is a word of a sentence, since the file has little but packages.
    Opaque,
    /// If the name is an item of a list, or as in any other file.
    List,
    /// If the name has a version, or a command installs it.
    Other,
    /// In a manifest of another ecosystem: if a version is joined to the name, or a command installs it.
    Foreign,
}

/// Where a file may have the version of a name, if it is not beside it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Layout {
    /// Under a key such as `version`, since the file has the versions of many other packages.
    Manifest,
    /// Under such a key in the same line, since the next lines are unrelated.
    Text,
    /// Anywhere in the name's statement or record.
    Records,
}

impl Layout {
    pub(super) fn of(path: &str) -> Self {
        let path = path.to_ascii_lowercase();
        let is_sample = path.ends_with(".txt")
            && !path.ends_with("cmakelists.txt")
            && has_word(paths::folder(&path), TESTS);
        if manifest_ecosystem(&path).is_some() {
            Self::Manifest
        } else if is_sample || paths::matches(&["*.htm", "*.html", "*.ipynb"], &path) {
            Self::Text
        } else {
            Self::Records
        }
    }
}

/// A style, the ecosystems to which it applies, and patterns for [`paths::matches`].
type Row = (Style, &'static [Ecosystem], &'static [&'static str]);

/// The files in which a name needs no version. The first match for an ecosystem counts.
const PACKAGE_LISTS: &[Row] = &[
    (
        Style::Opaque,
        &[Npm],
        &["bower.json", "bun.lock*", "deno.json*", "deno.lock", "*import*map*.json"],
    ),
    (
        Style::Opaque,
        &[Go],
        &["gopkg.toml", "gopkg.lock", "glide.yaml", "glide.lock", "godeps.json"],
    ),
    (Style::Opaque, &[Python], &["pipfile", "pipfile.lock", "pixi.*", "conda-lock.yml"]),
    (Style::Opaque, &[Maven], &["*.sbt", "project/dependencies.scala", "project.clj", "deps.edn"]),
    (Style::Opaque, &[Maven], &["ivy.xml", "maven_install.json"]),
    (Style::List, &[Python], &["setup.py", "setup.cfg", "tox.*", "noxfile.py", "hatch.toml"]),
    (
        Style::List,
        &[Python],
        &["environment*.yml", "environment*.yaml", "meta.yaml", "buildout.cfg"],
    ),
    (
        Style::List,
        &[Maven],
        &["buildsrc/**/*", "build-logic/**/*", "gradle/*.toml", "gradle.properties"],
    ),
    (Style::List, &[Maven], &["versions.lock", "versions.props", "project/*.scala", ".mvn/*"]),
    (Style::List, &[Maven], &["build.xml", "*.pom", "build.sc", "*.mill"]),
    (Style::List, &[Maven, Go], &["*.bzl"]),
    (Style::List, &[Npm, Python, Go], &[".pre-commit-config.yaml"]),
    (Style::List, &Ecosystem::ALL, &["*module.bazel", "workspace", "workspace.bazel"]),
];

/// The manifests and lock files of the ecosystems that a question cannot name.
const OTHER_ECOSYSTEMS: &[&[&str]] = &[
    &["*.resolved", "*.gemspec", "*.podspec", "*.rockspec", "packages.lock.json"],
    &["gemfile.lock", "podfile.lock", "composer.lock", "pubspec.lock", "mix.lock"],
    &[
        "gemfile",
        "gems.rb",
        "gems.locked",
        "podfile",
        "cartfile",
        "cpanfile*",
        "conanfile.*",
        "*.opam",
    ],
    &[
        "*.csproj",
        "*.fsproj",
        "*.vbproj",
        "directory.*.props",
        "directory.*.targets",
        "packages.config",
    ],
    &["*.cabal", "stack.yaml", "mix.exs", "rebar.config"],
    &["composer.json", "vcpkg.json", "pubspec.yaml", "package.swift"],
];

/// Lists of packages whose names do not tell their ecosystem.
const UNKNOWN_LISTS: &[&str] =
    &["*.lock", "*.lock.json", "*.freeze", "project.toml", "manifest.toml"];

/// Extensions. Linguist's types do not serve: for it, Terraform is a programming language, and every `.txt` is prose.
const SOURCE: &[&str] = &[
    "asm", "c", "cc", "cjs", "clj", "cljs", "coffee", "cpp", "cs", "cts", "cu", "cxx", "dart",
    "el", "erl", "ex", "exs", "f90", "fs", "go", "groovy", "h", "hh", "hpp", "hs", "java", "jl",
    "js", "jsx", "kt", "lua", "m", "mjs", "ml", "mm", "mts", "php", "pl", "pm", "pxd", "py", "pyi",
    "pyx", "r", "rb", "rs", "s", "scala", "sql", "swift", "ts", "tsx", "vb", "zig",
];
/// Source in which no build is written.
const NO_SCRIPTS: &[&str] =
    &["css", "less", "map", "proto", "sass", "scss", "svelte", "svg", "vue"];
const PROSE: &[&str] = &[
    "1", "2", "3", "5", "6", "7", "8", "adoc", "asciidoc", "log", "markdown", "md", "mdx", "org",
    "po", "pod", "pot", "rdoc", "rst", "rtf", "tex", "texi", "textile",
];
/// The first words in the names of documents that have no extension, or `.txt`.
const DOCUMENTS: &[&str] = &[
    "authors",
    "changelog",
    "changes",
    "contributing",
    "copying",
    "history",
    "licence",
    "license",
    "news",
    "notice",
    "readme",
    "release",
];

/// Every file in these folders is a document.
const DOCUMENT_FOLDERS: &[&str] = &["changes/**/*", "issue_template/**/*", "release-notes/**/*"];

/// The first words in the names of build scripts.
const BUILD_NAMES: &[&str] = &[
    "bootstrap",
    "build",
    "dependencies",
    "deploy",
    "deps",
    "dodo",
    "install",
    "make",
    "package",
    "project",
    "setup",
    "tasks",
    "versions",
    "xmake",
];
const BUILD_FOLDERS: &[&str] = &[
    "attributes",
    "build",
    "build-logic",
    "buildscripts",
    "buildsrc",
    "casks",
    "ci",
    "cookbooks",
    "dagger",
    "deploy",
    "formula",
    "hack",
    "infra",
    "magefiles",
    "project",
    "recipes",
    "scripts",
];

/// The folders in these are copied libraries, whose scripts and builds are not run.
const COPIES: [&str; 2] = ["vendor", "node_modules"];

/// Pictures, archives, keys and recorded output, which have no versions but many words by chance.
const ASSETS: &[&str] = &[
    "ai", "bin", "class", "crt", "der", "drawio", "gif", "gz", "ico", "jar", "jpeg", "jpg",
    "ndjson", "pdf", "pem", "png", "snap", "stderr", "ttf", "webp", "whl", "woff", "woff2", "zip",
];
/// The words in the paths of tests and benchmarks.
const TESTS: &[&str] = &["bench", "benches", "benchmarks", "test", "tests"];
/// The words in the paths of their input and output. Those of `SAMPLES` mean that only among tests.
const FIXTURES: &[&str] = &["fixtures", "testdata"];
const SAMPLES: &[&str] = &["data", "expect", "expected", "golden", "input", "results", "sample"];
/// The extensions of such samples. Other files among them may build or deploy something.
const SAMPLE_FORMATS: &[&str] = &["csv", "html", "ipynb", "json", "txt", "xml"];

fn has_word(path: &str, words: &[&str]) -> bool {
    path.split(['/', '-', '_', '.']).any(|word| words.contains(&word))
}

/// Whether a path in lower case is that of a file whose text is only data for a program.
fn is_asset(path: &str) -> bool {
    let extension = path.rsplit_once('.').map_or("", |parts| parts.1);
    if matches!(extension, "sh" | "yaml" | "yml") {
        return false;
    }
    let folder = paths::folder(path);
    ASSETS.contains(&extension)
        || has_word(folder, FIXTURES)
        || SAMPLE_FORMATS.contains(&extension) && has_word(folder, TESTS) && has_word(path, SAMPLES)
}

/// Whether a path in lower case is that of prose, or of source that is no build script.
fn is_prose_or_source(path: &str) -> bool {
    let name = paths::file_name(path);
    let (stem, extension) = name.rsplit_once('.').unwrap_or((name, ""));
    if SOURCE.contains(&extension) {
        return !is_build_script(path, stem);
    }
    let is_document = match extension {
        // `release-versions.txt` is none.
        "" | "txt" => {
            DOCUMENTS.contains(&first_word(stem))
                && !has_word(stem, BUILD_NAMES)
                && !path.contains("requirements")
        }
        "htm" | "html" => paths::matches(&["doc/**/*", "docs/**/*"], path),
        _ => PROSE.contains(&extension) || NO_SCRIPTS.contains(&extension),
    };
    is_document || paths::matches(DOCUMENT_FOLDERS, path)
}

fn first_word(stem: &str) -> &str {
    stem.split(['-', '_', '.']).next().unwrap_or(stem)
}

fn is_build_script(path: &str, stem: &str) -> bool {
    if stem.ends_with("_test") || stem.ends_with(".pb") {
        return false;
    }
    let is_of_build = |folder: &str| folder.starts_with('.') || BUILD_FOLDERS.contains(&folder);
    // As in `noxfile.py` and `gulpfile.babel.js`.
    let is_named_after_tool =
        first_word(stem).strip_suffix("file").is_some_and(|tool| !tool.is_empty());
    BUILD_NAMES.contains(&first_word(stem))
        || is_named_after_tool
        || stem.starts_with('.')
        || stem.ends_with(".config")
        || stem.ends_with(".conf")
        || paths::matches(&["config/*.rb"], path)
        || paths::folder(path).split('/').any(is_of_build)
}

fn is_copy(path: &str) -> bool {
    // Go repeats `go.mod` in `modules.txt`. Other tools keep their only list beside the copies.
    path.ends_with("vendor/modules.txt")
        || path.rsplit('/').skip(2).any(|folder| COPIES.contains(&folder))
}

fn is_of_other_ecosystem(path: &str) -> bool {
    OTHER_ECOSYSTEMS.iter().any(|patterns| paths::matches(patterns, path))
}

/// Whether the file at `path` may have an entry or a mention of some package.
pub fn may_name_packages(path: &str) -> bool {
    let path = path.to_ascii_lowercase();
    !(is_prose_or_source(&path) || is_asset(&path))
        || Format::of(&path).is_some()
        || is_of_other_ecosystem(&path)
        || PACKAGE_LISTS.iter().any(|row| paths::matches(row.2, &path))
}

/// The ecosystem of a manifest that a reader knows. Workflows and Dockerfiles install the packages of all.
fn manifest_ecosystem(path: &str) -> Option<Ecosystem> {
    match crate::kind(path)? {
        Kind::Manifest(Actions | Docker) | Kind::Lock(_) => None,
        Kind::Manifest(ecosystem) => Some(ecosystem),
    }
}

impl Question {
    /// Whether the file at `path` is meant to list packages, and may have this one.
    pub fn may_be_in(&self, path: &str) -> bool {
        self.may_have_entry_in(path)
            || self.styles(path).iter().any(|one| matches!(one.1, Style::Opaque | Style::List))
    }

    /// Whether the file at `path` has a reader that may find the package.
    pub fn may_have_entry_in(&self, path: &str) -> bool {
        crate::kind(path).is_some_and(|(Kind::Manifest(ecosystem) | Kind::Lock(ecosystem))| {
            let has_images = ecosystem == Ecosystem::Actions;
            self.may_be_of(Some(ecosystem)) || has_images && self.may_be_of(Some(Ecosystem::Docker))
        })
    }

    /// Whether a file that [`may_name_packages`], or a Python script, may have an entry or a mention of the package.
    pub fn may_be_named_in(&self, path: &str) -> bool {
        if Format::of(path).is_none() {
            return !self.is_partial();
        }
        self.may_have_entry_in(path) || !self.styles(path).is_empty()
    }

    /// Whether a Python script may list the package after [`INLINE_METADATA`](super::INLINE_METADATA).
    pub fn may_be_in_inline_metadata(&self) -> bool {
        !self.is_partial() && self.may_be_of(Some(Python))
    }

    /// The ecosystems in which a file may mention the package, each with the file's style.
    pub(super) fn styles(&self, path: &str) -> Vec<(Option<Ecosystem>, Style)> {
        if self.is_partial() || !may_name_packages(path) {
            return Vec::new();
        }
        let format = Format::of(path);
        let path = path.to_ascii_lowercase();
        let mut rows: Vec<Row> = match format {
            // The readers of these leave no line unexplained.
            Some(format) if format == Format::GoMod || matches!(format.kind(), Kind::Lock(_)) => {
                return Vec::new();
            }
            Some(Format::Requirements) => vec![(Style::List, &[Python], &[])],
            Some(Format::Pom | Format::GradleScript | Format::GradleCatalog) => {
                vec![(Style::List, &[Maven], &[])]
            }
            Some(_) => Vec::new(),
            None => {
                PACKAGE_LISTS.iter().filter(|row| paths::matches(row.2, &path)).copied().collect()
            }
        };
        let is_copy = is_copy(&path);
        rows.retain(|row| !is_copy || format.is_some() || row.0 == Style::Opaque);
        let is_unclaimed = format.is_none() && rows.is_empty();
        let is_foreign = is_unclaimed && is_of_other_ecosystem(&path);
        let is_opaque = rows.iter().any(|row| row.0 == Style::Opaque);
        let owner = manifest_ecosystem(&path);
        let mut styles = Vec::new();
        for ecosystem in Ecosystem::ALL {
            let style = match rows.iter().find(|row| row.1.contains(&ecosystem)) {
                Some(row) => row.0,
                None if is_copy => continue,
                None if is_foreign || is_opaque || owner.is_some_and(|one| one != ecosystem) => {
                    Style::Foreign
                }
                None => Style::Other,
            };
            styles.push((Some(ecosystem), style));
        }
        if is_foreign || is_unclaimed && paths::matches(UNKNOWN_LISTS, &path) {
            styles.push((None, Style::Opaque));
        }
        styles.retain(|one| self.may_be_of(one.0));
        styles
    }
}
