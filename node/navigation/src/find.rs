//! Implements the resolver's file lookups as index searches.

use std::sync::Arc;

use aeterna_query::tree::{Node, ResultType, Select};
use aeterna_repo::Readiness;
use aeterna_syntax::languages::is_vendored;
use aeterna_syntax::navigation::{
    FileId, Files, Import, Kinds, Manifest, ParsedFile, Paths, Search, distance,
};

use super::packages::originals;
use super::terms::{defines, file_named, folder_of, has_word, path_matches};
use super::workspace::{FilePage, FileSearch, HOME, Workspace};

/// Number of search results from which the files nearest to the current file are chosen.
const NEAREST_AMONG: usize = 100;

/// Returns the file name of a search that only asks which of several folders have such a file.
fn name_in_folders<'a>(search: &Search<'a>) -> Option<&'a str> {
    let Paths::Exact(paths) = search.paths else { return None };
    if search.everywhere || search.defines.is_some() || search.mentions.is_some() {
        return None;
    }
    let mut names = paths.iter().filter_map(|path| path.rsplit('/').next());
    let first = names.next()?;
    (paths.len() > 1 && names.all(|name| name == first)).then_some(first)
}

impl Workspace {
    /// Returns all files of a repository with one of these names, unless there are too many. One such search finds the
    /// manifests for all folders.
    pub(super) fn all_named(&self, root: u32, names: &[&str]) -> Option<FilePage> {
        let mut search = FileSearch::new([file_named(names)]).and(self.within(root));
        search.result_type = ResultType::Path;
        let mut found = self.search_once(&search, NEAREST_AMONG);
        found.files.retain(|(file, _)| file.root == root);
        found.next.is_none().then_some(found)
    }

    /// Returns all files of a repository that define a name, unless there are too many. One such
    /// search serves every file that uses the name, and needs no condition on paths.
    fn all_defining(&self, search: &FileSearch, kinds: Kinds) -> Option<FilePage> {
        let mut found = self.search_once(search, NEAREST_AMONG);
        if found.next.is_some() && kinds == Kinds::Tags && search.select.is_some() {
            let of_kind = |kind| {
                let select = Some(Select::Symbol(Some(kind)));
                self.search_once(&FileSearch { select, ..search.clone() }, NEAREST_AMONG)
            };
            found = Kinds::TAGS
                .into_iter()
                .map(of_kind)
                .find(|one| !one.files.is_empty())
                .unwrap_or_default();
        }
        found.next.is_none().then_some(found)
    }

    fn matching(&self, search: &Search<'_>) -> Vec<FilePage> {
        let near = search.near;
        if let Some(name) = name_in_folders(search)
            && let Some(all) = self.all_named(near.root, &[name])
        {
            return vec![all];
        }
        let has_symbols =
            search.everywhere || self.root(near.root).repository.symbols == Readiness::Ready;
        let definition = search.defines.map(if has_symbols { defines } else { has_word });
        let mut terms =
            FileSearch::new(definition.into_iter().chain(search.mentions.map(has_word)));
        if terms.conditions.is_empty() {
            terms.result_type = ResultType::Path;
        }
        // `select:symbol` cannot be combined with `mentions`: it would match that word only in symbol names.
        let has_kinds = search.kinds != Kinds::Any && has_symbols && search.mentions.is_none();
        terms.select = has_kinds.then_some(Select::Symbol(None));
        let mut scopes = if search.everywhere { self.outside(near.root) } else { Vec::new() };
        let scope = scopes.pop().unwrap_or_else(|| self.within(near.root));
        if search.defines.is_some()
            && !search.everywhere
            && (has_kinds || *search.paths == Paths::Any)
            && let Some(all) = self.all_defining(&terms.and(scope.clone()), search.kinds)
        {
            return vec![all];
        }
        let paths = Some(search.path_regex()).filter(|paths| !paths.is_empty());
        terms.conditions.extend(paths.map(path_matches));
        let find = |scope: Vec<Node>| self.search_once(&terms.and(scope), NEAREST_AMONG);
        let found = find(scope.clone());
        let is_crowded = search.everywhere && found.next.is_some();
        let originals = is_crowded.then(|| [&scope[..], &originals()].concat());
        let more = if search.everywhere {
            (near.root != HOME).then(|| self.within(HOME))
        } else if found.next.is_some() {
            folder_of(&near.path).map(|folder| [scope, vec![folder]].concat())
        } else {
            None
        };
        std::iter::once(found)
            .chain(scopes.into_iter().chain(originals).chain(more).map(find))
            .collect()
    }
}

impl Files for Workspace {
    fn find(&self, search: &Search<'_>) -> Vec<FileId> {
        let found = self.matching(search).into_iter().flat_map(|found| found.files);
        let wanted = found.filter(|(file, kind)| {
            search.matches_path(&file.path) && kind.is_none_or(|kind| search.kinds.contains(kind))
        });
        let mut files: Vec<FileId> = wanted.map(|(file, _)| file).collect();
        files.sort_by_cached_key(|file| {
            let copy = || {
                (
                    !self.is_submodule(file.root),
                    is_vendored(file.path.as_bytes()),
                    self.root(file.root).repository.fork,
                )
            };
            (search.everywhere.then(copy), distance(&search.near.path, &file.path), file.clone())
        });
        files.dedup();
        files.truncate(search.limit);
        files
    }

    fn parsed(&self, file: &FileId) -> Option<Arc<ParsedFile>> {
        self.source(file)?.parsed.clone()
    }

    fn prefetch(&self, files: &[FileId]) {
        self.load(files, usize::MAX);
    }

    fn repository(&self, root: u32) -> String {
        self.root(root).repository.name.clone()
    }

    fn manifests(&self, import: &Import<'_>, everywhere: bool) -> Vec<Manifest> {
        self.declaring(import, everywhere)
    }

    fn choose(&self, import: &Import<'_>, files: &mut Vec<FileId>) -> bool {
        self.keep_best(import, files)
    }
}
