//! The format of the addresses in the stored URLs of documents. All releases read it, so it must not change.

use aeterna_repo::StoredUrl;
use uuid::Uuid;

const ACCOUNTS: &str = "accounts";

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
