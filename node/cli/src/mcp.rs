//! `aeterna mcp`: tools for coding agents on standard input and output. Nothing else may be written to the output.

use std::io::{self, IsTerminal};
use std::path::{Path, PathBuf};
use std::time::Duration;

use aeterna_node_control::{Needs, Session};
use aeterna_node_mcp::Tools;
use aeterna_node_mcp::api::{Api, Call, Checkout, Failure};
use aeterna_query::Qualifier;
use clap::Args;
use reqwest::Method;
use reqwest::header::CONTENT_TYPE;
use rmcp::ServiceExt;
use rmcp::service::ServerInitializeError;
use tokio::time::timeout;

use super::client::{Client, ClientError};
use super::query::{index_needs, typed_query};
use super::{CommandError, Exit, local};
use crate::server_args::ServerArgs;

/// Time for which a call waits for the local server. It is shorter than the time limit of a tool.
const INDEXING_WAIT: Duration = Duration::from_secs(40);

/// Serves tools until the agent closes the input.
pub(crate) async fn run(args: &McpArgs) -> Result<Exit, CommandError> {
    if !args.local {
        return serve(Tools::new(Client::new(&args.server.server)?)).await;
    }
    let folder = std::env::current_dir()?;
    // Index while the agent starts. Errors are reported at its first call.
    let first = Local(folder.clone());
    tokio::spawn(async move { first.client(Needs::default()).await });
    serve(Tools::new(Local(folder))).await
}

async fn serve(tools: Tools<impl Api>) -> Result<Exit, CommandError> {
    if io::stdin().is_terminal() {
        eprintln!(
            "waiting for a coding agent, which starts this command itself: see `aeterna docs agents-and-editors`"
        );
    }
    let failed = |reason: String| {
        CommandError::Other(format!("the session with the agent failed: {reason}"))
    };
    match tools.serve((tokio::io::stdin(), tokio::io::stdout())).await {
        Ok(running) => {
            running.waiting().await.map_err(|error| failed(error.to_string()))?;
            Ok(Exit::Success)
        }
        // Some clients only check whether the program starts.
        Err(ServerInitializeError::ConnectionClosed(_)) => Ok(Exit::Success),
        Err(error) => Err(failed(error.to_string())),
    }
}

/// The local server for a folder. It is looked up for every call, since it may have stopped in between.
#[derive(Clone)]
struct Local(PathBuf);

impl Local {
    async fn session(&self, needs: Needs) -> Result<Session, Failure> {
        let late = "the folder is still being indexed; try again in a moment";
        let session =
            timeout(INDEXING_WAIT, local::session(&self.0, needs, local::Audience::Program)).await;
        session.map_err(|_| Failure(late.to_owned()))?.map_err(failure)
    }

    async fn client(&self, needs: Needs) -> Result<Client, Failure> {
        Client::local(&self.session(needs).await?, &self.0, needs).map_err(failure)
    }
}

fn failure(error: CommandError) -> Failure {
    Failure(error.to_string())
}

impl Api for Local {
    async fn ask(&self, call: Call) -> Result<Vec<u8>, Failure> {
        let needs = match &call {
            Call::Position(..) => Needs { symbols: true, history: false },
            // A count with a time limit only offers another kind, which is not worth a wait for the history.
            Call::Probe(asked) if typed_query(&asked.q).has(Qualifier::Timeout) => Needs::default(),
            _ => call.query().map(|text| index_needs(&typed_query(text))).unwrap_or_default(),
        };
        self.client(needs).await?.ask(call).await
    }

    fn local_folder(&self) -> Option<&Path> {
        Some(&self.0)
    }

    fn in_folder(&self, folder: &Path) -> Option<Self> {
        Some(Self(folder.to_owned()))
    }

    async fn checkouts(&self) -> Result<Vec<Checkout>, Failure> {
        let all = self.session(Needs::default()).await?.repositories;
        Ok(all.into_iter().map(|one| Checkout::new(one.name, one.root)).collect())
    }
}

impl Api for Client {
    async fn ask(&self, call: Call) -> Result<Vec<u8>, Failure> {
        let body = call.body();
        let method = if body.is_some() { Method::POST } else { Method::GET };
        let mut request = self.request(method, &call.segments()).query(&call.parameters());
        if let Some(body) = body {
            request = request.header(CONTENT_TYPE, "application/json").body(body);
        }
        for &preference in call.preferences() {
            request = request.header("prefer", preference);
        }
        self.bytes(request).await.map_err(|error| refusal(&error, call.query()))
    }
}

fn refusal(error: &ClientError, query: Option<&str>) -> Failure {
    match error {
        ClientError::Problem(problem) => Failure::of_problem(problem, query),
        _ => Failure(error.to_string()),
    }
}

#[derive(Debug, Args)]
#[command(after_help = "Coding agents start this command. For Claude Code:

  claude mcp add aeterna -- aeterna mcp --local
  claude mcp add aeterna -- aeterna mcp --server http://127.0.0.1:8080")]
pub struct McpArgs {
    /// Work on the files of this folder's project as they are now, instead of asking --server.
    #[arg(long)]
    pub local: bool,
    #[command(flatten)]
    pub server: ServerArgs,
}
