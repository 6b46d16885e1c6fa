//! Client for the REST API of github.com and GitHub Enterprise Server.

mod teams;

use std::collections::HashSet;
use std::sync::OnceLock;

use aeterna_access::token::Secret;
use async_trait::async_trait;
use parking_lot::Mutex;
use serde::Deserialize;
use serde_json::json;
use url::Url;

use super::Forge;
use super::accounts::Account;
use super::changes::{self, Changes, Feed, FeedCursor};
use super::error::ForgeError;
use super::hooks;
use super::http::Http;
use super::members::{self, MemberCache, Members};
use super::pages::ListPage;
use super::public;
use super::pull_requests::{self, PullRequest};
use super::repository::{ListedRepository, Page, Readers, Visibility};
use super::sets::{Set, Sets, requests_for, unless_refused};
use super::suspensions;
use super::tickets::{Issues, Tickets};

/// Largest page size.
const SIZE: (&str, &str) = ("per_page", "100");
/// Oldest first, so that new entries do not shift pages.
const ORDER: [(&str, &str); 2] = [("sort", "created"), ("direction", "asc")];
/// Prefix of the page tokens for a user's public repositories, which are listed after the shared repositories.
const PUBLIC: &str = "public ";

pub(crate) struct Github {
    http: Http,
    owner: Option<String>,
    /// Whether the owner is an organisation; cached after the first request.
    is_organisation: OnceLock<bool>,
    /// Ids of a user's repositories that were already returned. A public repository can be in both the shared list and
    /// the public list.
    listed: Mutex<HashSet<u64>>,
    members: MemberCache,
}

/// A user (with `bio`) or an organisation (with `description`).
#[derive(Deserialize)]
struct Profile {
    login: String,
    #[serde(rename = "type")]
    kind: String,
    name: Option<String>,
    bio: Option<String>,
    description: Option<String>,
    #[serde(default)]
    html_url: String,
}

#[derive(Deserialize)]
struct ListedAccount {
    id: u64,
    login: String,
    #[serde(rename = "type")]
    kind: String,
}

#[derive(Deserialize)]
struct Repository {
    id: u64,
    full_name: String,
    clone_url: String,
    ssh_url: Option<String>,
    git_url: Option<String>,
    private: bool,
    /// Distinguishes `internal` repositories, which are neither private nor public.
    visibility: Option<String>,
    fork: bool,
    #[serde(default)]
    archived: bool,
    #[serde(default)]
    topics: Vec<String>,
    description: Option<String>,
    /// Size in KiB.
    #[serde(default)]
    size: u64,
    pushed_at: Option<String>,
    #[serde(default)]
    has_wiki: bool,
    has_issues: Option<bool>,
    open_issues_count: Option<u64>,
}

impl From<Repository> for ListedRepository {
    fn from(repository: Repository) -> Self {
        let shown_to = match repository.visibility.as_deref() {
            // GitHub also shows it to the members of the enterprise's other organisations. They are left out, because a
            // credential sees all members only of its own organisations.
            Some("internal") => Visibility::Organisation,
            Some("public") | None if !repository.private => Visibility::Everyone,
            _ => Visibility::Members,
        };
        let listed = Self {
            id: repository.id.to_string(),
            name: repository.full_name,
            url: repository.clone_url,
            shown_to,
            fork: repository.fork,
            archived: repository.archived,
            empty: repository.pushed_at.is_none(),
            topics: repository.topics,
            description: repository.description.unwrap_or_default(),
            bytes: Some(repository.size << 10),
            pushed: repository.pushed_at.unwrap_or_default(),
            has_wiki: repository.has_wiki,
            clone_urls: Vec::new(),
            stamp: String::new(),
            sets: None,
        };
        listed.with_clone_urls([repository.ssh_url, repository.git_url].into_iter().flatten())
    }
}

impl Github {
    pub(crate) fn new(http: Http, owner: Option<String>) -> Self {
        let is_organisation = OnceLock::new();
        let listed = Mutex::default();
        Self { http, owner, is_organisation, listed, members: MemberCache::default() }
    }

    async fn is_organisation(&self, owner: &str) -> Result<bool, ForgeError> {
        if let Some(known) = self.is_organisation.get() {
            return Ok(*known);
        }
        let account: Option<Profile> = self.http.get(&["users", owner], &[]).await?;
        let account = account.ok_or_else(|| self.http.no_owner(owner))?;
        Ok(*self.is_organisation.get_or_init(|| account.kind == "Organization"))
    }

    async fn shared(
        &self,
        kind: (&str, &str),
        after: Option<&str>,
    ) -> Result<Option<ListPage<Repository>>, ForgeError> {
        let query = [SIZE, ORDER[0], ORDER[1], kind];
        match self.http.list_page(&["user", "repos"], &query, after).await {
            // The credential belongs to a GitHub App, whose repositories are listed by another endpoint.
            Err(ForgeError::SignIn { status: 403, .. }) => {
                self.http.list_page(&["installation", "repositories"], &[SIZE], after).await
            }
            found => found,
        }
    }

    /// Returns a page of a user's repositories. GitHub's list for a user only has public ones, so repositories that are
    /// shared with the credential come first.
    async fn page_of_user(&self, owner: &str, after: Option<&str>) -> Result<Page, ForgeError> {
        let public = after.and_then(|after| after.strip_prefix(PUBLIC));
        let shared = match public {
            None if self.http.has_login() => {
                match self.shared(("affiliation", "owner,collaborator"), after).await {
                    // The credential belongs to neither a user nor an app, and only sees public repositories.
                    Err(ForgeError::SignIn { status: 403, .. }) => None,
                    found => found?,
                }
            }
            _ => None,
        };
        let (found, next) = match shared {
            Some(part) => (part.entries, part.next.or_else(|| Some(PUBLIC.to_owned()))),
            None => {
                let path = ["users", owner, "repos"];
                let found = self.http.list_page(&path, &[SIZE, ORDER[0], ORDER[1]], public).await?;
                let part = found.ok_or_else(|| self.http.no_owner(owner))?;
                (part.entries, part.next.map(|next| format!("{PUBLIC}{next}")))
            }
        };
        let mut listed = self.listed.lock();
        let is_theirs = |one: &Repository| {
            let of = one.full_name.split_once('/').map(|(of, _)| of);
            of.is_some_and(|of| of.eq_ignore_ascii_case(owner))
        };
        let found = found.into_iter().filter(|one| is_theirs(one) && listed.insert(one.id));
        Ok(Page { repositories: found.map(|one| self.read(one)).collect(), next })
    }

    fn read(&self, repository: Repository) -> ListedRepository {
        let Repository { full_name, has_wiki, has_issues, open_issues_count, .. } = &repository;
        let stamp = json!([full_name, has_wiki, has_issues, open_issues_count]).to_string();
        let mut listed = ListedRepository { stamp, ..repository.into() };
        listed.sets = self.sets_of(&listed);
        listed
    }

    async fn collaborators(
        &self,
        repository: &ListedRepository,
        affiliation: &str,
    ) -> Result<Members, ForgeError> {
        let (owner, name) = repository.name.split_once('/').unwrap_or_default();
        let path = ["repos", owner, name, "collaborators"];
        let found = members::list(&self.http, &path, &[("affiliation", affiliation), SIZE]).await;
        // The list needs push access, and its refusal must not hide a repository that every account reads.
        if repository.shown_to == Visibility::Accounts {
            let found = unless_refused(found).map_err(ForgeError::of_repository)?;
            return Ok(found.unwrap_or_default());
        }
        found.map_err(ForgeError::of_repository)?.ok_or_else(|| self.http.no_list(&path))
    }
}

const EVENTS: [&str; 15] = [
    "issues",
    "issue_comment",
    "pull_request",
    "gollum",
    "label",
    "milestone",
    "push",
    "create",
    "delete",
    "repository",
    "public",
    "member",
    "membership",
    "team",
    "organization",
];

#[async_trait]
impl Forge for Github {
    async fn page(&self, after: Option<&str>) -> Result<Page, ForgeError> {
        let part = if let Some(owner) = &self.owner {
            if !self.is_organisation(owner).await? {
                return self.page_of_user(owner, after).await;
            }
            let query = [SIZE, ORDER[0], ORDER[1], ("type", "all")];
            let part = self.http.list_page(&["orgs", owner, "repos"], &query, after).await?;
            if part.as_ref().is_some_and(|part| part.is_partial) {
                return Err(self.http.no_single_sign_on(owner));
            }
            part
        } else {
            self.shared(("type", "all"), after).await?
        };
        let part = part.ok_or_else(|| self.http.no_owner("repositories"))?;
        let repositories = part.entries.into_iter().map(|one| self.read(one)).collect();
        Ok(Page { repositories, next: part.next })
    }

    async fn repository(&self, id: &str) -> Result<Option<ListedRepository>, ForgeError> {
        let found = self.http.get(&["repositories", id], &[]).await;
        Ok(found.map_err(ForgeError::of_repository)?.map(|found| self.read(found)))
    }

    async fn visibility(&self, repository: &ListedRepository) -> Visibility {
        // In private mode, GitHub Enterprise Server shows public repositories to everyone who is signed in.
        let path = ["users", repository.name.split('/').next().unwrap_or_default()];
        let is_open = public::is_readable(&self.http, &path);
        public::visibility(&self.http, repository, Visibility::Accounts, is_open).await
    }

    async fn account_id(&self, login: &str) -> Result<Option<u64>, ForgeError> {
        members::account_id(&self.http, login).await
    }

    async fn readers(&self, repository: &ListedRepository) -> Result<Readers, ForgeError> {
        let mut readers = self.collaborators(repository, "all").await?;
        if repository.shown_to == Visibility::Organisation {
            let (owner, _) = repository.name.split_once('/').unwrap_or_default();
            let path = ["orgs", owner, "members"];
            let read = async {
                let found = members::list(&self.http, &path, &[SIZE]).await?;
                found.ok_or_else(|| self.http.no_list(&path))
            };
            let members = self.members.get(&path, read).await;
            readers.extend(members.map_err(ForgeError::of_repository)?);
        }
        Ok(members::readers(readers))
    }

    async fn internal_readers(&self) -> Result<Option<Set>, ForgeError> {
        let found = unless_refused(self.http.all::<ListedAccount>(&["users"], &[SIZE]).await)?;
        let Some(accounts) = found else { return Ok(None) };
        let users = accounts.iter().filter(|one| one.kind != "Organization");
        let all: Members = users.map(|user| (user.login.to_lowercase(), Some(user.id))).collect();
        let active = suspensions::active(&self.http, all).await.map(Some);
        let Some(members) = unless_refused(active)? else { return Ok(None) };
        Ok(Some(Set { members, requests: requests_for(accounts.len()), ..Set::default() }))
    }

    async fn changes_in(
        &self,
        names: &[&str],
        cursor: &FeedCursor,
    ) -> Result<Option<Changes>, ForgeError> {
        changes::github_tickets_in(&self.http, names, cursor).await
    }

    async fn changes(
        &self,
        feed: Feed,
        cursor: &FeedCursor,
    ) -> Result<Option<Changes>, ForgeError> {
        let owner = self.owner.as_deref();
        match feed {
            Feed::Tickets => changes::github_tickets(&self.http, owner, cursor).await,
            // The list of repositories has the times of their pushes.
            Feed::Pushes => Ok(None),
        }
    }

    fn sets(&self) -> Option<&dyn Sets> {
        Some(self)
    }

    fn tickets(&self) -> Option<Box<dyn Tickets + '_>> {
        Some(Box::new(Issues {
            http: &self.http,
            size: SIZE,
            has_pages_of_comments: true,
            can_count_comments: false,
            has_shared_labels: false,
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
        let found: Option<Profile> = self.http.get(&["users", login], &[]).await?;
        let found = match found {
            Some(found) if found.kind == "Organization" => {
                self.http.get(&["orgs", login], &[]).await?.or(Some(found))
            }
            found => found,
        };
        Ok(found.map(|found| Account {
            is_organisation: found.kind == "Organization",
            login: found.login,
            name: found.name.unwrap_or_default(),
            description: found.description.or(found.bio).unwrap_or_default(),
            link: found.html_url,
            is_public: true,
        }))
    }

    async fn add_webhook(&self, url: &Url, secret: &Secret) -> Result<bool, ForgeError> {
        let Some(owner) = &self.owner else { return Ok(false) };
        let config = json!({"url": url, "content_type": "json", "secret": secret.expose()});
        let new = json!({"name": "web", "active": true, "events": EVENTS, "config": config});
        hooks::add(&self.http, &["orgs", owner, "hooks"], url, &new).await
    }

    async fn remove_webhook(&self, url: &Url) -> Result<(), ForgeError> {
        let Some(owner) = &self.owner else { return Ok(()) };
        hooks::remove(&self.http, &["orgs", owner, "hooks"], url).await
    }
}

#[cfg(test)]
mod tests {
    use super::super::testing::FakeForge;
    use super::super::{Forge, ForgeError, Kind, Visibility};

    const ORGANISATION: &str = r#"{"login":"octo-org","type":"Organization"}"#;
    /// Response as in GitHub's description of its REST API, version 2022-11-28.
    macro_rules! repository {
        () => {
            r#"{"id":1296269,"full_name":"octo-org/Hello-World","private":false,"visibility":"internal",
        "fork":true,"archived":true,"clone_url":"https://github.com/octo-org/Hello-World.git","topics":["octocat","api"],
        "ssh_url":"git@github.com:octo-org/Hello-World.git","git_url":"git://github.com/octo-org/Hello-World.git",
        "description":null,"size":108,"pushed_at":"2011-01-26T19:06:43Z"}"#
        };
    }
    /// A private repository, a public one, and one of another user.
    const SHARED: &str = r#"{"total_count":3,"repositories":[
        {"id":1,"full_name":"ann/secret","private":true,"fork":false,"clone_url":"A"},
        {"id":2,"full_name":"Ann/site","private":false,"fork":false,"clone_url":"B"},
        {"id":3,"full_name":"bob/secret","private":true,"fork":false,"clone_url":"C"}]}"#;
    const PUBLIC: &str = r#"[{"id":2,"full_name":"Ann/site","private":false,"fork":false,"clone_url":"B"},
        {"id":4,"full_name":"ann/blog","private":false,"fork":false,"clone_url":"D"}]"#;

    async fn names(forge: &dyn Forge) -> Vec<String> {
        let mut names = Vec::new();
        let mut next = None;
        loop {
            let page = forge.page(next.as_deref()).await.unwrap();
            names.extend(page.repositories.into_iter().map(|one| one.name));
            next = page.next;
            if next.is_none() {
                return names;
            }
        }
    }

    #[tokio::test]
    async fn an_organisation_is_listed_page_by_page() {
        const FIRST: &str =
            "/api/v3/orgs/octo-org/repos?per_page=100&sort=created&direction=asc&type=all";
        let server = FakeForge::start_with(
            &[
                ("/api/v3/users/octo-org", 200, ORGANISATION),
                (FIRST, 200, concat!("[", repository!(), "]")),
                ("/api/v3/orgs/octo-org/repos?after=Q%3D", 200, concat!("[", repository!(), "]")),
                ("/api/v3/repositories/1296269", 200, repository!()),
            ],
            // The link points to another host, which the client must not contact.
            &[(
                FIRST,
                r#"link: <https://other.example/organizations/9/repos?after=Q%3D>; rel="next""#,
            )],
        )
        .await;
        let forge = server.client(Kind::Github, "octo-org");
        let page = forge.page(None).await.unwrap();
        let found = &page.repositories[0];
        assert_eq!((found.id.as_str(), found.name.as_str()), ("1296269", "octo-org/Hello-World"));
        assert_eq!(
            (found.shown_to, found.fork, found.archived, found.empty),
            (Visibility::Organisation, true, true, false)
        );
        let last = forge.page(page.next.as_deref()).await.unwrap();
        assert_eq!((last.repositories.len(), last.next), (1, None));
        assert_eq!(forge.repository("1296269").await.unwrap().as_ref(), Some(found));
        assert_eq!(
            found.clone_urls,
            [
                "git://github.com/octo-org/Hello-World.git",
                "git@github.com:octo-org/Hello-World.git"
            ]
        );
        assert_eq!(forge.repository("7").await.unwrap(), None);
        assert!(server.asked.lock().unwrap().iter().all(|asked| asked.ends_with(" bearer")));
    }

    #[tokio::test]
    async fn private_repositories_of_a_user_are_listed() {
        const REFUSED: &str = r#"{"message":"Resource not accessible by integration"}"#;
        let server = FakeForge::start(&[
            ("/api/v3/users/ann", 200, r#"{"login":"ann","type":"User"}"#),
            ("/api/v3/user/repos?per_page=100&sort=created&direction=asc&affiliation=owner%2Ccollaborator", 403, REFUSED),
            ("/api/v3/installation/repositories?per_page=100", 200, SHARED),
            ("/api/v3/users/ann/repos?per_page=100&sort=created&direction=asc", 200, PUBLIC),
        ])
        .await;
        let expected = ["ann/secret", "Ann/site", "ann/blog"];
        assert_eq!(names(&*server.client(Kind::Github, "ann")).await, expected);
        *server.answers.lock().unwrap() = &[
            ("/api/v3/users/ann", 200, r#"{"login":"ann","type":"User"}"#),
            (
                "/api/v3/user/repos?per_page=100&sort=created&direction=asc&affiliation=owner%2Ccollaborator",
                200,
                SHARED,
            ),
            ("/api/v3/users/ann/repos?per_page=100&sort=created&direction=asc", 200, PUBLIC),
        ];
        assert_eq!(names(&*server.client(Kind::Github, "ann")).await, expected);
    }

    #[tokio::test]
    async fn a_missing_owner_is_reported() {
        let server = FakeForge::start(&[]).await;
        let error = server.client(Kind::Github, "nobody").page(None).await.unwrap_err();
        assert!(matches!(error, ForgeError::NotFound { .. }), "{error}");
    }

    #[tokio::test]
    async fn a_list_filtered_by_single_sign_on_is_an_error() {
        const LIST: &str =
            "/api/v3/orgs/octo-org/repos?per_page=100&sort=created&direction=asc&type=all";
        let server = FakeForge::start_with(
            &[("/api/v3/users/octo-org", 200, ORGANISATION), (LIST, 200, "[]")],
            &[(LIST, "x-github-sso: partial-results; organizations=21955855")],
        )
        .await;
        let error = server.client(Kind::Github, "octo-org").page(None).await.unwrap_err();
        assert!(error.to_string().contains("single sign-on"), "{error}");
    }

    #[tokio::test]
    async fn a_refused_repository_does_not_fail_the_forge() {
        const BLOCKED: &str =
            r#"{"message":"Repository access blocked","block":{"reason":"dmca"}}"#;
        const REFUSED: &str =
            r#"{"message":"Must have push access to view repository collaborators."}"#;
        let server = FakeForge::start(&[
            ("/api/v3/repositories/1", 200, repository!()),
            ("/api/v3/repositories/2", 451, BLOCKED),
            ("/api/v3/repositories/3", 502, "<html>"),
            ("/api/v3/repositories/4", 401, r#"{"message":"Bad credentials"}"#),
            (
                "/api/v3/repositories/5",
                403,
                r#"{"message":"You have exceeded a secondary rate limit."}"#,
            ),
            (
                "/api/v3/repos/octo-org/Hello-World/collaborators?affiliation=all&per_page=100",
                403,
                REFUSED,
            ),
        ])
        .await;
        let forge = server.client(Kind::Github, "octo-org");
        let repository = forge.repository("1").await.unwrap().unwrap();
        let refused = forge.readers(&repository).await.unwrap_err();
        assert!(matches!(refused, ForgeError::Repository { .. }), "{refused}");
        assert!(refused.to_string().contains("Must have push access"), "{refused}");
        *server.answers.lock().unwrap() = &[
            ("/api/v3/repositories/2", 451, BLOCKED),
            ("/api/v3/repositories/3", 502, "<html>"),
            ("/api/v3/repositories/4", 401, r#"{"message":"Bad credentials"}"#),
            (
                "/api/v3/repositories/5",
                403,
                r#"{"message":"You have exceeded a secondary rate limit."}"#,
            ),
        ];
        let hidden = forge.readers(&repository).await.unwrap_err();
        assert!(matches!(hidden, ForgeError::Repository { .. }), "{hidden}");
        for (id, is_about_repository) in [("2", true), ("3", true), ("4", false), ("5", false)] {
            let error = forge.repository(id).await.unwrap_err();
            assert_eq!(
                matches!(error, ForgeError::Repository { .. }),
                is_about_repository,
                "{error}"
            );
        }
    }
}
