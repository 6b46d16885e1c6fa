//! Checks of policies that name a set or a repository that does not exist.
//!
//! A missing set is an error. A missing repository only causes a warning, because a repository should be restricted
//! before it is added.

use std::collections::BTreeSet;

use aeterna_access::policy::{Mention, Mentioned, PolicyError, PolicyEvaluator, Resource};
use aeterna_access::{Action, Actor, Scope};
use aeterna_node_access::sets::names::{full_name, missing_set_warning};
use aeterna_node_api::similar::nearest;
use aeterna_node_http::access::check_scope;
use aeterna_node_http::problem::Problem;
use aeterna_node_http::state::ServerState;
use aeterna_node_http::tried::TriedRepository;
use aeterna_repo::catalog::RenamedRepository;
use aeterna_repo::catalog::saved::SavedKind;

use super::items::{SavedItems, candidates};
use crate::state::SearchState;

/// Maximum number of missing repositories for which a similar name is looked for.
const MAX_SUGGESTIONS: usize = 8;
/// Maximum number of names and patterns that are looked up.
const MAX_NAMES: usize = 200;
/// Maximum number of repositories with which a name is compared.
const MAX_CANDIDATES: usize = 1_000;
/// Maximum number of repositories with whose former names a name is compared.
const MAX_RENAMED: u32 = 1_000;

/// Returns the error of new policies that name a set which no tenant has. They must have their sets.
pub async fn missing_set_error(
    state: &SearchState,
    caller: &Actor,
    policies: &PolicyEvaluator,
) -> Result<Option<PolicyError>, Problem> {
    if policies.missing_sets().is_empty() {
        return Ok(None);
    }
    let Some(in_force) = state.access.policies_in_force() else { return Ok(None) };
    let visible = visible_sets(state, caller).await?;
    Ok(policies.check_sets(&in_force, |name| nearest(name, &visible).map(str::to_owned)).err())
}

async fn visible_sets(state: &SearchState, caller: &Actor) -> Result<Vec<String>, Problem> {
    if check_scope(caller, Scope::Search).is_err() {
        return Ok(Vec::new());
    }
    let sets = SavedItems::new(state, caller, SavedKind::Set).list().await?;
    Ok(sets.iter().map(|set| set.summary.full_name()).collect())
}

/// Returns the warnings of policies that have their sets, including one for each named set that the
/// caller's tenant lacks. The caller must be allowed to view or change the policies.
pub async fn policy_warnings(
    state: &ServerState,
    caller: &Actor,
    policies: &PolicyEvaluator,
) -> Result<Vec<String>, Problem> {
    let mut warnings: Vec<String> = policies.warnings().iter().map(ToString::to_string).collect();
    warnings.extend(state.access.visitor_warning(policies));
    warnings.extend(state.access.name_warnings(policies));
    warnings.extend(state.access.unknown_name_warnings(caller, policies).await?);
    let named: Vec<&str> = policies.sets().iter().map(String::as_str).collect();
    let stored = candidates(state.manager.catalog(), SavedKind::Set, &named).await?;
    let stored = stored.iter().filter(|item| item.tenant == caller.tenant);
    let stored: Vec<String> = stored.map(full_name).collect();
    for name in policies.sets().iter().filter(|name| !stored.contains(name)) {
        if policies.missing_sets().contains(name) {
            warnings.push(missing_set_warning(name));
        } else {
            let tenant = &caller.tenant;
            warnings.push(format!(
                "no set `{name}` in tenant `{tenant}`, so it contains only repositories of another tenant"
            ));
        }
    }
    Ok(warnings)
}

/// Returns a warning for each name, owner or pattern in the policies that matches no repository.
///
/// Only repositories that the caller finds are read, so a hidden one looks like a missing one. A
/// name that may be hidden is therefore reported only if it is not among the `earlier` ones.
pub async fn repository_warnings(
    state: &ServerState,
    caller: &Actor,
    policies: &PolicyEvaluator,
    earlier: &BTreeSet<Mention>,
) -> Result<Vec<String>, Problem> {
    let all = policies.mentions();
    let finds_all = !state.access.applies_to(caller);
    let mut all = Vec::from_iter(all.difference(earlier).chain(all.intersection(earlier)));
    all.retain(|one| matches!(one.attribute, Mentioned::Name | Mentioned::Owner));
    // A name with a likely correction is more often a mistake, so it comes first.
    let mut warnings = Vec::new();
    let mut uncorrected = Vec::new();
    if all.len() > MAX_NAMES {
        warnings.push(format!("only {MAX_NAMES} of {} repository names were checked", all.len()));
        all.truncate(MAX_NAMES);
    }
    let renamed = if all.is_empty() { Vec::new() } else { renamed(state, caller).await? };
    for mention in all {
        let is_owner = mention.attribute == Mentioned::Owner;
        let plain = plain(mention);
        let longest = plain.pieces.iter().max_by_key(|piece| piece.len()).cloned();
        let text =
            longest.unwrap_or_default() + if is_owner && !plain.is_pattern() { "/" } else { "" };
        let found = values_with(state, caller, &text, is_owner).await?;
        if found.iter().any(|one| mention.matches(one)) {
            continue;
        }
        let written = shown(&mention.text());
        let is_cut = found.len() == MAX_CANDIDATES;
        if let Some(one) = renamed.iter().find(|one| had_name(one, mention)) {
            warnings.push(format!(
                "`{written}` matches a former name of `{}`, so restrictions apply to that repository, and grants do not",
                shown(&one.name)
            ));
            continue;
        }
        let mut lower = plain.clone();
        lower.pieces.iter_mut().for_each(|piece| piece.make_ascii_lowercase());
        let spelling = found.into_iter().find(|one| lower.matches(&one.to_ascii_lowercase()));
        let mut meant = spelling.or_else(|| (plain != *mention).then(|| plain.text()));
        if meant.is_none() && !finds_all && earlier.contains(mention) {
            continue;
        }
        if meant.is_none() && is_cut {
            warnings.push(format!(
                "`{written}` matches none of the first {MAX_CANDIDATES} similar repositories, and no others were checked"
            ));
            continue;
        }
        if meant.is_none()
            && !plain.is_pattern()
            && warnings.len() + uncorrected.len() < MAX_SUGGESTIONS
        {
            let start =
                if is_owner { "" } else { text.split_inclusive('/').next().unwrap_or_default() };
            let similar = values_with(state, caller, start, is_owner).await?;
            meant = nearest(&plain.text(), &similar).map(str::to_owned);
        }
        let (has, with) = match (is_owner, mention.is_pattern()) {
            (false, false) => ("is named", "named"),
            (false, true) => ("has a name like", "with a name like"),
            (true, false) => ("has the owner", "with the owner"),
            (true, true) => ("has an owner like", "with an owner like"),
        };
        let fault = if finds_all {
            format!("no repository in tenant `{}` {has} `{written}`", caller.tenant)
        } else {
            format!(
                "you find no repository {with} `{written}`, so it is mistyped or hidden from you"
            )
        };
        match meant {
            Some(meant) => warnings.push(format!("{fault}; did you mean `{}`?", shown(&meant))),
            None => uncorrected.push(format!("{fault}; check the spelling")),
        }
    }
    warnings.extend(uncorrected);
    Ok(warnings)
}

/// Returns the first renamed repositories, if the caller may list them.
async fn renamed(state: &ServerState, caller: &Actor) -> Result<Vec<RenamedRepository>, Problem> {
    if !state.access.allows(caller, Action::ChangePolicies, &Resource::Cluster) {
        return Ok(Vec::new());
    }
    Ok(state.manager.catalog().renamed_repositories(&caller.tenant, "", MAX_RENAMED).await?)
}

fn had_name(repository: &RenamedRepository, mention: &Mention) -> bool {
    let mut names = repository.former_names.iter();
    if mention.attribute == Mentioned::Owner {
        return names
            .filter_map(|name| name.split_once('/'))
            .any(|(owner, _)| mention.matches(owner));
    }
    names.any(|name| mention.matches(name))
}

/// Removes the spaces around a name, and the ending that it has in a URL.
fn plain(mention: &Mention) -> Mention {
    let mut plain = mention.clone();
    if let Some(first) = plain.pieces.first_mut() {
        *first = first.trim_start().to_owned();
    }
    if let Some(last) = plain.pieces.last_mut() {
        *last = last.trim_end().trim_end_matches('/').trim_end_matches(".git").to_owned();
    }
    plain
}

/// Escapes text for a place between backquotes.
fn shown(text: &str) -> String {
    text.escape_debug().to_string().replace('`', "\\u{60}")
}

/// Returns the name or the owner of each repository whose name contains a text.
async fn values_with(
    state: &ServerState,
    caller: &Actor,
    text: &str,
    is_owner: bool,
) -> Result<Vec<String>, Problem> {
    // No name has such a character, and the catalog refuses some of them.
    if text.contains(char::is_control) {
        return Ok(Vec::new());
    }
    let found = TriedRepository::list(state, caller, text, MAX_CANDIDATES).await?;
    let value = |one: &TriedRepository| match one.name().split_once('/') {
        Some((owner, _)) if is_owner => owner.to_owned(),
        _ => one.name().to_owned(),
    };
    Ok(found.iter().map(value).collect())
}
