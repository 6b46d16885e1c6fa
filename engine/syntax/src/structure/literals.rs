//! Finds the texts that every match of a pattern contains, by which the index chooses the files to parse.

use std::collections::BTreeSet;

use ast_grep_core::matcher::PatternNode;
use ast_grep_core::meta_var::MetaVariable;

use super::shape_pattern::is_for_several;
use crate::grammar::Grammar;

/// The fixed texts and the variables of a pattern.
#[derive(Default)]
pub(super) struct Parts<'p> {
    pub(super) texts: BTreeSet<&'p str>,
    pub(super) variables: Vec<&'p str>,
}

impl<'p> Parts<'p> {
    pub(super) fn collect_from(grammar: &Grammar, pattern: &'p PatternNode) -> Self {
        let mut parts = Self::default();
        parts.add(grammar, pattern, true);
        parts
    }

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

/// Returns the texts that are a part of some text in each set, the longest first. One word in Shell may be several
/// words in Go.
pub(super) fn shared(sets: &[BTreeSet<&str>]) -> Vec<String> {
    let mut all = BTreeSet::from_iter(sets.iter().flatten().copied());
    for set in sets {
        all.retain(|text| set.contains(text) || set.iter().any(|other| other.contains(*text)));
    }
    let mut all = Vec::from_iter(all.into_iter().map(str::to_owned));
    all.sort_by_key(|text| std::cmp::Reverse(text.len()));
    all
}
