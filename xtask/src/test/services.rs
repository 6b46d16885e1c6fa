//! The servers and programs that tests need, and the variables through which tests find them.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, bail};

use crate::azure::Azure;
use crate::browser::Browser;
use crate::openid::OpenId;
use crate::pgbouncer::PgBouncer;
use crate::postgres::Postgres;
use crate::s3::S3;
use crate::secrets::Secrets;
use crate::tools::DebianProgram;
use crate::{children, prometheus, tools};

/// Variable with the superuser's URL of a PostgreSQL in which tests can create databases.
const POSTGRES_URL: &str = "AETERNA_TEST_POSTGRES_URL";
/// Variable with the URL of the same server behind PgBouncer.
const PGBOUNCER_URL: &str = "AETERNA_TEST_PGBOUNCER_URL";
/// Variable with the URL of a streaming replica of the same server.
const REPLICA_URL: &str = "AETERNA_TEST_POSTGRES_REPLICA_URL";
/// Variable with the URL of an S3 server, as `http://key:secret@host:port/bucket`.
const S3_URL: &str = "AETERNA_TEST_S3_URL";
/// Variable with the URL of an Azure Blob Storage, as `http://account:key@host:port/container`.
const AZURE_URL: &str = "AETERNA_TEST_AZURE_URL";
/// Variable with the URL of an OpenID Connect provider that accepts any user name: `tests/servers/openid.mjs`.
const OPENID_URL: &str = "AETERNA_TEST_OPENID_URL";
/// Variable with the URL of a Vault server, as `http://root:token@host:port/`.
const VAULT_URL: &str = "AETERNA_TEST_VAULT_URL";
/// Variable with the URL of a fake AWS Secrets Manager, as `http://key:secret@host:port/region`.
const AWS_URL: &str = "AETERNA_TEST_AWS_URL";
/// Variables with a browser's program, and with the folder of the modules that drive it: `tests/browser/journeys.mjs`.
const BROWSER: &str = "AETERNA_TEST_BROWSER";
const BROWSER_MODULES: &str = "AETERNA_TEST_BROWSER_MODULES";
/// Variable with the folder of `prometheus` and `promtool`.
const PROMETHEUS: &str = "AETERNA_TEST_PROMETHEUS";
/// Variables with a Python, and with the folder of the packages for `tests/servers/smtp.py`.
const PYTHON: &str = "AETERNA_TEST_PYTHON";
const SMTP_PACKAGES: &str = "AETERNA_TEST_SMTP_PACKAGES";
/// The oldest supported git, which Debian 11 has.
const OLDEST_GIT: (u32, u32) = (2, 30);

const RIPGREP: DebianProgram = DebianProgram {
    program: "rg",
    package: "ripgrep",
    needed_for: "the tests that compare results with it",
};
const REDIS: DebianProgram = DebianProgram {
    program: "redis-server",
    package: "redis-server",
    needed_for: "the tests of the cache",
};
const SSHD: DebianProgram = DebianProgram {
    program: "/usr/sbin/sshd",
    package: "openssh-server",
    needed_for: "the tests that fetch over ssh",
};
const BACKUPS: [DebianProgram; 2] = [
    DebianProgram { program: "rclone", package: "rclone", needed_for: "the tests of backups" },
    DebianProgram { program: "restic", package: "restic", needed_for: "the tests of backups" },
];
const GIT: DebianProgram = DebianProgram {
    program: "git",
    package: "git",
    needed_for: "the tests that make repositories",
};

/// The servers stop when this is dropped, in the order of the fields: PostgreSQL after its clients.
pub(super) struct Services {
    pgbouncer: PgBouncer,
    replica: Postgres,
    postgres: Postgres,
    s3: S3,
    azure: Azure,
    openid: OpenId,
    secrets: Secrets,
    browser: Browser,
    prometheus: PathBuf,
    /// A Python, and the folder of aiosmtpd.
    smtp: (PathBuf, PathBuf),
}

impl Services {
    /// Installs what is missing, and starts the servers. They are killed when the calling thread ends.
    pub(super) fn start() -> Result<Self> {
        check_git()?;
        println!("{}", version_line(&tools::debian_program(&RIPGREP)?)?);
        let postgres = Postgres::start()?;
        println!("{}, a private cluster, {POSTGRES_URL} set", postgres.version());
        let pgbouncer = PgBouncer::start(&postgres)?;
        println!("PgBouncer before it, {PGBOUNCER_URL} set");
        let replica = postgres.start_replica()?;
        println!("a replica of it, {REPLICA_URL} set");
        let s3 = S3::start()?;
        println!("{}, a private server, {S3_URL} set", s3.version());
        let azure = Azure::start()?;
        println!("{}, a private server, {AZURE_URL} set", azure.version());
        let openid = OpenId::start()?;
        println!("{}, a private server, {OPENID_URL} set", openid.version());
        tools::debian_program(&SSHD)?;
        println!("{}", version_line(&tools::debian_program(&REDIS)?)?);
        for program in &BACKUPS {
            tools::debian_program(program)?;
        }
        let secrets = Secrets::start()?;
        println!("OpenBao and moto, private servers, {VAULT_URL} and {AWS_URL} set");
        let browser = Browser::find()?;
        println!("{}, {BROWSER} set", browser.modules.packages);
        let prometheus = prometheus::programs()?;
        println!("Prometheus, {PROMETHEUS} set");
        let smtp = tools::python_packages("aiosmtpd-1.4.6", &["aiosmtpd==1.4.6"])?;
        println!("aiosmtpd, {SMTP_PACKAGES} set");
        Ok(Self {
            pgbouncer,
            replica,
            postgres,
            s3,
            azure,
            openid,
            secrets,
            browser,
            prometheus,
            smtp,
        })
    }

    pub(super) fn set_variables(&self, command: &mut Command) {
        command
            .env(POSTGRES_URL, self.postgres.url())
            .env(PGBOUNCER_URL, self.pgbouncer.url())
            .env(REPLICA_URL, self.replica.url())
            .env(S3_URL, self.s3.url())
            .env(AZURE_URL, self.azure.url())
            .env(OPENID_URL, self.openid.url())
            .env(VAULT_URL, self.secrets.vault_url())
            .env(AWS_URL, self.secrets.aws_url())
            .env(BROWSER, &self.browser.program)
            .env(BROWSER_MODULES, &self.browser.modules.folder)
            .env(PROMETHEUS, &self.prometheus)
            .env(PYTHON, &self.smtp.0)
            .env(SMTP_PACKAGES, &self.smtp.1)
            // Tests must not depend on the user's environment.
            .env_remove("DATABASE_URL")
            .env_remove("REDIS_URL")
            .env_remove("CODE_SEARCH_BASE_PATH");
    }
}

fn check_git() -> Result<()> {
    let line = version_line(&tools::debian_program(&GIT)?)?;
    println!("{line}");
    let numbers: Vec<u32> = line
        .split_whitespace()
        .nth(2)
        .unwrap_or_default()
        .split('.')
        .map_while(|number| number.parse().ok())
        .collect();
    let (major, minor) = OLDEST_GIT;
    if numbers.as_slice() < [major, minor].as_slice() {
        bail!("git {major}.{minor} or newer is needed; this is: {line}");
    }
    Ok(())
}

fn version_line(program: &Path) -> Result<String> {
    let text = children::output(Command::new(program).arg("--version"))?;
    Ok(text.lines().next().unwrap_or_default().to_owned())
}
