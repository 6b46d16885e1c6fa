//! The description of one setting, and the macro that makes types and descriptions from the list of settings.

use super::Config;
use super::tables::Position;
use super::values::Bounds;

/// Metadata of one setting, for the loader and `config show`.
pub struct Key<T = Config> {
    /// The dotted key in the file.
    pub name: &'static str,
    pub env: &'static str,
    pub doc: &'static str,
    /// Whether the value is written without quotes in the file.
    pub bare: bool,
    pub bounds: Bounds,
    /// Parses a value and stores it in the configuration.
    pub set: fn(&mut T, &str) -> Result<(), String>,
    /// Finds the mistake in an array of tables that `set` refuses.
    pub mistake: fn(&str) -> Option<Position>,
    /// Formats the value, with secrets masked.
    pub show: fn(&T) -> String,
}

macro_rules! key {
    ($field:ident: $type:ty, $name:literal, $env:literal, $bounds:expr, $($doc:literal)+) => {
        Key {
            name: $name,
            env: $env,
            doc: concat!($($doc),+),
            bare: <$type as Setting>::BARE,
            bounds: $bounds,
            set: |config, text| {
                config.$field = <$type as Setting>::parse(text, $bounds)?;
                Ok(())
            },
            mistake: <$type as Setting>::mistake,
            show: |config| config.$field.show(),
        }
    };
}

macro_rules! settings {
    (
        $($(#[doc = $doc:literal])+ $field:ident: $type:ty = $default:expr, $name:literal, $env:literal, $bounds:expr;)+
        @later
        $($(#[doc = $later_doc:literal])+ $later_field:ident: $later_type:ty = $later_default:expr, $later_name:literal, $later_env:literal, $later_bounds:expr;)+
    ) => {
        /// The settings of release 0.2.0. [`NodeConfig`] has all.
        #[derive(Clone, Debug)]
        pub struct Config {
            $($(#[doc = $doc])+ pub $field: $type,)+
        }

        /// Every setting. Those of [`Config`] are reached through `Deref`.
        #[derive(Clone, Debug, derive_more::Deref, derive_more::DerefMut)]
        pub struct NodeConfig {
            #[deref]
            #[deref_mut]
            pub base: Config,
            $($(#[doc = $later_doc])+ pub $later_field: $later_type,)+
        }

        impl Default for Config {
            fn default() -> Self {
                Self { $($field: $default,)+ }
            }
        }

        impl Default for NodeConfig {
            fn default() -> Self {
                Config::default().into()
            }
        }

        impl From<Config> for NodeConfig {
            fn from(base: Config) -> Self {
                Self { base, $($later_field: $later_default,)+ }
            }
        }

        /// The settings of [`Config`].
        pub const KEYS: &[Key] = &[$(key!($field: $type, $name, $env, $bounds, $($doc)+),)+];

        /// Every setting, in the order in which they are shown.
        pub const NODE_KEYS: &[Key<NodeConfig>] = &[
            $(key!($field: $type, $name, $env, $bounds, $($doc)+),)+
            $(key!($later_field: $later_type, $later_name, $later_env, $later_bounds, $($later_doc)+),)+
        ];
    };
}

pub(super) use {key, settings};
