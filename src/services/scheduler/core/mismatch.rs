//! Reasons why an offer does not match an app, for `/v2/queue`.

use super::constraints::PlacementRules;
use super::offer_plan::{OfferPlan, fixed_ports};
use super::placed::Placed;
use crate::model::{AppDefinition, HostPort, milli};

/// The first requirement that an offer does not meet, in Marathon's order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum OfferMismatch {
    UnfulfilledRole,
    UnfulfilledConstraint,
    /// The instance needs new volumes, and the agent has joined by itself. Marathon does not have this reason.
    JoinedAgent,
    /// The agent cannot start this kind of task at the moment. Marathon does not have this reason.
    AgentObstacle,
    /// The app has an image, and the agent has no container engine. Marathon does not have this
    /// reason.
    NoContainerEngine,
    InsufficientCpus,
    InsufficientMemory,
    InsufficientDisk,
    InsufficientPorts,
}

impl OfferMismatch {
    /// All reasons, in the order of the checks.
    pub const ALL: [Self; 9] = [
        Self::UnfulfilledRole,
        Self::UnfulfilledConstraint,
        Self::JoinedAgent,
        Self::AgentObstacle,
        Self::NoContainerEngine,
        Self::InsufficientCpus,
        Self::InsufficientMemory,
        Self::InsufficientDisk,
        Self::InsufficientPorts,
    ];

    /// How well a mismatch explains why an app waits. Later checks came closer to a match, but an
    /// obstacle ranks highest, since an operator has to remove it.
    pub fn rank(self) -> (bool, Self) {
        (self == Self::AgentObstacle, self)
    }

    /// The `reason` in the summaries of `/v2/queue`.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::UnfulfilledRole => "UnfulfilledRole",
            Self::UnfulfilledConstraint => "UnfulfilledConstraint",
            Self::JoinedAgent => "JoinedAgent",
            Self::AgentObstacle => "AgentObstacle",
            Self::NoContainerEngine => "NoContainerEngine",
            Self::InsufficientCpus => "InsufficientCpus",
            Self::InsufficientMemory => "InsufficientMemory",
            Self::InsufficientDisk => "InsufficientDisk",
            Self::InsufficientPorts => "InsufficientPorts",
        }
    }
}

impl OfferPlan {
    /// Why `app` cannot be launched on this offer; `None` if it can. `placed` are the app's
    /// instances with the same configuration.
    pub fn mismatch(
        &self,
        app: &AppDefinition,
        rules: &PlacementRules<'_>,
        placed: &Placed,
    ) -> Option<OfferMismatch> {
        if !app.accepted_resource_roles.iter().any(|role| self.offer.has_role(role)) {
            return Some(OfferMismatch::UnfulfilledRole);
        }
        if !rules.allow(&self.offer, placed) {
            return Some(OfferMismatch::UnfulfilledConstraint);
        }
        self.shortage(app)
    }

    /// Like [`Self::mismatch`], for an instance that has no volumes on this agent yet.
    pub fn mismatch_for_new(
        &self,
        app: &AppDefinition,
        rules: &PlacementRules<'_>,
        placed: &Placed,
    ) -> Option<OfferMismatch> {
        let is_refused = app.is_resident() && !self.offer.takes_new_volumes(&app.constraints);
        let refusal = is_refused.then_some(OfferMismatch::JoinedAgent);
        self.mismatch(app, rules, placed).into_iter().chain(refusal).min()
    }

    /// The resource that the offer lacks for one more instance of `app`.
    pub fn shortage(&self, app: &AppDefinition) -> Option<OfferMismatch> {
        let offer = &self.offer;
        let ports = offer.ports();
        let has_ports = ports.len() >= host_ports(app) as u64
            && fixed_ports(app).into_iter().all(|port| ports.contains_value(port.into()));
        let checks = [
            (offer.obstacle(app).is_none(), OfferMismatch::AgentObstacle),
            (!app.needs_image() || offer.runs_images(), OfferMismatch::NoContainerEngine),
            (offer.cpus() >= milli(app.cpus), OfferMismatch::InsufficientCpus),
            (offer.mem() >= milli(app.mem), OfferMismatch::InsufficientMemory),
            (offer.disk() >= milli(app.total_disk()), OfferMismatch::InsufficientDisk),
            (has_ports, OfferMismatch::InsufficientPorts),
        ];
        checks.into_iter().find(|(enough, _)| !enough).map(|(_, mismatch)| mismatch)
    }
}

/// The number of different host ports that one instance needs.
pub(super) fn host_ports(app: &AppDefinition) -> usize {
    let any = app.ports().filter(|port| port.host == HostPort::Any).count();
    any + fixed_ports(app).len()
}
