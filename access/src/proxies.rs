//! Proxies from environment variables.

use std::ffi::OsString;

use reqwest::{NoProxy, Proxy};

pub(crate) fn host_of(proxy: &str) -> String {
    let rest = proxy.split_once("://").map_or(proxy, |(_, rest)| rest);
    let authority = rest.split('/').next().unwrap_or_default();
    let host = authority.rsplit('@').next().unwrap_or_default();
    host.rsplit_once(':').map_or(host, |(host, _)| host).to_lowercase()
}

/// Returns the proxies that environment variables configure, and their URLs.
pub(crate) fn of_environment(
    variables: &dyn Fn(&str) -> Option<OsString>,
) -> (Vec<String>, Vec<Proxy>) {
    let named = |name: &str| {
        let value = variables(name).or_else(|| variables(&name.to_uppercase()));
        value.and_then(|value| value.into_string().ok()).filter(|value| !value.is_empty())
    };
    let found = ["https_proxy", "http_proxy", "all_proxy"].into_iter().filter_map(|name| {
        let url = named(name)?;
        let proxy = match name {
            "https_proxy" => Proxy::https(&url),
            "http_proxy" => Proxy::http(&url),
            _ => Proxy::all(&url),
        };
        Some((url, proxy.ok()?.no_proxy(NoProxy::from_env())))
    });
    found.unzip()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn proxies_of_the_environment_are_found() {
        let variables = |name: &str| match name {
            "https_proxy" => Some(OsString::from("http://me:secret@Proxy.Example:3128/")),
            "HTTP_PROXY" => Some(OsString::from("other.example:80")),
            _ => None,
        };
        let (urls, proxies) = of_environment(&variables);
        assert_eq!((urls.len(), proxies.len()), (2, 2));
        let hosts: Vec<String> = urls.iter().map(|url| host_of(url)).collect();
        assert_eq!(hosts, ["proxy.example", "other.example"]);
    }
}
