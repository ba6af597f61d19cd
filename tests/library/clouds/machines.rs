//! The machines that a fake cloud API creates.

use crate::host::Host;
use std::net::Ipv4Addr;
use std::sync::atomic::{AtomicU8, Ordering};

pub(super) enum Machines {
    /// Machines that exist only in responses. Their addresses are reserved for documentation
    /// (RFC 5737), so no host has them. The counter is the last octet that was assigned.
    Simulated(AtomicU8),
    /// Test hosts with cloud-init. Each is switched off until a client orders its machine.
    Hosts(Vec<Host>),
}

impl Machines {
    /// Boots a machine with this user-data.
    pub fn start(&self, hostname: &str, user_data: &str) -> Ipv4Addr {
        match self {
            Self::Simulated(next) => [192, 0, 2, next.fetch_add(1, Ordering::Relaxed) + 1].into(),
            Self::Hosts(_) => {
                let host = self.host(hostname);
                host.remove_ssh_keys();
                host.write_user_data(user_data);
                host.power_on();
                host.address()
            }
        }
    }

    /// Boots a machine with an empty disk and the same user-data.
    pub fn reinstall(&self, hostname: &str, user_data: &str) {
        if let Self::Hosts(_) = self {
            let host = self.host(hostname);
            host.kill();
            host.replace_disk();
            self.start(hostname, user_data);
        }
    }

    pub fn stop(&self, hostname: &str) {
        if let Self::Hosts(_) = self {
            self.host(hostname).kill();
        }
    }

    /// The host with this name. Some providers' host names have the cluster name as a prefix.
    fn host(&self, hostname: &str) -> &Host {
        let Self::Hosts(hosts) = self else { panic!("there are no hosts") };
        let found = hosts.iter().find(|host| hostname.ends_with(host.name()));
        found.unwrap_or_else(|| panic!("no host of the rig is prepared for {hostname}"))
    }
}
