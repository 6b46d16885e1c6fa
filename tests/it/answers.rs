//! Tests that an answer says which query was run, how complete it is, and why it is empty.

use crate::harness::{Git, Server};
use crate::questions::on_terminal;

/// More than one page of results, and of references.
const USERS: usize = 110;

fn bank() -> Server {
    let git = Git::new("bank");
    git.write("bank.py", b"def settle():\n    pass\n# bank, then import\n");
    for number in 0..USERS {
        git.write(
            &format!("use{number}.py"),
            format!("from bank import settle # {number}\n").as_bytes(),
        );
    }
    for path in ["src/a.c", "src/a.h", "My Notes/a.txt"] {
        git.write(path, format!("needle(); // {path}\n").as_bytes());
    }
    git.git(&["add", "."]);
    git.git(&["commit", "-qm", "all", "--author", "Ann Lee <ann@example.com>"]);
    let server = Server::start();
    server.add_whole(&git.url());
    server
}

#[test]
fn a_query_that_cannot_match_says_why() {
    let server = bank();
    for (query, note) in [
        ("needle path:*.c path:*.h", "try: needle (path:*.c OR path:*.h)\n"),
        ("path:.c path:src needle f:\\.h$", "try: (path:.c OR f:\\.h$) path:src needle\n"),
        ("needle path:src path:Notes", "try: needle (path:src OR path:Notes)\n"),
        (
            "needle lang:python path:*.c",
            "no file satisfies `lang:python` and `path:*.c` together\n",
        ),
        ("type:issue state:open needle", "no issues are indexed;"),
        ("is:pr repo:bank", "no pull requests are indexed for `repo:bank`;"),
        ("type:pr state:open state:merged", "`state:open` and `state:merged` conflict"),
        ("type:any state:open needle", "no issues are indexed;"),
    ] {
        let ran = server.cli(&["search", query]);
        assert!(ran.code == 1 && ran.stderr.contains(note), "{query}: {ran:?}");
    }
    assert_eq!(server.cli(&["search", "absent path:src path:*.c"]).stderr, "");

    for (words, meant) in [
        (&["author:Ann Lee"][..], Some("'author:\"Ann Lee\"'")),
        (&["needle", "-author:ann lee"], Some("'-author:\"ann lee\"'")),
        (&["path:My Notes/a.txt"], Some("'path:\"My Notes/a.txt\"'")),
        (&["author:ann needle"], None),
        (&["author:\"Ann Lee\"", "needle"], None),
        (&["lang:c needle", "path:src"], None),
    ] {
        let ran = server.cli(&[&["search"], words].concat());
        assert_eq!(ran.stderr.contains(meant.unwrap_or("shell")), meant.is_some(), "{ran:?}");
    }
}

#[test]
fn commands_follow_the_query_that_was_run() {
    let server = bank();
    let answer = server.search("settle bank", "&mode=question").json();
    assert_eq!(answer["query"], "patterntype:question settle bank");
    assert_eq!(answer["completeness"], "complete");
    assert_eq!(server.search("settle rev:absent", "").json()["completeness"], "indexed");

    let counted = server.cli(&["search", "--count-by", "repo", "nee.*le"]);
    assert_eq!((counted.code, counted.stdout.as_str()), (0, "3\towner/bank\n"), "{counted:?}");
    let alert = server.cli(&["alert", "add", "needles", "nee.*le", "--feed"]);
    assert!(alert.code == 0 && alert.stderr.contains("results of: /nee.*le/"), "{alert:?}");

    let references = server.cli(&["references", "owner/bank:bank.py:1:settle"]);
    assert_eq!(
        (references.code, references.stdout.lines().count()),
        (0, USERS + 1),
        "{references:?}"
    );
}

#[test]
fn the_numbers_on_a_terminal_agree() {
    let server = bank();
    let shown = on_terminal(&server, "bank import").stdout;
    let number =
        |end: &str| -> Option<usize> { shown.split_once(end)?.0.rsplit(' ').next()?.parse().ok() };
    assert!(
        number(" files contain all the words") >= number(" files shown").max(Some(50)),
        "{shown}"
    );
    let counted = on_terminal(&server, "--count-by repo bank import").stdout;
    assert!(counted.contains(&format!("{USERS:>7}  {USERS:>5}")), "{counted}");
}
