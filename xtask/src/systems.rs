//! Checks the program for systems other than Linux on x86-64.

use std::path::Path;
use std::process::Command;

use anyhow::Result;

use crate::build::{self, cargo};
use crate::tools::{self, DebianProgram};
use crate::{children, packaging};

const MACOS: &str = "aarch64-apple-darwin";
const ARM: &str = "aarch64-unknown-linux-gnu";

/// Crates whose unit tests need neither Linux nor a server.
const PORTABLE: [&str; 5] = [
    "aeterna-query",
    "aeterna-syntax",
    "aeterna-index",
    "aeterna-node-control",
    "aeterna-node-grep",
];

/// Debian's `g++` for ARM brings the C compiler and the C library with it.
const CROSS_COMPILER: DebianProgram = DebianProgram {
    program: "aarch64-linux-gnu-g++",
    package: "g++-aarch64-linux-gnu",
    needed_for: "building the engine for ARM",
};
const EMULATOR: DebianProgram = DebianProgram {
    program: "qemu-aarch64",
    package: "qemu-user",
    needed_for: "running the engine's tests for ARM",
};
/// Folder in which Debian installs the libraries for ARM.
const ARM_LIBRARIES: &str = "/usr/aarch64-linux-gnu";

/// On a Mac, runs the portable tests and tries the packages. Elsewhere, checks the types of the same code.
pub(crate) fn check_macos(root: &Path) -> Result<()> {
    let portable = PORTABLE.map(|name| format!("--package={name}"));
    if cfg!(target_os = "macos") {
        children::run(cargo(root).args(["test", "--locked", "--lib"]).args(&portable))?;
        return packaging::try_debug_build(&build::with_profile(None, "dev")?);
    }
    add_target(root, MACOS)?;
    let program =
        ["--package=aeterna-node", "--package=aeterna-xtask", "--package=aeterna-packaging"];
    children::run(macos_clippy(root).args(program).args(["--", "--deny=warnings"]))?;
    children::run(macos_clippy(root).args(["--lib", "--profile=test"]).args(&portable))
}

/// Nothing is linked, so a command that does nothing replaces Apple's C compiler.
fn macos_clippy(root: &Path) -> Command {
    let mut command = cargo(root);
    command.args(["clippy", "--locked", "--target", MACOS]);
    let target = MACOS.replace('-', "_");
    command.envs(["CC", "AR"].map(|tool| (format!("{tool}_{target}"), "true")));
    command
}

/// Runs the engine's tests for ARM Linux, under emulation on other processors.
pub(crate) fn test_arm(root: &Path) -> Result<()> {
    let mut command = cargo(root);
    command.args(["test", "--locked", "--package=aeterna-index", "--package=aeterna-index-tests"]);
    command.args(["--lib", "--test=index"]);
    if !cfg!(target_arch = "aarch64") {
        add_target(root, ARM)?;
        let compiler = tools::debian_program(&CROSS_COMPILER)?;
        let emulator = tools::debian_program(&EMULATOR)?;
        let prefix = format!("CARGO_TARGET_{}", ARM.to_uppercase().replace('-', "_"));
        command
            .args(["--target", ARM])
            .env(format!("{prefix}_LINKER"), compiler.with_file_name("aarch64-linux-gnu-gcc"))
            .env(format!("{prefix}_RUNNER"), emulator)
            .env("QEMU_LD_PREFIX", ARM_LIBRARIES);
    }
    children::run(&mut command)
}

fn add_target(root: &Path, target: &str) -> Result<()> {
    children::run(Command::new("rustup").current_dir(root).args(["target", "add", target]))
}
