//! Decides whether a query may match files that a repository's own ignore files keep out of the index.
//!
//! The recorded paths decide for an indexed commit. For any other, and in the history, the globs do.

use aeterna_query::tree::{Filter, ResultType};
use aeterna_query::{About, HistoryKind};
use aeterna_syntax::languages::{Language, detect, is_test, is_vendored, name_allows};

use super::unindexed::decide;
use crate::search::compile::query::{Atom, Compiled, CompiledFilter, Expr};
use crate::search::running::pace::Pace;
use crate::search::running::shared::Running;
use crate::search::submodules::mounted::Mounted;
use crate::search::submodules::paths::FolderTest;
use crate::segment::has_binary_name;
use crate::shard::manifest::RepositoryState;

/// The characters that end the literal start of a glob.
const WILDCARDS: [char; 5] = ['*', '?', '[', '{', '\\'];

/// Returns false if no ignored file can change the query's results.
pub(super) fn depends_on_files(query: &Compiled) -> bool {
    if !matches!(query.about, About::Code | About::Any) {
        false
    } else if query.history == Some(HistoryKind::Commit) {
        query.atoms.iter().any(is_of_paths)
    } else {
        query.options.result_type != ResultType::Repository || !query.atoms.is_empty()
    }
}

fn is_of_paths(atom: &Atom) -> bool {
    atom.in_path && !atom.in_content && is_plain(atom)
}

fn is_plain(atom: &Atom) -> bool {
    atom.symbol.is_none() && atom.owner.is_none() && atom.field.is_none() && !atom.is_narrowed()
}

#[derive(Clone, Copy)]
enum Place<'a> {
    File(&'a str),
    /// Any file whose path starts with this text.
    Prefix(&'a str),
}

impl<'a> Place<'a> {
    fn path(self) -> &'a str {
        match self {
            Self::File(path) | Self::Prefix(path) => path,
        }
    }
}

/// Returns the places that may have ignored files in a revision. `None` stands for any commit.
fn places<'a>(
    state: &'a RepositoryState,
    revision: Option<&str>,
) -> impl Iterator<Item = Place<'a>> + use<'a> {
    let recorded = revision.and_then(|name| state.ignored_files.as_ref()?.get(name));
    let commit = revision.and_then(|name| state.revisions.get(name)).map(|one| &one.commit);
    let is_current =
        !state.exclusions.files_pending && recorded.is_some_and(|one| Some(&one.commit) == commit);
    let rules = &state.exclusions.rules;
    let globs = if is_current { "" } else { rules.ignore_file.as_str() };
    let prefixes = globs.lines().map(str::trim).filter_map(move |line| {
        let glob = line.trim_start_matches('/');
        let is_chosen = rules.patterns.iter().any(|one| one.trim_start_matches('/') == glob);
        if line.is_empty() || line.starts_with('#') || is_chosen {
            return None;
        }
        glob.split(WILDCARDS).next().map(Place::Prefix)
    });
    let files = recorded.into_iter().flat_map(|one| &one.files).map(|path| Place::File(path));
    let folders = recorded.into_iter().flat_map(|one| &one.folders).map(|path| Place::Prefix(path));
    files.chain(folders).chain(prefixes)
}

pub(super) struct IgnoredTest<'a> {
    query: &'a Compiled,
    /// By atom; `None` unless it is a pattern for paths.
    folders: Vec<Option<FolderTest<'a>>>,
    pace: Pace<'a>,
}

impl<'a> IgnoredTest<'a> {
    pub(super) fn new(running: Running<'a>) -> Self {
        let query = running.query;
        let folders =
            query.atoms.iter().map(|atom| is_of_paths(atom).then(|| FolderTest::new(atom)));
        Self { query, folders: folders.collect(), pace: Pace::alone(running.budget) }
    }

    /// Returns the first ignored path of a repository that may match. It is empty if any path may.
    pub(super) fn first_in<'s>(
        &self,
        state: &'s RepositoryState,
        has_working_folders: bool,
    ) -> Option<&'s str> {
        let first_at = |revision: Option<&str>| {
            let passes =
                |filter: &CompiledFilter| filter.passes(&state.info, &state.texts, revision);
            let mut all = places(state, revision);
            all.find(|place| self.may_match(*place, &passes)).map(Place::path)
        };
        if self.query.history.is_some() || self.query.pull_requests {
            return first_at(None);
        }
        let is_revision = |filter: &CompiledFilter| matches!(filter, CompiledFilter::Revision(..));
        if has_working_folders && !self.query.filters.iter().any(is_revision) {
            return first_at(state.info.default_branch.as_deref());
        }
        state.revisions.keys().find_map(|name| first_at(Some(name.as_str())))
    }

    /// Returns whether an ignored file of a submodule may match.
    pub(super) fn concerns_submodule(&self, mounted: &Mounted) -> bool {
        let Some(state) = mounted.snapshot.manifest.repositories.get(&mounted.id) else {
            return false;
        };
        let mut all =
            mounted.revisions.iter().flat_map(|(name, _)| places(state, Some(name.as_str())));
        all.any(|place| {
            let path = format!("{}{}", mounted.mount.folder, place.path());
            let place = match place {
                Place::File(_) => Place::File(&path),
                Place::Prefix(_) => Place::Prefix(&path),
            };
            self.may_match(place, &|_| None)
        })
    }

    /// `passes` decides the filters on repositories and revisions.
    fn may_match(&self, place: Place, passes: &dyn Fn(&CompiledFilter) -> Option<bool>) -> bool {
        let leaf = |expr: &Expr| match (expr, place) {
            (Expr::Atom(number), Place::File(path)) => {
                self.matches_file(&self.query.atoms[*number], path.as_bytes())
            }
            (Expr::Atom(number), Place::Prefix(prefix)) => {
                self.folders[*number].as_ref()?.decides("", prefix, &self.pace)
            }
            (Expr::Filter(number), Place::File(path)) => {
                let filter = &self.query.filters[*number];
                passes(filter).or_else(|| passes_by_name(filter, path.as_bytes()))
            }
            (Expr::Filter(number), Place::Prefix(_)) => passes(&self.query.filters[*number]),
            _ => None,
        };
        decide(&self.query.expr, &leaf) != Some(false)
    }

    fn matches_file(&self, atom: &Atom, path: &[u8]) -> Option<bool> {
        if !is_plain(atom) {
            return None;
        }
        if atom.in_path && atom.finds.is_match(path, &self.pace).ok()? {
            return Some(true);
        }
        let may_be_in_text = atom.in_content && !has_binary_name(path);
        if may_be_in_text { None } else { Some(false) }
    }
}

/// Returns whether a file passes a filter, if its path decides that.
fn passes_by_name(filter: &CompiledFilter, path: &[u8]) -> Option<bool> {
    match filter {
        CompiledFilter::Other(Filter::Language(name)) => {
            let is_allowed = name_allows(path, Language::from_name(name)?)?;
            if is_allowed { None } else { Some(false) }
        }
        CompiledFilter::ExcludedLanguage(name) => {
            Language::from_name(name)?.includes(detect(path, b"")?).then_some(true)
        }
        CompiledFilter::Other(Filter::Test) => Some(is_test(path)),
        CompiledFilter::Other(Filter::Vendored) => is_vendored(path).then_some(true),
        _ => None,
    }
}
