//! Checks requirements for a host before anything is changed. Does no IO.

pub(crate) mod overlay;

use crate::operator_dir::PLACEHOLDER;
use crate::spec::TASK_USER;
use crate::{HostSpec, Service};
use mesoform_plan::{
    ContainerEngine, EngineSettingsError, Facts, HostState, Step, engine_settings,
};
use std::path::Path;
use thiserror::Error;

/// Older versions lack the group `@system-service`, so the units' filters would refuse almost all system calls.
const SYSTEMD_MIN: u32 = 239;
/// Largest accepted difference between clocks, in milliseconds. It is far below five minutes:
/// certificates are valid from five minutes before their creation, and a host whose clock is further
/// behind refuses them.
const SKEW_MAX_MS: u64 = mesoform_problems::rules::MAX_CLOCK_SKEW_MS;
/// The suggested fix for clock skew.
pub(crate) const CLOCK_REMEDY: &str = "start an NTP client there (`timedatectl set-ntp true`; if \
    the host has none, install chrony first), or correct this machine's clock if all hosts differ";

/// Required free space for the initial data of the key-value store, logs and sandboxes.
pub(crate) const VAR_FREE_MIN_MIB: u64 = 512;

/// An unmet requirement and its suggested fix.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum PreflightProblem {
    #[error(
        "systemd is not process 1, but the services need it; install systemd, or use a host \
         instead of a container without an init system"
    )]
    NoSystemd,
    #[error(
        "its systemd has version {0}, but version {SYSTEMD_MIN} or later is required; upgrade the \
         host"
    )]
    OldSystemd(u32),
    #[error(
        "it has a 32-bit system on a 64-bit kernel, and a 32-bit systemd blocks the system calls \
         of the 64-bit services; install the 64-bit edition of the operating system"
    )]
    Userland32Bit,
    #[error("{}; {CLOCK_REMEDY}", clock_difference(*.0))]
    ClockSkew(i64),
    #[error(
        "port {port} of its {service} is in use by {}; stop that process, or set \
         mesoform_{variable}",
        by.clone().unwrap_or_else(|| format!("an unknown process (`ss -ltnp sport = :{port}` \
            shows it)"))
    )]
    PortInUse { port: u16, service: Service, variable: &'static str, by: Option<String> },
    #[error("{path} has {free} MiB free, but {needed} MiB are required; free some space there")]
    DiskFull { path: String, free: u64, needed: u64 },
    #[error(
        "it cannot resolve the name{} {} of the cluster's hosts; add {} to DNS or /etc/hosts (the \
         services use neither mDNS nor other NSS modules), or set mesoform_address to an IP address",
        if .0.len() == 1 { "" } else { "s" }, .0.join(", "),
        if .0.len() == 1 { "it" } else { "them" }
    )]
    UnknownNames(Vec<String>),
    #[error(
        "the user {0:?} for tasks (mesoform_task_user) does not exist; create it, or remove the \
         variable"
    )]
    NoTaskUser(String),
    #[error(
        "it has a voter of the cluster's own quorum, but the inventory selects the etcd {etcd} \
         (mesoform_quorum_endpoints); apps and other data are not copied; remove that variable, \
         or save the app definitions (GET /v2/apps), run `mesoform down`, then `up`"
    )]
    StoreWasBundled { etcd: String },
    #[error(
        "the cluster uses an external etcd (see /etc/mesoform/etcd there), but the inventory \
         selects mesoform's own quorum; apps and other data are not copied; set \
         mesoform_quorum_endpoints again, or save the app definitions (GET /v2/apps), run \
         `mesoform down`, then `up`"
    )]
    QuorumWasEtcd,
    #[error(
        "the cluster's data in etcd is below {found}, but the inventory selects {wanted}; the \
         data is not copied; restore the old value of mesoform_quorum_prefix, or run `mesoform \
         down`, then `up`"
    )]
    OtherKeyPrefix { found: String, wanted: String },
    #[error(
        "it has neither a container engine (mesoform_docker) nor a supported package manager \
         (apt-get, dnf, yum, apk); install Docker or Podman by hand, or set mesoform_docker=no \
         for this host"
    )]
    NoPackageManager,
    #[error(
        "the settings of its container engine cannot be changed (mesoform_docker): {}: {}; \
         correct that file",
        .0.path.display(), .0.cause
    )]
    EngineSettings(EngineSettingsError),
    #[error(
        "it belongs to the cluster {found:?}, not to {wanted:?}; if the inventory file was \
         renamed, set mesoform_cluster_name={found}; if it is another cluster, remove the host \
         from it first (`mesoform down` with its inventory)"
    )]
    OtherCluster { found: String, wanted: String },
    #[error(
        "it belongs to the cluster {cluster:?}, whose CA ({fingerprint}) is not the one in {dir} \
         ({ours}); `mesoform adopt` gets credentials for that cluster from its masters; if it is \
         another cluster with the same name, set a different mesoform_cluster_name"
    )]
    OtherCa { cluster: String, fingerprint: String, ours: String, dir: String },
    #[error(transparent)]
    Overlay(overlay::OverlayProblem),
}

/// The values that a host is checked against.
pub(crate) struct ExpectedHost<'a> {
    pub cluster: &'a str,
    pub ca_fingerprint: &'a str,
    pub state_dir: &'a Path,
    /// See [`crate::Options::ports_of_services`].
    pub ports: &'a [(u16, Service, &'static str)],
    pub task_user: &'a str,
    /// Size of the binary to upload in bytes; 0 if the host has it.
    pub upload_size: u64,
    /// This machine's time when the facts were collected, as a Unix timestamp in milliseconds.
    pub now_ms: i64,
}

/// Returns all unmet requirements of a host.
pub(crate) fn check(
    host: &HostSpec,
    facts: &Facts,
    observed: &HostState,
    wanted: &ExpectedHost,
) -> Vec<PreflightProblem> {
    let mut problems = Vec::new();
    problems.extend(check_systemd(facts));
    problems.extend(check_cluster(facts, wanted));
    problems.extend(clock_skew(facts, wanted.now_ms).map(PreflightProblem::ClockSkew));
    if !facts.unresolved.is_empty() {
        problems.push(PreflightProblem::UnknownNames(facts.unresolved.iter().cloned().collect()));
    }
    problems.extend(check_task_user(host, observed, wanted.task_user));
    for (port, service, variable) in ports_in_use(host, facts, observed, wanted.ports) {
        let listener = facts.port_listeners.get(&port).and_then(|listeners| listeners.first());
        let by = listener.map(ToString::to_string);
        problems.push(PreflightProblem::PortInUse { port, service, variable, by });
    }
    problems.extend(check_disks(facts, wanted.upload_size));
    problems.extend(check_engine(host, observed));
    problems
}

/// Returns the host's clock skew in seconds (positive if ahead), if it exceeds [`SKEW_MAX_MS`].
/// `now_ms` is this machine's time when the facts were collected.
pub(crate) fn clock_skew(facts: &Facts, now_ms: i64) -> Option<i64> {
    let skew = facts.epoch_ms.saturating_sub(now_ms);
    (skew.unsigned_abs() > SKEW_MAX_MS).then_some(skew / 1000)
}

pub(crate) fn clock_difference(seconds: i64) -> String {
    format!("{}, which breaks certificates and logs", crate::clock::describe(seconds))
}

/// Checks that the host has a container engine or can install one, and that the engine's settings
/// can be changed.
fn check_engine(host: &HostSpec, observed: &HostState) -> Option<PreflightProblem> {
    let registries = host.engine.as_ref()?;
    let found = ContainerEngine::found(observed);
    if found.is_none() && observed.packages.manager.is_none() {
        return Some(PreflightProblem::NoPackageManager);
    }
    let error = engine_settings(registries, observed).err()?;
    // An invalid settings file does not matter if one of the operator's extra files replaces it.
    let is_replaced = host
        .extras
        .files
        .iter()
        .any(|step| matches!(step, Step::File { path, .. } if *path == error.path));
    (!is_replaced).then_some(PreflightProblem::EngineSettings(error))
}

fn check_systemd(facts: &Facts) -> Option<PreflightProblem> {
    match facts.systemd {
        None => Some(PreflightProblem::NoSystemd),
        Some(version) if version < SYSTEMD_MIN => Some(PreflightProblem::OldSystemd(version)),
        Some(_) => facts.has_32_bit_userland.then_some(PreflightProblem::Userland32Bit),
    }
}

/// `up` creates only the default user for tasks. Any other user must already exist.
fn check_task_user(host: &HostSpec, observed: &HostState, user: &str) -> Option<PreflightProblem> {
    let exists = user == TASK_USER || observed.users.contains(user);
    (host.runs(Service::Agent) && !exists).then(|| PreflightProblem::NoTaskUser(user.to_owned()))
}

/// Checks that the host does not belong to another cluster, possibly one with the same name.
pub(crate) fn check_cluster(facts: &Facts, wanted: &ExpectedHost) -> Option<PreflightProblem> {
    let identity = facts.cluster.as_ref()?;
    if identity.name != wanted.cluster {
        let (found, wanted) = (identity.name.clone(), wanted.cluster.to_owned());
        return Some(PreflightProblem::OtherCluster { found, wanted });
    }
    (identity.fingerprint != wanted.ca_fingerprint).then(|| PreflightProblem::OtherCa {
        cluster: identity.name.clone(),
        fingerprint: shorten_fingerprint(&identity.fingerprint),
        ours: shorten_fingerprint(wanted.ca_fingerprint),
        dir: wanted.state_dir.display().to_string(),
    })
}

/// The first digits of a fingerprint, enough to tell two apart.
fn shorten_fingerprint(fingerprint: &str) -> String {
    if fingerprint == PLACEHOLDER {
        return "not created yet".to_owned();
    }
    let prefix: String = fingerprint.chars().take(16).collect();
    format!("{prefix}…")
}

/// Returns the ports that other processes use. A service may already listen on its own port. If the
/// owner of a port is unknown, a running service counts as the owner.
fn ports_in_use(
    host: &HostSpec,
    facts: &Facts,
    observed: &HostState,
    ports: &[(u16, Service, &'static str)],
) -> impl Iterator<Item = (u16, Service, &'static str)> {
    ports.iter().copied().filter(|(port, service, _)| {
        let unit = service.unit();
        let is_used_by_service = match facts.port_listeners.get(port) {
            Some(all) => all.iter().any(|listener| listener.unit.as_ref() == Some(&unit)),
            None => observed.units.get(&unit).is_some_and(|unit| unit.is_up()),
        };
        host.runs(*service) && !is_used_by_service && facts.listening.contains(port)
    })
}

/// Checks the free space for the binary, and for data if the host is new. On a host that already
/// belongs to the cluster, `up` must work with a full data disk, so that it can repair the host.
fn check_disks(facts: &Facts, upload_size: u64) -> Vec<PreflightProblem> {
    // During the upload, the host stores the binary twice.
    let opt = upload_size.div_ceil(1024 * 1024) * 2;
    let var = if facts.cluster.is_none() { VAR_FREE_MIN_MIB } else { 0 };
    [("/opt", opt), ("/var/lib", var)]
        .into_iter()
        .filter_map(|(path, needed)| {
            let free = *facts.disk_free_mib.get(Path::new(path))?;
            (free < needed).then(|| PreflightProblem::DiskFull { path: path.into(), free, needed })
        })
        .collect()
}

#[cfg(test)]
mod tests;
