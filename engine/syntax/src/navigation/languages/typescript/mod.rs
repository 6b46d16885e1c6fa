//! TypeScript and JavaScript, with JSX: expressions, functions and variables.

mod assignments;
mod config;
mod modules;
mod types;

use aeterna_dependencies::Ecosystem;
use tree_sitter::Node;

use super::{DEFAULT, Rules};
use crate::SymbolKind::{self, Function, Method, Property, Variable};
use crate::navigation::builder::{Builder, MaybeNode};
use crate::navigation::model::{
    EXPORTS, EXTERNAL, Expr, ExprId, INDEX, INNER, ITEM, ROOT, ScopeKind, Space, UNKNOWN,
};
use crate::navigation::resolver::Meaning;
pub(crate) use config::ModuleConfig;

pub(super) static RULES: Rules = Rules {
    grammars: &["TypeScript", "TSX", "JavaScript"],
    extensions: &["ts", "tsx", "mts", "cts", "js", "jsx", "mjs", "cjs", "vue", "svelte", "astro"],
    read,
    prelude: include_str!("../../preludes/typescript.txt"),
    constructor: Some("constructor"),
    has_assigned_members: true,
    import: modules::import,
    package_member: |_, _, _, _| Meaning::External,
    module_name: |resolver, file| resolver.path_in_package(file, Ecosystem::Npm),
    // Scripts and declaration files share their names without imports.
    global: |resolver, from, query| {
        if resolver.is_builtin(from, query) { Meaning::External } else { Meaning::Unknown }
    },
    ..DEFAULT
};

const TYPE: Space = Space::TYPE;
const VALUE: Space = Space::VALUE;
const BOTH: Space = Space::ANY;
/// The hidden variable with the type of `this`.
const THIS: &str = "this";
const PROTOTYPE: &str = "prototype";

fn read(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    let expected = b.expected(node);
    match node.kind() {
        "identifier" => {
            let value = b.name(node, VALUE);
            or_own_module(b, node, value)
        }
        "member_expression" | "nested_identifier" => {
            let of = b.read_field(node, "object");
            let name = node.field("property");
            let member = b.member(of, name, VALUE);
            // A type and its instances are not told apart, and so neither is its prototype.
            if b.text(name) == PROTOTYPE { of } else { or_own_module(b, node, member) }
        }
        "this" => {
            let declared = b.lookup(THIS, VALUE, node.start_byte());
            let this = this_of_class(b);
            b.or(declared, this)
        }
        "super" => b.base(),
        "call_expression" | "new_expression" => call(b, node),
        "string" | "number" | "regex" | "true" | "false" | "template_string" => {
            b.read_parts(node);
            EXTERNAL
        }
        "parenthesized_expression"
        | "non_null_expression"
        | "jsx_expression"
        | "spread_element" => b.read_as(node.first(), expected),
        "as_expression" | "satisfies_expression" => {
            let declared = b.read(node.parts().nth(1));
            let value = b.read_as(node.first(), declared);
            if node.is("as_expression") && node.parts().nth(1).is_some() { declared } else { value }
        }
        "await_expression" => {
            let promise = b.read_last(node);
            let inner = b.operator(promise, INNER);
            b.or(inner, promise)
        }
        "subscript_expression" => {
            let of = b.read_field(node, "object");
            b.read_field(node, "index");
            if let Some(member) = computed_member(b, node) {
                return member;
            }
            let element = b.operator(of, INDEX);
            let item =
                b.text(node.field("index")).parse().map_or(UNKNOWN, |index| b.item(of, index));
            b.or(element, item)
        }
        "ternary_expression" => {
            b.read_field(node, "condition");
            let parts =
                ["consequence", "alternative"].map(|it| b.read_as(node.field(it), expected));
            b.union(parts.to_vec())
        }
        "binary_expression" => {
            let [left, right] = ["left", "right"].map(|it| b.read_as(node.field(it), expected));
            match b.text(node.field("operator")) {
                "||" | "??" => b.union(vec![left, right]),
                "&&" => right,
                _ => EXTERNAL,
            }
        }
        "array" => array(b, node, expected),
        "object" => object(b, node, expected),
        "assignment_expression" => assignments::read(b, node),
        "arrow_function"
        | "function_expression"
        | "generator_function"
        | "function_type"
        | "constructor_type"
        | "call_signature"
        | "construct_signature" => function(b, node, expected),
        _ => statement(b, node),
    }
}

fn array(b: &mut Builder<'_>, node: Node<'_>, expected: ExprId) -> ExprId {
    let element = b.operator(expected, ITEM);
    let elements: Vec<_> = node.parts().map(|it| (it, b.read_as(it, element))).collect();
    let first = elements.first().map_or(UNKNOWN, |&(it, value)| {
        if it.is("spread_element") { b.operator(value, ITEM) } else { value }
    });
    b.builtin("Array", &[first])
}

fn statement(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    match node.kind() {
        "function_declaration" | "generator_function_declaration" | "function_signature" => {
            let value = function(b, node, UNKNOWN);
            b.define(node.field("name"), Some(Function), VALUE, value);
        }
        "lexical_declaration" | "variable_declaration" => {
            for declarator in node.parts() {
                let declared = b.read_field(declarator, "type");
                let value = b.read_as(declarator.field("value"), declared);
                let value = if declarator.field("type").is_some() { declared } else { value };
                let scope =
                    if node.is("variable_declaration") { b.function_scope() } else { b.scope };
                b.within(scope, |b| bind(b, declarator.field("name"), value));
            }
        }
        "statement_block" | "for_statement" | "switch_body" => _ = b.read_block(node),
        "for_in_statement" => b.inside(ScopeKind::Block, |b| {
            let of = b.read_field(node, "right");
            let element = if node.has_token("of") { b.operator(of, ITEM) } else { EXTERNAL };
            match node.field("kind") {
                Some(_) => bind(b, node.field("left"), element),
                None => _ = b.read_field(node, "left"),
            }
            b.read_field(node, "body");
        }),
        "catch_clause" => b.inside(ScopeKind::Block, |b| {
            bind(b, node.field("parameter"), UNKNOWN);
            b.read_field(node, "body");
        }),
        "return_statement" => _ = b.read_result(node.first()),
        "import_statement" => modules::read_import(b, node),
        "export_statement" => modules::read_export(b, node),
        "jsx_opening_element" | "jsx_self_closing_element" | "jsx_closing_element" => {
            element(b, node)
        }
        _ => return types::read(b, node),
    }
    UNKNOWN
}

/// Lets `exports` and `module.exports` mean the file's own module, unless they have another `value`.
fn or_own_module(b: &mut Builder<'_>, node: Node<'_>, value: ExprId) -> ExprId {
    if !matches!(b.text(node), "exports" | EXPORTS) {
        return value;
    }
    let module = b.add(Expr::Object(ROOT));
    b.or(value, module)
}

/// Returns the enclosing class: the innermost named scope. Scopes of object literals and object types have no name.
fn this_of_class(b: &mut Builder<'_>) -> ExprId {
    let class = b.file.enclosing(b.scope).find(|&it| b.file.scope(it).name.is_some());
    class.map_or(UNKNOWN, |class| b.add(Expr::Object(class)))
}

/// Returns the type of `this[KEY]`, if the class declares the member `[KEY]`.
fn computed_member(b: &Builder<'_>, node: Node<'_>) -> Option<ExprId> {
    let class = b.enclosing_type()?;
    if !node.field("object").is("this") {
        return None;
    }
    let member = b.declared_in(class, &format!("[{}]", b.text(node.field("index"))))?;
    Some(b.file.binding(member).value)
}

fn call(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    let function = node.field("function").or_else(|| node.field("constructor"));
    let arguments = node.field("arguments");
    if matches!(b.text(function), "require" | "import") && arguments.first().is("string") {
        return b.import(b.unquoted(arguments.first()));
    }
    let callee = b.read(function);
    let callee = types::apply(b, callee, node);
    let result = b.call(callee, arguments);
    if b.text(function) == "Object.create" {
        // A new object, to which assignments can add members.
        return b.object(vec![UNKNOWN], |_| {});
    }
    // The instances of a constructor function have the members of its prototype.
    if node.is("new_expression") { b.or(result, callee) } else { result }
}

fn object(b: &mut Builder<'_>, node: Node<'_>, expected: ExprId) -> ExprId {
    let awaited = b.operator(expected, INNER);
    let expected = b.or(awaited, expected);
    b.object(Vec::new(), |b| {
        if expected != UNKNOWN {
            b.current().bases.push(expected);
        }
        for part in node.parts() {
            let key = part.field("key").or_else(|| part.field("name")).or(Some(part));
            let declared = b.select(expected, b.text(key), VALUE);
            let (kind, value) = match part.kind() {
                "pair" => (Property, b.read_as(part.field("value"), declared)),
                "method_definition" => (Method, types::method(b, part, declared).1),
                "shorthand_property_identifier" => (Property, b.name(part, VALUE)),
                _ => {
                    let spread = b.read_as(part, expected);
                    b.current().bases.push(spread);
                    continue;
                }
            };
            property(b, key, kind, declared, value);
        }
    })
}

/// Reads a key of an object literal. It refers to the member of the expected type if there is one, and otherwise
/// defines a member.
fn property(
    b: &mut Builder<'_>,
    key: Option<Node<'_>>,
    kind: SymbolKind,
    declared: ExprId,
    value: ExprId,
) {
    if !key.is_some_and(|it| it.kind().ends_with("identifier")) {
        b.read(key);
        return;
    }
    let is_exported = b.file.scope(b.scope).parent == Some(ROOT) && b.is_name(value, b.text(key));
    let is_expected = !matches!(b.file.expr(declared), Expr::Member { of: UNKNOWN, .. });
    if is_expected {
        b.define_unless_declared(key, kind, declared, value);
    } else if is_exported {
        b.import_as(key, value);
    } else {
        b.define(key, Some(kind), VALUE, value);
    }
}

/// Whether an expression is `require(…)` or a member of it, at any depth.
fn is_required(b: &Builder<'_>, mut value: ExprId) -> bool {
    while let Expr::Member { of, .. } = b.file.expr(value) {
        value = *of;
    }
    matches!(b.file.expr(value), Expr::Import(_))
}

/// Whether an expression is the member `name` of a variable that holds an imported module.
fn is_member_of_module(b: &Builder<'_>, value: ExprId, name: &str) -> bool {
    let Expr::Member { of, key } = b.file.expr(value) else { return false };
    let Expr::Name { key: module, .. } = b.file.expr(*of) else { return false };
    let module = b.file.name(module.name);
    let binding = b.file.enclosing(b.scope).find_map(|scope| b.declared_in(scope, module));
    b.file.name(key.name) == name
        && binding
            .is_some_and(|it| matches!(b.file.expr(b.file.binding(it).value), Expr::Import(_)))
}

/// Reads the variable in `const name = module.name`. It is an import if that member is found, and otherwise a definition.
fn import_member(b: &mut Builder<'_>, name: Node<'_>, member: ExprId) {
    let text = b.text(name);
    let imported = b.lookup(text, VALUE, 0);
    // The definition has a scope of its own, so that only the second alias leads to it. Aliases are tried in order.
    let kind = b.file.scope(b.scope).kind;
    let either =
        b.inside(kind, |b| b.define_unless_declared(Some(name), Variable, imported, member));
    b.alias(text, member);
    b.alias(text, either);
}

fn bind(b: &mut Builder<'_>, pattern: Option<Node<'_>>, value: ExprId) {
    let Some(node) = pattern else { return };
    b.nested(|b| match node.kind() {
        "identifier" | "shorthand_property_identifier_pattern" if is_required(b, value) => {
            b.import_as(node, value)
        }
        "identifier" | "shorthand_property_identifier_pattern"
            if is_member_of_module(b, value, b.text(node)) =>
        {
            import_member(b, node, value)
        }
        "identifier" | "shorthand_property_identifier_pattern" => b.assign(node, VALUE, value),
        "object_pattern" => {
            for part in node.parts() {
                let key = part.field("key").or_else(|| part.field("left")).unwrap_or(part);
                let member = if key.kind().contains("property_identifier") {
                    b.member(value, key, VALUE)
                } else {
                    value
                };
                bind(b, part.field("value").or(Some(part)), member);
            }
        }
        "array_pattern" => {
            for (index, part) in node.parts().enumerate() {
                let item = b.item(value, index);
                bind(b, Some(part), item);
            }
        }
        "assignment_pattern" | "object_assignment_pattern" => {
            let default = b.read_field(node, "right");
            let value = if default == EXTERNAL || node.field("right").is("object") {
                value
            } else {
                b.or(value, default)
            };
            bind(b, node.field("left"), value);
        }
        "rest_pattern" => bind(b, node.first(), value),
        "this" => _ = b.bind(THIS, None, value),
        _ => _ = b.read(node),
    });
}

fn function(b: &mut Builder<'_>, node: Node<'_>, expected: ExprId) -> ExprId {
    b.function(|b| {
        types::type_parameters(b, node);
        if node.is("function_expression") {
            b.define(node.field("name"), Some(Function), VALUE, UNKNOWN);
        }
        if node.is("method_definition")
            && b.enclosing_type().is_some_and(|it| b.file.scope(it).name.is_none())
        {
            let this = b.this();
            b.bind(THIS, None, this);
        }
        for parameter in node.field("parameters").parts().chain(node.field("parameter")) {
            self::parameter(b, parameter, expected);
        }
        // Any number of arguments is allowed.
        b.signature(|it| (it.optional, it.is_variadic) = (it.parameters.len(), true));
        match node.field("return_type").or_else(|| node.field("type")) {
            Some(declared) => {
                let result = b.read(declared);
                b.declare_result(result);
            }
            None if expected != UNKNOWN => {
                let result = b.called(expected, &[]);
                b.expect_result(result);
            }
            None => {}
        }
        match node.field("body") {
            Some(body) if body.is("statement_block") => b.read_parts(body),
            body => b.read_result(body),
        };
    })
}

fn parameter(b: &mut Builder<'_>, node: Node<'_>, expected: ExprId) {
    let pattern = node.field("pattern").or_else(|| node.field("name")).or(Some(node));
    b.read_each(node.fields("decorator"));
    let declared = b.read_field(node, "type");
    let default = b.read_as(node.field("value"), declared);
    let declared = if node.field("type").is_some() || node.field("value").is("object") {
        declared
    } else {
        default
    };
    let value = if pattern.is("this") { declared } else { b.parameter(declared, expected) };
    let is_field = node.part("accessibility_modifier").is_some() || node.has_token("readonly");
    match b.enclosing_type() {
        Some(class) if is_field => {
            b.within(class, |b| b.variable(pattern, VALUE, value, 0));
            let this = b.this();
            let field = b.select(this, b.text(pattern), VALUE);
            b.alias(b.text(pattern), field);
        }
        _ => bind(b, pattern, value),
    }
}

/// Reads a JSX element. Its attributes refer to the members of the component's first parameter.
fn element(b: &mut Builder<'_>, node: Node<'_>) {
    let name = node.field("name");
    let is_html = name.is("identifier") && b.text(name).starts_with(char::is_lowercase);
    let properties = if is_html {
        let tag = b.select(EXTERNAL, b.text(name), VALUE);
        b.occurs(name, tag);
        EXTERNAL
    } else {
        let component = b.read(name);
        b.parameter_of(component, 0)
    };
    for attribute in node.fields("attribute") {
        if attribute.is("jsx_attribute") {
            let declared = b.member(properties, attribute.first(), VALUE);
            b.read_as(attribute.parts().nth(1), declared);
        } else {
            b.read(attribute);
        }
    }
}
