//! Reads the scopes, bindings and expressions of Java.

use aeterna_dependencies::Ecosystem;
use tree_sitter::Node;

use super::{DEFAULT, Members, Rules};
use crate::SymbolKind::{Class, Enum, EnumMember, Interface, Method};
use crate::navigation::builder::{Builder, MaybeNode};
use crate::navigation::files::{Paths, join, last_component};
use crate::navigation::model::{Expr, ExprId, INDEX, ITEM, ScopeKind, Space, UNKNOWN};
use crate::navigation::resolver::{FileNo, Meaning, Query, Resolver, Wanted};

pub(super) static RULES: Rules = Rules {
    grammars: &["Java"],
    extensions: super::JVM_EXTENSIONS,
    read,
    prelude: include_str!("../preludes/java.txt"),
    members: Members::Implicit,
    has_namespaces: true,
    has_overloads: true,
    package_member,
    module_name,
    ..DEFAULT
};

const TYPE: Space = Space::TYPE;
const VALUE: Space = Space::VALUE;

/// An import names no artifact, so manifests only choose among the files that have its package clause.
pub(super) fn package_member(
    resolver: &mut Resolver<'_>,
    from: FileNo,
    package: &str,
    query: Query<'_>,
) -> Meaning {
    let own = resolver.in_namespace(from, package, query, false);
    let meaning = resolver.or_else(own, query, |it| {
        let clause = format!("package {package}");
        let mentions = if package.is_empty() { None } else { Some(clause.as_str()) };
        let wanted =
            Wanted { everywhere: true, mentions, ..Wanted::defining(query.name, &Paths::Any) };
        let mut files = it.search(from, wanted);
        files.retain(|&file| it.shared_in(from, &[file], package, false, query).is_found());
        let is_sure = it.choose(from, Ecosystem::Maven, package, &mut files);
        it.shared_in(from, &files, package, false, query).sure_if(is_sure)
    });
    meaning.found_or(|| Meaning::External)
}

pub(super) fn module_name(resolver: &mut Resolver<'_>, file: FileNo) -> Option<String> {
    let parsed = resolver.parsed(file);
    let mut packages = parsed.scopes.iter().filter_map(|it| Some(parsed.name(it.shared_as?)));
    Some(join(packages.find(|it| !it.is_empty())?, last_component(&resolver.id(file).path)))
}

fn read(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    match node.kind() {
        "identifier" => b.name(node, VALUE | TYPE),
        "type_identifier" if b.text(node) == "var" => UNKNOWN,
        "type_identifier" => b.name(node, TYPE),
        "this" => b.this(),
        "super" => b.base(),
        "integral_type" | "boolean_type" | "floating_point_type" => b.primitive(b.text(node)),
        "string_literal" => b.primitive("String"),
        "character_literal" => b.primitive("char"),
        "decimal_integer_literal" => b.primitive("int"),
        "decimal_floating_point_literal" => b.primitive("double"),
        "true" | "false" => b.primitive("boolean"),
        "field_access" if node.field("field").is("this") => b.read_field(node, "object"),
        "field_access" => b.access(node, "object", "field", VALUE | TYPE),
        "scoped_type_identifier" | "scoped_identifier" | "method_reference" => {
            let of = b.read(node.first());
            let name = node.parts().skip(1).last();
            b.member(of, name, if node.is("method_reference") { Space::CALL } else { TYPE })
        }
        "method_invocation" => {
            b.read_field(node, "type_arguments");
            let callee = match node.field("object") {
                Some(_) => b.access(node, "object", "name", Space::CALL),
                None => b.name(node.field("name"), Space::CALL),
            };
            b.counted_call(callee, node.field("arguments"))
        }
        "object_creation_expression" => {
            let class = b.read_field(node, "type");
            b.read_field(node, "arguments");
            node.part("class_body")
                .map_or(class, |body| b.object(vec![class], |b| _ = b.read_parts(body)))
        }
        "generic_type" => {
            let generic = b.read(node.first());
            let arguments = b.read_each(node.part("type_arguments").parts());
            b.apply(generic, &arguments)
        }
        "array_type" | "array_creation_expression" => {
            let element = b.read_each(node.parts()).first().copied().unwrap_or(UNKNOWN);
            b.builtin("List", &[element])
        }
        "array_access" => {
            b.read_field(node, "index");
            let of = b.read_field(node, "array");
            b.operator(of, INDEX)
        }
        "cast_expression" => {
            b.read_field(node, "value");
            b.read_field(node, "type")
        }
        "parenthesized_expression"
        | "wildcard"
        | "annotated_type"
        | "ternary_expression"
        | "catch_type"
        | "type_bound" => b.read_last(node),
        "lambda_expression" => function(b, node),
        "block"
        | "for_statement"
        | "catch_clause"
        | "try_with_resources_statement"
        | "switch_block"
        | "switch_rule" => b.read_block(node),
        _ => {
            let is_private = node.part("modifiers").has_token("private");
            b.hiding(is_private, |b| declaration(b, node));
            UNKNOWN
        }
    }
}

fn declaration(b: &mut Builder<'_>, node: Node<'_>) {
    let name = node.field("name");
    match node.kind() {
        "package_declaration" => b.share(b.text(node.parts().last())),
        "import_declaration" => import(b, node),
        "class_declaration"
        | "record_declaration"
        | "interface_declaration"
        | "enum_declaration"
        | "annotation_type_declaration" => class(b, node),
        "method_declaration" | "annotation_type_element_declaration" => {
            let value = function(b, node);
            b.define(name, Some(Method), Space::CALL, value);
        }
        "constructor_declaration" | "compact_constructor_declaration" => {
            b.name(name, TYPE);
            function(b, node);
        }
        "enum_constant" => {
            let this = b.this();
            b.define(name, Some(EnumMember), VALUE, this);
            b.read_field(node, "arguments");
            b.object(vec![this], |b| _ = b.read_field(node, "body"));
        }
        "field_declaration" | "constant_declaration" | "local_variable_declaration" => {
            b.read(node.part("modifiers"));
            let declared = b.read_field(node, "type");
            node.fields("declarator").for_each(|it| variable(b, it, declared));
        }
        "resource" if name.is_some() => {
            let declared = b.read_field(node, "type");
            variable(b, node, declared);
        }
        "catch_formal_parameter" | "type_pattern" | "record_pattern_component" => {
            let declared = b.read(node.parts().find(|it| !it.is("modifiers")));
            b.variable(node.part("identifier"), VALUE, declared, node.start_byte());
        }
        "instanceof_expression" => {
            b.read_rest(node, &[name, node.field("right")]);
            let declared = b.read_field(node, "right");
            b.variable(name, VALUE, declared, node.start_byte());
        }
        "enhanced_for_statement" => b.inside(ScopeKind::Block, |b| {
            let declared = b.read_field(node, "type");
            let of = b.read_field(node, "value");
            let element = b.operator(of, ITEM);
            let value = b.or(declared, element);
            b.variable(name, VALUE, value, node.field("body").map_or(0, |it| it.start_byte()));
            b.read_field(node, "body");
        }),
        // A label can be a constant of the enum that is switched on. That enum is not resolved, so the label is a
        // guess.
        "switch_label" if node.first().is("identifier") => {
            for label in node.parts() {
                let visible = b.lookup(b.text(label), VALUE, label.start_byte());
                let constant = b.select(UNKNOWN, b.text(label), VALUE);
                let visible = b.add(Expr::Guess(visible));
                let either = b.or(constant, visible);
                b.occurs(label, either);
            }
        }
        "annotation" | "marker_annotation" => {
            let class = b.read(name);
            for part in node.field("arguments").parts() {
                if part.is("element_value_pair") {
                    b.member(class, part.field("key"), Space::CALL);
                    b.read(part.field("value").unwrap_or(part));
                } else {
                    b.read(part);
                }
            }
        }
        "labeled_statement" => b.read_rest(node, &[node.first()]),
        "break_statement" | "continue_statement" => {}
        "return_statement" => _ = b.read_result(node.first()),
        _ => _ = b.read_parts(node),
    }
}

fn import(b: &mut Builder<'_>, node: Node<'_>) {
    let names = std::iter::successors(node.first(), |it| it.field("scope"));
    let mut names: Vec<_> = names.map(|it| it.field("name").unwrap_or(it)).collect();
    names.reverse();
    b.import_path(&names, node.part("asterisk").is_some(), None);
}

fn variable(b: &mut Builder<'_>, node: Node<'_>, declared: ExprId) {
    let value = b.read_initial(node.field("value"), declared);
    b.variable(node.field("name"), VALUE, value, node.start_byte());
}

fn type_parameters(b: &mut Builder<'_>, node: Node<'_>) {
    for parameter in node.field("type_parameters").parts() {
        let bound = b.read(parameter.part("type_bound"));
        b.type_parameter(parameter.part("type_identifier"), bound);
    }
}

fn class(b: &mut Builder<'_>, node: Node<'_>) {
    let kind = match node.kind() {
        "enum_declaration" => Enum,
        "class_declaration" | "record_declaration" => Class,
        _ => Interface,
    };
    let head = |b: &mut Builder<'_>| {
        b.read(node.part("modifiers"));
        b.read_field(node, "permits");
        type_parameters(b, node);
        let interfaces = node.field("interfaces").or_else(|| node.part("extends_interfaces"));
        b.read_each(node.field("superclass").parts().chain(interfaces.first().parts()))
    };
    b.define_type(node.field("name"), kind, TYPE, head, |b| {
        for component in node.field("parameters").parts() {
            let declared = b.read_field(component, "type");
            b.variable(component.field("name"), VALUE | Space::CALL, declared, 0);
        }
        b.read_field(node, "body");
    });
}

fn function(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    let expected = b.expected(node);
    b.function(|b| {
        b.read(node.part("modifiers"));
        b.read(node.part("throws"));
        type_parameters(b, node);
        let list = node.field("parameters");
        for parameter in list.parts().chain(list.filter(|it| it.is("identifier"))) {
            b.read(parameter.part("modifiers"));
            let spread = parameter.part("variable_declarator");
            let mut declared = b.read(spread.map_or(parameter.field("type"), |_| {
                parameter.parts().find(|it| !it.is("modifiers"))
            }));
            if spread.is_some() {
                declared = b.builtin("List", &[declared]);
                b.signature(|it| it.is_variadic = true);
            }
            let value = b.parameter(declared, expected);
            b.variable(
                spread.unwrap_or(parameter).field("name").unwrap_or(parameter),
                VALUE,
                value,
                0,
            );
        }
        let result = b.read_field(node, "type");
        b.declare_result(result);
        match node.field("body") {
            Some(body) if body.is("block") => b.read_parts(body),
            body => b.read_result(body),
        };
    })
}
