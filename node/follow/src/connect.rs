//! Connects and disconnects forges: detects their kind, and installs webhooks.

use std::collections::BTreeSet;

use aeterna_access::{Actor, without_secrets};
use aeterna_forge::{Address, Forge, Kind, Page, Priority};
use aeterna_node_api::connections::{ConnectionChange, ConnectionFilter, Permissions};
use aeterna_repo::ManagerError;
use aeterna_repo::catalog::{CatalogError, Connection, NewConnection};
use aeterna_repo::manager::check_connection_branches;
use url::Url;
use uuid::Uuid;

use super::detect::DetectedForge;
use super::rights::Rights;
use super::scan::ScanError;
use super::widening::{ChangedBy, WIDEN, Widening};
use super::{Filter, Forges, filter_of, to_stored};

#[derive(Debug, thiserror::Error)]
pub enum ConnectError {
    #[error("{detail}")]
    Request { parameter: &'static str, detail: String },
    /// No forge responds at the URL, or it rejects the credential.
    #[error("{url} cannot be connected: {reason}")]
    Forge { url: String, reason: String },
    /// Without the forge's permissions, people could find repositories that they must not see.
    #[error(
        "disconnecting would lift the forge's permissions from its repositories: remove them first with \
         `aeterna connect {0} --exclude '*'`"
    )]
    Shown(String),
    #[error(
        "you may not do this: {}, which needs the action {}; ask an administrator",
        .0.effect(),
        WIDEN.name()
    )]
    Widens(Widening),
    #[error(transparent)]
    Exclusion(#[from] aeterna_repo::ExclusionError),
    #[error(transparent)]
    Manager(#[from] ManagerError),
}

impl From<CatalogError> for ConnectError {
    fn from(error: CatalogError) -> Self {
        Self::Manager(error.into())
    }
}

pub(super) fn invalid_parameter(parameter: &'static str, detail: impl ToString) -> ConnectError {
    ConnectError::Request { parameter, detail: detail.to_string() }
}

#[derive(Debug)]
pub struct ConnectOutcome {
    pub connection: Connection,
    pub is_new: bool,
}

pub struct Preview {
    pub address: Address,
    /// The first page of the forge's repositories, without those that the filter leaves out.
    pub page: Page,
    pub branches: Vec<String>,
    pub permissions: Permissions,
}

fn check_patterns(request: &ConnectionChange) -> Result<(), ConnectError> {
    Filter::new(&request.filter.of(ConnectionFilter::default())).map_err(invalid_glob)?;
    aeterna_repo::check_exclusions(request.exclude_paths.as_deref().unwrap_or_default())?;
    Ok(check_connection_branches(request.branches.as_deref().unwrap_or_default())?)
}

fn invalid_glob(glob: &str) -> ConnectError {
    invalid_parameter("filter", format!("{glob:?} is not a valid glob"))
}

impl Forges {
    /// Returns what [`Self::connect_with`] would do. Nothing is changed.
    pub async fn preview_with(
        &self,
        caller: &Actor,
        request: &ConnectionChange,
    ) -> Result<Preview, ConnectError> {
        check_patterns(request)?;
        let DetectedForge { address, mut page, .. } = self.detect(caller, request).await?;
        let before = self.connection_at(&caller.tenant, &address).await?;
        let wanted = request.filter.of(before.as_ref().map(filter_of).unwrap_or_default());
        let filter = Filter::new(&wanted).map_err(invalid_glob)?;
        page.repositories.retain(|one| filter.passes(one));
        let permissions = self.permissions_after(request, before.as_ref());
        let branches = match (&request.branches, before) {
            (None, Some(before)) => self.manager.catalog().connection_branches(before.id).await?,
            (named, _) => named.clone().unwrap_or_default(),
        };
        Ok(Preview { address, page, branches, permissions })
    }

    /// Returns the source of permissions that a connection has after a request. Without access control, a new connection
    /// spares the forge the requests for readers; the first start with access control gives it the forge's permissions.
    fn permissions_after(
        &self,
        request: &ConnectionChange,
        before: Option<&Connection>,
    ) -> Permissions {
        let by_forge = match (request.permissions, before) {
            (Some(Permissions::Forge), _) => true,
            (Some(Permissions::Policies), None) => false,
            (Some(Permissions::Policies), Some(before)) => before.by_forge && !request.show_private,
            (None, None) => self.access.is_some(),
            (None, Some(before)) => before.by_forge,
        };
        if by_forge { Permissions::Forge } else { Permissions::Policies }
    }

    async fn connection_at(
        &self,
        tenant: &str,
        address: &Address,
    ) -> Result<Option<Connection>, ManagerError> {
        let known = self.manager.catalog().connections(Some(tenant)).await?;
        Ok(known.into_iter().find(|one| is_at(one, address)))
    }

    /// Connects a forge for the caller's tenant, or updates an existing connection with the fields
    /// in the request. The caller becomes the owner of a connection that they add or change.
    pub async fn connect_with(
        &self,
        by: impl Into<ChangedBy<'_>>,
        request: &ConnectionChange,
    ) -> Result<ConnectOutcome, ConnectError> {
        let by: ChangedBy<'_> = by.into();
        let caller = by.caller;
        check_patterns(request)?;
        let DetectedForge { address, forge, .. } = self.detect(caller, request).await?;
        let catalog = self.manager.catalog();
        let url = address.to_string();
        let before = self.connection_at(&caller.tenant, &address).await?;
        let filter = request.filter.of(before.as_ref().map(filter_of).unwrap_or_default());
        // The catalog keeps the permissions of an existing connection by itself.
        let by_forge = match &before {
            Some(_) => request.permissions == Some(Permissions::Forge),
            None => self.permissions_after(request, None) == Permissions::Forge,
        };
        let new = NewConnection {
            tenant: caller.tenant.clone(),
            kind: address.kind.to_string(),
            url: before.as_ref().map_or(url, |before| before.url.clone()),
            server_path: address.server.path().to_owned(),
            filter: to_stored(&filter),
            by_forge,
            created_by: caller.principal.clone(),
        };
        let lifts = self.authorize_change(by, request, &new, before.as_ref()).await?;
        let keeps_owner = match &before {
            Some(before) => self.keeps_owner(by, request, &new, before).await?,
            None => false,
        };
        let owner = (!keeps_owner).then(|| self.owner_text(caller));
        let (mut connection, is_new) = catalog.connect(&new, owner.as_deref()).await?;
        if request.permissions.is_some() {
            catalog.confirm_permissions(connection.id).await?;
        }
        if self.is_configured(&connection) {
            catalog.renew_configured(connection.id, self.configured_lease()).await?;
        } else if !keeps_owner {
            catalog.end_configured(connection.id).await?;
        }
        if !keeps_owner {
            if let Some(patterns) = &request.exclude_paths {
                let except = self.unchangeable(caller, &connection).await?;
                catalog.set_connection_exclusions(connection.id, patterns, &except).await?;
                self.manager.wake_scheduler();
            }
            if let Some(patterns) = &request.branches {
                catalog.set_connection_branches(connection.id, patterns).await?;
            }
            if let Some(is_on) = request.pull_requests {
                let has_changed = catalog.set_indexes_pull_requests(connection.id, is_on).await;
                if has_changed? && !is_on {
                    self.sync_companions(&connection).await?;
                }
            }
        }
        if lifts {
            catalog.decide_by_policies(&connection).await?;
            connection.by_forge = false;
        }
        self.asked.notify_one();
        if let Some(access) = &self.access {
            access.check_link_settings().await;
        }
        connection.has_webhook = self.add_webhook(&connection, &*forge).await?;
        Ok(ConnectOutcome { connection, is_new })
    }

    /// Authorises what a request would widen. Returns whether it lifts a forge's permissions.
    async fn authorize_change(
        &self,
        by: ChangedBy<'_>,
        request: &ConnectionChange,
        new: &NewConnection,
        before: Option<&Connection>,
    ) -> Result<bool, ConnectError> {
        let catalog = self.manager.catalog();
        // A list reports no permissions, and no repository as public.
        if new.kind != Kind::List.as_str() {
            let names = catalog.restricted_by_other_api(new).await?;
            if !names.is_empty() {
                self.authorize(by, Widening::Transfer, &new.url, &names).await?;
            }
        }
        if let Some(before) = before.filter(|before| !has_same_api(before, new)) {
            self.authorize_abandoning(by, before).await?;
        }
        if request.permissions != Some(Permissions::Policies) {
            return Ok(false);
        }
        let mut names = BTreeSet::new();
        let mut lifts = false;
        if request.show_private {
            names = catalog.restricted_below(new, before.map(|one| one.id)).await?;
            lifts = !names.is_empty() || before.is_some_and(|one| one.by_forge);
        }
        if lifts || before.is_none() {
            self.authorize(by, Widening::Lift, &new.url, &names).await?;
        }
        Ok(lifts)
    }

    async fn authorize_abandoning(
        &self,
        by: ChangedBy<'_>,
        connection: &Connection,
    ) -> Result<(), ConnectError> {
        let names = self.hidden_from(by.caller, connection).await?;
        if names.is_empty() {
            Ok(())
        } else {
            self.authorize(by, Widening::Abandon, &connection.url, &names).await
        }
    }

    /// Returns whether a request repeats the settings of another person's working connection, which must not lose rights by
    /// that. Administrators take a connection over in this way.
    async fn keeps_owner(
        &self,
        by: ChangedBy<'_>,
        request: &ConnectionChange,
        new: &NewConnection,
        before: &Connection,
    ) -> Result<bool, ManagerError> {
        let is_same = has_same_api(before, new)
            && before.filter == new.filter
            && (before.by_forge || !new.by_forge)
            && self.keeps_contents(request, before.id).await?;
        if by.may_widen || !is_same || self.has_lost_entry(before).await? {
            return Ok(false);
        }
        Ok(match self.rights_of(before.id).await? {
            Rights::All => true,
            Rights::Of(_, owner) => owner.principal != by.caller.principal,
            Rights::Ended(_) => false,
        })
    }

    /// Returns whether a request leaves a connection's excluded paths, branches and pull requests as they are.
    pub(super) async fn keeps_contents(
        &self,
        request: &ConnectionChange,
        connection: Uuid,
    ) -> Result<bool, ManagerError> {
        let catalog = self.manager.catalog();
        let excluded = catalog.exclusions(connection).await?;
        let branches = catalog.connection_branches(connection).await?;
        let pull_requests = catalog.indexes_pull_requests(connection).await?;
        Ok(request.exclude_paths.as_ref().is_none_or(|wanted| *wanted == excluded)
            && request.pull_requests.is_none_or(|wanted| wanted == pull_requests)
            && request.branches.as_ref().is_none_or(|wanted| *wanted == branches))
    }

    /// Removes a connection and keeps its repositories. Fails if the forge's permissions protect
    /// these repositories.
    pub async fn disconnect(
        &self,
        by: impl Into<ChangedBy<'_>>,
        connection: &Connection,
    ) -> Result<(), ConnectError> {
        let by: ChangedBy<'_> = by.into();
        let catalog = self.manager.catalog();
        if connection.by_forge {
            // This includes repositories whose removal is pending.
            let known = catalog.connected(connection.id).await?;
            if known.values().any(|one| one.repository.is_some()) {
                return Err(ConnectError::Shown(without_secrets(&connection.url)));
            }
            self.authorize(by, Widening::Disconnect, &connection.url, &BTreeSet::new()).await?;
        }
        self.authorize_abandoning(by, connection).await?;
        if let Some(url) = self.webhook_url(connection) {
            let forge = self.open_connection(connection, Priority::Permissions).await;
            let removed = match forge {
                Ok(forge) => forge.remove_webhook(&url).await.map_err(ScanError::from),
                Err(error) => Err(error),
            };
            if let Err(error) = removed {
                tracing::warn!(url = connection.url, %error, "the forge's webhook cannot be removed; remove it there");
            }
        }
        let mut documents = catalog.all_issues_of(connection.id).await?;
        documents.extend(self.accounts_of(connection).await?);
        let own = documents.clone();
        let companions = catalog.companions(connection).await?;
        documents.extend(companions.into_iter().map(|(id, _)| id));
        catalog.disconnect(connection.id, &documents).await?;
        self.manager.wake_scheduler();
        // Their jobs would do the same, but may wait for a worker.
        for id in own {
            self.manager.remove_dependent(id).await?;
        }
        Ok(())
    }

    /// Installs a webhook if the forge and this server support it. Returns whether the connection
    /// has a webhook.
    async fn add_webhook(
        &self,
        connection: &Connection,
        forge: &dyn Forge,
    ) -> Result<bool, ManagerError> {
        let Some(url) = self.webhook_url(connection) else { return Ok(connection.has_webhook) };
        let secrets = self.webhook_secrets(connection.id).await?;
        let Some(secret) = secrets.first() else { return Ok(false) };
        match forge.add_webhook(&url, secret).await {
            Ok(false) => Ok(connection.has_webhook),
            Ok(true) => {
                self.manager.catalog().set_webhook(connection.id).await?;
                Ok(true)
            }
            Err(error) => {
                tracing::warn!(url = connection.url, %error, "a webhook cannot be added");
                Ok(connection.has_webhook)
            }
        }
    }

    /// Returns the webhook's URL; `None` if the server's public URL is not configured.
    pub fn webhook_url(&self, connection: &Connection) -> Option<Url> {
        if connection.kind == Kind::List.as_str() {
            return None;
        }
        let base = self.public_url.as_ref()?;
        let path = webhook_path(&connection.kind, connection.id);
        Url::parse(&format!("{}{path}", base.trim_end_matches('/'))).ok()
    }
}

/// Forges ignore the case of names, but URLs of lists are case-sensitive.
pub(super) fn is_at(connection: &Connection, address: &Address) -> bool {
    let url = address.to_string();
    match address.kind {
        Kind::List => connection.url == url,
        _ => connection.url.eq_ignore_ascii_case(&url),
    }
}

fn has_same_api(before: &Connection, new: &NewConnection) -> bool {
    before.kind == new.kind && before.server_path == new.server_path
}

pub fn webhook_path(kind: &str, id: Uuid) -> String {
    format!("/hooks/{kind}/{id}")
}
