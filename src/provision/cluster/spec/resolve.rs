//! Validates an inventory, and describes its cluster.

use super::joining::{self, UnlistedAgents};
use super::notes::find_ignored_settings;
use super::paths::{inventory_folder, resolve_path};
use super::reader::Reader;
use super::roles::{FormerRoles, Roles};
use super::{
    ClusterSpec, EtcdSpec, HostSpec, Options, Ports, SpecErrors, balancer_tls, containers,
    discovery, etcd, host_variables, secrets, variables, voters,
};
use crate::Service;
use mesoform_inventory::{Host, Inventory};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::path::{Path, PathBuf};

/// If this variable is set, the cluster uses an external etcd, and no host is a voter.
const ENDPOINTS: &str = "mesoform_quorum_endpoints";
const CLUSTER_NAME: &str = "mesoform_cluster_name";

/// Validates an inventory and describes its cluster.
///
/// # Errors
/// All errors in the inventory.
pub fn resolve(inventory: &Inventory) -> Result<ClusterSpec, SpecErrors> {
    let mut spec_errors = SpecErrors::default();
    let mut roles = Roles::of(inventory, &mut spec_errors);
    roles.without_voters = inventory.hosts().any(|host| host.var(ENDPOINTS).is_some());
    // Even if the inventory gives all agents further roles, the lasting token gives none.
    let services = |host| {
        if joining::has_joined(host) { [Service::Agent].into() } else { roles.services(host) }
    };
    let mut members: Vec<(&Host, BTreeSet<Service>)> =
        inventory.hosts().map(|h| (h, services(h))).filter(|(_, s)| !s.is_empty()).collect();
    let cluster_hosts: Vec<&Host> = members.iter().map(|(host, _)| *host).collect();
    variables::report_unknown(&cluster_hosts, &mut spec_errors);
    spec_errors.extend(cluster_hosts.iter().flat_map(|host| host.template_errors()));
    let mut options = variables::options(&cluster_hosts, &mut spec_errors);
    check_privileged_ports(&cluster_hosts, &options.ports, &mut spec_errors);
    discovery::add_services(&mut members, &options);
    let mut reader = Reader { hosts: &cluster_hosts, spec_errors: &mut spec_errors };
    options.balancer.tls = balancer_tls::read(&mut reader, &inventory_folder(inventory));
    discovery::check_balancer_ports(&members, &options, &mut reader);
    let name = name(inventory, &cluster_hosts, &mut spec_errors);
    let etcd = etcd(inventory, &cluster_hosts, &name, &mut spec_errors);
    let mut hosts = hosts(inventory, members, roles.has_shared_voter_group(), &mut spec_errors);
    let unlisted_agents = UnlistedAgents::take_from(&mut hosts, inventory);
    check_addresses(inventory, &hosts, &mut spec_errors);
    let state_dir = inventory_folder(inventory).join(".mesoform").join(&name);
    let templates = templates(&cluster_hosts, &inventory_folder(inventory), &mut spec_errors);
    let mut reader = Reader { hosts: &cluster_hosts, spec_errors: &mut spec_errors };
    super::overlay::check_hosts(&hosts, &options.overlay, &mut reader);
    let registry_config = containers::registry_config(&mut reader, &inventory_folder(inventory));
    let frameworks = super::frameworks::read(&mut reader, &inventory_folder(inventory));
    let secrets = secrets::read(&mut reader, &inventory_folder(inventory));
    let spec = ClusterSpec {
        shared: super::shared::SharedInventory::of(inventory, &hosts),
        name,
        hosts,
        unlisted_agents,
        former_roles: FormerRoles::of(inventory, &roles),
        options,
        etcd,
        templates,
        registry_config,
        secrets,
        frameworks,
        state_dir,
    };
    if !spec_errors.errors.is_empty() {
        spec_errors.notes = find_ignored_settings(inventory, &spec, !roles.without_voters);
    }
    spec_errors.into_result(spec)
}

/// Describes all hosts of an inventory without assigning services, for commands that do not need a
/// cluster.
///
/// # Errors
/// All errors in the connection variables.
pub fn resolve_hosts(inventory: &Inventory) -> Result<ClusterSpec, SpecErrors> {
    without_services(inventory, inventory.hosts())
}

/// Describes one host for a task of a playbook. `host` comes from [`Inventory::host_with_login`].
///
/// # Errors
/// All errors in the connection variables.
pub fn resolve_login(inventory: &Inventory, host: &Host) -> Result<ClusterSpec, SpecErrors> {
    let mut spec = without_services(inventory, std::iter::once(host))?;
    spec.hosts.iter_mut().for_each(|host| host.connection.has_session_options = true);
    Ok(spec)
}

fn without_services<'a>(
    inventory: &Inventory,
    members: impl Iterator<Item = &'a Host>,
) -> Result<ClusterSpec, SpecErrors> {
    let mut spec_errors = SpecErrors::default();
    let name = common_cluster_name(inventory).unwrap_or_else(|| name_from_file(inventory));
    let members = members.map(|host| (host, BTreeSet::new())).collect();
    let has_shared_voter_group = false;
    let hosts = hosts(inventory, members, has_shared_voter_group, &mut spec_errors);
    let state_dir = inventory_folder(inventory).join(".mesoform").join(&name);
    spec_errors.into_result(ClusterSpec {
        name,
        hosts,
        unlisted_agents: UnlistedAgents::default(),
        former_roles: None,
        shared: Default::default(),
        options: Options::default(),
        etcd: None,
        templates: None,
        registry_config: None,
        frameworks: Default::default(),
        secrets: None,
        state_dir,
    })
}

fn hosts(
    inventory: &Inventory,
    members: Vec<(&Host, BTreeSet<Service>)>,
    has_shared_voter_group: bool,
    spec_errors: &mut SpecErrors,
) -> Vec<HostSpec> {
    let votes = |services: &BTreeSet<Service>| services.contains(&Service::Quorum);
    let voting: Vec<&Host> = members.iter().filter(|(_, s)| votes(s)).map(|(h, _)| *h).collect();
    let slots = voters::slots(&voting, has_shared_voter_group, spec_errors);
    let mut spec = |(host, services): (&Host, _)| {
        let slot = slots.get(host.name()).copied();
        host_variables::spec(inventory, host, services, slot, spec_errors)
    };
    members.into_iter().map(&mut spec).collect()
}

fn etcd(
    inventory: &Inventory,
    hosts: &[&Host],
    cluster: &str,
    spec_errors: &mut SpecErrors,
) -> Option<EtcdSpec> {
    let voters = inventory.hosts().filter(|host| host.in_group("quorum")).map(Host::name);
    let folder = inventory_folder(inventory);
    let context = etcd::InventoryContext { cluster, folder: &folder, voters: voters.collect() };
    etcd::read(&mut Reader { hosts, spec_errors }, &context)
}

/// Only root can listen on lower ports, and of all services only the agent runs as root.
const FIRST_UNPRIVILEGED_PORT: u16 = 1024;

fn check_privileged_ports(hosts: &[&Host], ports: &Ports, spec_errors: &mut SpecErrors) {
    let needs_root = |(port, service, _): &(u16, Service, _)| {
        *port < FIRST_UNPRIVILEGED_PORT && *service != Service::Agent
    };
    for (port, service, variable) in ports.all().into_iter().filter(needs_root) {
        let name = format!("mesoform_{variable}");
        let origin = Reader { hosts, spec_errors }.origin(&[&name]);
        let cause = format!(
            "{name} is {port}, but the {service} does not run as root and cannot use ports below \
             {FIRST_UNPRIVILEGED_PORT}"
        );
        let remedy = format!(
            "set it to {FIRST_UNPRIVILEGED_PORT} or higher; if clients need {port}, use a proxy or a port \
             redirection"
        );
        spec_errors.add(&origin, cause, remedy);
    }
}

fn templates(hosts: &[&Host], folder: &Path, spec_errors: &mut SpecErrors) -> Option<PathBuf> {
    let var = Reader { hosts, spec_errors }.get("mesoform_templates")?;
    let text = var.as_text().filter(|text| !text.is_empty());
    if text.is_none() {
        let cause = format!("mesoform_templates is {}", var.value);
        spec_errors.add(&var.origin, cause, "set it to a folder with the structure of templates/");
    }
    Some(resolve_path(&text?, folder))
}

/// `mesoform_cluster_name`, or the name of the inventory file without its extension.
fn name(inventory: &Inventory, hosts: &[&Host], spec_errors: &mut SpecErrors) -> String {
    let set = Reader { hosts, spec_errors }.get(CLUSTER_NAME);
    if let Some(var) = set {
        let text = var.as_text().unwrap_or_default();
        if !is_valid(&text) {
            let cause = format!("{CLUSTER_NAME} is {}", var.value);
            spec_errors.add(&var.origin, cause, "use 1 to 63 letters, digits, - and _");
        }
        return text;
    }
    name_from_file(inventory)
}

/// The value of `mesoform_cluster_name`, if all hosts with this variable have the same value. Hosts without it may
/// belong to no cluster.
fn common_cluster_name(inventory: &Inventory) -> Option<String> {
    let named = inventory.hosts().filter_map(|host| host.var(CLUSTER_NAME)?.as_text());
    let mut names: BTreeSet<String> = named.collect();
    names.pop_first().filter(|name| names.is_empty() && is_valid(name))
}

/// The name of the inventory file without its extension.
fn name_from_file(inventory: &Inventory) -> String {
    let stem = inventory.source().path().and_then(Path::file_stem);
    let name: String = stem
        .map_or("cluster".into(), |stem| stem.to_string_lossy())
        .chars()
        .map(|c| if c.is_ascii_alphanumeric() || c == '-' || c == '_' { c } else { '-' })
        .take(63)
        .collect();
    if is_valid(&name) { name } else { "cluster".into() }
}

fn is_valid(name: &str) -> bool {
    (1..=63).contains(&name.len())
        && name.starts_with(|c: char| c.is_ascii_alphanumeric())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '-' || c == '_')
}

/// Refuses hosts with the same address, and addresses that have a meaning on the local machine only.
fn check_addresses(inventory: &Inventory, hosts: &[HostSpec], spec_errors: &mut SpecErrors) {
    let mut addresses = BTreeMap::new();
    for host in hosts {
        let Some(origin) = inventory.host(&host.name).map(Host::origin) else { continue };
        if let Some(first) = addresses.insert(canonical(&host.address), &host.name) {
            let cause = format!("{} and {first} have the same address {}", host.name, host.address);
            let remedy = "give each host its own address (ansible_host, or mesoform_address if the \
                cluster uses another network)";
            spec_errors.add(origin, cause, remedy);
        }
        let zoned = host.address.split_once('%');
        if zoned.is_some_and(|(ip, _)| ip.parse::<IpAddr>().is_ok()) {
            let cause = format!(
                "the address {1} of {0} is valid on this machine only, since it names an interface",
                host.name, host.address
            );
            let remedy = "set mesoform_address to an address that the other hosts can reach";
            spec_errors.add(origin, cause, remedy);
        }
        if hosts.len() > 1 && is_loopback(&host.address) {
            let cause =
                format!("the address {1} of {0} means the local machine", host.name, host.address);
            let remedy = "set mesoform_address to an address that the other hosts can reach";
            spec_errors.add(origin, cause, remedy);
        }
    }
}

/// Whether the address means the local machine on every host.
fn is_loopback(address: &str) -> bool {
    let name = canonical(address);
    let ip = name.parse::<IpAddr>();
    name == "localhost" || name.ends_with(".localhost") || ip.is_ok_and(|ip| ip.is_loopback())
}

/// Normalizes an address for comparison: DNS names may differ in case, and IPv6 addresses in notation.
fn canonical(address: &str) -> String {
    match address.parse::<IpAddr>() {
        Ok(ip) => ip.to_canonical().to_string(),
        Err(_) => address.trim_end_matches('.').to_lowercase(),
    }
}
