//! Reasons why an offer does not match an app, for `/v2/queue`.

use super::constraints::PlacementRules;
use super::offer::milli;
use super::offer_plan::{OfferPlan, fixed_ports};
use crate::model::{AppDefinition, HostPort, Instance};
use std::sync::Arc;

/// The first requirement that an offer does not meet, in Marathon's order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum OfferMismatch {
    UnfulfilledRole,
    UnfulfilledConstraint,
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
    pub const ALL: [Self; 8] = [
        Self::UnfulfilledRole,
        Self::UnfulfilledConstraint,
        Self::AgentObstacle,
        Self::NoContainerEngine,
        Self::InsufficientCpus,
        Self::InsufficientMemory,
        Self::InsufficientDisk,
        Self::InsufficientPorts,
    ];

    /// The `reason` in the summaries of `/v2/queue`.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::UnfulfilledRole => "UnfulfilledRole",
            Self::UnfulfilledConstraint => "UnfulfilledConstraint",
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
        placed: &[Arc<Instance>],
    ) -> Option<OfferMismatch> {
        if !app.accepted_resource_roles.iter().any(|role| self.offer.has_role(role)) {
            return Some(OfferMismatch::UnfulfilledRole);
        }
        if !rules.allow(&self.offer, placed) {
            return Some(OfferMismatch::UnfulfilledConstraint);
        }
        self.shortage(app)
    }

    /// The resource that the offer lacks for one more instance of `app`.
    pub fn shortage(&self, app: &AppDefinition) -> Option<OfferMismatch> {
        let offer = &self.offer;
        let has_ports = self.free_ports() >= host_ports(app)
            && fixed_ports(app).iter().all(|port| self.has_port(*port));
        let checks = [
            (offer.obstacle(app).is_none(), OfferMismatch::AgentObstacle),
            (!app.needs_image() || offer.runs_images(), OfferMismatch::NoContainerEngine),
            (offer.cpus >= milli(app.cpus), OfferMismatch::InsufficientCpus),
            (offer.mem >= milli(app.mem), OfferMismatch::InsufficientMemory),
            (offer.disk >= milli(app.disk), OfferMismatch::InsufficientDisk),
            (has_ports, OfferMismatch::InsufficientPorts),
        ];
        checks.into_iter().find(|(enough, _)| !enough).map(|(_, mismatch)| mismatch)
    }

    /// The reason as a message for users, with the required and the available amount.
    pub fn explain(&self, app: &AppDefinition, mismatch: OfferMismatch) -> String {
        let offer = &self.offer;
        let amount = |resource: &str, wanted: f64, free: i64| {
            format!("needs {wanted} {resource}, {} are free", free as f64 / 1000.0)
        };
        match mismatch {
            OfferMismatch::UnfulfilledRole => {
                let roles = app.accepted_resource_roles.join(", ");
                format!("needs an agent with the attribute role:{roles}")
            }
            OfferMismatch::UnfulfilledConstraint => "does not fulfil the constraints".to_owned(),
            OfferMismatch::AgentObstacle => offer.obstacle(app).unwrap_or_default().to_owned(),
            OfferMismatch::NoContainerEngine => {
                "needs a container image, and the agent has no Docker or Podman".to_owned()
            }
            OfferMismatch::InsufficientCpus => amount("CPUs", app.cpus, offer.cpus),
            OfferMismatch::InsufficientMemory => amount("MiB of memory", app.mem, offer.mem),
            OfferMismatch::InsufficientDisk => amount("MiB of disk", app.disk, offer.disk),
            OfferMismatch::InsufficientPorts => self.explain_ports(app),
        }
    }

    fn explain_ports(&self, app: &AppDefinition) -> String {
        let range = |(first, last): &(u16, u16)| {
            if first == last { first.to_string() } else { format!("{first}-{last}") }
        };
        let free: Vec<String> = self.offer.ports.iter().map(range).collect();
        let free = if free.is_empty() { "none".to_owned() } else { free.join(", ") };
        let missing: Vec<String> = fixed_ports(app)
            .iter()
            .filter(|port| !self.has_port(**port))
            .map(u16::to_string)
            .collect();
        if missing.is_empty() {
            return format!("needs {} ports; free ports: {free}", host_ports(app));
        }
        format!("needs port {}, which is not free; free ports: {free}", missing.join(", "))
    }
}

/// The number of different host ports that one instance needs.
fn host_ports(app: &AppDefinition) -> usize {
    let any = app.ports().filter(|port| port.host == HostPort::Any).count();
    any + fixed_ports(app).len()
}
