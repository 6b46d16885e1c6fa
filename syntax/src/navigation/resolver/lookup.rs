//! Looks names up: through scopes and imports, and among the members of types, modules and namespaces.

use std::rc::Rc;

use super::infer::generic_object;
use super::value::Arguments;
use super::{FileNo, Place, Resolver, Value, Wanted};
use crate::navigation::files::{FileId, Kinds, Paths, before, distance, folder};
use crate::navigation::languages::{Members, Reach};
use crate::navigation::model::{
    BindingId, CALL, Expr, ExprId, INDEX, INNER, ITEM, KEY, Key, ParsedFile, ROOT, Role, ScopeId,
    ScopeKind, Space,
};

/// Limit on the definitions of one name that a lookup returns.
const MAX_HITS: usize = 16;
/// Maximum number of base types, and of wildcard imports, that are followed from one scope.
const MAX_BASES: usize = 64;
/// Number of files that a search in a namespace reads per batch, until it finds a definition.
const FILES_AT_ONCE: usize = 3;

#[derive(Clone, Copy)]
pub(crate) struct Query<'a> {
    pub(crate) name: &'a str,
    pub(crate) space: Space,
    arguments: Option<u8>,
}

impl<'a> Query<'a> {
    pub(super) fn new(name: &'a str, space: Space) -> Self {
        Self { name, space, arguments: None }
    }

    pub(super) fn of(parsed: &'a ParsedFile, key: Key) -> Self {
        Self { name: parsed.name(key.name), space: key.space, arguments: key.arguments }
    }

    /// Returns the kinds of symbols that the name can mean outside of all types.
    pub(super) fn top_level_kinds(self) -> Kinds {
        if self.space == Space::TAG { Kinds::Tags } else { Kinds::NotFields }
    }

    /// Whether the name is a prelude's pseudo-member for an operator. No index contains such names.
    fn is_operator(self) -> bool {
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

    /// Combines the results for several types that a value can have.
    fn merge(self, other: Self) -> Self {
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
            Expr::Name { key, scope, at } => it.name(file, *scope, query(key), *at),
            Expr::Member { of, key } => {
                let of = it.value(file, *of);
                let is_module = matches!(of, Value::Scope(file, scope, _) if it.parsed(file).scope(scope).kind == ScopeKind::Module);
                let meaning = if key.space == Space::KEYWORD { it.keyword(&of, query(key)) } else { it.member(&of, query(key)) };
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
        let value = self.binding(place).map(|it| self.loaded[place.file].parsed.expr(it.value));
        match (value, query.arguments) {
            (Some(Expr::Function(signature)), Some(count)) => signature.accepts(count.into()),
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
        let mut scopes: Vec<_> = bindings
            .filter(|(_, it)| it.role != Role::Declaration)
            .map(|(file, it)| (file, it.scope))
            .collect();
        if !rules.has_overloads {
            scopes.dedup();
        }
        let hits = places.iter().map(|&place| Hit { place, arguments: Rc::default() }).collect();
        Meaning::Found { hits, is_sure: scopes.len() <= 1 }
    }

    /// Whether a lookup can stop: it has found a definition that accepts the call's arguments.
    fn is_final(&self, meaning: &Meaning, query: Query<'_>) -> bool {
        meaning.hits().iter().any(|hit| {
            self.binding(hit.place).is_none_or(|it| it.role != Role::Declaration)
                && (!self.rules(hit.place.file).has_overloads || self.accepts(hit.place, query))
        })
    }

    /// Returns `first` if it is final, and otherwise combines it with the result of the lookup `next`.
    fn or_else(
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
        for id in parsed.enclosing(start) {
            let scope = parsed.scope(id);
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
                _ if rules.members != Members::Implicit => continue,
                ScopeKind::Type => self.member(&generic_object(file, &parsed, id), query),
                ScopeKind::Extension(target) => {
                    let target = self.value(file, target);
                    self.member(&target, query)
                }
            };
            if meaning.is_found() {
                return meaning;
            }
            is_open |= meaning == Meaning::Unknown;
            if scope.kind == ScopeKind::Module && rules.has_closed_modules {
                break;
            }
        }
        match (rules.global)(self, file, query) {
            Meaning::External if is_open => Meaning::Unknown,
            meaning => meaning,
        }
    }

    fn globbed(&mut self, file: FileNo, scope: ScopeId, query: Query<'_>) -> Meaning {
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
            Value::Unknown | Value::Function(..) => Meaning::Unknown,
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
                let key = (*file, *scope, query.name.to_owned());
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
        let mut meaning = self.own(file, id, query, u32::MAX).with(arguments);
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
            Value::Union(parts) => parts.iter().fold(Meaning::Absent, |all, part| {
                all.merge(self.step(|it| it.keyword(part, query)))
            }),
            Value::External | Value::Package(..) => Meaning::External,
            _ => Meaning::Unknown,
        };
        match callee {
            Value::Scope(..) => {
                parameter.found_or(|| self.member(callee, Query::new(query.name, Space::ANY)))
            }
            _ => parameter,
        }
    }

    /// Looks in the blocks that add members to a type: in its own file, and then in others.
    fn extended(&mut self, this: &Value, query: Query<'_>) -> Meaning {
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

    /// Looks in the other files that add to a shared scope, such as a namespace.
    fn shared(&mut self, file: FileNo, scope: ScopeId, query: Query<'_>) -> Meaning {
        let parsed = self.parsed(file);
        match parsed.scope(scope).shared_as {
            Some(name) if !query.is_operator() => {
                self.in_namespace(file, parsed.name(name), query, false)
            }
            _ => Meaning::Absent,
        }
    }

    /// Looks a name up in a namespace, across all files. If `is_written`, the namespace is spelled out in the code and
    /// may be relative, so it also matches the end of a longer namespace, and other repositories are searched too.
    pub(crate) fn in_namespace(
        &mut self,
        from: FileNo,
        namespace: &str,
        query: Query<'_>,
        is_written: bool,
    ) -> Meaning {
        let parsed = self.parsed(from);
        let included = Paths::Suffix(parsed.includes.clone());
        let mentions = namespace.rsplit('.').next().filter(|last| !last.is_empty());
        let kinds = if namespace.is_empty() { query.top_level_kinds() } else { Kinds::Any };
        let anywhere = Wanted { mentions, kinds, ..Wanted::defining(query.name, &Paths::Any) };
        let searches = [
            (!parsed.includes.is_empty()).then_some(Wanted { paths: &included, ..anywhere }),
            Some(anywhere),
            is_written.then_some(Wanted { everywhere: true, ..anywhere }),
        ];
        let mut meaning = self.shared_in(from, &[from], (namespace, false), query);
        for wanted in searches.into_iter().flatten() {
            meaning = self.or_else(meaning, query, |it| {
                let (mut ids, mut files) = (it.find(from, wanted).to_vec(), Vec::new());
                prefer_included_folders(it.id(from), &parsed.includes, &mut ids);
                // With many global definitions, the nearest one is only `Likely`, and reading more files would not make
                // it `Sure`.
                let is_ambiguous = namespace.is_empty() && ids.len() > FILES_AT_ONCE;
                for chunk in ids.chunks(if is_ambiguous { 1 } else { FILES_AT_ONCE }) {
                    files.extend(it.load_all(chunk));
                    let exact = it.shared_in(from, &files, (namespace, false), query);
                    if it.is_final(&exact, query) {
                        let has_rivals = is_ambiguous && chunk.last() != ids.last();
                        return if has_rivals { exact.doubted() } else { exact };
                    }
                }
                it.shared_in(from, &files, (namespace, is_written), query)
            });
        }
        meaning
    }

    fn shared_in(
        &self,
        from: FileNo,
        files: &[FileNo],
        (namespace, is_end): (&str, bool),
        query: Query<'_>,
    ) -> Meaning {
        let matches = |full: &str| match full.strip_suffix(namespace) {
            Some(start) => start.is_empty() || (is_end && start.ends_with('.')),
            None => false,
        };
        let places = files.iter().flat_map(|&file| {
            self.definitions_in(file, query.name, |parsed, binding, scope| {
                binding.space.meets(query.space)
                    && (!binding.is_private
                        || (parsed.rules.shares_private)(self.id(from), self.id(file)))
                    && scope.shared_as.is_some_and(|it| matches(parsed.name(it)))
            })
        });
        self.among(places.collect(), query)
    }

    pub(crate) fn is_builtin(&mut self, from: FileNo, query: Query<'_>) -> bool {
        self.prelude(from).is_some_and(|it| !self.parsed(it).named_in(ROOT, query.name).is_empty())
    }
}

/// Among equally near headers, prefers those in a folder that one of the file's `#include` lines names.
fn prefer_included_folders(from: &FileId, includes: &[String], found: &mut [FileId]) {
    let is_included = |id: &FileId| {
        let mut folders = includes.iter().map(|path| folder(path)).filter(|it| !it.is_empty());
        folders.any(|named| before(folder(&id.path), named).is_some())
    };
    let distance = |id: &FileId| distance(&from.path, &id.path);
    for ties in found.chunk_by_mut(|a, b| distance(a) == distance(b)) {
        ties.sort_by_key(|id| !is_included(id));
    }
}
