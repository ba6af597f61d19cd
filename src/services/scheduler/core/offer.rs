use crate::model::{AppDefinition, Constraint, Network, Operator};
use mesoform_mesos::{RangeSet, Resources, obstacle};
use mesoform_subnets::{ENGINE_NETWORK, WORKS_ATTRIBUTE};
use std::collections::BTreeMap;

/// The attribute of agents that have joined with the lasting token, and are not in the inventory.
pub(super) const JOINED: &str = "mesoform_joined";

/// The free resources of an agent.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Offer {
    pub id: String,
    pub agent_id: String,
    pub host: String,
    /// The address of the host; `None`: use the host name.
    pub address: Option<String>,
    /// The agent's attributes as text (numbers are formatted by [`decimal`]), including `@region`
    /// and `@zone` if the agent has a fault domain.
    pub attributes: BTreeMap<String, String>,
    /// Numbers and ranges among the attributes as the operator has written them, such as `22.10`.
    pub written_attributes: BTreeMap<String, String>,
    /// What every task may use.
    pub resources: Resources,
    /// What is reserved, including volumes.
    pub reserved: Resources,
    /// All resources of the agent. Only lists of agents have them, unless the master is older.
    pub total: Option<Resources>,
    /// False for agents of earlier versions.
    pub can_reserve: bool,
    /// Only in surveys: the agent was asked for [`super::View::engines_to_ask`], and its engine has not answered.
    pub is_engine_silent: bool,
}

impl Offer {
    /// Thousandths of a core.
    pub fn cpus(&self) -> i64 {
        self.amount("cpus")
    }

    /// Thousandths of a MiB.
    pub fn mem(&self) -> i64 {
        self.amount("mem")
    }

    /// Thousandths of a MiB.
    pub fn disk(&self) -> i64 {
        self.amount("disk")
    }

    fn amount(&self, name: &str) -> i64 {
        self.resources.milli(name).try_into().unwrap_or(i64::MAX)
    }

    pub fn ports(&self) -> RangeSet {
        self.resources.ranges("ports")
    }

    /// The value of a constraint's field on this agent.
    pub fn field(&self, name: &str) -> Option<&str> {
        match name {
            "hostname" | "@hostname" => Some(&self.host),
            attribute => self.attributes.get(attribute).map(String::as_str),
        }
    }

    /// Whether an app with `role` in its `acceptedResourceRoles` may use the agent. Each agent has
    /// the role `*`, and the role in its attribute `role`, which takes the place of Mesos'
    /// static reservations.
    pub fn has_role(&self, role: &str) -> bool {
        role == "*" || self.attributes.get("role").is_some_and(|agent_role| agent_role == role)
    }

    /// Why the agent cannot start tasks of `app` at the moment, such as a full disk.
    pub fn obstacle(&self, app: &AppDefinition) -> Option<&str> {
        if !self.can_reserve && app.is_resident() {
            return Some("this version of the agent has no persistent volumes; run `mesoform up`");
        }
        // The version that added reservations also added these.
        if !self.can_reserve && (app.pod().is_some() || app.has_external_volumes()) {
            return Some("this agent is too old for pods and external volumes; run `mesoform up`");
        }
        // An agent that runs images despite an obstacle has only lost the engine's networks.
        let is_spared = || {
            app.has_host_network()
                || self.field(WORKS_ATTRIBUTE).is_some() && needs_only_overlay(app)
        };
        let is_affected = || app.needs_image() && !(self.runs_images() && is_spared());
        let for_containers = || self.field(obstacle::CONTAINERS).filter(|_| is_affected());
        self.field(obstacle::ALL_TASKS).or_else(for_containers)
    }

    /// Whether new volumes of an app with these constraints may be created here. An autoscaling group deletes its machines
    /// with their data, so the app must ask for such an agent by its attribute or its name.
    pub fn takes_new_volumes(&self, constraints: &[Constraint]) -> bool {
        let asks = |constraint: &Constraint| match constraint.field.as_str() {
            "hostname" | "@hostname" => {
                matches!(constraint.operator, Operator::Is | Operator::Like | Operator::Cluster)
                    && constraint.value.is_some()
            }
            field => field == JOINED,
        };
        self.field(JOINED).is_none() || constraints.iter().any(asks)
    }

    /// Whether the agent runs container images: its attribute `containerizers` lists `docker`.
    pub fn runs_images(&self) -> bool {
        let listed = self.attributes.get("containerizers").map(String::as_str).unwrap_or_default();
        listed.split(',').any(|name| name.trim() == "docker")
    }
}

fn needs_only_overlay(app: &AppDefinition) -> bool {
    let is_overlay =
        |network: &Network| network.name.as_deref().is_none_or(|name| name == ENGINE_NETWORK);
    app.pod().is_none() && app.networks.iter().all(is_overlay)
}

/// Formats a number for constraints, with at most three decimals and no trailing zeros.
pub fn decimal(number: f64) -> String {
    let text = format!("{number:.3}");
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}

#[cfg(test)]
impl Offer {
    /// An offer of the host `h1` with `cpus` thousandths of a core, plenty of memory and disk, and the
    /// ports from 31000 to 31999.
    pub fn for_test(cpus: u64) -> Self {
        let resources = Resources::new().with_ranges("ports", RangeSet::new([(31000, 31999)]));
        let resources =
            resources.with_milli("mem", 1_000_000_000).with_milli("disk", 1_000_000_000);
        Self {
            id: "o1".to_owned(),
            agent_id: "S1".to_owned(),
            host: "h1".to_owned(),
            resources: resources.with_milli("cpus", cpus),
            can_reserve: true,
            ..Self::default()
        }
    }
}
