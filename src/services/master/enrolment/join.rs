use super::token_store::{ClaimError, TokenStore};
use crate::response::text;
use axum::body::Bytes;
use axum::extract::{ConnectInfo, State};
use axum::response::{IntoResponse as _, Response};
use axum::routing::post;
use axum::{Json, Router};
use http::StatusCode;
use jiff::Timestamp;
use mesoform_identity::{
    CREDENTIALS, ETCD_KEY, JOIN_PATH, JoinRateLimiter, JoinRefusal, JoinRequest, JoinResponse,
    JoinServer, MasterCa, REGISTRY_CONFIG, Role, TokenVerifier, VerifiedJoin, is_secret_allowed,
};
use mesoform_settings::{MasterSettings, PkiPaths};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;
use thiserror::Error;

/// Secret files that hosts get when they join, if this master has them.
#[derive(Debug, Clone, Default)]
pub struct JoinFiles {
    credentials: Option<PathBuf>,
    etcd_key: Option<PathBuf>,
    registry_config: Option<PathBuf>,
}

/// The file with the configuration of image registries, next to the master's certificate. `mesoform up` writes it.
const REGISTRIES: &str = "master-registries.json";

impl JoinFiles {
    pub fn from_settings(settings: &MasterSettings) -> Self {
        let tls = settings.quorum.etcd.as_ref().and_then(|etcd| etcd.tls.as_ref());
        let client = tls.and_then(|tls| tls.client.as_ref());
        let etcd_key = client.map(|client| client.key.clone());
        let registry_config = Some(settings.pki.cert.with_file_name(REGISTRIES));
        Self { credentials: settings.http.credentials.clone(), etcd_key, registry_config }
    }

    #[cfg(test)]
    pub fn with_credentials(credentials: &Path) -> Self {
        Self { credentials: Some(credentials.to_owned()), ..Self::default() }
    }

    fn path(&self, name: &str) -> Option<&Path> {
        match name {
            CREDENTIALS => self.credentials.as_deref(),
            ETCD_KEY => self.etcd_key.as_deref(),
            REGISTRY_CONFIG => self.registry_config.as_deref(),
            _ => None,
        }
    }
}

/// Why a host cannot join.
#[derive(Debug, Error)]
enum JoinError {
    #[error(transparent)]
    Refused(#[from] JoinRefusal),
    #[error("this host may not get the secret file {0:?}")]
    Secret(String),
    #[error(
        "only `mesoform serve` or `mesoform up` can add a master, since its CA needs the signature of the cluster's root"
    )]
    Master,
    #[error("joining is disabled: {0}")]
    Unavailable(String),
}

impl JoinError {
    fn status(&self) -> StatusCode {
        match self {
            Self::Refused(JoinRefusal::Request(_) | JoinRefusal::NoRequests) => {
                StatusCode::BAD_REQUEST
            }
            Self::Unavailable(_) => StatusCode::SERVICE_UNAVAILABLE,
            _ => StatusCode::FORBIDDEN,
        }
    }
}

impl From<ClaimError> for JoinError {
    fn from(error: ClaimError) -> Self {
        match error {
            ClaimError::Refused(refusal) => Self::Refused(refusal),
            ClaimError::Unknown(cause) => Self::Unavailable(cause),
        }
    }
}

/// Handles requests of hosts that have a join token instead of a certificate.
pub struct JoinHandler<T> {
    token_store: T,
    files: JoinFiles,
    issuer: PkiPaths,
    limiter: Mutex<JoinRateLimiter>,
}

impl<T: TokenStore> JoinHandler<T> {
    pub fn new(token_store: T, files: JoinFiles, issuer: PkiPaths) -> Self {
        Self { token_store, files, issuer, limiter: Mutex::default() }
    }

    pub fn routes(self) -> Router {
        Router::new().route(JOIN_PATH, post(join::<T>)).with_state(Arc::new(self))
    }

    /// Checks the request before accessing the token store, and signs certificates only after the
    /// token is marked as used.
    async fn join_host(
        self: &Arc<Self>,
        request: JoinRequest,
    ) -> Result<(String, JoinResponse), JoinError> {
        let now = Timestamp::now();
        let handler = Arc::clone(self);
        let (verified_join, response) = run_blocking(move || handler.check(&request, now)).await?;
        self.token_store.mark_used(&verified_join, now).await?;
        let (handler, host) = (Arc::clone(self), verified_join.host.clone());
        let response = run_blocking(move || handler.sign(&verified_join, response, now)).await?;
        Ok((host, response))
    }

    /// Checks the request. Returns a response with the secret files, but without certificates.
    fn check(
        &self,
        request: &JoinRequest,
        now: Timestamp,
    ) -> Result<(VerifiedJoin, JoinResponse), JoinError> {
        let ca = read(&self.issuer.ca)?;
        let verifier = TokenVerifier::new(JoinServer::Masters, &ca).map_err(unavailable)?;
        let verified_join = verifier.verify(request, now)?;
        // Rejects the roles that a master needs: `Master`, and `Issuer` for its CA.
        if !verified_join
            .approved
            .keys()
            .all(|role| Role::RENEWABLE.contains(role) && *role != Role::Master)
        {
            return Err(JoinError::Master);
        }
        let mut response = JoinResponse::default();
        for name in &request.secrets {
            let path = self
                .files
                .path(name)
                .filter(|_| is_secret_allowed(name, &verified_join.claims.roles));
            let path = path.ok_or_else(|| JoinError::Secret(name.chars().take(64).collect()))?;
            response.secrets.insert(name.clone(), read(path)?);
        }
        Ok((verified_join, response))
    }

    /// Adds the certificates to the response.
    fn sign(
        &self,
        verified_join: &VerifiedJoin,
        mut response: JoinResponse,
        now: Timestamp,
    ) -> Result<JoinResponse, JoinError> {
        let authority = MasterCa::load(&self.issuer).map_err(unavailable)?;
        // An expired CA is reported as `Unavailable`, so that the host tries another master.
        if authority.expires_at() <= now {
            return Err(JoinError::Unavailable(format!(
                "this master's own CA expired on {}",
                authority.expires_at()
            )));
        }
        for (role, approved) in &verified_join.approved {
            response.chains.insert(*role, authority.sign(approved, now).map_err(unavailable)?);
        }
        Ok(response)
    }
}

async fn join<T: TokenStore>(
    State(handler): State<Arc<JoinHandler<T>>>,
    ConnectInfo(from): ConnectInfo<SocketAddr>,
    body: Bytes,
) -> Response {
    let refuse = |status, message: String| {
        // Above the rate limit, any client can cause this message at any rate, so log it at debug level.
        match status {
            StatusCode::TOO_MANY_REQUESTS => {
                tracing::debug!(peer = %from, "rejected a join request: {message}")
            }
            _ => tracing::warn!(peer = %from, "rejected a join request: {message}"),
        }
        text(status, message)
    };
    let allowed = {
        let mut limiter = handler.limiter.lock().unwrap_or_else(PoisonError::into_inner);
        limiter.allow(from.ip(), Instant::now())
    };
    if !allowed {
        let message = "too many requests from this address; try again in a minute".to_owned();
        return refuse(StatusCode::TOO_MANY_REQUESTS, message);
    }
    // The parser's error is not shown, since it could contain a part of the token.
    let Ok(request) = serde_json::from_slice::<JoinRequest>(&body) else {
        return refuse(StatusCode::BAD_REQUEST, "the body is not a valid join request".to_owned());
    };
    match handler.join_host(request).await {
        Ok((host, response)) => {
            tracing::info!(peer = %from, ?host, "a host has joined");
            Json(response).into_response()
        }
        Err(error) => refuse(error.status(), error.to_string()),
    }
}

/// Runs `work` on a blocking thread, since it reads files or signs certificates.
async fn run_blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, JoinError> + Send + 'static,
) -> Result<T, JoinError> {
    let result = tokio::task::spawn_blocking(work).await;
    result.unwrap_or_else(|_| {
        Err(JoinError::Unavailable("the request failed with an internal error".to_owned()))
    })
}

fn read(path: &Path) -> Result<String, JoinError> {
    let text = std::fs::read_to_string(path);
    text.map_err(|error| JoinError::Unavailable(format!("{}: {error}", path.display())))
}

fn unavailable(error: impl std::fmt::Display) -> JoinError {
    JoinError::Unavailable(error.to_string())
}
