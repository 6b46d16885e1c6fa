//! Result counts by repository, language, author and month, as links that narrow the query.

use aeterna_index::TicketKind;
use aeterna_index::query::About;
use aeterna_index::search::about;
use askama::Template;

use super::query::{Narrowed, filter, filters};
use super::{filters, links, text};
use crate::api::search::{Count, FacetValue, Relation, SearchAnswer};

/// Number of values that are visible before the list is unfolded.
const SHOWN: usize = 8;
/// Maximum number of values in a list.
const MAX_LISTED: usize = 200;

pub struct Facet {
    name: &'static str,
    values: Vec<Value>,
    more: Vec<Value>,
    /// Link to all repositories of the results, if not all are listed.
    all: Option<String>,
}

struct Value {
    name: String,
    count: String,
    link: String,
}

#[derive(Template)]
#[template(path = "facets.html")]
pub struct Facets {
    /// `None` if the query searches for no text.
    matches: Option<String>,
    documents: String,
    facets: Vec<Facet>,
}

impl Facets {
    /// `answer` must count all results. `states` has the counts by state, and `others` the counts
    /// and queries for other kinds of documents.
    pub fn new(
        query: &str,
        answer: SearchAnswer,
        states: Vec<(&'static str, Count)>,
        others: Vec<(About, String, Count)>,
    ) -> Self {
        let stats = &answer.stats;
        let (one, several) = documents_of(about(query));
        let documents = text::counted(stats.document_count, one, several);
        let matches = (stats.match_count.value > 0)
            .then(|| text::counted(stats.match_count, "match", "matches"));
        let other = |(kind, query, count): (About, String, Count)| Value {
            name: documents_of(kind).1.to_owned(),
            count: text::counted(count, "", "").trim_end().to_owned(),
            link: links::search(&query),
        };
        let others: Vec<Value> = others.into_iter().map(other).collect();
        let others = (!others.is_empty()).then(|| Facet {
            name: if about(query) == About::Any { "Kind" } else { "Also found" },
            values: others,
            more: Vec::new(),
            all: None,
        });
        // No filter can narrow a search for accounts.
        let Some(facets) = answer.facets.filter(|_| !about(query).is_of_accounts()) else {
            return Self { matches, documents, facets: others.into_iter().collect() };
        };
        let (narrowed, given) = (Narrowed::new(query), filters(query));
        let state = |(state, count): (&str, Count)| Value {
            name: state.to_owned(),
            count: text::counted(count, "", "").trim_end().to_owned(),
            link: links::search(&narrowed.with(&filter("state", state))),
        };
        let states: Vec<Value> = states.into_iter().map(state).collect();
        let states = (states.len() > 1).then(|| Facet {
            name: "State",
            values: states,
            more: Vec::new(),
            all: None,
        });
        let all = (facets.repository.len() > MAX_LISTED)
            .then(|| links::search(&narrowed.with("select:repo")));
        let (by, authors) = match about(query) {
            About::Code | About::Any => ("Last changed by", facets.author),
            About::Tickets(TicketKind::WikiPage) => ("Last changed by", logins(facets.author)),
            About::Tickets(_) => ("Made by", logins(facets.author)),
        };
        let lists = [
            ("Repository", "repo", facets.repository, all),
            ("Language", "lang", facets.language, None),
            ("Topic", "topic", facets.topic, None),
            (by, "author", authors, None),
            ("Last changed in", "updated", facets.updated, None),
        ];
        let facets = lists.into_iter().filter_map(|(name, qualifier, values, all)| {
            let is_given = given.iter().any(|one| one.text.starts_with(&format!("{qualifier}:")));
            // A single value that the query already contains cannot narrow it further.
            if values.is_empty() || values.len() == 1 && is_given {
                return None;
            }
            let value = |value: FacetValue| Value {
                link: links::search(&narrowed.with(&filter(qualifier, &value.value))),
                count: counted(value.count, facets.relation),
                name: value.value,
            };
            let mut values: Vec<Value> = values.into_iter().take(MAX_LISTED).map(value).collect();
            let more = values.split_off(values.len().min(SHOWN));
            Some(Facet { name, values, more, all })
        });
        let facets = others.into_iter().chain(states).chain(facets).collect();
        Self { matches, documents, facets }
    }
}

/// Removes the addresses from authors, which leaves their login names on the forge.
fn logins(authors: Vec<FacetValue>) -> Vec<FacetValue> {
    let login = |author: FacetValue| {
        let name = author.value.split_once(" <").map_or(&*author.value, |(name, _)| name);
        FacetValue { value: name.to_owned(), ..author }
    };
    authors.into_iter().map(login).collect()
}

/// Returns the singular and the plural name of a kind of document.
pub fn documents_of(about: About) -> (&'static str, &'static str) {
    match about {
        About::Code => ("file", "files"),
        About::Any => ("result", "results"),
        About::Tickets(kind) => kind.names(),
    }
}

fn counted(value: u64, relation: Relation) -> String {
    text::counted(Count { value, relation }, "", "").trim_end().to_owned()
}
