//! Ruby. Any file can reopen a class or module, and the only known types are `self` and the results of `new`.

use tree_sitter::Node;

use super::{DEFAULT, Members, Rules};
use crate::SymbolKind::{Class, Constant, Function, Module, Property};
use crate::navigation::builder::{Builder, MaybeNode};
use crate::navigation::model::{EXTERNAL, ExprId, ScopeKind, Space, UNKNOWN};
use crate::navigation::resolver::Meaning;

pub(super) static RULES: Rules = Rules {
    grammars: &["Ruby"],
    extensions: &["rb", "rake", "gemspec"],
    read,
    members: Members::Implicit,
    has_namespaces: true,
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
        "scope_resolution" if node.field("scope").is_none() => b.name(node.field("name"), CONSTANT),
        "scope_resolution" => b.access(node, ("scope", "name"), CONSTANT),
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
        "assignment" | "operator_assignment" => {
            let value = b.read_field(node, "right");
            assign(b, node.field("left"), value);
            value
        }
        "exception_variable" => {
            assign(b, node.first(), UNKNOWN);
            UNKNOWN
        }
        "block" | "do_block" | "lambda" => b.inside(ScopeKind::Block, |b| body(b, node)),
        "method" | "singleton_method" => {
            b.inside(ScopeKind::Block, |b| body(b, node));
            let name = node.field("name");
            b.define(name.first().or(name), Some(Function), METHOD, UNKNOWN);
            UNKNOWN
        }
        "class" | "module" => class(b, node),
        _ => b.read_parts(node),
    }
}

fn body(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    for parameter in node.field("parameters").parts() {
        b.read_field(parameter, "value");
        let names = parameter.parts().filter(|_| parameter.is("destructured_parameter"));
        for name in names
            .chain([parameter.field("name").unwrap_or(parameter)])
            .filter(|it| it.is("identifier"))
        {
            b.variable(name, VARIABLE, UNKNOWN, 0);
        }
    }
    b.read_parts(node.field("body"))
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
        "instance_variable" | "class_variable" if b.enclosing_type().is_some() => {
            b.assign_field(node, Space::FIELD, value)
        }
        "left_assignment_list" | "destructured_left_assignment" | "rest_assignment" => {
            node.parts().for_each(|it| assign(b, Some(it), UNKNOWN))
        }
        _ => _ = b.read(node),
    });
}

fn call(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    let (method, arguments) = (node.field("method"), node.field("arguments"));
    let receiver = node.field("receiver").map(|it| b.read(it));
    let values = b.read_each(arguments.parts());
    b.read_field(node, "block");
    match (receiver, b.text(method)) {
        (Some(class), "new") => return class,
        (Some(of), _) => _ = b.member(of, method, METHOD),
        (None, "include" | "extend" | "prepend") if b.is_in_type() => {
            b.current().bases.extend(values)
        }
        (None, "attr_reader" | "attr_writer" | "attr_accessor") => {
            for symbol in arguments.parts().filter(|it| it.is("simple_symbol")) {
                let Some(name) = b.text(symbol).strip_prefix(':') else { continue };
                let binding = b.bind(name, Some(symbol.start_byte() as u32 + 1), UNKNOWN);
                b.change(Some(binding), |it| (it.kind, it.space) = (Some(Property), METHOD));
            }
        }
        (None, _) => _ = b.name(method, METHOD),
    }
    UNKNOWN
}

fn class(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    let name = node.field("name");
    let kind = if node.is("class") { Class } else { Module };
    b.within(b.scope, |b| {
        b.read_field(name, "scope");
        b.enter_namespace(b.text(name.field("scope")));
        let own = name.field("name").or(name);
        b.define_type(
            own,
            (kind, CONSTANT),
            |b| b.read_each(node.field("superclass").into_iter()),
            |b| {
                b.share(b.text(own));
                b.read_field(node, "body");
            },
        )
    })
}
