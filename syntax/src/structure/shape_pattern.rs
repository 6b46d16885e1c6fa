//! Parses a pattern in ast-grep's syntax with one grammar.

use std::ops::Range;

use ast_grep_core::matcher::{PatternBuilder, PatternNode};
use ast_grep_core::meta_var::MetaVariable;
use ast_grep_core::tree_sitter::{LanguageExt, StrDoc, TSLanguage};
use ast_grep_core::{AstGrep, Language, Pattern, PatternError};
use tree_sitter::Node;

use super::parse::{parse, walk};
use super::shape::ShapeError;
use crate::grammar::Grammar;

/// Matching recurses into the pattern.
const MAX_DEPTH: usize = 100;

/// The reason why a text is no pattern, and its place.
type Fault = (String, Range<usize>);

/// A grammar, as ast-grep takes it.
#[derive(Clone, Copy)]
pub(super) struct Syntax(pub(super) &'static Grammar);

impl Language for Syntax {
    /// Replaces the `$` of variables in languages whose names cannot have it. The C grammars take only some letters.
    fn expando_char(&self) -> char {
        match self.0.name() {
            "Shell" | "Java" | "JavaScript" | "TypeScript" | "TSX" | "Scala" => '$',
            "C" | "C++" => '𐀀',
            _ => 'µ',
        }
    }

    fn kind_to_id(&self, kind: &str) -> u16 {
        self.0.language().id_for_node_kind(kind, true)
    }

    fn field_to_id(&self, field: &str) -> Option<u16> {
        self.0.language().field_id_for_name(field).map(u16::from)
    }

    fn build_pattern(&self, builder: &PatternBuilder<'_>) -> Result<Pattern, PatternError> {
        builder.build(|source| StrDoc::try_new(source, *self))
    }
}

impl LanguageExt for Syntax {
    fn get_ts_language(&self) -> TSLanguage {
        self.0.language().clone()
    }
}

impl Syntax {
    /// Returns the code to put before and after a pattern, in the order in which it is tried. Many grammars accept an
    /// expression or a method only within a function or a class.
    fn contexts(self) -> &'static [(&'static str, &'static str)] {
        const FILE: (&str, &str) = ("", "");
        const CLASS: (&str, &str) = ("class A { ", "\n}");
        match self.0.name() {
            "C" | "C++" => &[FILE, ("void f() { ", "\n;}")],
            "Go" => &[FILE, ("func f() { ", "\n}")],
            "Rust" => &[FILE, ("fn f() { ", "\n;}")],
            "Java" | "C#" => &[FILE, ("class A { void f() { ", "\n;}}"), CLASS],
            "JavaScript" | "TypeScript" | "TSX" => &[FILE, CLASS],
            "PHP" => &[("<?php ", "\n;"), ("<?php class A { ", "\n}")],
            _ => &[FILE],
        }
    }

    /// Returns the pattern with valid names for its variables, and for each of its bytes the offset in `code`.
    fn with_names(self, code: &str) -> (String, Vec<usize>) {
        let (mut text, mut offsets) = (String::new(), Vec::new());
        let mut is_variable = false;
        for (at, character) in code.char_indices() {
            if character == '$' && !code[..at].ends_with('$') {
                let name = code[at..].trim_start_matches('$');
                is_variable = name
                    .starts_with(|first: char| first.is_ascii_uppercase() || first == '_')
                    || code.len() - at - name.len() == 3;
            }
            text.push(if character == '$' && is_variable {
                self.expando_char()
            } else {
                character
            });
            offsets.resize(text.len(), at);
        }
        offsets.push(code.len());
        (text, offsets)
    }

    pub(super) fn pattern(self, code: &str) -> Result<Pattern, ShapeError> {
        let (text, offsets) = self.with_names(code);
        let mut first = None;
        for (before, after) in self.contexts() {
            let range = before.len()..before.len() + text.len();
            match self.pattern_in([before, text.as_str(), after].concat(), &range) {
                Ok(pattern) => return Ok(pattern),
                Err((reason, at)) => {
                    let offset =
                        |at: usize| offsets[at.clamp(range.start, range.end) - range.start];
                    first.get_or_insert((reason, offset(at.start)..offset(at.end)));
                }
            }
        }
        let (reason, position) = first.unwrap_or_default();
        let message = format!("the pattern is not valid {}: {reason}", self.0.name());
        Err(ShapeError { message, position })
    }

    /// Converts the node that has exactly this range of the source.
    fn pattern_in(self, source: String, range: &Range<usize>) -> Result<Pattern, Fault> {
        let whole = |reason: &str| (reason.to_owned(), range.clone());
        let tree = parse(self.0, source.as_bytes(), &|| false);
        let tree = tree.map_err(|_| whole("it is too complex"))?;
        let root = tree.root_node();
        let node = root.descendant_for_byte_range(range.start, range.end).unwrap_or(root);
        check(node, range)?;
        if node == root || node.byte_range() != *range {
            return Err(whole("it must be one expression, statement or definition"));
        }
        // Outside of a function, these grammars take a call with one argument for a type or a conversion.
        let is_call = matches!(node.kind(), "macro_type_specifier" | "type_conversion_expression");
        if is_call && range.start == 0 {
            return Err(whole("it is ambiguous"));
        }
        let parsed = AstGrep::doc(StrDoc { src: source, lang: self, tree: tree.clone() });
        let root = parsed.root();
        let innermost = root.dfs().filter(|other| other.range() == *range).last();
        let pattern = Pattern::from(innermost.ok_or_else(|| whole("it is too complex"))?);
        match is_for_several(&pattern.node) {
            true => Err(whole("`$$$` must stand within other code")),
            false => Ok(pattern),
        }
    }
}

/// Returns whether a node is `$$$` or `$$$NAME`.
pub(super) fn is_for_several(node: &PatternNode) -> bool {
    let PatternNode::MetaVar { meta_var } = node else { return false };
    matches!(meta_var, MetaVariable::Multiple | MetaVariable::MultiCapture(_))
}

/// Refuses syntax errors, apart from a missing end of a statement, and from a variable in a place where the grammar
/// expects no name.
fn check(pattern: Node<'_>, range: &Range<usize>) -> Result<(), Fault> {
    let mut error = None;
    walk(pattern, |node, depth| {
        let is_lone_name = node.child_count() == 1
            && node.child(0).is_some_and(|name| name.kind().ends_with("identifier"));
        if error.is_some() {
            return false;
        } else if depth > MAX_DEPTH {
            error = Some(("it is nested too deeply".to_owned(), range.clone()));
        } else if node.is_missing() && node.kind() != ";" && !node.kind().trim().is_empty() {
            let at = node.start_byte();
            error = Some((format!("`{}` is missing", node.kind()), at.saturating_sub(1)..at));
        } else if node.is_error() && (depth == 0 || !is_lone_name) {
            error = Some(("this part cannot be parsed".to_owned(), node.byte_range()));
        }
        true
    });
    error.map_or(Ok(()), Err)
}
