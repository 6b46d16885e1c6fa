//! Encrypted credentials of a cluster, which all its nodes read from cold storage.

use std::sync::Arc;
use std::time::Duration;

use aeterna_access::credential::{MAX_DOCUMENT_BYTES, SealedDocuments};
use async_trait::async_trait;
use bytes::Bytes;

use super::layout::{self, CREDENTIALS};
use super::{ColdError, ColdStorage};

/// Time for which superseded documents are kept. A slow node may still try to create a document with an old number, and
/// that write must fail.
const RETENTION: Duration = Duration::from_secs(3600);
/// Number of attempts to read the newest document, which may be removed meanwhile.
const ATTEMPTS: usize = 4;

#[derive(Clone, Debug)]
pub struct ColdCredentials(Arc<ColdStorage>);

impl ColdCredentials {
    pub fn new(cold: Arc<ColdStorage>) -> Self {
        Self(cold)
    }

    async fn read_newest(&self) -> Result<Option<(u64, Vec<u8>)>, ColdError> {
        let mut missing = String::new();
        for _ in 0..ATTEMPTS {
            let listed = self.0.calls.list(CREDENTIALS, None).await?;
            let newest =
                listed.iter().rev().find_map(|(key, _)| Some((key, layout::document(key)?)));
            let Some((key, number)) = newest else { return Ok(None) };
            if let Some(bytes) = self.0.calls.read(key, MAX_DOCUMENT_BYTES).await? {
                return Ok(Some((number, bytes.into())));
            }
            missing.clone_from(key);
        }
        Err(ColdError::Missing { key: missing })
    }

    async fn write(&self, number: u64, bytes: Vec<u8>) -> Result<bool, ColdError> {
        let key = layout::credentials(number);
        if !self.0.calls.create(&key, Bytes::from(bytes)).await? {
            return Ok(false);
        }
        let listed = self.0.calls.list(CREDENTIALS, None).await?;
        // Measure ages from the new document's modification time, so that only the store's clock matters.
        let written =
            listed.iter().find(|(other, _)| *other == key).map(|(_, meta)| meta.last_modified);
        for (other, meta) in &listed {
            let age = written.and_then(|written| (written - meta.last_modified).to_std().ok());
            if *other < key && age.is_some_and(|age| age > RETENTION) {
                self.0.calls.delete(other).await?;
            }
        }
        Ok(true)
    }
}

#[async_trait]
impl SealedDocuments for ColdCredentials {
    async fn newest(&self) -> Result<Option<(u64, Vec<u8>)>, String> {
        self.read_newest().await.map_err(|error| error.to_string())
    }

    async fn create(&self, number: u64, bytes: Vec<u8>) -> Result<bool, String> {
        self.write(number, bytes).await.map_err(|error| error.to_string())
    }
}
