//! The `PATH` of the quick tests. A test that starts any other program fails, even on a machine that has it.

use std::ffi::OsString;
use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;

use anyhow::{Result, ensure};

use crate::paths;

/// git, and the utilities of every system that tests and git's own scripts use.
const PROGRAMS: &str = "git git-receive-pack git-upload-pack \
    basename cat cp dirname env expr false grep gzip head id ls mkdir mv rm sed sh sleep sort touch tr true uname wc";

/// Creates a folder of links to the programs, and returns it as a `PATH`.
pub(super) fn link_into(folder: &Path) -> Result<OsString> {
    ensure!(paths::program("git").is_some(), "the tests need git, which is not in PATH");
    fs::create_dir(folder)?;
    for name in PROGRAMS.split_whitespace() {
        if let Some(program) = paths::program(name) {
            symlink(std::path::absolute(program)?, folder.join(name))?;
        }
    }
    Ok(folder.into())
}
