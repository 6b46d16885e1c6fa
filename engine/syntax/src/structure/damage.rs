//! Finds the parts of a file that a syntax error may have made the parser misread.

use std::ops::Range;

use tree_sitter::{Node, Tree};

use super::excerpt::CONDITIONALS;
use super::parse::walk;
use crate::grammars::children;

/// Limit on the bytes of a neighbouring node that count as misread. The node may be a whole function.
const MAX_REACH: usize = 512;

pub(super) struct Damage {
    pub(super) error: Range<usize>,
    /// The error with the nodes before and after it. In `#if A ⏎ f(b);`, a parser that skips `#if` declares `f`.
    pub(super) around: Range<usize>,
}

/// Returns the outermost syntax errors.
pub(super) fn find_all(tree: &Tree) -> Vec<Damage> {
    let root = tree.root_node();
    if root.is_error() {
        return vec![Damage { error: root.byte_range(), around: root.byte_range() }];
    }
    let mut all = Vec::new();
    walk(root, |node, _| {
        if !node.has_error() || node.is_error() {
            return false;
        }
        let nodes = Vec::from_iter(children(node).filter(|one| one.is_error() || !one.is_extra()));
        for (place, one) in nodes.iter().enumerate() {
            if one.is_error() || one.is_missing() {
                let error = one.byte_range();
                let start = nodes[..place].last().map_or(error.start, Node::start_byte);
                let end = nodes.get(place + 1).map_or(error.end, Node::end_byte);
                let start = start.max(error.start.saturating_sub(MAX_REACH));
                all.push(Damage { around: start..end.min(error.end + MAX_REACH), error });
            }
        }
        true
    });
    all
}

/// Replaces the conditional directives by spaces, as the grammars accept them only at some places. Returns `None` if
/// there are none.
pub(super) fn without_conditionals(grammar: &str, text: &[u8]) -> Option<Vec<u8>> {
    let mut changed = matches!(grammar, "C" | "C++" | "C#" | "Swift").then(|| text.to_vec())?;
    let mut is_continued = false;
    for line in changed.split_mut(|byte| *byte == b'\n') {
        let name =
            line.trim_ascii_start().strip_prefix(b"#").unwrap_or_default().trim_ascii_start();
        if is_continued || CONDITIONALS.iter().any(|start| name.starts_with(start)) {
            is_continued = line.trim_ascii_end().ends_with(b"\\");
            // A comment may go on in the next line.
            let comment = memchr::memmem::find(line, b"/*").unwrap_or(line.len());
            line[..comment].fill(b' ');
        }
    }
    (changed != text).then_some(changed)
}
