use crate::model::AppDefinition;
use mesoform_mesos::obstacle;
use std::collections::BTreeMap;

/// The free resources of an agent, without those that are reserved for a role in the master.
#[derive(Debug, Clone, PartialEq)]
pub struct Offer {
    pub id: String,
    pub agent_id: String,
    pub host: String,
    /// The address of the host; `None`: use the host name.
    pub address: Option<String>,
    /// The agent's attributes as text (numbers are formatted by [`decimal`]), including `@region`
    /// and `@zone` if the agent has a fault domain.
    pub attributes: BTreeMap<String, String>,
    /// Thousandths of a core.
    pub cpus: i64,
    /// Thousandths of a MiB.
    pub mem: i64,
    /// Thousandths of a MiB.
    pub disk: i64,
    /// Inclusive ranges.
    pub ports: Vec<(u16, u16)>,
}

impl Offer {
    /// Thousandths of a core.
    pub fn cpus(&self) -> i64 {
        self.cpus
    }

    /// Thousandths of a MiB.
    pub fn mem(&self) -> i64 {
        self.mem
    }

    /// Thousandths of a MiB.
    pub fn disk(&self) -> i64 {
        self.disk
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
    /// reservations.
    pub fn has_role(&self, role: &str) -> bool {
        role == "*" || self.attributes.get("role").is_some_and(|agent_role| agent_role == role)
    }

    /// Why the agent cannot start tasks of `app` at the moment, such as a full disk.
    pub fn obstacle(&self, app: &AppDefinition) -> Option<&str> {
        let for_containers = || self.field(obstacle::CONTAINERS).filter(|_| app.needs_image());
        self.field(obstacle::ALL_TASKS).or_else(for_containers)
    }

    /// Whether the agent runs container images: its attribute `containerizers` lists `docker`.
    pub fn runs_images(&self) -> bool {
        let listed = self.attributes.get("containerizers").map(String::as_str).unwrap_or_default();
        listed.split(',').any(|name| name.trim() == "docker")
    }
}

/// Converts a resource amount to thousandths, the precision that Mesos uses.
pub fn milli(amount: f64) -> i64 {
    (amount * 1000.0).round() as i64
}

/// Formats a number for constraints, with at most three decimals and no trailing zeros.
pub fn decimal(number: f64) -> String {
    let text = format!("{number:.3}");
    text.trim_end_matches('0').trim_end_matches('.').to_owned()
}
