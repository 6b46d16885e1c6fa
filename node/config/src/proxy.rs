//! Checks the settings of a proxy that signs people in. An incomplete set could let anyone claim any name.

use aeterna_access::network::AddressPolicy;
use axum::http::HeaderName;
use url::Url;

use super::{Config, Fault, KEYS, Loaded};

const TOKEN: &str = "proxy.token_header";
const ISSUER: &str = "proxy.issuer";
const AUDIENCE: &str = "proxy.audience";
const KEYS_URL: &str = "proxy.keys_url";
const USER: &str = "proxy.user_header";
const GROUPS: &str = "proxy.groups_header";
const SEPARATOR: &str = "proxy.groups_separator";
const ADDRESSES: &str = "proxy.addresses";
const SIGN_IN: &str = "proxy.sign_in_url";
const SIGN_OUT: &str = "proxy.sign_out_url";
const GROUP_ROLES: &str = "openid.group_roles";
const PROVIDER: &str = "openid.issuer";

/// Each setting needs at least one of the others.
const NEEDS: &[(&str, &[&str])] = &[
    (TOKEN, &[ISSUER]),
    (TOKEN, &[AUDIENCE]),
    (ISSUER, &[TOKEN]),
    (AUDIENCE, &[TOKEN]),
    (KEYS_URL, &[TOKEN]),
    (USER, &[ADDRESSES]),
    (GROUPS, &[USER]),
    (SEPARATOR, &[GROUPS]),
    (ADDRESSES, &[TOKEN, USER]),
    (SIGN_IN, &[TOKEN, USER]),
    (SIGN_OUT, &[TOKEN, USER]),
];

/// Like [`NEEDS`], with plain headers. They have no claims.
const PLAIN_NEEDS: &[(&str, &[&str])] = &[
    (GROUP_ROLES, &[GROUPS, PROVIDER]),
    ("openid.principal_claims", &[PROVIDER]),
    ("openid.roles_claim", &[PROVIDER]),
    ("openid.groups_claim", &[PROVIDER]),
];

const CONFLICTS: [(&str, &str, &str); 4] = [
    (USER, TOKEN, "a proxy sends either plain headers or a signed token"),
    (USER, "openid.tenant_claim", "plain headers name no tenant"),
    (USER, "github.client_id", "one name could stand for two people"),
    (TOKEN, "github.client_id", "one name could stand for two people"),
];

/// Proxies pass these headers on as the client wrote them.
const CLIENT_HEADERS: [&str; 4] = ["authorization", "cookie", "host", "user-agent"];

impl Config {
    /// Returns whether a proxy in front of the server signs people in.
    pub fn has_proxy(&self) -> bool {
        self.proxy_token_header.0.is_some() || self.proxy_user_header.0.is_some()
    }
}

impl Loaded {
    pub(super) fn default_groups_separator(&mut self) {
        let header = self.config.proxy_groups_header.0.as_deref().unwrap_or_default();
        if header.eq_ignore_ascii_case("x-authentik-groups")
            && !self.sources.contains_key(SEPARATOR)
        {
            "|".clone_into(&mut self.config.proxy_groups_separator);
        }
    }
}

pub(super) fn check(config: &Config) -> Result<(), Fault> {
    check_combination(config)?;
    check_headers(config)?;
    check_urls(config)
}

fn check_combination(config: &Config) -> Result<(), Fault> {
    let defaults = Config::default();
    let is_set = |name: &str| {
        KEYS.iter().any(|key| key.name == name && (key.show)(config) != (key.show)(&defaults))
    };
    for (key, other, reason) in CONFLICTS {
        if is_set(key) && is_set(other) {
            return Err((key, format!("it cannot be combined with `{other}`: {reason}")));
        }
    }
    let plain_needs = if is_set(USER) { PLAIN_NEEDS } else { &[] };
    for &(key, others) in NEEDS.iter().chain(plain_needs) {
        if is_set(key) && !others.iter().copied().any(is_set) {
            let others = others.join("` or `");
            return Err((key, format!("it also needs `{others}` (`aeterna docs sign-in`)")));
        }
    }
    Ok(())
}

fn check_headers(config: &Config) -> Result<(), Fault> {
    let user = &config.proxy_user_header.0;
    let groups = &config.proxy_groups_header.0;
    for (key, name) in [(TOKEN, &config.proxy_token_header.0), (USER, user), (GROUPS, groups)] {
        let Some(name) = name else { continue };
        let Ok(name) = HeaderName::from_bytes(name.as_bytes()) else {
            return Err((key, "expected the name of an HTTP header".to_owned()));
        };
        if key != TOKEN && CLIENT_HEADERS.contains(&name.as_str()) {
            return Err((key, format!("clients write `{name}`; name a header of the proxy")));
        }
    }
    let (Some(user), Some(groups)) = (user, groups) else { return Ok(()) };
    if user.eq_ignore_ascii_case(groups) {
        return Err((GROUPS, format!("expected another header than `{USER}`")));
    }
    if config.proxy_groups_separator.chars().count() != 1 {
        return Err((SEPARATOR, "expected one character".to_owned()));
    }
    Ok(())
}

fn check_urls(config: &Config) -> Result<(), Fault> {
    let reachable = |key: &'static str, url: &Url| -> Result<(), Fault> {
        let policy = AddressPolicy::of_provider(url, config.openid_allow_private_addresses);
        policy.check_url(url).map_err(|error| (key, error.to_string()))
    };
    match (&config.proxy_keys_url.0, &config.proxy_issuer.0) {
        (Some(keys), _) => reachable(KEYS_URL, keys)?,
        (None, Some(issuer)) => {
            let url = Url::parse(issuer).ok();
            let url = url.filter(|url| url.query().is_none() && url.fragment().is_none());
            let expected = || (ISSUER, format!("expected a URL without a query, or `{KEYS_URL}`"));
            reachable(ISSUER, &url.ok_or_else(expected)?)?;
        }
        (None, None) => {}
    }
    let is_link = |link: &String| {
        let is_path = link.starts_with('/') && !link.starts_with("//");
        let is_url = Url::parse(link).is_ok_and(|url| matches!(url.scheme(), "http" | "https"));
        (is_path || is_url) && link.bytes().all(|byte| byte.is_ascii_graphic())
    };
    if !config.proxy_sign_in_url.0.as_ref().is_none_or(is_link) {
        return Err((SIGN_IN, "expected a URL, or a path such as /oauth2/start".to_owned()));
    }
    if !config.proxy_sign_out_url.0.as_ref().is_none_or(is_link) {
        return Err((SIGN_OUT, "expected a URL, or a path such as /oauth2/sign_out".to_owned()));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    const SIGNED: &str =
        "proxy.token_header=X-Token proxy.issuer=https://login.example.com proxy.audience=search";
    const PLAIN: &str = "proxy.user_header=X-User proxy.addresses=10.0.0.7";

    fn checked(base: &str, changes: &str) -> Result<(), Fault> {
        let mut config = Config::default();
        for setting in base.split_whitespace().chain(changes.split_whitespace()) {
            let (name, value) = setting.split_once('=').unwrap();
            (KEYS.iter().find(|key| key.name == name).unwrap().set)(&mut config, value).unwrap();
        }
        check(&config)
    }

    #[test]
    fn complete_settings_are_accepted() {
        for (base, changes) in [
            ("", ""),
            (SIGNED, "proxy.token_header=Authorization proxy.addresses=10.0.0.0/8"),
            (SIGNED, "proxy.issuer=search.example.com proxy.keys_url=https://example.com/keys?v=2"),
            (PLAIN, "proxy.sign_out_url=/oauth2/sign_out"),
            (PLAIN, "proxy.groups_header=X-Groups proxy.groups_separator=| openid.group_roles=a=b"),
        ] {
            assert_eq!(checked(base, changes), Ok(()), "{changes}");
        }
    }

    #[test]
    fn unsafe_and_contradictory_settings_are_refused() {
        for (base, changes, key, reason) in [
            (SIGNED, "proxy.audience=", TOKEN, AUDIENCE),
            (SIGNED, "proxy.issuer=", TOKEN, ISSUER),
            (SIGNED, "proxy.token_header=", ISSUER, TOKEN),
            (SIGNED, "proxy.token_header=X:Token", TOKEN, "name of an HTTP header"),
            (SIGNED, "proxy.issuer=search.example.com", ISSUER, KEYS_URL),
            (SIGNED, "proxy.keys_url=http://example.com/keys", KEYS_URL, "https://"),
            (SIGNED, "proxy.groups_header=X-Groups", GROUPS, USER),
            (SIGNED, "github.client_id=a", TOKEN, "two people"),
            (SIGNED, PLAIN, USER, TOKEN),
            (PLAIN, "proxy.addresses=", USER, ADDRESSES),
            (PLAIN, "proxy.user_header=User-Agent", USER, "clients write"),
            (PLAIN, "proxy.groups_header=x-user", GROUPS, "another header"),
            (PLAIN, "proxy.groups_header=G proxy.groups_separator=||", SEPARATOR, "one character"),
            (PLAIN, "openid.group_roles=leads=lead", GROUP_ROLES, GROUPS),
            (PLAIN, "openid.tenant_claim=org", USER, "no tenant"),
            (PLAIN, "proxy.sign_out_url=javascript:leave()", SIGN_OUT, "expected a URL"),
        ] {
            let (found, text) = checked(base, changes).unwrap_err();
            assert!(found == key && text.contains(reason), "{changes}: {found}: {text}");
        }
    }
}
