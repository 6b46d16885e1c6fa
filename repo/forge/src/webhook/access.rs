//! What a message of GitHub or GitLab says about who may read repositories.

use serde_json::Value;

use crate::address::Kind;
use crate::sets::{BASE, INDEX, ORGANISATION, TEAMS, Team, team_set};

/// Maximum length of a name in a message, in bytes.
const MAX_NAME: usize = 255;

/// A change of permissions. A message that names no person or no repository concerns all of them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AccessChange {
    pub may_lose: bool,
    pub may_gain: bool,
    /// The person's login names, in lower case. There are two after a rename.
    pub logins: Vec<String>,
    pub account_id: Option<u64>,
    pub repository: Option<String>,
    pub team: Option<Team>,
    /// Whether direct members of repositories may have changed.
    pub is_direct: bool,
    /// Prefixes of the [sets](crate::sets) that may have changed.
    pub sets: Vec<String>,
    /// Whether `repository` is private now.
    pub is_private: bool,
}

impl AccessChange {
    /// Returns the change of a message that names nothing: all lists are read again.
    pub fn unknown() -> Self {
        Self { may_gain: true, is_direct: true, sets: vec![String::new()], ..Self::default() }
    }
}

fn name<'a>(body: &'a Value, pointer: &str) -> Option<&'a str> {
    body.pointer(pointer)?.as_str().filter(|text| text.len() <= MAX_NAME && !text.contains('\0'))
}

fn number(body: &Value, pointer: &str) -> Option<u64> {
    body.pointer(pointer)?.as_u64()
}

pub(super) fn read(kind: Kind, event: &str, body: &[u8]) -> Option<AccessChange> {
    match kind {
        Kind::Github => of_github(event, &serde_json::from_slice(body).ok()?),
        Kind::Gitlab => of_gitlab(&serde_json::from_slice(body).ok()?),
        _ => None,
    }
}

fn of_github(event: &str, body: &Value) -> Option<AccessChange> {
    let person = body.get("member").or(body.pointer("/membership/user")).unwrap_or(&Value::Null);
    let slug = name(body, "/team/slug");
    let organisation = name(body, "/organization/login").map(str::to_owned);
    let named = AccessChange {
        logins: Vec::from_iter(name(person, "/login").map(str::to_lowercase)),
        account_id: number(person, "/id"),
        team: slug.map(|slug| Team::Github { organisation, slug: slug.to_owned() }),
        ..AccessChange::default()
    };
    let change = |may_lose: bool, sets: &[&str]| {
        let sets = sets.iter().map(|name| (*name).to_owned()).collect();
        AccessChange { may_lose, may_gain: !may_lose, sets, ..named.clone() }
    };
    let repository = number(body, "/repository/id").map(|id| id.to_string());
    let own = slug.map_or(TEAMS.to_owned(), team_set);
    // GitHub does not say what has changed when a team gets another parent.
    let changes = body.get("changes").and_then(Value::as_object);
    let is_explained = changes.is_some_and(|all| !all.is_empty() && !all.contains_key("parent"));
    Some(match (event, name(body, "/action").unwrap_or_default()) {
        ("member", action) => {
            AccessChange { repository, is_direct: true, ..change(action == "removed", &[]) }
        }
        // Parent teams have the person too, and a team may hold a role.
        ("membership", "removed") => change(true, &[TEAMS, BASE]),
        ("membership", "added") => change(false, &[&own, INDEX]),
        ("team", "removed_from_repository") => {
            AccessChange { repository, ..change(true, &[TEAMS]) }
        }
        ("team", "added_to_repository") | ("team_add", _) => {
            AccessChange { repository, ..change(false, &[&own, INDEX]) }
        }
        ("team", "created") => change(false, &[INDEX]),
        ("team", "edited") if is_explained && body.pointer("/changes/name").is_some() => {
            change(false, &[INDEX])
        }
        ("team", "edited") if is_explained => AccessChange::default(),
        ("team", "deleted" | "edited") => change(true, &[TEAMS, BASE]),
        ("organization", "member_removed" | "deleted") => {
            AccessChange { is_direct: true, ..change(true, &[""]) }
        }
        ("organization", "member_added") => change(false, &[BASE, ORGANISATION]),
        ("organization", "member_invited") => AccessChange::default(),
        ("repository", "privatized" | "transferred" | "deleted") => {
            let is_private = name(body, "/action") == Some("privatized");
            AccessChange { repository: Some(repository?), is_private, ..closed() }
        }
        _ => return None,
    })
}

/// Returns the change of a repository that may have lost any reader.
fn closed() -> AccessChange {
    AccessChange { may_lose: true, is_direct: true, ..AccessChange::default() }
}

fn of_gitlab(body: &Value) -> Option<AccessChange> {
    let event = name(body, "/event_name")?;
    let logins = ["/user_username", "/username", "/old_username"].map(|field| name(body, field));
    let repository = number(body, "/project_id").map(|id| id.to_string());
    let is_private = name(body, "/project_visibility") == Some("private");
    let (may_lose, may_gain) = match event {
        "user_add_to_team" | "user_add_to_group" => (false, true),
        "user_remove_from_team" | "user_remove_from_group" | "user_destroy" => (true, false),
        "user_update_for_team" | "user_update_for_group" | "user_rename" => (true, true),
        "project_transfer" | "project_destroy" => {
            return Some(AccessChange { repository: Some(repository?), is_private, ..closed() });
        }
        "project_update" => {
            return Some(AccessChange { repository, is_private, ..AccessChange::default() });
        }
        // Other groups and projects may have invited it.
        "group_destroy" | "subgroup_destroy" => {
            return Some(AccessChange { is_direct: false, ..AccessChange::unknown() });
        }
        _ => return event.starts_with("user_access_request").then(AccessChange::default),
    };
    Some(AccessChange {
        may_lose,
        // After a rename, the lists with the former name are the ones to read.
        may_gain: may_gain && event != "user_rename",
        logins: logins.into_iter().flatten().map(str::to_lowercase).collect(),
        account_id: number(body, "/user_id"),
        team: number(body, "/group_id").map(|id| Team::Gitlab { id }),
        // Leaving a group also ends the memberships in its projects.
        is_direct: !matches!(event, "user_add_to_group" | "user_update_for_group"),
        sets: Vec::from_iter(repository.is_none().then(String::new)),
        repository,
        is_private: false,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_removal_names_its_person_and_repository() {
        let seven = Some("7");
        for (event, body, repository) in [
            (
                "member",
                r#"{"action":"removed","member":{"id":1,"login":"Ann"},"repository":{"id":7}}"#,
                seven,
            ),
            (
                "membership",
                r#"{"action":"removed","member":{"id":1,"login":"ann"},"team":{"deleted":true}}"#,
                None,
            ),
            (
                "organization",
                r#"{"action":"member_removed","membership":{"user":{"id":1,"login":"ann"}}}"#,
                None,
            ),
            (
                "",
                r#"{"event_name":"user_remove_from_team","user_id":1,"user_username":"ann","project_id":7}"#,
                seven,
            ),
            (
                "",
                r#"{"event_name":"user_update_for_group","user_id":1,"user_username":"ann","group_id":3}"#,
                None,
            ),
            ("", r#"{"event_name":"user_destroy","user_id":1,"username":"ann"}"#, None),
        ] {
            let kind = if event.is_empty() { Kind::Gitlab } else { Kind::Github };
            let change = read(kind, event, body.as_bytes()).unwrap();
            assert!(change.may_lose && change.logins == ["ann"], "{body}");
            assert_eq!((change.account_id, change.repository.as_deref()), (Some(1), repository));
        }
    }

    #[test]
    fn other_messages_hide_nothing() {
        for (event, body) in [
            ("team", r#"{"action":"edited","changes":{"description":{"from":"a"}}}"#),
            ("team", r#"{"action":"created","team":{"slug":"web"}}"#),
            ("organization", r#"{"action":"member_invited"}"#),
            ("member", r#"{"action":"edited","member":null}"#),
            ("repository", r#"{"action":"deleted"}"#),
            ("membership", "[]"),
        ] {
            let change = read(Kind::Github, event, body.as_bytes());
            assert!(change.is_none_or(|change| !change.may_lose), "{body}");
        }
    }
}
