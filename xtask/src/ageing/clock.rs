//! The wall clock of the nodes, which libfaketime sets, and that of the folder that serves as their bucket.
//!
//! The clock runs in the past. A new object thus lies in its future and counts as young, until the day ends and the
//! object gets that day's date.

use std::fs::{self, File};
use std::io::ErrorKind::NotFound;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use anyhow::{Context, Result};

use super::files::files_in;
use crate::tools::debian;

const DAY: Duration = Duration::from_secs(24 * 3600);

pub(super) struct Clock {
    file: PathBuf,
    days_behind: u32,
}

impl Clock {
    pub(super) fn new(file: PathBuf, days: u32) -> Result<Self> {
        let clock = Self { file, days_behind: days + 1 };
        clock.write()?;
        Ok(clock)
    }

    pub(super) fn environment(&self) -> Result<Vec<(&'static str, String)>> {
        Ok(vec![
            ("LD_PRELOAD", library()?.display().to_string()),
            ("FAKETIME_TIMESTAMP_FILE", self.file.display().to_string()),
            ("FAKETIME_NO_CACHE", "1".to_owned()),
            ("NO_FAKE_STAT", "1".to_owned()),
            // Nodes would take each other for dead after every jump.
            ("FAKETIME_DONT_FAKE_MONOTONIC", "1".to_owned()),
        ])
    }

    fn now(&self) -> SystemTime {
        SystemTime::now() - DAY * self.days_behind
    }

    /// Returns the start of the new day.
    pub(super) fn next_day(&mut self, bucket: &Path) -> Result<SystemTime> {
        let now = self.now();
        for (path, metadata) in files_in(bucket)? {
            if metadata.modified()? > now {
                match File::open(path) {
                    Err(error) if error.kind() == NotFound => {}
                    file => file?.set_modified(now)?,
                }
            }
        }
        self.days_behind -= 1;
        self.write()?;
        Ok(now + DAY)
    }

    fn write(&self) -> Result<()> {
        let new = self.file.with_extension("new");
        fs::write(&new, format!("-{}d\n", self.days_behind))?;
        Ok(fs::rename(new, &self.file)?)
    }
}

fn library() -> Result<PathBuf> {
    let name = format!("usr/lib/{}-linux-gnu/faketime/libfaketimeMT.so.1", std::env::consts::ARCH);
    let mut path = Path::new("/").join(&name);
    if !path.exists()
        && let Some(programs) = debian::package("libfaketime", "a fast clock")?
    {
        path = programs.with_file_name("root").join(&name);
    }
    path.canonicalize().with_context(|| format!("libfaketime has no {}", path.display()))
}
