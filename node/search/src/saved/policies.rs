//! Warnings about policies that name a set or a repository that does not exist.
//!
//! Such policies are accepted, because an administrator can create another person's set only once a
//! policy names it, and a repository should be restricted before it is added.

use std::collections::BTreeSet;

use aeterna_access::policy::PolicyEvaluator;
use aeterna_access::{Actor, Scope, any_actor};
use aeterna_node_api::similar::nearest;
use aeterna_node_request::access::check_scope;
use aeterna_node_request::problem::Problem;
use aeterna_node_request::tried::TriedRepository;
use aeterna_node_service::sets::names::full_name;
use aeterna_repo::catalog::saved::SavedKind;

use super::items::{SavedItems, candidates};
use crate::state::ServerState;

/// Maximum number of missing sets for which a similar name is looked for.
const MAX_SUGGESTIONS: usize = 8;
/// Maximum number of repository names that are looked up.
const MAX_NAMES: usize = 200;
/// Maximum number of repositories with which a name is compared.
const MAX_CANDIDATES: usize = 1_000;

/// Returns the warnings of policies, including one for each named set that the caller's tenant
/// lacks. The caller must be allowed to view or change the policies.
pub async fn policy_warnings(
    state: &ServerState,
    caller: &any_actor!(),
    policies: &PolicyEvaluator,
) -> Result<Vec<String>, Problem> {
    let caller = &*caller.to_actor();
    let mut warnings: Vec<String> = policies.warnings().iter().map(ToString::to_string).collect();
    warnings.extend(state.access.visitor_warning(policies));
    warnings.extend(state.access.name_warnings(policies));
    let named: Vec<&str> = policies.sets().iter().map(String::as_str).collect();
    let stored = candidates(state.manager.catalog(), SavedKind::Set, &named).await?;
    let stored = stored.iter().filter(|item| item.tenant == caller.tenant);
    let stored: Vec<String> = stored.map(full_name).collect();
    let missing: Vec<&String> =
        policies.sets().iter().filter(|name| !stored.contains(name)).collect();
    let mut visible = Vec::new();
    if !missing.is_empty() && check_scope(caller, Scope::Search).is_ok() {
        let sets = SavedItems::new(state, caller, SavedKind::Set).list().await?;
        visible.extend(sets.iter().map(|set| set.summary.full_name()));
    }
    for (number, name) in missing.into_iter().enumerate() {
        let near = if number < MAX_SUGGESTIONS { nearest(name, &visible) } else { None };
        let advice = near.map_or_else(
            || "correct the name or create the set".to_owned(),
            |near| format!("did you mean `{near}`?"),
        );
        let tenant = &caller.tenant;
        warnings
            .push(format!("no set `{name}` in tenant `{tenant}`, so it counts as empty; {advice}"));
    }
    Ok(warnings)
}

/// Returns a warning for each repository name in the policies that matches no repository.
///
/// Only repositories that the caller finds are read, so a hidden one looks like a missing one. A
/// name that may be hidden is therefore reported only if it is not among the `earlier` names.
#[doc(hidden)]
pub async fn repository_warnings(
    state: &ServerState,
    caller: &Actor,
    policies: &PolicyEvaluator,
    earlier: &BTreeSet<String>,
) -> Result<Vec<String>, Problem> {
    let (all, finds_all) = (policies.repository_names(), !state.access.applies_to(caller));
    let names = Vec::from_iter(all.difference(earlier).chain(all.intersection(earlier)));
    let mut warnings = Vec::new();
    for name in names.into_iter().take(MAX_NAMES) {
        let plain = name.trim().trim_end_matches('/').trim_end_matches(".git");
        let found = names_with(state, caller, plain).await?;
        if found.contains(name) {
            continue;
        }
        let spelling = found.into_iter().find(|one| one.eq_ignore_ascii_case(plain));
        let mut meant = spelling.or_else(|| (plain != name.as_str()).then(|| plain.to_owned()));
        if meant.is_none() && !finds_all && earlier.contains(name) {
            continue;
        }
        if meant.is_none() && warnings.len() < MAX_SUGGESTIONS {
            let owner = plain.split_inclusive('/').next().unwrap_or(plain);
            meant = nearest(plain, &names_with(state, caller, owner).await?).map(str::to_owned);
        }
        let (name, tenant) = (name.escape_debug().to_string(), &caller.tenant);
        let fault = match finds_all {
            true => format!("no repository in tenant `{tenant}` is named `{name}`"),
            false => format!(
                "you find no repository named `{name}`, so it is mistyped or hidden from you"
            ),
        };
        warnings.push(match meant {
            Some(meant) => format!("{fault}; did you mean `{}`?", meant.escape_debug()),
            None => format!("{fault}; a policy needs the exact name, with its capitals"),
        });
    }
    if all.len() > MAX_NAMES {
        warnings.push(format!("only {MAX_NAMES} of {} repository names were checked", all.len()));
    }
    Ok(warnings)
}

async fn names_with(
    state: &ServerState,
    caller: &Actor,
    text: &str,
) -> Result<Vec<String>, Problem> {
    let found = TriedRepository::list(state, caller, text, MAX_CANDIDATES).await?;
    Ok(found.iter().map(|one| one.name().to_owned()).collect())
}
