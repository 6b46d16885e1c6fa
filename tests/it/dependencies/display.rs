//! Tests of how commands, pages and tools show dependencies.

use serde_json::json;

use super::{AFFECTED, locked};
use crate::harness::{Git, Server, escape};
use crate::mcp::Agent;

#[test]
fn every_interface_shows_the_version_and_a_plain_search_offers_it() {
    let server = Server::start();
    let gits = [locked("old", "4.9.0"), locked("new", "4.17.21")];
    gits.iter().for_each(|git| drop(server.add(&git.url())));
    let one = format!("{AFFECTED} repo:new path:json");
    let described = "lodash 4.17.21 (locked by yarn.lock, direct)";
    assert_eq!(
        server.cli(&["search", &one]).stdout,
        format!("owner/new:package.json:2:  \"lodash\": \"^4.17.0\"\t{described}\n")
    );
    let pinned = Git::with_files("pinned", &[("go.mod", b"module a\nrequire x.org/b v1.2.0\n")]);
    server.add(&pinned.url());
    let shown = server.cli(&["search", "--color=always", "type:dependency x.org/b"]).stdout;
    assert!(shown.matches("v1.2.0").count() == 1 && shown.contains("(direct)"), "{shown}");
    let answer = Agent::over_http(&server, None).call("search", &json!({"query": one})).unwrap();
    assert!(answer.contains(described), "{answer}");
    let page = |path: &str, query: &str| server.get(&format!("{path}?q={}", escape(query))).text();
    assert!(page("/search", &one).contains(described));
    let csv = page("/search.csv", &one);
    assert!(csv.contains(r#""2","npm","lodash","4.17.21","locked by yarn.lock, direct""#), "{csv}");
    assert!(page("/counts", AFFECTED).contains("4.9.0"));

    // The table also covers the files of further pages.
    for number in 0..31 {
        let lock = super::lock(&format!("3.{number}.0"));
        gits[0].write(&format!("{number}/yarn.lock"), lock.as_bytes());
    }
    super::commit_on(&gits[0], "2020-02-10");
    server.cli(&["repo", "sync", "owner/old", "--wait"]);
    let html = page("/search", AFFECTED);
    assert_eq!(html.matches("<tr><td><code>").count(), 33, "{html}");
    assert_eq!(html.matches("<td class=\"figure\">1</td>").count(), 33, "{html}");
    assert!(!html.contains("Count all versions"));

    let plain = server.cli(&["search", "lodash@4.17.21 repo:new"]);
    assert!(plain.stdout.contains("README.md"), "{plain:?}");
    let offer = "manifests and lock files: type:dependency lodash@4.17.21 repo:new";
    assert!(plain.stderr.contains(offer), "{plain:?}");
}
