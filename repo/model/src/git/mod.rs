//! URLs of git remotes, the limits of fetching, and the errors of both.

mod address;
mod config;
mod error;
mod location;
pub mod percent;
mod place;
mod ssh_url;
mod url;

pub use self::address::Address;
pub use self::config::GitConfig;
pub use self::error::GitError;
pub use self::location::Location;
pub use self::place::{authority, identity, place, without_port};
pub use self::ssh_url::SshUrl;
pub use self::url::RemoteUrl;
