//! The page with the access policies and their versions. [`edit`] changes them, `changes` compares a draft with them, and
//! `trial` lists a person's visible repositories.

mod changes;
pub(crate) mod edit;
mod trial;

use aeterna_access::Action;
use aeterna_node_api::access::{Policies, PolicyVersion, PolicyVersionList};
use aeterna_node_http::extract::Parameters;
use aeterna_node_http::problem::Problem;
use aeterna_node_search::saved::{policy_warnings, repository_warnings};
use askama::Template;
use axum::response::Response;
use serde::Deserialize;

use self::trial::Trial;
use super::person::PersonForm;
use crate::frame::Fields;
use crate::text;
use crate::visitor::Visitor;

const POLICIES: &str = "/api/v1/policies";
/// Maximum number of repositories in a trial or a comparison.
const MAX_TRIED: usize = 5_000;
/// Number of warnings above the fold.
const OPEN_WARNINGS: usize = 5;
/// Stands for any member of a role or group.
const SOMEONE: &str = "someone";

#[derive(Debug, Default, Deserialize)]
pub(crate) struct PolicyParameters {
    /// Without a version, the newest is shown.
    version: Option<u64>,
    /// The version that the visitor has just saved.
    saved: Option<u64>,
}

#[derive(Template)]
#[template(path = "policies.html")]
struct PoliciesPage {
    policies: Policies,
    /// Empty for policies from files.
    versions: Vec<PolicyVersion>,
    is_from_files: bool,
    is_newest: bool,
    is_saved: bool,
    /// Why the visitor cannot edit the policies.
    read_only: Option<String>,
    /// Warnings about the policies in force, whichever version is shown.
    warnings: Vec<String>,
    person: PersonForm,
    repository: String,
    trial: Option<Trial>,
}

async fn read(visitor: &Visitor, version: Option<u64>) -> Result<Policies, Problem> {
    let version = version.map(|version| format!("?version={version}")).unwrap_or_default();
    visitor.get(&format!("{POLICIES}{version}")).await
}

fn may_read_tokens(visitor: &Visitor) -> bool {
    visitor.may(Action::ManageTokens) && visitor.may(Action::ManageOwnTokens)
}

impl PoliciesPage {
    async fn load(visitor: &Visitor, wanted: PolicyParameters) -> Result<Self, Problem> {
        let access = &visitor.state.access;
        let is_from_files = access.is_on() && access.policy_version().is_none();
        let shown_version = if is_from_files { None } else { wanted.version };
        let policies = read(visitor, shown_version).await?;
        let versions = if is_from_files {
            Vec::new()
        } else {
            visitor.get::<PolicyVersionList>("/api/v1/policies/versions").await?.versions
        };
        let is_saved = wanted.saved == Some(policies.version.version);
        let mut warnings = Vec::new();
        if let Some(in_force) = access.policies_in_force() {
            let state = &visitor.state;
            let caller = &visitor.caller;
            let mut earlier = in_force.mentions().clone();
            if is_saved && let Some(version) = policies.version.version.checked_sub(1) {
                let before = read(visitor, Some(version)).await?.documents;
                earlier.retain(|mention| {
                    before.values().any(|text| text.contains(&format!("\"{}\"", mention.text())))
                });
            }
            warnings.extend(policy_warnings(state, caller, &in_force).await?);
            warnings.extend(repository_warnings(state, caller, &in_force, &earlier).await?);
        }
        let read_only = access.policies_read_only().await?;
        Ok(Self {
            is_newest: versions
                .first()
                .is_none_or(|newest| newest.version == policies.version.version),
            is_saved,
            policies,
            versions,
            is_from_files,
            read_only: read_only.or_else(|| visitor.lacks(Action::ChangePolicies)),
            warnings,
            person: PersonForm::new(visitor),
            repository: String::new(),
            trial: None,
        })
    }
}

pub(crate) async fn show(
    visitor: Visitor,
    Parameters(wanted): Parameters<PolicyParameters>,
) -> Result<Response, Problem> {
    let shown = PoliciesPage::load(&visitor, wanted).await?;
    visitor.frame("Policies").at("/policies").send(&shown)
}

pub(crate) async fn try_in_force(visitor: Visitor, fields: Fields) -> Result<Response, Problem> {
    let mut shown = PoliciesPage::load(&visitor, PolicyParameters::default()).await?;
    shown.person = PersonForm::read(&visitor, &fields);
    shown.repository = fields.text("repository").to_owned();
    shown.trial = Some(trial::run(&visitor, &shown.person, &shown.repository, None).await?);
    visitor.frame("Policies").at("/policies").send(&shown)
}
