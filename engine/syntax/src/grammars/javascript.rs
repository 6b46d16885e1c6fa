//! JavaScript with JSX, and the rules that TypeScript shares with it.

use std::borrow::Cow;

use tree_sitter::Node;

use super::{children, typescript};
use crate::grammar::{Cache, Grammar, Strategy};
use crate::patterns::comments::C_WITH_BACKTICKS;
use crate::patterns::{PLAIN, Syntax, line, margin, member};
use crate::symbols::SymbolKind::{
    self, Class, Constructor, Enum, Field, Function, Interface, Method, Namespace, Type, Variable,
};
use crate::symbols::rules::{Action, Children, NAME, Rule, define};
use crate::symbols::visitor::Visitor;

pub(crate) static GRAMMAR: Grammar = Grammar {
    languages: &["JavaScript"],
    dialects: &[],
    parser: tree_sitter_javascript::LANGUAGE,
    strategy: Strategy::Retry(retry_as_tsx),
    rules: &[SHARED_RULES, RULES],
    fallback: &FALLBACK,
    cache: Cache::new(),
};

const RULES: &[Rule] = &[("field_definition", Action::Handle(field))];

/// Rules that also apply to TypeScript.
pub(super) const SHARED_RULES: &[Rule] = &[
    ("function_declaration", define(Function)),
    ("generator_function_declaration", define(Function)),
    ("class_declaration", define(Class)),
    ("method_definition", Action::Handle(method)),
    ("variable_declarator", Action::Handle(variable)),
    ("assignment_expression", Action::Handle(assignment)),
    ("export_statement", Action::Handle(export)),
    ("pair", Action::Handle(pair)),
    ("arrow_function", Action::Local),
    ("function_expression", Action::Handle(function_expression)),
    ("generator_function", Action::Handle(function_expression)),
    ("class_static_block", Action::Local),
    ("import_statement", Action::Skip),
    ("comment", Action::Skip),
    ("string", Action::Skip),
    ("formal_parameters", Action::Skip),
];

pub(super) const FALLBACK: Syntax = Syntax {
    comments: C_WITH_BACKTICKS,
    name: r"([\w$]+)",
    declarations: &[
        line(Function, r"(?:(?:export|default|declare|async)\s+)*function\s*\*?\s*NAME"),
        line(Class, r"(?:(?:export|default|declare|abstract)\s+)*class\s+NAME"),
        line(Interface, r"(?:(?:export|default|declare)\s+)*interface\s+NAME"),
        line(Enum, r"(?:(?:export|declare|const)\s+)*enum\s+NAME"),
        line(Type, r"(?:(?:export|declare|opaque)\s+)*type\s+NAME\s*(?:<.*>)?\s*[=:]"),
        line(Namespace, r"(?:(?:export|declare)\s+)*(?:namespace|module)\s+NAME\s*\{"),
        line(
            Function,
            r"(?:export\s+)?(?:const|let|var)\s+NAME\s*(?::[^=]*)?=\s*(?:async\s*)?(?:function\b|\(.*=>|\([^)]*$|[\w$]+\s*=>)",
        ),
        margin(Variable, r"(?:(?:export|declare)\s+)*(?:const|let|var)\s+NAME"),
        member(
            Method,
            r"(?:(?:static|async|get|set|public|private|protected|readonly|override)\s+)*\*?\s*(#?[\w$]+)\s*(?:<.*>)?\((?:.*\)[^;]*\{|[^)]*$)",
        ),
    ],
    ..PLAIN
};

/// Retries with the TSX grammar, which parses most of Flow's type annotations.
fn retry_as_tsx(content: &[u8]) -> Option<(&'static Grammar, Cow<'_, [u8]>)> {
    Some((&typescript::TSX, Cow::Borrowed(content)))
}

fn method(visitor: &mut Visitor<'_>, node: Node<'_>) -> Children {
    let name = node.child_by_field_name(NAME).filter(is_literal_key);
    let kind = if visitor.text(name) == b"constructor" { Constructor } else { Method };
    visitor.define(kind, name.map(unquoted), node)
}

fn is_literal_key(key: &Node<'_>) -> bool {
    key.kind() != "computed_property_name"
}

/// Handles a named function passed as an argument: `use(function handle() { … })`. Other function expressions are named
/// after the variable or property that they are assigned to.
fn function_expression(visitor: &mut Visitor<'_>, node: Node<'_>) -> Children {
    let is_argument = node.parent().is_some_and(|parent| parent.kind() == "arguments");
    let name = if is_argument { node.child_by_field_name(NAME) } else { None };
    visitor.define(Function, name, node)
}

pub(super) fn unquoted(name: Node<'_>) -> Node<'_> {
    if name.kind() != "string" {
        return name;
    }
    let content = children(name).find(|child| child.kind() == "string_fragment");
    content.unwrap_or(name)
}

pub(super) fn field(visitor: &mut Visitor<'_>, node: Node<'_>) -> Children {
    let name = node.child_by_field_name(NAME).or_else(|| node.child_by_field_name("property"));
    let Some(name) = name.filter(is_literal_key) else {
        return Children::Visit;
    };
    let kind = match value_kind(node) {
        Some(Function) => Method,
        _ => Field,
    };
    visitor.define(kind, unquoted(name), node)
}

/// Returns the kind of a name whose value is a function or a class.
fn value_kind(node: Node<'_>) -> Option<SymbolKind> {
    let value = node.child_by_field_name("value");
    kind_of_value(value.or_else(|| node.child_by_field_name("right"))?)
}

fn kind_of_value(value: Node<'_>) -> Option<SymbolKind> {
    match value.kind() {
        "arrow_function" | "function_expression" | "generator_function" => Some(Function),
        "class" => Some(Class),
        _ => None,
    }
}

/// Adds a variable. A local variable is added only if its value is a function or a class.
fn variable(visitor: &mut Visitor<'_>, node: Node<'_>) -> Children {
    let Some(name) = node.child_by_field_name(NAME) else {
        return Children::Visit;
    };
    if name.kind() != "identifier" {
        // Destructuring an existing value is like an `import` and defines nothing.
        if !visitor.is_local() && is_initialised_by_call(visitor, node) {
            destructured(visitor, name, node);
        }
        return Children::Visit;
    }
    match value_kind(node) {
        Some(kind) => visitor.define(kind, name, node),
        None if visitor.is_local() => Children::Visit,
        None => visitor.define(Variable, name, node),
    }
}

/// Whether a variable's value is a call other than `require` or `import`.
fn is_initialised_by_call(visitor: &Visitor<'_>, variable: Node<'_>) -> bool {
    let mut value = variable.child_by_field_name("value");
    while let Some(outer) = value
        && matches!(
            outer.kind(),
            "await_expression" | "as_expression" | "satisfies_expression" | "non_null_expression"
        )
    {
        value = children(outer).find(Node::is_named);
    }
    let function = value.and_then(|value| value.child_by_field_name("function"));
    function.is_some_and(|function| !matches!(visitor.text(function), b"require" | b"import"))
}

/// Adds the variables in `{ a, b: c, ...d }` and `[a, [b], c = 1]`.
fn destructured(visitor: &mut Visitor<'_>, pattern: Node<'_>, extent: Node<'_>) {
    let mut patterns = vec![pattern];
    while let Some(pattern) = patterns.pop() {
        match pattern.kind() {
            "identifier" | "shorthand_property_identifier_pattern" => {
                visitor.define_once(Variable, pattern, extent);
            }
            "pair_pattern" => patterns.extend(pattern.child_by_field_name("value")),
            "assignment_pattern" | "object_assignment_pattern" => {
                patterns.extend(pattern.child_by_field_name("left"));
            }
            "object_pattern" | "array_pattern" | "rest_pattern" => {
                patterns.extend(children(pattern).filter(Node::is_named));
            }
            _ => {}
        }
    }
}

/// Handles `export const { a, b } = …`, which defines the names whatever the value is, and `export = class A`.
fn export(visitor: &mut Visitor<'_>, node: Node<'_>) -> Children {
    let declaration = node.child_by_field_name("declaration");
    let variables = declaration.into_iter().flat_map(children);
    for variable in variables.filter(|child| child.kind() == "variable_declarator") {
        if let Some(name) = variable.child_by_field_name(NAME)
            && !visitor.is_local()
            && name.kind() != "identifier"
        {
            destructured(visitor, name, variable);
        }
    }
    let value = children(node).find(|child| kind_of_value(*child).is_some());
    value.map_or(Children::Visit, |value| define_named_expression(visitor, value, node))
}

/// Adds a function or class with the name in its expression: `module.exports = class Name`.
fn define_named_expression(
    visitor: &mut Visitor<'_>,
    value: Node<'_>,
    extent: Node<'_>,
) -> Children {
    match (kind_of_value(value), value.child_by_field_name(NAME)) {
        (Some(kind), Some(name)) => visitor.define(kind, name, extent),
        _ => Children::Visit,
    }
}

/// Handles `exports.name = …` and `object.name = function …`.
fn assignment(visitor: &mut Visitor<'_>, node: Node<'_>) -> Children {
    let fields = (node.child_by_field_name("left"), node.child_by_field_name("right"));
    let (Some(left), Some(right)) = fields else {
        return Children::Visit;
    };
    if is_exports(visitor, left) {
        return define_named_expression(visitor, right, node);
    }
    if left.kind() != "member_expression" {
        return Children::Visit;
    }
    let Some(name) = left.child_by_field_name("property") else {
        return Children::Visit;
    };
    let Some(kind) = final_value(node).and_then(kind_of_value) else {
        return exported_value(visitor, node, left, name);
    };
    let next = match (owner(visitor, left), kind) {
        (Some(owner), Function) => visitor.define_method_of(owner, name, node),
        _ => visitor.define(kind, name, node),
    };
    // In `object.a = object.b = function …`, `b` is not a member of `a`.
    if right.kind() == "assignment_expression" { Children::Visit } else { next }
}

fn is_exports(visitor: &Visitor<'_>, node: Node<'_>) -> bool {
    matches!(node.kind(), "identifier" | "member_expression")
        && matches!(visitor.text(node), b"exports" | b"module.exports")
}

/// Limit on the length of a chain such as `a = b = c = value`.
const MAX_ASSIGNMENTS: usize = 8;

/// Handles `exports.name = value`, except `exports.name = name` and placeholders such as `undefined`.
fn exported_value(
    visitor: &mut Visitor<'_>,
    node: Node<'_>,
    left: Node<'_>,
    name: Node<'_>,
) -> Children {
    let object = left.child_by_field_name("object");
    if visitor.is_local() || !object.is_some_and(|object| is_exports(visitor, object)) {
        return Children::Visit;
    }
    let value = visitor.text(final_value(node));
    if value == visitor.text(name) || matches!(value, b"undefined" | b"void 0") {
        return Children::Visit;
    }
    let next = visitor.define_once(Variable, name, node);
    match assigned(&node) {
        // In `exports.a = exports.b = value`, `b` is not a member of `a`.
        Some(next) if next.kind() == "assignment_expression" => Children::Visit,
        _ => next,
    }
}

/// Returns the right side of a node that is an assignment.
fn assigned<'t>(node: &Node<'t>) -> Option<Node<'t>> {
    if node.kind() == "assignment_expression" { node.child_by_field_name("right") } else { None }
}

/// Returns `value` in `a = b = value`.
fn final_value(assignment: Node<'_>) -> Option<Node<'_>> {
    std::iter::successors(assigned(&assignment), assigned).take(MAX_ASSIGNMENTS).last()
}

/// Objects whose members are used without a qualifier.
const GLOBAL_OBJECTS: [&[u8]; 3] = [b"window", b"global", b"globalThis"];

/// Returns `Owner` in `Owner.name`, `outer.Owner.name` and `Owner.prototype.name`. Exports and globals have no owner.
fn owner<'t>(visitor: &Visitor<'_>, member: Node<'t>) -> Option<Node<'t>> {
    let mut object = member.child_by_field_name("object")?;
    if visitor.text(object.child_by_field_name("property")) == b"prototype" {
        object = object.child_by_field_name("object")?;
    }
    if is_exports(visitor, object) || GLOBAL_OBJECTS.contains(&visitor.text(object)) {
        return None;
    }
    if object.kind() == "identifier" {
        Some(object)
    } else {
        object.child_by_field_name("property")
    }
}

/// Handles `name: function …` in an object.
fn pair(visitor: &mut Visitor<'_>, node: Node<'_>) -> Children {
    match (node.child_by_field_name("key").filter(is_literal_key), value_kind(node)) {
        (Some(key), Some(Function)) => visitor.define(Method, unquoted(key), node),
        _ => Children::Visit,
    }
}
