//! Tools for coding agents, over the Model Context Protocol (MCP).
//!
//! The tools call the HTTP API, and respond with text like that of grep, within the size that the
//! agent requests. `aeterna mcp` serves them on standard input and output, and the server at
//! `/mcp`.
//!
//! A tool that searches takes three steps: `correct` chooses the query to run, `results` fetches
//! its pages, and `listing` writes them into an `answer`.

mod answer;
pub mod api;
mod correct;
mod cursor;
mod definitions;
mod files;
mod follow_up;
mod gaps;
mod listing;
mod positions;
mod query;
mod references;
mod results;
mod rows;
mod search;
mod server;
mod shorten;
mod source;
mod tools;

pub use server::Tools;
