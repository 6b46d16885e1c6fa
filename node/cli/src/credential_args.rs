//! Arguments of `credential`.

use std::path::PathBuf;

use clap::{Args, Subcommand};

use crate::server_args::ServerArgs;

#[derive(Debug, Args)]
#[command(
    after_help = "A credential is for a host, or for folders on it; the most specific one is used. Its secret is read from \
                  standard input, a prompt or a file, and is encrypted by the server.

Examples:
  aeterna credential add git.example.com/acme               prompts for a token
  aeterna credential add git.example.com/acme < token
  aeterna credential add git.example.com --file ~/.ssh/id_ed25519
  aeterna credential add github.com/acme --vault secret/ci/github --field token
  aeterna credential test git.example.com/acme https://git.example.com/acme/app"
)]
pub struct CredentialArgs {
    #[command(subcommand)]
    pub command: CredentialCommand,
    #[command(flatten)]
    pub server: ServerArgs,
    /// Print the HTTP API's JSON response.
    #[arg(long, global = true)]
    pub json: bool,
}

#[derive(Debug, Subcommand)]
pub enum CredentialCommand {
    /// Add a credential for private repositories.
    Add(Box<AddArgs>),
    /// List credentials, without their secrets.
    #[command(visible_alias = "ls")]
    List,
    /// Test whether a remote accepts a credential. Exit status: 0 accepted, 1 refused.
    Test {
        /// Host and folders as listed, or id.
        #[arg(value_name = "PREFIX")]
        which: String,
        /// Repository to test with. Default: one that was added.
        url: Option<String>,
    },
    /// Replace the secret of a credential, or the keys of its host.
    Rotate {
        /// Host and folders as listed, or id.
        #[arg(value_name = "PREFIX")]
        which: String,
        #[command(flatten)]
        secret: SecretArgs,
        /// File with the SSH host's new keys. The private key stays, unless it is replaced as well.
        #[arg(long, value_name = "FILE")]
        known_hosts: Option<PathBuf>,
    },
    /// Remove a credential. Repositories that were fetched with it stay searchable.
    #[command(name = "rm", visible_alias = "remove")]
    Remove {
        /// Host and folders as listed, or id.
        #[arg(value_name = "PREFIX")]
        which: String,
    },
}

#[derive(Debug, Args)]
pub struct SecretArgs {
    /// Read the secret from a file. Default: standard input, or a prompt on a terminal.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["vault", "aws"])]
    pub file: Option<PathBuf>,
    /// Leave the secret in HashiCorp Vault: mount and path, such as secret/ci/github.
    #[arg(long, value_name = "PATH", requires = "field", conflicts_with = "aws")]
    pub vault: Option<String>,
    /// Leave the secret in AWS Secrets Manager: its name or ARN.
    #[arg(long, value_name = "NAME")]
    pub aws: Option<String>,
    /// Field of the secret in Vault or AWS Secrets Manager.
    #[arg(long, value_name = "FIELD")]
    pub field: Option<String>,
    /// Days until the secret expires, if that is known.
    #[arg(long, value_name = "DAYS", value_parser = clap::value_parser!(u32).range(1..=36_500))]
    pub days: Option<u32>,
}

#[derive(Debug, Args)]
pub struct AddArgs {
    /// Host, optionally with a path that limits it to some repositories, such as git.example.com/acme.
    pub prefix: String,
    #[command(flatten)]
    pub secret: SecretArgs,
    /// User name for a password, or for a token that needs one.
    #[arg(long, value_name = "NAME")]
    pub user: Option<String>,
    /// The secret is an SSH private key; needed only if it stays in Vault or AWS Secrets Manager.
    #[arg(long)]
    pub ssh_key: bool,
    /// File with the SSH host's keys, as from ssh-keyscan. Default: those that the server's user trusts.
    #[arg(long, value_name = "FILE")]
    pub known_hosts: Option<PathBuf>,
    /// The secret is the private key of this GitHub App.
    #[arg(long, value_name = "ID", conflicts_with_all = ["user", "ssh_key", "known_hosts", "oauth"])]
    pub github_app: Option<u64>,
    /// URL of the API of GitHub Enterprise, if it is not at the host of the credential, such as
    /// `https://git.example.com/api/v3`.
    #[arg(long, value_name = "URL", requires = "github_app")]
    pub api_url: Option<String>,
    /// The secret is an OAuth refresh token, which is exchanged at this URL.
    #[arg(long, value_name = "TOKEN_URL", requires = "client_id", conflicts_with_all = ["user", "ssh_key", "known_hosts"])]
    pub oauth: Option<String>,
    /// Id of the OAuth application.
    #[arg(long, value_name = "ID", requires = "oauth")]
    pub client_id: Option<String>,
    /// File with the secret of the OAuth application.
    #[arg(long, value_name = "FILE", requires = "oauth")]
    pub client_secret_file: Option<PathBuf>,
    /// Also send the credential over http://, where anyone on the network path can read it.
    #[arg(long)]
    pub allow_http: bool,
}
