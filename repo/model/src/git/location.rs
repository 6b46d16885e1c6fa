//! The URLs in git's configuration and in `.gitmodules`: resolves relative ones, and compares their spellings.

use url::Url;

use super::percent::decode;
use super::ssh_url::split_scp;
use super::{GitConfig, RemoteUrl, place, without_port};

/// PostgreSQL cannot index much longer texts.
const MAX_BYTES: usize = 2_000;
/// Folders that only some URLs of a repository have: the home folder of ssh, and those of Bitbucket and Azure DevOps.
/// The catalog's index `codesearch_repositories_url_path` removes the same.
const OPTIONAL_FOLDERS: [&str; 4] = ["/~/", "/scm/", "/_git/", "/v3/"];

/// An absolute URL or path of a repository. Neither the disk nor the network is consulted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Location {
    url: String,
    /// Empty for a local path.
    host: String,
    /// The port of HTTP. Those of other protocols say nothing about the forge.
    port: Option<u16>,
    path: String,
}

impl Location {
    /// Returns `None` for a relative or malformed URL, and for an unsupported protocol.
    pub fn parse(text: &str) -> Option<Self> {
        let location = match text.strip_prefix("file://") {
            Some(path) => Self::local(&String::from_utf8(decode(path)).ok()?),
            None => Self::local(text).or_else(|| Self::remote(text)),
        };
        location.filter(|one| one.url.len() <= MAX_BYTES && !one.url.contains(char::is_control))
    }

    fn local(path: &str) -> Option<Self> {
        let url = path.trim_end_matches('/');
        let url = url.strip_suffix("/.git").unwrap_or(url);
        url.starts_with('/').then(|| Self {
            url: url.to_owned(),
            host: String::new(),
            port: None,
            path: path_of(url.strip_suffix(".git").unwrap_or(url)),
        })
    }

    fn remote(text: &str) -> Option<Self> {
        let (text, port) = match Url::parse(text) {
            // The server does not speak git's own protocol.
            Ok(url) if url.scheme() == "git" => {
                (format!("https://{}{}", url.host_str()?, url.path()), None)
            }
            Ok(mut url) if matches!(url.scheme(), "http" | "https") => {
                url.set_password(None).and(url.set_username("")).ok()?;
                (url.to_string(), Some(url.port().unwrap_or_default()))
            }
            _ => (text.to_owned(), None),
        };
        let config =
            GitConfig { allow_local_paths: false, allow_http: true, ..GitConfig::default() };
        let parsed = RemoteUrl::parse(&text, &config).ok()?;
        let url = parsed.to_string();
        let host = without_port(&place(&url)?).split_once('/')?.0.to_owned();
        (!host.is_empty()).then(|| Self { url, host, port, path: path_of(&parsed.key()) })
    }

    /// Resolves a URL that starts with `./` or `../` as git does, except that it cannot leave the host.
    pub fn join(&self, mut relative: &str) -> Option<Self> {
        if !relative.starts_with("./") && !relative.starts_with("../") {
            return None;
        }
        let root = match self.url.split_once("://") {
            _ if self.is_local() => 1,
            Some((_, rest)) => self.url.len() - rest.len() + rest.find('/')? + 1,
            None => self.url.len() - split_scp(&self.url)?.1.len(),
        };
        let (root, path) = self.url.split_at_checked(root)?;
        let mut folders: Vec<&str> = path.split('/').collect();
        while let Some((step @ ("." | ".."), rest)) = relative.split_once('/') {
            if step == ".." {
                folders.pop()?;
            }
            relative = rest;
        }
        folders.push(relative);
        Self::parse(&format!("{root}{}", folders.join("/"))).filter(|one| one.host == self.host)
    }

    /// Returns the URL, without a password or token.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// Returns the part that all spellings have in common, apart from its case.
    pub fn path(&self) -> &str {
        &self.path
    }

    pub fn is_local(&self) -> bool {
        self.host.is_empty()
    }

    /// Returns whether both are likely to name one repository. This is too lenient to decide on permissions.
    pub fn matches(&self, other: &Self) -> bool {
        self.host == other.host
            && self.port.zip(other.port).is_none_or(|(one, other)| one == other)
            && self.path.eq_ignore_ascii_case(&other.path)
    }
}

fn path_of(key: &str) -> String {
    let remove = |key: String, folder: &&str| key.replace(*folder, "/");
    let key = OPTIONAL_FOLDERS.iter().fold(format!("{}/", key.replace("://", "")), remove);
    key.trim_start_matches(|c| c != '/').trim_end_matches('/').to_owned()
}

#[cfg(test)]
mod tests {
    use super::Location;

    fn at(url: &str) -> Location {
        Location::parse(url).expect(url)
    }

    #[test]
    fn relative_urls_start_at_the_parent_and_stay_on_its_host() {
        for (parent, url, expected) in [
            ("https://example.com/a/b.git", "../c.git", Some("https://example.com/a/c.git")),
            ("https://example.com/a/b/", "./../../x/c/", Some("https://example.com/x/c")),
            ("https://example.com/a/b", "./c", Some("https://example.com/a/b/c")),
            ("https://example.com/a/b", "./", Some("https://example.com/a/b")),
            ("git@example.com:a/b", "../../x/c", Some("git@example.com:x/c")),
            ("git@example.com:a/b c", "../../x/c", Some("git@example.com:x/c")),
            ("file:///srv/a/b", "../c.git", Some("/srv/a/c.git")),
            ("https://example.com/a/b", "../../../example.org/c", None),
            ("https://example.com/a/b", "../../../../../srv/c", None),
            ("https://example.com/a/b", "c", None),
        ] {
            assert_eq!(at(parent).join(url), expected.map(at), "{parent} {url}");
        }
    }

    #[test]
    fn spellings_of_one_repository_match() {
        let https = at("https://example.com/acme/lib");
        for same in [
            "http://EXAMPLE.com/Acme/Lib.git/",
            "git@example.com:acme/lib.git",
            "ssh://git@ssh.example.com:443/acme/lib",
            "git://example.com:9418/acme/lib.git",
            "https://example.com/scm/acme/lib.git",
            "https://example.com/acme/_git/lib",
        ] {
            assert!(https.matches(&at(same)), "{same}");
        }
        for other in [
            "https://example.org/acme/lib",
            "https://example.com:3000/acme/lib",
            "https://example.com/acme/lib.wiki.git",
            "/acme/lib",
        ] {
            assert!(!https.matches(&at(other)), "{other}");
        }
    }

    #[test]
    fn secrets_are_removed_and_other_forms_refused() {
        assert_eq!(at("https://ann:secret@example.com/a").url(), "https://example.com/a");
        for url in ["", "/", "lib", "../lib", "ext::true", "--help", "file:///a%0A", "ftp://a/b"] {
            assert_eq!(Location::parse(url), None, "{url}");
        }
    }
}
