//! The flag `--server`, and its fallbacks: the environment, `client.toml` and the default address.

use clap::error::ErrorKind;
use clap::{ArgMatches, Args, Command, FromArgMatches};

use super::client_config;

#[derive(Clone, Debug)]
pub struct ServerArgs {
    /// URL from the flag, the environment, `client.toml` or the default, in this order.
    pub server: String,
}

#[derive(Args)]
struct GivenServer {
    /// Server URL. Default: the server in `client.toml`, which `aeterna login` writes, or `http://127.0.0.1:8080`.
    #[arg(long, value_name = "URL", env = client_config::SERVER_VARIABLE, global = true)]
    server: Option<String>,
}

// Implemented by hand, because reading `client.toml` can fail and must happen only if nothing else names a server.
impl FromArgMatches for ServerArgs {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let given = GivenServer::from_arg_matches(matches)?.server;
        let server = match given.filter(|server| !server.is_empty()) {
            Some(server) => server,
            None => client_config::server()
                .map_err(|error| clap::Error::raw(ErrorKind::Io, format!("{error}\n")))?,
        };
        Ok(Self { server })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl Args for ServerArgs {
    fn augment_args(command: Command) -> Command {
        GivenServer::augment_args(command)
    }

    fn augment_args_for_update(command: Command) -> Command {
        GivenServer::augment_args_for_update(command)
    }
}
