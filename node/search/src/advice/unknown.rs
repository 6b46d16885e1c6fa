//! The rule for the names in a query: each resolves to something that the caller may see, or an alert says that it does not.
//!
//! Names and their suggestions are looked up by searches of the same caller, so a hidden repository looks like one that does
//! not exist. A name is not reported if its search has a gap. [`super::packages`] checks the names of packages.

use aeterna_index::search::GapReason;
use aeterna_node_api::search::{SearchAnswer, SearchResult};
use aeterna_node_api::similar::{nearest, nearest_repository};
use aeterna_query::tree::{Filter, Node, Scope};
use aeterna_query::{About, ConditionOn, PastRevision, Qualifier, Query, Token, all_of};

use super::Advisor;
use crate::named::{Place, listing, names, negation_in, text_of};

/// Maximum number of names that are looked up at once. Each takes a search.
pub(super) const MAX_LOOKUPS: usize = 16;
/// Maximum number of results whose names are compared with a mistyped one.
const MAX_CANDIDATES: usize = 10_000;
const NO_REVISION: &str = "no repository that you may see has this revision in the index";

/// The message for a name that resolves to nothing, and a term to try in its place.
type Unknown = (String, Option<String>);

impl Advisor<'_> {
    /// Adds an alert for each unknown name in one of these places, and returns whether there was any.
    pub(super) fn report_unknown(&self, places: &[Place], answer: &mut SearchAnswer) -> bool {
        let typed = self.typed();
        let mut names = names(&typed);
        names.retain(|(node, place)| {
            places.contains(place)
                && !matches!(node, Node::Pattern(one) if one.scope == Scope::Dependency)
        });
        // The revision in a search for tickets is their internal branch, which nobody typed.
        if typed.about().branch().is_some() {
            names.retain(|(node, _)| !matches!(node, Node::Filter(Filter::Revision(_))));
        }
        if names.is_empty() {
            return false;
        }
        let tokens = typed.tokens();
        let before = answer.alerts.len();
        for (node, _) in names.into_iter().take(MAX_LOOKUPS) {
            let Some(token) = tokens.iter().find(|token| self.is_written_by(node, token)) else {
                continue;
            };
            if let Some((message, term)) = self.unknown(node, token, answer) {
                self.report_name(token, message, term, answer);
            }
        }
        answer.alerts.len() > before
    }

    fn is_written_by(&self, node: &Node, token: &Token<'_>) -> bool {
        match node {
            Node::Pattern(pattern) => token.position.contains(&pattern.position.start),
            Node::Filter(filter) if token.qualifier.is_some() => {
                let alone = self.typed().for_text(token.text);
                alone.tree().is_ok_and(|tree| tree.root.any_filter(&|other| other == filter))
            }
            _ => false,
        }
    }

    /// Returns `None` unless the name certainly resolves to nothing.
    fn unknown(
        &self,
        node: &Node,
        token: &Token<'_>,
        answer: &mut SearchAnswer,
    ) -> Option<Unknown> {
        let typed = self.typed();
        let value = token.value.as_str();
        let lacks = |query: Query| (self.finds(query) == Some(false)).then_some(());
        match node {
            Node::Filter(filter @ (Filter::Repository(_) | Filter::Organisation(_))) => {
                let listing = listing(filter)?;
                lacks(listing.clone())?;
                // A caller may see the issues of a repository without its code.
                let about = typed.about();
                if about != About::Code
                    && self.finds(listing.with_type(about.as_str())) == Some(true)
                {
                    return None;
                }
                self.unknown_repository(filter, token)
            }
            Node::Filter(Filter::Predicate(predicate)) => {
                lacks(typed.for_text(&predicate.query()))?;
                let message = negation_in(predicate).map_or_else(
                    || format!("no repository has a file that satisfies `{value}`"),
                    |(message, _)| message,
                );
                Some((message, None))
            }
            Node::Filter(Filter::Language(_)) => {
                lacks(self.of_files(typed.for_text(token.text), typed.submodules())?)?;
                Some((format!("no file is in the language `{value}`"), None))
            }
            Node::Filter(filter) => self.unknown_revision(filter, token, answer),
            Node::Pattern(pattern) if pattern.scope == Scope::Owner => {
                let name = Qualifier::owner_in(value)?;
                lacks(self.of_files(typed.for_text(token.text), typed.submodules())?)?;
                if name.is_empty() {
                    return Some(("no file has an owner in `CODEOWNERS`".to_owned(), None));
                }
                let owned = all_of([Qualifier::owned_by(""), Qualifier::listing_values("owner")]);
                let owners = self.candidates(typed.for_text(&owned), values);
                let message = format!("no file has the owner `{name}`");
                Some(suggesting(message, nearest(name, &owners), token, name))
            }
            _ => None,
        }
    }

    fn unknown_repository(&self, filter: &Filter, token: &Token<'_>) -> Option<Unknown> {
        let name = text_of(filter)?;
        let all = self.typed().for_text(&Qualifier::Type.with("repo"));
        if matches!(filter, Filter::Organisation(_)) {
            let owner = |one: SearchResult| one.repository.split('/').next().map(str::to_owned);
            let owners = self.candidates(all, owner);
            let message = format!("no organisation `{name}`");
            return Some(suggesting(message, nearest(name, &owners), token, name));
        }
        let all = self.candidates(all, |one| [one.repository]);
        let glob = glob_below(name, &all);
        let near = glob.as_deref().or_else(|| nearest_repository(name, &all));
        let hint = if near.is_none() { "; `type:repo` lists all repositories" } else { "" };
        Some(suggesting(format!("no repository `{name}`{hint}"), near, token, name))
    }

    /// The index reports an unknown revision as a gap, so this only adds the nearest name.
    fn unknown_revision(
        &self,
        filter: &Filter,
        token: &Token<'_>,
        answer: &mut SearchAnswer,
    ) -> Option<Unknown> {
        let typed = self.typed();
        let written = text_of(filter)?;
        let gap = answer.skipped.iter().position(|gap| {
            gap.reason == GapReason::RevisionNotIndexed.as_str()
                && gap.subjects.iter().any(|one| one.name.as_deref() == Some(written))
        });
        if gap.is_none() && !super::is_empty(answer) {
            return None;
        }
        let past = PastRevision::parse(written, 0).filter(PastRevision::starts_at_name)?;
        let name = past.start.split(['~', '^']).next().filter(|name| *name != "HEAD")?;
        let scope = typed.for_text(&typed.repository_scope()).with_type("repo");
        let term = if name.contains(['*', '?', '{']) {
            Qualifier::Revision.unquoted(name)
        } else {
            Qualifier::Revision.with(name)
        };
        if self.finds(scope.with_filter(&term))? {
            return None;
        }
        // The index takes a date on an unknown branch for a date before the branch's first commit.
        let gap = gap.and_then(|at| answer.skipped.get_mut(at));
        if let Some(gap) = gap.filter(|gap| past.before.is_some() && gap.subjects.len() == 1) {
            NO_REVISION.clone_into(&mut gap.message);
            gap.cause = Some(gap.reason.clone());
        }
        // `repo:NAME@REVISION` would select no repository.
        let mut repositories = typed.conditions();
        repositories
            .retain(|one| matches!(one.on, ConditionOn::Repository | ConditionOn::Organisation));
        let terms = all_of(repositories.iter().map(|one| typed.only(one).to_string()));
        let branches =
            self.candidates(typed.for_text(&terms).with_type("repo"), |one| one.branches);
        let near = nearest(name, &branches).filter(|near| *near != name)?;
        Some(suggesting(format!("no branch or tag `{name}`"), Some(near), token, name))
    }

    /// Returns the distinct names that `names` extracts from the results of a query.
    fn candidates<I>(&self, query: Query, names: impl Fn(SearchResult) -> I) -> Vec<String>
    where
        I: IntoIterator<Item = String>,
    {
        let found = self.run(self.probe_everywhere(query, MAX_CANDIDATES));
        let results = found.map(|(results, _)| results).unwrap_or_default();
        let mut names = Vec::from_iter(results.into_iter().flat_map(names));
        names.sort_unstable();
        names.dedup();
        names
    }
}

pub(super) fn values(result: SearchResult) -> Vec<String> {
    result.values.into_iter().flatten().map(|one| one.value).collect()
}

/// Completes a message, and prints the token with `near` in place of `name`. The rest of its value stays, such as a revision.
fn suggesting(message: String, near: Option<&str>, token: &Token<'_>, name: &str) -> Unknown {
    let term = near.zip(token.qualifier).map(|(near, qualifier)| {
        let around = token.value.strip_prefix(name).map(|after| ("", after));
        let around = around.or_else(|| token.value.rsplit_once(name));
        let (before, after) = match around {
            Some(around) if !token.value.starts_with('/') => around,
            _ => return qualifier.with(near),
        };
        let value = format!("{before}{near}{after}");
        let was_bare = token.text.ends_with(&token.value);
        if was_bare && !near.contains([' ', '"', '(', ')']) {
            qualifier.unquoted(&value)
        } else {
            qualifier.with(&value)
        }
    });
    let hint = near.map(|near| format!("; did you mean `{near}`?")).unwrap_or_default();
    (message + &hint, term)
}

/// Returns the glob for the repositories whose names begin with a name such as `acme/` or `acme/platform`.
fn glob_below(name: &str, repositories: &[String]) -> Option<String> {
    let start = format!("{}/", name.trim_end_matches('/').to_lowercase());
    let depth = |one: &String| Some(one.to_lowercase().strip_prefix(&start)?.matches('/').count());
    let deepest = repositories.iter().filter_map(depth).max()?;
    Some(format!("{start}{}", if deepest == 0 { "*" } else { "**" }))
}
