//! `aeterna mcp`: tools for coding agents on standard input and output. Nothing else may be written to the output.

use std::io::{self, IsTerminal};

use aeterna_node_mcp::Tools;
use aeterna_node_mcp::api::{Api, Call, Failure};
use clap::Args;
use reqwest::Method;
use reqwest::header::CONTENT_TYPE;
use rmcp::ServiceExt;
use rmcp::service::ServerInitializeError;

use super::client::{Client, ClientError};
use super::{CommandError, Exit};
use crate::server_args::ServerArgs;

/// Serves tools until the agent closes the input.
pub async fn run(args: &McpArgs) -> Result<Exit, CommandError> {
    let client = Client::new(&args.server.server)?;
    if io::stdin().is_terminal() {
        eprintln!(
            "waiting for a coding agent, which starts this command itself: see `aeterna docs agents-and-editors`"
        );
    }
    let failed = |reason: String| {
        CommandError::Other(format!("the session with the agent failed: {reason}"))
    };
    match Tools::new(client).serve((tokio::io::stdin(), tokio::io::stdout())).await {
        Ok(running) => {
            running.waiting().await.map_err(|error| failed(error.to_string()))?;
            Ok(Exit::Success)
        }
        // Some clients only check whether the program starts.
        Err(ServerInitializeError::ConnectionClosed(_)) => Ok(Exit::Success),
        Err(error) => Err(failed(error.to_string())),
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
        self.bytes(request).await.map_err(|error| match (&error, &call) {
            (ClientError::Problem(problem), Call::Search(parameters)) => {
                Failure::of_problem(problem, Some(&parameters.q))
            }
            (ClientError::Problem(problem), _) => Failure::of_problem(problem, None),
            _ => Failure(error.to_string()),
        })
    }
}

#[derive(Debug, Args)]
#[command(after_help = "Coding agents start this command. For Claude Code:

  claude mcp add aeterna -- aeterna mcp --server http://127.0.0.1:8080")]
pub struct McpArgs {
    #[command(flatten)]
    pub server: ServerArgs,
}
