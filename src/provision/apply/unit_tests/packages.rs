//! Packages and container engines, with scripts as package managers. The scripts record their
//! arguments and install nothing.

use super::test_host::{TestHost, plan};
use crate::{Host, Machine, PlanSecrets, plan_changes};
use mesoform_plan::{
    ContainerEngine, Event, Failure, Outcome, Plan, Registries, Step, state_query,
};
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::Duration;

/// Common header of the stub scripts. `note` records a call; `var/installed` lists the installed packages.
const SCRIPT_HEAD: &str = "#!/bin/sh
root=${0%/usr/bin/*}
note() { echo \"${0##*/} $*\" >>\"$root/calls\"; }
";

/// A stub for `apt-get`. Marks the packages after the argument `install` as installed, and records
/// whether the container engine's settings exist at that time.
const APT: &str = "note \"$@\"
case \" $* \" in
*' install '*)
  [ ! -e \"$root/etc/docker/daemon.json\" ] || echo 'with settings' >>\"$root/calls\"
  echo 'Get:1 http://mirror docker.io'
  echo 'Setting up docker.io'
  all=$*
  echo \"${all##* install }\" | tr ' ' '\\n' >>\"$root/var/installed\"
  mkdir -p \"$root/usr/sbin\" && : >\"$root/usr/sbin/dockerd\"
  ;;
esac
";

/// Reports the package in the last argument as installed if `APT` has installed it.
const DPKG_QUERY: &str = "for name; do :; done
grep -qx -- \"$name\" \"$root/var/installed\" && printf 'installed 1.0'
";

fn stub(test_host: &TestHost, name: &str, script: &str) {
    let path = test_host.at("usr/bin").join(name);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(&path, format!("{SCRIPT_HEAD}{script}")).unwrap();
    fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
}

/// A host with the folders that each run creates first.
fn prepared_host() -> TestHost {
    let test_host = TestHost::new();
    // The files of an engine belong to root, and only root could give them to another user.
    let (uid, gid) = (nix::unistd::geteuid(), nix::unistd::getegid());
    fs::write(test_host.at("etc/passwd"), format!("root:x:{uid}:{gid}::/root:/bin/sh\n")).unwrap();
    fs::write(test_host.at("etc/group"), format!("root:x:{gid}:\n")).unwrap();
    test_host.state().prepare().unwrap();
    test_host
}

/// A host with `apt_script` as its `apt-get`.
fn debian_host(apt_script: &str) -> TestHost {
    let test_host = prepared_host();
    stub(&test_host, "apt-get", apt_script);
    stub(&test_host, "dpkg-query", DPKG_QUERY);
    test_host
}

/// A plan that installs and starts a container engine, with these insecure registries.
fn engine_plan(registries: &[&str]) -> Plan {
    let insecure = registries.iter().map(|name| (*name).to_owned()).collect();
    let unless = ContainerEngine::programs().map(Path::to_owned).collect();
    plan(vec![
        Step::EngineSettings { registries: Registries { insecure, mirrors: Vec::new() } },
        Step::Packages { names: ContainerEngine::packages(), unless },
        Step::Engine { settings: !registries.is_empty() },
    ])
}

/// Returns the outcome and the progress messages.
fn apply(test_host: &TestHost, plan: &Plan) -> (Outcome, Vec<String>) {
    apply_on(test_host.host(), plan)
}

fn apply_on(mut host: Host, plan: &Plan) -> (Outcome, Vec<String>) {
    let mut messages = Vec::new();
    let todo = plan_changes::pending_changes(plan, &host.observe(&state_query(plan)).unwrap());
    let mut on_event = |event: Event| match event {
        Event::Progress { text } | Event::Note { text } => messages.push(text),
        _ => {}
    };
    let outcome =
        plan_changes::make_changes(&mut host, plan, &todo, &PlanSecrets::default(), &mut on_event);
    (outcome, messages)
}

fn failure(test_host: &TestHost) -> Failure {
    match apply(test_host, &engine_plan(&[])).0 {
        Outcome::Failed { failure, .. } => failure,
        other => panic!("{other:?}"),
    }
}

fn calls(test_host: &TestHost) -> Vec<String> {
    test_host.text("calls").lines().map(str::to_owned).collect()
}

const OPTIONS: &str = "--option=Dpkg::Options::=--force-confold \
    --option=Dpkg::Options::=--force-unsafe-io --option=DPkg::Lock::Timeout=300 --assume-yes --quiet";

#[test]
fn engine_settings_are_written_before_installation() {
    let test_host = debian_host(APT);
    let todo = [
        "create directory /etc/docker",
        "create file /etc/docker/daemon.json",
        "install package docker.io iptables",
        "enable unit docker.service",
    ];
    assert_eq!(test_host.pending_changes(&engine_plan(&[])), todo);
    test_host.fake.take_changing_calls();
    let (outcome, messages) = apply(&test_host, &engine_plan(&[]));
    assert_eq!(outcome, Outcome::Done { changed: 4 });
    let wanted = [
        format!("apt-get {OPTIONS} update"),
        format!("apt-get --no-remove {OPTIONS} install docker.io iptables"),
        "with settings".to_owned(),
    ];
    assert_eq!(calls(&test_host), wanted);
    assert!(messages.contains(&"Get:1 http://mirror docker.io".to_owned()), "{messages:?}");
    assert_eq!(test_host.text("/etc/docker/daemon.json"), "{\n  \"live-restore\": true\n}\n");
    let changing_calls = test_host.fake.take_changing_calls();
    let units: Vec<&String> =
        changing_calls.iter().filter(|line| line.starts_with("systemctl")).collect();
    let wanted = [
        "systemctl enable --no-reload --quiet -- docker.service",
        "systemctl daemon-reload",
        "systemctl start -- docker.service",
    ];
    assert_eq!(units, wanted);
    assert_eq!(test_host.pending_changes(&engine_plan(&[])), [""; 0]);
}

#[test]
fn running_engine_reloads_settings() {
    let test_host = debian_host(APT);
    apply(&test_host, &engine_plan(&[]));
    test_host.fake.take_changing_calls();
    let wanted = engine_plan(&["10.0.0.1:5000"]);
    assert_eq!(apply(&test_host, &wanted).0, Outcome::Done { changed: 2 });
    let changing_calls = test_host.fake.take_changing_calls();
    assert!(
        changing_calls.contains(&"systemctl reload -- docker.service".to_owned()),
        "{changing_calls:?}"
    );
    assert!(
        !changing_calls.iter().any(|line| line.contains("restart") || line.contains("install")),
        "{changing_calls:?}"
    );
    assert!(test_host.text("/etc/docker/daemon.json").contains("live-restore"));
    assert_eq!(test_host.pending_changes(&wanted), [""; 0]);
}

#[test]
fn packages_match_distribution() {
    let note = "note \"$@\"\nmkdir -p \"$root/usr/bin\"\ncase \" $* \" in *' install '* | *' add '*) \
                : >\"$root/usr/bin/PROGRAM\" ;; esac\n";
    for (manager, program, install, unit) in [
        ("dnf", "podman", "dnf -y install podman-docker", "podman.socket"),
        ("yum", "podman", "yum -t -y install podman-docker", "podman.socket"),
        ("apk", "dockerd", "apk --quiet add docker", "docker.service"),
    ] {
        let test_host = prepared_host();
        // `apk info` reports that nothing is installed.
        let script = format!("[ \"$1\" != info ] || exit 1\n{}", note.replace("PROGRAM", program));
        stub(&test_host, manager, &script);
        stub(&test_host, "rpm", "echo \"package is not installed\"\nexit 1\n");
        let (outcome, _) = apply(&test_host, &engine_plan(&[]));
        assert!(matches!(outcome, Outcome::Done { .. }), "{outcome:?}");
        assert_eq!(calls(&test_host).last().unwrap(), install);
        assert!(
            test_host.fake.take_changing_calls().contains(&format!("systemctl start -- {unit}"))
        );
        assert_eq!(test_host.pending_changes(&engine_plan(&[])), [""; 0], "{manager}");
    }
}

#[test]
fn amazon_linux_gets_docker() {
    let test_host = prepared_host();
    fs::write(test_host.at("etc/amazon-linux-release"), "Amazon Linux release 2023\n").unwrap();
    stub(&test_host, "dnf", "note \"$@\"\n[ \"$2\" != install ] || : >\"$root/usr/bin/dockerd\"\n");
    stub(&test_host, "rpm", "exit 1\n");
    let todo = test_host.pending_changes(&engine_plan(&[]));
    assert_eq!(todo[todo.len() - 2..], ["install package docker", "enable unit docker.service"]);
    assert_eq!(apply(&test_host, &engine_plan(&[])).0, Outcome::Done { changed: 4 });
    assert_eq!(calls(&test_host), ["dnf -y makecache", "dnf -y install docker"]);
    assert_eq!(test_host.pending_changes(&engine_plan(&[])), [""; 0]);
}

#[test]
fn existing_engine_is_kept() {
    let test_host = debian_host(APT);
    fs::write(test_host.at("usr/bin/podman"), "").unwrap();
    fs::write(test_host.at("etc/systemd/system/podman.socket"), "").unwrap();
    assert_eq!(apply(&test_host, &engine_plan(&[])).0, Outcome::Done { changed: 1 });
    assert!(!test_host.at("calls").exists() && !test_host.at("etc/docker").exists());
    assert!(
        test_host
            .fake
            .take_changing_calls()
            .contains(&"systemctl start -- podman.socket".to_owned())
    );
}

/// Serves Docker's socket. `answer` gives the JSON for the path of a GET. Returns the other requests.
fn fake_engine(
    test_host: &TestHost,
    answer: fn(&str) -> Option<&'static str>,
) -> std::sync::mpsc::Receiver<String> {
    use std::io::{BufRead as _, BufReader, Write as _};
    fs::create_dir_all(test_host.at("run")).unwrap();
    let listener = std::os::unix::net::UnixListener::bind(test_host.at("run/docker.sock")).unwrap();
    let (changes, received) = std::sync::mpsc::channel();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let head = Vec::from_iter(
                BufReader::new(&stream)
                    .lines()
                    .map_while(Result::ok)
                    .take_while(|it| !it.is_empty()),
            );
            let Some(request) = head.first().and_then(|line| line.strip_suffix(" HTTP/1.0")) else {
                continue;
            };
            let body = request
                .strip_prefix("GET ")
                .map_or_else(|| changes.send(request.to_owned()).ok().map(|()| ""), answer);
            let (status, body) =
                body.map_or((404, r#"{"message":"No such image"}"#), |body| (200, body));
            write!(stream, "HTTP/1.0 {status} X\r\n\r\n{body}").unwrap();
        }
    });
    received
}

#[test]
fn leftover_containers_are_removed() {
    let test_host = prepared_host();
    let changes = fake_engine(&test_host, |_| Some(r#"[{"Id":"c1"},{"Id":"c2"}]"#));
    let slice = "mesoform-tasks.slice";
    fs::write(test_host.at("etc/systemd/system").join(slice), "").unwrap();
    let removed = plan(vec![Step::UnitAbsent { name: slice.into() }]);
    assert_eq!(apply(&test_host, &removed).0, Outcome::Done { changed: 1 });
    assert_eq!(
        Vec::from_iter(changes.try_iter()),
        ["c1", "c2"].map(|id| format!("DELETE /containers/{id}?force=1&v=1"))
    );
}

#[test]
fn pulled_images_are_removed_with_the_agents_data() {
    let test_host = prepared_host();
    let changes = fake_engine(&test_host, |path| {
        match path.strip_prefix("/images/")?.strip_suffix("/json")? {
            "ours:1" => Some(r#"{"Id":"sha256:aa","RepoTags":["ours:1"]}"#),
            "taken:1" => Some(r#"{"Id":"sha256:ff","RepoTags":["taken:1"]}"#),
            "new:1" => Some(r#"{"Id":"cc","RepoTags":["new:1"]}"#),
            "theirs:1" => Some(r#"{"Id":"sha256:dd","RepoTags":["theirs:1"]}"#),
            "sha256:bb" => Some(r#"{"Id":"sha256:bb","RepoTags":[]}"#),
            _ => None,
        }
    });
    let agent = test_host.at("/var/lib/mesoform/agent");
    fs::create_dir_all(agent.join("tasks/1")).unwrap();
    fs::create_dir_all(agent.join("tasks/2")).unwrap();
    for (file, content) in [
        (
            "images.json",
            r#"{"format": 1, "images": {"sha256:aa": {"name": "ours:1", "used_ms": 1},
                "sha256:bb": {"name": "taken:1", "used_ms": 1}}}"#,
        ),
        (
            "tasks/1/pulled.json",
            r#"{"format": 1, "name": "new:1", "id": "sha256:cc", "is_new": true}"#,
        ),
        (
            "tasks/2/pulled.json",
            r#"{"format": 1, "name": "theirs:1", "id": "sha256:dd", "is_new": false}"#,
        ),
    ] {
        fs::write(agent.join(file), content).unwrap();
    }
    let removed =
        plan(vec![Step::Absent { path: "/var/lib/mesoform/agent".into(), recursive: true }]);
    assert_eq!(apply(&test_host, &removed).0, Outcome::Done { changed: 1 });
    let removals = ["ours:1", "sha256:bb", "new:1"].map(|image| format!("DELETE /images/{image}"));
    assert_eq!(Vec::from_iter(changes.try_iter()), removals);
}

#[test]
fn unreachable_mirror_is_reported() {
    let test_host = debian_host(
        "case \" $* \" in
*' update '*)
  echo 'Err:1 http://mirror.example bookworm InRelease'
  echo 'W: Failed to fetch http://mirror.example/ Temporary failure resolving mirror.example' >&2 ;;
*) echo 'Reading package lists...'; echo 'E: Unable to locate package docker.io' >&2; exit 100 ;;
esac
",
    );
    let failure = failure(&test_host);
    assert_eq!(failure.place, "apt-get install docker.io iptables");
    assert_eq!(failure.cause, "exited with code 100: E: Unable to locate package docker.io");
    assert!(failure.remedy.contains("reaches the mirrors"), "{failure}");
    assert!(failure.lines[1].contains("Temporary failure resolving"), "{failure}");
    // The earlier changes stay, and the next run makes the remaining ones.
    stub(&test_host, "apt-get", APT);
    assert_eq!(apply(&test_host, &engine_plan(&[])).0, Outcome::Done { changed: 2 });
}

#[test]
fn outdated_package_lists_are_sufficient() {
    let script =
        format!("case \" $* \" in *' update '*) echo 'E: no route' >&2; exit 100 ;; esac\n{APT}");
    let test_host = debian_host(&script);
    let (outcome, messages) = apply(&test_host, &engine_plan(&[]));
    assert_eq!(outcome, Outcome::Done { changed: 4 });
    let note = "the package lists could not be updated: E: no route";
    assert!(messages.contains(&note.to_owned()), "{messages:?}");
}

const LOCK_ERROR: &str =
    "E: Could not get lock /var/lib/apt/lists/lock. It is held by process 7 (apt)";

#[test]
fn package_lock_wait_is_limited() {
    // The lock is free at the third call.
    let script = format!(
        "echo x >>\"$root/tries\"
[ \"$(wc -l <\"$root/tries\")\" -gt 2 ] || {{ echo '{LOCK_ERROR}' >&2; exit 100; }}\n{APT}"
    );
    let test_host = debian_host(&script);
    let (outcome, messages) = apply(&test_host, &engine_plan(&[]));
    assert_eq!(outcome, Outcome::Done { changed: 4 });
    assert!(messages.contains(&format!("waiting: {LOCK_ERROR}")), "{messages:?}");

    let test_host = debian_host(&format!("echo '{LOCK_ERROR}' >&2; exit 100\n"));
    let host = Host { package_lock_timeout: Duration::ZERO, ..test_host.host() };
    let Outcome::Failed { failure, .. } = apply_on(host, &engine_plan(&[])).0 else { panic!() };
    assert!(failure.cause.contains("held by process 7"), "{failure}");
    assert!(failure.remedy.contains("wait until that process ends"), "{failure}");
}

#[test]
fn interrupted_installation_is_completed() {
    let interrupted = "E: dpkg was interrupted, you must manually run 'dpkg --configure -a'";
    let script = format!(
        "case \" $* \" in *' install '*) [ -e \"$root/configured\" ] || \
         {{ echo \"{interrupted}\" >&2; exit 100; }} ;; esac\n{APT}"
    );
    let test_host = debian_host(&script);
    stub(&test_host, "dpkg", "note \"$@\"\n: >\"$root/configured\"\n");
    assert_eq!(apply(&test_host, &engine_plan(&[])).0, Outcome::Done { changed: 4 });
    assert!(calls(&test_host).contains(&"dpkg --force-confold --configure -a".to_owned()));

    let test_host = debian_host(&script);
    stub(
        &test_host,
        "dpkg",
        "echo 'dpkg: error processing package x (--configure):' >&2; exit 1\n",
    );
    let failure = failure(&test_host);
    assert!(failure.cause.contains("error processing package x"), "{failure}");
}

#[test]
fn installation_errors_are_reported() {
    let test_host = prepared_host();
    let failure = self::failure(&test_host);
    assert!(failure.cause.contains("none of the supported package managers"), "{failure}");
    let test_host = debian_host(APT);
    fs::create_dir_all(test_host.at("etc/docker")).unwrap();
    fs::write(test_host.at("etc/docker/daemon.json"), "{ bip: }").unwrap();
    let failure = self::failure(&test_host);
    assert_eq!(failure.place, "/etc/docker/daemon.json");
    assert!(failure.cause.contains("not a JSON object"), "{failure}");
    assert_eq!(test_host.text("/etc/docker/daemon.json"), "{ bip: }");
    assert!(!test_host.at("calls").exists(), "no packages are installed");
}
