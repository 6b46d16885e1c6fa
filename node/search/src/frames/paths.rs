//! Compares the path of a frame, which is that of a build or a deployment, with paths in repositories.

use aeterna_node_api::frames::Frame;
use aeterna_query::regex::escaped;
use aeterna_query::{Qualifier, all_of, any_of};

/// Maximum number of parts at the end of a path that are compared.
const MAX_PARTS: usize = 16;
/// Paths that end with this many equal parts are those of the same file.
const SURE_PARTS: usize = 3;
/// Names that files of unrelated projects have, without their extensions.
const COMMON_NAMES: [&str; 10] =
    ["__init__", "app", "index", "lib", "main", "mod", "program", "server", "util", "utils"];

/// How strongly two paths suggest that they name the same file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Trust {
    /// The frame is of a library, and either the repository or the folder has another name.
    Doubtful,
    NameOnly,
    /// Only the names are equal, but the file is at the root of its repository, which may be deployed to any folder.
    AtRoot,
    Likely,
    Sure,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Fit {
    /// Number of equal parts at the ends of the paths.
    pub(super) shared: usize,
    /// Whether a printed folder has the repository's name.
    pub(super) is_named: bool,
    /// Whether the equal parts are like `src/lib.rs`, which many projects have.
    pub(super) is_common: bool,
    pub(super) trust: Trust,
}

/// A frame's path in lower case, without the versions of packages.
#[derive(Debug, PartialEq, Eq, Hash)]
pub(super) struct PrintedPath {
    /// Of a library, only the parts below the folder in which libraries are installed.
    parts: Vec<String>,
    /// Of a library, the number of parts from the package's own folder on.
    in_package: Option<usize>,
    /// Whether the program ran its own copy of the library.
    pub(super) is_vendored: bool,
}

impl PrintedPath {
    pub(super) fn new(frame: &Frame) -> Self {
        let path = frame.path.to_lowercase();
        let parts: Vec<&str> = path.split('/').collect();
        let last = parts.len() - 1;
        let library = if frame.package.is_some() {
            None
        } else {
            (0..last).rev().find_map(|at| library_at(&parts, at))
        };
        let first = library.map_or(0, |(first, _)| first.min(last));
        let first = first.max(parts.len().saturating_sub(MAX_PARTS));
        let folders = parts[first..last].iter().map(|part| without_version(part).replace('!', ""));
        Self {
            parts: folders.chain([parts[last].to_owned()]).collect(),
            in_package: library.map(|(_, package)| parts.len() - package.min(last)),
            is_vendored: parts[..last].iter().any(|part| part.contains("vendor")),
        }
    }

    pub(super) fn is_of_library(&self) -> bool {
        self.in_package.is_some()
    }

    /// Returns `None` if the file cannot be the printed one.
    pub(super) fn fit(&self, repository: &str, path: &str) -> Option<Fit> {
        let path = path.to_lowercase();
        let pairs = self.parts.iter().rev().zip(path.rsplit('/'));
        let is_same = |(printed, part): &(&String, &str)| {
            printed.as_str() == *part || printed.as_str() == without_version(part)
        };
        let shared = pairs.take_while(is_same).count();
        if shared == 0 {
            return None;
        }
        let name = repository.rsplit('/').next().unwrap_or(repository).to_lowercase();
        let name = name.replace('_', "-");
        let is_named = self.folders().iter().any(|folder| folder.replace('_', "-") == name);
        let is_all_printed = shared == self.parts.len();
        let is_all_stored = shared == path.split('/').count();
        let trust = match self.in_package {
            Some(parts) if is_named && shared + 1 >= parts => Trust::Sure,
            Some(parts) if shared >= parts.max(2) => Trust::Sure,
            Some(parts) if shared + 1 >= parts && (shared > 1 || parts == 1) => Trust::Doubtful,
            // The library may have moved the file.
            Some(_) if is_named => Trust::Doubtful,
            Some(_) => return None,
            None if is_all_printed || shared >= SURE_PARTS || is_named && is_all_stored => {
                Trust::Sure
            }
            None if shared > 1 || is_named => Trust::Likely,
            None if is_all_stored => Trust::AtRoot,
            None => Trust::NameOnly,
        };
        let stem = self.parts.last().and_then(|name| name.split('.').next()).unwrap_or_default();
        let is_common = shared < SURE_PARTS && !is_named && COMMON_NAMES.contains(&stem);
        Some(Fit { shared, is_named, is_common, trust })
    }

    fn folders(&self) -> &[String] {
        &self.parts[..self.parts.len() - 1]
    }

    /// Returns a term for the files whose paths end with this many of the printed parts.
    pub(super) fn ending(&self, parts: usize) -> String {
        let parts = &self.parts[self.parts.len().saturating_sub(parts)..];
        Qualifier::Path.matching(&format!("(^|/){}$", pattern(&parts.join("/"))))
    }

    /// Returns conditions that select the likely files, if too many files have the name.
    pub(super) fn narrower(&self, may_name_repositories: bool) -> Vec<String> {
        let folders: Vec<String> = self.folders().iter().map(|folder| pattern(folder)).collect();
        let mut conditions = vec![self.ending(SURE_PARTS)];
        if !folders.is_empty() {
            let names = format!("(?i)(^|/)({})$", folders.join("|"));
            let named = all_of([Qualifier::Repository.matching(&names), self.ending(1)]);
            conditions.extend(may_name_repositories.then_some(named));
            // The repository's root is one of the printed folders.
            let ends = folders.iter().fold(String::new(), |ends, it| format!(r"(?:{ends}{it}\/)?"));
            let name = pattern(&self.parts[folders.len()]);
            let from_root = Qualifier::Path.matching(&format!("^{ends}{name}$"));
            conditions.push(any_of([from_root, self.ending(2)]));
        }
        conditions
    }
}

/// Escapes a text for a regular expression in a query.
pub(super) fn pattern(text: &str) -> String {
    escaped(text).replace(' ', r"\x20").replace('"', r"\x22")
}

/// If libraries are installed at this folder, returns the first part that names one, and the part that is its folder.
fn library_at(parts: &[&str], at: usize) -> Option<(usize, usize)> {
    let is_versioned = |part: &str, before: &str| {
        let version = part.split_once(before).map(|(_, version)| version);
        version.is_some_and(|version| version.starts_with(|c: char| c.is_ascii_digit()))
    };
    let (first, package) = match parts[at..] {
        ["node_modules", scope, ..] if scope.starts_with('@') => (1, 2),
        ["node_modules" | "site-packages" | "dist-packages" | "gems", ..] => (1, 1),
        ["vendor", host, ..] if host.contains('.') => (1, 3),
        ["vendor", ..] => (1, 2),
        ["registry", "src", ..] | ["local" | "lib", "go", "src", ..] | ["lib", "ruby", ..] => {
            (3, 3)
        }
        ["rustc", _, "library", ..] => (2, 2),
        ["lib", python, ..] if is_versioned(python, "python") => (2, 2),
        [python, "lib", ..] if is_versioned(python, "python") => (2, 2),
        // A module of Go may be `shop/v2@v2.1.0`.
        [_, module, ..] if is_versioned(module, "@v") => (0, 1),
        _ => return None,
    };
    Some((at + first, at + package))
}

/// Cuts `tokio-1.2.0` and `till@v1.2.0` to their names.
fn without_version(folder: &str) -> &str {
    let is_version = |text: &str| {
        let rest = text.strip_prefix('v').unwrap_or(text).split_once('.');
        rest.is_some_and(|(major, minor)| {
            major.parse::<u32>().is_ok() && minor.starts_with(|c: char| c.is_ascii_digit())
        })
    };
    let mut ends = folder.match_indices(['@', '-']).map(|(at, _)| at);
    ends.find(|at| *at > 0 && is_version(&folder[at + 1..])).map_or(folder, |at| &folder[..at])
}

#[cfg(test)]
mod tests {
    use aeterna_index::search::new_query;
    use aeterna_node_api::frames::frames;

    use super::Trust::{AtRoot, Doubtful, Likely, NameOnly, Sure};
    use super::*;

    #[test]
    fn paths_of_builds_and_libraries_are_compared_by_their_ends() {
        let cargo =
            "/root/.cargo/registry/src/index.crates.io-6f17/till-core-1.2.0-rc.1/src/lib.rs";
        let module = "/go/pkg/mod/github.com/acme/!till/v2@v2.1.0/cart/cart.go";
        for (printed, repository, path, expected) in [
            ("src/app.py", "a/shop", "api/src/app.py", Some(Sure)),
            ("/srv/shop/app.py", "a/shop", "app.py", Some(Sure)),
            (r"C:\agent\Src\Shop\Cart.cs", "a/b", "src/Shop/Cart.cs", Some(Sure)),
            ("/app/src/app.py", "a/shop", "api/src/app.py", Some(Likely)),
            ("/app/app.py", "a/shop", "app.py", Some(AtRoot)),
            ("/app/app.py", "a/shop", "api/app.py", Some(NameOnly)),
            ("/app/app.py", "a/shop", "app/myapp.py", None),
            (cargo, "a/till-core", "src/lib.rs", Some(Sure)),
            (cargo, "a/all", "crates/till-core/src/lib.rs", Some(Sure)),
            (cargo, "a/shop", "src/lib.rs", Some(Doubtful)),
            (module, "acme/till", "cart/cart.go", Some(Sure)),
            (module, "acme/shop", "cart.go", None),
            ("/srv/shop/node_modules/@acme/till/index.js", "a/shop", "index.js", None),
            ("/srv/shop/node_modules/@acme/till/index.js", "a/till", "index.js", Some(Sure)),
            ("/usr/lib/python3.11/json/decoder.py", "a/shop", "shop/decoder.py", None),
            ("/usr/lib/python3.11/queue.py", "a/shop", "shop/queue.py", Some(Doubtful)),
            ("/v/lib/python3.11/site-packages/till/api.py", "a/b", "src/till/api.py", Some(Sure)),
            ("/usr/local/go/src/net/http/server.go", "a/shop", "server.go", None),
            ("vendor/a.php", "a/shop", "vendor/a.php", Some(Doubtful)),
        ] {
            let path_of_frame = PrintedPath::new(&frames(&format!("{printed}:1"))[0]);
            let trust = path_of_frame.fit(repository, path).map(|fit| fit.trust);
            assert_eq!(trust, expected, "{printed} in {repository} as {path}");
            for condition in path_of_frame.narrower(true) {
                let query = new_query(condition);
                assert!(query.tree().is_ok() && !query.is_literal(), "{query}");
            }
        }
    }
}
