//! The released request, which cannot get further fields.

#![allow(deprecated)]

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{ConnectionChange, FilterChange, Permissions};

/// A forge to connect. For a connected forge, missing fields stay unchanged.
#[deprecated(note = "use `ConnectionChange`")]
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ConnectRequest {
    /// The forge, or one of its organisations, groups or users: `https://git.example.com/acme`.
    pub url: String,
    /// `github`, `gitlab`, `gitea`, `bitbucket`, `bitbucket-dc`, `azure`, `gerrit` or `list`; detected when missing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
    /// Which repositories to add. Default for a new connection: all.
    #[serde(default)]
    pub filter: FilterChange,
    /// Patterns of paths to leave out of the index of each repository, as in `.gitignore`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exclude_paths: Option<Vec<String>>,
    /// Source of permissions. Default for a new connection: `policies`. Changing from `forge` to
    /// `policies` also needs `showPrivate`, because earlier versions of the command always send
    /// `policies`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub permissions: Option<Permissions>,
    /// With `policies`: confirms that private repositories become visible to everyone whom the policies allow.
    /// Lifting a forge's permissions needs the action `ChangePolicies`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub show_private: bool,
}

impl From<ConnectRequest> for ConnectionChange {
    fn from(request: ConnectRequest) -> Self {
        let ConnectRequest { url, kind, filter, exclude_paths, permissions, show_private } =
            request;
        Self { url, kind, filter, exclude_paths, permissions, show_private, ..Self::default() }
    }
}

#[cfg(test)]
mod tests {
    use crate::connections::{ConnectRequest, ConnectionChange};

    #[test]
    fn the_released_request_keeps_its_json_and_leaves_branches_alone() {
        let exclude_paths = Some(vec!["vendor/".to_owned()]);
        let url = "https://git.example.com/acme".to_owned();
        let request = ConnectRequest { url, exclude_paths, ..ConnectRequest::default() };
        let sent = serde_json::to_value(&request).unwrap();
        assert_eq!(serde_json::to_value(ConnectionChange::from(request)).unwrap(), sent);
        assert_eq!(serde_json::from_value::<ConnectionChange>(sent).unwrap().branches, None);
    }
}
