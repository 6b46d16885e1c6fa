//! Tests of reading a repository at a tag or an old commit.

use std::collections::BTreeSet;

use serde_json::json;

use super::{assert_has, page};
use crate::harness::{Git, Reply, Server, ServerOptions, escape};
use crate::mcp::Agent;

const SHOP: &str = "/r/owner/shop";
const CART: &[u8] = b"from price import total\n\ndef checkout():\n    return total(1)\n";

/// Returns a repository whose default branch has moved or deleted most files of the tag `v1`.
fn shop() -> Git {
    let git = Git::with_files(
        "shop",
        &[
            ("README.md", b"The [cart](cart.py) has a [guide](docs/guide.md).\n"),
            ("cart.py", CART),
            ("price.py", b"def total(net):\n    return net\n"),
            ("docs/guide.md", b"Back to the [start](../README.md).\n"),
            ("legacy.txt", b"obsolete\n"),
        ],
    );
    git.git(&["tag", "-a", "-m", "The first release", "v1"]);
    git.git(&["mv", "price.py", "tax.py"]);
    git.git(&["mv", "docs", "manual"]);
    git.git(&["rm", "-q", "legacy.txt"]);
    git.write("cart.py", b"def checkout():\n    return 0\n");
    git.commit("Tidy <up>");
    git
}

#[track_caller]
fn shown(server: &Server, target: &str) -> Reply {
    let reply = page(server.address, &format!("{SHOP}/-/{target}"));
    assert_eq!(reply.status, 200, "{target}: {}", reply.text());
    reply
}

/// Returns the links to pages of the repository, except for those of the menu of revisions.
fn links(text: &str) -> Vec<String> {
    let text = match text.split_once("<div id=\"branches\"") {
        Some((before, menu)) => [before, menu.split_once("</form>").unwrap().1].concat(),
        None => text.to_owned(),
    };
    let all = text.split("<a href=\"").skip(1).map(|rest| rest.replace("&#38;", "&"));
    let all = all.map(|rest| rest.split(['"', '#']).next().unwrap().to_owned());
    all.filter(|link| link.starts_with(SHOP)).collect()
}

#[test]
fn all_links_stay_at_a_tag_or_commit() {
    let git = shop();
    let server = Server::start();
    server.add_whole(&git.url());
    let commit = git.git(&["rev-parse", "v1^{commit}"]).trim().to_owned();
    let starts = [
        "tree/?rev=v1",
        "find/?rev=v1&q=py",
        "name/cart.py?rev=v1&q=total",
        "name/cart.py?rev=v1&q=total&line=4&column=12",
    ];
    let mut waiting = Vec::from(starts.map(|start| format!("{SHOP}/-/{start}")));
    let mut seen = BTreeSet::new();
    while let Some(target) = waiting.pop() {
        let is_commit = target.contains("/-/commit") || target.contains("/-/last-change/");
        if is_commit || !seen.insert(target.clone()) {
            continue;
        }
        let reply = page(server.address, &target);
        assert_eq!(reply.status, 200, "{target}: {}", reply.text());
        assert!(!reply.text().contains("Not searched"), "{target}");
        assert!(!reply.text().contains("is not indexed"), "{target}");
        for link in links(&reply.text()) {
            let revision = link.split(['?', '&']).find_map(|part| part.strip_prefix("rev="));
            let stays = revision == Some("v1") || revision == Some(commit.as_str());
            assert!(stays || link.ends_with(&commit), "{target} links to {link}");
            waiting.push(link);
        }
    }
    for kind in ["file", "blame", "history", "raw"] {
        assert!(seen.contains(&format!("{SHOP}/-/{kind}/price.py?rev=v1")), "{seen:#?}");
    }

    for start in &starts[1..] {
        assert_has(&shown(&server, start), &["/file/price.py?rev=v1"]);
    }
    let results =
        page(server.address, &format!("/search?q={}", escape("repo:owner/shop rev:v1 total")));
    let text = results.text().replace("&#38;", "&");
    let cart = format!("{SHOP}/-/file/cart.py");
    let result = text.split(['"', '#']).find(|link| link.starts_with(&cart)).unwrap();
    assert_has(&page(server.address, result), &[">2 matches<"]);
}

#[test]
fn the_default_branch_stands_in_if_the_history_is_not_searched() {
    let git = shop();
    let server = Server::start_with(&ServerOptions::set(&["history.max_commits=0"]));
    server.add(&git.url());
    let found = shown(&server, "find/?rev=v1&q=py");
    assert_has(&found, &["these are the files of main", "/file/tax.py?rev=main"]);
    assert_has(&shown(&server, "file/cart.py?rev=v1&q=total"), &["Not searched"]);
}

#[test]
fn the_menu_offers_the_tags_that_can_be_read() {
    let git = shop();
    let server = Server::start();
    for name in ["v2", "v2.1", "v3"] {
        git.git(&["tag", name]);
    }
    git.git(&["checkout", "-q", "-b", "private"]);
    git.commit("private");
    git.git(&["tag", "v4"]);
    git.git(&["checkout", "-q", "main"]);
    git.git(&["tag", "main", "v1^{commit}"]);
    server.add_whole(&git.url());
    let tags = |parameters: &str| {
        let list = server.get(&format!("/api/v1/repos/owner%2Fshop/tags?{parameters}")).json();
        let names = list["tags"].as_array().unwrap().iter();
        let names = Vec::from_iter(names.map(|tag| tag["name"].as_str().unwrap()));
        format!("{} {}", names.join(" "), list["hasMore"])
    };
    assert_eq!(tags("limit=5"), "v3 v2.1 v2 v1 tags/main false");
    assert_eq!(tags("limit=2"), "v3 v2.1 true");
    assert_eq!(tags("name=V2"), "v2.1 v2 false");
    assert_eq!(tags("name=v2&limit=1"), "v2 true");

    let menu = shown(&server, "branches/cart.py?page=blame&part=list&rev=v1");
    assert_has(&menu, &["/blame/cart.py?rev=v3\"", "/blame/cart.py?rev=v1\" aria-current"]);
    assert_eq!(menu.text().matches("<li>").count(), 6);
    assert_has(&shown(&server, "file/cart.py?rev=tags%2Fmain"), &["price"]);
}

#[test]
fn a_removed_path_leads_to_its_commit() {
    let git = shop();
    let server = Server::start();
    let [before, commit] =
        ["HEAD~1", "HEAD"].map(|one| git.git(&["rev-parse", one]).trim().to_owned());
    git.commit("later");
    git.git(&["tag", "v2"]);
    server.add_whole(&git.url());
    for (target, last_version, outcome) in [
        ("file/legacy.txt", "file/legacy.txt", "<h2>Deleted<"),
        ("file/price.py?rev=v2", "file/price.py", "/file/tax.py?rev=v2\""),
        ("blame/price.py", "file/price.py", "/blame/tax.py\""),
        ("history/docs/guide.md", "file/docs/guide.md", "/history/manual/guide.md\""),
        ("tree/docs", "tree/docs", "/tree/manual\""),
    ] {
        let reply = page(server.address, &format!("{SHOP}/-/{target}"));
        assert_eq!(reply.status, 404, "{target}");
        let last_version = format!("/-/{last_version}?rev={before}\"");
        let link = format!("/-/commit/{commit}\"");
        assert_has(&reply, &[&link, "Tidy &lt;up&gt;", &last_version, outcome]);
    }
    for path in ["cart.py", "never.txt", "tax.py&rev=v1"] {
        let answer = server.get(&format!("/api/v1/repos/owner%2Fshop/removal?path={path}"));
        assert_eq!(answer.json(), json!({"complete": true}), "{path}");
    }
    assert_has(&page(server.address, &format!("{SHOP}/-/file/never.txt")), &["does not exist"]);

    let agent = Agent::over_http(&server, None);
    let error = agent.call("read", &json!({"file": "owner/shop:price.py"})).unwrap_err();
    assert!(error.contains("moved it to tax.py") && error.contains(&before[..10]), "{error}");
}
