//! API clients for GitHub, GitLab, Gitea, Forgejo, Bitbucket, Azure DevOps and Gerrit.
//!
//! The crate does not depend on the catalog, git or this server's API.
//!
//! An [`Address`] names a forge of some [`Kind`], or one owner on it; [`probe`] checks its kind. [`open`] makes a
//! [`Forge`] for it, with the credential in [`ClientOptions`]. The client lists repositories in [`Page`]s, and reads their
//! [`Readers`] and [`Tickets`], in types that are the same for all forges.
//!
//! When a forge reports a change, [`webhook`] verifies the message and says which repository it is about.
//!
//! # Example
//!
//! ```
//! use aeterna_forge::webhook::{self, Event};
//! use aeterna_forge::{Address, Forge, ForgeError, Kind, Page};
//!
//! async fn first_page(forge: &dyn Forge) -> Result<Page, ForgeError> {
//!     forge.page(None).await
//! }
//!
//! let address = Address::new(Kind::Github, "https://github.com/acme", false)?;
//! assert_eq!(address.owner.as_deref(), Some("acme"));
//!
//! let body = br#"{"repository": {"id": 42}}"#;
//! let message = webhook::read(address.kind, "push", body).ok_or("invalid message")?;
//! assert_eq!(message.event, Event::Pushed);
//! assert_eq!(message.repository.as_deref(), Some("42"));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod accounts;
mod address;
mod azure;
mod bitbucket;
mod bitbucket_dc;
mod budget;
mod cache;
mod changes;
mod detect;
mod error;
mod gerrit;
mod gitea;
mod github;
mod gitlab;
mod gitlab_tickets;
mod hooks;
mod http;
mod list;
mod listing;
mod members;
mod pages;
mod pauses;
mod public;
mod pull_requests;
mod repository;
pub mod sets;
mod suspensions;
#[cfg(test)]
mod testing;
mod tickets;
pub mod webhook;

use std::sync::Arc;

use aeterna_access::token::Secret;
use async_trait::async_trait;
use tokio::sync::mpsc;
use url::Url;

pub use accounts::Account;
pub use address::{Address, AddressError, Kind};
pub use budget::{Budget, CORE, Charge, Meter, Priority, RateLimit};
pub use cache::ResponseCache;
pub use cache::{ResponseStore, StoredResponse};
pub use changes::{Changes, Feed, FeedCursor};
pub use detect::{Evidence, probe};
pub use error::ForgeError;
pub use http::{ClientOptions, Login};
pub use pauses::Pause;
pub use pull_requests::PullRequest;
pub use repository::{ListedRepository, Page, Readers, Visibility};
pub use suspensions::{AccountCounts, AccountState, AccountStateStore};
pub use tickets::{Comment, CommentCounts, EditedComment, Names, Ticket, TicketPage, Tickets};

#[async_trait]
pub trait Forge: Send + Sync {
    /// Returns a page of the repositories at the address. Their order is stable, so that none is skipped when others
    /// are added or removed. `after` is [`Page::next`] of the previous page.
    async fn page(&self, after: Option<&str>) -> Result<Page, ForgeError>;

    /// Returns the repository with an id, even after it was renamed or transferred; `None` if the forge has none.
    ///
    /// # Errors
    /// After [`ForgeError::Repository`], other repositories can still be read.
    async fn repository(&self, id: &str) -> Result<Option<ListedRepository>, ForgeError>;

    /// Returns who may read a repository. A server can switch public access off while its repositories stay marked as
    /// public, so that mark counts only if the server answers a request without a credential. A client asks once.
    async fn visibility(&self, repository: &ListedRepository) -> Visibility {
        repository.shown_to
    }

    /// Returns the readers of a repository that is not public. For [`Visibility::Accounts`], these are the ones besides
    /// [`Self::internal_readers`].
    ///
    /// # Errors
    /// As for [`Forge::repository`], and always for forges that do not reveal readers: see [`Kind::reveals_readers`].
    async fn readers(&self, repository: &ListedRepository) -> Result<Readers, ForgeError>;

    /// Returns the accounts that read every repository with [`Visibility::Accounts`]; `None` if the forge does not list
    /// them. If it hides their states from the credential, the set is unconfirmed.
    async fn internal_readers(&self) -> Result<Option<sets::Set>, ForgeError> {
        Ok(None)
    }

    /// Returns a client for teams and groups; `None` if this kind of forge has to be asked for each repository.
    fn sets(&self) -> Option<&dyn sets::Sets> {
        None
    }

    /// Returns the id that [`Forge::readers`] gives a login name; `None` if there is no such account.
    async fn account_id(&self, _login: &str) -> Result<Option<u64>, ForgeError> {
        Ok(None)
    }

    /// Returns a client for issues and pull requests; `None` if they are not supported for this kind of forge.
    fn tickets(&self) -> Option<Box<dyn Tickets + '_>> {
        None
    }

    /// Returns the newest open pull requests of a repository, up to a limit. Returns `None` if the forge has no such
    /// list, or hides it from readers whom [`Readers`] cannot tell apart.
    async fn open_pull_requests(
        &self,
        _id: &str,
        _name: &str,
        _limit: usize,
    ) -> Result<Option<Vec<PullRequest>>, ForgeError> {
        Ok(None)
    }

    /// Returns the repositories with changes since a cursor; `None` if the forge has no such list for this credential.
    async fn changes(
        &self,
        _feed: Feed,
        _cursor: &FeedCursor,
    ) -> Result<Option<Changes>, ForgeError> {
        Ok(None)
    }

    /// Like [`Self::changes`], for the issues and pull requests of the named repositories.
    async fn changes_in(
        &self,
        _names: &[&str],
        _cursor: &FeedCursor,
    ) -> Result<Option<Changes>, ForgeError> {
        Ok(None)
    }

    /// Looks up a user or organisation by login name, ignoring case. Returns `None` if the account does not exist, or
    /// if accounts are not supported for this kind of forge.
    ///
    /// # Errors
    /// [`ForgeError::Moved`] if the account was renamed.
    async fn account(&self, _login: &str) -> Result<Option<Account>, ForgeError> {
        Ok(None)
    }

    /// Creates a webhook that sends the address's events to `url`, signed with `secret`. Returns false if the
    /// credential may not create webhooks, which is common.
    async fn add_webhook(&self, _url: &Url, _secret: &Secret) -> Result<bool, ForgeError> {
        Ok(false)
    }

    async fn remove_webhook(&self, _url: &Url) -> Result<(), ForgeError> {
        Ok(())
    }
}

/// Returns a client for one task, which asks a budget before each request.
///
/// With `pauses`, a request waits at a rate limit until its [`Pause`] is ended, so that a call of many requests continues
/// where it was. Otherwise it waits a few seconds, and then fails with [`ForgeError::Limited`].
pub fn open(
    address: &Address,
    access: ClientOptions,
    budget: Arc<dyn Budget>,
    priority: Priority,
    pauses: Option<mpsc::Sender<Pause>>,
) -> Result<Box<dyn Forge>, ForgeError> {
    let http = http::Http::new(address, access)?.with_budget(budget, priority);
    Ok(client(address, http.with_pauses(pauses)))
}

fn client(address: &Address, http: http::Http) -> Box<dyn Forge> {
    let owner = address.owner.clone();
    match address.kind {
        Kind::Github => Box::new(github::Github::new(http, owner)),
        Kind::Gitlab => Box::new(gitlab::Gitlab::new(http, owner)),
        Kind::Gitea => Box::new(gitea::Gitea::new(http, owner)),
        Kind::Bitbucket => Box::new(bitbucket::Bitbucket::new(http, owner)),
        Kind::List => Box::new(list::List { http }),
        Kind::Azure => Box::new(azure::Azure::new(http, owner)),
        Kind::BitbucketDc => Box::new(bitbucket_dc::BitbucketDc::new(http, owner)),
        Kind::Gerrit => Box::new(gerrit::Gerrit::new(http, owner)),
    }
}
