//! Reads the scopes, bindings and expressions of C#.

use tree_sitter::Node;

use super::{DEFAULT, Members, Rules};
use crate::SymbolKind::{Class, Enum, EnumMember, Function, Interface, Property, Struct, Type};
use crate::navigation::builder::{Builder, MaybeNode};
use crate::navigation::model::{EXTERNAL, ExprId, INDEX, INNER, ITEM, ScopeKind, Space, UNKNOWN};

pub(super) static RULES: Rules = Rules {
    grammars: &["C#"],
    extensions: &["cs"],
    read,
    prelude: include_str!("../preludes/c_sharp.txt"),
    members: Members::Implicit,
    has_namespaces: true,
    has_overloads: true,
    // A `global using` can be in any file.
    global: |resolver, from, query| resolver.in_any_namespace(from, query),
    ..DEFAULT
};

const TYPE: Space = Space::TYPE;
const VALUE: Space = Space::VALUE;

fn read(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    match node.kind() {
        "identifier" | "generic_name" => name(b, None, Some(node), VALUE | TYPE),
        "qualified_name" => read_type(b, Some(node)),
        "predefined_type" | "string_literal" | "integer_literal" => EXTERNAL,
        "this" => b.this(),
        "base" => b.base(),
        "member_access_expression" => {
            let of = b.read_field(node, "expression");
            name(b, Some(of), node.field("name"), VALUE | TYPE)
        }
        "conditional_access_expression" => {
            let of = b.read_field(node, "condition");
            b.read(node.part("element_binding_expression"));
            name(b, Some(of), node.part("member_binding_expression").field("name"), VALUE)
        }
        "invocation_expression" => {
            let callee = b.read_field(node, "function");
            b.counted_call(callee, node.field("arguments"))
        }
        "argument" => b.read_as(node.parts().last(), b.expected(node)),
        "object_creation_expression" | "implicit_object_creation_expression" => creation(b, node),
        "cast_expression" | "as_expression" => {
            b.read(node.field("value").or_else(|| node.field("left")));
            read_type(b, node.field("type").or_else(|| node.field("right")))
        }
        "parenthesized_expression"
        | "postfix_unary_expression"
        | "conditional_expression"
        | "arrow_expression_clause" => b.read_last(node),
        "await_expression" | "element_access_expression" => {
            let of = b.read_each(node.parts()).first().copied().unwrap_or(UNKNOWN);
            b.operator(of, if node.is("await_expression") { INNER } else { INDEX })
        }
        "lambda_expression" | "anonymous_method_expression" => function(b, node),
        "block"
        | "for_statement"
        | "using_statement"
        | "catch_clause"
        | "switch_expression_arm" => b.read_block(node),
        _ => {
            declaration(b, node);
            UNKNOWN
        }
    }
}

fn declaration(b: &mut Builder<'_>, node: Node<'_>) {
    let own = node.field("name");
    match node.kind() {
        "using_directive" => {
            let target = node.parts().last();
            let value = if own.is_some() || node.has_token("static") {
                read_type(b, target)
            } else {
                b.package(b.text(target))
            };
            if own.is_some() { b.import_as(own, value) } else { b.current().globs.push(value) }
        }
        "file_scoped_namespace_declaration" => b.enter_namespace(b.text(own)),
        "namespace_declaration" => b.within(b.scope, |b| {
            b.enter_namespace(b.text(own));
            b.read_field(node, "body");
        }),
        "class_declaration"
        | "record_declaration"
        | "struct_declaration"
        | "interface_declaration"
        | "enum_declaration" => class(b, node),
        "enum_member_declaration" => {
            b.read_field(node, "value");
            b.define(own, Some(EnumMember), VALUE, EXTERNAL);
        }
        "method_declaration" | "local_function_statement" | "delegate_declaration" => {
            let value = function(b, node);
            let (kind, space) =
                if node.is("delegate_declaration") { (Type, TYPE) } else { (Function, VALUE) };
            b.define(own, Some(kind), space, value);
            // An extension method can be called on a type of any library.
            if b.text(node.field("parameters").first().part("modifier")) == "this" {
                b.current().is_mixin = true;
                b.current().name = None;
            }
        }
        "constructor_declaration" | "operator_declaration" | "indexer_declaration" => {
            b.name(own, TYPE);
            function(b, node);
        }
        "property_declaration" | "event_declaration" => {
            let declared = read_type(b, node.field("type"));
            b.define(own, Some(Property), VALUE, declared);
            b.inside(ScopeKind::Block, |b| b.read_rest(node, &[own, node.field("type")]));
        }
        "variable_declaration" => {
            let declared = read_type(b, node.field("type"));
            for declarator in node.parts().filter(|it| it.is("variable_declarator")) {
                let own = declarator.field("name");
                let value =
                    b.read_as(declarator.parts().last().filter(|it| Some(*it) != own), declared);
                b.variable(
                    own,
                    VALUE,
                    if declared == UNKNOWN { value } else { declared },
                    declarator.start_byte(),
                );
            }
        }
        "declaration_expression" | "declaration_pattern" | "catch_declaration" => {
            let declared = read_type(b, node.field("type"));
            b.variable(own, VALUE, declared, node.start_byte());
        }
        "foreach_statement" => b.inside(ScopeKind::Block, |b| {
            let (declared, of) = (read_type(b, node.field("type")), b.read_field(node, "right"));
            let element = b.operator(of, ITEM);
            let value = b.or(declared, element);
            b.variable(
                node.field("left").filter(|it| it.is("identifier")),
                VALUE,
                value,
                node.field("body").map_or(0, |it| it.start_byte()),
            );
            b.read_field(node, "body");
        }),
        "return_statement" => _ = b.read_result(node.first()),
        _ => _ = b.read_parts(node),
    }
}

fn name(b: &mut Builder<'_>, of: Option<ExprId>, node: Option<Node<'_>>, space: Space) -> ExprId {
    let own = if node.is("generic_name") { node.first() } else { node };
    let value = match of {
        Some(of) => b.member(of, own, space),
        None => b.name(own, space),
    };
    let arguments: Vec<_> =
        node.part("type_argument_list").parts().map(|it| read_type(b, Some(it))).collect();
    if arguments.is_empty() { value } else { b.apply(value, &arguments) }
}

/// A property often has the name of its type, so types are looked up apart from values.
fn read_type(b: &mut Builder<'_>, node: Option<Node<'_>>) -> ExprId {
    b.nested(|b| match node.map_or("", |it| it.kind()) {
        "identifier" | "generic_name" => name(b, None, node, TYPE),
        "qualified_name" => {
            let of = read_type(b, node.field("qualifier"));
            name(b, Some(of), node.field("name"), TYPE)
        }
        "nullable_type" | "ref_type" | "primary_constructor_base_type" => {
            read_type(b, node.field("type"))
        }
        "array_type" => {
            let element = read_type(b, node.field("type"));
            b.builtin("List", &[element])
        }
        _ => b.read(node),
    })
}

fn creation(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    let expected = b.expected(node);
    let class = node.field("type").map_or(expected, |it| read_type(b, Some(it)));
    b.read(node.part("argument_list"));
    for part in node.part("initializer_expression").parts() {
        match part
            .field("left")
            .filter(|it| it.is("identifier") && part.is("assignment_expression"))
        {
            Some(property) => {
                let declared = b.member(class, property, VALUE);
                b.read_as(part.field("right"), declared)
            }
            None => b.read(part),
        };
    }
    class
}

fn type_parameters(b: &mut Builder<'_>, node: Node<'_>) {
    b.read_each(node.parts().filter(|it| it.is("attribute_list")));
    for parameter in node.part("type_parameter_list").parts() {
        b.type_parameter(parameter.field("name"), UNKNOWN);
    }
    for clause in node.parts().filter(|it| it.is("type_parameter_constraints_clause")) {
        b.name(clause.first(), TYPE);
        let bounds = clause.parts().skip(1).map(|it| read_type(b, it.field("type"))).collect();
        let bound = b.union(bounds);
        b.change(b.declared(b.text(clause.first())), |it| it.value = bound);
    }
}

fn class(b: &mut Builder<'_>, node: Node<'_>) {
    let kind = match node.kind() {
        "struct_declaration" => Struct,
        "interface_declaration" => Interface,
        "enum_declaration" => Enum,
        _ => Class,
    };
    let head = |b: &mut Builder<'_>| {
        type_parameters(b, node);
        node.part("base_list").parts().map(|it| read_type(b, Some(it))).collect()
    };
    b.define_type(node.field("name"), (kind, TYPE), head, |b| {
        if node.parts().any(|it| it.is("modifier") && b.text(it) == "partial") {
            b.share(b.text(node.field("name")));
        }
        for parameter in node.part("parameter_list").parts() {
            let declared = read_type(b, parameter.field("type"));
            b.variable(parameter.field("name"), VALUE, declared, 0);
        }
        b.read_field(node, "body");
    });
}

fn function(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    let expected = b.expected(node);
    b.function(|b| {
        type_parameters(b, node);
        let list = node.field("parameters");
        let parameters = list.parts().filter(|it| it.is("parameter"));
        for parameter in parameters
            .chain(list.filter(|it| it.is("implicit_parameter") || it.field("name").is_some()))
        {
            let declared = read_type(b, parameter.field("type"));
            let value = b.parameter(declared, expected);
            b.variable(parameter.field("name").unwrap_or(parameter), VALUE, value, 0);
            let is_optional =
                parameter.has_token("=") || b.text(parameter.part("modifier")) == "this";
            b.signature(|it| it.optional += usize::from(is_optional));
        }
        b.signature(|it| it.is_variadic = list.has_token("params"));
        let result = read_type(b, node.field("returns").or_else(|| node.field("type")));
        b.declare_result(result);
        b.read(node.part("constructor_initializer").or_else(|| node.field("accessors")));
        match node.part("block") {
            Some(body) => b.read_parts(body),
            None => b.read_result(node.field("body").or_else(|| node.field("value"))),
        };
    })
}
