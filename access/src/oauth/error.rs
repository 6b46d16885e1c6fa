use crate::network::RefusedUrl;
use crate::token::RandomnessError;

/// Reason why a forge gave no token or no answer. It is meant for people and for the log, and has no secret.
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum OAuthError {
    #[error("the forge's URL is refused: {0}")]
    Url(#[from] RefusedUrl),
    #[error("cannot create an HTTP client for the forge: {0}")]
    Client(String),
    #[error("cannot read the client secret in {path}: {reason}")]
    ClientSecret { path: String, reason: String },
    /// The connection failed, or the forge returned a server error.
    #[error("the forge is unavailable at {url}: {reason}")]
    Unreachable { url: String, reason: String },
    #[error("the forge's rate limit is exceeded at {url}; try again later")]
    RateLimited { url: String },
    /// The response does not follow the protocol.
    #[error("unexpected response of the forge at {url}: {reason}")]
    Unexpected { url: String, reason: String },
    /// The forge returned an OAuth 2.0 error code, such as `access_denied`. Its description may be empty.
    #[error("the forge refused the sign-in: {code}{}; {}", in_brackets(.description), advice(.code))]
    Refused { code: String, description: String },
    #[error("the forge no longer accepts the sign-in; sign in again")]
    Revoked,
    /// The callback's link is forged, or there were two sign-ins at once.
    #[error("the callback belongs to another sign-in; sign in again")]
    StateMismatch,
    #[error("the sign-in timed out; sign in again")]
    TimedOut,
    #[error(transparent)]
    Randomness(#[from] RandomnessError),
}

impl OAuthError {
    /// Returns whether the forge or the configuration is at fault, so that nothing is known about the person.
    pub fn is_forge_failure(&self) -> bool {
        match self {
            Self::Refused { code, .. } => advice_for_operators(code).is_some(),
            Self::Revoked | Self::StateMismatch | Self::TimedOut => false,
            Self::Url(_)
            | Self::Client(_)
            | Self::ClientSecret { .. }
            | Self::Unreachable { .. }
            | Self::RateLimited { .. }
            | Self::Unexpected { .. }
            | Self::Randomness(_) => true,
        }
    }
}

fn advice_for_operators(code: &str) -> Option<&'static str> {
    Some(match code {
        "incorrect_client_credentials" | "invalid_client" => {
            "this server's operator must correct its client id or secret"
        }
        "redirect_uri_mismatch" => {
            "this server's operator must correct the application's callback URL, or `http.public_url`"
        }
        "device_flow_disabled" => {
            "this server's operator must enable the device flow in the application's settings; until then, sign in \
             with a browser and create an API token"
        }
        _ => return None,
    })
}

fn advice(code: &str) -> &'static str {
    advice_for_operators(code).unwrap_or("sign in again")
}

fn in_brackets(description: &str) -> String {
    if description.is_empty() { String::new() } else { format!(" ({description})") }
}
