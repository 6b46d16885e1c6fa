//! The page with the access policies in force and their versions.

use aeterna_node_api::access::{Policies, PolicyVersion, PolicyVersionList};
use aeterna_node_request::extract::Parameters;
use aeterna_node_request::problem::Problem;
use aeterna_node_search::saved::policy_warnings;
use askama::Template;
use axum::response::Response;
use serde::Deserialize;

use super::frame::page;
use super::text;
use super::visitor::Visitor;

/// Without a version, the newest is shown.
#[derive(Debug, Default, Deserialize)]
pub struct PolicyParameters {
    version: Option<u64>,
}

#[derive(Template)]
#[template(path = "policies_page.html")]
struct PoliciesPage {
    policies: Policies,
    versions: Vec<(PolicyVersion, String)>,
    /// Warnings about the policies in force, whichever version is shown.
    warnings: Vec<String>,
}

pub async fn show(
    visitor: Visitor,
    Parameters(wanted): Parameters<PolicyParameters>,
) -> Result<Response, Problem> {
    let version = wanted.version.map(|version| format!("?version={version}")).unwrap_or_default();
    let asked = format!("/api/v1/policies{version}");
    let (policies, PolicyVersionList { versions }) =
        tokio::try_join!(visitor.get(&asked), visitor.get("/api/v1/policies/versions"))?;
    let timed = |version: PolicyVersion| {
        let at = version.created_at.as_deref().map(text::time).unwrap_or_default();
        (version, at)
    };
    let versions = versions.into_iter().map(timed).collect();
    let warnings = match visitor.state.access.policies_in_force() {
        Some(in_force) => policy_warnings(&visitor.state, &visitor.caller, &in_force).await?,
        None => Vec::new(),
    };
    page(&visitor.frame("Policies").at("/policies"), &PoliciesPage { policies, versions, warnings })
}
