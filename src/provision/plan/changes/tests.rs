use super::changes;
use crate::{Change, ChangeKind, FileKind, HostState, Ownership, PathState, Plan, Step, UnitState};
use crate::{fingerprint, sha256_hex};
use jiff::{Timestamp, ToSpan};
use mesoform_identity::{Authority, CertificateSpec, KeyRequest, Role};
use proptest::prelude::*;
use std::path::{Path, PathBuf};

/// A simulated host. It applies only the changes that `changes` returns, not every step of a plan.
#[derive(Default)]
struct Host {
    state: HostState,
}

impl Host {
    fn changes(&self, plan: &Plan) -> Vec<Change> {
        changes(plan, &self.state, Timestamp::now())
    }

    fn apply(&mut self, plan: &Plan) -> Vec<Change> {
        let todo = self.changes(plan);
        for change in &todo {
            self.perform(&plan.steps[change.step], change.kind);
        }
        todo
    }

    fn perform(&mut self, step: &Step, kind: ChangeKind) {
        match step {
            Step::User { name, .. } => drop(self.state.users.insert(name.clone())),
            Step::UserAbsent { name } => drop(self.state.users.remove(name)),
            Step::Directory { path, ownership } => {
                self.update_path(path, FileKind::Directory, ownership, None)
            }
            Step::File { path, ownership, content } => {
                self.update_path(path, FileKind::File, ownership, Some(sha256_hex(content)));
            }
            Step::Credential { path, ownership, sha256, .. } => {
                self.update_path(path, FileKind::File, ownership, Some(sha256.clone()));
            }
            Step::Link { path, target } => {
                self.update_path(path, FileKind::Link, &Ownership::root(0o777), None);
                self.state.paths.get_mut(path).unwrap().target = Some(target.clone());
            }
            Step::Absent { path, .. } => self.state.paths.retain(|p, _| !p.starts_with(path)),
            Step::Unit { name, inputs, .. } => {
                let inputs = fingerprint(inputs, &self.state);
                let unit = self.state.units.entry(name.clone()).or_default();
                match kind {
                    ChangeKind::Enable => unit.enabled = true,
                    ChangeKind::Disable => unit.enabled = false,
                    _ => {
                        unit.active = "active".into();
                        unit.inputs_at_last_start = inputs;
                    }
                }
            }
            other => panic!("{other:?} is not for this host"),
        }
    }

    fn update_path(
        &mut self,
        path: &Path,
        kind: FileKind,
        ownership: &Ownership,
        sha256: Option<String>,
    ) {
        let name = |name: &str| if name.is_empty() { "me".to_owned() } else { name.to_owned() };
        let (user, group, mode) = (name(&ownership.user), name(&ownership.group), ownership.mode);
        let state = PathState { kind, user, group, mode, sha256, target: None, text: None };
        self.state.paths.insert(path.to_owned(), state);
    }
}

fn plan(steps: Vec<Step>) -> Plan {
    Plan::new("prod", "node1", steps)
}

fn file(path: &str, content: &str) -> Step {
    Step::File { path: path.into(), ownership: Ownership::root(0o644), content: content.into() }
}

fn unit(inputs: &[&str]) -> Step {
    let inputs = inputs.iter().map(PathBuf::from).collect();
    Step::Unit { name: "a.service".into(), enabled: true, inputs }
}

fn texts(changes: &[Change]) -> Vec<String> {
    changes.iter().map(ToString::to_string).collect()
}

#[test]
fn new_host_gets_all_steps_in_order() {
    let plan = plan(vec![
        Step::User { name: "mesoform".into(), home: "/var/lib/mesoform".into() },
        Step::Directory { path: "/etc/mesoform".into(), ownership: Ownership::root(0o755) },
        file("/etc/mesoform/a.yml", "a: 1\n"),
        unit(&["/etc/mesoform/a.yml"]),
        Step::UnitAbsent { name: "old.service".into() },
    ]);
    let mut host = Host::default();
    assert_eq!(
        texts(&host.apply(&plan)),
        [
            "create user mesoform",
            "create directory /etc/mesoform",
            "create file /etc/mesoform/a.yml",
            "enable unit a.service",
            "start unit a.service",
        ]
    );
    assert_eq!(texts(&host.changes(&plan)), [""; 0]);
}

#[test]
fn changed_inputs_restart_unit() {
    let mut host = Host::default();
    host.apply(&plan(vec![file("/etc/a.yml", "a: 1\n"), unit(&["/etc/a.yml"])]));
    host.state.paths.get_mut(&PathBuf::from("/etc/a.yml")).unwrap().text = Some("a: 1\n".into());
    let found = host.changes(&plan(vec![file("/etc/a.yml", "a: 2\n"), unit(&["/etc/a.yml"])]));
    assert_eq!(
        texts(&found),
        ["update file /etc/a.yml (content)", "restart unit a.service (its files changed)"]
    );
    let diff = found[0].unified_diff().unwrap();
    assert!(diff.contains("-a: 1\n+a: 2\n"), "{diff}");
    assert_eq!(found[0].to_json()["diff"], diff);
}

#[test]
fn mode_change_does_not_restart_unit() {
    let wanted = plan(vec![file("/etc/a.yml", "a: 1\n"), unit(&["/etc/a.yml"])]);
    let mut host = Host::default();
    host.apply(&wanted);
    host.state.paths.get_mut(&PathBuf::from("/etc/a.yml")).unwrap().mode = 0o600;
    let found = host.changes(&wanted);
    assert_eq!(texts(&found), ["update file /etc/a.yml (mode 0600 → 0644)"]);
    assert_eq!(found[0].diff, None);
}

#[test]
fn unit_without_install_section_is_enabled_only_once() {
    let path = "/etc/systemd/system/a.service";
    let wanted = plan(vec![file(path, "[Service]\n"), unit(&[path])]);
    let mut host = Host::default();
    host.apply(&wanted);
    let state = host.state.units.get_mut("a.service").unwrap();
    (state.enabled, state.is_static) = (false, true);
    assert_eq!(texts(&host.changes(&wanted)), [""; 0]);
    let with_section = plan(vec![file(path, "[Install]\nWantedBy=x.target\n"), unit(&[path])]);
    let found = texts(&host.changes(&with_section));
    assert!(found.contains(&"enable unit a.service".to_owned()), "{found:?}");
}

#[test]
fn failed_unit_is_started() {
    let wanted = plan(vec![unit(&[])]);
    let mut host = Host::default();
    host.apply(&wanted);
    host.state.units.get_mut("a.service").unwrap().active = "failed".into();
    assert_eq!(texts(&host.changes(&wanted)), ["start unit a.service (it is failed)"]);
}

#[test]
fn credential_has_no_diff() {
    let secret = |text: &str| Step::Credential {
        path: "/etc/secret".into(),
        ownership: Ownership::root(0o600),
        name: "admin".into(),
        sha256: sha256_hex(text),
    };
    let mut host = Host::default();
    host.apply(&plan(vec![secret("old")]));
    let found = host.changes(&plan(vec![secret("new")]));
    assert_eq!(texts(&found), ["update credential /etc/secret (content)"]);
    assert_eq!(found[0].diff, None);
}

#[test]
fn removing_a_folder_also_removes_its_content() {
    let state = UnitState { enabled: true, active: "active".into(), ..UnitState::default() };
    let mut host = Host::default();
    host.apply(&plan(vec![file("/etc/x/a", "a"), file("/etc/x/b", "b")]));
    host.update_path(Path::new("/etc/x"), FileKind::Directory, &Ownership::root(0o755), None);
    host.state.units.insert("a.service".into(), state);
    let found = host.changes(&plan(vec![
        Step::UnitAbsent { name: "a.service".into() },
        Step::Absent { path: "/etc/x".into(), recursive: true },
        file("/etc/x/a", "a"),
    ]));
    assert_eq!(
        texts(&found),
        ["remove unit a.service", "remove path /etc/x", "create file /etc/x/a"]
    );
}

fn certificate_plan(ca: &Authority, dns: &str) -> Plan {
    plan(vec![
        file("/pki/ca.crt", ca.certificate_pem()),
        Step::Certificate {
            dir: "/pki".into(),
            role: "master".into(),
            owner: "mesoform".into(),
            host: "node1".into(),
            dns: vec![dns.into()],
            ips: vec!["10.0.0.5".parse().unwrap()],
            ca_fingerprint: ca.fingerprint(),
            renew_before_s: 3600,
        },
        unit(&["/pki/master.crt"]),
    ])
}

/// A host with a valid certificate, on which nothing of `plan` has to change.
fn host_with_certificate(ca: &Authority, plan: &Plan) -> Host {
    let mut grant = CertificateSpec::new(Role::Master, "node1");
    grant.dns = vec!["node1".into()];
    grant.ips = vec!["10.0.0.5".parse().unwrap()];
    let chain = ca.sign(&KeyRequest::generate().unwrap().csr_pem, &grant).unwrap();
    let mut host = Host::default();
    host.update_path(Path::new("/pki/ca.crt"), FileKind::File, &Ownership::root(0o644), None);
    host.state.paths.get_mut(&PathBuf::from("/pki/ca.crt")).unwrap().sha256 =
        Some(sha256_hex(ca.certificate_pem()));
    let owned = |mode| Ownership::new("mesoform", "mesoform", mode);
    host.update_path(
        Path::new("/pki/master.crt"),
        FileKind::File,
        &owned(0o644),
        Some(sha256_hex(&chain)),
    );
    host.update_path(Path::new("/pki/master.key"), FileKind::File, &owned(0o600), None);
    host.state.certificates.insert("/pki/master.crt".into(), chain);
    let Step::Unit { inputs, .. } = &plan.steps[2] else { panic!("a unit") };
    let inputs_at_last_start = fingerprint(inputs, &host.state);
    let state = UnitState {
        enabled: true,
        active: "active".into(),
        inputs_at_last_start,
        ..Default::default()
    };
    host.state.units.insert("a.service".into(), state);
    host
}

#[test]
fn certificate_renewal_reports_its_reason() {
    let ca = Authority::create("prod").unwrap();
    let wanted = certificate_plan(&ca, "node1");
    let host = host_with_certificate(&ca, &wanted);
    assert_eq!(texts(&host.changes(&wanted)), [""; 0]);

    let renew = |plan: &Plan, host: &Host, now| -> String {
        let found = changes(plan, &host.state, now);
        let restart = found.last().map(ToString::to_string);
        assert_eq!(restart.as_deref(), Some("restart unit a.service (its files changed)"));
        found[found.len() - 2].to_string()
    };
    let now = Timestamp::now();
    let other_name = renew(&certificate_plan(&ca, "node2"), &host, now);
    assert_eq!(other_name, "renew certificate /pki/master.crt (its names or addresses differ)");
    let later = renew(&wanted, &host, now + (90 * 24).hours());
    assert!(later.starts_with("renew certificate /pki/master.crt (it expires on "), "{later}");
    let other_ca = Authority::create("prod").unwrap();
    let foreign = renew(&certificate_plan(&other_ca, "node1"), &host, now);
    assert!(foreign.contains("not signed by the CA"), "{foreign}");
    let mut interrupted = host_with_certificate(&ca, &wanted);
    interrupted.update_path(
        Path::new("/pki/master.crt.new"),
        FileKind::File,
        &Ownership::root(0o644),
        None,
    );
    assert!(renew(&wanted, &interrupted, now).contains("interrupted"));
}

#[test]
fn world_readable_key_gets_mode_0600() {
    let ca = Authority::create("prod").unwrap();
    let wanted = certificate_plan(&ca, "node1");
    let mut host = host_with_certificate(&ca, &wanted);
    host.state.paths.get_mut(&PathBuf::from("/pki/master.key")).unwrap().mode = 0o644;
    assert_eq!(
        texts(&host.changes(&wanted)),
        ["update certificate /pki/master.crt (mode 0644 → 0600)"]
    );
}

/// A host with the versions `installed`, each with its installation time. `link` is the version
/// that a service starts from.
fn with_versions(installed: &[(&str, i64)], running: &[&str], link: &str) -> Host {
    let mut host = Host::default();
    let versions = &mut host.state.versions;
    versions.installed =
        installed.iter().map(|(name, installed_at)| ((*name).to_owned(), *installed_at)).collect();
    versions.running = running.iter().map(|name| (*name).to_owned()).collect();
    versions.links.insert("/opt/bin/old".into(), format!("/opt/versions/{link}/mesoform").into());
    host
}

fn versions_plan(current: &str) -> Plan {
    plan(vec![
        Step::Link {
            path: "/opt/bin/mesoform".into(),
            target: format!("/opt/versions/{current}/mesoform").into(),
        },
        Step::Versions { dir: "/opt/versions".into(), links: "/opt/bin".into(), unused_to_keep: 2 },
    ])
}

#[test]
fn unused_versions_are_removed_except_the_two_newest() {
    let all = [("a", 1), ("b", 2), ("c", 3), ("d", 4), ("e", 5), ("f", 6), ("g", 6)];
    // The plan links to g, a service links to b, and c has a running process. Of the other
    // versions, f and e are the two newest.
    let host = with_versions(&all, &["c", "f"], "b");
    let removed = |host: &Host, plan: &Plan| -> Vec<String> {
        texts(&host.changes(plan))
            .into_iter()
            .filter(|change| change.starts_with("remove"))
            .collect()
    };
    let wanted = versions_plan("g");
    assert_eq!(
        removed(&host, &wanted),
        ["remove path /opt/versions/d", "remove path /opt/versions/a"]
    );
    // Stopping the process that runs d changes nothing, since d is one of the two newest either way.
    let host = with_versions(&all[1..4], &["d"], "b");
    assert_eq!(removed(&host, &versions_plan("b")), [""; 0]);
    let host = with_versions(&all[1..4], &[], "b");
    assert_eq!(removed(&host, &versions_plan("b")), [""; 0]);
    assert_eq!(removed(&Host::default(), &wanted), [""; 0]);
}

#[test]
fn old_link_target_counts_as_unused() {
    let mut host = with_versions(&[("a", 1), ("b", 2), ("c", 3), ("d", 4)], &[], "d");
    let link = Step::Link { path: "/opt/bin/mesoform".into(), target: "/opt/versions/a/m".into() };
    host.perform(&link, ChangeKind::Create);
    host.state.versions.links.insert("/opt/bin/mesoform".into(), "/opt/versions/a/m".into());
    let found = texts(&host.changes(&versions_plan("d")));
    assert_eq!(found.last().unwrap(), "remove path /opt/versions/a");
}

/// One step for the path, user or unit with this number, so that no two steps conflict.
fn any_step(number: usize) -> impl Strategy<Value = Step> {
    let path = PathBuf::from(format!("/srv/{number}"));
    let ownership = (prop::sample::select(vec!["root", "mesoform", ""]), 0..0o7777_u32)
        .prop_map(|(name, mode)| Ownership::new(name, name, mode));
    (0..8_u8, ownership, "[a-c]{0,2}", any::<bool>()).prop_map(
        move |(kind, ownership, content, flag)| {
            let path = path.clone();
            match kind {
                0 => Step::User { name: format!("u{number}"), home: path },
                1 => Step::UserAbsent { name: format!("u{number}") },
                2 => Step::Directory { path, ownership },
                3 => Step::File { path, ownership, content },
                4 => Step::Link { path, target: format!("/to/{content}").into() },
                5 => {
                    let sha256 = sha256_hex(content);
                    Step::Credential { path, ownership, name: "n".into(), sha256 }
                }
                6 => Step::Absent { path, recursive: flag },
                _ => {
                    let inputs = (0..number).map(|n| format!("/srv/{n}").into()).collect();
                    Step::Unit { name: format!("u{number}.service"), enabled: flag, inputs }
                }
            }
        },
    )
}

fn any_plan() -> impl Strategy<Value = Plan> {
    (0..12_usize).prop_flat_map(|n| (0..n).map(any_step).collect::<Vec<_>>()).prop_map(plan)
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn applied_plan_has_no_changes(before in any_plan(), wanted in any_plan()) {
        let mut host = Host::default();
        host.apply(&before);
        let done = host.apply(&wanted);
        prop_assert!(done.iter().all(|change| change.step < wanted.steps.len()));
        prop_assert!(done.windows(2).all(|two| two[0].step <= two[1].step));
        prop_assert_eq!(texts(&host.changes(&wanted)), Vec::<String>::new());
    }

    #[test]
    fn plan_round_trips(wanted in any_plan()) {
        wanted.validate().unwrap();
        prop_assert_eq!(Plan::parse(&wanted.to_json().unwrap()).unwrap(), wanted);
    }
}
