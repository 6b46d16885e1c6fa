//! Recognises the kind of a forge by its answers to requests without a credential. A password that is sent to the wrong
//! path counts as a failed sign-in, and a few of these lock an account.

use percent_encoding::percent_decode_str;
use reqwest::header::{HeaderMap, WWW_AUTHENTICATE};
use serde_json::Value;

use super::address::{Address, Kind};
use super::error::ForgeError;
use super::http::{ClientOptions, GERRIT_PREFIX, Http};

/// What a server reveals about the API at an address.
#[derive(Clone, Debug)]
pub enum Evidence {
    /// It answers as this kind of forge does.
    Recognised,
    /// It wants a credential, and does not show what it is.
    Guarded,
    /// It does not have this API.
    Absent(ForgeError),
}

/// Checks whether the server at an address is of the address's kind. No credential is sent.
///
/// # Errors
/// Fails if the server cannot or may not be contacted.
pub async fn probe(address: &Address, public_only: bool) -> Result<Evidence, ForgeError> {
    let http = Http::new(address, ClientOptions { public_only, ..ClientOptions::default() })?;
    let owner =
        percent_decode_str(address.owner.as_deref().unwrap_or_default()).decode_utf8_lossy();
    let mut evidence = None;
    for (path, query) in requests(address.kind, &owner) {
        let (headers, body) = http.inspect(&http.url(&path, query)).await?;
        let is_marked = has_mark(address.kind, &headers);
        let error = match body {
            Ok(Some(body)) if has_shape(address.kind, &body) => return Ok(Evidence::Recognised),
            Ok(Some(_)) => http.unexpected(&path, format!("not the API of {}", address.kind)),
            Ok(None) => http.unexpected(&path, "404 Not Found".to_owned()),
            Err(ForgeError::SignIn { message, .. }) if is_marked || is_gitea(address, &message) => {
                return Ok(Evidence::Recognised);
            }
            Err(ForgeError::SignIn { .. } | ForgeError::Limited { .. }) => {
                return Ok(Evidence::Guarded);
            }
            Err(error) => error,
        };
        evidence.get_or_insert(error);
    }
    // A list has no API, so any URL may be one.
    Ok(evidence.map_or(Evidence::Guarded, Evidence::Absent))
}

type Request<'a> = (Vec<&'a str>, &'static [(&'static str, &'static str)]);

/// Returns the requests to try. Those without the owner come first, because forges answer 404 for private owners.
fn requests(kind: Kind, owner: &str) -> Vec<Request<'_>> {
    const ONE: &[(&str, &str)] = &[("limit", "1"), ("per_page", "1")];
    const NONE: &[(&str, &str)] = &[];
    const ONE_PROJECT: &[(&str, &str)] = &[("n", "1")];
    let (first, second) = match kind {
        Kind::Github => (vec!["meta"], vec!["users", owner]),
        Kind::Gitlab => (vec!["projects"], vec!["groups", owner, "projects"]),
        Kind::BitbucketDc => (vec!["repos"], vec!["projects", owner, "repos"]),
        Kind::Gitea => return vec![(vec!["repos", "search"], ONE)],
        Kind::Bitbucket => return vec![(vec!["repositories", owner], ONE)],
        Kind::Azure => {
            let owner = owner.split('/').filter(|part| !part.is_empty());
            return vec![(owner.chain(["_apis", "git", "repositories"]).collect(), NONE)];
        }
        // Single sign-on in front of Gerrit usually covers everything but `a/`.
        Kind::Gerrit => {
            let paths = [vec!["projects", ""], vec!["a", "projects", ""]];
            return paths.into_iter().map(|path| (path, ONE_PROJECT)).collect();
        }
        Kind::List => return Vec::new(),
    };
    let paths = [first].into_iter().chain((!owner.is_empty()).then_some(second));
    paths.map(|path| (path, ONE)).collect()
}

fn has_shape(kind: Kind, body: &[u8]) -> bool {
    let json: Value = serde_json::from_slice(body).unwrap_or_default();
    match kind {
        Kind::Github => {
            json["login"].is_string() || json["verifiable_password_authentication"].is_boolean()
        }
        Kind::Gitlab => json.is_array(),
        Kind::Gitea => json.get("data").is_some(),
        Kind::Bitbucket | Kind::BitbucketDc => json["values"].is_array(),
        Kind::Azure => json["value"].is_array(),
        Kind::Gerrit => body.starts_with(GERRIT_PREFIX),
        Kind::List => false,
    }
}

/// Returns whether a refusal has a header that only this kind of forge sends.
fn has_mark(kind: Kind, headers: &HeaderMap) -> bool {
    let has = |names: &[&str]| names.iter().any(|name| headers.contains_key(*name));
    match kind {
        Kind::Github => has(&["x-github-enterprise-version", "x-github-request-id"]),
        Kind::Gitlab => has(&["x-gitlab-meta"]),
        Kind::BitbucketDc => has(&["x-arequestid"]),
        Kind::Azure => has(&["x-tfs-processid", "x-vss-e2eid"]),
        Kind::Gerrit => {
            let mut challenges = headers.get_all(WWW_AUTHENTICATE).iter();
            challenges.any(|one| one.to_str().is_ok_and(|one| one.contains("Gerrit")))
        }
        Kind::Gitea | Kind::Bitbucket | Kind::List => false,
    }
}

/// Gitea has no header of its own, but a message for `REQUIRE_SIGNIN_VIEW`.
fn is_gitea(address: &Address, message: &str) -> bool {
    address.kind == Kind::Gitea && message.starts_with("Only signed in user")
}

#[cfg(test)]
mod tests {
    use super::super::testing::FakeForge;
    use super::*;

    #[tokio::test]
    async fn a_forge_is_recognised_by_its_answer_or_by_its_refusal() {
        const SIGN_IN: &str = r#"{"message":"Only signed in user is allowed to call APIs."}"#;
        const GITHUB: &str = "/api/v3/meta?limit=1&per_page=1";
        let server = FakeForge::start_with(
            &[
                ("/api/v1/repos/search?limit=1&per_page=1", 403, SIGN_IN),
                (GITHUB, 401, "{}"),
                ("/api/v4/projects?limit=1&per_page=1", 200, "<html>"),
                ("/rest/api/1.0/repos?limit=1&per_page=1", 200, r#"{"values":[]}"#),
                ("/projects/?n=1", 302, ""),
                ("/a/projects/?n=1", 401, ""),
            ],
            &[(GITHUB, "x-github-enterprise-version: 3.17.0")],
        )
        .await;
        for (kind, expected) in [
            (Kind::Gitea, "Recognised"),
            (Kind::Github, "Recognised"),
            (Kind::BitbucketDc, "Recognised"),
            (Kind::Gerrit, "Guarded"),
            (Kind::Gitlab, "Absent"),
            (Kind::Azure, "Absent"),
        ] {
            let address = Address::new(kind, &server.url, true).unwrap();
            let evidence = format!("{:?}", probe(&address, false).await.unwrap());
            assert!(evidence.starts_with(expected), "{kind}: {evidence}");
        }
    }
}
