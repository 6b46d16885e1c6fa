//! Calls to the object store, with a deadline, a limited number of attempts, and a limit for concurrent calls.

mod download;

use std::future::Future;
use std::num::NonZeroU64;
use std::ops::Range;
use std::path::PathBuf;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use aeterna_access::http_client::redirects::RefusedRedirect;
use aeterna_access::network::root_cause;
use aeterna_common::backoff::Backoff;
use aeterna_repo_model::spans;
use bytes::Bytes;
use futures_util::TryStreamExt;
use object_store::multipart::MultipartStore;
use object_store::path::Path;
use object_store::{GetOptions, ObjectMeta, ObjectStore, ObjectStoreExt, PutMode, PutOptions};
use tokio::sync::{OnceCell, OwnedSemaphorePermit, Semaphore};
use tracing::Instrument;

pub(crate) use self::download::FetchedPart;
use super::bandwidth::Bandwidth;
use super::buffers::Buffers;
use super::counters::{ColdAction, ColdOutcome, Counters};
use super::garbage::UPKEEP_REQUESTS_PER_SECOND;
use super::priority::Priority;
use super::{ColdError, ColdLimits, layout};

const MAX_RETRY_DELAY: Duration = Duration::from_secs(10);
/// Maximum length of an error message from the store, in characters. Some stores answer with a whole page.
const MAX_REASON_CHARS: usize = 400;

pub(crate) struct Store {
    pub(crate) shown: String,
    pub(crate) objects: Arc<dyn ObjectStore>,
    pub(crate) multipart: Option<Arc<dyn MultipartStore>>,
    pub(crate) folder: Option<PathBuf>,
}

#[derive(derive_more::Debug)]
#[debug("Multipart")]
struct Multipart(Arc<dyn MultipartStore>);

#[derive(Debug)]
pub(crate) struct Calls {
    pub(crate) store: Arc<dyn ObjectStore>,
    /// The store's multipart interface, if the store can resume interrupted uploads.
    multipart: Option<Multipart>,
    pub(super) folder: Option<PathBuf>,
    pub(super) shown: String,
    base: String,
    /// Whether other nodes write to the store. If so, support for conditional writes is checked before the first write.
    is_shared: bool,
    /// Set once the check for conditional writes has succeeded.
    pub(super) conditions: OnceCell<()>,
    pub(crate) limits: ColdLimits,
    slots: Arc<Semaphore>,
    /// Slots of the parts of downloads, so that a takeover's calls never wait behind them.
    part_slots: Arc<Semaphore>,
    pub(crate) priority: Arc<Priority>,
    pub(crate) counters: Counters,
    pub(crate) upload: Bandwidth,
    /// Counts requests instead of bytes.
    pub(crate) upkeep: Bandwidth,
    download: Bandwidth,
    buffers: Buffers,
    urgent_buffers: Buffers,
}

pub(crate) enum Fault {
    Missing,
    Exists,
    Denied(String),
    /// A later attempt may succeed.
    Transient(String),
}

impl Calls {
    pub(crate) fn new(
        store: Store,
        prefix: &str,
        is_shared: bool,
        limits: ColdLimits,
    ) -> Result<Self, ColdError> {
        let base = prefix.trim_matches('/').to_owned();
        Path::parse(&base).map_err(|error| ColdError::Config {
            reason: format!("the prefix {base:?} cannot be used: {error}"),
        })?;
        Ok(Self {
            store: store.objects,
            multipart: store.multipart.map(Multipart),
            folder: store.folder,
            shown: store.shown,
            base,
            is_shared,
            conditions: OnceCell::new(),
            counters: Counters::default(),
            slots: Arc::new(Semaphore::new(limits.calls.max(1))),
            part_slots: Arc::new(Semaphore::new(limits.calls.max(1))),
            priority: Arc::new(Priority::new()),
            upload: Bandwidth::new(limits.upload_rate),
            upkeep: Bandwidth::new(NonZeroU64::new(UPKEEP_REQUESTS_PER_SECOND)),
            download: Bandwidth::new(limits.download_rate),
            buffers: Buffers::default(),
            urgent_buffers: Buffers::default(),
            limits,
        })
    }

    pub(crate) fn multipart(&self) -> Option<&dyn MultipartStore> {
        self.multipart.as_ref().map(|Multipart(store)| &**store)
    }

    pub(crate) fn path(&self, key: &str) -> Result<Path, ColdError> {
        let full =
            if self.base.is_empty() { key.to_owned() } else { format!("{}/{key}", self.base) };
        Path::parse(full).map_err(|error| ColdError::damaged(key, format!("it is no key: {error}")))
    }

    pub(crate) async fn slot(&self) -> Option<OwnedSemaphorePermit> {
        // The semaphore is never closed.
        self.slots.clone().acquire_owned().await.ok()
    }

    /// Retries a call until it succeeds, fails permanently, or has used all attempts.
    pub(crate) async fn attempts<T, F>(
        &self,
        action: ColdAction,
        key: &str,
        call: impl Fn() -> F,
    ) -> Result<Result<T, Fault>, ColdError>
    where
        F: Future<Output = object_store::Result<T>>,
    {
        let retries = Backoff::new(self.limits.first_wait, MAX_RETRY_DELAY);
        let mut attempt = 1;
        loop {
            let span = tracing::debug_span!(
                "call to cold storage",
                otel.kind = "client",
                action = action.verb(),
                key,
                attempt
            );
            let answer = tokio::time::timeout(self.limits.call_timeout, call());
            let fault = match answer.instrument(span.clone()).await {
                Ok(Ok(value)) => {
                    self.counters.answered(action);
                    return Ok(Ok(value));
                }
                Ok(Err(error)) => fault(&error),
                Err(_) => {
                    Fault::Transient(format!("no answer within {:?}", self.limits.call_timeout))
                }
            };
            if let Fault::Denied(reason) | Fault::Transient(reason) = &fault {
                spans::failed(&span, reason);
            }
            let reason = match fault {
                Fault::Transient(reason) if reason.contains("NoSuchBucket") => {
                    self.counters.failed(action, ColdOutcome::Failed, &reason);
                    return Err(no_bucket());
                }
                Fault::Transient(reason) => reason,
                Fault::Denied(reason) => {
                    self.counters.failed(action, ColdOutcome::Denied, &reason);
                    let action = action.verb();
                    let key = key.to_owned();
                    return Err(ColdError::Denied { action, key, reason });
                }
                report => {
                    self.counters.answered(action);
                    return Ok(Err(report));
                }
            };
            if attempt >= self.limits.attempts.max(1) {
                self.counters.failed(action, ColdOutcome::Failed, &reason);
                return Err(ColdError::unavailable(action, key, reason));
            }
            self.counters.retried(action, &reason);
            tracing::debug!(?action, key, attempt, reason, "cold storage is asked again");
            tokio::time::sleep(retries.delay(attempt - 1)).await;
            attempt += 1;
        }
    }

    /// Like [`Self::attempts`], for a call that expects no fault but a missing object.
    async fn unless_missing<T, F: Future<Output = object_store::Result<T>>>(
        &self,
        action: ColdAction,
        key: &str,
        call: impl Fn() -> F,
    ) -> Result<Option<T>, ColdError> {
        match self.attempts(action, key, call).await? {
            Ok(value) => Ok(Some(value)),
            Err(Fault::Missing) => Ok(None),
            Err(other) => Err(unexpected_answer(action, key, &other)),
        }
    }

    /// Reads an object of at most `limit` bytes; returns `None` if it is missing.
    pub(crate) async fn read(&self, key: &str, limit: u64) -> Result<Option<Bytes>, ColdError> {
        let path = self.path(key)?;
        let _slot = self.slot().await;
        let found = self
            .unless_missing(ColdAction::Read, key, || async {
                let found = self.store.get_opts(&path, GetOptions::default()).await?;
                let size = found.meta.size;
                if size > limit {
                    return Ok(Err(size));
                }
                found.bytes().await.map(Ok)
            })
            .await?;
        let Some(found) = found else { return Ok(None) };
        let bytes = found.map_err(|size| {
            ColdError::damaged(key, format!("it has {size} bytes, more than the limit of {limit}"))
        })?;
        self.counters.fetched(bytes.len() as u64);
        self.download.charge(bytes.len() as u64);
        Ok(Some(bytes))
    }

    pub(crate) async fn size(&self, key: &str) -> Result<Option<u64>, ColdError> {
        let path = self.path(key)?;
        let _slot = self.slot().await;
        let found = self.unless_missing(ColdAction::Head, key, || self.store.head(&path)).await?;
        Ok(found.map(|meta| meta.size))
    }

    /// Writes an object unless it exists. Returns whether the stored object has these bytes.
    pub(crate) async fn create(&self, key: &str, bytes: Bytes) -> Result<bool, ColdError> {
        if self.is_shared {
            self.check_conditions().await?;
        }
        if self.put_new(key, &bytes).await? {
            return Ok(true);
        }
        // An earlier attempt may have written the object although its response was lost.
        let stored = self.read(key, bytes.len() as u64).await;
        match stored {
            Ok(stored) => Ok(stored.as_ref() == Some(&bytes)),
            Err(ColdError::Damaged { .. }) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Writes an object unless it exists. Returns whether the object was written.
    pub(super) async fn put_new(&self, key: &str, bytes: &Bytes) -> Result<bool, ColdError> {
        let path = self.path(key)?;
        if layout::is_shard_manifest(key) {
            // A takeover writes manifests, and must not queue behind uploads.
            self.upload.charge(bytes.len() as u64);
        } else {
            self.upload.take(bytes.len() as u64).await;
        }
        let _slot = self.slot().await;
        let options = || PutOptions { mode: PutMode::Create, ..PutOptions::default() };
        let put = || self.store.put_opts(&path, bytes.clone().into(), options());
        match self.attempts(ColdAction::Write, key, put).await? {
            Ok(_) => {
                self.counters.sent(bytes.len() as u64);
                Ok(true)
            }
            Err(Fault::Exists) => Ok(false),
            // "Not found" on a create means that the bucket is missing.
            Err(Fault::Missing) => Err(no_bucket()),
            Err(other) => Err(unexpected_answer(ColdAction::Write, key, &other)),
        }
    }

    /// Lists the objects below a folder whose keys come after `after`, sorted by key. The keys are relative to the
    /// configured prefix of cold storage.
    pub(crate) async fn list(
        &self,
        folder: &str,
        after: Option<&str>,
    ) -> Result<Vec<(String, ObjectMeta)>, ColdError> {
        let path = self.path(folder)?;
        let after = after.map(|after| self.path(after)).transpose()?;
        let _slot = self.slot().await;
        let listed = self
            .unless_missing(ColdAction::List, folder, || async {
                let stream = match &after {
                    Some(after) => self.store.list_with_offset(Some(&path), after),
                    None => self.store.list(Some(&path)),
                };
                stream.try_collect::<Vec<_>>().await
            })
            .await?;
        // A folder is missing until something is written to it.
        let mut found: Vec<(String, ObjectMeta)> = listed
            .unwrap_or_default()
            .into_iter()
            .filter_map(|meta| {
                let full = meta.location.as_ref();
                let key = if self.base.is_empty() {
                    full
                } else {
                    full.strip_prefix(&self.base)?.strip_prefix('/')?
                };
                Some((key.to_owned(), meta))
            })
            .collect();
        found.sort_by(|a, b| a.0.cmp(&b.0));
        Ok(found)
    }

    /// Returns the sorted ids or numbers that name the folders in `folder`. Other names are skipped.
    pub(crate) async fn folders<T: FromStr + Ord>(
        &self,
        folder: &str,
    ) -> Result<Vec<T>, ColdError> {
        let path = self.path(folder)?;
        let _slot = self.slot().await;
        let list = || self.store.list_with_delimiter(Some(&path));
        let listed = self.unless_missing(ColdAction::List, folder, list).await?;
        let folders = listed.into_iter().flat_map(|listed| listed.common_prefixes);
        let mut names: Vec<T> = folders.filter_map(|path| path.filename()?.parse().ok()).collect();
        names.sort_unstable();
        Ok(names)
    }

    /// Removes unfinished uploads that killed processes left in a local folder. Listings do not contain them.
    pub(crate) async fn remove_unfinished(&self, folder: &str, grace: Duration) {
        let Some(root) = &self.folder else { return };
        let folder = root.join(folder);
        // Failures are logged, and the next collection tries again.
        let _ = tokio::task::spawn_blocking(move || remove_staged(&folder, grace)).await;
    }

    /// Removes an object. A missing object is not an error.
    pub(crate) async fn delete(&self, key: &str) -> Result<(), ColdError> {
        let path = self.path(key)?;
        let _slot = self.slot().await;
        self.unless_missing(ColdAction::Remove, key, || self.store.delete(&path)).await.map(drop)
    }
}

/// Removes the local store's temporary files (`name#123`) that are older than `grace`.
fn remove_staged(folder: &std::path::Path, grace: Duration) {
    let Ok(entries) = std::fs::read_dir(folder) else { return };
    for entry in entries.flatten() {
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            remove_staged(&entry.path(), grace);
            continue;
        }
        let name = entry.file_name();
        let suffix = name.to_str().and_then(|name| name.rsplit_once('#')).map(|(_, suffix)| suffix);
        let is_staged = suffix.is_some_and(|suffix| {
            !suffix.is_empty() && suffix.bytes().all(|byte| byte.is_ascii_digit())
        });
        let written = entry.metadata().and_then(|meta| meta.modified());
        let is_old = written.is_ok_and(|at| at.elapsed().is_ok_and(|age| age >= grace));
        if is_staged
            && is_old
            && let Err(error) = std::fs::remove_file(entry.path())
        {
            tracing::warn!(%error, path = %entry.path().display(), "cannot remove an unfinished upload");
        }
    }
}

/// Maximum number of parts of an upload in S3 and Google Cloud Storage.
const MAX_PARTS: u64 = 10_000;

/// Returns the size of a file's parts: `wanted`, or more if there would be too many parts.
pub(crate) fn part_bytes(size: u64, wanted: u64) -> u64 {
    wanted.max(size.div_ceil(MAX_PARTS))
}

pub(crate) fn ranges(size: u64, part: u64) -> impl Iterator<Item = Range<u64>> {
    let part = part.max(1);
    (0..size.div_ceil(part)).map(move |number| number * part..(number * part + part).min(size))
}

fn fault(error: &object_store::Error) -> Fault {
    use object_store::Error;
    match error {
        Error::NotFound { .. } => Fault::Missing,
        Error::AlreadyExists { .. } | Error::Precondition { .. }
            if CONFLICTS.iter().any(|code| error.to_string().contains(code)) =>
        {
            Fault::Transient(reason(error))
        }
        Error::AlreadyExists { .. } | Error::Precondition { .. } => Fault::Exists,
        Error::PermissionDenied { .. } | Error::Unauthenticated { .. } => {
            Fault::Denied(reason(error))
        }
        _ => {
            let text = error.to_string();
            if text.contains(NO_UPLOAD) {
                Fault::Missing
            } else if REFUSALS.iter().any(|code| text.contains(code)) {
                Fault::Denied(reason(error))
            } else {
                Fault::Transient(reason(error))
            }
        }
    }
}

/// Error codes of S3 and Azure for a write that conflicts with another write or with the deletion of the container.
/// They do not tell whether the object exists.
const CONFLICTS: [&str; 2] = ["ConditionalRequestConflict", "ContainerBeingDeleted"];

/// Error code of S3 and Google Cloud Storage for an expired multipart upload. Needed because some errors of
/// `object_store` hide the status 404.
const NO_UPLOAD: &str = "<Code>NoSuchUpload</Code>";

/// S3 error codes for refused requests, which are not retried. Not all of them come with status 401 or 403.
const REFUSALS: [&str; 9] = [
    "403 Forbidden",
    "401 Unauthorized",
    "SignatureDoesNotMatch",
    "ExpiredToken",
    "TokenRefreshRequired",
    "InvalidToken",
    "InvalidAccessKeyId",
    "RequestTimeTooSkewed",
    "AuthorizationHeaderMalformed",
];

fn no_bucket() -> ColdError {
    ColdError::Config { reason: "the bucket does not exist; make it, or name another".to_owned() }
}

pub(crate) fn unexpected_answer(action: ColdAction, key: &str, fault: &Fault) -> ColdError {
    let reason = match fault {
        Fault::Missing => "it is not there",
        Fault::Exists => "it is there already",
        Fault::Denied(reason) | Fault::Transient(reason) => reason,
    };
    ColdError::unavailable(action, key, reason)
}

/// Formats the store's error on one line with limited length. Keeps only the code and message of an XML response.
pub(crate) fn reason(error: &object_store::Error) -> String {
    if let Some(refused) = root_cause(error).downcast_ref::<RefusedRedirect>() {
        return refused.to_string();
    }
    let mut text = error.to_string();
    let tag = |name: &str| {
        let (_, rest) = text.split_once(&format!("<{name}>"))?;
        Some(rest.split_once(&format!("</{name}>"))?.0.to_owned())
    };
    if let Some(code) = tag("Code") {
        text = format!("{code}: {}", tag("Message").unwrap_or_default());
    }
    let mut words: String = text.split_whitespace().collect::<Vec<_>>().join(" ");
    if let Some((at, _)) = words.char_indices().nth(MAX_REASON_CHARS) {
        words.truncate(at);
        words.push('…');
    }
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_files_have_larger_parts() {
        let mib = 1 << 20;
        let tib = 1 << 40;
        assert_eq!(part_bytes(100 * mib, 8 * mib), 8 * mib);
        assert_eq!(ranges(5 * tib, part_bytes(5 * tib, 8 * mib)).count(), 10_000);
    }

    #[test]
    fn a_conflicting_write_is_retried() {
        let refused = |code: &str| object_store::Error::AlreadyExists {
            path: "a".to_owned(),
            source: format!("409 Conflict: <Error><Code>{code}</Code></Error>").into(),
        };
        assert!(matches!(fault(&refused("ConditionalRequestConflict")), Fault::Transient(_)));
        assert!(matches!(fault(&refused("PreconditionFailed")), Fault::Exists));
    }

    #[test]
    fn old_unfinished_uploads_are_removed() {
        let folder = tempfile::tempdir().unwrap();
        for name in ["a.segment", "a.segment#1", "b#c"] {
            std::fs::write(folder.path().join(name), "x").unwrap();
        }
        let left = || std::fs::read_dir(folder.path()).unwrap().count();
        remove_staged(folder.path(), Duration::from_secs(3600));
        assert_eq!(left(), 3);
        remove_staged(folder.path(), Duration::ZERO);
        assert_eq!(left(), 2);
        assert!(!folder.path().join("a.segment#1").exists());
    }

    #[test]
    fn parts_cover_a_file_once() {
        for (size, part) in [(0, 5), (1, 5), (5, 5), (6, 5), (23, 5), (3, 0)] {
            let parts: Vec<_> = ranges(size, part).collect();
            let mut end = 0;
            for range in &parts {
                assert_eq!(range.start, end, "{size} {part}");
                assert!(range.end > range.start);
                end = range.end;
            }
            assert_eq!(end, size);
        }
    }
}
