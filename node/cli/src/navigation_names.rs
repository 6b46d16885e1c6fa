//! Finds the definitions of a name that was given without a position.

use std::collections::BTreeSet;

use aeterna_index::search::new_query;
use aeterna_node_api::definitions::{Candidates, Definitions, prefer_types};
use aeterna_node_api::names::Name;
use aeterna_node_api::navigation::{
    Confidence, Lookup, Navigation, Place, PositionParameters, add_gap, gaps_of,
};
use aeterna_node_api::question::SearchMode;
use aeterna_node_api::report::Completeness;
use aeterna_node_api::repos::Repository;
use aeterna_node_api::search::{SearchAnswer, SearchParameters, SearchResult, Skipped};
use aeterna_query::{Qualifier, Query, SymbolKind, all_of};
use reqwest::Method;

use super::client::Client;
use super::navigation_args::PositionArgs;
use super::search::skipped_line;
use super::terminal::printable;
use super::{CommandError, program, shell_quoted};

const MAX_CHOICES: usize = 20;
/// Maximum number of pages of the search for definitions.
const MAX_PAGES: usize = 100;

/// Returns the definitions in at most `files` files, the best first, and the revision unless it is the default branch.
/// Returns `None` if the arguments have a position. Other lookups start from one definition, so they get only the
/// preferred ones.
pub(crate) async fn definitions(
    client: &Client,
    args: &PositionArgs,
    lookup: Lookup,
    files: usize,
) -> Result<Option<(Navigation, Option<String>)>, CommandError> {
    let typed = match args.position.name.as_deref() {
        Some(name) if args.position.path.is_empty() => name,
        _ if args.repo.is_some() => {
            return Err(CommandError::other("a position names its repository; remove `--repo`"));
        }
        _ => return Ok(None),
    };
    let mut rev = args.rev.clone();
    let mut repository = String::new();
    if let Some(repo) = &args.repo {
        let found: Repository = client.get(&["repos", repo], &[]).await?;
        repository = Qualifier::Repository.with(&found.name);
    }
    let filter = all_of([&Qualifier::Revision.with(rev.as_deref().unwrap_or("HEAD")), &repository]);
    let run = |term: String| search(client, new_query(term).with_filter(&filter), files);
    let mut all = Definitions::of(Name::read(typed), run).await?;
    if all.files.is_empty() && rev.is_none() {
        let query = |term: String| new_query(term).with_filter(&repository);
        let run = |term: String| search_without_default_branch(client, query(term), files);
        let others = Definitions::of(Name::read(typed), run).await?;
        if !others.files.is_empty() {
            rev = Some(only_revision(typed, &others.files)?);
            all = others;
        }
    }
    let Definitions { name, files: mut found, preferred, gaps: mut skipped, .. } = all;
    if lookup != Lookup::Definitions {
        found.truncate(preferred);
    }
    if found.len() > files {
        found.truncate(files);
        add_gap(&mut skipped, limit_reached());
    }
    if found.is_empty() {
        let command = if name.outer.is_empty() { "search" } else { "definitions" };
        let advice = format!("{} {command} {}", program(), shell_quoted(&name.name));
        eprintln!("no definition of `{typed}` was found; try `{advice}`");
    }
    let mut results: Vec<Place> = found.iter().flat_map(places).collect();
    if lookup == Lookup::Implementations {
        prefer_types(&mut results, |place| SymbolKind::from_name(place.kind.as_deref()?));
    }
    let complete = Completeness::of(&skipped).is_complete();
    let name = Some(name.name);
    Ok(Some((Navigation { name, results, complete, skipped, ..Navigation::default() }, rev)))
}

/// Keeps the files of repositories whose default branch is not indexed, which `rev:HEAD` cannot find.
async fn search_without_default_branch(
    client: &Client,
    query: Query,
    files: usize,
) -> Result<Candidates, CommandError> {
    let (mut found, gaps) = search(client, query, files).await?;
    let ids: BTreeSet<String> = found.iter().map(|file| file.repository_id.clone()).collect();
    for id in ids {
        let repository: Repository = client.get(&["repos", id.as_str()], &[]).await?;
        let default = repository.default_branch.as_deref().unwrap_or("HEAD");
        if repository.revisions.iter().any(|revision| revision.name == default) {
            found.retain(|file| file.repository_id != id);
        }
    }
    Ok((found, gaps))
}

/// Returns the revision of the files, and prints a note about it. If there are several, the error lists them.
fn only_revision(typed: &str, files: &[SearchResult]) -> Result<String, CommandError> {
    let all = files.iter().flat_map(|file| &file.branches).map(String::as_str);
    let mut names = Vec::from_iter(BTreeSet::from_iter(all));
    let cause =
        format!("`{typed}` is defined only in repositories whose default branch is not indexed");
    if let [only] = names.as_slice() {
        eprintln!("note: {cause}; using {}", printable(only.as_bytes()));
        return Ok((*only).to_owned());
    }
    if names.len() > MAX_CHOICES {
        names.truncate(MAX_CHOICES);
        names.push("…");
    }
    let names = names.join(", ");
    Err(CommandError::Other(format!("{cause}; choose a revision with `--rev`: {names}")))
}

/// Fetches pages until they have more than `files` files.
async fn search(client: &Client, query: Query, files: usize) -> Result<Candidates, CommandError> {
    let mut parameters = SearchParameters {
        q: query.to_string(),
        context: Some(0),
        mode: Some(SearchMode::Exact),
        ..SearchParameters::default()
    };
    let mut found = Vec::new();
    let mut gaps = Vec::new();
    for _ in 0..MAX_PAGES {
        let answer: SearchAnswer = client.submit(Method::POST, &["search"], &parameters).await?;
        gaps_of(&answer).for_each(|gap| add_gap(&mut gaps, gap));
        found.extend(answer.results);
        parameters.cursor = answer.next_cursor;
        if parameters.cursor.is_none() || found.len() > files {
            break;
        }
    }
    gaps.extend(parameters.cursor.map(|_| limit_reached()));
    Ok((found, gaps))
}

fn limit_reached() -> Skipped {
    Skipped::new("limitReached", "more files define this name; add its type or `--repo`")
}

fn places(result: &SearchResult) -> Vec<Place> {
    let mut places = Vec::new();
    for chunk in &result.chunks {
        for symbol in &chunk.symbols {
            let line = symbol.range.start.line;
            let text = chunk.content.lines().nth(line.saturating_sub(chunk.start.line) as usize);
            places.push(Place {
                repository: result.repository.clone(),
                revision: result.revision().to_owned(),
                other_revision: result.own_other_revision(),
                commit: result.commit.clone(),
                path: result.path.clone(),
                language: result.language.clone(),
                line,
                column: symbol.range.start.column,
                end_column: symbol.range.end.column,
                confidence: Confidence::SameName,
                is_definition: true,
                kind: Some(symbol.kind.clone()),
                container: symbol.container.clone(),
                text: text.unwrap_or_default().to_owned(),
                before: Vec::new(),
                after: Vec::new(),
            });
        }
    }
    places
}

/// Returns the position of the only definition. If there are several, the error lists them.
pub(crate) fn only_position(found: &Navigation) -> Result<PositionParameters, CommandError> {
    if let [only] = found.results.as_slice() {
        let repo = only.repository.clone();
        let path = only.path.clone();
        let line = only.line;
        let column = Some(only.column);
        return Ok(PositionParameters {
            repo,
            path,
            line,
            column,
            ..PositionParameters::default()
        });
    }
    let name = found.name.as_deref().unwrap_or_default();
    let count = found.results.len();
    let bound = if found.complete { "" } else { "at least " };
    let mut advice = "give one of these positions".to_owned();
    if found.results.windows(2).any(|two| two[0].container != two[1].container) {
        advice.push_str(&format!(", or `TYPE.{name}`"));
    }
    if found.results.windows(2).any(|two| two[0].repository != two[1].repository) {
        advice.push_str(", or add `--repo`");
    }
    let mut lines = vec![format!("`{name}` has {bound}{count} definitions; {advice}:")];
    for place in found.results.iter().take(MAX_CHOICES) {
        let Place { line, column, container, text, .. } = place;
        let position = shell_quoted(&format!("{}:{line}:{column}", place.file_name()));
        let owner = container.as_ref().map(|owner| format!("{owner}: ")).unwrap_or_default();
        lines.push(format!("  {position}  {owner}{}", text.trim()));
    }
    if count > MAX_CHOICES {
        lines.push(format!("`{} definitions` with the same name lists the others", program()));
    }
    lines.extend(found.skipped.iter().map(skipped_line));
    Err(CommandError::Other(lines.join("\n")))
}
