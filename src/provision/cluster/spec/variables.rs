//! Reads mesoform's variables for the whole cluster (`mesoform_…`).

use super::reader::Reader;
use super::{Auth, Options, Ports, SpecErrors, Timing, balancer, containers, dns, overlay};
use mesoform_inventory::{Host, Var, closest_name};
use mesoform_settings::Scheme;
use std::collections::HashSet;

/// Prefix of all variables of mesoform.
const PREFIX: &str = "mesoform_";
/// A year in milliseconds; longer durations are assumed to be typos.
const YEAR_MS: u64 = 365 * 24 * 3600 * 1000;

/// All variables without the prefix, to detect misspelt ones.
const KNOWN_VARIABLES: &[&str] = &[
    "acme",
    "acme_ca_file",
    "acme_eab_key_file",
    "acme_eab_key_id",
    "acme_email",
    "address",
    "agent_ping_misses",
    "agent_ping_ms",
    "agent_port",
    "agent_reregister_ms",
    "arch",
    "artifact_url",
    "attributes",
    "auth",
    "authorized_keys",
    "balancer_api_port",
    "balancer_certificates",
    "balancer_groups",
    "balancer_http_port",
    "balancer_https_port",
    "balancer_ipv6",
    "balancer_proxy_protocol",
    "balancer_redirect_to_https",
    "balancer_trusted_proxies",
    "bootstrap",
    "cluster_name",
    "container_allow",
    "container_socket",
    "count",
    "cpus",
    "disk",
    "dns",
    "dns_port",
    "dns_zone",
    "docker",
    "docker_registries",
    "domain",
    "election_timeout_ms",
    "expose",
    "extra_cloud_config",
    "extra_files",
    "extra_units",
    "failover_timeout_ms",
    "heartbeat_ms",
    "hetzner_image",
    "hetzner_labels",
    "hetzner_location",
    "hetzner_token_file",
    "hetzner_type",
    "hetzner_url",
    "host_key_checking",
    "host_ports",
    "http",
    "join_from",
    "join_url",
    "leadership_ttl_ms",
    "libmesos_credentials",
    "libmesos_port",
    "master_agents_port",
    "master_enrolment_port",
    "master_port",
    "mem",
    "metadata_addresses",
    "metal_metadata_url",
    "metal_metro",
    "metal_os",
    "metal_plan",
    "metal_project",
    "metal_reservation",
    "metal_spot_price",
    "metal_tags",
    "metal_termination_time",
    "metal_token_file",
    "metal_url",
    "network",
    "offer_timeout_ms",
    "overlay",
    "overlay_port",
    "overlay_range",
    "wireguard_mtu",
    "wireguard_port",
    "package_manager",
    // Whether hosts serve the binary to other hosts.
    "pass_on",
    "ports",
    "provider",
    "quorum_ca_file",
    "quorum_cert_file",
    "quorum_client_port",
    "quorum_endpoints",
    "quorum_insecure",
    "quorum_key_file",
    "quorum_peer_port",
    "quorum_prefix",
    "registry_config",
    "scheduler_port",
    "secrets",
    "store_limit_mb",
    "safeguards",
    "task_log_size",
    "task_swap",
    "task_user",
    "templates",
    "trusted_networks",
    // Additional dependencies of units (`Wants=` and `After=`).
    "unit_needs",
    "zookeeper",
];

/// Reports unknown variables with mesoform's prefix.
pub(super) fn report_unknown(hosts: &[&Host], spec_errors: &mut SpecErrors) {
    for (name, var, remedy) in unknown_variables(hosts.iter().copied()) {
        spec_errors.add(&var.origin, format!("the variable {name} does not exist"), remedy);
    }
}

/// The unknown variables with mesoform's prefix, each with a suggested fix. A variable that several
/// hosts share is returned once.
pub(super) fn unknown_variables<'a>(
    hosts: impl Iterator<Item = &'a Host>,
) -> Vec<(&'a str, &'a Var, String)> {
    let mut reported = HashSet::new();
    let prefixed = hosts.flat_map(|host| host.vars()).filter(|(name, _)| name.starts_with(PREFIX));
    let new = prefixed.filter(|(_, var)| reported.insert(std::ptr::from_ref::<Var>(*var)));
    new.filter_map(|(name, var)| Some((name, var, suggested_fix(name)?))).collect()
}

/// Returns `None` for a variable that exists.
fn suggested_fix(name: &str) -> Option<String> {
    let unknown = name.strip_prefix(PREFIX).filter(|name| !KNOWN_VARIABLES.contains(name))?;
    Some(match closest_name(unknown, KNOWN_VARIABLES.iter().copied()) {
        Some(known) => format!("did you mean {PREFIX}{known}?"),
        None => format!("remove it; the prefix {PREFIX} is reserved for mesoform's variables"),
    })
}

/// Reads the options of the cluster. All hosts must have the same values.
pub(super) fn options(hosts: &[&Host], spec_errors: &mut SpecErrors) -> Options {
    let mut options = Options::default();
    let mut reader = Reader { hosts, spec_errors };
    ports(&mut options.ports, &mut reader);
    timing(&mut options.timing, &mut reader);
    let http = [("tls", Scheme::Https), ("plain", Scheme::Http)];
    reader.word("mesoform_http", &http, &mut options.scheme);
    let auth = [("basic", Auth::Basic), ("none", Auth::None)];
    reader.word("mesoform_auth", &auth, &mut options.auth);
    reader.user("mesoform_task_user", &mut options.task_user);
    reader.number("mesoform_task_log_size", 1..=1_000_000, &mut options.task_log_mib);
    options.safeguards = reader.switch("mesoform_safeguards");
    reader.number("mesoform_store_limit_mb", 1..=1 << 30, &mut options.store_limit_mib);
    reader.flag("mesoform_pass_on", &mut options.peer_distribution);
    options.artifact_url = reader.artifact_url("mesoform_artifact_url");
    options.join_url = reader.join_url("mesoform_join_url");
    options.containers = containers::options(&mut reader);
    options.dns = dns::read(&mut reader);
    options.balancer = balancer::read(&mut reader);
    options.libmesos_port = super::frameworks::port(&mut reader, &options);
    options.overlay = overlay::read(&mut reader);
    options.privacy = super::privacy::read(&mut reader);
    options.joining = super::JoinOptions::read(&mut reader);
    options.task_swap = reader.switch("mesoform_task_swap");
    options
}

fn ports(ports: &mut Ports, reader: &mut Reader) {
    reader.port("mesoform_quorum_client_port", &mut ports.quorum_client);
    reader.port("mesoform_quorum_peer_port", &mut ports.quorum_peer);
    reader.port("mesoform_master_port", &mut ports.master);
    reader.port("mesoform_master_agents_port", &mut ports.master_agents);
    reader.port("mesoform_master_enrolment_port", &mut ports.master_enrolment);
    reader.port("mesoform_agent_port", &mut ports.agent);
    reader.port("mesoform_scheduler_port", &mut ports.scheduler);
    let all = ports.all();
    for (i, (port, _, name)) in all.iter().enumerate() {
        let Some((_, _, other)) = all[..i].iter().find(|(p, _, _)| p == port) else { continue };
        let (name, other) = (format!("{PREFIX}{name}"), format!("{PREFIX}{other}"));
        let origin = reader.origin(&[&name, &other]);
        let cause = format!("{name} and {other} are both {port}");
        reader.spec_errors.add(&origin, cause, "use different ports");
    }
}

fn timing(timing: &mut Timing, reader: &mut Reader) {
    reader.number("mesoform_heartbeat_ms", 10..=60_000, &mut timing.heartbeat);
    reader.number("mesoform_election_timeout_ms", 100..=600_000, &mut timing.election_timeout);
    reader.number("mesoform_leadership_ttl_ms", 1_000..=600_000, &mut timing.leadership_ttl);
    reader.number("mesoform_agent_ping_ms", 100..=600_000, &mut timing.agent_ping);
    reader.number("mesoform_agent_reregister_ms", 1_000..=YEAR_MS, &mut timing.agent_reregister);
    reader.number("mesoform_failover_timeout_ms", 0..=YEAR_MS, &mut timing.failover_timeout);
    let mut misses = u64::from(timing.agent_ping_misses);
    reader.number("mesoform_agent_ping_misses", 1..=1_000, &mut misses);
    timing.agent_ping_misses = u32::try_from(misses).unwrap_or(u32::MAX);
    if timing.election_timeout < 3 * timing.heartbeat {
        let origin = reader.origin(&["mesoform_election_timeout_ms", "mesoform_heartbeat_ms"]);
        let cause = format!(
            "the election time-out of {} ms is too short for a heartbeat interval of {} ms",
            timing.election_timeout, timing.heartbeat
        );
        let remedy = "set mesoform_election_timeout_ms to at least three times \
            mesoform_heartbeat_ms; ten times is usual";
        reader.spec_errors.add(&origin, cause, remedy);
    }
}
