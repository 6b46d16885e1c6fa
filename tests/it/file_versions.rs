//! Tests that the versions of a file on several branches are one result wherever copies are folded.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use serde_json::{Value, json};

use crate::harness::{Cluster, Git, Request, Server, escape};
use crate::questions::on_terminal;
use crate::requests::wait_until;

const RELEASES: [&str; 3] = ["release/8", "release/9", "release/10"];

/// `scale.c` differs on every branch. `cart.c` has lost its call on `main`, and `old.c` is only in the first release.
fn mono() -> Git {
    let git = Git::with_files("mono", &[("till.c", b"int till = weigh_parcel(1);\n")]);
    git.write("old.c", b"int weigh_parcel(void) { return 0; }\n");
    for (number, branch) in RELEASES.into_iter().chain(["main"]).enumerate() {
        let scale = format!(
            "{}int weigh_parcel(int grams) {{\n\treturn fail(\"cannot weigh a parcel of %d grams today\", grams);\n}}\n",
            "int rate;\n".repeat(8 * number)
        );
        git.write("scale.c", scale.as_bytes());
        let call = if branch == "main" { "guess" } else { "weigh_parcel" };
        git.write("cart.c", format!("int cart = {call}({number});\n").as_bytes());
        git.commit(branch);
        if branch != "main" {
            git.git(&["branch", branch]);
        }
        git.git(&["rm", "-q", "--ignore-unmatch", "old.c"]);
    }
    git
}

fn serve(git: &Git) -> Server {
    let server = Server::start();
    let added = server.cli(&["repo", "add", &git.url(), "--branch", "*", "--wait"]);
    assert_eq!(added.code, 0, "{added:?}");
    server
}

/// Returns the results of all pages, which are read from the addresses in turn.
fn folded(addresses: &[SocketAddr], query: &str, page_size: usize) -> Vec<Value> {
    let mut results = Vec::new();
    let mut cursor = String::new();
    for address in addresses.iter().cycle() {
        let target = format!("/api/v1/search?q={}&pageSize={page_size}{cursor}", escape(query));
        let reply = Request::new("GET", &target).header("Prefer", "copies=fold").send(*address);
        assert_eq!(reply.status, 200, "{}", reply.text());
        let answer = reply.json();
        results.extend(answer["results"].as_array().unwrap().iter().cloned());
        let Some(next) = answer["nextCursor"].as_str() else { break };
        cursor = format!("&cursor={}", escape(next));
    }
    results
}

/// Returns the first branch of each path. A path must not occur twice.
fn branches(results: &[Value]) -> Value {
    let mut by_path = BTreeMap::new();
    for result in results {
        let path = result["path"].as_str().unwrap();
        assert!(by_path.insert(path, &result["branches"][0]).is_none(), "{results:?}");
    }
    json!(by_path)
}

fn leading_branches() -> Value {
    json!({"scale.c": "main", "till.c": "main", "cart.c": "release/10", "old.c": "release/8"})
}

#[test]
fn each_file_is_one_result_and_the_default_branch_comes_first() {
    let git = mono();
    let server = serve(&git);
    for page_size in [1, 50] {
        // The page of all versions must not be taken from the cache for the folded one.
        let all = server.search("weigh_parcel", &format!("&pageSize={page_size}")).json();
        assert_eq!(all["stats"]["documentCount"]["value"], 9, "{all}");
        let results = folded(&[server.address], "weigh_parcel", page_size);
        assert_eq!(branches(&results), leading_branches());
        assert!(results[..2].iter().all(|one| one["branches"][0] == "main"), "{results:?}");
        let others = |path: &str| {
            results.iter().find(|one| one["path"] == path).unwrap()["otherVersions"].clone()
        };
        assert_eq!(others("scale.c"), json!(["release/10", "release/9", "release/8"]));
        assert_eq!(others("cart.c"), json!(["release/9", "release/8"]));
        assert_eq!(others("till.c"), Value::Null);
    }
    assert_eq!(folded(&[server.address], "weigh_parcel count:all", 50).len(), 9);
    assert_eq!(server.cli(&["search", "weigh_parcel"]).stdout.lines().count(), 9);

    let of_release = folded(&[server.address], "weigh_parcel rev:release/9", 50);
    let expected = json!({"scale.c": "release/9", "till.c": "main", "cart.c": "release/9"});
    assert_eq!(branches(&of_release), expected);
    assert!(of_release.iter().all(|one| one.get("otherVersions").is_none()), "{of_release:?}");
}

#[test]
fn the_page_and_the_terminal_name_the_other_branches() {
    let git = mono();
    let server = serve(&git);
    let page = server.get("/search?q=weigh_parcel").text();
    assert_eq!(page.matches("<article").count(), 4, "{page}");
    for text in [
        ">4 files in ",
        "data-documents=\"4 files\"",
        "/-/file/scale.c?rev=release%2F9",
        "<h2>Branch</h2>",
    ] {
        assert!(page.contains(text), "{text}: {page}");
    }

    let message = escape("10:22:31 ERROR cannot weigh a parcel of 12 grams today");
    let pasted = server.get(&format!("/search?q={message}")).text();
    assert_eq!(pasted.matches("<article").count(), 1, "{pasted}");
    assert!(pasted.contains("<h3><a href=\"/r/owner/mono/-/file/scale.c?rev=main"), "{pasted}");

    let printed = on_terminal(&server, "weigh_parcel").stdout;
    assert_eq!(printed.matches("int grams").count(), 1, "{printed}");
    assert!(printed.contains("other versions: release/10, release/9, release/8"), "{printed}");
}

#[test]
fn versions_are_folded_by_the_node_that_has_them() {
    let git = mono();
    let cluster = Cluster::start(2, &[]);
    cluster.settled(0, 2);
    let added = cluster.cli(0, &["repo", "add", &git.url(), "--branch", "*", "--wait"]);
    assert_eq!(added.code, 0, "{added:?}");
    let addresses = Vec::from_iter(cluster.nodes.iter().map(|node| node.http));
    wait_until("all files are found", || {
        branches(&folded(&addresses, "weigh_parcel", 1)) == leading_branches()
    });
}
