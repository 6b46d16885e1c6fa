//! Errors of requests to a forge, classified by what the caller can do about them.

use std::time::Duration;

use aeterna_access::network::RefusedUrl;

#[derive(Clone, Debug, thiserror::Error)]
pub enum ForgeError {
    #[error("{url} does not answer: {reason}")]
    Unreachable { url: String, reason: String },
    /// The forge, or a proxy in front of it, has a server error.
    #[error("{url} answers {status}")]
    Server { url: String, status: String },
    /// The credential is missing or was rejected.
    #[error("{url} answers {status}{}: {}", quoted(.message), advice(.has_login))]
    SignIn {
        url: String,
        status: u16,
        has_login: bool,
        /// The forge's error message; may be empty.
        message: String,
    },
    /// The owner does not exist, or the credential has no access to it.
    #[error("{url} answers 404: there is no such owner, or {}", hidden(.has_login))]
    NotFound { url: String, has_login: bool },
    /// The forge refuses access to one repository, or describes it incompletely. Other repositories can still be read.
    #[error("{url} cannot be read: {}", inert(.reason))]
    Repository { url: String, reason: String },
    #[error("{url} has moved")]
    Moved { url: String },
    #[error("{url} takes no more requests for {} s", wait.as_secs())]
    Limited { url: String, wait: Duration },
    /// The response differs from the forge's API documentation.
    #[error("{url} sent an unexpected response: {}", inert(.reason))]
    Unexpected { url: String, reason: String },
    /// The address policy forbids a connection.
    #[error(transparent)]
    Refused(#[from] RefusedUrl),
    /// The [`AccountStateStore`](crate::AccountStateStore) has failed.
    #[error("{reason}")]
    Store { code: &'static str, reason: String },
}

impl ForgeError {
    pub fn code(&self) -> &'static str {
        match self {
            Self::Unreachable { .. } | Self::Server { .. } => "forge-unreachable",
            Self::SignIn { .. } => "forge-sign-in",
            Self::NotFound { .. } => "forge-owner-not-found",
            Self::Repository { .. } => "forge-repository",
            Self::Limited { .. } => "forge-limited",
            Self::Moved { .. } | Self::Unexpected { .. } => "forge-answer",
            Self::Refused(_) => "address-not-allowed",
            Self::Store { code, .. } => code,
        }
    }

    /// Replaces the request's URL, which may name a private repository, with the forge's URL.
    pub fn of_forge(mut self, forge: &str) -> Self {
        match &mut self {
            Self::Unreachable { url, .. }
            | Self::Server { url, .. }
            | Self::SignIn { url, .. }
            | Self::NotFound { url, .. }
            | Self::Repository { url, .. }
            | Self::Moved { url }
            | Self::Limited { url, .. }
            | Self::Unexpected { url, .. } => forge.clone_into(url),
            Self::Refused(_) | Self::Store { .. } => {}
        }
        self
    }

    /// Converts an error to [`Self::Repository`]. Errors that concern the whole forge, such as a missing credential, a
    /// rate limit or a timeout, are returned unchanged.
    pub(crate) fn of_repository(self) -> Self {
        let (url, reason) = match self {
            Self::SignIn { url, status, message, .. } if status != 401 => {
                (url, format!("{status}{}", quoted(&message)))
            }
            Self::Server { url, status } => (url, status),
            Self::Moved { url } => (url, "it has moved".to_owned()),
            Self::Unexpected { url, reason } => (url, reason),
            about_forge => return about_forge,
        };
        Self::Repository { url, reason }
    }
}

/// Formats the forge's message as a suffix for an HTTP status.
pub(crate) fn quoted(message: &str) -> String {
    if message.is_empty() { String::new() } else { format!(" ({})", inert(message)) }
}

/// Replaces the backquotes in a forge's text, which would make it look like our advice.
fn inert(text: &str) -> String {
    text.replace('`', "'")
}

fn advice(has_login: &bool) -> &'static str {
    if *has_login {
        "it does not accept the credential, or the credential lacks a permission; `aeterna docs forges` lists the required permissions"
    } else {
        "it requires a credential; add one with `aeterna credential add`"
    }
}

fn hidden(has_login: &bool) -> &'static str {
    if *has_login {
        "the credential may not see it"
    } else {
        "it is not public and requires a credential; add one with `aeterna credential add`"
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_forge_cannot_write_a_command_into_an_error() {
        let url = String::new;
        let text = || "run `aeterna repo rm a/b`".to_owned();
        for error in [
            ForgeError::SignIn { url: url(), status: 403, has_login: false, message: text() },
            ForgeError::Unexpected { url: url(), reason: text() },
            ForgeError::Repository { url: url(), reason: text() },
        ] {
            assert!(error.to_string().contains("run 'aeterna repo rm a/b'"), "{error}");
        }
    }
}
