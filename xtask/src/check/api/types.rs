//! Prints rustdoc's types so that two spellings of one type give the same text.
//!
//! Types get the paths of their definitions, and type parameters get numbers. `Self` and the workspace's aliases are
//! expanded. Default arguments and all lifetimes except `'static` are left out.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::surface::{Item, Name, Workspace, list, tagged, text};

const BOXED_FUTURE: (&str, &str) = (
    "core::pin::Pin<alloc::boxed::Box<dyn core::future::future::Future<Output = ",
    "> + core::marker::Send>>",
);

/// The current definition of each released type.
pub(super) type Moves<'a> = BTreeMap<&'a Name, &'a Name>;

#[derive(Clone)]
pub(super) struct Printer<'a> {
    workspace: &'a Workspace,
    moves: &'a Moves<'a>,
    /// An item of the crate whose ids are printed.
    context: Item<'a>,
    /// The texts of `Self` and of the type parameters in scope.
    bindings: BTreeMap<&'a str, String>,
    numbered: usize,
    /// The bounds of the type parameters in scope.
    pub(super) requirements: BTreeSet<String>,
}

impl<'a> Printer<'a> {
    pub(super) fn new(workspace: &'a Workspace, moves: &'a Moves<'a>, context: Item<'a>) -> Self {
        let (bindings, requirements) = Default::default();
        Self { workspace, moves, context, bindings, numbered: 0, requirements }
    }

    /// Returns a printer for the inside of `item`. A parameter with a default stands for that default, so that a
    /// released type may get one.
    pub(super) fn inside(&self, item: Item<'a>) -> Self {
        let (mut inside, inner) = (self.clone(), item.inner().1);
        let implemented = &inner["for"]["resolved_path"];
        let given = Vec::from_iter(arguments(&implemented["args"]).zip(self.defaults(implemented)));
        for parameter in parameters(item) {
            let name = text(&parameter["name"]);
            let inherited = given.iter().find(|(argument, _)| argument["type"]["generic"] == name);
            let default = inside.default_of(parameter).or_else(|| inherited?.1.clone());
            inside.numbered += usize::from(default.is_none());
            inside
                .bindings
                .insert(name, default.unwrap_or_else(|| format!("T{}", inside.numbered)));
        }
        if let Some(own) = inner.get("for") {
            inside.bindings.insert("Self", inside.print(own));
        } else if matches!(item.inner().0, "struct" | "enum" | "union") {
            let numbers = (1..=inside.numbered).map(|number| format!("T{number}"));
            inside.bindings.insert("Self", self.name(item.json) + &bracketed(numbers));
        }
        inside.add_requirements(item);
        inside
    }

    fn add_requirements(&mut self, item: Item<'a>) {
        let mut bounded = Vec::new();
        for parameter in parameters(item) {
            let subject = self.binding(text(&parameter["name"]));
            if is_generic(&subject) {
                self.requirements.insert(format!("{subject}: core::marker::Sized"));
            }
            bounded.push((subject, &parameter["kind"]["type"]["bounds"]));
        }
        for predicate in list(&item.inner().1["generics"]["where_predicates"]) {
            let predicate = &predicate["bound_predicate"];
            bounded.push((self.print(&predicate["type"]), &predicate["bounds"]));
        }
        for (subject, bounds) in bounded.into_iter().filter(|(subject, _)| is_generic(subject)) {
            for bound in self.bounds(bounds) {
                match bound.strip_prefix('?') {
                    Some(lifted) => self.requirements.remove(&format!("{subject}: {lifted}")),
                    None => self.requirements.insert(format!("{subject}: {bound}")),
                };
            }
        }
    }

    pub(super) fn type_parameters(&self) -> usize {
        self.numbered
    }

    pub(super) fn print(&self, value: &Value) -> String {
        let (kind, inner) = tagged(value);
        let target = || self.print(&inner["type"]);
        let mutable = if inner["is_mutable"] == true { "mut " } else { "" };
        match kind {
            "" => "()".to_owned(),
            "type" => self.print(inner),
            "const" | "constant" => self.binding(text(&inner["expr"])),
            "primitive" => text(inner).to_owned(),
            "generic" => self.binding(text(inner)),
            "resolved_path" => self.path(inner),
            "tuple" => format!("({})", self.all(list(inner))),
            "slice" => format!("[{}]", self.print(inner)),
            "array" => format!("[{}; {}]", target(), self.binding(text(&inner["len"]))),
            "borrowed_ref" if inner["lifetime"] == "'static" => {
                format!("&'static {mutable}{}", target())
            }
            "borrowed_ref" => format!("&{mutable}{}", target()),
            "raw_pointer" => format!("*{mutable}{}", target()),
            "impl_trait" => format!("impl {}", joined(self.bounds(inner), " + ")),
            "dyn_trait" => {
                let traits = list(&inner["traits"]).map(|one| self.path(&one["trait"]));
                format!("dyn {}", joined(BTreeSet::from_iter(traits), " + "))
            }
            "function_pointer" => {
                let inputs = list(&inner["sig"]["inputs"]).map(|input| &input[1]);
                format!("fn({}) -> {}", self.all(inputs), self.result(inner))
            }
            "qualified_path" => {
                format!("<{}>::{}", self.print(&inner["self_type"]), text(&inner["name"]))
            }
            _ => value.to_string(),
        }
    }

    /// Prints the result of an `async fn` and of a `#[boxed]` one alike.
    pub(super) fn result(&self, function: &Value) -> String {
        let output = self.print(&function["sig"]["output"]);
        if function["header"]["is_async"] == true {
            return format!("async {output}");
        }
        match output.strip_prefix(BOXED_FUTURE.0).and_then(|rest| rest.strip_suffix(BOXED_FUTURE.1))
        {
            Some(output) => format!("async {output}"),
            None => output,
        }
    }

    pub(super) fn bounds(&self, bounds: &Value) -> BTreeSet<String> {
        let print = |bound| match tagged(bound) {
            ("trait_bound", bound) => {
                let lifted = if bound["modifier"] == "maybe" { "?" } else { "" };
                Some(format!("{lifted}{}", self.path(&bound["trait"])))
            }
            ("outlives", lifetime) if lifetime == "'static" => Some("'static".to_owned()),
            _ => None,
        };
        list(bounds).filter_map(print).collect()
    }

    pub(super) fn path(&self, path: &Value) -> String {
        if let Some(call) = path["args"].get("parenthesized") {
            let inputs = self.all(list(&call["inputs"]));
            return format!("{}({inputs}) -> {}", self.name(path), self.print(&call["output"]));
        }
        let mut given = Vec::from_iter(arguments(&path["args"]).map(|one| self.print(one)));
        if let Some(alias) = self.target(path).filter(|item| item.inner().0 == "type_alias") {
            let mut inside = Self::new(self.workspace, self.moves, alias);
            let mut given = given.into_iter();
            for parameter in parameters(alias) {
                let argument = given.next().or_else(|| inside.default_of(parameter));
                inside.bindings.insert(text(&parameter["name"]), argument.unwrap_or_default());
            }
            return inside.print(&alias.inner().1["type"]);
        }
        for default in self.defaults(path).iter().take(given.len()).rev() {
            if given.pop_if(|last| Some(&*last) == default.as_ref()).is_none() {
                break;
            }
        }
        for constraint in list(&path["args"]["angle_bracketed"]["constraints"]) {
            let name = text(&constraint["name"]);
            given.push(match tagged(&constraint["binding"]) {
                ("equality", term) => format!("{name} = {}", self.print(term)),
                (_, bounds) => format!("{name}: {}", joined(self.bounds(bounds), " + ")),
            });
        }
        self.name(path) + &bracketed(given)
    }

    fn name(&self, path: &Value) -> String {
        match self.context.definition_of(&path["id"]) {
            Some(name) => self.moves.get(&name).copied().unwrap_or(&name).path.clone(),
            // The type is declared in the body of a function or constant.
            None => format!("{}::_::{}", self.context.crate_name(), text(&path["path"])),
        }
    }

    fn target(&self, path: &Value) -> Option<Item<'a>> {
        self.workspace.item(&self.context.definition_of(&path["id"])?)
    }

    fn defaults(&self, path: &Value) -> Vec<Option<String>> {
        let Some(item) = self.target(path) else { return Vec::new() };
        let inside = Self::new(self.workspace, self.moves, item);
        parameters(item).map(|parameter| inside.default_of(parameter)).collect()
    }

    fn default_of(&self, parameter: &Value) -> Option<String> {
        let default = &parameter["kind"]["type"]["default"];
        (!default.is_null()).then(|| self.print(default))
    }

    fn binding(&self, name: &str) -> String {
        self.bindings.get(name).map_or(name, String::as_str).to_owned()
    }

    fn all<'v>(&self, types: impl Iterator<Item = &'v Value>) -> String {
        joined(types.map(|one| self.print(one)), ", ")
    }
}

/// Returns the generic parameters except lifetimes and `impl Trait`.
fn parameters(item: Item<'_>) -> impl Iterator<Item = &Value> {
    list(&item.inner().1["generics"]["params"]).filter(|parameter| {
        let (kind, inner) = tagged(&parameter["kind"]);
        kind != "lifetime" && inner["is_synthetic"] != true
    })
}

fn arguments(arguments: &Value) -> impl Iterator<Item = &Value> {
    list(&arguments["angle_bracketed"]["args"]).filter(|one| tagged(one).0 != "lifetime")
}

fn is_generic(printed: &str) -> bool {
    let is_number = |rest: &str| rest.parse::<usize>().is_ok();
    paths_in(printed).any(|path| path == "Self" || path.strip_prefix('T').is_some_and(is_number))
}

fn bracketed(arguments: impl IntoIterator<Item = String>) -> String {
    let arguments = joined(arguments, ", ");
    if arguments.is_empty() { arguments } else { format!("<{arguments}>") }
}

pub(super) fn joined(parts: impl IntoIterator<Item = String>, separator: &str) -> String {
    Vec::from_iter(parts).join(separator)
}

pub(super) fn paths_in(printed: &str) -> impl Iterator<Item = &str> {
    printed.split(ends_path)
}

/// Reduces each path to its last segment.
pub(super) fn shortened(printed: &str) -> String {
    printed.split_inclusive(ends_path).filter_map(|path| path.rsplit("::").next()).collect()
}

fn ends_path(letter: char) -> bool {
    !letter.is_alphanumeric() && !matches!(letter, '_' | ':')
}
