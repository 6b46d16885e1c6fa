//! Compares a draft with the policies in force, and lists the gained and lost permissions.
//!
//! The comparison reads only the repositories that the editor finds, and only the people that the editor could look up.
//! For hidden repositories, the names that the policies mention stand in, whether or not they exist.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use aeterna_access::action::ResourceKind;
use aeterna_access::caller::{DEVELOPER, VISITOR};
use aeterna_access::names::NameKind;
use aeterna_access::policy::{
    Comparison, Difference, Mention, Mentioned, PolicyError, PolicyEvaluator, RequestAttributes,
    Resource, host_of,
};
use aeterna_access::{Action, Actor, SignInMethod};
use aeterna_node_access::{Access, PolicyChangeError};
use aeterna_node_http::blocking;
use aeterna_node_http::problem::Problem;
use aeterna_node_http::tried::TriedRepository;

use super::{MAX_TRIED, SOMEONE, may_read_tokens};
use crate::visitor::Visitor;

/// Maximum number of people, and of tokens.
const MAX_CALLERS: u32 = 1_000;
/// Maximum number of hosts and URLs of requests.
const MAX_ADDRESSES: usize = 50;
const MAX_ROWS: usize = 50;
/// Maximum number of names in a cell.
const MAX_LISTED: usize = 10;
const TIME_LIMIT: Duration = Duration::from_secs(5);
/// Stands for the repositories whose names no policy mentions.
const ANY_REPOSITORY: &str = "*/*";
const ANY_HOST: &str = "*";
const SOMEONE_ELSE: &str = "someone else";

pub(super) struct Changes {
    /// Gains come first.
    pub rows: Vec<Row>,
    /// Numbers of the repositories that the editor finds, and of the people with a sign-in or token.
    pub repositories: usize,
    pub people: usize,
    /// Each part that was left out, as a sentence.
    pub gaps: Vec<String>,
}

pub(super) struct Row {
    /// The roles, groups and users of the policies, and then the real callers.
    pub callers: [Listed; 2],
    pub change: Change,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Change {
    pub is_loss: bool,
    actions: Vec<Action>,
    pub resources: Listed,
}

/// The start of a list, and the number of further entries.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Listed {
    pub first: Vec<String>,
    pub more: usize,
}

impl Listed {
    fn of(all: impl ExactSizeIterator<Item = String>) -> Self {
        Self { more: all.len().saturating_sub(MAX_LISTED), first: all.take(MAX_LISTED).collect() }
    }
}

impl Change {
    pub(crate) fn action_names(&self) -> String {
        Vec::from_iter(self.actions.iter().map(|action| action.name())).join(", ")
    }
}

struct Subject {
    label: String,
    caller: Actor,
    kind: SubjectKind,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum SubjectKind {
    /// A role, group or user without further memberships.
    Alone,
    /// A group or user with the role `developer`. It follows the one alone, and shows only further differences.
    AsDeveloper,
    /// A real caller, so the permissions of forges apply too.
    Known,
}

pub(crate) async fn compare(
    visitor: &Visitor,
    draft: Arc<PolicyEvaluator>,
) -> Result<Changes, Problem> {
    let state = Arc::clone(&visitor.state);
    let tenant = visitor.caller.tenant.clone();
    let in_force = state.access.policies_in_force().ok_or(PolicyChangeError::Off)?;
    let mentions = in_force.mentions() | draft.mentions();
    let mut gaps = Vec::new();
    let repositories = repositories(visitor, &mentions, &mut gaps).await?;
    let addresses = addresses(&mentions, &mut gaps);
    let known = known_callers(visitor, &mut gaps).await?;
    let people = BTreeSet::from_iter(known.iter().map(|one| &one.principal)).len();
    let mut subjects = named_subjects(&tenant, [&in_force, &draft]);
    let visitors = state.access.has_visitors().then(|| Actor::visitor(None).with_tenant(&tenant));
    subjects.extend(visitors.into_iter().chain(known).map(|caller| Subject {
        label: caller.principal.clone(),
        caller,
        kind: SubjectKind::Known,
    }));
    let work = move || -> Result<Changes, PolicyChangeError> {
        let resources = Resources { tenant: &tenant, repositories: &repositories, addresses };
        let mut rows = resources.rows(&state.access, [&in_force, &draft], &subjects, &mut gaps)?;
        if rows.len() > MAX_ROWS {
            gaps.push(format!("only {MAX_ROWS} of {} different changes are listed", rows.len()));
            rows.truncate(MAX_ROWS);
        }
        let repositories = repositories.iter().filter(|one| !one.is_assumed()).count();
        Ok(Changes { rows, repositories, people, gaps })
    };
    Ok(blocking::run(work).await??)
}

async fn repositories(
    visitor: &Visitor,
    mentions: &BTreeSet<Mention>,
    gaps: &mut Vec<String>,
) -> Result<Vec<TriedRepository>, Problem> {
    let access = &visitor.state.access;
    let caller = &visitor.caller;
    let mut all = TriedRepository::list(&visitor.state, caller, "", MAX_TRIED + 1).await?;
    let has_more = all.len() > MAX_TRIED;
    all.truncate(MAX_TRIED);
    let unread = if has_more {
        Some(format!("only the first {MAX_TRIED} repositories that you find were read"))
    } else if let Some(refusal) = access.search_refusal(caller) {
        Some(format!("no repository was read, because {refusal}"))
    } else {
        access
            .applies_to(caller)
            .then(|| "only the repositories that you find were read".to_owned())
    };
    if unread.is_none() && !all.is_empty() {
        return Ok(all);
    }
    gaps.extend(unread.map(|unread| {
        format!("{unread}. Unread ones were compared only by the names in the policies, without topics, descriptions or visibility")
    }));
    let found = BTreeSet::from_iter(all.iter().map(|one| one.name().to_owned()));
    let names = mentions.iter().filter_map(|one| match one.attribute {
        Mentioned::Name => Some(one.text()),
        Mentioned::Owner => Some(format!("{}/*", one.text())),
        Mentioned::Host | Mentioned::Url => None,
    });
    let names =
        BTreeSet::from_iter(names.filter(|name| !found.contains(name) && name != ANY_REPOSITORY));
    if names.len() > MAX_TRIED {
        gaps.push(format!("only {MAX_TRIED} of the names in the policies were compared"));
    }
    let names = names.into_iter().take(MAX_TRIED).chain([ANY_REPOSITORY.to_owned()]);
    all.extend(names.map(TriedRepository::assumed));
    Ok(all)
}

/// Returns the host and URL of sample requests: one for each address in the policies, and one for any other.
fn addresses(mentions: &BTreeSet<Mention>, gaps: &mut Vec<String>) -> Vec<(String, String)> {
    let on_host = |host: String| (host.clone(), format!("https://{host}/*"));
    let mut all = Vec::from_iter(mentions.iter().filter_map(|one| match one.attribute {
        Mentioned::Host => Some(on_host(one.text())),
        Mentioned::Url => Some((host_of(&one.text()), one.text())),
        Mentioned::Name | Mentioned::Owner => None,
    }));
    if all.len() > MAX_ADDRESSES {
        gaps.push(format!(
            "only {MAX_ADDRESSES} of the hosts and URLs in the policies were compared"
        ));
        all.truncate(MAX_ADDRESSES);
    }
    all.push(on_host(ANY_HOST.to_owned()));
    all
}

/// The audit log has the roles and groups of sign-ins, and the list of tokens has the others.
async fn known_callers(visitor: &Visitor, gaps: &mut Vec<String>) -> Result<Vec<Actor>, Problem> {
    let access = &visitor.state.access;
    let tenant = &visitor.caller.tenant;
    let people = if visitor.may(Action::ViewAudit) {
        Some(access.signed_in_callers(tenant, MAX_CALLERS).await)
    } else {
        None
    };
    let tokens = if may_read_tokens(visitor) {
        Some(access.token_callers(tenant, None, MAX_CALLERS).await)
    } else {
        None
    };
    let mut all = Vec::new();
    for (found, noun, action) in
        [(people, "sign-ins", "ViewAudit"), (tokens, "tokens", "ManageTokens")]
    {
        let Some((callers, has_more)) = found.transpose()? else {
            gaps.push(format!(
                "{noun} were not compared, because that needs the action `{action}`"
            ));
            continue;
        };
        if has_more {
            gaps.push(format!("only the newest {noun} were compared"));
        }
        all.extend(callers);
    }
    Ok(all)
}

/// Returns the roles, with `developer` first, and then the groups and users that the policies name.
fn named_subjects(tenant: &str, sides: [&PolicyEvaluator; 2]) -> Vec<Subject> {
    let someone = Actor::new(tenant, SOMEONE, SignInMethod::OpenId);
    let with_role =
        |caller: &Actor, role: &str| caller.clone().with_roles([role.to_owned()].into());
    let mut roles = Vec::from_iter(&sides[0].roles() | &sides[1].roles());
    roles.sort_by_key(|role| *role != DEVELOPER);
    let mut all = Vec::from_iter(roles.into_iter().map(|role| Subject {
        label: format!("role {role}"),
        caller: with_role(&someone, role),
        kind: SubjectKind::Alone,
    }));
    for name in sides[0].names().union(sides[1].names()) {
        let text = name.text.clone();
        let (label, caller) = match name.kind {
            NameKind::Group => {
                (format!("group {text}"), someone.clone().with_groups([text].into()))
            }
            NameKind::User if text != VISITOR => {
                (format!("user {text}"), someone.clone().with_principal(text))
            }
            NameKind::User | NameKind::Role => continue,
        };
        let developer = Subject {
            label: format!("{label} as developer"),
            caller: with_role(&caller, DEVELOPER),
            kind: SubjectKind::AsDeveloper,
        };
        all.extend([Subject { label, caller, kind: SubjectKind::Alone }, developer]);
    }
    all
}

struct Resources<'a> {
    tenant: &'a str,
    repositories: &'a [TriedRepository],
    addresses: Vec<(String, String)>,
}

impl Resources<'_> {
    fn rows(
        &self,
        access: &Access,
        sides: [&PolicyEvaluator; 2],
        subjects: &[Subject],
        gaps: &mut Vec<String>,
    ) -> Result<Vec<Row>, PolicyError> {
        let attributes = |is_public| {
            Vec::from_iter(
                self.repositories.iter().map(|one| one.attributes(self.tenant, is_public)),
            )
        };
        let private = attributes(false);
        let public = attributes(true);
        let comparison = Comparison::new(sides, &private)?;
        let of_visitors =
            access.has_visitors().then(|| Comparison::new(sides, &public)).transpose()?;
        let deadline = Instant::now() + TIME_LIMIT;
        let mut rows = BTreeMap::<Change, (Vec<&str>, BTreeSet<&str>)>::new();
        // The differences of the role `developer`, and of the last subject that was compared alone.
        let mut implied: [Vec<Difference>; 2] = [Vec::new(), Vec::new()];
        for (done, Subject { label, caller, kind }) in subjects.iter().enumerate() {
            let comparison = match &of_visitors {
                Some(of_visitors) if caller.is_visitor() => of_visitors,
                _ => &comparison,
            };
            let others = self.others(&caller.principal);
            let Some(differences) = comparison.differences(caller, &others, Some(deadline))? else {
                let seconds = TIME_LIMIT.as_secs();
                let all = subjects.len();
                gaps.push(format!(
                    "the comparison stopped after {seconds} seconds, with {done} of {all} roles, groups and callers; \
                     “Try” shows a single one"
                ));
                break;
            };
            if *kind == SubjectKind::Alone {
                implied[done.min(1)].clone_from(&differences);
            }
            let mut changes = BTreeMap::<_, Vec<Action>>::new();
            for Difference { action, allowed, mut places, .. } in differences {
                let is_repository = action.resource() == ResourceKind::Repository;
                match kind {
                    SubjectKind::AsDeveloper => {
                        let is_same =
                            |one: &&Difference| (one.action, one.allowed) == (action, allowed);
                        for known in implied.iter().flatten().filter(is_same) {
                            places.retain(|at| known.places.binary_search(at).is_err());
                        }
                    }
                    SubjectKind::Known if is_repository => {
                        places.retain(|at| !self.repositories[*at].is_hidden_from(access, caller));
                    }
                    SubjectKind::Alone | SubjectKind::Known => {}
                }
                if !places.is_empty() {
                    changes.entry((!allowed, is_repository, places)).or_default().push(action);
                }
            }
            for ((is_loss, is_repository, places), actions) in changes {
                let resources = if is_repository {
                    Listed::of(places.iter().map(|at| repository_label(&self.repositories[*at])))
                } else {
                    self.other_labels(&Vec::from_iter(places.iter().map(|at| others[*at])))
                };
                let (holders, people) =
                    rows.entry(Change { is_loss, actions, resources }).or_default();
                match kind {
                    SubjectKind::Known => _ = people.insert(label.as_str()),
                    SubjectKind::Alone | SubjectKind::AsDeveloper => holders.push(label.as_str()),
                }
            }
        }
        let row = |(change, (holders, people)): (Change, (Vec<&str>, BTreeSet<&str>))| Row {
            callers: [holders, Vec::from_iter(people)]
                .map(|all| Listed::of(all.into_iter().map(str::to_owned))),
            change,
        };
        Ok(rows.into_iter().map(row).collect())
    }

    /// Returns the tenant, the cluster, and for each address a request by the caller and one by someone else.
    fn others<'a>(&'a self, principal: &'a str) -> Vec<Resource<'a>> {
        let mut all = vec![Resource::Tenant(self.tenant), Resource::Cluster];
        for (host, url) in &self.addresses {
            all.extend([principal, SOMEONE_ELSE].map(|requested_by| {
                let id = None;
                let tenant = self.tenant;
                Resource::Request(RequestAttributes { id, tenant, url, host, requested_by })
            }));
        }
        all
    }

    fn other_labels(&self, resources: &[Resource<'_>]) -> Listed {
        let mut labels = Vec::new();
        let mut requests = BTreeMap::<&str, [bool; 2]>::new();
        for resource in resources {
            match resource {
                Resource::Request(one) => {
                    let url = if one.host == ANY_HOST { "" } else { one.url };
                    let whose = usize::from(one.requested_by == SOMEONE_ELSE);
                    requests.entry(url).or_default()[whose] = true;
                }
                Resource::Tenant(_) => labels.push("the tenant".to_owned()),
                Resource::Cluster => labels.push("the cluster".to_owned()),
                Resource::Repository(_) => {}
            }
        }
        labels.extend(requests.into_iter().map(|(url, whose)| {
            let noun = match whose {
                [true, false] => "own requests",
                [false, true] => "requests of others",
                _ => "requests",
            };
            match url {
                "" if self.addresses.len() == 1 => noun.to_owned(),
                "" => format!("{noun} for other URLs"),
                url => format!("{noun} for {url}"),
            }
        }));
        Listed::of(labels.into_iter())
    }
}

fn repository_label(repository: &TriedRepository) -> String {
    match repository.name() {
        ANY_REPOSITORY => "repositories that no policy names".to_owned(),
        name if repository.is_assumed() => format!("{name} (if it exists)"),
        name => name.to_owned(),
    }
}
