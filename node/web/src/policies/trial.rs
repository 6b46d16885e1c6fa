//! Shows which repositories a person or group finds under the policies in force, and under a draft.

use std::sync::Arc;

use aeterna_access::caller::{DEVELOPER, VISITOR};
use aeterna_access::policy::{PolicyEvaluator, Reason};
use aeterna_access::{Action, Actor, SignInMethod};
use aeterna_node_api::access::{Token, TokenList};
use aeterna_node_api::time_of;
use aeterna_node_request::problem::Problem;
use aeterna_node_request::tried::{MAX_NAME_BYTES, TriedRepository};
use aeterna_node_service::access::{Access, PolicyChangeError};
use aeterna_repo::ManagerError;
use time::OffsetDateTime;
use uuid::Uuid;

use crate::person::{MAX_NAMES, PersonForm};
use crate::visitor::Visitor;

/// Maximum number of repositories that are decided, and that are listed.
const MAX_TRIED: usize = 5_000;
const MAX_LISTED: usize = 50;
/// Number of tokens that are read.
const PAGE_SIZE: u32 = 1_000;
/// Stands for any member of a role or group.
const SOMEONE: &str = "someone";
const SEARCH: Action = Action::SearchRepository;

pub struct Trial {
    pub principal: String,
    /// The roles and groups that were used, and their source.
    pub memberships: String,
    pub has_draft: bool,
    /// Numbers of repositories: all that were tried, those that are found, and those for which the draft differs.
    pub tried: usize,
    pub found: usize,
    pub changed: usize,
    /// Whether the visitor finds more repositories than were tried.
    pub has_more: bool,
    /// Why the visitor finds no repository at all.
    pub refusal: Option<String>,
    /// The changed ones come first.
    pub rows: Vec<Row>,
}

pub struct Row {
    pub name: String,
    /// Whether only the name was decided.
    pub is_assumed: bool,
    pub before: bool,
    pub after: bool,
    pub reason: String,
}

pub async fn run(
    visitor: &Visitor,
    form: &PersonForm,
    name: &str,
    draft: Option<PolicyEvaluator>,
) -> Result<Trial, Problem> {
    if form.principal.len().max(name.len()) > MAX_NAME_BYTES
        || form.roles.len() + form.groups.lines().count() > MAX_NAMES
    {
        let detail = format!(
            "a trial takes names of up to {MAX_NAME_BYTES} bytes, and {MAX_NAMES} roles and groups"
        );
        return Err(Problem::parameter("principal", detail));
    }
    if form.principal.contains(char::is_control) || name.contains(char::is_control) {
        return Err(Problem::parameter("principal", "a name has a control character"));
    }
    let in_force = visitor.state.access.policies_in_force().ok_or(PolicyChangeError::Off)?;
    let (person, source) = person_of(visitor, form).await?;
    let object = format!("policies for {}, {}", person.principal, SEARCH.name());
    visitor.check(Action::ViewPolicies, "check", &object).await?;
    let mut repositories =
        TriedRepository::list(&visitor.state, &visitor.caller, name, MAX_TRIED + 1).await?;
    let has_more = repositories.len() > MAX_TRIED;
    repositories.truncate(MAX_TRIED);
    let (state, name) = (Arc::clone(&visitor.state), name.to_owned());
    let refusal = state.access.search_refusal(&visitor.caller);
    let work = tokio::task::spawn_blocking(move || {
        let policies = draft.as_ref().unwrap_or(&in_force);
        let decider =
            Decider { access: &state.access, in_force: &in_force, policies, person: &person };
        let mut rows: Vec<Row> = repositories.iter().map(|one| decider.row(one)).collect();
        let found = rows.iter().filter(|row| row.after).count();
        let changed = rows.iter().filter(|row| row.before != row.after).count();
        rows.sort_by_key(|row| (row.before == row.after, row.after));
        rows.truncate(MAX_LISTED);
        if rows.is_empty() {
            rows.push(decider.row(&TriedRepository::assumed(completed(&name))));
        }
        Trial {
            principal: person.principal.clone(),
            memberships: memberships(&person, source),
            has_draft: draft.is_some(),
            tried: repositories.len(),
            found,
            changed,
            has_more,
            refusal,
            rows,
        }
    });
    work.await.map_err(|_| Problem::internal())
}

/// Makes a whole name from the part that was entered.
fn completed(name: &str) -> String {
    let (owner, rest) = name.split_once('/').unwrap_or((name, ""));
    let parts = [(owner, "owner"), (rest, "name")];
    parts.map(|(given, any)| if given.is_empty() { any } else { given }).join("/")
}

/// Returns the caller that a form describes, and the source of their roles and groups. A name alone is looked up where
/// the visitor could read these anyway: the audit log has those of sign-ins, and the list of tokens has the others.
async fn person_of(visitor: &Visitor, form: &PersonForm) -> Result<(Actor, &'static str), Problem> {
    let tenant = &visitor.caller.tenant;
    if form.principal == VISITOR {
        return Ok((Actor::visitor(None).with_tenant(tenant), "visitors have neither"));
    }
    let name = if form.principal.is_empty() { SOMEONE } else { &form.principal };
    let person = Actor::new(tenant, name, SignInMethod::OpenId).with_groups(form.group_names());
    if !form.roles.is_empty() {
        return Ok((person.with_roles(form.roles.clone()), "as entered"));
    }
    let is_name_alone = !form.principal.is_empty() && form.groups.is_empty();
    if is_name_alone && visitor.may(Action::ViewAudit) {
        let record = visitor.state.manager.catalog().person_record(tenant, name).await;
        if let Some((known, _)) = record.map_err(ManagerError::from)?.last_sign_in {
            return Ok((known, "from their last sign-in"));
        }
    }
    if is_name_alone && visitor.may(Action::ManageTokens) && visitor.may(Action::ManageOwnTokens) {
        let list: TokenList =
            visitor.get(&format!("/api/v1/tokens?all=true&limit={PAGE_SIZE}")).await?;
        let now = time_of(OffsetDateTime::now_utc());
        let is_valid = |token: &Token| {
            token.revoked_at.is_none() && token.expires_at.as_ref().is_none_or(|end| *end > now)
        };
        if let Some(token) =
            list.tokens.into_iter().find(|token| token.principal == name && is_valid(token))
        {
            let person = person.with_sign_in(SignInMethod::Token(Uuid::nil()));
            return Ok((
                person.with_roles(token.roles).with_groups(token.groups),
                "from their newest token",
            ));
        }
    }
    Ok((person.with_roles([DEVELOPER.to_owned()].into()), "the role is assumed"))
}

fn memberships(person: &Actor, source: &str) -> String {
    let [roles, groups] = [&person.roles, &person.groups].map(|names| match names.is_empty() {
        true => "none".to_owned(),
        false => names.iter().map(String::as_str).collect::<Vec<_>>().join(", "),
    });
    format!("Roles: {roles}; groups: {groups} ({source}).")
}

struct Decider<'a> {
    access: &'a Access,
    in_force: &'a PolicyEvaluator,
    /// The draft, or else the policies in force.
    policies: &'a PolicyEvaluator,
    person: &'a Actor,
}

impl Decider<'_> {
    fn row(&self, repository: &TriedRepository) -> Row {
        let row = self.by_policies(repository);
        let now = repository.decide(self.access, self.person, SEARCH);
        if now.is_none_or(|decision| decision.reason != Reason::Hidden) {
            return row;
        }
        let reason = match self.person.is_visitor() {
            true => "not open to visitors",
            false => "the forge does not show it to this name",
        };
        Row { before: false, after: false, reason: reason.to_owned(), ..row }
    }

    fn by_policies(&self, repository: &TriedRepository) -> Row {
        let resource = repository.resource(self.person);
        let after = self.policies.decide(self.person, SEARCH, &resource);
        let reason = match after.reason {
            Reason::Permitted => format!("permitted by {}", after.policies.join(", ")),
            Reason::Forbidden => format!("forbidden by {}", after.policies.join(", ")),
            Reason::NotPermitted(_) => "no policy permits it".to_owned(),
            _ => after.explain(),
        };
        Row {
            name: repository.name().to_owned(),
            is_assumed: repository.is_assumed(),
            before: self.in_force.decide(self.person, SEARCH, &resource).allowed,
            after: after.allowed,
            reason,
        }
    }
}
