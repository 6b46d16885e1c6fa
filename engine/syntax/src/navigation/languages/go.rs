//! Go. A package is a folder, and `go.mod` says which import path leads to it.

use aeterna_dependencies::Ecosystem;
use tree_sitter::Node;

use super::{DEFAULT, Reach, Rules};
use crate::SymbolKind::{self, Constant, Function, Interface, Method, Struct, Type, Variable};
use crate::navigation::builder::{Builder, MaybeNode};
use crate::navigation::files::{FileId, Paths, ancestors, before, folder, join, last_component};
use crate::navigation::imports::{GO_STANDARD, has_host};
use crate::navigation::model::{
    BindingId, EXTERNAL, Expr, ExprId, INDEX, ITEM, KEY, ScopeKind, Space, UNKNOWN,
};
use crate::navigation::resolver::{FileNo, Meaning, Query, Resolver, Wanted};

pub(super) static RULES: Rules = Rules {
    grammars: &["Go"],
    extensions: &["go"],
    read,
    prelude: include_str!("../preludes/go.txt"),
    extensions_reach: Reach::Folder,
    has_implicit_interfaces: true,
    is_external_closed: true,
    shares_private: |a, b| a.root == b.root && folder(&a.path) == folder(&b.path),
    package_member,
    module_name: import_path,
    originals: Some(originals),
    global,
    ..DEFAULT
};

const ANY: Space = Space::ANY;

fn global(resolver: &mut Resolver<'_>, from: FileNo, query: Query<'_>) -> Meaning {
    let paths = Paths::Folder(folder(&resolver.id(from).path).to_owned());
    let is_same_package =
        |it: &mut Resolver<'_>, file| it.parsed(file).package == it.parsed(from).package;
    resolver
        .in_files(from, Wanted::defining(query.name, &paths), query, is_same_package)
        .found_or(|| Meaning::External)
}

/// Returns the path by which a file's package is imported, if a `go.mod` or a `vendor` folder gives it one.
fn import_path(resolver: &mut Resolver<'_>, file: FileNo) -> Option<String> {
    let own = format!("/{}", folder(&resolver.id(file).path));
    if let Some((_, vendored)) = own.rsplit_once("/vendor/") {
        return Some(vendored.to_owned());
    }
    let path = resolver.path_in_package(file, Ecosystem::Go)?;
    Some(folder(path.strip_prefix(&join(GO_STANDARD, "")).unwrap_or(&path)).to_owned())
}

/// Returns the folder of an imported package, if it belongs to the module in the folder `top`.
fn folder_in(top: &str, module: &str, import: &str) -> Option<Paths> {
    let inner = match module {
        GO_STANDARD => import,
        _ if module == import => return Some(Paths::Folder(top.to_owned())),
        _ => import.strip_prefix(module)?.strip_prefix('/')?,
    };
    Some(Paths::Folder(join(top, inner)))
}

fn originals(resolver: &mut Resolver<'_>, from: FileNo, import: &str, name: &str) -> Vec<FileId> {
    let found = resolver.in_package(from, Ecosystem::Go, import, |it, manifest| {
        let paths = folder_in(folder(&manifest.file.path), &manifest.package, import)?;
        let wanted = Wanted { near: Some(&manifest.file), ..Wanted::defining(name, &paths) };
        Some(it.find(from, wanted).to_vec()).filter(|files| !files.is_empty())
    });
    found.unwrap_or_default().0
}

fn is_importable(resolver: &mut Resolver<'_>, file: FileNo) -> bool {
    !resolver.id(file).path.ends_with("_test.go")
}

/// Looks in the file's own module, then in the `vendor` folders around it, and then in the module that is imported.
fn package_member(
    resolver: &mut Resolver<'_>,
    from: FileNo,
    import: &str,
    query: Query<'_>,
) -> Meaning {
    let own = resolver.id(from).clone();
    let in_module = |it: &mut Resolver<'_>, near: &FileId, top: &str, module: &str| {
        let paths = folder_in(top, module, import)?;
        let wanted = Wanted { near: Some(near), ..Wanted::defining(query.name, &paths) };
        Some(it.in_files(from, wanted, query, is_importable)).filter(Meaning::is_found)
    };
    let module = resolver.package_of(from, Ecosystem::Go);
    if let Some((top, name)) = &module
        && let Some(found) = in_module(resolver, &own, top, name)
    {
        return found;
    }
    let vendored = join("vendor", import);
    let paths = Paths::FolderSuffix(vendored.clone());
    let copy = resolver.in_files(from, Wanted::defining(query.name, &paths), query, |it, file| {
        let top = before(folder(&it.id(file).path), &vendored);
        ancestors(&own.path).any(|around| Some(around) == top) && is_importable(it, file)
    });
    if copy.is_found() {
        return copy;
    }
    let declared = resolver.in_package(from, Ecosystem::Go, import, |it, manifest| {
        in_module(it, &manifest.file, folder(&manifest.file.path), &manifest.package)
    });
    match declared {
        Some((found, is_sure)) => found.sure_if(is_sure),
        None if module.is_some() && !has_host(import) => Meaning::External,
        None => undeclared_member(resolver, from, import, query),
    }
}

/// Looks in code without a `go.mod`, and in the copies that others have vendored.
fn undeclared_member(
    resolver: &mut Resolver<'_>,
    from: FileNo,
    import: &str,
    query: Query<'_>,
) -> Meaning {
    let fits = |it: &mut Resolver<'_>, file: FileNo| {
        let own = folder(&it.id(file).path).to_owned();
        let full = join(last_component(&it.repository(file)), &own);
        let has_name = before(import, full.trim_end_matches('/')).is_some()
            || import.contains('/') && before(&own, import).is_some();
        has_name && is_importable(it, file) && import_path(it, file).is_none_or(|it| it == import)
    };
    let named = Paths::FolderSuffix(last_component(import).to_owned());
    let top = Paths::Folder(String::new());
    for (paths, everywhere) in [(&named, false), (&top, false), (&top, true), (&named, true)] {
        let mentions = if everywhere { Some(package_name(import)) } else { None };
        let wanted = Wanted { everywhere, mentions, ..Wanted::defining(query.name, paths) };
        let meaning = resolver.in_files(from, wanted, query, fits);
        if meaning.is_found() {
            return meaning.sure_if(!everywhere);
        }
    }
    Meaning::External
}

/// Returns the name that a package has by convention: `yaml` for `go-yaml`, `yaml.v3` and `yaml/v3`.
fn package_name(import: &str) -> &str {
    let is_version = |part: &str| {
        part.strip_prefix('v').is_some_and(|it| it.parse::<u8>().is_ok_and(|it| it > 1))
    };
    let last = import.rsplit('/').find(|part| !is_version(part)).unwrap_or(import);
    let stem = last.split('.').next().unwrap_or(last);
    stem.trim_end_matches("-go").rsplit('-').next().unwrap_or(stem)
}

/// Evaluates a build constraint for Linux on x86-64. It only orders definitions, so parentheses are ignored.
fn holds_by_default(constraint: &str) -> bool {
    let is_set =
        |tag: &str| matches!(tag, "linux" | "unix" | "amd64" | "gc") || tag.starts_with("go1.");
    constraint.split("||").any(|all| {
        all.split("&&")
            .all(|term| is_set(term.trim_matches([' ', '(', ')', '!'])) != term.contains('!'))
    })
}

fn read(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    match node.kind() {
        "identifier" | "type_identifier" | "package_identifier" if b.text(node) != "_" => {
            b.name(node, ANY)
        }
        "selector_expression" => b.access(node, "operand", "field", ANY),
        "qualified_type" => b.access(node, "package", "name", ANY),
        "call_expression" => call(b, node),
        "interpreted_string_literal" | "raw_string_literal" | "int_literal" => EXTERNAL,
        "pointer_type"
        | "parenthesized_type"
        | "parenthesized_expression"
        | "type_elem"
        | "type_constraint" => b.read_last(node),
        "literal_element" => b.read_as(node.first(), b.expected(node)),
        "unary_expression" => {
            let operand = b.read_field(node, "operand");
            if node.has_token("<-") { b.operator(operand, ITEM) } else { operand }
        }
        "binary_expression" => {
            let left = b.read_field(node, "left");
            let right = b.read_field(node, "right");
            if left == EXTERNAL { right } else { left }
        }
        "index_expression" => {
            b.read_field(node, "index");
            let operand = b.read_field(node, "operand");
            let element = b.operator(operand, INDEX);
            b.or(element, operand)
        }
        "slice_expression" => b.read_each(node.parts()).first().copied().unwrap_or(UNKNOWN),
        "type_assertion_expression" | "type_conversion_expression" => {
            b.read_field(node, "operand");
            b.read_field(node, "type")
        }
        "composite_literal" => {
            let of = b.read_field(node, "type");
            literal(b, node.field("body"), of)
        }
        "literal_value" => literal(b, Some(node), b.expected(node)),
        "slice_type" | "array_type" | "implicit_length_array_type" => {
            let element = b.read_last(node);
            b.builtin("__slice", &[element])
        }
        "channel_type" | "map_type" => {
            let key = b.read_field(node, "key");
            let value = b.read_field(node, "value");
            b.builtin("__map", &[if node.is("map_type") { key } else { value }, value])
        }
        "generic_type" | "type_instantiation_expression" => {
            let generic = b.read_field(node, "type");
            let arguments = match node.field("type_arguments") {
                Some(list) => b.read_each(list.parts()),
                None => b.read_each(node.parts().skip(1)),
            };
            b.apply(generic, &arguments)
        }
        "struct_type" | "interface_type" => b.object(Vec::new(), |b| members(b, node)),
        "func_literal" | "function_type" => function(b, node),
        "block"
        | "if_statement"
        | "for_statement"
        | "expression_switch_statement"
        | "expression_case"
        | "default_case"
        | "communication_case" => b.read_block(node),
        _ => {
            statement(b, node);
            UNKNOWN
        }
    }
}

fn statement(b: &mut Builder<'_>, node: Node<'_>) {
    match node.kind() {
        "package_clause" => b.file.package = Some(b.text(node.first()).to_owned()),
        "source_file" => {
            let comments = crate::grammars::children(node).take_while(|it| it.is("comment"));
            let constraint =
                comments.filter_map(|it| b.text(it).strip_prefix("//go:build ")).last();
            b.file.is_for_other_platform = constraint.is_some_and(|it| !holds_by_default(it));
            b.read_parts(node);
        }
        "import_spec" => {
            let path = b.unquoted(node.field("path"));
            let package = b.package(path);
            match node.field("name") {
                Some(name) if name.is("dot") => b.current().globs.push(package),
                Some(name) => b.import_as(name, package),
                None => b.alias(package_name(path), package),
            }
        }
        "function_declaration" => {
            let value = function(b, node);
            define(b, node.field("name"), Function, value);
        }
        "method_declaration" => method(b, node),
        "type_spec" | "type_alias" => type_spec(b, node),
        "const_declaration" => {
            // A constant without a value repeats the previous constant's value.
            node.parts().fold(UNKNOWN, |previous, spec| declare(b, spec, Constant, previous));
        }
        "var_spec" => _ = declare(b, node, Variable, UNKNOWN),
        "short_var_declaration" | "receive_statement" | "range_clause" if node.has_token(":=") => {
            let right = node.field("right");
            let mut values = if node.is("short_var_declaration") {
                b.read_each(right.parts())
            } else {
                vec![b.read(right)]
            };
            if let (&[of], true) = (&values[..], node.is("range_clause")) {
                values = vec![b.operator(of, KEY), b.operator(of, ITEM)];
            }
            let names: Vec<_> = node.field("left").parts().collect();
            let values = spread(b, values, names.len());
            for (name, value) in names.into_iter().zip(values) {
                match b.declared(b.text(name)) {
                    Some(_) => _ = b.name(name, ANY),
                    None => _ = b.variable(name, ANY, value, node.end_byte()),
                }
            }
        }
        "type_switch_statement" => b.inside(ScopeKind::Block, |b| type_switch(b, node)),
        _ => _ = b.read_parts(node),
    }
}

fn define(
    b: &mut Builder<'_>,
    name: Option<Node<'_>>,
    kind: SymbolKind,
    value: ExprId,
) -> Option<BindingId> {
    let binding = b.define(name, Some(kind), ANY, value);
    let is_private = !b.text(name).starts_with(char::is_uppercase);
    b.change(binding, |it| it.is_private = is_private);
    binding
}

/// Returns one value for each name in `a, b := f()`, `a, ok := m[k]` and `a, b := 1, 2`.
fn spread(b: &mut Builder<'_>, mut values: Vec<ExprId>, names: usize) -> Vec<ExprId> {
    if let (&[value], 2..) = (&values[..], names) {
        values = match b.file.expr(value) {
            Expr::Call { .. } => (0..names).map(|index| b.item(value, index)).collect(),
            _ => vec![value, EXTERNAL],
        };
    }
    values.resize(names, UNKNOWN);
    values
}

fn declare(b: &mut Builder<'_>, spec: Node<'_>, kind: SymbolKind, previous: ExprId) -> ExprId {
    let declared = b.read_field(spec, "type");
    let values = b.read_each(spec.field("value").parts());
    let declared = if values.is_empty() { b.or(declared, previous) } else { declared };
    let values = spread(b, values, spec.fields("name").count());
    let mut last = UNKNOWN;
    for (name, value) in spec.fields("name").zip(values) {
        last = if declared == UNKNOWN { value } else { declared };
        if b.is_local() {
            b.variable(name, ANY, last, spec.end_byte());
        } else {
            define(b, Some(name), kind, last);
        };
    }
    last
}

fn call(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    let arguments = node.field("arguments");
    let mut callee = b.read_field(node, "function");
    if let Some(types) = node.field("type_arguments") {
        let types = b.read_each(types.parts());
        callee = b.apply(callee, &types);
    }
    if matches!(b.text(node.field("function")), "new" | "make" | "append") {
        return b.read_each(arguments.parts()).first().copied().unwrap_or(UNKNOWN);
    }
    // In `f(g())`, the results of `g` can fill several parameters.
    if arguments.first().is("call_expression") {
        b.call(callee, arguments)
    } else {
        b.counted_call(callee, arguments)
    }
}

fn literal(b: &mut Builder<'_>, body: Option<Node<'_>>, of: ExprId) -> ExprId {
    let element = b.operator(of, ITEM);
    for part in body.parts() {
        if !part.is("keyed_element") {
            b.read_as(part, element);
            continue;
        }
        let key = part.field("key").first();
        if let Some(key) = key.filter(|key| key.is("identifier")) {
            let field = b.select(of, b.text(key), ANY);
            let name = b.lookup(b.text(key), ANY, key.start_byte());
            let either = b.or(field, name);
            b.occurs(key, either);
        } else {
            let expected = b.operator(of, KEY);
            b.read_as(key, expected);
        }
        b.read_as(part.field("value"), element);
    }
    of
}

fn type_parameters(b: &mut Builder<'_>, node: Node<'_>) {
    for declaration in node.field("type_parameters").parts() {
        let bound = b.read_field(declaration, "type");
        declaration.fields("name").for_each(|name| _ = b.type_parameter(name, bound));
    }
}

fn type_spec(b: &mut Builder<'_>, node: Node<'_>) {
    let name = node.field("name");
    let underlying = node.field("type");
    let kind = match underlying.map(|it| it.kind()) {
        Some("struct_type") => Struct,
        Some("interface_type") => Interface,
        _ => Type,
    };
    if node.is("type_alias") {
        b.define_generic(name, kind, ANY, |b| {
            type_parameters(b, node);
            b.read(underlying)
        });
        return;
    }
    let head = |b: &mut Builder<'_>| {
        type_parameters(b, node);
        if kind == Type { b.read_each(underlying.into_iter()) } else { Vec::new() }
    };
    b.define_type(name, kind, ANY, head, |b| {
        if kind != Type
            && let Some(underlying) = underlying
        {
            members(b, underlying);
        }
    });
}

fn members(b: &mut Builder<'_>, node: Node<'_>) {
    for member in node.part("field_declaration_list").unwrap_or(node).parts() {
        if member.is("method_elem") {
            let value = function(b, member);
            define(b, member.field("name"), Method, value);
            continue;
        }
        let declared = member.field("type").unwrap_or(member);
        let value = b.read(declared);
        for name in member.fields("name") {
            define(b, Some(name), Variable, value);
        }
        if member.field("name").is_none() {
            b.current().bases.push(value);
            if member.is("field_declaration") {
                define(b, type_name(Some(declared)), Variable, value);
            }
        }
    }
}

/// Returns `T` in `*p.T[A]`.
fn type_name(node: Option<Node<'_>>) -> Option<Node<'_>> {
    std::iter::successors(node, |it| {
        it.field("name").or_else(|| it.field("type")).or_else(|| it.first())
    })
    .last()
}

fn function(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    b.function(|b| {
        type_parameters(b, node);
        let visible = node.field("body").map_or(node.end_byte(), |body| body.start_byte());
        let parameters = parameters(b, node.field("parameters"), visible);
        let is_variadic = node.field("parameters").part("variadic_parameter_declaration").is_some();
        b.signature(|it| (it.parameters, it.is_variadic) = (parameters, is_variadic));
        let result = match node.field("result") {
            Some(list) if list.is("parameter_list") => {
                match &self::parameters(b, Some(list), visible)[..] {
                    &[only] => only,
                    several => b.tuple(several),
                }
            }
            other => b.read(other),
        };
        b.declare_result(result);
        b.read_parts(node.field("body"));
    })
}

fn parameters(b: &mut Builder<'_>, list: Option<Node<'_>>, visible: usize) -> Vec<ExprId> {
    let mut types = Vec::new();
    for declaration in list.parts() {
        let mut value = b.read_field(declaration, "type");
        if declaration.is("variadic_parameter_declaration") {
            value = b.builtin("__slice", &[value]);
        }
        let names = declaration.fields("name").map(|name| b.variable(name, ANY, value, visible));
        types.extend(std::iter::repeat_n(value, names.count().max(1)));
    }
    types
}

fn method(b: &mut Builder<'_>, node: Node<'_>) {
    let receiver = node.field("receiver").first();
    let declared = receiver.field("type");
    b.inside(ScopeKind::Block, |b| {
        let generic = if declared.is("pointer_type") { declared.first() } else { declared };
        for parameter in generic.field("type_arguments").parts() {
            b.type_parameter(parameter.first(), UNKNOWN);
        }
        let target = b.read(declared);
        b.variable(
            receiver.field("name"),
            ANY,
            target,
            node.field("body").map_or(node.end_byte(), |it| it.start_byte()),
        );
        b.inside(ScopeKind::Extension(target), |b| {
            b.name_scope(b.text(type_name(declared)));
            let value = function(b, node);
            define(b, node.field("name"), Method, value);
        });
    });
}

fn type_switch(b: &mut Builder<'_>, node: Node<'_>) {
    b.read_field(node, "initializer");
    let value = b.read_field(node, "value");
    for case in node.parts().filter(|it| it.is("type_case") || it.is("default_case")) {
        b.inside(ScopeKind::Block, |b| {
            let types = b.read_each(case.fields("type"));
            let narrowed = if let [only] = types[..] { only } else { value };
            let body = case.part("statement_list");
            b.variable(
                node.field("alias").first(),
                ANY,
                narrowed,
                body.map_or(case.end_byte(), |it| it.start_byte()),
            );
            b.inside(ScopeKind::Block, |b| b.read(body));
        });
    }
}
