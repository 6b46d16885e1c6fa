//! Finds and loads files, within the limits of a resolver.

use std::rc::Rc;
use std::sync::Arc;

use super::{FileNo, MAX_LATE_STEPS, Meaning, Place, Query, Resolver};
use crate::navigation::files::{FileId, Kinds, Paths, Search, folder, is_for_other_platform};
use crate::navigation::languages::Rules;
use crate::navigation::model::{Binding, ParsedFile, ROOT, Role, Scope, ScopeKind};

/// Limit on the files that are read for one search.
pub(crate) const MAX_CANDIDATES: usize = 12;
/// Limit on the results of a search by path. It is higher because few of the results are read.
const MAX_PATHS: usize = 64;
/// Maximum numbers of bindings, per name and file, that a lookup scans and returns.
const MAX_SCANNED: usize = 4096;
const MAX_FOUND: usize = 64;
/// The repository number of the preludes, which no real repository has.
const PRELUDE_ROOT: u32 = u32::MAX;

pub(super) struct Loaded {
    pub(super) id: FileId,
    pub(super) parsed: Arc<ParsedFile>,
}

/// A [`Search`] without the fields that are derived from the requesting file.
#[derive(Clone, Copy)]
pub(crate) struct Wanted<'a> {
    /// The file whose repository is searched, if that is not the requesting file.
    pub(crate) near: Option<&'a FileId>,
    pub(crate) everywhere: bool,
    pub(crate) defines: Option<&'a str>,
    pub(crate) kinds: Kinds,
    pub(crate) mentions: Option<&'a str>,
    pub(crate) paths: &'a Paths,
}

impl<'a> Wanted<'a> {
    pub(crate) fn at(paths: &'a Paths) -> Self {
        Self {
            near: None,
            everywhere: false,
            defines: None,
            kinds: Kinds::Any,
            mentions: None,
            paths,
        }
    }

    pub(crate) fn defining(name: &'a str, paths: &'a Paths) -> Self {
        Self { defines: Some(name), ..Self::at(paths) }
    }
}

#[derive(PartialEq, Eq, Hash)]
pub(super) struct SearchKey {
    root: u32,
    /// The folder of the asking file; empty if the results do not depend on it.
    near: String,
    everywhere: bool,
    words: [Option<String>; 2],
    kinds: Kinds,
    paths: Paths,
    extensions: &'static [&'static str],
}

impl Resolver<'_> {
    pub(crate) fn id(&self, file: FileNo) -> &FileId {
        &self.loaded[file].id
    }

    pub(crate) fn parsed(&self, file: FileNo) -> Arc<ParsedFile> {
        self.loaded[file].parsed.clone()
    }

    pub(crate) fn repository(&self, file: FileNo) -> String {
        self.files.repository(self.id(file).root)
    }

    pub(super) fn rules(&self, file: FileNo) -> &'static Rules {
        self.loaded[file].parsed.rules
    }

    pub(super) fn binding(&self, place: Place) -> Option<&Binding> {
        Some(self.loaded[place.file].parsed.binding(place.binding?))
    }

    pub(super) fn is_prelude(&self, file: FileNo) -> bool {
        self.id(file).root == PRELUDE_ROOT
    }

    pub(super) fn is_late(&mut self) -> bool {
        if self.late_steps.is_none() && self.started.elapsed() >= self.limits.time {
            self.late_steps = Some(MAX_LATE_STEPS);
            self.was_cut = true;
        }
        self.late_steps.is_some()
    }

    fn refuse(&mut self) {
        self.was_cut = true;
        self.interruptions += 1;
    }

    /// Counts a search against the limits. Returns false if they allow none.
    pub(super) fn may_search(&mut self) -> bool {
        if self.limits.searches == 0 || self.is_late() {
            self.refuse();
            return false;
        }
        self.limits.searches -= 1;
        true
    }

    /// Loads a file regardless of the limits.
    pub(super) fn open(&mut self, id: &FileId) -> Option<FileNo> {
        let files = self.files;
        self.register(id, || files.parsed(id))
    }

    pub(super) fn prelude(&mut self, of: FileNo) -> Option<FileNo> {
        let rules = self.rules(of);
        let id = FileId { root: PRELUDE_ROOT, path: (*rules.grammars.first()?).into() };
        self.register(&id, || rules.parsed_prelude())
    }

    fn register(
        &mut self,
        id: &FileId,
        parse: impl FnOnce() -> Option<Arc<ParsedFile>>,
    ) -> Option<FileNo> {
        if let Some(&known) = self.numbers.get(id) {
            return known;
        }
        let number = parse().map(|parsed| {
            self.loaded.push(Loaded { id: id.clone(), parsed });
            self.loaded.len() - 1
        });
        self.numbers.insert(id.clone(), number);
        number
    }

    pub(crate) fn load(&mut self, id: &FileId) -> Option<FileNo> {
        if !self.numbers.contains_key(id) {
            if self.limits.files == 0 || self.is_late() {
                self.refuse();
                return None;
            }
            self.limits.files -= 1;
        }
        self.open(id)
    }

    /// Searches without reading the results. Unless paths are listed, only files of the same language match.
    pub(crate) fn find(&mut self, from: FileNo, wanted: Wanted<'_>) -> Rc<[FileId]> {
        let Wanted { near, everywhere, defines, kinds, mentions, paths } = wanted;
        if self.is_prelude(from) || [defines, mentions].contains(&Some("")) {
            return Rc::default();
        }
        let near = near.unwrap_or(self.id(from)).clone();
        let (extensions, limit) = match paths {
            Paths::Exact(_) | Paths::Suffix(_) => (&[][..], MAX_PATHS),
            Paths::Folder(_) => (self.rules(from).extensions, MAX_PATHS),
            _ => (self.rules(from).extensions, MAX_CANDIDATES),
        };
        let is_fixed = !everywhere && matches!(paths, Paths::Exact(_) | Paths::Folder(_));
        let key = SearchKey {
            root: near.root,
            near: if is_fixed { "" } else { folder(&near.path) }.to_owned(),
            everywhere,
            words: [defines, mentions].map(|word| word.map(str::to_owned)),
            kinds,
            paths: paths.clone(),
            extensions,
        };
        if let Some(found) = self.searches.get(&key) {
            return found.clone();
        }
        if !self.may_search() {
            return Rc::default();
        }
        let search =
            Search { near: &near, everywhere, defines, kinds, mentions, paths, extensions, limit };
        let mut found = self.files.find(&search);
        found.truncate(limit);
        found.sort_by_key(|id| is_for_other_platform(&id.path) && *id != near);
        let found: Rc<[FileId]> = found.into();
        self.searches.insert(key, found.clone());
        found
    }

    pub(super) fn load_all(&mut self, ids: &[FileId]) -> Vec<FileNo> {
        if !self.is_late() {
            let new = ids.iter().filter(|id| !self.numbers.contains_key(*id));
            self.files.prefetch(&new.take(self.limits.files).cloned().collect::<Vec<_>>());
        }
        ids.iter().filter_map(|id| self.load(id)).collect()
    }

    pub(crate) fn search(&mut self, from: FileNo, wanted: Wanted<'_>) -> Vec<FileNo> {
        self.nearest(from, wanted, MAX_CANDIDATES)
    }

    /// Loads the first results of a search.
    pub(super) fn nearest(&mut self, from: FileNo, wanted: Wanted<'_>, most: usize) -> Vec<FileNo> {
        let found = self.find(from, wanted);
        self.load_all(&found[..found.len().min(most)])
    }

    /// Loads the first of these paths that exists in a file's repository.
    pub(crate) fn first_of(&mut self, from: FileNo, paths: Vec<String>) -> Option<FileNo> {
        let near = self.id(from).clone();
        self.first_near(from, &near, paths)
    }

    /// Loads the first of these paths that exists in the repository of `near`.
    pub(crate) fn first_near(
        &mut self,
        from: FileNo,
        near: &FileId,
        paths: Vec<String>,
    ) -> Option<FileNo> {
        if paths.is_empty() {
            return None;
        }
        let exact = Paths::Exact(paths.clone());
        let found = self.find(from, Wanted { near: Some(near), ..Wanted::at(&exact) });
        let first = paths.iter().find_map(|path| found.iter().find(|id| *id.path == **path))?;
        self.load(first)
    }

    /// Looks a name up among the top-level definitions of the wanted files that pass `is_allowed`. A file that only
    /// extends a type also has the type's name as a symbol, so files are read until one defines it.
    pub(crate) fn in_files(
        &mut self,
        from: FileNo,
        wanted: Wanted<'_>,
        query: Query<'_>,
        is_allowed: impl Fn(&mut Self, FileNo) -> bool,
    ) -> Meaning {
        let mut places = Vec::new();
        for chunk in self.find(from, wanted).chunks(MAX_CANDIDATES) {
            for file in self.load_all(chunk) {
                if is_allowed(self, file) {
                    places
                        .extend(self.definitions_in(file, query.name, |_, it, _| it.scope == ROOT));
                }
            }
            if !places.is_empty() {
                break;
            }
        }
        self.among(places, query)
    }

    /// Looks a name up in all namespaces, as a guess: another file may have imported any of them.
    pub(crate) fn in_any_namespace(&mut self, from: FileNo, query: Query<'_>) -> Meaning {
        let defining = Wanted::defining(query.name, &Paths::Any);
        let files = self.search(from, Wanted { kinds: query.top_level_kinds(), ..defining });
        let places = files.iter().flat_map(|&file| {
            self.definitions_in(file, query.name, |_, it, scope| {
                scope.kind == ScopeKind::Module && it.space.meets(query.space) && !it.is_private
            })
        });
        self.among(places.collect(), query).doubted().found_or(|| Meaning::External)
    }

    /// Returns the definitions and declarations of a name in any scope of a file.
    pub(crate) fn definitions_in(
        &self,
        file: FileNo,
        name: &str,
        is_wanted: impl Fn(&ParsedFile, &Binding, &Scope) -> bool,
    ) -> Vec<Place> {
        let parsed = &self.loaded[file].parsed;
        let wanted = parsed.named(name).iter().take(MAX_SCANNED).filter(|&&id| {
            let binding = parsed.binding(id);
            matches!(binding.role, Role::Definition | Role::Declaration)
                && is_wanted(parsed, binding, parsed.scope(binding.scope))
        });
        wanted.take(MAX_FOUND).map(|&id| Place::of(file, id)).collect()
    }
}
