//! Gives an agent with the lasting token all that it needs: the binary, its plan, certificates and secret files.

use super::join::{
    JoinError, JoinFiles, check_rate, read, refuse, run_blocking, sign, unavailable,
};
use crate::joined_agents::{JoinedAgents, Member, is_host_key};
use axum::body::{Body, Bytes};
use axum::extract::{ConnectInfo, RawQuery, State};
use axum::response::{IntoResponse as _, Response};
use axum::routing::post;
use axum::{Json, Router};
use http::header::CONTENT_LENGTH;
use jiff::Timestamp;
use mesoform_access::JoinTokenStore;
use mesoform_alerts::{JoinRefusal, RefusedMachines};
use mesoform_identity::{
    AGENT_ROLES, JoinOffers, JoinRateLimiter, JoinResponse, LASTING_BINARY_PATH, LASTING_JOIN_PATH,
    LastingRefusal, LastingRequest, LastingTicket, OFFERS_FILE, RateLimiter, Root,
};
use mesoform_settings::PkiPaths;
use serde::de::DeserializeOwned;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};
use tokio::time::timeout;
use tokio_util::io::ReaderStream;

const CHUNK_BYTES: usize = 256 << 10;
const RECORD_TIMEOUT: Duration = Duration::from_secs(2);
/// A successor waits until the agent before it has timed out.
const SUCCESSION_SECONDS: f64 = 180.0;

pub struct LastingJoin {
    agents: JoinedAgents,
    files: JoinFiles,
    issuer: PkiPaths,
    limiter: Mutex<JoinRateLimiter>,
    /// Limits the writes of refusals to the quorum.
    records: Mutex<RateLimiter<IpAddr>>,
}

impl LastingJoin {
    pub fn routes(agents: JoinedAgents, files: JoinFiles, issuer: PkiPaths) -> Router {
        let records =
            Mutex::new(RateLimiter::new(1, RefusedMachines::INTERVAL, RefusedMachines::MAX));
        Router::new()
            .route(LASTING_BINARY_PATH, post(send_binary))
            .route(LASTING_JOIN_PATH, post(join))
            .with_state(Arc::new(Self {
                agents,
                files,
                issuer,
                limiter: Mutex::default(),
                records,
            }))
    }

    /// The offers, if the token and the address are admitted. The files are read each time, so `up` needs no restart.
    async fn offers_for(&self, token: &str, from: IpAddr) -> Result<JoinOffers, JoinError> {
        let ca_file = self.issuer.ca.clone();
        let (offers, roots) = run_blocking(move || {
            let file = ca_file.with_file_name(OFFERS_FILE);
            if !file.exists() {
                return Err(LastingRefusal::SwitchedOff.into());
            }
            let offers: JoinOffers = serde_json::from_str(&read(&file)?).map_err(unavailable)?;
            Ok((offers, Root::all(&read(&ca_file)?)))
        })
        .await?;
        let [root] = &roots[..] else {
            return Err(unavailable(
                "the cluster's CA is being replaced; finish `mesoform rotate`",
            ));
        };
        offers.check_address(from)?;
        let tokens = JoinTokenStore(self.agents.quorum.clone());
        if !tokens.is_valid(token, &root.fingerprint).await.map_err(unavailable)? {
            return Err(LastingRefusal::InvalidToken.into());
        }
        Ok(offers)
    }

    async fn binary(&self, from: IpAddr, arch: &str, body: &[u8]) -> Result<Response, JoinError> {
        check_rate(&self.limiter, from)?;
        let ticket: LastingTicket = parse(body)?;
        let offers = self.offers_for(&ticket.token, from).await?;
        if arch != std::env::consts::ARCH {
            return Err(JoinError::Architecture);
        }
        let file = tokio::fs::File::open(&offers.binary).await.map_err(unavailable)?;
        let size = file.metadata().await.map_err(unavailable)?.len();
        let body = Body::from_stream(ReaderStream::with_capacity(file, CHUNK_BYTES));
        Ok(([(CONTENT_LENGTH, size)], body).into_response())
    }

    async fn join(&self, from: IpAddr, body: &[u8]) -> Result<JoinResponse, JoinError> {
        check_rate(&self.limiter, from)?;
        let request: LastingRequest = parse(body)?;
        let offers = self.offers_for(&request.token, from).await?;
        if request.address != from {
            return Err(LastingRefusal::Translated { own: request.address, from }.into());
        }
        let offer = offers.for_machine(&request.name, from)?;
        let (approved, keys) = request.approve(&offer)?;
        let member = Member {
            address: from,
            keys,
            host_key: request.host_key.filter(|key| is_host_key(key)),
            joined_at: Timestamp::now(),
            is_in_inventory: offer.is_in_inventory,
        };
        self.agents.admit(&offer.host, member).await.map_err(|it| unavailable(it.message))??;
        tracing::info!(peer = %from, host = offer.host, "an agent joins with the lasting token");
        self.change_refused(|machines| machines.remove(from)).await;
        let (files, issuer) = (self.files.clone(), self.issuer.clone());
        run_blocking(move || {
            let secrets = files.read_all(&offer.secrets, &AGENT_ROLES)?;
            let chains = sign(&issuer, &approved, Timestamp::now())?;
            Ok(JoinResponse { chains, secrets, plan: Some(offer.plan) })
        })
        .await
    }

    async fn refuse(&self, from: SocketAddr, error: &JoinError) -> Response {
        let address = from.ip().to_canonical();
        let is_due = || {
            let mut records = self.records.lock().unwrap_or_else(PoisonError::into_inner);
            records.allow(address, Instant::now())
        };
        if let Some(refusal) = for_operator(error)
            && is_due()
        {
            let now = mesoform_api::Timestamp::now();
            self.change_refused(|machines| machines.add(address, refusal, now)).await;
        }
        refuse(from, error)
    }

    /// The machine gets its answer even if this fails.
    async fn change_refused(&self, edit: impl FnOnce(&mut RefusedMachines)) {
        let _ = timeout(RECORD_TIMEOUT, RefusedMachines::change(&self.agents.quorum, edit)).await;
    }
}

/// `None` for errors that a client outside `mesoform_join_from` can cause, and for faults that are problems by themselves.
fn for_operator(error: &JoinError) -> Option<JoinRefusal> {
    use LastingRefusal::{Address, Alive, InvalidToken, JustJoined, SwitchedOff};
    let patience_seconds = match error {
        JoinError::Lasting(Address(_) | SwitchedOff) => return None,
        JoinError::Lasting(InvalidToken) => {
            return Some(JoinRefusal {
                cause: "its token was revoked, or belongs to another cluster".to_owned(),
                cure: "run `mesoform render --cloud-config --lasting`, and create the machine again with that user data".to_owned(),
                patience_seconds: 0.0,
            });
        }
        JoinError::Lasting(Alive(_)) => SUCCESSION_SECONDS,
        JoinError::Lasting(JustJoined { minutes, .. }) => {
            SUCCESSION_SECONDS + *minutes as f64 * 60.0
        }
        JoinError::Lasting(_) | JoinError::Architecture => 0.0,
        _ => return None,
    };
    let cure = "it keeps trying until it joins, or is deleted".to_owned();
    Some(JoinRefusal { cause: error.to_string(), cure, patience_seconds })
}

/// The parser's error is not shown, since it could contain a part of the token.
fn parse<T: DeserializeOwned>(body: &[u8]) -> Result<T, JoinError> {
    serde_json::from_slice(body).map_err(|_| JoinError::Malformed)
}

async fn send_binary(
    State(handler): State<Arc<LastingJoin>>,
    ConnectInfo(from): ConnectInfo<SocketAddr>,
    RawQuery(arch): RawQuery,
    body: Bytes,
) -> Response {
    let sent = handler.binary(from.ip().to_canonical(), &arch.unwrap_or_default(), &body).await;
    match sent {
        Ok(binary) => binary,
        Err(error) => handler.refuse(from, &error).await,
    }
}

async fn join(
    State(handler): State<Arc<LastingJoin>>,
    ConnectInfo(from): ConnectInfo<SocketAddr>,
    body: Bytes,
) -> Response {
    match handler.join(from.ip().to_canonical(), &body).await {
        Ok(answer) => Json(answer).into_response(),
        Err(error) => handler.refuse(from, &error).await,
    }
}
