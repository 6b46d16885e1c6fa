//! The connection between commands and the *local server*, which indexes folders on the user's disk.
//!
//! The server listens on a Unix socket in its [`Home`], a folder that only its user can enter. A connection carries one
//! [`Request`] and then replies, each a line of JSON. [`Home::ask`] sends a request, and [`Home::start_server`] starts a
//! server in the background. A server that is asked by a newer program stops, so that this program can replace it.
//!
//! # Example
//!
//! ```
//! use std::time::Duration;
//!
//! use aeterna_node_control::{ControlError, Home, Request};
//!
//! let home = Home::at(std::env::temp_dir().join("no-such-cache"));
//! let asked = home.ask(&Request::Stop, Duration::from_secs(1), |_| {});
//! assert!(matches!(asked, Err(ControlError::NotRunning)));
//! ```

mod home;
mod messages;
mod start;

pub use home::{ControlError, Home};
pub use messages::{
    Build, Directory, Envelope, Lookup, MAX_REQUEST_BYTES, Needs, Places, Reply, Request, Session,
    SessionRepository,
};
