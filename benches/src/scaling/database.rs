//! The catalog of one cluster: a database in a PostgreSQL that all clusters share.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use aeterna_xtask::children;
use aeterna_xtask::postgres::Postgres;
use anyhow::{Context, Result};
use nix::unistd::Pid;

use crate::measure::processor_time;

pub(super) struct Database<'a> {
    server: &'a Postgres,
    name: String,
}

impl<'a> Database<'a> {
    pub(super) fn create(server: &'a Postgres, name: String) -> Result<Self> {
        let database = Self { server, name };
        children::output(database.tool("createdb")?.arg(&database.name))?;
        Ok(database)
    }

    pub(super) fn url(&self) -> String {
        format!("{}{}", self.server.url().trim_end_matches("postgres"), self.name)
    }

    pub(super) fn dump(&self, file: &Path) -> Result<()> {
        children::run(
            self.tool("pg_dump")?.args(["--format=custom", "--file"]).arg(file).arg(&self.name),
        )
    }

    pub(super) fn restore(&self, file: &Path) -> Result<()> {
        children::run(
            self.tool("pg_restore")?
                .args(["--exit-on-error", "--dbname"])
                .arg(&self.name)
                .arg(file),
        )?;
        // A dump lacks the planner's statistics.
        children::run(self.tool("vacuumdb")?.args(["--quiet", "--analyze"]).arg(&self.name))
    }

    /// Returns the processor time of each process that serves a connection to this database.
    pub(super) fn backends(&self) -> Result<BTreeMap<i32, Duration>> {
        let server = self.server.pid()?;
        let listed = fs::read_to_string(format!("/proc/{server}/task/{server}/children"))?;
        let backend = |pid: &str| -> Option<(i32, Duration)> {
            // The title is `postgres: USER DATABASE HOST STATE`.
            let title = fs::read_to_string(format!("/proc/{pid}/cmdline")).ok()?;
            let pid: i32 = pid.parse().ok()?;
            let time = processor_time(Pid::from_raw(pid)).ok()?;
            (title.split(' ').nth(2)? == self.name).then_some((pid, time))
        };
        Ok(listed.split_whitespace().filter_map(backend).collect())
    }

    /// Returns a client program of the server's version. Its login is not an argument, which other users could see.
    fn tool(&self, name: &str) -> Result<Command> {
        let options = fs::read_to_string(self.server.data().join("postmaster.opts"))?;
        let (program, _) = options.split_once(" \"").context("postmaster.opts names no program")?;
        let login = self.server.url().trim_start_matches("postgres://").split_once('@');
        let (user, password) =
            login.and_then(|(login, _)| login.split_once(':')).context("a URL without a login")?;
        let address = self.server.address();
        let mut command = Command::new(Path::new(program).with_file_name(name));
        command.env("PGHOST", address.ip().to_string()).env("PGPORT", address.port().to_string());
        command.env("PGUSER", user).env("PGPASSWORD", password);
        Ok(command)
    }
}
