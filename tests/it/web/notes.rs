//! Tests of the notes about an answer, on pages and on a terminal.

use super::journeys::run_script;
use super::{assert_has, page};
use crate::access::{ADMINISTRATOR, Guarded, LOCAL_PATHS};
use crate::harness::{Git, Server, ServerOptions, escape};
use crate::questions::on_terminal;

const SMALL_FILES: &str = "indexing.max_file_bytes=1024";
/// Has two alerts, and results.
const HINTED: &str = "needle OR Key: OR Other:";

fn with_large_file(name: &str) -> Git {
    let large = "a line of text\n".repeat(100);
    let flag = b"package main\n\nvar needle = flag.String(\"log.level\", \"\", \"\")\n";
    Git::with_files(name, &[("main.go", flag), ("data/large.txt", large.as_bytes())])
}

#[test]
fn notes_name_and_link_their_files_and_only_two_stand_above_the_results() {
    let git = with_large_file("shop");
    let server = Server::start_with(&ServerOptions::set(&[SMALL_FILES]));
    server.add_whole(&git.url());
    let search = |query: &str| page(server.address, &format!("/search?q={}", escape(query)));
    let sentence = "<a href=\"/r/owner/shop/-/not-indexed\">owner/shop:data/large.txt</a> is not \
                    searched, because it is too large.";
    for (query, warns) in [("needle", false), ("needle -is:test", false), ("absent", true)] {
        let reply = search(query);
        assert_has(&reply, &[sentence]);
        assert_eq!(reply.text().contains("Results may be missing"), warns, "{query}");
    }
    let flag = search("--log.level");
    assert_has(&flag, &["<a href=\"/r/owner/shop/-/file/main.go#L3\">owner/shop:main.go:3</a>"]);
    for reply in [flag, search("String("), search(HINTED)] {
        assert!(!reply.text().contains("Search for <code>"), "{}", reply.text());
    }

    let printed = on_terminal(&server, HINTED).stdout;
    let (above, below) = printed.split_once("main.go").unwrap();
    assert!(above.starts_with("incomplete: owner/shop:data/large.txt is not"), "{printed}");
    assert!(above.contains("`Key:`") && below.contains("`Other:`"), "{printed}");
    assert!(!printed.contains("try:") && !printed.contains("quote"), "{printed}");

    let aimed = format!("path:a ( {HINTED} )");
    assert_has(&search(&aimed), &["Results may be missing", "<summary>1 more note</summary>"]);
    let aimed = format!("/search?q={}", escape(&aimed));
    let panel = "/r/owner/shop/-/name/main.go?q=needle";
    run_script("journeys.mjs", &["barriers", &server.url(), &aimed, panel]);
}

#[test]
fn a_note_names_no_file_of_a_hidden_repository() {
    let guarded = Guarded::start_with(&[LOCAL_PATHS, SMALL_FILES]);
    let all = ["secret", "shop"].map(with_large_file);
    all.iter().for_each(|git| guarded.add(ADMINISTRATOR, &git.url()));
    guarded.with_policy(
        "forbid (principal, action, resource is CodeSearch::Repository)
         when { resource.name == \"owner/secret\" } unless { principal.name == \"administrator\" };",
    );
    let ann = guarded.token("default", "ann", "developer");
    let notes = |token: &str| guarded.cli(token, &["search", "needle"]).stderr;
    assert!(notes(ADMINISTRATOR).contains("owner/secret:data/large.txt and owner/shop:"));
    assert_eq!(
        notes(&ann),
        "incomplete: owner/shop:data/large.txt is not searched, because it is too large\n"
    );
}
