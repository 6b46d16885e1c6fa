//! Connections from the configuration file.
//!
//! Such a connection adds, changes and removes repositories only while a running node has its entry. The nodes of a cluster
//! have different files during a rollout, so each renews a lease for its entries, and the others go by that lease.

use std::time::Duration;

use aeterna_access::{Actor, without_secrets};
use aeterna_forge::{Address, Kind};
use aeterna_node_api::connections::{ConnectionChange, Permissions};
use aeterna_repo::ManagerError;
use aeterna_repo::catalog::Connection;

use super::connect::is_at;
use super::creator::CONFIGURATION;
use super::rights::Rights;
use super::widening::ChangedBy;
use super::{Forges, caller_of, filter_of, to_stored};

/// The lease lasts for one interval of polls, within these limits.
const MIN_LEASE: Duration = Duration::from_secs(6);
const MAX_LEASE: Duration = Duration::from_secs(60);
const RENEWALS_PER_LEASE: u32 = 3;

impl Forges {
    /// Connects the forges of the configuration, with retries until all are connected or the node
    /// stops.
    pub(super) async fn connect_configured(&self) {
        let mut left = self.configured.clone();
        while !left.is_empty() {
            let mut failed = Vec::new();
            for one in left {
                let caller = caller_of(&one.tenant).with_principal(CONFIGURATION);
                let request = one.change();
                let by = ChangedBy::new(&caller, true);
                let connected = match self.is_connected(&caller, &request).await {
                    Ok(true) => continue,
                    Ok(false) => self.connect_with(by, &request).await.map(drop),
                    Err(error) => Err(error.into()),
                };
                if let Err(error) = connected {
                    tracing::warn!(url = without_secrets(&one.url), %error, "cannot connect a forge of the configuration; retrying");
                    failed.push(one);
                }
            }
            left = failed;
            if !left.is_empty() && !self.sleep(super::scan::RETRIES.delay(0)).await {
                return;
            }
        }
    }

    /// Returns whether the configuration of this node has a connection.
    pub fn is_configured(&self, connection: &Connection) -> bool {
        let mut of_tenant = self.configured.iter().filter(|one| one.tenant == connection.tenant);
        of_tenant.any(|one| self.is_named_by(connection, &one.url))
    }

    /// Returns whether a URL, as someone would type it, leads to a connection.
    fn is_named_by(&self, connection: &Connection, url: &str) -> bool {
        let kind = connection.kind.parse().unwrap_or(Kind::Gitea);
        let address = Address::below(&connection.server_path, kind, url, self.allow_http);
        address.is_ok_and(|address| is_at(connection, &address))
    }

    /// Returns whether a forge is already connected with these settings, and with all rights.
    async fn is_connected(
        &self,
        caller: &Actor,
        request: &ConnectionChange,
    ) -> Result<bool, ManagerError> {
        let known = self.manager.catalog().connections(Some(&caller.tenant)).await?;
        let is_same_forge = |one: &Connection| {
            self.is_named_by(one, &request.url)
                && request.kind.as_ref().is_none_or(|kind| *kind == one.kind)
                && one.filter == to_stored(&request.filter.of(filter_of(one)))
                && request
                    .permissions
                    .is_none_or(|one_of| one.by_forge == (one_of == Permissions::Forge))
        };
        let Some(known) = known.into_iter().find(is_same_forge) else { return Ok(false) };
        Ok(self.keeps_contents(request, known.id).await?
            && matches!(self.rights_of(known.id).await?, Rights::All))
    }

    pub(super) fn configured_lease(&self) -> Duration {
        self.interval.clamp(MIN_LEASE, MAX_LEASE)
    }

    /// Renews the leases of this node's entries until it stops. A single server only marks its connections, once.
    pub(super) async fn renew_configured(&self) {
        if self.configured.is_empty() {
            return;
        }
        loop {
            match self.renew_leases().await {
                Ok(()) if self.cluster.is_none() => return,
                Ok(()) => {}
                Err(error) => {
                    tracing::warn!(%error, "cannot record the connections of the configuration; retrying");
                }
            }
            if !self.sleep(self.configured_lease() / RENEWALS_PER_LEASE).await {
                return;
            }
        }
    }

    async fn renew_leases(&self) -> Result<(), ManagerError> {
        let catalog = self.manager.catalog();
        for connection in catalog.connections(None).await? {
            if self.is_configured(&connection) {
                catalog.renew_configured(connection.id, self.configured_lease()).await?;
            }
        }
        Ok(())
    }

    /// Returns whether a connection is from the configuration, and no running node has its entry.
    pub(super) async fn has_lost_entry(
        &self,
        connection: &Connection,
    ) -> Result<bool, ManagerError> {
        if self.is_configured(connection) {
            return Ok(false);
        }
        let lease = self.manager.catalog().has_configured_lease(connection.id).await?;
        Ok(lease.is_some_and(|is_valid| !is_valid || self.cluster.is_none()))
    }
}
