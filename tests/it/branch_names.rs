//! Tests that a file which the default branch lacks is named with its revision, and can be read by that name.

use serde_json::{Value, json};

use crate::forges::succeeded;
use crate::harness::{Git, Server, wait_until_whole};
use crate::mcp::Agent;
use crate::questions::on_terminal;

/// `till.py` of the first of the two branches that have its old version.
const OLD: &str = "owner/shop@release/1:till.py";

#[test]
fn every_interface_names_the_revision_and_reads_there() {
    let old = b"def legacy_round(): pass\nlegacy_round()\n";
    let git = Git::with_files("shop", &[("till.py", old), ("same.txt", b"unchanged\n")]);
    git.git(&["branch", "release/1"]);
    git.git(&["branch", "release/till@2"]);
    git.git(&["tag", "v1"]);
    git.write("till.py", b"total = 7\n");
    git.commit("second");
    let server = Server::start();
    succeeded(&server.cli(&["repo", "add", &git.url(), "--branch", "*", "--wait"]));
    wait_until_whole("owner%2Fshop", |target| server.get(target));

    searches_name_it(&server, &git);
    commands_read_there(&server);
    tools_name_it_and_read_there(&server);
}

fn searches_name_it(server: &Server, git: &Git) {
    let first = git.git(&["rev-parse", "main~1"]);
    let cases: [(&[&str], String); 11] = [
        (&["def"], format!("{OLD}:1:def legacy_round(): pass")),
        (&["-l", "def"], OLD.to_owned()),
        (&["-c", "def"], format!("{OLD}:1")),
        (&["-o", "def"], format!("{OLD}:1:def")),
        (&["--vimgrep", "def"], format!("{OLD}:1:1:def legacy_round(): pass")),
        (&["-l", "def rev:release/till@2"], "owner/shop@release/till@2:till.py".to_owned()),
        (&["-l", "def repo:owner/shop rev:v1"], "owner/shop@v1:till.py".to_owned()),
        (&["-l", "def rev:main~1"], format!("owner/shop@{first:.12}:till.py")),
        (&["total"], "owner/shop:till.py:1:total = 7".to_owned()),
        (&["unchanged"], "owner/shop:same.txt:1:unchanged".to_owned()),
        (&["--vimgrep", "unchanged"], "same.txt:1:1:unchanged".to_owned()),
    ];
    for (arguments, expected) in cases {
        let ran = server.cli(&[&["search"], arguments].concat());
        assert_eq!(succeeded(&ran).trim_end(), expected, "{arguments:?}");
    }
    let shown = on_terminal(server, "def");
    assert!(shown.stdout.contains(OLD), "{shown:?}");
    let named = |query| server.search(query, "").json()["results"][0]["otherRevision"].clone();
    assert_eq!(named("def"), "release/1");
    assert_eq!(named("unchanged"), Value::Null);
    assert_eq!(named("type:diff def"), Value::Null);
}

fn commands_read_there(server: &Server) {
    for file in [OLD, "owner/shop@release/till@2:till.py"] {
        let ran = server.cli(&["definitions", &format!("{file}:2:legacy_round")]);
        assert!(succeeded(&ran).starts_with(&format!("{file}:1:5: ")), "{ran:?}");
    }
    let ran = server.cli(&["definitions", "legacy_round", "--rev", "release/1"]);
    assert!(succeeded(&ran).starts_with(&format!("{OLD}:1:5: ")), "{ran:?}");
    let ran = server.cli(&["references", &format!("{OLD}:2:1"), "--rev", "main"]);
    assert!(ran.code == 2 && ran.stderr.contains("remove `--rev`"), "{ran:?}");
}

fn tools_name_it_and_read_there(server: &Server) {
    let agent = Agent::over_http(server, None);
    for (tool, arguments, expected) in [
        ("search", json!({"query": "def repo:owner/shop"}), OLD),
        ("definitions", json!({"name": "legacy_round"}), OLD),
        ("references", json!({"name": "legacy_round", "at": format!("{OLD}:1")}), OLD),
        ("read", json!({"file": OLD}), OLD),
        ("read", json!({"file": format!("{OLD}:2")}), "2:legacy_round()"),
        ("read", json!({"file": OLD, "revision": "main"}), "1:total = 7"),
        ("blame", json!({"file": OLD}), "2:legacy_round()"),
        ("list", json!({"path": "owner/shop@release/1"}), "owner/shop@release/1:\n"),
        ("commit", json!({"path": "owner/shop@release/1"}), "same.txt"),
    ] {
        let answer = agent.call(tool, &arguments).unwrap();
        assert!(answer.contains(expected), "{tool} {arguments}: {answer}");
    }
}
