//! The files of a folder on disk that ripgrep would search, and their changes. The crate reads no content by itself, and
//! knows nothing of the index.
//!
//! A [`Folder`] lists its files once. [`Folder::refresh`] then finds every change that was finished before the call, and
//! returns a *generation*, a number that grows with each change. It reads the events of the system's watcher if there is
//! one, and otherwise compares the [`Stamp`] of every file. Nothing runs between two calls. A watcher misses some writes,
//! which the caller finds by comparing the [`Stamps`] before a refresh.
//! All folders of a process share one budget of watches.
//!
//! # Example
//!
//! ```
//! use aeterna_repo_folder::{Folder, Options};
//!
//! let root = tempfile::tempdir()?;
//! let mut folder = Folder::open(&root.path().canonicalize()?, Options::default())?;
//! let before = folder.refresh()?;
//! std::fs::write(root.path().join("new.txt"), "text")?;
//! std::fs::write(root.path().join(".hidden"), "text")?;
//! assert!(folder.refresh()? > before);
//! let changed: Vec<_> = folder.changed_since(before).into_iter().flatten().collect();
//! assert_eq!(changed, [b"new.txt"]);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod budget;
mod comparison;
mod folder;
mod listing;
mod mounts;
mod rules;
mod scan;
mod skipped;
mod stamp;
#[cfg_attr(target_os = "linux", path = "linux.rs")]
#[cfg_attr(not(target_os = "linux"), path = "other_systems.rs")]
mod system;
#[cfg(test)]
mod tests;
mod unreported;

pub use comparison::{Difference, Stamps};
pub use folder::{Folder, FolderError, Options, Unlisted};
pub use mounts::View;
pub use rules::{ignored_without_git_in, project_of};
pub use skipped::SERVER_MARK;
pub use stamp::Stamp;
pub use system::open_file;
