//! Selects the credential for a remote, and decides which hosts receive it.

use aeterna_access::credential::{Login, LoginSecret};
use gix::credentials::helper::Action;
use gix::credentials::protocol::{Context, Outcome};
use gix::sec::identity::Account;
use url::Url;

use super::RemoteUrl;

/// User name for git with an API token of Bitbucket Cloud. The API expects the e-mail address
/// instead, which git must not send.
const BITBUCKET_API_TOKEN: &str = "x-bitbucket-api-token-auth";

#[derive(Clone, Copy, Debug)]
pub struct Remote<'a> {
    pub url: &'a RemoteUrl,
    /// Credential to send if the host asks for authentication.
    pub login: Option<&'a Login>,
    pub public_only: bool,
}

impl<'a> Remote<'a> {
    pub fn new(url: &'a RemoteUrl) -> Self {
        Self { url, login: None, public_only: false }
    }
}

/// Answers a request for credentials. Only the credential's own host gets an answer; redirect targets on other hosts do
/// not.
pub(super) fn answer(remote: &Remote<'_>, action: Action) -> Option<Outcome> {
    let (Action::Get(asked), RemoteUrl::Http(url)) = (action, remote.url) else { return None };
    let LoginSecret::Basic { user, password } = &remote.login?.secret else { return None };
    let asked = Url::parse(std::str::from_utf8(&asked.url?).ok()?).ok()?;
    let is_bitbucket = url.host_str() == Some("bitbucket.org");
    let user = if is_bitbucket && user.contains('@') { BITBUCKET_API_TOKEN } else { user };
    is_same_host(url, &asked).then(|| Outcome {
        identity: Account {
            username: user.to_owned(),
            password: password.expose().to_owned(),
            oauth_refresh_token: None,
        },
        next: Context::default().into(),
    })
}

pub(super) fn advice(remote: &Remote<'_>) -> String {
    match remote.login {
        Some(Login { secret: LoginSecret::Withheld { reason }, .. }) => reason.clone(),
        Some(Login { prefix, .. }) => format!(
            "it does not accept the credential {prefix}; replace its secret with `aeterna credential rotate {prefix}`"
        ),
        None => {
            let prefix = remote.url.address().map(|address| {
                let owner =
                    address.path.trim_start_matches('/').split('/').next().unwrap_or_default();
                let port = address.port.map(|port| format!(":{port}")).unwrap_or_default();
                format!("{}{port}/{owner}", address.host)
            });
            let prefix = prefix.unwrap_or_default();
            format!("give the server a credential: `aeterna credential add {prefix}`")
        }
    }
}

fn is_same_host(url: &Url, asked: &Url) -> bool {
    // An http:// URL may redirect to https:// on the same host.
    let is_upgrade = url.scheme() == "http" && asked.scheme() == "https";
    let ports = (url.port_or_known_default(), asked.port_or_known_default());
    url.host_str() == asked.host_str()
        && (url.scheme() == asked.scheme() && ports.0 == ports.1
            || is_upgrade && (ports.0 == ports.1 || ports == (Some(80), Some(443))))
}

#[cfg(test)]
mod tests {
    use aeterna_access::credential::{Login, LoginSecret};
    use aeterna_access::token::Secret;
    use gix::credentials::helper::Action;
    use url::Url;

    use super::{Remote, answer};
    use crate::RemoteUrl;

    #[test]
    fn an_api_token_of_bitbucket_has_another_user_name_for_git() {
        let user = |url: &str, user: &str| {
            let secret =
                LoginSecret::Basic { user: user.to_owned(), password: Secret::new("hunter2") };
            let login = Login { prefix: "git.example".parse().unwrap(), secret };
            let remote = RemoteUrl::Http(Url::parse(url).unwrap());
            let remote = Remote { login: Some(&login), ..Remote::new(&remote) };
            answer(&remote, Action::get_for_url(url)).unwrap().identity.username
        };
        let url = "https://bitbucket.org/acme/app.git";
        assert_eq!(user(url, "ann@example.com"), "x-bitbucket-api-token-auth");
        assert_eq!(user(url, "ann"), "ann");
        assert_eq!(user("https://git.example/acme/app.git", "ann@example.com"), "ann@example.com");
    }

    #[test]
    fn a_credential_is_sent_only_to_its_host() {
        let url = RemoteUrl::Http(Url::parse("https://git.example/acme/app").unwrap());
        let password = Secret::new("hunter2");
        let secret = LoginSecret::Basic { user: "me".to_owned(), password };
        let login = Login { prefix: "git.example".parse().unwrap(), secret };
        let remote = Remote { login: Some(&login), ..Remote::new(&url) };
        let gets = |asked: &str| answer(&remote, Action::get_for_url(asked)).is_some();
        assert!(gets("https://git.example/acme/app"));
        assert!(gets("https://git.example:443/moved"));
        for other in [
            "https://git.example.org/acme/app",
            "https://evil.example/git.example",
            "https://git.example:8443/acme/app",
            "http://git.example/acme/app",
            "https://git.example@evil.example/acme/app",
            "",
        ] {
            assert!(!gets(other), "{other}");
        }
        assert!(answer(&Remote::new(&url), Action::get_for_url("https://git.example/a")).is_none());
    }
}
