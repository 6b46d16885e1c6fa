//! Client for GitLab's REST API.

mod groups;

use aeterna_access::token::Secret;
use async_trait::async_trait;
use serde::Deserialize;
use serde_json::json;
use tokio::sync::OnceCell;
use url::Url;

use super::Forge;
use super::accounts::Account;
use super::changes::{self, Changes, Feed, FeedCursor};
use super::error::ForgeError;
use super::gitlab_tickets::GitlabTickets;
use super::hooks;
use super::http::Http;
use super::pages::ListPage;
use super::public;
use super::pull_requests::{self, PullRequest};
use super::repository::{Identified, ListedRepository, Page, Readers, Visibility};
use super::sets::{Set, Sets, requests_for, unless_refused};
use super::tickets::Tickets;

/// Largest page size.
const SIZE: (&str, &str) = ("per_page", "100");
/// Oldest first, so that new entries do not shift pages.
const ORDER: [(&str, &str); 2] = [("order_by", "id"), ("sort", "asc")];

pub(crate) struct Gitlab {
    http: Http,
    owner: Option<String>,
    /// Lowest access level that can read the code of private projects on this server.
    private_level: OnceCell<u32>,
}

/// Lowest access level that can read the code of private projects in every version.
const REPORTER: u32 = 20;
/// Access level that can read the code of private projects since [`PLANNERS_READ_SINCE`].
const PLANNER: u32 = 15;
const PLANNERS_READ_SINCE: (u32, u32) = (18, 7);
/// Lowest access level that can read members-only code in public projects.
const GUEST: u32 = 10;

#[derive(Deserialize)]
struct Member {
    id: Option<u64>,
    username: String,
    /// State of the user: `active` or `blocked`.
    state: String,
    access_level: u32,
    /// `awaiting` until an owner of the group approves the member. Servers without approvals omit it.
    membership_state: Option<String>,
}

impl Member {
    fn reads(&self, lowest: u32) -> bool {
        let is_approved = self.membership_state.as_deref().is_none_or(|state| state == "active");
        is_approved && self.state == "active" && self.access_level >= lowest
    }
}

#[derive(Deserialize)]
struct User {
    id: u64,
    username: String,
    state: String,
}

#[derive(Deserialize)]
struct Version {
    version: String,
}

#[derive(Deserialize)]
struct Profile {
    username: Option<String>,
    full_path: Option<String>,
    name: String,
    bio: Option<String>,
    description: Option<String>,
    web_url: String,
}

#[derive(Deserialize)]
struct Project {
    id: u64,
    path_with_namespace: String,
    http_url_to_repo: String,
    namespace: Option<groups::Namespace>,
    shared_with_groups: Option<Vec<serde::de::IgnoredAny>>,
    ssh_url_to_repo: Option<String>,
    kerberos_url_to_repo: Option<String>,
    /// Omitted in responses to anonymous requests, which list only public projects.
    visibility: Option<String>,
    /// Who may read the code: `enabled` for everyone who sees the project, `private` for its members, or `disabled`.
    repository_access_level: Option<String>,
    issues_access_level: Option<String>,
    merge_requests_access_level: Option<String>,
    default_branch: Option<String>,
    /// Date of a requested deletion. The project can be restored for some days.
    marked_for_deletion_on: Option<serde::de::IgnoredAny>,
    /// Name of `marked_for_deletion_on` on older servers.
    marked_for_deletion_at: Option<serde::de::IgnoredAny>,
    forked_from_project: Option<serde::de::IgnoredAny>,
    #[serde(default)]
    archived: bool,
    #[serde(default)]
    empty_repo: bool,
    #[serde(default)]
    topics: Vec<String>,
    description: Option<String>,
}

impl From<Project> for ListedRepository {
    fn from(project: Project) -> Self {
        let listed = Self {
            id: project.id.to_string(),
            name: project.path_with_namespace,
            url: project.http_url_to_repo,
            shown_to: shown_to(
                project.visibility.as_deref(),
                project.repository_access_level.as_deref(),
            ),
            fork: project.forked_from_project.is_some(),
            archived: project.archived,
            empty: project.empty_repo
                || project.repository_access_level.as_deref() == Some("disabled"),
            topics: project.topics,
            description: project.description.unwrap_or_default(),
            bytes: None,
            // Left empty, because GitLab's `last_activity_at` can lag by an hour.
            pushed: String::new(),
            has_wiki: false,
            clone_urls: Vec::new(),
            stamp: String::new(),
            sets: None,
        };
        listed.with_clone_urls(
            [project.ssh_url_to_repo, project.kerberos_url_to_repo].into_iter().flatten(),
        )
    }
}

pub(crate) fn shown_to(visibility: Option<&str>, repository: Option<&str>) -> Visibility {
    match (visibility, repository) {
        (None | Some("public"), None | Some("enabled" | "disabled")) => Visibility::Everyone,
        (Some("internal"), None | Some("enabled" | "disabled")) => Visibility::Accounts,
        (None | Some("public"), _) => Visibility::Organisation,
        // This includes an internal project that shows its code only to members. GitLab lets its guests read the code
        // unless they are external users. Lists of members do not say who is external, so all guests are left out.
        _ => Visibility::Members,
    }
}

impl Gitlab {
    pub(crate) fn new(http: Http, owner: Option<String>) -> Self {
        Self { http, owner, private_level: OnceCell::new() }
    }

    /// A server that does not tell its version counts as old.
    async fn private_level(&self) -> u32 {
        let ask = async || {
            let found: Option<Version> = self.http.get(&["version"], &[]).await.ok().flatten();
            let version = found.and_then(|found| {
                let mut numbers = found.version.split(['.', '-']).map(str::parse);
                Some((numbers.next()?.ok()?, numbers.next()?.ok()?))
            });
            if version >= Some(PLANNERS_READ_SINCE) { PLANNER } else { REPORTER }
        };
        *self.private_level.get_or_init(ask).await
    }

    /// Returns the API path of the group's webhooks, or of the server's if the address has no owner.
    fn hooks(&self) -> Vec<&str> {
        self.owner.as_deref().map_or(vec!["hooks"], |group| vec!["groups", group, "hooks"])
    }

    async fn user(&self, name: &str) -> Result<Option<String>, ForgeError> {
        Ok(self.account_id(name).await?.map(|id| id.to_string()))
    }

    async fn projects(
        &self,
        path: &[&str],
        more: &[(&str, &str)],
        after: Option<&str>,
    ) -> Result<Option<ListPage<Project>>, ForgeError> {
        let query = [&[SIZE][..], &ORDER, more].concat();
        self.http.list_page(path, &query, after).await
    }

    /// Omits projects that are about to be deleted.
    fn listed(&self, mut projects: Vec<Project>) -> Vec<ListedRepository> {
        projects.retain(|one| {
            one.marked_for_deletion_on.is_none() && one.marked_for_deletion_at.is_none()
        });
        if self.http.has_login() {
            // Only an anonymous list implies that its projects are public.
            for project in &mut projects {
                project.visibility.get_or_insert_with(|| "private".to_owned());
            }
        }
        let describe = |one: Project| {
            let levels = [
                &one.repository_access_level,
                &one.issues_access_level,
                &one.merge_requests_access_level,
            ];
            let stamp = json!([one.visibility, levels, one.default_branch]).to_string();
            ListedRepository { stamp, sets: one.sets(), ..one.into() }
        };
        projects.into_iter().map(describe).collect()
    }
}

#[async_trait]
impl Forge for Gitlab {
    async fn page(&self, after: Option<&str>) -> Result<Page, ForgeError> {
        let Some(owner) = &self.owner else {
            // GitLab lists more than 50,000 projects only with keyset pagination.
            let last = after.unwrap_or("0");
            let keyset = [("pagination", "keyset"), ("id_after", last)];
            let found = self.projects(&["projects"], &keyset, None).await?;
            // A server without this endpoint is probably not GitLab.
            let found = found.ok_or_else(|| self.http.no_owner("projects"))?.entries;
            let next = found.last().map(|last| last.id.to_string());
            return Ok(Page { repositories: self.listed(found), next });
        };
        // Projects of other groups can be shared with this one.
        let of_group = [("include_subgroups", "true"), ("with_shared", "false")];
        let part = match self.projects(&["groups", owner, "projects"], &of_group, after).await? {
            Some(part) => part,
            None => {
                let id = self.user(owner).await?.ok_or_else(|| self.http.no_owner(owner))?;
                let found = self.projects(&["users", &id, "projects"], &[], after).await?;
                found.ok_or_else(|| self.http.no_owner(owner))?
            }
        };
        Ok(Page { repositories: self.listed(part.entries), next: part.next })
    }

    async fn repository(&self, id: &str) -> Result<Option<ListedRepository>, ForgeError> {
        let found: Result<Option<Project>, _> = self.http.get(&["projects", id], &[]).await;
        let found = found.map_err(ForgeError::of_repository)?;
        Ok(self.listed(found.into_iter().collect()).pop())
    }

    async fn visibility(&self, repository: &ListedRepository) -> Visibility {
        // A server that restricts the public level, or is behind a sign-in, treats public projects as internal ones.
        let path = ["projects", &repository.id];
        let is_open = public::is_readable(&self.http, &path);
        public::visibility(&self.http, repository, Visibility::Accounts, is_open).await
    }

    async fn account_id(&self, login: &str) -> Result<Option<u64>, ForgeError> {
        let users: Option<Vec<Identified>> =
            self.http.get(&["users"], &[("username", login)]).await?;
        Ok(users.and_then(|users| users.into_iter().next()).map(|user| user.id))
    }

    async fn readers(&self, repository: &ListedRepository) -> Result<Readers, ForgeError> {
        self.readers_at(&["projects", &repository.id, "members", "all"], repository.shown_to).await
    }

    async fn internal_readers(&self) -> Result<Option<Set>, ForgeError> {
        // It has millions of accounts, and allows no new internal projects.
        if self.http.host() == "gitlab.com" {
            return Ok(None);
        }
        // Only administrators see whether a user is external, but everyone may filter by it.
        let query = [SIZE, ("active", "true"), ("exclude_external", "true")];
        let found = unless_refused(self.http.all::<User>(&["users"], &query).await)?;
        let Some(users) = found else { return Ok(None) };
        let active = users.iter().filter(|user| user.state == "active");
        let members = active.map(|user| (user.username.to_lowercase(), Some(user.id))).collect();
        Ok(Some(Set { members, requests: requests_for(users.len()), ..Set::default() }))
    }

    async fn changes(
        &self,
        feed: Feed,
        cursor: &FeedCursor,
    ) -> Result<Option<Changes>, ForgeError> {
        let owner = self.owner.as_deref();
        match feed {
            Feed::Tickets => changes::gitlab_tickets(&self.http, owner, cursor).await,
            Feed::Pushes => changes::gitlab_pushes(&self.http, owner, cursor).await,
        }
    }

    fn sets(&self) -> Option<&dyn Sets> {
        Some(self)
    }

    fn tickets(&self) -> Option<Box<dyn Tickets + '_>> {
        Some(Box::new(GitlabTickets { http: &self.http }))
    }

    async fn open_pull_requests(
        &self,
        id: &str,
        _name: &str,
        limit: usize,
    ) -> Result<Option<Vec<PullRequest>>, ForgeError> {
        let path = ["projects", id, "merge_requests"];
        let query = [("state", "opened"), SIZE];
        let open =
            pull_requests::read(&self.http, &path, &query, "merge-requests", id, limit).await;
        let open = match open {
            Ok(open) if open.as_ref().is_none_or(Vec::is_empty) => return Ok(open),
            Err(error @ ForgeError::Limited { .. }) => return Err(error),
            open => open,
        };
        let [_, is_shown] = GitlabTickets { http: &self.http }.visible_lists(id).await?;
        if is_shown { open } else { Ok(None) }
    }

    async fn account(&self, login: &str) -> Result<Option<Account>, ForgeError> {
        let id = if login.contains('/') { None } else { self.user(login).await? };
        let found: Option<Profile> = match &id {
            Some(id) => self.http.get(&["users", id], &[]).await?,
            None => self.http.get(&["groups", login], &[("with_projects", "false")]).await?,
        };
        Ok(found.map(|found| Account {
            login: found.username.or(found.full_path).unwrap_or_else(|| login.to_owned()),
            name: found.name,
            description: found.description.or(found.bio).unwrap_or_default(),
            link: found.web_url,
            is_organisation: id.is_none(),
            is_public: true,
        }))
    }

    async fn add_webhook(&self, url: &Url, secret: &Secret) -> Result<bool, ForgeError> {
        let new = json!({
            "url": url, "token": secret.expose(), "push_events": true, "tag_push_events": true,
            "project_events": true, "member_events": true, "issues_events": true,
            "confidential_issues_events": true, "note_events": true, "merge_requests_events": true,
            "milestone_events": true,
        });
        hooks::add(&self.http, &self.hooks(), url, &new).await
    }

    async fn remove_webhook(&self, url: &Url) -> Result<(), ForgeError> {
        hooks::remove(&self.http, &self.hooks(), url).await
    }
}

#[cfg(test)]
mod tests {
    use super::super::testing::FakeForge;
    use super::super::{ForgeError, Kind, Visibility};

    /// Response as in GitLab's documentation of its projects API.
    const PROJECTS: &str = r#"[{"id":4,"path_with_namespace":"group/sub/client","visibility":"private","archived":false,
        "http_url_to_repo":"https://gitlab.example.com/group/sub/client.git","empty_repo":false,"topics":["a"],
        "ssh_url_to_repo":"git@ssh.example.com:group/sub/client.git",
        "description":"x","forked_from_project":{"id":1},"marked_for_deletion_on":null},
        {"id":5,"path_with_namespace":"group/sub/old-deletion_scheduled-5","visibility":"private","http_url_to_repo":"",
        "marked_for_deletion_at":"2026-01-01","marked_for_deletion_on":"2026-01-01"}]"#;

    #[tokio::test]
    async fn a_missing_projects_endpoint_is_an_error() {
        let server = FakeForge::start(&[]).await;
        let error = server.client(Kind::Gitlab, "").page(None).await.unwrap_err();
        assert!(matches!(error, ForgeError::NotFound { .. }), "{error}");
    }

    #[tokio::test]
    async fn projects_are_listed_for_groups_users_and_servers() {
        const OF_GROUP: &str = "/api/v4/groups/group%2Fsub/projects?per_page=100&order_by=id&sort=asc&include_subgroups=true&with_shared=false";
        let server = FakeForge::start_with(&[
            (OF_GROUP, 200, PROJECTS),
            ("/api/v4/users?username=ann", 200, r#"[{"id":9}]"#),
            ("/api/v4/users/9/projects?per_page=100&order_by=id&sort=asc", 200, PROJECTS),
            ("/api/v4/projects?per_page=100&order_by=id&sort=asc&pagination=keyset&id_after=0", 200, PROJECTS),
            ("/api/v4/projects?per_page=100&order_by=id&sort=asc&pagination=keyset&id_after=5", 200, "[]"),
        ], &[(OF_GROUP, "link: <https://gitlab.example.com/api/v4/groups/7/projects?page=1>; rel=\"first\"")])
        .await;
        for owner in ["group/sub", "ann", ""] {
            let forge = server.client(Kind::Gitlab, owner);
            let page = forge.page(None).await.unwrap();
            // The other project is about to be deleted.
            let [found] = &page.repositories[..] else { panic!("{page:?}") };
            assert_eq!(
                (found.name.as_str(), found.shown_to, found.fork),
                ("group/sub/client", Visibility::Members, true)
            );
            assert_eq!(found.clone_urls, ["git@ssh.example.com:group/sub/client.git"]);
            match owner {
                "group/sub" => assert_eq!(page.next, None),
                "" => assert_eq!(forge.page(page.next.as_deref()).await.unwrap().next, None),
                _ => assert!(page.next.is_some()),
            }
        }
    }

    #[tokio::test]
    async fn an_unknown_visibility_is_private() {
        let server = FakeForge::start(&[
            (
                "/api/v4/projects/1",
                200,
                r#"{"id":1,"path_with_namespace":"a/b","http_url_to_repo":""}"#,
            ),
            (
                "/api/v4/projects/2",
                200,
                r#"{"id":2,"path_with_namespace":"a/c","http_url_to_repo":"","visibility":"new"}"#,
            ),
        ])
        .await;
        for id in ["1", "2"] {
            let found = server.client(Kind::Gitlab, "a").repository(id).await.unwrap().unwrap();
            assert_eq!(found.shown_to, Visibility::Members, "{id}");
        }
    }

    #[tokio::test]
    async fn internal_projects_are_for_active_users_who_are_not_external_and_for_reporters() {
        const USERS: &str = "/api/v4/users?per_page=100&active=true&exclude_external=true";
        let server = FakeForge::start(&[
            (USERS, 200, r#"[{"id":1,"username":"Ann","state":"active"},{"id":2,"username":"ted","state":"banned"}]"#),
            ("/api/v4/users?per_page=100&active=true&exclude_external=true&page=2", 200, "[]"),
            ("/api/v4/projects/1", 200, r#"{"id":1,"path_with_namespace":"a/b","http_url_to_repo":"","visibility":"internal"}"#),
            ("/api/v4/projects/1/members/all?per_page=100", 200, r#"[{"username":"bob","state":"active","access_level":20},
                {"username":"guest","state":"active","access_level":10}]"#),
            ("/api/v4/projects/1/members/all?per_page=100&page=2", 200, "[]"),
        ])
        .await;
        let forge = server.client(Kind::Gitlab, "a");
        let accounts = forge.internal_readers().await.unwrap().unwrap();
        assert_eq!(Vec::from_iter(accounts.members), [("ann".to_owned(), Some(1))]);
        let project = forge.repository("1").await.unwrap().unwrap();
        assert_eq!(Vec::from_iter(&forge.readers(&project).await.unwrap().code), ["bob"]);

        assert_eq!(super::shown_to(Some("internal"), Some("private")), Visibility::Members);

        *server.answers.lock().unwrap() = &[(USERS, 403, "{}")];
        assert!(forge.internal_readers().await.unwrap().is_none());
    }

    #[tokio::test]
    async fn planners_read_private_code_only_on_new_servers() {
        macro_rules! answers {
            ($status:literal, $version:literal) => {
                &[
                    ("/api/v4/version", $status, concat!(r#"{"version":""#, $version, r#""}"#)),
                    ("/api/v4/projects/1", 200, r#"{"id":1,"path_with_namespace":"a/b","http_url_to_repo":"","visibility":"private"}"#),
                    ("/api/v4/projects/1/members/all?per_page=100", 200, r#"[{"username":"pia","state":"active","access_level":15}]"#),
                    ("/api/v4/projects/1/members/all?per_page=100&page=2", 200, "[]"),
                ]
            };
        }
        for (answers, reads) in [
            (answers!(200, "18.10.1-ee"), true),
            (answers!(200, "18.6.2"), false),
            (answers!(403, "19.0.0"), false),
        ] {
            let forge = FakeForge::start(answers).await.client(Kind::Gitlab, "a");
            let project = forge.repository("1").await.unwrap().unwrap();
            assert_eq!(forge.readers(&project).await.unwrap().code.contains("pia"), reads);
        }
    }

    #[tokio::test]
    async fn readers_follow_the_access_level_of_the_repository() {
        const MEMBERS: &str = r#"[{"username":"Ann","state":"active","access_level":10,"membership_state":"active"},
            {"username":"bob","state":"active","access_level":30},
            {"username":"eve","state":"active","access_level":30,"membership_state":"awaiting"},
            {"username":"ted","state":"blocked","access_level":50},
            {"username":"joe","state":"active","access_level":5}]"#;
        let server = FakeForge::start(&[
            ("/api/v4/projects/1", 200, r#"{"id":1,"path_with_namespace":"a/b","http_url_to_repo":"","visibility":"public",
                "repository_access_level":"private"}"#),
            ("/api/v4/projects/2", 200, r#"{"id":2,"path_with_namespace":"a/c","http_url_to_repo":"","visibility":"private",
                "repository_access_level":"enabled"}"#),
            ("/api/v4/projects/3", 200, r#"{"id":3,"path_with_namespace":"a/d","http_url_to_repo":"","visibility":"internal",
                "repository_access_level":"disabled"}"#),
            ("/api/v4/projects/4", 200, r#"{"id":4,"path_with_namespace":"a/e","http_url_to_repo":"","visibility":"public",
                "marked_for_deletion_at":"2026-01-01","marked_for_deletion_on":"2026-01-01"}"#),
            ("/api/v4/projects/1/members/all?per_page=100", 200, MEMBERS),
            ("/api/v4/projects/1/members/all?per_page=100&page=2", 200, "[]"),
            ("/api/v4/projects/2/members/all?per_page=100", 200, MEMBERS),
            ("/api/v4/projects/2/members/all?per_page=100&page=2", 200, "[]"),
        ])
        .await;
        let forge = server.client(Kind::Gitlab, "a");
        let readers = async |id| {
            let project = forge.repository(id).await.unwrap().unwrap();
            assert!(project.shown_to.has_readers(), "{project:?}");
            forge.readers(&project).await.unwrap().code.into_iter().collect::<Vec<_>>()
        };
        assert_eq!(readers("1").await, ["ann", "bob"]);
        // Guests cannot read the code of private projects.
        assert_eq!(readers("2").await, ["bob"]);
        let without_code = forge.repository("3").await.unwrap().unwrap();
        assert!(without_code.empty);
        assert_eq!(forge.repository("4").await.unwrap(), None);
        let hidden = forge.readers(&without_code).await.unwrap_err();
        assert!(matches!(hidden, ForgeError::Repository { .. }), "{hidden}");
    }
}
