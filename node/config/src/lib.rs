//! The settings of a node: defaults, then a TOML file, then the environment, then flags.
//!
//! - [`Config`] has every setting, and the components of a server are created from it. [`KEYS`] describes the settings.
//! - [`load`] reads and checks them. [`Loaded`] also has the source of each value.
//! - [`certificates`] reads the certificate files that settings name, and watches their expiry.
//!
//! # Example
//!
//! ```
//! use aeterna_node_config::{FlagValue, Source, load};
//!
//! let folder = tempfile::tempdir()?;
//! let file = folder.path().join("aeterna.toml");
//! std::fs::write(&file, "[search]\nconcurrent_searches = 8\n")?;
//!
//! // A flag overrides the environment, which overrides the file.
//! let key = "search.concurrent_searches";
//! let flag = FlagValue { flag: "--set".to_owned(), key: key.to_owned(), value: "16".to_owned() };
//! let loaded = load(Some(&file), &[flag])?;
//! assert_eq!(loaded.config.concurrent_searches, 16);
//! assert!(matches!(loaded.sources[key], Source::Flag(_)));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod alerts;
pub mod certificates;
mod connections;
mod file;
mod ineffective;
mod key;
mod links;
mod lists;
mod manager;
mod own_files;
mod proxy;
pub mod reference;
mod settings;
mod show;
mod sign_in;
mod suggest;
mod tables;
mod values;

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::net::{Ipv4Addr, Ipv6Addr};
use std::path::{Path, PathBuf};

use aeterna_repo::DatabaseUrl;

pub use alerts::SmtpSecurity;
pub use connections::ConfiguredConnection;
pub use key::Key;
pub use links::LinkSettings;
pub use reference::reference;
pub use settings::{Config, KEYS};
pub use sign_in::{github_settings, group_roles, words};
pub use suggest::suggestion;
pub use values::{ColdProvider, ListenAddress, LogFormat};

pub const CONFIG_VARIABLE: &str = "AETERNA_CONFIG";
/// `AETERNA_…` variables that are read elsewhere: by client commands and by the tests.
const OTHER_VARIABLES: &[&str] = &[
    CONFIG_VARIABLE,
    "AETERNA_SERVER",
    "AETERNA_TOKEN",
    "AETERNA_BIN",
    "AETERNA_KILLS",
    "AETERNA_SEED",
];

#[derive(Clone, Debug, PartialEq, Eq, derive_more::Display)]
pub enum Source {
    #[display("default")]
    Default,
    #[display("file {}", _0.display())]
    File(PathBuf),
    #[display("env {_0}")]
    Environment(&'static str),
    /// The flag as it was typed.
    #[display("flag {_0}")]
    Flag(String),
}

#[derive(Clone, Debug)]
pub struct FlagValue {
    /// The flag as it was typed, such as `--listen`.
    pub flag: String,
    pub key: String,
    pub value: String,
}

#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    #[error("cannot read the configuration file {path}: {source}")]
    Read { path: PathBuf, source: std::io::Error },
    #[error("{path} is not valid TOML: {message}")]
    Syntax { path: PathBuf, message: String },
    #[error("{place}: unknown setting `{key}`{suggestion}")]
    UnknownKey {
        /// File and line, or flag.
        place: String,
        key: String,
        /// A "did you mean" hint; empty if no key is similar.
        suggestion: String,
    },
    /// The message omits the value, which may be a secret.
    #[error("{place}: bad value for `{key}`: {expected}")]
    BadValue {
        /// File and line, environment variable, or flag.
        place: String,
        key: String,
        expected: String,
    },
}

/// The effective configuration, with the source of each value.
#[derive(Debug)]
pub struct Loaded {
    pub config: Config,
    /// Sources of the values that are not defaults, by key.
    pub sources: BTreeMap<&'static str, Source>,
    /// Warnings about environment variables that look like settings but are unknown, and settings without effect.
    pub warnings: Vec<String>,
}

/// Loads the configuration of this process. `file` is the value of `--config`.
pub fn load(file: Option<&Path>, flags: &[FlagValue]) -> Result<Loaded, ConfigError> {
    let environment: Vec<(OsString, OsString)> = std::env::vars_os().collect();
    let variable = std::env::var_os(CONFIG_VARIABLE).map(PathBuf::from);
    let named = file.map(Path::to_owned).or(variable.filter(|path| !path.as_os_str().is_empty()));
    let usual = aeterna_node_system::folders::config().join("aeterna.toml");
    let path = named.or_else(|| usual.exists().then_some(usual));
    load_from(path.as_deref(), &environment, flags)
}

/// Returns the defaults with these values. The file and the environment are ignored.
pub fn defaults_with(flags: &[FlagValue]) -> Result<Loaded, ConfigError> {
    load_from(None, &[], flags)
}

pub fn load_from(
    file: Option<&Path>,
    environment: &[(OsString, OsString)],
    flags: &[FlagValue],
) -> Result<Loaded, ConfigError> {
    let mut loaded =
        Loaded { config: Config::default(), sources: BTreeMap::new(), warnings: Vec::new() };
    if let Some(path) = file {
        loaded.apply_file(path)?;
    }
    loaded.apply_environment(environment)?;
    for flag in flags {
        loaded.apply_flag(flag)?;
    }
    loaded.use_database_url_file();
    loaded.config.complete();
    loaded.listen_at_advertised_address();
    if loaded.sources.contains_key(SYNC_INTERVAL) && !loaded.sources.contains_key(QUIET_INTERVAL) {
        loaded.config.quiet_sync_interval_seconds = loaded.config.sync_interval_seconds;
    }
    if loaded.sources.contains_key(FORGE_INTERVAL)
        && !loaded.sources.contains_key(FORGE_PERMISSIONS)
    {
        let interval = loaded.config.forge_interval_seconds;
        loaded.config.forge_permissions_seconds = interval * PERMISSION_INTERVALS;
    }
    if !loaded.sources.contains_key(IDLE_DAYS) && loaded.config.cold_provider == ColdProvider::Local
    {
        loaded.config.archive_idle_days = 0;
    }
    loaded.default_groups_separator();
    loaded.check().map_err(|(key, expected)| ConfigError::BadValue {
        place: loaded.source(key).to_string(),
        key: key.to_owned(),
        expected,
    })?;
    loaded.warnings.extend(ineffective::warnings(&loaded.config));
    loaded.warnings.extend(ineffective::pod_without_cluster(&loaded));
    if loaded.config.has_access_control() {
        let is_set = |key| !matches!(loaded.source(key), Source::Default);
        let [paths, folders, addresses] = [LOCAL_PATHS, FOLDERS, PRIVATE_ADDRESSES].map(is_set);
        loaded.config.allow_folders &= folders;
        loaded.config.allow_local_paths &= paths;
        loaded.config.allow_private_addresses &= addresses;
    }
    Ok(loaded)
}

/// If only `SYNC_INTERVAL` is set, its value is also the default of `QUIET_INTERVAL`.
const SYNC_INTERVAL: &str = "indexing.sync_interval_seconds";
const QUIET_INTERVAL: &str = "indexing.quiet_sync_interval_seconds";
/// If only `FORGE_INTERVAL` is set, `FORGE_PERMISSIONS` defaults to `PERMISSION_INTERVALS` such intervals.
const FORGE_INTERVAL: &str = "forges.interval_seconds";
const FORGE_PERMISSIONS: &str = "forges.permissions_seconds";
const PERMISSION_INTERVALS: u64 = 6;
/// The default of this setting depends on the provider of cold storage.
const IDLE_DAYS: &str = "archive.idle_days";
/// The defaults of these three settings depend on whether access control is on.
const LOCAL_PATHS: &str = "git.allow_local_paths";
const FOLDERS: &str = "git.allow_folders";
const PRIVATE_ADDRESSES: &str = "git.allow_private_addresses";

/// The key of a setting, and the description of its fault.
pub type Fault = (&'static str, String);

impl Loaded {
    pub fn source(&self, key: &str) -> &Source {
        self.sources.get(key).unwrap_or(&Source::Default)
    }

    fn check(&self) -> Result<(), Fault> {
        self.check_pairs()?;
        self.check_visitors()?;
        github_settings(&self.config)?;
        proxy::check(&self.config)
    }

    /// Without access control, every caller could do everything, and not just read.
    fn check_visitors(&self) -> Result<(), Fault> {
        if !self.config.visitors || self.config.has_access_control() {
            return Ok(());
        }
        let reason = "it also needs a way to sign in, such as `access.administrator_token_file`";
        Err(("access.visitors", reason.to_owned()))
    }

    fn apply_file(&mut self, path: &Path) -> Result<(), ConfigError> {
        for entry in file::read(path)? {
            let place = format!("{}:{}", path.display(), entry.line);
            let key = find(&entry.key, &place)?;
            let is_list = lists::is_list(key.name);
            let fits = key.bare == entry.bare || is_list && entry.value.starts_with('[');
            if !fits {
                let expected = if key.bare {
                    "a number, or true or false, without quotes"
                } else if is_list {
                    "a text in quotes, or an array of them"
                } else {
                    "a text in quotes"
                };
                return Err(bad_value(&place, key, format!("expected {expected}")));
            }
            let line = (key.mistake)(&entry.value).and_then(|at| entry.line_at(&at));
            let place = line.map_or(place, |line| format!("{}:{line}", path.display()));
            self.set(key, &entry.value, &place, Source::File(path.to_owned()))?;
        }
        Ok(())
    }

    fn apply_environment(&mut self, all: &[(OsString, OsString)]) -> Result<(), ConfigError> {
        for key in KEYS {
            let Some((_, value)) = all.iter().find(|(name, _)| name == key.env) else { continue };
            let place = format!("environment variable {}", key.env);
            let text = value
                .to_str()
                .ok_or_else(|| bad_value(&place, key, "expected UTF-8 text".to_owned()))?;
            let text = aeterna_common::text::of_variable(text);
            match self.set(key, text, &place, Source::Environment(key.env)) {
                // Other programs read these variables too, so an unusable value must not stop this program.
                Err(error) if key.env.starts_with("OTEL_") => {
                    self.warnings.push(format!("{error}; it is ignored"));
                }
                set => set?,
            }
        }
        self.warnings.extend(unknown_variables(all));
        Ok(())
    }

    fn apply_flag(&mut self, flag: &FlagValue) -> Result<(), ConfigError> {
        let key = find(&flag.key, &flag.flag)?;
        self.set(key, &flag.value, &flag.flag, Source::Flag(flag.flag.clone()))
    }

    fn set(
        &mut self,
        key: &'static Key,
        text: &str,
        place: &str,
        source: Source,
    ) -> Result<(), ConfigError> {
        lists::joined(key.name, text)
            .and_then(|text| (key.set)(&mut self.config, &text))
            .map_err(|expected| bad_value(place, key, expected))?;
        self.sources.insert(key.name, source);
        Ok(())
    }

    /// The file is read when the database is opened.
    fn use_database_url_file(&mut self) {
        let Some(path) = self.config.database_url_file.0.clone() else { return };
        let shown = match self.source("database_url") {
            Source::Default => DatabaseUrl::new("postgres://"),
            _ => self.config.database_url.clone(),
        };
        self.config.database_url = shown.with_url_file(path.into());
    }

    /// Makes listeners without an explicit address use the advertised address. If that is an IPv6 address, a listener
    /// on all addresses accepts both IP versions.
    fn listen_at_advertised_address(&mut self) {
        let Some(address) = self.config.pod_ip.0 else { return };
        let Config { listen, operations_listen, cluster_listen, cluster_gossip, .. } =
            &mut self.config;
        if address.is_ipv6() {
            let all = [Some(listen), operations_listen.as_mut()];
            let all = all.into_iter().flatten().chain([&mut *cluster_listen, &mut *cluster_gossip]);
            for ListenAddress(listen) in all {
                if listen.ip() == Ipv4Addr::UNSPECIFIED {
                    listen.set_ip(Ipv6Addr::UNSPECIFIED.into());
                }
            }
        }
        for (key, listen) in
            [("cluster.listen", cluster_listen), ("cluster.gossip", cluster_gossip)]
        {
            if !self.sources.contains_key(key) {
                listen.0.set_ip(address);
            }
        }
    }

    /// Checks settings that limit each other.
    fn check_pairs(&self) -> Result<(), Fault> {
        let config = &self.config;
        for (low, low_value, high, high_value) in [
            ("search.page_size", config.page_size, "search.max_page_size", config.max_page_size),
            (
                "search.timeout_seconds",
                config.search_timeout_seconds,
                "search.max_timeout_seconds",
                config.max_search_timeout_seconds,
            ),
            (
                SYNC_INTERVAL,
                config.sync_interval_seconds,
                QUIET_INTERVAL,
                config.quiet_sync_interval_seconds,
            ),
            (
                FORGE_INTERVAL,
                config.forge_interval_seconds,
                FORGE_PERMISSIONS,
                config.forge_permissions_seconds,
            ),
        ] {
            if low_value > high_value {
                let reason = format!("{low_value} is more than `{high}`, which is {high_value}");
                return Err((low, reason));
            }
        }
        Ok(())
    }
}

fn find(name: &str, place: &str) -> Result<&'static Key, ConfigError> {
    KEYS.iter().find(|key| key.name == name).ok_or_else(|| ConfigError::UnknownKey {
        place: place.to_owned(),
        key: name.to_owned(),
        suggestion: suggestion(name, KEYS.iter().map(|key| key.name)),
    })
}

fn bad_value(place: &str, key: &Key, expected: String) -> ConfigError {
    ConfigError::BadValue { place: place.to_owned(), key: key.name.to_owned(), expected }
}

/// Unknown `AETERNA_…` variables only cause a warning: Kubernetes sets such names for a service called `aeterna`
/// (`AETERNA_SERVICE_HOST`, `AETERNA_PORT_8080_TCP`).
fn unknown_variables(all: &[(OsString, OsString)]) -> Vec<String> {
    let known = || KEYS.iter().map(|key| key.env);
    let mut names: Vec<&str> = all
        .iter()
        .filter_map(|(name, _)| name.to_str())
        .filter(|name| name.starts_with("AETERNA_"))
        .filter(|name| !OTHER_VARIABLES.contains(name) && !known().any(|env| env == *name))
        .collect();
    names.sort_unstable();
    names
        .into_iter()
        .map(|name| {
            format!("environment variable {name} is not a setting{}", suggestion(name, known()))
        })
        .collect()
}

#[cfg(test)]
mod tests;
