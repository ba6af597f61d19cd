use crate::Caller;
use crate::guard::forbidden;
use axum::Router;
use axum::extract::Request;
use axum::middleware::{Next, from_fn};
use mesoform_identity::Role;

/// Restricts `router` to callers with a certificate of one of `roles`, on a port that accepts
/// several roles.
pub fn require_roles(roles: &'static [Role], router: Router) -> Router {
    router.route_layer(from_fn(move |request: Request, next: Next| async move {
        match request.extensions().get::<Caller>() {
            Some(Caller::Peer(peer)) if roles.contains(&peer.role) => next.run(request).await,
            Some(Caller::Peer(peer)) => {
                *forbidden(&format!("the role {} may not call {}", peer.role, request.uri().path()))
            }
            _ => *forbidden("this path requires a certificate of this cluster"),
        }
    }))
}

impl Caller {
    /// Rejects certificates of other roles than `roles`. Callers without a certificate
    /// pass. This protects the APIs for users if the key of a service is stolen: an
    /// attacker with an agent's key must not be able to start tasks on other hosts.
    /// # Errors
    /// The certificate has another role.
    pub fn require_role_in(&self, roles: &[Role]) -> Result<(), String> {
        match self {
            Self::Peer(peer) if !roles.contains(&peer.role) => {
                Err(format!("the role {} may not call this API", peer.role))
            }
            Self::Peer(_) | Self::User(_) | Self::Token(_) | Self::Anonymous => Ok(()),
        }
    }
}
