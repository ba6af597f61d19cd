use super::*;
use std::path::PathBuf;

fn agent() -> AgentSettings {
    AgentSettings {
        format: FORMAT,
        cluster: "demo".into(),
        hostname: "h1".into(),
        address: "127.0.0.1".into(),
        http: HttpSettings {
            listen: ([127, 0, 0, 1], 5051).into(),
            advertise: "127.0.0.1:5051".into(),
            scheme: Scheme::Http,
            credentials: None,
        },
        masters: vec!["127.0.0.1:5055".into()],
        pki: PkiPaths::in_dir(Path::new("/etc/mesoform/pki"), "agent"),
        work_dir: PathBuf::from("/var/lib/mesoform/agent"),
        run_dir: PathBuf::from("/run/mesoform/agent"),
        launcher: Launcher::Systemd,
        task_user: Some("mesoform-task".into()),
        task_log_mib: 10,
        hidden: vec![PathBuf::from("/etc/mesoform")],
        attributes: vec![Attribute { name: "rack".into(), value: "yes".into() }],
        resources: ResourceSettings { ports: Some(vec![(31000, 32000)]), ..Default::default() },
        containers: ContainerSettings {
            sockets: Some(vec![PathBuf::from("/run/docker.sock")]),
            registry_config: None,
            allow: vec![ContainerPermission::HostPaths],
            ..ContainerSettings::default()
        },
        privacy: None,
        forbids_swap: false,
        libmesos: false,
        schedulers: Vec::new(),
    }
}

#[test]
fn settings_round_trip() {
    let yaml = to_yaml(&agent()).unwrap();
    let read: AgentSettings = parse(&yaml, Path::new("agent.yml")).unwrap();
    assert_eq!(read, agent(), "{yaml}");
}

#[test]
fn agent_settings_without_containers_are_read() {
    let yaml = to_yaml(&agent()).unwrap();
    let (old, _) = yaml.split_once("containers:").unwrap();
    let read: AgentSettings = parse(old, Path::new("agent.yml")).unwrap();
    assert_eq!(read.containers, ContainerSettings::default());
}

/// The fixtures are settings files that mesoform wrote at these commits. Never change them.
#[test]
fn settings_of_the_releases_are_read() {
    // Unknown keys are errors, so a successful load shows that no key of the file was ignored.
    let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures");
    for (commit, name) in [
        ("c2e32be", "local"),
        ("6e12f08e", "test"),
        ("90fa4a5d", "hosts"),
        ("b3d44e54", "hosts"),
        ("456984a7", "hosts"),
    ] {
        let dir = fixtures.join(commit);
        let agent: AgentSettings = load(&dir.join("agent.yml")).unwrap();
        let master: MasterSettings = load(&dir.join("master.yml")).unwrap();
        let quorum: QuorumSettings = load(&dir.join("quorum.yml")).unwrap();
        let scheduler: SchedulerSettings = load(&dir.join("scheduler.yml")).unwrap();
        assert_eq!([agent.cluster, master.cluster, quorum.cluster, scheduler.cluster], [name; 4]);
    }
    let renewal: CertificatesSettings = load(&fixtures.join("6e12f08e/certificates.yml")).unwrap();
    assert_eq!(renewal.cluster, "test");
    for dir in ["90fa4a5d", "b3d44e54", "456984a7"].map(|commit| fixtures.join(commit)) {
        load::<CertificatesSettings>(&dir.join("certificates.yml")).unwrap();
        load::<BalancerSettings>(&dir.join("balancer.yml")).unwrap();
        load::<DnsSettings>(&dir.join("dns.yml")).unwrap();
        load::<OverlaySettings>(&dir.join("overlay.yml")).unwrap();
    }
}

#[test]
fn unknown_key_error_names_its_position() {
    let yaml = to_yaml(&agent()).unwrap() + "\nmastrs: []\n";
    let error = parse::<AgentSettings>(&yaml, Path::new("agent.yml")).unwrap_err().to_string();
    assert!(error.contains("agent.yml") && error.contains("mastrs"), "{error}");
}

#[test]
fn a_newer_format_is_refused_also_with_unknown_keys() {
    let newer = to_yaml(&AgentSettings { format: FORMAT + 1, ..agent() }).unwrap();
    for yaml in [format!("{newer}\nlater_key: 1\n"), newer] {
        let read = parse::<AgentSettings>(&yaml, Path::new("agent.yml"));
        assert!(matches!(read, Err(SettingsError::Format { .. })), "{read:?}");
    }
}

#[test]
fn an_old_template_gets_the_keys_that_it_lacks_and_keeps_its_own() {
    let (path, newest) = (Path::new("agent.yml"), include_str!("fixtures/b3d44e54/agent.yml"));
    let wanted: AgentSettings = parse(newest, path).unwrap();
    assert_eq!(complete(newest.into(), &wanted, path).unwrap(), newest);
    let old =
        include_str!("fixtures/90fa4a5d/agent.yml").replace("task_log_mib: 10", "task_log_mib: 77");
    let merged: AgentSettings =
        parse(&complete(old.clone(), &wanted, path).unwrap(), path).unwrap();
    assert_eq!(
        (merged.task_log_mib, merged.privacy.as_ref()),
        (77, Some(wanted.privacy.as_ref().unwrap()))
    );
    assert!(complete(old + "typo: 1\n", &wanted, path).unwrap_err().to_string().contains("typo"));
}
