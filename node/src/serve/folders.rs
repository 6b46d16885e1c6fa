//! The folders of a server: marked with its identity, closed to other users, and locked while it runs.
//!
//! A server deletes leftovers in its folders. So it refuses folders that another server has marked,
//! and folders with files of other programs. A SQLite file is locked, too, either for one server or
//! for the nodes of one cluster.

use std::collections::BTreeSet;
use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Read, Seek, Write};
use std::os::fd::AsFd;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use aeterna_node_config::Config;
use aeterna_repo::git::OwnFiles;
use aeterna_repo::{is_disk_full, leftovers};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::{privacy, server_file};

/// Name of the marker file that records the folder's owner. It is also the lock file.
const MARK: &str = aeterna_repo::SERVER_MARK;
const CREDENTIALS: &str = "credentials";
const CATALOG: &str = "catalog.db";
/// Entries that a server writes into its data folder, also if the settings no longer name them.
const DATA_ENTRIES: [&str; 10] = [
    "cluster",
    "cold",
    CREDENTIALS,
    "credentials.key",
    "credentials.sealed",
    "index",
    "log",
    "repositories",
    server_file::SERVER_FILE,
    "server.json.partial",
];
/// How long to wait for a lock. A killed server's child process inherits its locks and keeps them
/// until it executes its own program.
const LOCK_WAIT: Duration = Duration::from_secs(3);

#[derive(Debug, thiserror::Error)]
pub(crate) enum FolderError {
    /// The folder has no marker file, and contains files of another program.
    #[error(
        "{path} contains unrelated files: {found}; choose another folder with {setting}, or create an empty file \
         {mark} to let this server share the folder"
    )]
    Foreign {
        path: PathBuf,
        /// Name of one of the other program's files.
        found: String,
        /// Name of the setting with the path.
        setting: &'static str,
        mark: PathBuf,
    },
    #[error(
        "{path} belongs to the server with the data folder {owner}; choose another with {setting}, or delete {mark} \
         if that server no longer exists"
    )]
    OtherServer { path: PathBuf, owner: String, setting: &'static str, mark: PathBuf },
    #[error(
        "{path} is in use by a running server{owner}; stop it, or choose another with {setting}"
    )]
    InUse {
        path: PathBuf,
        /// Description of the other server; empty if unknown.
        owner: String,
        setting: &'static str,
    },
    #[error("cannot use {path}: {source}; choose another with {setting}")]
    Io { path: PathBuf, source: io::Error, setting: &'static str },
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Owner {
    /// Identity of the server, the same in all of its folders.
    server: Uuid,
    /// Path of the server's data folder, for error messages.
    data: String,
}

enum Purpose {
    /// The data folder. It may have these files and folders, which the settings name.
    Data(Vec<PathBuf>),
    /// The folder of `aeterna cluster dev`, whose nodes have data folders of their own.
    DevCluster,
    Index,
    Mirrors,
}

struct Folder {
    path: PathBuf,
    purpose: Purpose,
    setting: &'static str,
}

struct Database {
    path: PathBuf,
    /// Whether the nodes of a cluster share the file.
    is_shared: bool,
}

/// The locks on a server's folders, released on drop.
#[derive(Debug)]
pub(crate) struct FolderLocks {
    files: Vec<File>,
    server: Uuid,
}

impl FolderLocks {
    /// Locks and closes the folders of a server, and marks those that have no marker file yet.
    pub(crate) async fn take(config: &Config, own: &OwnFiles) -> Result<Self, FolderError> {
        let base_path = config.base_path.clone();
        let setting = if base_path.starts_with(&config.data) { "--data" } else { "`base_path`" };
        let database = config.manager().database.sqlite_path();
        let named = own.private.iter().chain(&own.stores).chain(&database).chain([&base_path]);
        let certificates = [&config.tls_certificate, &config.cluster_tls_certificate];
        let certificates =
            certificates.into_iter().filter_map(|file| file.0.as_ref()).map(PathBuf::from);
        let purpose = Purpose::Data(named.cloned().chain(certificates).collect());
        let folders = vec![
            Folder { path: config.data.clone(), purpose, setting: "--data" },
            Folder {
                path: config.manager().index_path,
                purpose: Purpose::Index,
                setting: "--data",
            },
            Folder { path: base_path, purpose: Purpose::Mirrors, setting },
        ];
        let shares_database = !config.cluster_join.0.is_empty();
        let database = database.map(|path| Database { path, is_shared: shares_database });
        let taken = Self::take_all(folders, database).await?;
        privacy::close_all(&config.data, &contents(config));
        Ok(taken)
    }

    /// Returns the identity of the server, which is stored in the marker files of its folders.
    pub(crate) fn server(&self) -> Uuid {
        self.server
    }

    /// Locks and closes the folder of `aeterna cluster dev`.
    pub(crate) async fn take_dir(path: &Path) -> Result<Self, FolderError> {
        let folder =
            Folder { path: path.to_owned(), purpose: Purpose::DevCluster, setting: "--dir" };
        let taken = Self::take_all(vec![folder], None).await?;
        privacy::close_all(path, &[]);
        Ok(taken)
    }

    async fn take_all(
        folders: Vec<Folder>,
        database: Option<Database>,
    ) -> Result<Self, FolderError> {
        let first = folders.first().map(|folder| (folder.path.clone(), folder.setting));
        let taken = tokio::task::spawn_blocking(move || {
            let mut taken = take_all(&folders)?;
            if let Some(database) = database {
                taken.files.extend(database.lock()?);
            }
            Ok(taken)
        });
        let taken = taken.await;
        taken.unwrap_or_else(|error| {
            let (path, setting) = first.unwrap_or_default();
            Err(FolderError::Io { path, source: io::Error::other(error), setting })
        })
    }
}

impl Drop for FolderLocks {
    fn drop(&mut self) {
        // Unlocks explicitly: a child process that was just forked has the same open files, and
        // would keep the locks.
        for file in &self.files {
            // If this fails, the lock ends when the child executes its program.
            let _ = file.unlock();
        }
    }
}

/// Returns the files and folders in which a server may have code, wherever its settings put them.
fn contents(config: &Config) -> Vec<PathBuf> {
    let manager = config.manager();
    let mut paths = Vec::from(DATA_ENTRIES.map(|name| config.data.join(name)));
    paths.push(config.base_path.clone());
    paths.push(config.cold_path.clone());
    if let Some(database) = manager.database.sqlite_path() {
        // SQLite keeps its other files beside the target of a link.
        let database = database.canonicalize().unwrap_or(database);
        for suffix in ["", "-wal", "-shm"] {
            let mut name = database.clone().into_os_string();
            name.push(suffix);
            paths.push(name.into());
        }
    }
    paths
}

fn take_all(folders: &[Folder]) -> Result<FolderLocks, FolderError> {
    let data = folders.first().map(|folder| folder.path.clone()).unwrap_or_default();
    // The same folder may be configured for several purposes and under several paths. Its first
    // purpose decides what it may contain.
    let mut known = BTreeSet::new();
    // Check all folders before writing to any of them.
    for folder in folders.iter().filter(|folder| folder.path.exists()) {
        if known.insert(folder.identity()?) {
            folder.check(&data)?;
        }
    }
    // The random id is used only if no marker file can be read or written, as on a full disk.
    let mut taken = FolderLocks { files: Vec::new(), server: Uuid::new_v4() };
    let mut owner = None;
    known.clear();
    for folder in folders {
        fs::create_dir_all(&folder.path).map_err(folder.io())?;
        if !known.insert(folder.identity()?) {
            continue;
        }
        match folder.take(&data, owner.as_ref()) {
            Ok((file, found)) => {
                taken.files.push(file);
                taken.server = found.server;
                owner = Some(found);
            }
            // A server with a full disk still answers searches.
            Err(FolderError::Io { source, .. }) if is_disk_full(&source) => {
                let path = folder.path.display();
                tracing::warn!(%path, "the disk is full: the folder is not marked as this server's");
                break;
            }
            Err(error) => return Err(error),
        }
    }
    Ok(taken)
}

impl Database {
    /// Locks a separate file next to the database: SQLite would lose its own locks if the database
    /// file were opened and closed here.
    fn lock(&self) -> Result<Option<File>, FolderError> {
        let setting = "`database_url`";
        let failed = |source| FolderError::Io { path: self.path.clone(), source, setting };
        if let Some(folder) = self.path.parent() {
            fs::create_dir_all(folder).map_err(failed)?;
        }
        // Resolve links, so that all paths of one database share a lock.
        let path = self.path.canonicalize().unwrap_or_else(|_| self.path.clone());
        let path = path.with_added_extension("server");
        let file = OpenOptions::new().write(true).create(true).truncate(false).open(&path);
        let file = match file {
            Err(error) if is_disk_full(&error) => return Ok(None),
            file => file.map_err(failed)?,
        };
        let attempt = || if self.is_shared { file.try_lock_shared() } else { file.try_lock() };
        if !lock(attempt, &path) {
            let path = self.path.clone();
            let owner = String::new();
            return Err(FolderError::InUse { path, owner, setting });
        }
        Ok(Some(file))
    }
}

impl Folder {
    fn io(&self) -> impl FnOnce(io::Error) -> FolderError {
        let path = self.path.clone();
        let setting = self.setting;
        move |source| FolderError::Io { path, source, setting }
    }

    /// Returns device and inode, which are the same for all paths of the folder.
    fn identity(&self) -> Result<(u64, u64), FolderError> {
        let metadata = fs::metadata(&self.path).map_err(self.io())?;
        Ok((metadata.dev(), metadata.ino()))
    }

    /// Fails if the folder has no marker file and contains files of another program.
    fn check(&self, data: &Path) -> Result<(), FolderError> {
        let mark = self.path.join(MARK);
        if mark.try_exists().map_err(self.io())? {
            return Ok(());
        }
        let path = self.path.clone();
        let setting = self.setting;
        match self.foreign_file(data).map_err(self.io())? {
            Some(found) => Err(FolderError::Foreign { path, found, setting, mark }),
            None => Ok(()),
        }
    }

    /// Locks the folder's marker file, and reads or creates it.
    fn take(&self, data: &Path, ours: Option<&Owner>) -> Result<(File, Owner), FolderError> {
        let mark = self.path.join(MARK);
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(true).truncate(false);
        let mut file = options.open(&mark).map_err(self.io())?;
        let is_locked = lock(|| file.try_lock(), &mark);
        let mut text = String::new();
        // A marker file that a crash has truncated counts as empty.
        let found = file.read_to_string(&mut text).ok();
        let found = found.and_then(|_| serde_json::from_str::<Owner>(&text).ok());
        let path = self.path.clone();
        let setting = self.setting;
        if !is_locked {
            let owner = found.map(|found| format!(" with the data folder {}", found.data));
            let owner = owner.unwrap_or_default();
            return Err(FolderError::InUse { path, owner, setting });
        }
        match (found, ours) {
            (Some(found), Some(ours)) if found.server != ours.server => {
                let owner = found.data;
                Err(FolderError::OtherServer { path, owner, setting, mark })
            }
            (Some(found), _) => Ok((file, found)),
            (None, ours) => {
                let new = || Owner { server: Uuid::new_v4(), data: data.display().to_string() };
                let owner = ours.cloned().unwrap_or_else(new);
                write(&mut file, &owner, &self.path).map_err(self.io())?;
                Ok((file, owner))
            }
        }
    }

    /// Returns a file in the credentials folder that this program has not written.
    fn other_credentials(&self) -> Option<String> {
        let entries = fs::read_dir(self.path.join(CREDENTIALS)).ok()?.flatten();
        let mut names = entries.map(|entry| entry.file_name().to_string_lossy().into_owned());
        let other = names.find(|name| !name.ends_with(".sealed") && !name.ends_with(".part"));
        other.map(|name| format!("{CREDENTIALS}/{name}"))
    }

    /// Returns the name of a file that shows that an unmarked folder belongs to another program.
    fn foreign_file(&self, data: &Path) -> io::Result<Option<String>> {
        if matches!(self.purpose, Purpose::Data(_) | Purpose::DevCluster) {
            let is_other = server_file::is_other(&self.path);
            let file = is_other.then(|| server_file::SERVER_FILE.to_owned());
            if let Some(file) = file.or_else(|| self.other_credentials()) {
                return Ok(Some(file));
            }
        }
        let mut names = Vec::new();
        for entry in fs::read_dir(&self.path)? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            // Ignore files that file systems and desktops create, and the data folder if it is inside the folder of the
            // mirrors.
            let is_system = name.starts_with('.') || name == "lost+found";
            if !is_system && !leads_to(&entry.path(), data) {
                names.push(name);
            }
        }
        names.sort();
        let is_ours = match &self.purpose {
            Purpose::DevCluster => true,
            Purpose::Data(named) => {
                names.retain(|name| {
                    let path = self.path.join(name);
                    let is_named = named.iter().any(|own| leads_to(&path, own));
                    let is_usual =
                        DATA_ENTRIES.contains(&name.as_str()) || name.starts_with(CATALOG);
                    !is_usual && !is_named && !is_output(&path)
                });
                // The first releases did not mark their folders.
                self.path.join("index/shards").is_file()
            }
            Purpose::Index => {
                // An index is created with an empty lock file first, so a crash may have left only
                // that file.
                let is_begun = |name: &String| {
                    let is_empty =
                        || fs::metadata(self.path.join(name)).is_ok_and(|m| m.len() == 0);
                    name == "shards.tmp" || (name == "lock" && is_empty())
                };
                self.path.join("shards").is_file() || names.iter().all(is_begun)
            }
            Purpose::Mirrors => leftovers::has_mirrors(&self.path)?,
        };
        if is_ours {
            return Ok(None);
        }
        Ok(names.into_iter().next())
    }
}

/// Returns whether a path, which need not exist, is an entry or lies below it.
pub(crate) fn leads_to(entry: &Path, path: &Path) -> bool {
    let existing = path.ancestors().find_map(|above| above.canonicalize().ok());
    existing.zip(entry.canonicalize().ok()).is_some_and(|(path, entry)| path.starts_with(entry))
}

/// Returns whether this process's output goes to a file, as with `aeterna serve --data . > log`.
fn is_output(path: &Path) -> bool {
    let identity = |file: fs::Metadata| (file.dev(), file.ino());
    let Ok(file) = fs::metadata(path).map(identity) else { return false };
    let outputs =
        [io::stdout().as_fd().try_clone_to_owned(), io::stderr().as_fd().try_clone_to_owned()];
    let mut outputs = outputs.into_iter().flatten().map(File::from);
    outputs.any(|output| output.metadata().is_ok_and(|output| identity(output) == file))
}

/// Tries to lock for up to [`LOCK_WAIT`]; returns whether it succeeded.
pub(crate) fn lock(attempt: impl Fn() -> Result<(), TryLockError>, path: &Path) -> bool {
    let until = Instant::now() + LOCK_WAIT;
    loop {
        match attempt() {
            Ok(()) => return true,
            Err(TryLockError::WouldBlock) if Instant::now() < until => {
                std::thread::sleep(LOCK_WAIT / 100);
            }
            Err(TryLockError::WouldBlock) => return false,
            Err(TryLockError::Error(error)) => {
                // Some network file systems have no locks. The marker file still protects the folder.
                tracing::warn!(%error, path = %path.display(), "cannot lock the folder");
                return true;
            }
        }
    }
}

fn write(file: &mut File, owner: &Owner, folder: &Path) -> io::Result<()> {
    let text = serde_json::to_string(owner)?;
    file.set_len(0)?;
    file.rewind()?;
    file.write_all(format!("{text}\n").as_bytes())?;
    file.sync_all()?;
    aeterna_common::files::sync_folder(folder)
}
