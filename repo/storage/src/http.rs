//! The HTTP clients of `object_store`, for a bucket and for the services that issue its credentials. The library's own
//! would follow any redirect, with session tokens and client secrets.

use std::net::SocketAddr;
use std::time::Duration;

use aeterna_access::http_client::{self, Route, Trust, redirects};
use aeterna_access::trusted;
use object_store::client::{HttpClient, HttpConnector};
use object_store::{ClientConfigKey, ClientOptions};
use reqwest::Certificate;
use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use uuid::Uuid;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, Debug)]
pub(crate) struct Connector {
    pub(crate) call_timeout: Duration,
}

impl Connector {
    pub(crate) fn options() -> ClientOptions {
        ClientOptions::new().with_connect_timeout(CONNECT_TIMEOUT)
    }
}

impl HttpConnector for Connector {
    /// For a machine's metadata service, the library allows HTTP and shortens the connect timeout. It reveals both
    /// options only as text.
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        let allows_http = options.get_config_value(&ClientConfigKey::AllowHttp);
        let connect_timeout = options.get_config_value(&ClientConfigKey::ConnectTimeout);
        let connect_seconds = connect_timeout.and_then(|text| text.strip_suffix('s')?.parse().ok());
        let connect_timeout = connect_seconds.map_or(CONNECT_TIMEOUT, Duration::from_secs);
        let added = trusted::added();
        let added = added.iter().filter_map(|certificate| Certificate::from_der(certificate).ok());
        let builder = http_client::builder(Route::Environment, Trust::Custom, None);
        let client = redirects::follow_on_same_host(builder.map_err(failed)?)
            .tls_certs_merge(added)
            .https_only(allows_http.as_deref() != Some("true"))
            .default_headers(options.get_default_headers().cloned().unwrap_or_default())
            .timeout(self.call_timeout)
            .connect_timeout(connect_timeout.min(self.call_timeout))
            .dns_resolver(ShuffledAddresses)
            // Large transfers are slower over HTTP/2.
            .http1_only()
            // An object's size is read from `Content-Length`.
            .no_gzip()
            .build();
        Ok(HttpClient::new(client.map_err(failed)?))
    }
}

fn failed(error: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> object_store::Error {
    object_store::Error::Generic { store: "HTTP client", source: error.into() }
}

/// Spreads the connections over all servers of a store.
struct ShuffledAddresses;

impl Resolve for ShuffledAddresses {
    fn resolve(&self, name: Name) -> Resolving {
        Box::pin(async move {
            // The client replaces port 0 with the URL's port.
            let mut addresses: Vec<SocketAddr> =
                tokio::net::lookup_host((name.as_str(), 0)).await?.collect();
            addresses.sort_by_cached_key(|_| Uuid::new_v4());
            Ok(Box::new(addresses.into_iter()) as Addrs)
        })
    }
}
