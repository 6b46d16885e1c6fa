//! The texts with which pages, commands and tools show results from pull requests, submodules and manifests.

use aeterna_query::Query;
use aeterna_query::past::is_commit_id;

use super::bytes_of;
use super::origin::PullRequest;
use super::search::SearchResult;

impl SearchResult {
    /// Returns the repository that was searched, which is the parent for a file in a submodule.
    pub fn outer_repository(&self) -> &str {
        self.submodule.as_ref().map_or(&self.repository, |one| &one.repository)
    }

    /// Returns the path from the root of [`Self::outer_repository`].
    pub fn outer_path(&self) -> Vec<u8> {
        let path = bytes_of(&self.path, self.path_base64.as_deref());
        match &self.submodule {
            Some(submodule) if !path.is_empty() => {
                [submodule.path.as_bytes(), path.as_slice()].join(&b'/')
            }
            _ => path,
        }
    }

    /// Returns whether the file is in a submodule. Related and corrected results lack `submodule`, but are at a
    /// commit that the query does not name.
    pub fn is_pinned(&self, query: &Query) -> bool {
        let revision = self.revision();
        let is_at_commit = is_commit_id(revision) && self.commit.starts_with(revision);
        self.submodule.is_some() || is_at_commit && !query.names_past_revision()
    }

    /// Returns the revision at which the file can be read in its own repository.
    pub fn revision(&self) -> &str {
        match self.submodule {
            Some(_) => &self.commit,
            None => {
                self.other_revision.as_ref().or(self.branches.first()).map_or("", String::as_str)
            }
        }
    }

    /// Returns the revision that names the file in its own repository, unless that is the default branch. For a file of
    /// a submodule, it is the abbreviated pinned commit.
    pub fn own_other_revision(&self) -> Option<String> {
        match self.submodule {
            Some(_) => self.branches.first().cloned(),
            None => self.other_revision.clone(),
        }
    }

    /// Describes the matching dependencies of a line, if it has any. The description does not repeat `text`.
    pub fn dependencies_in(&self, line: u64, text: &[u8]) -> Option<String> {
        let all = &self.dependencies;
        let rest = all.iter().skip(all.partition_point(|one| u64::from(one.line) < line));
        let mut found = Vec::from_iter(
            rest.take_while(|one| u64::from(one.line) == line).filter_map(|one| one.beside(text)),
        );
        found.dedup();
        (!found.is_empty()).then(|| found.join("; "))
    }
}

impl PullRequest {
    /// Returns `"TITLE" by AUTHOR URL`. The caller must escape control characters.
    pub fn described(&self) -> String {
        let by = if self.author.is_empty() { "" } else { " by " };
        format!("\"{}\"{by}{} {}", self.title, self.author, self.url)
    }
}
