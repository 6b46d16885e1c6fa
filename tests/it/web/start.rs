//! Tests of the start page, and of the pages that its examples and pasted text lead to.

use super::{assert_has, page};
use crate::harness::{Git, Server, escape};
use crate::requests::wait_until;

const WHEEL: &str = "pub struct TimerWheel;

/// The timer wheel works by advancing its slots.
pub fn advance(slot: u32) {
    panic!(\"cannot advance the wheel to {slot} in time\");
}
";

#[test]
fn the_start_page_describes_the_code_and_its_examples_find_it() {
    let server = Server::start();
    assert_has(&page(server.address, "/"), &["Paste an error", "Add a repository"]);
    let files = [("src/wheel.rs", WHEEL.as_bytes()), ("a.md", b"a\n"), ("b.md", b"b\n")];
    let git = Git::with_files("clock", &files);
    server.add_whole(&git.url());
    let facts = ["<b>Rust</b>", "3 files", "Changed "];
    let examples = ["TimerWheel", "cannot advance the wheel", "how does the timer wheel work"];
    wait_until("described", || {
        let start = page(server.address, "/").text();
        facts.iter().chain(&examples).all(|text| start.contains(text))
    });
    let search = |query: &str| page(server.address, &format!("/search?q={}", escape(query)));
    for example in examples {
        let repository = "<a class=\"repository\" href=\"/r/owner/clock\">";
        assert_has(&search(example), &["/file/src/wheel.rs", repository]);
    }
    // The words are in a comment too, but as a phrase they would hide the definition.
    let joined = search("timer wheel").text();
    assert!(joined.contains("#L1\"") && !joined.contains("exact phrase matches"), "{joined}");
    assert_has(&search("its slots"), &["exact phrase matches"]);
    assert_has(&search("case:yes"), &["value=\"case:yes \"", "Paste an error"]);
    assert_has(&search("TimerWhele"), &["Did you mean <a href=\"/search?q=TimerWheel\">"]);

    let logged = search("10:22:31 ERROR cannot advance the wheel to 7 in time");
    assert_has(&logged, &["Lines that print this message", "/file/src/wheel.rs?rev=main#L5\""]);
    // A form without JavaScript sends line breaks as the box shows them.
    let traced = search("thread 'main' panicked↵\u{a0}  at ./src/wheel.rs:4:1");
    assert_has(&traced, &["Frames of this stack trace", "#L4\"", "panicked↵\u{a0}  at"]);
}
