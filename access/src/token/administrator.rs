//! The administrator token from the configuration, for the first sign-in to a new installation.

use aws_lc_rs::constant_time::verify_slices_are_equal;

use super::sha256;
use crate::audit::Digest;

/// Minimum length, in characters.
const MIN_LENGTH: usize = 32;

/// Holds only the SHA-256 of the token.
#[derive(Clone, derive_more::Debug)]
#[debug("AdministratorToken(…)")]
pub struct AdministratorToken([u8; 32]);

/// The file has no valid token. The message does not quote its content.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the administrator token must be one line of at least {MIN_LENGTH} ASCII characters without spaces; \
     generate one with `openssl rand -hex 32`"
)]
pub struct AdministratorTokenError;

impl AdministratorToken {
    /// Reads the token from the content of its file.
    ///
    /// # Errors
    /// [`AdministratorTokenError`] for a short token, several lines, or characters that an HTTP header cannot have.
    pub fn from_file_content(content: &str) -> Result<Self, AdministratorTokenError> {
        let token = content.trim();
        if token.len() < MIN_LENGTH || !token.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err(AdministratorTokenError);
        }
        Ok(Self(sha256(token.as_bytes())))
    }

    /// Compares in constant time.
    pub fn matches(&self, presented: &str) -> bool {
        verify_slices_are_equal(&self.0, &sha256(presented.as_bytes())).is_ok()
    }

    /// Returns a value that identifies this token without revealing it.
    pub fn fingerprint(&self) -> Digest {
        Digest(sha256(&self.0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TOKEN: &str = "0123456789abcdef0123456789abcdef";

    #[test]
    fn the_token_is_the_line_of_its_file() {
        let token = AdministratorToken::from_file_content(&format!("{TOKEN}\n")).unwrap();
        assert!(token.matches(TOKEN));
        assert!(!token.matches(&TOKEN[1..]));
        assert!(!token.matches(""));
        assert!(!format!("{token:?}").contains(&TOKEN[..8]));
    }

    #[test]
    fn the_error_for_an_invalid_token_says_how_to_generate_one() {
        for content in ["", "secret\n", &TOKEN[1..], &format!("{TOKEN}\n{TOKEN}"), &"ä".repeat(40)]
        {
            let error = AdministratorToken::from_file_content(content).unwrap_err();
            assert!(error.to_string().contains("openssl rand -hex 32"), "{error}");
        }
    }
}
