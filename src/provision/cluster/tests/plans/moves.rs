//! Hosts whose address, name or voter number changes get new certificates and settings, and keep
//! their data.

#![allow(clippy::unwrap_used, clippy::panic, reason = "tests fail by panicking")]

use mesoform_cluster::{BinaryRef, ClusterSpec, PlanBuilder, resolve, sign_request};
use mesoform_identity::{Authority, KeyRequest};
use mesoform_inventory::{ExtraVars, Inventory};
use mesoform_plan::{
    Change, ChangeKind, FileKind, HostState, Ownership, PathState, Plan, SigningRequest, Step,
    UnitState, changes, fingerprint, sha256_hex,
};
use mesoform_template::Templates;
use std::path::Path;

fn spec(hosts: &str) -> ClusterSpec {
    let text = format!("[masters]\n{hosts}\n[agents]\nh[1:3]\n");
    let inventory = Inventory::parse(&text, Path::new("moves.ini"), &ExtraVars::default()).unwrap();
    resolve(&inventory).unwrap()
}

fn plan(spec: &ClusterSpec, ca: &Authority, host: &str) -> Plan {
    let builder = PlanBuilder {
        spec,
        templates: &Templates::embedded().unwrap(),
        ca_pem: ca.certificate_pem(),
        ca_fingerprint: &ca.fingerprint(),
        credentials: None,
        etcd: None,
        secrets_key: None,
    };
    let binary = BinaryRef { sha256: "ab".repeat(32), size: 1 };
    builder.host(spec.host(host).unwrap(), &binary).unwrap()
}

/// A host that matches its plan.
fn matching_host(plan: &Plan, ca: &Authority) -> HostState {
    let mut host_state = HostState::default();
    for (number, step) in plan.steps.iter().enumerate() {
        match step {
            Step::User { name, .. } => drop(host_state.users.insert(name.clone())),
            Step::Directory { path, ownership } => {
                put(&mut host_state, path, FileKind::Directory, ownership, None);
            }
            Step::File { path, ownership, content } => {
                put(&mut host_state, path, FileKind::File, ownership, Some(sha256_hex(content)));
            }
            Step::Binary { path, sha256, .. } => {
                put(
                    &mut host_state,
                    path,
                    FileKind::File,
                    &Ownership::root(0o755),
                    Some(sha256.clone()),
                );
            }
            Step::Credential { path, ownership, sha256, .. } => {
                put(&mut host_state, path, FileKind::File, ownership, Some(sha256.clone()));
            }
            Step::Link { path, target } => {
                put(&mut host_state, path, FileKind::Link, &Ownership::root(0o777), None);
                host_state.paths.get_mut(path).unwrap().target = Some(target.clone());
            }
            Step::Certificate { .. } => install_certificate(&mut host_state, plan, number, ca),
            Step::Unit { name, enabled, inputs } => {
                let unit = UnitState {
                    enabled: *enabled,
                    active: "active".into(),
                    inputs_at_last_start: fingerprint(inputs, &host_state),
                    ..UnitState::default()
                };
                host_state.units.insert(name.clone(), unit);
            }
            _ => {}
        }
    }
    host_state
}

fn put(
    host_state: &mut HostState,
    path: &Path,
    kind: FileKind,
    ownership: &Ownership,
    sha256: Option<String>,
) {
    let (user, group, mode) = (ownership.user.clone(), ownership.group.clone(), ownership.mode);
    let state = PathState { kind, user, group, mode, sha256, target: None, text: None };
    host_state.paths.insert(path.to_owned(), state);
}

fn install_certificate(host_state: &mut HostState, plan: &Plan, number: usize, ca: &Authority) {
    let Step::Certificate { dir, role, owner, host, dns, ips, .. } = &plan.steps[number] else {
        return;
    };
    let request = SigningRequest {
        step: number,
        role: role.clone(),
        host: host.clone(),
        dns: dns.clone(),
        ips: ips.clone(),
        csr_pem: KeyRequest::generate().unwrap().csr_pem,
    };
    let chain = sign_request(ca, &plan.steps, &request).unwrap();
    let [key, certificate, _] = Step::certificate_paths(dir, role);
    let owned = |mode| Ownership::new(owner.clone(), owner.clone(), mode);
    put(host_state, &key, FileKind::File, &owned(0o600), None);
    put(host_state, &certificate, FileKind::File, &owned(0o644), Some(sha256_hex(&chain)));
    host_state.certificates.insert(certificate, chain);
}

/// Changes of `up` on `host` if the masters in the inventory change from [`BEFORE`] to `to`.
fn changes_after_move(to: &str, host: &str) -> Vec<Change> {
    let ca = Authority::create("moves").unwrap();
    let before = plan(&spec(BEFORE), &ca, host);
    let host_state = matching_host(&before, &ca);
    let now = jiff::Timestamp::now();
    let differences: Vec<String> =
        changes(&before, &host_state, now).iter().map(ToString::to_string).collect();
    assert_eq!(differences, [""; 0], "the host matches its plan");
    changes(&plan(&spec(to), &ca, host), &host_state, now)
}

const BEFORE: &str = "h1 ansible_host=10.0.0.1 zoo_id=1\nh2 ansible_host=10.0.0.2 zoo_id=2\n\
                      h3 ansible_host=10.0.0.3 zoo_id=3";

/// The last path components of all changes of this kind.
fn subjects(all: &[Change], kind: ChangeKind) -> Vec<&str> {
    let of_kind = all.iter().filter(|change| change.kind == kind);
    of_kind.filter_map(|change| change.subject.rsplit('/').next()).collect()
}

fn assert_no_data_is_touched(all: &[Change]) {
    for change in all {
        let is_data = change.subject.starts_with("/var/lib/mesoform");
        assert!(
            !is_data && !matches!(change.kind, ChangeKind::Remove | ChangeKind::Create),
            "{change}"
        );
    }
}

const ALL_UNITS: [&str; 5] = [
    "mesoform-quorum.service",
    "mesoform-master.service",
    "mesoform-scheduler.service",
    "mesoform-agent.service",
    "mesoform-dns.service",
];

#[test]
fn new_address_changes_certificates() {
    let to = BEFORE.replace("10.0.0.2", "10.0.7.2");
    let moved = changes_after_move(&to, "h2");
    assert_no_data_is_touched(&moved);
    let renewed = subjects(&moved, ChangeKind::Renew);
    assert_eq!(renewed, ["quorum.crt", "master.crt", "scheduler.crt", "agent.crt", "dns.crt"]);
    for change in moved.iter().filter(|change| change.kind == ChangeKind::Renew) {
        assert_eq!(change.reasons, ["its names or addresses differ"]);
    }
    assert_eq!(subjects(&moved, ChangeKind::Restart), ALL_UNITS);

    let unmoved = changes_after_move(&to, "h1");
    assert_no_data_is_touched(&unmoved);
    assert_eq!(
        subjects(&unmoved, ChangeKind::Renew),
        [""; 0],
        "other hosts keep their certificates"
    );
    assert_eq!(
        subjects(&unmoved, ChangeKind::Restart),
        ALL_UNITS,
        "the settings of all hosts contain the new address"
    );
}

#[test]
fn change_from_ip_address_to_dns_name_renews_certificates() {
    let moved = changes_after_move(&BEFORE.replace("10.0.0.2", "node-two.example.org"), "h2");
    assert_no_data_is_touched(&moved);
    assert_eq!(subjects(&moved, ChangeKind::Renew).len(), 5);
}

#[test]
fn new_voter_slot_keeps_certificates() {
    let moved = changes_after_move(&BEFORE.replace("zoo_id=3", "zoo_id=9"), "h3");
    assert_no_data_is_touched(&moved);
    assert_eq!(subjects(&moved, ChangeKind::Renew), [""; 0]);
    assert_eq!(subjects(&moved, ChangeKind::Update), ["quorum.yml"]);
    assert_eq!(subjects(&moved, ChangeKind::Restart), ["mesoform-quorum.service"]);
}
