//! Asks the hosts whether they are ready for the overlay network, and finds a switch of its encryption.

use crate::preflight::overlay::{self, OverlayProblem};
use crate::run::{HostRun, Run};
use crate::{HostPaths, RunEvent, Service, host_list, network};
use futures::future::join_all;
use mesoform_subnets::{OverlayRange, is_private};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// The problems by host name. A lost connection is left to the next phase, and the service repeats the checks.
/// `tries_port`: also sends datagrams to the hosts on which WireGuard is new.
pub(super) async fn check(run: &Run, tries_port: bool) -> BTreeMap<String, Vec<OverlayProblem>> {
    let options = &run.spec.options.overlay;
    let Ok(range) = OverlayRange::try_from(options.range) else { return BTreeMap::new() };
    let hosts = run.hosts.iter().filter(|h| h.failure.is_none() && h.spec.runs(Service::Overlay));
    let queries: Vec<_> = hosts.map(|host| query(host, options.is_encrypted)).collect();
    let outputs = BTreeMap::from_iter(join_all(queries).await.into_iter().flatten());
    let mut blocked = Vec::new();
    if tries_port && options.is_encrypted {
        let mut needs = run.needed_connections();
        needs.retain(|it| {
            it.port.is_udp()
                && outputs.get(&it.target).is_some_and(|output| !overlay::has_port(output, options))
        });
        blocked = network::try_unused_udp(&run.prober(), needs).await;
    }
    let problems_of = |(host, output): (String, String)| {
        let mut problems = overlay::check(&output, range, options);
        let sources =
            host_list(blocked.iter().filter(|it| it.need.target == host).map(|it| &it.need.source));
        if !sources.is_empty() {
            problems.push(OverlayProblem::BlockedPort { port: options.wireguard_port, sources });
        }
        (host, problems)
    };
    outputs.into_iter().map(problems_of).collect()
}

async fn query(host: &HostRun, is_encrypted: bool) -> Option<(String, String)> {
    let command = if is_encrypted { "sh -s encrypted" } else { "sh" };
    let output =
        host.connection().ok()?.exec_as_root(command, overlay::SCRIPT.as_bytes()).await.ok()?;
    Some((host.spec.name.clone(), String::from_utf8_lossy(&output.stdout).into_owned()))
}

fn settings_file() -> PathBuf {
    HostPaths::system().etc.join("overlay.yml")
}

/// Only valid if the file changes, since the inspection reads no others.
fn was_encrypted(host: &HostRun) -> bool {
    host.text_of(&settings_file())
        .is_some_and(|text| text.lines().any(|it| it.starts_with("wireguard:")))
}

pub(super) fn ends_encryption(run: &Run) -> bool {
    !run.spec.options.overlay.is_encrypted && run.hosts.iter().any(was_encrypted)
}

/// False for new hosts.
pub(super) fn starts_encryption(run: &Run) -> bool {
    let changes =
        |host: &HostRun| host.changes.iter().any(|it| Path::new(&it.subject) == settings_file());
    run.spec.options.overlay.is_encrypted
        && run
            .hosts
            .iter()
            .any(|host| host.facts.cluster.is_some() && changes(host) && !was_encrypted(host))
}

pub(super) fn advise_encryption(run: &Run) {
    let is_public = |host: &&HostRun| match host.spec.address.parse() {
        Ok(address) => !is_private(address),
        // A name most likely stands for the public address, if the host has one.
        Err(_) => host.facts.addresses.iter().any(|it| it.is_ipv4() && !is_private(*it)),
    };
    let public = host_list(run.hosts.iter().filter(is_public).map(|host| &host.spec.name));
    if !public.is_empty() && run.spec.hosts.len() > 1 && !run.spec.options.overlay.is_encrypted {
        let message = format!(
            "the traffic of apps between hosts is plain text, at public addresses ({public}); mesoform_overlay=encrypted protects it"
        );
        run.observer.on_event(RunEvent::Notice { message });
    }
}
