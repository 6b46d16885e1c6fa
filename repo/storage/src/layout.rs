//! Keys of the objects, relative to the prefix of cold storage.
//!
//! ```text
//! cluster.json                                            claim of the cluster
//! probe-{random id}                                       written and removed at the first start
//! recoveries/{number:08x}.json                            claims to found a new Raft group
//! roll-call/open.json                                     a recovery asks which nodes use this store
//! roll-call/{id of the call}.{generation}.{node}          an answer
//! credentials/{number:016x}.sealed                        encrypted credentials of git remotes
//! shards/0003/manifests/{epoch:016x}-{sequence:016x}.json content of the shard at one moment
//! shards/0003/files/{epoch:016x}/{name}.{hash:.16}        a file, which never changes
//! shards/0003/files/{epoch:016x}/commits.{name}.{hash:.16} a file of the index of commits
//! mirrors/{repository id}/…                               the same for a repository's mirror
//! archives/{repository id}/{time}/{name}.bundle           an archived repository
//! backups/{bucket, database or drill}                     written after each backup and restore drill
//! ```
//!
//! Numbers are padded, so that keys sort like their numbers.

use aeterna_index::Shard;
use derive_more::{Display, From};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

pub(crate) const CLAIM: &str = "cluster.json";

pub(crate) const RECOVERIES: &str = "recoveries";

pub(crate) const ROLL_CALL: &str = "roll-call";

pub(crate) const OPEN_ROLL_CALL: &str = "roll-call/open.json";

pub(crate) const CREDENTIALS: &str = "credentials";

pub(crate) const SHARDS: &str = "shards";

pub(crate) const MIRRORS: &str = "mirrors";

pub(crate) const BACKUPS: &str = "backups";

pub(crate) const ARCHIVES: &str = "archives";

/// Position of a manifest in its shard's sequence of manifests. A new owner writes at a higher position, so a writer
/// that finds a position above its own has lost the shard.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, Display,
)]
#[display("epoch {epoch} manifest {sequence}")]
pub struct Position {
    pub epoch: u64,
    /// Increases by one with each manifest of an epoch.
    pub sequence: u64,
}

impl Position {
    pub(crate) fn next(self) -> Self {
        Self { sequence: self.sequence.saturating_add(1), ..self }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, Display, From)]
#[serde(rename_all = "lowercase")]
pub enum ManifestScope {
    #[display("{SHARDS}/{_0:04}")]
    #[from]
    Shard(u32),
    #[display("{MIRRORS}/{_0}")]
    Mirror(Uuid),
}

/// Returns the folder with all archives of a repository.
pub fn archives_folder(id: Uuid) -> String {
    format!("{ARCHIVES}/{id}")
}

pub fn is_mirror_folder(folder: &str) -> bool {
    folder.starts_with(MIRRORS)
}

pub(crate) fn probe(id: Uuid) -> String {
    format!("probe-{id}")
}

pub(crate) fn recovery(number: u32) -> String {
    format!("{RECOVERIES}/{number:08x}.json")
}

pub(crate) fn credentials(number: u64) -> String {
    format!("{CREDENTIALS}/{number:016x}.sealed")
}

/// Parses the number in the key of a credentials document; `None` for other objects.
pub(crate) fn document(key: &str) -> Option<u64> {
    let number = key.strip_prefix(CREDENTIALS)?.strip_prefix('/')?.strip_suffix(".sealed")?;
    (number.len() == 16).then(|| u64::from_str_radix(number, 16).ok())?
}

pub(crate) fn manifests(place: ManifestScope) -> String {
    format!("{place}/manifests")
}

pub(crate) fn manifest(place: ManifestScope, at: Position) -> String {
    format!("{}/{:016x}-{:016x}.json", manifests(place), at.epoch, at.sequence)
}

pub(crate) fn is_shard_manifest(key: &str) -> bool {
    key.starts_with(SHARDS) && key.contains("/manifests/")
}

/// Parses the last part of a manifest's key; `None` for other objects.
pub(crate) fn position(name: &str) -> Option<Position> {
    let (epoch, sequence) = name.strip_suffix(".json")?.split_once('-')?;
    let number = |text: &str| {
        let is_hex = |b: u8| b.is_ascii_digit() || (b'a'..=b'f').contains(&b);
        (text.len() == 16 && text.bytes().all(is_hex))
            .then(|| u64::from_str_radix(text, 16).ok())?
    };
    Some(Position { epoch: number(epoch)?, sequence: number(sequence)? })
}

pub(crate) fn files(place: ManifestScope) -> String {
    format!("{place}/files")
}

pub(crate) fn files_of(place: ManifestScope, epoch: u64) -> String {
    format!("{}/{epoch:016x}", files(place))
}

/// Returns the key of a file. The key contains the content's hash, so an object left by an interrupted upload has the
/// same bytes.
pub(crate) fn file(place: ManifestScope, epoch: u64, name: &str, sha256: &str) -> String {
    let hash = sha256.get(..16).unwrap_or(sha256);
    format!("{}/{}.{hash}", files_of(place, epoch), name.replace('/', "."))
}

/// Returns the path, relative to a shard's folder, of a file of its index of commits.
pub(crate) fn commits_path(name: &str) -> String {
    format!("{}/{name}", Shard::COMMITS_FOLDER)
}

/// Inverts [`commits_path`]; `None` for other files.
pub(crate) fn commits_name(path: &str) -> Option<&str> {
    path.strip_prefix(Shard::COMMITS_FOLDER)?.strip_prefix('/')
}

/// Parses the epoch in a file's key; `None` for other objects.
pub(crate) fn epoch_of_file(place: ManifestScope, key: &str) -> Option<u64> {
    let rest = key.strip_prefix(&files(place))?.strip_prefix('/')?;
    let (epoch, name) = rest.split_once('/')?;
    (epoch.len() == 16 && is_file_name(name)).then(|| u64::from_str_radix(epoch, 16).ok())?
}

/// Whether a name is valid for a file in a shard's folder. Manifests are untrusted input, and their
/// names become paths.
pub(crate) fn is_file_name(name: &str) -> bool {
    let plain = |b: u8| b.is_ascii_alphanumeric() || matches!(b, b'.' | b'_' | b'-');
    (1..=128).contains(&name.len()) && !name.starts_with('.') && name.bytes().all(plain)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_order_of_keys_is_that_of_positions() {
        let mut at = Vec::new();
        for epoch in [0, 1, 9, 10, 255, 256, u64::MAX] {
            for sequence in [0, 1, 15, 16, u64::MAX] {
                at.push(Position { epoch, sequence });
            }
        }
        let keys: Vec<_> = at.iter().map(|at| manifest(ManifestScope::Shard(7), *at)).collect();
        assert!(keys.is_sorted());
        for (key, at) in keys.iter().zip(at) {
            assert_eq!(position(key.rsplit('/').next().unwrap()), Some(at));
        }
    }

    #[test]
    fn names_that_escape_the_folder_are_refused() {
        for name in ["", ".", "..", "../x", "a/b", ".hidden", "a\\b", "a\0", "ä", "a b"] {
            assert!(!is_file_name(name), "{name:?}");
        }
        assert!(!is_file_name(&"a".repeat(129)));
        assert!(is_file_name("0000000017.segment"));
        let hash = "00ff".repeat(16);
        let key = file(ManifestScope::Shard(3), 10, "manifest", &hash);
        assert_eq!(epoch_of_file(ManifestScope::Shard(3), &key), Some(10));
        assert_eq!(epoch_of_file(ManifestScope::Mirror(Uuid::nil()), &key), None);
        assert_eq!(
            epoch_of_file(ManifestScope::Shard(3), "shards/0003/files/000000000000000a/../x"),
            None
        );
        for name in [
            "1-2.json",
            "x",
            "000000000000000A-0000000000000000.json",
            "+00000000000000f-0000000000000000.json",
        ] {
            assert_eq!(position(name), None, "{name}");
        }
    }
}
