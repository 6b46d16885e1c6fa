//! Rust: the variables that a pattern binds.

use tree_sitter::Node;

use super::VALUE;
use crate::grammars::children;
use crate::navigation::builder::{Builder, MaybeNode};
use crate::navigation::model::{Expr, ExprId, ITEM, Space};

/// Binds the names in a pattern that matches `value`. They are visible from the byte `from` on.
pub(super) fn bind(b: &mut Builder<'_>, pattern: Option<Node<'_>>, value: ExprId, from: usize) {
    let Some(node) = pattern else { return };
    let positions = || children(node).filter(|it| (it.is_named() && !it.is_extra()) || it.is("_"));
    b.nested(|b| match node.kind() {
        "identifier" if !b.text(node).starts_with(char::is_uppercase) => {
            // The alternatives of `A(x) | B(x)` bind one variable.
            match b.declared(b.text(node)).map(|it| b.file.binding(it).visible_from as usize) {
                Some(start) if start == from => {
                    let first = b.lookup(b.text(node), VALUE, from);
                    b.occurs(node, first);
                }
                _ => _ = b.variable(node, VALUE, value, from),
            }
        }
        "tuple_pattern" => {
            for (index, part) in positions().enumerate() {
                let item = b.item(value, index);
                bind(b, Some(part), item, from);
            }
        }
        "tuple_struct_pattern" => {
            let constructor = b.read_field(node, "type");
            for (index, part) in (0..).zip(positions().skip(1)) {
                let item = b.add(Expr::Part { constructor, of: value, index });
                bind(b, Some(part), item, from);
            }
        }
        "struct_pattern" => {
            let of = b.read_field(node, "type");
            for field in node.parts().filter(|it| it.is("field_pattern")) {
                let member = b.member(of, field.field("name"), Space::FIELD);
                match field.field("pattern") {
                    None => _ = b.variable(field.field("name"), VALUE, member, from),
                    inner => bind(b, inner, member, from),
                }
            }
        }
        "slice_pattern" => {
            let element = b.operator(value, ITEM);
            node.parts().for_each(|part| bind(b, Some(part), element, from));
        }
        "ref_pattern" | "mut_pattern" | "reference_pattern" | "captured_pattern" | "or_pattern" => {
            node.parts().for_each(|part| bind(b, Some(part), value, from));
        }
        _ => _ = b.read(node),
    });
}
