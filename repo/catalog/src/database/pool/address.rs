//! Reads a PostgreSQL URL, with two forms of libpq that sqlx lacks: several hosts, and `sslrootcert=system`.
//!
//! No error quotes the URL, because an unescaped password can end up in any of its parts.

use std::io;
use std::str::FromStr;

use aeterna_repo_model::DatabaseUrl;
use sqlx::postgres::{PgConnectOptions, PgSslMode};
use sqlx::{ConnectOptions, Error};

const MAX_HOSTS: usize = 16;
const FORM: &str = "write it as postgres://USER:PASSWORD@HOST:PORT,HOST:PORT/DATABASE with one or more hosts, and \
     percent-encode `/`, `?` and `#` in the password";

/// The URL and the password at one moment. Both may come from files.
#[derive(PartialEq, Eq)]
pub(super) struct Secrets {
    url: String,
    password: Option<String>,
}

impl Secrets {
    pub(super) fn read(address: &DatabaseUrl) -> Result<Self, Error> {
        let url = address.read().map_err(Error::Io)?;
        let password = address.password().map_err(Error::Io)?;
        Ok(Self { url, password })
    }
}

/// Returns the options for each host, at least one.
pub(super) fn servers(secrets: &Secrets) -> Result<Vec<PgConnectOptions>, Error> {
    let url = &secrets.url;
    let (base, query) = url.split_once('?').unwrap_or((url.as_str(), ""));
    let parameters = Parameters::read(query)?;
    let roots = parameters.trusts_system.then(aeterna_access::tls::system_pem);
    let server = |base: String| {
        let options = PgConnectOptions::from_str(&format!("{base}?{}", parameters.kept.join("&")));
        let mut options = options.map_err(|error| match error {
            Error::Configuration(reason) => match reason.downcast::<Error>() {
                Ok(of_parameter) => *of_parameter,
                Err(reason) => invalid(&format!("{reason}; {FORM}")),
            },
            error => error,
        })?;
        if let Some(password) = &secrets.password {
            options = options.password(password);
        }
        match &roots {
            Some(roots) => {
                options = options.ssl_root_cert_from_pem(roots.clone().into_bytes());
                options = options.ssl_mode(PgSslMode::VerifyFull);
            }
            None => check_root_file(&options)?,
        }
        // PgBouncer refuses connections with this setting, and the catalog has no floating-point numbers.
        Ok(options.extra_float_digits(None))
    };
    split_hosts(base)?.into_iter().map(server).collect()
}

fn invalid(reason: &str) -> Error {
    Error::Configuration(format!("invalid database URL: {reason}").into())
}

/// Returns a URL for each host of a URL without parameters.
fn split_hosts(url: &str) -> Result<Vec<String>, Error> {
    let Some((scheme, rest)) = url.split_once("://") else { return Ok(vec![url.to_owned()]) };
    let (authority, path) = rest.split_at(rest.find(['/', '#']).unwrap_or(rest.len()));
    let (login, hosts) = authority.split_at(authority.rfind('@').map_or(0, |at| at + 1));
    let hosts: Vec<&str> = hosts.split(',').collect();
    if hosts.len() > MAX_HOSTS {
        return Err(invalid(&format!("it has more than {MAX_HOSTS} hosts")));
    }
    if hosts.len() > 1 && (hosts.contains(&"") || path.contains('@')) {
        return Err(invalid(FORM));
    }
    Ok(hosts.iter().map(|host| format!("{scheme}://{login}{host}{path}")).collect())
}

struct Parameters<'a> {
    /// Those that sqlx reads.
    kept: Vec<&'a str>,
    trusts_system: bool,
}

impl<'a> Parameters<'a> {
    fn read(query: &'a str) -> Result<Self, Error> {
        let mut trusts_system = std::env::var("PGSSLROOTCERT").is_ok_and(|file| file == "system");
        let mut names_authority = false;
        let mut kept = Vec::new();
        let mut mode = None;
        for pair in query.split('&') {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            match name {
                "host" | "hostaddr" | "port"
                    if value.contains(',') || value.to_ascii_lowercase().contains("%2c") =>
                {
                    return Err(invalid(&format!("`{name}` has several values; {FORM}")));
                }
                "sslrootcert" | "ssl-root-cert" | "ssl-ca" => {
                    trusts_system = value == "system";
                    names_authority = !value.is_empty();
                }
                "sslmode" | "ssl-mode" => mode = Some(value.to_ascii_lowercase()),
                // Of several hosts, only the one that accepts writes is used.
                "target_session_attrs" if matches!(value, "any" | "read-write" | "primary") => {
                    continue;
                }
                // sqlx logs unknown parameters with their values.
                _ if name != "password" && name.to_ascii_lowercase().contains("password") => {
                    tracing::warn!(name, "ignoring an unsupported parameter of the database URL");
                    continue;
                }
                _ => {}
            }
            kept.push(pair);
        }
        match mode.as_deref() {
            // Anyone can get a certificate from a public authority, so only the host name proves anything.
            Some("verify-ca") if trusts_system => {
                return Err(invalid("`sslrootcert=system` needs `sslmode=verify-full`"));
            }
            // In its default mode, sqlx would ignore the authority.
            None if names_authority && std::env::var_os("PGSSLMODE").is_none() => {
                kept.push("sslmode=verify-full");
            }
            None | Some("verify-full" | "verify-ca") => {}
            Some(_) if trusts_system || names_authority => {
                tracing::warn!(
                    "`sslrootcert` verifies the database only with `sslmode=verify-full`"
                );
                trusts_system = false;
            }
            Some(_) => {}
        }
        Ok(Self { kept, trusts_system })
    }
}

/// The error of sqlx would not say which file is missing.
fn check_root_file(options: &PgConnectOptions) -> Result<(), Error> {
    if matches!(options.get_ssl_mode(), PgSslMode::VerifyCa | PgSslMode::VerifyFull)
        && let Some(source) = parameter(options, "sslrootcert")
        && let Some(path) = source.strip_prefix("file: ")
        && let Err(error) = std::fs::File::open(path)
    {
        let message = format!("cannot read {path}, which `sslrootcert` names: {error}");
        return Err(Error::Io(io::Error::new(error.kind(), message)));
    }
    Ok(())
}

/// sqlx reveals most options only as a URL, and panics if the host or the user is not valid in one.
fn printable(options: &PgConnectOptions) -> PgConnectOptions {
    options.clone().host("host").username("user")
}

pub(super) fn parameter(options: &PgConnectOptions, name: &str) -> Option<String> {
    let url = printable(options).to_url_lossy();
    url.query_pairs().find(|pair| pair.0 == name).map(|pair| pair.1.into_owned())
}

pub(super) fn host_and_port(options: &PgConnectOptions) -> String {
    format!("{}:{}", options.get_host(), options.get_port())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(rest: &str) -> Result<Vec<PgConnectOptions>, Error> {
        servers(&Secrets { url: format!("postgres://{rest}"), password: None })
    }

    #[test]
    fn every_host_gets_the_login_and_the_parameters() {
        let all = read("me:a,b@c@one:1,[::1]:2/code?sslrootcert=system").unwrap();
        assert_eq!(Vec::from_iter(all.iter().map(host_and_port)), ["one:1", "[::1]:2"]);
        for options in &all {
            assert_eq!(printable(options).to_url_lossy().password(), Some("a%2Cb%40c"));
            assert_eq!(options.get_database(), Some("code"));
            assert!(matches!(options.get_ssl_mode(), PgSslMode::VerifyFull));
        }
        assert!(read("me@one/code?host=::1&sslmode=verify-full").is_ok());
    }

    #[test]
    fn a_named_authority_is_verified_unless_the_url_chooses_a_mode() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let url = format!("me@one/code?sslrootcert={}", file.path().display());
        let mode = |url: &str| read(url).unwrap()[0].get_ssl_mode();
        assert!(matches!(mode(&url), PgSslMode::VerifyFull));
        assert!(matches!(mode(&format!("{url}&sslmode=require")), PgSslMode::Require));
        assert!(matches!(mode("me@one/code?sslrootcert="), PgSslMode::Prefer));
    }

    #[test]
    fn errors_name_the_cause_and_no_password() {
        for (rest, cause) in [
            ("me:hunter2@one,/code", "HOST:PORT,HOST:PORT"),
            ("me:1,hunter/2@one/code", "percent-encode"),
            ("me:hunter?2@one/code", "percent-encode"),
            ("me:hunter2@one:1,two:x/code", "invalid port"),
            ("me:hunter2@one/code?host=one%2Ctwo", "`host` has several values"),
            ("me:hunter2@one/code?sslrootcert=system&sslmode=verify-ca", "verify-full"),
            ("me:hunter2@one/code?sslrootcert=/no/ca.pem&sslmode=verify-full", "/no/ca.pem"),
        ] {
            let error = read(rest).unwrap_err().to_string();
            assert!(error.contains(cause) && !error.contains("hunter"), "{error}");
        }
        assert_eq!(Parameters::read("sslpassword=a&password=b").unwrap().kept, ["password=b"]);
    }
}
