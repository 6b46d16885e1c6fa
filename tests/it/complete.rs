//! Tests that an answer has everything that its query selects, or says what it lacks.

use serde_json::{Value, json};

use crate::harness::{Git, Server};

/// Returns the messages and items of an answer's `skipped`, which must agree with `complete`.
#[track_caller]
fn gaps(server: &Server, query: &str) -> String {
    let answer = server.search(query, "&mode=exact").json();
    let skipped = answer["skipped"].as_array().unwrap();
    assert_eq!(answer["complete"], skipped.is_empty(), "{query}: {answer}");
    skipped.iter().map(Value::to_string).collect()
}

#[test]
fn a_pipe_gets_every_line_and_a_limit_is_counted_truly() {
    let git = Git::new("many");
    git.write("long.txt", "needle\n".repeat(1_500).as_bytes());
    git.write("longer.txt", format!("{}\n", "pin ".repeat(10)).repeat(10_001).as_bytes());
    (0..2_600).for_each(|number| git.write(&format!("{number}.txt"), b"findme\n"));
    git.commit("first");
    let server = Server::start();
    server.add(&git.url());

    for query in ["needle", "count:all needle", "count:1 needle"] {
        let ran = server.cli(&["search", query]);
        let outcome = (ran.code, ran.stdout.lines().count(), ran.stderr.as_str());
        assert_eq!(outcome, (0, 1_500, ""), "{query}");
    }
    let ran = server.cli(&["search", "pin"]);
    assert_eq!((ran.code, ran.stdout.lines().count()), (2, 10_000), "{}", ran.stderr);
    assert!(ran.stderr.contains("longer.txt has more matches"), "{}", ran.stderr);

    let is_cut = |parameters| {
        server.search("needle", parameters).json()["results"][0]["rangesCut"] == json!(true)
    };
    assert_eq!(["", "&rangesPerFile=1499", "&rangesPerFile=1500"].map(is_cut), [true, true, false]);
    server.search("needle", "&rangesPerFile=100001").assert_problem(400, "invalid-parameter");

    let note = server.cli(&["search", "findme", "-l", "-n", "2500"]).stderr;
    let numbers: Vec<u32> = note.split(' ').filter_map(|word| word.parse().ok()).collect();
    assert!(matches!(numbers[..], [2_500, 2_500..=2_600]), "{note}");
}

#[test]
fn places_and_revisions_that_cannot_be_searched_are_reported() {
    let app = Git::with_files("app", &[("main.c", b"state released\n")]);
    let first = app.git(&["rev-parse", "HEAD"]).trim().to_owned();
    app.git(&["tag", "2024-01-29"]);
    let pointer = format!(
        "version https://git-lfs.github.com/spec/v1\noid sha256:{}\nsize 21\n",
        "ab".repeat(32)
    );
    app.write("schema.sql", pointer.as_bytes());
    app.write("main.c", b"state later\n");
    app.write(".gitattributes", b"*.sql filter=lfs -text\n");
    app.git(&["add", "-A"]);
    app.git(&["update-index", "--add", "--cacheinfo", &format!("160000,{first},third/lib")]);
    app.git(&["commit", "-qm", "second"]);
    let shallow = Git::new("shallow");
    shallow.git(&["pull", "-q", "--depth=1", &format!("file://{}", app.url()), "main"]);
    let server = Server::start();
    server.add_whole(&app.url());
    server.add_whole(&shallow.url());

    for (query, reason) in [
        ("path:third/lib onlyinlib", "submodule"),
        ("path:third/lib/lib.c onlyinlib", "submodule"),
        ("path:schema.sql orders", "LFS"),
    ] {
        let query = format!("repo:owner/app {query}");
        assert!(gaps(&server, &query).contains(reason), "{query}: {}", gaps(&server, &query));
        assert_eq!(server.search(&query, "").json()["skipped"][0]["reason"], "fileNotIndexed");
        let ran = server.cli(&["search", &query, "--require-complete"]);
        assert!(ran.code == 2 && ran.stderr.contains(reason), "{ran:?}");
    }
    for rest in [
        "path:*.c",
        "-path:third",
        "path:third/ lang:c",
        "path:third/**/*.c",
        "path:third/lib submodules:no",
    ] {
        assert_eq!(gaps(&server, &format!("repo:owner/app state {rest}")), "", "{rest}");
    }
    assert!(!server.cli(&["search", "orders"]).stderr.contains("submodules"));
    // Elsewhere they are only counted, and only if nothing is found.
    for (query, note) in [("orders", true), ("state", false), ("path:main.c orders", false)] {
        let query = format!("repo:owner/app {query}");
        assert_eq!(gaps(&server, &query), "");
        let notes = server.cli(&["search", &query]).stderr;
        assert_eq!(
            notes.contains("not searched; there are 2 in owner/app"),
            note,
            "{query}: {notes}"
        );
    }

    let tagged = server.search("repo:owner/app rev:2024-01-29 state", "").json();
    assert_eq!(tagged["results"][0]["commit"], first, "{tagged}");

    assert_eq!(gaps(&server, "repo:owner/app author:a state"), "");
    for (query, wanted) in [
        ("repo:owner/shallow author:a state", "last change of some files"),
        ("repo:owner/shallow rev:main~1 state", "shallow clone"),
        ("repo:owner/app rev:main~2 state", "not found"),
    ] {
        let gaps = gaps(&server, query);
        assert!(gaps.contains(wanted), "{query}: {gaps}");
        assert_eq!(gaps.contains("not found"), wanted == "not found", "{query}: {gaps}");
    }

    for (query, code) in [
        ("repo:owner/app author:nobody", 1),
        ("repo:owner/shallow absent", 1),
        ("repo:owner/shallow author:nobody", 2),
        ("author:a state", 0),
    ] {
        let ran = server.cli(&["search", query]);
        assert_eq!(ran.code, code, "{query}: {ran:?}");
    }
}
