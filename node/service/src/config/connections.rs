//! `[[connections]]`: forges that are connected at the start.

use aeterna_node_api::connections::{ConnectRequest, FilterChange, Permissions};
use serde::{Deserialize, Serialize};

use super::values::{Bounds, Setting};

/// A forge to connect. The fields are those of the API, in snake case.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ConfiguredConnection {
    pub url: String,
    #[serde(default = "default_tenant", skip_serializing_if = "is_default_tenant")]
    pub tenant: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    kind: Option<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    include: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    exclude: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    topics: Vec<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    exclude_paths: Vec<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    no_forks: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    no_archived: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    issues: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    max_megabytes: Option<u64>,
    /// If missing, an existing connection keeps its setting, so that access never widens by omission.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    permissions: Option<Permissions>,
}

fn default_tenant() -> String {
    aeterna_access::caller::DEFAULT_TENANT.to_owned()
}

fn is_default_tenant(tenant: &str) -> bool {
    tenant == aeterna_access::caller::DEFAULT_TENANT
}

impl ConfiguredConnection {
    /// Returns the equivalent API request. Every filter field is set, so that an omitted field resets the stored value.
    pub fn request(&self) -> ConnectRequest {
        let Self { url, kind, include, exclude, topics, .. } = self.clone();
        let Self { no_forks, no_archived, issues, max_megabytes, permissions, .. } = *self;
        let filter = FilterChange {
            include: Some(include),
            exclude: Some(exclude),
            topics: Some(topics),
            no_forks: Some(no_forks),
            no_archived: Some(no_archived),
            issues: Some(issues),
            max_megabytes: Some(max_megabytes.unwrap_or(0)),
        };
        let show_private = permissions == Some(Permissions::Policies);
        let exclude_paths = Some(self.exclude_paths.clone());
        ConnectRequest { url, kind, filter, exclude_paths, permissions, show_private }
    }
}

#[derive(Clone, Debug, Default)]
pub struct Connections(pub Vec<ConfiguredConnection>);

#[derive(Deserialize)]
struct Value {
    value: Vec<ConfiguredConnection>,
}

impl Setting for Connections {
    const BARE: bool = true;

    fn parse(text: &str, _: Bounds) -> Result<Self, String> {
        let read: Result<Value, _> = toml::from_str(&format!("value = {text}"));
        read.map(|read| Self(read.value)).map_err(|error| {
            format!("expected `[[connections]]` tables, each with a `url`: {}", error.message())
        })
    }

    fn show(&self) -> String {
        let all = self.0.iter().map(|one| {
            let table = toml::Value::try_from(one).unwrap_or(toml::Value::Boolean(false));
            table.to_string()
        });
        format!("[{}]", all.collect::<Vec<_>>().join(", "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connections_round_trip() {
        let text = r#"[{url = "https://git.example.com/acme", include = ["api-*"], permissions = "forge"}]"#;
        let read = Connections::parse(text, None).unwrap();
        assert_eq!(read.0[0].request().permissions, Some(Permissions::Forge));
        assert_eq!(Connections::parse(&read.show(), None).unwrap().0, read.0);
        assert_eq!(Connections::default().show(), "[]");
        let error = Connections::parse(r#"[{url = "a", forks = false}]"#, None).unwrap_err();
        assert!(error.contains("forks"), "{error}");
    }
}
