//! Settings in an inventory that have no effect, but are not errors.

use super::joining::has_joined;
use super::roles::{GROUPS, group_has_hosts};
use super::variables::unknown_variables;
use super::voters::MAX_VOTERS;
use super::{ClusterSpec, HostSpec};
use crate::Service;
use mesoform_inventory::{Group, Host, Inventory, Origin, closest_name};
use std::collections::{HashMap, HashSet};

/// Words that indicate a role in the group names of other playbooks. They are stemmed with [`singular`]:
/// `primaries` becomes `primarie`.
const ROLE_WORDS: [(Service, &[&str]); 4] = [
    (Service::Master, &["master", "primary", "primarie", "leader"]),
    (Service::Agent, &["agent", "slave", "worker", "minion"]),
    (Service::Quorum, &["quorum", "zookeeper", "zk", "voter", "etcd"]),
    (Service::Scheduler, &["scheduler", "marathon"]),
];
/// Words that may accompany [`ROLE_WORDS`] in a group name without referring to other software.
const NEUTRAL_WORDS: &[&str] =
    &["mesos", "mesoform", "dcos", "cluster", "node", "server", "host", "machine", "group"];

/// Returns one text per ignored setting, with its position.
pub fn ignored_settings(inventory: &Inventory, spec: &ClusterSpec) -> Vec<String> {
    find_ignored_settings(inventory, spec, spec.etcd.is_none())
}

/// Same as [`ignored_settings`], but also works for an invalid inventory, whose external etcd may be missing in `spec`.
pub(super) fn find_ignored_settings(
    inventory: &Inventory,
    spec: &ClusterSpec,
    has_voters: bool,
) -> Vec<String> {
    let members: HashMap<&str, &HostSpec> =
        spec.hosts.iter().map(|host| (host.name.as_str(), host)).collect();
    let note = |group| note_about_group(inventory, &group, &members, has_voters);
    let mut notes: Vec<(Origin, String)> = inventory.groups().filter_map(note).collect();
    let mut reported = HashSet::new();
    let mut add = |origin: &Origin, name: &str, text: String| {
        // Report a group variable once, not once per host. The key includes the name, since the
        // variables of an inventory script have no line numbers.
        if reported.insert((origin.clone(), name.to_owned())) {
            notes.push((origin.clone(), text));
        }
    };
    let mut ignored_ids = 0;
    for host in inventory.hosts() {
        let member = members.get(host.name());
        // With an external etcd, the note names its URLs. Skip the note if the etcd settings are
        // invalid and therefore missing in `spec`.
        if let Some(var) = host.var("zoo_id").filter(|_| !member.is_some_and(|host| is_voter(host)))
            && (has_voters || spec.etcd.is_some())
        {
            ignored_ids += 1;
            // With an external etcd, every `zoo_id` is ignored for the same reason, so report only one.
            if ignored_ids == 1 || has_voters {
                add(&var.origin, "zoo_id", ignored_zoo_id(host, spec));
            }
        }
    }
    // On the cluster's own hosts, unknown variables are errors, and are reported elsewhere.
    let others = inventory.hosts().filter(|host| !members.contains_key(host.name()));
    for (name, var, remedy) in unknown_variables(others) {
        add(&var.origin, name, format!("the variable {name} does not exist; {remedy}"));
    }
    if spec.hosts_with(Service::Balancer).next().is_none() {
        let is_of_balancer = |name: &str| {
            name.starts_with("mesoform_balancer_") || name.starts_with("mesoform_acme")
        };
        for (name, var) in
            inventory.hosts().flat_map(Host::vars).filter(|(name, _)| is_of_balancer(name))
        {
            let remedy = "set mesoform_domain, or add hosts to the group [balancers]";
            add(
                &var.origin,
                name,
                format!("{name} is ignored, since no host runs a load balancer; {remedy}"),
            );
        }
    }
    notes.sort();
    notes.into_iter().map(|(origin, text)| format!("{origin}: {text}")).collect()
}

fn is_voter(host: &HostSpec) -> bool {
    host.runs(Service::Quorum)
}

fn ignored_zoo_id(host: &Host, spec: &ClusterSpec) -> String {
    match &spec.etcd {
        Some(etcd) => {
            format!("zoo_id is ignored, since the quorum is the etcd at {}", etcd.urls().join(", "))
        }
        None => format!(
            "zoo_id is ignored, since {} is no voter; the group [quorum] selects the voters",
            host.name()
        ),
    }
}

/// A note if the name of the group looks like a role that some of its hosts do not have.
fn note_about_group(
    inventory: &Inventory,
    group: &Group<'_>,
    members: &HashMap<&str, &HostSpec>,
    has_voters: bool,
) -> Option<(Origin, String)> {
    let (origin, name) = (group.origin()?, group.name());
    let role = role_of(name).or_else(|| suggested_role(name));
    let (service, canonical) = role.filter(|(role, _)| *role != Service::Quorum || has_voters)?;
    let has_role = |host: &&Host| {
        has_joined(host) || members.get(host.name()).is_some_and(|member| member.runs(service))
    };
    let without: Vec<&str> =
        group.hosts().into_iter().filter(|host| !has_role(host)).map(Host::name).collect();
    let (first, more) = without.split_first()?;
    let hosts = match more.len() {
        0 => (*first).to_owned(),
        more => format!("{first} and {more} more"),
    };
    if service == Service::Quorum
        && role_of(name).is_some()
        && !group_has_hosts(inventory, canonical)
    {
        let text = format!(
            "the group [{name}] gives {hosts} no vote, since the number of voters must be odd, and \
             at most {MAX_VOTERS}; add or remove a host, or list the voters in a group [{canonical}]"
        );
        return Some((origin.clone(), text));
    }
    if role_of(name).is_some() {
        let text =
            format!("the group [{name}] has no effect on {hosts}, since there is [{canonical}]");
        return Some((origin.clone(), text));
    }
    let text = format!(
        "the group [{name}] gives its hosts no role ({hosts}); rename it to [{canonical}], or list it \
         in [{canonical}:children]"
    );
    Some((origin.clone(), text))
}

/// The role of a group, and the canonical group name of that role.
fn role_of(group: &str) -> Option<(Service, &'static str)> {
    let (service, names) = GROUPS.iter().find(|(_, names)| names.contains(&group))?;
    names.first().map(|name| (*service, *name))
}

/// The role that the name of a group suggests, and the canonical group name of that role.
fn suggested_role(name: &str) -> Option<(Service, &'static str)> {
    let with_canonical_group = |service| {
        let (_, names) = GROUPS.iter().find(|(role, _)| *role == service)?;
        names.first().map(|name| (service, *name))
    };
    let name = name.to_lowercase();
    let words = name.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty());
    let words: Vec<&str> = words.map(singular).collect();
    let role = |word: &str| {
        ROLE_WORDS.iter().find(|(_, words)| words.contains(&word)).map(|(service, _)| *service)
    };
    let found = words.iter().find_map(|word| role(word));
    if let (Some(service), Some(first)) = (found, words.first()) {
        // Accept `agents_east` and `msos_agents`, but not `redis_masters`, a group of other
        // software.
        let is_for_mesos = NEUTRAL_WORDS.contains(first)
            || role(first).is_some()
            || closest_name(first, ["mesos"].into_iter()).is_some();
        return is_for_mesos.then(|| with_canonical_group(service)).flatten();
    }
    // Do not check short names for typos: they are similar to too many other names.
    if name.len() <= 4 {
        return None;
    }
    let names = GROUPS.iter().flat_map(|(_, names)| names.iter().copied());
    role_of(&closest_name(&name, names)?)
}

/// Removes the plural ending of a word.
fn singular(word: &str) -> &str {
    match word {
        "mesos" | "dcos" => word,
        _ => word.strip_suffix('s').unwrap_or(word),
    }
}
