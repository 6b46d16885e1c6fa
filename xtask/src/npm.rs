//! npm packages for tests, which are installed into the cache at first use, in the versions of a lock file.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail};

use crate::{children, paths, tools};

const PACKAGE_FILES: [&str; 2] = ["package.json", "package-lock.json"];

/// Returns the `node_modules` with the packages that the `package.json` in a folder lists, and installs them if
/// necessary.
pub(crate) fn modules(scripts: &Path) -> Result<PathBuf> {
    let packages = packages(&scripts.join(PACKAGE_FILES[0]))?;
    let name = packages.replace(", ", "-").replace(' ', "-");
    let target = tools::cached(&name, |partial| {
        println!("installing {packages} from npm");
        fs::create_dir(partial)?;
        for file in PACKAGE_FILES {
            fs::copy(scripts.join(file), partial.join(file))?;
        }
        let mut npm = Command::new(program("npm")?);
        npm.current_dir(partial).args(["ci", "--ignore-scripts", "--no-audit", "--no-fund"]);
        children::run(npm.arg("--loglevel=error"))
    })?;
    let folder = target.join("node_modules");
    if !folder.is_dir() {
        bail!("npm has not made {}", folder.display());
    }
    Ok(folder)
}

/// Returns names and versions, such as `oidc-provider 9.5.2`.
fn packages(file: &Path) -> Result<String> {
    let text =
        fs::read_to_string(file).with_context(|| format!("cannot read {}", file.display()))?;
    let package: serde_json::Value = serde_json::from_str(&text)?;
    let dependencies = package["dependencies"].as_object();
    let dependencies =
        dependencies.with_context(|| format!("{} names no dependency", file.display()))?;
    let named = dependencies
        .iter()
        .map(|(name, version)| format!("{name} {}", version.as_str().unwrap_or_default()));
    Ok(named.collect::<Vec<_>>().join(", "))
}

pub(crate) fn program(name: &str) -> Result<PathBuf> {
    paths::program(name).with_context(|| {
        format!(
            "`{name}` is needed for the tests of sign-in and of the web UI, and is not here; install Node.js 22 or \
             newer, with npm: https://nodejs.org/en/download"
        )
    })
}
