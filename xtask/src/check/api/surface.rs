//! Reads the public paths of a workspace from rustdoc's JSON, and follows re-exports from crate to crate.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use serde_json::Value;

/// A crate whose first line has these words is outside the promise, except for the items that others re-export.
const INTERNAL: &str = "internal crate";

pub(super) struct Workspace {
    crates: BTreeMap<String, Value>,
    /// The crate and id of each item, by the path of its definition. Ids are valid only within a crate.
    definitions: BTreeMap<Name, (String, Value)>,
    pub(super) exports: BTreeMap<Name, Export>,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Name {
    pub(super) path: String,
    /// Separates items of one path, such as a module and a function.
    pub(super) kind: String,
}

/// An item at one of its public paths.
pub(super) struct Export {
    pub(super) definition: Name,
    /// False for a path of an internal crate, or with `#[doc(hidden)]`.
    pub(super) is_promised: bool,
    /// The id of the module that lists the item or its `use`, and the id in that list.
    module: Value,
    entry: Value,
}

#[derive(Clone, Copy)]
pub(super) struct Item<'a> {
    /// The JSON of the item's crate.
    document: &'a Value,
    pub(super) json: &'a Value,
}

impl Name {
    pub(super) fn is_type(&self) -> bool {
        matches!(self.kind.as_str(), "struct" | "enum" | "union" | "trait")
    }
}

impl<'a> Item<'a> {
    fn root(document: &'a Value) -> Self {
        Self { document, json: &document["index"][document["root"].to_string()] }
    }

    pub(super) fn name(self) -> &'a str {
        text(&self.json["name"])
    }

    pub(super) fn crate_name(self) -> &'a str {
        Self::root(self.document).name()
    }

    /// Returns the item's kind and its details.
    pub(super) fn inner(self) -> (&'a str, &'a Value) {
        tagged(&self.json["inner"])
    }

    /// Returns items of the same crate.
    pub(super) fn items(self, ids: &'a Value) -> impl Iterator<Item = Self> {
        list(ids).map(move |id| Self { json: &self.document["index"][id.to_string()], ..self })
    }

    /// Returns the definition of an id that this item mentions.
    pub(super) fn definition_of(self, id: &Value) -> Option<Name> {
        self.document["paths"].get(id.to_string()).map(name_in)
    }

    /// Returns the fields of a struct, union or variant, or the variants of an enum.
    pub(super) fn members(self) -> impl Iterator<Item = Self> {
        let inner = self.inner().1;
        let shape = tagged(&inner["kind"]).1;
        let lists = [&inner["variants"], &inner["fields"], &shape["fields"], shape];
        lists.into_iter().flat_map(move |ids| self.items(ids))
    }

    /// Members of enums and traits have the visibility `default`.
    pub(super) fn is_public(self) -> bool {
        matches!(text(&self.json["visibility"]), "public" | "default")
    }

    pub(super) fn is_hidden(self) -> bool {
        list(&self.json["attrs"]).any(|attribute| attribute["other"] == "#[doc(hidden)]")
    }

    /// Returns whether a new field or variant would break programs.
    pub(super) fn is_closed(self) -> bool {
        matches!(self.inner().0, "struct" | "enum" | "variant")
            && self.members().all(Self::is_public)
            && !list(&self.json["attrs"]).any(|attribute| attribute == "non_exhaustive")
    }
}

impl Workspace {
    pub(super) fn read(folder: &Path) -> Result<Self> {
        let (mut crates, mut definitions) = (BTreeMap::new(), BTreeMap::new());
        for entry in fs::read_dir(folder)? {
            let file = entry?.path();
            if file.extension().is_none_or(|extension| extension != "json") {
                continue;
            }
            let parsed = fs::read_to_string(&file)?.parse::<Value>();
            let document = parsed.with_context(|| format!("cannot parse {}", file.display()))?;
            let name = Item::root(&document).name().to_owned();
            for (id, summary) in own_entries(&document["paths"]) {
                definitions.insert(name_in(summary), (name.clone(), id.parse()?));
            }
            crates.insert(name, document);
        }
        let mut workspace = Self { crates, definitions, exports: BTreeMap::new() };
        let mut exports = BTreeMap::new();
        for (name, document) in &workspace.crates {
            let (root, is_promised) = (Item::root(document), !is_internal(document));
            workspace.add_exports(name, root, is_promised, &[], &mut exports);
        }
        workspace.exports = exports;
        Ok(workspace)
    }

    pub(super) fn has_crate(&self, name: &str) -> bool {
        self.crates.contains_key(name)
    }

    pub(super) fn definitions(&self) -> impl Iterator<Item = &Name> {
        self.definitions.keys()
    }

    /// Returns `None` for an item of a dependency.
    pub(super) fn item(&self, definition: &Name) -> Option<Item<'_>> {
        let (name, id) = self.definitions.get(definition)?;
        let document = self.crates.get(name)?;
        Some(Item { document, json: document["index"].get(id.to_string())? })
    }

    pub(super) fn items(&self) -> impl Iterator<Item = Item<'_>> {
        self.crates.values().flat_map(|document| {
            own_entries(&document["index"]).map(move |(_, json)| Item { document, json })
        })
    }

    /// Returns the JSON of each promised crate without the items that `later` re-exports from another crate.
    /// cargo-semver-checks would report them as missing.
    pub(super) fn into_baselines(mut self, later: &Self) -> BTreeMap<String, Value> {
        self.crates.retain(|_, document| !is_internal(document));
        for (name, export) in &self.exports {
            let owner = crate_of(&name.path);
            let is_own = |export: &Export| crate_of(&export.definition.path) == owner;
            let items = format!("/index/{}/inner/module/items", export.module);
            if is_own(export)
                && later.exports.get(name).is_some_and(|later| !is_own(later))
                && let Some(document) = self.crates.get_mut(owner)
                && let Some(Value::Array(items)) = document.pointer_mut(&items)
            {
                items.retain(|id| *id != export.entry);
            }
        }
        self.crates
    }

    /// Names the new public types that could not get a field or variant after their release. A type that has only moved
    /// is not new.
    pub(super) fn types_that_cannot_grow(&self, released: &Self) -> Vec<String> {
        let released = BTreeSet::from_iter(released.closed_types().map(|(names, ..)| names));
        let new = self
            .closed_types()
            .filter(|(names, _, one)| one.is_promised && !released.contains(names));
        let paths = BTreeMap::from_iter(new.map(|(names, name, _)| (names, &name.path)));
        let advice = "a new type needs #[non_exhaustive] or a private field";
        paths
            .values()
            .map(|path| format!("{path} has a new form that cannot grow; {advice}"))
            .collect()
    }

    /// Identifies each closed type by its name and those of its members.
    fn closed_types(&self) -> impl Iterator<Item = (Vec<&str>, &Name, &Export)> {
        self.exports.iter().filter(|(name, _)| name.is_type()).filter_map(|(name, export)| {
            let item = self.item(&export.definition).filter(|item| item.is_closed())?;
            let names = std::iter::once(item).chain(item.members()).map(Item::name);
            Some((names.collect(), name, export))
        })
    }

    /// `ancestors` ends the descent into modules that export each other.
    fn add_exports(
        &self,
        path: &str,
        module: Item<'_>,
        is_promised: bool,
        ancestors: &[&Value],
        exports: &mut BTreeMap<Name, Export>,
    ) {
        if ancestors.iter().any(|ancestor| std::ptr::eq(*ancestor, module.json)) {
            return;
        }
        let ancestors = [ancestors, &[module.json]].concat();
        let is_glob = |entry: &Item<'_>| entry.inner().1["is_glob"] == true;
        let entries = module.items(&module.inner().1["items"]).chain(module.members());
        let mut entries = Vec::from_iter(entries.filter(|entry| entry.is_public()));
        // Named items shadow those of a glob.
        entries.sort_by_key(is_glob);
        for entry in entries {
            let named = entry.json["inner"].get("use").unwrap_or(entry.json);
            let Some(definition) = entry.definition_of(&named["id"]) else { continue };
            let item = self.item(&definition);
            // A hidden glob keeps the released names of a `compat` module out of the documentation.
            let is_hidden = entry.is_hidden() && !is_glob(&entry);
            let is_promised = is_promised && !is_hidden && !item.is_some_and(Item::is_hidden);
            let path = match (is_glob(&entry), item) {
                (true, Some(item)) => {
                    self.add_exports(path, item, is_promised, &ancestors, exports);
                    continue;
                }
                (true, None) => format!("{path}::{}::*", text(&named["name"])),
                (false, _) => format!("{path}::{}", text(&named["name"])),
            };
            let name = Name { path, kind: definition.kind.clone() };
            if exports.contains_key(&name) {
                continue;
            }
            if let Some(item) = item.filter(|_| name.kind == "module") {
                self.add_exports(&name.path, item, is_promised, &ancestors, exports);
            }
            let (module, entry) = (module.json["id"].clone(), entry.json["id"].clone());
            exports.insert(name, Export { definition, is_promised, module, entry });
        }
    }
}

fn is_internal(document: &Value) -> bool {
    let first = text(&Item::root(document).json["docs"]).lines().next();
    first.is_some_and(|line| line.to_lowercase().contains(INTERNAL))
}

fn own_entries(table: &Value) -> impl Iterator<Item = (&String, &Value)> {
    table.as_object().into_iter().flatten().filter(|(_, entry)| entry["crate_id"] == 0)
}

fn name_in(summary: &Value) -> Name {
    let path = Vec::from_iter(list(&summary["path"]).map(text)).join("::");
    Name { path, kind: text(&summary["kind"]).to_owned() }
}

pub(super) fn crate_of(path: &str) -> &str {
    path.split_once("::").map_or(path, |(first, _)| first)
}

pub(super) fn list(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}

pub(super) fn text(string: &Value) -> &str {
    string.as_str().unwrap_or_default()
}

/// Returns the variant and the content of a serialised enum.
pub(super) fn tagged(value: &Value) -> (&str, &Value) {
    let entry = value.as_object().and_then(|object| object.iter().next());
    entry.map_or((text(value), &Value::Null), |(tag, content)| (tag, content))
}
