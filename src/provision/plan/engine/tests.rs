use super::*;
use crate::{FileKind, Packages, sha256_hex};

fn observed(manager: PackageManager, files: &[(&str, &str)]) -> HostState {
    let packages = Packages { manager: Some(manager), ..Packages::default() };
    let mut observed = HostState { packages, ..HostState::default() };
    for (path, text) in files {
        let state = PathState {
            kind: FileKind::File,
            user: "root".into(),
            group: "root".into(),
            mode: 0o644,
            sha256: Some(sha256_hex(text)),
            target: None,
            text: Some((*text).to_owned()),
        };
        observed.paths.insert(path.into(), state);
    }
    observed
}

fn registries() -> Registries {
    Registries {
        insecure: vec!["10.0.0.1:5000".into()],
        mirrors: vec!["https://mirror.example.org".into(), "http://10.0.0.2:5000".into()],
    }
}

fn content(registries: &Registries, observed: &HostState) -> String {
    let file = engine_settings(registries, observed).unwrap().unwrap();
    assert_eq!(Some(file.path.as_path()), ContainerEngine::expected(observed).settings_file());
    file.content.unwrap()
}

const DAEMON: &str = "/etc/docker/daemon.json";
const DOCKERD: (&str, &str) = ("/usr/sbin/dockerd", "");

#[test]
fn new_docker_has_live_restore() {
    let new_host = observed(PackageManager::Apt, &[]);
    insta::assert_snapshot!(content(&Registries::default(), &new_host), @r#"
    {
      "live-restore": true
    }
    "#);
    insta::assert_snapshot!(content(&registries(), &new_host), @r#"
    {
      "insecure-registries": [
        "10.0.0.1:5000"
      ],
      "registry-mirrors": [
        "https://mirror.example.org",
        "http://10.0.0.2:5000"
      ],
      "live-restore": true
    }
    "#);
}

#[test]
fn existing_settings_are_merged() {
    let existing = "{\n    \"bip\": \"10.9.0.1/24\",\n    \"insecure-registries\": [\"a:1\"]\n}";
    let host = observed(PackageManager::Apt, &[DOCKERD, (DAEMON, existing)]);
    assert_eq!(engine_settings(&Registries::default(), &host), Ok(None));
    let wanted = Registries { mirrors: Vec::new(), ..registries() };
    let merged = content(&wanted, &host);
    insta::assert_snapshot!(merged, @r#"
    {
        "bip": "10.9.0.1/24",
        "insecure-registries": [
            "a:1",
            "10.0.0.1:5000"
        ]
    }
    "#);
    let host = observed(PackageManager::Apt, &[DOCKERD, (DAEMON, &merged)]);
    assert_eq!(engine_settings(&wanted, &host), Ok(None), "the settings are complete already");
    // The administrator has configured Docker already.
    let existing = "{\"live-restore\": false}";
    let host = observed(PackageManager::Apt, &[(DAEMON, existing)]);
    assert_eq!(engine_settings(&Registries::default(), &host), Ok(None));
    let host = observed(PackageManager::Apt, &[(DAEMON, "{\"bip\": \"10.9.0.1/24\"}")]);
    assert_eq!(engine_settings(&Registries::default(), &host), Ok(None));
}

#[test]
fn invalid_settings_are_not_replaced() {
    for (text, cause) in [
        ("{", "not a JSON object: EOF"),
        ("[]", "not a JSON object"),
        ("{\"insecure-registries\": \"a\"}", "insecure-registries is not a list"),
    ] {
        let host = observed(PackageManager::Apt, &[DOCKERD, (DAEMON, text)]);
        let error = engine_settings(&registries(), &host).unwrap_err();
        assert!(error.cause.contains(cause), "{error:?}");
        assert_eq!(
            engine_settings(&Registries::default(), &host),
            Ok(None),
            "the file does not belong to mesoform"
        );
    }
    let mut host = observed(PackageManager::Apt, &[DOCKERD, (DAEMON, "{}")]);
    host.paths.get_mut(Path::new(DAEMON)).unwrap().text = None;
    assert!(engine_settings(&registries(), &host).unwrap_err().cause.contains("not a text file"));
    let empty = observed(PackageManager::Apt, &[DOCKERD, (DAEMON, "\n")]);
    assert!(content(&registries(), &empty).contains("10.0.0.1:5000"));
}

#[test]
fn podman_has_a_separate_file() {
    let new_host = observed(PackageManager::Dnf, &[]);
    assert_eq!(engine_settings(&Registries::default(), &new_host), Ok(None));
    let text = content(&registries(), &new_host);
    insta::assert_snapshot!(text, @r#"
    # Written by mesoform: change the inventory, not this file.

    [[registry]]
    location = "10.0.0.1:5000"
    insecure = true

    [[registry]]
    location = "docker.io"

    [[registry.mirror]]
    location = "mirror.example.org"
    insecure = false

    [[registry.mirror]]
    location = "10.0.0.2:5000"
    insecure = true
    "#);
    let path = ContainerEngine::Podman.settings_file().unwrap();
    let host = observed(
        PackageManager::Apt,
        &[("/usr/bin/podman", ""), (path.to_str().unwrap(), text.as_str())],
    );
    let removed = EngineFile { path: path.to_owned(), content: None };
    assert_eq!(engine_settings(&Registries::default(), &host), Ok(Some(removed)));
}

#[test]
fn installed_engine_is_detected() {
    let engine = |manager, files: &[&str]| {
        let files: Vec<(&str, &str)> = files.iter().map(|path| (*path, "")).collect();
        ContainerEngine::expected(&observed(manager, &files))
    };
    assert_eq!(engine(PackageManager::Apt, &[]), ContainerEngine::Docker);
    assert_eq!(engine(PackageManager::Dnf, &[]), ContainerEngine::Podman);
    assert_eq!(engine(PackageManager::Apt, &["/usr/bin/podman"]), ContainerEngine::Podman);
    let both = ["/usr/bin/podman", "/usr/bin/dockerd"];
    assert_eq!(engine(PackageManager::Dnf, &both), ContainerEngine::Docker);
    let snap = engine(PackageManager::Apt, &["/snap/bin/docker"]);
    assert_eq!((snap, snap.unit()), (ContainerEngine::Snap, None));
}

#[test]
fn parent_folders_are_listed_outermost_first() {
    let folders = |engine: ContainerEngine| {
        let folders = ContainerEngine::parent_folders(engine.settings_file().unwrap());
        folders.iter().map(|path| path.display().to_string()).collect::<Vec<_>>()
    };
    assert_eq!(folders(ContainerEngine::Docker), ["/etc/docker"]);
    let podman = ["/etc/containers", "/etc/containers/registries.conf.d"];
    assert_eq!(folders(ContainerEngine::Podman), podman);
}
