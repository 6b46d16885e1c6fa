//! A private OpenID Connect provider for one test run: npm's `oidc-provider`, configured by `tests/servers/openid.mjs`.

use anyhow::Result;

use crate::npm_server::NpmServer;

const SCRIPT: &str = "openid.mjs";

pub(crate) struct OpenId(NpmServer);

impl OpenId {
    pub(crate) fn prepare() -> Result<()> {
        NpmServer::prepare(SCRIPT)
    }

    /// Installs the provider on first use.
    pub(crate) fn start() -> Result<Self> {
        let ready = |port| format!("{}/.well-known/openid-configuration", url(port));
        NpmServer::start("oidc-provider", SCRIPT, |_, port| ready(port)).map(Self)
    }

    /// Returns the provider's URL, which is also its issuer.
    pub(crate) fn url(&self) -> String {
        url(self.0.port)
    }
}

fn url(port: u16) -> String {
    format!("http://127.0.0.1:{port}")
}
