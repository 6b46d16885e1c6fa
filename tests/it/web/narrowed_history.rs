//! Tests of comparisons and lists of commits for one path, and of the history of lines.

use serde_json::json;

use super::{assert_has, page};
use crate::commits::shop;
use crate::harness::{Git, Server};

const API: &str = "/api/v1/repos/owner%2Fshop";

fn id(git: &Git, revision: &str) -> String {
    git.git(&["rev-parse", revision]).trim().to_owned()
}

#[test]
fn the_api_restricts_commits_and_changes_to_a_path() {
    let git = shop();
    let server = Server::start();
    server.add(&git.url());
    let get = |target: &str| server.get(&format!("{API}{target}"));

    let list = get("/commits?base=v1&path=src&limit=2").json();
    assert_eq!(list["commits"][1]["summary"], "Call it a basket");
    assert_eq!((&list["divergence"]["ahead"], &list["nextOffset"]), (&json!(3), &json!(2)));

    let folder = get("/diff?base=v1&path=src/&limit=1").json();
    assert_eq!((&folder["fileCount"], &folder["nextOffset"]), (&json!(2), &json!(1)));
    assert_eq!(folder["files"][0]["status"], "added");
    for path in ["src/basket.rs", "cart.rs"] {
        let file = get(&format!("/diff?base=v1&path={path}")).json();
        assert_eq!(file["fileCount"], 1, "{file}");
        assert_eq!(file["files"][0]["old"]["path"], "cart.rs");
        assert_eq!(file["files"][0]["new"]["path"], "src/basket.rs");
    }
    assert_eq!(get("/diff?base=v1&path=notes").json()["fileCount"], 2);
    assert_eq!(get("/diff?base=v1&path=notes/first").json()["fileCount"], 1);
    assert_eq!(get("/diff?path=till.rs").json()["fileCount"], 0);

    for route in ["diff", "commits"] {
        get(&format!("/{route}?base=v1&path=sr")).assert_problem(404, "path-not-found");
        get(&format!("/{route}?path=../src")).assert_problem(400, "path-outside-repository");
    }
    for lines in ["0", "3-2", "x", "1-"] {
        assert_eq!(get(&format!("/history?path=till.rs&lines={lines}")).status, 400, "{lines}");
    }
    get("/history?path=till.rs&lines=21").assert_problem(404, "line-not-found");
    get("/history?path=src&lines=1").assert_problem(400, "not-a-file");
    let foreign = format!("/history?path=till.rs&lines=1&cursor={}~0-1", "1".repeat(40));
    get(&foreign).assert_problem(400, "invalid-cursor");
}

#[test]
fn pages_show_the_history_of_a_folder_and_of_lines() {
    let git = shop();
    let server = Server::start();
    server.add(&git.url());
    let get = |target: &str| page(server.address, &format!("/r/owner/shop/-/{target}"));

    let folder = get("compare?base=v1&rev=main&path=src");
    assert_has(&folder, &["3 commits in <code>src</code>", "2 changed files", "Move the cart"]);
    let listed = get("commits?base=v1&rev=main&path=src");
    assert_has(&listed, &["Move the cart"]);
    for reply in [folder, listed] {
        assert!(!reply.text().contains("Give change"));
    }
    let mistyped = get("compare?base=v1&rev=main&path=sr");
    assert_eq!(mistyped.status, 404);
    assert_has(&mistyped, &["id=\"path-error\""]);

    let lines = get("history/src/basket.rs?lines=4");
    let priced = id(&git, "v1~0");
    let version = format!("{}:src/basket.rs", id(&git, "main"));
    assert_has(&lines, &["Allow high prices", "Add prices", "Open the shop", &version]);
    assert_has(&lines, &[&format!("/file/cart.rs?rev={priced}#L4-L4")]);
    assert!(!lines.text().contains("Call it a basket"));
    let chosen = get(&format!("compare?direct=true&base={priced}&version={version}"));
    assert_has(&chosen, &["1 changed file<", "cart.rs → "]);
}
