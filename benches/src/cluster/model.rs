//! Runs `aeterna-model` from `benches/model/`, which models a large cluster.

use std::path::Path;
use std::process::Command;

use aeterna_xtask::{children, paths};
use anyhow::{Context, Result, bail};

use super::results::Model;

/// Model sizes as (nodes, shards), with about eight shards per node.
const SIZES: [(u32, u32); 4] = [(63, 512), (125, 1024), (250, 2048), (500, 4096)];
/// Repositories in the largest model.
const REPOSITORIES: u64 = 1_000_000;

/// Runs the model in each size. `is_beside` means that the program is in the folder of `binary` and need not be built.
pub(super) fn measure(binary: &Path, is_beside: bool) -> Result<Vec<Model>> {
    let program = binary.with_file_name("aeterna-model");
    if !is_beside {
        children::run(Command::new("cargo").current_dir(paths::workspace()?).args([
            "build",
            "--release",
            "--package",
            "aeterna-node",
            "--package",
            "aeterna-model",
            "--bins",
        ]))?;
    }
    if !program.is_file() {
        bail!("{} is not there: build it with `cargo build --workspace --bins`", program.display());
    }
    let (largest, _) = SIZES[SIZES.len() - 1];
    let mut models = Vec::new();
    for (nodes, shards) in SIZES {
        let repositories = REPOSITORIES * u64::from(nodes) / u64::from(largest);
        let mut command = Command::new(&program);
        for number in [u64::from(nodes), u64::from(shards), repositories] {
            command.arg(number.to_string());
        }
        let output = children::output(&mut command)?;
        let model: Model =
            serde_json::from_str(&output).context("cannot parse the model's output")?;
        println!("{model:?}");
        models.push(model);
    }
    Ok(models)
}
