//! The program behind `cargo xtask`.

use std::process::ExitCode;

fn main() -> ExitCode {
    aeterna_xtask::run()
}
