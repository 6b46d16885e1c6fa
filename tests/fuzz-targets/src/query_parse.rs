//! Checks that any text parses to a query or to an error with positions inside the text, and that every query can be
//! planned.

use std::time::{Duration, SystemTime};

use aeterna_index::plan::plan_pattern;
use aeterna_query::tree::{Node, Pattern};
use aeterna_query::{LanguageNames, ParseOptions, parse, simplify};

struct OneLanguage;

impl LanguageNames for OneLanguage {
    fn canonical(&self, name: &str) -> Option<&'static str> {
        name.eq_ignore_ascii_case("go").then_some("Go")
    }

    fn nearest(&self, _: &str) -> Vec<&'static str> {
        vec!["Go"]
    }
}

fn patterns<'a>(node: &'a Node, found: &mut Vec<&'a Pattern>) {
    match node {
        Node::Pattern(pattern) => found.push(pattern),
        Node::And(children) | Node::Or(children) => {
            children.iter().for_each(|child| patterns(child, found));
        }
        Node::Not(child) => patterns(child, found),
        _ => {}
    }
}

/// Runs the checks on one input.
///
/// # Panics
/// If a check fails.
pub fn run(input: &[u8]) {
    let text = String::from_utf8_lossy(input);
    let input: &str = &text;
    let mut options = ParseOptions::new(&OneLanguage);
    options.now = SystemTime::UNIX_EPOCH + Duration::from_secs(1_795_219_200);
    match parse(input, &options) {
        Err(error) => {
            // The error for a long query starts at the limit, which may be inside a character.
            let within = error.position.end <= input.len();
            assert!(within && error.position.start <= error.position.end);
        }
        Ok(query) => {
            for alert in &query.alerts {
                assert!(input.get(alert.position.clone()).is_some());
            }
            let mut found = Vec::new();
            patterns(&query.root, &mut found);
            for pattern in found {
                assert!(input.get(pattern.position.clone()).is_some());
                assert!(plan_pattern(pattern).is_ok());
            }
            let simple = simplify(query.root);
            assert_eq!(simplify(simple.clone()), simple);
        }
    }
}
