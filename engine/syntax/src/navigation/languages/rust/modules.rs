//! Rust: modules, `use` declarations and crates. A module's file follows from its name; `#[path]` is not read.

use aeterna_dependencies::Ecosystem;
use tree_sitter::Node;

use super::{TYPE, path, segment};
use crate::SymbolKind;
use crate::navigation::builder::{Builder, MaybeNode};
use crate::navigation::files::{Paths, ancestors, folder, join, last_component, relative};
use crate::navigation::model::{Expr, ExprId, ROOT, ScopeId, ScopeKind, Space, UNKNOWN};
use crate::navigation::resolver::{FileNo, Meaning, Query, Resolver, Wanted};

const CRATE_ROOTS: [&str; 2] = ["lib.rs", "main.rs"];
/// Lower-case names that begin paths and are not indexed crates.
const STANDARD: &[&str] = &[
    "alloc", "bool", "char", "core", "f32", "f64", "i8", "i16", "i32", "i64", "i128", "isize",
    "std", "str", "u8", "u16", "u32", "u64", "u128", "usize",
];

/// Finds the file of `module`: `crate`, `super`, `super/super` and so on, or a submodule of `from`, such as `a/b`.
pub(super) fn import(resolver: &mut Resolver<'_>, from: FileNo, module: &str) -> Option<FileNo> {
    let path = resolver.id(from).path.clone();
    let is_root = CRATE_ROOTS.contains(&last_component(&path));
    let own = if is_root || last_component(&path) == "mod.rs" {
        folder(&path)
    } else {
        path.trim_end_matches(".rs")
    };
    let files_of = |module: &str| [format!("{module}.rs"), join(module, "mod.rs")];
    let roots_in = |folder| CRATE_ROOTS.map(|name| join(folder, name));
    if module == "crate" {
        let roots =
            if is_root { Vec::new() } else { ancestors(&path).flat_map(roots_in).collect() };
        return resolver.first_of(from, roots).or(Some(from));
    }
    if module.starts_with("super") && module.split('/').all(|part| part == "super") {
        let outer = ancestors(own).nth(module.matches('/').count())?;
        return resolver
            .first_of(from, files_of(outer).into_iter().chain(roots_in(outer)).collect());
    }
    // A test or an example is a crate root, so its modules are in the same folder.
    let candidates = [own, folder(&path)].map(|folder| files_of(&join(folder, module)));
    resolver.first_of(from, candidates.concat())
}

fn macro_in(resolver: &mut Resolver<'_>, from: FileNo, paths: &Paths, query: Query<'_>) -> Meaning {
    let mut files = resolver.search(from, Wanted::defining(query.name, paths));
    files.push(from);
    files.sort_unstable();
    files.dedup();
    let each = files.iter().flat_map(|&file| {
        resolver.definitions_in(file, query.name, |_, it, _| it.space == Space::MACRO)
    });
    resolver.among(each.collect(), query)
}

/// Gives a file the package without a name as its base, so that missing members reach [`package_member`].
pub(super) fn source_file(b: &mut Builder<'_>, node: Node<'_>) {
    let package = b.package("");
    b.current().bases.push(package);
    b.read_parts(node);
}

/// Finds the members of a library's root that are not items of its file, such as the macros of all its modules.
pub(super) fn package_member(
    resolver: &mut Resolver<'_>,
    from: FileNo,
    package: &str,
    query: Query<'_>,
) -> Meaning {
    let path = resolver.id(from).path.clone();
    if !package.is_empty() {
        return Meaning::Unknown;
    }
    if last_component(&path) != "lib.rs" {
        return Meaning::Absent;
    }
    let mut meaning = Meaning::Absent;
    if query.space.meets(Space::MACRO) {
        meaning = macro_in(resolver, from, &Paths::Under(folder(&path).to_owned()), query);
    }
    meaning.found_or(|| declared_in_macro(resolver, from, query).doubted())
}

/// Returns the nearest module or trait with a name that the root has in unread code, such as the body of a macro.
fn declared_in_macro(resolver: &mut Resolver<'_>, root: FileNo, query: Query<'_>) -> Meaning {
    let parsed = resolver.parsed(root);
    let name = query.name;
    let unread = |name: &str| -> Vec<u32> {
        let Some(id) = parsed.name_id(name) else { return Vec::new() };
        let uses = parsed.occurrences.iter().filter(|it| it.name == id);
        uses.filter(|it| matches!(parsed.expr(it.expr), Expr::Guess(_)))
            .map(|it| it.start)
            .collect()
    };
    let may_be_item = query.space.meets(TYPE) && !STANDARD.contains(&name);
    if !may_be_item {
        return Meaning::Absent;
    }
    let Some(last) = unread(name).pop() else { return Meaning::Absent };
    if name.starts_with(char::is_uppercase) {
        let files = resolver.search(root, Wanted::defining(name, &Paths::Any));
        let traits = files.iter().flat_map(|&file| {
            resolver.definitions_in(file, name, |_, it, _| {
                it.scope == ROOT && it.kind == Some(SymbolKind::Trait)
            })
        });
        return resolver.among(traits.collect(), query);
    }
    let paths = Paths::Suffix(vec![format!("src/{name}/mod.rs"), format!("src/{name}.rs")]);
    let found = resolver.find(root, Wanted::at(&paths));
    // A module of another crate follows the name of that crate.
    let own = folder(&resolver.id(root).path);
    let gaps = found.iter().filter_map(|id| {
        let top = id.path.rsplit_once("src/")?.0;
        if own.strip_suffix("src") == Some(top) {
            return Some((0, id));
        }
        let starts = unread(&last_component(top.trim_end_matches('/')).replace('-', "_"));
        Some((starts.into_iter().rev().find_map(|start| last.checked_sub(start))?, id))
    });
    gaps.min().and_then(|nearest| resolver.load(nearest.1)).map_or(Meaning::Absent, Meaning::file)
}

pub(super) fn global(resolver: &mut Resolver<'_>, from: FileNo, query: Query<'_>) -> Meaning {
    if query.space == Space::MACRO {
        return macro_in(resolver, from, &Paths::Any, query).found_or(|| Meaning::External);
    }
    if !query.space.meets(TYPE)
        || query.name.contains(char::is_uppercase)
        || STANDARD.contains(&query.name)
    {
        return Meaning::External;
    }
    let library = resolver.in_package(from, Ecosystem::Cargo, query.name, |it, manifest| {
        let entries = manifest.entries.iter().map(String::as_str).chain(["src/lib.rs", "lib.rs"]);
        let paths = entries.filter_map(|entry| relative(folder(&manifest.file.path), entry));
        it.first_near(from, &manifest.file, paths.collect())
    });
    library.map_or(Meaning::External, |(file, is_sure)| Meaning::file(file).sure_if(is_sure))
}

fn enclosing_module(b: &Builder<'_>, scope: ScopeId) -> ScopeId {
    b.file.enclosing(scope).find(|&it| b.file.scope(it).kind == ScopeKind::Module).unwrap_or(ROOT)
}

/// Reads `self`, `super` or `crate` in a path. `of` is the path before it.
pub(super) fn keyword(b: &mut Builder<'_>, of: Option<ExprId>, keyword: &str) -> ExprId {
    let module = match of.map(|of| b.file.expr(of)) {
        None => enclosing_module(b, b.scope),
        Some(Expr::Object(module)) => *module,
        Some(Expr::Import(outer)) if b.file.name(*outer).len() < 100 => {
            return b.import(&join(b.file.name(*outer), keyword));
        }
        Some(_) => return UNKNOWN,
    };
    match (keyword, b.file.scope(module).parent) {
        ("self", _) => b.add(Expr::Object(module)),
        ("super", Some(outer)) => b.add(Expr::Object(enclosing_module(b, outer))),
        _ => b.import(keyword),
    }
}

pub(super) fn module(b: &mut Builder<'_>, node: Node<'_>) {
    let name = node.field("name");
    let Some(body) = node.field("body") else {
        let outer = b.file.enclosing(b.scope).take(4).filter_map(|it| b.file.scope(it).name);
        let path = outer.fold(b.text(name).to_owned(), |inner, it| join(b.file.name(it), &inner));
        let value = b.import(&path);
        b.import_as(name, value);
        let binding = b.declared(b.text(name));
        return b.change(binding, |it| it.space = TYPE);
    };
    let value = b.inside(ScopeKind::Module, |b| {
        b.name_scope(b.text(name));
        let object = b.add(Expr::Object(b.scope));
        b.read_parts(body);
        object
    });
    b.define(name, Some(SymbolKind::Module), TYPE, value);
}

/// Reads a subtree of a `use` declaration. `outer` is the path before it, and the last name in that path.
pub(super) fn use_tree(b: &mut Builder<'_>, node: Option<Node<'_>>, outer: Option<(ExprId, &str)>) {
    let Some(node) = node else { return };
    let last_name =
        |node: Option<Node<'_>>, b: &Builder<'_>| b.text(node.field("name").or(node)).to_owned();
    b.nested(|b| match node.kind() {
        "use_list" => node.parts().for_each(|part| use_tree(b, Some(part), outer)),
        "scoped_use_list" => {
            let inner = node.field("path");
            let value = use_path(b, inner, outer, TYPE);
            let name = last_name(inner, b);
            use_tree(b, node.field("list"), inner.map(|_| (value, &*name)));
        }
        "use_wildcard" => {
            let value = use_path(b, node.first(), outer, TYPE);
            b.current().globs.push(value);
        }
        "use_as_clause" => {
            let value = use_path(b, node.field("path"), outer, Space::ANY);
            b.import_as(node.field("alias"), value);
        }
        "self" => outer.into_iter().for_each(|(value, name)| b.alias(name, value)),
        _ => {
            let value = use_path(b, Some(node), outer, Space::ANY);
            b.alias(&last_name(Some(node), b), value);
        }
    });
}

fn use_path(
    b: &mut Builder<'_>,
    node: Option<Node<'_>>,
    outer: Option<(ExprId, &str)>,
    space: Space,
) -> ExprId {
    let Some((of, _)) = outer else { return path(b, node, space) };
    match node.map(|it| it.kind()) {
        None | Some("self") => of,
        Some("scoped_identifier") => {
            let of = b.nested(|b| use_path(b, node.field("path"), outer, TYPE));
            segment(b, Some(of), node.field("name"), space)
        }
        Some(_) => segment(b, Some(of), node, space),
    }
}
