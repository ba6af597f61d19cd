//! Builds the HTTP clients for servers outside of the cluster: downloads, and the APIs of cloud providers. The
//! services of a cluster reach each other with the certificates of `identity`, and without proxies.

mod error;
mod proxies;
mod tls;
mod verifier;

pub use error::{ClientError, cause, is_certificate_error};
pub use proxies::Proxies;
pub use tls::Trust;

use reqwest::redirect::Policy;
use reqwest::{Client, ClientBuilder};
use std::path::PathBuf;
use std::time::Duration;

pub const MAX_REDIRECTS: usize = 10;

#[derive(Debug, Clone)]
pub struct ClientSettings {
    pub proxies: Proxies,
    pub trust: Trust,
    /// The PEM files of a client certificate and of its key.
    pub identity: Option<(PathBuf, PathBuf)>,
    /// Includes the TLS handshake.
    pub connect_timeout: Duration,
    /// Time limit for the headers of a response, and for each part of its body.
    pub read_timeout: Duration,
    pub follows_redirects: bool,
}

impl ClientSettings {
    /// Settings that trust the host's CAs, and follow redirects.
    pub fn new(proxies: Proxies, read_timeout: Duration) -> Self {
        Self {
            proxies,
            trust: Trust::Host,
            identity: None,
            connect_timeout: read_timeout.min(Duration::from_secs(30)),
            read_timeout,
            follows_redirects: true,
        }
    }

    /// Builds a client. `customize` adds what only one caller needs, such as headers.
    ///
    /// # Errors
    /// The URL of a proxy is invalid, or a certificate or key cannot be read.
    pub fn build(
        &self,
        customize: impl FnOnce(ClientBuilder) -> ClientBuilder,
    ) -> Result<Client, ClientError> {
        let redirects =
            if self.follows_redirects { Policy::limited(MAX_REDIRECTS) } else { Policy::none() };
        // Without `no_proxy`, reqwest would add the proxies in the environment of this process.
        let builder = Client::builder().no_proxy();
        let builder = self.proxies.list()?.into_iter().fold(builder, ClientBuilder::proxy);
        let builder = builder
            .tls_backend_preconfigured(tls::config(&self.trust, self.identity.as_ref())?)
            .connect_timeout(self.connect_timeout)
            .read_timeout(self.read_timeout)
            .redirect(redirects)
            // The query of a URL can contain a token, which the target of a redirect must not get.
            .referer(false)
            .user_agent(concat!("mesoform/", env!("CARGO_PKG_VERSION")));
        customize(builder).build().map_err(|error| ClientError::Build(cause(&error)))
    }
}
