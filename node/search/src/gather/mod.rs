//! Searches over a cluster: each shard is searched by one of its holders, and the results are merged in rank
//! order.
//!
//! Nodes send keepalives while they search. If a node falls silent, other holders of its shards are
//! asked, even if some of its results were already returned. If there are no other holders, the
//! response names the missing shards and is otherwise complete. A shard is not reported as missing if it has no
//! repository that the search selects: `Gathering::confirm` decides that for all kinds of searches.

mod calls;
mod cover;
mod error;
mod inbox;
mod load;
mod part;
mod plan;
mod previous_release;
mod remote;
pub(crate) mod scope;
mod serve;
mod shards;
mod wire;

use std::collections::HashSet;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_access::Actor;
use aeterna_cluster::name::NodeName;
use aeterna_index::search::{
    Gap, GapReason, Gatherer, Held, Place, Progress, RankKey, Ranked, SearchFailure, SearchOutcome,
    SourceEnd, Step, cursor_at,
};
use aeterna_node_access::Access;
use aeterna_node_api::result::unite_results;
use aeterna_node_cluster::Cluster;
use tokio::runtime::Handle;

use self::calls::Call;
use self::cover::Holders;
pub(crate) use self::cover::Routes;
pub(crate) use self::error::GatherFailure;
use self::part::ShardEpochs;
use self::plan::Plan;
pub(crate) use self::scope::{NameLookups, shards_of};
pub use self::serve::PartService;
use self::shards::UnservedShard;
use crate::first_pages::FirstPages;
use crate::missing::RepositoryLists;
use crate::request::Request;
use crate::request::position::{NodeCursor, Position};
use crate::sink::Sink;
use crate::state::SearchState;

/// Maximum number of results in a batch for the sink.
const BATCH: usize = 64;
/// Size at which a batch is sent to the sink, even if it has fewer results.
const BATCH_BYTES: usize = 256 << 10;
/// Extra time for a node beyond the search's deadline, to format and transfer its results.
const DEADLINE_SLACK: Duration = Duration::from_secs(2);

/// A message from a node about its part of a search.
#[derive(Debug)]
pub(crate) enum NodeMessage {
    /// Always the first message.
    Begin(Begin),
    /// Repositories that are indexed in parts. Sent before the results, and only if the search is
    /// for repositories.
    InParts(Vec<Ranked>),
    /// Results in rank order.
    Ranked(Vec<Ranked>),
    /// A keepalive, with the progress if it is known.
    Progress(Option<Progress>),
    /// The node has sent its expected share of the page, and waits for a request for more. If no
    /// request comes, this is the node's last message.
    Paused(Box<SourceEnd>),
    End(Box<SourceEnd>),
    Failed(NodeFailure),
}

impl NodeMessage {
    fn is_prelude(&self) -> bool {
        matches!(self, Self::Begin(_) | Self::InParts(_) | Self::Progress(_))
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Begin {
    pub map_version: u64,
    /// The requested shards that the node does not search.
    pub away: Vec<UnservedShard>,
    /// A cursor at the first result, which identifies the searched snapshots.
    pub pinned: String,
}

/// Reasons why a node contributes no results.
#[derive(Debug)]
pub(crate) enum NodeFailure {
    /// The request is wrong, its cursor has expired, or the called node is overloaded.
    Refused(GatherFailure),
    /// The node has stopped sending keepalives.
    Silent,
    /// The call failed or was interrupted.
    Broken(String),
    /// The node runs a release whose answers this one cannot rely on.
    Outdated,
}

impl NodeFailure {
    fn outcome(&self) -> &'static str {
        match self {
            Self::Refused(_) => "refused",
            Self::Silent => "silent",
            Self::Broken(_) | Self::Outdated => "broken",
        }
    }

    fn gap(&self, node: &NodeName) -> Gap {
        let gap = |what: &str| Gap::new(GapReason::ShardUnavailable, format!("{node} {what}"));
        match self {
            Self::Silent => gap("does not answer"),
            Self::Broken(why) => gap("does not answer").with_details(why),
            Self::Outdated => gap("needs an upgrade to answer this query"),
            Self::Refused(error) => gap("refuses").with_details(error),
        }
    }
}

/// Searches the whole cluster, and sends the results to the sink. Blocks.
///
/// # Errors
///
/// When the query or the cursor is invalid, or when the response must be complete and is not.
pub(crate) fn find(
    state: &SearchState,
    cluster: &Arc<Cluster>,
    caller: &Actor,
    request: &Request,
    sink: &mut dyn Sink,
) -> Result<SearchOutcome, GatherFailure> {
    let started = Instant::now();
    let runtime = Handle::current();
    runtime.block_on(cluster.refresh_stale_map());
    let holders = state.routes.holders(cluster);
    let plan = Plan::for_request(cluster, &holders, request)?;
    let page = request.results_per_page()?;
    let begins: Vec<_> = plan.assignments.iter().map(|assignment| assignment.begin).collect();
    // In a search that reads mirrors, a slow owner is not replaced: a replica may still have to download a mirror, and
    // its incomplete answer would win.
    let slow_after = if reads_mirrors(request) { None } else { cluster.hedging().bound() };
    let held = if request.require_complete { Some(Held::default()) } else { None };
    let mut gathering = Gathering {
        access: &state.access,
        pages: &state.pages,
        repositories: &state.repository_lists,
        caller,
        runtime,
        until: started + request.limits.deadline + DEADLINE_SLACK,
        request,
        plan,
        holders,
        cluster,
        gather: Gatherer::new(&begins, page),
        page,
        calls: Vec::new(),
        harmless: Vec::new(),
        has_answer: false,
        reported_map_version: 0,
        progress: None,
        last: None,
        slow_after,
        held_back: Vec::new(),
        held,
    };
    gathering.start_calls()?;
    gathering.deliver(sink)?;
    gathering.wait_for_ends()?;
    if request.cancel.is_cancelled() {
        return Err(SearchFailure::Cancelled.into());
    }
    gathering.report_unaccounted_shards()?;
    gathering.finish(started, sink)
}

fn reads_mirrors(request: &Request) -> bool {
    let query = request.query();
    !request.mounts().is_empty()
        || query.history_kind().is_some()
        || query.names_past_revision()
        || query.looks_through_tags()
}

/// Refuses a search early if a node has just refused its caller as overloaded, and other nodes cannot replace it.
fn shed(cluster: &Arc<Cluster>, plan: &Plan, caller: u64) -> Result<(), GatherFailure> {
    for assignment in &plan.assignments {
        let Some(left) = cluster.busy().left(&assignment.node, caller) else { continue };
        if !plan::replacements(cluster, assignment).unassigned.is_empty() {
            cluster.metrics().part("shed");
            return Err(GatherFailure::Busy { node: assignment.node.clone(), left });
        }
    }
    Ok(())
}

/// The state of one page of a search, on the node that merges the results. A `source` is an index into both `calls` and
/// `plan.assignments`.
struct Gathering<'a> {
    access: &'a Arc<Access>,
    pages: &'a Arc<FirstPages>,
    repositories: &'a RepositoryLists,
    caller: &'a Actor,
    runtime: Handle,
    until: Instant,
    request: &'a Request,
    plan: Plan,
    holders: Arc<Holders>,
    cluster: &'a Arc<Cluster>,
    gather: Gatherer,
    /// Number of results that fill the page.
    page: usize,
    /// The calls in progress, in the order of `plan.assignments`.
    calls: Vec<Call>,
    /// Gaps whose shards have no repository that the search selects.
    harmless: Vec<Gap>,
    /// Whether some node has finished its part.
    has_answer: bool,
    /// The newest version of the shard map that a queried node has. Gossip may not show it yet.
    reported_map_version: u64,
    /// Progress of all nodes, until the sink has received it.
    progress: Option<Progress>,
    /// Key of the last result that was taken in file order. Replacements continue after it.
    last: Option<RankKey>,
    /// How long a node may take for its first results before it counts as slow.
    slow_after: Option<Duration>,
    /// With `require_complete`, results are held back here until the response is known to be
    /// complete.
    held_back: Vec<Ranked>,
    /// Memory reserved for `held_back`; `None` if results are sent immediately.
    held: Option<Held>,
}

impl Gathering<'_> {
    fn start_calls(&mut self) -> Result<(), GatherFailure> {
        if let Some(gap) = self.plan.skipped.take() {
            self.miss(gap)?;
        }
        shed(self.cluster, &self.plan, self.request.caller)?;
        self.cluster.metrics().scattered(self.plan.assignments.len());
        self.gather.pass_over(self.plan.cursor.repeats.clone());
        self.gather.pass_over_united(self.plan.cursor.united);
        for place in 0..self.plan.assignments.len() {
            self.start_call(place);
        }
        Ok(())
    }

    /// Checks whether a gap of shards that no node searches affects the answer. Returns `None` if the shards have no
    /// repository that the search selects.
    ///
    /// # Errors
    ///
    /// When the gap remains, and the answer must be complete.
    fn confirm(&mut self, gap: Gap) -> Result<Option<Gap>, GatherFailure> {
        let shards: HashSet<u32> = gap.shards().collect();
        let manager = self.cluster.manager();
        if self.repositories.lacks_nothing(manager, self.access, self.caller, self.request, &shards)
        {
            self.harmless.push(gap);
            return Ok(None);
        }
        if self.request.require_complete {
            return Err(SearchFailure::Incomplete(vec![gap]).into());
        }
        Ok(Some(gap))
    }

    /// Adds a gap to the answer if it is [confirmed](Self::confirm).
    fn miss(&mut self, gap: Gap) -> Result<(), GatherFailure> {
        if let Some(gap) = self.confirm(gap)? {
            self.gather.miss(gap);
        }
        Ok(())
    }

    /// Sends results in rank order until the page is full or none is left.
    fn deliver(&mut self, sink: &mut dyn Sink) -> Result<(), GatherFailure> {
        let mut batch: Vec<Ranked> = Vec::new();
        let mut bytes = 0;
        loop {
            match self.gather.step() {
                Step::Take(mut ranked) => {
                    if ranked.key.is_repository() {
                        unite_results(&mut ranked.results);
                    }
                    if self.request.file_order().is_some() {
                        self.last = Some(ranked.key.clone());
                    }
                    bytes += ranked.results.iter().map(Vec::len).sum::<usize>();
                    batch.push(ranked);
                    if batch.len() < BATCH && bytes < BATCH_BYTES {
                        continue;
                    }
                    bytes = 0;
                    if self.send(&mut batch, sink).is_break() {
                        return Ok(());
                    }
                }
                Step::Resume(source) => {
                    self.cluster.metrics().resumed();
                    self.calls[source].resume();
                }
                Step::Wait(source) => {
                    self.receive(source)?;
                    if let Some(progress) = self.progress.take() {
                        sink.progress(progress);
                    }
                }
                Step::Done => {
                    // If the sink stops, `send` cancels the request.
                    let _ = self.send(&mut batch, sink);
                    return Ok(());
                }
            }
        }
    }

    /// Moves a batch to the sink, or holds it back if the response must be complete and the memory suffices.
    fn send(&mut self, batch: &mut Vec<Ranked>, sink: &mut dyn Sink) -> ControlFlow<()> {
        if batch.is_empty() {
            return ControlFlow::Continue(());
        }
        let bytes: usize = batch.iter().flat_map(|one| &one.results).map(Vec::len).sum();
        let limit = self.request.limits.held_bytes;
        if let Some(held) = &self.held
            && held.has_room(limit)
        {
            held.add(bytes);
            self.held_back.append(batch);
            return ControlFlow::Continue(());
        }
        // There is not enough memory to hold more. If a shard turns out to be missing now, the
        // response is aborted.
        self.held = None;
        let mut all = std::mem::take(&mut self.held_back);
        all.append(batch);
        let before = Instant::now();
        let sent = sink.send(all);
        if sent.is_break() {
            self.request.cancel.cancel();
        }
        // Time that the client took to read does not count against the deadline.
        self.until += before.elapsed();
        sent
    }

    /// Waits for the summary that each node sends as its last message.
    fn wait_for_ends(&mut self) -> Result<(), GatherFailure> {
        let mut source = 0;
        // The list may grow during the loop, as replacement nodes are added.
        while source < self.calls.len() {
            while self.calls[source].is_open() && !self.request.cancel.is_cancelled() {
                if self.gather.end_paused(source) {
                    self.answered(source);
                } else {
                    self.receive(source)?;
                }
            }
            source += 1;
        }
        Ok(())
    }

    /// Reports the shards that were neither assigned to a node nor reported as missing. An answer is complete only if
    /// every shard is accounted for, whatever the plan and its replacements did.
    fn report_unaccounted_shards(&mut self) -> Result<(), GatherFailure> {
        let shard_count = self.cluster.manager().index().count();
        let unaccounted = self.plan.unaccounted_shards(shard_count);
        if unaccounted.is_empty() {
            return Ok(());
        }
        self.plan.cursor.missing.extend(&unaccounted);
        let message = "no node was asked for a part of the index; search again";
        self.miss(Gap::new(GapReason::ShardUnavailable, message).with_shards(unaccounted))
    }

    /// Sends the results that were held back, and returns the summary with the cursor of the next page.
    fn finish(self, started: Instant, sink: &mut dyn Sink) -> Result<SearchOutcome, GatherFailure> {
        let Self { mut gather, mut plan, request, held_back, harmless, has_answer, .. } = self;
        // Unknown revisions and alerts are reported only by a node that runs the query. If no node did, the answer lacks
        // them, so even the harmless gaps count.
        if !has_answer {
            for gap in harmless {
                gather.miss(gap);
            }
        }
        let gathered = gather.finish(started.elapsed());
        let mut response = gathered.response;
        if request.require_complete && !response.complete {
            return Err(SearchFailure::Incomplete(response.skipped).into());
        }
        if !held_back.is_empty() && sink.send(held_back).is_break() {
            return Err(SearchFailure::Cancelled.into());
        }
        plan.cursor.united = gathered.united;
        plan.cursor.repeats = gathered.repeats;
        response.next = if gathered.more {
            next_position(plan, gathered.cursors).encode(request.query.text())
        } else {
            None
        };
        Ok(response)
    }
}

fn next_position(plan: Plan, cursors: Vec<Option<(String, Place)>>) -> Position {
    let mut next = plan.cursor;
    for (assignment, cursor) in plan.assignments.iter().zip(cursors) {
        // Nodes that were replaced have no shards left.
        if assignment.shards.is_empty() {
            continue;
        }
        let cursor = cursor.and_then(|(pinned, at)| cursor_at(&pinned, at.window, at.within));
        let Some(cursor) = cursor else {
            // Without a cursor, later pages cannot continue on these shards, and report them as
            // missing.
            next.missing.extend(assignment.shards.keys());
            continue;
        };
        let shards = assignment.shards.iter().map(|(shard, epoch)| (*shard, *epoch)).collect();
        next.parts.push(NodeCursor { node: assignment.node.clone(), shards, cursor });
    }
    Position::Nodes(Arc::new(next))
}
