//! Tests how the user data sets up a container engine, in all formats.

use crate::support::{CONTAINER_ENGINES, Cluster, script};
use mesoform_render::{Dialect, Entry, tree};
use serde_json::{Value, json};
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;

fn document(dialect: Dialect, host: &str) -> Value {
    serde_saphyr::from_str(&Cluster::of(CONTAINER_ENGINES).document(dialect, host, None)).unwrap()
}

fn find<'v>(list: &'v Value, key: &str, value: &str) -> Option<&'v Value> {
    list.as_array().unwrap().iter().find(|item| item[key] == value)
}

#[test]
fn cloud_config_installs_engine_with_settings() {
    let debian = document(Dialect::CloudConfig, "a1");
    let unit = "/etc/systemd/system/mesoform-packages.service";
    let unit_of =
        |document: &Value| find(&document["write_files"], "path", unit).map(Value::to_string);
    assert!(unit_of(&debian).unwrap().contains("install docker.io iptables"));
    assert_eq!(debian.get("packages"), None, "cloud-init would replace an engine of the image");
    assert!(find(&debian["write_files"], "path", "/etc/docker/daemon.json").is_none());
    assert_eq!(
        debian["runcmd"][1],
        json!(["systemctl", "enable", "--now", "mesoform-packages.service"])
    );

    let fedora = document(Dialect::CloudConfig, "a2");
    assert!(unit_of(&fedora).unwrap().contains("install podman-docker"));
    assert_eq!(fedora["runcmd"][1], json!(["systemctl", "enable", "podman.socket"]));
    assert_eq!(unit_of(&document(Dialect::CloudConfig, "m1")), None, "it has no agent");
}

#[test]
fn cloud_config_keeps_the_settings_of_the_image() {
    let command: Vec<String> =
        serde_json::from_value(document(Dialect::CloudConfig, "a1")["runcmd"][0].clone()).unwrap();
    let settings_after = |has_engine: bool, old: Option<&str>| {
        let root = tempfile::tempdir().unwrap();
        let (program, file) = (root.path().join("dockerd"), root.path().join("docker/daemon.json"));
        if has_engine {
            fs::write(&program, "").unwrap();
        }
        if let Some(old) = old {
            fs::create_dir(root.path().join("docker")).unwrap();
            fs::write(&file, old).unwrap();
        }
        // Only the script's own engine and settings count, and no service of this machine is touched.
        let script =
            command[2].replace("test -e /", "test -e /missing/").replace("systemctl", "true");
        let script = script.replace("/missing/usr/sbin/dockerd", program.to_str().unwrap());
        let status =
            Command::new("sh").args(["-c", &script, "-"]).arg(&file).args(&command[5..]).status();
        assert!(status.unwrap().success());
        fs::read_to_string(file).unwrap().parse::<Value>().unwrap()
    };
    let registries = json!(["10.0.0.100:5000"]);
    assert_eq!(
        settings_after(false, None),
        json!({ "insecure-registries": registries, "live-restore": true })
    );
    assert_eq!(settings_after(true, None), json!({ "insecure-registries": registries }));
    assert_eq!(
        settings_after(true, Some(r#"{"data-root": "/srv"}"#)),
        json!({ "data-root": "/srv" })
    );
}

#[test]
fn amazon_linux_gets_docker() {
    let cluster = Cluster::of(&CONTAINER_ENGINES.replace("=dnf", "=dnf-amazon"));
    let engine = cluster.boot_config(cluster.spec.host("a2").unwrap()).engine.unwrap();
    assert_eq!((engine.packages, engine.unit), (vec!["docker".to_owned()], "docker.service"));
    assert!(engine.install.content.contains("/usr/bin/dnf -y install docker "));
}

#[test]
fn settings_file_of_the_operator_is_written_once() {
    let file = "mesoform_extra_files=[{'path': '/etc/docker/daemon.json', 'content': '{}'}]\n";
    let cluster = Cluster::of(&format!("{CONTAINER_ENGINES}{file}"));
    let files = cluster.boot_config(cluster.spec.host("a1").unwrap()).files;
    let settings = files.iter().filter(|file| file.path.ends_with("docker/daemon.json"));
    let contents: Vec<&str> = settings.map(|file| file.content.as_str()).collect();
    assert!(contents.len() == 1 && contents[0].contains("10.0.0.100:5000"), "{contents:?}");
}

/// Ignition refuses a document with two entries for one unit.
#[test]
fn unit_of_the_operator_for_the_engine_is_written_once() {
    let unit = "mesoform_extra_units={'docker.service': '[Service]\\nExecStart=/usr/bin/dockerd\\n\
        [Install]\\nWantedBy=multi-user.target\\n'}\n";
    let cluster = Cluster::of(&format!("{CONTAINER_ENGINES}{unit}"));
    let document = cluster.document(Dialect::Ignition, "a1", None);
    let document: Value = serde_json::from_str(&document).unwrap();
    let units = document["systemd"]["units"].as_array().unwrap().iter();
    let units: Vec<&Value> = units.filter(|unit| unit["name"] == "docker.service").collect();
    assert!(units.len() == 1 && units[0]["enabled"] == true, "{units:?}");
}

#[test]
fn os_images_without_package_manager_use_preinstalled_engine() {
    let ignition = document(Dialect::Ignition, "a1");
    let settings =
        find(&ignition["storage"]["files"], "path", "/etc/tmpfiles.d/mesoform-docker.conf")
            .unwrap()
            .to_string();
    assert!(
        settings.contains("10.0.0.100:5000") && !settings.contains("live-restore"),
        "{settings}"
    );
    let unit = find(&ignition["systemd"]["units"], "name", "docker.service").unwrap();
    assert_eq!(unit, &json!({"enabled": true, "name": "docker.service"}));
    assert!(find(&ignition["storage"]["files"], "path", "/etc/docker/daemon.json").is_none());
    let coreos = document(Dialect::Coreos, "a1");
    let unit = find(&coreos["coreos"]["units"], "name", "docker.service").unwrap();
    assert_eq!(unit, &json!({"name": "docker.service", "enable": true, "command": "start"}));
}

#[test]
fn file_tree_has_installation_unit() {
    let cluster = Cluster::of(CONTAINER_ENGINES);
    let tree = tree(&cluster.boot_config(cluster.spec.host("a1").unwrap()));
    let entry = |path: &str| {
        let found = tree.0.iter().find(|(host_path, _)| host_path.to_str() == Some(path));
        &found.unwrap().1
    };
    let unit = "/etc/systemd/system/mesoform-packages.service";
    let Entry::File { content, .. } = entry(unit) else { panic!("a file") };
    assert!(content.contains("\nEnvironment=DEBIAN_FRONTEND=noninteractive\n"), "{content}");
    assert!(
        !content.contains("\nCondition"),
        "the unit must have no Condition, since a skipped unit cannot remove itself: {content}"
    );
    let link = "/etc/systemd/system/multi-user.target.wants/mesoform-packages.service";
    assert_eq!(entry(link), &Entry::Link { target: unit.into() });
}

#[test]
fn installation_unit_installs_packages_only_if_image_has_no_engine() {
    let cluster = Cluster::of(CONTAINER_ENGINES);
    let unit =
        cluster.boot_config(cluster.spec.host("a1").unwrap()).engine.unwrap().install.content;
    let root = tempfile::tempdir().unwrap();
    let calls = root.path().join("calls");
    fs::create_dir_all(root.path().join("usr/bin")).unwrap();
    fs::create_dir_all(root.path().join("usr/sbin")).unwrap();
    // The fake `apt-get update` fails, which must not prevent the installation.
    for (name, status) in [("apt-get", "case $* in *update) exit 1; esac"), ("systemctl", "")] {
        let program = root.path().join("usr/bin").join(name);
        let text = format!("#!/bin/sh\necho {name} $* >> {}\n{status}\n", calls.display());
        fs::write(&program, text).unwrap();
        fs::set_permissions(&program, fs::Permissions::from_mode(0o755)).unwrap();
    }
    // Redirect all absolute paths in the script to the temporary folder.
    let script = script(&unit).replace(" /", &format!(" {}/", root.path().display()));
    let run = || {
        let output = Command::new("/bin/sh").args(["-c", &script]).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        fs::read_to_string(&calls).unwrap_or_default()
    };
    let wanted = [
        " update",
        " --assume-yes --quiet install docker.io iptables",
        "systemctl enable docker.service",
        "systemctl start --no-block docker.service",
    ];
    let called = run();
    assert_eq!(called.lines().count(), wanted.len(), "{called}");
    for (call, end) in called.lines().zip(wanted) {
        assert!(call.ends_with(end), "{call}");
    }
    fs::remove_file(&calls).unwrap();
    fs::write(root.path().join("usr/sbin/dockerd"), "").unwrap();
    assert_eq!(run(), "");
}
