//! `aeterna repo add`.

use aeterna_access::without_secrets;
use aeterna_node_api::repos::{AddRequest, RepositoryReport};
use aeterna_node_api::visitors::OPEN_TO_VISITORS;
use reqwest::Method;

use super::RepoCommands;
use crate::client::ClientError;
use crate::terminal::printable;
use crate::{CommandError, Exit, clones};

impl RepoCommands {
    /// Adds one repository, or the clones in a folder. One that fails does not keep the others from being added.
    pub(super) async fn add_all(
        &self,
        requests: &[AddRequest],
        wait: bool,
    ) -> Result<Exit, CommandError> {
        if let [AddRequest { name: Some(_), .. }, _, ..] = requests {
            let count = requests.len();
            return Err(CommandError::Other(format!(
                "the folder holds {count} repositories, and `--name` names one"
            )));
        }
        let mut exit = Exit::Success;
        for request in requests {
            match self.add(request, wait).await {
                Ok(Exit::Success) => {}
                Ok(failed) => exit = failed,
                Err(CommandError::Client(ClientError::Problem(problem))) if requests.len() > 1 => {
                    eprintln!("aeterna: {}", printable(problem.detail.as_bytes()));
                    exit = Exit::Error;
                }
                Err(error) => return Err(error),
            }
        }
        Ok(exit)
    }

    async fn add(&self, request: &AddRequest, wait: bool) -> Result<Exit, CommandError> {
        let post = self.client.request(Method::POST, &["api", "v1", "repos"]).json(request);
        let added = self.client.json::<RepositoryReport>(post).await;
        let earlier = match &added {
            Ok(repository) => Some(repository.clone()),
            // If the lookup fails, the conflict is reported.
            Err(ClientError::Problem(problem)) if problem.status == 409 => {
                self.get(&without_secrets(&request.url)).await.ok()
            }
            Err(_) => None,
        };
        if let Some(earlier) = earlier
            && let Some(change) = request.correction_of(&earlier)
        {
            match self.change(&earlier, &change, wait).await {
                // A change needs more permissions than an addition.
                Err(CommandError::Client(ClientError::Problem(problem)))
                    if problem.status == 403 => {}
                changed => return changed,
            }
        }
        let repository = added?;
        if let Some(note) = clones::enclosing(&request.url, &repository.url) {
            eprintln!("note: {}", printable(note.as_bytes()));
        }
        if !repository.url.starts_with("http")
            && self.notices(&repository.id, "").await.iter().any(|one| one == OPEN_TO_VISITORS)
        {
            eprintln!("note: {OPEN_TO_VISITORS}");
        }
        // The repository already existed, and its last sync failed. Retry, as the cause may have been fixed.
        if wait && repository.state == "error" {
            return self.start_job(&repository.id, "sync", true).await;
        }
        self.started(repository, None, wait).await
    }
}
