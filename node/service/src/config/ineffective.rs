//! Warnings about settings for signing in that have no effect without another one.

use super::{NODE_KEYS, NodeConfig};

/// The `openid` settings that a proxy does not share.
const OF_PROVIDER: [&str; 4] =
    ["openid.client_id", "openid.client_secret_file", "openid.audience", "openid.scopes"];

pub fn warnings(config: &NodeConfig) -> Vec<String> {
    let (defaults, has_provider) = (NodeConfig::default(), config.openid_issuer.0.is_some());
    let mut all = Vec::new();
    for key in NODE_KEYS {
        let needed = match key.name.split_once('.') {
            Some(("github", _)) if config.github_client_id.0.is_none() => "`github.client_id`",
            Some(("openid", _)) if has_provider => continue,
            Some(("openid", _)) if OF_PROVIDER.contains(&key.name) => "`openid.issuer`",
            Some(("openid", _)) if !config.has_proxy() => "`openid.issuer` or a proxy",
            Some(("forges", "links")) if !config.has_access_control() => "access control",
            _ => continue,
        };
        if (key.show)(config) != (key.show)(&defaults) {
            all.push(format!("`{}` has no effect without {needed}", key.name));
        }
    }
    let has_claims = has_provider || config.proxy_token_header.0.is_some();
    for claim in config.forge_links.0.iter().filter_map(|one| one.claim.as_deref()) {
        let is_sent = has_claims || config.has_proxy() && claim == "sub";
        if !is_sent {
            all.push(format!("the claim `{claim}` in `forges.links` has no effect without `openid.issuer` or `proxy.token_header`"));
        }
    }
    all
}
