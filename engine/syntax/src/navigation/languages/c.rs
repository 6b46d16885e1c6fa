//! C and C++. Macros are not expanded. Definitions in included headers are preferred to others of the same name.

use std::borrow::Cow;
use std::sync::LazyLock;

use regex::bytes::Regex;
use tree_sitter::Node;

use super::{DEFAULT, Members, Reach, Rules};
use crate::SymbolKind::{Class, Enum, EnumMember, Function, Macro, Struct, Type, Union};
use crate::navigation::builder::{Builder, MaybeNode};
use crate::navigation::files::extension;
use crate::navigation::model::{
    BindingId, EXTERNAL, Expr, ExprId, INDEX, ITEM, ROOT, Role, ScopeKind, Space, UNKNOWN,
};

pub(super) static RULES: Rules = Rules {
    grammars: &["C++", "C"],
    extensions: &[
        "c", "h", "cc", "cpp", "cxx", "hh", "hpp", "hxx", "inl", "ipp", "cu", "cuh", "m", "mm",
    ],
    read,
    prelude: include_str!("../preludes/cpp.txt"),
    members: Members::Implicit,
    extensions_reach: Reach::Repository,
    has_namespaces: true,
    has_overloads: true,
    has_all_symbols: true,
    // Lower than the default: C files are large, and hundreds of them define the same fields.
    guessed_files: 4,
    prepare: blank_annotations,
    // A macro can open a namespace, and a header can have `using namespace`.
    global: |resolver, from, query| resolver.in_any_namespace(from, query),
    // A `static` function in a header belongs to every file that includes it.
    shares_private: |user, owner| {
        user == owner || !matches!(extension(&owner.path), "c" | "cc" | "cpp" | "cxx")
    },
    ..DEFAULT
};

const TYPE: Space = Space::TYPE;
const VALUE: Space = Space::VALUE;
/// Labels have a namespace of their own, and no other name of C is in this one.
const LABEL: Space = Space::FIELD;
/// Limit on the headers of one file that are searched first.
const MAX_INCLUDES: usize = 64;

/// Blanks the usual macros that stand for attributes, which the grammars cannot parse.
fn blank_annotations(content: &[u8]) -> Cow<'_, [u8]> {
    static ANNOTATION: LazyLock<Option<Regex>> = LazyLock::new(|| {
        let alternatives = [
            r"^[ \t]*#.*",
            r"\b(?:class|struct)\s+([A-Z][A-Z0-9_]+(?:\([^()\n]*\))?)\s+\w+\s*(?:final\b|\{|:[^:])",
            r"\b([A-Z_]*(?:GUARDED_BY|LOCKS_REQUIRED|LOCKS_EXCLUDED)\([^()\n]*\))",
            r"\b([A-Z][A-Z0-9_]*_(?:API|EXPORT|INLINE)|asmlinkage|noinline|notrace)[ \t]+\w",
            // A calling convention, as in `void (WINAPI *name)(int)`.
            r"\([ \t]*([A-Z][A-Z0-9_]+|_+[a-z]+)[ \t]*\*[ \t]*\w+[ \t]*\)\s*\(",
            // A macro around the result type, as in `EXPORT(int) name(void)`.
            r"^(?:extern[ \t]+)?([A-Z][A-Z0-9_]+\()[\w \t*]+(\))\s+\w*[a-z]\w*[ \t]*\(",
            r"\b(__(?:always_inline|cold|exit|force|init|initconst|initdata|iomem|maybe_unused|must_check|packed|percpu|rcu|read_mostly|ro_after_init|sched|user|weak))\b",
        ];
        Regex::new(&format!("(?m-u){}", alternatives.join("|"))).ok()
    });
    let mut text = Cow::Borrowed(content);
    for found in ANNOTATION.iter().flat_map(|it| it.captures_iter(content)) {
        for annotation in found.iter().skip(1).flatten() {
            text.to_mut()[annotation.range()].fill(b' ');
        }
    }
    text
}

fn read(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    match node.kind() {
        "identifier" => name(b, None, Some(node), VALUE | TYPE),
        "type_identifier" | "namespace_identifier" | "template_type" => {
            name(b, None, Some(node), TYPE)
        }
        "qualified_identifier" | "template_function" => name(b, None, Some(node), VALUE | TYPE),
        "this" => {
            let this = b.this();
            if b.file.scope(b.function_scope()).is_const { b.add(Expr::Const(this)) } else { this }
        }
        "primitive_type" | "sized_type_specifier" => {
            b.primitive(b.text(node).split(' ').next().unwrap_or_default())
        }
        "number_literal" if !b.text(node).contains('.') => b.primitive("int"),
        "number_literal" if b.text(node).ends_with(['f', 'F']) => b.primitive("float"),
        "number_literal" => b.primitive("double"),
        // Pointers are not told apart from their targets.
        "string_literal" | "char_literal" => b.primitive("char"),
        "true" | "false" => b.primitive("bool"),
        "field_expression" => {
            let of = b.read_field(node, "argument");
            name(b, Some(of), node.field("field"), VALUE)
        }
        "call_expression" => {
            let callee = b.read_field(node, "function");
            b.counted_call(callee, node.field("arguments"))
        }
        "parenthesized_expression"
        | "pointer_expression"
        | "conditional_expression"
        | "trailing_return_type"
        | "update_expression" => b.read_last(node),
        "subscript_expression" => {
            let of = b.read_each(node.parts()).first().copied().unwrap_or(UNKNOWN);
            let element = b.operator(of, INDEX);
            b.or(element, of)
        }
        "cast_expression"
        | "new_expression"
        | "type_descriptor"
        | "compound_literal_expression" => {
            let declared = declared_type(b, node);
            for part in node.parts().filter(|it| Some(*it) != node.field("type")) {
                b.read_as(part, declared);
            }
            declared
        }
        "initializer_list" => initializers(b, node),
        "field_initializer" => {
            let this = b.this();
            b.member(this, node.part("field_identifier"), VALUE | TYPE);
            b.read_parts(node)
        }
        "struct_specifier" | "class_specifier" | "union_specifier" | "enum_specifier" => {
            specifier(b, node)
        }
        "lambda_expression" => {
            b.read_field(node, "captures");
            function(b, node.field("declarator"), UNKNOWN, Some(node))
        }
        "compound_statement" | "for_statement" | "if_statement" | "while_statement"
        | "catch_clause" => {
            b.read_block(node);
            UNKNOWN
        }
        _ => {
            statement(b, node);
            UNKNOWN
        }
    }
}

fn statement(b: &mut Builder<'_>, node: Node<'_>) {
    match node.kind() {
        "preproc_include" if b.file.includes.len() < MAX_INCLUDES => {
            let path = b.unquoted(node.field("path")).trim_start_matches(['.', '/']);
            b.file.includes.push(path.to_owned());
        }
        "preproc_def" | "preproc_function_def" => {
            b.within(ROOT, |b| b.define(node.field("name"), Some(Macro), VALUE | TYPE, UNKNOWN));
        }
        "declaration"
        | "field_declaration"
        | "function_definition"
        | "type_definition"
        | "parameter_declaration" => {
            let declared = declared_type(b, node);
            node.fields("declarator").for_each(|it| declare(b, node, it, declared));
            b.read_each(node.fields("default_value").chain(node.part("bitfield_clause")));
            // The members of an anonymous struct or union belong to the type around it.
            let is_anonymous =
                node.field("declarator").is_none() && node.field("type").field("name").is_none();
            if is_anonymous
                && node.field("type").field("body").is("field_declaration_list")
                && b.is_in_type()
            {
                b.current().bases.push(declared);
            }
        }
        "enumerator" => {
            b.read_field(node, "value");
            b.define(node.field("name"), Some(EnumMember), VALUE, EXTERNAL);
        }
        "for_range_loop" => b.inside(ScopeKind::Block, |b| {
            let declared = b.read_field(node, "type");
            let of = b.read_field(node, "right");
            let element = b.operator(of, ITEM);
            let value = b.or(declared, element);
            node.fields("declarator").for_each(|it| declare(b, node, it, value));
            b.read_field(node, "body");
        }),
        "alias_declaration" => {
            _ = b.define_generic(node.field("name"), Type, TYPE, |b| {
                template_parameters(b, node);
                b.read_field(node, "type")
            })
        }
        "namespace_definition" => b.within(b.scope, |b| {
            // The members of an inline namespace also belong to the namespace around it.
            let outer = b.scope;
            b.enter_namespace(b.text(node.field("name")));
            if node.has_token("inline") {
                let inner = b.add(Expr::Object(b.scope));
                b.within(outer, |b| b.current().globs.push(inner));
            }
            b.read_field(node, "body");
        }),
        "using_declaration" if node.has_token("namespace") => {
            let namespace = b.package(&b.text(node.first()).replace("::", "."));
            b.current().globs.push(namespace);
        }
        "namespace_alias_definition" => {
            let namespace =
                b.package(b.text(node.parts().last()).replace("::", ".").trim_start_matches('.'));
            b.alias(b.text(node.field("name")), namespace);
        }
        "using_declaration" if node.has_token("enum") => {
            let members = name(b, None, node.first(), TYPE);
            b.current().globs.push(members);
        }
        "labeled_statement" => {
            let label = node.field("label");
            b.within(b.function_scope(), |b| b.define(label, None, LABEL, UNKNOWN));
            b.read_rest(node, &[label]);
        }
        "goto_statement" => _ = b.name(node.field("label"), LABEL),
        "using_declaration" => {
            let value = b.read(node.first());
            b.alias(b.text(node.first()).rsplit(':').next().unwrap_or_default(), value);
        }
        "template_parameter_list" | "friend_declaration" => {}
        "return_statement" => _ = b.read_result(node.first()),
        _ => _ = b.read_parts(node),
    }
}

fn is_const(node: Option<Node<'_>>) -> bool {
    node.parts().any(|it| it.is("type_qualifier") && it.has_token("const"))
}

fn declared_type(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    let declared = b.read_field(node, "type");
    if declared != UNKNOWN && is_const(Some(node)) {
        b.add(Expr::Const(declared))
    } else {
        declared
    }
}

/// Reads a name with its qualifiers and template arguments, as a member of `of` if there is one.
fn name(b: &mut Builder<'_>, of: Option<ExprId>, node: Option<Node<'_>>, space: Space) -> ExprId {
    b.nested(|b| match (node.map_or("", |it| it.kind()), of) {
        ("qualified_identifier", _) => {
            let outer = match node.field("scope") {
                Some(scope) => name(b, of, Some(scope), TYPE),
                None => b.package(""),
            };
            name(b, Some(outer), node.field("name"), space)
        }
        ("template_type" | "template_function" | "template_method", _) => {
            let is_cast = b.text(node.field("name")).ends_with("_cast");
            let generic = name(b, of, node.field("name"), space);
            let arguments = b.read_each(node.field("arguments").parts());
            if is_cast {
                arguments.first().copied().unwrap_or(UNKNOWN)
            } else {
                b.apply(generic, &arguments)
            }
        }
        (kind, _) if !kind.ends_with("identifier") => b.read(node),
        (_, Some(of)) => b.member(of, node, space),
        (_, None) => b.name(node, space),
    })
}

/// Reads an initialiser list. An array is modelled by its element type, so a nested list has the type of the outer one.
fn initializers(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    let of = b.expected(node);
    for part in node.parts() {
        let field = part.fields("designator").fold(of, |of, designator| match designator.kind() {
            "field_designator" => b.member(of, designator.first(), VALUE),
            _ => {
                b.read(designator);
                of
            }
        });
        b.read_as(
            if part.is("initializer_pair") { part.field("value") } else { Some(part) },
            field,
        );
    }
    UNKNOWN
}

fn template_parameters(b: &mut Builder<'_>, node: Node<'_>) {
    // Check the text first, because `prev_named_sibling` is slow: it descends from the root of the tree.
    if !b.follows(node, b'>') {
        return;
    }
    let template = node.prev_named_sibling().filter(|it| it.is("template_parameter_list"));
    for parameter in template.parts() {
        b.read(parameter.field("type").or_else(|| parameter.field("default_type")));
        b.type_parameter(
            parameter.field("declarator").or_else(|| parameter.part("type_identifier")),
            UNKNOWN,
        );
    }
}

fn specifier(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    let own = node.field("name");
    let space = TYPE | Space::TAG;
    let Some(body) = node.field("body") else { return name(b, None, own, Space::TAG) };
    let own = std::iter::successors(own, |it| it.field("name")).last();
    let kind = match node.kind() {
        "struct_specifier" => Struct,
        "class_specifier" => Class,
        "union_specifier" => Union,
        _ => Enum,
    };
    if kind == Enum && !node.has_token("class") && !node.has_token("struct") {
        b.read_parts(body);
        let outer = b.add(Expr::Object(b.scope));
        b.define(own, Some(Enum), space, outer);
        return EXTERNAL;
    }
    let head = |b: &mut Builder<'_>| {
        template_parameters(b, node);
        b.read_each(node.part("base_class_clause").parts().filter(|it| !it.is("access_specifier")))
    };
    b.define_type(own, kind, space, head, |b| {
        b.read_parts(body);
    })
}

fn inner<'t>(declarator: &Node<'t>) -> Option<Node<'t>> {
    if !declarator.kind().ends_with("declarator") {
        return None;
    }
    declarator.field("declarator").or_else(|| declarator.first())
}

/// Defines the name in one declarator of the declaration `node`.
fn declare(b: &mut Builder<'_>, node: Node<'_>, declarator: Node<'_>, declared: ExprId) {
    let layers: Vec<_> = std::iter::successors(Some(declarator), inner).collect();
    let own = layers.last().copied().filter(|it| !it.is("parameter_list"));
    let signature = layers.iter().rev().find(|it| it.is("function_declarator")).copied();
    b.read_each(layers.iter().filter_map(|it| it.field("size")));
    if signature.is_some() && signature.field("declarator") == own && !node.is("type_definition") {
        return define_function(b, node, own, signature, declared);
    }
    let initial = b.read_initial(declarator.field("value"), declared);
    let value = if signature.is_some() { function(b, signature, declared, None) } else { initial };
    if !own.is_some_and(|it| it.kind().ends_with("identifier")) || own.is("qualified_identifier") {
        b.read(own);
    } else if node.is("type_definition") {
        // After `typedef struct name { … } name`, only `struct name` means the tag.
        let tag =
            b.declared(b.text(own)).filter(|&it| b.file.binding(it).space == TYPE | Space::TAG);
        b.change(tag, |it| it.space = Space::TAG);
        b.define(own, Some(Type), TYPE, value);
    } else {
        let binding = b.variable(own, VALUE, value, declarator.start_byte());
        set_storage(b, node, binding);
    }
}

fn set_storage(b: &mut Builder<'_>, node: Node<'_>, binding: Option<BindingId>) {
    let storage = b.text(node.part("storage_class_specifier"));
    let is_private = storage == "static" && !b.is_in_type();
    b.change(binding, |it| it.is_private = is_private);
    if storage == "extern" && node.field("body").is_none() {
        b.set_role(binding, Role::Declaration);
    }
}

fn define_function(
    b: &mut Builder<'_>,
    node: Node<'_>,
    own: Option<Node<'_>>,
    signature: Option<Node<'_>>,
    result: ExprId,
) {
    b.within(b.scope, |b| {
        let mut own = own;
        let mut class = None;
        while own.is("qualified_identifier") {
            class = own.field("scope").map(|scope| name(b, class, Some(scope), TYPE));
            own = own.field("name");
        }
        if let Some(class) = class {
            b.enter(ScopeKind::Extension(class));
        }
        // A function without a type is a constructor or a macro. GoogleTest's macros define a method of the fixture in
        // their first argument.
        if matches!(b.text(own), "TEST_F" | "TEST_P") {
            let fixture =
                b.lookup(b.text(signature.field("parameters").first()), TYPE, node.start_byte());
            b.enter(ScopeKind::Extension(fixture));
        }
        let value = function(b, signature, result, Some(node));
        if node.field("type").is_none() {
            b.name(own.filter(|it| it.is("identifier")), TYPE);
        } else if own.is_some_and(|it| it.kind().ends_with("identifier")) {
            let binding = b.define(own, Some(Function), VALUE, value);
            if node.field("body").is_none() {
                b.set_role(binding, Role::Declaration);
            }
            set_storage(b, node, binding);
        }
    });
}

fn function(
    b: &mut Builder<'_>,
    signature: Option<Node<'_>>,
    result: ExprId,
    definition: Option<Node<'_>>,
) -> ExprId {
    b.function(|b| {
        definition
            .into_iter()
            .filter(|it| it.is("function_definition"))
            .for_each(|it| template_parameters(b, it));
        b.current().is_const = is_const(signature);
        let list = signature.field("parameters");
        for parameter in list.parts() {
            if b.text(parameter) == "void" || parameter.is("variadic_parameter") {
                continue;
            }
            let declared = declared_type(b, parameter);
            b.parameter(declared, UNKNOWN);
            parameter
                .fields("declarator")
                .for_each(|it| b.nested(|b| declare(b, parameter, it, declared)));
            b.read_field(parameter, "default_value");
            b.signature(|it| {
                it.optional += usize::from(parameter.is("optional_parameter_declaration"))
            });
        }
        let is_variadic =
            list.has_token("...") || list.parts().any(|it| it.kind().starts_with("variadic"));
        b.signature(|it| it.is_variadic = is_variadic);
        let trailing = b.read(signature.part("trailing_return_type"));
        let result = b.or(trailing, result);
        b.declare_result(result);
        b.read(definition.part("field_initializer_list"));
        b.read_field(definition, "body");
    })
}
