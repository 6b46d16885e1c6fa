//! Tools for coding agents, over the Model Context Protocol (MCP).
//!
//! The tools call the HTTP API, and respond with text like that of grep, within the size that the agent requests.
//!
//! - [`Tools`] is the MCP server. `aeterna mcp` serves it on standard input and output, and a node at `/mcp`.
//! - [`api::Api`] is its only access to a server: over HTTP in the first case, and within the process in the second. It
//!   takes an [`api::Call`], and returns JSON or an [`api::Failure`].
//!
//! A tool that searches takes three steps: `correct` chooses the query to run, `results` fetches its pages, and
//! `listing` writes them into an `answer`. For the files on a disk, `worktrees` first chooses the checkout.
//!
//! # Example
//!
//! ```
//! use aeterna_node_mcp::Tools;
//! use aeterna_node_mcp::api::{Api, Call, Failure};
//! use rmcp::ServerHandler;
//!
//! struct Offline;
//!
//! impl Api for Offline {
//!     async fn ask(&self, call: Call) -> Result<Vec<u8>, Failure> {
//!         Err(Failure(format!("cannot reach /{}", call.segments().join("/"))))
//!     }
//! }
//!
//! let server = Tools::new(Offline).get_info();
//! assert_eq!(server.server_info.name, "aeterna");
//! assert!(server.capabilities.tools.is_some());
//! ```

mod answer;
pub mod api;
mod blame;
mod brevity;
mod commit;
mod correct;
mod count;
mod cursor;
mod definitions;
mod files;
mod follow_up;
mod gaps;
mod line_history;
mod listing;
mod locate;
mod mistyped;
mod notebook;
mod origins;
mod outline;
mod patch;
mod positions;
mod query;
mod question;
mod references;
mod releases;
mod removed;
mod results;
mod rows;
mod search;
mod server;
mod shorten;
mod source;
mod tools;
mod worktrees;

pub use server::Tools;
