//! Decides what a `path:` means for submodules in a query without `submodules:`.

use aeterna_index::search::{Gitlinks, SubmoduleStep};
use aeterna_node_http::problem::Problem;
use aeterna_query::tree::{Filter, Matcher, Node, Scope};
use aeterna_query::{Condition, ConditionOn, Qualifier, Query};

use super::may_lead_into_submodule;
use crate::request::Request;
use crate::run::Search;

/// Characters that end the plain start of a glob or a regular expression.
const WILDCARDS: [char; 9] = ['*', '?', '{', '[', '(', '|', '\\', '^', '$'];
/// Maximum number of `path:` terms of an alert that are tested; each takes up to three searches.
const MAX_TESTED_PATHS: usize = 8;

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
            if values.contains(&Some(decisive)) {
                Some(decisive)
            } else {
                (!values.contains(&None)).then_some(!decisive)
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

/// Returns a path, or its folders before the first wildcard. Returns `None` for a rooted path, and for one like `*.pem`,
/// which names no folder and so is meant for future files anywhere.
fn plain_start(path: &str) -> Option<&str> {
    let start = match path.split_once(WILDCARDS) {
        Some((plain, _)) => plain.trim_end_matches(|c: char| c != '/'),
        None => path,
    };
    (start.contains('/') && !start.starts_with('/')).then_some(start)
}

impl Search<'_> {
    /// Returns the reason and a remedy if a `path:` selects only files of submodules.
    pub fn only_submodules(&self) -> Result<Option<String>, Problem> {
        let query = self.request.query();
        let paths = query.conditions().into_iter().filter(|one| one.on == ConditionOn::Path);
        for path in paths.take(MAX_TESTED_PATHS) {
            if let Some(reason) = self.only_submodules_at(&query, &path)? {
                return Ok(Some(reason));
            }
        }
        Ok(None)
    }

    fn only_submodules_at(
        &self,
        query: &Query,
        condition: &Condition,
    ) -> Result<Option<String>, Problem> {
        const REMEDY: &str = "name the submodule's own repository in `repo:`";
        let first_file = |query: Query| self.collect(&self.probe(query, 1).with_chunks(false));
        let scope = query.for_text(&query.repository_scope());
        let path = query.only(condition);
        let files = scope.with_filter(path.text());
        let root = &path.tree()?.root;
        let listed = self.collect(&listing(*self, files.clone()))?.1.submodules.listed;
        if may_lead_into_submodule(query)
            && let Some(name) = first_listed(&listed, |folder| spells(root, &folder.to_lowercase()))
        {
            // A submodule's own entry has a path, but no content.
            let (own, _) = first_file(files.with_filter(&Qualifier::Content.matching(".")))?;
            return Ok(own
                .is_empty()
                .then(|| format!("`path:` leads into the submodule {name}; {REMEDY}")));
        }
        // A query for all repositories also watches those of the submodules.
        let means_parent = query.names_repositories() || first_listed(&listed, |_| true).is_some();
        if !means_parent {
            return Ok(None);
        }
        let Some(start) = plain_start(&condition.value) else { return Ok(None) };
        let own = scope.with_filter(&Qualifier::Path.with(start));
        let (own, outcome) = first_file(own.with_option(Qualifier::Submodules, "no"))?;
        if !own.is_empty() || !outcome.complete {
            return Ok(None);
        }
        // During an upgrade, a cluster may refuse to search submodules.
        let Ok((mounted, _)) = first_file(files.with_option(Qualifier::Submodules, "yes")) else {
            return Ok(None);
        };
        Ok(mounted.first().map(|file| {
            format!(
                "`path:` selects only files of submodules, such as {}:{}; {REMEDY}, or watch for new files of the \
                 parent with a glob that starts with `**/`",
                file.repository, file.path
            )
        }))
    }
}
