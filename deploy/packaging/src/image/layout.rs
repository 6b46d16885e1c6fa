//! Writes the archive of an image: one layer, its configuration, and the index. Joins the archives of several
//! architectures.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail, ensure};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use tar::{Builder, EntryType, Header};

use super::files::{Entry, Files};

const TYPE: &str = "application/vnd.oci.image";

pub(super) struct Config<'a> {
    /// Go's name of the processor, such as `amd64`.
    pub(super) architecture: &'a str,
    pub(super) entrypoint: &'a [&'a str],
    pub(super) arguments: &'a [&'a str],
    pub(super) environment: &'a [&'a str],
    pub(super) user: u32,
    pub(super) folder: &'a str,
}

/// Returns the archive. The same files always give the same bytes.
pub(super) fn image(files: &Files, config: &Config<'_>, tag: &str) -> Result<Vec<u8>> {
    let layer = layer(files)?;
    let mut blobs = Blobs::default();
    // Clients compress the layer when they upload it to a registry.
    let layer = blobs.add("layer.v1.tar", layer);
    let about = json!({
        "architecture": config.architecture,
        "os": "linux",
        "config": {
            "Entrypoint": config.entrypoint,
            "Cmd": config.arguments,
            "Env": config.environment,
            "User": format!("{0}:{0}", config.user),
            "WorkingDir": config.folder,
            "ExposedPorts": {"8080/tcp": {}},
            "Volumes": {config.folder: {}},
        },
        "rootfs": {"type": "layers", "diff_ids": [&layer["digest"]]},
    });
    let manifest = json!({
        "schemaVersion": 2,
        "mediaType": format!("{TYPE}.manifest.v1+json"),
        "config": blobs.add("config.v1+json", about.to_string().into_bytes()),
        "layers": [layer],
    });
    let mut entry = blobs.add("manifest.v1+json", manifest.to_string().into_bytes());
    // A colon before the last slash belongs to the registry's port, not to the tag.
    let name = tag.rsplit('/').next().unwrap_or(tag);
    let short = name.split_once(':').map_or("latest", |(_, tag)| tag);
    entry["annotations"] =
        json!({"io.containerd.image.name": tag, "org.opencontainers.image.ref.name": short});
    let index = json!({"schemaVersion": 2, "manifests": [entry]});

    let mut archive = Archive::default();
    archive.file(Path::new("oci-layout"), 0o644, 0, br#"{"imageLayoutVersion":"1.0.0"}"#)?;
    archive.file(Path::new("index.json"), 0o644, 0, index.to_string().as_bytes())?;
    for (digest, bytes) in &blobs.0 {
        archive.file(&Path::new("blobs/sha256").join(digest), 0o644, 0, bytes)?;
    }
    Ok(archive.0.into_inner()?)
}

/// Unpacks the archives of [`image`] into one layout in `folder`, whose only image lists them by architecture. Returns
/// the architectures.
pub(super) fn join(archives: &[PathBuf], folder: &Path) -> Result<Vec<String>> {
    let mut images = BTreeMap::new();
    for archive in archives {
        let (architecture, entry) = unpack(archive, folder).with_context(|| {
            format!("cannot read {} as an image of `cargo xtask image`", archive.display())
        })?;
        ensure!(
            !images.contains_key(&architecture),
            "{} is a second image for {architecture}; give one for each architecture",
            archive.display()
        );
        images.insert(architecture, entry);
    }
    let list = json!({
        "schemaVersion": 2,
        "mediaType": format!("{TYPE}.index.v1+json"),
        "manifests": Vec::from_iter(images.values()),
    });
    let mut blobs = Blobs::default();
    let entry = blobs.add("index.v1+json", list.to_string().into_bytes());
    for (digest, bytes) in &blobs.0 {
        fs::write(folder.join("blobs/sha256").join(digest), bytes)?;
    }
    let index = json!({"schemaVersion": 2, "manifests": [entry]});
    fs::write(folder.join("index.json"), index.to_string())?;
    Ok(images.into_keys().collect())
}

/// Returns the image's architecture, and its entry for an index.
fn unpack(archive: &Path, folder: &Path) -> Result<(String, Value)> {
    tar::Archive::new(fs::File::open(archive)?).unpack(folder)?;
    let index: Value = serde_json::from_slice(&fs::read(folder.join("index.json"))?)?;
    // The next archive must not pass with this index.
    fs::remove_file(folder.join("index.json"))?;
    let described = &index["manifests"][0];
    let manifest: Value = serde_json::from_slice(&blob(folder, described)?)?;
    let about: Value = serde_json::from_slice(&blob(folder, &manifest["config"])?)?;
    let Some(architecture) = about["architecture"].as_str() else {
        bail!("it names no architecture")
    };
    let entry = json!({
        "mediaType": described["mediaType"],
        "digest": described["digest"],
        "size": described["size"],
        "platform": {"architecture": architecture, "os": about["os"]},
    });
    Ok((architecture.to_owned(), entry))
}

/// Reads the blob of an OCI descriptor from the layout in `folder`.
pub(super) fn blob(folder: &Path, described: &Value) -> Result<Vec<u8>> {
    let digest = described["digest"].as_str().context("a digest is missing")?;
    let file = folder.join("blobs").join(digest.replace(':', "/"));
    fs::read(file).with_context(|| format!("cannot read the blob {digest}"))
}

#[derive(Default)]
struct Blobs(BTreeMap<String, Vec<u8>>);

impl Blobs {
    /// Adds a blob, and returns its OCI descriptor.
    fn add(&mut self, kind: &str, bytes: Vec<u8>) -> Value {
        let digest = digest(&bytes);
        let described =
            json!({"mediaType": format!("{TYPE}.{kind}"), "digest": &digest, "size": bytes.len()});
        self.0.insert(digest.trim_start_matches("sha256:").to_owned(), bytes);
        described
    }
}

fn digest(bytes: &[u8]) -> String {
    let hash = Sha256::digest(bytes);
    let hex: String = hash.iter().map(|byte| format!("{byte:02x}")).collect();
    format!("sha256:{hex}")
}

fn layer(files: &Files) -> Result<Vec<u8>> {
    let mut archive = Archive::default();
    for link in ["bin", "sbin", "lib", "lib64"] {
        archive.link(Path::new(link), EntryType::Symlink, &Path::new("usr").join(link))?;
    }
    let own: BTreeSet<&Path> = files.iter().map(|(path, _)| path).collect();
    let mut made = BTreeSet::from([PathBuf::from("/")]);
    // Git's programs are hard links to one file.
    let mut inodes: BTreeMap<(u64, u64), PathBuf> = BTreeMap::new();
    for (path, entry) in files.iter() {
        let folders: Vec<&Path> = path.ancestors().skip(1).collect();
        for folder in folders.into_iter().rev() {
            if !own.contains(folder) && made.insert(folder.to_owned()) {
                archive.folder(inner(folder), 0o755, 0)?;
            }
        }
        match entry {
            Entry::File(from) => {
                let about = fs::metadata(from)?;
                match inodes.get(&(about.dev(), about.ino())) {
                    Some(first) => archive.link(inner(path), EntryType::Link, inner(first))?,
                    None => {
                        let bytes = fs::read(from)
                            .with_context(|| format!("cannot read {}", from.display()))?;
                        archive.file(inner(path), about.permissions().mode() & 0o755, 0, &bytes)?;
                        inodes.insert((about.dev(), about.ino()), path.to_owned());
                    }
                }
            }
            Entry::Link(target) => archive.link(inner(path), EntryType::Symlink, target)?,
            Entry::Text(text) => archive.file(inner(path), 0o644, 0, text.as_bytes())?,
            Entry::Folder { mode, owner } => archive.folder(inner(path), *mode, *owner)?,
        }
    }
    Ok(archive.0.into_inner()?)
}

/// Strips the leading slash, because paths in a tar archive are relative.
fn inner(path: &Path) -> &Path {
    path.strip_prefix("/").unwrap_or(path)
}

struct Archive(Builder<Vec<u8>>);

impl Default for Archive {
    fn default() -> Self {
        Self(Builder::new(Vec::new()))
    }
}

impl Archive {
    fn header(kind: EntryType, mode: u32, owner: u32, size: usize) -> Header {
        let mut header = Header::new_gnu();
        header.set_entry_type(kind);
        header.set_mode(mode);
        header.set_uid(owner.into());
        header.set_gid(owner.into());
        header.set_mtime(0);
        header.set_size(size as u64);
        header
    }

    fn file(&mut self, path: &Path, mode: u32, owner: u32, bytes: &[u8]) -> Result<()> {
        let mut header = Self::header(EntryType::Regular, mode, owner, bytes.len());
        Ok(self.0.append_data(&mut header, path, bytes)?)
    }

    fn folder(&mut self, path: &Path, mode: u32, owner: u32) -> Result<()> {
        let mut header = Self::header(EntryType::Directory, mode, owner, 0);
        Ok(self.0.append_data(&mut header, path, &[][..])?)
    }

    fn link(&mut self, path: &Path, kind: EntryType, target: &Path) -> Result<()> {
        let mut header = Self::header(kind, 0o777, 0, 0);
        Ok(self.0.append_link(&mut header, path, target)?)
    }
}

#[cfg(test)]
mod tests {
    use std::io::Read;

    use super::*;

    #[test]
    fn every_blob_is_stored_under_its_digest() {
        let mut files = Files::default();
        files.text("/etc/group", "aeterna:x:1:\n");
        files.folder("/data", 0o755, 1);
        let config = Config {
            architecture: "amd64",
            entrypoint: &["/aeterna"],
            arguments: &[],
            environment: &[],
            user: 1,
            folder: "/data",
        };
        let archive = image(&files, &config, "registry.example.com:5000/aeterna:1").unwrap();
        assert_eq!(archive, image(&files, &config, "registry.example.com:5000/aeterna:1").unwrap());

        let mut parts = BTreeMap::new();
        for entry in tar::Archive::new(&archive[..]).entries().unwrap() {
            let mut entry = entry.unwrap();
            let path = entry.path().unwrap().display().to_string();
            let mut bytes = Vec::new();
            entry.read_to_end(&mut bytes).unwrap();
            parts.insert(path, bytes);
        }
        let part = |described: &Value| {
            let named = described["digest"].as_str().unwrap();
            let bytes = &parts[&named.replace("sha256:", "blobs/sha256/")];
            assert_eq!(
                (digest(bytes), bytes.len()),
                (named.to_owned(), described["size"].as_u64().unwrap() as usize)
            );
            bytes
        };
        let index: Value = serde_json::from_slice(&parts["index.json"]).unwrap();
        let manifest: Value = serde_json::from_slice(part(&index["manifests"][0])).unwrap();
        let layer = part(&manifest["layers"][0]);
        let about: Value = serde_json::from_slice(part(&manifest["config"])).unwrap();
        assert_eq!(about["rootfs"]["diff_ids"][0], digest(layer));
    }
}
