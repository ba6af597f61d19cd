//! Hosts with container engines, and the container settings of their agents.

#![allow(clippy::unwrap_used, reason = "tests fail by panicking")]

use crate::DELETE_DATA;
use jiff::Timestamp;
use mesoform_cluster::{
    BinaryRef, ClusterSpec, PlanBuilder, SpecError, SpecErrors, removal_plan, resolve,
};
use mesoform_inventory::{ExtraVars, Inventory};
use mesoform_plan::{
    FileKind, HostState, PackageManager, PathState, Plan, Registries, Step, changes, sha256_hex,
};
use mesoform_settings::{AgentSettings, ContainerPermission, ContainerSettings, parse};
use mesoform_template::Templates;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

pub fn load(vars: &str) -> Result<ClusterSpec, SpecErrors> {
    let text = format!("[masters]\nm\n[agents]\na\n[all:vars]\n{vars}");
    let inventory = Inventory::parse(&text, Path::new("demo.ini"), &ExtraVars::default()).unwrap();
    resolve(&inventory)
}

pub fn plan(spec: &ClusterSpec, host: &str) -> Plan {
    let builder = PlanBuilder {
        spec,
        templates: &Templates::embedded().unwrap(),
        ca_pem: "CA\n",
        ca_fingerprint: "f1",
        credentials: None,
        etcd: None,
        secrets_key: None,
    };
    let binary = BinaryRef { sha256: "ab".repeat(32), size: 1 };
    let plan = builder.host(spec.host(host).unwrap(), &binary).unwrap();
    plan.validate().unwrap();
    plan
}

fn is_engine(step: &Step) -> bool {
    matches!(step, Step::EngineSettings { .. } | Step::Packages { .. } | Step::Engine { .. })
}

fn engine(vars: &str) -> Option<Registries> {
    load(vars).unwrap().host("a").unwrap().engine.clone()
}

#[test]
fn engine_precedes_agent() {
    let spec = load("mesoform_docker=yes\nmesoform_docker_registries=10.0.0.1:5000\n").unwrap();
    let wanted = plan(&spec, "a");
    let steps: Vec<String> =
        wanted.steps.iter().filter(|step| is_engine(step)).map(|s| format!("{s:?}")).collect();
    insta::assert_snapshot!(steps.join("\n"), @r#"
    EngineSettings { registries: Registries { insecure: ["10.0.0.1:5000"], mirrors: [] } }
    Packages { names: PackageNames { apt: ["docker.io", "iptables"], dnf: ["podman-docker"], apk: ["docker"] }, unless: ["/usr/bin/dockerd", "/usr/sbin/dockerd", "/usr/local/bin/dockerd", "/snap/bin/docker", "/usr/bin/podman", "/usr/local/bin/podman"] }
    Engine { settings: true }
    "#);
    let at = |wanted_step: fn(&Step) -> bool| wanted.steps.iter().position(wanted_step).unwrap();
    assert!(
        at(|step| matches!(step, Step::Engine { .. }))
            < at(|step| matches!(step, Step::Unit { .. }))
    );
    let unit = wanted.steps.iter().find_map(|step| match step {
        Step::File { path, content, .. } if path.ends_with("mesoform-agent.service") => {
            Some(content)
        }
        _ => None,
    });
    assert!(
        unit.unwrap().contains("\nAfter=docker.socket docker.service podman.socket\n"),
        "{unit:?}"
    );
    // The host `m` has no agent, so it needs no container engine.
    assert!(!plan(&spec, "m").steps.iter().any(is_engine));
}

const DAEMON: &str = "/etc/docker/daemon.json";

fn settings_in_inventory(content: &str) -> String {
    format!(
        "mesoform_docker=1\nmesoform_docker_registries=10.0.0.1:5000\n\
         mesoform_extra_files=[{{'path': '{DAEMON}', 'content': '{content}'}}]\n"
    )
}

#[test]
fn settings_file_of_the_operator_gets_the_registries() {
    let vars = settings_in_inventory("{\"bip\": \"10.9.0.1/24\"}");
    let mut plan = plan(&load(&vars).unwrap(), "a");
    plan.steps.retain(|step| match step {
        Step::File { path, .. } => path == Path::new(DAEMON),
        step => matches!(step, Step::EngineSettings { .. }),
    });
    let mut host = HostState::default();
    host.packages.manager = Some(PackageManager::Apt);
    let pending = |host: &HostState| -> Vec<String> {
        changes(&plan, host, Timestamp::now()).iter().map(ToString::to_string).collect()
    };
    assert_eq!(pending(&host), [format!("create file {DAEMON}")]);

    let Step::File { content, .. } = &plan.steps[0] else { panic!("{plan:?}") };
    assert!(content.contains("10.9.0.1/24") && content.contains("10.0.0.1:5000"), "{content}");
    // First without, then with an installed engine.
    for (path, text) in [(DAEMON, content.as_str()), ("/usr/sbin/dockerd", "")] {
        let state = PathState {
            kind: FileKind::File,
            user: "root".into(),
            group: "root".into(),
            mode: 0o644,
            sha256: Some(sha256_hex(text)),
            target: None,
            text: Some(text.to_owned()),
        };
        host.paths.insert(path.into(), state);
        assert_eq!(pending(&host), [""; 0], "the next run changes nothing");
    }

    let error = load(&settings_in_inventory("{ bip: }")).unwrap_err().to_string();
    assert!(error.contains("cannot be added to /etc/docker/daemon.json: it is not"), "{error}");
}

#[test]
fn no_engine_without_variable() {
    let plain = plan(&load("").unwrap(), "a");
    assert!(
        !plain.steps.iter().any(is_engine) && plain.format == 1,
        "older binaries can read this plan"
    );
    for no in ["no", "False", "0", "off"] {
        assert_eq!(plan(&load(&format!("mesoform_docker={no}\n")).unwrap(), "a"), plain, "{no}");
    }
}

#[test]
fn registry_formats_are_supported() {
    for yes in ["yes", "True", "true", "1", "on", "'yes'"] {
        assert_eq!(
            engine(&format!("mesoform_docker={yes}\n")),
            Some(Registries::default()),
            "{yes}"
        );
    }
    let registries = |value: &str| {
        let vars = format!("mesoform_docker=1\nmesoform_docker_registries={value}\n");
        let Registries { insecure, mirrors } = engine(&vars).unwrap();
        (insecure.join(" "), mirrors.join(" "))
    };
    let of = |insecure: &str, mirrors: &str| (insecure.to_owned(), mirrors.to_owned());
    assert_eq!(registries("10.0.0.1:5000, http://r/"), of("10.0.0.1:5000 r", ""));
    assert_eq!(
        registries("['[fd00::1]:5000', 'r.example.org']"),
        of("[fd00::1]:5000 r.example.org", "")
    );
    let both = "{'insecure': 'r:5000', 'mirrors': ['https://m.example.org/']}";
    assert_eq!(registries(both), of("r:5000", "https://m.example.org"));
    let off = "mesoform_docker=no\nmesoform_docker_registries=r:5000\n";
    assert_eq!(engine(off), None);
}

#[test]
fn all_errors_are_reported_with_positions() {
    let error = load(
        "mesoform_docker=perhaps\nmesoform_docker_registries=https://r/path\n\
         mesoform_package_manager=pacman\nmesoform_container_socket=docker.sock\n\
         mesoform_container_allow=ALL\nmesoform_registry_config=no-such.json\nmesoform_dokcer=1\n",
    );
    let error = error.unwrap_err();
    for (line, cause) in [
        (6, "mesoform_docker is \"perhaps\""),
        (
            7,
            "mesoform_docker_registries contains \"https://r/path\", which is not a host or \
            host:port",
        ),
        (8, "mesoform_package_manager is \"pacman\""),
        (9, "mesoform_container_socket is \"docker.sock\""),
        (10, "mesoform_container_allow is \"ALL\""),
        (11, "/no-such.json: cannot be read"),
        (12, "the variable mesoform_dokcer does not exist"),
    ] {
        let position = format!("demo.ini:{line}:1");
        let has_position = |spec_error: &&SpecError| spec_error.origin.to_string() == position;
        let spec_error = error.errors.iter().find(has_position).unwrap();
        assert!(spec_error.cause.contains(cause), "{spec_error}");
    }
    let error =
        load("mesoform_docker_registries={'mirror': 'https://m'}\n").unwrap_err().to_string();
    assert!(
        error.contains("has the unknown key \"mirror\"")
            && error.contains("is set without mesoform_docker"),
        "{error}"
    );
    for wrong in
        ["{'mirrors': 'm.example.org'}", "{'mirrors': 'https://m/v2'}", "r:0", "r:x", "a b", "5"]
    {
        let vars = format!("mesoform_docker=1\nmesoform_docker_registries={wrong}\n");
        let error = load(&vars).unwrap_err().to_string();
        assert!(error.starts_with("demo.ini:7:1: mesoform_docker_registries "), "{wrong}: {error}");
    }
}

/// A folder with a `config.json`, and the inventory variable that refers to it.
fn config(text: &str, mode: u32) -> (tempfile::TempDir, String) {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("config.json");
    fs::write(&path, text).unwrap();
    fs::set_permissions(&path, fs::Permissions::from_mode(mode)).unwrap();
    let vars = format!("mesoform_registry_config={}\n", path.display());
    (dir, vars)
}

const CONFIG: &str = "{\"auths\": {\"r.example.org\": {\"auth\": \"YW5uOnNlc2FtZQ==\"}}}";

#[test]
fn registry_credentials_are_not_in_plans() {
    let (_dir, vars) = config(CONFIG, 0o600);
    let spec = load(&vars).unwrap();
    assert!(!format!("{spec:?}").contains("YW5u"), "debug output must not contain credentials");
    for (host, file, user) in [
        ("a", "/etc/mesoform/pki/agent-registries.json", "root"),
        // Masters send the credentials to agents that join.
        ("m", "/etc/mesoform/pki/master-registries.json", "mesoform-master"),
    ] {
        let plan = plan(&spec, host);
        let credentials = plan.steps.iter().filter_map(|step| match step {
            Step::Credential { path, ownership, name, .. } if name == "registry-config" => {
                Some((path.display().to_string(), ownership.user.clone(), ownership.mode))
            }
            _ => None,
        });
        let wanted = (file.to_owned(), user.to_owned(), 0o600);
        assert_eq!(credentials.collect::<Vec<_>>(), [wanted]);
        assert!(!plan.to_json().unwrap().contains("YW5u"));
    }
    // Without the variable, the credentials file is removed.
    let path = "/etc/mesoform/pki/agent-registries.json".into();
    let removed = Step::Absent { path, recursive: false };
    assert!(plan(&load("").unwrap(), "a").steps.contains(&removed));
}

#[test]
fn unusable_registry_config_is_an_error() {
    for (text, mode, cause) in [
        ("{", 0o600, "it is not valid JSON"),
        ("{}", 0o600, "it contains no credentials"),
        (
            "{\"auths\": {\"r\": {}}, \"credsStore\": \"missing\"}",
            0o600,
            "docker-credential-missing gives no login for r",
        ),
        (CONFIG, 0o644, "644"),
    ] {
        let (_dir, vars) = config(text, mode);
        let error = load(&vars).unwrap_err().to_string();
        assert!(error.starts_with("demo.ini:6:1: ") && error.contains(cause), "{error}");
        assert!(!error.contains("YW5u"), "{error}");
    }
}

#[test]
fn down_keeps_engine_and_packages() {
    let spec = load("mesoform_docker=1\n").unwrap();
    let plan = removal_plan(&spec, spec.host("a").unwrap(), DELETE_DATA);
    plan.validate().unwrap();
    assert!(
        !plan.steps.iter().any(is_engine) && plan.format == 1,
        "older binaries can read this plan"
    );
    let json = plan.to_json().unwrap();
    assert!(!json.contains("docker") && json.contains("50-mesoform.conf"), "{json}");
}

#[test]
fn app_secrets_are_readable_by_scheduler_only() {
    let dir = tempfile::tempdir().unwrap();
    let write_secret = |name: &str, mode: u32| {
        let path = dir.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, "sesame").unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(mode)).unwrap();
    };
    write_secret("db/prod/password", 0o600);
    write_secret("token", 0o400);
    write_secret(".gitignore", 0o644);
    let vars = format!("mesoform_secrets={}\n", dir.path().display());
    let spec = load(&vars).unwrap();
    assert!(!format!("{spec:?}").contains("sesame"));
    let wanted = plan(&spec, "m");
    let shown = wanted.steps.iter().filter_map(|step| match step {
        Step::Directory { path, ownership } | Step::Credential { path, ownership, .. } => {
            let below = path.strip_prefix("/etc/mesoform/secrets").ok()?.display();
            Some(format!("{below} {} {:o}", ownership.user, ownership.mode))
        }
        _ => None,
    });
    let user = "mesoform-scheduler";
    let shown: Vec<String> = shown.collect();
    let folders = [" ", "db ", "db/prod "].map(|name| format!("{name}{user} 700"));
    let files = ["db/prod/password", "token"].map(|name| format!("{name} {user} 600"));
    assert_eq!(shown, [folders.as_slice(), &files].concat());
    assert!(!wanted.join_part().to_json().unwrap().contains("secrets/"), "only `up` sends secrets");
    assert!(!plan(&spec, "a").to_json().unwrap().contains("mesoform/secrets"));
    // The folder is created even without `mesoform_secrets`, so that other tools can add files.
    assert!(plan(&load("").unwrap(), "m").to_json().unwrap().contains("/etc/mesoform/secrets\""));
    write_secret("open", 0o644);
    let error = load(&vars).unwrap_err().to_string();
    assert!(error.contains("/open") && !error.contains("sesame"), "{error}");
    let error = load("mesoform_secrets=/none/such\n").unwrap_err().to_string();
    assert!(error.contains("/none/such: No such file"), "{error}");
}

/// A folder lists its files in arbitrary order, so the test creates many hidden files and secrets.
#[test]
fn hidden_files_do_not_count_towards_the_limit_of_secrets() {
    let dir = tempfile::tempdir().unwrap();
    for number in 0..2000 {
        fs::write(dir.path().join(format!(".hidden{number}")), "").unwrap();
    }
    for number in 0..20 {
        let path = dir.path().join(format!("secret{number}"));
        fs::write(&path, "sesame").unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o600)).unwrap();
    }
    let spec = load(&format!("mesoform_secrets={}\n", dir.path().display())).unwrap();
    assert_eq!(spec.secrets.unwrap().files.len(), 20);
}

#[test]
fn agents_get_container_settings() {
    let (_dir, config) = config(CONFIG, 0o600);
    let vars = "mesoform_container_socket=unix:///run/a.sock,/run/b.sock\n\
                mesoform_container_allow=privileged, host-paths\n";
    let plan = plan(&load(&format!("{config}{vars}")).unwrap(), "a");
    let settings = plan.steps.iter().find_map(|step| match step {
        Step::File { path, content, .. } if path.ends_with("agent.yml") => Some(content),
        _ => None,
    });
    let settings: AgentSettings = parse(settings.unwrap(), Path::new("agent.yml")).unwrap();
    let wanted = ContainerSettings {
        sockets: Some(vec!["/run/a.sock".into(), "/run/b.sock".into()]),
        registry_config: Some("/etc/mesoform/pki/agent-registries.json".into()),
        allow: vec![ContainerPermission::Privileged, ContainerPermission::HostPaths],
        dns: settings.containers.dns.clone(),
        overlay: None,
    };
    assert_eq!(settings.containers, wanted);
}
