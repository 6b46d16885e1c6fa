//! TLS configuration that trusts the certificates from git's environment variables. Requests to forges and to the
//! OpenID Connect provider use it.

use std::path::PathBuf;
use std::{env, fs};

use rustls::ClientConfig;

use crate::tls;

/// Variable with a file of certificates that are trusted besides the system's.
const FILE: &str = "GIT_SSL_CAINFO";
/// Variable with a folder of certificates that are trusted besides the system's.
const FOLDER: &str = "GIT_SSL_CAPATH";

/// # Errors
/// If a variable names a path that cannot be read.
pub fn client_config() -> Result<ClientConfig, String> {
    let (file, folder) = (readable(FILE)?, readable(FOLDER)?);
    tls::client_config(file.as_deref(), folder.as_deref()).map_err(|error| error.to_string())
}

/// Like [`client_config`], but trusts only the system's certificates if a variable names an unreadable path.
pub fn client_config_of_readable() -> Result<ClientConfig, String> {
    client_config().or_else(|reason| {
        tracing::warn!("{reason}; only the certificates of the system are trusted");
        tls::client_config(None, None).map_err(|error| error.to_string())
    })
}

fn readable(variable: &str) -> Result<Option<PathBuf>, String> {
    let Some(path) = env::var_os(variable).filter(|path| !path.is_empty()) else { return Ok(None) };
    let failed = |error| format!("cannot read {variable}, {}: {error}", path.display());
    fs::File::open(&path).map_err(failed)?;
    Ok(Some(path.into()))
}
