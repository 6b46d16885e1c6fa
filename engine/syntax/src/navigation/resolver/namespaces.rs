//! Looks names up in scopes to which many files add, such as packages, namespaces and partial classes.

use super::{FileNo, Meaning, Query, Resolver, Wanted};
use crate::navigation::files::{FileId, Kinds, Paths, before, distance, folder};
use crate::navigation::model::{Binding, Expr, ParsedFile, ScopeId};

/// Maximum number of files whose global imports are followed.
const MAX_GLOBAL_IMPORTS: usize = 4;
/// Number of files that a search in a namespace reads per batch, until it finds a definition.
const FILES_AT_ONCE: usize = 3;

impl Resolver<'_> {
    /// Looks in the other files that add to a shared scope, such as a namespace.
    pub(super) fn shared(&mut self, file: FileNo, scope: ScopeId, query: Query<'_>) -> Meaning {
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
        let mut meaning = self.shared_in(from, &[from], namespace, false, query);
        for wanted in searches.into_iter().flatten() {
            meaning = self.or_else(meaning, query, |it| {
                let mut ids = it.find(from, wanted).to_vec();
                let mut files = Vec::new();
                prefer_included_folders(it.id(from), &parsed.includes, &mut ids);
                // With many global definitions, the nearest one is only `Likely`, and reading more files would not make
                // it `Sure`.
                let is_ambiguous = namespace.is_empty() && ids.len() > FILES_AT_ONCE;
                for chunk in ids.chunks(if is_ambiguous { 1 } else { FILES_AT_ONCE }) {
                    files.extend(it.load_all(chunk));
                    let exact = it.shared_in(from, &files, namespace, false, query);
                    if it.is_final(&exact, query) {
                        let has_rivals = is_ambiguous && chunk.last() != ids.last();
                        return if has_rivals { exact.doubted() } else { exact };
                    }
                }
                let found = it.shared_in(from, &files, namespace, is_written, query);
                if it.is_relative(&parsed, namespace, &found) { found } else { found.doubted() }
            });
        }
        meaning
    }

    pub(crate) fn shared_in(
        &self,
        from: FileNo,
        files: &[FileNo],
        namespace: &str,
        is_end: bool,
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

    /// Looks a name up in the global imports of the nearest files that contain `phrase`. The result is a guess, because
    /// such a file may belong to another project.
    pub(crate) fn in_global_imports(
        &mut self,
        from: FileNo,
        phrase: &str,
        query: Query<'_>,
    ) -> Meaning {
        let wanted = Wanted { mentions: Some(phrase), ..Wanted::at(&Paths::Any) };
        for file in self.nearest(from, wanted, MAX_GLOBAL_IMPORTS) {
            let Some(scope) = self.parsed(file).global_imports else { continue };
            let own = self.own(file, scope, query, u32::MAX);
            let meaning = own.found_or(|| self.globbed(file, scope, query));
            if meaning.is_found() {
                return meaning.doubted();
            }
        }
        Meaning::Absent
    }

    /// Whether two definitions are parts of one partial or reopened class.
    pub(super) fn are_parts(&self, a: (FileNo, &Binding), b: (FileNo, &Binding)) -> bool {
        let identity = |(file, binding): (FileNo, &Binding)| {
            let parsed = &self.loaded[file].parsed;
            let Expr::Object(scope) = parsed.expr(binding.value) else { return None };
            let types = parsed.scope(binding.generics?).type_parameters.len();
            Some((self.id(file).root, parsed.name(parsed.scope(*scope).shared_as?), types))
        };
        identity(a).is_some_and(|it| Some(it) == identity(b))
    }

    /// Whether a file opens or imports the namespace to which `written` must be relative to have this meaning.
    fn is_relative(&self, parsed: &ParsedFile, written: &str, meaning: &Meaning) -> bool {
        meaning.hits().iter().all(|hit| {
            let owner = &self.loaded[hit.place.file].parsed;
            let full = self.binding(hit.place).and_then(|it| owner.scope(it.scope).shared_as);
            let outer = full.and_then(|it| owner.name(it).strip_suffix(written));
            outer.is_some_and(|outer| {
                let name = parsed.name_id(outer.trim_end_matches('.'));
                let is_imported = |&glob: &u32| matches!(parsed.expr(glob), Expr::Package(it) if Some(*it) == name);
                outer.is_empty()
                    || name.is_some()
                        && parsed.scopes.iter().any(|it| it.shared_as == name || it.globs.iter().any(is_imported))
            })
        })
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
