//! Normalises the URLs of a repository on a forge to a single string, regardless of protocol and spelling.

use std::net::IpAddr;

use super::percent::decode;

/// Replaces all ssh ports, as they are unrelated to the HTTP port of a forge.
const SSH: &str = "ssh";
/// Prefixes of the hosts that forges use for ssh on port 443: `ssh.github.com`, `altssh.gitlab.com`.
const SSH_HOSTS: [&str; 2] = ["ssh.", "altssh."];

/// Returns the location of a repository, such as `git.example.com/acme/app` or
/// `git.example.com:3000/acme/app`, in lower case, as forges ignore case. `None` for local folders
/// and documents.
pub fn place(url: &str) -> Option<String> {
    let (scheme, authority, path) = match url.split_once("://") {
        Some((scheme, rest)) => {
            let (authority, path) = rest.split_once('/')?;
            (scheme.to_ascii_lowercase(), authority, path)
        }
        None => {
            // An IPv6 address, as in `[::1]:path`.
            let colon = url.find("]:").map_or_else(|| url.find(':'), |at| Some(at + 1))?;
            (SSH.to_owned(), &url[..colon], &url[colon + 1..])
        }
    };
    let is_ssh = scheme.contains(SSH);
    if authority.contains('/') || !(is_ssh || scheme == "http" || scheme == "https") {
        return None;
    }
    let authority = authority.rsplit_once('@').map_or(authority, |(_, host)| host);
    let (host, port) = match authority.rsplit_once(':') {
        Some((host, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => (host, port),
        _ => (authority, ""),
    };
    let host = host_of(host, is_ssh);
    let port = match port {
        _ if is_ssh => SSH,
        "80" if scheme == "http" => "",
        "443" if scheme == "https" => "",
        port => port,
    };
    let path = path_of(path);
    let colon = if port.is_empty() { "" } else { ":" };
    (!path.is_empty()).then(|| format!("{host}{colon}{port}/{path}"))
}

pub fn without_port(place: &str) -> String {
    let (authority, path) = place.split_once('/').unwrap_or((place, ""));
    let host = match authority.rsplit_once(':') {
        Some((host, _)) if !authority.ends_with(']') => host,
        _ => authority,
    };
    format!("{host}/{path}")
}

/// Returns the host and port of a URL, formatted like the beginning of a [`place`].
pub fn authority(url: &str) -> Option<String> {
    let place = place(&format!("{}/x", url.trim_end_matches('/')))?;
    place.split_once('/').map(|(authority, _)| authority.to_owned())
}

/// Combines a repository's forge with its id on that forge. The result stays the same when the repository is renamed.
pub fn identity(place: &str, name: &str, forge_id: &str) -> String {
    let forge = place.strip_suffix(&name.to_lowercase());
    let forge = forge.or_else(|| place.split_once('/').map(|(host, _)| host)).unwrap_or(place);
    format!("{}/#{forge_id}", forge.trim_end_matches('/'))
}

fn host_of(host: &str, is_ssh: bool) -> String {
    let host = host.trim_end_matches('.').to_ascii_lowercase();
    let address = host.trim_matches(['[', ']']).parse::<IpAddr>();
    if host == "localhost" || address.is_ok_and(|address| address.is_loopback()) {
        return "localhost".to_owned();
    }
    if is_ssh && let Some(plain) = SSH_HOSTS.iter().find_map(|prefix| host.strip_prefix(prefix)) {
        return plain.to_owned();
    }
    host
}

fn path_of(path: &str) -> String {
    let path = String::from_utf8_lossy(&decode(path)).to_lowercase();
    let mut parts = Vec::new();
    for part in path.split('/') {
        match part {
            "" | "." | "~" => {}
            ".." => drop(parts.pop()),
            part => parts.push(part),
        }
    }
    let path = parts.join("/");
    path.strip_suffix(".git").unwrap_or(&path).trim_end_matches('/').to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_urls_of_a_repository_have_one_place() {
        for url in [
            "https://git.example.com/acme/app",
            "https://git.example.com/Acme/App.git",
            "http://GIT.example.com:80//acme/./app.git/",
            "https://git.example.com./%61cme/app",
        ] {
            assert_eq!(place(url).as_deref(), Some("git.example.com/acme/app"), "{url}");
        }
        for url in [
            "git@git.example.com:acme/app.git",
            "ssh://git@git.example.com:2222/acme/app",
            "ssh://git.example.com/~/Acme/app",
            "ssh://git@ssh.git.example.com:443/acme/app.git",
        ] {
            let place = place(url).unwrap();
            assert_eq!(without_port(&place), "git.example.com/acme/app", "{url}");
        }
        let local =
            ["http://127.0.0.1:3000/a/b", "http://localhost:3000/a/b", "http://[::1]:3000/a/b"];
        assert!(local.iter().all(|url| place(url).as_deref() == Some("localhost:3000/a/b")));
        assert_eq!(
            place("git@[::2]:a/b").map(|place| without_port(&place)).as_deref(),
            Some("[::2]/a/b")
        );
    }

    #[test]
    fn a_forge_has_the_authority_of_its_places() {
        for (url, expected) in [
            ("https://Git.example.com", "git.example.com"),
            ("https://git.example.com:443/code/acme/", "git.example.com"),
            ("http://127.0.0.1:3000/acme", "localhost:3000"),
        ] {
            assert_eq!(authority(url).as_deref(), Some(expected), "{url}");
        }
        assert_eq!(authority("/srv/acme"), None);
    }

    #[test]
    fn other_repositories_have_other_places() {
        let first = place("https://git.example.com/acme/app");
        for url in [
            "https://git.example.com:3000/acme/app",
            "https://example.com/acme/app",
            "https://git.example.com/acme/app2",
        ] {
            assert_ne!(place(url), first, "{url}");
        }
        for url in [
            "/srv/acme/app",
            "documents://issues/7",
            "file:///srv/acme/app",
            "https://git.example.com",
            "https://git.example.com/",
        ] {
            assert_eq!(place(url), None, "{url}");
        }
    }

    #[test]
    fn a_repository_keeps_its_identity_when_it_is_renamed() {
        let of = |url: &str, name| identity(&place(url).unwrap(), name, "7");
        let first = of("https://example.com/code/Acme/app.git", "Acme/app");
        assert_eq!(first, "example.com/code/#7");
        assert_eq!(of("https://example.com/code/acme/shop.git", "acme/shop"), first);
        assert_eq!(of("https://example.com:81/elsewhere.git", "acme/shop"), "example.com:81/#7");
    }
}
