use super::verify::MAX_TOKEN;
use crate::network::RefusedUrl;
use crate::token::RandomnessError;

/// Reason for a failed sign-in. It is meant for the log and for people in a browser or terminal; the response to an
/// invalid bearer token gives no reason.
#[derive(Clone, Debug, thiserror::Error)]
pub enum SignInError {
    /// The provider is unavailable or misconfigured; a later attempt may succeed.
    #[error(transparent)]
    Provider(#[from] ProviderError),
    #[error(transparent)]
    Token(#[from] TokenRefusal),
    /// The provider returned an OAuth 2.0 error: the person refused, the code expired, or the client secret is wrong.
    #[error("the provider refused the sign-in: {code}{}", in_brackets(.description))]
    Refused {
        /// OAuth 2.0 error code, such as `access_denied`.
        code: String,
        /// The provider's explanation; may be empty.
        description: String,
    },
    #[error("cannot read the client secret in {path}: {reason}")]
    ClientSecret { path: String, reason: String },
    /// The callback's `state` belongs to another sign-in: the link is forged, or there were two sign-ins at once.
    #[error("the callback belongs to another sign-in; sign in again")]
    StateMismatch,
    #[error("the sign-in timed out; sign in again")]
    TimedOut,
    #[error(transparent)]
    Randomness(#[from] RandomnessError),
}

/// OAuth 2.0 error codes that concern the provider or this server's registration there.
const IMPERSONAL_CODES: [&str; 5] =
    ["invalid_client", "server_error", "temporarily_unavailable", "slow_down", "too_many_requests"];

impl SignInError {
    /// Returns the refusal of a renewal that lacks a claim of the person's last sign-in.
    pub fn lost_claim(claim: &str) -> Self {
        let reason = "the renewed sign-in lacks it, although the last one had it; sign in again";
        TokenRefusal::Claim { claim: claim.to_owned(), reason }.into()
    }

    /// Returns whether the provider or the configuration is at fault, so that nothing is known about the person.
    pub fn is_provider_failure(&self) -> bool {
        match self {
            Self::Refused { code, .. } => IMPERSONAL_CODES.contains(&code.as_str()),
            Self::Provider(_) | Self::ClientSecret { .. } | Self::Randomness(_) => true,
            // A new token is outside its lifetime only if the provider's clock differs from ours.
            Self::Token(TokenRefusal::Expired | TokenRefusal::NotYetValid) => true,
            Self::Token(_) | Self::StateMismatch | Self::TimedOut => false,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProviderError {
    /// The connection failed, or the provider returned a server error.
    #[error("the OpenID Connect provider is unavailable at {url}: {reason}")]
    Unreachable { url: String, reason: String },
    #[error("a URL of the OpenID Connect provider is refused: {0}")]
    Url(#[from] RefusedUrl),
    /// The response does not follow the protocol.
    #[error("unexpected response of the OpenID Connect provider at {url}: {reason}")]
    Unexpected { url: String, reason: String },
    /// The discovery document names another issuer.
    #[error(
        "the configured issuer is {configured:?} and the provider's is \"{found}\"; they must be identical, \
         including a slash at the end"
    )]
    Issuer {
        configured: String,
        /// `issuer` in the discovery document.
        found: String,
    },
    #[error("the provider has no device flow; sign in through a browser or with an API token")]
    NoDeviceFlow,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TokenRefusal {
    #[error("the provider gave no ID token; allow this client the scope openid there")]
    Absent,
    #[error("the token is longer than {MAX_TOKEN} bytes")]
    TooLong,
    /// The text is not a JWT, or has `alg: none`.
    #[error("the token is not a signed JWT")]
    Malformed,
    /// The JWT has another purpose, such as a logout token.
    #[error("the JWT is neither an ID token nor an access token")]
    Type,
    #[error("the token's signature algorithm is not allowed")]
    Algorithm,
    /// The key id is unknown, or belongs to a key for another algorithm.
    #[error("the provider publishes no key with the token's key id and algorithm")]
    UnknownKey,
    #[error("the token's signature is wrong")]
    Signature,
    #[error("the token has another issuer")]
    Issuer,
    #[error("the token has another audience")]
    Audience,
    #[error("the token has expired")]
    Expired,
    /// `nbf` is in the future.
    #[error("the token is not valid yet; the clocks may differ")]
    NotYetValid,
    /// The `nonce` belongs to another sign-in.
    #[error("the token belongs to another sign-in")]
    Nonce,
    /// A refresh returned a token with another `sub`.
    #[error("the refreshed token has another subject")]
    Subject,
    /// A renewed sign-in lacks a claim that it had before.
    #[error(
        "the provider renews sign-ins without an ID token, and its userinfo lacks the claim {0}; sign in again, or add \
         the claim there"
    )]
    NotRenewed(String),
    #[error("the token has no claim {0}; add it at the provider, or configure another claim")]
    MissingClaim(String),
    #[error("the token's claim {claim} is unusable: {reason}")]
    Claim { claim: String, reason: &'static str },
}

/// Longest quotation from the provider in an error, in characters.
const MAX_QUOTED: usize = 200;

/// Quotes text of the provider: truncated, and escaped so that it cannot forge a log line.
pub(crate) fn quoted(text: &str) -> String {
    text.chars().take(MAX_QUOTED).flat_map(char::escape_debug).collect()
}

pub(crate) fn in_brackets(description: &str) -> String {
    if description.is_empty() { String::new() } else { format!(" ({description})") }
}
