//! Finds code by its shape, with ast-grep's matcher.

use std::collections::BTreeSet;
use std::ops::Range;

use ast_grep_core::matcher::{MatcherExt, PatternNode};
use ast_grep_core::meta_var::MetaVariable;
use ast_grep_core::tree_sitter::StrDoc;
use ast_grep_core::{AstGrep, Matcher, Pattern};
use memchr::memmem;
use tree_sitter::Tree;

use super::Unparsed;
use super::excerpt::Excerpt;
use super::parse::{parse, walk};
use super::shape_pattern::{Syntax, is_for_several};
use super::tokens::Tokens;
use crate::grammar::Grammar;
use crate::grammars;
use crate::languages::Language;

/// The matcher compares the two values of a repeated variable by recursion, so such a pattern skips deeper trees.
const MAX_COMPARED_DEPTH: usize = 400;
/// Number of nodes between two calls of `stop`.
const NODES_PER_CHECK: usize = 256;

/// A pattern in ast-grep's syntax: code in which `$NAME` stands for one node, and `$$$NAME` for any number.
pub struct Shape {
    /// The pattern for each grammar in which it is valid.
    patterns: Vec<(&'static Grammar, Pattern, Tokens)>,
    /// Whether the pattern may be a directive of C, which can contain several declarations.
    has_directive: bool,
    literals: Vec<String>,
    variables: BTreeSet<String>,
    repeats_variable: bool,
}

/// A pattern that cannot be searched for.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct ShapeError {
    pub message: String,
    /// Byte range in the pattern.
    pub position: Range<usize>,
}

/// The matches in a file. An outer match comes before those within it.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct ShapeMatches {
    pub matches: Vec<ShapeMatch>,
    /// Whether a syntax error may hide further matches.
    pub has_gaps: bool,
}

#[derive(Debug)]
#[non_exhaustive]
pub struct ShapeMatch {
    pub range: Range<usize>,
    /// The bytes of each requested variable; empty for one that stands for no node.
    pub variables: Vec<Range<usize>>,
}

impl Shape {
    /// Parses a pattern for these languages, or for all if there are none.
    ///
    /// # Errors
    /// If the pattern is valid code in none of them.
    pub fn new(code: &str, languages: &[Language]) -> Result<Self, ShapeError> {
        let is_wanted = |grammar: &&'static Grammar| {
            let names = grammar.languages.iter().chain(grammar.dialects);
            let mut parsed = names.filter_map(|name| Language::from_name(name));
            languages.is_empty() || parsed.any(|one| languages.iter().any(|all| all.includes(one)))
        };
        let (mut patterns, mut errors) = (Vec::new(), Vec::new());
        for grammar in grammars::ALL.iter().copied().filter(is_wanted) {
            match Syntax(grammar).pattern(code) {
                Ok(pattern) => {
                    let tokens = Tokens::new(grammar, &pattern.node, code);
                    patterns.push((grammar, pattern, tokens));
                }
                Err(error) => errors.push(error),
            }
        }
        if patterns.is_empty() {
            let message = match (languages, errors.into_iter().next()) {
                ([], _) => "the pattern is valid in no language; add `lang:` to see why".to_owned(),
                (_, Some(error)) => return Err(error),
                ([first, ..], None) => format!(
                    "{} has no grammar here; search it with a regular expression",
                    first.name()
                ),
            };
            return Err(ShapeError { message, position: 0..code.len() });
        }
        let (mut literals, mut variables) = (None::<BTreeSet<&str>>, BTreeSet::new());
        let mut repeats_variable = false;
        for (grammar, pattern, _) in &patterns {
            let mut parts = Parts::default();
            parts.add(grammar, &pattern.node, true);
            literals
                .get_or_insert_with(|| parts.texts.clone())
                .retain(|one| parts.texts.contains(one));
            repeats_variable |= parts.variables.len() > BTreeSet::from_iter(&parts.variables).len();
            variables.extend(parts.variables.into_iter().map(str::to_owned));
        }
        let mut literals = Vec::from_iter(literals.into_iter().flatten().map(str::to_owned));
        literals.sort_by_key(|text| std::cmp::Reverse(text.len()));
        Ok(Self {
            patterns,
            has_directive: code.contains('#'),
            literals,
            variables,
            repeats_variable,
        })
    }

    /// Returns texts that every match contains, the longest first.
    pub fn literals(&self) -> &[String] {
        &self.literals
    }

    /// Returns the names of the variables, without `$`.
    pub fn variables(&self) -> impl Iterator<Item = &str> {
        self.variables.iter().map(String::as_str)
    }

    /// Finds the matches in a file, with the values of `variables`.
    ///
    /// # Errors
    /// If the pattern does not apply to the file's language, or the file is beyond a limit.
    pub fn find(
        &self,
        (language, text): (Option<Language>, &[u8]),
        variables: &[&str],
        stop: &dyn Fn() -> bool,
    ) -> Result<ShapeMatches, Unparsed> {
        let grammar = language.and_then(grammars::for_language).ok_or(Unparsed::UnknownLanguage)?;
        let pattern = self.patterns.iter().find(|(other, ..)| *other == grammar);
        let (_, pattern, tokens) = pattern.ok_or(Unparsed::OtherLanguage)?;
        if !tokens.may_match(text) {
            return Ok(ShapeMatches::default());
        }
        let excerpt =
            match self.has_directive || matches!(pattern.node, PatternNode::MetaVar { .. }) {
                true => Excerpt::whole(text),
                false => Excerpt::of(grammar, text, |part| tokens.may_match(part)),
            };
        let mut found = self.find_in((grammar, pattern), &excerpt.text, variables, stop)?;
        for ShapeMatch { range, variables } in &mut found.matches {
            for range in variables.iter_mut().chain([range]) {
                *range = excerpt.in_file(range.clone());
            }
        }
        Ok(found)
    }

    fn find_in(
        &self,
        (grammar, pattern): (&'static Grammar, &Pattern),
        text: &[u8],
        variables: &[&str],
        stop: &dyn Fn() -> bool,
    ) -> Result<ShapeMatches, Unparsed> {
        let src = with_same_offsets(text);
        let tree = parse(grammar, src.as_bytes(), stop)?;
        if self.repeats_variable && is_deeper(&tree, MAX_COMPARED_DEPTH) {
            return Err(Unparsed::TooComplex);
        }
        let errors = errors(&tree);
        let parsed = AstGrep::doc(StrDoc { src, lang: Syntax(grammar), tree });
        let (kinds, mut matches) = (pattern.potential_kinds(), Vec::new());
        for (number, node) in parsed.root().dfs().enumerate() {
            if number % NODES_PER_CHECK == 0 && stop() {
                return Err(Unparsed::Stopped);
            }
            let may_match =
                kinds.as_ref().is_none_or(|kinds| kinds.contains(node.kind_id().into()));
            let Some(found) = may_match.then(|| pattern.match_node(node)).flatten() else {
                continue;
            };
            let range_of = |name: &&str| {
                let mut nodes = found.get_env().get_multiple_matches(name);
                nodes.extend(found.get_env().get_match(name).cloned());
                let ends = nodes.first().zip(nodes.last());
                ends.map_or(0..0, |(first, last)| first.range().start..last.range().end)
            };
            let variables = variables.iter().map(range_of).collect();
            matches.push(ShapeMatch { range: found.range(), variables });
        }
        matches.retain(|found| !found.range.is_empty());
        let has_gaps = errors.into_iter().any(|error| self.may_hide_match(text, error, &matches));
        Ok(ShapeMatches { matches, has_gaps })
    }

    /// Returns whether the range of a syntax error has all literals, and the longest outside of every match.
    fn may_hide_match(&self, text: &[u8], error: Range<usize>, matches: &[ShapeMatch]) -> bool {
        let (start, broken) = (error.start, text.get(error).unwrap_or_default());
        let Some(longest) = self.literals.first() else { return true };
        let (mut matches, mut matched_until) = (matches.iter().peekable(), 0);
        let is_unmatched = |at: usize| {
            while let Some(found) = matches.next_if(|found| found.range.start <= start + at) {
                matched_until = matched_until.max(found.range.end);
            }
            matched_until <= start + at
        };
        self.literals.iter().all(|one| memmem::find(broken, one.as_bytes()).is_some())
            && memmem::find_iter(broken, longest).any(is_unmatched)
    }
}

/// The fixed texts and the variables of a pattern.
#[derive(Default)]
struct Parts<'p> {
    texts: BTreeSet<&'p str>,
    variables: Vec<&'p str>,
}

impl<'p> Parts<'p> {
    /// The matcher compares keywords by their kind, and skips them after `$$$`, which clears `needs_keyword`.
    fn add(&mut self, grammar: &Grammar, node: &'p PatternNode, needs_keyword: bool) {
        match node {
            PatternNode::MetaVar {
                meta_var: MetaVariable::Capture(name, _) | MetaVariable::MultiCapture(name),
            } => self.variables.push(name),
            PatternNode::MetaVar { .. } => {}
            PatternNode::Terminal { text, is_named, kind_id } => {
                // The keywords of PHP match in any case.
                let is_keyword = grammar.name() != "PHP"
                    && grammar.language().node_kind_for_id(*kind_id) == Some(text)
                    && text.bytes().all(|byte| byte.is_ascii_alphabetic());
                if (*is_named || is_keyword && needs_keyword) && !text.is_empty() {
                    self.texts.insert(text);
                }
            }
            PatternNode::Internal { children, .. } => {
                let mut needs_keyword = true;
                for child in children {
                    self.add(grammar, child, needs_keyword);
                    needs_keyword &= !is_for_several(child);
                }
            }
        }
    }
}

/// Replaces each byte that is not UTF-8 by a space.
fn with_same_offsets(text: &[u8]) -> String {
    let mut valid = String::with_capacity(text.len());
    for chunk in text.utf8_chunks() {
        valid.push_str(chunk.valid());
        valid.extend(chunk.invalid().iter().map(|_| ' '));
    }
    valid
}

fn is_deeper(tree: &Tree, limit: usize) -> bool {
    let mut is_deeper = false;
    walk(tree.root_node(), |node, depth| {
        is_deeper |= depth > limit;
        !is_deeper && depth + node.descendant_count() > limit
    });
    is_deeper
}

/// Returns the ranges of the outermost syntax errors.
fn errors(tree: &Tree) -> Vec<Range<usize>> {
    let mut errors = Vec::new();
    walk(tree.root_node(), |node, _| {
        errors.extend(node.is_error().then(|| node.byte_range()));
        node.has_error() && !node.is_error()
    });
    errors
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shape(language: &str, code: &str) -> Result<Shape, ShapeError> {
        Shape::new(code, &[Language::from_name(language).unwrap()])
    }

    fn find(language: &str, code: &str, text: &[u8]) -> Result<ShapeMatches, Unparsed> {
        let shape = shape(language, code).unwrap_or_else(|error| panic!("{code}: {error:?}"));
        shape.find((Language::from_name(language), text), &["A"], &|| false)
    }

    #[test]
    fn a_call_is_found_in_every_language_with_a_grammar() {
        for (language, text) in [
            ("C", "void g() { f( b ); /* f(c) */ }"),
            ("C++", "void g() { f( b ); }"),
            ("C#", "class A { void G() { f( b ); } }"),
            ("Go", "package a\nfunc g() { f( b ) }"),
            ("Java", "class A { void g() { f( b ); } }"),
            ("JavaScript", "f( b ); 'f(c)'"),
            ("TypeScript", "f( b )"),
            ("TSX", "<p a={f( b )} />"),
            ("Kotlin", "fun g() { f( b ) }"),
            ("PHP", "<?php f( b );"),
            ("Python", "f( b )"),
            ("Ruby", "f( b )"),
            ("Rust", "fn g() { f(\n b,\n ); }"),
            ("Scala", "def g() = f( b )"),
            ("Swift", "f( b )"),
        ] {
            let found = find(language, "f($A)", text.as_bytes()).unwrap().matches;
            let values = Vec::from_iter(found.iter().map(|one| &text[one.variables[0].clone()]));
            assert_eq!(values, ["b"], "{language}");
        }
        assert_eq!(find("Shell", "rm $A", b"rm b").unwrap().matches.len(), 1);
    }

    #[test]
    fn text_that_is_not_parsed_has_no_matches() {
        let c = "int a;\nvoid f() { for (;/* ever */;) { n = n -> next; } }\n\n#ifdef B\n\
                 void g() { for (i = 0;;) { n = n->next_one; } }\n\nvoid h() { m = m->next; }\n#endif\n";
        let rust = "fn f() { g(r#\"a\"#); }\n\nfn h() { g(a,); }\n\nasync fn i() { g(b) }\n";
        for (language, text, code, count) in [
            ("C", c, "for (;;) { $$$ }", 1),
            ("C", c, "$A = $A->next;", 2),
            ("Rust", rust, "g(r#\"a\"#)", 1),
            ("Rust", rust, "g(a)", 1),
            ("Rust", rust, "fn $A() { $$$ }", 2),
            ("Python", "f(a, \\\n  b) # c\nf(a,  # d\n b)", "f(a, b)", 2),
        ] {
            let shape = shape(language, code).unwrap();
            let (grammar, pattern, tokens) = &shape.patterns[0];
            let whole = shape.find_in((grammar, pattern), text.as_bytes(), &["A"], &|| false);
            let found = find(language, code, text.as_bytes()).unwrap().matches;
            assert_eq!(format!("{found:?}"), format!("{:?}", whole.unwrap().matches), "{code}");
            assert_eq!(found.len(), count, "{code}");
            let other = b"for (i;;) { g(c); f(a, c); n->next_one; }";
            assert_eq!(tokens.may_match(other), code.contains("r#"), "{code}");
        }
    }

    #[test]
    fn an_invalid_pattern_has_a_position() {
        let error = shape("Python", "f($A, ? )").map(drop).unwrap_err();
        assert!(error.message.starts_with("the pattern is not valid Python"), "{error}");
        assert_eq!(&"f($A, ? )"[error.position], "?");
        for code in ["f($A", "a; b;", "$$$", &format!("{}a{}", "(".repeat(200), ")".repeat(200))] {
            assert!(shape("JavaScript", code).is_err(), "{code}");
        }
        assert!(shape("YAML", "a").map(drop).unwrap_err().message.contains("no grammar"));
    }

    #[test]
    fn literals_are_the_names_and_keywords() {
        assert_eq!(shape("Rust", "$A.lock().unwrap()").unwrap().literals(), ["unwrap", "lock"]);
        assert_eq!(shape("Rust", "unsafe { $$$ }").unwrap().literals(), ["unsafe"]);
    }

    #[test]
    fn files_that_cannot_be_searched_are_told_apart() {
        let deep = format!("{}a{}", "(".repeat(20_000), ")".repeat(20_000));
        let text = format!("{deep} == {deep}");
        assert_eq!(find("Python", "$A == $A", text.as_bytes()).unwrap_err(), Unparsed::TooComplex);
        assert_eq!(find("Python", "$A == $B", text.as_bytes()).unwrap().matches.len(), 1);
        assert!(find("Python", "send($A)", b"f()\nx = send(a ] [ (").unwrap().has_gaps);
        let found = find("Python", "send($A)", b"# \xff\nsend(a)\nx = ? 1\n").unwrap();
        assert_eq!((found.matches[0].range.clone(), found.has_gaps), (4..11, false));
    }
}
