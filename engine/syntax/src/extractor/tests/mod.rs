//! Tests for the definitions in each language.

mod fixtures;
mod hostile;
mod patterns;
mod recovery;
mod regular_outlines;

use super::*;
use crate::symbols::visitor;

/// Returns the symbols of `code` as `kind container.name`.
fn symbols(language: &str, code: &str) -> Vec<String> {
    let language = Language::from_name(language).unwrap();
    assert!(Extractor::supports(language), "{language}");
    let symbols = Extractor::new().extract(language, code.as_bytes(), &Limits::default()).unwrap();
    let name = |symbol: &Symbol| &code[visitor::bytes(&symbol.name)];
    symbols
        .iter()
        .map(|symbol| {
            assert!(symbol.extent.start <= symbol.name.start, "{}", name(symbol));
            assert!(symbol.extent.end >= symbol.name.end, "{}", name(symbol));
            let container = symbol.container.map(|index| &symbols[index as usize]);
            match container {
                Some(container) => format!("{} {}.{}", symbol.kind, name(container), name(symbol)),
                None => format!("{} {}", symbol.kind, name(symbol)),
            }
        })
        .collect()
}

#[track_caller]
fn assert_symbols(language: &str, code: &str, expected: &[&str]) {
    assert_eq!(symbols(language, code), expected);
}

#[test]
fn every_rule_names_a_node_of_its_grammar() {
    for grammar in grammars::ALL {
        for (kind, _) in grammar.rules.iter().copied().flatten() {
            let id = grammar.language().id_for_node_kind(kind, true);
            assert_ne!(id, 0, "{grammar:?}: {kind}");
        }
    }
}

#[test]
fn every_grammar_has_a_linguist_language() {
    for grammar in grammars::ALL {
        let languages =
            Language::all().filter(|&language| grammars::for_language(language) == Some(*grammar));
        assert!(languages.count() > 0, "{grammar:?}");
    }
}

#[test]
fn the_documentation_lists_every_language() {
    let page = include_str!("../../../../../docs/languages.md");
    for method in ["grammar", "scripts", "patterns"] {
        let (_, section) = page.split_once(&format!("\n### By {method}\n")).unwrap();
        let (_, list) = section.split_once("\nLanguages: ").unwrap();
        let (list, _) = list.split_once(".\n\n").unwrap();
        let names = Language::all().filter_map(|language| {
            let source = match Backend::of(language)? {
                Backend::Grammar(_) => "grammar",
                Backend::Scripts => "scripts",
                Backend::Patterns => "patterns",
            };
            (source == method).then(|| language.to_string())
        });
        let supported: Vec<String> = names.collect();
        assert_eq!(list.replace('\n', " "), supported.join(", "), "docs/languages.md: by {method}");
    }
}

#[test]
fn a_language_without_definitions_has_no_symbols() {
    let language = Language::from_name("Brainfuck").unwrap();
    assert!(!Extractor::supports(language));
    let found = Extractor::new().extract(language, b"+++.", &Limits::default());
    assert_eq!(found.unwrap(), []);
}

#[test]
fn one_extractor_reads_several_languages() {
    let mut extractor = Extractor::new();
    for (language, code) in [("Rust", "fn a() {}"), ("Go", "func a() {}"), ("Rust", "fn a() {}")] {
        let language = Language::from_name(language).unwrap();
        let found = extractor.extract(language, code.as_bytes(), &Limits::default());
        assert_eq!(found.unwrap().len(), 1);
    }
}

#[test]
fn the_extent_is_the_whole_definition() {
    let code = "int a;\n\n/* c */ static int f(int x) /* d */\n{\n\treturn x;\n}\nint b;\n";
    let language = Language::from_name("C").unwrap();
    let found = Extractor::new().extract(language, code.as_bytes(), &Limits::default()).unwrap();
    assert_eq!(&code[visitor::bytes(&found[1].name)], "f");
    assert_eq!(
        &code[visitor::bytes(&found[1].extent)],
        "static int f(int x) /* d */\n{\n\treturn x;\n}"
    );
}
