//! Cache of team and organisation members, which many repositories share.

use std::collections::{BTreeSet, HashMap};

use parking_lot::Mutex;
use serde::Deserialize;

use super::error::ForgeError;
use super::http::Http;

#[derive(Deserialize)]
struct Member {
    login: String,
}

/// Returns the login names in a list of GitHub or Gitea, in lower case; `None` if the list does not exist.
pub(crate) async fn logins(
    http: &Http,
    path: &[&str],
    query: &[(&str, &str)],
) -> Result<Option<BTreeSet<String>>, ForgeError> {
    let found: Option<Vec<Member>> = http.all(path, query).await?;
    Ok(found.map(|found| found.into_iter().map(|one| one.login.to_lowercase()).collect()))
}

/// Login names, keyed by the API path of the member list.
#[derive(Default)]
pub(crate) struct MemberCache(Mutex<HashMap<String, BTreeSet<String>>>);

impl MemberCache {
    pub(crate) async fn of(
        &self,
        http: &Http,
        path: &[&str],
        size: (&str, &str),
    ) -> Result<BTreeSet<String>, ForgeError> {
        let key = path.join("/");
        let known = || self.0.lock();
        let found = known().get(&key).cloned();
        if let Some(found) = found {
            return Ok(found);
        }
        let found = logins(http, path, &[size]).await?.ok_or_else(|| http.no_list(path))?;
        known().insert(key, found.clone());
        Ok(found)
    }
}
