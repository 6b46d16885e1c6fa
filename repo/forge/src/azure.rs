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
use super::list::{plain_name, without_login};
use super::listing::Listing;
use super::public;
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
    name: String,
    remote_url: String,
    ssh_url: Option<String>,
    valid_remote_urls: Option<Vec<String>>,
    project: Project,
    /// Missing until the first push.
    default_branch: Option<String>,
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

impl Repository {
    /// Returns the name of the organisation, or the path of the collection, which the API reveals only in URLs. The flag
    /// is false if its last part may have been taken for the project.
    fn organisation(&self) -> Option<(String, bool)> {
        let url = Url::parse(&self.remote_url).ok()?;
        if let Some(name) = url.host_str()?.strip_suffix(".visualstudio.com") {
            return Some((name.to_owned(), true));
        }
        let (path, _) = url.path().split_once("/_git/")?;
        let (above, last) = path.rsplit_once('/')?;
        let is_project = |name: &str| name.to_lowercase() == self.project.name.to_lowercase();
        // The URL of a repository with the name of its project may leave the project out.
        if !is_project(&self.name) {
            return Some((above.to_owned(), true));
        }
        if !above.is_empty() && is_project(&percent_decode_str(last).decode_utf8_lossy()) {
            Some((above.to_owned(), false))
        } else {
            Some((path.to_owned(), true))
        }
    }

    fn listed(self, organisation: &str) -> ListedRepository {
        // A name may consist only of characters that names here cannot have.
        let part = |name: &str, id: &str| match plain_name(name) {
            plain if plain.is_empty() => plain_name(id),
            plain => plain,
        };
        let project = part(&self.project.name, &self.project.id);
        let name = part(&self.name, &self.id);
        let name = plain_name(&format!("{organisation}/{project}/{name}"));
        let is_public = self.project.visibility == "public";
        let listed = ListedRepository {
            shown_to: if is_public { Visibility::Everyone } else { Visibility::Members },
            fork: self.is_fork,
            empty: self.default_branch.is_none() || self.is_disabled,
            bytes: self.size,
            ..ListedRepository::new(self.id, name, without_login(&self.remote_url))
        };
        let others = self.valid_remote_urls.unwrap_or_default();
        listed.with_clone_urls(self.ssh_url.into_iter().chain(others))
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

    /// Returns whether a repository's project can be read without a credential. Organisations themselves never can.
    async fn is_open(&self, id: &str) -> Result<bool, ForgeError> {
        let all = self.all().await?;
        let Some(found) = all.iter().find(|one| one.id == id) else { return Ok(false) };
        let project = &found.project.name;
        let mut owner = self.owner.clone();
        owner.pop_if(|last| last.to_lowercase() == project.to_lowercase());
        owner.push(project.clone());
        public::has_entries(&self.http, &path_of(&owner, ["_apis", "git", "repositories"]), &[])
            .await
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
        let all = self.all().await?;
        if all.is_empty() {
            return Ok(Page::default());
        }
        // All repositories at an address belong to one organisation.
        let organisations = all.iter().filter_map(Repository::organisation);
        let Some((organisation, _)) = organisations.max_by_key(|(_, is_certain)| *is_certain)
        else {
            return Err(self.http.unexpected(&[], "clone URLs without /_git/".to_owned()));
        };
        let repositories = all.into_iter().map(|one| one.listed(&organisation)).collect();
        Ok(Page { repositories, next: None })
    }

    async fn repository(&self, id: &str) -> Result<Option<ListedRepository>, ForgeError> {
        Ok(self.listing.of(self, &self.http).await?.get(id).cloned())
    }

    async fn visibility(&self, repository: &ListedRepository) -> Visibility {
        // The organisation's policy "Allow public projects" overrules the visibility of its projects.
        let is_open = self.is_open(&repository.id);
        public::visibility(&self.http, repository, Visibility::Members, is_open).await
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
        assert_eq!(app.pushed, "", "a push may leave the size as it is, so git must be polled");
        assert_eq!((old.shown_to, old.empty), (Visibility::Everyone, true));
        assert_eq!(forge.repository("r1").await.unwrap().as_ref(), Some(app));
        assert_eq!(forge.repository("r3").await.unwrap(), None);

        let url = Url::parse("https://search.example/hooks/azure/1").unwrap();
        assert!(forge.add_webhook(&url, &Secret::new("hush")).await.unwrap());
        let asked = server.asked.lock().unwrap();
        assert_eq!(asked.iter().filter(|one| **one == format!("{HOOKS} basic")).count(), 2);
    }

    #[test]
    fn a_name_has_organisation_and_project_whatever_the_url_has() {
        for (url, project, name, expected) in [
            (
                "dev.azure.com/corp/_git/Pay%20Roll",
                "Pay Roll",
                "Pay Roll",
                "corp/Pay-Roll/Pay-Roll",
            ),
            ("dev.azure.com/corp/Pay/_git/Pay", "Pay", "Pay", "corp/Pay/Pay"),
            ("dev.azure.com/corp/_git/corp", "corp", "corp", "corp/corp/corp"),
            ("dev.azure.com/corp/6ce954b1/_git/5febef5a", "Pay", "app", "corp/Pay/app"),
            ("dev.azure.com/corp/()/_git/app", "()", "app", "corp/p1/app"),
            ("corp.visualstudio.com/DefaultCollection/_git/Pay", "Pay", "Pay", "corp/Pay/Pay"),
            ("tfs.example/tfs/Main/_git/pay", "Pay", "pay", "tfs/Main/Pay/pay"),
        ] {
            let found = json!({
                "id": "r1", "name": name, "project": {"id": "p1", "name": project},
                "remoteUrl": format!("https://{url}"), "sshUrl": "git@ssh.example:v3/corp/Pay/app",
            });
            let found: Repository = serde_json::from_value(found).unwrap();
            let (organisation, _) = found.organisation().unwrap();
            let listed = found.listed(&organisation);
            assert_eq!(listed.name, expected, "{url}");
            assert_eq!(listed.clone_urls, ["git@ssh.example:v3/corp/Pay/app"]);
        }
    }

    #[tokio::test]
    async fn the_sign_in_page_means_a_refused_credential() {
        let server = FakeForge::start(&[(LIST, 203, "<html>")]).await;
        let error = server.client(Kind::Azure, "corp/My Shop").page(None).await.unwrap_err();
        assert_eq!(error.code(), "forge-sign-in");
    }
}
