//! Closes the files of a server to the other users of its machine.
//!
//! A folder is closed if its mode gives others no rights. The rights of its group are then the operator's decision, as
//! with the packages' 0750. A folder that is open to others loses those of its group too, because they come from the
//! usual umask, and all users may share that group.

use std::fs::{self, DirBuilder, Permissions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

use rustix::fs::Mode;

use super::folders::leads_to;

const GROUP: u32 = 0o070;
const OTHERS: u32 = 0o007;
const STICKY: u32 = 0o1000;

/// Creates a folder that only its owner may enter, unless it exists.
pub(crate) fn create_folder(path: &Path) -> io::Result<()> {
    if let Some(parent) = path.parent() {
        fs::create_dir_all(parent)?;
    }
    DirBuilder::new().recursive(true).mode(0o700).create(path)
}

/// Tightens this process's umask, so that no new file is more open than the data folder once that is closed.
pub(crate) fn restrict_new_files(data: &Path) -> io::Result<()> {
    let mode = data.metadata()?.mode();
    let admits_group = mode & OTHERS == 0 && mode & GROUP != 0;
    let inherited = rustix::process::umask(Mode::RWXG | Mode::RWXO);
    if admits_group {
        rustix::process::umask(inherited | Mode::RWXO);
    }
    Ok(())
}

/// Closes the data folder, and each of the server's other files and folders that it does not protect.
pub(crate) fn close_all(data: &Path, others: &[PathBuf]) {
    let closed = close(data);
    if let Err(error) = &closed {
        tracing::debug!(%error, "cannot close the data folder; closing its entries instead");
    }
    for path in others.iter().filter(|path| closed.is_err() || !leads_to(data, path)) {
        let closed = match close(path) {
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied && path.is_dir() => {
                close_own_entries(path)
            }
            closed => closed,
        };
        match closed {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                let path = path.display();
                tracing::warn!(%error, "cannot close {path} to other users; run `chmod o= {path}` as its owner");
            }
            _ => {}
        }
    }
}

/// The root of a volume often belongs to another user.
fn close_own_entries(folder: &Path) -> io::Result<()> {
    let user = rustix::process::geteuid().as_raw();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let metadata = entry.metadata()?;
        if metadata.uid() == user && !metadata.is_symlink() {
            close(&entry.path())?;
        }
    }
    Ok(())
}

fn close(path: &Path) -> io::Result<()> {
    let mode = path.metadata()?.mode();
    if mode & OTHERS == 0 {
        return Ok(());
    }
    if mode & STICKY != 0 {
        return Err(io::Error::other("all users share this folder"));
    }
    fs::set_permissions(path, Permissions::from_mode(mode & !(GROUP | OTHERS)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_the_data_folder_does_not_protect_is_closed_too() {
        for (before, after, inside) in [
            (0o755, 0o700, 0o755),
            (0o771, 0o700, 0o755),
            (0o750, 0o750, 0o755),
            (0o1777, 0o1777, 0o700),
        ] {
            let folder = tempfile::tempdir().unwrap();
            let paths = ["data", "data/index", "cold"].map(|name| folder.path().join(name));
            for (path, mode) in paths.iter().zip([before, 0o755, 0o755]) {
                fs::create_dir(path).unwrap();
                fs::set_permissions(path, Permissions::from_mode(mode)).unwrap();
            }
            close_all(&paths[0], &paths[1..]);
            let modes = paths.map(|path| path.metadata().unwrap().mode() & 0o7777);
            assert_eq!(modes, [after, inside, 0o700], "{before:o}");
        }
    }
}
