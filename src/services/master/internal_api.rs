//! The internal port 5055, for the cluster's own services. It uses mutual TLS, also if the public
//! port uses plain HTTP.

use crate::leader_lookup::{ApiPort, LeaderLookup};
use crate::{agents_api, api};
use axum::Router;
use mesoform_http::require_roles;
use mesoform_identity::Role;

/// The roles that may connect.
pub const ROLES: [Role; 4] = [Role::Agent, Role::Scheduler, Role::Operator, Role::Overlay];

/// The routes of port 5055. Each role may use only the routes that it needs, so that a stolen certificate of an agent
/// does not allow to run tasks on other hosts.
pub fn router(lookup: LeaderLookup) -> Router {
    let frameworks = api::scheduler::router(lookup.clone(), ApiPort::Internal);
    let frameworks = frameworks.merge(api::resources_router(lookup.clone()));
    let agents = agents_api::router(lookup);
    require_roles(&[Role::Agent], agents)
        .merge(require_roles(&[Role::Scheduler, Role::Operator], frameworks))
}
