//! Relates types to their supertypes, and members to those that they implement or override.
//!
//! Most languages declare supertypes. In Go, a type implements each interface whose methods it has.

use std::collections::{HashMap, HashSet};
use std::ops::Range;

use super::infer::generic_object;
use super::lookup::MAX_BASES;
use super::{Confidence, Definition, FileNo, MAX_STEPS, Place, Query, Resolver, Target, Value};
use crate::SymbolKind;
use crate::navigation::files::FileId;
use crate::navigation::model::{Expr, ExprId, NameId, ParsedFile, Role, ScopeId, ScopeKind, Space};

/// Maximum number of levels of subtypes below a type.
const MAX_LEVELS: usize = 12;
/// Maximum number of an interface's methods that are looked up in a type that does not declare the interface.
const MAX_METHODS: usize = 16;

/// The scope with the members of a type, or of one trait's implementation for a type.
type Type = (FileNo, ScopeId);

/// The types whose direct subtypes [`Resolver::implementations`] needs the files of.
#[derive(Clone, Debug)]
pub struct Supertypes {
    /// The file that defines the topmost type.
    pub file: FileId,
    /// A subtype's declaration has one of these names.
    pub names: Vec<String>,
    /// If the language does not declare subtypes: the name of a method that each of them defines.
    pub method: Option<String>,
}

impl Resolver<'_> {
    /// Returns the subtypes of a type, or the members of subtypes that implement or override a member. `files` returns
    /// the files that may have direct subtypes. Returns `None` if the target has no definition in the indexed code.
    pub fn implementations(
        &mut self,
        target: &Target,
        files: &mut dyn FnMut(&Supertypes) -> Vec<FileId>,
    ) -> Option<Vec<Definition>> {
        let meant: Vec<Place> = target.meant.iter().filter_map(|it| self.reopen(it)).collect();
        let first = *meant.first()?;
        let (top, member) = match meant.iter().find_map(|&place| self.defined_type(place)) {
            Some(top) => (Some(top), None),
            None => (self.owner(first), Some(first)),
        };
        let Some(top) = top else { return Some(Vec::new()) };
        if self.rules(top.0).has_implicit_interfaces {
            return Some(self.implicit_implementations(top, member, files));
        }
        let mut found = Vec::new();
        let mut seen = HashSet::from([top]);
        let mut level = vec![(top, Confidence::of(target.is_sure))];
        for _ in 0..MAX_LEVELS {
            level.retain(|&(it, _)| self.type_name(it).is_some());
            if level.is_empty() {
                return Some(found);
            }
            let names = level.iter().filter_map(|&(it, _)| self.type_name(it)).map(str::to_owned);
            let file = self.id(top.0).clone();
            let ids = files(&Supertypes { file, names: names.collect(), method: None });
            let mut next = Vec::new();
            for id in &ids {
                for (subtype, base, confidence) in self.subtypes_in(id, &level) {
                    if !seen.insert(subtype) {
                        continue;
                    }
                    match member {
                        Some(member) => {
                            let own = self.overriding(subtype, member).into_iter();
                            found.extend(own.map(|it| self.definition(it, confidence)));
                        }
                        None => found.extend(self.declaration_of(subtype, base, confidence)),
                    }
                    // A Rust type implements the supertraits of a trait in separate blocks.
                    if !self.loaded[subtype.0].parsed.scope(subtype.1).is_mixin {
                        next.push((subtype, confidence));
                    }
                }
            }
            level = next;
        }
        self.was_cut |= !level.is_empty();
        Some(found)
    }

    /// Returns the names in a file that mean another member, which the target implements or which implements it.
    pub fn indirect_references(&mut self, target: &Target, file: &FileId) -> Vec<Range<u32>> {
        let mut meant: Vec<Place> = target.meant.iter().filter_map(|it| self.reopen(it)).collect();
        meant.retain(|&place| self.owner(place).is_some());
        let Some(file) = self.open(file) else { return Vec::new() };
        if meant.is_empty() {
            return Vec::new();
        }
        let parsed = self.parsed(file);
        let name = parsed.name_id(&target.name);
        let mut ranges = Vec::new();
        let mut known = HashMap::new();
        for occurrence in parsed.occurrences.iter().filter(|it| Some(it.name) == name) {
            if self.rules_out(file, occurrence.expr, &meant) {
                continue;
            }
            let meaning = self.resolve(file, occurrence.expr);
            let is_indirect = self.found(&meaning).into_iter().any(|other| {
                *known.entry((other.file, other.binding)).or_insert_with(|| {
                    meant.iter().any(|&it| self.implements(it, other) || self.implements(other, it))
                })
            });
            if is_indirect {
                ranges.push(parsed.range(occurrence.start, occurrence.name));
            }
        }
        ranges
    }

    /// Whether the member `own` implements or overrides `inherited`, which has the same name.
    fn implements(&mut self, own: Place, inherited: Place) -> bool {
        let (Some(subtype), Some(supertype)) = (self.owner(own), self.owner(inherited)) else {
            return false;
        };
        if self.is_same_type(subtype, supertype) {
            return false;
        }
        if self.rules(supertype.0).has_implicit_interfaces {
            return self.satisfies(subtype, supertype);
        }
        self.lineage(subtype).into_iter().any(|it| self.is_same_type(it, supertype))
            && self.can_override(own, inherited)
    }

    fn can_override(&mut self, own: Place, inherited: Place) -> bool {
        !self.rules(inherited.file).has_overloads
            || (self.binding(inherited).is_some_and(|it| !it.is_private)
                && self.overrides(own, inherited))
    }

    /// Returns the types that an expression names, and whether that is certain.
    fn types(&mut self, file: FileNo, expr: ExprId) -> (Vec<Type>, bool) {
        (self.origin, self.steps) = (file, MAX_STEPS);
        let guesses = self.guesses;
        let value = self.value(file, expr);
        let parts = match &value {
            Value::Union(parts) => &parts[..],
            one => std::slice::from_ref(one),
        };
        let types = parts.iter().filter_map(|part| match part {
            Value::Scope(file, scope, _) => Some((*file, *scope)),
            _ => None,
        });
        (types.collect(), self.guesses == guesses && parts.len() == 1)
    }

    /// Returns a type and its supertypes at all levels.
    fn lineage(&mut self, start: Type) -> Vec<Type> {
        let mut all = vec![start];
        let mut done = 0;
        while done < MAX_BASES
            && let Some(&(file, scope)) = all.get(done)
        {
            let parsed = self.parsed(file);
            for base in bases(&parsed, scope) {
                for supertype in self.types(file, base).0 {
                    if !all.contains(&supertype) {
                        all.push(supertype);
                    }
                }
            }
            done += 1;
        }
        all
    }

    fn type_name(&self, (file, scope): Type) -> Option<&str> {
        let parsed = &self.loaded[file].parsed;
        let scope = parsed.scope(scope);
        if scope.kind != ScopeKind::Type {
            return None;
        }
        Some(parsed.name(scope.name?)).filter(|name| !name.is_empty())
    }

    /// A partial or reopened class has several scopes. In a language without a reader, only the name is known.
    fn is_same_type(&self, a: Type, b: Type) -> bool {
        let identity = |(file, scope): Type| {
            let parsed = &self.loaded[file].parsed;
            let scope = parsed.scope(scope);
            let name = if parsed.rules.has_reader() { scope.shared_as } else { scope.name };
            Some((self.id(file).root, parsed.name(name?)))
        };
        a == b || identity(a).is_some_and(|it| Some(it) == identity(b))
    }

    fn defined_type(&self, place: Place) -> Option<Type> {
        let parsed = &self.loaded[place.file].parsed;
        let binding = self.binding(place)?;
        let &Expr::Object(scope) = parsed.expr(binding.value) else { return None };
        (parsed.scope(scope).name == Some(binding.name)).then_some((place.file, scope))
    }

    /// The reverse of [`Self::defined_type`].
    fn place_of(&self, wanted: Type) -> Option<Place> {
        let named = self.definitions_in(wanted.0, self.type_name(wanted)?, |_, _, _| true);
        named.into_iter().find(|&place| self.defined_type(place) == Some(wanted))
    }

    /// Returns the type of a member that can be overridden.
    fn owner(&mut self, place: Place) -> Option<Type> {
        let parsed = self.parsed(place.file);
        let binding = parsed.binding(place.binding?);
        if binding.receiver.is_some()
            || binding.kind.is_none_or(|it| it.is_type() || it == SymbolKind::Constructor)
            || parsed.rules.constructor == Some(parsed.name(binding.name))
        {
            return None;
        }
        let scope = parsed.scope(binding.scope);
        match scope.kind {
            ScopeKind::Block | ScopeKind::Module => None,
            ScopeKind::Extension(extended) if scope.bases.is_empty() => {
                self.types(place.file, extended).0.first().copied()
            }
            ScopeKind::Type | ScopeKind::Extension(_) => Some((place.file, binding.scope)),
        }
    }

    /// Returns the types of a file that name one of `supertypes` as a base, each with the expression of that name.
    fn subtypes_in(
        &mut self,
        id: &FileId,
        supertypes: &[(Type, Confidence)],
    ) -> Vec<(Type, ExprId, Confidence)> {
        let Some(file) = self.open(id) else { return Vec::new() };
        let parsed = self.parsed(file);
        let mut found = Vec::new();
        for (scope, _) in (0..).zip(&parsed.scopes).filter(|(_, it)| it.has_members()) {
            for base in bases(&parsed, scope) {
                let Some((written, name)) = head(&parsed, base) else { continue };
                for &(supertype, confidence) in supertypes {
                    if self.type_name(supertype) != Some(parsed.name(name)) {
                        continue;
                    }
                    let (types, is_sure) = self.types(file, base);
                    let is_meant = types.iter().any(|&it| self.is_same_type(it, supertype));
                    if is_meant || (types.is_empty() && self.value(file, base) == Value::Unknown) {
                        let own = Confidence::of(is_meant && is_sure);
                        found.push(((file, scope), written, confidence.max(own)));
                    }
                }
            }
        }
        found
    }

    /// Returns the name of a type. For an anonymous class or an `impl` block, returns the name of its base `written`.
    fn declaration_of(
        &self,
        subtype: Type,
        written: ExprId,
        confidence: Confidence,
    ) -> Option<Definition> {
        if let Some(place) = self.place_of(subtype) {
            return Some(self.definition(place, confidence));
        }
        let parsed = &self.loaded[subtype.0].parsed;
        let is_written = |expr| head(parsed, expr).is_some_and(|(it, _)| it == written);
        let occurrence = parsed.occurrences.iter().find(|it| is_written(it.expr))?;
        Some(Definition {
            file: self.id(subtype.0).clone(),
            name: parsed.range(occurrence.start, occurrence.name),
            kind: Some(SymbolKind::Impl),
            container: None,
            confidence,
        })
    }

    /// Returns the members that a type itself defines in the place of `inherited`.
    fn overriding(&mut self, subtype: Type, inherited: Place) -> Vec<Place> {
        let Some(binding) = self.binding(inherited) else { return Vec::new() };
        let name = self.loaded[inherited.file].parsed.name(binding.name).to_owned();
        let (file, scope) = subtype;
        let mut own = self.definitions_in(file, &name, |_, it, _| {
            it.start.is_some() && self.is_same_type((file, it.scope), subtype)
        });
        own.retain(|&place| self.can_override(place, inherited));
        let is_declaration =
            |&place: &Place| self.binding(place).is_some_and(|it| it.role == Role::Declaration);
        if own.is_empty() || !own.iter().all(is_declaration) {
            return own;
        }
        // C++ has the bodies outside of the class.
        (self.origin, self.steps) = (file, MAX_STEPS);
        let this = generic_object(file, &self.parsed(file), scope);
        let meaning = self.extended(&this, Query::new(&name, Space::ANY));
        let mut bodies = self.found(&meaning);
        bodies.retain(|&place| self.can_override(place, inherited));
        if bodies.is_empty() { own } else { bodies }
    }

    fn is_interface(&self, wanted: Type) -> bool {
        let binding = self.place_of(wanted).and_then(|place| self.binding(place));
        binding.is_some_and(|it| it.kind == Some(SymbolKind::Interface))
    }

    /// Returns the first methods of an interface and of those that it embeds, with their names.
    fn required_methods(&mut self, interface: Type) -> Vec<(Place, String)> {
        if !self.is_interface(interface) {
            return Vec::new();
        }
        let mut methods = Vec::new();
        for (file, scope) in self.lineage(interface) {
            let parsed = &self.loaded[file].parsed;
            let all = (0..).zip(&parsed.bindings);
            let own =
                all.filter(|(_, it)| it.scope == scope && it.kind == Some(SymbolKind::Method));
            let own = own.map(|(id, it)| (Place::of(file, id), parsed.name(it.name).to_owned()));
            methods.extend(own.take(MAX_METHODS - methods.len()));
        }
        methods
    }

    /// Whether a type has the methods of an interface, by their names and their numbers of parameters.
    fn satisfies(&mut self, (file, scope): Type, interface: Type) -> bool {
        let methods = self.required_methods(interface);
        let this = generic_object(file, &self.parsed(file), scope);
        !methods.is_empty()
            && methods.iter().all(|(required, name)| {
                (self.origin, self.steps) = (file, MAX_STEPS);
                let meaning = self.member(&this, Query::new(name, Space::ANY));
                let wanted = self.parameter_count(*required);
                meaning.hits().iter().any(|hit| self.parameter_count(hit.place) == wanted)
            })
    }

    fn parameter_count(&self, place: Place) -> Option<usize> {
        let signature = self.loaded[place.file].parsed.signature(self.binding(place)?.value)?;
        Some(signature.parameters.len())
    }

    fn implicit_implementations(
        &mut self,
        interface: Type,
        member: Option<Place>,
        files: &mut dyn FnMut(&Supertypes) -> Vec<FileId>,
    ) -> Vec<Definition> {
        let methods = self.required_methods(interface).into_iter();
        // Few types are likely to have the longest name.
        let Some((longest, _)) = methods.max_by_key(|(_, name)| name.len()) else {
            return Vec::new();
        };
        let place = member.unwrap_or(longest);
        let Some(binding) = self.binding(place) else { return Vec::new() };
        let method = self.loaded[place.file].parsed.name(binding.name).to_owned();
        let file = self.id(interface.0).clone();
        let ids = files(&Supertypes { file, names: Vec::new(), method: Some(method.clone()) });
        let mut found = Vec::new();
        for id in &ids {
            let Some(file) = self.open(id) else { continue };
            let methods = self.definitions_in(file, &method, |_, _, scope| {
                matches!(scope.kind, ScopeKind::Extension(_))
            });
            for own in methods {
                if let Some(owner) = self.owner(own)
                    && self.satisfies(owner, interface)
                    && let Some(place) = member.map(|_| own).or_else(|| self.place_of(owner))
                {
                    found.push(self.definition(place, Confidence::Likely));
                }
            }
        }
        found
    }
}

fn bases(parsed: &ParsedFile, scope: ScopeId) -> impl Iterator<Item = ExprId> {
    let scope = parsed.scope(scope);
    scope.bases.iter().chain(&scope.interfaces).copied().take(MAX_BASES)
}

/// Returns the expression and the name of `List` in `util.List<T>`.
fn head(parsed: &ParsedFile, mut expr: ExprId) -> Option<(ExprId, NameId)> {
    loop {
        match parsed.expr(expr) {
            Expr::Name { key, .. } | Expr::Member { key, .. } => return Some((expr, key.name)),
            Expr::Apply { generic: inner, .. } | Expr::Guess(inner) | Expr::Or(inner, _)
                if *inner < expr =>
            {
                expr = *inner;
            }
            _ => return None,
        }
    }
}
