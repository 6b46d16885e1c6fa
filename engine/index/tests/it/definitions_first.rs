//! Tests that the first page has the definition of a name that far more files use than it ranks.

use aeterna_index::ShardSet;
use tempfile::TempDir;

use crate::support::{indexed, path, request, search, settle};

const USERS: usize = 200;

/// Indexes the definition, and files of 30 KB that use it.
fn prepared(
    path: &str,
    definition: &str,
    user: impl Fn(usize) -> (String, String),
) -> (TempDir, ShardSet) {
    let filler = "// Nothing of interest is in this line of the file.\n".repeat(600);
    let users = (0..USERS).map(user).map(|(path, text)| (path, text + &filler));
    let mut files = Vec::from_iter(users);
    files.push((path.to_owned(), definition.to_owned()));
    let files = Vec::from_iter(files.iter().map(|(path, text)| (path.as_str(), text.as_bytes())));
    let (folder, set) = indexed(&files);
    settle(&set);
    (folder, set)
}

fn ranked(set: &ShardSet, query: &str) -> Vec<String> {
    search(set, &request(query)).unwrap().results.iter().map(path).collect()
}

#[test]
fn a_type_precedes_the_fields_that_are_named_after_it() {
    let (_folder, set) = prepared("z/model.h", "struct gadget {\n int slot;\n};\n", |number| {
        let text = format!("struct part{number} {{\n struct gadget *gadget;\n}};\n");
        (format!("a/gadget_user{number}.c"), text)
    });
    for query in [
        "gadget",
        "struct gadget",
        "\"struct gadget\"",
        "\"struct gadget {\"",
        "struct gadget patterntype:word",
        r"/\bgadget\b/",
    ] {
        assert_eq!(ranked(&set, query)[0], "z/model.h", "{query}");
    }
}

#[test]
fn a_package_and_a_name_find_the_definition_before_its_uses() {
    let (_folder, set) =
        prepared("z/gate/a.go", "package gate\n\ntype Latch struct{}\n", |number| {
            let text = format!("package part{number}\n\nvar latch gate.Latch\n");
            (format!("a/part{number}/work.go"), text)
        });
    for query in ["gate latch", "gate Latch", "gate latch patterntype:word"] {
        assert_eq!(ranked(&set, query)[0], "z/gate/a.go", "{query}");
    }
}

#[test]
fn whole_words_apply_to_the_names_of_definitions() {
    let files: [(&str, &[u8]); 2] = [
        ("a.py", b"class Client:\n    def read(self): pass\n"),
        ("b.py", b"class Client:\n    def read_all(self): pass\n"),
    ];
    let (_folder, set) = indexed(&files);
    settle(&set);
    for name in ["read", "Client.read"] {
        assert_eq!(ranked(&set, &format!("sym:{name}")), ["a.py", "b.py"]);
        assert_eq!(ranked(&set, &format!("sym:{name} patterntype:word")), ["a.py"]);
    }
}
