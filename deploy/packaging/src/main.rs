//! The program behind `cargo xtask package`, `image` and `publish`. It is separate from xtask, so that other tasks do
//! not wait for the libraries of the archive formats to compile.

mod image;
mod package;

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;

#[derive(Parser)]
#[command(name = "cargo xtask", bin_name = "cargo xtask", max_term_width = 100)]
enum Task {
    /// Make a container image of the server, without a container engine
    Image(image::Options),
    /// Make packages of the program: an archive, a Debian, an RPM and a Python package
    Package(package::Options),
    /// Push images as one multi-architecture image, and the Helm chart, to a registry
    Publish(image::publish::Options),
    /// Install the programs and the minimal Debian for trying packages
    PrepareTrial,
    /// Make uncompressed packages of an unoptimised program, and try each
    TryDebugBuild { program: PathBuf },
}

fn main() -> ExitCode {
    let task = Task::parse();
    aeterna_xtask::exit_code_of(|| match task {
        Task::Image(options) => image::run(&options),
        Task::Package(options) => package::run(&options),
        Task::Publish(options) => image::publish::run(&options),
        Task::PrepareTrial => package::prepare_trial(),
        Task::TryDebugBuild { program } => package::try_debug_build(&program),
    })
}
