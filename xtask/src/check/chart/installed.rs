//! A fake Kubernetes API with the parts that Helm needs to look up objects.

use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::time::Duration;

use anyhow::Result;
use serde_json::{Value, json};

/// Kinds of objects in the chart, by the API path of their group.
const GROUPS: [(&str, &[(&str, &str)]); 6] = [
    (
        "/api/v1",
        &[("Secret", "secrets"), ("Service", "services"), ("ServiceAccount", "serviceaccounts")],
    ),
    ("/apis/apps/v1", &[("StatefulSet", "statefulsets")]),
    ("/apis/autoscaling/v2", &[("HorizontalPodAutoscaler", "horizontalpodautoscalers")]),
    ("/apis/batch/v1", &[("Job", "jobs")]),
    ("/apis/networking.k8s.io/v1", &[("NetworkPolicy", "networkpolicies")]),
    ("/apis/policy/v1", &[("PodDisruptionBudget", "poddisruptionbudgets")]),
];
const WAIT_TIMEOUT: Duration = Duration::from_secs(10);

/// URL of a fake Kubernetes with some objects. It runs until this program ends.
pub(super) struct Installed(String);

impl Installed {
    /// Starts the server. Each object follows the end of its path, such as `statefulsets/search-aeterna`.
    pub(super) fn new(objects: &[(&'static str, &Value)]) -> Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let url = format!("http://{}", listener.local_addr()?);
        let objects: Vec<_> = objects.iter().map(|&(end, object)| (end, object.clone())).collect();
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                // If the response fails, Helm reports the error.
                let _ = answer(stream, &objects);
            }
        });
        Ok(Self(url))
    }

    pub(super) fn url(&self) -> &str {
        &self.0
    }
}

fn answer(mut stream: TcpStream, objects: &[(&str, Value)]) -> Result<()> {
    stream.set_read_timeout(Some(WAIT_TIMEOUT))?;
    let mut lines = BufReader::new(&stream).lines();
    let request = lines.next().transpose()?.unwrap_or_default();
    // Reads the rest of the head, because closing a connection with unread data resets it.
    while lines.next().transpose()?.is_some_and(|line| !line.is_empty()) {}
    let path = request.split([' ', '?']).nth(1).unwrap_or_default();
    let found = match path {
        "/version" => Some(json!({"major": "1", "minor": "30", "gitVersion": "v1.30.0"})),
        "/api" => Some(json!({"kind": "APIVersions", "versions": ["v1"]})),
        "/apis" => Some(json!({"kind": "APIGroupList", "groups": groups()})),
        path if path.contains("/namespaces/") => {
            objects.iter().find(|(end, _)| path.ends_with(end)).map(|(_, object)| object.clone())
        }
        path => GROUPS
            .iter()
            .find(|(group, _)| *group == path)
            .map(|(group, kinds)| resources(group, kinds)),
    };
    let (status, body) = match found {
        Some(found) => ("200 OK", found),
        None => ("404 Not Found", json!({"kind": "Status", "code": 404, "reason": "NotFound"})),
    };
    let body = body.to_string();
    let length = body.len();
    write!(
        stream,
        "HTTP/1.1 {status}\r\ncontent-type: application/json\r\ncontent-length: {length}\r\n\
         connection: close\r\n\r\n{body}"
    )?;
    Ok(())
}

/// Returns a group's name with its version, such as `apps/v1`.
fn version(group: &str) -> &str {
    group.trim_start_matches("/apis/").trim_start_matches("/api/")
}

fn groups() -> Vec<Value> {
    let named = GROUPS.iter().filter_map(|(group, _)| version(group).split_once('/'));
    let described = named.map(|(name, version)| {
        let version = json!({"groupVersion": format!("{name}/{version}"), "version": version});
        json!({"name": name, "versions": [version]})
    });
    described.collect()
}

fn resources(group: &str, kinds: &[(&str, &str)]) -> Value {
    let resource = |(kind, name): &(&str, &str)| json!({"name": name, "kind": kind, "namespaced": true, "verbs": ["get"]});
    let resources: Vec<Value> = kinds.iter().map(resource).collect();
    json!({"kind": "APIResourceList", "groupVersion": version(group), "resources": resources})
}
