//! Evaluates the alerts of a tenant for one push.
//!
//! Filters and trigrams rule out most alerts. Permissions are checked and searches are run only for
//! the remaining alerts.
//!
//! An alert is searched only after its owner's permissions were read from the catalog. If a limit, unknown owners or a file
//! that cannot be parsed cut the evaluation of a push, each alert concerned gets an event that says so.
//!
//! Both versions of a changed pull request are compared with their own merge bases, and the difference between the two
//! results is new.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_access::Actor;
use aeterna_index::search::{
    Finding, Gap, GapItem, GapReason, Limits, PreparedQuery, SearchFailure, SearchRequest, Visible,
    new_query,
};
use aeterna_index::{FileEntry, ForgeTexts, Maintenance, Scratch};
use aeterna_node_search::saved::resolve_sets;
use aeterna_node_search::state::ServerState;
use aeterna_query::Qualifier;
use aeterna_repo::catalog::Record;
use aeterna_repo::catalog::alerts::{
    Alert, AlertMatch, EventContent, MAX_MATCHES, MatchKind, NewAlertEvent,
};
use aeterna_repo::catalog::pushes::{NO_COMMIT, Push};
use aeterna_repo::collection::{is_of_documents, is_of_issues, is_of_pull_requests, tenant_of};
use aeterna_repo::manager::PushReader;
use aeterna_repo::{ManagerError, RepoManager};
use tokio::task::spawn_blocking;

use super::query::{Queries, covers_pull_request, covers_revision, kind_of};
use super::{EvaluationError, matches};

/// Limits of one search. Once the searches of a push have taken `PUSH_TIME` in total, each further
/// search gets only `LATE_SEARCH_TIME`.
const MAX_RESULTS: usize = 100_000;
const SEARCH_TIME: Duration = Duration::from_secs(20);
const LATE_SEARCH_TIME: Duration = Duration::from_millis(500);
const PUSH_TIME: Duration = Duration::from_secs(60);
/// Seconds by which the clock of a forge may be behind.
const CLOCK_TOLERANCE: i64 = 300;

const SEARCH_CUT: &str =
    "The search reached its limit on time or matches; a narrower query avoids that.";
const OWNERS_UNKNOWN: &str =
    "The owners of the changed files are not known, because `CODEOWNERS` is too large.";
const NOT_PARSED: &str =
    "Some changed files that may match could not be parsed; `lang:` or `-path:` leaves them out.";

/// Returns the events of a push, and sets its pull request.
pub(super) async fn evaluate(
    state: &Arc<ServerState>,
    queries: &Arc<Queries>,
    push: &mut Push,
) -> Result<Vec<NewAlertEvent>, EvaluationError> {
    let catalog = state.manager.catalog();
    let Some(record) = catalog.record(push.repository).await?.filter(|record| !record.removed)
    else {
        return Ok(Vec::new());
    };
    let mut alerts = catalog.active_alerts(tenant_of(&record.repository.tenant)).await?;
    alerts.retain(|alert| alert.since <= push.indexed_at);
    let mut owners = Owners { state, known: HashMap::new() };
    let alerts = owners.resolve_sets(alerts).await?;

    let (manager, queries, queued) =
        (Arc::clone(&state.manager), Arc::clone(queries), push.clone());
    let select = move || {
        let watches = watches(alerts, &queries, &record, &queued);
        if watches.is_empty() {
            return Ok(None);
        }
        let Some(changes) = Changes::index(&manager, record, queued, &watches)? else {
            return Ok(None);
        };
        let candidates = changes.candidates(watches)?;
        Ok::<_, EvaluationError>(Some((changes, candidates)).filter(|(_, all)| !all.is_empty()))
    };
    let Some((mut changes, candidates)) = spawn_blocking(select).await?? else {
        return Ok(Vec::new());
    };

    let mut permitted = Vec::new();
    if let Some(repository) = state.access.with_current_permissions(push.repository).await? {
        for watch in candidates {
            if let Some(owner) = owners.actor_for(&watch.alert).await?
                && state.access.owner_finds(&owner, &repository)?
            {
                permitted.push(watch);
            }
        }
    }
    state.metrics.evaluation.searches.inc_by(permitted.len() as u64);
    push.pull_request = changes.reader.pull_request().cloned();
    let manager = Arc::clone(&state.manager);
    spawn_blocking(move || changes.events(&manager, &permitted)).await?
}

/// The owners of alerts, by their credentials.
struct Owners<'a> {
    state: &'a ServerState,
    known: HashMap<String, Result<Actor, &'static str>>,
}

impl Owners<'_> {
    /// Pauses the alert and returns `None` if its owner is gone.
    async fn actor_for(&mut self, alert: &Alert) -> Result<Option<Actor>, EvaluationError> {
        let owner = match self.known.entry(alert.credential.clone()) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => {
                new.insert(self.state.access.alert_actor(&alert.credential).await?)
            }
        };
        if let Err(reason) = owner {
            self.state.manager.catalog().pause_alert(alert.id, Some(*reason)).await?;
        }
        Ok(owner.clone().ok())
    }

    /// Replaces the names of sets in queries with their filters. An alert is paused if a set is not
    /// available to its owner.
    async fn resolve_sets(&mut self, alerts: Vec<Alert>) -> Result<Vec<Alert>, EvaluationError> {
        let mut resolved = Vec::with_capacity(alerts.len());
        for mut alert in alerts {
            let query = new_query(alert.query.as_str());
            if !query.named_sets().is_empty() {
                let Some(owner) = self.actor_for(&alert).await? else { continue };
                match resolve_sets(self.state, &owner, &query).await {
                    Ok(query) => query.text().clone_into(&mut alert.query),
                    Err(problem) if problem.status().is_client_error() => {
                        let catalog = self.state.manager.catalog();
                        catalog.pause_alert(alert.id, Some(problem.detail())).await?;
                        continue;
                    }
                    Err(problem) => return Err(EvaluationError::Set(problem.detail().to_owned())),
                }
            }
            resolved.push(alert);
        }
        Ok(resolved)
    }
}

/// An alert whose query covers the pushed repository.
struct Watch {
    alert: Alert,
    query: Arc<PreparedQuery>,
    kind: MatchKind,
}

fn watches(alerts: Vec<Alert>, queries: &Queries, record: &Record, push: &Push) -> Vec<Watch> {
    let (info, repository) = (record.info(), &record.repository);
    let texts = ForgeTexts {
        topics: repository.topics.clone(),
        description: repository.description.clone(),
    };
    let watch = |alert: Alert| {
        let invalid = |_: &SearchFailure| {
            // The error is not logged, because it may quote the repositories of a set.
            tracing::error!(alert = %alert.id, "this release cannot read the query of an alert");
        };
        let query = queries.get(&alert.query).inspect_err(invalid).ok()?;
        let is_of_kind = match query.about().branch() {
            Some(branch) => is_of_issues(&info.tenant) && branch == push.revision,
            None if query.query().searches_pull_requests() => is_of_pull_requests(&info.tenant),
            None => !is_of_documents(&info.tenant),
        };
        let kind = kind_of(&query).filter(|_| is_of_kind && query.covers(&info, &texts))?;
        Some(Watch { alert, query, kind })
    };
    alerts.into_iter().filter_map(watch).collect()
}

/// The new files or commits of a push.
struct Added {
    index: Scratch,
    /// Explanation for users, if a limit has left out files or commits.
    cut: Option<String>,
}

/// The temporary indexes of one push. All methods block.
struct Changes {
    record: Record,
    push: Push,
    reader: PushReader,
    files: Option<Added>,
    commits: Option<Added>,
    old_files: Vec<FileEntry>,
    /// The index of `old_files`, built when the first new file matches.
    old_index: Option<Scratch>,
    started: Instant,
}

impl Changes {
    /// Returns `None` for a version of a pull request that is gone. Its next version then counts as its first.
    fn index(
        manager: &RepoManager,
        record: Record,
        push: Push,
        watches: &[Watch],
    ) -> Result<Option<Self>, ManagerError> {
        let reader = manager.open_push(&record, &push)?;
        if is_of_pull_requests(&record.repository.tenant) && reader.pull_request().is_none() {
            return Ok(None);
        }
        let (mut files, mut commits, mut old_files) = (None, None, Vec::new());
        if watches.iter().any(|watch| watch.query.history().is_none()) {
            let mut pushed = reader.files()?;
            if watches.iter().any(|watch| watch.query.asks_for_owners()) {
                reader.add_code_owners(&mut pushed)?;
            }
            files = Some(Added { index: reader.index_files(&pushed.new)?, cut: pushed.cut });
            old_files = pushed.old;
        }
        if watches.iter().any(|watch| watch.query.history().is_some()) {
            let (index, cut) = reader.index_commits()?;
            commits = Some(Added { index, cut });
        }
        let started = Instant::now();
        Ok(Some(Self { record, push, reader, files, commits, old_files, old_index: None, started }))
    }

    fn added(&self, watch: &Watch) -> Option<&Added> {
        if watch.query.history().is_some() { self.commits.as_ref() } else { self.files.as_ref() }
    }

    /// Keeps the alerts that may match. If a limit has left files or commits out of the index,
    /// every alert that covers the pushed revision may match. So may one that asks for owners, if they are unknown.
    fn candidates(&self, watches: Vec<Watch>) -> Result<Vec<Watch>, SearchFailure> {
        let revision = self.push.revision.as_str();
        let default_branch = self.record.repository.default_branch.as_deref();
        let asks_for_owners = watches.iter().any(|watch| watch.query.asks_for_owners());
        let lacks_owners = asks_for_owners && self.lacks_owners()?;
        let mut candidates = Vec::new();
        for watch in watches {
            let Some(added) = self.added(&watch) else { continue };
            let may_match =
                match added.cut.is_some() || lacks_owners && watch.query.asks_for_owners() {
                    true => match self.reader.pull_request() {
                        Some(one) => covers_pull_request(watch.query.query(), one),
                        None => covers_revision(watch.query.query(), revision, default_branch),
                    },
                    false => added.index.has_candidates(&watch.query)?,
                };
            if may_match {
                candidates.push(watch);
            }
        }
        Ok(candidates)
    }

    fn lacks_owners(&self) -> Result<bool, SearchFailure> {
        let Some(files) = &self.files else { return Ok(false) };
        let request = SearchRequest::new(Qualifier::owned_by(""), Visible::All);
        let answer = files.index.find(&SearchRequest { page_size: 1, ..request })?;
        Ok(answer.skipped.iter().any(|gap| gap.reason == GapReason::OwnersUnknown))
    }

    fn events(
        &mut self,
        manager: &RepoManager,
        watches: &[Watch],
    ) -> Result<Vec<NewAlertEvent>, EvaluationError> {
        let mut earlier = None;
        if self.reader.pull_request().is_some()
            && !self.push.is_new
            && let Some(base) = self.push.base.as_ref().filter(|base| base.as_str() != NO_COMMIT)
            && self.push.commit != NO_COMMIT
        {
            let mut push = self.push.clone();
            push.commit.clone_from(base);
            earlier = Self::index(manager, self.record.clone(), push, watches)?;
        }
        watches.iter().filter_map(|watch| self.event(watch, earlier.as_mut()).transpose()).collect()
    }

    /// Returns the forge's commit of a pull request that was searched.
    fn head(&self) -> Option<String> {
        let searched = self.reader.pull_request().filter(|one| one.left_out.is_none());
        searched.map(|one| one.head.clone())
    }

    /// Returns the matches that the push adds, and sets `cut` if some may be missing.
    fn added_matches(
        &mut self,
        watch: &Watch,
        cut: &mut Option<String>,
    ) -> Result<Vec<AlertMatch>, EvaluationError> {
        let Some(added) = self.added(watch) else { return Ok(Vec::new()) };
        cut.clone_from(&added.cut);
        let new = self.search(&added.index, watch, cut)?;
        let is_compared = watch.query.history().is_none() && !new.is_empty();
        if is_compared && self.old_index.is_none() && !self.old_files.is_empty() {
            self.old_index = Some(self.reader.index_files(&self.old_files)?);
        }
        let old = self.old_index.as_ref().filter(|_| is_compared);
        let mut old =
            old.map(|index| self.search(index, watch, cut)).transpose()?.unwrap_or_default();
        if self.reader.pull_request().is_some() {
            // `pr:` selects changed files, so a path matches as soon as the pull request changes its file.
            old.retain(|found| !found.chunks.is_empty());
        }
        Ok(match watch.kind {
            MatchKind::Code => matches::in_code(&old, &new),
            MatchKind::Commit | MatchKind::Diff => matches::in_history(&new),
            MatchKind::Issue | MatchKind::Pr => {
                // Skip issues that were last changed before the repository was added. Importing
                // them can take several pushes, and they would otherwise count as new.
                let since = self.record.repository.created_at.unix_timestamp() - CLOCK_TOLERANCE;
                matches::in_tickets(&old, &new, since)
            }
        })
    }

    /// `earlier` is the version of a pull request before the push. Its gaps are not reported again for the same files.
    fn event(
        &mut self,
        watch: &Watch,
        earlier: Option<&mut Self>,
    ) -> Result<Option<NewAlertEvent>, EvaluationError> {
        let mut cut = None;
        let mut found = self.added_matches(watch, &mut cut)?;
        let previous_head = earlier.as_ref().and_then(|earlier| earlier.head());
        if let Some(earlier) = earlier {
            if !found.is_empty() {
                matches::subtract(&mut found, &earlier.added_matches(watch, &mut None)?);
            }
            if found.is_empty()
                && cut.is_some()
                && earlier.reader.files()?.new == self.reader.files()?.new
            {
                return Ok(None);
            }
        }
        if found.is_empty() && cut.is_none() {
            return Ok(None);
        }
        let total = found.len() as u64;
        found.truncate(MAX_MATCHES);
        found.shrink_to_fit();
        // Events about issues name no branch or commit, as those of the issue collection are
        // internal to this server.
        let push = Some(&self.push).filter(|_| watch.query.about().branch().is_none());
        let mut content = EventContent {
            repository: self.record.repository.name.clone(),
            revision: push.map(|push| push.revision.clone()),
            commit: push.map(|push| push.commit.clone()),
            previous_commit: push.and_then(|_| self.reader.base()),
            kind: watch.kind,
            total,
            cut,
            matches: found,
        };
        if let Some(pull_request) = self.reader.pull_request() {
            // The commits of the branch exist only on this server.
            (content.commit, content.previous_commit) = (self.head(), previous_head);
            for one in &mut content.matches {
                (one.commit, one.title, one.author) = (None, None, None);
                one.url = Some(pull_request.url.clone());
            }
        }
        let (alert, repository) = (watch.alert.id, Some(self.push.repository));
        Ok(Some(NewAlertEvent { alert, repository, key: self.push.key(), content }))
    }

    /// Returns the results, and sets `cut` if some may be missing.
    fn search(
        &self,
        index: &Scratch,
        watch: &Watch,
        cut: &mut Option<String>,
    ) -> Result<Vec<Finding>, EvaluationError> {
        let is_cancelled = || self.reader.is_cancelled();
        if is_cancelled() {
            return Err(SearchFailure::Cancelled.into());
        }
        if watch.query.asks_for_definitions() {
            // Later steps of maintenance, such as recompression, are wasted on a temporary index.
            while index.shard().stats().segments_without_symbols > 0
                && index.shard().maintain(&is_cancelled).map_err(SearchFailure::from)?
                    != Maintenance::Idle
            {}
        }
        let limits = Limits {
            deadline: if self.started.elapsed() < PUSH_TIME {
                SEARCH_TIME
            } else {
                LATE_SEARCH_TIME
            },
            matches: MAX_RESULTS as u64,
            ranges_per_document: MAX_RESULTS,
            ..Limits::default()
        };
        // No permission filter is needed: the index holds one repository, which the alert's owner may see.
        let request = SearchRequest::new(&watch.alert.query, Visible::All);
        let answer = index.find(&SearchRequest { page_size: MAX_RESULTS, limits, ..request })?;
        let has_more = answer.next.is_some().then_some(SEARCH_CUT);
        if let Some(reason) = has_more.or_else(|| answer.skipped.iter().find_map(explain)) {
            cut.get_or_insert_with(|| reason.to_owned());
        }
        Ok(answer.results)
    }
}

/// Returns the sentence with which an event reports a gap. Files that no search covers, such as very large ones, get none.
fn explain(gap: &Gap) -> Option<&'static str> {
    let is_unparsed = |item: &GapItem| matches!(item, GapItem::Unparsed { .. });
    match gap.reason {
        GapReason::ShardTimeout | GapReason::MatchLimit => Some(SEARCH_CUT),
        GapReason::OwnersUnknown => Some(OWNERS_UNKNOWN),
        _ => gap.items.iter().any(is_unparsed).then_some(NOT_PARSED),
    }
}
