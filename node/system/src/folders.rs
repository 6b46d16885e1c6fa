//! The user's folders for configuration, data and caches.

use std::path::PathBuf;

/// Returns `$XDG_DATA_HOME/aeterna`, following the XDG base directory specification.
pub fn data() -> PathBuf {
    home_folder("XDG_DATA_HOME", ".local/share").join("aeterna")
}

/// Returns `$XDG_CONFIG_HOME/aeterna`.
pub fn config() -> PathBuf {
    home_folder("XDG_CONFIG_HOME", ".config").join("aeterna")
}

/// Returns `$XDG_CACHE_HOME/aeterna`.
pub fn cache() -> PathBuf {
    let below_home = if cfg!(target_os = "macos") { "Library/Caches" } else { ".cache" };
    home_folder("XDG_CACHE_HOME", below_home).join("aeterna")
}

fn home_folder(variable: &str, below_home: &str) -> PathBuf {
    std::env::var_os(variable)
        .map(PathBuf::from)
        .filter(|path| path.is_absolute())
        .or_else(|| std::env::home_dir().map(|home| home.join(below_home)))
        .unwrap_or_else(std::env::temp_dir)
}
