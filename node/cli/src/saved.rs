//! `aeterna set` and `aeterna saved`: manage and share repository sets and saved searches.

use std::collections::BTreeSet;
use std::io;

use aeterna_node_api::saved::{
    DefaultSet, RepositorySet, RepositorySets, SavedSearch, SavedSearchRequest, SavedSearches,
    SavedSummary, SetDefinition, SetRequest, Sharing,
};
use aeterna_query::{Qualifier, all_of};
use reqwest::Method;

use super::client::{Client, ClientError};
use super::output::{print_answer, print_facts, print_line};
use super::saved_args::{
    CommonCommand, DetailArgs, SavedArgs, SavedCommand, SetsArgs, SetsCommand,
};
use super::terminal::print_table;
use super::{CommandError, Exit};

const SETS: &str = "sets";
const SEARCHES: &str = "saved-searches";

pub(crate) async fn sets(args: &SetsArgs) -> Result<Exit, CommandError> {
    let client = Client::new(&args.server.server)?;
    match &args.command {
        SetsCommand::Save { name, repositories, topic, query, details } => {
            let definition = SetDefinition {
                repositories: repositories.iter().cloned().collect(),
                topics: topic.iter().cloned().collect(),
                query: query.clone().unwrap_or_default(),
            };
            let (description, shared_with) = described(details);
            let body = SetRequest { definition, description, shared_with };
            let set: RepositorySet = client.submit(Method::PUT, &[SETS, name], &body).await?;
            print_answer(details.json, set, |set| print_saved(&set.summary))
        }
        SetsCommand::Default { name } => {
            let body = DefaultSet { name: name.clone() };
            let chosen: DefaultSet = client.submit(Method::PUT, &["default-set"], &body).await?;
            print_line(&format!("your default set is {}", chosen.name))?;
            Ok(Exit::Success)
        }
        SetsCommand::Common(CommonCommand::List { json }) => {
            let list: RepositorySets = client.get(&[SETS], &[]).await?;
            print_answer(*json, &list, print_sets)
        }
        SetsCommand::Common(CommonCommand::Show { name, json }) => {
            let set: RepositorySet = client.get(&[SETS, name], &[]).await?;
            print_answer(*json, set, print_set)
        }
        SetsCommand::Common(CommonCommand::Delete { name }) => delete(&client, SETS, name).await,
    }
}

pub(crate) async fn searches(args: &SavedArgs) -> Result<Exit, CommandError> {
    let client = Client::new(&args.server.server)?;
    match &args.command {
        SavedCommand::Save { name, query, details } => {
            let (description, shared_with) = described(details);
            let body = SavedSearchRequest { query: query.clone(), description, shared_with };
            let search: SavedSearch = client.submit(Method::PUT, &[SEARCHES, name], &body).await?;
            print_answer(details.json, search, |search| print_saved(&search.summary))
        }
        SavedCommand::Common(CommonCommand::List { json }) => {
            let list: SavedSearches = client.get(&[SEARCHES], &[]).await?;
            print_answer(*json, &list, print_searches)
        }
        SavedCommand::Common(CommonCommand::Show { name, json }) => {
            let search = find_search(&client, name).await?;
            print_answer(*json, search, |one| {
                print_details(&one.summary, vec![("query", one.query)])
            })
        }
        SavedCommand::Common(CommonCommand::Delete { name }) => {
            delete(&client, SEARCHES, name).await
        }
    }
}

pub(crate) async fn find_search(client: &Client, name: &str) -> Result<SavedSearch, ClientError> {
    client.get(&[SEARCHES, name], &[]).await
}

async fn delete(client: &Client, list: &str, name: &str) -> Result<Exit, CommandError> {
    client.delete(&[list, name]).await?;
    print_line(&format!("deleted {name}"))?;
    Ok(Exit::Success)
}

fn described(details: &DetailArgs) -> (String, Sharing) {
    let sharing = Sharing {
        everyone: details.share_everyone,
        people: details.share.iter().cloned().collect(),
        groups: details.share_group.iter().cloned().collect(),
    };
    (details.description.clone().unwrap_or_default(), sharing)
}

fn print_saved(summary: &SavedSummary) -> io::Result<()> {
    print_line(&format!("saved {}, shared with {}", summary.full_name(), summary.audience()))
}

fn row(summary: &SavedSummary, own: &str) -> [String; 5] {
    let SavedSummary { reference, owner, description, .. } = summary;
    [reference.as_str(), owner, &summary.audience(), own, description].map(str::to_owned)
}

fn print_sets(list: &RepositorySets) -> io::Result<()> {
    let rows = list.sets.iter().map(|set| {
        let is_default = list.default_set == Some(set.summary.full_name());
        row(&set.summary, if is_default { "yes" } else { "no" })
    });
    print_table(["NAME", "OWNER", "SHARED WITH", "DEFAULT", "DESCRIPTION"], rows.collect())
}

fn print_searches(list: &SavedSearches) -> io::Result<()> {
    let rows = list.searches.iter().map(|search| row(&search.summary, &search.query));
    print_table(["NAME", "OWNER", "SHARED WITH", "QUERY", "DESCRIPTION"], rows.collect())
}

fn print_set(set: RepositorySet) -> io::Result<()> {
    let joined = |names: BTreeSet<String>| Vec::from_iter(names).join(" ");
    let SetDefinition { repositories, topics, query } = set.definition.unwrap_or_default();
    let members =
        all_of([Qualifier::Type.with("repo"), Qualifier::Set.unquoted(&set.summary.reference)]);
    let members = format!("aeterna search '{members}'");
    let lines = vec![
        ("repositories", joined(repositories)),
        ("topics", joined(topics)),
        ("query", query),
        ("list members", members),
    ];
    print_details(&set.summary, lines)
}

fn print_details(summary: &SavedSummary, own: Vec<(&str, String)>) -> io::Result<()> {
    let common = [
        ("name", summary.full_name()),
        ("description", summary.description.clone()),
        ("shared with", summary.audience()),
        ("updated", summary.updated_at.clone()),
    ];
    let lines = common.into_iter().chain(own).filter(|(_, value)| !value.is_empty());
    print_facts(lines.map(|(label, value)| (label, Some(value))))
}
