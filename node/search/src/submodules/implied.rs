//! Decides what a `path:` means for submodules in a query without `submodules:`.

use aeterna_index::search::{Gitlinks, SubmoduleStep};
use aeterna_node_request::problem::Problem;
use aeterna_node_request::search::Request;
use aeterna_query::tree::{Filter, Matcher, Node, Scope};
use aeterna_query::{ConditionOn, Qualifier, Query};

use super::may_lead_into_submodule;
use crate::run::Search;

/// Returns whether a query wants the files of the repository `name` in a parent's `folder`. Otherwise it finds them in
/// their own repository, and each parent would only repeat them.
pub(super) fn asks_for_parent(query: &Query, folder: &str, name: &str) -> bool {
    let Ok(tree) = query.tree() else { return false };
    query.submodules() == Some(true)
        || spells(&tree.root, &folder.to_lowercase())
        || query.names_repositories() && selects(&tree.root, name) == Some(false)
}

/// Returns whether a `path:` that is not negated contains a folder's whole path.
fn spells(node: &Node, folder: &str) -> bool {
    match node {
        Node::And(all) | Node::Or(all) => all.iter().any(|one| spells(one, folder)),
        Node::Pattern(pattern) if pattern.scope == Scope::Path => {
            let (Matcher::Literal(text) | Matcher::Regex(text)) = &pattern.matcher;
            text.replace('\\', "").to_lowercase().contains(folder)
        }
        _ => false,
    }
}

/// Returns `None` if the name of a repository does not decide whether it has results.
fn selects(node: &Node, name: &str) -> Option<bool> {
    match node {
        Node::And(all) | Node::Or(all) => {
            let decisive = matches!(node, Node::Or(_));
            let values = Vec::from_iter(all.iter().map(|one| selects(one, name)));
            match values.contains(&Some(decisive)) {
                true => Some(decisive),
                false => (!values.contains(&None)).then_some(!decisive),
            }
        }
        Node::Not(inner) => selects(inner, name).map(|is_selected| !is_selected),
        Node::Filter(Filter::Repository(wanted)) => {
            Some(wanted.for_repositories().ok()?.is_match(name))
        }
        Node::Filter(Filter::Organisation(wanted)) => {
            Some(name.split('/').next()?.eq_ignore_ascii_case(wanted))
        }
        _ => None,
    }
}

/// Returns a probe that lists the submodules of a query instead of searching.
pub(crate) fn listing(search: Search<'_>, query: Query) -> Request {
    search.probe(query, 1).with_submodules(SubmoduleStep::List, Vec::new())
}

/// Names the first submodule whose folder passes a test, as `parent:folder`.
pub(crate) fn first_listed(all: &[Gitlinks], passes: impl Fn(&str) -> bool) -> Option<String> {
    let name = |one: &Gitlinks| {
        let (folder, ..) = one.links.iter().find(|link| passes(&link.0))?;
        Some(format!("{}:{folder}", one.parent.info.name))
    };
    all.iter().filter_map(name).min()
}

impl Search<'_> {
    /// Returns a submodule whose folder a `path:` contains, if that `path:` selects no other file.
    pub fn only_submodule(&self) -> Result<Option<String>, Problem> {
        let query = self.request.query();
        let conditions = query.conditions();
        if !may_lead_into_submodule(&query)
            || conditions.iter().all(|one| one.on != ConditionOn::Path)
        {
            return Ok(None);
        }
        let (_, outcome) = self.collect(&listing(*self, query.clone()))?;
        for condition in conditions.iter().filter(|one| one.on == ConditionOn::Path) {
            let path = query.only(condition);
            let root = &path.tree()?.root;
            let is_spelled = |folder: &str| spells(root, &folder.to_lowercase());
            let Some(name) = first_listed(&outcome.submodules.listed, is_spelled) else { continue };
            // A submodule's own entry has a path, but no content.
            let own = query
                .for_text(&query.repository_scope())
                .with_filter(path.text())
                .with_filter(&Qualifier::Content.matching("."));
            let (files, _) = self.collect(&self.probe(own, 1).with_chunks(false))?;
            return Ok(files.is_empty().then_some(name));
        }
        Ok(None)
    }
}
