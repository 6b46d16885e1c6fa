//! Manifests, which map the files of a shard or mirror at one moment to objects.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use aeterna_index::MANIFEST_FILE;
use aws_lc_rs::digest::{SHA256, digest};
use faster_hex::hex_string;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::ColdError;
use super::checksums::Checksums;
use super::document::parse_up_to;
use super::layout::{self, ManifestScope, Position};

const FORMAT: u32 = 1;
const MAX_FILES: usize = 1_000_000;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ColdFile {
    pub key: String,
    pub bytes: u64,
    /// SHA-256 of the content, in hex.
    pub sha256: String,
}

impl ColdFile {
    pub fn is_at(&self, path: &Path) -> bool {
        fs::metadata(path).is_ok_and(|metadata| metadata.is_file() && metadata.len() == self.bytes)
            && Checksums::of(path, self.bytes).is_ok_and(|found| found.sha256 == self.sha256)
    }

    pub fn has_content(&self, content: &[u8]) -> bool {
        hex_string(digest(&SHA256, content).as_ref()) == self.sha256
    }
}

/// Content of a shard or mirror at an upload, or a fence that marks the takeover of a shard.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ColdManifest {
    format: u32,
    pub place: ManifestScope,
    pub position: Position,
    /// Random id of the writer, which changes with each takeover.
    pub writer: Uuid,
    /// Position at which the same content was first uploaded. A takeover copies it to a new position.
    pub origin: Position,
    /// Generation of a shard's index on the node that uploaded it.
    pub generation: u64,
    /// Files by their paths in the folder; `None` for a fence.
    pub files: Option<BTreeMap<String, ColdFile>>,
    /// XXH3 of the files' contents, by their SHA-256. Nodes of earlier releases ignore it and do not write it.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    xxh3: BTreeMap<String, String>,
}

/// A manifest as it is stored. The index of commits is listed apart from `files`, so that nodes of earlier releases,
/// which cannot restore it, ignore it. The manifests that they write lack it, and it is then read from the mirrors again.
#[derive(Serialize, Deserialize)]
struct Stored {
    #[serde(flatten)]
    manifest: ColdManifest,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    commits: BTreeMap<String, ColdFile>,
}

impl From<ColdManifest> for Stored {
    fn from(mut manifest: ColdManifest) -> Self {
        let mut commits = BTreeMap::new();
        if let Some(files) = &mut manifest.files {
            files.retain(|path, file| {
                let Some(name) = layout::commits_name(path) else { return true };
                commits.insert(name.to_owned(), file.clone());
                false
            });
        }
        Self { manifest, commits }
    }
}

impl From<Stored> for ColdManifest {
    fn from(Stored { mut manifest, commits }: Stored) -> Self {
        if let Some(files) = &mut manifest.files {
            files.extend(
                commits.into_iter().map(|(name, file)| (layout::commits_path(&name), file)),
            );
        }
        manifest
    }
}

impl ColdManifest {
    pub(crate) fn fence(place: ManifestScope, position: Position, writer: Uuid) -> Self {
        Self {
            format: FORMAT,
            place,
            position,
            writer,
            origin: position,
            generation: 0,
            files: None,
            xxh3: BTreeMap::new(),
        }
    }

    pub(crate) fn uploaded(
        place: ManifestScope,
        position: Position,
        writer: Uuid,
        generation: u64,
        files: BTreeMap<String, ColdFile>,
    ) -> Self {
        Self { generation, files: Some(files), ..Self::fence(place, position, writer) }
    }

    /// Adds the XXH3 of each file that this upload has sent or that the manifest `before` knows.
    pub(crate) fn with_checksums(mut self, sent: Vec<Checksums>, before: Option<&Self>) -> Self {
        let kept = self
            .files()
            .filter_map(|(_, file)| Some((file.sha256.clone(), before?.xxh3_of(file)?.to_owned())));
        let sent = sent.into_iter().map(|checksums| (checksums.sha256, checksums.xxh3));
        self.xxh3 = kept.chain(sent).collect();
        self
    }

    pub(crate) fn xxh3_of(&self, file: &ColdFile) -> Option<&str> {
        self.xxh3.get(&file.sha256).map(String::as_str)
    }

    pub(crate) fn adopted(&self, position: Position, writer: Uuid) -> Self {
        Self { position, writer, ..self.clone() }
    }

    pub fn files(&self) -> impl Iterator<Item = (&String, &ColdFile)> {
        self.files.iter().flatten()
    }

    #[must_use]
    pub fn only(&self, wanted: impl Fn(&str) -> bool) -> Self {
        let files = self.files().filter(|(name, _)| wanted(name));
        let files = files.map(|(name, file)| (name.clone(), file.clone())).collect();
        Self { files: Some(files), ..self.clone() }
    }

    /// Returns the manifest of the shard's index of commits, with its path in the shard's folder.
    pub fn commits_manifest(&self) -> Option<(&String, &ColdFile)> {
        self.files.as_ref()?.get_key_value(&layout::commits_path(MANIFEST_FILE))
    }

    pub fn bytes(&self) -> u64 {
        self.files().map(|(_, file)| file.bytes).fold(0, u64::saturating_add)
    }

    /// Encodes two lines: a checksum, then the manifest that it covers.
    pub(crate) fn encode(&self) -> Result<Vec<u8>, ColdError> {
        let key = layout::manifest(self.place, self.position);
        let body = serde_json::to_vec(&Stored::from(self.clone()))
            .map_err(|error| ColdError::Damaged { key, detail: error.to_string() })?;
        let sum = hex_string(digest(&SHA256, &body).as_ref());
        let mut bytes = format!("{{\"sha256\":\"{sum}\"}}\n").into_bytes();
        bytes.extend_from_slice(&body);
        bytes.push(b'\n');
        Ok(bytes)
    }

    pub(crate) fn decode(
        place: ManifestScope,
        at: Position,
        bytes: &[u8],
    ) -> Result<Self, ColdError> {
        #[derive(Deserialize)]
        struct Sum {
            sha256: String,
        }
        let key = layout::manifest(place, at);
        let damaged = |detail: String| ColdError::Damaged { key: key.clone(), detail };
        let cut = bytes.iter().position(|byte| *byte == b'\n');
        let cut = cut.ok_or_else(|| damaged("it is cut off".to_owned()))?;
        let body = bytes[cut + 1..].trim_ascii_end();
        let sum: Sum =
            serde_json::from_slice(&bytes[..cut]).map_err(|error| damaged(error.to_string()))?;
        if sum.sha256 != hex_string(digest(&SHA256, body).as_ref()) {
            return Err(damaged("its checksum does not fit".to_owned()));
        }
        let manifest = Self::from(parse_up_to::<Stored>(FORMAT, &key, body)?);
        manifest.check(place, at).map_err(damaged)?;
        Ok(manifest)
    }

    fn check(&self, place: ManifestScope, at: Position) -> Result<(), String> {
        if (self.place, self.position) != (place, at) {
            return Err(format!("it is that of {}, {}", self.place, self.position));
        }
        if self.files.as_ref().is_some_and(|files| files.len() > MAX_FILES) {
            return Err(format!("it names more than {MAX_FILES} files"));
        }
        for (name, file) in self.files() {
            let is_hash =
                file.sha256.len() == 64 && file.sha256.bytes().all(|byte| byte.is_ascii_hexdigit());
            if !layout::is_file_name(layout::commits_name(name).unwrap_or(name))
                || !is_hash
                || layout::epoch_of_file(place, &file.key).is_none_or(|epoch| epoch > at.epoch)
            {
                let name: String = name.chars().take(64).collect();
                return Err(format!("it names {name:?}, which none of its files is called"));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PLACE: ManifestScope = ManifestScope::Shard(3);
    const AT: Position = Position { epoch: 2, sequence: 7 };

    fn sample(name: &str, key: &str) -> ColdManifest {
        let file = ColdFile { key: key.to_owned(), bytes: 3, sha256: "ab".repeat(32) };
        let files = BTreeMap::from([(name.to_owned(), file)]);
        ColdManifest::uploaded(PLACE, AT, Uuid::from_u128(1), 5, files)
    }

    #[test]
    fn a_manifest_round_trips_and_every_changed_byte_is_detected() {
        let manifest = sample("a", &layout::file(PLACE, 2, "a", &"ab".repeat(32)));
        let bytes = manifest.encode().unwrap();
        assert_eq!(ColdManifest::decode(PLACE, AT, &bytes).unwrap(), manifest);
        for at in 0..bytes.len() - 1 {
            let mut changed = bytes.clone();
            changed[at] ^= 1;
            assert!(ColdManifest::decode(PLACE, AT, &changed).is_err(), "byte {at}");
            assert!(ColdManifest::decode(PLACE, AT, &bytes[..at]).is_err(), "cut at {at}");
        }
        assert!(ColdManifest::decode(ManifestScope::Shard(4), AT, &bytes).is_err());
        assert!(ColdManifest::decode(PLACE, AT.next(), &bytes).is_err());
    }

    #[test]
    fn earlier_releases_see_no_file_of_the_index_of_commits() {
        let key = layout::file(PLACE, 2, "commits/manifest", &"ab".repeat(32));
        let manifest = sample("commits/manifest", &key);
        let bytes = manifest.encode().unwrap();
        assert_eq!(ColdManifest::decode(PLACE, AT, &bytes).unwrap(), manifest);
        assert_eq!(manifest.commits_manifest().unwrap().1.key, key);
        let body = bytes.split(|byte| *byte == b'\n').nth(1).unwrap();
        let earlier: ColdManifest = serde_json::from_slice(body).unwrap();
        assert_eq!(earlier, manifest.only(|_| false));
    }

    #[test]
    fn hostile_names_and_later_formats_are_refused() {
        let good = layout::file(PLACE, 2, "a", &"ab".repeat(32));
        for (name, key) in [
            ("../../etc/passwd", good.as_str()),
            ("a/b", &good),
            ("commits/..", &good),
            ("commits/a/b", &good),
            ("a", "cluster.json"),
            ("a", "shards/0003/files/../../x"),
            ("a", &layout::file(ManifestScope::Shard(4), 2, "a", "ab")),
            ("a", &layout::file(PLACE, 3, "a", "ab")),
        ] {
            let bytes = sample(name, key).encode().unwrap();
            let error = ColdManifest::decode(PLACE, AT, &bytes).unwrap_err();
            assert!(error.is_lost(), "{name} {key}: {error}");
        }
        let later = ColdManifest { format: FORMAT + 1, ..sample("a", &good) };
        let error = ColdManifest::decode(PLACE, AT, &later.encode().unwrap()).unwrap_err();
        assert!(matches!(error, ColdError::Format { found: 2, known: 1, .. }), "{error}");
    }
}
