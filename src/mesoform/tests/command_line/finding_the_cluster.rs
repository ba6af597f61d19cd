//! Commands without `-i`. Those for the cluster on this machine are in `local_cluster.rs`.

use crate::kit::{Folder, REFUSED, UNREACHABLE, USAGE};

/// Nothing listens on its SSH port.
const INVENTORY: &[u8] = b"[masters]\nm1 ansible_host=127.0.0.1 ansible_port=1\n";

/// With the exit codes for [`INVENTORY`].
const FINDING: [(&str, i32); 7] = [
    ("render --cloud-config", 0),
    ("inventory --graph", 0),
    ("status", UNREACHABLE),
    ("status --limit m1", UNREACHABLE),
    ("restart zookeeper-equivalent", UNREACHABLE),
    ("backup -o quorum.backup", UNREACHABLE),
    ("hosts list", USAGE),
];

fn folder_with(inventories: &[&str]) -> Folder {
    let folder = Folder::empty();
    std::fs::create_dir(folder.path().join("vagrant")).unwrap();
    inventories.iter().for_each(|name| folder.write(name, INVENTORY));
    folder
}

#[test]
fn only_inventory_is_taken_and_named() {
    for inventory in ["hosts.ini", "vagrant/hosts.ini"] {
        let folder = folder_with(&[inventory]);
        for (line, code) in FINDING {
            let output = folder.call(line).expect_code(code);
            assert!(output.stderr.starts_with(&format!("note: using {inventory}\n")), "{output:?}");
        }
    }
}

#[test]
fn several_inventories_need_a_choice() {
    let folder = folder_with(&["hosts.ini", "vagrant/hosts.ini"]);
    for (line, _) in FINDING {
        let output = folder.call(line).expect_code(USAGE);
        assert!(output.stderr.contains("`-i hosts.ini` or `-i vagrant/hosts.ini`"), "{output:?}");
    }
    let chosen = folder.call("inventory --graph -i hosts.ini").expect_code(0);
    assert_eq!(chosen.stderr, "");
}

#[test]
fn other_commands_never_guess() {
    let folder = folder_with(&["hosts.ini"]);
    folder.write("empty.yaml", b"#cloud-config\n");
    for line in [
        "up --check",
        "down --yes",
        "down --destroy --yes",
        "push empty.yaml",
        "adopt",
        "serve",
        "hosts delete m1 --yes",
        "hosts power off m1",
        "restart quorum --yes",
        "restart quorum --allow-majority-loss",
        "restart quorum --force-new-cluster m1",
        "restart agent --accept-quorum",
    ] {
        let output = folder.call(line).expect_code(USAGE);
        assert!(output.stderr.contains("-i") && !output.stderr.contains("using"), "{output:?}");
    }
    // The backup is checked first.
    let restore = folder.call("restore none.backup --yes");
    assert!([REFUSED, USAGE].contains(&restore.code) && !restore.stderr.contains("using"));
}

#[test]
fn render_shows_an_inventory_to_start_from() {
    let folder = Folder::empty();
    let message = folder.call("render --cloud-config").expect_code(USAGE).stderr;
    let (_, inventory) = message.split_once("\n\n").unwrap();
    assert_eq!(inventory.lines().count(), 2, "{message}");
    folder.write("hosts.ini", inventory.as_bytes());
    let document = folder.call("render --cloud-config").expect_code(0).stdout;
    assert!(document.starts_with("#cloud-config"), "{document}");
}

#[test]
fn inventory_that_anyone_could_have_created_is_ignored() {
    use std::os::unix::fs::{PermissionsExt as _, chown};
    let folder = folder_with(&["hosts.ini"]);
    std::fs::set_permissions(folder.path(), std::fs::Permissions::from_mode(0o1777)).unwrap();
    folder.call("inventory --graph").expect_code(0);
    // Only root can give a file to another user.
    if chown(folder.path().join("hosts.ini"), Some(12_345), None).is_ok() {
        let output = folder.call("inventory --graph").expect_code(USAGE);
        assert!(output.stderr.starts_with("note: ignoring hosts.ini"), "{output:?}");
    }
}

#[test]
fn option_beats_the_environment() {
    let folder = folder_with(&["staging.ini"]);
    let call =
        |line, name, value| crate::kit::CommandOutput::of(folder.command(line).env(name, value));
    let with_url = |line| call(line, "MESOFORM_URL", "http://127.0.0.1:2");
    with_url("token create a -i staging.ini")
        .expect_text("no credentials for the cluster \"staging\"");
    with_url("token create a").expect_text("note: on the cluster http://127.0.0.1:2");
    with_url("status").expect_code(UNREACHABLE).expect_text("port 2");
    call("status --data-dir none", "MESOFORM_INVENTORY", "staging.ini")
        .expect_text("no cluster on this machine");
}

#[test]
fn deploy_finds_the_file_of_compose() {
    let folder = Folder::empty();
    folder.call("app deploy").expect_code(USAGE).expect_text("no compose.yaml");
    folder.write("compose.yml", b"services:\n  web:\n    image: web\n    prots: [80]\n");
    for line in ["app deploy", "app deploy -f compose.yml -p shop"] {
        folder.call(line).expect_text("prots");
    }
}
