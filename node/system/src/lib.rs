//! The console and the user's folders, which both the server and the commands use.
//!
//! - [`print!`](crate::print), [`println!`](crate::println) and [`eprintln!`](crate::eprintln) replace the macros of
//!   std, which panic on a closed pipe. A crate takes them with `#[macro_use] extern crate`.
//! - [`bars`] holds the progress bars. Log lines are written through [`bars::above_bars`], so they do not overwrite a
//!   bar.
//! - [`folders`] returns the default folders for configuration and data.
//!
//! # Example
//!
//! ```
//! use aeterna_node_system::{bars, folders};
//!
//! let file = folders::config().join("client.toml");
//! assert!(file.ends_with("aeterna/client.toml"));
//! bars::above_bars(|| eprintln!("reading {}", file.display()));
//! ```

pub mod bars;
mod console;
pub mod folders;
