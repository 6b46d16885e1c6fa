//! Tests of queries in the syntax of other tools, and of answers that are empty, large or truncated.

use std::process::Stdio;

use serde_json::Value;

use crate::harness::{Git, Server, ServerOptions};

const CODE: &[u8] = b"getUserName();\ngetUserAddress();\nthrow \"disk quota exceeded\";\n\
    fetch(\"https://example.com/v1/a\");\n";

fn indexed(files: &[(&str, &[u8])], settings: &[&str]) -> (Git, Server) {
    let git = Git::with_files("click", files);
    let server = Server::start_with(&ServerOptions::set(settings));
    server.add(&git.url());
    (git, server)
}

#[test]
fn syntax_of_other_tools_is_understood() {
    let (_git, server) = indexed(&[("a.js", CODE), ("b.js", b"if (x || y) {}\n")], &[]);
    for (typed, meant) in [
        ("getUserName || getUserPhone", "getUserName OR getUserPhone"),
        ("getUserName | getUserPhone", "getUserName OR getUserPhone"),
        ("getUserName && getUserAddress", "getUserName AND getUserAddress"),
        ("'disk quota exceeded'", "\"disk quota exceeded\""),
        ("“disk quota exceeded”", "\"disk quota exceeded\""),
        ("get*Name", r"/get\w*Name/"),
        ("getUser*", "getUser"),
        ("/https://example.com/v1/", r"/https:\/\/example.com\/v1/"),
        ("getUserName( lang:javascript", "\"getUserName(\" lang:javascript"),
        ("(getUserName lang:javascript", "getUserName lang:javascript"),
    ] {
        let answer = server.search(typed, "").json();
        assert_eq!(answer["results"].as_array().unwrap().len(), 0, "{typed}: {answer}");
        assert_eq!(answer["corrected"]["query"], meant, "{typed}: {answer}");
        assert_eq!(answer["corrected"]["results"][0]["path"], "a.js", "{typed}");

        let ran = server.cli(&["search", "-l", typed]);
        assert_eq!((ran.code, ran.stdout.as_str()), (0, "owner/click:a.js\n"), "{typed}");
        assert!(ran.stderr.contains(&format!("results for: {meant}\n")), "{typed}: {ran:?}");
    }
    // A query that finds something as typed is not corrected.
    let typed = server.search("x || y", "").json();
    assert_eq!((&typed["results"][0]["path"], &typed["corrected"]), (&"b.js".into(), &Value::Null));
    // Slashes need no backslash if the text is otherwise recognisable as a regular expression.
    let regex = server.search(r"/https?://[^/]+/v\d/", "").json();
    assert_eq!((&regex["results"][0]["path"], &regex["corrected"]), (&"a.js".into(), &Value::Null));

    let page = server.get("/search?q=getUserName+%7C%7C+getUserPhone").text();
    assert!(page.contains("<code>getUserName OR getUserPhone</code>"), "{page}");
    assert!(page.contains("a.js"), "{page}");
}

#[test]
fn qualifiers_that_match_nothing_are_named() {
    let (_git, server) = indexed(&[("src/a.js", CODE)], &[]);
    for (query, message) in [
        ("repo:other/click getUser", "no repository `other/click`; did you mean `owner/click`?"),
        ("repo:clikc getUser", "no repository `clikc`; did you mean `owner/click`?"),
        ("repo:zookeeper getUser", "no repository `zookeeper`; `type:repo` lists all repositories"),
        ("org:ownr getUser", "no organisation `ownr`; did you mean `owner`?"),
        ("rev:mian getUser", "no branch or tag `mian`; did you mean `main`?"),
        ("lang:cobol getUser", "no file is in the language `cobol`"),
        ("path:srcc getUser", "no path matches `srcc`"),
    ] {
        let answer = server.search(query, "").json();
        let alerts = answer["alerts"].as_array().unwrap();
        assert!(alerts.iter().any(|alert| alert["message"] == message), "{query}: {answer}");
    }
    let ran = server.cli(&["search", "repo:other/click getUser"]);
    assert_eq!(ran.code, 1);
    assert!(ran.stderr.contains("  try: repo:owner/click getUser\n"), "{ran:?}");
    // A rewrite is not suggested if it would find nothing either. A qualifier that matches something is not reported as
    // the cause.
    let answer = server.search("repo:other/click path:src nowhere", "").json();
    let alerts = answer["alerts"].as_array().unwrap();
    assert_eq!((alerts.len(), &alerts[0]["rewrite"]), (1, &Value::Null), "{answer}");
}

#[test]
fn count_all_is_all_in_every_form() {
    let files: Vec<(String, Vec<u8>)> =
        (0..30).map(|n| (format!("f{n:02}.txt"), b"common\n".to_vec())).collect();
    let files: Vec<(&str, &[u8])> =
        files.iter().map(|(path, text)| (path.as_str(), text.as_slice())).collect();
    let (_git, server) = indexed(&files, &["search.max_results=7"]);
    for form in [&[][..], &["-l"], &["-c"], &["-o"], &["--vimgrep"]] {
        let ran = server.cli(&[&["search", "common count:all"], form].concat());
        assert_eq!((ran.stdout.lines().count(), ran.stderr.as_str()), (30, ""), "{form:?}");
    }
    let ran = server.cli(&["search", "--json", "common count:all"]);
    let answer: Value = serde_json::from_str(&ran.stdout).unwrap();
    assert_eq!(answer["results"].as_array().unwrap().len(), 30);
    assert_eq!((&answer["nextCursor"], &answer["complete"]), (&Value::Null, &Value::Bool(true)));
    assert_eq!(answer["stats"]["documentCount"]["value"], 30);
}

#[test]
fn a_pipe_gets_every_page() {
    let names: Vec<String> = (0..30).map(|n| format!("f{n:02}.txt")).collect();
    let files: Vec<_> = names.iter().map(|name| (name.as_str(), &b"common\n"[..])).collect();
    let (_git, server) = indexed(&files, &["search.page_size=7", "search.max_page_size=10"]);
    for form in [&[][..], &["-l"], &["-c"], &["-o"], &["--vimgrep"]] {
        let ran = server.cli(&[&["search", "common"], form].concat());
        assert_eq!((ran.stdout.lines().count(), ran.stderr.as_str()), (30, ""), "{form:?}");
    }
    assert_eq!(server.cli(&["search", "common count:3"]).stdout.lines().count(), 3);
    let page: Value =
        serde_json::from_str(&server.cli(&["search", "--json", "common"]).stdout).unwrap();
    assert_eq!(page["results"].as_array().unwrap().len(), 7);
}

#[test]
fn options_of_ripgrep_mean_what_they_do_there() {
    let text = b"one\nneedle needles\nthree\nfour\n";
    let (_git, server) =
        indexed(&[("a.txt", text), ("b.rs", b"// needles\n"), ("c/d.txt", b"a-needle\n")], &[]);
    for (arguments, expected) in [
        (&["-i", "-l", "NEEDLES", "-g", "!*.rs"][..], "owner/click:a.txt\n"),
        (&["-wl", "needle", "-g", "c/*"], "owner/click:c/d.txt\n"),
        (&["-o", "-w", "needle", "-g", "a.txt"], "owner/click:a.txt:2:needle\n"),
        (
            &["-A1", "needles", "-t", "text"],
            "owner/click:a.txt:2:needle needles\nowner/click:a.txt-3-three\n",
        ),
        (
            &["needles", "-B", "1", "-t", "text"],
            "owner/click:a.txt-1-one\nowner/click:a.txt:2:needle needles\n",
        ),
        (&["-l0", "needle", "-t", "rust"], "owner/click:b.rs\0"),
        (&["-e", "^f.ur$", "-e", "nowhere"], "owner/click:a.txt:4:four\n"),
        (&["-F", "needle needles"], "owner/click:a.txt:2:needle needles\n"),
        (&["-l", "--", "-needle"], "owner/click:c/d.txt\n"),
    ] {
        let ran = server.cli(&[&["search"], arguments].concat());
        assert_eq!((ran.stdout.as_str(), ran.code), (expected, 0), "{arguments:?}: {ran:?}");
    }
}

#[test]
fn closed_pipes_end_every_command_quietly() {
    let (_git, server) = indexed(&[("a.txt", b"needle\n")], &[]);
    for (arguments, code) in [
        (&["search", "-l", "needle or needle"][..], 0),
        (&["search", "needle", "--set"], 2),
        (&["search", "needle lang:rustt"], 2),
        (&["search", "nowhere | else"], 1),
        (&["repo", "list"], 0),
        (&["repo", "show", "no/such"], 2),
        (&["config", "reference"], 0),
        (&["cluster", "status"], 2),
        (&["completions", "bash"], 0),
        (&["--help"], 0),
    ] {
        let mut command = server.command(arguments);
        let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        drop((child.stdout.take(), child.stderr.take()));
        assert_eq!(child.wait().unwrap().code(), Some(code), "{arguments:?}");
    }
}
