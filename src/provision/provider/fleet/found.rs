//! Assigns the machines of providers to the hosts of the inventory. No IO.

use crate::{Device, State};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

/// The machines that providers list for a cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FleetMachines {
    /// The machine of each host, with the index of the machine's account.
    hosts: BTreeMap<String, (usize, Device)>,
    /// Hosts of the inventory without a machine.
    missing: Vec<String>,
    /// Machines of hosts that are not in the inventory, and a host's duplicate machines.
    surplus: Vec<(usize, Device)>,
}

impl FleetMachines {
    /// Adds the machines of an account. `hosts` are the hosts that the account should have.
    pub(super) fn add(&mut self, account: usize, hosts: &[&str], mut devices: Vec<Device>) {
        // The provider may list a machine on two pages if another machine was created between the
        // requests for these pages.
        let mut ids = BTreeSet::new();
        devices.retain(|device| ids.insert(device.id.clone()));
        // If a host has several machines, prefer the one in the best state, and then the oldest.
        devices.sort_by_key(|device| {
            let rank = match device.state {
                State::Active => 3,
                State::Pending => 2,
                State::Off => 1,
                State::Failed | State::Gone => 0,
            };
            (Reverse(rank), device.created, device.id.clone())
        });
        for device in devices {
            let host = device.labels.host.clone();
            if hosts.contains(&host.as_str()) && !self.hosts.contains_key(&host) {
                // Accounts with different tokens may list the machines of the same project.
                self.surplus.retain(|(_, other)| other.id != device.id);
                self.hosts.insert(host, (account, device));
            } else if self.devices().all(|(_, other)| other.id != device.id) {
                self.surplus.push((account, device));
            }
        }
        let missing = hosts.iter().filter(|host| !self.hosts.contains_key(**host));
        self.missing.extend(missing.map(|host| (*host).to_owned()));
    }

    /// Looks up a machine by the name of its host, or by the provider's id of the machine.
    pub(super) fn get(&self, name: &str) -> Option<(usize, &Device)> {
        let surplus = self.surplus.iter().find(|(_, device)| device.labels.host == name);
        let host = self.hosts.get(name).or(surplus).map(|(account, device)| (*account, device));
        host.or_else(|| self.devices().find(|(_, device)| device.id == name))
    }

    /// The machines of the inventory's hosts.
    pub fn hosts(&self) -> impl Iterator<Item = (usize, &str, &Device)> {
        self.hosts.iter().map(|(host, (account, device))| (*account, host.as_str(), device))
    }

    /// All machines.
    pub fn devices(&self) -> impl Iterator<Item = (usize, &Device)> {
        self.hosts.values().chain(&self.surplus).map(|(account, device)| (*account, device))
    }

    /// Hosts of the inventory without a machine.
    pub fn missing(&self) -> &[String] {
        &self.missing
    }

    /// Machines that cost money although no host of the inventory uses them.
    pub fn surplus(&self) -> impl Iterator<Item = &Device> {
        self.surplus.iter().map(|(_, device)| device)
    }

    /// Lines with the machines' addresses, to append to an inventory. As in Ansible, hosts below `[ungrouped]` stay in
    /// their other groups.
    pub fn inventory_lines(&self, variables: impl Fn(&str, &Device) -> String) -> String {
        let mut lines = "\n[ungrouped]\n".to_owned();
        for (_, host, device) in self.hosts() {
            if let Some(address) = device.address() {
                let _ = writeln!(lines, "{host} ansible_host={address}{}", variables(host, device));
            }
        }
        lines
    }

    /// Lines for hosts without an address, to append to [`Self::inventory_lines`].
    /// Their addresses end in `.invalid` and never resolve (RFC 6761), so no command can log in to
    /// a wrong machine.
    pub fn placeholder_lines(&self) -> String {
        let new = self.hosts().filter(|(_, _, device)| device.address().is_none());
        let new = new.map(|(_, host, _)| host);
        let hosts = new.chain(self.missing.iter().map(String::as_str));
        hosts.map(|host| format!("{host} ansible_host={host}.invalid\n")).collect()
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::Labels;

    pub fn device(id: &str, host: &str, state: State) -> Device {
        Device {
            id: id.to_owned(),
            state,
            provider_state: "word".to_owned(),
            progress: None,
            public: Some([192, 0, 2, 1].into()),
            private: None,
            plan: String::new(),
            location: String::new(),
            created: None,
            terminate_at: None,
            labels: Labels { host: host.to_owned(), ..Labels::default() },
            tags: Vec::new(),
        }
    }

    #[test]
    fn each_host_gets_its_working_machine() {
        let mut found = FleetMachines::default();
        let devices = vec![
            device("1", "h1", State::Failed),
            device("2", "h1", State::Active),
            device("3", "h2", State::Failed),
            device("4", "old", State::Active),
            device("2", "h1", State::Active),
        ];
        found.add(0, &["h1", "h2", "h3"], devices);
        assert_eq!(found.get("h1").unwrap().1.id, "2");
        assert_eq!(found.get("1").unwrap().1.state, State::Failed, "by its id");
        assert_eq!(found.get("h3"), None);
        assert_eq!(found.get("h2").unwrap().1.state, State::Failed);
        assert_eq!(found.missing(), ["h3"]);
        assert_eq!(found.surplus().map(|d| d.id.as_str()).collect::<Vec<_>>(), ["4", "1"]);
        let lines = found.inventory_lines(|_, _| " ansible_user=root".to_owned());
        assert_eq!(
            lines,
            "\n[ungrouped]\nh1 ansible_host=192.0.2.1 ansible_user=root\nh2 ansible_host=192.0.2.1 ansible_user=root\n"
        );
        assert_eq!(found.placeholder_lines(), "h3 ansible_host=h3.invalid\n");
    }

    #[test]
    fn accounts_may_share_a_project() {
        let mut found = FleetMachines::default();
        let devices = ["h1", "h2", "old"].map(|host| device(host, host, State::Active));
        found.add(0, &["h1"], devices.to_vec());
        found.add(1, &["h2"], devices.to_vec());
        assert_eq!(
            found.hosts().map(|(account, host, _)| (account, host)).collect::<Vec<_>>(),
            [(0, "h1"), (1, "h2")]
        );
        assert_eq!(found.surplus().map(|device| device.id.as_str()).collect::<Vec<_>>(), ["old"]);
    }
}
