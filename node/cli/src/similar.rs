//! Suggests a similar name for a repository that does not exist.

use aeterna_node_api::repos::RepositoryList;
use aeterna_node_api::similar::nearest_repository;
use reqwest::Method;

use super::CommandError;
use super::client::{Client, ClientError};

const NOT_FOUND: &str = "repository-not-found";
/// Maximum number of names requested from the server.
const MAX_NAMES: &str = "1000";

/// Adds a suggestion to a not-found error. The server lists only repositories that the caller may find.
pub async fn with_similar(client: &Client, typed: &str, error: CommandError) -> CommandError {
    match &error {
        CommandError::Client(ClientError::Problem(problem)) if problem.code == NOT_FOUND => {}
        _ => return error,
    }
    let request =
        client.request(Method::GET, &["api", "v1", "repos"]).query(&[("limit", MAX_NAMES)]);
    let Ok(list) = client.json::<RepositoryList>(request).await else { return error };
    let names: Vec<String> = list.repositories.into_iter().map(|one| one.name).collect();
    let hint = match nearest_repository(typed, &names) {
        Some(name) => format!("did you mean `{name}`?"),
        None => "`aeterna repo list` lists all".to_owned(),
    };
    CommandError::Other(format!("{error}; {hint}"))
}
