//! Tests of a server without access control: it refuses proxies, and closes its folders.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use serde_json::json;

use crate::error_codes::assert_advice;
use crate::harness::{Git, Request, Server, ServerOptions, aeterna, run};

pub(crate) const WEBHOOK: &str = "/hooks/github/01900000-0000-7000-8000-000000000000";

pub(crate) fn set_mode(path: &Path, mode: u32) {
    fs::set_permissions(path, Permissions::from_mode(mode)).unwrap();
}

fn mode(path: &Path) -> u32 {
    path.metadata().unwrap().permissions().mode() & 0o777
}

#[test]
fn a_proxied_request_is_refused_unless_it_has_its_own_secret() {
    let server = Server::start();
    for (name, value) in [
        ("Forwarded", "for=192.0.2.7"),
        ("Via", "1.1 proxy"),
        ("X-Forwarded-For", "127.0.0.1"),
        ("X-Forwarded-Server", "proxy"),
        ("X-Real-IP", "192.0.2.7"),
        ("CF-Connecting-IP", "192.0.2.7"),
        ("True-Client-IP", "192.0.2.7"),
    ] {
        for (method, target) in [
            ("GET", "/"),
            ("GET", "/api/v1/search?q=a"),
            ("GET", "/metrics"),
            ("GET", "/hooks/no/such/route"),
            ("POST", "/api/v1/repos"),
            ("POST", "/mcp"),
            ("POST", "/zoekt.webserver.v1.WebserverService/Search"),
        ] {
            let reply = Request::new(method, target).header(name, value).send(server.address);
            assert_advice(&reply, 403, "proxied-request", "turn on access control");
        }
        let webhook = Request::new("POST", WEBHOOK).header(name, value).json(&json!({}));
        webhook.send(server.address).assert_problem(401, "webhook-not-signed");
    }
}

#[test]
fn all_places_with_code_are_closed_also_if_they_exist() {
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name);
    let options = ServerOptions::set(&[
        &format!("base_path={}", path("mirrors").display()),
        &format!("cold_storage.path={}", path("cold").display()),
        &format!("database_url=sqlite://{}", path("catalog.db").display()),
    ]);
    let places = ["data", "mirrors", "cold", "catalog.db", "catalog.db-wal"].map(path);
    let assert_closed = || {
        for place in &places {
            assert_eq!(mode(place) & 0o077, 0, "{}", place.display());
        }
    };
    let git = Git::with_files("app", &[("a.txt", b"needle\n")]);
    fs::create_dir(path("data")).unwrap();
    let server = Server::start_in(&path("data"), &options);
    server.add(&git.url());
    assert_closed();
    server.kill();

    for place in &places {
        set_mode(place, mode(place) | 0o055);
    }
    let server = Server::start_in(&path("data"), &options);
    assert_closed();
    assert_eq!(server.paths("needle").len(), 1);
}

#[test]
fn a_folder_that_only_its_group_shares_keeps_its_mode() {
    let data = tempfile::tempdir().unwrap();
    set_mode(data.path(), 0o750);
    let _server = Server::start_in(data.path(), &ServerOptions::default());
    assert_eq!(mode(data.path()), 0o750);
}

#[test]
fn a_refused_folder_keeps_its_mode() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("letter.txt"), "text").unwrap();
    set_mode(folder.path(), 0o755);
    let ran = run(aeterna(&["serve", "--listen", "127.0.0.1:0", "--data"]).arg(folder.path()));
    assert!(ran.stderr.contains("unrelated files"), "{ran:?}");
    assert_eq!(mode(folder.path()), 0o755);
}
