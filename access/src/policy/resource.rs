//! The resources that policies apply to, with their attributes.

use url::Url;
use uuid::Uuid;

use crate::action::ResourceKind;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resource<'a> {
    Repository(RepositoryAttributes<'a>),
    Request(RequestAttributes<'a>),
    Tenant(&'a str),
    Cluster,
}

/// A repository as policies see it. Its `owner` is the part of the name before the first `/`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RepositoryAttributes<'a> {
    /// For a part of a large repository, the id of the whole repository.
    pub id: Uuid,
    pub tenant: &'a str,
    /// `owner/name`.
    pub name: &'a str,
    /// Earlier names, whose restrictions still apply.
    pub former_names: &'a [String],
    /// Whether anyone may read the repository at its origin.
    pub public: bool,
    pub fork: bool,
    /// Whether the repository is archived at its origin.
    pub archived: bool,
    /// Topics on the forge, in lower case.
    pub topics: &'a [String],
    /// Description on the forge; may be empty.
    pub description: &'a str,
    /// Name of the default branch; empty while unknown.
    pub default_branch: &'a str,
}

impl RepositoryAttributes<'_> {
    /// The id of a repository that only a forge has so far.
    pub const NOT_ADDED: Uuid = Uuid::nil();
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RequestAttributes<'a> {
    /// `None` while the request is being created.
    pub id: Option<Uuid>,
    pub tenant: &'a str,
    pub url: &'a str,
    pub host: &'a str,
    pub requested_by: &'a str,
}

impl Resource<'_> {
    pub fn kind(&self) -> ResourceKind {
        match self {
            Self::Repository(_) => ResourceKind::Repository,
            Self::Request(_) => ResourceKind::Request,
            Self::Tenant(_) => ResourceKind::Tenant,
            Self::Cluster => ResourceKind::Cluster,
        }
    }
}

/// Returns the host of a repository's URL as policies see it; empty for a path.
pub fn host_of(url: &str) -> String {
    let parsed = Url::parse(url).ok();
    let host = match parsed.as_ref().and_then(Url::host_str) {
        Some(host) => host,
        None if url.starts_with('/') || url.contains("://") => "",
        // `user@host:path`, where the host may be in brackets.
        None => {
            let authority = url.split_once(':').map_or("", |(authority, _)| authority);
            authority.rsplit('@').next().unwrap_or_default().trim_matches(['[', ']'])
        }
    };
    host.to_ascii_lowercase()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn policies_see_the_host_of_every_kind_of_url() {
        for (url, host) in [
            ("https://Example.com:8443/a/b", "example.com"),
            ("ssh://git@Example.com/a/b", "example.com"),
            ("git@Example.com:a b/c", "example.com"),
            ("[example.com]:a@b c", "example.com"),
            ("example.com:a b", "example.com"),
            ("/srv/git/a:b", ""),
            ("file:///srv/git/a", ""),
        ] {
            assert_eq!(host_of(url), host, "{url}");
        }
    }
}
