//! PHP. Variable names are stored without the `$`, because property accesses omit it.

use tree_sitter::Node;

use super::{DEFAULT, Rules};
use crate::SymbolKind::{Class, Constant, Enum, EnumMember, Function, Interface, Trait};
use crate::navigation::builder::{Builder, MaybeNode};
use crate::navigation::model::{EXTERNAL, Expr, ExprId, ROOT, ScopeKind, Space, UNKNOWN};

pub(super) static RULES: Rules = Rules {
    grammars: &["PHP"],
    extensions: &["php", "phtml", "inc"],
    read,
    constructor: Some("__construct"),
    has_namespaces: true,
    ..DEFAULT
};

const TYPE: Space = Space::TYPE;
const CONSTANT: Space = Space::VALUE;
const VARIABLE: Space = Space::FIELD;

fn read(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    match node.kind() {
        "variable_name" if b.text(node) == "$this" => b.this(),
        "variable_name" => b.name(node.first(), VARIABLE),
        "name" | "qualified_name" | "relative_name" | "relative_scope" => {
            name(b, Some(node), TYPE | CONSTANT)
        }
        "named_type" | "optional_type" | "parenthesized_expression" | "clone_expression" => {
            b.read_last(node)
        }
        "primitive_type" if b.text(node) == "static" => b.this(),
        "string" | "integer" => EXTERNAL,
        "union_type" | "intersection_type" | "type_list" => {
            let parts = b.read_each(node.parts());
            b.union(parts)
        }
        "member_access_expression" | "nullsafe_member_access_expression" => {
            member(b, node, VARIABLE)
        }
        "member_call_expression" | "nullsafe_member_call_expression" | "scoped_call_expression" => {
            let callee = member(b, node, Space::CALL);
            b.named_call(callee, node.field("arguments"))
        }
        "scoped_property_access_expression" => {
            let of = b.read_field(node, "scope");
            b.member(of, node.field("name").part("name"), VARIABLE)
        }
        "class_constant_access_expression" => {
            let of = b.read(node.first());
            b.member(
                of,
                node.parts().nth(1).filter(|it| it.is("name") && b.text(*it) != "class"),
                CONSTANT,
            )
        }
        "function_call_expression" => {
            let callee = name(b, node.field("function"), Space::CALL);
            b.named_call(callee, node.field("arguments"))
        }
        "argument" => b.read(node.parts().last()),
        "object_creation_expression" | "attribute" => {
            let class = b.read(node.first());
            b.named_call(class, node.part("arguments"));
            class
        }
        "assignment_expression" => {
            let value = b.read_field(node, "right");
            assign(b, node.field("left"), value);
            value
        }
        "anonymous_function" | "arrow_function" => function(b, node),
        "class_declaration"
        | "interface_declaration"
        | "trait_declaration"
        | "enum_declaration"
        | "anonymous_class" => class(b, node),
        _ => {
            // The private members of a trait belong to the classes that use it.
            let is_private =
                b.text(node.part("visibility_modifier")) == "private" && !b.current().is_mixin;
            b.hiding(is_private, |b| statement(b, node));
            UNKNOWN
        }
    }
}

fn statement(b: &mut Builder<'_>, node: Node<'_>) {
    let own = node.field("name");
    match node.kind() {
        "namespace_definition" => {
            b.scope = ROOT;
            let name = b.text(own).replace('\\', ".");
            b.enter(ScopeKind::Module);
            b.share(&name);
            b.read_field(node, "body");
        }
        "namespace_use_declaration" => {
            let prefix = b.text(node.part("namespace_name"));
            for clause in node
                .field("body")
                .unwrap_or(node)
                .parts()
                .filter(|it| it.is("namespace_use_clause"))
            {
                let space = match b.text(clause.field("type").or_else(|| node.field("type"))) {
                    "function" => Space::CALL,
                    "const" => CONSTANT,
                    _ => TYPE,
                };
                let value = qualified(b, prefix, clause.first(), space);
                b.occurs(clause.field("alias"), value);
                let last = clause.first().part("name").or_else(|| clause.first());
                let alias = b.text(clause.field("alias").or(last));
                b.alias(alias, value);
                b.change(b.declared(alias), |it| it.space = space);
            }
        }
        "use_declaration" => {
            let traits = b.read_each(node.parts().filter(|it| !it.is("use_list")));
            // The methods of a trait come after those of the class, and before inherited ones.
            b.current().globs.extend(traits);
            node.part("use_list").parts().for_each(|it| adaptation(b, it));
        }
        "function_definition" | "method_declaration" => {
            let value = function(b, node);
            b.define(own, Some(Function), Space::CALL, value);
        }
        "property_declaration" => {
            let declared = b.read_field(node, "type");
            for property in node.parts().filter(|it| it.is("property_element")) {
                b.read_field(property, "default_value");
                b.variable(property.field("name").first(), VARIABLE, declared, 0);
            }
        }
        "const_element" | "enum_case" => {
            let (kind, value) =
                if node.is("enum_case") { (EnumMember, b.this()) } else { (Constant, UNKNOWN) };
            b.define(node.part("name"), Some(kind), CONSTANT, value);
            b.read_rest(node, &[node.part("name")]);
        }
        "foreach_statement" => {
            let target = node.parts().nth(1);
            assign(b, target, UNKNOWN);
            b.read_rest(node, &[target]);
        }
        "catch_clause" => {
            let declared = b.read_field(node, "type");
            assign(b, own, declared);
            b.read_field(node, "body");
        }
        "return_statement" => _ = b.read_result(node.first()),
        _ => _ = b.read_parts(node),
    }
}

fn name(b: &mut Builder<'_>, node: Option<Node<'_>>, space: Space) -> ExprId {
    match b.text(node) {
        "self" | "static" => b.this(),
        "parent" => b.base(),
        _ if node.is("name") => b.name(node, space),
        text if node.is("qualified_name") || node.is("relative_name") => {
            let namespace = namespace_of(b, text);
            let package = b.package(namespace.trim_matches('.'));
            b.member(package, node.part("name"), space)
        }
        _ => b.read(node),
    }
}

/// Returns the full namespace of a qualified name, which is absolute, starts with an imported name, or is relative.
fn namespace_of(b: &Builder<'_>, name: &str) -> String {
    let written = name.rsplit_once('\\').map_or("", |(namespace, _)| namespace).replace('\\', ".");
    let (first, rest) = written.split_once('.').unwrap_or((&written, ""));
    if first.is_empty() {
        return written;
    }
    let file = &b.file;
    let imported = file.enclosing(b.scope).find_map(|scope| {
        let binding = file.binding(b.declared_in(scope, first)?);
        let Expr::Member { of, key } = file.expr(binding.value) else { return None };
        let Expr::Package(outer) = file.expr(*of) else { return None };
        (binding.space == TYPE)
            .then(|| format!("{}.{}.{rest}", file.name(*outer), file.name(key.name)))
    });
    imported.unwrap_or_else(|| {
        let current = file.enclosing(b.scope).find_map(|it| file.scope(it).shared_as);
        let relative = if first == "namespace" { rest } else { &written };
        format!("{}.{relative}", current.map_or("", |it| file.name(it)))
    })
}

/// Reads `A::f insteadof B`, `A::f as g` or `f as g` after the traits of a class.
fn adaptation(b: &mut Builder<'_>, node: Node<'_>) {
    let method = node.first();
    let other = node.parts().skip(1).find(|it| !it.is("visibility_modifier"));
    let (own, of) = if method.is("name") {
        let traits = b.current().globs.clone();
        (method, b.union(traits))
    } else {
        (method.parts().nth(1), b.read(method.first()))
    };
    let value = b.member(of, own, Space::CALL);
    if node.is("use_instead_of_clause") {
        b.read(other);
    } else {
        b.occurs(other, value);
    }
    let alias = b.text(if node.is("use_instead_of_clause") { own } else { other });
    if !alias.is_empty() {
        b.alias(alias, value);
        b.change(b.declared(alias), |it| it.space = Space::CALL);
    }
}

fn qualified(b: &mut Builder<'_>, prefix: &str, node: Option<Node<'_>>, space: Space) -> ExprId {
    let namespace = format!("{prefix}.{}", b.text(node.part("namespace_name"))).replace('\\', ".");
    let package = b.package(namespace.trim_matches('.'));
    b.member(package, node.part("name").or(node), space)
}

fn member(b: &mut Builder<'_>, node: Node<'_>, space: Space) -> ExprId {
    let of = b.read(node.field("object").or_else(|| node.field("scope")));
    match node.field("name") {
        own if own.is("name") => b.member(of, own, space),
        dynamic => b.read_parts(dynamic.filter(|it| !it.is("variable_name"))),
    }
}

fn assign(b: &mut Builder<'_>, target: Option<Node<'_>>, value: ExprId) {
    let Some(node) = target else { return };
    b.nested(|b| match node.kind() {
        "variable_name" => b.assign(node.part("name"), VARIABLE, value),
        "pair" | "by_ref" | "list_literal" => {
            node.parts().for_each(|it| assign(b, Some(it), UNKNOWN))
        }
        _ => {
            b.read(node);
            // A property without a declared type gets the type of its first value.
            if let Some(class) = b.enclosing_type()
                && b.text(node.field("object")) == "$this"
            {
                let property = b.declared_in(class, b.text(node.field("name")));
                b.change(property, |it| {
                    it.value = if it.value == UNKNOWN { value } else { it.value }
                });
            }
        }
    });
}

fn class(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    let kind = match node.kind() {
        "interface_declaration" => Interface,
        "trait_declaration" => Trait,
        "enum_declaration" => Enum,
        _ => Class,
    };
    b.read(node.field("attributes").or_else(|| node.part("arguments")));
    let bases = node.part("base_clause").parts().chain(node.part("class_interface_clause").parts());
    b.define_type(
        node.field("name"),
        kind,
        TYPE,
        |b| b.read_each(bases),
        |b| {
            b.current().is_mixin = kind == Trait;
            b.read_field(node, "body");
        },
    )
}

fn function(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    let outer = b.scope;
    b.read(node.part("anonymous_function_use_clause"));
    b.read_field(node, "attributes");
    b.function(|b| {
        for parameter in node.field("parameters").parts() {
            let declared = b.read_field(parameter, "type");
            let own = parameter.field("name").part("name");
            b.read_field(parameter, "default_value");
            if parameter.is("property_promotion_parameter") {
                let is_private = b.text(parameter.field("visibility")) == "private"
                    && !b.file.scope(outer).is_mixin;
                b.within(outer, |b| {
                    b.hiding(is_private, |b| b.variable(own, VARIABLE, declared, 0))
                });
            }
            let is_named = node.field("name").is_some();
            b.variable(
                own,
                if is_named { VARIABLE | Space::KEYWORD } else { VARIABLE },
                declared,
                0,
            );
        }
        let result = b.read_field(node, "return_type");
        b.declare_result(result);
        b.read_field(node, "body");
    })
}
