//! Tests of the requests and writes that a sync with a forge causes, with and without changes.

use serde_json::json;

use crate::credentials::PLAIN;
use crate::forges::{Forge, Hook, soon, succeeded};
use crate::harness::{Server, ServerOptions, wait_until_whole};

const LIST: &str = "/api/v1/repos/search";

#[test]
fn repositories_of_a_page_are_added_whatever_the_next_page_is() {
    let forge = Forge::start();
    let server = Server::start_with(&ServerOptions::set(&[PLAIN]));
    forge.add_credential(&server, "");
    forge.has(&[forge.repository(1, "acme/app")]);
    forge.host.set_answer(&format!("{LIST}?page=2"), Some(json!("no list")));
    succeeded(&server.cli(&["connect", &forge.url()]));
    soon("it is found", || server.paths("plan") == ["acme/app:plan.txt"]);
    let listed = server.cli(&["connect", "list"]);
    assert!(!succeeded(&listed).contains("connected"), "{listed:?}");
}

#[test]
fn new_and_deleted_repositories_are_seen_by_webhook_without_the_list() {
    let forge = Forge::start();
    let server = Server::start_with(&ServerOptions::set(&[PLAIN]));
    forge.add_credential(&server, "");
    forge.has(&[]);
    succeeded(&server.cli(&["connect", &forge.url(), "--wait"]));
    let hook = Hook::of(&server, &forge);
    let notify = || hook.send(&server, "repository", r#"{"repository":{"id":2}}"#).status;

    forge.has(&[forge.repository(2, "acme/new")]);
    forge.host.set_answer(LIST, Some(json!("no list")));
    assert_eq!(notify(), 202);
    soon("the new one is found", || server.paths("plan") == ["acme/new:plan.txt"]);
    forge.host.set_answer("/api/v1/repositories/2", None);
    assert_eq!(notify(), 202);
    soon("it is gone", || server.paths("plan").is_empty());
}

/// Returns how many transactions have written to the server's database. SQLite counts them in the header of the
/// write-ahead log's index.
fn transactions(server: &Server) -> u32 {
    let index = std::fs::read(server.data().join("catalog.db-shm")).unwrap();
    u32::from_ne_bytes(index[8..12].try_into().unwrap())
}

#[test]
fn a_round_without_changes_writes_nothing_of_repositories() {
    const PAGES: u32 = 40;
    let forge = Forge::start();
    let server = Server::start_with(&ServerOptions::set(&[PLAIN]));
    forge.add_credential(&server, "");
    forge.has(&[forge.repository(1, "acme/app")]);
    for page in 2..=PAGES {
        let mut empty = forge.repository(page, &format!("acme/empty{page}"));
        empty["empty"] = json!(true);
        let list = json!({"ok": true, "data": [empty]});
        forge.host.set_answer(&format!("{LIST}?page={page}"), Some(list));
    }
    succeeded(&server.cli(&["connect", &forge.url(), "--wait"]));
    soon("it is found", || !server.paths("plan").is_empty());
    // Definitions and authors are added after the text can be found.
    let indexed = server.settled();
    wait_until_whole(indexed[0]["id"].as_str().unwrap(), |target| server.get(target));
    let before = transactions(&server);
    succeeded(&server.cli(&["connect", "sync", &forge.url(), "--wait"]));
    let written = transactions(&server) - before;
    assert!((1..PAGES / 2).contains(&written), "{written}");
}
