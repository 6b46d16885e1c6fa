//! Lists of members, and a cache of those of teams and organisations, which many repositories share.

use std::collections::{BTreeMap, HashMap};

use parking_lot::Mutex;
use serde::Deserialize;

use super::error::ForgeError;
use super::http::Http;
use super::repository::Readers;
use super::suspensions;

/// Login names in lower case, each with the id of its account if the forge tells it.
pub(crate) type Members = BTreeMap<String, Option<u64>>;

#[derive(Deserialize)]
struct Member {
    login: String,
    id: Option<u64>,
}

/// Returns the active members in a list of GitHub; `None` if the list does not exist.
pub(crate) async fn list(
    http: &Http,
    path: &[&str],
    query: &[(&str, &str)],
) -> Result<Option<Members>, ForgeError> {
    let found: Option<Vec<Member>> = http.all(path, query).await?;
    let Some(found) = found else { return Ok(None) };
    let members: Members =
        found.into_iter().map(|one| (one.login.to_lowercase(), one.id)).collect();
    suspensions::active(http, members).await.map(Some)
}

/// Returns the id of a user or organisation of GitHub or Gitea.
pub(crate) async fn account_id(http: &Http, login: &str) -> Result<Option<u64>, ForgeError> {
    let found: Option<Member> = http.get(&["users", login], &[]).await?;
    Ok(found.filter(|one| one.login.eq_ignore_ascii_case(login)).and_then(|one| one.id))
}

/// Returns the readers of a repository whose code and issues these members may read.
pub(crate) fn readers(members: Members) -> Readers {
    let mut readers = Readers::default();
    add(&mut readers, members, true);
    readers
}

pub(crate) fn add(readers: &mut Readers, members: Members, reads_issues: bool) {
    for (login, id) in members {
        readers.ids.extend(id.map(|id| (login.clone(), id)));
        readers.issues.extend(reads_issues.then(|| login.clone()));
        readers.code.insert(login);
    }
}

/// Members, keyed by the API path of their list.
#[derive(Default)]
pub(crate) struct MemberCache(Mutex<HashMap<String, Members>>);

impl MemberCache {
    /// Awaits `read` only if the list is not cached.
    pub(crate) async fn get(
        &self,
        path: &[&str],
        read: impl Future<Output = Result<Members, ForgeError>>,
    ) -> Result<Members, ForgeError> {
        let key = path.join("/");
        let known = || self.0.lock();
        let found = known().get(&key).cloned();
        if let Some(found) = found {
            return Ok(found);
        }
        let found = read.await?;
        known().insert(key, found.clone());
        Ok(found)
    }
}

#[cfg(test)]
mod tests {
    use super::super::testing::FakeForge;
    use super::super::{Kind, ListedRepository};

    #[tokio::test]
    async fn readers_and_accounts_have_ids() {
        const ANN: &str = r#"{"id":9,"login":"Ann"}"#;
        const LIST: &str = r#"[{"id":9,"login":"Ann"}]"#;
        const MEMBERS: &str = r#"[{"id":9,"username":"Ann","state":"active","access_level":30}]"#;
        const PAGE: &str = r#"{"values":[{"id":9,"name":"Ann","active":true}],"isLastPage":true}"#;
        let server = FakeForge::start(&[
            ("/api/v1/repos/acme/app/collaborators?limit=50", 200, LIST),
            ("/api/v1/repos/acme/app/collaborators?limit=50&page=2", 200, "[]"),
            ("/api/v1/repos/acme/app/teams", 200, "[]"),
            ("/api/v1/users/ann", 200, ANN),
            ("/api/v3/repos/acme/app/collaborators?affiliation=all&per_page=100", 200, LIST),
            ("/api/v3/users/ann", 200, ANN),
            ("/api/v4/projects/7/members/all?per_page=100", 200, MEMBERS),
            ("/api/v4/projects/7/members/all?per_page=100&page=2", 200, "[]"),
            ("/api/v4/users?username=ann", 200, MEMBERS),
            ("/rest/api/1.0/users?limit=1000&permission.1=LICENSED_USER&permission.2=REPO_READ&permission.2.repositoryId=7", 200, PAGE),
            ("/rest/api/1.0/users?limit=1000&filter=ann", 200, PAGE),
            ("/rest/api/1.0/users?limit=1000&filter=an", 200, PAGE),
        ])
        .await;
        let repository = ListedRepository::new("7".into(), "acme/app".into(), String::new());
        for kind in [Kind::Gitea, Kind::Github, Kind::Gitlab, Kind::BitbucketDc] {
            let forge = server.client(kind, "");
            let readers = forge.readers(&repository).await.unwrap();
            assert_eq!(Vec::from_iter(readers.ids), [("ann".to_owned(), 9)], "{kind}");
            assert_eq!(forge.account_id("ann").await.unwrap(), Some(9), "{kind}");
            assert_eq!(forge.account_id("an").await.unwrap(), None, "{kind}");
        }
    }
}
