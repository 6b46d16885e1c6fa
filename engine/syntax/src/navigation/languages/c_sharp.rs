//! Reads the scopes, bindings and expressions of C#.

use std::borrow::Cow;

use aeterna_common::text::without_mark;
use tree_sitter::Node;

use super::{DEFAULT, Members, Rules};
use crate::SymbolKind::{Class, Enum, EnumMember, Function, Interface, Property, Struct, Type};
use crate::navigation::builder::{Builder, MaybeNode};
use crate::navigation::model::{
    EXTERNAL, ExprId, INDEX, INNER, ITEM, ROOT, Role, ScopeKind, Space, UNKNOWN,
};

pub(super) static RULES: Rules = Rules {
    grammars: &["C#"],
    extensions: &["cs"],
    prepare: blank_directives,
    read,
    prelude: include_str!("../preludes/c_sharp.txt"),
    members: Members::Implicit,
    has_namespaces: true,
    has_overloads: true,
    has_extension_functions: true,
    // The project file can import namespaces too.
    global: |resolver, from, query| {
        let imported = resolver.in_global_imports(from, "global using", query);
        imported.found_or(|| resolver.in_any_namespace(from, query))
    },
    ..DEFAULT
};

const TYPE: Space = Space::TYPE;
const VALUE: Space = Space::VALUE;
/// The namespace of explicit implementations, in which no name is looked up.
const EXPLICIT: Space = Space::MACRO;

/// Blanks the lines of `#if`, which the grammar accepts in few places. All branches stay if the first consists of whole
/// members or statements. Otherwise they are alternatives for a part of one, and only the first stays.
fn blank_directives(content: &[u8]) -> Cow<'_, [u8]> {
    struct Conditional {
        open_braces: isize,
        is_skipped: bool,
    }
    let mut text = Cow::Borrowed(content);
    let mut conditionals: Vec<Conditional> = Vec::new();
    let mut start = 0;
    let mut open_braces = 0;
    let mut last = b';';
    let mut skipped = 0;
    for line in content.split(|&it| it == b'\n') {
        let code = without_mark(line).trim_ascii();
        let directive = code.strip_prefix(b"#").map(<[u8]>::trim_ascii_start);
        match (directive, conditionals.last_mut()) {
            (Some([b'i', b'f', ..]), _) => {
                conditionals.push(Conditional { open_braces, is_skipped: false })
            }
            (Some([b'e', b'l', ..]), Some(it)) if !it.is_skipped => {
                it.is_skipped = it.open_braces != open_braces || !b";},]".contains(&last);
                skipped += usize::from(it.is_skipped);
            }
            (Some([b'e', b'n', b'd', b'i', ..]), Some(it)) => {
                skipped -= usize::from(it.is_skipped);
                conditionals.pop();
            }
            (None, _) if skipped == 0 && !code.starts_with(b"//") => {
                let count = |brace| memchr::memchr_iter(brace, code).count() as isize;
                open_braces += count(b'{') - count(b'}');
                last = code.last().copied().unwrap_or(last);
            }
            _ => {}
        }
        if skipped > 0
            || matches!(
                directive,
                Some([b'i', b'f', ..] | [b'e', b'l', ..] | [b'e', b'n', b'd', b'i', ..])
            )
        {
            text.to_mut()[start..start + line.len()].fill(b' ');
        }
        start += line.len() + 1;
    }
    text
}

fn read(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    match node.kind() {
        "identifier" | "generic_name" => name(b, None, Some(node), VALUE | TYPE),
        "qualified_name" | "alias_qualified_name" | "nullable_type" | "array_type" => {
            read_type(b, Some(node))
        }
        "typeof_expression" | "default_expression" | "array_creation_expression" => {
            let declared = read_type(b, node.field("type"));
            b.read_rest(node, &[node.field("type")]);
            if node.is("typeof_expression") { EXTERNAL } else { declared }
        }
        "with_expression" => {
            let of = b.read(node.first());
            for part in node.parts().skip(1) {
                let declared = b.member(of, part.first(), VALUE);
                b.read_as(part.parts().nth(1), declared);
            }
            of
        }
        "assignment_expression" => {
            let declared = b.read_field(node, "left");
            b.read_as(node.field("right"), declared)
        }
        "initializer_expression" => initializers(b, b.expected(node), Some(node)),
        "anonymous_object_creation_expression" => {
            let mut members = Vec::new();
            let mut own = None;
            for part in node.parts() {
                if part.is("identifier")
                    && b.text_at(part.end_byte()..node.end_byte().min(part.end_byte() + 8))
                        .trim_start()
                        .starts_with('=')
                {
                    own = Some(part);
                } else {
                    members.push((own.take(), b.read(part)));
                }
            }
            b.object(Vec::new(), |b| {
                members
                    .into_iter()
                    .for_each(|(own, value)| _ = b.define(own, Some(Property), VALUE, value))
            })
        }
        "predefined_type" => b.primitive(b.text(node)),
        "string_literal" | "verbatim_string_literal" | "interpolated_string_expression" => {
            b.read_each(node.parts().filter(|it| it.is("interpolation")));
            b.primitive("string")
        }
        "character_literal" => b.primitive("char"),
        "integer_literal" => b.primitive("int"),
        "real_literal" => b.primitive("double"),
        "boolean_literal" => b.primitive("bool"),
        "this" => b.this(),
        "base" => b.base(),
        "member_access_expression" => {
            let of = b.read_field(node, "expression");
            b.change_key(of, |key| key.is_qualifier = true);
            name(b, Some(of), node.field("name"), VALUE | TYPE)
        }
        "conditional_access_expression" => {
            let of = b.read_field(node, "condition");
            b.read(node.part("element_binding_expression"));
            name(b, Some(of), node.part("member_binding_expression").field("name"), VALUE)
        }
        "invocation_expression" => {
            let callee = b.read_field(node, "function");
            b.count_arguments(callee, node.field("arguments").parts().count());
            b.named_call(callee, node.field("arguments"))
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
        | "query_expression"
        | "switch_expression_arm" => b.read_block(node),
        _ => {
            // Other files can have other parts of a partial class.
            let is_private = has_modifier(b, node, "private")
                && !has_modifier(b, node, "protected")
                && b.current().shared_as.is_none();
            b.hiding(is_private, |b| declaration(b, node));
            UNKNOWN
        }
    }
}

fn declaration(b: &mut Builder<'_>, node: Node<'_>) {
    let own = node.field("name");
    match node.kind() {
        "using_directive" => using(b, node),
        "attribute" => attribute(b, node),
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
            b.read_rest(node, &[own]);
            let this = b.this();
            b.define(own, Some(EnumMember), VALUE, this);
        }
        "method_declaration" | "local_function_statement" | "delegate_declaration" => {
            method(b, node)
        }
        "constructor_declaration" | "destructor_declaration" => constructor(b, node),
        "constructor_initializer" => {
            let class = if node.has_token("this") { b.this() } else { b.base() };
            b.named_call(class, node.part("argument_list"));
        }
        "operator_declaration" | "conversion_operator_declaration" => _ = function(b, node),
        "indexer_declaration" => {
            let value = function(b, node);
            b.bind(INDEX, None, b.result_of(value));
        }
        "recursive_pattern" => recursive_pattern(b, node),
        "tuple_pattern" => {
            node.fields("name").for_each(|it| _ = b.variable(it, VALUE, UNKNOWN, node.start_byte()))
        }
        "from_clause" | "let_clause" => {
            let own = own.or_else(|| node.first());
            let of = b.read(node.parts().last());
            let value = if node.is("from_clause") { b.operator(of, ITEM) } else { of };
            let declared = read_type(b, node.field("type"));
            let value = b.or(declared, value);
            b.variable(own, VALUE, value, node.end_byte());
        }
        "property_declaration" | "event_declaration" => {
            let declared = read_type(b, node.field("type"));
            let is_explicit = node.part("explicit_interface_specifier").is_some();
            b.define(own, Some(Property), if is_explicit { EXPLICIT } else { VALUE }, declared);
            b.inside(ScopeKind::Block, |b| b.read_rest(node, &[own, node.field("type")]));
        }
        "variable_declaration" => {
            let declared = read_type(b, node.field("type"));
            for declarator in node.parts().filter(|it| it.is("variable_declarator")) {
                let own = declarator.field("name");
                b.read(declarator.part("tuple_pattern"));
                let initial = declarator.parts().last().filter(|it| Some(*it) != own);
                let value = b.read_initial(initial, declared);
                b.variable(own, VALUE, value, declarator.start_byte());
            }
        }
        "declaration_expression" | "declaration_pattern" | "catch_declaration" => {
            let declared = read_type(b, node.field("type"));
            b.variable(own, VALUE, declared, node.start_byte());
        }
        "foreach_statement" => b.inside(ScopeKind::Block, |b| foreach(b, node)),
        "return_statement" => _ = b.read_result(node.first()),
        _ => _ = b.read_parts(node),
    }
}

fn method(b: &mut Builder<'_>, node: Node<'_>) {
    let own = node.field("name");
    let value = function(b, node);
    let (kind, space) =
        if node.is("delegate_declaration") { (Type, TYPE) } else { (Function, VALUE) };
    // An explicit implementation can only be called through its interface.
    let explicit = node.part("explicit_interface_specifier");
    read_type(b, explicit.first());
    let binding =
        b.define(own, Some(kind), if explicit.is_some() { EXPLICIT } else { space }, value);
    let is_prototype = has_modifier(b, node, "partial") && node.field("body").is_none();
    if is_prototype {
        b.set_role(binding, Role::Declaration);
    }
    let receiver = b.file.signature(value).and_then(|it| it.receiver);
    b.change(binding, |it| it.receiver = receiver);
    b.current().is_mixin |= receiver.is_some();
}

fn constructor(b: &mut Builder<'_>, node: Node<'_>) {
    let class = b.name(node.field("name"), TYPE);
    let generics = b.file.scope(b.scope).parent.map(|it| b.file.scope(it).type_parameters.len());
    b.change_key(class, |key| key.types = generics.and_then(|it| u8::try_from(it).ok()));
    let value = function(b, node);
    if node.is("constructor_declaration") {
        b.constructor(value);
    }
}

fn recursive_pattern(b: &mut Builder<'_>, node: Node<'_>) {
    let declared = read_type(b, node.field("type"));
    for part in node.part("property_pattern_clause").parts() {
        if let Some(first) = part.first()
            && part.has_token(":")
        {
            let path = std::iter::successors(Some(first), |it| it.field("expression"));
            let path: Vec<_> = path.map(|it| it.field("name").unwrap_or(it)).collect();
            path.into_iter().rfold(declared, |of, it| b.member(of, it, VALUE));
        }
        b.read(part.parts().last());
    }
    b.read(node.part("positional_pattern_clause"));
    b.variable(node.field("name"), VALUE, declared, node.start_byte());
}

fn foreach(b: &mut Builder<'_>, node: Node<'_>) {
    let declared = read_type(b, node.field("type"));
    let of = b.read_field(node, "right");
    let element = b.operator(of, ITEM);
    let value = b.or(declared, element);
    b.variable(
        node.field("left").filter(|it| it.is("identifier")),
        VALUE,
        value,
        node.field("body").map_or(0, |it| it.start_byte()),
    );
    b.read_field(node, "body");
}

fn name(b: &mut Builder<'_>, of: Option<ExprId>, node: Option<Node<'_>>, space: Space) -> ExprId {
    let own = if node.is("generic_name") { node.first() } else { node };
    let value = match of {
        Some(of) => b.member(of, own, space),
        None => b.name(own, space),
    };
    let arguments: Vec<_> =
        node.part("type_argument_list").parts().map(|it| read_type(b, Some(it))).collect();
    b.change_key(value, |key| key.types = u8::try_from(arguments.len()).ok());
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
        "alias_qualified_name" => {
            let of = match b.text(node.field("alias")) {
                "global" => b.package(""),
                _ => b.name(node.field("alias"), TYPE),
            };
            name(b, Some(of), node.field("name"), TYPE)
        }
        "nullable_type" | "ref_type" | "primary_constructor_base_type" => {
            read_type(b, node.field("type"))
        }
        "array_type" => {
            let element = read_type(b, node.field("type"));
            b.read_field(node, "rank");
            b.builtin("List", &[element])
        }
        _ => b.read(node),
    })
}

fn creation(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    let expected = b.expected(node);
    let class = node.field("type").map_or(expected, |it| read_type(b, Some(it)));
    b.named_call(class, node.part("argument_list"));
    initializers(b, class, node.part("initializer_expression"))
}

fn initializers(b: &mut Builder<'_>, class: ExprId, list: Option<Node<'_>>) -> ExprId {
    for part in list.parts() {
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
        node.part("base_list")
            .parts()
            .filter(|it| !it.is("argument_list"))
            .map(|it| read_type(b, Some(it)))
            .collect()
    };
    b.define_type(node.field("name"), kind, TYPE, head, |b| {
        if has_modifier(b, node, "partial") {
            b.share(b.text(node.field("name")));
        }
        if let Some(list) = node.part("parameter_list") {
            let class = b.scope;
            let constructor = b.function(|b| {
                for parameter in list.parts().filter(|it| it.is("parameter")) {
                    let own = parameter.field("name");
                    let declared = read_type(b, parameter.field("type"));
                    b.read_rest(parameter, &[own, parameter.field("type")]);
                    b.parameter(declared, UNKNOWN);
                    let field = b.within(class, |b| b.variable(own, VALUE, declared, 0));
                    b.field_parameter(field);
                }
            });
            b.constructor(constructor);
            let base = b.base();
            let bases = node.part("base_list");
            b.named_call(
                base,
                bases.part("argument_list").or_else(|| bases.first().part("argument_list")),
            );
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
            let value = if has_modifier(b, parameter, "this") {
                b.signature(|it| it.receiver = Some(declared));
                declared
            } else {
                b.parameter(declared, expected)
            };
            let space = if node.field("name").is_some() { VALUE | Space::KEYWORD } else { VALUE };
            b.variable(parameter.field("name").unwrap_or(parameter), space, value, 0);
            b.read_each(parameter.parts().filter(|it| it.is("attribute_list")));
            let is_optional = parameter.has_token("=");
            if is_optional {
                b.read(parameter.parts().last());
            }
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

fn has_modifier(b: &Builder<'_>, node: Node<'_>, modifier: &str) -> bool {
    node.parts().any(|it| it.is("modifier") && b.text(it) == modifier)
}

fn using(b: &mut Builder<'_>, node: Node<'_>) {
    let own = node.field("name");
    let target = node.parts().last();
    let value = if own.is_some() || node.has_token("static") {
        read_type(b, target)
    } else {
        b.package(b.text(target).trim_start_matches("global::"))
    };
    b.occurs(own, value);
    let import = |b: &mut Builder<'_>| match own {
        Some(own) => b.alias(b.text(own), value),
        None => b.current().globs.push(value),
    };
    import(b);
    if node.has_token("global") {
        let scope =
            b.file.global_imports.unwrap_or_else(|| b.within(ROOT, |b| b.enter(ScopeKind::Block)));
        b.file.global_imports = Some(scope);
        b.within(scope, import);
    }
}

/// `[Name]` means the class `NameAttribute`, or else `Name`.
fn attribute(b: &mut Builder<'_>, node: Node<'_>) {
    let written = node.field("name");
    let of = written.field("qualifier").map(|it| read_type(b, Some(it)));
    let last = written.field("name").or(written);
    let own = if last.is("generic_name") { last.first() } else { last };
    last.part("type_argument_list").parts().for_each(|it| _ = read_type(b, Some(it)));
    let [long, short] = ["Attribute", ""].map(|suffix| {
        let name = format!("{}{suffix}", b.text(own));
        match of {
            Some(of) => b.select(of, &name, TYPE),
            None => b.lookup(&name, TYPE, node.start_byte()),
        }
    });
    let either = b.or(long, short);
    b.occurs(own, either);
    let class = b.union(vec![long, short]);
    for (index, argument) in node.part("attribute_argument_list").parts().enumerate() {
        let pair = argument.part("assignment_expression").unwrap_or(argument);
        let own = pair.first();
        let value = pair.parts().last();
        if pair.has_token("=") {
            b.member(class, own, VALUE);
        }
        let name = if pair.has_token(":") { own } else { None };
        b.argument(class, index, name, value);
    }
}
