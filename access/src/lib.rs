//! Access control: callers, sign-in, policies, the audit log, and the credentials of git remotes.
//!
//! The crate does not depend on the HTTP server, the cluster or git. The catalog in `aeterna-repo` stores tokens,
//! policies and audit records. Credentials are stored in an encrypted document, outside of the database.

pub mod action;
pub mod audit;
pub mod caller;
mod compat;
pub mod credential;
pub mod network;
pub mod oidc;
pub mod policy;
pub mod proxies;
pub mod session;
pub mod tls;
pub mod token;
pub mod trusted;

pub use action::{Action, Scope};
pub use caller::{Caller, SignIn};
