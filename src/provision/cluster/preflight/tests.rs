use super::*;
use mesoform_inventory::{ExtraVars, Inventory};
use mesoform_plan::{
    ClusterIdentity, FileKind, PackageManager, PathState, PortListener, UnitState,
};
use std::path::PathBuf;

/// A host without problems.
fn valid_host() -> (Facts, HostState) {
    let facts = Facts {
        systemd: Some(252),
        epoch_ms: 1_000_000,
        disk_free_mib: [(PathBuf::from("/opt"), 100), ("/var/lib".into(), 1000)].into(),
        ..Facts::default()
    };
    (facts, HostState::default())
}

fn problems(change: impl Fn(&mut Facts, &mut HostState)) -> Vec<String> {
    problems_of("mesoform-task", change)
}

fn problems_of(task_user: &str, change: impl Fn(&mut Facts, &mut HostState)) -> Vec<String> {
    problems_with(&ExtraVars::default(), task_user, change)
}

fn problems_with(
    extra: &ExtraVars,
    task_user: &str,
    change: impl Fn(&mut Facts, &mut HostState),
) -> Vec<String> {
    let (mut facts, mut observed) = valid_host();
    change(&mut facts, &mut observed);
    let inventory = Inventory::load("h1,", extra).unwrap();
    let spec = crate::resolve(&inventory).unwrap();
    let wanted = ExpectedHost {
        cluster: "ours",
        ca_fingerprint: "f00d",
        state_dir: Path::new(".mesoform/ours"),
        ports: &spec.options.ports_of_services(),
        task_user,
        upload_size: 20 * 1024 * 1024,
        now_ms: 1_000_000,
    };
    check(&spec.hosts[0], &facts, &observed, &wanted).iter().map(ToString::to_string).collect()
}

fn identity(name: &str, fingerprint: &str) -> Option<ClusterIdentity> {
    Some(ClusterIdentity { name: name.into(), fingerprint: fingerprint.into() })
}

#[test]
fn valid_host_has_no_problems() {
    assert_eq!(problems(|_, _| ()), [""; 0]);
    assert_eq!(problems(|facts, _| facts.cluster = identity("ours", "f00d")), [""; 0]);
    assert_eq!(problems(|facts, _| facts.epoch_ms += 60_000), [""; 0]);
}

#[test]
fn custom_task_user_must_exist() {
    let messages = problems_of("apps", |_, _| ());
    assert!(
        messages[0].starts_with("the user \"apps\" for tasks (mesoform_task_user) does not exist"),
        "{messages:?}"
    );
    let add_user = |_: &mut Facts, observed: &mut HostState| {
        observed.users = ["apps".into()].into();
    };
    assert_eq!(problems_of("apps", add_user), [""; 0]);
}

fn add_port_listener(facts: &mut Facts, port: u16, unit: Option<&str>) {
    let unit = unit.map(str::to_owned);
    facts.port_listeners.entry(port).or_default().push(PortListener {
        name: "nginx".into(),
        pid: 7,
        unit,
    });
}

type Case = (&'static str, fn(&mut Facts, &mut HostState));

#[test]
fn each_problem_is_reported() {
    let cases: [Case; 12] = [
        ("systemd is not process 1", |facts, _| facts.systemd = None),
        ("its systemd has version 237", |facts, _| facts.systemd = Some(237)),
        ("its clock is 61 s ahead of the clock of this machine", |facts, _| {
            facts.epoch_ms += 61_000
        }),
        ("its clock is 61 s behind the clock of this machine", |facts, _| facts.epoch_ms -= 61_000),
        ("its clock is", |facts, _| facts.epoch_ms = i64::MIN),
        ("port 5050 of its master is in use by an unknown process (`ss", |facts, _| {
            facts.listening = [5050].into();
        }),
        ("port 5051 of its agent is in use by nginx (pid 7); stop", |facts, _| {
            facts.listening = [5051].into();
            add_port_listener(facts, 5051, None);
        }),
        ("/opt has 39 MiB free, but 40 MiB are required", |facts, _| {
            facts.disk_free_mib.insert("/opt".into(), 39);
        }),
        ("/var/lib has 511 MiB free, but 512 MiB are required", |facts, _| {
            facts.disk_free_mib.insert("/var/lib".into(), 511);
        }),
        ("it cannot resolve the names a, b of", |facts, _| {
            facts.unresolved = ["a".to_owned(), "b".to_owned()].into();
        }),
        (
            "it belongs to the cluster \"theirs\", not to \"ours\"; if the inventory file was renamed, set mesoform_cluster_name=theirs",
            |facts, _| facts.cluster = identity("theirs", "f00d"),
        ),
        (
            "it belongs to the cluster \"ours\", whose CA (beef…) is not the one in .mesoform/ours (f00d…); \
             `mesoform adopt`",
            |facts, _| facts.cluster = identity("ours", "beef"),
        ),
    ];
    for (wanted, change) in cases {
        let problems = problems(change);
        assert_eq!(problems.len(), 1, "{wanted}: {problems:?}");
        assert!(problems[0].starts_with(wanted), "{wanted}: {problems:?}");
        assert!(
            problems[0].contains(';'),
            "the message with {wanted:?} names no remedy: {problems:?}"
        );
    }
}

#[test]
fn all_problems_are_reported_together() {
    let problems = problems(|facts, _| {
        facts.systemd = None;
        facts.listening.extend([2379, 8080]);
    });
    assert_eq!(problems.len(), 3, "{problems:?}");
}

#[test]
fn port_may_be_used_by_its_own_service() {
    let problems = problems(|facts, observed| {
        facts.listening.extend([5050, 5055, 5051]);
        let up = UnitState { active: "activating".into(), ..UnitState::default() };
        observed.units.insert(Service::Master.unit(), up);
    });
    assert_eq!(problems.len(), 1, "{problems:?}");
    assert!(problems[0].contains("port 5051 of its agent"), "{problems:?}");
}

/// After a change of ports, the service still runs, and another process uses its new port.
#[test]
fn port_of_other_process_is_reported_despite_running_service() {
    let messages = |unit: Option<&'static str>| {
        problems(move |facts, observed| {
            facts.listening.insert(5050);
            add_port_listener(facts, 5050, unit);
            let up = UnitState { active: "active".into(), ..UnitState::default() };
            observed.units.insert(Service::Master.unit(), up);
        })
    };
    assert_eq!(messages(Some("mesoform-master.service")), [""; 0]);
    for (unit, by) in [(None, "nginx (pid 7)"), (Some("web.service"), "nginx (pid 7, web.service)")]
    {
        let messages = messages(unit);
        let message = format!("port 5050 of its master is in use by {by}; stop that");
        assert!(messages.len() == 1 && messages[0].starts_with(&message), "{messages:?}");
    }
}

#[test]
fn full_data_disk_is_accepted_on_a_host_of_the_cluster() {
    let problems = problems(|facts, _| {
        facts.cluster = identity("ours", "f00d");
        facts.disk_free_mib.insert("/var/lib".into(), 10);
    });
    assert_eq!(problems, [""; 0]);
}

#[test]
fn unusable_engine_is_reported() {
    let extra = ExtraVars::parse(&["mesoform_docker=yes"]).unwrap();
    let problems = |change: fn(&mut HostState)| {
        problems_with(&extra, "mesoform-task", |_, observed| change(observed))
    };
    let messages = problems(|_| ());
    assert!(messages[0].starts_with(
        "it has neither a container engine (mesoform_docker) nor a supported package manager"
    ));
    let apt = |observed: &mut HostState| observed.packages.manager = Some(PackageManager::Apt);
    assert_eq!(problems(apt), [""; 0]);
    let with_invalid_settings = |observed: &mut HostState| {
        observed.packages.manager = Some(PackageManager::Apt);
        let state = PathState {
            kind: FileKind::File,
            user: "root".into(),
            group: "root".into(),
            mode: 0o644,
            sha256: None,
            target: None,
            text: Some("{".into()),
        };
        observed.paths.insert("/etc/docker/daemon.json".into(), state);
    };
    let messages = problems(with_invalid_settings);
    assert!(
        messages[0].contains("/etc/docker/daemon.json: it is not a JSON object"),
        "{messages:?}"
    );
    // `up` replaces the invalid file.
    let file =
        r#"{"mesoform_extra_files": [{"path": "/etc/docker/daemon.json", "content": "{}"}]}"#;
    let extra = ExtraVars::parse(&["mesoform_docker=yes", file]).unwrap();
    let messages =
        problems_with(&extra, "mesoform-task", |_, observed| with_invalid_settings(observed));
    assert_eq!(messages, [""; 0]);
}

#[test]
fn a_32_bit_userland_is_refused() {
    let facts = Facts { systemd: Some(252), has_32_bit_userland: true, ..Facts::default() };
    assert_eq!(check_systemd(&facts), Some(PreflightProblem::Userland32Bit));
}
