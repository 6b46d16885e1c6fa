//! Backups of the bucket, with the same script that operators use.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result};

use crate::s3::S3;
use crate::servers::random_hex;
use crate::{children, tools};

const SCRIPT: &str = "deploy/backup/aeterna-bucket";
const BACKUPS: &str = "backups";
const PROGRAMS: [tools::DebianProgram; 2] = [
    tools::DebianProgram {
        program: "rclone",
        package: "rclone",
        needed_for: "backups of the bucket",
    },
    tools::DebianProgram {
        program: "restic",
        package: "restic",
        needed_for: "backups of the bucket",
    },
];

/// Backups of a bucket, stored in another bucket.
pub(super) struct BucketBackups {
    script: PathBuf,
    environment: Vec<(&'static str, String)>,
}

impl BucketBackups {
    /// Finds or installs rclone and restic, and creates an empty backup repository.
    pub(super) fn new(root: &Path, folder: &Path, s3: &S3) -> Result<Self> {
        for program in &PROGRAMS {
            tools::debian_program(program)?;
        }
        s3.make_bucket(BACKUPS)?;
        let given = s3.environment();
        let value = |wanted: &str| {
            let found = given.iter().find(|(name, _)| *name == wanted);
            found.map(|(_, value)| value.clone()).with_context(|| format!("no {wanted}"))
        };
        let endpoint = value("COLD_STORAGE_ENDPOINT")?;
        let environment = vec![
            ("BUCKET", format!("bucket:{}", value("COLD_STORAGE_BUCKET")?)),
            ("RCLONE_CONFIG_BUCKET_TYPE", "s3".to_owned()),
            ("RCLONE_CONFIG_BUCKET_PROVIDER", "Other".to_owned()),
            ("RCLONE_CONFIG_BUCKET_ENV_AUTH", "true".to_owned()),
            ("RCLONE_CONFIG_BUCKET_REGION", value("COLD_STORAGE_REGION")?),
            ("RESTIC_REPOSITORY", format!("s3:{endpoint}/{BACKUPS}")),
            ("RCLONE_CONFIG_BUCKET_ENDPOINT", endpoint),
            ("RESTIC_PASSWORD", random_hex(16)?),
            ("AWS_ACCESS_KEY_ID", value("AWS_ACCESS_KEY_ID")?),
            ("AWS_SECRET_ACCESS_KEY", value("AWS_SECRET_ACCESS_KEY")?),
            ("BACKUP_FOLDER", folder.join("copy").display().to_string()),
            ("XDG_CACHE_HOME", folder.join("cache").display().to_string()),
        ];
        let backups = Self { script: root.join(SCRIPT), environment };
        backups.run(Command::new("restic").arg("init"))?;
        Ok(backups)
    }

    pub(super) fn back_up(&self) -> Result<()> {
        self.run(Command::new(&self.script).arg("backup"))
    }

    /// Restores objects that are missing in the bucket.
    pub(super) fn restore(&self) -> Result<()> {
        self.run(Command::new(&self.script).arg("restore"))
    }

    pub(super) fn restore_into(&self, bucket: &str) -> Result<()> {
        let mut command = Command::new(&self.script);
        self.prepare(&mut command);
        children::output(command.arg("restore").env("BUCKET", format!("bucket:{bucket}"))).map(drop)
    }

    /// Sets the script's environment variables for a command.
    pub(super) fn prepare(&self, command: &mut Command) {
        command.envs(self.environment.iter().map(|(name, value)| (name, value)));
        // rclone 1.60 fails if this variable names a bundle of certificates, and does not need it here.
        command.env_remove("AWS_CA_BUNDLE");
    }

    fn run(&self, command: &mut Command) -> Result<()> {
        self.prepare(command);
        children::output(command).map(drop)
    }
}
