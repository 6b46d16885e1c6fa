//! Reads the scopes, bindings and expressions of Kotlin, which shares packages with Java.

use tree_sitter::Node;

use super::{DEFAULT, Members, Reach, Rules};
use crate::SymbolKind::{Class, Enum, EnumMember, Function, Interface, Object, Type};
use crate::navigation::builder::{Builder, MaybeNode};
use crate::navigation::model::{EXTERNAL, ExprId, INDEX, ITEM, ScopeKind, Space, UNKNOWN};
use crate::navigation::resolver::Meaning;

pub(super) static RULES: Rules = Rules {
    grammars: &["Kotlin"],
    extensions: super::JVM_EXTENSIONS,
    read,
    prelude: include_str!("../preludes/kotlin.txt"),
    members: Members::Implicit,
    extensions_reach: Reach::Repository,
    has_namespaces: true,
    has_overloads: true,
    // A lambda can have a receiver, whose members are visible in it.
    global: |_, _, query| {
        if query.name.starts_with(char::is_uppercase) {
            Meaning::External
        } else {
            Meaning::Unknown
        }
    },
    ..DEFAULT
};

const TYPE: Space = Space::TYPE;
const VALUE: Space = Space::VALUE;

fn read(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    match node.kind() {
        "identifier" | "navigation_expression" => name(b, node, VALUE | TYPE),
        "this_expression" => b.this(),
        "super_expression" => b.base(),
        "string_literal" | "number_literal" => {
            b.read_parts(node);
            EXTERNAL
        }
        "user_type" => node
            .parts()
            .fold(None, |of, part| match (of, part.kind()) {
                (None, "identifier") => Some(b.name(part, TYPE)),
                (Some(of), "identifier") => Some(b.member(of, part, TYPE)),
                (Some(of), "type_arguments") => {
                    let arguments = b.read_each(part.parts());
                    Some(b.apply(of, &arguments))
                }
                _ => of,
            })
            .unwrap_or(UNKNOWN),
        "nullable_type"
        | "type_projection"
        | "parenthesized_expression"
        | "parenthesized_type"
        | "as_expression"
        | "unary_expression"
        | "delegation_specifier" => b.read_last(node),
        "constructor_invocation" | "explicit_delegation" | "binary_expression" => {
            b.read_each(node.parts()).first().copied().unwrap_or(UNKNOWN)
        }
        "value_argument" => b.read_as(node.parts().last(), b.expected(node)),
        "index_expression" => {
            let of = b.read_each(node.parts()).first().copied().unwrap_or(UNKNOWN);
            b.operator(of, INDEX)
        }
        "call_expression" => call(b, node),
        "function_type" => b.function(|b| {
            let parameters =
                b.read_each(node.part("function_type_parameters").parts().map(|it| {
                    if it.is("parameter") { it.parts().last().unwrap_or(it) } else { it }
                }));
            let result = b.read(node.parts().last());
            b.signature(|it| (it.parameters, it.result) = (parameters, result));
        }),
        "lambda_literal" => lambda(b, node),
        "anonymous_function" => function(b, node),
        "object_literal" => {
            let bases = b.read_each(node.part("delegation_specifiers").parts());
            b.object(bases, |b| _ = b.read(node.part("class_body")))
        }
        "block" => b.read_block(node),
        _ => {
            declaration(b, node);
            UNKNOWN
        }
    }
}

fn declaration(b: &mut Builder<'_>, node: Node<'_>) {
    match node.kind() {
        "package_header" => b.share(b.text(node.first())),
        "import" => {
            let names: Vec<_> = node.part("qualified_identifier").parts().collect();
            b.import_path(&names, node.has_token("*"), node.part("identifier"));
        }
        "class_declaration" | "object_declaration" => class(b, node),
        // The members of a companion are reached through its class.
        "companion_object" => _ = b.read(node.part("class_body")),
        "enum_entry" => {
            let this = b.this();
            b.define(node.part("identifier"), Some(EnumMember), VALUE, this);
            b.object(vec![this], |b| b.read_rest(node, &[node.part("identifier")]));
        }
        "type_alias" => {
            _ = b.define_generic(node.field("type"), (Type, TYPE), |b| {
                type_parameters(b, node);
                b.read(node.parts().last())
            })
        }
        "function_declaration" => b.within(b.scope, |b| {
            let own = node.field("name");
            if let Some(receiver) = node.parts().take_while(|it| Some(*it) != own).find(is_type) {
                let target = b.read(receiver);
                b.enter(ScopeKind::Extension(target));
                b.current().is_mixin = true;
            }
            let value = function(b, node);
            b.define(own, Some(Function), Space::CALL, value);
        }),
        "secondary_constructor" => _ = function(b, node),
        "property_declaration" | "when_subject" => {
            let variable = node
                .part("variable_declaration")
                .or_else(|| node.part("multi_variable_declaration"));
            let rest = node.parts().filter(|it| Some(*it) != variable);
            let value = b.read_each(rest).into_iter().rfind(|&it| it != UNKNOWN).unwrap_or(UNKNOWN);
            bind(b, variable, value, node.end_byte());
        }
        "for_statement" => b.inside(ScopeKind::Block, |b| {
            let mut parts =
                node.parts().skip_while(|it| !it.kind().ends_with("variable_declaration"));
            let (variable, source) = (parts.next(), parts.next());
            let of = b.read(source);
            let element = b.operator(of, ITEM);
            bind(b, variable, element, source.map_or(0, |it| it.end_byte()));
            b.read_each(parts);
        }),
        "catch_block" => b.inside(ScopeKind::Block, |b| {
            bind(b, Some(node), UNKNOWN, 0);
            b.read(node.part("block"));
        }),
        "return_expression" => _ = b.read_result(node.parts().last()),
        _ => _ = b.read_parts(node),
    }
}

fn is_type(node: &Node<'_>) -> bool {
    node.kind().ends_with("_type")
}

fn name(b: &mut Builder<'_>, node: Node<'_>, space: Space) -> ExprId {
    if node.is("identifier") {
        return b.name(node, space);
    }
    let of = b.read(node.first());
    b.member(of, node.parts().skip(1).last(), if node.has_token("::") { Space::ANY } else { space })
}

/// Defines the variable in a node with a name and perhaps a type. Returns its type.
fn bind(b: &mut Builder<'_>, node: Option<Node<'_>>, value: ExprId, from: usize) -> ExprId {
    if node.is("multi_variable_declaration") {
        node.parts().for_each(|part| _ = b.variable(part.part("identifier"), VALUE, UNKNOWN, from));
        return UNKNOWN;
    }
    let value = node.parts().find(is_type).map_or(value, |declared| b.read(declared));
    b.variable(node.part("identifier"), VALUE | Space::CALL, value, from);
    value
}

fn call(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    let Some(function) = node.first() else { return UNKNOWN };
    let mut callee = match function.kind() {
        "identifier" | "navigation_expression" => name(b, function, Space::CALL | TYPE),
        _ => b.read(function),
    };
    let types = b.read_each(node.part("type_arguments").parts());
    if !types.is_empty() {
        callee = b.apply(callee, &types);
    }
    let lambda = node.part("annotated_lambda").part("lambda_literal");
    let mut arguments = Vec::new();
    for (index, argument) in node.part("value_arguments").parts().chain(lambda).enumerate() {
        let expected = b.parameter_of(callee, index);
        arguments.push(b.read_as(argument, expected));
    }
    // In `f(a) { }`, the lambda is a further argument of the inner call.
    if function.is("call_expression") && lambda.is_some() {
        return callee;
    }
    b.called(callee, &arguments)
}

fn lambda(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    let (expected, list) = (b.expected(node), node.part("lambda_parameters"));
    b.function(|b| {
        if list.is_none() {
            let value = b.parameter(UNKNOWN, expected);
            b.bind("it", None, value);
        }
        for parameter in list.parts() {
            let value = b.parameter(UNKNOWN, expected);
            bind(b, Some(parameter), value, 0);
        }
        let last = b.read_each(node.parts().filter(|it| Some(*it) != list)).pop();
        b.declare_result(last.unwrap_or(UNKNOWN));
    })
}

fn type_parameters(b: &mut Builder<'_>, node: Node<'_>) {
    b.read(node.part("modifiers"));
    for parameter in node.part("type_parameters").parts() {
        let bound = b.read(parameter.parts().find(is_type));
        b.type_parameter(parameter.part("identifier"), bound);
    }
}

fn class(b: &mut Builder<'_>, node: Node<'_>) {
    let enum_body = node.part("enum_class_body");
    let kind = match node.kind() {
        "object_declaration" => Object,
        _ if node.has_token("interface") => Interface,
        _ if enum_body.is_some() => Enum,
        _ => Class,
    };
    let head = |b: &mut Builder<'_>| {
        type_parameters(b, node);
        b.read_each(node.part("delegation_specifiers").parts())
    };
    b.define_type(node.field("name"), (kind, TYPE), head, |b| {
        for parameter in node.part("primary_constructor").part("class_parameters").parts() {
            bind(b, Some(parameter), UNKNOWN, 0);
            b.read(parameter.parts().last().filter(|_| parameter.has_token("=")));
        }
        b.read(enum_body.or_else(|| node.part("class_body")));
    });
}

fn function(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    b.function(|b| {
        type_parameters(b, node);
        let list = node.part("function_value_parameters");
        for part in list.parts() {
            if part.is("parameter") {
                let value = bind(b, Some(part), UNKNOWN, 0);
                b.parameter(value, UNKNOWN);
            } else {
                b.read(part);
            }
        }
        // Any number of arguments is accepted, because of default values and trailing lambdas.
        b.signature(|it| (it.optional, it.is_variadic) = (it.parameters.len(), true));
        for part in node.parts().skip_while(|it| Some(*it) != list).skip(1) {
            if is_type(&part) {
                let result = b.read(part);
                b.declare_result(result);
            } else if part.has_token("=") {
                b.read_result(part.first());
            } else {
                b.read(part);
            }
        }
    })
}
