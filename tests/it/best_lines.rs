//! Tests that the pages show a name's definition and lead to it, and that all clients show the line with several words.

use serde_json::json;

use crate::harness::{Git, Server, escape};
use crate::mcp::Agent;
use crate::questions::on_terminal;

#[test]
fn a_name_leads_to_its_definitions() {
    let latch =
        "/// Remark about a [Latch].\n".repeat(150) + "pub struct Latch;\n\nimpl Latch {}\n";
    let generated = (0..100).map(|number| format!("fn bolt_{number}() {{}}\n"));
    let generated = generated.collect::<String>() + "fn bolt() {}\n";
    let git = Git::with_files(
        "doors",
        &[
            ("src/latch.rs", latch.as_bytes()),
            ("src/generated.rs", generated.as_bytes()),
            ("src/lib.rs", b"pub use latch::Latch;\n"),
            ("src/stub.rs", b"pub(crate) struct Ticket;\n"),
            ("src/office/queue.rs", b"pub struct Ticket;\n"),
        ],
    );
    let server = Server::start();
    server.add_whole(&git.url());

    // A file is shown differently among others and alone.
    for query in ["Latch", "Latch path:latch.rs"] {
        let page = server.get(&format!("/search?q={}", escape(query))).text();
        let first = page.split("<article").nth(1).unwrap_or_else(|| panic!("{page}"));
        let (heading, lines) = first.split_once("</h3>").unwrap();
        assert!(heading.contains("latch.rs") && heading.contains("#L151\""), "{heading}");
        assert!(lines.contains("#L151\"") && lines.contains("<mark class=\"def\">"), "{lines}");
    }

    let link = |word: &str| {
        let suggestions = server.get(&format!("/suggest?word={word}&q=")).json();
        suggestions[0]["target"]["link"].as_str().unwrap().to_owned()
    };
    assert_eq!(link("Latch"), "/r/owner/doors/-/file/src/latch.rs?rev=main#L151");
    // Only some definitions of a file are read, but that of the typed name is among them.
    assert_eq!(link("bolt"), "/r/owner/doors/-/file/src/generated.rs?rev=main#L101");
    assert_eq!(link("bolt_"), "/search?q=sym%3Abolt_0");
    assert_eq!(link("Ticket"), "/search?q=sym%3ATicket");
    let all = server.get(&link("Tick")).text();
    assert!(all.contains("queue.rs") && all.contains("stub.rs"), "{all}");
}

#[test]
fn several_words_show_their_line_with_its_neighbours() {
    let noise = "noisy: true\n".repeat(150);
    let dial = format!("{noise}\nabove: 1\nskipVerify: true\nbelow: 2\n\n{noise}");
    let scattered = "package a\n\nfunc skipVerify() {}\n\n\n\n\n\nvar b = true\n";
    let git =
        Git::with_files("shop", &[("a.go", scattered.as_bytes()), ("dial.yaml", dial.as_bytes())]);
    let server = Server::start();
    server.add_whole(&git.url());

    let page = server.get("/search?q=skipVerify+true").text();
    let first = page.split("<article").nth(1).unwrap_or_else(|| panic!("{page}"));
    assert!(
        ["#L153\"", "above", "below", "Show more"].iter().all(|one| first.contains(one)),
        "{first}"
    );
    assert!(!first.contains("noisy"), "{first}");

    let lines = "dial.yaml\n152-above: 1\n153:skipVerify: true\n154-below: 2\n+300 ";
    let terminal = on_terminal(&server, "skipVerify true").stdout;
    assert!(terminal.starts_with(&format!("owner/shop:{lines}")), "{terminal}");
    let agent = Agent::over_http(&server, None);
    let text = agent.call("search", &json!({"query": "skipVerify true"})).unwrap();
    assert!(text.contains(lines), "{text}");

    let piped = server.cli(&["search", "skipVerify", "true"]).stdout;
    assert_eq!(piped.lines().count(), 303, "{piped}");
}
