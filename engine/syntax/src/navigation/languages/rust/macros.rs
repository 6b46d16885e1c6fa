//! Rust: the arguments of macros, which the grammar leaves as tokens. Paths, fields and calls are read in them.

use tree_sitter::Node;

use super::{TYPE, VALUE, method_result, path, segment};
use crate::grammars::children;
use crate::navigation::builder::{Builder, MaybeNode};
use crate::navigation::model::{EXTERNAL, Expr, ExprId, INDEX, INNER, Space, UNKNOWN};

pub(super) fn invocation(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    path(b, node.field("macro"), Space::MACRO);
    let last = node.part("token_tree").map_or(UNKNOWN, |tree| tokens(b, tree, None));
    match b.text(node.field("macro")) {
        "vec" => b.builtin("Vec", &[last]),
        "format" => EXTERNAL,
        "try" | "tri" | "ready" => b.operator(last, INNER),
        _ => UNKNOWN,
    }
}

/// Reads a token tree and returns its last expression. In `Type { … }`, `literal` is the type before the braces.
fn tokens(b: &mut Builder<'_>, tree: Node<'_>, literal: Option<ExprId>) -> ExprId {
    let all: Vec<_> = children(tree).filter(|it| !it.is_extra()).collect();
    let kind = |index: usize| {
        all.get(index)
            .and_then(|it| if it.is("token_tree") { it.child(0) } else { Some(*it) })
            .map_or("", |it| it.kind())
    };
    let mut current = None;
    let mut receiver = None;
    for (index, &token) in all.iter().enumerate().take(all.len().saturating_sub(1)).skip(1) {
        let before = kind(index - 1);
        let after = kind(index + 1);
        let follows =
            |separator| before == separator && index > 1 && !all[index - 1].is("token_tree");
        current = match token.kind() {
            "." | "::" | "&" => current,
            "?" => current.map(|of| b.operator(of, INNER)),
            "string_literal" => Some(EXTERNAL),
            "integer_literal" if follows(".") => {
                current.zip(b.text(token).parse().ok()).map(|(of, index)| b.item(of, index))
            }
            "identifier" | "default" if follows(".") => {
                let of = current.unwrap_or(UNKNOWN);
                receiver = Some((of, b.text(token)));
                Some(b.member(
                    of,
                    token,
                    if matches!(after, "(" | "::") { VALUE } else { Space::FIELD },
                ))
            }
            "identifier" if after == ":" && literal.is_some() => {
                literal.map(|of| b.member(of, token, Space::FIELD))
            }
            "identifier" | "self" | "super" | "crate" | "primitive_type" | "default" => {
                let space = match after {
                    "::" => TYPE,
                    "!" => Space::MACRO,
                    _ if b.text(token).starts_with(char::is_uppercase) => TYPE | VALUE,
                    _ => VALUE,
                };
                receiver = None;
                Some(segment(
                    b,
                    follows("::").then(|| current.unwrap_or(UNKNOWN)),
                    Some(token),
                    space,
                ))
            }
            "token_tree" => {
                let is_named = |of: &ExprId| {
                    matches!(
                        b.file.expr(*of),
                        Expr::Name { .. } | Expr::Member { .. } | Expr::Object(_)
                    )
                };
                let literal = if kind(index) == "{" { current.filter(is_named) } else { None };
                let inner = b.nested(|b| tokens(b, token, literal));
                Some(match (current, kind(index), receiver.take()) {
                    (Some(callee), "(", method) => {
                        let result = b.called(callee, &[inner]);
                        method.map_or(result, |(of, name)| method_result(b, of, name, result))
                    }
                    (Some(of), "[", _) => b.operator(of, INDEX),
                    (None, "(", _) if before != "!" => inner,
                    _ => literal.unwrap_or(UNKNOWN),
                })
            }
            _ => None,
        };
    }
    current.unwrap_or(UNKNOWN)
}
