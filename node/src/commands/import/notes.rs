//! Lists what an import cannot copy, and what the operator has to do about it.

use std::fmt;

use aeterna_access::credential::SecretLocation;
use aeterna_node_cli::terminal::printable;
use aeterna_node_config::{Config, KEYS, Loaded};
use aeterna_repo::catalog::{CatalogError, host_in};
use aeterna_repo::manager::SET_ASIDE;
use aeterna_repo::mask_password;

use super::{Failure, GitData, Secrets, Source};

const MAX_ITEMS: usize = 20;
/// Beginnings of the settings that differ between a server and a node as a matter of course.
const OWN_SETTINGS: [&str; 8] = [
    "data",
    "base_path",
    "listen",
    "node_name",
    "cluster.",
    "cold_storage.",
    "credentials.",
    "http.tls_",
];

pub(super) struct Note {
    text: String,
    items: Vec<String>,
}

impl Note {
    fn plain(text: &str) -> Self {
        Self { text: text.to_owned(), items: Vec::new() }
    }

    /// Returns `None` if there are no items.
    fn list(text: &str, items: impl IntoIterator<Item = String>) -> Option<Self> {
        let items: Vec<String> = items.into_iter().collect();
        (!items.is_empty()).then(|| Self { text: text.to_owned(), items })
    }
}

impl fmt::Display for Note {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "- {}", printable(self.text.as_bytes()))?;
        for item in self.items.iter().take(MAX_ITEMS) {
            writeln!(f, "    {}", printable(item.as_bytes()))?;
        }
        match self.items.len().saturating_sub(MAX_ITEMS) {
            0 => Ok(()),
            more => writeln!(f, "    and {more} more"),
        }
    }
}

pub(super) async fn all(
    source: &Source,
    node: &Loaded,
    git_data: &GitData,
    secrets: &Secrets,
    shares_bucket: bool,
) -> Result<Vec<Note>, Failure> {
    let mut notes = of_access(source, &node.config).await?;
    notes.extend(of_repositories(git_data));
    notes.extend(of_secrets(source, secrets).await?);
    let differing = KEYS.iter().filter(|key| {
        let is_path = key.name.ends_with("_file") && node.sources.contains_key(key.name);
        source.settings.sources.contains_key(key.name)
            && !is_path
            && !OWN_SETTINGS.iter().any(|own| key.name.starts_with(own))
            && (key.show)(&source.settings.config) != (key.show)(&node.config)
    });
    notes.push(Note::list(
        "Settings are not copied. The node's configuration has other values for these:",
        differing.map(|key| key.name.to_owned()),
    ));
    notes.push(source.contains(&node.config.data).then(|| {
        Note::plain("A node needs an empty data folder. Rename the server's folder before a node starts on this machine.")
    }));
    notes.push(source.snapshot.depends_on_shards().then(|| {
        Note::plain(&format!(
            "Keep `cluster.shards` at {}. With another number, nodes index pull requests anew, and delete the events \
             of alerts about them.",
            node.config.cluster_shards
        ))
    }));
    notes.push(shares_bucket.then(|| {
        Note::plain("The cluster takes over the server's archives in this bucket. Do not start the server again.")
    }));
    Ok(notes.into_iter().flatten().collect())
}

async fn of_access(source: &Source, node: &Config) -> Result<Vec<Option<Note>>, Failure> {
    let server = &source.settings.config;
    let catalog = &source.snapshot.catalog;
    let chains = catalog.audit_chains().await?;
    let mut broken = Vec::new();
    for tenant in chains.keys() {
        match catalog.verify_audit(tenant).await {
            Ok(_) => {}
            Err(CatalogError::BrokenAudit(reason)) => broken.push(format!("{tenant}: {reason}")),
            Err(error) => return Err(error.into()),
        }
    }
    // A token that cannot be read may differ.
    let token = |config: &Config| {
        let path = std::path::Path::new(config.administrator_token_file.0.as_ref()?);
        aeterna_common::text::read_secret(path).ok()
    };
    let had_control = server.has_access_control() || !chains.is_empty();
    let text = match (had_control, node.has_access_control()) {
        (false, false) => None,
        (true, true) if token(server).is_some() && token(server) == token(node) => None,
        (true, true) => Some(
            "Give the nodes the server's administrator token. With another one, the alerts and connections that were \
             made with it pause.",
        ),
        (true, false) => Some(
            "The server had access control, but the node's configuration has none, so everyone could read everything. \
             Set `access.administrator_token_file`.",
        ),
        (false, true) => Some(
            "The server had no access control, so its alerts and connections pause, and its saved searches and sets \
             belong to the principal `local`. `aeterna docs server-to-cluster` says how to take them over.",
        ),
    };
    let audit =
        "The audit log of these tenants is not intact on the server, and is copied as it is:";
    Ok(vec![text.map(Note::plain), Note::list(audit, broken)])
}

fn of_repositories(git_data: &GitData) -> [Option<Note>; 3] {
    let all = || git_data.repositories.iter();
    let local = all().filter(|one| one.url.starts_with('/') || host_in(&one.url).is_none());
    let set_aside = all().filter(|one| one.last_error_code.as_deref() == Some(SET_ASIDE));
    [
        Note::list(
            "These repositories are local paths. They stay searchable, but sync only if every node has the path and \
             `git.allow_local_paths` (for a plain folder, also `git.allow_folders`):",
            local.map(|one| format!("{}: {}", one.name, one.url)),
        ),
        Note::list(
            "These repositories are set aside. The cluster indexes them after `aeterna repo sync`:",
            set_aside.map(|one| one.name.clone()),
        ),
        Note::list(
            "The git data of these repositories is skipped, so nodes need their remotes:",
            git_data.skipped.clone(),
        ),
    ]
}

async fn of_secrets(source: &Source, secrets: &Secrets) -> Result<[Option<Note>; 2], Failure> {
    let connections = source.snapshot.catalog.connections(None).await?;
    let forges = connections.iter().filter(|one| one.kind != "list");
    let webhooks = match &secrets.missing_keys {
        Some(path) => format!(
            "The secrets of webhooks change, unless the nodes' `credentials.key_file` has the lines of {}. Update the \
             webhooks of these forges with the address and secret from `aeterna connect show URL`:",
            path.display()
        ),
        None => "Webhooks keep their secrets. If the cluster has another address than the server, update the webhooks \
                 of these forges:"
            .to_owned(),
    };
    let external = secrets.credentials.iter().map(|one| &one.given);
    let external = external.filter(|one| !matches!(one.secret, SecretLocation::Stored(_)));
    Ok([
        Note::list(&webhooks, forges.map(|one| mask_password(&one.url))),
        Note::list(
            "Every node needs access to the secrets of these credentials:",
            external.map(|one| format!("{}: {}", one.prefix, one.secret)),
        ),
    ])
}
