//! The types that the catalog, the git mirrors and cold storage share. `aeterna_repo` exports the public ones.
//!
//! - [`repository::Repository`] is a repository as the API shows it.
//! - [`stage::Stage`] names the stages of its life, and says which may follow which.
//! - [`git::RemoteUrl`] is a URL or path that has been checked against a [`git::GitConfig`].
//! - [`DatabaseUrl`] is the address of the catalog, which keeps its password out of logs.
//!
//! A request to add a repository starts here: its text is parsed into a `RemoteUrl`, which gives the repository its
//! default name, and the key by which the catalog recognises duplicates. Each step of indexing then changes its stage.
//!
//! ```
//! use aeterna_repo_model::git::{GitConfig, GitError, RemoteUrl};
//! use aeterna_repo_model::stage::Stage;
//!
//! let config = GitConfig::default();
//! let url = RemoteUrl::parse("https://example.com/acme/shop.git", &config)?;
//! assert_eq!(url.default_name(), "acme/shop");
//! assert_eq!(url.key(), "https://example.com/acme/shop");
//! assert!(RemoteUrl::parse("ext::sh -c date", &config).is_err());
//!
//! assert!(Stage::Cloning.may_become(Stage::Indexing));
//! assert!(!Stage::Archived.may_become(Stage::Ready));
//! # Ok::<(), GitError>(())
//! ```

pub mod collection;
mod database_url;
mod disk_full;
mod failpoint;
pub mod git;
pub mod kind;
pub mod repository;
mod secrets;
pub mod spans;
pub mod stage;
mod stored_url;

pub use database_url::DatabaseUrl;
pub use disk_full::is_disk_full;
pub use secrets::mask_password;
pub use stored_url::StoredUrl;
