//! Reads certificates and proxies for http remotes from the environment and from git's configuration.

use std::ffi::OsString;
use std::path::PathBuf;

use aeterna_access::http_client::{self, Guard, Route, Trust};
use aeterna_access::network::{AddressPolicy, is_loopback};
use aeterna_access::tls;
use gix::bstr::{BString, ByteSlice};
use gix::config::file::{Metadata, includes, init};
use gix::config::{File, Source};
use reqwest::blocking::{Client, ClientBuilder};
use url::Url;

use super::address_guard;
use super::fetch::FetchContext;
use crate::GitError;

type Variables<'v> = &'v dyn Fn(&str) -> Option<OsString>;

#[derive(Debug, Default, PartialEq)]
struct Settings {
    /// Certificates that are trusted in addition to those of the system.
    certificates: Option<PathBuf>,
    certificate_folder: Option<PathBuf>,
    /// Replaces the proxies of the environment; an empty value means no proxy.
    proxy: Option<String>,
}

/// Returns a client for a URL, and the guard that records a refused address.
pub(crate) fn client(
    url: &Url,
    public_only: bool,
    context: &FetchContext<'_>,
) -> Result<(Client, Guard), GitError> {
    let guard = Guard::new(AddressPolicy::public());
    if public_only && let Err(error) = AddressPolicy::public().check_host(url) {
        return Err(address_guard::refused(url.to_string(), &error));
    }
    let variables = |name: &str| std::env::var_os(name);
    let settings = Settings::of(url, &configuration(&variables), &variables);
    let failed = |detail| GitError::Fetch { location: url.to_string(), detail };
    let file = settings.certificates.as_deref();
    let folder = settings.certificate_folder.as_deref();
    let tls = tls::client_config(file, folder).map_err(|error| failed(error.to_string()))?;
    let route = match settings.proxy.as_deref() {
        Some(proxy) if !is_loopback(url) => parse_proxy(proxy).map_err(failed)?,
        _ => Route::Environment,
    };
    let builder =
        http_client::builder(route, Trust::Config(&tls), public_only.then(|| guard.clone()));
    let builder = ClientBuilder::from(builder.map_err(failed)?)
        .connect_timeout(context.config.connect_timeout)
        // The blocking client's timeout applies to each read, not to the whole response.
        .timeout(context.config.stall_timeout)
        .http1_title_case_headers();
    Ok((builder.build().map_err(|error| failed(error.to_string()))?, guard))
}

/// Parses `http.proxy`. It may contain a password, so errors do not quote it.
fn parse_proxy(proxy: &str) -> Result<Route<'_>, String> {
    let fault = match proxy {
        "" => return Ok(Route::Direct),
        _ if proxy.starts_with("socks") => {
            "a SOCKS proxy, which is not supported; give an http:// or https:// proxy"
        }
        _ if reqwest::Proxy::all(proxy).is_err() => "not the URL of a proxy",
        _ => return Ok(Route::Proxy(proxy)),
    };
    Err(format!("http.proxy of git's configuration is {fault}"))
}

/// Reads git's configuration of the system, the user and the environment. No command in it is run.
fn configuration(variables: Variables<'_>) -> File {
    let home = variables("HOME").map(PathBuf::from);
    let options = || init::Options {
        includes: includes::Options::follow_without_conditional(home.as_deref()),
        ..Default::default()
    };
    let mut all = File::default();
    let files = [Source::System, Source::Git, Source::User].into_iter().filter_map(|source| {
        let path = source.storage_location(&mut |name| variables(name))?;
        let trust = gix::sec::Trust::Full;
        path.is_file().then_some(Metadata { path: Some(path), source, level: 0, trust })
    });
    let mut read: Vec<_> = files
        .map(|file| {
            let path = file.path.clone().unwrap_or_default();
            (path, File::from_paths_metadata([file], options()))
        })
        .collect();
    read.push((PathBuf::from("GIT_CONFIG_COUNT"), File::from_env(options())));
    for (path, file) in read {
        match file {
            Ok(Some(file)) => drop(all.append(file)),
            Ok(None) => {}
            Err(error) => {
                tracing::warn!(path = %path.display(), %error, "git's configuration is not readable");
            }
        }
    }
    all
}

impl Settings {
    fn of(url: &Url, configuration: &File, variables: Variables<'_>) -> Self {
        let configured = |name: &str| configured(configuration, url, name);
        let home = variables("HOME").map(PathBuf::from).unwrap_or_default();
        let path = |variable: &str, name: &str| {
            let named = variables(variable).filter(|path| !path.is_empty()).map(PathBuf::from);
            named.or_else(|| {
                let text = configured(name)?.to_str().ok()?.to_owned();
                let path = text.strip_prefix("~/").map(|rest| home.join(rest));
                (!text.is_empty()).then(|| path.unwrap_or_else(|| PathBuf::from(&text)))
            })
        };
        Self {
            certificates: path("GIT_SSL_CAINFO", "sslCAInfo"),
            certificate_folder: path("GIT_SSL_CAPATH", "sslCAPath"),
            proxy: configured("proxy").map(|proxy| proxy.to_string()),
        }
    }
}

/// Returns the value of `http.NAME`, or of the `http.URL.NAME` whose URL matches best. If several match equally well,
/// the last one wins.
fn configured(configuration: &File, url: &Url, name: &str) -> Option<BString> {
    let mut best = None;
    for section in configuration.sections_by_name("http").into_iter().flatten() {
        let fits = match section.header().subsection_name() {
            None => Some((0, 0)),
            Some(pattern) => pattern.to_str().ok().and_then(|pattern| fit(pattern, url)),
        };
        if let Some(fits) = fits
            && let Some(value) = section.value(name)
            && best.as_ref().is_none_or(|(other, _)| *other <= fits)
        {
            best = Some((fits, value));
        }
    }
    best.map(|(_, value)| value)
}

/// Scores how well the URL of a config section matches `url`: by host, then by path. `None` if it does not match.
fn fit(pattern: &str, url: &Url) -> Option<(usize, usize)> {
    let pattern = Url::parse(pattern).ok()?;
    let wanted = pattern.host_str()?;
    let host = url.host_str()?;
    let same = |(wanted, part): (&str, &str)| wanted == "*" || wanted == part;
    let hosts = wanted.split('.').count() == host.split('.').count()
        && wanted.split('.').zip(host.split('.')).all(same);
    let folder = pattern.path().trim_end_matches('/');
    let below = url.path().strip_prefix(folder)?;
    let fits = pattern.scheme() == url.scheme()
        && pattern.port_or_known_default() == url.port_or_known_default()
        && hosts
        && (below.is_empty() || below.starts_with('/'));
    fits.then(|| (wanted.replace('*', "").len() + 1, folder.len()))
}

#[cfg(test)]
mod tests {
    use std::ffi::OsString;
    use std::path::Path;

    use gix::config::File;
    use url::Url;

    use super::{Settings, configuration, parse_proxy};

    fn settings(url: &str, text: &str, variables: &[(&str, &str)]) -> Settings {
        let file = File::try_from(text).unwrap();
        let variable = |name: &str| {
            variables
                .iter()
                .find(|(known, _)| *known == name)
                .map(|(_, value)| OsString::from(value))
        };
        Settings::of(&Url::parse(url).unwrap(), &file, &variable)
    }

    #[test]
    fn variables_win_over_the_configuration() {
        let text = "[http]\nsslCAInfo = ~/ca.pem\nsslCAPath = /certs\n";
        let home = ("HOME", "/home/me");
        let found = settings("https://git.example/a", text, &[home]);
        assert_eq!(found.certificates.as_deref(), Some(Path::new("/home/me/ca.pem")));
        assert_eq!(found.certificate_folder.as_deref(), Some(Path::new("/certs")));
        let found = settings("https://git.example/a", text, &[home, ("GIT_SSL_CAINFO", "/x.pem")]);
        assert_eq!(found.certificates.as_deref(), Some(Path::new("/x.pem")));
        assert_eq!(settings("https://git.example/a", "", &[]), Settings::default());
    }

    #[test]
    fn the_best_matching_section_wins() {
        let text = "[http \"https://git.example/team\"]\nproxy = team\n\
                    [http \"https://*.example\"]\nproxy = any\n\
                    [http \"https://git.example\"]\nproxy = host\n\
                    [http]\nproxy = all\n\
                    [http \"http://git.example\"]\nproxy = plain\n";
        let table = [
            ("https://git.example/team/a", "team"),
            ("https://git.example/teams/a", "host"),
            ("https://git.example:443/x", "host"),
            ("https://git.example:444/x", "all"),
            ("https://other.example/x", "any"),
            ("https://a.b.example/x", "all"),
            ("http://git.example/x", "plain"),
        ];
        for (url, expected) in table {
            assert_eq!(settings(url, text, &[]).proxy.as_deref(), Some(expected), "{url}");
        }
    }

    #[test]
    fn the_configuration_is_read_from_where_git_reads_it() {
        let folder = tempfile::TempDir::new().unwrap();
        let write =
            |name: &str, text: &str| std::fs::write(folder.path().join(name), text).unwrap();
        write("global", "[include]\npath = more\n[http]\nsslCAInfo = /one\n");
        write("more", "[http]\nproxy = http://proxy.example\n");
        write("system", "[http]\nsslCAInfo = /two\nsslCAPath = /three\n");
        let variable = |name: &str| match name {
            "GIT_CONFIG_GLOBAL" => Some(folder.path().join("global").into_os_string()),
            "GIT_CONFIG_SYSTEM" => Some(folder.path().join("system").into_os_string()),
            _ => None,
        };
        let url = Url::parse("https://git.example/a").unwrap();
        let found = Settings::of(&url, &configuration(&variable), &variable);
        assert_eq!(found.certificates.as_deref(), Some(Path::new("/one")));
        assert_eq!(found.certificate_folder.as_deref(), Some(Path::new("/three")));
        assert_eq!(found.proxy.as_deref(), Some("http://proxy.example"));
    }

    #[test]
    fn proxies_that_cannot_be_used_are_refused_without_their_password() {
        assert!(parse_proxy("http://user:s3cret@proxy.example:3128").is_ok());
        assert!(parse_proxy("proxy.example:3128").is_ok());
        for proxy in ["socks5://user:s3cret@proxy.example", "http://user:s3cret@:x"] {
            let error = parse_proxy(proxy).err().unwrap();
            assert!(error.contains("http.proxy") && !error.contains("s3cret"), "{error}");
        }
    }
}
