//! Tests of the rule that each name in a query resolves to something, or the answer says that it does not.

use serde_json::{Value, json};

use crate::harness::{Git, Server};
use crate::questions::on_terminal;

const SHOP: &str = "no repository `shpo`; did you mean `owner/shop`?";
const OWNER: &str = "no repository `owner/`; did you mean `owner/*`?";
const BRANCH: &str = "no branch or tag `mian`; did you mean `main`?";
const PACKAGE: &str = "no manifest or lock file lists `lodahs`; did you mean `lodash`?";
const COBOL: &str = "no file is in the language `cobol`";

/// A query, the number of its results, and the message and the rewrite of its only alert. Both are empty without one.
const QUERIES: &[(&str, usize, &str, &str)] = &[
    ("needle repo:shpo", 0, SHOP, "needle repo:owner/shop"),
    ("needle -repo:shpo", 2, SHOP, "needle -repo:owner/shop"),
    ("needle (repo:blog OR repo:shpo)", 1, SHOP, "needle (repo:blog OR repo:owner/shop)"),
    ("needle NOT (lang:go repo:shpo)", 2, SHOP, "needle NOT (lang:go repo:owner/shop)"),
    ("type:issue needle repo:shpo", 0, SHOP, ""),
    ("type:any needle repo:shpo", 0, SHOP, "type:any needle repo:owner/shop"),
    ("needle repo:owner/", 0, OWNER, "needle repo:owner/*"),
    ("needle -repo:owner/", 2, OWNER, "needle -repo:owner/*"),
    ("needle -org:ownr", 2, "no organisation `ownr`; did you mean `owner`?", "needle -org:owner"),
    ("needle -lang:cobol", 2, COBOL, ""),
    ("needle (lang:go OR lang:cobol)", 2, COBOL, ""),
    ("needle repo:shop@mian", 0, BRANCH, "needle repo:shop@main"),
    ("needle rev:main:mian", 2, BRANCH, "needle rev:main:main"),
    ("needle -rev:mian", 2, BRANCH, "needle -rev:main"),
    ("needle rev:at.time(2020-01-01, mian)", 0, BRANCH, ""),
    (
        "needle -file:has.owner(@a/paymnts)",
        2,
        "no file has the owner `@a/paymnts`; did you mean `@a/payments`?",
        "needle -file:has.owner(@a/payments)",
    ),
    ("type:dependency lodahs@4.17.1", 0, PACKAGE, "type:dependency lodash@4.17.1"),
    ("type:dependency lodash OR lodahs", 1, PACKAGE, "type:dependency lodash OR lodash"),
    (
        "needle -repo:has.path(absent)",
        2,
        "no repository has a file that satisfies `has.path(absent)`",
        "",
    ),
    (
        "-repo:has.path(CODEOWNERS)",
        2,
        "these are the files of the selected repositories; `type:repo` lists the repositories",
        "type:repo -repo:has.path(CODEOWNERS)",
    ),
    ("needle -repo:blog -lang:json", 1, "", ""),
    ("needle (repo:blog OR org:owner) -repo:has.path(CODEOWNERS)", 1, "", ""),
    ("absent repo:shop lang:go", 0, "", ""),
    ("type:dependency lodash@<1", 0, "", ""),
];

#[test]
fn each_name_resolves_or_is_reported() {
    let server = Server::start();
    let empty = on_terminal(&server, "needle");
    assert!(empty.code == 1 && empty.stdout.contains("`aeterna repo add URL`"), "{empty:?}");

    let shop: [(&str, &[u8]); 5] = [
        ("a.go", b"needle\n"),
        ("Dockerfile", b"FROM scratch\nUSER nobody\n"),
        ("CODEOWNERS", b"* @a/payments\n"),
        ("package.json", br#"{"dependencies": {"lodash": "4.17.1"}}"#),
        ("yarn.lock", b"# yarn lockfile v1\n"),
    ];
    let blog: [(&str, &[u8]); 2] = [("b.go", b"needle\n"), ("Dockerfile", b"FROM scratch\n")];
    let gits = [Git::with_files("shop", &shop), Git::with_files("blog", &blog)];
    for git in &gits {
        server.add_whole(&git.url());
    }
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let mut wrong = Vec::new();
    for (query, results, message, rewrite) in QUERIES {
        let answer = server.search(query, "&mode=exact").json();
        let alerts = answer["alerts"].as_array().unwrap_or_else(|| panic!("{query}: {answer}"));
        let alerts =
            Vec::from_iter(alerts.iter().map(|one| [text(&one["message"]), text(&one["rewrite"])]));
        let expected = Vec::from_iter((!message.is_empty()).then_some([message, rewrite]));
        let found = json!([answer["results"].as_array().map(Vec::len), alerts]);
        if found != json!([results, expected]) {
            wrong.push(format!("{query}: {found}"));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");

    let refused = server.search("repo:has.file(path:Dockerfile -content:USER) select:repo", "");
    assert_eq!(refused.status, 400, "{}", refused.text());
    let listed = server.cli(&["search", &text(&refused.json()["rewrite"])]);
    assert_eq!((listed.code, listed.stdout.as_str()), (0, "owner/blog\n"));

    assert_eq!(server.cli(&["search", "needle -repo:shpo"]).code, 0);
    assert_eq!(on_terminal(&server, "absent").stdout, "no results\n");
    let piped = server.cli(&["search", "absent"]);
    assert_eq!((piped.code, piped.stdout + &piped.stderr), (1, String::new()));
}
