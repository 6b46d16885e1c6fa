//! Tests of the first tag, the branches and the backports of a commit.

use serde_json::{Value, json};

use crate::forges::soon;
use crate::harness::{Git, Server};
use crate::mcp::Agent;
use crate::questions::on_terminal;

const RELEASES: &str = "/api/v1/repos/owner%2Fshop/releases";

fn head(git: &Git) -> String {
    git.git(&["rev-parse", "HEAD"]).trim().to_owned()
}

/// Commits a new file with an author time.
fn change(git: &Git, path: &str, subject: &str, seconds: u32) -> String {
    git.write(path, path.as_bytes());
    git.git(&["add", "-A"]);
    git.git(&["commit", "-qm", subject, "--date", &format!("@{} +0000", 1_700_000_000 + seconds)]);
    head(git)
}

fn add(server: &Server, git: &Git, branches: &str) {
    let url = git.url();
    let added =
        server.cli(&["repo", "add", &url, "--branch", "main", "--branch", branches, "--wait"]);
    assert_eq!(added.code, 0, "{added:?}");
}

fn releases(server: &Server, commits: &[&str]) -> Vec<Value> {
    let target = format!("{RELEASES}?commits={}", commits.join(","));
    soon("the history is read", || server.get(&target).status == 200);
    server.get(&target).json()["commits"].as_array().unwrap().clone()
}

/// Returns the relation, the id and the first tag of each backport.
fn backports(server: &Server, commit: &str) -> Value {
    let found = releases(server, &[commit]);
    let all = found[0]["backports"].as_array().unwrap().iter();
    all.map(|one| json!([one["relation"], one["commit"]["id"], one["commit"]["firstTag"]]))
        .collect()
}

#[test]
fn the_first_tag_agrees_with_git_under_skewed_dates() {
    // Two lines that merge now and then, with commit times in no order, and more commits than fit one pass.
    let git = Git::new("shop");
    let server = Server::start();
    let mut stream = String::new();
    for number in 1..=90_u32 {
        let branch = if number % 2 == 0 { "main" } else { "side" };
        let person = format!("A <a@example.com> {} +0000", 1_700_000_000 + number * 37 % 101);
        stream += &format!("commit refs/heads/{branch}\nmark :{number}\ncommitter {person}\n");
        stream += &format!("data <<END\nChange {number}\nEND\n");
        if number > 2 && number % 7 == 0 {
            stream += &format!("merge :{}\n", number - 1);
        }
        if number % 11 == 0 {
            stream += &format!("reset refs/tags/light{number}\nfrom :{number}\n");
        }
        if number % 13 == 0 {
            let person = format!("A <a@example.com> {} +0000", 1_700_000_000 + number * 5 % 101);
            stream += &format!("tag v{number}\nfrom :{number}\ntagger {person}\ndata 0\n");
        }
    }
    git.write(".git/stream", stream.as_bytes());
    git.git(&["-c", "alias.load=!git fast-import --quiet < .git/stream", "load"]);
    add(&server, &git, "side");

    let all = git.git(&["rev-list", "--all"]);
    let commits = Vec::from_iter(all.lines());
    let found = releases(&server, &commits);
    assert_eq!(found.len(), 90);
    for (id, found) in commits.into_iter().zip(&found) {
        let tags = git.git(&["tag", "--contains", id, "--sort=creatordate"]);
        let branches = git.git(&["branch", "--contains", id, "--format=%(refname:short)"]);
        let branches = Vec::from_iter(branches.lines());
        let expected = json!({
            "id": id, "firstTag": tags.lines().next(), "branches": branches, "branchCount": branches.len(),
        });
        assert_eq!(found["commit"], expected);
    }
    let too_many = ["main"; 101].join(",");
    assert_eq!(server.get(&format!("{RELEASES}?commits={too_many}")).status, 400);
}

#[test]
fn every_interface_names_the_release_and_the_backports() {
    let git = Git::with_files("shop", &[("a", b"a")]);
    let server = Server::start();
    for branch in ["release/1", "release/2", "release/3", "private"] {
        git.git(&["branch", branch]);
    }
    let fix = change(&git, "gate", "Close the gate", 0);
    let repeated = change(&git, "other-gate", "Close the gate", 600);
    let on_branch = |branch: &str| {
        git.git(&["checkout", "-q", branch]);
        git.commit(&format!("Open {branch}"));
    };
    on_branch("release/1");
    git.git(&["cherry-pick", "-x", &fix]);
    let picked = head(&git);
    git.git(&["tag", "-a", "-m", "one", "v1.1"]);
    on_branch("release/2");
    let applied = change(&git, "gate", "Close the gate", 30);
    on_branch("release/3");
    change(&git, "gate", "Close the gate", 100_000);
    on_branch("private");
    git.git(&["cherry-pick", "-x", &fix]);
    let private = head(&git);
    git.git(&["tag", "draft"]);
    git.git(&["checkout", "-q", "main"]);
    add(&server, &git, "release/*");

    let sibling = json!(["sameChange", applied, null]);
    assert_eq!(backports(&server, &fix), json!([["backport", picked, "v1.1"], sibling]));
    assert_eq!(backports(&server, &picked), json!([["original", fix, null], sibling]));
    assert!(releases(&server, &[private.as_str()]).is_empty(), "its branch is not indexed");

    git.git(&["tag", "v4.0", &repeated]);
    assert_eq!(server.cli(&["repo", "sync", "owner/shop", "--wait"]).code, 0);
    let backport = format!("Backport {}: first tag v1.1; in release/1", &picked[..10]);
    let names_both = |text: &str| {
        text.contains("Release: first tag v4.0; in main") && text.contains(backport.as_str())
    };
    let told = Agent::over_http(&server, None).call("commit", &json!({"revision": fix})).unwrap();
    assert!(names_both(&told), "{told}");
    soon("the terminal names both", || {
        names_both(&on_terminal(&server, "type:commit gate").stdout)
    });
    let page = server.get(&format!("/r/owner/shop/-/commit/{fix}")).text();
    for part in ["<b>v4.0</b>", ">main</a>", picked.as_str(), "first tag v1.1"] {
        assert!(page.contains(part), "{part}: {page}");
    }
}
