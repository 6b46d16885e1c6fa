//! Compares the signatures of a release's items with the current ones, also if they have moved to other crates.
//!
//! Each workspace is reduced to facts, such as the type of a parameter. Every fact of the release must still hold.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::accepted::is_accepted;
use super::surface::{Item, Name, Workspace, crate_of, list, tagged};
use super::types::{Moves, Printer, joined, paths_in, shortened};

/// Programs cannot call `Drop`, and stable Rust cannot name the other traits.
const IGNORED_TRAITS: [&str; 4] = ["Drop", "Freeze", "TrivialClone", "UnsafeUnpin"];

enum Fact {
    Exists,
    Is(String),
    /// What a program must provide, such as bounds. It may shrink.
    Requires(BTreeSet<String>),
}

struct Facts(BTreeMap<String, Fact>);

pub(super) fn changes(released: &Workspace, current: &Workspace) -> Vec<String> {
    let before = Facts::of(released, &moves(released, current));
    let now = Facts::of(current, &Moves::new());
    let (mut problems, mut missing) = (Vec::new(), Vec::<&str>::new());
    for (subject, fact) in &before.0 {
        let change = match (fact, now.0.get(subject)) {
            (_, None) => {
                let is_part = |whole: &&str| {
                    subject.strip_prefix(*whole).is_some_and(|rest| rest.starts_with(':'))
                };
                if missing.iter().any(is_part) {
                    continue;
                }
                missing.push(subject);
                "is missing".to_owned()
            }
            (Fact::Is(before), Some(Fact::Is(now))) if before != now => {
                match (shortened(before), shortened(now)) {
                    (before, now) if before != now => format!("was `{before}`, and is `{now}`"),
                    _ => format!("was `{before}`, and is `{now}`"),
                }
            }
            (Fact::Requires(before), Some(Fact::Requires(now))) if !now.is_subset(before) => {
                let added = now.difference(before).map(|one| shortened(one));
                format!("now requires `{}`", joined(added, "`, `"))
            }
            _ => continue,
        };
        if !is_accepted(subject, &change) {
            problems.push(format!("{subject} {change}"));
        }
    }
    problems
}

/// Identifies a type by its public path, or else by its name if that is unique among the remaining types.
fn moves<'a>(released: &'a Workspace, current: &'a Workspace) -> Moves<'a> {
    let mut moves = Moves::new();
    let mut exports = Vec::from_iter(released.exports.iter().filter(|(name, _)| name.is_type()));
    exports.sort_by_key(|(_, export)| !export.is_promised);
    for (name, before) in exports {
        if let Some(now) = current.exports.get(name) {
            moves.entry(&before.definition).or_insert(&now.definition);
        }
    }
    let only_in = |one: &'a Workspace, other: &Workspace| {
        let types = one.definitions().filter(|name| name.is_type() && other.item(name).is_none());
        Vec::from_iter(types.map(|name| (shortened(&name.path), name)))
    };
    let mut added = only_in(current, released);
    added.retain(|(_, name)| !moves.values().any(|known| known == name));
    for (name, before) in only_in(released, current) {
        let mut namesakes = added.iter().filter(|(other, _)| *other == name);
        if let (Some((_, now)), None) = (namesakes.next(), namesakes.next()) {
            moves.entry(before).or_insert(now);
        }
    }
    moves
}

impl Facts {
    fn of(workspace: &Workspace, moves: &Moves<'_>) -> Self {
        let current_path = |name: &Name| moves.get(name).copied().unwrap_or(name).path.clone();
        let (mut facts, mut promised) = (Self(BTreeMap::new()), BTreeSet::new());
        for (name, export) in workspace.exports.iter().filter(|(_, export)| export.is_promised) {
            let item = workspace.item(&export.definition);
            facts.0.insert(name.path.clone(), Fact::Exists);
            facts.add(&name.path, &format!("the {}", name.kind), Fact::Exists);
            if name.is_type() {
                let definition = current_path(&export.definition);
                facts.add(&name.path, "the definition", Fact::Is(definition.clone()));
                promised.insert(definition);
            }
            if let Some(item) = item {
                facts.add_item(&name.path, item, &Printer::new(workspace, moves, item));
            }
        }
        let types = workspace.definitions().filter(|name| name.is_type());
        let own = BTreeSet::from_iter(types.map(current_path));
        let is_private = |path: &str| {
            !promised.contains(path) && (own.contains(path) || workspace.has_crate(crate_of(path)))
        };
        // A trait may be implemented in another crate than the type's.
        for block in workspace.items().filter(|item| implements_trait(*item)) {
            let printer = Printer::new(workspace, moves, block).inside(block);
            let inner = block.inner().1;
            let name = printer.path(&inner["trait"]);
            let subject = format!("impl {name} for {}", printer.print(&inner["for"]));
            if IGNORED_TRAITS.contains(&shortened(&name).as_str())
                || paths_in(&subject).any(is_private)
            {
                continue;
            }
            for item in block.items(&inner["items"]).filter(|item| item.inner().0 == "assoc_type") {
                facts.add(&subject, item.name(), Fact::Is(printer.print(&item.inner().1["type"])));
            }
            facts.0.insert(subject, Fact::Requires(printer.requirements));
        }
        facts
    }

    fn add(&mut self, path: &str, part: &str, fact: Fact) {
        self.0.insert(format!("{path}: {part}"), fact);
    }

    fn add_item<'a>(&mut self, path: &str, item: Item<'a>, outside: &Printer<'a>) {
        let (printer, (kind, inner)) = (outside.inside(item), item.inner());
        if inner.get("generics").is_some() {
            let count = printer.type_parameters() - outside.type_parameters();
            self.add(path, "the number of type parameters", Fact::Is(count.to_string()));
            self.add(path, "a use", Fact::Requires(printer.requirements.clone()));
        }
        if let Some(bounds) = inner.get("bounds") {
            self.add(path, "the bound", Fact::Is(joined(printer.bounds(bounds), " + ")));
        }
        if item.is_closed() {
            let members = item.members().map(|member| member.name().to_owned());
            self.add(path, "the exhaustive pattern", Fact::Requires(members.collect()));
            self.add(
                path,
                "the exhaustive pattern: its form",
                Fact::Is(tagged(&inner["kind"]).0.to_owned()),
            );
        }
        self.add_members(path, item.members(), &printer);
        match kind {
            "function" => self.add_function(path, inner, &printer),
            "trait" => self.add_trait(path, item, &printer),
            "struct_field" => self.add(path, "the type", Fact::Is(printer.print(inner))),
            "type_alias" => self.add(path, "the type", Fact::Is(printer.print(&inner["type"]))),
            "constant" | "assoc_const" | "static" => {
                let elided = printer.print(&inner["type"]).replace("&'static ", "&");
                self.add(path, "the type", Fact::Is(elided));
            }
            _ => {}
        }
        for block in item.items(&inner["impls"]).filter(|one| one.inner().1["trait"].is_null()) {
            let (printer, inner) = (outside.inside(block), block.inner().1);
            let own = printer.print(&inner["for"]);
            let arguments = own.find('<').map_or("", |at| &own[at..]);
            self.add_members(&format!("{path}{arguments}"), block.items(&inner["items"]), &printer);
        }
    }

    fn add_members<'a>(
        &mut self,
        path: &str,
        members: impl Iterator<Item = Item<'a>>,
        printer: &Printer<'a>,
    ) {
        for member in members.filter(|member| member.is_public() && !member.is_hidden()) {
            // A field and a method may have the same name.
            let separator = if member.inner().0 == "struct_field" { ": field " } else { "::" };
            let path = format!("{path}{separator}{}", member.name());
            self.add_item(&path, member, printer);
            self.0.insert(path, Fact::Exists);
        }
    }

    fn add_function(&mut self, path: &str, function: &Value, printer: &Printer<'_>) {
        let (inputs, header) = (&function["sig"]["inputs"], &function["header"]);
        self.add(path, "the number of parameters", Fact::Is(list(inputs).count().to_string()));
        for (number, input) in (1..).zip(list(inputs)) {
            let part =
                if input[0] == "self" { "self".to_owned() } else { format!("parameter {number}") };
            self.add(path, &part, Fact::Is(printer.print(&input[1])));
        }
        self.add(path, "the result", Fact::Is(printer.result(function)));
        self.add(path, "a call", Fact::Requires(unsafety(header).collect()));
        if header["is_const"] == true {
            self.add(path, "`const`", Fact::Exists);
        }
    }

    fn add_trait<'a>(&mut self, path: &str, item: Item<'a>, printer: &Printer<'a>) {
        let inner = item.inner().1;
        let required = item.items(&inner["items"]).filter(|member| match member.inner() {
            ("function", function) => function["has_body"] == false,
            ("assoc_const", constant) => constant["value"].is_null(),
            _ => true,
        });
        let required = required.map(|member| member.name().to_owned()).chain(unsafety(inner));
        self.add(path, "an implementation", Fact::Requires(required.collect()));
        if inner["is_dyn_compatible"] == true {
            self.add(path, "dyn compatibility", Fact::Exists);
        }
        self.add_members(path, item.items(&inner["items"]), printer);
    }
}

fn unsafety(header: &Value) -> impl Iterator<Item = String> {
    (header["is_unsafe"] == true).then(|| "unsafe".to_owned()).into_iter()
}

/// Leaves out the copies of blanket implementations that rustdoc adds to each type.
fn implements_trait(item: Item<'_>) -> bool {
    let block = &item.json["inner"]["impl"];
    !block["trait"].is_null() && block["blanket_impl"].is_null() && block["is_negative"] == false
}
