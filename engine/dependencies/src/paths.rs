//! Recognises formats by path, and finds related files.

use crate::{Ecosystem, Kind};

/// The number of folders above a manifest in which related files are looked for.
const MAX_ANCESTORS: usize = 32;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Format {
    PackageJson,
    NpmLock,
    YarnLock,
    PnpmLock,
    PnpmWorkspace,
    YarnSettings,
    GoMod,
    Requirements,
    Pyproject,
    PythonLock,
    CargoToml,
    CargoLock,
    Pom,
    GradleScript,
    GradleCatalog,
    GradleLock,
    Workflow,
    Dockerfile,
    Compose,
}

/// The patterns for [`matches()`]. The first match counts.
const PATTERNS: &[(Format, &[&str])] = &[
    (Format::PackageJson, &["package.json"]),
    (Format::NpmLock, &["package-lock.json", "npm-shrinkwrap.json"]),
    (Format::YarnLock, &["yarn.lock"]),
    (Format::PnpmLock, &["pnpm-lock.yaml"]),
    (Format::PnpmWorkspace, &["pnpm-workspace.yaml"]),
    (Format::YarnSettings, &[".yarnrc.yml"]),
    (Format::GoMod, &["go.mod", "go.work", "go.*.mod", "*tool.mod", "*tools.mod"]),
    (Format::Pyproject, &["pyproject.toml"]),
    (Format::PythonLock, &["uv.lock", "poetry.lock", "pdm.lock", "pylock*.toml"]),
    (Format::CargoToml, &["cargo.toml"]),
    (Format::CargoLock, &["cargo.lock"]),
    (Format::Pom, &["pom.xml", "pom-*.xml", "pom.*.xml", "*-pom.xml"]),
    (Format::GradleScript, &["*.gradle", "*.gradle.kts"]),
    (Format::GradleCatalog, &["*.versions.toml"]),
    (Format::GradleLock, &["*gradle.lockfile", "dependency-locks/*.lockfile"]),
    (Format::Requirements, &["*requirements*.txt", "*requirements*.in", "requirements*.lock"]),
    (Format::Requirements, &["*requirements/*.txt", "*requirements/*.in", "*constraints*.txt"]),
    (Format::Requirements, &["*requirements*.pip", "requirements/*/*.txt", "requirements/*/*.in"]),
    (Format::Workflow, &[".github/workflows/*.yml", ".github/workflows/*.yaml"]),
    (Format::Workflow, &[".gitea/workflows/*.yml", ".gitea/workflows/*.yaml"]),
    (Format::Workflow, &[".forgejo/workflows/*.yml", ".forgejo/workflows/*.yaml"]),
    (Format::Workflow, &["action.yml", "action.yaml"]),
    (Format::Compose, &["*compose*.yml", "*compose*.yaml"]),
    (Format::Dockerfile, &["*dockerfile", "*.dockerfile", "dockerfile.*", "dockerfile-*"]),
    (Format::Dockerfile, &["dockerfile_*", "*containerfile", "containerfile.*"]),
];

impl Format {
    pub(crate) fn of(path: &str) -> Option<Self> {
        let path = path.to_ascii_lowercase();
        PATTERNS.iter().find(|row| matches(row.1, &path)).map(|row| row.0)
    }

    pub(crate) fn kind(self) -> Kind {
        match self {
            Self::PackageJson | Self::PnpmWorkspace | Self::YarnSettings => {
                Kind::Manifest(Ecosystem::Npm)
            }
            Self::NpmLock | Self::YarnLock | Self::PnpmLock => Kind::Lock(Ecosystem::Npm),
            Self::GoMod => Kind::Manifest(Ecosystem::Go),
            Self::Requirements | Self::Pyproject => Kind::Manifest(Ecosystem::Python),
            Self::PythonLock => Kind::Lock(Ecosystem::Python),
            Self::CargoToml => Kind::Manifest(Ecosystem::Cargo),
            Self::CargoLock => Kind::Lock(Ecosystem::Cargo),
            Self::Pom | Self::GradleScript | Self::GradleCatalog => {
                Kind::Manifest(Ecosystem::Maven)
            }
            Self::GradleLock => Kind::Lock(Ecosystem::Maven),
            // A workflow has images too.
            Self::Workflow => Kind::Manifest(Ecosystem::Actions),
            Self::Dockerfile | Self::Compose => Kind::Manifest(Ecosystem::Docker),
        }
    }
}

/// The role of the file at `path`, or `None` if it is no manifest or lock file.
pub fn kind(path: &str) -> Option<Kind> {
    Format::of(path).map(Format::kind)
}

/// A regular expression for the paths that have a [`kind`], or that [`Files`](crate::Files) may be asked for.
pub fn context_pattern() -> String {
    let globs = PATTERNS.iter().flat_map(|row| row.1).chain(&["gradle.properties", ".env"]);
    let source = |glob: &&str| {
        glob.replace('.', r"\.").replace('*', "[^/]*").replace("[^/]*[^/]*/", "(?s:.*/)?")
    };
    format!("(?i)(?:^|/)(?:{})$", Vec::from_iter(globs.map(source)).join("|"))
}

/// The path of the manifest that belongs to a `go.sum` or `go.work.sum`.
pub fn go_mod_beside(path: &str) -> Option<String> {
    match file_name(path) {
        "go.sum" => join(folder(path), "go.mod"),
        "go.work.sum" => join(folder(path), "go.work"),
        _ => None,
    }
}

/// Whether the last components of a path in lower case match a pattern. `FOLDER/**/*` matches at any depth.
pub(crate) fn matches(patterns: &[&str], path: &str) -> bool {
    // Most patterns differ from a path in its last few bytes.
    let has_same_end = |pattern: &&&str| {
        let end = pattern.bytes().rev().take_while(|byte| *byte != b'*');
        end.zip(path.bytes().rev()).all(|(wanted, found)| wanted == found)
    };
    patterns.iter().filter(has_same_end).any(|pattern| {
        let mut names = path.rsplit('/');
        match pattern.strip_suffix("/**/*") {
            Some(folder) => names.skip(1).any(|name| name == folder),
            None => {
                pattern.rsplit('/').all(|part| names.next().is_some_and(|name| glob(part, name)))
            }
        }
    })
}

/// Matches one component of a path against a pattern in which `*` is any text.
pub(crate) fn glob(pattern: &str, name: &str) -> bool {
    let mut parts = pattern.split('*');
    let Some(rest) = parts.next().and_then(|first| name.strip_prefix(first)) else { return false };
    let Some(last) = parts.next_back() else { return rest.is_empty() };
    rest.strip_suffix(last)
        .and_then(|rest| parts.try_fold(rest, |rest, part| Some(rest.split_once(part)?.1)))
        .is_some()
}

pub(crate) fn folder(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |parts| parts.0)
}

pub(crate) fn file_name(path: &str) -> &str {
    path.rsplit_once('/').map_or(path, |parts| parts.1)
}

/// The folders that contain `path`, the nearest first. The root is the empty string.
pub(crate) fn ancestors(path: &str) -> impl Iterator<Item = &str> {
    std::iter::successors(Some(folder(path)), |at| (!at.is_empty()).then(|| folder(at)))
        .take(MAX_ANCESTORS)
}

/// Resolves a relative path. Returns `None` if it leaves the repository.
pub(crate) fn join(folder: &str, relative: &str) -> Option<String> {
    let mut names = Vec::new();
    for name in folder.split('/').chain(relative.split('/')) {
        match name {
            "" | "." => {}
            ".." => _ = names.pop()?,
            _ => names.push(name),
        }
    }
    Some(names.join("/"))
}
