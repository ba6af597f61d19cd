//! Checks that the address of each host leads to that host, and to no other.

use super::Severity::Problem;
use super::{Check, Diagnosis, ExaminedHost, Finding, Hosts};
use crate::network::{Route, Survey};
use crate::{ClusterSpec, host_list};
use mesoform_transport::shell_word;
use std::collections::BTreeMap;
use std::net::IpAddr;

pub(super) fn check(diagnosis: &mut Diagnosis, spec: &ClusterSpec, hosts: &Hosts, survey: &Survey) {
    check_duplicates(diagnosis, hosts);
    let addresses: BTreeMap<&str, &str> =
        spec.hosts.iter().map(|host| (&*host.name, &*host.address)).collect();
    let owners: BTreeMap<IpAddr, &str> = hosts
        .iter()
        .flat_map(|(name, host)| host.facts.addresses.iter().map(|ip| (*ip, *name)))
        .collect();
    // The address from which a host connects to the others is one at which they can reach it.
    let mut reachable_at = BTreeMap::new();
    for ((name, _), route) in &survey.routes {
        if let Route::Found { source, .. } = route
            && !source.is_loopback()
        {
            reachable_at.insert(name.as_str(), *source);
        }
    }
    let mut report = |source: &ExaminedHost, target: &str, wrong: Option<String>| {
        let name = addresses.get(target).copied().unwrap_or(target);
        let right = reachable_at.get(target).or_else(|| hosts.get(target)?.facts.addresses.first());
        let message = match &wrong {
            Some(wrong) => format!("{name}, the address of {target}, leads to {wrong}"),
            None => format!("it cannot resolve {name}; the services use only /etc/hosts and DNS"),
        };
        diagnosis.add(match right.filter(|_| name.parse::<IpAddr>().is_err()) {
            Some(right) => source.finding(
                Check::Names,
                Problem,
                message,
                hosts_command(name, *right, wrong.is_some()),
            ),
            None => source
                .finding(
                    Check::Names,
                    Problem,
                    format!("{message}; set mesoform_address for {target}"),
                    diagnosis.edit_command(),
                )
                .cured_here(),
        });
    };
    for host in hosts.values() {
        for name in &host.facts.unresolved {
            let target = spec.hosts.iter().find(|other| other.address == *name);
            report(host, target.map_or(name, |target| &target.name), None);
        }
    }
    for ((source, target), route) in &survey.routes {
        let Some(source) = hosts.get(source.as_str()) else { continue };
        let lacks = |address| {
            hosts.get(target.as_str()).is_some_and(|host| !host.facts.addresses.contains(address))
        };
        match route {
            Route::Unresolved => report(source, target, None),
            Route::Found { address, .. } if lacks(address) => {
                // Any other address may be translated by the network.
                let owner = owners
                    .get(address)
                    .copied()
                    .or(address.is_loopback().then_some("the host itself"));
                if let Some(owner) = owner {
                    report(source, target, Some(format!("{owner} ({address})")));
                }
            }
            Route::Found { .. } => {}
        }
    }
}

/// Adds a name to `/etc/hosts`. Resolvers return the addresses of all lines, so the name is removed from wrong ones.
fn hosts_command(name: &str, address: IpAddr, is_wrong: bool) -> String {
    let add = format!("echo {} >>/etc/hosts", shell_word(format!("{address} {name}")));
    let pattern = name.replace('.', "[.]");
    let remove = shell_word(format!("s/[[:space:]]{pattern}([[:space:]]|$)/ /"));
    if is_wrong { format!("sed -i -E {remove} /etc/hosts && {add}") } else { add }
}

/// Containers may share a boot id, but not their addresses.
fn check_duplicates(diagnosis: &mut Diagnosis, hosts: &Hosts) {
    let mut machines = BTreeMap::<_, Vec<&str>>::new();
    for (name, host) in hosts {
        machines
            .entry((&host.system.boot_id, &host.facts.hostname, &host.facts.addresses))
            .or_default()
            .push(name);
    }
    for names in machines.values().filter(|names| names.len() > 1) {
        let message = format!(
            "{} are the same machine; list it once, in all of its groups",
            host_list(names)
        );
        diagnosis.add(Finding::new(Check::Inventory, Problem, message, diagnosis.edit_command()));
    }
}
