//! The rule for the names in a query: each resolves to something that the caller may see, or an alert says that it does not.
//!
//! Names and their suggestions are looked up by searches of the same caller, so a hidden repository looks like one that does
//! not exist. A name is not reported if its search has a gap.

use aeterna_index::search::GapReason;
use aeterna_node_api::search::{SearchAnswer, SearchNotice, SearchResult, Span};
use aeterna_node_api::similar::{nearest, nearest_repository};
use aeterna_query::tree::{Filter, Node, Scope};
use aeterna_query::{
    About, ConditionOn, PastRevision, Qualifier, Query, Token, all_of, any_of, quoted,
};

use super::{Advisor, MATCHES_NOTHING};
use crate::named::{Place, listing, names, negation_in, text_of};
use crate::related::alert;

/// Maximum number of names that are looked up at once. Each takes a search.
const MAX_LOOKUPS: usize = 16;
/// Maximum number of results whose names are compared with a mistyped one.
const MAX_CANDIDATES: usize = 10_000;
/// Maximum number of shorter paths that are tried for a Go package.
const MAX_PARENTS: usize = 6;
/// Longer names of packages get no other spellings, as each letter adds two words to a query.
const MAX_RESPELLED_CHARS: usize = 24;
/// The names under which advisories list Go itself.
const GO_ITSELF: [&str; 2] = ["stdlib", "toolchain"];
const NO_REVISION: &str = "no repository that you may see has this revision in the index";

/// The alert for a name that resolves to nothing, and a term to try in its place.
type Unknown = (SearchNotice, Option<String>);

impl Advisor<'_> {
    /// Adds an alert for each unknown name in one of these places, and returns whether there was any.
    pub(super) fn report_unknown(&self, places: &[Place], answer: &mut SearchAnswer) -> bool {
        let typed = self.typed();
        let mut names = names(&typed);
        names.retain(|(_, place)| places.contains(place));
        if names.is_empty() {
            return false;
        }
        let (tokens, before) = (typed.tokens(), answer.alerts.len());
        for (node, _) in names.into_iter().take(MAX_LOOKUPS) {
            let Some(token) = tokens.iter().find(|token| self.is_written_by(node, token)) else {
                continue;
            };
            let Some((notice, term)) = self.unknown(node, token, answer) else { continue };
            let rewrite = term.map(|term| typed.with_term(token.position.clone(), &term));
            let rewrite = match super::is_empty(answer) {
                true => self.if_found(rewrite),
                false => rewrite.map(|query| query.to_string()),
            };
            let position = Some(Span::from((token.position.start, token.position.end)));
            if answer.alerts.iter().all(|earlier| earlier.message != notice.message) {
                answer.alerts.push(SearchNotice { rewrite, position, ..notice });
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
        let (typed, value) = (self.typed(), token.value.as_str());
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
                Some((alert(MATCHES_NOTHING, message), None))
            }
            Node::Filter(Filter::Language(_)) => {
                lacks(self.of_files(typed.for_text(token.text), typed.submodules())?)?;
                Some((
                    alert(MATCHES_NOTHING, format!("no file is in the language `{value}`")),
                    None,
                ))
            }
            Node::Filter(filter) => self.unknown_revision(filter, token, answer),
            Node::Pattern(pattern) if pattern.scope == Scope::Owner => {
                let name = Qualifier::owner_in(value)?;
                lacks(self.of_files(typed.for_text(token.text), typed.submodules())?)?;
                if name.is_empty() {
                    let message = "no file has an owner in `CODEOWNERS`".to_owned();
                    return Some((alert(MATCHES_NOTHING, message), None));
                }
                let owned = all_of([Qualifier::owned_by(""), Qualifier::listing_values("owner")]);
                let owners = self.candidates(typed.for_text(&owned), values);
                let message = format!("no file has the owner `{name}`");
                Some(suggesting(message, nearest(name, &owners), token, name))
            }
            _ => self.unknown_package(token),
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
        let (typed, written) = (self.typed(), text_of(filter)?);
        let gap = answer.skipped.iter().position(|gap| {
            gap.reason == GapReason::RevisionNotIndexed.as_str()
                && gap.items.iter().any(|item| item == written)
        });
        if gap.is_none() && !super::is_empty(answer) {
            return None;
        }
        let past = PastRevision::parse(written, 0).filter(PastRevision::starts_at_name)?;
        let name = past.start.split(['~', '^']).next().filter(|name| *name != "HEAD")?;
        let scope = typed.for_text(&typed.repository_scope()).with_type("repo");
        let term = match name.contains(['*', '?', '{']) {
            true => Qualifier::Revision.unquoted(name),
            false => Qualifier::Revision.with(name),
        };
        if self.finds(scope.with_filter(&term))? {
            return None;
        }
        // The index takes a date on an unknown branch for a date before the branch's first commit.
        let gap = gap.and_then(|at| answer.skipped.get_mut(at));
        if let Some(gap) = gap.filter(|gap| past.before.is_some() && gap.items.len() == 1) {
            NO_REVISION.clone_into(&mut gap.message);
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

    fn unknown_package(&self, token: &Token<'_>) -> Option<Unknown> {
        let value = token.value.as_str();
        // A scope of npm begins with `@`.
        let name =
            value.match_indices('@').find(|(at, _)| *at > 0).map_or(value, |(at, _)| &value[..at]);
        if GO_ITSELF.contains(&name) {
            let message =
                "Go's own version is no dependency; `path:go.mod /^(go|toolchain) /` finds it";
            return Some((alert("other-query", message.to_owned()), None));
        }
        let listing = |terms: &str| self.typed().for_text(terms).with_type("dependency");
        if self.finds(listing(&quoted(name)))? {
            return None;
        }
        let instead = |near: &str| token.text.replacen(name, near, 1);
        // Advisories for Go name packages, but `go.mod` lists modules.
        let parents = std::iter::successors(parent(name), |path| parent(path));
        let is_listed = |path: &&str| self.finds(listing(&quoted(path))) == Some(true);
        if let Some(module) = parents.take(MAX_PARENTS).find(is_listed) {
            let message =
                format!("no `go.mod` lists `{name}`; it may be a package of the module `{module}`");
            return Some((alert("other-query", message), Some(instead(module))));
        }
        let (spellings, mut listed) = (respelled(name), Vec::new());
        if !spellings.is_empty() {
            let terms = all_of([any_of(spellings), Qualifier::listing_values("package")]);
            listed = self.candidates(listing(&terms), values);
        }
        let near = nearest(name, &listed);
        let message = format!("no manifest or lock file lists `{name}`{}", hint(near));
        Some((alert(MATCHES_NOTHING, message), near.map(instead)))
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

fn values(result: SearchResult) -> Vec<String> {
    result.values.into_iter().flatten().map(|one| one.value).collect()
}

fn hint(near: Option<&str>) -> String {
    near.map(|near| format!("; did you mean `{near}`?")).unwrap_or_default()
}

/// Completes a message, and prints the token with `near` in place of `name`. The rest of its value stays, such as a revision.
fn suggesting(message: String, near: Option<&str>, token: &Token<'_>, name: &str) -> Unknown {
    let term = near.zip(token.qualifier).map(|(near, qualifier)| {
        let around = token.value.strip_prefix(name).map(|after| ("", after));
        let around = around.or_else(|| token.value.rsplit_once(name));
        let Some((before, after)) = around.filter(|_| !token.value.starts_with('/')) else {
            return qualifier.with(near);
        };
        let value = format!("{before}{near}{after}");
        let was_bare = token.text.ends_with(&token.value);
        match was_bare && !near.contains([' ', '"', '(', ')']) {
            true => qualifier.unquoted(&value),
            false => qualifier.with(&value),
        }
    });
    (alert(MATCHES_NOTHING, message + &hint(near)), term)
}

/// Returns the glob for the repositories whose names begin with a name such as `acme/` or `acme/platform`.
fn glob_below(name: &str, repositories: &[String]) -> Option<String> {
    let start = format!("{}/", name.trim_end_matches('/').to_lowercase());
    let depth = |one: &String| Some(one.to_lowercase().strip_prefix(&start)?.matches('/').count());
    let deepest = repositories.iter().filter_map(depth).max()?;
    Some(format!("{start}{}", if deepest == 0 { "*" } else { "**" }))
}

/// Returns an import path without its last part. A host alone is rarely a module.
fn parent(path: &str) -> Option<&str> {
    let (parent, _) = path.rsplit_once('/')?;
    parent.split_once('/')?.0.contains('.').then_some(parent)
}

/// Returns quoted names with one letter less, or with two neighbours swapped. Packages can only be looked up by name.
fn respelled(name: &str) -> Vec<String> {
    let letters = Vec::from_iter(name.chars());
    let mut all = Vec::new();
    if (3..=MAX_RESPELLED_CHARS).contains(&letters.len()) {
        for (at, _) in letters.iter().enumerate().filter(|(_, letter)| letter.is_alphanumeric()) {
            let (mut shorter, mut swapped) = (letters.clone(), letters.clone());
            shorter.remove(at);
            if letters.get(at + 1).is_some_and(|next| next.is_alphanumeric()) {
                swapped.swap(at, at + 1);
            }
            let others = [shorter, swapped].into_iter().filter(|other| *other != letters);
            all.extend(others.map(|other| quoted(&String::from_iter(other))));
        }
    }
    all
}
