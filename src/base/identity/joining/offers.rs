//! The plans that a master offers to agents with the lasting token, and which of them a machine gets.
//!
//! `mesoform up` writes them to a file on each master. The plan for machines that are not in the inventory has
//! placeholders for the name and the address.

use super::LastingRefusal;
use crate::{CertificateSpec, Role};
use ipnet::IpNet;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::path::PathBuf;

/// The name of the file, beside the master's certificate.
pub const OFFERS_FILE: &str = "master-joining.json";
/// The only certificates that the lasting token gives.
pub const AGENT_ROLES: [Role; 3] = [Role::Agent, Role::Dns, Role::Overlay];

/// The name and the address that stand for those of an unlisted machine. No host can have these addresses.
pub fn placeholder_for(address: IpAddr) -> (&'static str, IpAddr) {
    match address {
        IpAddr::V4(_) => ("mesoform-unknown-v4", Ipv4Addr::new(255, 255, 255, 254).into()),
        IpAddr::V6(_) => {
            ("mesoform-unknown-v6", Ipv6Addr::new(0x100, 0, 0, 0, !0, !0, !0, !1).into())
        }
    }
}

/// Whether a machine may choose this name: one label of DNS, in lower case.
pub fn is_name_of_new_host(name: &str) -> bool {
    let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
    (1..=63).contains(&name.len())
        && name.chars().all(is_allowed)
        && !name.starts_with('-')
        && !name.ends_with('-')
        && name != "localhost"
        && !name.contains("mesoform-unknown")
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct JoinOffers {
    pub cluster: String,
    /// `mesoform_join_from`.
    pub networks: Vec<IpNet>,
    /// The addresses of containers, which `networks` may include.
    pub overlay: Option<IpNet>,
    /// The binary that the plans install.
    pub binary: PathBuf,
    /// Names that the inventory uses for other things than hosts of the cluster.
    pub reserved_names: BTreeSet<String>,
    /// The hosts of the inventory, and the placeholders.
    pub hosts: Vec<OfferedHost>,
    pub plan_format: u32,
    /// The steps of all plans. Most are the same for all hosts.
    pub steps: Vec<Value>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct OfferedHost {
    pub name: String,
    pub address: String,
    /// Indexes into [`JoinOffers::steps`]. Empty if the host is more than an agent.
    pub steps: Vec<usize>,
}

/// What one machine gets.
#[derive(Debug)]
pub struct Offer {
    pub host: String,
    pub is_in_inventory: bool,
    /// As JSON.
    pub plan: String,
    pub grants: BTreeMap<Role, CertificateSpec>,
    /// The names of the secret files in the plan.
    pub secrets: BTreeSet<String>,
}

/// The steps of a plan for which the master has to send something.
#[derive(Deserialize)]
#[serde(tag = "step", rename_all = "kebab-case")]
enum Step {
    Certificate {
        role: Role,
        host: String,
        dns: Vec<String>,
        ips: Vec<IpAddr>,
    },
    Credential {
        name: String,
    },
    #[serde(other)]
    Other,
}

#[derive(Deserialize)]
struct Plan {
    steps: Vec<Step>,
}

impl JoinOffers {
    /// # Errors
    /// No agent may join from this address.
    pub fn check_address(&self, from: IpAddr) -> Result<(), LastingRefusal> {
        let is_container = self.overlay.is_some_and(|range| range.contains(&from));
        if is_container || !self.networks.iter().any(|network| network.contains(&from)) {
            return Err(LastingRefusal::Address(from));
        }
        Ok(())
    }

    /// The offer for the machine with the host name `name` that connects from `from`.
    ///
    /// # Errors
    /// Its address or its name is not allowed, or belongs to a host that is more than an agent.
    pub fn for_machine(&self, name: &str, from: IpAddr) -> Result<Offer, LastingRefusal> {
        self.check_address(from)?;
        if let Some(listed) = self.listed_host(name, from)? {
            return offer(&listed.name, true, self.plan_of(listed)?);
        }
        if !is_name_of_new_host(name) || self.reserved_names.contains(name) {
            return Err(LastingRefusal::InvalidName(name.chars().take(64).collect()));
        }
        let (other_name, other_address) = placeholder_for(from);
        let template = self.hosts.iter().find(|host| host.name == other_name);
        let plan = self.plan_of(template.ok_or(LastingRefusal::Address(from))?)?;
        let plan = plan.replace(&other_address.to_string(), &from.to_string());
        offer(name, false, plan.replace(other_name, name))
    }

    /// The address decides. The name counts only if the inventory has a name in place of the address.
    fn listed_host(
        &self,
        name: &str,
        from: IpAddr,
    ) -> Result<Option<&OfferedHost>, LastingRefusal> {
        if let Some(host) = self.hosts.iter().find(|host| host.address.parse() == Ok(from)) {
            return Ok(Some(host));
        }
        let is_named =
            |full: &str| full.split('.').next().is_some_and(|it| it.eq_ignore_ascii_case(name));
        match self.hosts.iter().find(|host| is_named(&host.name) || is_named(&host.address)) {
            Some(host) if host.address.parse::<IpAddr>().is_ok() => {
                let (host, listed) = (host.name.clone(), host.address.clone());
                Err(LastingRefusal::OtherAddress { host, listed, from })
            }
            found => Ok(found),
        }
    }

    fn plan_of(&self, host: &OfferedHost) -> Result<String, LastingRefusal> {
        if host.steps.is_empty() {
            return Err(LastingRefusal::NoAgent(host.name.clone()));
        }
        let steps = Vec::from_iter(host.steps.iter().filter_map(|index| self.steps.get(*index)));
        let (format, cluster) = (self.plan_format, &self.cluster);
        Ok(json!({ "format": format, "cluster": cluster, "host": host.name, "steps": steps })
            .to_string())
    }
}

fn offer(name: &str, is_in_inventory: bool, plan: String) -> Result<Offer, LastingRefusal> {
    let no_agent = || LastingRefusal::NoAgent(name.to_owned());
    let Plan { steps } = serde_json::from_str(&plan).map_err(|_| no_agent())?;
    let (mut grants, mut secrets) = (BTreeMap::new(), BTreeSet::new());
    for step in steps {
        match step {
            Step::Certificate { role, .. } if !AGENT_ROLES.contains(&role) => {
                return Err(no_agent());
            }
            Step::Certificate { role, host, dns, ips } => {
                grants
                    .insert(role, CertificateSpec { dns, ips, ..CertificateSpec::new(role, host) });
            }
            Step::Credential { name } => drop(secrets.insert(name)),
            Step::Other => {}
        }
    }
    Ok(Offer { host: name.to_owned(), is_in_inventory, plan, grants, secrets })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn offers() -> JoinOffers {
        let hosts = [
            ("m1", "10.0.0.1", "master"),
            ("a1.example.com", "10.0.0.2", "agent"),
            ("a2", "a2.internal", "agent"),
            ("mesoform-unknown-v4", "255.255.255.254", "agent"),
        ];
        let step = |(name, address, role): (&str, &str, &str)| {
            let ips = Vec::from_iter(address.parse::<IpAddr>());
            json!({ "step": "certificate", "role": role, "host": name, "dns": [name], "ips": ips })
        };
        let host = |(index, (name, address, _)): (usize, (&str, &str, &str))| OfferedHost {
            name: name.into(),
            address: address.into(),
            steps: vec![index],
        };
        JoinOffers {
            networks: vec!["10.0.0.0/8".parse().unwrap()],
            overlay: "10.32.0.0/12".parse().ok(),
            reserved_names: ["agents".to_owned()].into(),
            hosts: hosts.into_iter().enumerate().map(host).collect(),
            steps: hosts.map(step).into(),
            ..JoinOffers::default()
        }
    }

    fn result(name: &str, from: &str) -> String {
        match offers().for_machine(name, from.parse().unwrap()) {
            Ok(offer) => format!("{} {:?}", offer.host, offer.grants[&Role::Agent].ips),
            Err(refusal) => refusal.to_string(),
        }
    }

    #[test]
    fn a_machine_gets_the_plan_of_its_address_or_one_with_its_own_name() {
        assert_eq!(result("ip-10-0-0-2", "10.0.0.2"), "a1.example.com [10.0.0.2]");
        assert_eq!(result("a2", "10.0.0.7"), "a2 []");
        assert_eq!(result("new-1", "10.0.0.9"), "new-1 [10.0.0.9]");
    }

    #[test]
    fn other_addresses_names_and_roles_are_refused() {
        for (name, from, cause) in [
            ("new", "192.0.2.1", "not in mesoform_join_from"),
            ("new", "10.32.1.5", "not in mesoform_join_from"),
            ("new", "10.0.0.1", "m1 is more than an agent"),
            ("m1", "10.0.0.9", "the inventory has m1 at 10.0.0.1"),
            ("a1", "10.0.0.9", "the inventory has a1.example.com at 10.0.0.2"),
            ("agents", "10.0.0.9", "cannot be the name"),
            ("a\",\"b", "10.0.0.9", "cannot be the name"),
            ("localhost", "10.0.0.9", "cannot be the name"),
        ] {
            assert!(result(name, from).contains(cause), "{name} {from}: {}", result(name, from));
        }
    }
}
