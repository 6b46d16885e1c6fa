//! Looks names up: through scopes and imports, and among the members of types, modules and namespaces.

use std::rc::Rc;

use super::infer::generic_object;
use super::value::Arguments;
use super::{FileNo, Place, Resolver, Value, Wanted};
use crate::navigation::files::{Kinds, Paths, folder};
use crate::navigation::languages::{Members, Reach};
use crate::navigation::model::{
    BindingId, CALL, Expr, ExprId, INDEX, INNER, ITEM, KEY, Key, ParsedFile, ROOT, Role, ScopeId,
    ScopeKind, Space,
};

/// Limit on the definitions of one name that a lookup returns.
const MAX_HITS: usize = 16;
/// Maximum number of base types, and of wildcard imports, that are followed from one scope.
pub(super) const MAX_BASES: usize = 64;

#[derive(Clone, Copy)]
pub(crate) struct Query<'a> {
    pub(crate) name: &'a str,
    pub(crate) space: Space,
    pub(super) arguments: Option<u8>,
    types: Option<u8>,
}

impl<'a> Query<'a> {
    pub(super) fn new(name: &'a str, space: Space) -> Self {
        Self { name, space, arguments: None, types: None }
    }

    pub(super) fn of(parsed: &'a ParsedFile, key: Key) -> Self {
        Self {
            name: parsed.name(key.name),
            space: key.space,
            arguments: key.arguments,
            types: key.types,
        }
    }

    /// Returns the kinds of symbols that the name can mean outside of all types.
    pub(super) fn top_level_kinds(self) -> Kinds {
        if self.space == Space::TAG { Kinds::Tags } else { Kinds::NotFields }
    }

    /// Whether the name is a prelude's pseudo-member for an operator. No index contains such names.
    pub(super) fn is_operator(self) -> bool {
        [ITEM, INDEX, KEY, INNER, CALL].contains(&self.name)
            || self.name.starts_with(|it: char| it.is_ascii_digit())
    }
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Hit {
    pub(super) place: Place,
    pub(super) arguments: Arguments,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) enum Meaning {
    /// `hits` is never empty.
    Found { hits: Vec<Hit>, is_sure: bool },
    /// Defined outside the indexed code.
    External,
    /// The type or module is known, and has no such member.
    Absent,
    #[default]
    Unknown,
}

impl Meaning {
    pub(crate) fn file(file: FileNo) -> Self {
        let hit = Hit { place: Place { file, binding: None }, arguments: Rc::default() };
        Self::Found { hits: vec![hit], is_sure: true }
    }

    pub(super) fn hits(&self) -> &[Hit] {
        if let Self::Found { hits, .. } = self { hits } else { &[] }
    }

    pub(crate) fn is_found(&self) -> bool {
        matches!(self, Self::Found { .. })
    }

    pub(crate) fn found_or(self, other: impl FnOnce() -> Self) -> Self {
        if self.is_found() { self } else { other() }
    }

    pub(crate) fn doubted(self) -> Self {
        match self {
            Self::Found { hits, .. } => Self::Found { hits, is_sure: false },
            other => other,
        }
    }

    pub(crate) fn sure_if(self, is_sure: bool) -> Self {
        if is_sure { self } else { self.doubted() }
    }

    /// Combines the results for several types that a value can have.
    pub(super) fn merge(self, other: Self) -> Self {
        match (self, other) {
            (Self::Found { mut hits, is_sure }, Self::Found { hits: more, is_sure: too }) => {
                for hit in more {
                    if hits.len() < MAX_HITS && hits.iter().all(|it| it.place != hit.place) {
                        hits.push(hit);
                    }
                }
                Self::Found { hits, is_sure: is_sure && too }
            }
            (found @ Self::Found { .. }, _) | (_, found @ Self::Found { .. }) => found,
            (Self::Unknown, _) | (_, Self::Unknown) => Self::Unknown,
            (Self::External, _) | (_, Self::External) => Self::External,
            (Self::Absent, Self::Absent) => Self::Absent,
        }
    }

    fn with(mut self, arguments: &Arguments) -> Self {
        if let Self::Found { hits, .. } = &mut self {
            hits.iter_mut().for_each(|hit| hit.arguments = arguments.clone());
        }
        self
    }
}

impl Resolver<'_> {
    /// Returns the definitions that an expression names. An import belongs to every namespace, so when one is followed,
    /// `space` passes on the original query's namespace.
    pub(super) fn meaning(
        &mut self,
        file: FileNo,
        expr: ExprId,
        space: Option<Query<'_>>,
    ) -> Meaning {
        let parsed = self.parsed(file);
        let query = |key: &Key| match space {
            Some(outer) => Query { name: parsed.name(key.name), ..outer },
            None => Query::of(&parsed, *key),
        };
        self.step(|it| match parsed.expr(expr) {
            Expr::Name { key, scope, at } => {
                let meaning = it.name(file, *scope, query(key), *at);
                it.with_implicit_receiver(file, *scope, query(key), meaning)
            }
            Expr::Member { of, key } => {
                let guesses = it.guesses;
                let of = it.value(file, *of);
                let is_guessed = it.guesses != guesses;
                let is_module = matches!(of, Value::Scope(file, scope, _) if it.parsed(file).scope(scope).kind == ScopeKind::Module);
                let mut meaning = if key.space == Space::KEYWORD { it.keyword(&of, query(key)) } else { it.member(&of, query(key)) };
                if parsed.rules.has_extension_functions && !key.space.meets(Space::FIELD | Space::KEYWORD) && key.space != Space::TYPE {
                    meaning = it.or_extension((file, key.site), &of, query(key), meaning);
                }
                if is_guessed {
                    meaning = meaning.doubted();
                }
                // A subtype may have the member.
                if meaning == Meaning::Absent && !is_module { Meaning::Unknown } else { meaning }
            }
            Expr::Defined(binding) => it.defined(file, *binding),
            Expr::Guess(inner) => it.meaning(file, *inner, space).doubted().found_or(|| Meaning::Unknown),
            Expr::Or(first, second) => {
                let meaning = it.meaning(file, *first, space);
                let is_external = matches!(parsed.expr(*first), Expr::Member { of, .. } if it.value(file, *of) == Value::External);
                if meaning.is_found() || is_external {
                    return meaning;
                }
                it.meaning(file, *second, space).found_or(|| meaning)
            }
            Expr::Apply { generic, .. } => it.meaning(file, *generic, space),
            Expr::Import(_) | Expr::Package(_) | Expr::Object(ROOT) => match it.value(file, expr) {
                Value::Scope(module, ..) => Meaning::file(module),
                _ => Meaning::External,
            },
            _ => Meaning::Unknown,
        })
    }

    fn defined(&mut self, file: FileNo, id: BindingId) -> Meaning {
        let parsed = self.parsed(file);
        let binding = parsed.binding(id);
        let mut query = Query::new(parsed.name(binding.name), binding.space);
        let itself = self.among(vec![Place::of(file, id)], query);
        if binding.role != Role::Declaration {
            return itself;
        }
        if let Expr::Function(signature) = parsed.expr(binding.value) {
            query.arguments = u8::try_from(signature.parameters.len()).ok();
        }
        let scope = generic_object(file, &parsed, binding.scope);
        self.member(&scope, query).merge(itself)
    }

    pub(super) fn accepts(&self, place: Place, query: Query<'_>) -> bool {
        let Some(binding) = self.binding(place) else { return true };
        let parsed = &self.loaded[place.file].parsed;
        let types = binding.generics.map_or(0, |it| parsed.scope(it).type_parameters.len());
        // The type arguments of a function can be inferred.
        let is_inferred = query.types == Some(0) && !binding.space.meets(Space::TYPE);
        if !is_inferred && query.types.is_some_and(|given| usize::from(given) != types) {
            return false;
        }
        match (parsed.expr(binding.value), query.arguments.map(usize::from)) {
            // The receiver of an extension method can also be passed as the first argument.
            (Expr::Function(signature), Some(count)) => {
                signature.accepts(count)
                    || binding.receiver.is_some() && signature.accepts(count.saturating_sub(1))
            }
            _ => true,
        }
    }

    /// Sorts `places`, the nearest first. If any of them fits the query, those that do not are dropped.
    pub(crate) fn among(&self, mut places: Vec<Place>, query: Query<'_>) -> Meaning {
        if places.iter().any(|&place| self.accepts(place, query)) {
            places.retain(|&place| self.accepts(place, query));
        }
        if places.len() > 1 {
            places.sort_by_cached_key(|&place| self.remoteness(self.origin, place));
        }
        places.truncate(MAX_HITS);
        let Some(first) = places.first() else { return Meaning::Absent };
        let rules = self.rules(first.file);
        let bindings = places.iter().filter_map(|&place| Some((place.file, self.binding(place)?)));
        let mut definitions: Vec<_> =
            bindings.filter(|(_, it)| it.role != Role::Declaration).collect();
        definitions.dedup_by(|(file, a), (other, b)| {
            !rules.has_overloads && (*file, a.scope) == (*other, b.scope)
                || self.are_parts((*file, a), (*other, b))
        });
        let hits = places.iter().map(|&place| Hit { place, arguments: Rc::default() }).collect();
        Meaning::Found { hits, is_sure: definitions.len() <= 1 }
    }

    /// Whether a lookup can stop: it has found a definition that accepts the call's arguments.
    pub(super) fn is_final(&self, meaning: &Meaning, query: Query<'_>) -> bool {
        meaning.hits().iter().any(|hit| {
            self.binding(hit.place).is_none_or(|it| it.role != Role::Declaration)
                && (!self.rules(hit.place.file).has_overloads || self.accepts(hit.place, query))
        })
    }

    /// Returns `first` if it is final, and otherwise combines it with the result of the lookup `next`.
    pub(crate) fn or_else(
        &mut self,
        first: Meaning,
        query: Query<'_>,
        next: impl FnOnce(&mut Self) -> Meaning,
    ) -> Meaning {
        if self.is_final(&first, query) {
            return first;
        }
        let next = next(self);
        let fits = |hit: &Hit| self.accepts(hit.place, query);
        if self.is_final(&next, query) && !first.hits().iter().any(fits) {
            next
        } else {
            next.merge(first)
        }
    }

    /// Looks a name up in one scope only, among the bindings that are visible at a byte offset.
    pub(super) fn own(
        &mut self,
        file: FileNo,
        scope: ScopeId,
        query: Query<'_>,
        at: u32,
    ) -> Meaning {
        let parsed = self.parsed(file);
        let all = parsed.named_in(scope, query.name);
        let visible = &all[..all.partition_point(|&id| parsed.binding(id).visible_from <= at)];
        let fits = |id: &&BindingId| parsed.binding(**id).space.meets(query.space);
        let latest = visible.iter().rev().take(MAX_HITS).find(fits);
        let chosen = match latest.filter(|&&id| parsed.binding(id).visible_from > 0) {
            Some(latest) => std::slice::from_ref(latest),
            None => visible,
        };
        let (imports, defined): (Vec<BindingId>, Vec<BindingId>) = chosen
            .iter()
            .take(MAX_HITS)
            .filter(fits)
            .partition(|&&id| parsed.binding(id).role == Role::Import);
        let mut meaning =
            self.among(defined.into_iter().map(|id| Place::of(file, id)).collect(), query);
        for import in imports {
            let place = Place::of(file, import);
            if meaning.is_found() || self.following.contains(&place) {
                continue;
            }
            if let Expr::Package(_) = parsed.expr(parsed.binding(import).value) {
                // A package has no definition of its own, so the import is returned instead.
                meaning = self.among(vec![place], query);
            } else {
                self.following.push(place);
                meaning =
                    meaning.merge(self.meaning(file, parsed.binding(import).value, Some(query)));
                self.following.pop();
            }
        }
        meaning
    }

    fn name(&mut self, file: FileNo, start: ScopeId, query: Query<'_>, at: u32) -> Meaning {
        let parsed = self.parsed(file);
        let rules = parsed.rules;
        let mut is_open = false;
        let mut is_sure = true;
        let mut lambdas = Vec::new();
        let mut innermost = None;
        let mut unfitting = Meaning::Absent;
        for id in parsed.enclosing(start) {
            let scope = parsed.scope(id);
            if query.space != Space::TYPE {
                lambdas.extend(scope.lambda_type);
            }
            // The members of a lambda's receiver come after all local names.
            if scope.kind != ScopeKind::Block {
                for lambda in lambdas.drain(..) {
                    let Some(receiver) = self.lambda_receiver(file, lambda) else { continue };
                    match self.member(&receiver, query) {
                        found if self.is_final(&found, query) => return found.sure_if(is_sure),
                        Meaning::Absent => {}
                        _ => is_sure &= query.name.starts_with(char::is_uppercase),
                    }
                }
            }
            // Inherited constants come after those of the enclosing types, and before those of the top level.
            if let Some(class) = innermost
                && id == ROOT
                && query.space == Space::TYPE
            {
                let inherited = self.member(&generic_object(file, &parsed, class), query);
                if inherited.is_found() {
                    return inherited;
                }
            }
            let meaning = match scope.kind {
                ScopeKind::Block | ScopeKind::Module => {
                    let own = self.own(file, id, query, at);
                    if matches!(own, Meaning::External | Meaning::Unknown) {
                        return own;
                    }
                    let shared = self.or_else(own, query, |it| it.shared(file, id, query));
                    shared.found_or(|| self.globbed(file, id, query))
                }
                _ if rules.members == Members::InBody && id == start => {
                    self.own(file, id, query, at)
                }
                _ if rules.members == Members::Innermost => {
                    let is_innermost = *innermost.get_or_insert(id) == id;
                    if query.space == Space::TYPE {
                        self.own(file, id, query, at).found_or(|| self.shared(file, id, query))
                    } else if is_innermost {
                        self.member(&generic_object(file, &parsed, id), query)
                    } else {
                        continue;
                    }
                }
                _ if rules.members != Members::Implicit => continue,
                ScopeKind::Type => self.member(&generic_object(file, &parsed, id), query),
                ScopeKind::Extension(target) => {
                    let target = self.value(file, target);
                    self.member(&target, query)
                }
            };
            if self.is_final(&meaning, query)
                || meaning.is_found() && !rules.has_extension_functions
            {
                return meaning.sure_if(is_sure);
            }
            is_open |= meaning == Meaning::Unknown;
            // An overload further out may accept the arguments.
            unfitting = unfitting.found_or(|| meaning);
            if scope.kind == ScopeKind::Module && rules.has_closed_modules {
                break;
            }
        }
        if unfitting.is_found() {
            return unfitting.doubted();
        }
        match (rules.global)(self, file, query) {
            Meaning::External if is_open => Meaning::Unknown,
            meaning => meaning,
        }
    }

    pub(super) fn globbed(&mut self, file: FileNo, scope: ScopeId, query: Query<'_>) -> Meaning {
        let parsed = self.parsed(file);
        let mut meaning = Meaning::Absent;
        if self.expanding.contains(&(file, scope)) {
            return meaning;
        }
        for &glob in parsed.scope(scope).globs.iter().take(MAX_BASES) {
            self.expanding.push((file, scope));
            let source = self.value(file, glob);
            self.expanding.pop();
            meaning = meaning.merge(self.member(&source, query));
            if meaning.is_found() {
                break;
            }
        }
        meaning
    }

    pub(super) fn member(&mut self, of: &Value, query: Query<'_>) -> Meaning {
        self.step(|it| match of {
            Value::Unknown => Meaning::Unknown,
            Value::Function(..) => it.assigned(of, query).found_or(|| Meaning::Unknown),
            Value::External | Value::Tuple(_) => Meaning::External,
            Value::Package(..) if query.is_operator() => Meaning::External,
            Value::Package(file, path) => (it.rules(*file).package_member)(it, *file, path, query),
            Value::TypeParameter(place) => {
                let bound = it.bound(*place);
                it.member(&bound, query)
            }
            Value::Union(parts) => {
                let each: Vec<_> = parts.iter().map(|part| it.member(part, query)).collect();
                let most = each.iter().map(|meaning| meaning.hits().len()).max();
                let all = each.into_iter().fold(Meaning::Absent, Meaning::merge);
                if Some(all.hits().len()) > most { all.doubted() } else { all }
            }
            Value::Scope(file, scope, arguments) => {
                let key = (*file, *scope, query.name.to_owned(), query.space);
                // `Box<Box<T>>` leads to the same scope twice.
                if !it.is_prelude(*file) && !it.visiting.insert(key.clone()) {
                    return Meaning::Absent;
                }
                let meaning = it.scope_member(*file, *scope, arguments, query);
                it.visiting.remove(&key);
                meaning
            }
        })
    }

    fn scope_member(
        &mut self,
        file: FileNo,
        id: ScopeId,
        arguments: &Arguments,
        query: Query<'_>,
    ) -> Meaning {
        let parsed = self.parsed(file);
        let scope = parsed.scope(id);
        let this = Value::Scope(file, id, arguments.clone());
        let mut meaning = self.exported_member(file, id, query);
        meaning =
            self.or_else(meaning, query, |it| it.own(file, id, query, u32::MAX).with(arguments));
        if parsed.rules.has_overloads && self.is_final(&meaning, query) {
            return self.with_other_overloads(&this, query, meaning);
        }
        meaning = self.or_else(meaning, query, |it| it.shared(file, id, query));
        meaning = self.or_else(meaning, query, |it| it.extended(&this, query));
        meaning = self.or_else(meaning, query, |it| it.globbed(file, id, query));
        for &base in scope.bases.iter().take(MAX_BASES) {
            meaning = self.or_else(meaning, query, |it| {
                let base = it.value(file, base).substitute(arguments);
                it.member(&base, query)
            });
        }
        if scope.kind != ScopeKind::Type || meaning.is_found() {
            return meaning;
        }
        meaning = meaning.merge(self.assigned(&this, query));
        if let Some(inherited) = parsed.rules.inherited {
            meaning = meaning.merge(inherited(self, &this, query));
        }
        match meaning {
            Meaning::Absent if self.is_prelude(file) => Meaning::External,
            meaning => meaning,
        }
    }

    /// Looks for a named argument among the parameters of a function, or the fields of a type.
    fn keyword(&mut self, callee: &Value, query: Query<'_>) -> Meaning {
        let parameter = match self.constructor(callee) {
            Value::Function(file, function, _) => match self.parsed(file).expr(function) {
                Expr::Function(signature) => self.own(file, signature.scope, query, u32::MAX),
                _ => Meaning::Unknown,
            },
            Value::Union(parts) => {
                let all = parts.iter().fold(Meaning::Absent, |all, part| {
                    all.merge(self.step(|it| it.keyword(part, query)))
                });
                let is_only = all.hits().len() == 1;
                all.sure_if(is_only)
            }
            Value::External | Value::Package(..) => Meaning::External,
            _ => Meaning::Unknown,
        };
        match callee {
            Value::Scope(file, ..) if !self.rules(*file).has_namespaces => {
                parameter.found_or(|| self.member(callee, Query::new(query.name, Space::ANY)))
            }
            _ => parameter,
        }
    }

    /// Looks in the blocks that add members to a type: in its own file, and then in others.
    pub(super) fn extended(&mut self, this: &Value, query: Query<'_>) -> Meaning {
        let &Value::Scope(file, scope, _) = this else { return Meaning::Absent };
        let parsed = self.parsed(file);
        let (Some(name), ScopeKind::Type) = (parsed.scope(scope).name, parsed.scope(scope).kind)
        else {
            return Meaning::Absent;
        };
        let paths = match parsed.rules.extensions_reach {
            Reach::Nowhere => return Meaning::Absent,
            Reach::Folder => Paths::Folder(folder(&self.id(file).path).to_owned()),
            Reach::Repository => Paths::Any,
        };
        self.extended_in(&[file], this, query).found_or(|| {
            if query.is_operator() {
                return Meaning::Absent;
            }
            let wanted = Wanted {
                mentions: Some(parsed.name(name)),
                ..Wanted::defining(query.name, &paths)
            };
            let files = self.search(if self.is_prelude(file) { self.origin } else { file }, wanted);
            self.extended_in(&files, this, query)
        })
    }

    fn extended_in(&mut self, files: &[FileNo], this: &Value, query: Query<'_>) -> Meaning {
        let mut found = Vec::new();
        for &file in files {
            let parsed = self.parsed(file);
            for place in self.definitions_in(file, query.name, |_, it, scope| {
                it.space.meets(query.space) && matches!(scope.kind, ScopeKind::Extension(_))
            }) {
                let Some(scope) = self.binding(place).map(|it| it.scope) else { continue };
                if let Some(arguments) = self.extends(file, scope, this) {
                    found.push((Hit { place, arguments }, parsed.scope(scope).bases.is_empty()));
                }
            }
        }
        // A type's own method hides those of the traits that it implements.
        if found.iter().any(|(_, is_own)| *is_own) {
            found.retain(|(_, is_own)| *is_own);
        }
        let mut meaning = self.among(found.iter().map(|(hit, _)| hit.place).collect(), query);
        if let Meaning::Found { hits, .. } = &mut meaning {
            for hit in hits {
                if let Some((complete, _)) = found.iter().find(|(it, _)| it.place == hit.place) {
                    hit.clone_from(complete);
                }
            }
        }
        meaning
    }

    /// Returns the type arguments of an extension, if it extends this type.
    fn extends(&mut self, file: FileNo, scope: ScopeId, this: &Value) -> Option<Arguments> {
        let ScopeKind::Extension(target) = self.loaded[file].parsed.scope(scope).kind else {
            return None;
        };
        let target = self.value(file, target);
        let identity = |value: &Value| match value {
            Value::Scope(file, scope, _) => Some((*file, *scope)),
            _ => None,
        };
        let is_same = match &target {
            Value::Union(parts) => parts.iter().any(|part| identity(part) == identity(this)),
            target => identity(target) == identity(this),
        };
        is_same.then(|| {
            let mut inferred = Vec::new();
            self.unify(&target, this, &mut inferred);
            inferred.into()
        })
    }

    /// Looks for a member in the traits that are implemented for `this` in its own file, and then in its associated
    /// type named `target`, such as `Deref::Target`.
    pub(crate) fn implemented(&mut self, this: &Value, query: Query<'_>, target: &str) -> Meaning {
        let &Value::Scope(file, own, _) = this else { return Meaning::Absent };
        let parsed = self.parsed(file);
        let name = parsed.scope(own).name;
        let scopes =
            (0..).zip(&parsed.scopes).filter(|(_, it)| it.name == name && !it.bases.is_empty());
        for (id, scope) in scopes.take(MAX_BASES) {
            if let (Some(arguments), Some(&base)) =
                (self.extends(file, id, this), scope.bases.first())
            {
                let base = self.value(file, base).substitute(&arguments);
                let meaning = self.member(&base, query);
                if meaning.is_found() {
                    return meaning;
                }
            }
        }
        let target = self.extended_in(&[file], this, Query::new(target, Space::TYPE));
        if !target.is_found() {
            return Meaning::Absent;
        }
        let target = self.value_of(&target);
        self.member(&target, query)
    }

    pub(crate) fn is_builtin(&mut self, from: FileNo, query: Query<'_>) -> bool {
        self.prelude(from).is_some_and(|it| !self.parsed(it).named_in(ROOT, query.name).is_empty())
    }
}
