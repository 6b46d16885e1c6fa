//! Accounts for every repository that a query selects: it is wholly searched, or listed under a [`GapCause`].
//!
//! [`Ledger::selects`] alone decides whether the caller may see a repository and whether the query selects it. A search of
//! code visits only the repositories in an unusual state, so its cost does not grow with the others. Shards that are
//! missing altogether are reported by the node that was asked.

use std::borrow::Cow;
use std::cell::LazyCell;
use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use aeterna_query::dates::day;

use super::cause::GapCause;
use super::gap::Gap;
use super::ignored::{IgnoredTest, depends_on_files};
use super::item::GapSubject;
use super::pull_requests;
use super::unindexed::may_match;
use crate::document::{ForgeTexts, RepositoryId, RepositoryInfo};
use crate::search::history::gaps::{depends_on_changes, earliest};
use crate::search::results::response::{NotInIndex, SKIPPED_ITEMS, Visible};
use crate::search::running::shared::Running;
use crate::shard::manifest::RepositoryState;
use crate::shard::owners::Owners;
use crate::shard::{Gap as HistoryGap, HistoryCut, Snapshot};

/// Further repositories with the same cause are not counted, and the number becomes a lower bound.
const MAX_COUNTED: usize = 1_000;

/// Facts about repositories that the index does not hold.
#[derive(Clone, Debug, Default)]
pub struct CatalogFacts {
    /// The repositories whose updates were refused or are too late, each with a remark that says since when.
    pub stale: Arc<BTreeMap<RepositoryId, String>>,
    /// In a search of pull requests or issues: the code repositories that the caller may see. Each should have a
    /// companion with its name among the visible repositories of the request.
    pub code: Option<Visible>,
    /// The names of companions that may be in shards which other nodes search.
    pub companions_elsewhere: Arc<HashSet<String>>,
    /// The repositories that the caller would see, if their forge's permissions had not expired or changed.
    pub withheld: Arc<HashSet<RepositoryId>>,
    /// The repositories that the caller would see, if their connection had added them.
    pub not_added: Arc<Vec<(RepositoryInfo, ForgeTexts)>>,
    /// Stand-ins for the repositories that the caller might see, if their forge listed their readers.
    pub without_readers: Arc<Vec<(RepositoryInfo, ForgeTexts)>>,
}

/// What follows a name in brackets. Only the listed ones are formatted.
#[derive(Clone, Copy)]
enum Remark<'a> {
    None,
    Text(&'a str),
    SearchedBackTo(i64),
}

type Described<'a> = (&'a RepositoryInfo, &'a ForgeTexts);

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Listed<'a> {
    repository: Cow<'a, str>,
    pull_request: Option<u64>,
}

struct Ledger<'a> {
    running: Running<'a>,
    /// The parts of a repository have one name, and so one entry.
    entries: BTreeMap<GapCause, BTreeMap<Listed<'a>, Remark<'a>>>,
}

/// Adds the gaps of the selected repositories to `skipped`, and returns the caveats.
pub(crate) fn account<'a>(
    running: Running<'a>,
    facts: &'a CatalogFacts,
    skipped: &mut Vec<Gap>,
) -> Vec<Gap> {
    let mut ledger = Ledger { running, entries: BTreeMap::new() };
    ledger.enter_unindexed();
    ledger.enter_stale(facts);
    ledger.enter_withheld(facts);
    ledger.enter_listed_by_forges(facts);
    if depends_on_files(running.query) {
        ledger.enter_ignored();
    }
    for snapshot in running.snapshots {
        ledger.enter_indexed(snapshot);
        if running.query.history.is_some() {
            ledger.enter_histories(snapshot);
        }
    }
    if let Some(code) = &facts.code {
        ledger.enter_without_companion(code, &facts.companions_elsewhere);
    }
    let mut caveats = Vec::new();
    for (cause, names) in ledger.entries {
        if cause.is_caveat() {
            caveats.push(gap_of(cause, &names));
        } else {
            skipped.push(gap_of(cause, &names));
        }
    }
    if running.query.pull_requests {
        pull_requests::add_unknown(running, skipped);
    }
    caveats
}

fn gap_of(cause: GapCause, names: &BTreeMap<Listed, Remark>) -> Gap {
    let listed = names.iter().take(SKIPPED_ITEMS).map(|(one, remark)| GapSubject {
        pull_request: one.pull_request,
        remark: match remark {
            Remark::None => None,
            Remark::Text(text) => Some((*text).to_owned()),
            Remark::SearchedBackTo(time) => Some(format!("searched back to {}", day(*time))),
        },
        ..GapSubject::repository(&*one.repository)
    });
    Gap {
        unlisted: names.len().saturating_sub(SKIPPED_ITEMS) as u64,
        may_have_more: names.len() >= MAX_COUNTED,
        ..cause.gap().with_subjects(listed)
    }
}

impl<'a> Ledger<'a> {
    fn enter(&mut self, cause: GapCause, one: Described<'a>, remark: Remark<'a>) {
        if self.has_room(cause) && self.selects(&self.running.request.visible, one) {
            self.write(cause, Cow::Borrowed(&one.0.name), remark);
        }
    }

    fn selects(&self, visible: &Visible, one: Described) -> bool {
        let (info, texts) = one;
        visible.contains(&info.id) && may_match(self.running.query, info, texts)
    }

    fn has_room(&self, cause: GapCause) -> bool {
        self.entries.get(&cause).is_none_or(|names| names.len() < MAX_COUNTED)
    }

    fn write(&mut self, cause: GapCause, name: Cow<'a, str>, remark: Remark<'a>) {
        self.list(cause, Listed { repository: name, pull_request: None }, remark);
    }

    fn list(&mut self, cause: GapCause, one: Listed<'a>, remark: Remark<'a>) {
        if self.has_room(cause) {
            self.entries.entry(cause).or_default().entry(one).or_insert(remark);
        }
    }

    /// Returns `None` if this search does not cover the repository's shard.
    fn snapshot_of(&self, id: RepositoryId) -> Option<&'a Snapshot> {
        let Running { places, snapshots, .. } = self.running;
        places.of(id).map(|place| &*snapshots[place])
    }

    fn enter_unindexed(&mut self) {
        let Running { query, request, .. } = self.running;
        for (id, one) in request.unindexed.iter() {
            let cause = match (one.why, query.pull_requests) {
                (NotInIndex::Waiting, false) => GapCause::Waiting,
                (NotInIndex::Waiting, true) => GapCause::PullRequestsWaiting,
                (NotInIndex::Failed, false) => GapCause::Failed,
                (NotInIndex::Failed, true) => GapCause::PullRequestsFailed,
                (NotInIndex::Archived, _) => GapCause::Archived,
            };
            let is_damaged = |snapshot: &Snapshot| {
                snapshot.manifest.lost.contains(id)
                    || snapshot.has_damaged_repository()
                        && snapshot.manifest.repositories.get(id).is_some_and(|state| state.damaged)
            };
            if self.has_room(cause) && self.snapshot_of(*id).is_some_and(|one| !is_damaged(one)) {
                self.enter(cause, (&one.info, &one.texts), Remark::None);
            }
        }
    }

    fn enter_stale(&mut self, facts: &'a CatalogFacts) {
        for (id, age) in facts.stale.iter() {
            if self.has_room(GapCause::Stale)
                && let Some(snapshot) = self.snapshot_of(*id)
                && let Some(state) = snapshot.manifest.repositories.get(id)
            {
                self.enter(GapCause::Stale, (&state.info, &state.texts), Remark::Text(age));
            }
        }
    }

    /// The entry has neither names nor a number, because the caller may have lost these repositories.
    fn enter_withheld(&mut self, facts: &CatalogFacts) {
        let withheld = Visible::Only(Arc::clone(&facts.withheld));
        let described = |id: &RepositoryId| -> Option<Described<'a>> {
            let indexed = self.snapshot_of(*id)?.manifest.repositories.get(id);
            let unindexed = self.running.request.unindexed.get(id);
            (indexed.map(|one| (&one.info, &one.texts)))
                .or(unindexed.map(|one| (&one.info, &one.texts)))
        };
        if facts.withheld.iter().filter_map(described).any(|one| self.selects(&withheld, one)) {
            self.entries.insert(GapCause::AccessUnconfirmed, BTreeMap::new());
        }
    }

    /// These are in no shard, so every node reports them, and the merge drops the repetitions.
    fn enter_listed_by_forges(&mut self, facts: &'a CatalogFacts) {
        let query = self.running.query;
        for (info, texts) in facts.not_added.iter() {
            if may_match(query, info, texts) {
                self.write(GapCause::NotAdded, Cow::Borrowed(&info.name), Remark::None);
            }
        }
        if facts.without_readers.iter().any(|(info, texts)| may_match(query, info, texts)) {
            self.entries.insert(GapCause::AccessUnconfirmed, BTreeMap::new());
        }
    }

    fn enter_ignored(&mut self) {
        let running = self.running;
        let cause = GapCause::FilesIgnored;
        let test = LazyCell::new(|| IgnoredTest::new(running));
        for snapshot in running.snapshots {
            for id in snapshot.with_ignore_files() {
                if self.has_room(cause)
                    && let Some(state) = snapshot.manifest.repositories.get(id)
                    && self.selects(&running.request.visible, (&state.info, &state.texts))
                    && let Some(path) = test.first_in(state, snapshot.folders.contains(id))
                {
                    let remark = if path.is_empty() { Remark::None } else { Remark::Text(path) };
                    self.write(cause, Cow::Borrowed(&state.info.name), remark);
                }
            }
        }
        for mounted in running.segments.iter().filter_map(|segment| segment.mount) {
            if mounted.snapshot.with_ignore_files().contains(&mounted.id)
                && test.concerns_submodule(mounted)
            {
                let remark = Remark::Text(&mounted.mount.folder);
                self.write(cause, Cow::Borrowed(&mounted.mount.parent.info.name), remark);
            }
        }
    }

    fn enter_indexed(&mut self, snapshot: &'a Snapshot) {
        let Running { query, request, .. } = self.running;
        // The name and the attributes were lost too.
        for id in snapshot.manifest.lost.iter().filter(|id| request.visible.contains(id)) {
            self.write(GapCause::Damaged, Cow::Owned(id.to_string()), Remark::None);
        }
        let needs_changes = query.asks_for_changes();
        let needs_owners = query.asks_for_owners();
        if !(needs_changes
            || needs_owners
            || query.pull_requests
            || snapshot.has_damaged_repository())
        {
            return;
        }
        for (id, state) in &snapshot.manifest.repositories {
            let one = (&state.info, &state.texts);
            if state.damaged {
                self.enter(GapCause::Damaged, one, Remark::None);
            }
            if needs_changes && snapshot.history_pending(*id) {
                self.enter(GapCause::LastChangesUnread, one, Remark::None);
            }
            if needs_owners
                && self.selects(&request.visible, one)
                && !matches!(snapshot.owners(*id), Ok(Owners::Read(_) | Owners::Absent))
            {
                self.enter(GapCause::OwnersUnknown, one, Remark::None);
            }
            if query.pull_requests && self.selects(&request.visible, one) {
                self.enter_pull_requests(state);
            }
        }
    }

    fn enter_pull_requests(&mut self, state: &'a RepositoryState) {
        let query = self.running.query;
        let name = &state.info.name;
        for cause in pull_requests::causes_of_list(query, state) {
            self.write(cause, Cow::Borrowed(name), Remark::None);
        }
        for one in pull_requests::unindexed(query, state) {
            let listed = Listed { repository: Cow::Borrowed(name), pull_request: Some(one.number) };
            match &one.left_out {
                Some(why) => self.list(GapCause::PullRequestLeftOut, listed, Remark::Text(why)),
                None => self.list(GapCause::PullRequestPending, listed, Remark::None),
            }
        }
    }

    fn enter_histories(&mut self, snapshot: &'a Snapshot) {
        let query = self.running.query;
        let earliest = earliest(query, &query.expr);
        let unread = if query.pull_requests {
            GapCause::PullRequestsUnread
        } else {
            GapCause::HistoryUnread
        };
        for (id, gap) in &snapshot.gaps {
            let (cause, until) = match *gap {
                HistoryGap::Behind => (unread, None),
                HistoryGap::Unread(until) => (unread, Some(until)),
                HistoryGap::Cut(HistoryCut::Limit(until)) => {
                    (GapCause::HistoryLimited, Some(until))
                }
                HistoryGap::Cut(HistoryCut::Missing(until)) => {
                    (GapCause::HistoryShallow, Some(until))
                }
                HistoryGap::Outdated if depends_on_changes(query) => {
                    (GapCause::HistoryOutdated, None)
                }
                HistoryGap::Archived(until) if until >= earliest => {
                    (GapCause::HistoryArchived, None)
                }
                HistoryGap::Outdated | HistoryGap::Archived(_) => continue,
            };
            if until.is_none_or(|until| until >= earliest)
                && let Some(state) = snapshot.manifest.repositories.get(id)
            {
                let remark = until.map_or(Remark::None, Remark::SearchedBackTo);
                self.enter(cause, (&state.info, &state.texts), remark);
            }
        }
    }

    /// A companion that the caller may not see counts as missing.
    fn enter_without_companion(&mut self, code: &Visible, elsewhere: &HashSet<String>) {
        let Running { query, request, snapshots, places, .. } = self.running;
        let all = || {
            let states = snapshots.iter().flat_map(|one| one.manifest.repositories.values());
            let unindexed =
                request.unindexed.values().filter(|one| places.of(one.info.id).is_some());
            (states.map(|one| (&one.info, &one.texts, None)))
                .chain(unindexed.map(|one| (&one.info, &one.texts, Some(one.why))))
                .filter(|(info, ..)| info.whole() == info.id)
        };
        let companions = all().filter(|(info, ..)| request.visible.contains(&info.id));
        let companions: HashSet<&str> = companions.map(|(info, ..)| info.name.as_str()).collect();
        for (info, texts, why) in all() {
            let cause = match why {
                _ if !query.pull_requests => GapCause::WithoutIssues,
                Some(NotInIndex::Archived) => GapCause::Archived,
                Some(NotInIndex::Waiting | NotInIndex::Failed) | None => {
                    GapCause::WithoutPullRequests
                }
            };
            if self.has_room(cause)
                && self.selects(code, (info, texts))
                && !companions.contains(info.name.as_str())
                && !elsewhere.contains(&info.name)
            {
                self.write(cause, Cow::Borrowed(&info.name), Remark::None);
            }
        }
    }
}
