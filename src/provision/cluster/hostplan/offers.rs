//! The file on each master with the plans of the agents that may join with the lasting token.

use super::accounts::Accounts;
use super::{BinaryRef, PlanBuilder};
use crate::{HostPaths, HostPlanError, HostSpec, Service};
use mesoform_identity::{AGENT_ROLES, JoinOffers, OFFERS_FILE, OfferedHost};
use mesoform_plan::{Ownership, Step};
use std::collections::HashMap;

impl PlanBuilder<'_> {
    /// The step for a master that runs `binary`. Only `up` has it, since the file is too large for user data.
    pub(crate) fn offers(&self, binary: &BinaryRef) -> Result<Step, HostPlanError> {
        let (paths, options) = (HostPaths::system(), &self.spec.options);
        let path = paths.pki.join(OFFERS_FILE);
        if options.joining.networks.is_empty() {
            return Ok(Step::Absent { path, recursive: false });
        }
        let mut offers = JoinOffers {
            cluster: self.spec.name.clone(),
            networks: options.joining.networks.clone(),
            overlay: options.overlay.is_on().then(|| options.overlay.range.into()),
            binary: paths.binary(&binary.sha256),
            reserved_names: self.spec.unlisted_agents.reserved_names.clone(),
            ..JoinOffers::default()
        };
        let mut indexes = HashMap::new();
        let listed = self.spec.hosts.iter().filter(|host| !host.has_joined);
        for host in listed.chain(&self.spec.unlisted_agents.templates) {
            let mut steps = Vec::new();
            if is_only_agent(host) {
                let plan = self.host(host, binary)?;
                offers.plan_format = offers.plan_format.max(plan.format);
                for step in plan.steps.iter().flat_map(serde_json::to_value) {
                    steps.push(*indexes.entry(step.to_string()).or_insert_with(|| {
                        offers.steps.push(step);
                        offers.steps.len() - 1
                    }));
                }
            }
            offers.hosts.push(OfferedHost {
                name: host.hostname.clone(),
                address: host.address.clone(),
                steps,
            });
        }
        let ownership =
            Ownership::new("root", Accounts::PerService.user_of(Service::Master), 0o640);
        let content = serde_json::to_string_pretty(&offers).unwrap_or_default() + "\n";
        Ok(Step::File { path, ownership, content })
    }
}

fn is_only_agent(host: &HostSpec) -> bool {
    host.runs(Service::Agent)
        && host.services.iter().all(|service| AGENT_ROLES.contains(&service.role()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{ClusterSpec, joined_agent_lines, resolve};
    use mesoform_inventory::{ExtraVars, Inventory};
    use mesoform_plan::Plan;
    use mesoform_template::Templates;
    use std::net::IpAddr;

    const INVENTORY: &str = "[masters]\nm1 ansible_host=10.0.0.1\n[agents]\na1 ansible_host=10.0.0.2 mesoform_cpus=3\n\
        [balancers]\nm1\n[agents:vars]\nmesoform_attributes=pool:spot\n[all:vars]\nmesoform_join_from=10.0.0.0/24,fd00::/64\n";

    fn spec(joined: &[(&str, IpAddr)]) -> ClusterSpec {
        let parse = |text: &str| {
            Inventory::parse(text, "hosts.ini".as_ref(), &ExtraVars::default()).unwrap()
        };
        let inventory = parse(INVENTORY);
        let lines =
            joined_agent_lines(&inventory, &resolve(&inventory).unwrap().options.joining, joined);
        resolve(&parse(&format!("{INVENTORY}{lines}"))).unwrap()
    }

    #[test]
    fn a_joining_agent_gets_the_plan_of_up_and_changes_no_offer() {
        let (templates, binary) =
            (Templates::embedded().unwrap(), BinaryRef { sha256: "ab".repeat(32), size: 1 });
        let machines = [("a1", "10.0.0.2"), ("new-1", "10.0.0.9"), ("new-2", "fd00::9")];
        let machines = machines.map(|(name, address)| (name, address.parse().unwrap()));
        let specs = [spec(&[]), spec(&machines[1..])];
        let [before, after] = specs.each_ref().map(|spec| PlanBuilder {
            spec,
            templates: &templates,
            ca_pem: "-----CA-----\n",
            ca_fingerprint: "f1f2",
            credentials: Some("admin:00:00\n"),
            etcd: None,
            secrets_key: None,
        });
        assert_eq!(before.offers(&binary).unwrap(), after.offers(&binary).unwrap());
        assert_eq!(before.spec.shared, after.spec.shared);
        let Step::File { content, .. } = before.offers(&binary).unwrap() else { panic!("no file") };
        let offers: JoinOffers = serde_json::from_str(&content).unwrap();
        for (name, address) in machines {
            let offered: Plan =
                serde_json::from_str(&offers.for_machine(name, address).unwrap().plan).unwrap();
            let host = after.spec.host(name).unwrap();
            assert_eq!(offered, after.host(host, &binary).unwrap());
            let is_marked = host.attributes.iter().any(|it| it.name == "mesoform_joined");
            assert_eq!(is_marked, name != "a1");
        }
        assert!(offers.for_machine("m1", "10.0.0.1".parse().unwrap()).is_err());
    }
}
