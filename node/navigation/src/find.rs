//! Implements the resolver's file lookups as index searches.

use std::sync::Arc;

use aeterna_index::query::in_slashes;
use aeterna_repo::Readiness;
use aeterna_syntax::navigation::{FileId, Files, Kinds, ParsedFile, Paths, Search, distance};

use super::workspace::{FilePage, HOME, Workspace, folder_of, symbol, word};

/// Number of search results from which the files nearest to the current file are chosen.
const NEAREST_AMONG: usize = 100;

impl Workspace {
    /// Returns all files of a repository that define a name, unless there are too many. One such
    /// search serves every file that uses the name, and needs no condition on paths.
    fn all_defining(&self, query: &str, select: &str, kinds: Kinds) -> Option<FilePage> {
        let mut found = self.search_once(&format!("{query} {select}"), NEAREST_AMONG);
        if found.next.is_some() && kinds == Kinds::Tags && !select.is_empty() {
            let of_kind =
                |kind| self.search_once(&format!("{query} {select}.{kind}"), NEAREST_AMONG);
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
        let has_symbols =
            search.everywhere || self.root(near.root).repository.symbols == Readiness::Ready;
        let mut terms = Vec::new();
        terms.extend(search.defines.map(if has_symbols { symbol } else { word }));
        terms.extend(search.mentions.map(word));
        if terms.is_empty() {
            terms.push("type:path".to_owned());
        }
        // `select:symbol` cannot be combined with `mentions`: it would match that word only in symbol names.
        let has_kinds = search.kinds != Kinds::Any && has_symbols && search.mentions.is_none();
        let select = if has_kinds { "select:symbol" } else { "" };
        let scope =
            if search.everywhere { self.outside(near.root) } else { self.within(near.root) };
        if search.defines.is_some()
            && !search.everywhere
            && (has_kinds || *search.paths == Paths::Any)
            && let Some(all) =
                self.all_defining(&format!("{scope} {}", terms.join(" ")), select, search.kinds)
        {
            return vec![all];
        }
        let paths = Some(search.path_regex()).filter(|paths| !paths.is_empty());
        terms.extend(paths.map(|paths| format!("path:{}", in_slashes(&paths))));
        let terms = terms.join(" ");
        let find =
            |scope: &str| self.search_once(&format!("{scope} {terms} {select}"), NEAREST_AMONG);
        let found = find(&scope);
        let more = match search.everywhere {
            true => (near.root != HOME).then(|| self.within(HOME)),
            false => folder_of(&near.path)
                .filter(|_| found.next.is_some())
                .map(|folder| format!("{scope} {folder}")),
        };
        std::iter::once(found).chain(more.as_deref().map(find)).collect()
    }
}

impl Files for Workspace {
    fn find(&self, search: &Search<'_>) -> Vec<FileId> {
        let found = self.matching(search).into_iter().flat_map(|found| found.files);
        let wanted = found.filter(|(file, kind)| {
            search.matches_path(&file.path) && kind.is_none_or(|kind| search.kinds.contains(kind))
        });
        let mut files: Vec<FileId> = wanted.map(|(file, _)| file).collect();
        files.sort_by_cached_key(|file| (distance(&search.near.path, &file.path), file.clone()));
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
}
