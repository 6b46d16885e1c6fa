//! A private Azure Blob Storage for one test run: Microsoft's emulator Azurite, configured by
//! `tests/servers/azure/azure.mjs`.

use anyhow::Result;

use crate::npm_server::NpmServer;
use crate::servers::random_hex;

const SCRIPT: &str = "azure/azure.mjs";
const ACCOUNT: &str = "tests";
const CONTAINER: &str = "aeterna";

pub(crate) struct Azure {
    server: NpmServer,
    /// The account's key, in base64.
    key: String,
}

impl Azure {
    pub(crate) fn prepare() -> Result<()> {
        NpmServer::prepare(SCRIPT)
    }

    /// Installs the emulator on first use.
    pub(crate) fn start() -> Result<Self> {
        // Hexadecimal digits are also valid base64.
        let key = random_hex(32)?;
        let server = NpmServer::start("Azurite", SCRIPT, |command, port| {
            command.env("AZURE_ACCOUNT", ACCOUNT).env("AZURE_CONTAINER", CONTAINER);
            command.env("AZURE_KEY", &key);
            format!("http://127.0.0.1:{port}/{ACCOUNT}/{CONTAINER}?restype=container&comp=list")
        })?;
        Ok(Self { server, key })
    }

    /// Returns the URL with account, key and container. It contains a secret: pass it to test processes, but never log
    /// it.
    pub(crate) fn url(&self) -> String {
        format!("http://{ACCOUNT}:{}@127.0.0.1:{}/{CONTAINER}", self.key, self.server.port)
    }
}
