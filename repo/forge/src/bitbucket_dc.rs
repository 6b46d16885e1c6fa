//! Client for the REST API of Bitbucket Data Center.

use aeterna_access::token::Secret;
use async_trait::async_trait;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::json;
use url::Url;

use super::Forge;
use super::bitbucket::Links;
use super::error::ForgeError;
use super::hooks;
use super::http::Http;
use super::list::{plain_name, without_login};
use super::listing::Listing;
use super::members;
use super::pages::ListPage;
use super::public;
use super::repository::{ListedRepository, Page, Readers, Visibility};

/// The default of the server's limit on the size of a page.
const SIZE: (&str, &str) = ("limit", "1000");

pub(crate) struct BitbucketDc {
    http: Http,
    /// Key of the project; that of a personal project begins with `~`.
    project: Option<String>,
    listing: Listing,
}

#[derive(Deserialize)]
struct Repository {
    id: u64,
    slug: String,
    project: Project,
    links: Links,
    #[serde(default)]
    public: bool,
    #[serde(default)]
    archived: bool,
    origin: Option<IgnoredAny>,
    description: Option<String>,
}

#[derive(Deserialize)]
struct Project {
    key: String,
    #[serde(default)]
    public: bool,
}

#[derive(Deserialize)]
struct User {
    id: Option<u64>,
    name: String,
    #[serde(default)]
    active: bool,
}

impl From<Repository> for ListedRepository {
    fn from(repository: Repository) -> Self {
        // An administrator can turn HTTP off for git.
        let link = repository.links.clone.iter().min_by_key(|link| link.name != "http");
        let url = link.map(|link| without_login(&link.href)).unwrap_or_default();
        let name = format!("{}/{}", repository.project.key.to_lowercase(), repository.slug);
        let is_public = repository.public || repository.project.public;
        let listed = Self {
            shown_to: if is_public { Visibility::Everyone } else { Visibility::Members },
            fork: repository.origin.is_some(),
            archived: repository.archived,
            description: repository.description.unwrap_or_default(),
            ..Self::new(repository.id.to_string(), plain_name(&name), url)
        };
        listed.with_clone_urls(repository.links.clone.into_iter().map(|link| link.href))
    }
}

impl BitbucketDc {
    pub(crate) fn new(http: Http, project: Option<String>) -> Self {
        Self { http, project, listing: Listing::default() }
    }
}

#[async_trait]
impl Forge for BitbucketDc {
    async fn page(&self, after: Option<&str>) -> Result<Page, ForgeError> {
        let found: Option<ListPage<Repository>> = match &self.project {
            Some(key) => self.http.list_page(&["projects", key, "repos"], &[SIZE], after).await?,
            None => self.http.list_page(&["repos"], &[SIZE, ("archived", "ALL")], after).await?,
        };
        let part =
            found.ok_or_else(|| self.http.no_owner(self.project.as_deref().unwrap_or("repos")))?;
        let repositories = part.entries.into_iter().map(ListedRepository::from).collect();
        Ok(Page { repositories, next: part.next })
    }

    async fn repository(&self, id: &str) -> Result<Option<ListedRepository>, ForgeError> {
        Ok(self.listing.of(self, &self.http).await?.get(id).cloned())
    }

    async fn visibility(&self, repository: &ListedRepository) -> Visibility {
        // With `feature.public.access=false`, the default since 8.18, the mark gives nobody access.
        let is_open = async {
            let one = ("limit", "1");
            match &self.project {
                Some(key) => {
                    public::has_entries(&self.http, &["projects", key, "repos"], &[one]).await
                }
                None => {
                    public::has_entries(&self.http, &["repos"], &[one, ("archived", "ALL")]).await
                }
            }
        };
        public::visibility(&self.http, repository, Visibility::Members, is_open).await
    }

    async fn account_id(&self, login: &str) -> Result<Option<u64>, ForgeError> {
        // The filter also matches parts of names.
        let found: Option<Vec<User>> =
            self.http.all(&["users"], &[SIZE, ("filter", login)]).await?;
        let mut users = found.into_iter().flatten();
        Ok(users
            .find(|user| user.name.to_lowercase() == login.to_lowercase())
            .and_then(|user| user.id))
    }

    /// The server resolves groups, and the permissions that come from the project or are global.
    async fn readers(&self, repository: &ListedRepository) -> Result<Readers, ForgeError> {
        let query = [
            SIZE,
            ("permission.1", "LICENSED_USER"),
            ("permission.2", "REPO_READ"),
            ("permission.2.repositoryId", &repository.id),
        ];
        let found: Option<Vec<User>> =
            self.http.all(&["users"], &query).await.map_err(ForgeError::of_repository)?;
        let users = found.ok_or_else(|| self.http.no_list(&["users"]))?.into_iter();
        let active = users.filter(|user| user.active);
        Ok(members::readers(active.map(|user| (user.name.to_lowercase(), user.id)).collect()))
    }

    async fn add_webhook(&self, url: &Url, secret: &Secret) -> Result<bool, ForgeError> {
        // The server as a whole has no webhooks.
        let Some(key) = &self.project else { return Ok(false) };
        let new = json!({
            "name": "aeterna", "url": url, "active": true, "configuration": {"secret": secret.expose()},
            "events": ["repo:refs_changed", "repo:modified", "repo:forked"],
        });
        hooks::add(&self.http, &["projects", key, "webhooks"], url, &new).await
    }

    async fn remove_webhook(&self, url: &Url) -> Result<(), ForgeError> {
        let Some(key) = &self.project else { return Ok(()) };
        hooks::remove(&self.http, &["projects", key, "webhooks"], url).await
    }
}

#[cfg(test)]
mod tests {
    use super::super::testing::FakeForge;
    use super::super::{ForgeError, Kind, Visibility};

    #[tokio::test]
    async fn pages_and_readers_are_followed_to_their_end() {
        // The responses have the fields of the examples in Atlassian's description of the REST API.
        let server = FakeForge::start(&[
            ("/rest/api/1.0/projects/shop/repos?limit=1000", 200, r#"{"isLastPage":false,"nextPageStart":1,"values":[
                {"id":1,"slug":"app","public":false,"project":{"key":"SHOP","public":false},"links":{"clone":[
                {"name":"ssh","href":"ssh://git@git.example:7999/shop/app.git"},
                {"name":"http","href":"https://ann@git.example/scm/shop/app.git"}]}}]}"#),
            ("/rest/api/1.0/projects/shop/repos?limit=1000&start=1", 200, r#"{"isLastPage":true,"values":[
                {"id":2,"slug":"web","archived":true,"origin":{"id":9},"project":{"key":"SHOP","public":true},"links":{}}]}"#),
            ("/rest/api/1.0/users?limit=1000&permission.1=LICENSED_USER&permission.2=REPO_READ&permission.2.repositoryId=1",
                200, r#"{"isLastPage":true,"values":[{"name":"Ann","active":true},{"name":"ted","active":false}]}"#),
        ])
        .await;
        let forge = server.client(Kind::BitbucketDc, "projects/SHOP");
        let app = forge.repository("1").await.unwrap().unwrap();
        assert_eq!((&*app.name, &*app.url), ("shop/app", "https://git.example/scm/shop/app.git"));
        assert_eq!(app.clone_urls, ["ssh://git@git.example:7999/shop/app.git"]);
        assert_eq!(Vec::from_iter(forge.readers(&app).await.unwrap().code), ["ann"]);
        let web = forge.repository("2").await.unwrap().unwrap();
        assert_eq!((web.shown_to, web.fork, web.archived), (Visibility::Everyone, true, true));
        assert!(matches!(forge.readers(&web).await, Err(ForgeError::Repository { .. })));
        assert!(server.asked.lock().unwrap()[0].ends_with(" bearer"));
    }
}
