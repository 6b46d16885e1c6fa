//! Finds the definitions of a name that was given without a position.

use aeterna_index::search::new_query;
use aeterna_index::symbols::package::components;
use aeterna_node_api::navigation::{
    Confidence, Navigation, Place, PositionParameters, add_gap, gaps_of,
};
use aeterna_node_api::qualified::QualifiedName;
use aeterna_node_api::question::SearchMode;
use aeterna_node_api::repos::Repository;
use aeterna_node_api::search::{SearchAnswer, SearchParameters, SearchResult, Skipped};
use aeterna_query::regex::escaped;
use aeterna_query::{Qualifier, Query};
use reqwest::Method;

use super::client::Client;
use super::navigation_args::PositionArgs;
use super::search::skipped_line;
use super::{CommandError, program, shell_quoted};

const MAX_CHOICES: usize = 20;
/// Maximum number of pages of the search for definitions.
const MAX_PAGES: usize = 100;

/// Returns the definitions in at most `files` files, the best first, or `None` if the arguments have a position.
pub async fn definitions(
    client: &Client,
    args: &PositionArgs,
    files: u32,
) -> Result<Option<Navigation>, CommandError> {
    let Some(typed) = args.position.name.as_deref().filter(|_| args.position.path.is_empty())
    else {
        return match args.repo {
            Some(_) => Err(CommandError::other("a position names its repository; remove `--repo`")),
            None => Ok(None),
        };
    };
    let qualified = QualifiedName::in_query(&new_query(typed));
    let name = qualified.as_ref().map_or(typed, |qualified| qualified.name.as_str());
    let symbol = match &qualified {
        Some(qualified) => {
            Qualifier::Symbol.unquoted(&format!("{}.{name}", qualified.outer.join(".")))
        }
        None => Qualifier::Symbol.matching(&format!("^{}$", escaped(name))),
    };
    let mut query = new_query(symbol)
        .with_filter(&Qualifier::Revision.with(args.rev.as_deref().unwrap_or("HEAD")))
        .with_option(Qualifier::Case, "yes");
    if let Some(repo) = &args.repo {
        let found: Repository =
            client.json(client.request(Method::GET, &["api", "v1", "repos", repo])).await?;
        query = query.with_filter(&Qualifier::Repository.with(&found.name));
    }
    let found = search(client, &query, name, files).await?;
    if found.results.is_empty() {
        let command = if qualified.is_some() { "definitions" } else { "search" };
        let advice = format!("{} {command} {}", program(), shell_quoted(name));
        eprintln!("no definition of `{typed}` was found; try `{advice}`");
    }
    Ok(Some(found))
}

async fn search(
    client: &Client,
    query: &Query,
    name: &str,
    mut files: u32,
) -> Result<Navigation, CommandError> {
    let mut parameters = SearchParameters {
        q: query.to_string(),
        context: Some(0),
        mode: Some(SearchMode::Exact),
        ..SearchParameters::default()
    };
    let mut found = Navigation { name: Some(name.to_owned()), ..Navigation::default() };
    'pages: for _ in 0..MAX_PAGES {
        let request = client.request(Method::POST, &["api", "v1", "search"]).json(&parameters);
        let answer: SearchAnswer = client.json(request).await?;
        gaps_of(&answer).for_each(|gap| add_gap(&mut found.skipped, gap));
        for places in answer.results.iter().map(|result| places(result, name)) {
            let Some(left) = files.checked_sub(u32::from(!places.is_empty())) else { break 'pages };
            files = left;
            found.results.extend(places);
        }
        parameters.cursor = answer.next_cursor;
        if parameters.cursor.is_none() {
            return Ok(Navigation { complete: found.skipped.is_empty(), ..found });
        }
    }
    found.skipped.push(Skipped {
        reason: "limitReached".to_owned(),
        message: "more files define this name; add its type or `--repo`".to_owned(),
        items: Vec::new(),
        repositories: None,
    });
    Ok(found)
}

/// Returns the definitions in a file. The `impl` blocks and constructors of a type are not counted beside it.
fn places(result: &SearchResult, name: &str) -> Vec<Place> {
    let mut places = Vec::new();
    for chunk in &result.chunks {
        for symbol in chunk.symbols.iter().filter(|one| one.name == name && one.kind != "impl") {
            let line = symbol.range.start.line;
            let text = chunk.content.lines().nth(line.saturating_sub(chunk.start.line) as usize);
            places.push(Place {
                repository: result.repository.clone(),
                revision: result.branches.first().unwrap_or(&result.commit).clone(),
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
    let is_constructor = |place: &Place| {
        place.container.as_deref().and_then(|path| components(path).pop()).as_deref() == Some(name)
    };
    if !places.iter().all(is_constructor) {
        places.retain(|place| !is_constructor(place));
    }
    places
}

/// Returns the position of the only definition. If there are several, the error lists them.
pub fn only_position(found: &Navigation) -> Result<PositionParameters, CommandError> {
    if let [only] = found.results.as_slice() {
        let (repo, path) = (only.repository.clone(), only.path.clone());
        let (line, column) = (only.line, Some(only.column));
        return Ok(PositionParameters {
            repo,
            path,
            line,
            column,
            ..PositionParameters::default()
        });
    }
    let (name, count) = (found.name.as_deref().unwrap_or_default(), found.results.len());
    let bound = if found.complete { "" } else { "at least " };
    let mut advice = "give one of these positions".to_owned();
    if found.results.windows(2).any(|two| two[0].container != two[1].container) {
        advice.push_str(&format!(", or `TYPE.{name}`"));
    }
    if found.results.windows(2).any(|two| two[0].repository != two[1].repository) {
        advice.push_str(", or add `--repo`");
    }
    let mut lines = vec![format!("`{name}` has {bound}{count} definitions; {advice}:")];
    for Place { repository, path, line, column, container, text, .. } in
        found.results.iter().take(MAX_CHOICES)
    {
        let position = shell_quoted(&format!("{repository}:{path}:{line}:{column}"));
        let owner = container.as_ref().map(|owner| format!("{owner}: ")).unwrap_or_default();
        lines.push(format!("  {position}  {owner}{}", text.trim()));
    }
    if count > MAX_CHOICES {
        lines.push(format!("`{} definitions` with the same name lists the others", program()));
    }
    lines.extend(found.skipped.iter().map(skipped_line));
    Err(CommandError::Other(lines.join("\n")))
}
