//! The row above the results that leads to the other kinds of results. It is sent with the results, and once more with
//! its counts.

use std::collections::HashSet;
use std::time::Duration;

use aeterna_index::search::{CountMethod, Gap, GapReason, Ranked};
use aeterna_node_api::facets::FacetCounts;
use aeterna_node_api::kinds::Kind;
use aeterna_node_api::query::Counting;
use aeterna_node_api::report::Completeness;
use aeterna_node_api::search::{Count, Relation, SearchParameters};
use aeterna_node_request::problem::Problem;
use aeterna_node_request::search::{Flag, Output, Purpose};
use aeterna_node_search::Search;
use aeterna_node_search::answer::read_results;
use aeterna_query::{About, Qualifier, Query, TicketKind};
use askama::Template;
use axum::http::StatusCode;

use super::phrase;
use super::searches::{request, within_limits};
use crate::frame::render_late;
use crate::visitor::Visitor;
use crate::{links, text};

/// Counting of a kind stops at this number.
const MAX_COUNTED: usize = 100;
/// Limits for counting one kind. After them, its count is a lower bound or unknown.
const TIME_LIMIT: Duration = Duration::from_millis(500);
const MAX_BYTES: u64 = 32 << 20;
/// Time limit for counting all kinds.
const DEADLINE: Duration = Duration::from_secs(2);

#[derive(Clone, Template)]
#[template(path = "kinds.html")]
pub(super) struct Row {
    query: Query,
    tabs: Vec<Tab>,
}

#[derive(Clone)]
struct Tab {
    kind: Kind,
    is_current: bool,
    /// `None` if the words or filters do not apply to this kind.
    query: Option<Query>,
    count: Option<Count>,
}

/// The counts of the facets beside results of code.
pub(crate) struct CountedCode {
    query: Query,
    counts: FacetCounts,
}

impl CountedCode {
    /// Returns `None` for an estimate, which is no lower bound, and for a count that has ended early.
    pub(crate) fn new(query: Query, counts: FacetCounts) -> Option<Self> {
        let is_whole =
            Completeness::decode(counts.complete, &counts.skipped) != Completeness::Truncated;
        let applies = is_whole && !counts.estimated && Kind::of(&query) == Some(Kind::Code);
        applies.then_some(Self { query, counts })
    }

    /// Returns whether a query finds the repositories of these files, besides those whose name or description matches.
    fn has_files_of(&self, repositories: &Query) -> bool {
        !self.query.has(Qualifier::Type)
            && self.query.with_type("repo").text() == repositories.text()
    }
}

impl Row {
    /// Returns `None` for queries that only one kind can answer, such as a question or a pasted trace.
    pub(super) fn new(query: &Query) -> Option<Self> {
        if query.text().contains('\n') || query.is_question() || query.tree().is_err() {
            return None;
        }
        let current = Kind::of(query);
        let tab = |kind: Kind| Tab {
            kind,
            is_current: current == Some(kind),
            query: kind.query(query),
            count: None,
        };
        Some(Self { query: query.clone(), tabs: Kind::all().map(tab).collect() })
    }

    /// Renders the row with its counts. On failure it is omitted, and the page keeps the row without counts.
    pub(crate) async fn counted(mut self, visitor: &Visitor, code: Option<CountedCode>) -> String {
        let tickets = About::Tickets(TicketKind::Issue);
        if visitor.state.access.visible(&visitor.caller, tickets).is_empty() {
            self.tabs.retain(Tab::is_shown);
        }
        let counted = async {
            let all = request(visitor, Purpose::Probe, &self.query, SearchParameters::default())?;
            within_limits(visitor, all.within(DEADLINE), move |search| {
                self.tabs.iter_mut().for_each(|tab| tab.fill(search, code.as_ref()));
                Ok(render_late(&self))
            })
            .await
        };
        counted.await.unwrap_or_else(|problem| {
            tracing::debug!(detail = problem.detail(), "kinds are shown without counts");
            String::new()
        })
    }
}

impl Tab {
    fn fill(&mut self, search: Search<'_>, code: Option<&CountedCode>) {
        let Some(query) = &self.query else { return };
        if let Some(code) = code.filter(|_| self.kind == Kind::Code) {
            self.count = Some(limited(code.counts.documents));
            return;
        }
        self.count = Some(Count { value: 0, relation: Relation::Gte });
        if search.time_left().is_zero() || search.request.cancel.is_cancelled() {
            return;
        }
        match count(search, query, code) {
            Ok(count) => self.count = Some(count),
            // Only the search knows whether a word can be the name of a package.
            Err(problem) if problem.status() == StatusCode::BAD_REQUEST && !self.is_current => {
                (self.query, self.count) = (None, None);
            }
            Err(problem) => tracing::debug!(detail = problem.detail(), "cannot count a kind"),
        }
    }

    fn has_results(&self) -> bool {
        self.count.is_some_and(|count| count.value > 0)
    }

    fn is_shown(&self) -> bool {
        self.is_current || self.has_results() || !matches!(self.kind, Kind::Tickets(_))
    }

    fn name(&self) -> &'static str {
        match self.kind {
            Kind::Code => "Code",
            Kind::Files => "Files",
            Kind::Packages => "Packages",
            Kind::Repositories => "Repositories",
            Kind::Commits => "Commits",
            Kind::Changes => "Changes",
            Kind::Tickets(TicketKind::Issue) => "Issues",
            Kind::Tickets(TicketKind::PullRequest) => "Pull requests",
            Kind::Tickets(TicketKind::WikiPage) => "Wiki",
            Kind::Tickets(TicketKind::User) => "Users",
            Kind::Tickets(TicketKind::Organisation) => "Organisations",
        }
    }

    fn link(&self) -> Option<String> {
        self.query.as_ref().map(|query| links::search(query.text()))
    }

    /// Returns `3`, `100+`, or `?` for an unknown count.
    fn badge(&self) -> String {
        match self.count {
            None => String::new(),
            // The page may show passages or places, which are no matches.
            Some(Count { value: 0, .. }) if self.is_current => String::new(),
            Some(Count { value: 0, relation: Relation::Gte }) => "?".to_owned(),
            Some(count) => text::counted(count, "", "").trim_end().to_owned(),
        }
    }
}

/// Counts the results that the page of a query shows. Blocks.
fn count(search: Search<'_>, query: &Query, code: Option<&CountedCode>) -> Result<Count, Problem> {
    let folds_versions = !query.has(Qualifier::Count);
    let query = query.without_option(Qualifier::Count);
    let probe =
        search.probe(query.clone(), MAX_COUNTED).with(Flag::Incidental, true).within(TIME_LIMIT);
    let probe = probe.with_chunks(false).with_ranges(1).with_bytes(MAX_BYTES);
    // Issues are stored apart from code.
    let visible = search.state.access.visible_for(search.caller, &query);
    let probe = probe.with_visible(visible, &search.state.manager);
    let search = search.with(&probe);
    let shown = phrase::shown(search).map_or(query, |(together, _)| together);
    let probe = search.probe(shown.clone(), MAX_COUNTED).with(Flag::Incidental, true);
    let mut probe = probe.with_folded_versions(folds_versions);
    let mut files = None;
    if Counting::for_query(&shown) == Counting::Repositories {
        files = code.filter(|code| code.has_files_of(&shown)).map(|code| &code.counts);
        let method = files.map_or(CountMethod::Repositories, |_| CountMethod::RepositoryNames);
        probe = probe.with_output(Output::Counts(method));
    }
    let mut found = Vec::<Ranked>::new();
    let outcome = search.with(&probe).run(&mut found)?;

    // Every repository lacks its history for a while after its files are indexed.
    let lacks_history = |gap: &Gap| {
        shown.history_kind().is_some() && gap.reason.broad() != GapReason::FileNotIndexed
    };
    let mut is_whole = Completeness::from(&outcome) <= Completeness::Indexed
        && !outcome.skipped.iter().any(lacks_history);
    let Count { mut value, relation } = Count::from(outcome.counts.documents);
    if Counting::for_query(&shown) == Counting::DocumentsOfRepositories {
        value = found.iter().map(|one| one.results.len() as u64).sum();
    }
    if let Some(files) = files {
        let named = Vec::from_iter(read_results(&found));
        is_whole &= files.documents.relation == Relation::Eq && named.len() as u64 >= value;
        let mut all: HashSet<&String> = named.iter().map(|one| &one.repository).collect();
        all.extend(files.facets.repository.iter().take(MAX_COUNTED).map(|one| &one.value));
        value = all.len() as u64;
    }
    Ok(limited(Count { value, relation: if is_whole { relation } else { Relation::Gte } }))
}

fn limited(count: Count) -> Count {
    let most = MAX_COUNTED as u64;
    if count.value < most { count } else { Count { value: most, relation: Relation::Gte } }
}
