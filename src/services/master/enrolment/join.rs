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
    ApprovedRequest, CREDENTIALS, ETCD_KEY, JOIN_PATH, JoinRateLimiter, JoinRefusal, JoinRequest,
    JoinResponse, JoinServer, LastingRefusal, MasterCa, REGISTRY_CONFIG, Role, TokenVerifier,
    VerifiedJoin, is_secret_allowed,
};
use mesoform_settings::{MasterSettings, PkiPaths};
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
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

    /// The files with these names, if a host with these roles may have them.
    pub(super) fn read_all<'a>(
        &self,
        names: impl IntoIterator<Item = &'a String>,
        roles: &[Role],
    ) -> Result<BTreeMap<String, String>, JoinError> {
        let read_one = |name: &String| {
            let path = self.path(name).filter(|_| is_secret_allowed(name, roles));
            let path = path.ok_or_else(|| JoinError::Secret(name.chars().take(64).collect()))?;
            Ok((name.clone(), read(path)?))
        };
        names.into_iter().map(read_one).collect()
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
pub(super) enum JoinError {
    #[error(transparent)]
    Refused(#[from] JoinRefusal),
    #[error(transparent)]
    Lasting(#[from] LastingRefusal),
    #[error("too many requests from this address; try again in a minute")]
    TooManyRequests,
    #[error("the body is not a valid join request")]
    Malformed,
    #[error(
        "this master has only the binary for {}; an agent needs a master of its architecture, or `mesoform up`",
        std::env::consts::ARCH
    )]
    Architecture,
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
            Self::Refused(JoinRefusal::Request(_) | JoinRefusal::NoRequests) | Self::Malformed => {
                StatusCode::BAD_REQUEST
            }
            Self::TooManyRequests => StatusCode::TOO_MANY_REQUESTS,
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
        let (issuer, VerifiedJoin { host, approved, .. }) = (self.issuer.clone(), verified_join);
        let chains = run_blocking(move || sign(&issuer, &approved, now)).await?;
        Ok((host, JoinResponse { chains, ..response }))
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
        let secrets = self.files.read_all(&request.secrets, &verified_join.claims.roles)?;
        Ok((verified_join, JoinResponse { secrets, ..JoinResponse::default() }))
    }
}

/// Signs the certificates with the master's own CA.
pub(super) fn sign(
    issuer: &PkiPaths,
    approved: &BTreeMap<Role, ApprovedRequest>,
    now: Timestamp,
) -> Result<BTreeMap<Role, String>, JoinError> {
    let authority = MasterCa::load(issuer).map_err(unavailable)?;
    // An expired CA is reported as `Unavailable`, so that the host tries another master.
    if authority.expires_at() <= now {
        return Err(unavailable(format!(
            "this master's own CA expired on {}",
            authority.expires_at()
        )));
    }
    let sign_one = |(role, request): (&Role, _)| {
        Ok((*role, authority.sign(request, now).map_err(unavailable)?))
    };
    approved.iter().map(sign_one).collect()
}

async fn join<T: TokenStore>(
    State(handler): State<Arc<JoinHandler<T>>>,
    ConnectInfo(from): ConnectInfo<SocketAddr>,
    body: Bytes,
) -> Response {
    let joined = async {
        check_rate(&handler.limiter, from.ip())?;
        // The parser's error is not shown, since it could contain a part of the token.
        handler.join_host(serde_json::from_slice(&body).map_err(|_| JoinError::Malformed)?).await
    };
    match joined.await {
        Ok((host, response)) => {
            tracing::info!(peer = %from, ?host, "a host has joined");
            Json(response).into_response()
        }
        Err(error) => refuse(from, &error),
    }
}

pub(super) fn check_rate(limiter: &Mutex<JoinRateLimiter>, from: IpAddr) -> Result<(), JoinError> {
    let mut limiter = limiter.lock().unwrap_or_else(PoisonError::into_inner);
    limiter.allow(from, Instant::now()).then_some(()).ok_or(JoinError::TooManyRequests)
}

pub(super) fn refuse(from: SocketAddr, error: &JoinError) -> Response {
    // Above the rate limit, any client can cause this message at any rate, so log it at debug level.
    if matches!(error, JoinError::TooManyRequests) {
        tracing::debug!(peer = %from, "rejected a join request: {error}");
    } else {
        tracing::warn!(peer = %from, "rejected a join request: {error}");
    }
    text(error.status(), error.to_string())
}

/// Runs `work` on a blocking thread, since it reads files or signs certificates.
pub(super) async fn run_blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, JoinError> + Send + 'static,
) -> Result<T, JoinError> {
    let result = tokio::task::spawn_blocking(work).await;
    result.unwrap_or_else(|_| {
        Err(JoinError::Unavailable("the request failed with an internal error".to_owned()))
    })
}

pub(super) fn read(path: &Path) -> Result<String, JoinError> {
    let text = std::fs::read_to_string(path);
    text.map_err(|error| JoinError::Unavailable(format!("{}: {error}", path.display())))
}

pub(super) fn unavailable(error: impl std::fmt::Display) -> JoinError {
    JoinError::Unavailable(error.to_string())
}
