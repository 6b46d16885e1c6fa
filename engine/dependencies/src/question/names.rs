//! Decides which packages a question is about, and which others its name may mean.

use super::Question;
use super::syntax::ANY_START;
use crate::Ecosystem;

/// Maximum number of shorter paths that are tried for a Go package.
const MAX_PARENTS: usize = 6;

impl Question {
    pub(crate) fn is_about(&self, ecosystem: Ecosystem, package: &str) -> bool {
        if self.ecosystem.is_some_and(|asked| asked != ecosystem) {
            return false;
        }
        match ecosystem {
            _ if self.is_partial => has_last_part(package, &self.name),
            // A package URL may have lost the capitals.
            Ecosystem::Go => [package, without_major_version(package)]
                .iter()
                .any(|module| module.eq_ignore_ascii_case(&self.name)),
            Ecosystem::Npm => is_written_as(package, &self.name),
            Ecosystem::Python | Ecosystem::Cargo => {
                let initial =
                    |name: &str| name.bytes().next().map(|byte| byte.to_ascii_lowercase());
                initial(package) == initial(&self.name)
                    && ecosystem.normalize(package) == ecosystem.normalize(&self.name)
            }
            Ecosystem::Actions => is_action(package, &self.name),
            Ecosystem::Docker => is_image(package, &self.name),
            Ecosystem::Maven => {
                let Some((group, artifact)) = package.split_once(':') else { return false };
                let asked = self.name.split_once(':').unwrap_or((group, &self.name));
                // An unresolved property may stand for the group or for Scala's version.
                (group == asked.0 || group.contains('$'))
                    && match artifact.split_once("_$") {
                        Some((stem, _)) => asked.1.rsplit_once('_').is_some_and(|at| at.0 == stem),
                        None => is_written_as(artifact, asked.1),
                    }
            }
        }
    }

    /// Whether the name can mean nothing but the package that has it.
    pub fn is_unambiguous(&self) -> bool {
        match (self.ecosystem, self.name.split_once(':')) {
            (Some(Ecosystem::Npm | Ecosystem::Python | Ecosystem::Cargo), _) => true,
            // `nginx:alpine` is an image.
            (named, Some((group, _))) => named.is_some() || group.contains('.'),
            (_, None) => self.is_partial || self.name.starts_with('@'),
        }
    }

    /// The questions for the packages that the name may mean if none has it: those with this last part, the artifact in
    /// other groups, or the modules that may contain a Go package.
    pub fn relatives(&self) -> Vec<String> {
        let parents = std::iter::successors(parent(&self.name), |path| parent(path));
        let mut names = Vec::from_iter(parents.take(MAX_PARENTS).map(str::to_owned));
        match self.name.split_once(':') {
            _ if self.is_partial || self.name.starts_with('@') => {}
            Some((_, artifact)) if self.is_unambiguous() => names.push(artifact.to_owned()),
            Some((image, _)) => names.push(image.to_owned()),
            None => names.push(format!("{ANY_START}{}", self.name)),
        }
        // Other spellings of a group and of a scope.
        if !self.is_unambiguous() {
            if let Some((owner, name)) = self.name.split_once('/') {
                names.push(format!("{owner}:{name}"));
                names.push(format!("@{owner}/{name}"));
            } else if let Some((group, artifact)) = self.name.rsplit_once('.') {
                names.push(format!("{group}:{artifact}"));
            }
        }
        let all = names.iter().map(|name| self.with_name(name));
        all.filter(|text| Self::parse(text).is_ok()).collect()
    }
}

/// Returns an import path without its last part. A host alone is rarely a module.
fn parent(path: &str) -> Option<&str> {
    let (parent, _) = path.rsplit_once('/')?;
    parent.split_once('/')?.0.contains('.').then_some(parent)
}

/// A module without the `/v4` or `.v3` at its end.
fn without_major_version(module: &str) -> &str {
    let start = module.trim_end_matches(|c: char| c.is_ascii_digit());
    let separator = if module.starts_with("gopkg.in/") { ".v" } else { "/v" };
    match start.strip_suffix(separator) {
        Some(path) if start.len() < module.len() => path,
        _ => module,
    }
}

/// Whether a package, its scope or its group ends with `part`.
fn has_last_part(package: &str, part: &str) -> bool {
    let ends = |name: &str, separators: &[char]| {
        let halves = name.len().checked_sub(part.len()).and_then(|at| name.split_at_checked(at));
        halves.is_some_and(|(start, end)| {
            end.eq_ignore_ascii_case(part) && (start.is_empty() || start.ends_with(separators))
        })
    };
    let scope = package.strip_prefix('@').and_then(|scoped| scoped.split_once('/'));
    [package, without_major_version(package)].iter().any(|name| ends(name, &['/', ':']))
        || scope.or_else(|| package.split_once(':')).is_some_and(|parts| ends(parts.0, &['.']))
}

/// Advisories capitalise names that are in lower case, as in "Lodash".
fn is_written_as(package: &str, asked: &str) -> bool {
    package == asked || package.bytes().eq(asked.bytes().map(|byte| byte.to_ascii_lowercase()))
}

/// `owner/repository` includes the actions in its folders.
fn is_action(package: &str, asked: &str) -> bool {
    package.split_at_checked(asked.len()).is_some_and(|(start, rest)| {
        asked.contains('/')
            && start.eq_ignore_ascii_case(asked)
            && (rest.is_empty() || rest.starts_with('/'))
    })
}

/// An image may come from any registry or mirror, so the end of its path decides.
fn is_image(package: &str, asked: &str) -> bool {
    let path = |name: &str| match Ecosystem::Docker.normalize(name) {
        short if short.contains('/') => short,
        official => format!("library/{official}"),
    };
    let asked = if asked.contains('/') { path(asked) } else { asked.to_ascii_lowercase() };
    // An unresolved variable may end with the slash.
    path(package)
        .strip_suffix(&asked)
        .is_some_and(|rest| rest.is_empty() || rest.ends_with(['/', '}']))
}

/// An image's name without the parts that Docker implies.
pub(crate) fn short_image(name: &str) -> &str {
    let hosts = ["docker.io/", "index.docker.io/", "registry-1.docker.io/"];
    let path = hosts.iter().find_map(|host| name.strip_prefix(host)).unwrap_or(name);
    path.strip_prefix("library/").unwrap_or(path)
}
