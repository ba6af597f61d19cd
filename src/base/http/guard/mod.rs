//! Decides which requests are accepted, and who sent them.

mod body;
mod malformed;
mod middleware;
mod query_token;

pub(crate) use middleware::{MiddlewareState, access_middleware};

use crate::monitor::ConnectionMonitor;
use crate::response::{error_response, unauthorized};
use crate::slots::ClientKind;
use crate::tokens::CONSUL_TOKEN;
use crate::{
    Caller, Credentials, Purpose, TokenDigest, TokenVerifier, dns_rebinding, refuse_cross_origin,
};
use axum::response::Response;
use http::request::Parts;
use http::{StatusCode, header};
use mesoform_identity::{Peer, Role};
use std::sync::Arc;

/// Paths without authentication, for load balancers and monitoring.
const PUBLIC_PATHS: [&str; 2] = ["/ping", "/health"];

/// The rules for access to a server.
#[derive(Debug)]
pub(crate) enum AccessPolicy {
    /// Accepts cluster certificates, Basic credentials and tokens. Without a credentials file, it also
    /// accepts anonymous clients. `host` is the host in the server's own certificate. With
    /// `loopback_only`, requests must name this machine in `Host`, to prevent DNS rebinding.
    Api {
        credentials: Option<Credentials>,
        tokens: Option<Arc<dyn TokenVerifier>>,
        loopback_only: bool,
        host: Option<String>,
    },
    /// Requires a client certificate with one of these roles, except for `public_paths`.
    MutualTls { roles: Vec<Role>, public_paths: Vec<&'static str> },
}

/// Properties of the connection, as an extension of every request.
#[derive(Debug, Clone)]
pub(crate) struct ConnectionInfo {
    /// The identity in the client's certificate, if it has one of this cluster.
    pub(crate) peer: Option<Peer>,
    pub(crate) monitor: Arc<ConnectionMonitor>,
}

impl AccessPolicy {
    /// Whether clients need no credentials.
    pub(crate) fn is_open(&self) -> bool {
        matches!(self, Self::Api { credentials: None, .. })
    }

    /// Whether this is a message of libmesos, which sends an empty `Host`, and many chunked requests on one
    /// connection. It needs no check for DNS rebinding, since a browser cannot send an empty `Host`.
    fn is_libprocess_message(&self, parts: &Parts) -> bool {
        self.is_open()
            && parts.headers.contains_key("libprocess-from")
            && parts.headers.get(header::HOST).is_some_and(|host| host.is_empty())
    }

    /// The kind of client, by its certificate, for the assignment of connection slots.
    pub(crate) fn client_kind(&self, peer: Option<&Peer>) -> ClientKind {
        let may_follow = |peer: &Peer| peer.role == Role::Agent && matches!(self, Self::Api { .. });
        match peer.filter(|peer| may_follow(peer) || self.check_peer(peer).is_ok()) {
            None => ClientKind::Anonymous,
            Some(peer) => {
                let is_limited = matches!(peer.role, Role::Agent | Role::Dns | Role::Balancer);
                let agent_host = is_limited.then(|| peer.host.clone());
                ClientKind::ClusterMember { agent_host }
            }
        }
    }

    /// Returns the sender of a request, or the response that rejects it.
    async fn authorize(&self, peer: Option<Peer>, parts: &Parts) -> Result<Caller, Box<Response>> {
        // Browsers never have the key of a service, but an operator's certificate may be installed in
        // a browser.
        let is_service = peer.as_ref().is_some_and(|peer| peer.role != Role::Operator);
        if !is_service
            && let Some(response) = refuse_cross_origin(&parts.method, &parts.uri, &parts.headers)
        {
            return Err(response.into());
        }
        if let Self::Api { loopback_only: true, .. } = self
            && !self.is_libprocess_message(parts)
            && let Some(cause) = dns_rebinding::rejection_cause(parts)
        {
            return Err(forbidden(&format!("the request is rejected: {cause}")));
        }
        if let (Some(peer), Self::Api { .. }) = (&peer, self)
            && !may_call(peer.role, parts.uri.path())
        {
            return Err(forbidden(&format!("the role {} may not call this API", peer.role)));
        }
        match (peer, self) {
            (Some(peer), Self::MutualTls { .. }) => self.authorize_peer(peer),
            // The only routes for the agents of other hosts.
            (Some(peer), Self::Api { .. })
                if peer.role == Role::Agent && (is_feed(parts.uri.path()) || reads_blob(parts)) =>
            {
                Ok(Caller::Peer(peer))
            }
            // The servers of the quorum (the key-value store) do not use these APIs: they are
            // treated as clients without a certificate, and need a password.
            (Some(peer), Self::Api { .. }) if peer.role != Role::Quorum => {
                self.authorize_peer(peer)
            }
            (_, Self::Api { credentials, tokens, .. }) => {
                let is_public = PUBLIC_PATHS.contains(&parts.uri.path());
                match tokens.as_deref().zip(TokenDigest::in_headers(&parts.headers)) {
                    Some((verifier, token)) if !is_public => verify(verifier, token, parts).await,
                    _ => authenticate_user(credentials.as_ref(), parts),
                }
            }
            (None, Self::MutualTls { public_paths, .. })
                if public_paths.contains(&parts.uri.path()) =>
            {
                Ok(Caller::Anonymous)
            }
            (None, Self::MutualTls { .. }) => {
                Err(forbidden("this port requires a certificate of this cluster"))
            }
        }
    }

    fn authorize_peer(&self, peer: Peer) -> Result<Caller, Box<Response>> {
        match self.check_peer(&peer) {
            Ok(()) => Ok(Caller::Peer(peer)),
            Err(cause) => Err(forbidden(&cause)),
        }
    }

    /// Whether this certificate gives access. The error is the reason for the rejection.
    fn check_peer(&self, peer: &Peer) -> Result<(), String> {
        match self {
            Self::MutualTls { roles, .. } if roles.contains(&peer.role) => Ok(()),
            Self::MutualTls { .. } => Err(format!("the role {} may not call this port", peer.role)),
            Self::Api { .. } if peer.role == Role::Quorum => {
                Err("the certificate of a quorum voter gives no access to this API".to_owned())
            }
            Self::Api { host, .. } if may_access_host(peer, host.as_deref()) => Ok(()),
            Self::Api { .. } => {
                Err("an agent's certificate gives access only to the APIs of its own host"
                    .to_owned())
            }
        }
    }
}

fn authenticate_user(
    credentials: Option<&Credentials>,
    parts: &Parts,
) -> Result<Caller, Box<Response>> {
    let Some(credentials) = credentials else { return Ok(Caller::Anonymous) };
    let header = parts.headers.get(header::AUTHORIZATION);
    match header.and_then(|header| credentials.authenticate(header)) {
        Some(user) => Ok(Caller::User(user)),
        None if PUBLIC_PATHS.contains(&parts.uri.path()) => Ok(Caller::Anonymous),
        None => Err(reject_credentials(
            parts,
            "this API requires Basic credentials, a token or a certificate of this cluster",
        )),
    }
}

async fn verify(
    verifier: &dyn TokenVerifier,
    token: TokenDigest,
    parts: &Parts,
) -> Result<Caller, Box<Response>> {
    let purpose = if parts.method.is_safe() { Purpose::Read } else { Purpose::Change };
    match verifier.verify(token, purpose).await {
        Ok(Some(holder)) => Ok(Caller::Token(holder)),
        Ok(None) => Err(reject_credentials(
            parts,
            "the token is unknown, revoked or expired; ask the cluster's operator for a new one",
        )),
        Err(cause) => {
            let message = format!("the token cannot be verified, so nothing was changed: {cause}");
            Err(Box::new(error_response(StatusCode::SERVICE_UNAVAILABLE, message)))
        }
    }
}

/// Consul's clients take the status 401 to mean that the server has no tokens at all.
fn reject_credentials(parts: &Parts, message: &str) -> Box<Response> {
    match parts.headers.contains_key(CONSUL_TOKEN) {
        true => forbidden(message),
        false => Box::new(unauthorized(message)),
    }
}

/// DNS, balancer and overlay handle the packets of untrusted clients, so their keys open only the
/// routes that these services need.
fn may_call(role: Role, path: &str) -> bool {
    match role {
        Role::Dns => is_feed(path),
        Role::Balancer => is_feed(path) || path.starts_with("/mesoform/balancer/"),
        Role::Overlay => false,
        _ => true,
    }
}

fn is_feed(path: &str) -> bool {
    matches!(path, "/mesoform/endpoints" | "/mesoform/endpoints/report")
}

fn reads_blob(parts: &Parts) -> bool {
    parts.method.is_safe()
        && parts
            .uri
            .path()
            .strip_prefix(mesoform_oci::BLOBS)
            .is_some_and(|rest| rest.parse::<mesoform_oci::Digest>().is_ok())
}

/// An attacker who breaks out of a task may get the key of the host's agent. That key must not give
/// access to sandboxes on other hosts.
fn may_access_host(peer: &Peer, host: Option<&str>) -> bool {
    peer.role != Role::Agent || host == Some(&peer.host)
}

/// A response with status 403.
pub(crate) fn forbidden(message: &str) -> Box<Response> {
    Box::new(error_response(StatusCode::FORBIDDEN, message))
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;
    use http::Request;

    /// Browsers send no `Sec-Fetch-Site` over plain HTTP to other hosts than loopback.
    #[test]
    fn the_origin_header_is_checked_on_non_loopback_addresses() {
        let policy =
            AccessPolicy::Api { credentials: None, tokens: None, loopback_only: false, host: None };
        let status = |origin: &str| {
            let request = Request::post("/v2/apps").header("host", "10.0.0.1:8080");
            let (parts, ()) = request.header("origin", origin).body(()).unwrap().into_parts();
            policy.authorize(None, &parts).now_or_never().unwrap().map_err(|reply| reply.status())
        };
        assert_eq!(status("http://10.0.0.1:8080"), Ok(Caller::Anonymous));
        for origin in ["http://10.0.0.1:31000", "http://evil.example", "null"] {
            assert_eq!(status(origin), Err(StatusCode::FORBIDDEN), "{origin}");
        }
    }
}
