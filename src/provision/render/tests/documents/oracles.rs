//! Checks rendered documents (user data) with the published schema, Debian's cloud-init, Ignition
//! and systemd.

use crate::support::{
    ALL_FORMATS, CONTAINER_ENGINES, Cluster, EXTRA_FILES_AND_UNITS, FIVE_MASTERS, LOWEST_LIMIT,
    ONE_HOST, THREE_MASTERS, programs,
};
use mesoform_render::{BootConfig, Dialect, Entry, tree};
use serde_json::Value;
use std::fs;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::Path;
use std::process::Command;

fn clusters() -> [Cluster; 5] {
    [ONE_HOST, THREE_MASTERS, FIVE_MASTERS, EXTRA_FILES_AND_UNITS, CONTAINER_ENGINES]
        .map(Cluster::of)
}

fn expect_success(mut command: Command, text: &str) {
    let output = command.output().unwrap();
    let messages = [&output.stdout[..], &output.stderr[..]].concat();
    let messages = String::from_utf8_lossy(&messages);
    assert!(output.status.success(), "{command:?}: {messages}\n{text}");
}

/// The schema does not allow unknown modules, which cloud-init ignores.
#[test]
fn documents_match_published_schema() {
    let Some(file) = mesoform_skip::shared("specs/cloud-init/schema-cloud-config-v1.json") else {
        return;
    };
    let schema: Value = serde_json::from_str(&fs::read_to_string(file).unwrap()).unwrap();
    let validator = jsonschema::draft4::new(&schema).unwrap();
    let unknown = serde_json::json!({ "hostnam": "h" });
    assert!(!validator.is_valid(&unknown), "the schema must reject unknown keys");
    for text in clusters().iter().flat_map(|cluster| cluster.documents(Dialect::CloudConfig)) {
        let document: Value = serde_saphyr::from_str(&text).unwrap();
        let errors: Vec<String> = validator
            .iter_errors(&document)
            .map(|e| format!("{}: {e}", e.instance_path()))
            .collect();
        assert!(errors.is_empty(), "{errors:?}\n{text}");
    }
}

#[test]
#[ignore = "needs cloud-init"]
fn cloud_init_accepts_documents() {
    let Some(programs) = programs() else { return };
    let folder = tempfile::tempdir().unwrap();
    // Check only one document of each kind, since each run of cloud-init takes a second.
    let documents = [
        (ONE_HOST, "m1", None),
        (THREE_MASTERS, "m3.example.org", Some(LOWEST_LIMIT)),
        (THREE_MASTERS, "a1", Some(LOWEST_LIMIT)),
        (FIVE_MASTERS, "m5", Some(LOWEST_LIMIT)),
        (EXTRA_FILES_AND_UNITS, "m1", Some(LOWEST_LIMIT)),
        (CONTAINER_ENGINES, "a1", Some(LOWEST_LIMIT)),
    ];
    for (inventory, host, limit) in documents {
        let text = Cluster::of(inventory).document(Dialect::CloudConfig, host, limit);
        let file = folder.path().join(format!("{host}.yaml"));
        fs::write(&file, &text).unwrap();
        let mut command = Command::new(programs.join("cloud-init"));
        command.args(["schema", "-c"]).arg(&file);
        expect_success(command, &text);
    }
}

#[test]
#[ignore = "needs Ignition"]
fn ignition_accepts_documents() {
    let Some(programs) = programs() else { return };
    let folder = tempfile::tempdir().unwrap();
    for text in clusters().iter().flat_map(|cluster| cluster.documents(Dialect::Ignition)) {
        let (_, warnings) = ignition_config::Config::parse_str(&text).unwrap();
        assert!(warnings.is_empty(), "{warnings:?}");
        let file = folder.path().join("document.ign");
        fs::write(&file, &text).unwrap();
        let mut command = Command::new(programs.join("ignition-validate"));
        command.arg(&file);
        expect_success(command, &text);
    }
}

/// The validators of CoreOS are no longer available, so this checks only the YAML syntax and the
/// header.
#[test]
fn coreos_documents_are_yaml() {
    for text in clusters().iter().flat_map(|cluster| cluster.documents(Dialect::Coreos)) {
        assert!(text.starts_with("#cloud-config\n"));
        let document: Value = serde_saphyr::from_str(&text).unwrap();
        assert!(document["coreos"]["units"].is_array());
    }
}

/// Creates all units and programs that the units refer to, for systemd's checks.
fn create_units_and_programs(boot: &BootConfig, root: &Path) {
    for (path, entry) in tree(boot).0 {
        let host_path = root.join(path.strip_prefix("/").unwrap());
        fs::create_dir_all(host_path.parent().unwrap()).unwrap();
        match entry {
            Entry::File { content, .. } => fs::write(&host_path, content).unwrap(),
            Entry::Link { target } => symlink(target, &host_path).unwrap(),
        }
    }
    for program in ["bin/sh", "bin/rm", "usr/bin/apt-get", "usr/bin/systemctl"]
        .map(str::to_owned)
        .into_iter()
        .chain(
            boot.links
                .iter()
                .map(|link| link.target.strip_prefix("/").unwrap().display().to_string()),
        )
    {
        let host_path = root.join(program);
        fs::create_dir_all(host_path.parent().unwrap()).unwrap();
        fs::write(&host_path, "#!").unwrap();
        fs::set_permissions(&host_path, fs::Permissions::from_mode(0o755)).unwrap();
    }
    let system_units = root.join("usr/lib/systemd/system");
    fs::create_dir_all(&system_units).unwrap();
    for entry in fs::read_dir("/usr/lib/systemd/system").unwrap().flatten() {
        if entry.file_type().unwrap().is_file() {
            fs::copy(entry.path(), system_units.join(entry.file_name())).unwrap();
        }
    }
}

#[test]
#[ignore = "needs systemd-analyze"]
fn systemd_accepts_units() {
    if !mesoform_skip::has_program("systemd-analyze") {
        return;
    }
    for (inventory, host) in [
        (THREE_MASTERS, "m1.example.org"),
        (THREE_MASTERS, "a1"),
        (EXTRA_FILES_AND_UNITS, "m1"),
        (CONTAINER_ENGINES, "a1"),
    ] {
        let cluster = Cluster::of(inventory);
        let boot = cluster.boot_config(cluster.spec.host(host).unwrap());
        let root = tempfile::tempdir().unwrap();
        create_units_and_programs(&boot, root.path());
        let install = boot.engine.iter().map(|engine| &engine.install);
        let units: Vec<&str> = boot
            .files
            .iter()
            .chain(install)
            .filter(|file| file.path.parent() == Some(Path::new("/etc/systemd/system")))
            .map(|file| file.path.file_name().unwrap().to_str().unwrap())
            .collect();
        assert!(units.len() >= 4, "{units:?}");
        let mut command = Command::new("systemd-analyze");
        command.args(["verify", "--man=no", "--recursive-errors=no"]);
        command.arg(format!("--root={}", root.path().display())).args(&units);
        let output = command.output().unwrap();
        let messages = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success() && messages.is_empty(), "{command:?}: {messages}");
    }
}

#[test]
fn rendering_is_deterministic() {
    for (one, other) in clusters().iter().zip(&clusters()) {
        for dialect in ALL_FORMATS {
            assert_eq!(one.documents(dialect), other.documents(dialect));
        }
    }
}
