//! Validates the Compose file of a single server. This needs no container engine.

use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};

use crate::{children, tools};

const FILE: &str = "deploy/compose/compose.yaml";
/// The default tag of `cargo xtask image`.
const IMAGE: &str = concat!("aeterna:", env!("CARGO_PKG_VERSION"));
const COMPOSE: tools::CondaTool =
    tools::CondaTool { program: "docker-compose", package: "docker-compose", version: "5.5.1" };

pub(super) fn check(root: &Path) -> Result<()> {
    let mut compose = Command::new(tools::conda_tool(&COMPOSE)?);
    compose.arg("--file").arg(root.join(FILE)).args(["config", "--images"]);
    let images = children::output(&mut compose)?;
    let images = images.trim();
    ensure!(images == IMAGE, "{FILE} has the image {images} instead of {IMAGE}");
    Ok(())
}
