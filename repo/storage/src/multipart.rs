//! Uploads large objects in parts, and resumes an interrupted upload if the store supports it.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::{StreamExt, TryStreamExt};
use object_store::multipart::{MultipartStore, PartId};
use object_store::path::Path;
use object_store::{ObjectStoreExt, PutPayload};

use super::ColdError;
use super::calls::{Calls, Fault, part_bytes, ranges, reason, unexpected_answer};
use super::counters::{ColdAction, ColdOutcome};
use super::ledger::{Ledger, PendingUpload};
use super::upload::LocalFile;

const ACTION: ColdAction = ColdAction::Write;
/// Error codes of S3 and Azure for lost or damaged parts of an upload.
const LOST_PARTS: [&str; 3] = ["InvalidPart", "EntityTooSmall", "InvalidBlockList"];
/// An upload restarts from scratch after this many failures without progress. Failures during an outage do not count.
const MAX_FAILURES: u32 = 3;

#[derive(Clone, Copy)]
pub(crate) struct ObjectUpload<'a> {
    pub(crate) key: &'a str,
    pub(crate) local: &'a LocalFile,
    pub(crate) ledger: &'a Ledger,
}

type PartAnswer =
    Result<Result<object_store::Result<u64>, tokio::time::error::Elapsed>, tokio::task::JoinError>;

impl Calls {
    /// Uploads a large object in parts, replacing any existing object atomically. `sent` receives the number of
    /// uploaded bytes.
    pub(crate) async fn send(
        &self,
        object: ObjectUpload<'_>,
        sent: impl Fn(u64),
    ) -> Result<(), ColdError> {
        let Some(store) = self.multipart() else {
            return self.send_at_once(object, sent).await;
        };
        let path = self.path(object.key)?;
        let begun = self.begin(store, object, &path).await?;
        let parts = self.send_parts(store, object, &path, &begun, sent).await;
        let done = match parts {
            Ok(parts) => self.complete(store, object, &path, &begun, parts).await,
            Err(error) => Err(error),
        };
        if done.is_err() && !self.can_continue(object, &path).await {
            object.ledger.end(object.key);
            // Stores charge for abandoned parts until they are removed.
            self.abort_upload(object.key, &begun).await;
        }
        done
    }

    async fn can_continue(
        &self,
        ObjectUpload { key, ledger, .. }: ObjectUpload<'_>,
        path: &Path,
    ) -> bool {
        if !ledger.is_persistent() || ledger.get(key).is_none() {
            return false;
        }
        // Count the failure only if the store is reachable.
        let asked = tokio::time::timeout(self.limits.call_timeout, self.store.head(path)).await;
        let answers = matches!(asked, Ok(Ok(_) | Err(object_store::Error::NotFound { .. })));
        !answers || ledger.add_failure(key) < MAX_FAILURES
    }

    async fn begin(
        &self,
        store: &dyn MultipartStore,
        ObjectUpload { key, local, ledger }: ObjectUpload<'_>,
        path: &Path,
    ) -> Result<PendingUpload, ColdError> {
        let bytes = local.bytes;
        let part_bytes = part_bytes(local.bytes, self.limits.part_bytes);
        if let Some(begun) = ledger.get(key)
            && (begun.bytes, begun.part_bytes) == (bytes, part_bytes)
        {
            return Ok(begun);
        }
        let opened = self.attempts(ACTION, key, || store.create_multipart(path)).await?;
        let upload = opened.map_err(|other| unexpected_answer(ACTION, key, &other))?;
        let begun =
            PendingUpload { upload, bytes, part_bytes, parts: BTreeMap::new(), failures: 0 };
        ledger.begin(key, begun.clone());
        Ok(begun)
    }

    async fn send_parts(
        &self,
        store: &dyn MultipartStore,
        object: ObjectUpload<'_>,
        path: &Path,
        begun: &PendingUpload,
        sent: impl Fn(u64),
    ) -> Result<Vec<PartId>, ColdError> {
        let key = object.key;
        let local = object.local;
        let sent = &sent;
        let numbered = ranges(local.bytes, begun.part_bytes).enumerate();
        let sending = numbered.map(|(number, range)| async move {
            let length = range.end - range.start;
            if let Some(uploaded) = begun.parts.get(&number) {
                sent(length);
                return Ok(PartId { content_id: uploaded.clone() });
            }
            let _slot = self.slot().await;
            let payload = PutPayload::from(local.read(range).await?);
            self.upload.take(length).await;
            let put = || store.put_part(path, &begun.upload, number, payload.clone());
            match self.attempts(ACTION, key, put).await? {
                Ok(id) => {
                    self.counters.sent(length);
                    object.ledger.add_part(key, number, id.content_id.clone());
                    sent(length);
                    Ok(id)
                }
                Err(fault) => {
                    // The store no longer has the upload, so the next attempt begins a new one.
                    object.ledger.end(key);
                    Err(unexpected_answer(ACTION, key, &fault))
                }
            }
        });
        let at_once = self.limits.calls.max(1);
        futures_util::stream::iter(sending).buffered(at_once).try_collect().await
    }

    async fn complete(
        &self,
        store: &dyn MultipartStore,
        object: ObjectUpload<'_>,
        path: &Path,
        begun: &PendingUpload,
        parts: Vec<PartId>,
    ) -> Result<(), ColdError> {
        let complete = || store.complete_multipart(path, &begun.upload, parts.clone());
        let completed = self.attempts(ACTION, object.key, complete).await;
        if let Err(ColdError::Unavailable { reason, .. }) = &completed
            && LOST_PARTS.iter().any(|code| reason.contains(code))
        {
            // The upload can never be completed, so the next attempt sends everything again.
            object.ledger.end(object.key);
        }
        let completed = completed?;
        object.ledger.end(object.key);
        match completed {
            // Either an earlier attempt completed the upload and its response was lost, or the upload has expired. The
            // caller checks whether the object exists.
            Ok(_) | Err(Fault::Missing) => Ok(()),
            Err(other) => Err(unexpected_answer(ACTION, object.key, &other)),
        }
    }

    /// Aborts an upload in the store. Failures are harmless, as the bucket's lifecycle rules remove the parts later.
    pub(crate) async fn abort_upload(&self, key: &str, begun: &PendingUpload) {
        let (Some(store), Ok(path)) = (self.multipart(), self.path(key)) else { return };
        let abort = store.abort_multipart(&path, &begun.upload);
        let _ = tokio::time::timeout(self.limits.call_timeout, abort).await;
    }

    /// Uploads an object to a store that cannot resume interrupted uploads.
    async fn send_at_once(
        &self,
        ObjectUpload { key, local, .. }: ObjectUpload<'_>,
        sent: impl Fn(u64),
    ) -> Result<(), ColdError> {
        let path = self.path(key)?;
        let opened = self.attempts(ACTION, key, || self.store.put_multipart(&path)).await?;
        let mut upload = opened.map_err(|other| unexpected_answer(ACTION, key, &other))?;
        let timeout = self.limits.call_timeout;
        let failed = |reason: String| {
            self.counters.failed(ACTION, ColdOutcome::Failed, &reason);
            ColdError::unavailable(ACTION, key, reason)
        };
        let sending = async {
            let mut parts = tokio::task::JoinSet::new();
            for range in ranges(local.bytes, part_bytes(local.bytes, self.limits.part_bytes)) {
                let slot = self.slot().await;
                let bytes = local.read(range.clone()).await?;
                self.upload.take(bytes.len() as u64).await;
                let call = upload.put_part(bytes.into());
                let length = range.end - range.start;
                parts.spawn(async move {
                    let answer = tokio::time::timeout(timeout, call).await;
                    drop(slot);
                    answer.map(|answer| answer.map(|()| length))
                });
                while let Some(ended) = parts.try_join_next() {
                    sent(self.part_sent(ended, timeout).map_err(failed)?);
                }
            }
            while let Some(ended) = parts.join_next().await {
                sent(self.part_sent(ended, timeout).map_err(failed)?);
            }
            match tokio::time::timeout(timeout, upload.complete()).await {
                Ok(Ok(_)) => Ok(()),
                Ok(Err(error)) => Err(failed(reason(&error))),
                Err(_) => Err(failed(format!("no answer within {timeout:?}"))),
            }
        };
        let done = sending.await;
        if done.is_err() {
            // Stores charge for abandoned parts until they are removed.
            let _ = tokio::time::timeout(timeout, upload.abort()).await;
        }
        done
    }

    fn part_sent(&self, ended: PartAnswer, timeout: Duration) -> Result<u64, String> {
        match ended {
            Ok(Ok(Ok(length))) => {
                self.counters.answered(ACTION);
                self.counters.sent(length);
                Ok(length)
            }
            Ok(Ok(Err(error))) => Err(reason(&error)),
            Ok(Err(_)) => Err(format!("no answer within {timeout:?}")),
            Err(error) => Err(error.to_string()),
        }
    }
}
