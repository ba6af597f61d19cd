//! Hosts that join the cluster with a token, without `up`. They are treated as additional lines of
//! the inventory, so that `up` changes nothing once the operator has added those lines.

use super::roles::{self, MASTERS};
use mesoform_inventory::{Inventory, Source};
use mesoform_plan::{PLACEHOLDER, has_placeholder};
use std::fmt::Write as _;

/// A host that is not in the inventory yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewHost {
    pub name: String,
    pub address: String,
    pub is_master: bool,
    pub is_agent: bool,
}

impl NewHost {
    /// A host with placeholders for its name and address, and without a role.
    pub fn unknown(number: u32) -> Self {
        let name = format!("{PLACEHOLDER}-{number}");
        Self { address: name.clone(), name, is_master: false, is_agent: false }
    }

    /// Whether a host may use this name. Names of groups and `localhost` are not allowed.
    pub fn is_valid_name(name: &str, inventory: &Inventory) -> bool {
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || c == '-';
        (1..=63).contains(&name.len())
            && name.chars().all(is_allowed)
            && name.starts_with(|c: char| c.is_ascii_alphanumeric())
            && !name.ends_with('-')
            && name != "localhost"
            && !has_placeholder(name)
            && !roles::group_names(inventory).contains(&name)
            && inventory.group(name).is_none()
    }
}

/// Whether the inventory is a list of hosts (`-i 'h1,h2,'`), in which each host has all roles.
fn is_host_list(inventory: &Inventory) -> bool {
    matches!(inventory.source(), Source::HostList(_))
}

/// Whether the cluster of `inventory` contains this host.
pub fn has_member(inventory: &Inventory, name: &str) -> bool {
    let mut hosts = inventory.hosts().filter(|host| host.name().eq_ignore_ascii_case(name));
    hosts.any(|host| is_host_list(inventory) || roles::has_role(host))
}

/// Whether the inventory has a host in a group of masters.
pub fn has_masters(inventory: &Inventory) -> bool {
    let has_hosts = |name: &&str| inventory.group(name).is_some_and(|group| !group.is_empty());
    is_host_list(inventory) || MASTERS.iter().any(has_hosts)
}

/// Returns the lines that add these hosts to `inventory`, with the inventory's group names.
pub fn new_host_lines(inventory: &Inventory, hosts: &[NewHost]) -> String {
    let [masters, agents] = roles::group_names(inventory);
    let mut text = String::new();
    let mut section = |name: &str, lines: Vec<String>| {
        if !lines.is_empty() {
            let _ = writeln!(text, "\n[{name}]\n{}", lines.join("\n"));
        }
    };
    let full_line = |host: &NewHost| format!("{} ansible_host={}", host.name, host.address);
    section(masters, hosts.iter().filter(|host| host.is_master).map(full_line).collect());
    // A master's address is already set in the masters group.
    let agent_line =
        |host: &NewHost| if host.is_master { host.name.clone() } else { full_line(host) };
    section(agents, hosts.iter().filter(|host| host.is_agent).map(agent_line).collect());
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Service, resolve};
    use mesoform_inventory::ExtraVars;
    use std::path::Path;

    fn parse(text: &str) -> Inventory {
        Inventory::parse(text, Path::new("hosts.ini"), &ExtraVars::default()).unwrap()
    }

    fn new_agent(name: &str, address: &str) -> NewHost {
        NewHost { name: name.into(), address: address.into(), is_master: false, is_agent: true }
    }

    fn new_master_and_agent(name: &str, address: &str) -> NewHost {
        NewHost { is_master: true, ..new_agent(name, address) }
    }

    #[test]
    fn new_hosts_can_form_a_cluster() {
        let text = "[mesos_slaves]\n[all:vars]\nmesoform_http=plain\n";
        let masters = [("n1", "10.0.0.1"), ("n2", "10.0.0.2"), ("n3", "10.0.0.3")];
        let mut all: Vec<NewHost> =
            masters.iter().map(|(name, address)| new_master_and_agent(name, address)).collect();
        all.push(new_agent("a1", "10.0.0.9"));
        let inventory = parse(text);
        assert!(!has_masters(&inventory));
        let lines = new_host_lines(&inventory, &all);
        assert_eq!(
            lines,
            "\n[masters]\nn1 ansible_host=10.0.0.1\nn2 ansible_host=10.0.0.2\nn3 ansible_host=10.0.0.3\n\
             \n[mesos_slaves]\nn1\nn2\nn3\na1 ansible_host=10.0.0.9\n"
        );
        let complete = parse(&format!("{text}{lines}"));
        let spec = resolve(&complete).unwrap();
        assert!(has_masters(&complete) && spec.hosts_with(Service::Agent).count() == 4);
        let voters: Vec<_> = spec.voters().iter().map(|host| host.address.clone()).collect();
        assert_eq!(voters, masters.map(|(_, address)| address));
    }

    /// In a list of hosts without groups, each host has all roles. A new host gets only the roles it joins with.
    #[test]
    fn agent_joins_list_of_hosts() {
        let extra = ExtraVars::default();
        let list = Inventory::load("h1,", &extra).unwrap();
        let more = new_host_lines(&list, &[new_agent("a1", "10.0.0.9")]);
        let spec = resolve(&Inventory::load_with_lines("h1,", &more, &extra).unwrap()).unwrap();
        assert_eq!(spec.host("h1").unwrap().services.len(), 5);
        assert_eq!(spec.host("a1").unwrap().services, [Service::Agent, Service::Dns].into());
    }

    #[test]
    fn ambiguous_host_names_are_refused() {
        let inventory = parse("[masters]\nm1\n[web]\nm1\n");
        for name in ["n1", "N-1", "a", "7"] {
            assert!(NewHost::is_valid_name(name, &inventory), "{name}");
        }
        for name in [
            "",
            "localhost",
            "all",
            "web",
            "agents",
            "a b",
            "a=b",
            "a:1",
            "a[1:3]",
            "-a",
            "a-",
            "a.b",
        ] {
            assert!(!NewHost::is_valid_name(name, &inventory), "{name}");
        }
    }
}
