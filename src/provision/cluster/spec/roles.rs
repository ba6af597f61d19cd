//! Assigns services to hosts by their groups. Supports mesoform's group names and those of existing
//! Mesos inventories.

use super::{SpecErrors, voters};
use crate::Service;
use mesoform_inventory::{Host, Inventory, Origin, Source};
use std::collections::BTreeSet;

pub(super) const MASTERS: &[&str] = &[
    "masters",
    "mesos_masters",
    "mesos-masters",
    "mesos_master",
    "mesos-master",
    "mesos_primaries",
    "mesos-primaries",
];
const AGENTS: &[&str] = &[
    "agents",
    "mesos_agents",
    "mesos-agents",
    "mesos_agent",
    "mesos-agent",
    "mesos_slaves",
    "mesos-slaves",
    "mesos_slave",
    "mesos-slave",
    "mesos_workers",
    "mesos-workers",
];
const QUORUM: &[&str] = &["quorum", "zookeeper", "zookeepers"];
const SCHEDULERS: &[&str] = &["schedulers", "marathon"];
const BALANCERS: &[&str] = &["balancers"];

/// The names of the groups with each role.
pub(super) const GROUPS: [(Service, &[&str]); 5] = [
    (Service::Master, MASTERS),
    (Service::Agent, AGENTS),
    (Service::Quorum, QUORUM),
    (Service::Scheduler, SCHEDULERS),
    (Service::Balancer, BALANCERS),
];

/// Whether the hosts of a group with this name have a role.
pub(super) fn is_role(group: &str) -> bool {
    GROUPS.iter().any(|(_, names)| names.contains(&group))
}

/// Whether a host is in a group with a role.
pub(super) fn has_role(host: &Host) -> bool {
    host.groups().any(is_role)
}

/// Names of the groups for masters and agents in `inventory`.
pub(super) fn group_names(inventory: &Inventory) -> [&'static str; 2] {
    [MASTERS, AGENTS].map(|names| {
        let existing = names.iter().find(|name| inventory.group(name).is_some());
        existing.copied().unwrap_or(names[0])
    })
}

/// Group names that mesoform's first release ignored. A cluster that the first release installed
/// may have its voters and schedulers on other hosts than these groups select.
const GROUPS_ADDED_AFTER_FIRST_RELEASE: &[&str] = &[
    "mesos_primaries",
    "mesos-primaries",
    "mesos_workers",
    "mesos-workers",
    "zookeeper",
    "zookeepers",
    "marathon",
];

/// The groups with roles in an inventory.
pub(super) struct Roles {
    /// In a list of hosts (`-i 'h1,h2,'`), which has no groups, each host runs all services.
    is_host_list: bool,
    /// Group names that assign no role.
    ignored: &'static [&'static str],
    /// The groups that select the voters (servers of the key-value store). If empty, the masters
    /// are the voters.
    quorum: &'static [&'static str],
    /// Hosts in the `quorum` groups that do not vote.
    non_voters: BTreeSet<String>,
    /// The groups that select the schedulers. If empty, the masters' hosts run the schedulers.
    schedulers: &'static [&'static str],
    /// The cluster uses an external etcd.
    pub without_voters: bool,
}

impl Roles {
    pub fn of(inventory: &Inventory, spec_errors: &mut SpecErrors) -> Self {
        let roles = Self::ignoring_groups(&[], inventory);
        if !roles.is_host_list && !MASTERS.iter().any(|name| group_has_hosts(inventory, name)) {
            spec_errors.add(
                &origin_of(inventory),
                "there is no master",
                "add one, three or five hosts to the group [masters] (or [mesos_masters])",
            );
        }
        roles
    }

    /// Determines the roles as if the groups in `ignored` had no hosts. The first release ignored
    /// [`GROUPS_ADDED_AFTER_FIRST_RELEASE`].
    fn ignoring_groups(ignored: &'static [&'static str], inventory: &Inventory) -> Self {
        let has_hosts = |name: &&str| !ignored.contains(name) && group_has_hosts(inventory, name);
        // Mesoform's own group name takes precedence over the names that other playbooks use.
        let groups_of_role = |names: &'static [&'static str]| match names.iter().position(has_hosts)
        {
            Some(0) => &names[..1],
            Some(_) => names,
            None => &[],
        };
        let quorum = groups_of_role(QUORUM);
        let groups = quorum.iter().filter(|name| !ignored.contains(name));
        let groups = groups.filter_map(|name| inventory.group(name));
        let non_voters = match quorum.len() {
            // All hosts of the group `[quorum]` vote: an invalid number of hosts is an error.
            0 | 1 => BTreeSet::new(),
            _ => voters::non_voters(groups.flat_map(|group| group.hosts())),
        };
        Self {
            is_host_list: matches!(inventory.source(), Source::HostList(_)),
            ignored,
            quorum,
            non_voters,
            schedulers: groups_of_role(SCHEDULERS),
            without_voters: false,
        }
    }

    /// Whether the voters come from a group that other playbooks use too, such as `[zookeeper]`.
    pub fn has_shared_voter_group(&self) -> bool {
        self.quorum.len() > 1
    }

    /// The services of `host`; empty if it is in no group with a role.
    pub fn services(&self, host: &Host) -> BTreeSet<Service> {
        let mut services = self.services_by_groups(host);
        if self.without_voters {
            services.remove(&Service::Quorum);
        }
        services
    }

    fn services_by_groups(&self, host: &Host) -> BTreeSet<Service> {
        let in_any = |names: &[&str]| {
            names.iter().any(|name| !self.ignored.contains(name) && host.in_group(name))
        };
        // Hosts that have joined the cluster are in groups even if the inventory is a list.
        if self.is_host_list && ![MASTERS, AGENTS].into_iter().any(in_any) {
            return Service::CORE.into();
        }
        let master = in_any(MASTERS);
        let is_selected = |names: &[&str]| if names.is_empty() { master } else { in_any(names) };
        let wanted = [
            (Service::Quorum, is_selected(self.quorum) && !self.non_voters.contains(host.name())),
            (Service::Master, master),
            (Service::Scheduler, is_selected(self.schedulers)),
            (Service::Agent, in_any(AGENTS)),
            (Service::Balancer, in_any(BALANCERS)),
        ];
        wanted.into_iter().filter_map(|(service, runs)| runs.then_some(service)).collect()
    }

    fn hosts_with(&self, service: Service, inventory: &Inventory) -> BTreeSet<String> {
        let hosts = inventory.hosts().filter(|host| self.services(host).contains(&service));
        hosts.map(|host| host.name().to_owned()).collect()
    }
}

/// The hosts that the first release chose for voters and schedulers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FormerRoles {
    pub voters: BTreeSet<String>,
    pub schedulers: BTreeSet<String>,
}

impl FormerRoles {
    /// Returns `None` if this release chooses the same hosts.
    pub(super) fn of(inventory: &Inventory, roles: &Roles) -> Option<Self> {
        if !GROUPS_ADDED_AFTER_FIRST_RELEASE.iter().any(|name| group_has_hosts(inventory, name)) {
            return None;
        }
        let from_roles = |roles: &Roles| Self {
            voters: roles.hosts_with(Service::Quorum, inventory),
            schedulers: roles.hosts_with(Service::Scheduler, inventory),
        };
        let mut former = Roles::ignoring_groups(GROUPS_ADDED_AFTER_FIRST_RELEASE, inventory);
        former.without_voters = roles.without_voters;
        Some(from_roles(&former)).filter(|former| *former != from_roles(roles))
    }
}

pub(super) fn group_has_hosts(inventory: &Inventory, group: &str) -> bool {
    inventory.group(group).is_some_and(|group| !group.is_empty())
}

/// The position for an error that concerns the whole inventory.
fn origin_of(inventory: &Inventory) -> Origin {
    match inventory.source() {
        Source::File(path) | Source::Folder(path) => Origin::file(&path.as_path().into()),
        Source::HostList(list) => Origin::option(&format!("-i {list}")),
    }
}
