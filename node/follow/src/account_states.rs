//! Keeps the states of a GitHub Enterprise Server's accounts in the catalog, for all nodes and all of a tenant's connections.

use std::collections::HashMap;
use std::sync::Arc;

use aeterna_forge::{AccountCounts, AccountState, AccountStateStore, ForgeError};
use aeterna_repo::RepoManager;
use aeterna_repo::catalog::CatalogError;
use futures_util::future::BoxFuture;
use time::OffsetDateTime;

pub(super) struct CatalogAccountStates {
    pub(super) manager: Arc<RepoManager>,
    pub(super) tenant: String,
    pub(super) server: String,
}

fn store_error(error: CatalogError) -> ForgeError {
    ForgeError::Store { code: error.code(), reason: error.to_string() }
}

impl AccountStateStore for CatalogAccountStates {
    fn load<'a>(
        &'a self,
        logins: &'a [String],
    ) -> BoxFuture<'a, Result<HashMap<String, AccountState>, ForgeError>> {
        Box::pin(async move {
            let catalog = self.manager.catalog();
            let rows = catalog.account_states(&self.tenant, &self.server, logins).await;
            let mut states = HashMap::new();
            for (login, is_suspended, read_at) in rows.map_err(store_error)? {
                states.insert(login, AccountState { is_suspended, read_at });
            }
            Ok(states)
        })
    }

    fn count(&self, since: OffsetDateTime) -> BoxFuture<'_, Result<AccountCounts, ForgeError>> {
        Box::pin(async move {
            let catalog = self.manager.catalog();
            let counts = catalog.count_account_states(&self.tenant, &self.server, since).await;
            let (known, recent) = counts.map_err(store_error)?;
            Ok(AccountCounts { known, recent })
        })
    }

    fn save<'a>(
        &'a self,
        login: &'a str,
        is_suspended: Option<bool>,
        read_at: OffsetDateTime,
    ) -> BoxFuture<'a, Result<(), ForgeError>> {
        Box::pin(async move {
            let catalog = self.manager.catalog();
            catalog
                .store_account_state(&self.tenant, &self.server, login, is_suspended, read_at)
                .await
                .map_err(store_error)
        })
    }
}
