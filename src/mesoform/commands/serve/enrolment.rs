//! The HTTP API with which hosts join the cluster through the operator's machine.

use super::error::EnrolmentError;
use super::members::{ClusterMembers, InventoryFile, plan};
use super::used_tokens::UsedTokensFile;
use axum::body::Bytes;
use axum::extract::{ConnectInfo, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Response};
use axum::routing::post;
use axum::{Extension, Json, Router};
use jiff::Timestamp;
use mesoform_cluster::{OperatorDir, Secrets, certificate_grants};
use mesoform_http::{Encrypted, error_response};
use mesoform_identity::{
    IdentityError, JOIN_PATH, JoinRateLimiter, JoinRefusal, JoinRequest, JoinResponse, JoinServer,
    MAX_JOIN_REQUEST, TokenVerifier, VerifiedJoin,
};
use mesoform_plan::{Plan, Step};
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

pub struct EnrolmentApi {
    operator_dir: OperatorDir,
    verifier: TokenVerifier,
    secrets: Secrets,
    inventory: InventoryFile,
    rate_limiter: Mutex<JoinRateLimiter>,
}

/// Result of a valid request.
enum EnrolmentResult {
    Joined(JoinResponse),
    /// The host has to wait for masters that have not joined yet. `is_new` is true for the host's
    /// first request.
    Waiting {
        reason: String,
        is_new: bool,
    },
}

impl EnrolmentApi {
    /// # Errors
    /// The CA certificate is not valid.
    pub fn new(
        operator_dir: OperatorDir,
        secrets: Secrets,
        inventory: InventoryFile,
    ) -> Result<Self, IdentityError> {
        let verifier =
            TokenVerifier::new(JoinServer::Operator, operator_dir.authority.certificate_pem())?;
        Ok(Self { operator_dir, verifier, secrets, inventory, rate_limiter: Mutex::default() })
    }

    pub fn routes(self) -> Router {
        Router::new().route(JOIN_PATH, post(join)).with_state(Arc::new(self))
    }

    fn enrol(
        &self,
        request: &JoinRequest,
        from: IpAddr,
    ) -> Result<EnrolmentResult, EnrolmentError> {
        let now = Timestamp::now();
        let mut join = self.verifier.verify(request, now)?;
        // The token is for machines that are not in the inventory (`render --role`).
        let is_unlisted = join.claims.unlisted_hosts.is_some();
        let mut tokens_file = UsedTokensFile::open(&self.operator_dir.dir)?;
        // A host that repeats its request is already known.
        if is_unlisted && !tokens_file.tokens.contains_keys(&join) {
            check_new_host(&self.inventory.read(&tokens_file.tokens)?, &join)?;
        }
        if let Some(address) = request.address.filter(|address| is_unlisted && *address != from) {
            return Err(EnrolmentError::AddressMismatch { reported: address, from });
        }
        // If the host also gets a plan (the steps that set it up), this answer is replaced below by
        // an answer with the secrets that the plan needs.
        let secrets = request.secrets.clone();
        let mut answer = self.answer_with_secrets(secrets, &join)?;
        let is_new = tokens_file.tokens.record_use(&join, now)?;
        if is_new {
            tokens_file.save()?;
        }
        if let Some(group) =
            tokens_file.tokens.master_group(&join).filter(|group| !group.is_complete())
        {
            return Ok(EnrolmentResult::Waiting { reason: group.to_string(), is_new });
        }
        if is_unlisted || request.wants_plan {
            let members = self.inventory.read(&tokens_file.tokens)?;
            if !members.has_masters() {
                let reason = "the masters of the cluster have not joined yet".to_owned();
                return Ok(EnrolmentResult::Waiting { reason, is_new });
            }
            let plan = self.add_and_plan(&members, &mut tokens_file, &join, from)?;
            let names = plan.steps.iter().filter_map(|step| match step {
                Step::Credential { name, .. } => Some(name.clone()),
                _ => None,
            });
            answer = self.answer_with_secrets(names.collect(), &join)?;
            answer.plan =
                Some(plan.to_json().map_err(|e| EnrolmentError::Inventory(e.to_string()))?);
            // A token for unlisted hosts contains no names and addresses for their certificates, so
            // take these from the plan.
            let mut grants = certificate_grants(&plan);
            for (role, approved) in &mut join.approved {
                approved.grant = grants.remove(role).ok_or(JoinRefusal::Role(*role))?;
            }
        }
        // Unlock the file, so that other requests need not wait while the certificates are signed.
        drop(tokens_file);
        for (role, approved) in &join.approved {
            let chain = self
                .operator_dir
                .authority
                .sign_approved(approved)
                .map_err(EnrolmentError::Internal)?;
            answer.chains.insert(*role, chain);
        }
        Ok(EnrolmentResult::Joined(answer))
    }

    fn answer_with_secrets(
        &self,
        names: Vec<String>,
        join: &VerifiedJoin,
    ) -> Result<JoinResponse, EnrolmentError> {
        let mut answer = JoinResponse::default();
        for name in names {
            let secret = self.secrets.of(&name, &join.claims.roles);
            let secret =
                secret.ok_or_else(|| EnrolmentError::Secret(shorten(&name)))?.expose().to_owned();
            answer.secrets.insert(name, secret);
        }
        Ok(answer)
    }

    /// Adds new hosts to the inventory, and returns the plan of this host.
    fn add_and_plan(
        &self,
        members: &ClusterMembers,
        tokens_file: &mut UsedTokensFile,
        join: &VerifiedJoin,
        from: IpAddr,
    ) -> Result<Plan, EnrolmentError> {
        let (spec, index) = members.cluster(&join.host)?;
        let host =
            spec.hosts.get(index).ok_or_else(|| EnrolmentError::HostRemoved(join.host.clone()))?;
        if join.address.is_some() && host.address.parse() != Ok(from) {
            let (host, known) = (host.name.clone(), host.address.clone());
            return Err(EnrolmentError::AddressChanged { host, known, from });
        }
        let plan = plan(&spec, &self.operator_dir, host)?;
        if self.inventory.add_joined_hosts(members, &mut tokens_file.tokens) {
            tokens_file.save()?;
        }
        Ok(plan.join_part())
    }
}

/// Checks the name and address that an unknown machine reports.
fn check_new_host(members: &ClusterMembers, join: &VerifiedJoin) -> Result<(), EnrolmentError> {
    let name = &join.host;
    if members.has(name) {
        return Err(EnrolmentError::HostExists(shorten(name)));
    }
    if !members.is_valid_name(name) {
        return Err(EnrolmentError::InvalidName(shorten(name)));
    }
    match join.is_master() && members.has_masters() {
        true => Err(EnrolmentError::MastersExist),
        false => Ok(()),
    }
}

async fn join(
    State(api): State<Arc<EnrolmentApi>>,
    ConnectInfo(from): ConnectInfo<SocketAddr>,
    encrypted: Option<Extension<Encrypted>>,
    body: Bytes,
) -> Response {
    let refuse = |status, message: String| {
        tracing::warn!(peer = %from, "rejected a join request: {message}");
        error_response(status, message)
    };
    // Logs at debug level, since any client could flood the log with these errors.
    let refuse_without_warning = |status, message: &str| {
        tracing::debug!(peer = %from, "rejected a join request: {message}");
        error_response(status, message)
    };
    let allowed = {
        let mut rate_limiter = api.rate_limiter.lock().unwrap_or_else(PoisonError::into_inner);
        rate_limiter.allow(from.ip(), Instant::now())
    };
    if !allowed {
        let message = "too many requests from this address; try again in a minute";
        return refuse_without_warning(StatusCode::TOO_MANY_REQUESTS, message);
    }
    if encrypted.is_none() {
        return refuse_without_warning(StatusCode::FORBIDDEN, "use https:// to join");
    }
    if body.len() > MAX_JOIN_REQUEST {
        return refuse(StatusCode::PAYLOAD_TOO_LARGE, "the request is too long".to_owned());
    }
    let request: JoinRequest = match serde_json::from_slice(&body) {
        Ok(request) => request,
        // The parser's message could contain a part of the token.
        Err(_) => return refuse(StatusCode::BAD_REQUEST, "this is not a valid request".to_owned()),
    };
    let ip = from.ip().to_canonical();
    let host = shorten(&request.host);
    let work = tokio::task::spawn_blocking(move || api.enrol(&request, ip));
    match work.await {
        Ok(Ok(EnrolmentResult::Joined(answer))) => {
            tracing::info!(peer = %from, ?host, "a host has joined");
            Json(answer).into_response()
        }
        Ok(Ok(EnrolmentResult::Waiting { reason, is_new })) => {
            if is_new {
                tracing::info!(peer = %from, ?host, "a host is waiting: {reason}");
            }
            (StatusCode::ACCEPTED, reason).into_response()
        }
        Ok(Err(error)) => refuse(error.status(), error.to_string()),
        Err(_) => {
            let message = "signing the certificates was interrupted".to_owned();
            refuse(StatusCode::INTERNAL_SERVER_ERROR, message)
        }
    }
}

/// Truncates a client-supplied name for use in a message.
fn shorten(name: &str) -> String {
    name.chars().take(64).collect()
}

#[cfg(test)]
mod tests;
