//! Searches for random nodes of code by their own text. Each must be found, or refused with a reason.
//!
//! `AETERNA_TEST_SOURCES` names folders to take the code from, separated as in `PATH`, in the place of `samples.txt`.

use std::collections::BTreeMap;
use std::path::PathBuf;

use aeterna_testkit::Random;

use super::*;
use crate::languages::detect;
use crate::structure::parse::{parse, walk};
use crate::structure::spelling::is_text;

const SAMPLES: &str = include_str!("samples.txt");
const FILES_PER_LANGUAGE: usize = 40;
const NODES_PER_LANGUAGE: usize = 400;
const MAX_FILE_BYTES: u64 = 12 << 10;
const MAX_NODE_BYTES: usize = 400;

/// The names and contents of some files.
type Sources = Vec<(String, Vec<u8>)>;

fn sources(random: &mut Random) -> BTreeMap<&'static str, Sources> {
    let Some(folders) = std::env::var_os("AETERNA_TEST_SOURCES") else {
        let samples = SAMPLES.split("=== ").filter_map(|sample| sample.split_once('\n'));
        return samples.map(|(name, text)| (name, vec![(name.to_owned(), text.into())])).collect();
    };
    let mut pending = Vec::from_iter(std::env::split_paths(&folders));
    let mut paths = Vec::new();
    while let Some(path) = pending.pop() {
        let metadata = path.symlink_metadata().unwrap();
        if metadata.is_dir() && !path.ends_with(".git") {
            pending.extend(path.read_dir().unwrap().map(|entry| entry.unwrap().path()));
        } else if metadata.is_file() && metadata.len() <= MAX_FILE_BYTES {
            paths.push(path);
        }
    }
    paths.sort();
    random.shuffle::<PathBuf>(&mut paths);
    let mut all = BTreeMap::<_, Sources>::new();
    for path in paths {
        let name = path.display().to_string();
        let text = std::fs::read(&path).unwrap();
        let grammar = detect(name.as_bytes(), &text).and_then(grammars::for_language);
        let files = grammar.map(|grammar| all.entry(grammar.name()).or_default());
        if let Some(files) = files.filter(|files| files.len() < FILES_PER_LANGUAGE) {
            files.push((name, text));
        }
    }
    all
}

/// Returns the kinds and ranges of the nodes that are code without syntax errors.
fn nodes(grammar: &Grammar, text: &[u8]) -> Vec<(String, Range<usize>)> {
    let tree = parse(grammar, text, &|| false).unwrap();
    let mut nodes = Vec::new();
    walk(tree.root_node(), |node, depth| {
        let is_code = !is_text(node.kind()) && !node.is_error();
        let is_small = (1..=MAX_NODE_BYTES).contains(&node.byte_range().len());
        if depth > 0 && is_code && is_small && node.is_named() && !node.has_error() {
            nodes.push((node.kind().to_owned(), node.byte_range()));
        }
        is_code
    });
    nodes
}

#[test]
fn code_is_found_by_its_own_text() {
    let mut random = Random::new(1);
    let mut wrong = Vec::new();
    let sources = sources(&mut random);
    if std::env::var_os("AETERNA_TEST_SOURCES").is_none() {
        assert_eq!(sources.len(), grammars::ALL.len());
    }
    for (name, files) in &sources {
        let language = Language::from_name(name).unwrap();
        let grammar = grammars::for_language(language).unwrap();
        let mut found = 0;
        let mut refused = 0;
        for (path, text) in files {
            let mut nodes = nodes(grammar, text);
            random.shuffle(&mut nodes);
            for (kind, range) in nodes.into_iter().take(NODES_PER_LANGUAGE / files.len()) {
                let own = String::from_utf8_lossy(&text[range.clone()]);
                let Ok(shape) = Shape::new(own.trim(), &[language]) else {
                    refused += 1;
                    continue;
                };
                let answer = shape.find(Some(language), text, &[], &|| false).unwrap();
                let start = range.start + own.len() - own.trim_start().len();
                let is_own = |one: &ShapeMatch| {
                    (range.start..=start).contains(&one.range.start)
                        && one.range.end >= start + own.trim().len()
                };
                let is_candidate = shape.literals().iter().all(|one| own.contains(one.as_str()));
                let at_start = answer.matches.iter().filter(|one| {
                    one.range.start == start
                        && text[one.range.clone()].trim_ascii() == own.trim().as_bytes()
                });
                let is_found = answer.has_gaps || answer.matches.iter().any(is_own);
                let matcher = shape.matchers.iter().find(|one| one.grammar == grammar).unwrap();
                let whole = matcher.find_in(text, Vec::new(), &[], &|| false).unwrap();
                if !whole.has_gaps && whole.matches.len() != answer.matches.len() {
                    wrong.push(format!("{path}: the whole file has other matches of {own:?}"));
                }
                if is_candidate && is_found && at_start.count() <= 1 {
                    found += 1;
                } else {
                    wrong.push(format!("{path}: {kind} {own:?}"));
                }
            }
        }
        println!("{name}: {found} found, {refused} refused");
        if refused * 2 > found {
            wrong.push(format!("{name}: {refused} refused, and only {found} found"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}
