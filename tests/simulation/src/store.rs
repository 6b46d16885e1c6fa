//! Simulates the object store that all nodes share: an in-memory store behind an unreliable link.

use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use futures_util::stream::{self, BoxStream, StreamExt};
use futures_util::{FutureExt, TryStreamExt};
use object_store::memory::InMemory;
use object_store::path::Path;
use object_store::{
    CopyOptions, Error, GetOptions, GetResult, ListResult, MultipartUpload, ObjectMeta,
    ObjectStore, PutMultipartOptions, PutOptions, PutPayload, PutResult, Result,
};

use crate::checker::Checker;
use crate::remote::{NoAnswer, Remote};

pub(crate) type Bucket = Arc<InMemory>;

#[derive(Clone)]
pub(crate) struct Store {
    node: usize,
    bucket: Bucket,
    remote: Arc<Remote>,
    checker: Arc<Checker>,
}

impl Store {
    pub(crate) fn new(
        node: usize,
        bucket: Bucket,
        remote: Arc<Remote>,
        checker: Arc<Checker>,
    ) -> Arc<Self> {
        Arc::new(Self { node, bucket, remote, checker })
    }

    fn check_write(&self, location: &Path) {
        let key: &str = location.as_ref();
        let number = key.strip_prefix("shards/").and_then(|rest| rest.split('/').next());
        if let Some(shard) = number.and_then(|number| number.parse::<u32>().ok()) {
            self.checker.check_write(self.node, shard, key);
        }
    }

    async fn call<T: Send + 'static>(
        &self,
        work: impl FnOnce(Bucket) -> Option<Result<T>> + Send + 'static,
    ) -> Result<T> {
        let bucket = Arc::clone(&self.bucket);
        match self.remote.call(self.node, move || work(bucket)).await {
            Ok(Some(result)) => result,
            Ok(None) | Err(NoAnswer) => {
                Err(Error::Generic { store: "simulated", source: "it is not in the mood".into() })
            }
        }
    }
}

impl fmt::Debug for Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Store").field("node", &self.node).finish_non_exhaustive()
    }
}

impl fmt::Display for Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a simulated store")
    }
}

/// Polls a future once. That is enough for the in-memory store, whose operations never wait.
fn now<T>(work: impl Future<Output = T>) -> Option<T> {
    work.now_or_never()
}

#[async_trait]
impl ObjectStore for Store {
    async fn put_opts(
        &self,
        location: &Path,
        payload: PutPayload,
        options: PutOptions,
    ) -> Result<PutResult> {
        self.check_write(location);
        let location = location.clone();
        self.call(move |bucket| now(bucket.put_opts(&location, payload, options))).await
    }

    async fn put_multipart_opts(
        &self,
        _location: &Path,
        _options: PutMultipartOptions,
    ) -> Result<Box<dyn MultipartUpload>> {
        // The simulation's files are too small for multipart uploads.
        let source = "the simulated store takes whole objects only".into();
        Err(Error::NotSupported { source })
    }

    async fn get_opts(&self, location: &Path, options: GetOptions) -> Result<GetResult> {
        let location = location.clone();
        self.call(move |bucket| now(bucket.get_opts(&location, options))).await
    }

    fn delete_stream(
        &self,
        locations: BoxStream<'static, Result<Path>>,
    ) -> BoxStream<'static, Result<Path>> {
        let store = Arc::new(self.clone());
        let deleting = locations.and_then(move |location| {
            let store = Arc::clone(&store);
            async move {
                store.check_write(&location);
                let gone = location.clone();
                let deleted = store.call(move |bucket| {
                    let one = stream::iter([Ok(gone)]).boxed();
                    now(bucket.delete_stream(one).try_collect::<Vec<_>>())
                });
                deleted.await.map(|_| location)
            }
        });
        deleting.boxed()
    }

    fn list(&self, prefix: Option<&Path>) -> BoxStream<'static, Result<ObjectMeta>> {
        let store = self.clone();
        let prefix = prefix.cloned();
        let listing = async move {
            let all =
                store.call(move |bucket| now(bucket.list(prefix.as_ref()).try_collect::<Vec<_>>()));
            match all.await {
                Ok(all) => all.into_iter().map(Ok).collect(),
                Err(error) => vec![Err(error)],
            }
        };
        listing.map(stream::iter).flatten_stream().boxed()
    }

    async fn list_with_delimiter(&self, prefix: Option<&Path>) -> Result<ListResult> {
        let prefix = prefix.cloned();
        self.call(move |bucket| now(bucket.list_with_delimiter(prefix.as_ref()))).await
    }

    async fn copy_opts(&self, from: &Path, to: &Path, options: CopyOptions) -> Result<()> {
        self.check_write(to);
        let from = from.clone();
        let to = to.clone();
        self.call(move |bucket| now(bucket.copy_opts(&from, &to, options))).await
    }
}
