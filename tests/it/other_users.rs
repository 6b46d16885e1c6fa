//! Tests of a server without access control and the other users of its machine. They need root.

use std::net::UdpSocket;
use std::os::unix::fs::chown;
use std::process::Command;
use std::time::Instant;

use aeterna_testkit::services::system_tool;
use serde_json::Value;

use crate::harness::{Git, SETTLED, Server, ServerOptions, back_off, run};
use crate::no_sign_in::{WEBHOOK, set_mode};

/// An account that every Linux has, and its group.
const USER: &str = "daemon";

fn curl_as_user() -> Command {
    let mut command = system_tool("setpriv");
    command.args(["--reuid", USER, "--regid", USER, "--clear-groups", "curl", "--disable"]);
    command.args(["--silent", "--noproxy", "*", "--write-out", " status %{http_code}"]);
    command
}

/// Returns the body and the status of a request that [`USER`] sends.
fn curl(server: &Server, target: &str, options: &[&str]) -> String {
    let ran = run(curl_as_user().args(options).arg(format!("{}{target}", server.url())));
    assert_eq!(ran.code, 0, "{ran:?}");
    ran.stdout
}

fn group() -> u32 {
    run(system_tool("id").args(["-g", USER])).stdout.trim().parse().unwrap()
}

#[test]
fn only_readers_of_the_data_folder_are_served() {
    let group = group();
    // The usual temporary folder of the tests may be closed.
    let home = tempfile::tempdir_in("/tmp").unwrap();
    set_mode(home.path(), 0o755);
    let data = home.path().join("data");
    std::fs::create_dir(&data).unwrap();
    set_mode(&data, 0o755);
    let server = Server::start_in(&data, &ServerOptions::default());
    let git = Git::with_files("app", &[("a.txt", b"needle private\n")]);
    server.add(&git.url());
    let search = || curl(&server, "/api/v1/search?q=needle", &[]);
    let assert_refused = |reply: String| {
        assert!(reply.contains("join the folder") && reply.ends_with("status 403"), "{reply}");
    };

    assert_refused(search());
    assert_refused(curl(&server, "/api/v1/search?q=needle", &["--http2-prior-knowledge"]));
    assert_refused(curl(&server, "/search?q=needle", &["--header", "Accept: text/html"]));
    for target in ["/api/v1/repos", "/api/search", "/mcp", "/internal/shutdown"] {
        assert_refused(curl(&server, target, &["--request", "POST"]));
    }
    for target in ["/livez", "/readyz", "/metrics"] {
        let reply = curl(&server, target, &[]);
        assert!(reply.ends_with("status 200") && !reply.contains("jobsRunning"), "{reply}");
    }
    assert!(curl(&server, WEBHOOK, &["--data", "{}"]).contains("webhook-not-signed"));

    set_mode(&data, 0o750);
    assert_refused(search());
    chown(&data, None, Some(group)).unwrap();
    assert!(search().contains("private"));
    set_mode(home.path(), 0o700);
    assert_refused(search());
    set_mode(home.path(), 0o755);
    set_mode(&data, 0o700);
    assert_refused(search());
}

#[test]
fn a_node_without_a_cluster_key_takes_no_call_from_another_user() {
    let mut call = curl_as_user();
    let seed = UdpSocket::bind("127.0.0.1:0").unwrap();
    let server = Server::start_with(&ServerOptions::set(&[
        "cluster.listen=127.0.0.1:0",
        "cluster.gossip=127.0.0.1:0",
        &format!("cluster.join={}", seed.local_addr().unwrap()),
    ]));
    let facts = std::fs::read(server.data().join("server.json")).unwrap();
    let facts: Value = serde_json::from_slice(&facts).unwrap();
    let url = format!("http://{}", facts["grpc"].as_str().unwrap());

    let ran = run(call.args(["--http2-prior-knowledge", &url]));
    assert!(ran.stdout.ends_with("status 000"), "{ran:?}");
    let is_logged = || server.log().contains("refused a call from a user");
    let since = Instant::now();
    while !is_logged() {
        assert!(since.elapsed() < SETTLED, "{}", server.log());
        back_off(since);
    }
}
