//! Reads and writes the record of the last settings, and finds the risks of an `up`. The record is a file on the hosts, so
//! this needs no quorum.

use super::{master_ca, overlay, trust};
use crate::applied::{AppliedSettings, Author, FILE, current_values};
use crate::run::{HostRun, Run};
use crate::{HostPaths, RunEvent, Service};
use futures::StreamExt as _;
use mesoform_api::risks::{OpenRisks, Risk, RiskKind};
use mesoform_plan::{Ownership, PathDetail, StateQuery, Step, sha256_hex};
use mesoform_settings::{Expose, SchedulerSettings};
use serde_json::Value;
use std::path::{Path, PathBuf};

/// A larger record, of hundreds of hosts, is only on the masters.
const MAX_BYTES_ON_ALL_HOSTS: usize = 60_000;
/// In the operator's folder: the addresses of the hosts at the last `up`.
const ADDRESSES_FILE: &str = "addresses";

fn safeguards_file() -> PathBuf {
    HostPaths::system().etc.join(SchedulerSettings::SAFEGUARDS_FILE)
}

pub(super) fn extend_query(host: &HostRun, query: &mut StateQuery) {
    if !host.spec.services.is_empty() {
        for path in [FILE.into(), safeguards_file(), trust::ca_file()] {
            // An empty hash never matches, so the content is always sent.
            query.add_path(&path, PathDetail::Text { wanted: String::new() });
        }
    }
}

/// Sets [`Run::applied`] to the newest record.
pub(super) async fn read(run: &mut Run) {
    let mut all: Vec<AppliedSettings> = Vec::new();
    for host in run
        .hosts
        .iter()
        .filter(|host| !host.spec.has_joined && host.observed.paths.contains_key(Path::new(FILE)))
    {
        let text = match host.text_of(Path::new(FILE)) {
            Some(text) => text.to_owned(),
            None => master_ca::read_file(host, Path::new(FILE)).await.unwrap_or_default(),
        };
        match serde_json::from_str(&text) {
            Ok(record) => all.push(record),
            Err(error) => notice(
                run,
                format!(
                    "{}: {FILE} is damaged ({error}); `mesoform up` writes it again",
                    host.spec.name
                ),
            ),
        }
    }
    run.applied = all.into_iter().max_by_key(|it| (it.revision, it.author.at));
}

pub(super) fn risks(run: &Run) -> OpenRisks {
    let mut risks = switched_off(run);
    let (values, me) = (current_values(&run.spec, &run.operator_dir), Author::here(&run.spec));
    risks.extend(
        run.applied.as_ref().and_then(|applied| applied.risk_of_undoing(&values, &me, &run.spec)),
    );
    risks.extend(shared_credentials(run));
    let on_hosts = run
        .hosts
        .iter()
        .find_map(|host| host.text_of(&safeguards_file()))
        .map(|text| text.trim() == "yes");
    let stored = on_hosts.or(run.applied.as_ref().and_then(|it| it.safeguards));
    OpenRisks { risks, safeguards: [stored, run.spec.options.safeguards].contains(&Some(true)) }
}

/// Looks at the files of the services, since a cluster of an earlier version has no record.
fn switched_off(run: &Run) -> Vec<Risk> {
    // The inspection reads only the files that change.
    let texts = run.hosts.iter().flat_map(|host| {
        ["scheduler.yml", "balancer.yml"]
            .map(|name| host.text_of(&HostPaths::system().etc.join(name)))
    });
    let files: Vec<Value> = texts.flatten().flat_map(serde_saphyr::from_str).collect();
    let had = |pointer: &str, is_on: fn(&Value) -> bool| {
        files.iter().filter_map(|it| it.get("discovery").unwrap_or(it).pointer(pointer)).any(is_on)
    };
    let wanted = run.spec.discovery();
    let mut risks = Vec::new();
    if had("/routes/https_port", Value::is_number)
        && wanted.routes.is_none_or(|it| it.https_port.is_none())
    {
        risks.push(Risk::new(
            RiskKind::DisableHttps,
            "this would switch off HTTPS at the load balancers",
            "Set mesoform_acme or mesoform_balancer_certificates again",
        ));
    }
    if had("/expose", |it| it == "labelled") && wanted.expose != Some(Expose::Labelled) {
        risks.push(Risk::new(
            RiskKind::DisablePrivacy,
            "this would switch off privacy, so everyone could reach the apps that are private by default",
            "Set mesoform_expose=labelled again",
        ));
    }
    if had("/guards_host_ports", |it| it == true) && !wanted.guards_host_ports {
        risks.push(Risk::new(
            RiskKind::DisablePrivacy,
            "this would open the host ports of public apps to everyone, without TLS",
            "Set mesoform_host_ports=cluster again",
        ));
    }
    if overlay::ends_encryption(run) {
        risks.push(Risk::new(
            RiskKind::DisableEncryption,
            "this would send the traffic of apps between the hosts as plain text",
            "Set mesoform_overlay=encrypted again",
        ));
    }
    if had("/overlay", Value::is_string) && wanted.overlay.is_none() {
        risks.push(Risk::new(
            RiskKind::DisableOverlay,
            "this would switch off the overlay, which connects the containers of different hosts",
            "Give mesoform_overlay its earlier value, yes or encrypted",
        ));
    }
    risks
}

/// A copy of an inventory with other hosts, but the same name, finds the folder of the original.
fn shared_credentials(run: &Run) -> Option<Risk> {
    let before = std::fs::read_to_string(run.operator_dir.dir.join(ADDRESSES_FILE)).ok()?;
    let (source, addresses) = before.split_once('\n')?;
    let is_other = source != run.spec.shared.source
        && run.hosts.iter().all(|host| host.facts.cluster.is_none())
        && run.spec.hosts.iter().all(|host| addresses.lines().all(|it| it != host.address));
    is_other.then(|| {
        Risk::new(
            RiskKind::SharedCredentials,
            format!(
                "this would create a second cluster {:?}, with the keys and the password of that in {source}",
                run.spec.name
            ),
            "Give it its own mesoform_cluster_name",
        )
    })
}

fn lacks(host: &HostRun, record: &str) -> bool {
    let stored = host.observed.paths.get(Path::new(FILE)).and_then(|it| it.sha256.as_ref());
    // The record describes the whole cluster, and a thief of the lasting token may have joined.
    host.failure.is_none()
        && !host.spec.has_joined
        && (host.spec.runs(Service::Master) || record.len() <= MAX_BYTES_ON_ALL_HOSTS)
        && stored != Some(&sha256_hex(record))
}

/// Returns the new record. A host gets it together with its changes, and a rollback takes both back.
pub(super) fn add_to_plans(run: &mut Run) -> String {
    let values = current_values(&run.spec, &run.operator_dir);
    let record =
        AppliedSettings::after(run.applied.as_ref(), &run.spec, values, Author::here(&run.spec));
    let record = serde_json::to_string(&record).unwrap_or_default() + "\n";
    let changed =
        run.hosts.iter_mut().filter(|host| !host.changes.is_empty() && lacks(host, &record));
    for plan in changed.filter_map(|host| host.plan.as_mut()) {
        plan.steps.push(Step::File {
            path: FILE.into(),
            ownership: Ownership::root(0o600),
            content: record.clone(),
        });
    }
    record
}

/// The hosts without changes, and the operator's folder.
pub(super) async fn write_on_other_hosts(run: &Run, record: &str) {
    let command = format!(
        "sh -ec 'f=$(mktemp {FILE}.XXXXXX); cat >$f && test $(wc -c <$f) = {} && mv $f {FILE} || {{ rm $f; exit 1; }}'",
        record.len()
    );
    let write = async |host: &HostRun| {
        let Ok(connection) = host.connection() else { return };
        if !connection
            .exec_as_root(&command, record.as_bytes())
            .await
            .is_ok_and(|it| it.exit.success())
        {
            notice(
                run,
                format!(
                    "{}: {FILE} cannot be written; the next `mesoform up` tries again",
                    host.spec.name
                ),
            );
        }
    };
    let others = run.hosts.iter().filter(|host| host.changes.is_empty() && lacks(host, record));
    futures::stream::iter(others).for_each_concurrent(run.options.forks, write).await;
    let lines = [&run.spec.shared.source]
        .into_iter()
        .chain(run.spec.hosts.iter().map(|host| &host.address));
    let (file, text) = (
        run.operator_dir.dir.join(ADDRESSES_FILE),
        String::from_iter(lines.map(|line| format!("{line}\n"))),
    );
    if !std::fs::read_to_string(&file).is_ok_and(|old| old == text) {
        // A pipeline may have a folder that it can only read.
        let _ = std::fs::write(file, text);
    }
}

fn notice(run: &Run, message: String) {
    run.observer.on_event(RunEvent::Notice { message });
}
