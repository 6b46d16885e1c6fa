//! Tests of the requests to Google Cloud Storage. No emulator is available, so a fake server keeps objects in memory,
//! implements the used part of the XML API, and records requests.

use std::collections::{BTreeMap, HashMap};
use std::fs;
use std::net::Ipv4Addr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use aeterna_repo::cold_storage::{ClusterClaim, ColdLimits, ColdStorage, ColdStorageConfig, Depth};
use aeterna_testkit::server::{self, Response};
use tempfile::TempDir;
use time::OffsetDateTime;
use uuid::Uuid;

use crate::shared::quiet;

const BUCKET: &str = "code";

#[derive(Clone, Debug)]
struct Request {
    method: String,
    /// Key of an object, or the query of a listing.
    target: String,
    headers: HashMap<String, String>,
    status: u16,
}

#[derive(Default)]
struct Bucket {
    objects: BTreeMap<String, Vec<u8>>,
    requests: Vec<Request>,
    /// Whether every other write succeeds, but is answered as if the server were overloaded.
    loses_answers: bool,
    writes: u64,
    /// Parts of each upload; uploads are numbered from 1.
    uploads: Vec<BTreeMap<u32, Vec<u8>>>,
    /// Status and code with which the completion of the first upload is refused.
    refusal: Option<(u16, &'static str)>,
}

struct Server {
    http: server::Server,
    state: Arc<Mutex<Bucket>>,
}

impl Server {
    fn start() -> Self {
        let state = Arc::<Mutex<Bucket>>::default();
        let shared = state.clone();
        let http =
            server::Server::start(Ipv4Addr::LOCALHOST.into(), move |sent| answer(sent, &shared));
        Self { http: http.unwrap(), state }
    }

    fn open(&self, folder: &TempDir, part_bytes: u64) -> ColdStorage {
        let key = folder.path().join("key.json");
        let text = format!(
            r#"{{"gcs_base_url": "http://{}", "disable_oauth": true, "client_email": "",
                 "private_key": "", "private_key_id": ""}}"#,
            self.http.address
        );
        fs::write(&key, text).unwrap();
        let config = ColdStorageConfig::Gcs {
            bucket: BUCKET.to_owned(),
            prefix: "some/where".to_owned(),
            service_account: Some(key),
        };
        let first_wait = Duration::from_millis(1);
        let limits = ColdLimits { first_wait, part_bytes, ..ColdLimits::default() };
        ColdStorage::open(config, limits).unwrap()
    }

    fn requests(&self) -> Vec<Request> {
        self.state.lock().unwrap().requests.clone()
    }
}

fn answer(sent: server::Request, state: &Mutex<Bucket>) -> Option<Response> {
    let target = sent.target.replace("%2F", "/").replace("%2D", "-").replace("%2E", ".");
    let target = target.strip_prefix(&format!("/{BUCKET}"))?.trim_start_matches('/').to_owned();
    let request = Request { method: sent.method, target, headers: sent.headers, status: 0 };
    let mut state = state.lock().unwrap();
    let (status, headers, content) = respond(&request, sent.body, &mut state);
    state.requests.push(Request { status, ..request });
    let headers: String =
        headers.iter().map(|(name, value)| format!("{name}: {value}\n")).collect();
    Some(Response::new(status, content).headers(&headers).keep_alive())
}

type Answer = (u16, Vec<(&'static str, String)>, Vec<u8>);

fn respond(request: &Request, body: Vec<u8>, state: &mut Bucket) -> Answer {
    let headers = || {
        vec![
            ("ETag", "\"1\"".to_owned()),
            ("x-goog-generation", "1".to_owned()),
            ("Last-Modified", "Sun, 22 Nov 2026 12:00:00 GMT".to_owned()),
        ]
    };
    if let Some((key, query)) = request.target.split_once('?').filter(|(key, _)| !key.is_empty()) {
        let (status, content) = in_parts(request, key, query, body, state);
        return (status, headers(), content.into_bytes());
    }
    let stored = state.objects.get(&request.target);
    match request.method.as_str() {
        "PUT" => {
            let only_new = request.headers.get("x-goog-if-generation-match");
            if only_new.is_some_and(|generation| generation == "0") && stored.is_some() {
                return (412, headers(), Vec::new());
            }
            state.objects.insert(request.target.clone(), body);
            state.writes += 1;
            let lost = state.loses_answers && state.writes % 2 == 1;
            (if lost { 503 } else { 200 }, headers(), Vec::new())
        }
        "GET" if request.target.starts_with('?') => (200, headers(), listing(request, state)),
        "GET" | "HEAD" => match (stored, request.headers.get("range")) {
            (None, _) => (404, headers(), Vec::new()),
            (Some(content), None) => (200, headers(), content.clone()),
            (Some(content), Some(range)) => {
                let (start, end) = range.trim_start_matches("bytes=").split_once('-').unwrap();
                let start: usize = start.parse().unwrap();
                let end: usize = end.parse().unwrap();
                let mut headers = headers();
                let content_range = format!("bytes {start}-{end}/{}", content.len());
                headers.push(("Content-Range", content_range));
                (206, headers, content[start..=end].to_vec())
            }
        },
        "DELETE" => {
            let status = if state.objects.remove(&request.target).is_some() { 204 } else { 404 };
            (status, headers(), Vec::new())
        }
        _ => (400, headers(), Vec::new()),
    }
}

fn parameter<'a>(query: &'a str, name: &str) -> Option<&'a str> {
    query
        .split('&')
        .filter_map(|pair| pair.split_once('='))
        .find(|(key, _)| *key == name)
        .map(|p| p.1)
}

fn in_parts(
    request: &Request,
    key: &str,
    query: &str,
    body: Vec<u8>,
    state: &mut Bucket,
) -> (u16, String) {
    let upload: Option<usize> = parameter(query, "uploadId").map(|number| number.parse().unwrap());
    let Some(upload) = upload else {
        state.uploads.push(BTreeMap::new());
        let number = state.uploads.len();
        let made = "InitiateMultipartUploadResult";
        return (200, format!("<{made}><UploadId>{number}</UploadId></{made}>"));
    };
    match request.method.as_str() {
        "PUT" => {
            let number = parameter(query, "partNumber").unwrap().parse().unwrap();
            state.uploads[upload - 1].insert(number, body);
            (200, String::new())
        }
        "POST" => {
            if let Some((status, code)) = state.refusal
                && upload == 1
            {
                return (status, format!("<Error><Code>{code}</Code></Error>"));
            }
            let content = std::mem::take(&mut state.uploads[upload - 1]).into_values().flatten();
            state.objects.insert(key.to_owned(), content.collect());
            let done = "CompleteMultipartUploadResult";
            (200, format!("<{done}><ETag>\"1\"</ETag></{done}>"))
        }
        _ => (204, String::new()),
    }
}

fn listing(request: &Request, state: &Bucket) -> Vec<u8> {
    let parameter = |name: &str| parameter(request.target.trim_start_matches('?'), name);
    let prefix = parameter("prefix").unwrap_or("");
    let after = parameter("start-after");
    let mut text = "<ListBucketResult>".to_owned();
    for (key, content) in state.objects.iter().filter(|(key, _)| key.starts_with(prefix)) {
        if after.is_none_or(|after| key.as_str() > after) {
            text.push_str(&format!(
                "<Contents><Key>{key}</Key><LastModified>2026-11-22T12:00:00.000Z</LastModified>\
                 <Size>{}</Size><ETag>\"1\"</ETag></Contents>",
                content.len()
            ));
        }
    }
    text.push_str("</ListBucketResult>");
    text.into_bytes()
}

fn claim(founder: u64) -> ClusterClaim {
    ClusterClaim {
        cluster: Uuid::from_u128(u128::from(founder)),
        shards: 4,
        founder,
        founder_name: "n-1".to_owned(),
        made_at: OffsetDateTime::UNIX_EPOCH,
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn manifests_and_claims_use_create_only_writes() {
    let server = Server::start();
    let folder = TempDir::new().unwrap();
    let cold = server.open(&folder, ColdLimits::default().part_bytes);
    for loses_answers in [false, true] {
        server.state.lock().unwrap().loses_answers = loses_answers;
        let first = cold.claim(&claim(u64::from(loses_answers))).await.unwrap();
        assert_eq!(first, claim(0), "whoever was first");
        let shard = u32::from(loses_answers);
        let mut old = cold.fence(shard, 1).await.unwrap();
        let files = TempDir::new().unwrap();
        fs::write(files.path().join("manifest"), b"text").unwrap();
        fs::write(files.path().join("1.segment"), vec![7; 100_000]).unwrap();
        cold.upload(&mut old, files.path(), 1, quiet()).await.unwrap();
        let new = cold.fence(shard, 2).await.unwrap();
        let into = TempDir::new().unwrap();
        let content = new.content.as_ref().unwrap();
        cold.restore(content, into.path(), quiet()).await.unwrap();
        assert_eq!(fs::read(into.path().join("1.segment")).unwrap(), vec![7; 100_000]);
        fs::write(files.path().join("manifest"), b"late").unwrap();
        let late = cold.upload(&mut old, files.path(), 2, quiet()).await.unwrap_err();
        assert!(late.is_fenced(), "{late}");
        cold.collect_garbage(&new, Duration::ZERO).await.unwrap();
        let verified = cold.verify(shard, Depth::Contents, &|_| {}).await.unwrap();
        assert_eq!((verified.problems, verified.files), (Vec::new(), 2));
    }
    let requests = server.requests();
    let writes: Vec<&Request> = requests.iter().filter(|request| request.method == "PUT").collect();
    assert!(writes.iter().all(|write| {
        write.headers.get("x-goog-if-generation-match").is_some_and(|only_new| only_new == "0")
            && write.target.starts_with("some/where/")
    }));
    assert!(writes.iter().any(|write| write.status == 412), "an answer was lost, or it was there");
    assert!(writes.iter().any(|write| write.status == 503));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upload_that_cannot_be_completed_is_restarted() {
    for (refusal, attempts) in [((404, "NoSuchUpload"), 2), ((400, "SomethingElse"), 4)] {
        let server = Server::start();
        let folder = TempDir::new().unwrap();
        let cold = server.open(&folder, 1000);
        server.state.lock().unwrap().refusal = Some(refusal);
        let files = TempDir::new().unwrap();
        fs::write(files.path().join("manifest"), b"text").unwrap();
        fs::write(files.path().join("1.segment"), vec![7; 2500]).unwrap();
        let mut fence = cold.fence(0, 1).await.unwrap();
        fence.keep_parts_in(folder.path().join("0000.uploading"));
        for attempt in 1..=attempts {
            let uploaded = cold.upload(&mut fence, files.path(), 1, quiet()).await;
            assert_eq!(
                uploaded.is_ok(),
                attempt == attempts,
                "{refusal:?}, {attempt}: {uploaded:?}"
            );
        }
        assert_eq!(server.state.lock().unwrap().uploads.len(), 2, "{refusal:?}");
        let into = TempDir::new().unwrap();
        cold.restore(fence.content.as_ref().unwrap(), into.path(), quiet()).await.unwrap();
        assert_eq!(fs::read(into.path().join("1.segment")).unwrap(), vec![7; 2500]);
    }
}
