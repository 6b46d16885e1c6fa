//! Client for the REST API of Azure DevOps Services and Server.
//!
//! The owner in an address is the whole path of an organisation or collection, or of one of its projects.

use std::collections::BTreeSet;

use aeterna_access::token::Secret;
use async_trait::async_trait;
use percent_encoding::percent_decode_str;
use reqwest::Method;
use serde::Deserialize;
use serde_json::{Value, json};
use url::Url;

use super::Forge;
use super::error::ForgeError;
use super::http::Http;
use super::list::{name_of, without_login};
use super::listing::Listing;
use super::repository::{ListedRepository, Page, Readers, Visibility};

/// The version of Azure DevOps Server 2020, which all later servers accept.
pub(crate) const API_VERSION: &str = "6.0";
/// Each project needs its own webhook. An address with more projects gets none.
const MAX_PROJECTS_WITH_WEBHOOKS: usize = 50;

pub(crate) struct Azure {
    http: Http,
    /// Decoded segments of the owner's path.
    owner: Vec<String>,
    listing: Listing,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Repository {
    id: String,
    remote_url: String,
    project: Project,
    /// Missing until the first push.
    #[serde(default)]
    default_branch: Option<String>,
    #[serde(default)]
    size: Option<u64>,
    #[serde(default)]
    is_fork: bool,
    /// A disabled repository cannot be fetched.
    #[serde(default)]
    is_disabled: bool,
}

#[derive(Deserialize)]
struct Project {
    id: String,
    name: String,
    #[serde(default)]
    visibility: String,
}

impl From<Repository> for ListedRepository {
    fn from(repository: Repository) -> Self {
        let url = without_login(&repository.remote_url);
        let is_public = repository.project.visibility == "public";
        Self {
            shown_to: if is_public { Visibility::Everyone } else { Visibility::Members },
            fork: repository.is_fork,
            empty: repository.default_branch.is_none() || repository.is_disabled,
            bytes: repository.size,
            // The API reports no time of the last push, but most pushes change the size.
            pushed: repository.size.map(|size| format!("{size} bytes")).unwrap_or_default(),
            ..Self::new(repository.id, name_of(&url), url)
        }
    }
}

impl Azure {
    pub(crate) fn new(http: Http, owner: Option<String>) -> Self {
        let decoded = |part: &str| percent_decode_str(part).decode_utf8_lossy().into_owned();
        let owner = owner.iter().flat_map(|owner| owner.split('/')).map(decoded).collect();
        Self { http, owner, listing: Listing::default() }
    }

    /// Lists all repositories at the address. This list has no pages.
    async fn all(&self) -> Result<Vec<Repository>, ForgeError> {
        let path = path_of(&self.owner, ["_apis", "git", "repositories"]);
        let found = self.http.all(&path, &[]).await?;
        found.ok_or_else(|| self.http.no_owner(&self.owner.join("/")))
    }

    /// Returns the path of the webhooks, which belong to the organisation, and those among them that send to `url`.
    /// Returns `None` if the credential may not list them.
    async fn subscriptions(
        &self,
        all: &[Repository],
        url: &Url,
    ) -> Result<Option<(Vec<&str>, Vec<Value>)>, ForgeError> {
        let in_project = |name: &String| {
            let is_in_it =
                |one: &Repository| one.project.name.to_lowercase() == name.to_lowercase();
            !all.is_empty() && all.iter().all(is_in_it)
        };
        // An organisation may have the name of its only project, so both readings of the path are tried.
        let above = self.owner.split_last().filter(|(last, _)| in_project(last));
        for organisation in above.map(|(_, above)| above).into_iter().chain([&self.owner[..]]) {
            let path = path_of(organisation, ["_apis", "hooks", "subscriptions"]);
            match self.http.all::<Value>(&path, &[]).await {
                Ok(Some(mut found)) => {
                    found.retain(|one| one["consumerInputs"]["url"] == url.as_str());
                    return Ok(Some((path, found)));
                }
                Ok(None) | Err(ForgeError::SignIn { .. }) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(None)
    }
}

fn path_of<'a>(owner: &'a [String], resource: [&'a str; 3]) -> Vec<&'a str> {
    owner.iter().map(String::as_str).chain(resource).collect()
}

#[async_trait]
impl Forge for Azure {
    async fn page(&self, _: Option<&str>) -> Result<Page, ForgeError> {
        let repositories = self.all().await?.into_iter().map(ListedRepository::from).collect();
        Ok(Page { repositories, next: None })
    }

    async fn repository(&self, id: &str) -> Result<Option<ListedRepository>, ForgeError> {
        Ok(self.listing.of(self, &self.http).await?.get(id).cloned())
    }

    async fn readers(&self, _: &ListedRepository) -> Result<Readers, ForgeError> {
        Err(self.http.no_owner("names of users"))
    }

    async fn add_webhook(&self, url: &Url, secret: &Secret) -> Result<bool, ForgeError> {
        let all = self.all().await?;
        let projects: BTreeSet<&str> = all.iter().map(|one| &*one.project.id).collect();
        if !(1..=MAX_PROJECTS_WITH_WEBHOOKS).contains(&projects.len()) {
            return Ok(false);
        }
        let Some((path, known)) = self.subscriptions(&all, url).await? else { return Ok(false) };
        for project in projects {
            if known.iter().any(|one| one["publisherInputs"]["projectId"] == project) {
                continue;
            }
            let new = json!({
                "publisherId": "tfs", "eventType": "git.push", "resourceVersion": "1.0",
                "consumerId": "webHooks", "consumerActionId": "httpRequest",
                "publisherInputs": {"projectId": project},
                "consumerInputs": {"url": url, "basicAuthUsername": "aeterna", "basicAuthPassword": secret.expose()},
            });
            match self.http.send(Method::POST, &path, Some(&new)).await {
                Ok(Some(())) => {}
                Ok(None) | Err(ForgeError::SignIn { .. } | ForgeError::Unexpected { .. }) => {
                    return Ok(false);
                }
                Err(error) => return Err(error),
            }
        }
        Ok(true)
    }

    async fn remove_webhook(&self, url: &Url) -> Result<(), ForgeError> {
        let Some((path, known)) = self.subscriptions(&self.all().await?, url).await? else {
            return Ok(());
        };
        for id in known.iter().filter_map(|one| one["id"].as_str()) {
            self.http.send(Method::DELETE, &[&path[..], &[id]].concat(), None).await?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::super::Kind;
    use super::super::testing::FakeForge;
    use super::*;

    const LIST: &str = "/corp/My%20Shop/_apis/git/repositories?api-version=6.0";
    const HOOKS: &str = "/corp/_apis/hooks/subscriptions?api-version=6.0";
    /// Has the fields of the example in Azure's description of its REST API.
    const FOUND: &str = r#"{"count":2,"value":[
        {"id":"r1","name":"app","project":{"id":"p1","name":"My Shop","visibility":"private"},"size":700,
         "defaultBranch":"refs/heads/main","remoteUrl":"https://corp@dev.azure.com/corp/My%20Shop/_git/app"},
        {"id":"r2","name":"old","project":{"id":"p1","name":"My Shop","visibility":"public"},"isDisabled":true,
         "remoteUrl":"https://corp@dev.azure.com/corp/My%20Shop/_git/old"}]}"#;

    #[tokio::test]
    async fn a_project_is_listed_and_gets_a_webhook_in_its_organisation() {
        let server = FakeForge::start(&[(LIST, 200, FOUND), (HOOKS, 200, r#"{"value":[]}"#)]).await;
        let forge = server.client(Kind::Azure, "corp/My Shop");
        let [app, old] = &forge.page(None).await.unwrap().repositories[..] else { panic!() };
        assert_eq!(
            (&*app.name, app.shown_to, app.empty),
            ("corp/My-Shop/app", Visibility::Members, false)
        );
        assert_eq!(app.url, "https://dev.azure.com/corp/My%20Shop/_git/app");
        assert_eq!((old.shown_to, old.empty), (Visibility::Everyone, true));
        assert_eq!(forge.repository("r1").await.unwrap().as_ref(), Some(app));
        assert_eq!(forge.repository("r3").await.unwrap(), None);

        let url = Url::parse("https://search.example/hooks/azure/1").unwrap();
        assert!(forge.add_webhook(&url, &Secret::new("hush")).await.unwrap());
        let asked = server.asked.lock().unwrap();
        assert_eq!(asked.iter().filter(|one| **one == format!("{HOOKS} basic")).count(), 2);
    }

    #[tokio::test]
    async fn the_sign_in_page_means_a_refused_credential() {
        let server = FakeForge::start(&[(LIST, 203, "<html>")]).await;
        let error = server.client(Kind::Azure, "corp/My Shop").page(None).await.unwrap_err();
        assert_eq!(error.code(), "forge-sign-in");
    }
}
