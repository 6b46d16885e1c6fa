//! Generates Rust code from `proto/*.proto`. It uses `protox`, so `protoc` is not needed.
//!
//! ```sh
//! cargo run -p aeterna-proto --example generate
//! ```

use std::error::Error;

/// Each `.proto` file with its package and its generated file.
pub(crate) const CONTRACTS: [(&str, &str, &str); 3] = [
    ("node.proto", "aeterna.node.v1", "generated.rs"),
    ("zoekt.proto", "zoekt.webserver.v1", "zoekt.rs"),
    ("scip.proto", "scip", "scip.rs"),
];

fn main() -> Result<(), Box<dyn Error>> {
    let folder = std::env::var("CARGO_MANIFEST_DIR")?;
    for (contract, package, file) in CONTRACTS {
        std::fs::write(format!("{folder}/src/{file}"), generate(contract, package)?)?;
    }
    Ok(())
}

pub(crate) fn generate(contract: &str, package: &str) -> Result<String, Box<dyn Error>> {
    let folder = std::env::var("CARGO_MANIFEST_DIR")?;
    let descriptors = protox::compile([contract], [format!("{folder}/proto")])?;
    let out = tempfile::tempdir()?;
    tonic_prost_build::configure().bytes(".").out_dir(out.path()).compile_fds(descriptors)?;
    Ok(std::fs::read_to_string(out.path().join(format!("{package}.rs")))?)
}
