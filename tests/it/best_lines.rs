//! Tests that the pages show a name's definition, and lead to it.

use crate::harness::{Git, Server, escape};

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
