//! Query syntax that the previous release does not support. Empty this list after each release.

use aeterna_node_service::cluster::{Cluster, Release};
use aeterna_query::{PatternType, Qualifier, Query};

/// Names a part of the query that is new in this release.
fn new_term(query: &Query) -> Option<&'static str> {
    let word = query.without(Qualifier::PatternType, PatternType::Word.as_str());
    word.map(|_| "`patterntype:word`").or_else(|| new_package_name(query))
}

/// The previous release takes these for the name of a package that nobody uses, and gives an all-clear.
fn new_package_name(query: &Query) -> Option<&'static str> {
    let tokens = query.searches_dependencies().then(|| query.tokens())?;
    let has = |start: &str| {
        let mut names = tokens.iter().filter(|token| token.qualifier.is_none());
        names.any(|name| name.value.to_ascii_lowercase().starts_with(start))
    };
    has("pkg:").then_some("`pkg:`").or(has("*/").then_some("`*/`"))
}

/// Returns whether a node of this release supports the query, as its sender or as its receiver.
pub(super) fn can_answer(release: Release, query: &Query) -> bool {
    match release {
        Release::Current => true,
        Release::Previous => new_package_name(query).is_none(),
        Release::Unsupported => false,
    }
}

/// Returns the reason why a member of the cluster cannot read a query, if there is one.
#[doc(hidden)]
pub fn refusal_by_earlier_release(cluster: &Cluster, query: &Query) -> Option<String> {
    let (term, map) = (new_term(query)?, cluster.map());
    let node = map.members().keys().find(|node| cluster.release_of(node) != Release::Current)?;
    Some(format!("{node} runs an earlier release, which does not know {term}; upgrade it first"))
}

#[cfg(test)]
mod tests {
    use aeterna_index::search::new_query;

    use super::*;

    #[test]
    fn the_previous_release_is_not_asked_for_new_forms_of_names() {
        for (text, is_known) in [
            ("pkg:npm/a", true),
            ("type:dependency lodash@<4", true),
            ("type:dependency b OR PKG:npm/a", false),
            ("type:dependency \"*/core\"", false),
        ] {
            let query = new_query(text);
            assert_eq!(can_answer(Release::Previous, &query), is_known, "{text}");
            assert_eq!(new_term(&query).is_none(), is_known, "{text}");
            assert!(can_answer(Release::Current, &query));
        }
    }
}
