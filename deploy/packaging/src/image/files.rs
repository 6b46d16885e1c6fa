//! The files of an image, each with the libraries that it needs.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Component, Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, bail};

pub(super) enum Entry {
    /// A copy of a file on this machine.
    File(PathBuf),
    Link(PathBuf),
    Text(String),
    /// A folder whose mode and owner differ from the defaults.
    Folder {
        mode: u32,
        owner: u32,
    },
}

/// Files by their absolute paths in the image.
#[derive(Default)]
pub(super) struct Files(BTreeMap<PathBuf, Entry>);

impl Files {
    pub(super) fn iter(&self) -> impl Iterator<Item = (&Path, &Entry)> {
        self.0.iter().map(|(path, entry)| (path.as_path(), entry))
    }

    pub(super) fn count(&self) -> usize {
        self.0.len()
    }

    /// Adds a file under the path that it has on this machine.
    pub(super) fn add_here(&mut self, path: impl AsRef<Path>) -> Result<()> {
        let path = path.as_ref();
        self.add(path, path)
    }

    /// Adds a file with its shared libraries, or a symbolic link with its target.
    pub(super) fn add(&mut self, from: &Path, to: impl AsRef<Path>) -> Result<()> {
        let to = in_usr(to.as_ref());
        if self.0.contains_key(&to) {
            return Ok(());
        }
        let about = fs::symlink_metadata(from)
            .with_context(|| format!("{} is needed in the image", from.display()))?;
        if about.is_symlink() {
            let target = fs::read_link(from)?;
            let folder = from.parent().unwrap_or(Path::new("/"));
            let place = to.parent().unwrap_or(Path::new("/")).join(&target);
            self.0.insert(to, Entry::Link(target.clone()));
            return self.add(&folder.join(target), plain(&place));
        }
        if !about.is_file() {
            bail!("{} is not a file", from.display());
        }
        self.0.insert(to, Entry::File(from.to_owned()));
        for library in libraries(from)? {
            self.add_here(library)?;
        }
        Ok(())
    }

    pub(super) fn text(&mut self, path: &str, text: &str) {
        self.0.insert(path.into(), Entry::Text(text.to_owned()));
    }

    pub(super) fn folder(&mut self, path: &str, mode: u32, owner: u32) {
        self.0.insert(path.into(), Entry::Folder { mode, owner });
    }
}

/// Returns the shared libraries and the loader of a program.
fn libraries(file: &Path) -> Result<Vec<PathBuf>> {
    if !fs::read(file)?.starts_with(b"\x7fELF") {
        return Ok(Vec::new());
    }
    // `ldd` fails for programs without shared libraries.
    let listed = Command::new("ldd").arg(file).output().context("cannot run ldd")?;
    let text = String::from_utf8_lossy(&listed.stdout);
    let words = text.split_whitespace().filter(|word| word.starts_with('/'));
    Ok(words.map(PathBuf::from).collect())
}

/// Prefixes paths in `/lib`, `/bin` and the like with `/usr`. On Debian and in the image, these folders link there.
pub(super) fn in_usr(path: &Path) -> PathBuf {
    let is_linked =
        ["/bin", "/sbin", "/lib", "/lib64"].iter().any(|folder| path.starts_with(folder));
    match path.strip_prefix("/") {
        Ok(rest) if is_linked => Path::new("/usr").join(rest),
        _ => path.to_owned(),
    }
}

/// Resolves `..` in a path.
fn plain(path: &Path) -> PathBuf {
    let mut plain = PathBuf::new();
    for component in path.components() {
        match component {
            Component::ParentDir => _ = plain.pop(),
            Component::CurDir => {}
            other => plain.push(other),
        }
    }
    plain
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_those_of_a_merged_usr() {
        assert_eq!(in_usr(Path::new("/lib/x/y.so")), Path::new("/usr/lib/x/y.so"));
        assert_eq!(in_usr(Path::new("/library")), Path::new("/library"));
        assert_eq!(plain(Path::new("/usr/lib/x/../../bin/./y")), Path::new("/usr/bin/y"));
    }
}
