//! Links to a file on the forge that its repository comes from.

use aeterna_forge::Kind;
use aeterna_node_api::repos::Repository;
use url::Url;

use super::visitor::Visitor;

pub struct Upstream {
    pub host: String,
    pub link: String,
    /// Endings of the link for one line and for a range of lines, with `{1}` and `{2}` as placeholders for the numbers.
    pub line: &'static str,
    pub range: &'static str,
}

/// Returns `None` unless the host is a well-known or connected forge.
pub async fn of(
    visitor: &Visitor,
    repository: &Repository,
    commit: &str,
    path: &[u8],
) -> Option<Upstream> {
    let mut url = web_url(&repository.url)?;
    let (kind, base) = match Kind::of_host(url.host_str()?) {
        Some(kind) => (kind, "/".to_owned()),
        None => connected(visitor, &mut url, repository.url.starts_with("http")).await?,
    };
    link((kind, &base), &url, commit, path)
}

/// Returns the kind and base path of the connected forge at a URL's host. An SSH URL is rewritten to the forge's scheme, port and
/// base path.
async fn connected(visitor: &Visitor, url: &mut Url, is_web: bool) -> Option<(Kind, String)> {
    let connections = visitor.state.manager.catalog().connections(Some(&visitor.caller.tenant));
    let connections = connections.await.inspect_err(|error| {
        tracing::warn!(%error, "a page is shown without the link to its forge");
    });
    let (kind, forge, base) = connections.ok()?.into_iter().find_map(|connection| {
        let kind = connection.kind.parse::<Kind>().ok().filter(|kind| *kind != Kind::List)?;
        let forge = Url::parse(&connection.url).ok()?;
        let is_same =
            if is_web { forge.origin() == url.origin() } else { forge.host() == url.host() };
        is_same.then_some((kind, forge, connection.server_path))
    })?;
    if !is_web {
        *url = forge.join(&format!("{}{}", base.trim_end_matches('/'), url.path())).ok()?;
    }
    Some((kind, base))
}

/// Converts the URL of a git remote to that of its web page.
pub fn web_url(remote: &str) -> Option<Url> {
    let remote = match remote.split_once(':') {
        Some((host, path)) if !path.starts_with("//") => format!("ssh://{host}/{path}"),
        _ => remote.to_owned(),
    };
    let url = Url::parse(&remote).ok()?;
    let origin = match url.scheme() {
        "http" | "https" => url.origin().ascii_serialization(),
        "ssh" => format!("https://{}", url.host_str()?),
        _ => return None,
    };
    let path = url.path().trim_matches('/');
    let path = path.strip_suffix(".git").unwrap_or(path).trim_end_matches('/');
    Url::parse(&format!("{origin}/{path}")).ok()
}

/// `base` is the path below which the forge is installed.
fn link(
    (kind, base): (Kind, &str),
    repository: &Url,
    commit: &str,
    path: &[u8],
) -> Option<Upstream> {
    let parts: Vec<String> = path.split(|byte| *byte == b'/').map(super::links::value).collect();
    let path = parts.join("/");
    let below = |page: &str| format!("{repository}/{page}/{commit}/{path}");
    let (server, name) = (repository.join(base).ok()?, repository.path().strip_prefix(base));
    let (link, line, range) = match kind {
        Kind::Github => (below("blob"), "#L{1}", "#L{1}-L{2}"),
        Kind::Gitlab => (below("-/blob"), "#L{1}", "#L{1}-{2}"),
        Kind::Gitea => (below("src/commit"), "#L{1}", "#L{1}-L{2}"),
        Kind::Bitbucket => (below("src"), "#lines-{1}", "#lines-{1}:{2}"),
        Kind::BitbucketDc => {
            let name = name?.strip_prefix("scm/").or(name)?;
            let (project, slug) = name.split_once('/')?;
            (
                format!("{server}projects/{project}/repos/{slug}/browse/{path}?at={commit}"),
                "#{1}",
                "#{1}-{2}",
            )
        }
        Kind::Azure => (
            format!("{repository}?path=/{path}&version=GC{commit}"),
            "&line={1}&lineEnd={1}&lineStartColumn=1&lineEndColumn=1000",
            "&line={1}&lineEnd={2}&lineStartColumn=1&lineEndColumn=1000",
        ),
        // Gerrit shows files only with its plugin Gitiles.
        Kind::Gerrit => {
            let name = name?.strip_prefix("a/").or(name)?;
            (format!("{server}plugins/gitiles/{name}/+/{commit}/{path}"), "#{1}", "#{1}")
        }
        Kind::List => return None,
    };
    Some(Upstream { host: repository.host_str()?.to_owned(), link, line, range })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn remote_urls_become_web_urls() {
        let of = |remote: &str| {
            let url = web_url(remote)?;
            Some(link((Kind::of_host(url.host_str()?)?, "/"), &url, "c0", b"a b/#.rs")?.link)
        };
        for (remote, page) in [
            ("https://ann@github.com/o/r.git", "https://github.com/o/r/blob"),
            ("git@gitlab.com:g/s/r.git", "https://gitlab.com/g/s/r/-/blob"),
            ("ssh://git@codeberg.org:2222/o/r", "https://codeberg.org/o/r/src/commit"),
            ("https://bitbucket.org/o/r/", "https://bitbucket.org/o/r/src"),
        ] {
            assert_eq!(of(remote), Some(format!("{page}/c0/a%20b/%23.rs")));
        }
        for remote in ["/srv/git/r", "file:///srv/r", "https://example.com/o/r"] {
            assert_eq!(of(remote), None);
        }
    }
}
