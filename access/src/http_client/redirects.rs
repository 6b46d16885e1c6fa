//! The redirects that a client with a credential may follow.
//!
//! reqwest's own rule only removes `Authorization` and cookies. It would send a token in another header, or a secret in
//! the body, to any server that a redirect names.

use reqwest::ClientBuilder;
use reqwest::redirect::Policy;
use url::Url;

const MAX_REDIRECTS: usize = 10;

#[derive(Debug, thiserror::Error)]
pub enum RefusedRedirect {
    /// The origin of the target. Its path and query may hold a secret.
    #[error(
        "it redirects to {0}, but credentials follow a redirect only to the same host over HTTPS; if that is the \
         right server, configure its address"
    )]
    Elsewhere(String),
    #[error("it redirects more than {MAX_REDIRECTS} times")]
    TooMany,
}

/// Lets a client follow redirects within a server, and to HTTPS on the same host. Others fail with a [`RefusedRedirect`].
pub fn follow_on_same_host(builder: ClientBuilder) -> ClientBuilder {
    let policy = Policy::custom(|attempt| match check(attempt.previous(), attempt.url()) {
        Ok(()) => attempt.follow(),
        Err(refused) => attempt.error(refused),
    });
    #[allow(clippy::disallowed_methods, reason = "this is the rule for all clients")]
    builder.redirect(policy)
}

fn check(asked: &[Url], next: &Url) -> Result<(), RefusedRedirect> {
    if asked.len() > MAX_REDIRECTS {
        return Err(RefusedRedirect::TooMany);
    }
    if asked.last().is_some_and(|last| is_same_server(last, next)) {
        return Ok(());
    }
    Err(RefusedRedirect::Elsewhere(next.origin().ascii_serialization()))
}

/// A certificate proves the host on any port. Without one, another port may belong to anybody on that machine.
fn is_same_server(from: &Url, to: &Url) -> bool {
    if to.scheme() == "https" {
        return from.host() == to.host();
    }
    from.origin() == to.origin()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn url(text: &str) -> Url {
        Url::parse(text).unwrap()
    }

    #[test]
    fn a_redirect_keeps_the_host_and_the_encryption() {
        for (from, to, is_followed) in [
            ("https://a.test/x", "https://A.test:443/y", true),
            ("https://a.test:8200", "https://a.test:8300", true),
            ("http://a.test", "https://a.test", true),
            ("http://a.test/x", "http://a.test/y", true),
            ("https://a.test", "http://a.test", false),
            ("https://a.test:8200", "http://a.test:8200", false),
            ("http://a.test:8200", "http://a.test:8300", false),
            ("https://a.test", "https://b.a.test", false),
            ("https://a.test", "https://a.test@b.test", false),
            ("http://a.test", "https://b.test", false),
        ] {
            assert_eq!(check(&[url(from)], &url(to)).is_ok(), is_followed, "{from} to {to}");
        }
        let upgraded = [url("http://a.test"), url("https://a.test")];
        check(&upgraded, &url("http://a.test")).unwrap_err();
        let circle = vec![url("https://a.test"); MAX_REDIRECTS + 1];
        assert!(matches!(check(&circle, &circle[0]), Err(RefusedRedirect::TooMany)));
    }

    #[test]
    fn a_refusal_shows_only_the_origin() {
        let refused =
            check(&[url("https://a.test")], &url("http://me:secret@b.test/secret?secret"));
        let refused = refused.unwrap_err().to_string();
        assert!(refused.contains("http://b.test,") && !refused.contains("secret"), "{refused}");
    }
}
