//! Tests of the tools with which coding agents read commits, comparisons and blame.

use serde_json::json;

use crate::harness::{Git, Server};
use crate::mcp::Agent;

fn short_id(git: &Git, revision: &str) -> String {
    git.git(&["rev-parse", "--short=10", revision]).trim().to_owned()
}

#[test]
fn an_agent_reads_why_a_line_has_changed() {
    let git = Git::with_files("shop", &[("src/limit.py", b"NAME = 1\nLIMIT = 9\n")]);
    git.write("src/limit.py", b"NAME = 1\nLIMIT = 3\n");
    git.write("notes.txt", b"three\n");
    git.commit("Lower the limit\n\nNine attempts starved the other queues.");
    for file in 0..12 {
        let lines = (0..200).map(|line| format!("line {line} of {file}\n"));
        git.write(&format!("data/{file}.txt"), lines.collect::<String>().as_bytes());
    }
    git.commit("Add data");
    let [first, lower, data] = ["HEAD~2", "HEAD~1", "HEAD"].map(|one| short_id(&git, one));
    let server = Server::start();
    server.add_whole(&git.url());
    for agent in [Agent::over_http(&server, None), Agent::over_stdio(server.command(&["mcp"]))] {
        let shown = agent.call("commit", &json!({"revision": lower})).unwrap();
        let (title, rest) = shown.split_once('\n').unwrap();
        assert!(title.starts_with(&format!("owner/shop commit {lower} ")), "{shown}");
        let patch = "src/limit.py\n@@ -1 +1 @@\n NAME = 1\n-LIMIT = 9\n+LIMIT = 3";
        let message = "Lower the limit\nNine attempts starved the other queues.\n\
                       Release: no tag on this server; in main";
        assert_eq!(rest, format!("{message}\nnotes.txt (added)\n@@ -0 +1 @@\n+three\n{patch}"));

        let part = agent.call("commit", &json!({"path": "src", "base": first})).unwrap();
        let title = format!("owner/shop {first}..{data}: 1 commits in src\n{lower} ");
        assert!(part.starts_with(&title), "{part}");
        assert!(part.ends_with(&format!(": Lower the limit\n{patch}")), "{part}");

        let lines = json!({"file": "owner/shop:src/limit.py", "lines": "2", "commits": "all"});
        let history = agent.call("blame", &lines).unwrap();
        let rows = Vec::from_iter(history.lines());
        assert_eq!(rows.len(), 3, "{history}");
        assert!(rows[1].starts_with(&lower) && rows[2].starts_with(&first), "{history}");
        assert!(rows[1].ends_with("Lower the limit (lines 2-2)"), "{history}");

        let blame = agent.call("blame", &json!({"file": "src/limit.py"})).unwrap();
        let rows = Vec::from_iter(blame.lines());
        assert!(rows[1].starts_with(&first) && rows[3].starts_with(&lower), "{blame}");
        assert_eq!((rows[2], rows[4], rows.len()), ("1:NAME = 1", "2:LIMIT = 3", 5));
        let line = json!({"file": "owner/shop:src/limit.py", "lines": "2"});
        let end = "Lower the limit\n2:LIMIT = 3\nMessage:\nNine attempts starved the other queues.";
        assert!(agent.call("blame", &line).unwrap().ends_with(end));
    }

    let agent = Agent::over_http(&server, None);
    let range = json!({"path": "owner/shop", "revision": format!("{first}..main")});
    let answers = agent.call_to_the_end("commit", &range);
    assert!(answers.len() > 1 && answers.iter().all(|answer| answer.len() <= 12_000));
    for part in [
        ": Add data\n",
        ": Lower the limit\n14 files:\nnotes.txt\ndata/ 0.txt, ",
        "`path` selects one",
    ] {
        assert!(answers[0].contains(part), "{part}: {}", answers[0]);
    }
    let all = answers.join("\n");
    assert_eq!(all.matches("\n+line ").count(), 12 * 149, "each line once");
    assert_eq!(all.matches("(51 more lines: give this file as `path`)").count(), 12);
    let alone = json!({"path": "owner/shop:data/7.txt", "tokens": 400});
    assert_eq!(agent.call_to_the_end("commit", &alone).join("\n").matches(" of 7").count(), 200);

    let unknown = agent.call("commit", &json!({"revision": "nowhere"})).unwrap_err();
    assert!(unknown.contains("is not in the indexed history"), "{unknown}");
    crate::forges::soon("the commit is found by its id", || {
        agent.call("search", &json!({"query": lower})).unwrap().contains("starved the other queues")
    });
    for agent in [agent, Agent::over_stdio(server.command(&["mcp"]))] {
        let commits = |order: &str| {
            let arguments = json!({"query": "type:diff LIMIT", "order": order});
            let answer = agent.call("search", &arguments).unwrap();
            Some(answer.find(&first)? < answer.find(&lower)?)
        };
        crate::forges::soon("both changes are indexed", || commits("newest").is_some());
        assert_eq!(commits("oldest"), commits("newest").map(|is_first| !is_first));
    }
}
