//! Lists the gitlinks whose submodules may have matches, from the index alone.

use std::collections::BTreeSet;

use aeterna_query::tree::Scope;

use super::mounted::Mounted;
use super::paths::{FolderTest, leads_into, may_lead_into};
use super::{Gitlinks, Parent};
use crate::IndexError;
use crate::bits::Bits;
use crate::document::{OmitReason, RepositoryId, RevisionName};
use crate::search::candidates::segment::SegmentCandidates;
use crate::search::compile::query::{Atom, Compiled, CompiledFilter, Expr};
use crate::search::gaps::gap::{Gap, GapReason};
use crate::search::gaps::unindexed::decide;
use crate::search::results::response::Visible;
use crate::search::running::budget::Budget;
use crate::search::running::pace::Pace;
use crate::search::snapshots::selection::selects;
use crate::segment::View;
use crate::shard::Snapshot;
use crate::shard::snapshot::Loaded;

/// Approximate limit on the size of one node's listings.
const MAX_BYTES: usize = 8 << 20;
const MAX_GITMODULES_BYTES: u32 = 1 << 20;
const TOO_LARGE: &str =
    "the list of submodules is too long; narrow the query with `repo:` or `rev:`";

pub(crate) struct Lister<'a> {
    query: &'a Compiled,
    /// By atom; `None` unless it is a `path:`.
    tests: Vec<Option<FolderTest<'a>>>,
    /// Whether the submodules of a parent are listed even if no `path:` selects them.
    lists_all: bool,
    pace: Pace<'a>,
    bytes: usize,
    listed: Vec<Gitlinks>,
}

impl<'a> Lister<'a> {
    pub(crate) fn new(query: &'a Compiled, lists_all: bool, pace: Pace<'a>) -> Self {
        let test =
            |atom: &'a Atom| (atom.pattern.scope == Scope::Path).then(|| FolderTest::new(atom));
        let tests = query.atoms.iter().map(test).collect();
        Self { query, tests, lists_all, pace, bytes: 0, listed: Vec::new() }
    }

    pub(crate) fn finish(self) -> (Vec<Gitlinks>, Option<Gap>) {
        (self.listed, (self.bytes > MAX_BYTES).then(|| Gap::new(GapReason::MatchLimit, TOO_LARGE)))
    }

    pub(crate) fn list_mount(&mut self, one: &Mounted) -> Result<(), IndexError> {
        self.list(&one.snapshot, one.id, &one.mount.parent, &one.mount.folder, &one.revisions)
    }

    pub(crate) fn list_parents(
        &mut self,
        snapshot: &Snapshot,
        visible: &Visible,
    ) -> Result<(), IndexError> {
        for id in self.parents(snapshot, visible)? {
            let Some(state) = snapshot.manifest.repositories.get(&id) else { continue };
            let main =
                snapshot.main_revision(id).and_then(|name| state.revisions.get_key_value(name));
            let Some((name, main)) = main else { continue };
            let head = (name.clone(), main.commit.clone(), main.indexed_at);
            let parent = Parent { info: state.info.clone(), texts: state.texts.clone(), head };
            let is_folder = snapshot.folders.contains(&id);
            let names = state.revisions.keys().filter(|name| self.needs(&parent, name, is_folder));
            let revisions = Vec::from_iter(names.map(|name| (name.clone(), vec![name.clone()])));
            self.list(snapshot, id, &parent, "", &revisions)?;
        }
        Ok(())
    }

    /// Returns the selected repositories that have gitlinks, or may have the `.gitmodules` of another part.
    fn parents(
        &self,
        snapshot: &Snapshot,
        visible: &Visible,
    ) -> Result<BTreeSet<RepositoryId>, IndexError> {
        let is_selected = |id: &&RepositoryId| {
            let state = snapshot.manifest.repositories.get(*id);
            visible.contains(id) && state.is_some_and(|state| selects(self.query, state))
        };
        let mut ids = BTreeSet::from_iter(snapshot.parts.iter().filter(is_selected).copied());
        for loaded in &snapshot.segments {
            for id in loaded.segment.meta.repositories.iter().filter(is_selected) {
                let view = loaded.segment.paged_view()?;
                let Some(links) = gitlinks(&view) else { break };
                let documents = view.documents_in(*id);
                if links.any_in(documents.start, documents.end) {
                    ids.insert(*id);
                }
            }
        }
        Ok(ids)
    }

    /// Returns whether the query searches a revision, or needs its files to exclude them.
    fn needs(&self, parent: &Parent, revision: &str, is_folder: bool) -> bool {
        let filters = self.query.filters.iter();
        let mut named =
            filters.filter(|one| matches!(one, CompiledFilter::Revision(..))).peekable();
        if named.peek().is_none() {
            return !is_folder || parent.info.default_branch.as_deref() == Some(revision);
        }
        let leaf = |expr: &Expr| match expr {
            Expr::Filter(number) => parent.passes(&self.query.filters[*number], Some(revision)),
            _ => None,
        };
        named.any(|filter| parent.passes(filter, Some(revision)) == Some(true))
            || decide(&self.query.expr, &leaf) != Some(false)
    }

    /// Returns whether the submodule at `path` in the folder `outer` is to be searched.
    fn includes(&self, parent: &Parent, outer: &str, path: &str) -> bool {
        let folder = format!("{outer}{path}/");
        let leaf = |expr: &Expr| match expr {
            Expr::Filter(number) => parent.passes(&self.query.filters[*number], None),
            Expr::Atom(number) => self.tests[*number].as_ref()?.decides(outer, &folder, &self.pace),
            _ => None,
        };
        let is_asked = self.lists_all
            || !outer.is_empty()
            || is_named(self.query, path.as_bytes(), &self.pace);
        is_asked && decide(&self.query.expr, &leaf) != Some(false)
    }

    /// Returns whether a submodule of a parent only lies within a `path:`, and the query asks for particular files there,
    /// as `path:src/ lang:go` does.
    fn is_optional(&self, parent: &Parent, path: &str) -> bool {
        let leaf = |expr: &Expr| match expr {
            Expr::Filter(number) => match &self.query.filters[*number] {
                CompiledFilter::Revision(..) => None,
                filter => parent.passes(filter, None).or(Some(false)),
            },
            Expr::Atom(number) => {
                self.tests[*number].as_ref()?.atom.finds.is_match(path.as_bytes(), &self.pace).ok()
            }
            _ => None,
        };
        let spells = |atom: &Atom| atom.positive && leads_into(atom, path.as_bytes());
        !self.lists_all
            && !self.tests.iter().flatten().any(|test| spells(test.atom))
            && decide(&self.query.expr, &leaf) == Some(false)
    }

    /// `revisions` are those of the repository `id`, each with the parent's revisions that it stands for.
    fn list(
        &mut self,
        snapshot: &Snapshot,
        id: RepositoryId,
        parent: &Parent,
        folder: &str,
        revisions: &[(RevisionName, Vec<RevisionName>)],
    ) -> Result<(), IndexError> {
        let Some(info) = snapshot.infos.get(&id) else { return Ok(()) };
        let mut links = Vec::new();
        let mut gitmodules = Vec::new();
        let segments = || snapshot.segments.iter().filter(|loaded| loaded.live.of(id).is_some());
        let having = |loaded: &Loaded, document: u32| -> Vec<RevisionName> {
            let live = |name: &str| loaded.live.of(id)?.get(name);
            let all = revisions
                .iter()
                .filter(|(name, _)| live(name).is_some_and(|set| set.contains(document)));
            all.flat_map(|(_, names)| names.clone()).collect()
        };
        for loaded in segments() {
            let view = loaded.segment.paged_view()?;
            let all = gitlinks(&view).into_iter();
            let own = view.documents_in(id);
            for document in all.flat_map(Bits::iter).filter(|one| own.contains(one)) {
                let path = String::from_utf8_lossy(view.path(document));
                let names = having(loaded, document);
                if !names.is_empty()
                    && self.includes(parent, folder, &path)
                    && self.fits(path.len(), &names)
                {
                    let commit = view.content_id(view.documents.get(document).blob)?;
                    links.push((path.into_owned(), commit.to_string(), names));
                }
            }
            view.check()?;
        }
        if links.is_empty() && info.part.is_none() {
            return Ok(());
        }
        for loaded in segments() {
            let view = loaded.segment.paged_view()?;
            for document in view.documents_at(view.documents_in(id), b".gitmodules") {
                let number = view.documents.get(document).blob;
                let names = having(loaded, document);
                let blob = view.blobs.get(number);
                let mut text = Vec::new();
                let is_readable = blob.omitted == 0 && blob.length <= MAX_GITMODULES_BYTES;
                if is_readable && !names.is_empty() && self.fits(blob.length as usize, &names) {
                    view.read_blob(number, &mut text)?;
                    gitmodules.push((String::from_utf8_lossy(&text).into_owned(), names));
                }
            }
            view.check()?;
        }
        let paths = links.iter().map(|(path, ..)| path);
        let optional = paths
            .filter(|path| folder.is_empty() && self.is_optional(parent, path))
            .cloned()
            .collect();
        let parent = parent.clone();
        let folder = folder.to_owned();
        self.listed.push(Gitlinks {
            parent,
            holder: info.whole(),
            folder,
            gitmodules,
            links,
            optional,
        });
        Ok(())
    }

    /// Counts an entry, and returns whether there is room for it.
    fn fits(&mut self, bytes: usize, revisions: &[RevisionName]) -> bool {
        let names: usize = revisions.iter().map(|name| size_of::<String>() + name.len()).sum();
        self.bytes = self.bytes.saturating_add(bytes + names);
        self.bytes <= MAX_BYTES
    }
}

/// Returns whether a `path:` matches the folder of a submodule, or leads into it.
fn is_named(query: &Compiled, path: &[u8], pace: &Pace) -> bool {
    let reads_text = query.searches_text() || query.asks_for_definitions();
    let mut places =
        query.atoms.iter().filter(|atom| atom.positive && atom.pattern.scope == Scope::Path);
    places.any(|atom| {
        may_lead_into(atom, path) || reads_text && atom.finds.is_match(path, pace).unwrap_or(false)
    })
}

/// Returns whether a query without `submodules:yes` has gitlinks to list.
pub(crate) fn selects_submodules(
    query: &Compiled,
    segments: &[SegmentCandidates],
    visible: &Visible,
    budget: &Budget,
) -> Result<bool, IndexError> {
    let pace = Pace::alone(budget);
    let has_named = |one: &SegmentCandidates| {
        let mut links = gitlinks(&one.view).into_iter().flat_map(Bits::iter);
        links.any(|document| is_named(query, one.view.path(document), &pace))
    };
    for shard in segments.chunk_by(|a, b| std::ptr::eq(a.snapshot, b.snapshot)) {
        if shard.iter().any(has_named) {
            let mut lister = Lister::new(query, false, Pace::alone(budget));
            lister.list_parents(shard[0].snapshot, visible)?;
            if lister.listed.iter().any(|one| !one.links.is_empty()) {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

fn gitlinks<'a>(view: &View<'a>) -> Option<&'a Bits> {
    let mut all = view.omitted().iter();
    all.find(|(reason, _)| *reason == OmitReason::Submodule).map(|(_, documents)| documents)
}
