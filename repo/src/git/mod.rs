//! Fetches remotes into bare mirrors, and reads from the mirrors.
//!
//! No hook, filter or configured command of a repository is ever run. The only programs that are
//! started are `ssh` with its agent, and `git` for bundles and documents.

mod address_guard;
mod ancestry;
mod blame;
mod bundle;
mod changes;
mod commit;
mod commit_diffs;
mod commit_graph;
mod commit_log;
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
mod patch;
mod percent;
mod place;
mod progress;
mod refs;
mod remote;
mod renames;
mod selection;
mod source;
mod ssh;
mod ssh_agent;
mod ssh_url;
mod tree;
mod url;
mod wiki_pages;

pub(crate) use ancestry::{Ancestry, MAX_ANCESTORS};
pub(crate) use blame::line_origins;
pub use blame::{Blame, BlamedRange, LineOrigins, MAX_BLAMED_BYTES, Origin, blame};
pub(crate) use bundle::{BundleContents, Git, install_pack, is_installed};
pub(crate) use changes::{Side, changed_files};
pub use commit::{CommitDetails, CommitSummary};
pub(crate) use commit::{details, node};
pub(crate) use commit_diffs::read_commit;
pub(crate) use commit_graph::{CommitGraph, is_recent_ancestor};
pub(crate) use commit_log::commit_log;
pub use commit_log::{CommitLog, Divergence};
pub use error::GitError;
pub use fetch::{FetchContext, Fetched, MirrorPaths, fetch, fetch_from};
pub(crate) use fetch::{check, has_changed, remove_folder};
pub use file_log::{FileLog, PathCommit, PathLog, file_log};
pub(crate) use file_log::{parse_cursor, path_log};
pub(crate) use history::new_changes;
pub use history::{File, LastChanges, LastChangesQuery, last_changes};
pub use import::{Document, DocumentText};
pub use login::Remote;
pub use mirror::Mirror;
pub(crate) use mirror::{sync_folder, write_durably};
pub use ssh_url::SshUrl;

pub(crate) use objects::object_id;
pub use objects::{ObjectDb, ObjectReader};
pub(crate) use patch::patch;
pub use patch::{Patch, PatchHunk};
pub(crate) use place::{authority, identity, place, without_port};
pub(crate) use refs::HEAD_REF;
pub use refs::{DETACHED_HEAD, RefSnapshot, SelectedRevision, Selector, check_glob};
pub(crate) use renames::find_renames;
pub(crate) use selection::{committed_at, newest};
pub use source::MirrorSource;
pub use tree::{Difference, Listing, Trees};
pub use url::RemoteUrl;
pub(crate) use wiki_pages::{Page, read_pages};

#[doc(hidden)]
pub use crate::compat::git::*;
