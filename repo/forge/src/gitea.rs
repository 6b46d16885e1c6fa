//! Client for the REST API of Gitea and Forgejo.

mod by_id;

use std::collections::HashMap;

use aeterna_access::token::Secret;
use async_trait::async_trait;
use parking_lot::Mutex;
use serde::Deserialize;
use serde_json::json;
use tokio::sync::OnceCell;
use url::Url;

use super::Forge;
use super::accounts::Account;
use super::error::ForgeError;
use super::hooks;
use super::http::Http;
use super::members::{self, MemberCache, Members};
use super::pages::ListPage;
use super::public;
use super::pull_requests::{self, PullRequest};
use super::repository::{Identified, ListedRepository, Page, Readers, Visibility};
use super::sets::{Set, requests_for, unless_refused};
use super::tickets::{Issues, Tickets};

/// Largest page size that servers allow by default.
const SIZE: (&str, &str) = ("limit", "50");
const LIST: [&str; 2] = ["repos", "search"];

const EVENTS: [&str; 8] =
    ["push", "create", "delete", "repository", "issues", "issue_comment", "pull_request", "wiki"];
/// Gitea's names for a repository's code, and for its issues, pull requests and wiki.
const CODE: &str = "repo.code";
const PULLS: &str = "repo.pulls";
const ISSUES: [&str; 3] = ["repo.issues", PULLS, "repo.wiki"];

pub(crate) struct Gitea {
    http: Http,
    owner: Option<String>,
    /// Cached id of the owner, which each page of a list needs.
    owner_id: OnceCell<u64>,
    /// The ids of the owners of the listed repositories, by the id of the repository.
    repository_owners: Mutex<HashMap<String, u64>>,
    members: MemberCache,
    /// Whether the credential is an administrator's; asked at first use.
    is_administrator: OnceCell<bool>,
}

#[derive(Deserialize)]
struct User {
    id: Option<u64>,
    login: String,
    restricted: Option<bool>,
    /// This field and the following ones are false for other users, unless the credential is an administrator's.
    is_admin: Option<bool>,
    active: Option<bool>,
    prohibit_login: Option<bool>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Profile {
    login: Option<String>,
    /// Organisations have this field instead of `login`.
    username: Option<String>,
    full_name: String,
    description: String,
    /// `public`, `limited` or `private`.
    visibility: String,
}

#[derive(Deserialize)]
struct Team {
    id: u64,
    #[serde(default)]
    permission: String,
    #[serde(default)]
    units_map: HashMap<String, String>,
}

impl Team {
    fn reads(&self, part: &str) -> bool {
        let access = self.units_map.get(part).map_or("none", String::as_str);
        matches!(self.permission.as_str(), "admin" | "owner") || access != "none"
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Owner {
    id: Option<u64>,
    /// `public`, `limited` to signed-in users, or `private`.
    visibility: String,
}

/// Fields that older servers lack have defaults.
#[derive(Deserialize)]
struct Repository {
    id: u64,
    full_name: String,
    clone_url: String,
    ssh_url: Option<String>,
    #[serde(default = "is_unknown_private")]
    private: bool,
    /// Whether the repository is marked as public, but belongs to an owner that is not public.
    #[serde(default)]
    internal: bool,
    owner: Option<Owner>,
    #[serde(default)]
    fork: bool,
    #[serde(default)]
    archived: bool,
    #[serde(default)]
    empty: bool,
    topics: Option<Vec<String>>,
    #[serde(default)]
    description: String,
    /// Size in KiB.
    #[serde(default)]
    size: u64,
    #[serde(default)]
    updated_at: String,
    #[serde(default)]
    has_wiki: bool,
}

fn is_unknown_private() -> bool {
    true
}

impl From<Repository> for ListedRepository {
    fn from(repository: Repository) -> Self {
        let of_owner = repository.owner.map(|owner| owner.visibility).unwrap_or_default();
        let listed = Self {
            id: repository.id.to_string(),
            name: repository.full_name,
            url: repository.clone_url,
            shown_to: match of_owner.as_str() {
                _ if repository.private => Visibility::Members,
                _ if repository.internal => Visibility::Organisation,
                "public" | "" => Visibility::Everyone,
                "limited" => Visibility::Accounts,
                _ => Visibility::Organisation,
            },
            fork: repository.fork,
            archived: repository.archived,
            empty: repository.empty,
            topics: repository.topics.unwrap_or_default(),
            description: repository.description,
            bytes: Some(repository.size << 10),
            pushed: repository.updated_at,
            has_wiki: repository.has_wiki,
            clone_urls: Vec::new(),
            stamp: String::new(),
            sets: None,
        };
        listed.with_clone_urls(repository.ssh_url)
    }
}

impl Gitea {
    pub(crate) fn new(http: Http, owner: Option<String>) -> Self {
        let owner_id = OnceCell::new();
        let repository_owners = Mutex::default();
        let members = MemberCache::default();
        let is_administrator = OnceCell::new();
        Self { http, owner, owner_id, repository_owners, members, is_administrator }
    }

    /// Returns `None` if the credential may not see the user.
    async fn user(&self, path: &[&str]) -> Result<Option<User>, ForgeError> {
        match self.http.get(path, &[]).await {
            Err(ForgeError::SignIn { status: 403, .. }) => Ok(None),
            found => found,
        }
    }

    async fn is_administrator(&self) -> Result<bool, ForgeError> {
        if !self.http.has_login() {
            return Ok(false);
        }
        let ask = || async move {
            let viewer = self.user(&["user"]).await;
            viewer.map(|viewer| viewer.is_some_and(|viewer| viewer.is_admin == Some(true)))
        };
        self.is_administrator.get_or_try_init(ask).await.copied()
    }

    /// Omits the users who are known to be disabled. Gitea keeps them in its lists, but lets them read nothing.
    async fn enabled(&self, users: Vec<User>) -> Result<Members, ForgeError> {
        let mut members = Members::new();
        for user in users {
            let is_inactive = user.active == Some(false) && self.is_administrator().await?;
            if !is_inactive && user.prohibit_login != Some(true) {
                members.insert(user.login.to_lowercase(), user.id);
            }
        }
        Ok(members)
    }

    async fn id_of(&self, owner: &str) -> Result<u64, ForgeError> {
        let ask = || async move {
            // This path also works for organisations.
            let user: Option<Identified> = self.http.get(&["users", owner], &[]).await?;
            user.map(|user| user.id).ok_or_else(|| self.http.no_owner(owner))
        };
        self.owner_id.get_or_try_init(ask).await.copied()
    }

    async fn list(
        &self,
        page: &[(&str, &str)],
        after: Option<&str>,
    ) -> Result<ListPage<Repository>, ForgeError> {
        // Sorted by id, so that new repositories come last and do not shift pages.
        let mut query = [page, &[("sort", "id"), ("order", "asc")]].concat();
        let id;
        if let Some(owner) = &self.owner {
            id = self.id_of(owner).await?.to_string();
            query.extend([("uid", id.as_str()), ("exclusive", "true")]);
        }
        let found: Option<ListPage<Repository>> = self.http.list_page(&LIST, &query, after).await?;
        found.ok_or_else(|| self.http.no_owner("repositories"))
    }

    fn read(&self, repository: Repository) -> ListedRepository {
        if let Some(owner) = repository.owner.as_ref().and_then(|owner| owner.id) {
            self.repository_owners.lock().insert(repository.id.to_string(), owner);
        }
        repository.into()
    }

    async fn members(&self, path: &[&str]) -> Result<Members, ForgeError> {
        self.members.get(path, self.list_members(path)).await
    }

    async fn list_members(&self, path: &[&str]) -> Result<Members, ForgeError> {
        let users = self.http.all(path, &[SIZE]).await?;
        self.enabled(users.ok_or_else(|| self.http.no_list(path))?).await
    }

    /// A repository's description never has the state of its owner, not even for an administrator.
    async fn is_enabled(&self, owner: &str) -> Result<bool, ForgeError> {
        let path = ["users", owner];
        let read = async {
            match self.user(&path).await? {
                Some(user) => self.enabled(vec![user]).await,
                None => Ok(Members::from([(owner.to_lowercase(), None)])),
            }
        };
        Ok(!self.members.get(&path, read).await?.is_empty())
    }

    async fn readers_of(&self, repository: &ListedRepository) -> Result<Readers, ForgeError> {
        let (owner, name) = repository.name.split_once('/').unwrap_or_default();
        let collaborators = self.list_members(&["repos", owner, name, "collaborators"]).await?;
        let mut readers = members::readers(collaborators);
        let teams = self.http.get(&["repos", owner, name, "teams"], &[]).await?;
        let Some(teams): Option<Vec<Team>> = teams else {
            // The owner is a user, because only organisations have teams.
            if self.is_enabled(owner).await? {
                let id = self.repository_owners.lock().get(&repository.id).copied();
                members::add(&mut readers, [(owner.to_lowercase(), id)].into(), true);
            }
            return Ok(readers);
        };
        for team in teams.iter().filter(|team| team.reads(CODE)) {
            let members = self.members(&["teams", &team.id.to_string(), "members"]).await?;
            members::add(&mut readers, members, ISSUES.iter().all(|part| team.reads(part)));
        }
        if repository.shown_to == Visibility::Organisation {
            members::add(&mut readers, self.members(&["orgs", owner, "members"]).await?, true);
        }
        // One team may give access to the code, and another to the pull requests.
        let mut of_pulls = readers.issues.clone();
        for team in teams.iter().filter(|team| team.reads(PULLS)) {
            let members = self.members(&["teams", &team.id.to_string(), "members"]).await?;
            of_pulls.extend(members.into_keys().filter(|login| readers.code.contains(login)));
        }
        readers.pull_requests = (of_pulls != readers.issues).then_some(of_pulls);
        Ok(readers)
    }

    /// Returns the API path of the organisation's webhooks, or of the server's if the address has no owner.
    fn hooks(&self) -> Vec<&str> {
        self.owner.as_deref().map_or(vec!["admin", "hooks"], |owner| vec!["orgs", owner, "hooks"])
    }
}

#[async_trait]
impl Forge for Gitea {
    async fn page(&self, after: Option<&str>) -> Result<Page, ForgeError> {
        let part = self.list(&[SIZE], after).await?;
        let repositories = part.entries.into_iter().map(|one| self.read(one)).collect();
        Ok(Page { repositories, next: part.next })
    }

    async fn repository(&self, id: &str) -> Result<Option<ListedRepository>, ForgeError> {
        let found = match self.http.get(&["repositories", id], &[]).await {
            Err(ForgeError::SignIn { has_login: false, .. }) => self.find_in_list(id).await,
            found => found,
        };
        Ok(found.map_err(ForgeError::of_repository)?.map(|found| self.read(found)))
    }

    async fn visibility(&self, repository: &ListedRepository) -> Visibility {
        // With `REQUIRE_SIGNIN_VIEW`, public repositories are shown to everyone who is signed in.
        let is_open = public::has_entries(&self.http, &LIST, &[("limit", "1")]);
        public::visibility(&self.http, repository, Visibility::Accounts, is_open).await
    }

    async fn account_id(&self, login: &str) -> Result<Option<u64>, ForgeError> {
        members::account_id(&self.http, login).await
    }

    async fn readers(&self, repository: &ListedRepository) -> Result<Readers, ForgeError> {
        self.readers_of(repository).await.map_err(ForgeError::of_repository)
    }

    async fn internal_readers(&self) -> Result<Option<Set>, ForgeError> {
        let found = self.http.all::<User>(&["users", "search"], &[SIZE]).await;
        let Some(mut users) = unless_refused(found)? else { return Ok(None) };
        let requests = requests_for(users.len());
        let is_unconfirmed = !self.is_administrator().await?;
        users.retain(|user| user.restricted == Some(false));
        let members = self.enabled(users).await?;
        Ok(Some(Set { members, is_unconfirmed, requests, ..Set::default() }))
    }

    fn tickets(&self) -> Option<Box<dyn Tickets + '_>> {
        Some(Box::new(Issues {
            http: &self.http,
            size: SIZE,
            has_pages_of_comments: false,
            can_count_comments: true,
            has_shared_labels: true,
        }))
    }

    async fn open_pull_requests(
        &self,
        id: &str,
        name: &str,
        limit: usize,
    ) -> Result<Option<Vec<PullRequest>>, ForgeError> {
        let (owner, name) = name.split_once('/').unwrap_or_default();
        let path = ["repos", owner, name, "pulls"];
        let query = [("state", "open"), SIZE];
        pull_requests::read(&self.http, &path, &query, "pull", id, limit).await
    }

    async fn account(&self, login: &str) -> Result<Option<Account>, ForgeError> {
        let mut is_organisation = true;
        let mut found: Option<Profile> = self.http.get(&["orgs", login], &[]).await?;
        if found.is_none() {
            is_organisation = false;
            found = self.http.get(&["users", login], &[]).await?;
        }
        Ok(found.map(|found| {
            // A private user's name is visible to others, but not the profile.
            let is_shown = is_organisation || found.visibility != "private";
            let shown = |text: String| if is_shown { text } else { String::new() };
            Account {
                login: found.login.or(found.username).unwrap_or_else(|| login.to_owned()),
                name: shown(found.full_name),
                description: shown(found.description),
                link: self.http.page(login),
                is_organisation,
                is_public: matches!(found.visibility.as_str(), "public" | ""),
            }
        }))
    }

    async fn add_webhook(&self, url: &Url, secret: &Secret) -> Result<bool, ForgeError> {
        let config = json!({
            "url": url, "content_type": "json", "secret": secret.expose(), "is_system_webhook": "true",
        });
        let new = json!({"type": "gitea", "active": true, "events": EVENTS, "config": config});
        hooks::add(&self.http, &self.hooks(), url, &new).await
    }

    async fn remove_webhook(&self, url: &Url) -> Result<(), ForgeError> {
        hooks::remove(&self.http, &self.hooks(), url).await
    }
}

#[cfg(test)]
mod tests {
    use super::super::testing::FakeForge;
    use super::super::{Kind, Visibility};

    const REPOSITORY: &str = r#"{"id": 7, "full_name": "acme/app", "clone_url": "", "ssh_url": "git@ssh.example:acme/app.git", "private": true}"#;
    /// Excerpts of teams as Gitea 1.26 returns them.
    const TEAMS: &str = r#"[
        {"id": 1, "permission": "owner", "units_map": {}},
        {"id": 2, "permission": "read", "units_map": {"repo.code": "read", "repo.issues": "none",
         "repo.pulls": "read", "repo.wiki": "read"}},
        {"id": 3, "permission": "read", "units_map": {"repo.code": "none", "repo.issues": "read"}}]"#;

    #[tokio::test]
    async fn readers_of_code_may_lack_access_to_issues() {
        let server = FakeForge::start(&[
            ("/api/v1/repositories/7", 200, REPOSITORY),
            ("/api/v1/repos/acme/app/collaborators?limit=50", 200, r#"[{"login": "Eve"}]"#),
            ("/api/v1/repos/acme/app/collaborators?limit=50&page=2", 200, "[]"),
            ("/api/v1/repos/acme/app/teams", 200, TEAMS),
            ("/api/v1/teams/1/members?limit=50", 200, r#"[{"login": "ann"}]"#),
            ("/api/v1/teams/1/members?limit=50&page=2", 200, "[]"),
            ("/api/v1/teams/2/members?limit=50", 200, r#"[{"login": "bob"}]"#),
            ("/api/v1/teams/2/members?limit=50&page=2", 200, "[]"),
        ])
        .await;
        let forge = server.client(Kind::Gitea, "acme");
        let repository = forge.repository("7").await.unwrap().unwrap();
        assert_eq!(repository.clone_urls, ["git@ssh.example:acme/app.git"]);
        let readers = forge.readers(&repository).await.unwrap();
        assert_eq!(Vec::from_iter(&readers.code), ["ann", "bob", "eve"]);
        assert_eq!(Vec::from_iter(&readers.issues), ["ann", "eve"]);
        assert_eq!(readers.pull_requests, Some(readers.code));
    }

    #[tokio::test]
    async fn disabled_users_read_nothing_if_the_credential_sees_their_states() {
        const COLLABORATORS: &str = r#"[{"login":"bob","active":false,"prohibit_login":false},
            {"login":"eve","active":true,"prohibit_login":false}]"#;
        macro_rules! answers {
            ($status:literal, $viewer:literal) => {
                &[
                    ("/api/v1/user", $status, $viewer),
                    (
                        "/api/v1/users/acme",
                        200,
                        r#"{"login":"acme","active":false,"prohibit_login":false}"#,
                    ),
                    ("/api/v1/repositories/7", 200, REPOSITORY),
                    ("/api/v1/repos/acme/app/collaborators?limit=50", 200, COLLABORATORS),
                    ("/api/v1/repos/acme/app/collaborators?limit=50&page=2", 200, "[]"),
                ]
            };
        }
        for (answers, expected) in [
            (answers!(200, r#"{"login":"eve","is_admin":true}"#), Some("eve")),
            (answers!(200, r#"{"login":"eve","is_admin":false}"#), Some("acme bob eve")),
            (answers!(403, "{}"), Some("acme bob eve")),
            (answers!(500, "{}"), None),
        ] {
            let server = FakeForge::start(answers).await;
            let forge = server.client(Kind::Gitea, "acme");
            let repository = forge.repository("7").await.unwrap().unwrap();
            let readers = forge.readers(&repository).await.ok();
            let logins = readers.map(|readers| Vec::from_iter(readers.code).join(" "));
            assert_eq!(logins.as_deref(), expected);
        }
    }

    #[tokio::test]
    async fn a_repository_is_no_more_visible_than_its_owner() {
        macro_rules! of {
            ($id:literal, $visibility:literal) => {
                concat!(
                    r#"{"full_name":"a/b","clone_url":"","private":false,"id":"#,
                    $id,
                    r#","owner":{"id":1,"visibility":""#,
                    $visibility,
                    r#""}}"#
                )
            };
        }
        let server = FakeForge::start(&[
            ("/api/v1/repositories/1", 200, of!("1", "public")),
            ("/api/v1/repositories/2", 200, of!("2", "limited")),
            ("/api/v1/repositories/3", 200, of!("3", "private")),
        ])
        .await;
        let forge = server.client(Kind::Gitea, "a");
        for (id, expected) in [
            ("1", Visibility::Everyone),
            ("2", Visibility::Accounts),
            ("3", Visibility::Organisation),
        ] {
            assert_eq!(forge.repository(id).await.unwrap().unwrap().shown_to, expected, "{id}");
        }
    }
}
