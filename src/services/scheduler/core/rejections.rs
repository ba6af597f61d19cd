//! Says in words why agents cannot run another instance of an app.

use super::mismatch::host_ports;
use super::offer::JOINED;
use super::offer_plan::fixed_ports;
use super::{Offer, OfferMismatch, decimal};
use crate::model::{AppDefinition, Timestamp};
use mesoform_api::apps::NO_OFFER_YET;
use mesoform_sharedmap::SharedMap;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Maximum number of agents per app whose last mismatch is stored.
const MAX_AGENTS: usize = 5000;
/// Maximum number of ranges of free ports in a message.
const MAX_RANGES: usize = 3;

#[derive(Debug, Clone, PartialEq)]
struct Rejection {
    mismatch: OfferMismatch,
    /// The free amount of the resource that does not suffice, in thousandths of its unit.
    free: i64,
    /// The agent's obstacle or free ports, with the name of its host.
    detail: Option<Arc<str>>,
}

/// The last mismatch of each agent for one app.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Rejections {
    /// By the agent's id.
    agents: SharedMap<Arc<str>, Rejection>,
    /// The configuration of the app that the agents were compared with.
    config_version: Timestamp,
}

impl Rejections {
    pub fn add(&mut self, app: &AppDefinition, offer: &Offer, mismatch: OfferMismatch) {
        if self.config_version != app.config_version() {
            *self = Self { config_version: app.config_version(), ..Self::default() };
        }
        if self.agents.len() >= MAX_AGENTS && !self.agents.contains_key(offer.agent_id.as_str()) {
            return;
        }
        let host = &offer.host;
        let (free, detail) = match mismatch {
            OfferMismatch::InsufficientCpus => (offer.cpus(), None),
            OfferMismatch::InsufficientMemory => (offer.mem(), None),
            OfferMismatch::InsufficientDisk => (offer.disk(), None),
            OfferMismatch::InsufficientPorts => (0, Some(format!("{host} has {}", ports(offer)))),
            OfferMismatch::AgentObstacle => {
                (0, offer.obstacle(app).map(|obstacle| format!("{host}: {obstacle}")))
            }
            _ => (0, None),
        };
        let rejection = Rejection { mismatch, free, detail: detail.map(Arc::from) };
        self.agents.insert(offer.agent_id.as_str().into(), rejection);
    }

    /// One mismatch for each agent.
    pub fn mismatches(&self) -> impl Iterator<Item = OfferMismatch> {
        self.agents.values().map(|rejection| rejection.mismatch)
    }

    /// Why one agent cannot run `app`, if its last offer has not matched.
    pub fn explain_agent(&self, app: &AppDefinition, agent_id: &str) -> Option<String> {
        let is_current = self.config_version == app.config_version();
        self.agents.get(agent_id).filter(|_| is_current).map(|rejection| clause(app, 1, rejection))
    }

    /// For example "3 agents lack memory: 512 MB asked, 300 MB free", where the free amount is the
    /// largest of these agents. `drained` is the number of drained hosts.
    pub fn explain(&self, app: &AppDefinition, drained: usize) -> String {
        let mut kinds: BTreeMap<OfferMismatch, (usize, &Rejection)> = BTreeMap::new();
        let is_current = self.config_version == app.config_version();
        for rejection in self.agents.values().filter(|_| is_current) {
            let (count, closest) = kinds.entry(rejection.mismatch).or_insert((0, rejection));
            *count += 1;
            if rejection.free > closest.free {
                *closest = rejection;
            }
        }
        if drained == 0 && kinds.keys().eq([&OfferMismatch::NoContainerEngine]) {
            return "no agent can run container images: set mesoform_docker=true, or install Docker \
                    or Podman on an agent"
                .to_owned();
        }
        let mut kinds: Vec<(usize, &Rejection)> = kinds.into_values().collect();
        kinds.sort_by_key(|(_, rejection)| Reverse(rejection.mismatch.rank()));
        let mut clauses: Vec<String> =
            kinds.into_iter().map(|(count, closest)| clause(app, count, closest)).collect();
        match drained {
            0 if clauses.is_empty() => clauses.push(NO_OFFER_YET.to_owned()),
            0 => {}
            1 => clauses.push("1 host is drained".to_owned()),
            _ => clauses.push(format!("{drained} hosts are drained")),
        }
        clauses.join("; ")
    }
}

fn clause(app: &AppDefinition, count: usize, closest: &Rejection) -> String {
    let (agents, lack, have, does) = match count {
        1 => ("1 agent".to_owned(), "lacks", "has", "does"),
        _ => (format!("{count} agents"), "lack", "have", "do"),
    };
    let shortage = |resource: &str, asked: f64, unit: &str| {
        let (asked, free) = (decimal(asked), decimal(closest.free as f64 / 1000.0));
        format!("{agents} {lack} {resource}: {asked}{unit} asked, {free}{unit} free")
    };
    let detail = closest.detail.as_deref().unwrap_or_default();
    match closest.mismatch {
        OfferMismatch::UnfulfilledRole => {
            let roles = app.accepted_resource_roles.join(" or role:");
            format!("{agents} {lack} the attribute role:{roles}")
        }
        OfferMismatch::UnfulfilledConstraint => {
            let texts = app.constraints.iter().map(|rule| Vec::from(rule.clone()).join(":"));
            let texts: Vec<String> = texts.collect();
            let plural = if texts.len() == 1 { "" } else { "s" };
            format!("{agents} {does} not meet the constraint{plural} {}", texts.join(", "))
        }
        OfferMismatch::JoinedAgent => format!(
            "{agents} {have} joined with lasting user data, and may be deleted with all volumes \
             (the constraint {JOINED}:IS:true accepts that)"
        ),
        OfferMismatch::AgentObstacle => format!("{agents} cannot start the app ({detail})"),
        OfferMismatch::NoContainerEngine => format!("{agents} {have} no Docker or Podman"),
        OfferMismatch::InsufficientCpus => shortage("CPUs", app.cpus, ""),
        OfferMismatch::InsufficientMemory => shortage("memory", app.mem, " MB"),
        OfferMismatch::InsufficientDisk => shortage("disk space", app.total_disk(), " MB"),
        OfferMismatch::InsufficientPorts => {
            format!("{agents} {lack} ports: {} asked, {detail} free", asked_ports(app))
        }
    }
}

fn asked_ports(app: &AppDefinition) -> String {
    let fixed: Vec<String> = fixed_ports(app).iter().map(|port| format!("port {port}")).collect();
    match host_ports(app) - fixed.len() {
        any if fixed.is_empty() => any.to_string(),
        0 => fixed.join(", "),
        any => format!("{} and {any} more", fixed.join(", ")),
    }
}

fn ports(offer: &Offer) -> String {
    let range = |(first, last): (u64, u64)| match first == last {
        true => first.to_string(),
        false => format!("{first}-{last}"),
    };
    let ports = offer.ports();
    let ranges: Vec<String> = ports.iter().take(MAX_RANGES).map(range).collect();
    match ports.iter().count() {
        0 => "none".to_owned(),
        1..=MAX_RANGES => ranges.join(", "),
        _ => format!("{} and others", ranges.join(", ")),
    }
}
