//! Explains an empty answer by its filters: one that matches nothing, several that exclude each other, or a kind of
//! document that is not indexed.

use aeterna_index::search::{CountMethod, GapCause, GapReason};
use aeterna_node_api::query::Counting;
use aeterna_node_api::search::{Relation, SearchAnswer, SearchNotice, Span};
use aeterna_query::tree::{Filter, Node, Select};
use aeterna_query::{
    About, AlertCode, Condition, ConditionOn, Qualifier, Query, TicketKind, all_of,
};

use super::{Advisor, MATCHES_NOTHING, other_query, unindexed};
use crate::named::Place;
use crate::related::alert;
use crate::request::Output;
use crate::submodules::{first_listed, listing, may_lead_into_submodule};

const MAX_CONDITIONS: usize = 8;
/// Any file shows that a filter matches something. A search with this `share` ranks a hundred files instead of thousands.
const SMALL_WINDOWS: u32 = 16;

impl Advisor<'_> {
    pub(super) fn explain(&self, answer: &mut SearchAnswer) {
        let typed = self.typed();
        if let About::Tickets(kind) = typed.about() {
            if self.report_unknown(&[Place::Required], answer) {
                return;
            }
            let Some(notice) = self.unindexed_kind(kind) else { return };
            // It is said of all selected repositories, so their names add nothing.
            answer
                .alerts
                .retain(|alert| Some(alert.code.as_str()) != GapCause::WithoutIssues.alert_code());
            return answer.alerts.push(notice);
        }
        if let Some(notice) = self.without_history() {
            return answer.alerts.push(notice);
        }
        if self.offer_submodules(answer) == Some(true) {
            return;
        }
        let has_alert = |code: &str| answer.alerts.iter().any(|alert| alert.code == code);
        let conditions = typed.conditions_and_predicates();
        let is_open = |one: &&Condition| one.on != ConditionOn::Path || !has_alert(unindexed::CODE);
        let all = Vec::from_iter(conditions.iter().filter(is_open).take(MAX_CONDITIONS));
        // Usually the filters select something, which one search shows.
        let together = (all.len() > 1).then(|| self.selects(&all)).flatten();
        if together == Some(true) {
            return;
        }
        let may_conflict = together == Some(false) && !has_alert(AlertCode::Unsatisfiable.as_str());
        let mut has_cause = self.report_unknown(&[Place::Required], answer);
        for one in &all {
            let is_path = one.on == ConditionOn::Path && Qualifier::owner_in(&one.value).is_none();
            // An unknown revision is a gap, and has an alert only if another name is near.
            let is_revision = one.on == ConditionOn::Revision && may_conflict;
            let is_empty = (is_path || is_revision) && self.selects(&[*one]) == Some(false);
            has_cause |= is_empty;
            if is_empty && is_path {
                let position = Some(Span::from((one.position.start, one.position.end)));
                let message = format!("no path matches `{}`", one.value);
                answer.alerts.push(SearchNotice { position, ..alert(MATCHES_NOTHING, message) });
            }
        }
        if may_conflict && !has_cause {
            answer.alerts.push(self.conflict(&all));
        }
    }

    fn without_history(&self) -> Option<SearchNotice> {
        let typed = self.typed();
        if typed.history_kind().is_none() || typed.searches_pull_requests() {
            return None;
        }
        let scope = typed.for_text(&typed.repository_scope());
        let message = "there is no history to search; a folder without `.git`, such as an unpacked archive, has no commits";
        (!self.finds(scope.with_type("commit"))? && self.finds(scope.with_type("repo"))?)
            .then(|| alert(MATCHES_NOTHING, message.to_owned()))
    }

    /// Offers the submodules of named repositories. Returns whether the filters select files once these are included.
    fn offer_submodules(&self, answer: &mut SearchAnswer) -> Option<bool> {
        let typed = self.typed();
        if typed.submodules().is_some()
            || !typed.names_repositories()
            || !may_lead_into_submodule(&typed)
        {
            return None;
        }
        let wider = typed.with_option(Qualifier::Submodules, "yes");
        let (_, outcome) = self.run(listing(self.search, wider.clone()))?;
        first_listed(&outcome.submodules.listed, |_| true)?;
        if let Some(rewrite) = self.if_found(Some(wider.clone())) {
            let message = "a submodule has matches; `submodules:yes` includes them";
            answer.alerts.push(other_query(message, rewrite));
            return Some(true);
        }
        let selects = self.selects_with(&Vec::from_iter(&typed.conditions()), Some(true));
        if selects.is_none() && answer.complete {
            let message =
                "the path may be in a submodule that cannot be searched; `submodules:yes` says why";
            answer.alerts.push(other_query(message, wider.to_string()));
        }
        selects
    }

    /// Returns whether anything satisfies all of the conditions, if that is known.
    fn selects(&self, conditions: &[&Condition]) -> Option<bool> {
        self.selects_with(conditions, self.typed().submodules())
    }

    fn selects_with(&self, conditions: &[&Condition], submodules: Option<bool>) -> Option<bool> {
        use ConditionOn::{Organisation, Repository};
        let typed = self.typed();
        let query = match conditions {
            [one] => typed.only(one),
            _ => typed.for_text(&all_of(written(&typed, conditions))),
        };
        self.finds(if conditions.iter().all(|one| matches!(one.on, Repository | Organisation)) {
            query.with_type("repo")
        } else {
            self.of_files(query, submodules)?
        })
    }

    /// Returns the search for filters on files, among the files that the typed query searches.
    pub(super) fn of_files(&self, filters: Query, submodules: Option<bool>) -> Option<Query> {
        let typed = self.typed();
        if typed.searches_pull_requests() {
            // Pull requests usually change few files, so it is no sign of a mistake if a filter selects none.
            None
        } else if typed.history_kind().is_some()
            && [Qualifier::Language, Qualifier::Path, Qualifier::File]
                .into_iter()
                .any(|one| filters.has(one))
        {
            // The history also has the files that were deleted.
            Some(filters.with_type("diff"))
        } else if submodules == Some(true) {
            Some(filters.with_option(Qualifier::Submodules, "yes"))
        } else {
            Some(filters)
        }
    }

    /// Returns `None` if nothing is found, but the search did not cover everything that could match.
    pub(super) fn finds(&self, query: Query) -> Option<bool> {
        let is_of_repositories = Counting::for_query(&query) != Counting::Documents;
        let mut probe = self.probe_everywhere(query, 1).with_share(SMALL_WINDOWS);
        if is_of_repositories {
            probe = probe.with_output(Output::Counts(CountMethod::Repositories));
        }
        let (results, outcome) = self.run(probe)?;
        let is_no_loss =
            |reason| matches!(reason, GapReason::FileNotIndexed | GapReason::RevisionNotIndexed);
        let is_certain = outcome
            .skipped
            .iter()
            .all(|one| is_no_loss(one.reason.broad()) && one.cause != Some(GapCause::FilesIgnored));
        (is_certain || !results.is_empty()).then_some(!results.is_empty())
    }

    pub(super) fn unindexed_kind(&self, kind: TicketKind) -> Option<SearchNotice> {
        let scope = self.typed().repository_scope();
        let all = self.typed().for_text(&scope).with_type(kind.as_str());
        let visible = self.search.state.access.visible(self.search.caller, all.about());
        let is_missing =
            visible.is_empty() || all.about() == self.typed().about() && !self.finds(all)?;
        let place = if scope.is_empty() { String::new() } else { format!(" for `{scope}`") };
        let message = format!(
            "no {} are indexed{place}; they come from a connected forge, see `aeterna connect --help`",
            kind.names().1
        );
        is_missing.then(|| alert(MATCHES_NOTHING, message))
    }

    /// Names conditions that exclude each other. Those of one sort, such as two extensions, are offered as alternatives.
    fn conflict(&self, all: &[&Condition]) -> SearchNotice {
        let typed = self.typed();
        let sort = |one: &Condition| {
            (one.on as u8, one.on == ConditionOn::Path && one.value.contains('.'))
        };
        let mut sorted = all.to_vec();
        sorted.sort_by_key(|one| sort(one));
        let mut alike = sorted.chunk_by(|a, b| sort(a) == sort(b));
        let alike = alike.find(|group| group.len() > 1 && self.selects(group) == Some(false));
        let terms = written(&typed, alike.unwrap_or(all));
        let hint = if alike.is_some() { "; join alternatives with `OR`" } else { "" };
        let message = format!("no file satisfies `{}` together{hint}", terms.join("` and `"));
        // The first term becomes the group, and the others are removed.
        let either = terms.iter().enumerate().try_fold(typed.clone(), |query, (at, term)| {
            let choice = query.choices().into_iter().find(|choice| choice.terms == [*term])?;
            Some(choice.replaced(if at == 0 { terms.as_slice() } else { &[] }))
        });
        SearchNotice {
            rewrite: self.if_found(alike.and(either)),
            ..alert(AlertCode::Unsatisfiable.as_str(), message)
        }
    }

    pub(super) fn if_found(&self, rewrite: Option<Query>) -> Option<String> {
        let rewrite = rewrite?;
        let (results, _) = self.run(self.probe(rewrite.clone(), 1))?;
        (!results.is_empty()).then(|| rewrite.to_string())
    }
}

/// Offers the list of repositories for a query that has only predicates and other filters on repositories.
pub(super) fn offer_repositories(typed: &Query, answer: &SearchAnswer) -> Option<SearchNotice> {
    fn is_of_repositories(node: &Node) -> bool {
        use Filter::{Archived, Fork, Organisation, Predicate, Repository, Set, Topic, Visibility};
        match node {
            Node::And(all) | Node::Or(all) => all.iter().all(is_of_repositories),
            Node::Not(one) => is_of_repositories(one),
            Node::Filter(filter) => matches!(
                filter,
                Predicate(_)
                    | Repository(_)
                    | Organisation(_)
                    | Set(_)
                    | Topic(_)
                    | Archived(_)
                    | Fork(_)
                    | Visibility(_)
            ),
            Node::All => true,
            Node::Nothing | Node::Pattern(_) => false,
        }
    }
    let is_meant = is_of_repositories(&typed.tree().ok()?.root)
        && !typed.has(Qualifier::Type)
        && !typed.predicates().is_empty();
    let is_bound = answer.stats.document_count.relation == Relation::Gte;
    let message = match typed.options()?.select {
        None if is_meant => {
            "these are the files of the selected repositories; `type:repo` lists the repositories"
        }
        Some(Select::Repository) if is_meant && is_bound => {
            "`type:repo` counts all of these repositories"
        }
        _ => return None,
    };
    let listing = typed.without_option(Qualifier::Select).with_type("repo");
    Some(other_query(message, listing.text().trim_end().to_owned()))
}

fn written<'q>(query: &'q Query, conditions: &[&Condition]) -> Vec<&'q str> {
    conditions.iter().filter_map(|one| query.text().get(one.position.clone())).collect()
}
