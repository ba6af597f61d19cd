//! Turns the state of hosts and network into findings, each with a command that cures it. Does no IO.
//!
//! To add a check, let `system.sh` print the state, read it in `system.rs`, and add a rule to `host.rs`.

mod addresses;
mod apps;
mod diagnosis;
mod firewall;
mod host;
mod ports;
mod requirements;
mod system;
#[cfg(test)]
mod tests;

pub use diagnosis::{Check, Diagnosis, Finding, Severity};
pub(crate) use requirements::add_login_failure;
pub(crate) use system::SystemState;

use crate::network::Survey;
use crate::{ClusterSpec, HostSpec, PreflightProblem};
use mesoform_plan::{Facts, HostState};
use std::collections::BTreeMap;

/// All that is known about a host that has answered.
pub(crate) struct ExaminedHost<'a> {
    pub spec: &'a HostSpec,
    pub facts: &'a Facts,
    pub observed: &'a HostState,
    pub system: &'a SystemState,
    /// The reasons for which `up` would refuse the host.
    pub problems: Vec<PreflightProblem>,
}

/// By name.
type Hosts<'a> = BTreeMap<&'a str, ExaminedHost<'a>>;

pub(crate) fn evaluate(
    diagnosis: &mut Diagnosis,
    spec: &ClusterSpec,
    hosts: &Hosts,
    survey: &Survey,
) {
    if hosts.is_empty() {
        return;
    }
    Check::OF_HOSTS.into_iter().for_each(|check| diagnosis.mark_as_done(check));
    for host in hosts.values() {
        requirements::check(diagnosis, host);
        host::check(diagnosis, spec, host);
    }
    addresses::check(diagnosis, spec, hosts, survey);
    ports::check(diagnosis, hosts, survey, spec.options.overlay.is_encrypted);
    ports::check_tunnel_mtu(diagnosis, survey, spec.options.overlay.is_encrypted);
    apps::check(diagnosis, spec, hosts, survey);
}

impl ExaminedHost<'_> {
    fn finding(
        &self,
        check: Check,
        severity: Severity,
        message: impl Into<String>,
        command: impl Into<String>,
    ) -> Finding {
        Finding::new(check, severity, message, command).on_host(&self.spec.name)
    }

    /// The command that installs a package.
    fn install(&self, package: &str) -> String {
        match self.system.package_manager.as_deref().unwrap_or("apt-get") {
            "apt-get" => format!("apt-get update && apt-get install -y {package}"),
            program => format!("{program} install -y {package}"),
        }
    }
}
