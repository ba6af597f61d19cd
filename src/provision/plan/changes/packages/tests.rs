//! Tests of the steps that install packages and set up a container engine.

use crate::{
    Change, ChangeKind, ContainerEngine, FileKind, HostState, Ownership, PackageManager,
    PackageNames, PackageState, PathDetail, PathState, Plan, Registries, StateQuery, Step,
    UnitState, changes, engine_settings, fingerprint, sha256_hex, state_query,
};
use jiff::Timestamp;
use proptest::prelude::*;
use std::path::{Path, PathBuf};

const DOCKERD: &str = "/usr/sbin/dockerd";
const DAEMON: &str = "/etc/docker/daemon.json";

fn plan(registries: &[&str]) -> Plan {
    let insecure: Vec<String> = registries.iter().map(|name| (*name).to_owned()).collect();
    let registries = Registries { insecure, mirrors: Vec::new() };
    let settings = !registries.is_empty();
    let unless = ContainerEngine::programs().map(Path::to_owned).collect();
    let plan = Plan::new(
        "prod",
        "node1",
        vec![
            Step::EngineSettings { registries },
            Step::Packages { names: ContainerEngine::packages(), unless },
            Step::Engine { settings },
        ],
    );
    plan.validate().unwrap();
    plan
}

fn host(manager: PackageManager) -> HostState {
    let mut host = HostState::default();
    host.packages.manager = Some(manager);
    host
}

fn put_file(host: &mut HostState, path: &Path, text: &str) {
    let state = PathState {
        kind: FileKind::File,
        user: "root".into(),
        group: "root".into(),
        mode: 0o644,
        sha256: Some(sha256_hex(text)),
        target: None,
        text: Some(text.to_owned()),
    };
    host.paths.insert(path.to_owned(), state);
}

fn put_directory(host: &mut HostState, path: &Path) {
    put_file(host, path, "");
    let state = host.paths.get_mut(path).unwrap();
    (state.kind, state.mode) = (FileKind::Directory, 0o755);
}

fn add_running_unit(host: &mut HostState, unit: &str) {
    let state = UnitState { enabled: true, active: "active".into(), ..UnitState::default() };
    host.units.insert(unit.to_owned(), state);
}

fn texts(plan: &Plan, host: &HostState) -> Vec<String> {
    changes(plan, host, Timestamp::now()).iter().map(ToString::to_string).collect()
}

/// Applies each change to a host in memory.
fn apply(plan: &Plan, host: &mut HostState) -> Vec<Change> {
    let todo = changes(plan, host, Timestamp::now());
    for change in &todo {
        let path = PathBuf::from(&change.subject);
        match (&plan.steps[change.step], change.kind) {
            (Step::EngineSettings { .. }, ChangeKind::Remove) => drop(host.paths.remove(&path)),
            (Step::EngineSettings { registries }, _) => {
                let file = engine_settings(registries, host).unwrap().unwrap();
                if file.path == path {
                    put_file(host, &path, &file.content.unwrap());
                } else {
                    put_directory(host, &path);
                }
            }
            (Step::Packages { .. }, _) => {
                for name in change.subject.split(' ') {
                    host.packages.states.insert(name.into(), PackageState::Installed("1".into()));
                }
                match ContainerEngine::from_packages(host.packages.manager) {
                    ContainerEngine::Podman => put_file(host, Path::new("/usr/bin/podman"), ""),
                    _ => put_file(host, Path::new(DOCKERD), ""),
                }
            }
            (Step::Engine { .. }, _) => {
                let file = ContainerEngine::expected(host).settings_file().unwrap();
                let inputs = fingerprint(&[file.to_owned()], host);
                add_running_unit(host, &change.subject);
                host.units.get_mut(&change.subject).unwrap().inputs_at_last_start = inputs;
            }
            (other, _) => panic!("{other:?} is not for this host"),
        }
    }
    todo
}

#[test]
fn new_host_writes_engine_settings_before_it_installs_the_engine() {
    let mut debian = host(PackageManager::Apt);
    let wanted = [
        "create directory /etc/docker",
        "create file /etc/docker/daemon.json",
        "install package docker.io iptables",
        "enable unit docker.service",
    ];
    assert_eq!(texts(&plan(&[]), &debian), wanted);
    let done = apply(&plan(&[]), &mut debian);
    assert!(done[1].unified_diff().unwrap().contains("+  \"live-restore\": true"));
    assert_eq!(texts(&plan(&[]), &debian), [""; 0]);

    let fedora = host(PackageManager::Dnf);
    let wanted = ["install package podman-docker", "enable unit podman.socket"];
    assert_eq!(texts(&plan(&[]), &fedora), wanted);
    assert_eq!(
        texts(&plan(&[]), &host(PackageManager::Apk))[2..],
        ["install package docker", "enable unit docker.service"]
    );
}

#[test]
fn only_missing_packages_are_installed() {
    let mut debian = host(PackageManager::Apt);
    let installed = PackageState::Installed("1.8.9-2".into());
    debian.packages.states.insert("iptables".into(), installed);
    assert_eq!(texts(&plan(&[]), &debian)[2], "install package docker.io");
    // dpkg was killed after it had unpacked `dockerd`, so the package is unfinished.
    put_file(&mut debian, Path::new(DOCKERD), "");
    debian.packages.states.insert("docker.io".into(), PackageState::Unfinished);
    let again = "install package docker.io (an earlier installation was interrupted)";
    assert_eq!(texts(&plan(&[]), &debian)[0], again);
}

#[test]
fn host_keeps_existing_engine() {
    let mut host = host(PackageManager::Apt);
    put_file(&mut host, Path::new("/usr/bin/dockerd"), "");
    put_file(&mut host, Path::new(DAEMON), "{\"bip\": \"10.9.0.1/24\"}");
    host.paths.get_mut(Path::new(DAEMON)).unwrap().mode = 0o600;
    put_directory(&mut host, Path::new("/etc/docker"));
    add_running_unit(&mut host, "docker.service");
    assert_eq!(texts(&plan(&[]), &host), [""; 0]);
    let wanted = [
        "update file /etc/docker/daemon.json (content)",
        "update unit docker.service (its settings changed)",
    ];
    assert_eq!(texts(&plan(&["r:5000"]), &host), wanted);
    apply(&plan(&["r:5000"]), &mut host);
    assert_eq!(texts(&plan(&["r:5000"]), &host), [""; 0]);
    assert_eq!(texts(&plan(&[]), &host), [""; 0], "additional settings are kept");
    host.units.get_mut("docker.service").unwrap().active = "failed".into();
    assert_eq!(texts(&plan(&[]), &host), ["enable unit docker.service (it is failed)"]);
}

/// The operator can write this file with `mesoform_extra_files`.
#[test]
fn settings_file_of_an_earlier_step_is_extended() {
    let content = "{\"bip\": \"10.9.0.1/24\"}";
    let mut plan = plan(&["r:5000"]);
    let (path, ownership) = (DAEMON.into(), Ownership::root(0o644));
    plan.steps.insert(0, Step::File { path, ownership, content: content.into() });
    // The second step needs the content of the file, even if the file matches the first step.
    let always = PathDetail::Text { wanted: String::new() };
    assert_eq!(state_query(&plan).paths[Path::new(DAEMON)], always);

    let mut host = host(PackageManager::Apt);
    put_file(&mut host, Path::new(DOCKERD), "");
    put_directory(&mut host, Path::new("/etc/docker"));
    add_running_unit(&mut host, "docker.service");
    let wanted = [
        "create file /etc/docker/daemon.json",
        "update file /etc/docker/daemon.json (content)",
        "update unit docker.service (its settings changed)",
    ];
    assert_eq!(texts(&plan, &host), wanted);
    put_file(&mut host, Path::new(DAEMON), content);
    assert_eq!(texts(&plan, &host), wanted[1..]);
}

#[test]
fn impossible_installation_is_shown_as_change() {
    let none = HostState::default();
    let message = "install package docker.io iptables (the host has none of the supported package \
        managers (apt-get, dnf, yum, apk))";
    assert!(texts(&plan(&[]), &none).contains(&message.to_owned()));
    let mut host = host(PackageManager::Apt);
    put_file(&mut host, Path::new(DAEMON), "{");
    let message = &texts(&plan(&[]), &host)[0];
    assert!(
        message.starts_with("update file /etc/docker/daemon.json (it is not a JSON object"),
        "{message}"
    );
}

#[test]
fn plan_has_oldest_sufficient_format() {
    let old = Step::Directory { path: "/srv/a".into(), ownership: Ownership::root(0o755) };
    assert_eq!(Plan::new("c", "h", vec![old.clone()]).format, 1);
    let mut new = plan(&[]);
    assert_eq!(new.format, 2);
    new.steps.push(old);
    let json = new.to_json().unwrap();
    assert!(json.starts_with("{\"format\":2,"), "{json}");
    assert_eq!(Plan::parse(&json).unwrap(), new);
    assert_eq!(new.join_part().format, 1, "the user data of a joining host installs its engine");
}

#[test]
fn invalid_package_and_registry_names_are_refused() {
    for name in ["-y", "a b", "", "a;b", "$(x)"] {
        let names = PackageNames { dnf: vec![name.into()], ..PackageNames::default() };
        let plan = Plan::new("c", "h", vec![Step::Packages { names, unless: Vec::new() }]);
        let error = plan.validate().unwrap_err().to_string();
        assert!(error.contains("is not a valid package name"), "{error}");
    }
    let registries = Registries { insecure: vec!["a\"b".into()], mirrors: Vec::new() };
    let plan = Plan::new("c", "h", vec![Step::EngineSettings { registries }]);
    assert!(plan.validate().unwrap_err().to_string().contains("is not a valid registry name"));
}

fn any_host() -> impl Strategy<Value = HostState> {
    let manager = prop::sample::select(PackageManager::ALL.to_vec());
    let programs: Vec<&Path> = ContainerEngine::programs().collect();
    let programs = prop::sample::subsequence(programs, 0..3);
    let daemon = prop::option::of(prop::sample::select(vec![
        "",
        "{}",
        "{\"live-restore\": false}",
        "{\n\t\"insecure-registries\": [\"a:1\", \"r:1\"]\n}\n",
    ]));
    let units = prop::sample::subsequence(ContainerEngine::units().collect::<Vec<_>>(), 0..3);
    (manager, programs, daemon, units).prop_map(|(manager, programs, daemon, units)| {
        let mut host_state = host(manager);
        programs.into_iter().for_each(|path| put_file(&mut host_state, path, ""));
        daemon.into_iter().for_each(|text| put_file(&mut host_state, Path::new(DAEMON), text));
        units.into_iter().for_each(|unit| add_running_unit(&mut host_state, unit));
        host_state
    })
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn engine_installation_is_idempotent(
        mut host in any_host(),
        registries in prop::sample::subsequence(vec!["r:1", "s:2", "t"], 0..4),
    ) {
        let plan = plan(&registries);
        let before = host.clone();
        let done = apply(&plan, &mut host);
        prop_assert_eq!(texts(&plan, &host), Vec::<String>::new());
        // The host keeps its settings, and gets no second engine.
        let engine_before = ContainerEngine::found(&before);
        prop_assert!(engine_before.is_none() || done.iter().all(|change| change.kind != ChangeKind::Install));
        let text = |host: &HostState| host.paths.get(Path::new(DAEMON)).and_then(|s| s.text.clone());
        if text(&before).is_some_and(|text| text.contains("a:1")) {
            prop_assert!(text(&host).unwrap().contains("a:1"));
        }
        // The query covers everything that the comparison reads.
        let query: StateQuery = state_query(&plan);
        for change in &done {
            let path = Path::new(&change.subject);
            let is_queried = query.paths.contains_key(path) || query.units.contains(&change.subject);
            prop_assert!(is_queried || change.kind == ChangeKind::Install, "{}", change);
        }
    }
}
