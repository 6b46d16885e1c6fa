//! The connection between commands and the *local server*, which indexes folders on the user's disk.
//!
//! The server listens on a Unix socket in its [`Home`], a folder that only its user can enter. A connection carries one
//! [`Call`] and then [`Outcome`]s, each a line of JSON. [`Home::call`] sends a call, and [`Home::start_server`]
//! starts a server in the background. A server that is asked by a newer program stops, so that this program can replace
//! it. Queries use HTTP on a second socket, so no command needs a network.
//!
//! # Example
//!
//! ```
//! use std::time::Duration;
//!
//! use aeterna_node_control::{Call, ControlError, Home};
//!
//! let home = Home::at(std::env::temp_dir().join("no-such-cache"));
//! let asked = home.call::<()>(&Call::Stop, Duration::from_secs(1), |_| {});
//! assert!(matches!(asked, Err(ControlError::NotRunning)));
//! ```

mod calls;
mod folders;
mod home;
mod messages;
mod selection;
mod socket;
mod start;

pub use calls::{Call, FolderSize, Outcome};
pub use folders::IndexedFolder;
pub use home::{ControlError, FreeSpace, Home};
pub use messages::{
    Build, Directory, Envelope, MAX_REQUEST_BYTES, Needs, Places, Session, SessionRepository,
};
pub use selection::*;
pub use socket::SocketPath;
