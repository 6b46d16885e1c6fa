//! Reads the scopes, bindings and expressions of Kotlin, which shares packages with Java.

use tree_sitter::Node;

use super::{DEFAULT, Members, Rules};
use crate::SymbolKind::{Class, Enum, EnumMember, Function, Interface, Object, Type};
use crate::navigation::builder::{Builder, MaybeNode};
use crate::navigation::model::{
    EXTERNAL, Expr, ExprId, INDEX, ITEM, LAST, RECEIVER, ScopeId, ScopeKind, Space, UNKNOWN,
};
use crate::navigation::resolver::Meaning;

pub(super) static RULES: Rules = Rules {
    grammars: &["Kotlin"],
    extensions: super::JVM_EXTENSIONS,
    read,
    prelude: include_str!("../preludes/kotlin.txt"),
    members: Members::Implicit,
    has_namespaces: true,
    has_overloads: true,
    has_extension_functions: true,
    // A lambda can have a receiver, whose members are visible in it.
    global: |_, _, query| {
        if query.name.starts_with(char::is_uppercase) {
            Meaning::External
        } else {
            Meaning::Unknown
        }
    },
    package_member: super::java::package_member,
    module_name: super::java::module_name,
    ..DEFAULT
};

const TYPE: Space = Space::TYPE;
const VALUE: Space = Space::VALUE;
/// Common functions of the standard library whose lambdas have no receiver.
const PLAIN_LAMBDAS: &str = "all any associate associateBy associateWith check count filter filterNot find first \
    firstOrNull flatMap fold forEach forEachIndexed getOrElse getOrPut groupBy indexOfFirst joinToString last lazy map \
    mapIndexed mapNotNull mapValues none onEach repeat require sortedBy sumOf synchronized";

fn read(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    match node.kind() {
        "identifier" if matches!(b.text(node), "true" | "false") => b.primitive("Boolean"),
        "identifier" | "navigation_expression" => name(b, node, VALUE | TYPE),
        "this_expression" => this(b, node.first()),
        "super_expression" => match node.part("user_type") {
            Some(base) => b.read(base),
            None => {
                let class = b
                    .file
                    .enclosing(b.scope)
                    .map(|it| b.file.scope(it))
                    .find(|it| it.kind == ScopeKind::Type);
                let bases = class.map(|it| it.bases.clone()).unwrap_or_default();
                b.union(bases)
            }
        },
        "callable_reference" => match node.parts().collect::<Vec<_>>()[..] {
            [own] => b.name(own, Space::ANY),
            [of, own] => {
                let of = b.read(of);
                b.member(of, own, VALUE | Space::CALL)
            }
            _ => b.read_parts(node),
        },
        "infix_expression" => {
            let of = b.read(node.first());
            let callee = b.member(of, node.parts().nth(1), Space::CALL);
            b.count_arguments(callee, 1);
            let argument = b.argument(callee, 0, None, node.parts().nth(2));
            b.called(callee, &[argument])
        }
        "constructor_invocation" => {
            let class = b.read(node.first());
            arguments(b, class, node.part("value_arguments"));
            class
        }
        "string_literal" | "multiline_string_literal" => string(b, node),
        "character_literal" => b.primitive("Char"),
        "number_literal" => b.primitive("Int"),
        "float_literal" if b.text(node).ends_with(['f', 'F']) => b.primitive("Float"),
        "float_literal" => b.primitive("Double"),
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
        | "property_delegate"
        | "delegation_specifier" => b.read_last(node),
        "explicit_delegation" | "binary_expression" => {
            b.read_each(node.parts()).first().copied().unwrap_or(UNKNOWN)
        }
        "index_expression" => {
            let of = b.read_each(node.parts()).first().copied().unwrap_or(UNKNOWN);
            b.operator(of, INDEX)
        }
        "is_expression" => {
            b.read_field(node, "left");
            let tested = b.read_field(node, "right");
            smart_cast(b, node.field("left"), tested);
            b.primitive("Boolean")
        }
        "when_expression" => {
            let subject = node.part("when_subject");
            b.read(subject);
            for entry in node.parts().filter(|it| Some(*it) != subject) {
                for part in entry.parts() {
                    if part.is("type_test") {
                        let tested = b.read_last(part);
                        smart_cast(b, subject.first(), tested);
                    } else {
                        b.read(part);
                    }
                }
            }
            UNKNOWN
        }
        "call_expression" => call(b, node),
        "function_type" => b.function(|b| {
            let parameters =
                b.read_each(node.part("function_type_parameters").parts().map(|it| {
                    if it.is("parameter") { it.parts().last().unwrap_or(it) } else { it }
                }));
            let receiver = node.first().filter(is_type).map(|it| b.read(it));
            let result = b.read(node.parts().last());
            b.signature(|it| {
                (it.receiver, it.parameters, it.result) = (receiver, parameters, result)
            });
        }),
        "lambda_literal" => lambda(b, node),
        "anonymous_function" => function(b, node),
        "object_literal" => {
            let bases = b.read_each(node.part("delegation_specifiers").parts());
            b.object(bases, |b| _ = b.read(node.part("class_body")))
        }
        "block" => b.read_block(node),
        _ => {
            b.hiding(is_private(b, node), |b| declaration(b, node));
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
        "companion_object" => {
            let this = b.this();
            if b.define(node.field("name"), Some(Object), TYPE, this).is_none() {
                name_companion(b);
            }
            let bases = b.read_each(node.part("delegation_specifiers").parts());
            b.current().bases.extend(bases);
            b.read(node.part("class_body"));
        }
        "enum_entry" => {
            let this = b.this();
            b.define(node.part("identifier"), Some(EnumMember), VALUE, this);
            arguments(b, this, node.part("value_arguments"));
            b.object(vec![this], |b| _ = b.read(node.part("class_body")));
        }
        "type_alias" => {
            _ = b.define_generic(node.field("type"), Type, TYPE, |b| {
                type_parameters(b, node);
                b.read(node.parts().last())
            })
        }
        "function_declaration" => {
            let own = node.field("name");
            let (generics, receiver, value) = with_receiver(b, node, own, |b| function(b, node));
            let binding = b.define(own, Some(Function), Space::CALL, value);
            b.change(binding, |it| (it.generics, it.receiver) = (Some(generics), receiver));
        }
        "secondary_constructor" => {
            let value = function(b, node);
            b.constructor(value);
        }
        "constructor_delegation_call" => {
            let class = if node.has_token("this") { b.this() } else { b.base() };
            arguments(b, class, node.part("value_arguments"));
        }
        "property_declaration" | "when_subject" => property(b, node, b.scope),
        "setter" => b.inside(ScopeKind::Block, |b| {
            bind(b, Some(node), VALUE, UNKNOWN, 0);
            b.read(node.part("function_body"));
        }),
        "for_statement" => b.inside(ScopeKind::Block, |b| {
            let mut parts =
                node.parts().skip_while(|it| !it.kind().ends_with("variable_declaration"));
            let variable = parts.next();
            let source = parts.next();
            let of = b.read(source);
            let element = b.operator(of, ITEM);
            bind(b, variable, VALUE, element, source.map_or(0, |it| it.end_byte()));
            b.read_each(parts);
        }),
        "catch_block" => b.inside(ScopeKind::Block, |b| {
            bind(b, Some(node), VALUE, UNKNOWN, 0);
            b.read(node.part("block"));
        }),
        "return_expression" => {
            _ = b.read_result(node.parts().last().filter(|it| Some(*it) != node.field("label")))
        }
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
    b.member(
        of,
        node.parts().skip(1).last(),
        if node.has_token("::") { VALUE | Space::CALL } else { space },
    )
}

/// Gives a local variable the type that it is tested for. That is a guess, because the flow of control is not followed.
fn smart_cast(b: &mut Builder<'_>, variable: Option<Node<'_>>, tested: ExprId) {
    let blocks =
        b.file.enclosing(b.scope).take_while(|&it| b.file.scope(it).kind == ScopeKind::Block);
    let Some(binding) = { blocks }.find_map(|it| b.declared_in(it, b.text(variable))) else {
        return;
    };
    let guess = b.add(Expr::Guess(tested));
    let value = b.union(vec![b.file.binding(binding).value, guess]);
    b.change(Some(binding), |it| it.value = value);
}

/// Reads the names in a string. The grammar leaves `$name` in a string of one line as two pieces of text.
fn string(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    let mut follows_dollar = false;
    for part in node.parts() {
        let text = b.text(part);
        let word = text.split(|it: char| !it.is_alphanumeric() && it != '_').next();
        let is_name = |word: &str| word != "this" && word.starts_with(|it: char| !it.is_numeric());
        match word {
            Some(word) if follows_dollar && is_name(word) => {
                b.name_at(word, part.start_byte() as u32, VALUE)
            }
            _ => b.read(part),
        };
        follows_dollar = text == "$";
    }
    b.primitive("String")
}

/// Defines the variable in a node with a name and perhaps a type. Returns its type.
fn bind(
    b: &mut Builder<'_>,
    node: Option<Node<'_>>,
    space: Space,
    value: ExprId,
    from: usize,
) -> ExprId {
    if node.is("multi_variable_declaration") {
        node.parts().for_each(|part| _ = b.variable(part.part("identifier"), VALUE, UNKNOWN, from));
        return UNKNOWN;
    }
    let value = node.parts().find(is_type).map_or(value, |declared| b.read(declared));
    b.variable(node.part("identifier"), space | Space::CALL, value, from);
    value
}

fn type_parameters(b: &mut Builder<'_>, node: Node<'_>) {
    b.read(node.part("modifiers"));
    for parameter in node.part("type_parameters").parts() {
        let bound = b.read(parameter.parts().find(is_type));
        b.type_parameter(parameter.part("identifier"), bound);
    }
    for constraint in node.part("type_constraints").parts() {
        b.name(constraint.part("identifier"), TYPE);
        let bound = b.read(constraint.parts().find(is_type));
        b.change(b.declared(b.text(constraint.part("identifier"))), |it| it.value = bound);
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
    let specifiers =
        || node.part("delegation_specifiers").parts().filter_map(|it| it.parts().last());
    let head = |b: &mut Builder<'_>| {
        type_parameters(b, node);
        b.read_each(specifiers().filter_map(|it| if is_type(&it) { Some(it) } else { it.first() }))
    };
    b.define_type(node.field("name"), kind, TYPE, head, |b| {
        let class = b.scope;
        let primary = node.part("primary_constructor");
        // Parameters without `val` or `var` are visible only in the code that initialises an instance.
        let mut initializers = class;
        let constructor = b.function(|b| {
            initializers = b.scope;
            for parameter in primary.part("class_parameters").parts() {
                class_parameter(b, parameter, class);
            }
        });
        if primary.is_some() || node.part("class_body").part("secondary_constructor").is_none() {
            b.constructor(constructor);
        }
        for (specifier, base) in specifiers().zip(b.current().bases.clone()) {
            b.within(initializers, |b| match specifier.kind() {
                "constructor_invocation" => {
                    _ = arguments(b, base, specifier.part("value_arguments"))
                }
                "explicit_delegation" => _ = b.read(specifier.parts().nth(1)),
                _ => {}
            });
        }
        for member in enum_body.or_else(|| node.part("class_body")).parts() {
            match member.kind() {
                "property_declaration" => {
                    b.hiding(is_private(b, member), |b| property(b, member, initializers))
                }
                "anonymous_initializer" => _ = b.within(initializers, |b| b.read(member)),
                _ => _ = b.read(member),
            }
        }
    });
}

fn class_parameter(b: &mut Builder<'_>, node: Node<'_>, class: ScopeId) {
    b.read(node.part("modifiers"));
    let declared = b.read(node.parts().find(is_type));
    let default = if node.has_token("=") { node.parts().last() } else { None };
    b.read_as(default, declared);
    b.parameter(declared, UNKNOWN);
    let own = node.part("identifier");
    let space = VALUE | Space::CALL;
    if node.has_token("val") || node.has_token("var") {
        let is_private = has_modifier(node, "private");
        let field =
            b.within(class, |b| b.hiding(is_private, |b| b.variable(own, space, declared, 0)));
        b.field_parameter(field);
    } else {
        b.variable(own, space | Space::KEYWORD, declared, 0);
    }
}

/// Reads a variable or property. Its initial value is read in the scope `initializers`.
fn property(b: &mut Builder<'_>, node: Node<'_>, initializers: ScopeId) {
    let variable = node.parts().find(|it| it.kind().ends_with("variable_declaration"));
    let outer = b.scope;
    let own = variable.part("identifier");
    let (_, receiver, value) = with_receiver(b, node, variable, |b| {
        let declared = b.read(variable.parts().find(is_type));
        let mut value = declared;
        for part in node.parts().skip_while(|it| Some(*it) != variable).skip(1) {
            let found = match part.kind() {
                "getter" => b.read_last(
                    part.part("function_body").filter(|it| it.has_token("=")).or(Some(part)),
                ),
                "setter" => b.read(part),
                _ if initializers == outer => b.read_as(part, declared),
                _ => b.within(initializers, |b| b.read_as(part, declared)),
            };
            value = if value == UNKNOWN { found } else { value };
        }
        value
    });
    if variable.is("multi_variable_declaration") {
        bind(b, variable, VALUE, UNKNOWN, node.end_byte());
    } else {
        let binding = b.variable(own, VALUE | Space::CALL, value, node.end_byte());
        b.change(binding, |it| it.receiver = receiver);
    }
}

/// Runs `read` within the type parameters of a declaration and the receiver before its `name`. Returns the scope of the
/// type parameters, the receiver, and the result of `read`.
fn with_receiver(
    b: &mut Builder<'_>,
    node: Node<'_>,
    name: Option<Node<'_>>,
    read: impl FnOnce(&mut Builder<'_>) -> ExprId,
) -> (ScopeId, Option<ExprId>, ExprId) {
    b.inside(ScopeKind::Block, |b| {
        let generics = b.scope;
        type_parameters(b, node);
        let written = node.parts().take_while(|it| Some(*it) != name).find(is_type);
        let receiver = written
            .map(|it| if matches!(b.text(it), "Any" | "Any?") { EXTERNAL } else { b.read(it) });
        if let Some(target) = receiver {
            b.enter(ScopeKind::Extension(target));
            b.name_scope(b.text(name));
        }
        (generics, receiver, read(b))
    })
}

fn function(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    b.function(|b| {
        let list = node.part("function_value_parameters");
        let space = if node.is("anonymous_function") { VALUE } else { VALUE | Space::KEYWORD };
        let mut declared = UNKNOWN;
        for part in list.parts() {
            match part.kind() {
                "parameter" => {
                    declared = bind(b, Some(part), space, UNKNOWN, 0);
                    b.parameter(declared, UNKNOWN);
                }
                "parameter_modifiers" => {
                    let is_variadic = part.parts().any(|it| it.has_token("vararg"));
                    b.signature(|it| it.is_variadic |= is_variadic);
                    b.read(part);
                }
                _ => {
                    b.signature(|it| it.optional += 1);
                    b.read_as(part, declared);
                }
            }
        }
        // These functions inherit their default values.
        if has_modifier(node, "override") || has_modifier(node, "actual") {
            b.signature(|it| it.optional = it.parameters.len());
        }
        for part in node.parts().skip_while(|it| Some(*it) != list).skip(1) {
            if is_type(&part) {
                let result = b.read(part);
                b.declare_result(result);
            } else if part.has_token("=") {
                b.read_result(part.first());
            } else if !part.is("type_constraints") {
                b.read(part);
            }
        }
    })
}

/// Lets `Companion`, the name of a companion without one, stand for its class.
fn name_companion(b: &mut Builder<'_>) {
    let scope = b.file.scope(b.scope);
    let Some((name, outer)) = scope.name.zip(scope.parent) else { return };
    let name = b.file.name(name).to_owned();
    let class = b.within(outer, |b| b.lookup(&name, TYPE, 0));
    b.alias("Companion", class);
}

fn has_modifier(node: Node<'_>, modifier: &str) -> bool {
    node.part("modifiers").parts().any(|it| it.has_token(modifier))
}

/// The members of a private companion are defined in its class, where they count as public.
fn is_private(b: &Builder<'_>, node: Node<'_>) -> bool {
    !b.is_local() && !node.is("companion_object") && has_modifier(node, "private")
}

/// Reads `this`, which a lambda can redefine, or `this@label`.
fn this(b: &mut Builder<'_>, label: Option<Node<'_>>) -> ExprId {
    let label = label.map(|it| b.text(it));
    let mut receivers = Vec::new();
    for id in b.file.enclosing(b.scope).collect::<Vec<_>>() {
        let scope = b.file.scope(id);
        if label.is_some() && label != scope.name.map(|it| b.file.name(it)) {
            continue;
        }
        match (scope.kind, scope.lambda_type) {
            (ScopeKind::Type | ScopeKind::Extension(_), _) => {
                receivers.push(b.within(id, Builder::this));
                break;
            }
            (_, Some(expected)) => receivers.push(b.parameter_of(expected, RECEIVER)),
            _ => {}
        }
    }
    receivers.into_iter().rfold(UNKNOWN, |outer, inner| b.or(inner, outer))
}

/// Reads the arguments in parentheses.
fn arguments(b: &mut Builder<'_>, callee: ExprId, list: Option<Node<'_>>) -> Vec<ExprId> {
    let mut values = Vec::new();
    for (index, argument) in list.parts().enumerate() {
        let name = if argument.has_token("=") { argument.first() } else { None };
        values.push(b.argument(callee, index, name, argument.parts().last()));
    }
    values
}

fn call(b: &mut Builder<'_>, outer: Node<'_>) -> ExprId {
    let lambda = outer.part("annotated_lambda").part("lambda_literal");
    // In `f(a) { }`, the lambda is a further argument of the inner call.
    let is_trailing = lambda.is_some() && outer.part("value_arguments").is_none();
    let node = outer.first().filter(|it| is_trailing && it.is("call_expression")).unwrap_or(outer);
    // The grammar reads `!f(a)` as a call of `!f`.
    let operands = std::iter::successors(node.first(), |it| {
        if it.is("unary_expression") { it.field("argument") } else { None }
    });
    let Some(function) = operands.last() else { return UNKNOWN };
    let mut callee = match function.kind() {
        "identifier" | "navigation_expression" => name(b, function, Space::CALL | TYPE),
        _ => b.read(function),
    };
    let own = b.text(function.parts().last().unwrap_or(function));
    let of = match b.file.expr(callee) {
        Expr::Member { of, .. } => Some(*of),
        _ => None,
    };
    let types = b.read_each(node.part("type_arguments").parts());
    if !types.is_empty() {
        callee = b.apply(callee, &types);
    }
    // A named argument of `copy` may also be a property of the copied value.
    let owner = match of {
        Some(copied) if own == "copy" => b.or(callee, copied),
        _ => callee,
    };
    let mut values = arguments(b, owner, node.part("value_arguments"));
    b.count_arguments(callee, values.len() + usize::from(lambda.is_some()));
    if let Some(inner_lambda) = node.part("annotated_lambda")
        && node != outer
    {
        b.read(inner_lambda);
    }
    let mut standard = match own {
        "also" | "apply" | "copy" => of.unwrap_or(UNKNOWN),
        _ => UNKNOWN,
    };
    if lambda.is_some() {
        let subject = match own {
            "with" => values.first().copied(),
            "also" | "apply" if of.is_none() => Some(this(b, None)),
            _ => of,
        };
        let declared = b.parameter_of(callee, LAST);
        let assumed = standard_lambda(b, own, subject);
        let expected = b.or(declared, assumed);
        let value = b.read_as(lambda, expected);
        values.push(value);
        standard = match own {
            "also" | "apply" | "takeIf" | "takeUnless" => subject.unwrap_or(UNKNOWN),
            "let" | "run" | "use" | "with" => b.result_of(value),
            _ => UNKNOWN,
        };
    }
    let result = b.called(callee, &values);
    b.or(standard, result)
}

/// Returns the type of the lambda that a function of the standard library takes, if it is known.
fn standard_lambda(b: &mut Builder<'_>, function: &str, subject: Option<ExprId>) -> ExprId {
    let (receiver, parameter) = match function {
        "apply" | "run" | "with" => (subject, None),
        "also" | "let" | "takeIf" | "takeUnless" | "use" => (None, subject),
        _ if PLAIN_LAMBDAS.split(' ').any(|it| it == function) => (None, None),
        _ => return UNKNOWN,
    };
    b.function(|b| {
        b.signature(|it| (it.receiver, it.parameters) = (receiver, parameter.into_iter().collect()))
    })
}

fn lambda(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    let expected = b.expected(node);
    let list = node.part("lambda_parameters");
    b.function(|b| {
        b.current().lambda_type = Some(expected);
        if list.is_none() {
            let value = b.parameter(UNKNOWN, expected);
            b.bind("it", None, value);
        }
        for parameter in list.parts() {
            let value = b.parameter(UNKNOWN, expected);
            bind(b, Some(parameter), VALUE, value, 0);
        }
        let last = b.read_each(node.parts().filter(|it| Some(*it) != list)).pop();
        b.declare_result(last.unwrap_or(UNKNOWN));
    })
}
