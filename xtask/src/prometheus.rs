//! Prometheus for tests of dashboards and alerts. Debian's package is only unpacked into the cache, because installing
//! it would start a server.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail};

use crate::{children, paths, tools};

const PROGRAM: &str = "prometheus";

/// Returns the folder with `prometheus` and `promtool`.
pub(crate) fn programs() -> Result<PathBuf> {
    if let (Some(server), Some(_)) = (paths::program(PROGRAM), paths::program("promtool")) {
        return Ok(server.parent().context("a program is in a folder")?.to_owned());
    }
    Ok(tools::cached(PROGRAM, unpack)?.join("usr/bin"))
}

fn unpack(folder: &Path) -> Result<()> {
    if paths::program("apt-get").is_none() || paths::program("dpkg").is_none() {
        bail!(
            "`{PROGRAM}` and `promtool` are needed for the tests of dashboards and alerts and are not in PATH; \
             install Prometheus and run this again"
        );
    }
    println!("unpacking Debian package {PROGRAM}, for the tests of dashboards and alerts");
    fs::create_dir(folder)?;
    let download = || {
        let mut command = Command::new("apt-get");
        command.args(["download", "--quiet", PROGRAM]).current_dir(folder);
        children::run(&mut command)
    };
    if download().is_err() {
        // New machines have no package lists.
        tools::refresh_package_lists()?;
        download()?;
    }
    let mut files = fs::read_dir(folder)?.filter_map(Result::ok).map(|entry| entry.path());
    let package = files.find(|path| path.extension().is_some_and(|kind| kind == "deb"));
    let package = package.context("apt-get has downloaded no package")?;
    children::run(Command::new("dpkg").arg("--extract").arg(&package).arg(folder))?;
    Ok(fs::remove_file(&package)?)
}
