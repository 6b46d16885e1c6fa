use crate::network::RefusedUrl;
use crate::oidc::{ProviderError, SignInError, in_brackets};
use crate::token::RandomnessError;

/// Reason why a forge gave no token or no answer. It is meant for people and for the log, and has no secret.
#[derive(Clone, Debug, thiserror::Error)]
pub enum OAuthError {
    #[error("the forge's URL is refused: {0}")]
    Url(#[from] RefusedUrl),
    #[error("cannot create an HTTP client for the forge: {0}")]
    Client(String),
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
    /// The forge refuses the account itself, for example because it is suspended.
    #[error("the forge refuses your account ({0}); ask the forge's administrator")]
    AccountRefused(String),
    /// A failure that OpenID Connect has too: an unreadable client secret, a callback of another sign-in, or a timeout.
    #[error(transparent)]
    Flow(SignInError),
    #[error(transparent)]
    Randomness(#[from] RandomnessError),
}

impl From<SignInError> for OAuthError {
    fn from(error: SignInError) -> Self {
        match error {
            SignInError::Refused { code, description } => Self::Refused { code, description },
            error => Self::Flow(error),
        }
    }
}

impl From<ProviderError> for OAuthError {
    fn from(error: ProviderError) -> Self {
        match error {
            ProviderError::Url(refused) => Self::Url(refused),
            ProviderError::Unreachable { url, reason } => Self::Unreachable { url, reason },
            ProviderError::Unexpected { url, reason } => Self::Unexpected { url, reason },
            error => Self::Flow(error.into()),
        }
    }
}

impl OAuthError {
    /// Returns whether the forge or the configuration is at fault, so that nothing is known about the person.
    pub fn is_forge_failure(&self) -> bool {
        match self {
            Self::Refused { code, .. } => {
                advice_for_operators(code).is_some()
                    || matches!(code.as_str(), "server_error" | "temporarily_unavailable")
            }
            Self::Revoked
            | Self::AccountRefused(_)
            | Self::Flow(SignInError::StateMismatch | SignInError::TimedOut) => false,
            Self::Url(_)
            | Self::Client(_)
            | Self::Flow(_)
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
