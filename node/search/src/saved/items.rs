//! Names, sharing and storage, which are the same for sets and saved searches.
//!
//! Each owner has separate names, so that a name that is taken reveals nothing about other people.

use aeterna_access::audit::Object;
use aeterna_access::policy::Resource;
use aeterna_access::{Action, Actor, Scope};
use aeterna_node_access::sets::names::{
    MAX_NAME_BYTES, MAX_TEXT, Reference, full_name, is_name, is_text,
};
use aeterna_node_api::saved::{SavedSummary, Sharing};
use aeterna_node_api::time_of;
use aeterna_node_http::access::check_scope;
use aeterna_node_http::problem::Problem;
use aeterna_query::GLOBAL_SET;
use aeterna_repo::catalog::saved::{
    MAX_PER_OWNER, MAX_PER_TENANT, SaveOutcome, SavedItem, SavedKind,
};
use aeterna_repo::catalog::{Catalog, without_waiting};
use axum::http::StatusCode;
use time::OffsetDateTime;

use crate::state::SearchState;

/// Maximum number of people and groups that an item is shared with.
const MAX_SHARES: usize = 100;

/// The terms that messages, the audit log and metrics use for a kind of item.
struct Words {
    noun: &'static str,
    not_found: &'static str,
    list_command: &'static str,
    audit_action: &'static str,
    usage: &'static str,
}

fn words(kind: SavedKind) -> Words {
    match kind {
        SavedKind::Set => Words {
            noun: "set",
            not_found: "set-not-found",
            list_command: "aeterna set list",
            audit_action: "ManageSets",
            usage: "set_change",
        },
        SavedKind::Search => Words {
            noun: "saved search",
            not_found: "saved-search-not-found",
            list_command: "aeterna saved list",
            audit_action: "ManageSavedSearches",
            usage: "saved_search_change",
        },
    }
}

/// Sharing settings that cannot be parsed count as private.
fn sharing_of(item: &SavedItem) -> Sharing {
    serde_json::from_str(&item.sharing).unwrap_or_default()
}

/// "Everyone" does not include visitors: an item names its owner, and may name private repositories.
fn may_use(caller: &Actor, item: &SavedItem) -> bool {
    if caller.is_visitor() {
        return false;
    }
    let is_shared = || {
        let Sharing { everyone, people, groups } = sharing_of(item);
        everyone || people.contains(&caller.principal) || !groups.is_disjoint(&caller.groups)
    };
    item.tenant == caller.tenant && (item.owner == caller.principal || is_shared())
}

fn forbidden(detail: impl Into<String>) -> Problem {
    Problem::new(StatusCode::FORBIDDEN, "not-permitted", detail)
}

/// The error is the same for an item that does not exist and for one that is not shared.
fn not_found(kind: SavedKind, name: &str) -> Problem {
    let Words { noun, not_found, list_command, .. } = words(kind);
    let name: String = name.chars().take(MAX_TEXT).collect();
    let detail =
        format!("you have no {noun} `{name}`; `{list_command}` shows yours and shared ones");
    Problem::new(StatusCode::NOT_FOUND, not_found, detail)
}

/// Resolves a name to the caller's own item, or else to the only item of that name that is shared with the caller.
/// `candidates` may include unrelated items.
pub fn choose<'a>(
    kind: SavedKind,
    caller: &Actor,
    name: &str,
    candidates: &'a [SavedItem],
) -> Result<&'a SavedItem, Problem> {
    let reference = Reference::parse(name).ok_or_else(|| not_found(kind, name))?;
    let is_meant = |item: &&SavedItem| {
        item.name == reference.name
            && reference.owner.as_ref().is_none_or(|owner| *owner == item.owner)
            && may_use(caller, item)
    };
    let found: Vec<&SavedItem> = candidates.iter().filter(is_meant).collect();
    match (found.iter().find(|item| item.owner == caller.principal), found.as_slice()) {
        (Some(item), _) | (None, [item]) => Ok(*item),
        (None, []) => Err(not_found(kind, name)),
        (None, [first, second, ..]) => {
            let first = full_name(first);
            let second = full_name(second);
            let detail = format!(
                "several people share `{name}` with you; write the full name, such as `{first}` or `{second}`"
            );
            Err(Problem::new(StatusCode::CONFLICT, "ambiguous-name", detail))
        }
    }
}

/// Reads the items that the names may refer to, for [`choose`].
pub async fn candidates(
    catalog: &Catalog,
    kind: SavedKind,
    names: &[&str],
) -> Result<Vec<SavedItem>, Problem> {
    let references: Vec<Reference> = names.iter().copied().filter_map(Reference::parse).collect();
    let names: Vec<&str> = references.iter().map(|reference| &*reference.name).collect();
    Ok(without_waiting(catalog.saved_items_named(kind, &names)).await?)
}

/// An item as one caller sees it.
pub struct ItemView {
    pub summary: SavedSummary,
    pub definition: String,
}

impl ItemView {
    fn new(item: &SavedItem, is_unambiguous: bool, may_change: bool) -> Self {
        let summary = SavedSummary {
            name: item.name.clone(),
            owner: item.owner.clone(),
            reference: if is_unambiguous { item.name.clone() } else { full_name(item) },
            description: item.description.clone(),
            shared_with: may_change.then(|| sharing_of(item)),
            updated_at: time_of(item.updated_at),
        };
        Self { summary, definition: item.definition.clone() }
    }

    fn among(kind: SavedKind, caller: &Actor, item: &SavedItem, others: &[SavedItem]) -> Self {
        let meant = choose(kind, caller, &item.name, others);
        let is_unambiguous = meant.is_ok_and(|meant| meant.owner == item.owner);
        Self::new(item, is_unambiguous, item.owner == caller.principal)
    }
}

/// The content of an item, with a definition that is already validated.
pub struct Content {
    pub description: String,
    pub definition: String,
    pub sharing: Sharing,
}

/// The items of one kind, on behalf of a caller.
pub struct SavedItems<'a> {
    state: &'a SearchState,
    caller: &'a Actor,
    kind: SavedKind,
}

impl<'a> SavedItems<'a> {
    pub fn new(state: &'a SearchState, caller: &'a Actor, kind: SavedKind) -> Self {
        Self { state, caller, kind }
    }

    fn catalog(&self) -> &Catalog {
        self.state.manager.catalog()
    }

    pub async fn list(&self) -> Result<Vec<ItemView>, Problem> {
        let Self { caller, kind, .. } = *self;
        check_scope(caller, Scope::Search)?;
        let mut all = self.catalog().saved_items(kind, &caller.tenant, &caller.principal).await?;
        all.retain(|item| may_use(caller, item));
        let namesakes = all.chunk_by(|one, next| one.name == next.name);
        let found = namesakes.flat_map(|same| {
            same.iter().map(move |item| ItemView::among(kind, caller, item, same))
        });
        Ok(found.collect())
    }

    pub async fn find(&self, name: &str) -> Result<ItemView, Problem> {
        let Self { caller, kind, .. } = *self;
        check_scope(caller, Scope::Search)?;
        let all = candidates(self.catalog(), kind, &[name]).await?;
        if name.starts_with('@') && self.may_change_policies() && self.is_in_policy(name).await? {
            let is_it = |item: &&SavedItem| item.tenant == caller.tenant && full_name(item) == name;
            let item = all.iter().find(is_it).ok_or_else(|| not_found(kind, name))?;
            return Ok(ItemView::new(item, false, true));
        }
        Ok(ItemView::among(kind, caller, choose(kind, caller, name, &all)?, &all))
    }

    /// Stores an item. Returns it, and whether it is new.
    pub async fn save(
        &self,
        name: &str,
        Content { description, definition, sharing }: Content,
        may_replace: bool,
    ) -> Result<(ItemView, bool), Problem> {
        let Words { noun, .. } = words(self.kind);
        // The name of a set is a word of queries.
        let is_set = self.kind == SavedKind::Set;
        let reference = if is_set && name.contains(' ') { None } else { Reference::parse(name) };
        let Some(reference) = reference else {
            let detail = format!(
                "a name has 1 to {MAX_NAME_BYTES} letters, digits, {}dots, dashes and underscores, \
                 and begins with a letter or digit",
                if is_set { "" } else { "spaces, " }
            );
            return Err(Problem::parameter("name", detail));
        };
        if is_set && reference.name == GLOBAL_SET {
            let detail = format!("`{GLOBAL_SET}` stands for all repositories; choose another name");
            return Err(Problem::parameter("name", detail));
        }
        if !is_text(&description) {
            let detail = format!("a description is one line of at most {MAX_TEXT} characters");
            return Err(Problem::parameter("description", detail));
        }
        let sharing = encode_sharing(&sharing)?;
        let owner = self.authorize(&reference, "save").await?;
        let item = SavedItem {
            tenant: self.caller.tenant.clone(),
            owner,
            name: reference.name,
            description,
            definition,
            sharing,
            updated_at: OffsetDateTime::now_utc(),
        };
        let full = |whose: &str, most: i64| {
            let detail = format!("{whose} can have at most {most} of these; delete a {noun} first");
            Err(Problem::new(StatusCode::CONFLICT, "too-many-saved", detail))
        };
        let is_new = match self.catalog().save_item(self.kind, &item, may_replace).await? {
            SaveOutcome::Created => true,
            SaveOutcome::Replaced => false,
            SaveOutcome::Exists => {
                let detail =
                    format!("you already have a {noun} `{}`; choose another name", item.name);
                return Err(Problem::new(StatusCode::CONFLICT, "name-taken", detail));
            }
            SaveOutcome::OwnerFull => return full("a person", MAX_PER_OWNER),
            SaveOutcome::TenantFull => return full("a tenant", MAX_PER_TENANT),
        };
        self.changed().await;
        Ok((ItemView::new(&item, item.owner == self.caller.principal, true), is_new))
    }

    pub async fn delete(&self, name: &str) -> Result<(), Problem> {
        let reference = Reference::parse(name).ok_or_else(|| not_found(self.kind, name))?;
        let owner = self.authorize(&reference, "remove").await?;
        let full_name = format!("@{owner}/{}", reference.name);
        if self.is_in_policy(&full_name).await? {
            let detail = format!("a policy names `{full_name}`; remove it from the policies first");
            return Err(Problem::new(StatusCode::CONFLICT, "set-in-policy", detail));
        }
        let tenant = &self.caller.tenant;
        if !self.catalog().delete_saved_item(self.kind, tenant, &owner, &reference.name).await? {
            return Err(not_found(self.kind, name));
        }
        self.changed().await;
        Ok(())
    }

    /// Makes a set the caller's default, and returns its full name.
    pub async fn make_default(&self, name: &str) -> Result<String, Problem> {
        let Actor { tenant, principal, .. } = self.caller;
        check_scope(self.caller, Scope::Administration)?;
        let chosen = if name.eq_ignore_ascii_case(GLOBAL_SET) {
            None
        } else {
            let all = candidates(self.catalog(), self.kind, &[name]).await?;
            Some(full_name(choose(self.kind, self.caller, name, &all)?))
        };
        let name = chosen.as_deref().unwrap_or(GLOBAL_SET);
        self.record(name, "make-default", true).await?;
        self.catalog().change_default_set(tenant, principal, chosen.as_deref()).await?;
        self.state.default_sets.expire();
        Ok(name.to_owned())
    }

    /// Checks the permission for a change, records it in the audit log, and returns the item's owner. The decision does
    /// not depend on whether the item exists.
    async fn authorize(&self, reference: &Reference, operation: &str) -> Result<String, Problem> {
        let owner = reference.owner.as_ref().unwrap_or(&self.caller.principal);
        let name = format!("@{owner}/{}", reference.name);
        let is_own = *owner == self.caller.principal;
        let is_in_policy = self.is_in_policy(&name).await?;
        let refusal = if let Err(problem) = check_scope(self.caller, Scope::Administration) {
            Some(problem)
        } else if is_in_policy && self.may_change_policies() {
            None
        } else if !is_own {
            Some(forbidden(format!("only its owner can change `{name}`")))
        } else {
            is_in_policy.then(|| {
                forbidden(format!("a policy names `{name}`, so changing it needs `ChangePolicies`"))
            })
        };
        self.record(&name, operation, refusal.is_none()).await?;
        refusal.map_or_else(|| Ok(owner.clone()), Err)
    }

    fn may_change_policies(&self) -> bool {
        self.state.access.allows(self.caller, Action::ChangePolicies, &Resource::Cluster)
    }

    async fn is_in_policy(&self, full_name: &str) -> Result<bool, Problem> {
        if self.kind != SavedKind::Set {
            return Ok(false);
        }
        self.state.access.policy_names_set(full_name).await.map_err(|error| {
            tracing::error!(%error, "cannot check whether a policy names a set");
            let detail = "cannot check whether a policy names this set; try again in a moment";
            Problem::unavailable("policies-unavailable", detail)
        })
    }

    async fn record(&self, name: &str, operation: &str, allowed: bool) -> Result<(), Problem> {
        let action = words(self.kind).audit_action;
        let object = Object::from(name);
        Ok(self.state.access.record_as(self.caller, action, &object, operation, allowed).await?)
    }

    async fn changed(&self) {
        self.state.metrics.usage(&self.caller.tenant, words(self.kind).usage);
        if self.kind == SavedKind::Set {
            self.state.default_sets.expire();
            self.state.access.reload_sets().await;
        }
    }
}

/// Validates sharing settings, and serialises them for the catalog.
fn encode_sharing(sharing: &Sharing) -> Result<String, Problem> {
    let mut names = sharing.people.iter().chain(&sharing.groups);
    if names.clone().count() > MAX_SHARES || !names.all(|name| is_name(name)) {
        let detail = format!(
            "share with at most {MAX_SHARES} people and groups, whose names have 1 to {MAX_TEXT} characters"
        );
        return Err(Problem::parameter("sharedWith", detail));
    }
    if *sharing == Sharing::default() {
        return Ok(String::new());
    }
    serde_json::to_string(sharing).map_err(|_| Problem::internal())
}
