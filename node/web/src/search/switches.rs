//! Links above the results that toggle common qualifiers in the query, or its order.

use aeterna_index::search::Intent;
use aeterna_query::{About, Qualifier, Query};

use crate::links;

pub(crate) struct Switch {
    pub name: &'static str,
    pub link: String,
    pub is_on: bool,
}

impl Switch {
    /// `off` is the query without the switch's term, if it has that term. `on` returns the query with the term, if that
    /// can be added.
    fn new(
        name: &'static str,
        off: Option<Query>,
        on: impl FnOnce() -> Option<Query>,
    ) -> Option<Self> {
        let is_on = off.is_some();
        let query = off.or_else(on)?;
        Some(Self { name, link: links::in_order(links::search(query.text()), &query), is_on })
    }
}

pub(crate) fn switches(query: &Query) -> Vec<Switch> {
    if query.about() != About::Code || Intent::from(query) == Intent::Question {
        return Vec::new();
    }
    let tests = Switch::new("No tests", query.without_negated(Qualifier::Is, "test"), || {
        Some(query.excluding(&Qualifier::Is.with("test")))
    });
    let newest = query.is_oldest_first().then(|| query.clone().with_oldest_first(false));
    let oldest = Switch::new("Oldest first", newest, || {
        let lists_commits = query.history_kind().is_some() && !query.has(Qualifier::Select);
        lists_commits.then(|| query.clone().with_oldest_first(true))
    });
    [tests, oldest].into_iter().flatten().collect()
}
