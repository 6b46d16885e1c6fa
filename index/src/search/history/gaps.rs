//! Reports which parts of the history a search could not cover.

use aeterna_query::HistoryKind;
use aeterna_query::dates::day;
use aeterna_query::tree::Filter;

use crate::commit::file_path;
use crate::search::candidates::segment::SegmentCandidates;
use crate::search::compile::query::{Compiled, CompiledFilter, Expr};
use crate::search::gaps::gap::{Gap, GapItem, GapReason};
use crate::search::results::response::SKIPPED_ITEMS;
use crate::search::running::shared::Running;
use crate::search::snapshots::selection::selects;
use crate::shard::{Gap as HistoryGap, HistoryCut};

const READING: &str =
    "the history of these repositories is still being read; ask again in a moment";
const READING_PULL_REQUESTS: &str =
    "the pull requests of these repositories are still being read; ask again in a moment";
pub(crate) const LIMITED: &str =
    "these repositories have more commits than are indexed (`history.max_commits`); add `after:`";
pub(crate) const MISSING: &str =
    "the server lacks older commits of these repositories, as in a shallow clone";
/// Message of the gap for archived histories. It also ends the message for a past revision.
#[doc(hidden)]
pub const HISTORY_ARCHIVED: &str = "the history is archived for lack of use; a search with `repo:` \
    starts its restore, and finds it a moment later";
const OUTDATED: &str = "the history of these repositories is being read again, as this version also \
    indexes the changes of merges and lock files; ask again later";
const OMITTED: &str = "some changes that may match are not indexed, as they are too large or cannot be \
    read; `repo not-indexed --history` lists them, and `-is:generated` or `path:` may exclude them";

pub(crate) fn reasons(running: Running) -> Vec<Gap> {
    let Running { query, request, snapshots, segments, .. } = running;
    let mut lists = [
        Gap::new(
            GapReason::IndexStale,
            if query.pull_requests { READING_PULL_REQUESTS } else { READING },
        ),
        Gap::new(GapReason::HistoryCut, LIMITED),
        Gap::new(GapReason::HistoryCut, MISSING),
        Gap::new(GapReason::IndexStale, OUTDATED),
        Gap::new(GapReason::HistoryCut, HISTORY_ARCHIVED),
    ];
    let earliest = earliest(query, &query.expr);
    for snapshot in snapshots {
        for (id, gap) in snapshot.gaps.iter().filter(|(id, _)| request.visible.contains(id)) {
            let Some(state) = snapshot.manifest.repositories.get(id) else { continue };
            let (list, until) = match *gap {
                HistoryGap::Behind => (0, None),
                HistoryGap::Unread(until) => (0, Some(until)),
                HistoryGap::Cut(HistoryCut::Limit(until)) => (1, Some(until)),
                HistoryGap::Cut(HistoryCut::Missing(until)) => (2, Some(until)),
                HistoryGap::Outdated if depends_on_changes(query) => (3, None),
                HistoryGap::Archived(until) if until >= earliest => (4, None),
                HistoryGap::Outdated | HistoryGap::Archived(_) => continue,
            };
            let items = &mut lists[list].items;
            if items.len() < SKIPPED_ITEMS
                && until.is_none_or(|until| until >= earliest)
                && selects(query, state)
            {
                let reach = until.map(|until| format!(" (searched back to {})", day(until)));
                let name = format!("{}{}", state.info.name, reach.unwrap_or_default());
                items.push(GapItem::Name(name));
            }
        }
    }
    let omitted = segments.iter().flat_map(|segment| {
        segment.unsearched.iter().filter_map(|document| change(segment, *document))
    });
    let omitted =
        Gap::new(GapReason::FileNotIndexed, OMITTED).with_names(omitted.take(SKIPPED_ITEMS));
    lists.into_iter().chain([omitted]).filter(|skipped| !skipped.items.is_empty()).collect()
}

/// Returns whether the results depend on the changed files of commits.
fn depends_on_changes(query: &Compiled) -> bool {
    let is_of_files = |filter: &CompiledFilter| {
        matches!(
            filter,
            CompiledFilter::Other(Filter::Language(_) | Filter::Generated | Filter::Vendored)
                | CompiledFilter::Other(Filter::Test)
                | CompiledFilter::ExcludedLanguage(_)
        )
    };
    query.history == Some(HistoryKind::Diff)
        || query.atoms.iter().any(|atom| atom.in_path)
        || query.filters.iter().any(is_of_files)
}

/// Returns a time before which no commit satisfies the expression.
fn earliest(query: &Compiled, expr: &Expr) -> i64 {
    let from = match expr {
        Expr::And(children) => children.iter().map(|child| earliest(query, child)).max(),
        Expr::Or(children) => children.iter().map(|child| earliest(query, child)).min(),
        Expr::Filter(number) => match &query.filters[*number] {
            CompiledFilter::Other(Filter::Updated(range)) => range.from,
            _ => None,
        },
        Expr::All | Expr::Nothing | Expr::Not(_) | Expr::Atom(_) => None,
    };
    from.unwrap_or(i64::MIN)
}

/// Names a changed file by its repository, its commit or pull request, and its path.
fn change(segment: &SegmentCandidates, document: u32) -> Option<String> {
    let view = &segment.view;
    let commit = segment.commit_of(document).ok()?.id(view).ok()?;
    let repository = view.documents.get(document).repository;
    let info = segment.snapshot.infos.get(&view.segment.meta.repositories[repository as usize])?;
    let path = String::from_utf8_lossy(file_path(view.path(document))?);
    Some(match segment.pull_requests_with(document).first() {
        Some(pull_request) => format!("{}#{}:{path}", info.name, pull_request.number),
        None => format!("{}@{:.12}:{path}", info.name, commit.to_string()),
    })
}
