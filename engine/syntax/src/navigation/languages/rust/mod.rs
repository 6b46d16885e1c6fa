//! Reads the items and expressions of Rust. Macros, modules and patterns have files of their own.

mod macros;
mod modules;
mod patterns;

use aeterna_dependencies::Ecosystem;
use tree_sitter::Node;

use super::{DEFAULT, Reach, Rules};
use crate::SymbolKind::{
    self, Constant, Enum, EnumMember, Field, Function, Macro, Struct, Trait, Type, Variable,
};
use crate::navigation::builder::{Builder, MaybeNode};
use crate::navigation::model::{EXTERNAL, ExprId, INDEX, INNER, ITEM, ScopeKind, Space, UNKNOWN};
use crate::navigation::resolver::Meaning;
use patterns::bind;

pub(super) static RULES: Rules = Rules {
    grammars: &["Rust"],
    extensions: &["rs"],
    prepare: |content| crate::outline::rust::unwrap_macros(content).text,
    read,
    prelude: include_str!("../../preludes/rust.txt"),
    extensions_reach: Reach::Repository,
    has_closed_modules: true,
    import: modules::import,
    package_member: modules::package_member,
    module_name: |resolver, file| resolver.path_in_package(file, Ecosystem::Cargo),
    global: modules::global,
    // Any other member is assumed to come from a derive or from a trait of another crate.
    inherited: Some(|resolver, this, query| match resolver.implemented(this, query, "Target") {
        Meaning::Absent => Meaning::External,
        meaning => meaning,
    }),
    ..DEFAULT
};

const TYPE: Space = Space::TYPE;
const VALUE: Space = Space::VALUE;

fn read(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    match node.kind() {
        "identifier" | "scoped_identifier" | "self" => path(b, Some(node), VALUE),
        "type_identifier" | "scoped_type_identifier" | "primitive_type" => {
            path(b, Some(node), TYPE)
        }
        "field_expression" => {
            let of = b.read_field(node, "value");
            let name = node.field("field");
            match b.text(name).parse() {
                Ok(index) => b.item(of, index),
                Err(_) => b.member(of, name, Space::FIELD),
            }
        }
        "call_expression" => call(b, node),
        "generic_type" | "generic_type_with_turbofish" | "generic_function" => {
            let generic = b.read(node.first());
            apply(b, generic, node)
        }
        "macro_invocation" => macros::invocation(b, node),
        "string_literal" | "raw_string_literal" | "integer_literal" | "char_literal"
        | "boolean_literal" => EXTERNAL,
        "reference_type"
        | "pointer_type"
        | "reference_expression"
        | "unary_expression"
        | "parenthesized_expression"
        | "await_expression"
        | "type_cast_expression"
        | "abstract_type"
        | "dynamic_type"
        | "unsafe_block"
        | "async_block"
        | "else_clause"
        | "type_binding"
        | "bracketed_type"
        | "higher_ranked_trait_bound"
        | "qualified_type" => b.read_last(node),
        "expression_statement" if !node.has_token(";") => b.read_last(node),
        "bounded_type" | "trait_bounds" => {
            let bounds = b.read_each(node.parts());
            b.union(bounds)
        }
        "tuple_type" | "tuple_expression" => {
            let parts = b.read_each(node.parts());
            b.tuple(&parts)
        }
        "array_type" | "array_expression" => {
            let parts = b.read_each(node.parts());
            b.builtin("Vec", &parts[..parts.len().min(1)])
        }
        "try_expression" => {
            let of = b.read_last(node);
            b.operator(of, INNER)
        }
        "index_expression" => {
            let of = b.read_each(node.parts()).first().copied().unwrap_or(UNKNOWN);
            if node.part("range_expression").is_some() { of } else { b.operator(of, INDEX) }
        }
        "struct_expression" => struct_expression(b, node),
        "closure_expression" => closure(b, node),
        "function_type" => b.function(|b| {
            let parameters = b.read_each(node.field("parameters").parts());
            b.signature(|it| it.parameters = parameters);
            let result = b.read_field(node, "return_type");
            b.declare_result(result);
        }),
        "block" | "while_expression" => b.read_block(node),
        "lifetime"
        | "label"
        | "attribute_item"
        | "inner_attribute_item"
        | "visibility_modifier" => UNKNOWN,
        _ => control(b, node),
    }
}

fn control(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    match node.kind() {
        "if_expression" => {
            let first = b.inside(ScopeKind::Block, |b| {
                b.read_field(node, "condition");
                b.read_field(node, "consequence")
            });
            let second = b.read_field(node, "alternative");
            return b.or(first, second);
        }
        "match_expression" => {
            let value = b.read_field(node, "value");
            let arms = node.field("body").parts().map(|arm| {
                b.inside(ScopeKind::Block, |b| {
                    let pattern = arm.field("pattern");
                    let guard = pattern.field("condition");
                    bind(
                        b,
                        pattern.first().filter(|it| Some(*it) != guard),
                        value,
                        arm.start_byte(),
                    );
                    b.read(guard);
                    b.read_field(arm, "value")
                })
            });
            let results: Vec<_> = arms.filter(|&it| it != UNKNOWN).collect();
            return results
                .iter()
                .take(3)
                .rev()
                .fold(UNKNOWN, |later, &result| b.or(result, later));
        }
        "let_declaration" | "let_condition" => {
            let declared = b.read_field(node, "type");
            let value = b.read_field(node, "value");
            b.read_field(node, "alternative");
            let value = b.or(declared, value);
            bind(b, node.field("pattern"), value, node.end_byte());
        }
        "for_expression" => b.inside(ScopeKind::Block, |b| {
            let of = b.read_field(node, "value");
            let element = b.operator(of, ITEM);
            bind(
                b,
                node.field("pattern"),
                element,
                node.field("body").map_or(0, |it| it.start_byte()),
            );
            b.read_field(node, "body");
        }),
        _ => item(b, node),
    }
    UNKNOWN
}

fn item(b: &mut Builder<'_>, node: Node<'_>) {
    let name = node.field("name");
    match node.kind() {
        "function_item" | "function_signature_item" => {
            let value = function(b, node);
            b.define(name, Some(Function), VALUE, value);
        }
        "struct_item" | "union_item" => {
            let kind = if node.is("union_item") { SymbolKind::Union } else { Struct };
            let space =
                if node.field("body").is("field_declaration_list") { TYPE } else { TYPE | VALUE };
            b.define_type(
                name,
                kind,
                space,
                |b| generics(b, node),
                |b| fields(b, node.field("body")),
            );
        }
        "enum_item" => {
            let variants =
                |b: &mut Builder<'_>| node.field("body").parts().for_each(|it| variant(b, it));
            b.define_type(name, Enum, TYPE, |b| generics(b, node), variants);
        }
        "trait_item" => {
            b.define_type(
                name,
                Trait,
                TYPE,
                |b| generics(b, node),
                |b| {
                    b.current().is_mixin = true;
                    b.read_parts(node.field("body"));
                },
            );
        }
        "impl_item" => b.inside(ScopeKind::Block, |b| {
            generics(b, node);
            let bases = b.read_each(node.field("trait").into_iter());
            let target = b.read_field(node, "type");
            b.enter(ScopeKind::Extension(target));
            b.current().bases = bases;
            let inner = std::iter::successors(node.field("type"), |it| {
                it.field("type").or_else(|| it.field("name"))
            });
            b.name_scope(b.text(inner.last()));
            b.read_parts(node.field("body"));
        }),
        "type_item" | "associated_type" => {
            b.define_generic(name, Type, TYPE, |b| {
                let bounds = generics(b, node);
                let value = b.read_field(node, "type");
                b.or(value, bounds.first().copied().unwrap_or(UNKNOWN))
            });
            if b.text(name) == "Item" && b.is_in_type() {
                let value = b.declared("Item").map_or(UNKNOWN, |it| b.file.binding(it).value);
                b.bind(ITEM, None, value);
            }
        }
        "const_item" | "static_item" => {
            b.read_field(node, "value");
            let value = b.read_field(node, "type");
            b.define(
                name,
                Some(if node.is("const_item") { Constant } else { Variable }),
                VALUE,
                value,
            );
        }
        "macro_definition" => {
            b.define(name, Some(Macro), Space::MACRO, UNKNOWN);
        }
        "source_file" => modules::source_file(b, node),
        "mod_item" => modules::module(b, node),
        "use_declaration" => modules::use_tree(b, node.field("argument"), None),
        "extern_crate_declaration" if node.field("alias").is_some() => {
            let value = b.name(name, TYPE);
            b.import_as(node.field("alias"), value);
        }
        _ => _ = b.read_parts(node),
    }
}

fn path(b: &mut Builder<'_>, node: Option<Node<'_>>, space: Space) -> ExprId {
    let Some(node) = node else { return UNKNOWN };
    match node.kind() {
        "scoped_identifier" | "scoped_type_identifier" => match node.field("path") {
            Some(outer) => {
                let of = b.nested(|b| path(b, Some(outer), TYPE));
                segment(b, Some(of), node.field("name"), space)
            }
            None => b.name(node.field("name"), space),
        },
        "identifier" | "type_identifier" | "primitive_type" | "self" | "super" | "crate" => {
            segment(b, None, Some(node), space)
        }
        _ => b.read(node),
    }
}

/// Reads one segment of a path. `of` is the path before it.
fn segment(
    b: &mut Builder<'_>,
    of: Option<ExprId>,
    name: Option<Node<'_>>,
    space: Space,
) -> ExprId {
    match (of, b.text(name)) {
        (None, "Self") => b.this(),
        (None, "self") if space == VALUE => {
            b.lookup("self", VALUE, name.map_or(0, |it| it.start_byte()))
        }
        (_, keyword @ ("self" | "super" | "crate")) => modules::keyword(b, of, keyword),
        (None, "_") => UNKNOWN,
        (None, _) => b.name(name, space),
        (Some(of), _) => b.member(of, name, space),
    }
}

fn apply(b: &mut Builder<'_>, generic: ExprId, node: Node<'_>) -> ExprId {
    let arguments =
        b.read_each(node.field("type_arguments").parts().filter(|it| !it.is("lifetime")));
    b.apply(generic, &arguments)
}

fn call(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    let function = node.field("function");
    let arguments = node.field("arguments");
    let generic = function.filter(|it| it.is("generic_function"));
    let method = generic.map_or(function, |it| it.field("function"));
    if !method.is("field_expression") {
        let callee = b.read(function);
        let result = b.call(callee, arguments);
        return if b.text(function) == "Default::default" { UNKNOWN } else { result };
    }
    let receiver = b.read_field(method, "value");
    let mut callee = b.member(receiver, method.field("field"), VALUE);
    b.count_arguments(callee, arguments.parts().count());
    if let Some(generic) = generic {
        callee = apply(b, callee, generic);
    }
    let result = b.call(callee, arguments);
    method_result(b, receiver, b.text(method.field("field")), result)
}

/// Returns a method call's type: `result`, except for methods of standard traits such as `clone` and `into`.
fn method_result(b: &mut Builder<'_>, receiver: ExprId, method: &str, result: ExprId) -> ExprId {
    match method {
        "clone" | "to_owned" => receiver,
        "as_ref" | "as_mut" | "borrow" | "borrow_mut" | "by_ref" => b.or(result, receiver),
        "into" | "try_into" | "parse" => UNKNOWN,
        "to_string" => EXTERNAL,
        _ => result,
    }
}

fn struct_expression(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    let of = b.read_field(node, "name");
    for part in node.field("body").parts() {
        if part.is("shorthand_field_initializer") {
            b.name(part.part("identifier"), VALUE);
            b.member(of, part.part("identifier"), Space::FIELD);
        } else {
            b.member(of, part.field("field").filter(|it| it.is("field_identifier")), Space::FIELD);
            b.read(part.field("value").unwrap_or(part));
        }
    }
    of
}

/// Reads type parameters and `where` clauses. Returns the item's own bounds, such as a trait's supertraits.
fn generics(b: &mut Builder<'_>, node: Node<'_>) -> Vec<ExprId> {
    for parameter in node.field("type_parameters").parts().filter(|it| !it.is("lifetime_parameter"))
    {
        let bound = b.read_field(parameter, "bounds");
        let default = b.read(parameter.field("default_type").or_else(|| parameter.field("type")));
        let bound = b.or(bound, default);
        let binding = b.type_parameter(parameter.field("name"), bound);
        if parameter.is("const_parameter") {
            b.change(binding, |it| it.space = TYPE | VALUE);
        }
    }
    for predicate in node.part("where_clause").parts() {
        b.read_field(predicate, "left");
        let bound = b.read_field(predicate, "bounds");
        if let Some(binding) = b.declared(b.text(predicate.field("left"))) {
            let all = b.union(vec![b.file.binding(binding).value, bound]);
            b.change(Some(binding), |it| it.value = all);
        }
    }
    b.read_each(node.field("bounds").into_iter())
}

fn fields(b: &mut Builder<'_>, body: Option<Node<'_>>) {
    for (index, declared) in body.fields("type").enumerate() {
        let value = b.read(declared);
        b.bind(&index.to_string(), None, value);
    }
    for field in body.parts().filter(|it| it.is("field_declaration")) {
        let value = b.read_field(field, "type");
        b.define(field.field("name"), Some(Field), Space::FIELD, value);
    }
}

fn variant(b: &mut Builder<'_>, node: Node<'_>) {
    let this = b.this();
    let body = node.field("body");
    b.read_field(node, "value");
    let value = match body {
        None => this,
        Some(_) if body.is("field_declaration_list") => b.object(vec![this], |b| fields(b, body)),
        Some(_) => b.function(|b| {
            let parameters = b.read_each(body.fields("type"));
            b.signature(|it| (it.parameters, it.result) = (parameters, this));
        }),
    };
    b.define(node.field("name"), Some(EnumMember), TYPE | VALUE, value);
}

fn function(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    b.function(|b| {
        generics(b, node);
        for parameter in node.field("parameters").parts().filter(|it| !it.is("attribute_item")) {
            let declared = b.read_field(parameter, "type");
            if parameter.is("self_parameter") || parameter.field("pattern").is("self") {
                let this = b.this();
                b.bind("self", None, this);
            } else {
                b.parameter(declared, UNKNOWN);
                bind(b, parameter.field("pattern"), declared, parameter.end_byte());
            }
        }
        let result = b.read_field(node, "return_type");
        b.declare_result(result);
        b.read_field(node, "body");
    })
}

fn closure(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    let expected = b.expected(node);
    b.function(|b| {
        let list = node.field("parameters").into_iter().flat_map(crate::grammars::children);
        for parameter in list.filter(|it| it.is_named() || it.is("_")) {
            let typed = Some(parameter).filter(|it| it.is("parameter"));
            let declared = b.read_field(typed, "type");
            let value = b.parameter(declared, expected);
            bind(
                b,
                typed.map_or(Some(parameter), |it| it.field("pattern")),
                value,
                parameter.end_byte(),
            );
        }
        let result = b.read_field(node, "return_type");
        b.declare_result(result);
        b.read_result(node.field("body"));
    })
}
