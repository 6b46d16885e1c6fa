//! Errors of credentials. No message contains a secret.

use super::prefix::Prefix;

#[derive(Debug, thiserror::Error)]
pub enum CredentialError {
    #[error("no credential {0}; `aeterna credential list` shows all credentials")]
    NotFound(String),
    #[error(
        "{0} has a credential; replace its secret with `aeterna credential rotate {0}`, or remove it first"
    )]
    Exists(Prefix),
    #[error("{0}")]
    Invalid(String),
    #[error(
        "the limit of {0} credentials is reached; one credential for a host or an organisation serves all its repositories"
    )]
    TooMany(usize),
    #[error("the encrypted credentials cannot be used: {0}")]
    Document(String),
    /// The secret cannot be read from its store, or cannot be exchanged for a token.
    #[error("cannot read the secret of the credential {prefix} from {place}: {reason}")]
    Secret { prefix: Prefix, place: String, reason: String },
    /// Every attempt to write a change conflicted with another node's write.
    #[error("the credentials were changed concurrently; try again")]
    Busy,
}

impl CredentialError {
    /// Returns a stable, machine-readable error code.
    pub fn code(&self) -> &'static str {
        match self {
            Self::NotFound(_) => "credential-not-found",
            Self::Exists(_) => "credential-exists",
            Self::Invalid(_) => "invalid-credential",
            Self::TooMany(_) => "too-many-credentials",
            Self::Document(_) | Self::Busy => "credentials-unavailable",
            Self::Secret { .. } => "credential-unavailable",
        }
    }
}
