//! The binary `aeterna`: configuration, command line, HTTP API and telemetry. Only this crate wires
//! the other crates together.

// Declared first, so that its macros are in scope in the modules below.
#[macro_use]
mod console;

mod access;
mod alerts;
mod api;
mod cache;
mod certificates;
mod cli;
mod cluster;
mod config;
mod evaluation;
mod first_pages;
mod forges;
mod gather;
mod grpc;
mod help;
mod http;
mod mcp;
mod saved;
mod scip;
mod serve;
mod sink;
mod slots;
mod starting;
mod stop;
mod telemetry;
mod web;

fn main() -> std::process::ExitCode {
    aeterna_index::configure_allocator();
    if cli::completion::answer() {
        return std::process::ExitCode::SUCCESS;
    }
    cli::main()
}
