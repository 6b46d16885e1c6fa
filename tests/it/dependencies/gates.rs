//! Tests of the questions that must not get an all-clear, and of those that must.

use serde_json::json;

use crate::harness::{Git, Server, escape};
use crate::mcp::Agent;

const FOUND: i32 = 0;
const CLEAR: i32 = 1;
const FAILED: i32 = 2;
const INDIRECT: &str = "indirect dependencies are not visible";

fn add(server: &Server, name: &str, files: &[(&str, &str)]) -> Git {
    let files = Vec::from_iter(files.iter().map(|file| (file.0, file.1.as_bytes())));
    let git = Git::with_files(name, &files);
    server.add(&git.url());
    git
}

/// Checks the status of each gate, and a part of its output. Without that part, it must print nothing.
#[track_caller]
fn assert_gates(server: &Server, gates: &[(&str, i32, &str)]) {
    for (words, code, part) in gates {
        let ran =
            server.cli(&["search", "--require-complete", &format!("type:dependency {words}")]);
        let printed = format!("{}{}", ran.stdout, ran.stderr);
        let is_expected = printed.contains(part) && printed.is_empty() == part.is_empty();
        assert!(ran.code == *code && is_expected, "{words}: {ran:?}");
    }
}

#[test]
fn a_line_that_names_the_package_needs_an_entry_that_covers_it() {
    let server = Server::start();
    let script = "pip install covered\npip install pinned==1.0\npip install alone\n";
    let files = [
        ("buildSrc/src/Versions.kt", "// Libraries\nval queue = \"org.acme:queue:3.1\"\n"),
        ("ci/Setup.SH", script),
        ("docs/Requirements.txt", "covered==2.0\npinned==2.0\n"),
    ];
    let _gits = [
        add(&server, "app", &files),
        add(&server, "other", &[("requirements.txt", "alone==2.0\n")]),
    ];
    assert_gates(
        &server,
        &[
            (
                "org.acme:queue@<4",
                FAILED,
                "Versions.kt (line 2: `val queue = \"org.acme:queue:3.1\"`)",
            ),
            ("org.acme:queue@<3", CLEAR, "no manifest or lock file lists"),
            ("covered@<2", CLEAR, INDIRECT),
            ("covered@<2 -path:docs/", FAILED, "pip install covered"),
            ("pinned@<2", FAILED, "pinned==1.0"),
            ("alone@<2", FAILED, "owner/app:ci/Setup.SH (line 3"),
            ("alone@<2 -path:ci/", CLEAR, INDIRECT),
        ],
    );
    let query = "type:dependency alone@<2";
    let page = server.get(&format!("/search?q={}", escape(query))).text();
    assert!(
        page.contains("ci/Setup.SH#L3") && page.contains("<code>pip install alone</code>"),
        "{page}"
    );
    let answer = Agent::over_http(&server, None).call("search", &json!({"query": query})).unwrap();
    assert!(answer.contains("pip install alone"), "{answer}");
}

#[test]
fn a_name_with_a_version_is_a_mention_in_any_file_but_prose_and_source() {
    let server = Server::start();
    let files = [
        ("deploy/stack.unknown", "- source: cache\n  release: 6.0.9\n"),
        ("old/go.mod", "module a\ngo 1.16\n"),
        ("old/go.sum", "x.io/old v0.3.0 h1:A=\n"),
        ("new/go.mod", "module b\ngo 1.22\n"),
        ("new/go.sum", "x.io/unused v0.3.0 h1:A=\n"),
        (
            "tool.py",
            "# /// script\n# dependencies = ['inline==1.0']\n# ///\nprint('quoted==1.0')\n",
        ),
        ("README.md", "quoted==1.0\n"),
    ];
    let _git = add(&server, "app", &files);
    let unlisted = "no manifest or lock file lists";
    assert_gates(
        &server,
        &[
            ("cache@<7", FAILED, "stack.unknown (line 1"),
            ("cache@<6", CLEAR, unlisted),
            ("x.io/old@<1", FAILED, "old/go.sum (line 1"),
            ("x.io/unused@<1", CLEAR, unlisted),
            ("inline@<2", FAILED, "tool.py (line 2"),
            ("quoted@<2", CLEAR, unlisted),
        ],
    );
}

#[test]
fn an_ecosystem_keeps_namesakes_apart() {
    let server = Server::start();
    let _git = add(
        &server,
        "app",
        &[
            ("package.json", r#"{"dependencies": {"tally": "5.0.0"}}"#),
            ("requirements.txt", "tally==1.0\n"),
            ("site/Gemfile", "gem 'tally'\n"),
            ("site/bun.lockb", "\0\x01"),
        ],
    );
    let both = "tally -path:site/";
    assert_gates(
        &server,
        &[
            ("pkg:pypi/tally@<1", CLEAR, INDIRECT),
            ("pkg:npm/tally@<5 -path:bun.lockb", CLEAR, INDIRECT),
            ("pkg:npm/tally@<5", FAILED, "bun.lockb"),
            ("tally@<1 -path:bun.lockb", FAILED, "gem 'tally'"),
            ("pkg:pypi/tally", FOUND, "\ttally 1.0\n"),
            (both, FOUND, "\ttally 1.0 (pypi)\n"),
            (both, FOUND, "\ttally 5.0.0 (npm, direct)\n"),
            ("pkg:gem/tally", FAILED, "none of the ecosystems"),
        ],
    );
    let query = json!({"query": format!("type:dependency {both}")});
    let answer = Agent::over_http(&server, None).call("search", &query).unwrap();
    assert!(answer.contains("tally 1.0 (pypi)"), "{answer}");
}

#[test]
fn the_words_of_an_advisory_work_or_fail_the_gate() {
    let server = Server::start();
    let modules = "module a\nrequire (\nx.io/tools/meter v1.4.0\nx.io/keys/v4 v4.5.0\n)\n";
    let _gits = [
        add(&server, "go", &[("go.mod", modules)]),
        add(&server, "web", &[("package.json", r#"{"dependencies": {"@kit/core": "1.0.0"}}"#)]),
        add(&server, "java", &[("gradle.lockfile", "org.acme.web:server:9.4.50.v2022=\n")]),
    ];
    assert_gates(
        &server,
        &[
            ("meter@<1.20", FAILED, "x.io/tools/meter"),
            ("meter@<1.4", CLEAR, "did you mean `x.io/tools/meter`?"),
            ("meter@<1.20 repo:web", CLEAR, "no manifest or lock file lists `meter`"),
            ("absent OR x.io/tools/meter/http@<2", FAILED, "x.io/tools/meter"),
            ("x.io/keys@<4.5.2", FOUND, "x.io/keys/v4 v4.5.0"),
            ("kit@<2", FAILED, "@kit/core"),
            ("pkg:npm/core@<2", CLEAR, "did you mean `@kit/core`?"),
            ("*/core@<2", FOUND, "@kit/core 1.0.0"),
            ("org.acme.web@<10", FAILED, "org.acme.web:server"),
            ("server@<=9.4.50", FOUND, "9.4.50.v2022"),
            ("absent", CLEAR, "no manifest or lock file lists `absent`"),
            ("CVE-2099-12345", FAILED, "is an advisory"),
            ("server@<10 x.io/keys@<5", CLEAR, "join them with `OR`"),
        ],
    );
    let answer = server.search("type:dependency meter@1.4.0", "").json();
    assert_eq!(answer["completeness"], "uncertain");
    assert_eq!(answer["alerts"][0]["rewrite"], "type:dependency x.io/tools/meter@1.4.0");
    let answer = server.search("type:dependency server@<10 x.io/keys@<5", "").json();
    assert_eq!(answer["alerts"][0]["rewrite"], "type:dependency (server@<10 OR x.io/keys@<5)");
}

#[test]
fn an_answer_counts_the_repositories_whose_indirect_dependencies_it_lacks() {
    let server = Server::start();
    let web = r#"{"dependencies": {"tally": "2.0.0"}}"#;
    let script = ("build.gradle", "dependencies { api 'org.acme:starter:1.0' }\n");
    let _gits = [
        add(&server, "gradle", &[script]),
        add(&server, "locked", &[script, ("gradle.lockfile", "org.acme:starter:1.0=\n")]),
        add(
            &server,
            "web",
            &[
                ("app/package.json", web),
                ("app/yarn.lock", "# yarn lockfile v1\n"),
                ("tools/package.json", web),
            ],
        ),
        add(&server, "maven", &[("pom.xml", "<project/>"), ("requirements.txt", "tally==1.0\n")]),
    ];
    let two = "indirect dependencies are not visible in 2 repositories, such as owner/gradle,";
    assert_gates(
        &server,
        &[
            ("org.acme:engine@<2", CLEAR, two),
            ("engine@<2", CLEAR, two),
            ("starter@<1", CLEAR, two),
            ("starter", FOUND, two),
            ("org.acme:starter@<1 repo:maven", CLEAR, "in 1 repository, owner/maven,"),
            ("org.acme:starter@<1 repo:locked", CLEAR, ""),
            ("tally@<1", CLEAR, "owner/maven, which uses Python without a lock file"),
            ("pkg:npm/tally@<1", CLEAR, "owner/web, which uses npm without a lock file"),
            ("pkg:npm/tally@<1 -path:tools/", CLEAR, ""),
        ],
    );
}
