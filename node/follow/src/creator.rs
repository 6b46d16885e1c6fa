//! The names that are stored as the creators of connections.

use aeterna_repo::catalog::Connection;

/// Name that is recorded as the creator of connections from the configuration.
pub(crate) const CONFIGURATION: &str = "configuration";
/// Creators that are no person: the configuration file, a server without access control, and the administrator token.
const SERVER_NAMES: [&str; 3] = [CONFIGURATION, "local", "administrator"];

/// Returns the person who made a connection for which no owner is stored, or `None` if the server made it.
pub(crate) fn creator(connection: &Connection) -> Option<&String> {
    Some(&connection.created_by).filter(|name| !SERVER_NAMES.contains(&name.as_str()))
}
