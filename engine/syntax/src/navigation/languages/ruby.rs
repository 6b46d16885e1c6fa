//! Ruby. Any file can reopen a class or module, and the only known types are `self` and the results of `new`.

use tree_sitter::Node;

use super::{DEFAULT, Members, Rules};
use crate::SymbolKind::{self, Class, Constant, Function, Method, Module, Property};
use crate::grammars::ruby::created_type;
use crate::navigation::builder::{Builder, MaybeNode};
use crate::navigation::model::{EXTERNAL, ExprId, ROOT, ScopeKind, Space, UNKNOWN};
use crate::navigation::resolver::Meaning;

pub(super) static RULES: Rules = Rules {
    grammars: &["Ruby"],
    extensions: &["rb", "rake", "gemspec"],
    read,
    members: Members::Innermost,
    constructor: Some("initialize"),
    has_namespaces: true,
    // A class and its instances are not told apart, and can both have a method of one name.
    has_overloads: true,
    // A module can call the methods of the classes that include it.
    global: |_, _, query| {
        if query.space == CONSTANT { Meaning::External } else { Meaning::Unknown }
    },
    ..DEFAULT
};

const CONSTANT: Space = Space::TYPE;
const VARIABLE: Space = Space::VALUE;
const METHOD: Space = Space::CALL;

fn read(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    match node.kind() {
        "identifier" => b.name(node, VARIABLE | METHOD),
        "constant" => b.name(node, CONSTANT),
        "scope_resolution" if node.field("scope").is_none() => {
            let top = b.package("");
            b.member(top, node.field("name"), CONSTANT)
        }
        "scope_resolution" => b.access(node, "scope", "name", CONSTANT),
        "self" => b.this(),
        "instance_variable" | "class_variable" => {
            let this = b.this();
            b.member(this, node, Space::FIELD)
        }
        "string" | "integer" | "array" | "hash" => {
            b.read_parts(node);
            EXTERNAL
        }
        "call" => call(b, node),
        "parenthesized_statements" | "superclass" => b.read_last(node),
        "assignment" | "operator_assignment" => assignment(b, node),
        "exception_variable" => {
            assign(b, node.first(), UNKNOWN);
            UNKNOWN
        }
        "block" | "do_block" | "lambda" => b.inside(ScopeKind::Block, |b| body(b, node)),
        "method" | "singleton_method" => {
            let value = b.function(|b| _ = body(b, node));
            let name = node.field("name");
            b.define(name.first().or(name), Some(Function), METHOD, value);
            UNKNOWN
        }
        "alias" => {
            alias(b, node.field("name"), node.field("alias"));
            UNKNOWN
        }
        "for" => {
            assign(b, node.field("pattern"), UNKNOWN);
            b.read_rest(node, &[node.field("pattern")]);
            UNKNOWN
        }
        "class" | "module" => class(b, node),
        _ => b.read_parts(node),
    }
}

fn body(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    for parameter in node.field("parameters").parts() {
        b.read_field(parameter, "value");
        let is_keyword = parameter.is("keyword_parameter");
        let space = if is_keyword { VARIABLE | Space::KEYWORD } else { VARIABLE };
        if parameter.is("destructured_parameter") {
            for name in parameter.parts().filter(|it| it.is("identifier")) {
                b.variable(name, space, UNKNOWN, 0);
            }
        }
        let name = parameter.field("name").unwrap_or(parameter);
        if name.is("identifier") {
            b.variable(name, space, UNKNOWN, 0);
        }
    }
    b.read_parts(node.field("body"))
}

/// Reads an assignment. `Name = Struct.new(:a) do … end` and its like define a type, whose body is the block.
fn assignment(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    let left = node.field("left");
    let right = node.field("right");
    let receiver = right.field("receiver");
    let kind = created_type(b.text(receiver).as_bytes(), b.text(right.field("method")).as_bytes());
    if let Some(kind) = kind
        && (left.is("constant") || left.is("scope_resolution"))
    {
        b.read(receiver);
        let arguments = right.field("arguments");
        let bases = b.read_each(arguments.parts().filter(|it| !it.is("simple_symbol")));
        return define_class(b, left, kind, bases, |b| {
            arguments.parts().for_each(|it| define_symbol(b, Some(it), Property, UNKNOWN));
            b.read_field(right.field("block"), "body");
        });
    }
    let value = b.read(right);
    assign(b, left, value);
    value
}

fn assign(b: &mut Builder<'_>, target: Option<Node<'_>>, value: ExprId) {
    let Some(node) = target else { return };
    b.nested(|b| match node.kind() {
        "identifier" => {
            let blocks = b
                .file
                .enclosing(b.scope)
                .take_while(|&it| b.file.scope(it).kind == ScopeKind::Block);
            let scope = blocks
                .filter(|&it| b.declared_in(it, b.text(node)).is_some())
                .min()
                .unwrap_or(b.scope);
            b.within(scope, |b| b.assign(node, VARIABLE, value));
        }
        "constant" => _ = b.define(node, Some(Constant), CONSTANT, value),
        "scope_resolution" => b.within(b.scope, |b| {
            enter_owner(b, Some(node));
            b.define(node.field("name"), Some(Constant), CONSTANT, value);
        }),
        "instance_variable" | "class_variable" if b.enclosing_type().is_some() => {
            b.assign_field(node, Space::FIELD, value)
        }
        "left_assignment_list" | "destructured_left_assignment" | "rest_assignment" => {
            node.parts().for_each(|it| assign(b, Some(it), UNKNOWN))
        }
        _ => _ = b.read(node),
    });
}

fn class(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    let kind = if node.is("class") { Class } else { Module };
    let bases = b.read_each(node.field("superclass").into_iter());
    define_class(b, node.field("name"), kind, bases, |b| _ = b.read_field(node, "body"))
}

fn define_class(
    b: &mut Builder<'_>,
    name: Option<Node<'_>>,
    kind: SymbolKind,
    bases: Vec<ExprId>,
    read_body: impl FnOnce(&mut Builder<'_>),
) -> ExprId {
    b.within(b.scope, |b| {
        enter_owner(b, name);
        let own = name.field("name").or(name);
        b.define_type(
            own,
            kind,
            CONSTANT,
            |_| bases,
            |b| {
                b.share(b.text(own));
                read_body(b);
            },
        )
    })
}

/// Enters the module that gets the constant `A::B` or `::B`.
fn enter_owner(b: &mut Builder<'_>, name: Option<Node<'_>>) {
    b.read_field(name, "scope");
    if b.text(name).starts_with("::") {
        b.scope = ROOT;
    }
    b.enter_namespace(b.text(name.field("scope")));
}

fn call(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    let method = node.field("method");
    let arguments = node.field("arguments");
    let receiver = node.field("receiver").map(|it| b.read(it));
    let callee = match (receiver, b.text(method)) {
        (Some(class), "new") => class,
        (Some(of), _) => b.member(of, method, METHOD),
        (None, "include" | "extend" | "prepend") if b.is_in_type() => {
            // The module that is included last is searched first, and the superclass after all of them.
            let modules = b.read_each(arguments.parts());
            b.current().bases.splice(..0, modules);
            return UNKNOWN;
        }
        (None, "attr" | "attr_reader" | "attr_writer" | "attr_accessor") => {
            arguments.parts().for_each(|it| define_symbol(b, Some(it), Property, UNKNOWN));
            UNKNOWN
        }
        (None, "alias_method") => {
            alias(b, arguments.first(), arguments.parts().nth(1));
            UNKNOWN
        }
        (None, _) => b.name(method, METHOD),
    };
    for argument in arguments.parts() {
        match argument.field("key").filter(|it| it.is("hash_key_symbol")) {
            Some(key) => b.argument(callee, 0, Some(key), argument.field("value")),
            None => b.read(argument),
        };
    }
    b.read_field(node, "block");
    if b.text(method) == "new" { callee } else { UNKNOWN }
}

/// Returns the name in `:name` or `name`, and its start.
fn symbol<'a>(b: &Builder<'a>, node: Option<Node<'_>>) -> Option<(&'a str, u32)> {
    let node = node.filter(|it| it.is("simple_symbol") || it.is("identifier"))?;
    let name = Some(b.text(node).trim_start_matches(':')).filter(|it| !it.is_empty())?;
    Some((name, (node.end_byte() - name.len()) as u32))
}

fn define_symbol(b: &mut Builder<'_>, node: Option<Node<'_>>, kind: SymbolKind, value: ExprId) {
    // In a call, a name without a colon is a variable.
    let is_literal = node.is("simple_symbol") || kind == Method;
    if is_literal && let Some((name, start)) = symbol(b, node) {
        let binding = b.bind(name, Some(start), value);
        b.change(Some(binding), |it| (it.kind, it.space) = (Some(kind), METHOD));
    }
}

fn alias(b: &mut Builder<'_>, new: Option<Node<'_>>, old: Option<Node<'_>>) {
    if b.is_local() {
        return;
    }
    let Some((name, start)) = symbol(b, old) else { return };
    let expr = b.name_at(name, start, METHOD);
    define_symbol(b, new, Method, expr);
}
