//! Explains an empty answer by its filters: one that matches nothing, several that exclude each other, or a kind of
//! document that is not indexed.

use aeterna_index::search::{GapCause, GapReason};
use aeterna_node_api::search::{SearchAnswer, SearchNotice, SearchResult, Span};
use aeterna_node_api::similar::{nearest, nearest_repository};
use aeterna_query::{
    About, AlertCode, Condition, ConditionOn, Qualifier, Query, TicketKind, all_of,
};

use super::{Advisor, MAX_NAMES, unindexed};
use crate::related::alert;
use crate::submodules::{first_listed, listing, may_lead_into_submodule};

const MATCHES_NOTHING: &str = "matches-nothing";
const MAX_CONDITIONS: usize = 8;
/// Any file shows that a filter matches something. A search with this `share` ranks a hundred files instead of thousands.
const SMALL_WINDOWS: u32 = 16;

impl Advisor<'_> {
    pub(super) fn explain(&self, answer: &mut SearchAnswer) {
        let typed = self.typed();
        if let About::Tickets(kind) = typed.about() {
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
        let empty =
            Vec::from_iter(all.iter().copied().filter(|one| self.selects(&[*one]) == Some(false)));
        if empty.is_empty()
            && together == Some(false)
            && !has_alert(AlertCode::Unsatisfiable.as_str())
        {
            answer.alerts.push(self.conflict(&all));
        }
        answer.alerts.extend(empty.into_iter().filter_map(|one| self.alert(one)));
    }

    fn without_history(&self) -> Option<SearchNotice> {
        let typed = self.typed();
        typed.history_kind().filter(|_| !typed.searches_pull_requests())?;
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
            let message = "a submodule has matches; `submodules:yes` includes them".to_owned();
            answer
                .alerts
                .push(SearchNotice { rewrite: Some(rewrite), ..alert("other-query", message) });
            return Some(true);
        }
        let selects = self.selects_with(&Vec::from_iter(&typed.conditions()), Some(true));
        if selects.is_none() && answer.complete {
            let message =
                "the path may be in a submodule that cannot be searched; `submodules:yes` says why"
                    .to_owned();
            answer.alerts.push(SearchNotice {
                rewrite: Some(wider.to_string()),
                ..alert("other-query", message)
            });
        }
        selects
    }

    /// Returns whether anything satisfies all of the conditions, if that is known.
    fn selects(&self, conditions: &[&Condition]) -> Option<bool> {
        self.selects_with(conditions, self.typed().submodules())
    }

    fn selects_with(&self, conditions: &[&Condition], submodules: Option<bool>) -> Option<bool> {
        use ConditionOn::{Language, Organisation, Path, Repository};
        let typed = self.typed();
        let query = match conditions {
            [one] => typed.only(one),
            _ => typed.for_text(&all_of(written(&typed, conditions))),
        };
        let mut on = conditions.iter().map(|one| one.on);
        self.finds(if on.clone().all(|on| matches!(on, Repository | Organisation)) {
            query.with_type("repo")
        } else if typed.searches_pull_requests() {
            // Pull requests usually change few files, so it is no sign of a mistake if a filter selects none.
            return None;
        } else if typed.history_kind().is_some() && on.any(|on| matches!(on, Language | Path)) {
            // The history also has the files that were deleted.
            query.with_type("diff")
        } else if submodules == Some(true) {
            query.with_option(Qualifier::Submodules, "yes")
        } else {
            query
        })
    }

    /// Returns `None` if nothing is found, but the search did not cover everything that could match.
    fn finds(&self, query: Query) -> Option<bool> {
        let (results, outcome) =
            self.run(self.probe(query, 1).everywhere().with_share(SMALL_WINDOWS))?;
        let is_no_loss =
            |reason| matches!(reason, GapReason::FileNotIndexed | GapReason::RevisionNotIndexed);
        let is_certain = outcome.archived.is_empty()
            && outcome.skipped.iter().all(|one| is_no_loss(one.reason.broad()));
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

    fn if_found(&self, rewrite: Option<Query>) -> Option<String> {
        let rewrite = rewrite?;
        let (results, _) = self.run(self.probe(rewrite.clone(), 1))?;
        (!results.is_empty()).then(|| rewrite.to_string())
    }

    fn alert(&self, condition: &Condition) -> Option<SearchNotice> {
        let value = condition.value.as_str();
        let name = condition.name();
        let (message, instead) = match condition.on {
            ConditionOn::Repository if self.typed().is_predicate(condition) => {
                (format!("no repository has a file that satisfies `{value}`"), None)
            }
            ConditionOn::Repository => {
                let names = self.repositories(|one| vec![one.repository]);
                let near = nearest_repository(name, &names);
                let hint = near.map_or_else(
                    || "`type:repo` lists all repositories".to_owned(),
                    |near| format!("did you mean `{near}`?"),
                );
                (
                    format!("no repository `{name}`; {hint}"),
                    near.map(|near| Qualifier::Repository.with(near)),
                )
            }
            ConditionOn::Organisation => {
                let owner = |one: SearchResult| {
                    one.repository.split('/').next().map(str::to_owned).into_iter().collect()
                };
                let near = nearest(name, &self.repositories(owner)).map(str::to_owned);
                let hint = near.as_ref().map(|near| format!("; did you mean `{near}`?"));
                let message = format!("no organisation `{name}`{}", hint.unwrap_or_default());
                (message, near.map(|near| Qualifier::Organisation.with(&near)))
            }
            // A revision that is not indexed is already reported as skipped.
            ConditionOn::Revision => {
                let names = self.repositories(|one| one.branches);
                let near = nearest(value, &names)?;
                let message = format!("no branch or tag `{value}`; did you mean `{near}`?");
                (message, Some(Qualifier::Revision.with(near)))
            }
            ConditionOn::Language => (format!("no file is in the language `{value}`"), None),
            ConditionOn::Path => self
                .unknown_owner(value)
                .unwrap_or_else(|| (format!("no path matches `{value}`"), None)),
        };
        let rewrite = instead.map(|term| self.typed().with_term(condition.position.clone(), &term));
        let position = Some(Span::from((condition.position.start, condition.position.end)));
        Some(SearchNotice {
            rewrite: self.if_found(rewrite),
            position,
            ..alert(MATCHES_NOTHING, message)
        })
    }

    /// Lists the repositories that the caller may find, and returns the names that `names` extracts from them.
    fn repositories(&self, names: impl Fn(SearchResult) -> Vec<String>) -> Vec<String> {
        let all = self.typed().for_text(&Qualifier::Type.with("repo"));
        let found = self.run(self.probe(all, MAX_NAMES).everywhere());
        let results = found.map(|(results, _)| results).unwrap_or_default();
        let mut names: Vec<String> = results.into_iter().flat_map(names).collect();
        names.sort_unstable();
        names.dedup();
        names
    }
}

fn written<'q>(query: &'q Query, conditions: &[&Condition]) -> Vec<&'q str> {
    conditions.iter().filter_map(|one| query.text().get(one.position.clone())).collect()
}
