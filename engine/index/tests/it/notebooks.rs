//! Tests that code in notebooks is found as it is typed, and that text with a NUL is searched.

use aeterna_index::OmitReason;

use crate::support::{all, indexed, paths, repository_id};

const NOTEBOOK: &str = r##"{
 "cells": [
  {
   "cell_type": "code",
   "outputs": [
    {
     "text": [
      "3 \"rows\"\n"
     ]
    }
   ],
   "source": [
    "sales = pd.read_csv(\"sales.csv\")\n",
    "for row in sales:\n",
    "\tprint(row[\"region\"], 'größe')"
   ]
  }
 ],
 "nbformat": 4
}
"##;

#[test]
fn code_in_notebooks_is_found_as_it_is_typed() {
    let (_folder, set) = indexed(&[
        ("sales.ipynb", NOTEBOOK.as_bytes()),
        ("same.json", NOTEBOOK.as_bytes()),
        ("broken.ipynb", b"{\"cells\": read_csv(\"x\")"),
    ]);
    for (query, line) in [
        (r#""pd.read_csv(\"sales.csv\")""#, 13),
        (r#"/^sales = .*"\)$/"#, 13),
        (r#"/sales\.csv"\)\nfor row/"#, 13),
        ("\"sales:\n\tprint(row\"", 14),
        (r#"/^\tprint\(row\["region"\], 'GRÖSSE|größe'\)$/"#, 15),
        (r#""3 \"rows\"""#, 8),
    ] {
        let found = all(&set, query);
        assert_eq!(paths(&found), ["sales.ipynb"], "{query}");
        let chunk = &found.results[0].chunks[0];
        assert_eq!(chunk.ranges[0].start.line, line, "{query}");
        let file = NOTEBOOK.lines().nth(chunk.start.line as usize - 1).unwrap();
        let text = str::from_utf8(&chunk.content).unwrap().lines().next().unwrap();
        let json = serde_json::to_string(text).unwrap();
        assert!(file.contains(json.trim_matches('"')), "{query}: {file}, {text}");
    }
    assert_eq!(paths(&all(&set, r#"/csv\\"/"#)), ["same.json"], "its name does not say what it is");
    assert_eq!(paths(&all(&set, "nbformat")), ["sales.ipynb", "same.json"]);
    assert_eq!(paths(&all(&set, r#""read_csv(\"x\")""#)), ["broken.ipynb"]);
}

#[test]
fn text_with_a_nul_is_found_and_other_binary_files_are_reported() {
    let log = [&b"a line of the log\n".repeat(40)[..], &[0; 16], b"\nrestarted after power loss\n"];
    let (_folder, set) = indexed(&[
        ("fields.ts", b"const separator = \"\0\";\nexport function splitFields() {}\n"),
        ("boot.log", &log.concat()),
        ("secret.yaml", b"\0GITCRYPT\0\x01\x02\x03"),
        ("logo.png", b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR"),
        ("tool", b"\x7fELF\0\x01\x02"),
    ]);
    assert_eq!(paths(&all(&set, "splitFields")), ["fields.ts"]);
    assert_eq!(paths(&all(&set, "\"after power loss\"")), ["boot.log"]);
    let id = repository_id(1);
    let omitted = set.shard_of(id).unwrap().omitted(id, None, 10).unwrap();
    let listed: Vec<_> = omitted.iter().map(|file| (&file.path[..], file.reason)).collect();
    let wanted: [(&[u8], _); 3] = [
        (b"logo.png", OmitReason::Binary),
        (b"secret.yaml", OmitReason::BinarySource),
        (b"tool", OmitReason::Binary),
    ];
    assert_eq!(listed, wanted);
}
