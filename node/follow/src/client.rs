//! Opens the clients of forges. All share one cache of responses, and those of one credential share its [budget](super::budget).

use std::sync::Arc;

use aeterna_access::credential::{ForgeLayout, LoginSecret, Protocol, Remote};
use aeterna_access::without_secrets;
use aeterna_forge::{
    Address, AddressError, ClientOptions, Forge, ForgeError, Kind, Login, Pause, Priority,
    ResponseStore,
};
use aeterna_repo::ManagerError;
use aeterna_repo::catalog::Connection;
use aeterna_repo::git::GitError;
use tokio::sync::mpsc::Sender;
use uuid::Uuid;

use super::Forges;
use super::account_states::CatalogAccountStates;
use super::budget::{Accounts, SharedBudget};
use super::responses::CatalogResponses;
use super::scan::ScanError;

/// How a client signs in, and which rate limits it counts against.
#[derive(Clone)]
pub(super) struct ForgeAccess {
    pub(super) login: Option<Login>,
    pub(super) accounts: Accounts,
    tenant: String,
    connection: Option<Uuid>,
}

fn remote<'a>(address: &'a Address, path: &'a str) -> (Remote<'a>, Option<ForgeLayout>) {
    let is_http = address.server.scheme() == "http";
    let remote = Remote {
        protocol: if is_http { Protocol::Http } else { Protocol::Https },
        host: address.server.host_str().unwrap_or_default(),
        port: address.server.port(),
        path,
    };
    (remote, ForgeLayout::for_kind(address.kind.as_str(), address.server.path()))
}

/// Converts an error for the repository manager, which postpones a job that meets a rate limit.
pub(super) fn fetch_error(location: String, error: &ForgeError) -> ManagerError {
    ManagerError::Git(match error {
        ForgeError::Limited { wait, .. } => GitError::throttled(location, *wait),
        error => GitError::Fetch { location, detail: error.to_string() },
    })
}

impl Forges {
    pub fn address(&self, kind: Kind, url: &str) -> Result<Address, AddressError> {
        Address::new(kind, url, self.allow_http)
    }

    pub(super) fn address_of(&self, connection: &Connection) -> Result<Address, AddressError> {
        let Connection { server_path, kind, url, .. } = connection;
        Address::below(server_path, kind.parse()?, url, self.allow_http)
    }

    /// Makes no request to the forge, unlike the login of an app.
    pub(super) async fn accounts(
        &self,
        tenant: &str,
        address: &Address,
        may_sign_in: bool,
    ) -> Result<Accounts, ManagerError> {
        let path = address.decoded_path();
        let (remote, layout) = remote(address, &path);
        let signed = match self.manager.identities() {
            Some(identities) if may_sign_in => {
                identities.account(tenant, remote, layout.as_slice()).await?
            }
            _ => None,
        };
        let origin = address.server.origin().ascii_serialization();
        Ok(Accounts { signed, anonymous: format!("api {tenant} {origin}") })
    }

    pub(super) async fn access(
        &self,
        tenant: &str,
        address: &Address,
        may_sign_in: bool,
    ) -> Result<ForgeAccess, ScanError> {
        let path = address.decoded_path();
        let (remote, layout) = remote(address, &path);
        let found = match self.manager.identities() {
            Some(identities) if may_sign_in => {
                identities.login(tenant, remote, layout.as_slice()).await
            }
            _ => Ok(None),
        };
        let login = match found.map_err(ManagerError::from)?.map(|login| login.secret) {
            Some(LoginSecret::Basic { user, password }) => Some(Login { user, password }),
            Some(LoginSecret::Withheld { reason }) => return Err(ScanError::Withheld(reason)),
            // SSH keys do not work with HTTPS.
            Some(LoginSecret::SshKey { .. }) | None => None,
        };
        let accounts = self.accounts(tenant, address, login.is_some()).await?;
        Ok(ForgeAccess { login, accounts, tenant: tenant.to_owned(), connection: None })
    }

    pub(super) async fn access_of(
        &self,
        connection: &Connection,
        address: &Address,
    ) -> Result<ForgeAccess, ScanError> {
        let may_use = self.connection_may_use_credential(connection).await?;
        let access = self.access(&connection.tenant, address, may_use).await?;
        Ok(ForgeAccess { connection: Some(connection.id), ..access })
    }

    /// Without `pauses`, a request that would have to wait for more than a few seconds fails with [`ForgeError::Limited`].
    pub(super) fn open(
        &self,
        address: &Address,
        access: ForgeAccess,
        priority: Priority,
        pauses: Option<Sender<Pause>>,
    ) -> Result<(Box<dyn Forge>, Arc<SharedBudget>), ForgeError> {
        let budget =
            Arc::new(SharedBudget::new(Arc::clone(&self.manager), address.kind, &access, priority));
        let store = match access.connection {
            Some(connection) if budget.are_repeats_free() => {
                let manager = Arc::clone(&self.manager);
                Some(Arc::new(CatalogResponses { manager, connection }) as Arc<dyn ResponseStore>)
            }
            _ => None,
        };
        let states = Arc::new(CatalogAccountStates {
            manager: Arc::clone(&self.manager),
            tenant: access.tenant,
            server: without_secrets(address.server.as_str()),
        });
        let answers = Some(self.answers.with_store(store).with_account_states(states));
        let options = ClientOptions { login: access.login, public_only: self.public_only, answers };
        let forge = aeterna_forge::open(address, options, budget.clone(), priority, pauses)?;
        Ok((forge, budget))
    }

    pub(super) async fn open_connection(
        &self,
        connection: &Connection,
        priority: Priority,
    ) -> Result<Box<dyn Forge>, ScanError> {
        let address = self.address_of(connection)?;
        let access = self.access_of(connection, &address).await?;
        Ok(self.open(&address, access, priority, None)?.0)
    }
}
