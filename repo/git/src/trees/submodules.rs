//! Reads `.gitmodules`, and the remote that its relative URLs refer to.

use std::path::Path;

use aeterna_repo_model::git::Location;

use crate::fetching::local::open_isolated;

/// Limits on a `.gitmodules`, whose parser has none, and keeps every word and space.
const MAX_SECTIONS: usize = 10_000;
const MAX_SPACES: usize = 200_000;

/// An entry of `.gitmodules`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeclaredSubmodule {
    pub path: Vec<u8>,
    /// The URL as it is written, which may contain a password.
    pub url: String,
    /// `.` stands for the branch of the parent.
    pub branch: Option<String>,
}

/// Returns the entries that have a URL and a valid path; nothing if the text is malformed or beyond a limit.
pub fn declared_submodules(gitmodules: &[u8]) -> Vec<DeclaredSubmodule> {
    if memchr::memchr_iter(b'[', gitmodules).count() > MAX_SECTIONS
        || gitmodules.iter().filter(|byte| byte.is_ascii_whitespace()).count() > MAX_SPACES
    {
        return Vec::new();
    }
    // Unlike reading a repository's configuration, this follows no `include`.
    let file = gix::submodule::File::from_bytes(gitmodules, None, &gix::config::File::default());
    let Ok(file) = file else { return Vec::new() };
    // A branch becomes a glob, which must not select or exclude others.
    let is_name = |branch: &String| {
        crate::check_glob(branch).is_ok() && !branch.contains(['*', '?', '[', '!', '\\'])
    };
    let entry = |name| {
        let url = file.config().string_by("submodule", Some(name), "url")?.to_string();
        let branch = file.config().string_by("submodule", Some(name), "branch");
        let branch = branch.map(|branch| branch.to_string()).filter(is_name);
        Some(DeclaredSubmodule { path: file.path(name).ok()?.to_vec(), url, branch })
    };
    file.names().filter_map(entry).collect()
}

/// Returns the remote `origin` of a local repository, or else its first remote. Blocks.
pub fn cloned_from(path: &Path) -> Option<Location> {
    let repository = open_isolated(path).ok()?;
    let config = repository.config_snapshot();
    let url = config.string("remote.origin.url").map(|url| url.to_string()).or_else(|| {
        let mut remotes = config.plumbing().sections_by_name("remote")?;
        remotes.find_map(|section| section.values("url").first().map(|url| url.to_string()))
    })?;
    Location::parse(&url).or_else(|| Location::parse(path.to_str()?)?.join(&url))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_beyond_a_limit_has_no_entries() {
        let entry =
            |number| format!("[submodule \"{number}\"]\n\tpath = {number}\n\turl = ../{number}\n");
        let text: String = (0..2_000).map(entry).collect();
        assert_eq!(declared_submodules(text.as_bytes()).len(), 2_000);
        for more in ["[a]".repeat(MAX_SECTIONS), "a\n".repeat(MAX_SPACES)] {
            assert!(declared_submodules(format!("{text}{more}").as_bytes()).is_empty());
        }
    }
}
