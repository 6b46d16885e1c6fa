//! A package for Fedora, Red Hat Enterprise Linux, openSUSE and their derivatives.

use anyhow::{Context, Result};
use rpm::{BuildConfig, CompressionWithLevel, Dependency, FileOptions, PackageBuilder};

use super::contents::{
    CONFIGURATION, Contents, DESCRIPTION, HOMEPAGE, LICENSE, OLDEST_GIT, SUMMARY, VERSION,
};
use super::program::Glibc;

const RELEASE: &str = "1";
/// Higher levels of zstd take minutes longer, and save only a few percent.
const COMPRESSION: CompressionWithLevel = CompressionWithLevel::Zstd(9);

pub(super) fn name(_: &Contents) -> String {
    format!("aeterna-{VERSION}-{RELEASE}.{}.rpm", std::env::consts::ARCH)
}

pub(super) fn make(contents: &Contents, glibc: Glibc) -> Result<Vec<u8>> {
    let compression = match contents.compression.level() {
        0 => CompressionWithLevel::None,
        _ => COMPRESSION,
    };
    let config = BuildConfig::v4().compression(compression).source_date(contents.time);
    let mut package =
        PackageBuilder::new("aeterna", VERSION, LICENSE, std::env::consts::ARCH, SUMMARY);
    let (major, minor) = glibc;
    package
        .using_config(config)
        .release(RELEASE)
        .url(HOMEPAGE)
        .description(DESCRIPTION)
        .build_host("localhost")
        .requires(Dependency::greater_eq("glibc", format!("{major}.{minor}")))
        .requires(Dependency::greater_eq("git-core", OLDEST_GIT))
        .requires(Dependency::any("ca-certificates"))
        // Its package is `shadow-utils` on Fedora and `shadow` on openSUSE.
        .requires(Dependency::any("/usr/sbin/useradd"))
        .recommends(Dependency::any("openssh-clients"))
        .post_install_script(contents.installed.as_str())
        .pre_uninstall_script(contents.removing.as_str());
    for file in contents.installed_files("usr/share/zsh/site-functions") {
        let mode = u16::try_from(file.mode).context("permissions of a file in a package")?;
        let options = FileOptions::new(format!("/{}", file.path)).permissions(mode);
        if file.path == CONFIGURATION {
            package.with_file_contents(file.bytes, options.config().noreplace())?;
        } else {
            package.with_file_contents(file.bytes, options)?;
        }
    }
    let mut bytes = Vec::new();
    package.build()?.write(&mut bytes)?;
    Ok(bytes)
}
