//! Adapters for programs that use [`Config`] where [`NodeConfig`] is now needed.

use std::path::Path;

use aeterna_index::Sharing;
use aeterna_repo::git::OwnFiles;
use serde_json::Value;

use super::{Config, ConfigError, FlagValue, KEYS, Loaded, NodeConfig};

/// Loads the configuration of this process. `file` is the value of `--config`.
#[deprecated(note = "use `load_node`, which knows every setting")]
pub fn load(file: Option<&Path>, flags: &[FlagValue]) -> Result<Loaded, ConfigError> {
    narrowed(super::load_node(file, flags)?)
}

/// Returns the defaults with these values. The file and the environment are ignored.
#[deprecated(note = "use `node_defaults_with`, which knows every setting")]
pub fn defaults_with(flags: &[FlagValue]) -> Result<Loaded, ConfigError> {
    narrowed(super::node_defaults_with(flags)?)
}

/// Formats the effective values as TOML, with the source of each in a comment.
#[deprecated(note = "use `Loaded::to_toml`")]
pub fn show_text(loaded: &Loaded) -> String {
    widened(loaded).to_toml()
}

/// Returns an object with the value, source and description of each setting.
#[deprecated(note = "use `Loaded::to_json`")]
pub fn show_json(loaded: &Loaded) -> Value {
    widened(loaded).to_json()
}

impl Loaded {
    #[deprecated(note = "call it on the result of `load_node`")]
    pub fn own_files(&self) -> OwnFiles {
        widened(self).own_files()
    }
}

impl Config {
    /// Returns whether the administrator token or OpenID Connect turns access control on.
    #[deprecated(note = "use `NodeConfig::has_access_control`, which knows every way to sign in")]
    pub fn has_access_control(&self) -> bool {
        NodeConfig::from(self.clone()).has_access_control()
    }

    #[deprecated(note = "use `NodeConfig::sharing`, which knows every way to sign in")]
    pub fn sharing(&self) -> Sharing {
        NodeConfig::from(self.clone()).sharing()
    }
}

/// Refuses the settings that [`Config`] lacks, because dropping one could turn access control off.
fn narrowed(loaded: Loaded<NodeConfig>) -> Result<Loaded, ConfigError> {
    let Loaded { config, sources, warnings } = loaded;
    match sources.iter().find(|(name, _)| KEYS.iter().all(|key| key.name != **name)) {
        Some((name, source)) => Err(ConfigError::UnknownKey {
            place: source.to_string(),
            key: (*name).to_owned(),
            suggestion: String::new(),
        }),
        None => Ok(Loaded { config: config.base, sources, warnings }),
    }
}

fn widened(loaded: &Loaded) -> Loaded<NodeConfig> {
    let Loaded { config, sources, warnings } = loaded;
    Loaded { config: config.clone().into(), sources: sources.clone(), warnings: warnings.clone() }
}

#[cfg(test)]
#[allow(deprecated)]
mod tests {
    use super::*;

    fn flag(key: &str, value: &str) -> FlagValue {
        FlagValue { flag: "--set".to_owned(), key: key.to_owned(), value: value.to_owned() }
    }

    #[test]
    fn an_earlier_program_gets_its_settings_and_never_loses_a_later_one() {
        let token = flag("access.administrator_token_file", "/a/token");
        let loaded: Loaded = defaults_with(std::slice::from_ref(&token)).unwrap();
        assert!(loaded.config.has_access_control());
        assert_eq!(loaded.config.sharing(), Sharing::Public);
        assert!(loaded.own_files().private.contains(&"/a/token".into()));
        assert!(show_text(&loaded).contains("access.administrator_token_file = \"/a/token\""));
        assert_eq!(show_json(&loaded)["access.administrator_token_file"]["value"], "/a/token");

        let later = [token, flag("access.visitors", "true")];
        assert!(super::super::node_defaults_with(&later).unwrap().config.visitors);
        let refused = defaults_with(&later).unwrap_err().to_string();
        assert_eq!(refused, "flag --set: unknown setting `access.visitors`");
    }
}
