//! The first two steps of a search: plans the query on fixed snapshots, and finds the candidates of every segment.

use std::sync::Arc;

use aeterna_query::About;
use self_cell::self_cell;

use super::file_order::FileOrder;
use super::first_window::{Widening, order_and_widen};
use super::order::Order;
use super::screen;
use super::segment::{Lists, SegmentCandidates, candidates};
use super::units::{is_visible, rarest_first, request_tables};
use crate::IndexError;
use crate::rounds;
use crate::search::compile::mode::Mode;
use crate::search::compile::query::{Compiled, Expr, compile};
use crate::search::counting::CountMethod;
use crate::search::gaps::definitions;
use crate::search::gaps::files_left_out;
use crate::search::gaps::gap::{Gap, GapReason};
use crate::search::gaps::ledger;
use crate::search::paging::cursor::Cursor;
use crate::search::paging::position::FilePosition;
use crate::search::question::Shortlist;
use crate::search::results::response::{SearchFailure, SearchRequest};
use crate::search::results::serializer::Serializer;
use crate::search::results::unit_cache::UnitCache;
use crate::search::running::budget::Budget;
use crate::search::running::fetches::{Fetches, not_fetched};
use crate::search::running::pace::Pace;
use crate::search::running::shared::Running;
use crate::search::running::steps::Steps;
use crate::search::running::workers::Workers;
use crate::search::snapshots::past::add_commits;
use crate::search::snapshots::pin::{Pinned, ShardPlaces, not_open, pin};
use crate::search::snapshots::rewind::rewind;
use crate::search::submodules::listing::{Lister, selects_submodules};
use crate::search::submodules::mounted::{self, Mounted};
use crate::search::submodules::{Gitlinks, SELECTS_SUBMODULES, SubmoduleStep};
use crate::shard::past::PastRevisions;
use crate::shard::snapshot::Loaded;
use crate::shard::{Shard, Snapshot};
use crate::sort::SharedSort;

/// Number of segments whose lists are read at once, to estimate how common a match is.
const SAMPLE: usize = 4;

/// The part of a search that stays the same if it has to start again.
pub(crate) struct Task<'a> {
    pub(crate) request: SearchRequest,
    /// `None` if the response holds the results.
    pub(crate) serializer: Option<Serializer<'a>>,
    pub(crate) workers: Workers<'a>,
    pub(crate) fetches: Arc<Fetches>,
    /// Shards that are left out because their pages did not arrive.
    pub(crate) unfetched: Vec<u32>,
}

impl Task<'_> {
    fn is_at(&self, step: SubmoduleStep) -> bool {
        self.request.submodules.as_ref().is_some_and(|scope| scope.step == step)
    }
}

/// The results of planning that all later steps use.
struct Setup {
    query: Compiled,
    mode: Mode,
    budget: Arc<Budget>,
    places: ShardPlaces,
    has_failed_lookups: bool,
}

/// A compiled query, and the snapshots that it will search.
pub(crate) struct Planned {
    setup: Setup,
    pub(crate) pinned: Pinned,
    mounts: Vec<Mounted>,
    report: Report,
}

/// The parts of the response that are known before any candidate is verified, and the times of the steps.
pub(crate) struct Report {
    /// Position at which the results begin.
    pub(crate) cursor: Cursor,
    pub(crate) skipped: Vec<Gap>,
    pub(crate) caveats: Vec<Gap>,
    pub(crate) gitlinks: Vec<Gitlinks>,
    /// The trigram expressions, if an explanation is requested.
    pub(crate) plan: String,
    pub(crate) steps: Steps,
}

/// The data that verification reads.
pub(crate) struct Context {
    setup: Setup,
    segments: Segments,
    shortlist: Option<Shortlist>,
    unit_cache: UnitCache,
}

type Sources = (Vec<Arc<Snapshot>>, Vec<Mounted>);
type Candidates<'a> = Vec<SegmentCandidates<'a>>;

self_cell!(
    struct Segments {
        owner: Sources,
        #[covariant]
        dependent: Candidates,
    }
);

impl Planned {
    /// `count` is the total number of shards, open or not.
    pub(crate) fn new(
        open: &[Arc<Shard>],
        count: u32,
        task: &Task,
        past: &PastRevisions,
    ) -> Result<Self, SearchFailure> {
        let request = &task.request;
        let parsed = &request.query;
        let after = if FilePosition::suits(parsed) { request.after_file.as_ref() } else { None };
        if after.is_some() && request.cursor.is_some() {
            return Err(SearchFailure::BadCursor);
        }
        let mut steps = Steps::start();
        let mut query = compile(parsed)?;
        if request.similar_names {
            query.match_similar_names()?;
        }
        query.weights = request.weights;
        query.reports_submodules = !task.is_at(SubmoduleStep::Search);
        let budget = Budget::start(&request.limits, query.options.timeout, request.cancel.clone());
        let budget = task.fetches.limit_by(budget);
        past.evict();
        let mut pinned = pin(open, count, request, past)?;
        let places = ShardPlaces::new(&pinned.shards, count);
        let wanted =
            request.submodules.as_ref().map(|scope| &scope.mounts).filter(|all| !all.is_empty());
        let rewound = after.map(|after| rewind(past, &query, request, after, &mut pinned, count));
        let not_rewound = rewound.transpose()?.unwrap_or_default();
        let without_commits = add_commits(past, &query, request, &mut pinned);
        let opened = wanted.map(|all| mounted::open(all, past, &query, request, &pinned, &places));
        let (mounts, not_mounted) = opened.unwrap_or_default();
        let hash = task.is_at(SubmoduleStep::Search).then(|| mounted::hash(&mounts));
        pinned.pin_visible(&request.visible, query.about, hash)?;
        let (gitlinks, not_listed) = if task.is_at(SubmoduleStep::List) {
            let mut lister =
                Lister::new(&query, parsed.submodules() == Some(true), Pace::alone(&budget));
            match wanted {
                Some(_) => mounts.iter().try_for_each(|one| lister.list_mount(one))?,
                None => pinned
                    .snapshots
                    .iter()
                    .try_for_each(|one| lister.list_parents(one, &request.visible))?,
            }
            lister.finish()
        } else {
            (Vec::new(), None)
        };
        let unfetched = (!task.unfetched.is_empty()).then(|| not_fetched(&task.unfetched));
        let has_failed_lookups = !without_commits.is_empty() || unfetched.is_some();
        let file_order = after.cloned().map(FileOrder::new);
        // The other methods would count a submodule's files for its own repository.
        let method =
            request.count_method.map(|method| wanted.map_or(method, |_| CountMethod::Exact));
        let mode = Mode { file_order, ..Mode::new(&query, request, method, &pinned) };
        steps.end("plan");

        let skipped = unfetched.into_iter().chain(not_mounted).chain(not_listed);
        let report = Report {
            cursor: pinned.cursor.clone(),
            skipped: skipped.chain(without_commits).chain(not_rewound).collect(),
            caveats: Vec::new(),
            gitlinks,
            // The plan is printed before its grams are sorted, since their order depends on text that the caller may
            // not see.
            plan: if request.explain { query.plan_text() } else { String::new() },
            steps,
        };
        let setup = Setup { query, mode, budget, places, has_failed_lookups };
        Ok(Self { setup, pinned, mounts, report })
    }

    /// Finds the candidates and their order. Call it during the search's turn.
    pub(crate) fn find_candidates(
        self,
        task: &Task,
    ) -> Result<(Context, Order, Report), SearchFailure> {
        let Self { mut setup, pinned, mounts, mut report } = self;
        let Setup { query, mode, budget, .. } = &mut setup;
        let Pinned { shards, snapshots, closed, is_enlarged, .. } = pinned;
        let Task { request, workers, .. } = task;
        if !closed.is_empty() && !request.is_merged {
            report.skipped.insert(0, not_open(&closed));
        }
        request_tables(&snapshots, &request.visible);
        rarest_first(query, &snapshots, &request.visible)?;
        let segments = Segments::try_new((snapshots, mounts), |sources| {
            all_candidates(query, mode, &shards, sources, task, budget, &mut report.skipped)
        })?;
        let found = segments.borrow_dependent();
        if task.is_at(SubmoduleStep::Detect)
            && selects_submodules(query, found, &request.visible, budget)?
        {
            return Err(SearchFailure::Query {
                code: SELECTS_SUBMODULES.to_owned(),
                message: "`path:` leads into a submodule that was just added; search again"
                    .to_owned(),
                position: None,
                rewrite: None,
            });
        }
        let alerts = [definitions::alert(query, found), files_left_out::alert(found)];
        query.alerts.extend(alerts.into_iter().flatten());
        sort_by_cost(&mut query.expr, found);
        let after = mode.file_order.as_ref().map(|order| order.after.clone());
        let lists = Lists { query, segments: found, workers };
        let (order, shortlist) = match (&query.question, after) {
            (Some(question), _) => {
                let shortlist = Shortlist::new(lists, question)?;
                (Order::by_document(found, shortlist.candidates()), Some(shortlist))
            }
            (None, _) if mode.lists_repositories => {
                (Order::by_document(found, std::iter::empty()), None)
            }
            (None, Some(after)) => {
                let mut order = Order::by_file(found, after);
                while order.read_more(lists)? && mode.exhaustive {}
                (order, None)
            }
            (None, None) if mode.counts_up_to_page() => (Order::by_segment(found), None),
            (None, None) => {
                let widening = match request.cursor {
                    None => Widening::ByCandidates { is_merged: request.is_merged },
                    Some(_) => Widening::AsBefore { is_enlarged },
                };
                let cursor = &mut report.cursor;
                (order_and_widen(lists, mode, cursor, widening)?, None)
            }
        };
        report.steps.end("candidates");
        let context = Context { setup, segments, shortlist, unit_cache: UnitCache::default() };
        report.caveats =
            ledger::account(context.running(task), &request.facts, &mut report.skipped);
        Ok((context, order, report))
    }
}

impl Context {
    pub(crate) fn running<'a>(&'a self, task: &'a Task) -> Running<'a> {
        Running {
            query: &self.setup.query,
            mode: &self.setup.mode,
            request: &task.request,
            snapshots: &self.segments.borrow_owner().0,
            segments: self.segments.borrow_dependent(),
            places: &self.setup.places,
            mounts: task.request.submodules.as_ref().map_or(&[][..], |scope| &scope.mounts),
            budget: &self.setup.budget,
            serializer: task.serializer.as_ref(),
            has_failed_lookups: self.setup.has_failed_lookups,
            workers: &task.workers,
            unit_cache: &self.unit_cache,
            shortlist: self.shortlist.as_ref(),
        }
    }
}

fn all_candidates<'a>(
    query: &Compiled,
    mode: &Mode,
    shards: &[Arc<Shard>],
    (snapshots, mounts): &'a Sources,
    task: &Task,
    budget: &Budget,
    skipped: &mut Vec<Gap>,
) -> Result<Vec<SegmentCandidates<'a>>, SearchFailure> {
    let Task { request, workers, .. } = task;
    if task.is_at(SubmoduleStep::List) || mode.count == Some(CountMethod::RepositoryNames) {
        return Ok(Vec::new());
    }
    let wants_all = mode.exhaustive
        || query.about != About::Code
        || query.history.is_some()
        || query.atoms.iter().any(|atom| atom.symbol.is_some());
    // An explanation has the number of all candidates.
    let may_defer = !wants_all && mode.file_order.is_none() && !request.explain;
    // An estimate needs the repositories that pass the filters.
    let screens = screen::applies_to(query)
        && !request.explain
        && (mode.count.is_none()
            || mode.repositories
            || mode.counts_up_to_page()
            || query.filters.is_empty());
    let all = snapshots.iter().enumerate().flat_map(|(shard, snapshot)| {
        snapshot.segments.iter().map(move |loaded| (shard, &**snapshot, None, loaded))
    });
    let (ruled_out, mut parts): (Vec<_>, Vec<_>) =
        all.filter(|(.., loaded)| is_visible(loaded, &request.visible)).partition(
            |(_, snapshot, _, loaded)| screens && screen::rules_out(query, snapshot, loaded),
        );
    for one in mounts {
        parts.extend(one.segments().map(|loaded| (one.place, &*one.snapshot, Some(one), loaded)));
    }
    let prepare = |(number, (shard, snapshot, mount, loaded)): (
        usize,
        (usize, &'a Snapshot, Option<&'a Mounted>, &'a Loaded),
    )| async move {
        let pace = Pace::new(budget, workers);
        let mut found = candidates(query, snapshot, loaded, mount, &request.visible, pace).await;
        if let Ok(segment) = &mut found {
            segment.may_defer = may_defer;
            if mode.folds_versions {
                segment.off_main = segment.find_off_main();
            }
        }
        if let Ok(segment) = &found
            && (wants_all || number < SAMPLE)
            && let Err(error) = segment.read_lists(query).await
        {
            found = Err(error.into());
        }
        (shard, found)
    };
    let mut found = workers.in_rounds(parts.into_iter().enumerate(), prepare);
    // The alert about languages without definitions depends on all files, until one has a language with definitions.
    let settles_alert = |(_, found): &(usize, Result<SegmentCandidates, SearchFailure>)| {
        found.as_ref().is_ok_and(definitions::has_supported_language)
    };
    if query.asks_for_definitions() && !found.iter().any(settles_alert) {
        for part in (found.len()..).zip(ruled_out) {
            found.push(rounds::complete(prepare(part)));
            if found.last().is_some_and(settles_alert) {
                break;
            }
        }
    }
    let mut segments = Vec::with_capacity(found.len());
    for (shard, result) in found {
        match result {
            Ok(candidates) => segments.push(candidates),
            Err(SearchFailure::Index(error @ IndexError::Damaged { .. })) => {
                shards[shard].report(&error);
                let message = "a part of the index was damaged and is being rebuilt";
                skipped.push(Gap::new(GapReason::ShardRestoring, message));
            }
            Err(error) => return Err(error),
        }
    }
    Ok(segments)
}

/// Sorts children by the number of units to read, so that documents are rejected early.
fn sort_by_cost(expr: &mut Expr, segments: &[SegmentCandidates]) {
    match expr {
        Expr::And(children) | Expr::Or(children) => {
            children.iter_mut().for_each(|child| sort_by_cost(child, segments));
            children.order_by_key(|child| cost(child, segments));
        }
        Expr::Not(child) => sort_by_cost(child, segments),
        _ => {}
    }
}

fn cost(expr: &Expr, segments: &[SegmentCandidates]) -> u64 {
    match expr {
        Expr::All | Expr::Nothing | Expr::Filter(_) => 0,
        Expr::Atom(number) => {
            segments.iter().map(|segment| u64::from(segment.unit_count(*number))).sum::<u64>() + 1
        }
        Expr::Not(child) => cost(child, segments),
        Expr::And(children) | Expr::Or(children) => {
            children.iter().map(|child| cost(child, segments)).sum()
        }
    }
}
