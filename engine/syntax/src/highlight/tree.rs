//! Syntax highlighting with the queries that the tree-sitter grammars provide.

use std::sync::atomic::AtomicUsize;

use tree_sitter::{CaptureQuantifier, Query};
use tree_sitter_highlight::{HighlightConfiguration, HighlightEvent, Highlighter};

use super::style::{Style, Styles};
use crate::grammar::Grammar;
use crate::grammars;

/// Larger texts, in bytes, are not parsed.
const MAX_PARSED: usize = 1 << 20;

/// Styles by capture name. The longest matching name wins, and `function` also matches `function.method`.
const CAPTURES: &[(&str, Style)] = &[
    ("comment", Style::Comment),
    ("string", Style::String),
    ("character", Style::String),
    ("escape", Style::Constant),
    ("number", Style::Constant),
    ("float", Style::Constant),
    ("boolean", Style::Constant),
    ("constant.builtin", Style::Constant),
    ("keyword", Style::Keyword),
    ("conditional", Style::Keyword),
    ("repeat", Style::Keyword),
    ("exception", Style::Keyword),
    ("include", Style::Keyword),
    ("storageclass", Style::Keyword),
    ("variable.builtin", Style::Keyword),
    ("type", Style::Type),
    ("constructor", Style::Type),
    ("function", Style::Function),
    ("method", Style::Function),
    ("attribute", Style::Attribute),
    ("tag", Style::Keyword),
];

/// Returns `None` if the language has no queries, the text is too large, or `stop` becomes non-zero.
pub(super) fn colours(language: &str, text: &[u8], stop: &AtomicUsize) -> Option<Styles> {
    let grammar = grammars_with_queries().find(|grammar| grammar.languages.contains(&language));
    let configuration = configuration(grammar.filter(|_| text.len() <= MAX_PARSED)?)?;
    let mut highlighter = Highlighter::new();
    let events = highlighter.highlight(configuration, text, None, Some(stop), |_| None);
    collect_styles(events.ok()?)
}

fn grammars_with_queries() -> impl Iterator<Item = &'static Grammar> {
    grammars::ALL.iter().copied().filter(|grammar| !grammar.highlights.is_empty())
}

fn configuration(grammar: &Grammar) -> Option<&HighlightConfiguration> {
    let load = || {
        let (name, query) = (grammar.name(), grammar.highlights.join("\n"));
        match HighlightConfiguration::new(grammar.parser.into(), name, &query, "", "") {
            Ok(mut configuration) => {
                disable_unused_patterns(&mut configuration.query);
                let names: Vec<&str> = CAPTURES.iter().map(|(name, _)| *name).collect();
                configuration.configure(&names);
                Some(configuration)
            }
            Err(error) => {
                tracing::error!(%error, name, "a highlighting query does not fit its grammar");
                None
            }
        }
    };
    grammar.cache.highlights.get_or_init(load).as_ref()
}

/// Disables patterns that give no colour. They cost time, and a late pattern that matches every identifier would
/// override the colour of functions.
fn disable_unused_patterns(query: &mut Query) {
    let used: Vec<bool> = query.capture_names().iter().map(|name| is_used(name)).collect();
    for pattern in 0..query.pattern_count() {
        let quantifiers = query.capture_quantifiers(pattern);
        let mut captures = quantifiers.iter().zip(&used);
        if !captures.any(|(times, used)| *used && *times != CaptureQuantifier::Zero) {
            query.disable_pattern(pattern);
        }
    }
}

/// Whether a capture affects the colours. `constant` has no colour, but keeps constants from being taken for types.
fn is_used(capture: &str) -> bool {
    let has = |part| capture.split('.').any(|one| one == part);
    capture == "constant" || CAPTURES.iter().any(|(name, _)| name.split('.').all(has))
}

fn collect_styles(
    events: impl Iterator<Item = Result<HighlightEvent, tree_sitter_highlight::Error>>,
) -> Option<Styles> {
    let (mut pieces, mut open) = (Styles::new(), Vec::new());
    for event in events {
        match event.ok()? {
            HighlightEvent::HighlightStart(name) => open.push(CAPTURES.get(name.0)?.1),
            HighlightEvent::HighlightEnd => _ = open.pop(),
            HighlightEvent::Source { start, end } => match (open.last(), pieces.last_mut()) {
                (Some(style), Some((range, last))) if range.end == start && last == style => {
                    range.end = end;
                }
                (Some(style), _) => pieces.push((start..end, *style)),
                (None, _) => {}
            },
        }
    }
    Some(pieces)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::highlight::{colours, languages};
    use crate::languages::Language;

    #[test]
    fn every_query_fits_its_grammar() {
        for grammar in grammars_with_queries() {
            assert!(configuration(grammar).is_some(), "{grammar:?}");
            for name in grammar.languages {
                assert_eq!(Language::from_name(name).unwrap().name(), *name);
                assert!(languages().any(|known| known == *name), "{name} has no lexicon");
            }
        }
    }

    #[test]
    fn functions_that_are_called_have_colours() {
        let text = b"package a\nfunc b() { c(d) }\n";
        let found = colours("Go", text, &AtomicUsize::new(0));
        let functions = found.iter().filter(|(_, style)| *style == Style::Function);
        let names: Vec<_> = functions.map(|(range, _)| &text[range.clone()]).collect();
        assert_eq!(names, [b"b", b"c"]);
    }

    #[test]
    fn the_lexer_colours_what_is_not_parsed() {
        let line = "fn a() {}\n";
        for (lines, stop) in [(MAX_PARSED / line.len() + 1, 0), (5_000, 1)] {
            let found = colours("Rust", line.repeat(lines).as_bytes(), &AtomicUsize::new(stop));
            assert_eq!(found.len(), 2 * lines);
        }
        assert_eq!(colours("JSON", b"1", &AtomicUsize::new(0)), [(0..1, Style::Constant)]);
    }

    #[test]
    fn code_has_colours() {
        let text = b"// why\nfn main() { let x: u8 = \"s\"; }\n";
        let found = colours("Rust", text, &AtomicUsize::new(0));
        let of = |style| {
            let pieces = found.iter().filter(|(_, of)| *of == style);
            let texts = pieces.map(|(range, _)| std::str::from_utf8(&text[range.clone()]).unwrap());
            texts.collect::<Vec<_>>()
        };
        assert_eq!(of(Style::Comment), ["// why"]);
        assert_eq!(of(Style::Keyword), ["fn", "let"]);
        assert_eq!((of(Style::Function), of(Style::String)), (vec!["main"], vec!["\"s\""]));
        assert!(colours("No such language", text, &AtomicUsize::new(0)).is_empty());
    }
}
