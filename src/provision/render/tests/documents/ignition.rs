//! Applies rendered Ignition documents to a folder with the real Ignition, and compares the result
//! with the plan.

use crate::support::{Cluster, EXTRA_FILES_AND_UNITS, LOWEST_LIMIT, THREE_MASTERS, programs};
use mesoform_plan::Ownership;
use mesoform_render::{BootConfig, Dialect};
use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::process::Command;

/// Files that every image has: accounts and the SELinux configuration. The image has a user `app`.
const IMAGE_FILES: [(&str, &str); 6] = [
    ("etc/passwd", "root:x:0:0:root:/root:/bin/bash\napp:x:500:500::/:/bin/false\n"),
    ("etc/group", "root:x:0:\napp:x:500:\n"),
    ("etc/shadow", "root:*:19000:0:99999:7:::\n"),
    ("etc/gshadow", "root:*::\n"),
    ("etc/login.defs", "SYS_UID_MAX 999\nSYS_GID_MAX 999\nUSERGROUPS_ENAB yes\n"),
    ("etc/selinux/config", "SELINUX=disabled\nSELINUXTYPE=targeted\n"),
];

#[test]
#[ignore = "needs Ignition and root"]
fn ignition_result_matches_plan() {
    let Some(programs) = programs() else { return };
    if fs::metadata("/proc/self").unwrap().uid() != 0 {
        return mesoform_skip::skip_outside_ci("only root can create users, as Ignition does");
    }
    for (inventory, host, limit) in [
        (THREE_MASTERS, "m2.example.org", None),
        // Compressed, and with additional files of the operator.
        (EXTRA_FILES_AND_UNITS, "m1", Some(LOWEST_LIMIT)),
    ] {
        let cluster = Cluster::of(inventory);
        let folder = tempfile::tempdir().unwrap();
        let root = folder.path().join("root");
        for (name, content) in IMAGE_FILES {
            fs::create_dir_all(root.join(name).parent().unwrap()).unwrap();
            fs::write(root.join(name), content).unwrap();
        }
        let document = folder.path().join("document.ign");
        fs::write(&document, cluster.document(Dialect::Ignition, host, limit)).unwrap();
        // Replaces the program with which Debian's Ignition sets SELinux labels on all files. These
        // tests do not cover labels.
        let setfiles = folder.path().join("setfiles");
        fs::write(&setfiles, "#!/bin/sh\ncat >/dev/null\n").unwrap();
        fs::set_permissions(&setfiles, fs::Permissions::from_mode(0o755)).unwrap();
        for stage in ["fetch", "files"] {
            run_ignition(&programs.join("ignition"), stage, &document, folder.path());
        }
        check(&cluster.boot_config(cluster.spec.host(host).unwrap()), &root);
    }
}

fn run_ignition(program: &Path, stage: &str, document: &Path, folder: &Path) {
    let mut command = Command::new(program);
    command.env("IGNITION_CONFIG_FILE", document);
    let path = std::env::var("PATH").unwrap();
    command.env("PATH", format!("{}:/usr/sbin:/sbin:{path}", folder.display()));
    command.args(["-platform", "file", "-log-to-stdout", "-stage", stage]);
    for (option, name) in [
        ("-root", "root"),
        ("-config-cache", "cache"),
        ("-state-file", "state"),
        ("-neednet", "neednet"),
    ] {
        command.arg(option).arg(folder.join(name));
    }
    let output = command.output().unwrap();
    let log = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{stage}: {log}");
}

fn check(boot: &BootConfig, root: &Path) {
    let tree = Tree { root, users: ids(root, "etc/passwd"), groups: ids(root, "etc/group") };
    for user in &boot.users {
        assert!(tree.users.contains_key(&user.name), "{}", user.name);
        assert!(tree.groups.contains_key(&user.name), "{}", user.name);
    }
    for directory in &boot.directories {
        tree.check(&directory.path, &directory.ownership);
    }
    for file in &boot.files {
        tree.check(&file.path, &file.ownership);
        assert_eq!(fs::read_to_string(tree.at(&file.path)).unwrap(), file.content);
    }
    for link in &boot.links {
        assert_eq!(fs::read_link(tree.at(&link.path)).unwrap(), link.target);
    }
    // Ignition enables units with a preset.
    let preset = root.join("etc/systemd/system-preset/20-ignition.preset");
    let preset = fs::read_to_string(preset).unwrap();
    let mut enabled: Vec<&str> =
        preset.lines().filter_map(|line| line.strip_prefix("enable ")).collect();
    let mut wanted: Vec<&str> = boot.fetch.iter().chain(&boot.units).map(String::as_str).collect();
    enabled.sort_unstable();
    wanted.sort_unstable();
    assert_eq!(enabled, wanted);
    let hostname = fs::read_to_string(root.join("etc/hostname")).unwrap();
    assert_eq!(Some(hostname.trim()), boot.hostname.as_deref());
}

struct Tree<'a> {
    root: &'a Path,
    users: BTreeMap<String, u32>,
    groups: BTreeMap<String, u32>,
}

impl Tree<'_> {
    fn at(&self, path: &Path) -> PathBuf {
        self.root.join(path.strip_prefix("/").unwrap())
    }

    fn check(&self, path: &Path, ownership: &Ownership) {
        let found = fs::metadata(self.at(path)).unwrap();
        let id =
            |ids: &BTreeMap<String, u32>, name: &str| if name.is_empty() { 0 } else { ids[name] };
        let wanted =
            (ownership.mode, id(&self.users, &ownership.user), id(&self.groups, &ownership.group));
        assert_eq!((found.mode() & 0o7777, found.uid(), found.gid()), wanted, "{}", path.display());
    }
}

/// Names and ids in `passwd` or `group`.
fn ids(root: &Path, file: &str) -> BTreeMap<String, u32> {
    let text = fs::read_to_string(root.join(file)).unwrap();
    let entry = |line: &str| {
        let fields: Vec<&str> = line.split(':').collect();
        (fields[0].to_owned(), fields[2].parse().unwrap())
    };
    text.lines().map(entry).collect()
}
