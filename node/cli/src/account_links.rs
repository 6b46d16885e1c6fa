//! `aeterna account`.

use std::io;

use aeterna_node_api::account_links::{AccountLink, AccountLinkList, AccountLinkRequest};
use clap::{Args, Subcommand};
use reqwest::Method;

use super::client::Client;
use super::output::{print_answer, print_done, print_line};
use super::server_args::ServerArgs;
use super::terminal::print_headed_table;
use super::{CommandError, Exit};

#[derive(Debug, Args)]
#[command(
    after_help = "A link gives a person the permissions of an account on a connected forge. People link their own
accounts on the server's page /accounts.

Examples:
  aeterna account link ann@example.com ann
  aeterna account list --all
  aeterna account unlink ann@example.com --forge git.example.com"
)]
pub struct AccountArgs {
    #[command(subcommand)]
    command: AccountCommand,
    #[command(flatten)]
    server: ServerArgs,
    /// Tenant of the people, if you use the administrator token. Default: yours.
    #[arg(long, global = true, value_name = "NAME")]
    tenant: Option<String>,
    /// Print the HTTP API's JSON response.
    #[arg(long, global = true)]
    json: bool,
}

#[derive(Debug, Subcommand)]
enum AccountCommand {
    /// Link a person to an account, as an administrator.
    Link {
        /// Name of the person here.
        principal: String,
        /// Current name of the account on the forge.
        login: String,
        /// Host or URL of the forge. Default: the only one.
        #[arg(long, value_name = "FORGE")]
        forge: Option<String>,
    },
    /// List your links.
    #[command(visible_alias = "ls")]
    List {
        /// List the links of everyone in your tenant.
        #[arg(long)]
        all: bool,
    },
    /// Remove a link.
    Unlink {
        /// Name of the person. Default: you.
        principal: Option<String>,
        /// Host or URL of the forge. Default: that of the only link.
        #[arg(long, value_name = "FORGE")]
        forge: Option<String>,
    },
}

pub async fn run(args: &AccountArgs) -> Result<Exit, CommandError> {
    let client = Client::new(&args.server.server)?;
    match &args.command {
        AccountCommand::Link { principal, login, forge } => {
            let request = AccountLinkRequest {
                principal: principal.clone(),
                login: login.clone(),
                forge: forge.clone(),
                tenant: args.tenant.clone(),
            };
            let link: AccountLink =
                client.submit(Method::POST, &["account-links"], &request).await?;
            let done = format!("linked {} to {} on {}", link.principal, link.login, link.forge);
            print_answer(args.json, link, |_| print_line(&done))
        }
        AccountCommand::List { all } => {
            let query = (("all", all), ("tenant", &args.tenant));
            let list = client
                .get_all(&["account-links"], &query, |list: &mut AccountLinkList| {
                    (&mut list.links, &mut list.next_cursor)
                })
                .await?;
            print_answer(args.json, list, |list| print_links(&list.links))
        }
        AccountCommand::Unlink { principal, forge } => {
            let query = [("principal", principal), ("forge", forge), ("tenant", &args.tenant)];
            client.bytes(client.api(Method::DELETE, &["account-links"]).query(&query)).await?;
            print_done(args.json, "removed the link")
        }
    }
}

fn print_links(links: &[AccountLink]) -> io::Result<()> {
    let rows = links.iter().map(|link| {
        let id = link.account_id.as_deref().unwrap_or("-");
        [&*link.principal, &*link.forge, &*link.login, id, &*link.source, &*link.created_at]
            .map(str::to_owned)
    });
    print_headed_table(["PRINCIPAL", "FORGE", "LOGIN", "ID", "SOURCE", "LINKED"], rows.collect())
}
