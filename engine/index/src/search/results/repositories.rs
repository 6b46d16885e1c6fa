//! Finds repositories as results: those with matching documents, and those whose name or description matches.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use aeterna_query::tree::{Filter, Inclusion, ResultType, Scope, Visibility};

use super::finding::Finding;
use super::response::{Alert, Count, MatchKind, Relation};
use crate::document::{ForgeTexts, RepositoryId, RepositoryInfo};
use crate::search::compile::query::{Compiled, CompiledFilter, Expr};
use crate::search::gaps::unindexed::decide;
use crate::search::rank::collect::Collector;
use crate::search::rank::key::{RankKey, RepositoryKey};
use crate::search::running::pace::Pace;
use crate::search::running::shared::Running;
use crate::shard::manifest::RepositoryState;
use crate::sort::SharedSort;

#[derive(Default)]
struct Evidence {
    /// The repository, or the first of its parts in this index.
    part: Option<RepositoryId>,
    named: bool,
    documents: u64,
}

impl Evidence {
    fn add(&mut self, part: RepositoryId, documents: u64) {
        self.part.get_or_insert(part);
        self.documents += documents;
    }
}

impl Collector {
    /// Returns every repository found. Those whose name satisfies the query come first, then those with the most
    /// matching documents. A matching description does not count as a document. Repositories are missing if time runs
    /// out; the answer reports that.
    pub(crate) fn repository_results(&self, running: Running) -> Vec<(RankKey, Finding)> {
        let mut found: BTreeMap<RepositoryId, Evidence> = BTreeMap::new();
        for (id, documents) in &self.repositories {
            found.entry(running.whole(*id)).or_default().add(*id, *documents);
        }
        let mut parents = BTreeMap::new();
        for (segment, documents) in &self.mounted {
            if let Some(one) = running.segments[*segment as usize].mount {
                let parent = &one.mount.parent;
                found.entry(parent.info.whole()).or_default().add(parent.info.id, *documents);
                parents.insert(parent.info.whole(), parent);
            }
        }
        if running.query.options.result_type == ResultType::Repository {
            let states =
                running.snapshots.iter().flat_map(|snapshot| &snapshot.manifest.repositories);
            let query = running.query;
            let pace = running.pace();
            let holds = |state, texts: &[&str]| holds(query, &pace, state, texts);
            for (id, state) in states.filter(|(id, _)| running.request.visible.contains(id)) {
                let name = &state.info.name;
                let Some(is_found) = holds(state, &[name, &state.texts.description]) else { break };
                if is_found {
                    let evidence = found.entry(state.info.whole()).or_default();
                    evidence.add(*id, 0);
                    if state.info.part.is_some_and(|part| part.number == 0) {
                        evidence.part = Some(*id);
                    }
                    evidence.named |= holds(state, &[name]).unwrap_or(false);
                }
            }
        }
        let ranked = found.into_iter().filter_map(|(repository, evidence)| {
            let Evidence { part, named, documents } = evidence;
            let found = running.repository_result(part?, documents);
            let found = found.or_else(|| Some(parents.get(&repository)?.result(documents)))?;
            let name = found.repository.name.clone();
            let key = RepositoryKey { named, documents, name, repository };
            Some((RankKey::from(key), found))
        });
        let mut ranked: Vec<(RankKey, Finding)> = ranked.collect();
        ranked.order_by(|(a, _), (b, _)| a.cmp(b));
        ranked
    }
}

impl Running<'_> {
    fn repository_result(&self, id: RepositoryId, documents: u64) -> Option<Finding> {
        let repository = Arc::clone(self.info(id)?);
        let state = self.snapshot_of(id)?.manifest.repositories.get(&id)?;
        let mut branches: Vec<String> = state.revisions.keys().cloned().collect();
        branches.order_by_key(|name| Some(name) != repository.default_branch.as_ref());
        let revision = branches.first().and_then(|name| state.revisions.get(name));
        let mut commit = revision.map(|revision| revision.commit.clone()).unwrap_or_default();
        if self.query.pull_requests {
            // These branches and commits exist only on this server.
            (commit, branches) = Default::default();
        }
        Some(Finding {
            commit,
            indexed_at: SystemTime::UNIX_EPOCH
                + Duration::from_millis(revision.map_or(0, |revision| revision.indexed_at)),
            description: state.texts.description.clone(),
            branches,
            match_count: documents,
            ..Finding::new(MatchKind::Repository, repository)
        })
    }
}

/// Counts the repositories found. If another process merges the parts, a repository is counted only where its first
/// part is: that part is always found if the name matches. If only documents match, the first part may not be found, so
/// the count is a lower bound.
pub(crate) fn count_repositories(
    whole: &[(RankKey, Finding)],
    parts: &[(RankKey, Finding)],
    running: Running,
) -> Count {
    let is_first = |found: &Finding| {
        let RepositoryInfo { id, part, .. } = *found.repository;
        !running.request.is_merged
            || running.info(id).is_some() && part.is_none_or(|part| part.number == 0)
    };
    let counted = parts.iter().filter(|(_, found)| is_first(found)).count();
    let exact = parts.iter().all(|(key, found)| is_first(found) || key.is_named());
    let relation = if exact { Relation::Equal } else { Relation::GreaterOrEqual };
    Count { value: (whole.len() + counted) as u64, relation }
}

/// Returns an alert for each filter on an attribute that no visible repository has, which suggests that no forge has
/// reported it.
pub(crate) fn unknown_attributes(running: Running) -> impl Iterator<Item = Alert> {
    let Running { query, request, snapshots, .. } = running;
    let unknown = move |filter: &Filter| {
        let all = snapshots.iter().flat_map(|snapshot| snapshot.described());
        let mut visible = all.filter(|(info, _)| request.visible.contains(&info.id));
        !visible.any(|(info, texts)| is_reported(filter, info, texts))
    };
    let alerts = query.unknown_attributes.iter();
    alerts.filter(move |(filter, _)| unknown(filter)).map(|(_, alert)| alert.clone())
}

/// Returns whether a repository itself satisfies the query: words must occur in one of `texts`, and conditions on files
/// fail. Returns `None` if time has run out.
fn holds(query: &Compiled, pace: &Pace, state: &RepositoryState, texts: &[&str]) -> Option<bool> {
    let leaf = |expr: &Expr| match expr {
        Expr::Atom(number) if query.atoms[*number].pattern.scope == Scope::Either => {
            let finds = &query.atoms[*number].finds;
            Some(texts.iter().any(|text| finds.is_match(text.as_bytes(), pace) == Ok(true)))
        }
        Expr::Filter(number) => Some(passes(&query.filters[*number], state)),
        _ => Some(false),
    };
    let verdict = decide(&query.expr, &leaf)?;
    if pace.has_run_out() { None } else { Some(verdict) }
}

fn passes(filter: &CompiledFilter, state: &RepositoryState) -> bool {
    let passes_in =
        |name: Option<&str>| filter.passes(&state.info, &state.texts, name) == Some(true);
    match filter {
        CompiledFilter::Revision(..) => {
            state.revisions.keys().any(|name| passes_in(Some(name.as_str())))
        }
        CompiledFilter::PullRequest(filter) => state.pull_requests().is_some_and(|list| {
            list.open.iter().any(|one| filter.passes(one) == filter.positive) == filter.positive
        }),
        _ => passes_in(None),
    }
}

/// Returns whether the repository has an attribute that only a forge can report. `false` also stands for an unknown
/// value.
fn is_reported(filter: &Filter, info: &RepositoryInfo, texts: &ForgeTexts) -> bool {
    match filter {
        Filter::Archived(_) => info.archived,
        Filter::Fork(_) => info.fork,
        Filter::Visibility(_) => info.public,
        Filter::Topic(_) => !texts.topics.is_empty(),
        _ => true,
    }
}

impl CompiledFilter {
    /// Returns whether a repository passes. Returns `None` for a filter on files, and for `rev:` without a revision.
    pub(crate) fn passes(
        &self,
        info: &RepositoryInfo,
        texts: &ForgeTexts,
        revision: Option<&str>,
    ) -> Option<bool> {
        match self {
            Self::Repository(name) => Some(name.is_match(&info.name)),
            Self::Revision(name, _) => {
                let is_default = info.default_branch.as_deref() == revision;
                Some(name.is_match(revision?) || is_default && name.is_match("HEAD"))
            }
            Self::Other(filter) => info_passes(filter, info, texts),
            _ => None,
        }
    }
}

/// Returns whether a repository passes a filter, or `None` for filters on files.
pub(crate) fn info_passes(
    filter: &Filter,
    info: &RepositoryInfo,
    texts: &ForgeTexts,
) -> Option<bool> {
    let including = |inclusion, has: bool| match inclusion {
        Inclusion::Yes => true,
        Inclusion::No => !has,
        Inclusion::Only => has,
    };
    Some(match filter {
        Filter::Organisation(name) => {
            info.name.split('/').next().is_some_and(|first| first.eq_ignore_ascii_case(name))
        }
        Filter::Archived(inclusion) => including(*inclusion, info.archived),
        Filter::Fork(inclusion) => including(*inclusion, info.fork),
        Filter::Visibility(visibility) => info.public == (*visibility == Visibility::Public),
        Filter::License(name) => {
            info.license.as_ref().is_some_and(|license| license.eq_ignore_ascii_case(name))
        }
        Filter::Topic(name) => texts.topics.contains(name),
        _ => return None,
    })
}
