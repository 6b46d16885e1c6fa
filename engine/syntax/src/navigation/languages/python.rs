//! Python. A variable is defined by its first assignment, and a field by the first one to `self.name`.

use aeterna_dependencies::Ecosystem;
use tree_sitter::Node;

use super::{DEFAULT, Members, Rules};
use crate::SymbolKind::{Class, Function};
use crate::languages::is_vendored;
use crate::navigation::builder::{Builder, MaybeNode};
use crate::navigation::files::{FileId, Paths, ancestors, before, folder, join, last_component};
use crate::navigation::model::{
    EXTERNAL, Expr, ExprId, INDEX, ITEM, ROOT, Role, ScopeKind, Space, UNKNOWN,
};
use crate::navigation::resolver::{FileNo, Meaning, Query, Resolver, Wanted};

pub(super) static RULES: Rules = Rules {
    grammars: &["Python"],
    extensions: &["py", "pyi", "bzl"],
    read,
    prelude: include_str!("../preludes/python.txt"),
    members: Members::InBody,
    constructor: Some("__init__"),
    has_assigned_members: true,
    import,
    package_member,
    module_name,
    ..DEFAULT
};

const ANY: Space = Space::ANY;
const PACKAGE_FILE: &str = "__init__.py";
/// The folders of a project from which its modules are imported.
const SOURCE_FOLDERS: [&str; 5] = ["", "src", "lib", "Lib", "python"];
/// Limit on the modules of other repositories that are read for an import that no manifest names.
const MAX_UNDECLARED: usize = 8;

fn import(resolver: &mut Resolver<'_>, from: FileNo, module: &str) -> Option<FileNo> {
    let name = module.trim_start_matches('.');
    let path = name.replace('.', "/");
    let files_of =
        |path: &str| vec![join(path, PACKAGE_FILE), format!("{path}.py"), format!("{path}.pyi")];
    let own = resolver.id(from).path.clone();
    if let Some(levels) = (module.len() - name.len()).checked_sub(1) {
        let package = ancestors(&own).nth(levels)?;
        return resolver.first_of(from, files_of(join(package, &path).trim_end_matches('/')));
    }
    let ends = files_of(&path);
    let paths = Paths::Suffix(ends.clone());
    let importable = |resolver: &mut Resolver<'_>, id: &FileId| {
        let top = ends.iter().find_map(|end| before(&id.path, end))?;
        let is_near = id.root == resolver.id(from).root
            && (name.contains('.') || id.path.ends_with(PACKAGE_FILE) || own.starts_with(top));
        let is_usual = SOURCE_FOLDERS.contains(&last_component(top));
        if !is_usual && !is_near {
            return None;
        }
        let file = resolver.load(id)?;
        // Reject a module inside a package: importing it would need the package's name.
        resolver.first_of(file, vec![join(top, PACKAGE_FILE)]).is_none().then_some(file)
    };
    let near = resolver.find(from, Wanted::at(&paths));
    if let Some(file) = near.iter().find_map(|id| importable(resolver, id)) {
        return Some(file);
    }
    let others = resolver.find(from, Wanted { everywhere: true, ..Wanted::at(&paths) });
    if near.is_empty() && others.is_empty() {
        return None;
    }
    let declared = resolver.in_package(from, Ecosystem::Python, name, |it, manifest| {
        let usual = SOURCE_FOLDERS.map(|source| join(source, &path));
        let entries = manifest.entries.iter().chain(&usual);
        let files = entries.flat_map(|entry| files_of(&join(folder(&manifest.file.path), entry)));
        it.first_near(from, &manifest.file, files.collect())
    });
    let (file, is_sure) = declared.or_else(|| {
        let files = others.iter().filter_map(|id| importable(resolver, id));
        let mut files: Vec<_> = files.take(MAX_UNDECLARED).collect();
        let is_sure = resolver.choose(from, Ecosystem::Python, name, &mut files);
        Some((*files.first()?, is_sure))
    })?;
    if !is_sure {
        resolver.note_guess();
    }
    Some(file)
}

/// Returns a file's path from its outermost package on. A folder such as `_vendor` does not count as a package.
fn module_name(resolver: &mut Resolver<'_>, file: FileNo) -> Option<String> {
    let path = resolver.id(file).path.clone();
    let markers = Paths::Exact(ancestors(&path).map(|it| join(it, PACKAGE_FILE)).collect());
    let markers = resolver.find(file, Wanted::at(&markers));
    let top = ancestors(&path).find(|top| {
        is_vendored(join(last_component(top), PACKAGE_FILE).as_bytes())
            || markers.iter().all(|id| folder(&id.path) != *top)
    })?;
    Some(path[top.len()..].trim_start_matches('/').to_owned())
}

/// Finds a module in a package. An empty `package` means the package that `from`, an `__init__.py`, defines.
fn package_member(
    resolver: &mut Resolver<'_>,
    from: FileNo,
    package: &str,
    query: Query<'_>,
) -> Meaning {
    if package.is_empty() && last_component(&resolver.id(from).path) != PACKAGE_FILE {
        return Meaning::Absent;
    }
    let module = format!("{}.{}", package.strip_suffix('.').unwrap_or(package), query.name);
    let missing = if package.is_empty() { Meaning::Absent } else { Meaning::External };
    import(resolver, from, &module).map_or(missing, Meaning::file)
}

fn read(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    match node.kind() {
        "identifier" => b.name(node, ANY),
        "attribute" => b.access(node, "object", "attribute", ANY),
        "member_type" => {
            let of = b.read(node.first());
            b.member(of, node.part("identifier"), ANY)
        }
        "call" => call(b, node),
        "string" | "concatenated_string" | "integer" | "true" | "false" => {
            b.read_parts(node);
            EXTERNAL
        }
        "type" => annotation(b, Some(node)),
        "parenthesized_expression" | "await" => b.read_last(node),
        "subscript" => {
            let of = b.read_each(node.parts()).first().copied().unwrap_or(UNKNOWN);
            if node.part("slice").is_some() { of } else { b.operator(of, INDEX) }
        }
        "tuple" | "expression_list" => {
            let parts = b.read_each(node.parts());
            b.tuple(&parts)
        }
        "list" | "set" => {
            let element = b.read_last(node);
            b.builtin("list", &[element])
        }
        "dictionary" => {
            b.read_parts(node);
            b.builtin("dict", &[])
        }
        "boolean_operator" | "conditional_expression" => {
            let parts = b.read_each(node.parts());
            b.union(parts.first().into_iter().chain(parts.last()).copied().collect())
        }
        "list_comprehension"
        | "set_comprehension"
        | "generator_expression"
        | "dictionary_comprehension" => {
            let element =
                b.inside(ScopeKind::Block, |b| b.read_each(node.parts()).first().copied());
            let container = if node.is("dictionary_comprehension") { "dict" } else { "list" };
            b.builtin(container, &[element.unwrap_or(UNKNOWN)])
        }
        "assignment" | "named_expression" => {
            let declared = annotation(b, node.field("type"));
            let right = node.field("right").or_else(|| node.field("value"));
            let generic = b.text(right.filter(|it| it.is("subscript")).field("value"));
            let value = match generic.rsplit('.').next() {
                Some("Optional" | "Union") => annotation(b, right),
                _ => b.read(right),
            };
            let is_alias = b.text(node.field("type")).ends_with("TypeAlias");
            let value = if is_alias { value } else { b.or(declared, value) };
            assign(b, node.field("left").or_else(|| node.field("name")), value);
            value
        }
        "lambda" => function(b, node, None),
        _ => {
            statement(b, node);
            UNKNOWN
        }
    }
}

fn statement(b: &mut Builder<'_>, node: Node<'_>) {
    match node.kind() {
        "module" => {
            let package = b.package("");
            b.current().bases.push(package);
            b.read_parts(node);
        }
        "function_definition" => define_function(b, node, &[]),
        "decorated_definition" => {
            let decorators: Vec<_> = node.parts().filter(|it| it.is("decorator")).collect();
            b.read_each(decorators.iter().copied());
            let names: Vec<_> = decorators.iter().map(|it| b.text(it.first())).collect();
            match node.field("definition") {
                Some(inner) if inner.is("function_definition") => define_function(b, inner, &names),
                inner => _ = b.read(inner),
            }
        }
        "class_definition" => {
            b.define_type(
                node.field("name"),
                Class,
                ANY,
                |b| bases(b, node),
                |b| _ = b.read_field(node, "body"),
            );
        }
        "for_statement" | "for_in_clause" => {
            let of = b.read_field(node, "right");
            let element = b.operator(of, ITEM);
            assign(b, node.field("left"), element);
            b.read_rest(node, &[node.field("left"), node.field("right")]);
        }
        "as_pattern" => {
            let value = b.read(node.first());
            let enter = b.select(value, "__enter__", ANY);
            let entered = b.called(enter, &[]);
            let value = b.or(entered, value);
            assign(b, node.field("alias").first().or_else(|| node.parts().nth(1)), value);
        }
        "keyword_argument" => {
            let callee = b.expected(node);
            b.member(callee, node.field("name"), Space::KEYWORD);
            b.read_field(node, "value");
        }
        "return_statement" => _ = b.read_result(node.first()),
        "global_statement" | "nonlocal_statement" => {
            let outer = match b.file.scope(b.scope).parent {
                Some(parent) if node.is("nonlocal_statement") => parent,
                _ => ROOT,
            };
            for name in node.parts() {
                let value = b.within(outer, |b| b.name(name, ANY));
                b.alias(b.text(name), value);
            }
        }
        "import_statement" | "import_from_statement" => imports(b, node),
        _ => _ = b.read_parts(node),
    }
}

/// Reads a dotted module path. In `a.b.c`, the name `b` refers to the module `a.b`.
fn module(b: &mut Builder<'_>, node: Option<Node<'_>>) -> ExprId {
    let start = node.map_or(0, |it| it.start_byte());
    for name in node.part("dotted_name").or(node).parts().filter(|it| it.is("identifier")) {
        let module = b.import(b.text_at(start..name.end_byte()));
        b.occurs(name, module);
    }
    b.import(b.text(node))
}

fn imports(b: &mut Builder<'_>, node: Node<'_>) {
    let source = node.field("module_name").map(|name| module(b, Some(name)));
    if node.part("wildcard_import").is_some() {
        b.current().globs.extend(source);
    }
    for imported in node.fields("name") {
        let name = imported.field("name").or(Some(imported));
        let value = match source {
            Some(source) => b.member(source, name.first(), ANY),
            None => module(b, name),
        };
        match imported.field("alias") {
            Some(alias) => b.import_as(alias, value),
            None => {
                let top = b.text(name.first());
                let value = if source.is_some() { value } else { b.import(top) };
                b.alias(top, value);
            }
        }
    }
}

fn assign(b: &mut Builder<'_>, target: Option<Node<'_>>, value: ExprId) {
    let Some(node) = target else { return };
    b.nested(|b| match node.kind() {
        "identifier" => b.assign(node, ANY, value),
        "attribute" if b.text(node.field("object")) == "self" && b.enclosing_type().is_some() => {
            b.read_field(node, "object");
            b.assign_field(node.field("attribute"), ANY, value);
        }
        "attribute" if b.scope == ROOT && node.field("object").is("identifier") => {
            let owner = b.read_field(node, "object");
            b.assign_member(owner, node.field("attribute"), value);
        }
        "pattern_list" | "tuple_pattern" | "list_pattern" | "tuple" | "list" => {
            for (index, part) in node.parts().enumerate() {
                let item = b.item(value, index);
                assign(b, Some(part), item);
            }
        }
        "list_splat_pattern" => assign(b, node.first(), UNKNOWN),
        _ => _ = b.read(node),
    });
}

fn annotation(b: &mut Builder<'_>, node: Option<Node<'_>>) -> ExprId {
    let Some(node) = node else { return UNKNOWN };
    b.nested(|b| match node.kind() {
        "type" => annotation(b, node.first()),
        "string" => quoted_type(b, node),
        "union_type" | "binary_operator" => {
            let parts = node.parts().map(|part| annotation(b, Some(part))).collect();
            b.union(parts)
        }
        "list" => {
            let parts: Vec<_> = node.parts().map(|part| annotation(b, Some(part))).collect();
            b.tuple(&parts)
        }
        "generic_type" | "subscript" => {
            let generic = b.read(node.first());
            let list = node.part("type_parameter");
            let arguments = list.parts().chain(node.fields("subscript"));
            let arguments: Vec<_> = arguments.map(|it| annotation(b, Some(it))).collect();
            match b.text(node.first()).rsplit('.').next().unwrap_or_default() {
                "Optional" | "Union" => b.union(arguments),
                "type" | "Type" | "ClassVar" | "Final" | "Annotated" | "Awaitable" => {
                    arguments.first().copied().unwrap_or(UNKNOWN)
                }
                "tuple" | "Tuple" if arguments.last() == Some(&UNKNOWN) => {
                    b.builtin("list", &arguments)
                }
                "tuple" | "Tuple" => b.tuple(&arguments),
                "Callable" => b.function(|b| {
                    b.signature(|it| {
                        (it.is_variadic, it.result) =
                            (true, arguments.last().copied().unwrap_or(UNKNOWN))
                    })
                }),
                _ => b.apply(generic, &arguments),
            }
        }
        _ => {
            let value = b.read(node);
            if b.text(node).rsplit('.').next() == Some("Self") { b.this() } else { value }
        }
    })
}

/// Reads a type in quotes, if it is only a name.
fn quoted_type(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    let content = node.part("string_content");
    let is_name = b.text(content).chars().all(|it| it.is_alphanumeric() || it == '_');
    if is_name && b.text(content).starts_with(char::is_uppercase) {
        b.name(content, ANY)
    } else {
        UNKNOWN
    }
}

fn call(b: &mut Builder<'_>, node: Node<'_>) -> ExprId {
    let function = node.field("function");
    let list = node.field("arguments");
    let callee = b.read(function);
    if !list.is("argument_list") {
        let generator = b.read(list);
        return b.called(callee, &[generator]);
    }
    let name = b.text(function).rsplit('.').next().unwrap_or_default();
    let mut arguments = Vec::new();
    for (index, argument) in list.parts().enumerate() {
        let expected =
            if argument.is("keyword_argument") { callee } else { b.parameter_of(callee, index) };
        arguments.push(match (name, index) {
            ("cast", 0) => annotation(b, Some(argument)),
            _ => b.read_as(argument, expected),
        });
    }
    if list.part("list_splat").or_else(|| list.part("dictionary_splat")).is_none() {
        b.count_arguments(callee, arguments.len());
    }
    match name {
        "super" => b.base(),
        "cast" => arguments.first().copied().unwrap_or(UNKNOWN),
        "TypeVar" | "getattr" => UNKNOWN,
        _ => b.called(callee, &arguments),
    }
}

fn bases(b: &mut Builder<'_>, node: Node<'_>) -> Vec<ExprId> {
    type_parameters(b, node);
    let mut bases = Vec::new();
    for base in node.field("superclasses").parts() {
        let value = annotation(b, Some(base));
        let name = b.text(base.field("value").unwrap_or(base)).rsplit('.').next();
        // These base classes have no members of interest, and would make every missing member look external.
        let is_marker = matches!(name, Some("object" | "Generic" | "Protocol" | "ABC" | "ABCMeta"));
        if !is_marker && !base.is("keyword_argument") {
            bases.push(value);
        }
    }
    bases
}

fn type_parameters(b: &mut Builder<'_>, node: Node<'_>) {
    for parameter in node.field("type_parameters").parts() {
        let name = std::iter::successors(Some(parameter), |it| it.first()).last();
        let bound = annotation(b, parameter.part("constrained_type").parts().nth(1));
        b.type_parameter(name, bound);
    }
}

fn define_function(b: &mut Builder<'_>, node: Node<'_>, decorators: &[&str]) {
    let receiver = (b.is_in_type() && !decorators.contains(&"staticmethod")).then(|| b.this());
    let function = function(b, node, receiver);
    // A module's `__getattr__` usually imports the names that it offers.
    if b.scope == ROOT
        && b.text(node.field("name")) == "__getattr__"
        && let Expr::Function(signature) = b.file.expr(function)
    {
        let names = b.add(Expr::Object(signature.scope));
        b.current().bases.push(names);
    }
    let is_property =
        decorators.iter().any(|it| it.ends_with("property") || it.ends_with(".setter"));
    let value = if is_property { b.result_of(function) } else { function };
    let binding = b.define(node.field("name"), Some(Function), ANY, value);
    if decorators.iter().any(|it| it.ends_with("overload")) {
        b.set_role(binding, Role::Declaration);
    }
}

fn function(b: &mut Builder<'_>, node: Node<'_>, mut receiver: Option<ExprId>) -> ExprId {
    let expected = b.expected(node);
    let outer = b.scope;
    b.function(|b| {
        type_parameters(b, node);
        let outer = if node.field("type_parameters").is_some() { b.scope } else { outer };
        for parameter in
            node.field("parameters").parts().filter(|it| !it.kind().ends_with("separator"))
        {
            let (declared, default) = b.within(outer, |b| {
                (annotation(b, parameter.field("type")), b.read_field(parameter, "value"))
            });
            let inner = match parameter.field("name") {
                Some(name) => name,
                None if parameter.is("typed_parameter") => parameter.first().unwrap_or(parameter),
                None => parameter,
            };
            if inner.kind().ends_with("splat_pattern") {
                b.signature(|it| it.is_variadic = true);
                let value = if inner.is("list_splat_pattern") {
                    b.builtin("list", &[declared])
                } else {
                    b.builtin("dict", &[EXTERNAL, declared])
                };
                b.variable(inner.first(), ANY, value, 0);
            } else if let Some(this) = receiver.take() {
                b.variable(inner, ANY, this, 0);
            } else {
                let declared = if parameter.field("type").is_some() { declared } else { default };
                let value = b.parameter(declared, expected);
                b.signature(|it| it.optional += usize::from(parameter.field("value").is_some()));
                b.variable(inner, ANY | Space::KEYWORD, value, 0);
            }
        }
        let result = b.within(outer, |b| annotation(b, node.field("return_type")));
        b.declare_result(result);
        b.read_result(node.field("body"));
    })
}
