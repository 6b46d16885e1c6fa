//! Fetches remotes into bare mirrors, and reads from those.
//!
//! No hook, filter or configured command of a repository is ever run. The only programs that are
//! started are `ssh` with its agent, and `git` for bundles and documents.

mod address_guard;
mod blame;
mod bundle;
mod error;
mod fetch;
mod file_log;
mod history;
mod http;
mod import;
mod line_diff;
mod local;
mod login;
mod mapping;
mod mirror;
mod objects;
mod packs;
mod percent;
mod place;
mod progress;
mod refs;
mod remote;
mod selection;
mod source;
mod ssh;
mod ssh_agent;
mod ssh_url;
mod tree;
mod url;
mod wiki_pages;

pub use blame::{Blame, MAX_BLAMED_BYTES, blame};
pub(crate) use bundle::{BundleContents, Git, install_pack, is_installed};
pub use error::GitError;
pub use fetch::{FetchContext, Fetched, MirrorPaths, fetch, fetch_from};
pub(crate) use fetch::{check, has_changed, remove_folder};
pub use file_log::{CommitSummary, FileLog, file_log};
pub(crate) use history::new_changes;
pub use history::{File, LastChanges, LastChangesQuery, last_changes};
pub use import::{Document, DocumentText};
pub use login::Remote;
pub use mirror::Mirror;
pub(crate) use mirror::{sync_folder, write_durably};
pub use ssh_url::SshUrl;

pub use objects::{ObjectDb, ObjectReader};
pub(crate) use place::{authority, identity, place, without_port};
pub(crate) use refs::HEAD_REF;
pub use refs::{DETACHED_HEAD, RefSnapshot, SelectedRevision, Selector, check_glob};
pub(crate) use selection::{committed_at, newest};
pub use source::MirrorSource;
pub use tree::{Difference, Listing, Trees};
pub use url::RemoteUrl;
pub(crate) use wiki_pages::{Page, read_pages};

#[doc(hidden)]
pub use crate::compat::git::*;
