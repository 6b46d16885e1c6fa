use aws_lc_rs::{constant_time, rand};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::{Deserialize, Serializer};
use zeroize::Zeroizing;

pub(crate) const SECRET_BYTES: usize = 32;

/// A string without `Display`, whose `Debug` output is redacted and whose memory is overwritten when it is dropped.
#[derive(Clone, Deserialize, derive_more::Debug)]
#[serde(from = "String")]
#[debug("Secret(…)")]
pub struct Secret(Zeroizing<String>);

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the system's random number generator failed")]
pub struct RandomnessError;

impl Secret {
    pub fn new(text: impl Into<String>) -> Self {
        Self(Zeroizing::new(text.into()))
    }

    /// Generates 256 random bits in URL-safe characters.
    pub fn random() -> Result<Self, RandomnessError> {
        Ok(Self::new(URL_SAFE_NO_PAD.encode(random::<SECRET_BYTES>()?)))
    }

    pub fn expose(&self) -> &str {
        &self.0
    }

    /// Compares in constant time.
    pub fn matches(&self, text: &str) -> bool {
        constant_time::verify_slices_are_equal(self.0.as_bytes(), text.as_bytes()).is_ok()
    }

    /// Serializes the secret itself. Use it with `serialize_with`, in types that document where they may be stored.
    pub(crate) fn serialize_exposed<S: Serializer>(
        &self,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.0)
    }
}

impl From<String> for Secret {
    fn from(text: String) -> Self {
        Self::new(text)
    }
}

pub(crate) fn random<const N: usize>() -> Result<[u8; N], RandomnessError> {
    let mut bytes = [0; N];
    rand::fill(&mut bytes).map_err(|_| RandomnessError)?;
    Ok(bytes)
}
