//! Runs `aeterna-drill`, the restore drill that operators schedule, in the same way as its systemd service does.

use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt, chown};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

use super::bucket::BucketBackups;
use super::database::DatabaseBackups;
use crate::cluster::node::Node;
use crate::servers::as_account;
use crate::{build, children, postgres};

const SCRIPTS: [&str; 2] = ["aeterna-bucket", "aeterna-drill"];
/// Word that every repository of the cluster contains.
const WORD: &str = "haystack";

/// A folder for the drill's programs and the restored data, accessible to PostgreSQL's account.
pub(super) struct Rehearsal {
    folder: PathBuf,
}

impl Rehearsal {
    pub(super) fn new(root: &Path, folder: PathBuf, program: &Path, key: &Path) -> Result<Self> {
        fs::create_dir_all(&folder)?;
        fs::copy(program, folder.join(build::AETERNA))?;
        fs::copy(key, folder.join("key"))?;
        for script in SCRIPTS {
            fs::copy(root.join("deploy/backup").join(script), folder.join(script))?;
        }
        if let Some(user) = postgres::account()? {
            for path in [&folder, &folder.join("key")] {
                chown(path, Some(user.uid.as_raw()), Some(user.gid.as_raw()))?;
            }
        }
        Ok(Self { folder })
    }

    /// Restores the newest backups, and compares them with the cluster of `node`. Returns the result as text.
    pub(super) fn run(
        &self,
        node: &Node,
        bucket: &BucketBackups,
        database: &DatabaseBackups,
    ) -> Result<String> {
        let account = postgres::account()?;
        if let Some(user) = &account {
            // A node without access control serves only the users who may read its data folder.
            chown(node.data(), None, Some(user.gid.as_raw()))?;
            fs::set_permissions(node.data(), Permissions::from_mode(0o750))?;
        }
        let mut command = as_account(account.as_ref(), &self.folder.join(SCRIPTS[1]));
        bucket.prepare(&mut command);
        database.prepare(&mut command);
        let path = std::env::var("PATH").context("PATH")?;
        command.current_dir(&self.folder).env("HOME", &self.folder);
        command.env("PATH", format!("{}:{path}", self.folder.display()));
        command.env("XDG_CACHE_HOME", self.folder.join("cache")).env("DRILL_FOLDER", &self.folder);
        command.env("AETERNA_SERVER", format!("http://{}", node.address));
        command.env("DRILL_KEY_FILE", self.folder.join("key")).env("DRILL_UPLOAD_SECONDS", "0");
        command.env("DRILL_QUERY", WORD);
        let output = children::output(&mut command)?;
        Ok(output.lines().last().unwrap_or_default().to_owned())
    }
}
