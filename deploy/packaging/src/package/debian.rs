//! A package for Debian, Ubuntu and their derivatives, in the format of `deb(5)`.

use anyhow::Result;
use ar::{Builder, Header};

use super::archive::tar_gz;
use super::contents::{
    CONFIGURATION, Contents, DESCRIPTION, File, HOMEPAGE, MAINTAINER, OLDEST_GIT, SUMMARY, VERSION,
};
use super::program::Glibc;

fn architecture() -> &'static str {
    match std::env::consts::ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    }
}

pub(super) fn name(_: &Contents) -> String {
    format!("aeterna_{VERSION}_{}.deb", architecture())
}

pub(super) fn make(contents: &Contents, glibc: Glibc) -> Result<Vec<u8>> {
    let files = contents.installed_files("usr/share/zsh/vendor-completions");
    let control = |name: &str, mode, text: String| File {
        path: format!("./{name}"),
        mode,
        bytes: text.into_bytes(),
    };
    let controls = [
        control("control", 0o644, description(&files, glibc)),
        control("conffiles", 0o644, format!("/{CONFIGURATION}\n")),
        control("postinst", 0o755, contents.installed.clone()),
        control("prerm", 0o755, contents.removing.clone()),
    ];
    let mut package = Builder::new(Vec::new());
    for (name, bytes) in [
        ("debian-binary", b"2.0\n".to_vec()),
        ("control.tar.gz", tar_gz(&controls, contents)?),
        ("data.tar.gz", tar_gz(&files, contents)?),
    ] {
        let mut header = Header::new(name.into(), bytes.len() as u64);
        header.set_mode(0o100_644);
        header.set_mtime(contents.time.into());
        package.append(&header, &bytes[..])?;
    }
    Ok(package.into_inner()?)
}

fn description(files: &[File], glibc: Glibc) -> String {
    let (major, minor) = glibc;
    let kibibytes = files.iter().map(|file| file.bytes.len().div_ceil(1024)).sum::<usize>();
    format!(
        "Package: aeterna\n\
         Version: {VERSION}\n\
         Architecture: {}\n\
         Maintainer: {MAINTAINER}\n\
         Installed-Size: {kibibytes}\n\
         Depends: libc6 (>= {major}.{minor}), git (>= 1:{OLDEST_GIT}), ca-certificates, passwd\n\
         Recommends: openssh-client\n\
         Section: devel\n\
         Priority: optional\n\
         Homepage: {HOMEPAGE}\n\
         Description: {SUMMARY}\n {DESCRIPTION}\n",
        architecture()
    )
}
