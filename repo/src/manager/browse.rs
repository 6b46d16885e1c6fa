//! Reads files, folders and history of indexed revisions from the mirror.

use std::time::{Duration, Instant};

use aeterna_index::ReadError;
use gix::hash::ObjectId;
use gix::objs::tree::EntryKind;

use super::inner::Inner;
use super::types::{FileContent, TreeEntry, TreeKind};
use super::validation::{check_path, shortened};
use crate::ManagerError;
use crate::config::GitConfig;
use crate::git::{
    Blame, FileLog, GitError, MAX_BLAMED_BYTES, Mirror, ObjectReader, Trees, blame, file_log,
};
use crate::repository::{Repository, Revision, State};

const MIN_ABBREVIATION: usize = 7;
const HISTORY_DEADLINE: Duration = Duration::from_secs(5);
const HISTORY_CACHE_BYTES: usize = 64 << 20;
const MAX_NAMES_IN_ERROR: usize = 10;

/// Finds an indexed revision by branch, tag or commit id, of which seven digits are enough. `None`
/// means the default branch.
pub(crate) fn revision<'r>(
    repository: &'r Repository,
    wanted: Option<&str>,
) -> Result<&'r Revision, ManagerError> {
    let revisions = &repository.revisions;
    let found = match wanted {
        None | Some("" | "HEAD") => match &repository.default_branch {
            Some(name) => revisions.iter().find(|revision| &revision.name == name),
            None => revisions.first(),
        },
        Some(wanted) => {
            let abbreviation = wanted.len() >= MIN_ABBREVIATION;
            let lower = wanted.to_ascii_lowercase();
            revisions.iter().find(|revision| revision.name == wanted).or_else(|| {
                revisions.iter().find(|rev| abbreviation && rev.commit.starts_with(&lower))
            })
        }
    };
    found.ok_or_else(|| {
        let mut names: Vec<&str> = revisions
            .iter()
            .take(MAX_NAMES_IN_ERROR)
            .map(|revision| revision.name.as_str())
            .collect();
        if revisions.len() > MAX_NAMES_IN_ERROR {
            names.push("…");
        }
        let indexed = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
        ManagerError::RevisionNotIndexed {
            repository: repository.name.clone(),
            revision: shortened(wanted.unwrap_or("HEAD")),
            indexed,
        }
    })
}

pub(crate) struct ReadRequest {
    repository: Repository,
    revision: Revision,
    mirror: std::path::PathBuf,
    git: GitConfig,
    path: Vec<u8>,
}

impl ReadRequest {
    pub(crate) fn new(
        inner: &Inner,
        repository: Repository,
        wanted: Option<&str>,
        path: &[u8],
    ) -> Result<Self, ManagerError> {
        let path = check_path(path)?.to_vec();
        if repository.state == State::Archived {
            return Err(ManagerError::Archived { name: repository.name });
        }
        let revision = revision(&repository, wanted)?.clone();
        let mirror = inner.mirror_path(repository.id);
        Ok(Self { repository, revision, mirror, git: inner.config.git.clone(), path })
    }

    pub(crate) fn repository(&self) -> &Repository {
        &self.repository
    }

    fn display_path(&self) -> String {
        shortened(&String::from_utf8_lossy(&self.path))
    }

    fn with_objects<T>(
        &self,
        read: impl FnOnce(&mut ObjectReader<'_>, ObjectId) -> Result<T, ManagerError>,
    ) -> Result<T, ManagerError> {
        self.with_commit(1, |reader, commit| {
            let never = || false;
            let root = Trees::new(reader, self.git.max_files, &never).tree_of(&commit)?;
            read(reader, root)
        })
    }

    fn with_commit<T>(
        &self,
        cache_bytes: usize,
        read: impl FnOnce(&mut ObjectReader<'_>, ObjectId) -> Result<T, ManagerError>,
    ) -> Result<T, ManagerError> {
        let Some(mirror) = Mirror::open(&self.mirror)? else {
            return Err(ManagerError::NotCloned {
                name: self.repository.name.clone(),
                state: self.repository.state,
            });
        };
        let commit = ObjectId::from_hex(self.revision.commit.as_bytes())
            .map_err(|error| unreadable(&self.revision.commit, error))?;
        read(&mut mirror.objects(cache_bytes)?.reader(), commit)
    }

    fn entry(
        &self,
        reader: &mut ObjectReader<'_>,
        root: ObjectId,
    ) -> Result<(EntryKind, ObjectId), ManagerError> {
        let never = || false;
        let found = Trees::new(reader, self.git.max_files, &never).lookup(&root, &self.path)?;
        found.ok_or_else(|| self.not_found())
    }

    fn not_found(&self) -> ManagerError {
        ManagerError::PathNotFound {
            repository: self.repository.name.clone(),
            revision: self.revision.name.clone(),
            path: self.display_path(),
        }
    }

    pub(crate) fn file(&self) -> Result<FileContent, ManagerError> {
        self.with_objects(|reader, root| {
            let (kind, id) = self.entry(reader, root)?;
            let kind = tree_kind(kind);
            match kind {
                TreeKind::File | TreeKind::Executable | TreeKind::Symlink => {}
                TreeKind::Folder | TreeKind::Submodule => {
                    return Err(ManagerError::NotAFile {
                        path: self.display_path(),
                        found: describe_kind(kind),
                    });
                }
            }
            let mut content = Vec::new();
            match reader.read(&id, self.git.max_file_bytes, &mut content) {
                Ok(_) => {}
                Err(ReadError::TooLarge(size)) => {
                    let limit = self.git.max_file_bytes;
                    return Err(ManagerError::FileTooLarge {
                        path: self.display_path(),
                        size,
                        limit,
                    });
                }
                Err(error) => return Err(unreadable(&id.to_string(), error)),
            }
            Ok(FileContent {
                path: self.path.clone(),
                revision: self.revision.name.clone(),
                commit: self.revision.commit.clone(),
                object: id.to_string(),
                kind,
                content,
            })
        })
    }

    /// Lists at most `limit` commits that changed the path, starting at the revision's commit or at
    /// those of the cursor.
    pub(crate) fn log(&self, cursor: Option<&str>, limit: usize) -> Result<FileLog, ManagerError> {
        self.with_commit(HISTORY_CACHE_BYTES, |reader, commit| {
            let never = || false;
            let mut trees = Trees::new(reader, self.git.max_files, &never);
            let from = match cursor {
                Some(cursor) => parse_cursor(cursor)?,
                None => {
                    let root = trees.tree_of(&commit)?;
                    trees.lookup(&root, &self.path)?.ok_or_else(|| self.not_found())?;
                    vec![commit]
                }
            };
            let until = Instant::now() + HISTORY_DEADLINE;
            Ok(file_log(&mut trees, &self.path, &from, limit, until)?)
        })
    }

    pub(crate) fn blame(&self) -> Result<Blame, ManagerError> {
        self.with_commit(HISTORY_CACHE_BYTES, |reader, commit| {
            let never = || false;
            let mut trees = Trees::new(reader, self.git.max_files, &never);
            let root = trees.tree_of(&commit)?;
            let (kind, id) = trees.lookup(&root, &self.path)?.ok_or_else(|| self.not_found())?;
            let kind = tree_kind(kind);
            if matches!(kind, TreeKind::Folder | TreeKind::Submodule) {
                return Err(ManagerError::NotAFile {
                    path: self.display_path(),
                    found: describe_kind(kind),
                });
            }
            if let Ok((_, size)) = reader.header(&id)
                && size > MAX_BLAMED_BYTES
            {
                let limit = MAX_BLAMED_BYTES;
                return Err(ManagerError::FileTooLarge { path: self.display_path(), size, limit });
            }
            let mut trees = Trees::new(reader, self.git.max_files, &never);
            let until = Instant::now() + HISTORY_DEADLINE;
            Ok(blame(&mut trees, &self.path, commit, until)?)
        })
    }

    pub(crate) fn tree(&self) -> Result<Vec<TreeEntry>, ManagerError> {
        self.with_objects(|reader, root| {
            let (kind, id) = self.entry(reader, root)?;
            let kind = tree_kind(kind);
            if kind != TreeKind::Folder {
                let found = describe_kind(kind);
                return Err(ManagerError::NotAFolder { path: self.display_path(), found });
            }
            let never = || false;
            let children = Trees::new(reader, self.git.max_files, &never).children(&id)?;
            let entries = children.into_iter().map(|(name, kind, id)| {
                let mut path = self.path.clone();
                if !path.is_empty() {
                    path.push(b'/');
                }
                path.extend_from_slice(&name);
                let kind = tree_kind(kind);
                let size = match kind {
                    TreeKind::Folder | TreeKind::Submodule => None,
                    TreeKind::File | TreeKind::Executable | TreeKind::Symlink => {
                        reader.header(&id).ok().map(|(_, size)| size)
                    }
                };
                TreeEntry { name, path, kind, object: id.to_string(), size }
            });
            Ok(entries.collect())
        })
    }
}

fn parse_cursor(cursor: &str) -> Result<Vec<ObjectId>, ManagerError> {
    let ids = cursor.split('.').map(|id| ObjectId::from_hex(id.as_bytes()));
    ids.collect::<Result<_, _>>().map_err(|_| ManagerError::InvalidCursor)
}

fn unreadable(id: &str, detail: impl ToString) -> ManagerError {
    GitError::Object { id: id.to_owned(), detail: detail.to_string() }.into()
}

fn tree_kind(kind: EntryKind) -> TreeKind {
    match kind {
        EntryKind::Tree => TreeKind::Folder,
        EntryKind::Blob => TreeKind::File,
        EntryKind::BlobExecutable => TreeKind::Executable,
        EntryKind::Link => TreeKind::Symlink,
        EntryKind::Commit => TreeKind::Submodule,
    }
}

fn describe_kind(kind: TreeKind) -> &'static str {
    match kind {
        TreeKind::Folder => "a folder",
        TreeKind::File | TreeKind::Executable => "a file",
        TreeKind::Symlink => "a symbolic link",
        TreeKind::Submodule => "a submodule",
    }
}
