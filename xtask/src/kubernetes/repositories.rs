//! Test repositories in a ConfigMap, so that the pods need no git host.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Result;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Map, Value, json};

use crate::git;

/// Enough repositories for every node to have some.
const COUNT: usize = 12;
/// Folder of the repositories in the pods.
const FOLDER: &str = "/repositories";
/// Subfolder of the ConfigMap's volume that holds the files. Mounting it gives a stable path, whereas the volume's root
/// has symbolic links to a folder with a timestamp in its name.
const PART: &str = "all";

pub(super) const CONFIG_MAP: &str = "xtask-repositories";
/// Word that every generated repository contains, and most real ones.
pub(super) const WORD: &str = "copyright";

pub(super) struct Repositories {
    files: Vec<(String, Vec<u8>)>,
}

impl Repositories {
    pub(super) fn new(folder: &Path) -> Result<Self> {
        let mut files = Vec::new();
        for number in 0..COUNT {
            let tree = folder.join(format!("number{number}"));
            fs::create_dir_all(&tree)?;
            fs::write(tree.join("lib.rs"), format!("pub fn needle_{number}() {{}} // {WORD}\n"))?;
            let git_dir = tree.with_extension("git");
            git::commit_tree(&tree, &git_dir)?;
            for part in ["HEAD", "config", "refs", "objects"] {
                read(&git_dir.join(part), &format!("acme/number{number}/{part}"), &mut files)?;
            }
        }
        Ok(Self { files })
    }

    pub(super) fn paths_and_names() -> impl Iterator<Item = (String, String)> {
        let names = (0..COUNT).map(|number| format!("acme/number{number}"));
        names.map(|name| (format!("{FOLDER}/{name}"), name))
    }

    pub(super) fn config_map(&self) -> Value {
        let data: Map<String, Value> = (0..)
            .zip(&self.files)
            .map(|(number, (_, bytes))| (key(number), BASE64_STANDARD.encode(bytes).into()))
            .collect();
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": CONFIG_MAP}, "binaryData": data})
    }

    pub(super) fn volume(&self) -> Value {
        let items: Vec<Value> = (0..)
            .zip(&self.files)
            .map(
                |(number, (path, _))| json!({"key": key(number), "path": format!("{PART}/{path}")}),
            )
            .collect();
        json!({"name": "repositories", "configMap": {"name": CONFIG_MAP, "items": items}})
    }

    pub(super) fn mount() -> Value {
        json!({"name": "repositories", "mountPath": FOLDER, "subPath": PART})
    }

    /// Returns the chart's values that mount the repositories.
    pub(super) fn values(&self) -> Value {
        json!({
            "extraVolumes": [self.volume()],
            "extraVolumeMounts": [Self::mount()],
            "settings": {"git.allow_local_paths": true},
        })
    }
}

fn key(number: usize) -> String {
    format!("file{number}")
}

fn read(from: &PathBuf, to: &str, files: &mut Vec<(String, Vec<u8>)>) -> Result<()> {
    if from.is_file() {
        files.push((to.to_owned(), fs::read(from)?));
        return Ok(());
    }
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        read(&entry.path(), &format!("{to}/{}", entry.file_name().to_string_lossy()), files)?;
    }
    Ok(())
}
