//! The pages with saved searches and repository sets.

use std::collections::BTreeSet;

use aeterna_node_api::saved::{
    DefaultSet, RepositorySet, RepositorySets, SavedSearch, SavedSearchRequest, SavedSearches,
    SavedSummary, SetDefinition, SetRequest, Sharing,
};
use aeterna_node_http::extract::Parameters;
use aeterna_node_http::problem::Problem;
use aeterna_query::Qualifier;
use askama::Template;
use axum::http::Method;
use axum::response::{IntoResponse, Redirect, Response};
use serde::Deserialize;
use serde::de::IgnoredAny;

use crate::draft::Draft;
use crate::forms::Confirmation;
use crate::frame::{Form, entries_of};
use crate::links;
use crate::visitor::Visitor;

/// The URLs and labels that differ between sets and saved searches.
#[derive(Clone, Copy)]
struct Kind {
    page: &'static str,
    api: &'static str,
    title: &'static str,
    noun: &'static str,
    is_set: bool,
}

const SEARCHES: Kind = Kind {
    page: "/saved",
    api: "/api/v1/saved-searches",
    title: "Saved searches",
    noun: "saved search",
    is_set: false,
};
const SETS: Kind = Kind {
    page: "/sets",
    api: "/api/v1/sets",
    title: "Repository sets",
    noun: "set",
    is_set: true,
};

impl Kind {
    fn item(self, name: &str) -> String {
        format!("{}/{}", self.api, links::value(name))
    }

    fn back(self) -> Response {
        Redirect::to(self.page).into_response()
    }
}

pub(crate) struct Entry {
    pub summary: SavedSummary,
    /// The saved query, or the term that selects the set.
    pub query: String,
    /// Link to the search's results, or to the set's members.
    pub link: String,
    is_default: bool,
}

pub(crate) async fn saved_searches(visitor: &Visitor) -> Result<Vec<Entry>, Problem> {
    let list: SavedSearches = visitor.get(SEARCHES.api).await?;
    let entry = |SavedSearch { summary, query }: SavedSearch| Entry {
        summary,
        link: links::search(&query),
        query,
        is_default: false,
    };
    Ok(list.searches.into_iter().map(entry).collect())
}

/// Returns the visitor's sets, and the full name of the default set.
pub(crate) async fn repository_sets(
    visitor: &Visitor,
) -> Result<(Vec<Entry>, Option<String>), Problem> {
    let RepositorySets { sets, default_set } = visitor.get(SETS.api).await?;
    let entry = |RepositorySet { summary, .. }: RepositorySet| {
        let query = Qualifier::Set.with(&summary.reference);
        let is_default = default_set == Some(summary.full_name());
        Entry { summary, link: links::repositories_with(&query), query, is_default }
    };
    let entries = sets.into_iter().map(entry).collect();
    Ok((entries, default_set))
}

#[derive(Template)]
#[template(path = "saved.html")]
struct ListPage {
    kind: Kind,
    entries: Vec<Entry>,
    default_set: Option<String>,
    has_sign_in: bool,
}

fn list(
    visitor: &Visitor,
    kind: Kind,
    entries: Vec<Entry>,
    default_set: Option<String>,
) -> Result<Response, Problem> {
    let shown = ListPage { kind, entries, default_set, has_sign_in: visitor.has_sign_in() };
    visitor.frame(kind.title).at(SEARCHES.page).send(&shown)
}

pub(crate) async fn list_searches(visitor: Visitor) -> Result<Response, Problem> {
    list(&visitor, SEARCHES, saved_searches(&visitor).await?, None)
}

pub(crate) async fn list_sets(visitor: Visitor) -> Result<Response, Problem> {
    let (entries, default_set) = repository_sets(&visitor).await?;
    list(&visitor, SETS, entries, default_set)
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Fields {
    name: String,
    /// Whether the form changes an existing item.
    replace: bool,
    description: String,
    query: String,
    repositories: String,
    topics: String,
    everyone: bool,
    people: String,
    groups: String,
}

fn joined(names: BTreeSet<String>, separator: &str) -> String {
    Vec::from_iter(names).join(separator)
}

impl Fields {
    fn of(summary: SavedSummary, query: String) -> Self {
        let Sharing { everyone, people, groups } = summary.shared_with.unwrap_or_default();
        Self {
            replace: true,
            description: summary.description,
            query,
            everyone,
            people: joined(people, ", "),
            groups: joined(groups, ", "),
            ..Self::default()
        }
    }

    fn sharing(&self) -> Sharing {
        Sharing {
            everyone: self.everyone,
            people: entries_of(&self.people, &[',']),
            groups: entries_of(&self.groups, &[',']),
        }
    }
}

#[derive(Template)]
#[template(path = "saved_form.html")]
struct FormPage {
    kind: Kind,
    fields: Fields,
    draft: Draft,
    has_sign_in: bool,
}

fn form(visitor: &Visitor, kind: Kind, fields: Fields, draft: Draft) -> Result<Response, Problem> {
    let shown = FormPage { kind, fields, draft, has_sign_in: visitor.has_sign_in() };
    visitor.frame(kind.title).at(SEARCHES.page).with_status(shown.draft.status()).send(&shown)
}

#[derive(Deserialize)]
pub(crate) struct NewSearch {
    #[serde(default)]
    q: String,
}

pub(crate) async fn new_search(
    visitor: Visitor,
    Parameters(NewSearch { q }): Parameters<NewSearch>,
) -> Result<Response, Problem> {
    form(&visitor, SEARCHES, Fields { query: q, ..Fields::default() }, Draft::default())
}

pub(crate) async fn new_set(visitor: Visitor) -> Result<Response, Problem> {
    form(&visitor, SETS, Fields::default(), Draft::default())
}

#[derive(Deserialize)]
pub(crate) struct Named {
    name: String,
}

pub(crate) async fn edit_search(
    visitor: Visitor,
    Parameters(Named { name }): Parameters<Named>,
) -> Result<Response, Problem> {
    let SavedSearch { summary, query } = visitor.get(&SEARCHES.item(&name)).await?;
    form(&visitor, SEARCHES, Fields { name, ..Fields::of(summary, query) }, Draft::default())
}

pub(crate) async fn edit_set(
    visitor: Visitor,
    Parameters(Named { name }): Parameters<Named>,
) -> Result<Response, Problem> {
    let RepositorySet { summary, definition } = visitor.get(&SETS.item(&name)).await?;
    let SetDefinition { repositories, topics, query } = definition.unwrap_or_default();
    let repositories = joined(repositories, "\n");
    let topics = joined(topics, ", ");
    let fields = Fields { name, repositories, topics, ..Fields::of(summary, query) };
    form(&visitor, SETS, fields, Draft::default())
}

/// Saves an item, or shows the form again with the error.
async fn save(
    visitor: &Visitor,
    kind: Kind,
    fields: Fields,
    body: &(impl serde::Serialize + Sync),
) -> Result<Response, Problem> {
    let name = fields.name.trim();
    let saved: Result<IgnoredAny, Problem> = if name.is_empty() {
        Err(Problem::parameter("name", "a name is required"))
    } else {
        visitor.put(&format!("{}?replace={}", kind.item(name), fields.replace), body).await
    };
    let Err(problem) = saved else { return Ok(kind.back()) };
    let names = ["name", "description", "query", "repositories", "topics"];
    form(visitor, kind, fields, Draft::refused(problem, &names.map(|name| (name, "")))?)
}

pub(crate) async fn save_search(
    visitor: Visitor,
    Form(fields): Form<Fields>,
) -> Result<Response, Problem> {
    let query = fields.query.clone();
    let description = fields.description.clone();
    let body = SavedSearchRequest { query, description, shared_with: fields.sharing() };
    save(&visitor, SEARCHES, fields, &body).await
}

pub(crate) async fn save_set(
    visitor: Visitor,
    Form(fields): Form<Fields>,
) -> Result<Response, Problem> {
    let definition = SetDefinition {
        repositories: fields.repositories.split_whitespace().map(str::to_owned).collect(),
        topics: entries_of(&fields.topics, &[',']),
        query: fields.query.clone(),
    };
    let description = fields.description.clone();
    let body = SetRequest { definition, description, shared_with: fields.sharing() };
    save(&visitor, SETS, fields, &body).await
}

/// Asks whether to delete an item.
fn confirm(
    visitor: &Visitor,
    kind: Kind,
    summary: &SavedSummary,
    name: String,
    consequence: String,
) -> Result<Response, Problem> {
    let mut consequences = vec![consequence];
    if summary.shared_with.as_ref().is_some_and(|sharing| *sharing != Sharing::default()) {
        let audience = summary.audience();
        consequences.push(format!("Those with whom it is shared lose it too: {audience}."));
    }
    let confirmation = Confirmation {
        question: format!("Delete the {} {}?", kind.noun, summary.name),
        consequences,
        button: format!("Delete the {}", kind.noun),
        action: format!("{}/delete", kind.page),
        field: Some(("name", name)),
        back: kind.page.to_owned(),
        ..Confirmation::default()
    };
    confirmation.send(visitor, SEARCHES.page)
}

pub(crate) async fn confirm_search(
    visitor: Visitor,
    Parameters(Named { name }): Parameters<Named>,
) -> Result<Response, Problem> {
    let SavedSearch { summary, query } = visitor.get(&SEARCHES.item(&name)).await?;
    confirm(&visitor, SEARCHES, &summary, name, format!("Its query is deleted: {query}"))
}

pub(crate) async fn confirm_set(
    visitor: Visitor,
    Parameters(Named { name }): Parameters<Named>,
) -> Result<Response, Problem> {
    let RepositorySet { summary, .. } = visitor.get(&SETS.item(&name)).await?;
    let consequence = "Queries, saved searches and alerts that name it stop working. People who have it as their \
                       default set search all repositories again.";
    confirm(&visitor, SETS, &summary, name, consequence.to_owned())
}

pub(crate) async fn delete_search(
    visitor: Visitor,
    Form(form): Form<Named>,
) -> Result<Response, Problem> {
    visitor.act(Method::DELETE, &SEARCHES.item(&form.name)).await.map(|()| SEARCHES.back())
}

pub(crate) async fn delete_set(
    visitor: Visitor,
    Form(form): Form<Named>,
) -> Result<Response, Problem> {
    visitor.act(Method::DELETE, &SETS.item(&form.name)).await.map(|()| SETS.back())
}

pub(crate) async fn make_default(
    visitor: Visitor,
    Form(form): Form<Named>,
) -> Result<Response, Problem> {
    let _: DefaultSet = visitor.put("/api/v1/default-set", &DefaultSet { name: form.name }).await?;
    Ok(SETS.back())
}
