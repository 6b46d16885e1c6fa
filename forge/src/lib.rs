//! API clients for GitHub, GitLab, Gitea, Forgejo and Bitbucket.
//!
//! The crate does not depend on the catalog, git or this server's API.

mod accounts;
mod address;
mod answers;
mod bitbucket;
mod error;
mod gitea;
mod github;
mod gitlab;
mod gitlab_tickets;
mod hooks;
mod http;
mod list;
mod listed;
mod members;
mod pages;
#[cfg(test)]
mod testing;
mod tickets;
pub mod webhook;

use aeterna_access::token::Secret;
use async_trait::async_trait;
use url::Url;

pub use accounts::Account;
pub use address::{Address, AddressError, Kind};
pub use answers::Answers;
pub use error::ForgeError;
pub use http::{Access, Login};
pub use listed::{Listed, Page, Readers, ShownTo};
pub use tickets::{Comment, Names, Ticket, TicketPage, Tickets};

#[async_trait]
pub trait Forge: Send + Sync {
    /// Returns a page of the repositories at the address. Their order is stable, so that none is skipped when others
    /// are added or removed. `after` is [`Page::next`] of the previous page.
    async fn page(&self, after: Option<&str>) -> Result<Page, ForgeError>;

    /// Returns the repository with an id, even after it was renamed or transferred; `None` if the forge has none.
    ///
    /// # Errors
    /// If the error [is about the repository](ForgeError::is_about_repository), others can still be read.
    async fn repository(&self, id: &str) -> Result<Option<Listed>, ForgeError>;

    /// Returns who may read a repository that [`ShownTo::has_readers`].
    ///
    /// # Errors
    /// As for [`Forge::repository`], and always for forges that do not reveal readers: see [`Kind::tells_readers`].
    async fn readers(&self, repository: &Listed) -> Result<Readers, ForgeError>;

    /// Returns a client for issues and pull requests; `None` if they are not supported for this kind of forge.
    fn tickets(&self) -> Option<Box<dyn Tickets + '_>> {
        None
    }

    /// Returns the user or organisation with a login name in any case; `None` if it does not exist, or if accounts are
    /// not supported for this kind of forge.
    ///
    /// # Errors
    /// [`ForgeError::Moved`] if the account was renamed.
    async fn account(&self, _login: &str) -> Result<Option<Account>, ForgeError> {
        Ok(None)
    }

    /// Creates a webhook that reports events below the address to a URL, signed with a secret. Returns false if the
    /// credential is not allowed to do that, as many are not.
    async fn add_webhook(&self, url: &Url, secret: &Secret) -> Result<bool, ForgeError>;

    async fn remove_webhook(&self, url: &Url) -> Result<(), ForgeError>;
}

pub fn open(address: &Address, access: Access) -> Result<Box<dyn Forge>, ForgeError> {
    let http = http::Http::new(address, access)?;
    let owner = address.owner.clone();
    Ok(match address.kind {
        Kind::Github => Box::new(github::Github::new(http, owner)),
        Kind::Gitlab => Box::new(gitlab::Gitlab::new(http, owner)),
        Kind::Gitea => Box::new(gitea::Gitea::new(http, owner)),
        Kind::Bitbucket => Box::new(bitbucket::Bitbucket::new(http, owner)),
        Kind::List => Box::new(list::List::new(http)),
    })
}
