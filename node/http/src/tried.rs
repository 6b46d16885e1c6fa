//! The repositories on which a caller may try policies, in the API and on the page.
//!
//! A trial reads only repositories that the caller finds under the policies in force. Otherwise a draft could test the
//! names and descriptions of hidden ones. Any other name is decided as that of a new repository.

use aeterna_access::policy::{Decision, RepositoryAttributes, Resource};
use aeterna_access::{Action, Actor};
use aeterna_node_access::Access;
use aeterna_node_cache::visible::attributes_of;
use aeterna_repo::{ListFilter, ManagerError, Repository};
use uuid::Uuid;

use crate::access::Authorized;
use crate::problem::Problem;
use crate::state::ServerState;
use crate::visible::visible_repositories;

/// Maximum length of a name in a trial, in bytes.
pub const MAX_NAME_BYTES: usize = 256;
/// Number of repositories that are read at once.
const PAGE_SIZE: u32 = 1_000;

/// A repository that the caller finds, or a name alone.
pub struct TriedRepository {
    name: String,
    stored: Option<Repository>,
}

impl TriedRepository {
    pub fn assumed(name: String) -> Self {
        Self { name, stored: None }
    }

    fn found(repository: Repository) -> Self {
        Self { name: repository.name.clone(), stored: Some(repository) }
    }

    /// Finds a repository by id, name or URL. An unknown name is an error only for a caller who finds everything.
    pub async fn resolve(
        state: &ServerState,
        by: &Authorized,
        what: &str,
    ) -> Result<Self, Problem> {
        let may_assume = is_name(what) && state.access.applies_to(&by.caller);
        match by.find(state, what).await {
            Ok(repository) => Ok(Self::found(repository)),
            Err(ManagerError::NotFound { .. }) if may_assume => Ok(Self::assumed(what.to_owned())),
            Err(error) => Err(error.into()),
        }
    }

    /// Returns the first repositories that the caller finds, and whose names contain a text.
    pub async fn list(
        state: &ServerState,
        caller: &Actor,
        text: &str,
        limit: usize,
    ) -> Result<Vec<Self>, Problem> {
        let mut all: Vec<Self> = Vec::new();
        let mut has_more = match state.access.policies_in_force() {
            Some(policies) if state.access.applies_to(caller) => {
                policies.has_permit_for(caller, Action::SearchRepository)
            }
            _ => true,
        };
        while has_more && all.len() < limit {
            let filter = ListFilter {
                tenant: caller.tenant.clone(),
                name: (!text.is_empty()).then(|| text.to_owned()),
                state: None,
                stage: None,
                after: all.last().map(|last| last.name.clone()),
                limit: PAGE_SIZE,
            };
            let page = visible_repositories(state, caller, filter).await?;
            has_more = page.len() == PAGE_SIZE as usize;
            all.extend(page.into_iter().map(Self::found));
        }
        all.truncate(limit);
        Ok(all)
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    pub fn is_assumed(&self) -> bool {
        self.stored.is_none()
    }

    pub fn resource<'a>(&'a self, person: &'a Actor) -> Resource<'a> {
        // Visitors never find private repositories.
        Resource::Repository(self.attributes(&person.tenant, person.is_visitor()))
    }

    /// The arguments apply only to a name alone.
    pub fn attributes<'a>(&'a self, tenant: &'a str, public: bool) -> RepositoryAttributes<'a> {
        match &self.stored {
            Some(repository) => attributes_of(repository),
            None => RepositoryAttributes {
                id: Uuid::nil(),
                tenant,
                name: &self.name,
                former_names: &[],
                public,
                fork: false,
                archived: false,
                topics: &[],
                description: "",
                default_branch: "",
            },
        }
    }

    /// Like [`Access::hides`], but no forge's permissions apply to a name alone.
    pub fn is_hidden_from(&self, access: &Access, person: &Actor) -> bool {
        match &self.stored {
            Some(repository) => access.hides(person, repository.id),
            None => person.is_visitor() && !access.has_visitors(),
        }
    }

    /// Decides with the policies in force. Returns `None` without access control.
    pub fn decide(&self, access: &Access, person: &Actor, action: Action) -> Option<Decision> {
        let policies = access.policies_in_force()?;
        Some(if self.is_hidden_from(access, person) {
            Decision::hidden(action)
        } else {
            policies.decide(person, action, &self.resource(person))
        })
    }
}

/// Returns whether a text has the form `owner/name`, unlike an id, a URL or a path.
fn is_name(text: &str) -> bool {
    let is_part = |part: &str| {
        part.starts_with(|c: char| c != '.')
            && part.chars().all(|c| c.is_alphanumeric() || "._-".contains(c))
    };
    text.len() <= MAX_NAME_BYTES && text.contains('/') && text.split('/').all(is_part)
}
