//! Installs each package as users do, and searches a first repository with it.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use aeterna_xtask::servers::Folder;
use aeterna_xtask::tools::{self, DebianProgram};
use aeterna_xtask::{children, paths};
use anyhow::{Context, Result, bail};

use super::{LinuxPackages, Packages};

/// Debian release on which the packages are tested.
const RELEASE: &str = "bookworm";
/// Dependencies of our packages that a minimal Debian lacks.
const INCLUDED: &str = "ca-certificates,git,passwd";
/// Time limit from installing a package to the first search result.
const DEADLINE: Duration = Duration::from_secs(60);
const FOLDER_PREFIX: &str = "aeterna-packages-";
const FIRST_SEARCH: &str = include_str!("first_search.sh");
const EXPECTED: &str = "fn needle() {}";

const MMDEBSTRAP: DebianProgram = DebianProgram {
    program: "mmdebstrap",
    package: "mmdebstrap",
    needed_for: "testing packages on a fresh Debian",
};
const RPM: DebianProgram =
    DebianProgram { program: "rpm", package: "rpm", needed_for: "the test of the RPM package" };

/// Installs the programs and the minimal Debian that the trials need.
pub(crate) fn prepare() -> Result<()> {
    tools::debian_program(&RPM)?;
    minimal_debian().map(drop)
}

pub(super) fn each(packages: &Packages) -> Result<()> {
    let folder = Folder::new(FOLDER_PREFIX)?;
    match &packages.linux {
        Some(linux) => on_fresh_debian(&packages.archive, linux, &folder)?,
        None => timed(&packages.archive, || {
            let unpacked = folder.join("archive");
            fs::create_dir(&unpacked)?;
            let mut unpack = Command::new("tar");
            unpack.arg("-xf").arg(&packages.archive).arg("-C").arg(&unpacked);
            children::run(unpack.arg("--strip-components=1"))?;
            on_this_system(&unpacked)
        })?,
    }
    timed(&packages.wheel, || {
        let python = folder.join("python");
        tools::install_wheel(&packages.wheel, &python)?;
        on_this_system(&python.join("bin"))
    })
}

/// Runs a first search with the program in a folder, which is also its home folder.
fn on_this_system(folder: &Path) -> Result<()> {
    let mut command = Command::new("env");
    command.env("PATH", tools::path_with(folder)?).env("HOME", folder);
    first_search(&mut command, &["aeterna", "serve"])
}

fn on_fresh_debian(archive: &Path, packages: &LinuxPackages, folder: &Path) -> Result<()> {
    let system = FreshSystem { archive: minimal_debian()?, folder: folder.join("system") };
    system.with(archive, |root, package| {
        let unpack = "mkdir /opt/aeterna && tar -xf \"$0\" -C /opt/aeterna --strip-components=1 \
                      && ln -s /opt/aeterna/aeterna /usr/local/bin/";
        children::run(inside(root).args(["sh", "-c", unpack]).arg(package))?;
        first_search(inside(root).env("HOME", "/root"), &["aeterna", "serve"])
    })?;
    system.with(&packages.debian, |root, package| {
        children::run(inside(root).args(["dpkg", "--install"]).arg(package))?;
        as_service(root)?;
        // An upgrade must work after an administrator has deleted the configuration.
        fs::remove_file(root.join(super::contents::CONFIGURATION))?;
        children::run(inside(root).args(["dpkg", "--install"]).arg(package))?;
        children::run(inside(root).args(["dpkg", "--purge", "aeterna"]))
    })?;
    let rpm = tools::debian_program(&RPM)?;
    system.with(&packages.redhat, |root, package| {
        let package = root.join(package.strip_prefix("/")?);
        let with = |action: &str| {
            let mut command = Command::new(&rpm);
            command.arg("--root").arg(root).arg(action);
            command
        };
        // Dependency checks are skipped, because RPM's database does not know the installed Debian packages.
        children::run(with("--install").arg("--nodeps").arg(package))?;
        let required = children::output(with("--query").args(["--requires", "aeterna"]))?;
        if !required.lines().any(|line| line == "/usr/sbin/useradd") {
            bail!("the package must require `useradd` by its path, but requires:\n{required}");
        }
        as_service(root)?;
        children::run(with("--erase").args(["--nodeps", "aeterna"]))
    })
}

/// Returns the archive of a minimal Debian, which is created at first use.
fn minimal_debian() -> Result<PathBuf> {
    let archive = paths::cache()?.join("tools").join(format!("debian-{RELEASE}.tar"));
    if !archive.is_file() {
        fs::create_dir_all(paths::cache()?.join("tools"))?;
        let mmdebstrap = tools::debian_program(&MMDEBSTRAP)?;
        let partial = archive.with_extension(format!("partial-{}.tar", std::process::id()));
        println!("installing a minimal Debian into {}", archive.display());
        let mut command = Command::new(mmdebstrap);
        command.args(["--quiet", "--variant=apt", "--include", INCLUDED, RELEASE]).arg(&partial);
        children::run(&mut command)?;
        fs::rename(&partial, &archive)?;
    }
    Ok(archive)
}

/// A system without any of our packages.
struct FreshSystem {
    archive: PathBuf,
    /// Folder into which the system is unpacked anew for each package.
    folder: PathBuf,
}

impl FreshSystem {
    /// Copies a package into a new system, runs `install` there, and deletes the system.
    fn with(&self, package: &Path, install: impl FnOnce(&Path, &Path) -> Result<()>) -> Result<()> {
        let root = &self.folder;
        fs::create_dir(root)?;
        let mut unpack = Command::new("tar");
        unpack.arg("-xf").arg(&self.archive).arg("-C").arg(root).arg("--exclude=./dev/*");
        children::run(&mut unpack)?;
        for (device, number) in [("dev/null", "3"), ("dev/urandom", "9")] {
            let mut make = Command::new("mknod");
            make.arg("--mode=666").arg(root.join(device)).args(["c", "1", number]);
            children::run(&mut make)?;
        }
        let inner = Path::new("srv").join(package.file_name().context("a package has no name")?);
        fs::copy(package, root.join(&inner))?;
        timed(package, || install(root, &Path::new("/").join(inner)))?;
        Ok(fs::remove_dir_all(root)?)
    }
}

fn timed(package: &Path, install: impl FnOnce() -> Result<()>) -> Result<()> {
    let started = Instant::now();
    install().with_context(|| format!("{} does not work", package.display()))?;
    let duration = started.elapsed();
    println!("{}: installed and searched in {}", package.display(), children::seconds(duration));
    if duration > DEADLINE {
        bail!("the trial took longer than {}", children::seconds(DEADLINE));
    }
    Ok(())
}

/// Returns a command that runs inside the system. When it exits, all processes that it started are killed.
fn inside(root: &Path) -> Command {
    let mut command = Command::new("unshare");
    command
        .args(["--mount", "--pid", "--fork", "--kill-child", "--mount-proc=/proc"])
        .arg(format!("--root={}", root.display()))
        .arg("--wd=/")
        .env("PATH", "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin");
    command
}

/// Runs a first search with the command of the installed unit, under the account and home folder that systemd would
/// use.
fn as_service(root: &Path) -> Result<()> {
    let unit = fs::read_to_string(root.join("usr/lib/systemd/system/aeterna.service"))?;
    let start = unit.lines().find_map(|line| line.strip_prefix("ExecStart="));
    let start: Vec<&str> = start.context("the unit has no ExecStart")?.split(' ').collect();
    let home = "/var/lib/aeterna";
    children::run(inside(root).args(["install", "--directory", "--owner=aeterna", home]))?;
    let mut command = inside(root);
    command.args(["setpriv", "--reuid=aeterna", "--regid=aeterna", "--init-groups"]);
    first_search(command.args(["env", &format!("HOME={home}")]), &start)
}

/// Appends `first_search.sh` to a wrapper command such as `unshare`, runs it, and checks the search result.
fn first_search(command: &mut Command, server: &[&str]) -> Result<()> {
    let printed = children::output(command.args(["sh", "-c", FIRST_SEARCH, "sh"]).args(server))?;
    if !printed.contains(EXPECTED) {
        bail!("the first search did not find `{EXPECTED}`, but printed: {printed}");
    }
    Ok(())
}
