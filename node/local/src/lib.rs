//! The local server: a server for one user, which indexes folders on demand and answers for their files as they are now.
//!
//! It is an ordinary server without a cluster, plus a socket for the commands of its user (`aeterna-node-control`).
//!
//! - [`Claim`] takes the user's cache folder, so that one server runs at a time.
//! - [`LocalServer::serve`] answers requests on the socket. A lookup for `aeterna grep` never waits for indexing: changed
//!   files count as candidates, and are indexed afterwards.
//! - [`LocalServer::guard`] wraps the HTTP routes. A request needs the secret of a *session*, waits until the session's
//!   project is indexed, and sees only that project.
//!
//! The cache has copies of files, so a folder enters it only on request, and leaves it when it is deleted or forgotten,
//! or when space is short. [`LocalServer::erase_at_stop`] erases the copies of single files that were deleted or overwritten.
//!
//! A *project* is a working tree or a plain folder, with the working trees below it.
//!
//! # Example
//!
//! ```
//! use aeterna_node_control::Home;
//! use aeterna_node_local::Claim;
//!
//! let cache = tempfile::tempdir()?;
//! let claim = Claim::take(Home::at(cache.path().join("local")), &[])?.ok_or("another server runs")?;
//! assert!(claim.data().is_dir());
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod cache;
mod claim;
mod control;
mod gate;
mod lookup;
mod names;
mod port;
mod projects;
mod server;
mod sessions;
mod space;

pub use claim::Claim;
pub use server::LocalServer;
