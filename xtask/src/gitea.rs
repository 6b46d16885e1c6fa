//! A private Gitea for one run. It uses a temporary folder and free loopback ports.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::process::Command;

use aeterna_testkit::free_ports;
use anyhow::{Context, Result};
use nix::sys::signal::Signal;
use nix::unistd::{Pid, Uid, User};

use crate::http::Client;
use crate::servers::{Folder, Server, as_account, start_http};
use crate::tools::{CondaTool, DebianProgram};
use crate::{children, tools};

const GITEA: CondaTool = CondaTool { program: PROGRAM, package: "gitea", version: "1.25.5" };
const FOLDER_PREFIX: &str = "aeterna-test-gitea-";
const USER: &str = "root-of-tests";
const PROGRAM: &str = "gitea";
const SETTINGS: &str = "app.ini";
const SQLITE: DebianProgram = DebianProgram {
    program: "sqlite3",
    package: "sqlite3",
    needed_for: "a forge with many repositories",
};

/// A running server. Dropping it stops it and deletes its files.
pub struct Gitea {
    // Dropped first, because the server has to stop before its folder is deleted.
    server: Server,
    folder: Folder,
    account: Option<User>,
    address: SocketAddr,
    token: String,
}

impl Gitea {
    /// Installs the program.
    pub(crate) fn install() -> Result<()> {
        tools::conda_tool(&GITEA).map(drop)
    }

    /// Starts an empty server.
    pub fn start() -> Result<Self> {
        let program = tools::conda_tool(&GITEA)?;
        let [port] = free_ports::<1>()?;
        let mut gitea = Self {
            server: Server::new("Gitea", Signal::SIGTERM),
            folder: Folder::new(FOLDER_PREFIX)?,
            // Gitea refuses to run as root.
            account: if Uid::effective().is_root() { User::from_name("nobody")? } else { None },
            address: SocketAddr::new(Ipv4Addr::LOCALHOST.into(), port),
            token: String::new(),
        };
        gitea.prepare(&program)?;
        let user = ["admin", "user"];
        let new = ["create", "--admin", "--username", USER, "--random-password"];
        let address = ["--email", "root@example.test", "--must-change-password=false"];
        let token = ["generate-access-token", "--username", USER, "--scopes", "all", "--raw"];
        children::output(&mut gitea.command(&["migrate"]))?;
        children::output(&mut gitea.command(&[&user[..], &new, &address].concat()))?;
        let output = children::output(&mut gitea.command(&[&user[..], &token].concat()))?;
        output.lines().last().context("Gitea gives no token")?.trim().clone_into(&mut gitea.token);
        gitea.run()?;
        Ok(gitea)
    }

    /// Copies the program into the folder, where the server's account can read it, and writes its settings.
    fn prepare(&self, program: &Path) -> Result<()> {
        let folder = &*self.folder;
        fs::copy(program, folder.join(PROGRAM))?;
        let name = match &self.account {
            Some(user) => user.name.clone(),
            None => User::from_uid(Uid::effective())?.context("this user has no name")?.name,
        };
        fs::write(folder.join(SETTINGS), configuration(folder, &name, self.address.port()))?;
        self.own()
    }

    fn own(&self) -> Result<()> {
        let Some(user) = &self.account else { return Ok(()) };
        let owner = format!("{}:{}", user.uid, user.gid);
        children::run(Command::new("chown").arg("-R").arg(owner).arg(&*self.folder))
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let folder = &*self.folder;
        let mut command = as_account(self.account.as_ref(), &folder.join(PROGRAM));
        command.current_dir(folder).env("HOME", folder).env("GITEA_WORK_DIR", folder);
        command.arg("--config").arg(folder.join(SETTINGS)).args(arguments);
        command
    }

    fn run(&mut self) -> Result<()> {
        let ready = format!("http://{}/api/healthz", self.address);
        let log = self.folder.join("web.log");
        self.server.runs(start_http(&mut self.command(&["web"]), &ready, &log)?);
        Ok(())
    }

    /// Duplicates the owner's repository `r0` in Gitea's database, as `r1`, `r2` and so on, until there are `count`.
    /// Creating a repository through the API takes a second.
    pub fn multiply(&mut self, owner: &str, count: usize) -> Result<()> {
        let sqlite = tools::debian_program(&SQLITE)?;
        self.server = Server::new("Gitea", Signal::SIGTERM);
        let mut statements = format!(
            "BEGIN; CREATE TEMP TABLE r AS SELECT * FROM repository WHERE name = 'r0' AND owner_name = '{owner}';
             CREATE TEMP TABLE u AS SELECT * FROM repo_unit WHERE repo_id = (SELECT id FROM r);\n"
        );
        let repositories = self.folder.join("data/gitea-repositories").join(owner);
        for number in 1..count {
            statements += &format!(
                "UPDATE r SET id = id + 1, name = 'r{number}', lower_name = 'r{number}'; INSERT INTO repository SELECT * FROM r;
                 UPDATE u SET id = id + 100, repo_id = (SELECT id FROM r); INSERT INTO repo_unit SELECT * FROM u;\n"
            );
            let copy = repositories.join(format!("r{number}.git"));
            children::output(
                Command::new("cp").arg("-r").arg(repositories.join("r0.git")).arg(copy),
            )?;
        }
        let file = self.folder.join("copies.sql");
        fs::write(&file, statements + "COMMIT;\n")?;
        let mut command = Command::new(sqlite);
        command.arg(self.folder.join("gitea.db")).arg(format!(".read {}", file.display()));
        children::output(&mut command)?;
        self.own()?;
        self.run()
    }

    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns the administrator's token. It must never be logged.
    pub fn token(&self) -> &str {
        &self.token
    }

    /// Returns the URL with the administrator and their token. It must never be logged.
    pub fn url(&self) -> String {
        format!("http://{USER}:{}@{}/", self.token, self.address)
    }

    pub fn client(&self) -> Client {
        Client::new(self.address).with_authorization(format!("token {}", self.token))
    }

    pub fn pid(&self) -> Result<Pid> {
        self.server.pid()
    }
}

fn configuration(folder: &Path, user: &str, port: u16) -> String {
    let folder = folder.display();
    format!(
        "RUN_USER = {user}
RUN_MODE = prod
WORK_PATH = {folder}
[server]
HTTP_ADDR = 127.0.0.1
HTTP_PORT = {port}
ROOT_URL = http://127.0.0.1:{port}/
DISABLE_SSH = true
OFFLINE_MODE = true
[database]
DB_TYPE = sqlite3
PATH = {folder}/gitea.db
[security]
INSTALL_LOCK = true
[service]
DISABLE_REGISTRATION = true
[webhook]
ALLOWED_HOST_LIST = loopback
[cron.update_checker]
ENABLED = false
[actions]
ENABLED = false
[log]
LEVEL = Warn
"
    )
}
