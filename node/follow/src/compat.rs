//! The meanings that released versions store in texts.

use aeterna_repo::StoredUrl;
use aeterna_repo::catalog::Connection;
use uuid::Uuid;

/// Name that is recorded as the creator of connections from the configuration.
pub(crate) const CONFIGURATION: &str = "configuration";
/// Creators that are no person: the configuration file, a server without access control, and the administrator token.
const SERVER_NAMES: [&str; 3] = [CONFIGURATION, "local", "administrator"];
const ACCOUNTS: &str = "accounts";

/// Returns the person who made a connection for which no owner is stored, or `None` if the server made it.
pub(crate) fn creator(connection: &Connection) -> Option<&String> {
    Some(&connection.created_by).filter(|name| !SERVER_NAMES.contains(&name.as_str()))
}

/// What a repository of documents holds. It is displayed as the address in the repository's URL.
#[derive(Clone, Copy, Debug, PartialEq, Eq, derive_more::Display)]
pub(crate) enum DocumentAddress<'a> {
    #[display("{ACCOUNTS}/{connection}")]
    Accounts { connection: Uuid },
    #[display("{connection}/{forge_id}")]
    Issues { connection: Uuid, forge_id: &'a str },
}

impl<'a> DocumentAddress<'a> {
    pub(crate) fn read(address: &'a str) -> Option<Self> {
        Some(match address.split_once('/')? {
            (ACCOUNTS, connection) => Self::Accounts { connection: connection.parse().ok()? },
            (connection, forge_id) => {
                Self::Issues { connection: connection.parse().ok()?, forge_id }
            }
        })
    }

    pub(crate) fn url(self) -> String {
        StoredUrl::Documents { address: &self.to_string() }.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_keep_their_released_form() {
        let connection = Uuid::from_u128(7);
        for (text, address) in [
            (format!("accounts/{connection}"), DocumentAddress::Accounts { connection }),
            (format!("{connection}/a/b"), DocumentAddress::Issues { connection, forge_id: "a/b" }),
        ] {
            assert_eq!(DocumentAddress::read(&text), Some(address));
            assert_eq!(address.url(), format!("documents://{text}"));
        }
        assert_eq!(DocumentAddress::read("accounts/7"), None);
    }
}
