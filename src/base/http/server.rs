use crate::connection::ServerContext;
use crate::guard::AccessPolicy;
use crate::threads::ApiThreads;
use crate::wire_protocol::{Tls, WireProtocol};
use crate::{ConnectionBudget, Credentials, HttpError, Limits, TokenVerifier, accept_loop};
use axum::Router;
use futures::future::BoxFuture;
use mesoform_identity::{ClientCertificates, Identity, Role};
use mesoform_settings::{HttpSettings, Scheme};
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::net::TcpListener;
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;

/// Connections that may wait for `accept`. The kernel drops further ones, and their clients try again only after a second.
const LISTEN_BACKLOG: i32 = 4096;

/// An HTTP listener with TLS, authentication and limits. It listens as soon as it is created, and
/// answers requests once [`Self::serve`] runs.
#[derive(Debug)]
pub struct HttpServer {
    listener: TcpListener,
    addr: SocketAddr,
    protocol: WireProtocol,
    policy: AccessPolicy,
    limits: Limits,
    /// The server's own threads; `None`: it runs on the caller's runtime.
    threads: Option<ApiThreads>,
}

impl HttpServer {
    /// Binds the address in `http`. HTTPS needs an `identity`. Clients authenticate with a
    /// certificate of the cluster (an agent's only on the same host), or with Basic credentials if
    /// `http.credentials` names a file.
    /// With plain HTTP and an `identity`, the port accepts TLS too: the cluster's own services then
    /// still authenticate with certificates, and send no password in plain text.
    /// The server has its own threads, so that expensive requests do not delay the rest of the
    /// service.
    /// # Errors
    /// The address is in use or does not belong to this host, the credentials cannot be
    /// read, the identity is missing, or the threads cannot be started.
    pub async fn bind(http: &HttpSettings, identity: Option<&Identity>) -> Result<Self, HttpError> {
        let tls = identity
            .map(|identity| Tls::new(identity, ClientCertificates::Optional))
            .transpose()?;
        let protocol = match (http.scheme, tls) {
            (Scheme::Http, None) => WireProtocol::Plain,
            (Scheme::Http, Some(tls)) => WireProtocol::Either(tls),
            (Scheme::Https, Some(tls)) => WireProtocol::Tls(tls),
            (Scheme::Https, None) => return Err(HttpError::NoIdentity { addr: http.listen }),
        };
        let credentials = http.credentials.as_deref().map(Credentials::load).transpose()?;
        // Over HTTPS, DNS rebinding fails: the certificate is not valid for the web page's host name.
        let loopback_only = http.scheme == Scheme::Http && http.listen.ip().is_loopback();
        let host = identity.map(|identity| identity.host().to_owned());
        let policy = AccessPolicy::Api { credentials, tokens: None, loopback_only, host };
        Self::listen(http.listen, protocol, policy).await?.with_own_threads()
    }

    /// Serves on threads of its own, so that many requests do not delay the rest of the service.
    /// # Errors
    /// The threads cannot be started.
    pub fn with_own_threads(self) -> Result<Self, HttpError> {
        let fail = |source| HttpError::Threads { addr: self.addr, source };
        let threads = Some(ApiThreads::start().map_err(fail)?);
        Ok(Self { threads, ..self })
    }

    /// Binds a port for the cluster's own services: TLS 1.3 with a client certificate of one of
    /// `roles`. The caller is always a [`crate::Caller::Peer`].
    /// # Errors
    /// The address is in use or does not belong to this host, or the identity is unusable.
    pub async fn mutual_tls(
        addr: SocketAddr,
        identity: &Identity,
        roles: &[Role],
    ) -> Result<Self, HttpError> {
        let tls = Tls::new(identity, ClientCertificates::Required)?;
        let policy = AccessPolicy::MutualTls { roles: roles.to_vec(), public_paths: Vec::new() };
        Self::listen(addr, WireProtocol::Tls(tls), policy).await
    }

    /// Like [`Self::mutual_tls`], but `public_paths` need no certificate: the caller may be
    /// [`crate::Caller::Anonymous`].
    /// # Errors
    /// As [`Self::mutual_tls`].
    pub async fn mutual_tls_except(
        addr: SocketAddr,
        identity: &Identity,
        roles: &[Role],
        public_paths: &[&'static str],
    ) -> Result<Self, HttpError> {
        let tls = Tls::new(identity, ClientCertificates::OptionalTls13)?;
        let policy =
            AccessPolicy::MutualTls { roles: roles.to_vec(), public_paths: public_paths.to_vec() };
        Self::listen(addr, WireProtocol::Tls(tls), policy).await
    }

    async fn listen(
        addr: SocketAddr,
        protocol: WireProtocol,
        policy: AccessPolicy,
    ) -> Result<Self, HttpError> {
        let fail = |source| HttpError::Listen { addr, source };
        let listener = TcpListener::bind(addr).await.map_err(fail)?;
        socket2::SockRef::from(&listener).listen(LISTEN_BACKLOG).map_err(fail)?;
        let addr = listener.local_addr().map_err(fail)?;
        Ok(Self { listener, addr, protocol, policy, limits: Limits::default(), threads: None })
    }

    /// Replaces the default limits.
    pub fn with_limits(self, limits: Limits) -> Self {
        Self { limits, ..self }
    }

    /// Also accepts the tokens that `verifier` knows, unless this port requires certificates. The
    /// routes must enforce the limits of read-only tokens.
    pub fn with_tokens(mut self, verifier: Arc<dyn TokenVerifier>) -> Self {
        if let AccessPolicy::Api { tokens, .. } = &mut self.policy {
            *tokens = Some(verifier);
        }
        self
    }

    /// The address with the actual port, also if the settings name port 0.
    pub fn local_addr(&self) -> SocketAddr {
        self.addr
    }

    /// The runtime on which the server answers requests.
    pub fn runtime(&self) -> Handle {
        self.threads.as_ref().and_then(ApiThreads::handle).unwrap_or_else(Handle::current)
    }

    /// Serves `router` until `shutdown`. Then the server accepts no more connections, and
    /// aborts requests that are still open after [`Limits::drain_timeout`]. Every request carries a
    /// [`crate::Caller`] and axum's `ConnectInfo<SocketAddr>`. An error on one connection
    /// ends only that connection.
    pub fn serve(self, router: Router, shutdown: CancellationToken) -> BoxFuture<'static, ()> {
        // Without the box, each calling crate would compile its own copy of hyper's server.
        Box::pin(self.run(router, shutdown))
    }

    async fn run(self, router: Router, shutdown: CancellationToken) {
        let limits = self.limits.within(ConnectionBudget::of_this_process());
        tracing::trace!(address = %self.addr, ?router, "serving");
        let context = ServerContext::new(self.protocol, self.policy, router, limits, shutdown);
        let serving = accept_loop::serve(self.listener, self.addr, context);
        match &self.threads {
            Some(threads) => threads.run(serving).await,
            None => serving.await,
        }
    }
}
