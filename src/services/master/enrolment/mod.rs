//! The enrolment port 5056: services renew their certificates here, and new hosts join.
//!
//! Any master renews certificates, leading or not. Renewal works even if the quorum (the key-value
//! store) is unavailable, since it only depends on the client's current certificate;
//! [`mesoform_identity::approve_renewal`] decides what may be signed.
//!
//! Hosts join with a token instead of a certificate (`join`, `lasting`). Used tokens are stored in the quorum,
//! so hosts can only join while it is available.

mod join;
mod lasting;
#[cfg(test)]
mod tests;
mod token_store;

use crate::MasterError;
use crate::joined_agents::JoinedAgents;
use crate::response::text;
use axum::extract::State;
use axum::response::{IntoResponse as _, Response};
use axum::routing::post;
use axum::{Extension, Json, Router};
use http::StatusCode;
use jiff::Timestamp;
pub use join::JoinFiles;
use join::JoinHandler;
use lasting::LastingJoin;
use mesoform_http::{HttpServer, Limits, PeerCertificate};
use mesoform_identity::{
    CertInfo, Identity, JOIN_PATH, LASTING_BINARY_PATH, LASTING_JOIN_PATH, MasterCa, RENEW_PATH,
    RateLimiter, RenewRequest, RenewResponse, RenewalRefusal, Role, approve_renewal,
};
use mesoform_settings::{PkiPaths, RenewalSettings};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};
pub use token_store::{QuorumTokenStore, TokenStore};

/// Maximum number of concurrent connections. Each connection carries one request.
pub const CONNECTIONS: usize = 512;
/// Maximum size of a request, in bytes. A renewal has less than 1 KiB, and a request with a token
/// less than 4 KiB.
const MAX_BODY: usize = 32 << 10;
/// Maximum total size of the requests that are read at the same time, in bytes.
const MAX_TOTAL_BODY_BYTES: usize = 4 << 20;
/// The rate limit for the renewals of a service: a burst, and then one more per interval.
const RENEWAL_BURST: u32 = 8;
const RENEWAL_INTERVAL: Duration = Duration::from_secs(60);
/// Maximum number of services whose renewals are counted at the same time.
const MAX_SERVICES: usize = 1 << 16;

/// The listener and its state.
pub struct EnrolmentServer {
    server: HttpServer,
    issuer: Arc<CertificateIssuer>,
    lasting_routes: Router,
}

/// Signs certificates.
struct CertificateIssuer {
    /// The files of this master's own CA, read for each request, so that a renewed CA is used without a restart.
    ca: PkiPaths,
    /// Limits the renewals of each service, by role and host, since signing is expensive.
    limiter: Mutex<RateLimiter<(Role, String)>>,
    identity: Identity,
}

impl EnrolmentServer {
    /// Binds the port for all roles that can renew their certificates.
    /// # Errors
    /// The address is in use or does not belong to this host.
    pub async fn bind(
        settings: &RenewalSettings,
        identity: &Identity,
        connections: usize,
    ) -> Result<Self, MasterError> {
        let server = HttpServer::mutual_tls_except(
            settings.listen,
            identity,
            &Role::RENEWABLE,
            &[JOIN_PATH, LASTING_BINARY_PATH, LASTING_JOIN_PATH],
        )
        .await?;
        let limits = Limits {
            max_connections: connections,
            max_body_bytes: MAX_BODY,
            max_total_body_bytes: MAX_TOTAL_BODY_BYTES,
            ..Limits::default()
        };
        let limiter = Mutex::new(RateLimiter::new(RENEWAL_BURST, RENEWAL_INTERVAL, MAX_SERVICES));
        let issuer =
            CertificateIssuer { ca: settings.issuer.clone(), identity: identity.clone(), limiter };
        Ok(Self {
            server: server.with_limits(limits),
            issuer: Arc::new(issuer),
            lasting_routes: Router::new(),
        })
    }

    /// Also accepts the lasting token.
    pub fn with_lasting_token(self, agents: JoinedAgents, files: JoinFiles) -> Self {
        Self { lasting_routes: LastingJoin::routes(agents, files, self.issuer.ca.clone()), ..self }
    }

    #[cfg(test)]
    pub fn local_addr(&self) -> std::net::SocketAddr {
        self.server.local_addr()
    }

    /// Serves until `shutdown`. `token_store` contains the used tokens, and `files` the secrets for
    /// new hosts.
    pub async fn serve<T: TokenStore>(
        self,
        token_store: T,
        files: JoinFiles,
        shutdown: tokio_util::sync::CancellationToken,
    ) {
        let handler = JoinHandler::new(token_store, files, self.issuer.ca.clone());
        let router = Router::new().route(RENEW_PATH, post(renew)).with_state(self.issuer);
        self.server
            .serve(router.merge(handler.routes()).merge(self.lasting_routes), shutdown)
            .await;
    }
}

async fn renew(
    State(issuer): State<Arc<CertificateIssuer>>,
    Extension(certificate): Extension<PeerCertificate>,
    Json(request): Json<RenewRequest>,
) -> Response {
    // Reads files and signs, so it may block.
    let signed = tokio::task::spawn_blocking(move || issuer.renew(&certificate, &request));
    match signed.await {
        Ok(Ok(chain_pem)) => Json(RenewResponse { chain_pem }).into_response(),
        Ok(Err((status, message))) => text(status, message),
        Err(_) => {
            text(StatusCode::INTERNAL_SERVER_ERROR, "the request failed with an internal error")
        }
    }
}

impl CertificateIssuer {
    fn renew(
        &self,
        certificate: &PeerCertificate,
        request: &RenewRequest,
    ) -> Result<String, (StatusCode, String)> {
        let certificate =
            CertInfo::of(&certificate.0).map_err(|e| (StatusCode::FORBIDDEN, e.to_string()))?;
        let peer = certificate.peer();
        let no_authority = |cause: &dyn std::fmt::Display| {
            let message = format!("this master cannot renew certificates: {cause}");
            tracing::warn!(%peer, "{message}");
            (StatusCode::SERVICE_UNAVAILABLE, message)
        };
        let authority = MasterCa::load(&self.ca).map_err(|e| no_authority(&e))?;
        // The owner of the old CA's key must not exchange a certificate for one of the new CA.
        if !self.identity.trusts_only(&self.ca.ca) {
            return Err(no_authority(
                &"the cluster's CA is being replaced; finish `mesoform rotate`",
            ));
        }
        let now = Timestamp::now();
        let approved = approve_renewal(&certificate, &request.csr_pem, &authority, now).map_err(
            |refusal| {
                tracing::warn!(%peer, %refusal, "rejected the renewal of a certificate");
                (status_of(&refusal), refusal.to_string())
            },
        )?;
        let mut limiter = self.limiter.lock().unwrap_or_else(PoisonError::into_inner);
        if !limiter.allow((peer.role, peer.host.clone()), Instant::now()) {
            let message = "this certificate was renewed too often; try again in a few minutes";
            return Err((StatusCode::TOO_MANY_REQUESTS, message.to_owned()));
        }
        drop(limiter);
        let chain = authority.sign(&approved, now).map_err(|e| no_authority(&e))?;
        tracing::info!(%peer, "certificate renewed");
        Ok(chain)
    }
}

fn status_of(refusal: &RenewalRefusal) -> StatusCode {
    match refusal {
        RenewalRefusal::Request(_) => StatusCode::BAD_REQUEST,
        // Another master's CA may be valid for longer.
        RenewalRefusal::CaExpiresTooSoon(_) => StatusCode::SERVICE_UNAVAILABLE,
        _ => StatusCode::FORBIDDEN,
    }
}
