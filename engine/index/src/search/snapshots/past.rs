//! Finds the commits that `rev:` names and that are not indexed, and adds them to the snapshots of a search.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Instant;

use aeterna_query::past::{is_past, may_be_tag, range_ends};
use aeterna_query::{About, ParseOptions, PastRevision};

use super::pin::Pinned;
use super::selection::{Selected, selected};
use super::tags::{self, is_pattern};
use crate::document::{RepositoryId, RepositoryInfo};
use crate::search::compile::file_filter::QueryFilter;
use crate::search::compile::query::{Compiled, CompiledFilter, Linguist};
use crate::search::gaps::cause::GapCause;
use crate::search::gaps::gap::{Gap, GapReason};
use crate::search::gaps::item::GapSubject;
use crate::search::results::response::SearchRequest;
use crate::shard::Snapshot;
use crate::shard::past::{
    Allowance, CommitSource, FileFilter, MAX_SEARCH_BYTES, MAX_SEARCH_REPOSITORIES, Needs,
    PastRevisions, Refusal, Requirements, SourceError, Wanted,
};

/// Number of repositories whose mirrors are open at once.
const BATCH_REPOSITORIES: usize = 512;
const PENDING: &str = "the files of this commit are still being read in these repositories; ask \
    again to continue, or raise `timeout:`";
const UNREADABLE: &str = "this revision cannot be searched in these repositories";
const LONG_HISTORY: &str = "the time ran out while the ancestors of this commit were listed in \
    these repositories; raise `timeout:`";

/// The message for a revision name that no repository has.
pub(crate) const NOT_INDEXED: &str =
    "no repository that you may see has this revision in the index";
pub(crate) const NOT_IN_HISTORY: &str =
    "this commit was not found in the history of an indexed branch or tag that you may see";
pub(crate) const NO_RANGE: &str = "no repository that you may see has both ends of this range in the \
    history of an indexed branch or tag";
/// The message for a date before the first commit of every selected repository.
pub(crate) const NO_COMMIT_THAT_OLD: &str =
    "no commit of this branch is that old in the selected repositories; choose a later date";
const TURNED_OFF: &str = "this server searches only indexed branches and tags, as \
    `history.max_commits` is 0";

/// Adds the commits to the snapshots, and returns the reasons why some are missing. A cursor's snapshots are not
/// changed, as the first page has added the commits to them.
///
/// Each batch of repositories is finished before the next one starts, so a limit leaves out only the last ones.
pub(crate) fn add_commits(
    past: &PastRevisions,
    query: &Compiled,
    request: &SearchRequest,
    pinned: &mut Pinned,
) -> Vec<Gap> {
    let names = names(query);
    let patterns = tags::patterns(query);
    if names.is_empty() && patterns.is_empty() {
        return Vec::new();
    }
    let mut lookup = Lookup::new(past, query, request);
    lookup.report_unindexed_tags(&request.visible, &pinned.snapshots, &patterns);
    let indexed = pinned.snapshots.clone();
    let selected = lookup.repositories(request, &indexed, &names);
    let filter = QueryFilter::new(query, request);
    let filter = filter.as_ref().map(|filter| filter as &dyn FileFilter);
    for mut remaining in selected.chunk_by(|a, b| a.place == b.place) {
        let place = remaining[0].place;
        while !remaining.is_empty() {
            let wanted = lookup.resolve_batch(&mut remaining, &names);
            if wanted.is_empty() {
                continue;
            }
            let gaps = &mut lookup.gaps;
            if query.asks_for_changes() {
                let message = "`author:` and dates of changes apply only to indexed revisions; leave \
                    them out, or search the history with `type:diff`";
                for name in &names {
                    gaps.add_revision(GapReason::MatchLimit, message, name);
                }
                return lookup.gaps.0;
            }
            if request.cursor.is_some() {
                let message =
                    "the first page lacked this commit of these repositories; search again";
                for one in &wanted {
                    gaps.add_repository(GapReason::IndexStale, message, &one.repository.name);
                }
                continue;
            }
            let shard = pinned.shards[place].number();
            let refuse =
                &mut |repository: &RepositoryInfo, why| gaps.refuse(query, repository, why);
            let base = &pinned.snapshots[place];
            let requirements = Requirements { needs: needs(query), filter };
            let snapshot =
                past.extend(shard, base, &wanted, &lookup.allowance, requirements, refuse);
            pinned.cursor.shards[place] = (shard, snapshot.state());
            pinned.snapshots[place] = snapshot;
        }
    }
    lookup.gaps.0
}

fn needs(query: &Compiled) -> Needs {
    match query.history {
        Some(_) => Needs::Ancestors,
        // A correction is not worth parsing a commit, so it comes from the definitions that are indexed already.
        None if query.atoms.iter().any(|atom| atom.similar_names().is_some()) => Needs::Files,
        None if query.asks_for_definitions() => Needs::Definitions,
        None => Needs::Files,
    }
}

/// Reads commits that are not indexed, within the limits of one search.
pub(crate) struct Lookup<'a> {
    pub(super) past: &'a PastRevisions,
    pub(super) query: &'a Compiled,
    pub(super) allowance: Allowance,
    pub(crate) gaps: Gaps,
}

impl<'a> Lookup<'a> {
    pub(crate) fn new(
        past: &'a PastRevisions,
        query: &'a Compiled,
        request: &SearchRequest,
    ) -> Self {
        let time = query.options.timeout.unwrap_or(request.limits.deadline);
        // A quarter of the time is left for searching.
        let until = Instant::now() + time.min(request.limits.deadline) / 4 * 3;
        let allowance = Allowance::new(until, request.cancel.clone());
        Self { past, query, allowance, gaps: Gaps::default() }
    }

    /// Returns a copy of a snapshot with those of the commits that exist. Adds the repositories that get a gap to `refused`.
    pub(crate) fn with_commits(
        &mut self,
        pinned: &Pinned,
        place: usize,
        commits: &BTreeMap<RepositoryId, BTreeSet<&str>>,
        refused: &mut Vec<RepositoryId>,
    ) -> Arc<Snapshot> {
        let snapshot = &*pinned.snapshots[place];
        let mut wanted = Vec::new();
        let is_off = self.past.source.get().is_some_and(|source| !source.is_enabled());
        for (id, names) in commits {
            let Some(state) = snapshot.manifest.repositories.get(id) else { continue };
            if is_off {
                refused.push(*id);
                self.gaps.add_repository(
                    GapReason::RepositoryNotIndexed,
                    TURNED_OFF,
                    &state.info.name,
                );
                continue;
            }
            match self.resolve(Selected { place, snapshot, state }, names) {
                Ok(found) => wanted.extend(found),
                Err(why) => {
                    refused.push(*id);
                    self.gaps.refuse(self.query, &state.info, why);
                }
            }
        }
        let Self { past, query, ref allowance, ref mut gaps } = *self;
        let refuse = &mut |repository: &RepositoryInfo, why| {
            refused.push(repository.id);
            gaps.refuse(query, repository, why);
        };
        let shard = pinned.shards[place].number();
        let requirements = Requirements { needs: needs(query), filter: None };
        past.extend(shard, snapshot, &wanted, allowance, requirements, refuse)
    }

    /// Returns the repositories in which to look for the names, in the order of their snapshots.
    fn repositories<'s>(
        &mut self,
        request: &SearchRequest,
        snapshots: &'s [Arc<Snapshot>],
        names: &BTreeSet<&str>,
    ) -> Vec<Selected<'s>> {
        // Each repository decides for itself, so that the answer does not depend on which others are on this node.
        let lacks_name = |one: &Selected| {
            !one.state.revisions.is_empty() && names.iter().any(|name| lacks(one, name))
        };
        let mut selected = selected(self.query, &request.visible, snapshots, lacks_name);
        if selected.is_empty() {
            return selected;
        }
        if self.past.source.get().is_some_and(|source| !source.is_enabled()) {
            for name in names.iter().filter(|name| is_past(name)) {
                self.gaps.add_revision(GapReason::RevisionNotIndexed, TURNED_OFF, name);
            }
            return Vec::new();
        }
        self.retain_possible(&mut selected, names);
        if selected.len() > MAX_SEARCH_REPOSITORIES {
            let message = format!(
                "a revision that is not indexed is searched in at most {MAX_SEARCH_REPOSITORIES} \
                 repositories of a node; select the rest with `repo:`"
            );
            for one in selected.drain(MAX_SEARCH_REPOSITORIES..) {
                self.gaps.add_repository(GapReason::MatchLimit, &message, &one.state.info.name);
            }
        }
        selected
    }

    /// Takes at least one repository from `remaining`, and returns the commits that were found. It stops when half of the
    /// remaining time has passed, so that their files can still be read.
    fn resolve_batch(
        &mut self,
        remaining: &mut &[Selected<'_>],
        names: &BTreeSet<&str>,
    ) -> Vec<Wanted> {
        let until = Instant::now() + self.allowance.time_left() / 2;
        let mut batch = Vec::new();
        while let Some(one) = remaining.split_off_first() {
            match self.resolve(*one, names) {
                Ok(wanted) => batch.extend(wanted),
                Err(why) => self.gaps.refuse(self.query, &one.state.info, why),
            }
            if batch.len() == BATCH_REPOSITORIES || Instant::now() >= until {
                break;
            }
        }
        batch
    }

    /// Looks for the names that a repository has not indexed in its history. Returns `None` if it certainly has none.
    fn resolve(&self, one: Selected, names: &BTreeSet<&str>) -> Result<Option<Wanted>, Refusal> {
        let state = one.state;
        // An index without a source has no history besides its revisions.
        let Some(revisions) = self.past.source.get() else { return Ok(None) };
        let now = ParseOptions::new(&Linguist).now_seconds();
        let stop = || self.allowance.is_late();
        let look_up = || {
            if stop() {
                return Err(SourceError::Unreadable(String::new()));
            }
            let source = revisions.open(&state.info, one.indexed_commits())?;
            let mut commits = BTreeMap::new();
            for name in names.iter().filter(|name| lacks(&one, name)) {
                if let Some(commit) = find_commits(&*source, name, now, &stop)? {
                    commits.insert((*name).to_owned(), commit);
                }
            }
            Ok(Wanted { repository: Arc::new(state.info.clone()), source, commits })
        };
        let wanted = look_up().map_err(|error| self.allowance.refusal_for(error))?;
        Ok((!wanted.commits.is_empty()).then_some(wanted))
    }
}

/// Returns the commit that a value of `rev:` names, or both commits of a range.
fn find_commits(
    source: &dyn CommitSource,
    name: &str,
    now: i64,
    stop: &dyn Fn() -> bool,
) -> Result<Option<String>, SourceError> {
    let find = |name: &str| {
        let mut meanings = PastRevision::meanings(name, now);
        meanings.find_map(|wanted| source.resolve(&wanted, stop).transpose()).transpose()
    };
    let Some([start, end]) = range_ends(name) else { return find(name) };
    Ok(find(start)?.zip(find(end)?).map(|(start, end)| format!("{start}..{end}")))
}

/// Returns whether a name is neither indexed in a repository, nor was added to it for an earlier page.
pub(super) fn lacks(repository: &Selected, name: &str) -> bool {
    !repository.state.revisions.contains_key(name)
}

/// Returns the values of `rev:` that may name a commit. A plain name may be a tag that is not indexed. The usual
/// names of default branches are returned only if the query has `repo:`.
fn names(query: &Compiled) -> BTreeSet<&str> {
    let has_repository =
        query.filters.iter().any(|one| matches!(one, CompiledFilter::Repository(_)));
    let is_of_code = query.about == About::Code;
    let names = query.filters.iter().filter_map(|filter| match filter {
        CompiledFilter::Revision(_, name) if is_of_code => Some(name.as_str()),
        _ => None,
    });
    let is_looked_up = |name: &str| may_be_tag(name) || has_repository && name != "HEAD";
    names.filter(|name| is_past(name) || !is_pattern(name) && is_looked_up(name)).collect()
}

#[derive(Default)]
pub(crate) struct Gaps(pub(crate) Vec<Gap>);

impl Gaps {
    fn add_revision(&mut self, reason: GapReason, message: &str, name: &str) {
        Gap::new(reason, message).with_names([name]).append_to(&mut self.0);
    }

    pub(super) fn add_repository(&mut self, reason: GapReason, message: &str, name: &str) {
        Gap::new(reason, message)
            .with_subjects([GapSubject::repository(name)])
            .append_to(&mut self.0);
    }

    pub(crate) fn refuse(&mut self, query: &Compiled, repository: &RepositoryInfo, why: Refusal) {
        let cause = matches!(why, Refusal::Archived).then_some(GapCause::HistoryArchived);
        let (reason, message) = match why {
            Refusal::Late if query.history.is_some() => {
                (GapReason::ShardTimeout, LONG_HISTORY.to_owned())
            }
            Refusal::Late => (GapReason::ShardTimeout, PENDING.to_owned()),
            Refusal::TooLarge => (
                GapReason::MatchLimit,
                format!(
                    "more than {} MiB of the files at this commit are in no indexed revision; \
                     select fewer repositories, or index a tag near the commit",
                    MAX_SEARCH_BYTES >> 20
                ),
            ),
            Refusal::Archived => {
                let why = GapCause::HistoryArchived.message();
                (GapReason::ShardUnavailable, format!("{UNREADABLE}: {why}"))
            }
            Refusal::Unreadable(why) => {
                (GapReason::ShardUnavailable, format!("{UNREADABLE}: {why}"))
            }
        };
        let gap = Gap { cause, ..Gap::new(reason, message) };
        gap.with_subjects([GapSubject::repository(&repository.name)]).append_to(&mut self.0);
    }
}
