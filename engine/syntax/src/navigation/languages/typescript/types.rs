//! TypeScript: types, and the declarations of classes, interfaces and enums.

use tree_sitter::Node;

use super::{BOTH, THIS, TYPE, VALUE, function};
use crate::SymbolKind::{
    self, Class, Constructor, Enum, EnumMember, Interface, Method, Namespace, Property, Type,
};
use crate::navigation::builder::{Builder, MaybeNode};
use crate::navigation::model::{EXTERNAL, Expr, ExprId, INDEX, ScopeKind, UNKNOWN};

pub(super) fn read(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    let name = node.field("name");
    match node.kind() {
        "type_identifier" => b.name(node, TYPE),
        "nested_type_identifier" => b.access(node, "module", "name", TYPE),
        "predefined_type"
            if !matches!(b.text(node), "any" | "unknown" | "object" | "void" | "never") =>
        {
            EXTERNAL
        }
        "literal_type" if node.first().is("string") => EXTERNAL,
        "this_type" => b.this(),
        "type_annotation" | "parenthesized_type" | "readonly_type" | "constraint"
        | "default_type" | "type_query" | "optional_type" => b.read_last(node),
        "generic_type" => {
            let generic = b.read(name);
            apply(b, generic, node)
        }
        "array_type" => {
            let element = b.read_last(node);
            b.builtin("Array", &[element])
        }
        "tuple_type" => {
            let parts = b.read_each(node.parts().map(|it| it.field("type").unwrap_or(it)));
            b.tuple(&parts)
        }
        "union_type" | "intersection_type" => {
            let parts = b.read_each(node.parts());
            b.union(parts)
        }
        "conditional_type" => b.inside(ScopeKind::Block, |b| {
            let parts = b.read_each(node.parts());
            b.union(parts.into_iter().skip(2).collect())
        }),
        "infer_type" => {
            b.define(node.first(), None, TYPE, UNKNOWN);
            UNKNOWN
        }
        "lookup_type" => {
            let of = b.read_each(node.parts()).first().copied().unwrap_or(UNKNOWN);
            match node.parts().nth(1).first().filter(|it| it.is("string")) {
                Some(key) => b.select(of, b.unquoted(key), VALUE),
                None => b.operator(of, INDEX),
            }
        }
        "object_type" => b.object(Vec::new(), |b| members(b, Some(node))),
        "class" | "class_declaration" | "abstract_class_declaration" => b.define_type(
            name,
            Class,
            BOTH,
            |b| {
                // Hides the `this` of a function around the class.
                b.bind(THIS, None, UNKNOWN);
                heritage(b, node)
            },
            |b| {
                let implemented = node.part("class_heritage").part("implements_clause");
                let interfaces = b.read_each(implemented.parts());
                b.current().interfaces = interfaces;
                members(b, node.field("body"));
            },
        ),
        "interface_declaration" => b.define_type(
            name,
            Interface,
            TYPE,
            |b| heritage(b, node),
            |b| members(b, node.field("body")),
        ),
        "type_alias_declaration" => b.define_generic(name, Type, TYPE, |b| {
            type_parameters(b, node);
            let value = b.read_field(node, "value");
            if let Expr::Object(scope) = *b.file.expr(value) {
                b.within(scope, |b| b.name_scope(b.text(name)));
            }
            value
        }),
        "enum_declaration" => b.define_type(
            name,
            Enum,
            BOTH,
            |_| Vec::new(),
            |b| {
                for member in node.field("body").parts() {
                    b.read_field(member, "value");
                    b.define(
                        member.field("name").unwrap_or(member),
                        Some(EnumMember),
                        BOTH,
                        EXTERNAL,
                    );
                }
            },
        ),
        "import_alias" => {
            let value = b.read(node.parts().nth(1));
            b.import_as(node.first(), value);
            UNKNOWN
        }
        "internal_module" | "module" => {
            b.define_generic(name.filter(|it| it.is("identifier")), Namespace, BOTH, |b| {
                b.enter(ScopeKind::Module);
                let object = b.add(Expr::Object(b.scope));
                b.read_parts(node.field("body"));
                object
            })
        }
        _ => b.read_parts(node),
    }
}

pub(super) fn apply(b: &mut Builder<'_>, generic: ExprId, node: Node<'_>) -> ExprId {
    let arguments = b.read_each(node.field("type_arguments").parts());
    if arguments.is_empty() { generic } else { b.apply(generic, &arguments) }
}

pub(super) fn type_parameters(b: &mut Builder<'_>, node: Node<'_>) {
    for parameter in node.field("type_parameters").parts() {
        let bound = b.read_field(parameter, "constraint");
        let default = b.read_field(parameter, "value");
        let bound = b.or(bound, default);
        b.type_parameter(parameter.field("name"), bound);
    }
}

fn heritage(b: &mut Builder<'_>, node: Node<'_>) -> Vec<ExprId> {
    type_parameters(b, node);
    b.read_each(node.fields("decorator"));
    let mut bases = b.read_each(node.part("extends_type_clause").parts());
    for clause in node.part("class_heritage").parts() {
        match clause.kind() {
            "extends_clause" => {
                let base = b.read_field(clause, "value");
                bases.push(apply(b, base, clause));
            }
            "implements_clause" => {}
            _ => bases.push(b.read(clause)),
        }
    }
    bases
}

fn members(b: &mut Builder<'_>, body: Option<Node<'_>>) {
    // An assignment in a method defines a field only if the class declares none.
    let (methods, fields): (Vec<_>, Vec<_>) =
        body.parts().partition(|it| it.is("method_definition"));
    for member in fields.into_iter().chain(methods) {
        let name = member.field("name").or_else(|| member.field("property"));
        let is_private = b.text(member.part("accessibility_modifier")) == "private"
            || name.is("private_property_identifier");
        b.hiding(is_private, |b| match member.kind() {
            "method_definition" | "method_signature" | "abstract_method_signature" => {
                let (kind, value) = method(b, member, UNKNOWN);
                define(b, name, kind, value);
            }
            "public_field_definition" | "field_definition" | "property_signature" => {
                b.read_each(member.fields("decorator"));
                let declared = b.read_field(member, "type");
                let value = b.read_as(member.field("value"), declared);
                let value = b.or(declared, value);
                define(
                    b,
                    name,
                    if member.is("property_signature") { Property } else { SymbolKind::Field },
                    value,
                );
            }
            "index_signature" => {
                let value = b.inside(ScopeKind::Block, |b| {
                    let mapped = member.part("mapped_type_clause");
                    b.define(mapped.field("name").or(name), None, BOTH, UNKNOWN);
                    b.read(mapped.field("type").or_else(|| member.field("index_type")));
                    b.read_field(member, "type")
                });
                b.bind(INDEX, None, value);
            }
            _ => _ = b.read(member),
        });
    }
}

fn define(b: &mut Builder<'_>, name: Option<Node<'_>>, kind: SymbolKind, value: ExprId) {
    match name.filter(|it| it.kind().ends_with("identifier")) {
        Some(name) => _ = b.define(name, Some(kind), VALUE, value),
        None => {
            b.read(name);
            // `this[KEY]` finds the member `[KEY]` by its text.
            if name.is("computed_property_name") {
                b.bind(b.text(name), None, value);
            }
        }
    }
}

pub(super) fn method(
    b: &mut Builder<'_>,
    node: Node<'_>,
    expected: ExprId,
) -> (SymbolKind, ExprId) {
    let value = function(b, node, expected);
    if node.has_token("get") || node.has_token("set") {
        return (Property, b.result_of(value));
    }
    (if b.text(node.field("name")) == "constructor" { Constructor } else { Method }, value)
}
