//! Asks the nodes for the work that they still have to do.

use std::time::{Duration, Instant};

use serde_json::Value;

use crate::history::{Entry, Pending};
use crate::node::{NOT_UPLOADED, Node};
use crate::testbed::Testbed;

/// Longer than the five minutes for which a node may put off the history.
const TIMEOUT: Duration = Duration::from_secs(420);
const POLL_INTERVAL: Duration = Duration::from_millis(250);
const GAUGES: [&str; 5] = [
    "code_search_queue_length",
    "code_search_jobs_running",
    "code_search_history_pending_repositories",
    "code_search_alert_evaluation_pending_repositories",
    NOT_UPLOADED,
];

/// Waits until no node lists pending work, and records what each lists last.
pub(crate) fn record(testbed: &Testbed) {
    let until = Instant::now() + TIMEOUT;
    for node in &testbed.nodes {
        let mut work = listed_by(node);
        while !work.is_empty() && Instant::now() < until {
            std::thread::sleep(POLL_INTERVAL);
            work = listed_by(node);
        }
        let at = testbed.history.now();
        testbed.history.add(Entry::Pending(Pending { node: node.name.clone(), at, work }));
    }
}

fn listed_by(node: &Node) -> Vec<String> {
    let read = |target: &str| node.get(target).map_or(Value::Null, |reply| reply.json());
    let mut work = in_status(&read("/api/v1/indexing"));
    work.extend(in_repositories(&read("/api/v1/repos?limit=1000")));
    for gauge in GAUGES {
        match node.has_any(&[gauge]) {
            Some(false) => {}
            Some(true) => work.push(format!("{gauge} is not 0")),
            None => work.push(format!("{gauge} is unknown")),
        }
    }
    work
}

fn in_status(status: &Value) -> Vec<String> {
    if status["complete"] != true || status["paused"] != false {
        return vec![format!("the status of indexing is {status}")];
    }
    let mut work = Vec::new();
    for stage in ["text", "definitions", "history"] {
        for count in ["pending", "failed"] {
            if status[stage][count] != 0 {
                work.push(format!("{stage} has {} {count}", status[stage][count]));
            }
        }
    }
    work
}

fn in_repositories(list: &Value) -> Vec<String> {
    let Some(repositories) = list["repositories"].as_array() else {
        return vec![format!("the list of repositories is {list}")];
    };
    let mut work = Vec::new();
    for repository in repositories {
        let name = &repository["name"];
        for field in ["state", "symbols", "lastChanges"] {
            if repository[field] != "ready" {
                work.push(format!("{name} has {field} {}", repository[field]));
            }
        }
        for part in repository["parts"].as_array().into_iter().flatten() {
            if part["state"] != "ready" {
                work.push(format!("{name} has the part {part}"));
            }
        }
    }
    work
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_status_that_is_unfinished_or_unknown_lists_work() {
        let stage = |pending: u64, failed: u64| json!({"pending": pending, "failed": failed});
        let done = json!({
            "text": stage(0, 0),
            "definitions": stage(0, 0),
            "history": stage(0, 0),
            "paused": false,
            "complete": true,
        });
        assert_eq!(in_status(&done), [""; 0]);
        for (name, value) in [
            ("text", stage(0, 1)),
            ("definitions", stage(1, 0)),
            ("history", stage(1, 0)),
            ("paused", json!(true)),
            ("complete", json!(false)),
        ] {
            let mut status = done.clone();
            status[name] = value;
            assert_eq!(in_status(&status).len(), 1, "{status}");
        }
        assert_eq!(in_status(&Value::Null).len(), 1);
    }

    #[test]
    fn a_repository_that_is_not_ready_in_every_respect_lists_work() {
        let listed = |repository: &Value| in_repositories(&json!({"repositories": [repository]}));
        let done =
            json!({"name": "a", "state": "ready", "symbols": "ready", "lastChanges": "ready"});
        assert_eq!(listed(&done), [""; 0]);
        for (name, value) in [
            ("state", json!("indexing")),
            ("symbols", json!("pending")),
            ("lastChanges", json!("pending")),
            ("parts", json!([{"state": "ready"}, {"state": "cloning"}])),
        ] {
            let mut repository = done.clone();
            repository[name] = value;
            assert_eq!(listed(&repository).len(), 1, "{repository}");
        }
        assert_eq!(in_repositories(&Value::Null).len(), 1);
    }
}
