//! The program `aeterna`: the command line, the server that joins the other crates, and the embedded manual.

// Replaces the printing macros of std, which panic on a closed pipe.
#[macro_use]
extern crate aeterna_node_system;

mod commands;
#[cfg(test)]
mod forge_kinds;
mod manual;
mod mcp;
mod routes;
mod serve;

fn main() -> std::process::ExitCode {
    aeterna_index::configure_allocator();
    commands::main()
}
