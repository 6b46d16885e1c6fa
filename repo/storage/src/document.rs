//! Small JSON documents that are written once, by a conditional write. If several nodes write one
//! at the same time, only one succeeds.

use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::{ColdError, ColdStorage};

const FORMAT: u32 = 1;
pub(super) const MAX_BYTES: u64 = 64 << 10;

#[derive(Serialize, Deserialize)]
struct Versioned<T> {
    format: u32,
    #[serde(flatten)]
    document: T,
}

impl ColdStorage {
    /// Writes a document unless it exists. Returns the document that is stored afterwards.
    pub(crate) async fn write_once<T: Serialize + DeserializeOwned>(
        &self,
        key: &str,
        mine: &T,
    ) -> Result<T, ColdError> {
        let written = Versioned { format: FORMAT, document: mine };
        let mut bytes =
            serde_json::to_vec_pretty(&written).map_err(|e| ColdError::damaged(key, e))?;
        bytes.push(b'\n');
        self.calls.create(key, Bytes::from(bytes)).await?;
        // Another node may have written the stored document.
        let stored = self.document(key).await?;
        stored.ok_or_else(|| ColdError::Missing { key: key.to_owned() })
    }

    pub(crate) async fn document<T: DeserializeOwned>(
        &self,
        key: &str,
    ) -> Result<Option<T>, ColdError> {
        let Some(bytes) = self.calls.read(key, MAX_BYTES).await? else { return Ok(None) };
        Ok(Some(parse_up_to::<Versioned<T>>(FORMAT, key, &bytes)?.document))
    }
}

/// Parses a JSON object unless its field `format` is above the `known` one.
pub(crate) fn parse_up_to<T: DeserializeOwned>(
    known: u32,
    key: &str,
    bytes: &[u8],
) -> Result<T, ColdError> {
    #[derive(Deserialize)]
    struct Format {
        format: u32,
    }
    let damaged = |error: serde_json::Error| ColdError::damaged(key, error);
    let Format { format } = serde_json::from_slice(bytes).map_err(damaged)?;
    if format > known {
        return Err(ColdError::Format { key: key.to_owned(), found: format, known });
    }
    serde_json::from_slice(bytes).map_err(damaged)
}
