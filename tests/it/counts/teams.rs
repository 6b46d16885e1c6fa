//! The history by the owners of its files, and by its authors.

use serde_json::json;

use super::counts;
use crate::forges::succeeded;
use crate::harness::{Cluster, Git, Server, escape};
use crate::mcp::Agent;
use crate::web::page;

fn serve(git: &Git) -> Server {
    let server = Server::start();
    server.add(&git.url());
    succeeded(&server.cli(&["repo", "status", "--wait"]));
    server
}

/// Returns the sorted results of a search of the history, each as its subject and its path.
#[track_caller]
fn found(server: &Server, query: &str) -> Vec<String> {
    let answer = server.search(query, "&mode=exact").json();
    assert_eq!(answer["complete"], true, "{query}: {answer}");
    let mut found = Vec::new();
    for result in answer["results"].as_array().unwrap() {
        let subject = result["change"]["subject"].as_str().unwrap();
        let path = result["path"].as_str().unwrap();
        found.push(format!("{subject} {path}").trim_end().to_owned());
    }
    found.sort();
    found
}

#[test]
fn the_present_owners_filter_commits_and_changes() {
    let git = Git::with_files("shop", &[("pay/card.txt", b"fee one\n")]);
    git.write("web/page.txt", b"fee two\n");
    git.write("pay/cash.txt", b"fee three\n");
    git.commit("both");
    git.git(&["tag", "v1"]);
    git.git(&["mv", "pay/cash.txt", "web/cash.txt"]);
    git.commit("move");
    git.write("CODEOWNERS", b"/pay/ @acme/pay\n/web/ @acme/web\n");
    git.commit("rules");
    let server = serve(&git);
    let commits = |terms: &str| found(&server, &format!("type:commit {terms}"));
    assert_eq!(commits("file:has.owner(@acme/pay)"), ["both", "first", "move"]);
    assert_eq!(commits("file:has.owner(@acme/pay) -file:has.owner(@acme/web)"), ["first"]);
    assert_eq!(commits("-file:has.owner()"), ["rules"]);
    assert_eq!(commits("file:has.owner(@acme/web) repo:owner/shop rev:v1"), ["both"]);
    let changes = found(&server, "type:diff fee file:has.owner(@acme/pay)");
    assert_eq!(changes, ["both pay/cash.txt", "first pay/card.txt"]);

    git.write("CODEOWNERS", b"/web/ @acme/pay\n");
    git.commit("handover");
    succeeded(&server.cli(&["repo", "sync", "owner/shop", "--wait"]));
    succeeded(&server.cli(&["repo", "status", "--wait"]));
    let paths = server.paths("type:diff fee file:has.owner(@acme/pay)");
    assert_eq!(paths, ["owner/shop:web/page.txt"]);
}

/// Returns a repository with a merge, and with authors who have several names or addresses.
fn with_authors(name: &str) -> Git {
    let git = Git::new(name);
    let commit = |author: &str, paths: &[&str]| {
        for path in paths {
            git.write(path, b"fee\nfee\n");
        }
        git.git(&["add", "-A"]);
        git.git(&["commit", "-q", "-m", "fix the fix", "--author", author]);
    };
    git.write(".mailmap", b"Ann Lee <ann@example.org> <old@example.org>\n");
    git.write("CODEOWNERS", b"/pay/ @pay\n");
    commit("ann <old@example.org>", &["pay/a.txt", "pay/b.txt"]);
    git.git(&["checkout", "-q", "-b", "side"]);
    commit("Ann Lee <lee@example.org>", &["pay/c.txt"]);
    commit("Ann Lee (bot) <bot@example.org>", &["pay/d.txt"]);
    git.git(&["checkout", "-q", "main"]);
    commit("ann lee <other@example.org>", &["web/a.txt"]);
    git.git(&["merge", "-q", "--no-ff", "-m", "merge", "side"]);
    git
}

#[test]
fn counts_by_author_equal_git_shortlog_in_every_interface() {
    let git = with_authors("shop");
    let server = serve(&git);
    for (query, arguments) in [
        ("type:commit", &["HEAD"][..]),
        ("type:commit fix", &["--grep=fix", "HEAD"]),
        ("type:diff fee", &["-Gfee", "--no-merges", "HEAD"]),
        ("type:commit file:has.owner(@pay)", &["--no-merges", "HEAD", "--", "pay"]),
    ] {
        let shortlog = git.git(&[&["shortlog", "-sn"][..], arguments].concat());
        let expected = Vec::from_iter(shortlog.lines().map(str::trim_start));
        let printed = server.cli(&["search", "--count-by", "author", query]);
        assert_eq!(Vec::from_iter(succeeded(&printed).lines()), expected, "{query}");
    }
    for row in counts(|target| server.get(target), "type:commit", "author").as_array().unwrap() {
        assert_eq!(row["count"], found(&server, row["query"].as_str().unwrap()).len(), "{row}");
    }

    let agent = Agent::over_http(&server, None);
    let answer = agent.call("count", &json!({"query": "type:diff fee", "by": "author"})).unwrap();
    assert!(answer.starts_with("4 commits\n2 Ann Lee\n"), "{answer}");
    let chart = page(server.address, "/counts?q=type:commit").text();
    assert!(chart.contains(">Commits</th>") && chart.contains(">Ann Lee</a>"), "{chart}");
    let table = server.get("/counts.csv?q=type:commit&by=author").text();
    assert_eq!(table.lines().nth(1), Some(r#""Ann Lee","2""#));
    for query in ["fee", "type:commit select:repo", "pr:open added:fee"] {
        let target = format!("/api/v1/search/counts?by=author&q={}", escape(query));
        server.get(&target).assert_problem(400, "not-supported-here");
    }
}

#[test]
fn every_node_counts_the_authors_of_a_team_in_all_shards() {
    let cluster = Cluster::start(2, &[]);
    cluster.settled(0, 2);
    let gits = ["shop", "blog"].map(with_authors);
    for (node, (git, name)) in gits.iter().zip(["owner/shop", "owner/blog"]).enumerate() {
        cluster.add_whole(0, &git.url());
        if cluster.owner_of(0, name) != node {
            crate::cluster::give(&cluster, 0, name, node);
        }
    }
    for node in 0..2 {
        let query = "type:diff fee file:has.owner(@pay)";
        let arguments = ["search", "--count-by", "author", query];
        cluster.wait_until("both histories are counted", || {
            cluster.cli(node, &arguments).stdout == "4\tAnn Lee\n2\tAnn Lee (bot)\n"
        });
    }
}
