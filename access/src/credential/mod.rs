//! Credentials of git remotes.
//!
//! The [`IdentityStore`] keeps all credentials in one encrypted document, which every node of a cluster can read. A
//! secret is either in that document, or stays in HashiCorp Vault or AWS Secrets Manager and is read there for each
//! fetch. While a store is unavailable, its last known values are used.

mod client_grant;
mod document;
mod error;
mod exchange;
mod external;
mod github;
mod key_file;
mod kind;
mod last_known;
mod layout;
mod oauth;
mod prefix;
mod sealed;
mod store;
#[cfg(test)]
mod tests;
mod trial;

pub use client_grant::ClientGrant;
pub use document::{FolderDocuments, MAX_DOCUMENT_BYTES, SealedDocuments};
pub use error::CredentialError;
pub use external::{SecretStores, VaultLogin, VaultSettings};
pub use key_file::KeyFile;
pub use kind::{Credential, Kind, Login, LoginSecret, NewCredential, Replacement, SecretLocation};
pub use layout::ForgeLayout;
pub use prefix::{Prefix, PrefixError, Protocol, Remote};
pub(crate) use sealed::SealingKeys;
pub use store::IdentityStore;
pub use trial::Trial;
