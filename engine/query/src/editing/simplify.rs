//! Simplifies a tree without changing which documents satisfy it.

use crate::tree::{Filter, Inclusion, Matcher, Node, Scope};

/// Flattens the tree, removes double negations, constants and duplicates, and resolves `a AND NOT a`.
#[must_use]
pub fn simplify(node: Node) -> Node {
    match node {
        Node::And(children) => combine(children, Node::All, Node::And),
        Node::Or(children) => combine(children, Node::Nothing, Node::Or),
        Node::Not(child) => negate(simplify(*child)),
        Node::Pattern(pattern) if is_everywhere(&pattern.matcher, &pattern.scope) => Node::All,
        Node::Filter(Filter::Archived(Inclusion::Yes) | Filter::Fork(Inclusion::Yes)) => Node::All,
        other => other,
    }
}

/// `neutral` is the identity element: a child that has no effect, and the value of a node without children. Its
/// negation determines the result regardless of the other children.
fn combine(children: Vec<Node>, neutral: Node, rebuild: fn(Vec<Node>) -> Node) -> Node {
    let absorbing = negate(neutral.clone());
    let mut kept: Vec<Node> = Vec::with_capacity(children.len());
    for child in children {
        // A simplified child is already flat, so flattening one level is enough.
        let parts = match (simplify(child), &neutral) {
            (Node::And(parts), Node::All) | (Node::Or(parts), Node::Nothing) => parts,
            (single, _) => vec![single],
        };
        for part in parts {
            if part == absorbing {
                return part;
            }
            if part == neutral || kept.contains(&part) {
                continue;
            }
            if kept.contains(&negate(part.clone())) {
                return absorbing;
            }
            kept.push(part);
        }
    }
    match kept.len() {
        0 => neutral,
        1 => kept.swap_remove(0),
        _ => rebuild(kept),
    }
}

fn negate(node: Node) -> Node {
    match node {
        Node::All => Node::Nothing,
        Node::Nothing => Node::All,
        Node::Not(child) => *child,
        other => Node::Not(Box::new(other)),
    }
}

fn is_everywhere(matcher: &Matcher, scope: &Scope) -> bool {
    matches!(matcher, Matcher::Literal(text) if text.is_empty())
        && matches!(scope, Scope::Either | Scope::Content | Scope::Path)
}
