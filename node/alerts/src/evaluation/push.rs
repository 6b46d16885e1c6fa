//! Evaluates the alerts of a tenant for one push.
//!
//! Filters and trigrams rule out most alerts. Permissions are checked and searches are run only for
//! the remaining alerts.
//!
//! An alert is searched only after its owner's permissions were read from the catalog. If a limit, unknown owners or a file
//! that is not indexed or parsed cut the evaluation of a push, each alert concerned gets an event that says so.
//!
//! Both versions of a changed pull request are compared with their own merge bases, and the difference between the two
//! results is new.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use aeterna_access::Actor;
use aeterna_index::search::{
    Gap, GapItem, GapReason, Limits, PreparedQuery, SearchFailure, SearchOutcome, SearchRequest,
    Visible, affects_dependencies, decides_dependencies, new_query,
};
use aeterna_index::{FileEntry, Maintenance, Scratch};
use aeterna_node_http::state::ServerState;
use aeterna_node_search::saved::resolve_sets;
use aeterna_query::Qualifier;
use aeterna_repo::catalog::Record;
use aeterna_repo::catalog::alerts::{
    Alert, AlertMatch, EventContent, MAX_MATCHES, MatchKind, NewAlertEvent,
};
use aeterna_repo::catalog::pushes::{NO_COMMIT, Push};
use aeterna_repo::collection::{is_of_documents, is_of_issues, is_of_pull_requests, tenant_of};
use aeterna_repo::manager::{PushReader, PushedFiles};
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
/// More than a push may have, so that no line of a result is cut.
const LINE_BYTES: usize = 1 << 30;
/// Seconds by which the clock of a forge may be behind.
const CLOCK_TOLERANCE: i64 = 300;

const SEARCH_CUT: &str =
    "The search reached its limit on time or matches; a narrower query avoids that.";
const OWNERS_UNKNOWN: &str =
    "The owners of the changed files are not known, because `CODEOWNERS` is too large.";
const NOT_PARSED: &str =
    "Some changed files that may match could not be parsed; `lang:` or `-path:` leaves them out.";
const NOT_INDEXED: &str = "Some changes that may match were not searched, because they are too large or cannot be read; \
    a search for the query names them, and `-path:` leaves them out.";
const MANIFEST_UNREAD: &str = "Some changed files may use the package in a way that the matches do not show; \
    a search for the query names them.";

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

    let manager = Arc::clone(&state.manager);
    let queries = Arc::clone(queries);
    let queued = push.clone();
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
    let Some((changes, candidates)) = spawn_blocking(select).await?? else {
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

impl Watch {
    fn is_of_dependencies(&self) -> bool {
        self.query.query().searches_dependencies()
    }
}

fn watches(alerts: Vec<Alert>, queries: &Queries, record: &Record, push: &Push) -> Vec<Watch> {
    let info = record.info();
    let texts = record.texts();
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
        let kind = kind_of(query.about(), query.history())?;
        if !is_of_kind || !query.covers(&info, &texts) {
            return None;
        }
        Some(Watch { alert, query, kind })
    };
    alerts.into_iter().filter_map(watch).collect()
}

/// The new files or commits of a push.
struct Added {
    index: Scratch,
    /// Explanation for users, if a limit has left out files or commits.
    cut: Option<String>,
    old_files: Vec<FileEntry>,
    /// The index of `old_files`, built when the first new file matches.
    old_index: OnceLock<Scratch>,
}

impl Added {
    fn new(index: Scratch, cut: Option<String>, old_files: Vec<FileEntry>) -> Self {
        Self { index, cut, old_files, old_index: OnceLock::new() }
    }

    fn old_index(&self, reader: &PushReader) -> Result<&Scratch, ManagerError> {
        if let Some(index) = self.old_index.get() {
            return Ok(index);
        }
        let index = reader.index_files(&self.old_files)?;
        Ok(self.old_index.get_or_init(|| index))
    }
}

/// The temporary indexes of one push. All methods block.
struct Changes {
    record: Record,
    push: Push,
    reader: PushReader,
    files: Option<Added>,
    /// All manifests and lock files, if the push changes any. A version can change with another file than its own.
    manifests: Option<Added>,
    commits: Option<Added>,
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
        let mut files = None;
        let mut manifests = None;
        let mut commits = None;
        let asks_for_owners = watches.iter().any(|watch| watch.query.asks_for_owners());
        let index = |mut pushed: PushedFiles| {
            if asks_for_owners {
                reader.add_code_owners(&mut pushed)?;
            }
            let index = reader.index_files(&pushed.new)?;
            Ok::<_, ManagerError>(Added::new(index, pushed.cut, pushed.old))
        };
        if watches.iter().any(|watch| watch.query.history().is_none()) {
            let pushed = reader.files()?;
            let mut changed = pushed.new.iter().chain(&pushed.old);
            if watches.iter().any(Watch::is_of_dependencies)
                && (pushed.cut.is_some() || changed.any(|file| affects_dependencies(&file.path)))
            {
                let mut all = reader.all_files(decides_dependencies)?;
                // The other files can only mention a package, which is reported if they change.
                let mentions =
                    |path: &[u8]| affects_dependencies(path) && !decides_dependencies(path);
                all.new.extend(pushed.new.iter().filter(|file| mentions(&file.path)).cloned());
                all.cut = all.cut.or_else(|| pushed.cut.clone());
                manifests = Some(index(all)?);
            }
            files = Some(index(pushed)?);
        }
        if watches.iter().any(|watch| watch.query.history().is_some()) {
            let mut needed = PushedFiles::default();
            if asks_for_owners {
                reader.add_code_owners(&mut needed)?;
            }
            let (index, cut) = reader.index_commits(needed.new)?;
            commits = Some(Added::new(index, cut, Vec::new()));
        }
        Ok(Some(Self { record, push, reader, files, manifests, commits, started: Instant::now() }))
    }

    fn added(&self, watch: &Watch) -> Option<&Added> {
        match watch.query.history() {
            Some(_) => self.commits.as_ref(),
            None if watch.is_of_dependencies() => self.manifests.as_ref(),
            None => self.files.as_ref(),
        }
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
            let may_match = if added.cut.is_some() || lacks_owners && watch.query.asks_for_owners()
            {
                match self.reader.pull_request() {
                    Some(one) => covers_pull_request(watch.query.query(), one),
                    None => covers_revision(watch.query.query(), revision, default_branch),
                }
            } else {
                added.index.has_candidates(&watch.query)?
            };
            if may_match {
                candidates.push(watch);
            }
        }
        Ok(candidates)
    }

    fn lacks_owners(&self) -> Result<bool, SearchFailure> {
        let Some(added) = self.files.as_ref().or(self.commits.as_ref()) else { return Ok(false) };
        let request = SearchRequest::new(Qualifier::owned_by(""), Visible::All);
        let answer = added.index.find(&SearchRequest { page_size: 1, ..request })?;
        Ok(answer.skipped.iter().any(|gap| gap.reason == GapReason::OwnersUnknown))
    }

    fn events(
        &self,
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
        watches.iter().filter_map(|watch| self.event(watch, earlier.as_ref()).transpose()).collect()
    }

    /// Returns the forge's commit of a pull request that was searched.
    fn head(&self) -> Option<String> {
        let searched = self.reader.pull_request().filter(|one| one.left_out.is_none());
        searched.map(|one| one.head.clone())
    }

    /// Returns the matches that the push adds, and sets `cut` if some may be missing.
    fn added_matches(
        &self,
        watch: &Watch,
        cut: &mut Option<String>,
    ) -> Result<Vec<AlertMatch>, EvaluationError> {
        let Some(added) = self.added(watch) else { return Ok(Vec::new()) };
        cut.clone_from(&added.cut);
        let new = self.search(&added.index, watch, cut)?;
        if lacks_files(&new) {
            cut.get_or_insert_with(|| NOT_INDEXED.to_owned());
        }
        // A manifest that cannot be read is reported only by the pushes that change it.
        if let Some(changed) = &self.files
            && has_unread_manifests(&new)
            && has_unread_manifests(&self.search(&changed.index, watch, cut)?)
        {
            cut.get_or_insert_with(|| MANIFEST_UNREAD.to_owned());
        }
        let new = new.results;
        let mut old = Vec::new();
        if !new.is_empty() && !added.old_files.is_empty() {
            old = self.search(added.old_index(&self.reader)?, watch, cut)?.results;
        }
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
        &self,
        watch: &Watch,
        earlier: Option<&Self>,
    ) -> Result<Option<NewAlertEvent>, EvaluationError> {
        let mut cut = None;
        let mut found = self.added_matches(watch, &mut cut)?;
        let previous_head = earlier.and_then(Self::head);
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
        let is_about_issues = watch.query.about().branch().is_some();
        let push = if is_about_issues { None } else { Some(&self.push) };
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
        let alert = watch.alert.id;
        let repository = Some(self.push.repository);
        Ok(Some(NewAlertEvent { alert, repository, key: self.push.key(), content }))
    }

    /// Sets `cut` if results may be missing.
    fn search(
        &self,
        index: &Scratch,
        watch: &Watch,
        cut: &mut Option<String>,
    ) -> Result<SearchOutcome, EvaluationError> {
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
            line_bytes: LINE_BYTES,
            ..Limits::default()
        };
        // No permission filter is needed: the index holds one repository, which the alert's owner may see.
        let request = SearchRequest::new(&watch.alert.query, Visible::All);
        let answer = index.find(&SearchRequest { page_size: MAX_RESULTS, limits, ..request })?;
        let has_more = answer.next.is_some().then_some(SEARCH_CUT);
        if let Some(reason) = has_more.or_else(|| answer.skipped.iter().find_map(explain)) {
            cut.get_or_insert_with(|| reason.to_owned());
        }
        Ok(answer)
    }
}

fn lacks_files(answer: &SearchOutcome) -> bool {
    let mut gaps = answer.skipped.iter();
    gaps.any(|gap| matches!(gap.reason, GapReason::FileNotIndexed | GapReason::TextElsewhere))
}

fn has_unread_manifests(answer: &SearchOutcome) -> bool {
    answer.skipped.iter().any(|gap| gap.reason == GapReason::ManifestUnread)
}

/// Returns the sentence with which an event reports a gap. Files that are not indexed matter only after the push.
fn explain(gap: &Gap) -> Option<&'static str> {
    let is_unparsed = |item: &GapItem| matches!(item, GapItem::Unparsed { .. });
    match gap.reason {
        GapReason::ShardTimeout | GapReason::MatchLimit => Some(SEARCH_CUT),
        GapReason::OwnersUnknown => Some(OWNERS_UNKNOWN),
        _ => gap.items.iter().any(is_unparsed).then_some(NOT_PARSED),
    }
}
