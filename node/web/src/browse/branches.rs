//! The menu of a repository's indexed branches and tags.

use aeterna_node_api::repos::Repository;
use aeterna_node_request::problem::Problem;
use askama::Template;
use axum::response::Response;

use super::files::{FileParameters, tool};
use crate::code::plain;
use crate::visitor::Visitor;
use crate::{filters, links};

/// Maximum number of listed branches and tags. Visitors reach the rest by typing a filter.
const MAX_LISTED: usize = 50;

struct Branch {
    name: String,
    link: String,
    is_current: bool,
    is_default: bool,
}

/// The branches that match a filter, each with a link to the current page on that branch.
#[derive(Template)]
#[template(path = "branches.html")]
pub(crate) struct Branches {
    action: String,
    /// The kind of page, such as `blame`.
    kind: String,
    revision: String,
    filter: String,
    listed: Vec<Branch>,
    unlisted: usize,
}

impl Branches {
    pub(crate) fn new(
        repository: &Repository,
        kind: &str,
        path: &[u8],
        revision: &str,
        filter: &str,
    ) -> Self {
        let (name, wanted) = (&repository.name, filter.trim().to_lowercase());
        let default = repository.default_branch.as_deref().unwrap_or_default();
        let current = if revision.is_empty() { default } else { revision };
        let names = repository.revisions.iter().map(|one| one.name.as_str());
        let mut found: Vec<&str> =
            names.filter(|one| one.to_lowercase().contains(&wanted)).collect();
        found.sort_by_key(|one| (*one != filter.trim(), *one != default, *one != current));
        let listed = found.iter().take(MAX_LISTED).map(|one| Branch {
            name: (*one).to_owned(),
            link: links::path(kind, name, path, one),
            is_current: *one == current,
            is_default: *one == default,
        });
        Self {
            action: links::path("branches", name, path, ""),
            kind: kind.to_owned(),
            revision: plain(revision).into_owned(),
            filter: filter.to_owned(),
            listed: listed.collect(),
            unlisted: found.len().saturating_sub(MAX_LISTED),
        }
    }
}

pub(super) async fn get(
    visitor: &Visitor,
    name: &str,
    path: &[u8],
    wanted: &FileParameters,
) -> Result<Response, Problem> {
    let repository: Repository = visitor.get(&links::api(name, "")).await?;
    let is_kind = !wanted.page.is_empty() && wanted.page.bytes().all(|b| b.is_ascii_lowercase());
    let kind = if is_kind { wanted.page.as_str() } else { "tree" };
    let list = Branches::new(&repository, kind, path, &wanted.rev, &wanted.q);
    tool(visitor, &repository, wanted, "Branches and tags", &list)
}
