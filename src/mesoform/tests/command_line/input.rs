//! Errors in options, inventories and variables.

use crate::kit::{Folder, REFUSED, UNREACHABLE, USAGE, mesoform};
use mesoform_cluster::OperatorDir;

#[test]
fn invalid_options_exit_with_5() {
    for line in [
        "",
        "--nope",
        "build",
        "up --forks 0",
        "up --timeout 0",
        "up --timeout soon",
        "up --check",
        "up --diff",
        "up --limit h",
        "up -i h, --output yaml",
        "restart -i h,",
        "restart chronos -i h,",
        "inventory --list --graph -i h,",
        "completions tcsh2",
        "status",
        "restart quorum",
        "down --yes",
        "inventory",
        "inventory -i h, --limit h",
        "apply",
    ] {
        let result = mesoform(line).expect_code(USAGE);
        assert_eq!(result.stdout, "", "{line}");
        assert!(!result.stderr.is_empty(), "{line}");
    }
}

#[test]
fn invalid_options_are_reported_as_json() {
    for line in ["up --nope --output json", "status -ojson", "up -i h, --output=json --forks 0"] {
        let result = mesoform(line).expect_code(USAGE);
        let [error] = &result.events()[..] else { unreachable!("{result:?}") };
        assert_eq!((&error["event"], &error["exit"]), (&"error".into(), &5.into()));
        let message = error["message"].as_str().unwrap();
        assert!(!message.is_empty() && !message.contains('\x1b'), "{result:?}");
    }
}

#[test]
fn unusable_key_is_reported_once_with_position() {
    let text = "[masters]\na\n[agents]\nb\nc\n[all:vars]\nansible_private_key_file=/none/such\n";
    for command in ["up", "up --check", "status"] {
        let result = Folder::with_inventory(text)
            .call(&format!("{command} -i hosts.ini"))
            .expect_code(REFUSED);
        let expected = "mesoform: hosts.ini:7:1: the private key /none/such cannot be used: there is no \
                    such file\n";
        assert!(result.stderr.starts_with(expected), "{result:?}");
        assert_eq!(result.stderr.lines().count(), 2, "{result:?}");
    }
}

/// A cluster with an external etcd. No server listens on port 1.
const WITH_ETCD: &str = "[masters]\na zoo_id=1\n[all:vars]\nansible_host=127.0.0.1\nansible_port=1\n\
    mesoform_quorum_endpoints=https://e1:2379,https://e2:2379\nmesoform_quorum_ca_file=none/ca.crt\n\
    mesoform_quorum_cert_file=none/e.crt\nmesoform_quorum_key_file=none/e.key\n";

#[test]
fn missing_etcd_files_are_reported_by_up_but_not_by_status() {
    for command in ["up", "up --check"] {
        let result = Folder::with_inventory(WITH_ETCD)
            .call(&format!("{command} -i hosts.ini"))
            .expect_code(REFUSED);
        for expected in
            ["hosts.ini:7:1: ", "hosts.ini:8:1: ", "hosts.ini:9:1: ", "none/e.key: cannot be"]
        {
            assert!(result.stderr.contains(expected), "{result:?}");
        }
        let note = "hosts.ini:2:3: zoo_id is ignored, since the quorum is the etcd at \
            https://e1:2379, https://e2:2379";
        assert!(result.stderr.contains(note), "{result:?}");
    }
    // `status` does not read the files. It ends because no server listens on the SSH port.
    Folder::with_inventory(WITH_ETCD).call("status -i hosts.ini").expect_code(UNREACHABLE);
}

#[test]
fn quorum_commands_are_refused_with_external_etcd() {
    let folder = Folder::with_inventory(WITH_ETCD);
    let result = folder.call("backup -o quorum.backup -i hosts.ini").expect_code(REFUSED);
    for expected in [
        "the quorum of the cluster \"hosts\" is an external etcd (https://e1:2379, https://e2:2379)",
        "etcdctl snapshot save",
    ] {
        assert!(result.stderr.contains(expected), "{result:?}");
    }
    let result =
        mesoform("up -e mesoform_quorum_endpoints=http://e:1 -e mesoform_quorum_insecure=yes");
    assert!(result.expect_code(REFUSED).stderr.contains("has its own quorum"));
}

#[test]
fn typo_in_connection_variable_causes_notice() {
    let text =
        "[masters]\na ansible_hots=10.0.0.1\n[all:vars]\nansible_port=1\nansible_host=127.0.0.1\n";
    let result =
        Folder::with_inventory(text).call("up --check -i hosts.ini").expect_code(UNREACHABLE);
    let expected = "note: hosts.ini:2:3: mesoform ignores ansible_hots; did you mean ansible_host?";
    assert_eq!(result.stderr.lines().next(), Some(expected), "{result:?}");
}

#[test]
fn host_range_as_pattern_is_an_error() {
    let folder = Folder::with_inventory("[masters]\nnode1\n[agents]\nnode[2:4]\n");
    let result = folder.call("status -i hosts.ini -l node[1:2]").expect_code(REFUSED);
    assert!(result.stderr.contains("write node1,node2"), "{result:?}");
}

const INVALID: &str = "\
[masters]
m1 zoo_id=1
m2 zoo_id=1 mesoform_adress=10.0.0.2
[agents]
m1 ansible_port=ssh
[all:vars]
mesoform_auth=perhaps
mesoform_master_port=8080
";

#[test]
fn all_inventory_errors_are_reported_together() {
    let folder = Folder::with_inventory(INVALID);
    for command in ["up", "up --check", "status", "restart quorum", "down --yes"] {
        let result = folder.call(&format!("{command} -i hosts.ini")).expect_code(REFUSED);
        assert_eq!(result.stdout, "");
        insta::assert_snapshot!("mistakes", result.stderr);
    }
    assert_eq!(folder.names(), ["hosts.ini"]);
}

/// An error in a section must not hide a misspelt group or variable.
#[test]
fn probable_mistakes_are_reported_with_errors() {
    let text = "[masters]\na ansible_hots=h\n[agnets]\nb\n[web:vars]\nx=1\n";
    let result = Folder::with_inventory(text).call("up -i hosts.ini").expect_code(REFUSED);
    for expected in
        ["hosts.ini:2:3: mesoform ignores ansible_hots", "hosts.ini:5", "[agnets] gives"]
    {
        assert!(result.stderr.contains(expected), "{expected}: {result:?}");
    }
}

#[test]
fn inventory_errors_are_reported_as_json() {
    let result =
        Folder::with_inventory(INVALID).call("up -i hosts.ini --output json").expect_code(REFUSED);
    let [error] = &result.events()[..] else { unreachable!("{result:?}") };
    assert_eq!((&error["event"], &error["exit"]), (&"error".into(), &1.into()));
    let message = error["message"].as_str().unwrap();
    assert_eq!(result.stderr, format!("mesoform: {message}\n"));
}

/// An inventory in the style of Mesos playbooks, with errors in its groups and in the cluster.
#[test]
fn inventory_and_cluster_errors_are_reported_together() {
    let folder = Folder::with_inventory(
        "[mesos_masters]\nm1 zoo_id=1 ansible_host=10.0.0.1\nm2 zoo_id=1\n\
         [mesos_slaves]\nm1 ansible_host=10.0.0.9\n\
         [mesos:children]\nmesos_masters\nmesos_slavs\n",
    );
    for command in ["up", "up --check", "status", "restart quorum", "down --yes"] {
        let result = folder.call(&format!("{command} -i hosts.ini")).expect_code(REFUSED);
        let positions = result.stderr.lines().filter(|line| !line.starts_with(' '));
        let positions: Vec<&str> = positions.map(|line| line.split(": ").next().unwrap()).collect();
        let expected_positions = ["mesoform", "hosts.ini:3:4", "hosts.ini:5:4", "hosts.ini:8"];
        assert_eq!(positions, expected_positions, "{result:?}");
        for expected in ["2 voters", "zoo_id=1", "10.0.0.9", "did you mean 'mesos_slaves'?"] {
            assert!(result.stderr.contains(expected), "{expected}: {result:?}");
        }
    }
    assert_eq!(folder.names(), ["hosts.ini"]);
}

#[test]
fn invalid_inventories_are_refused_with_position_or_cause() {
    for (inventory, expected) in [
        ("[masters]\na ansible_host=1.1.1.1\n[agents]\na ansible_host=1.1.1.2\n", "hosts.ini:4"),
        ("[masters]\na\n[agents:children]\nweb\n", "hosts.ini:4"),
        ("[masters]\na\nb\n", "2 voters: a, b"),
        ("[agents]\na\n", "there is no master"),
        ("a\n", "there is no master"),
        ("[masters]\na b=\"c\n", "hosts.ini:2"),
    ] {
        let result =
            Folder::with_inventory(inventory).call("up --check -i hosts.ini").expect_code(REFUSED);
        assert!(result.stderr.starts_with("mesoform: "), "{result:?}");
        assert!(result.stderr.contains(expected), "{expected}: {result:?}");
    }
}

#[test]
fn limit_without_match_is_reported_with_other_errors() {
    let folder = Folder::with_inventory("[masters]\na\n[web]\nw\n");
    for (limit, expected) in [
        ("masteres", "did you mean 'masters'?"),
        ("w", "--limit selects no host of the cluster"),
        ("@none", "file with patterns does not exist"),
    ] {
        let result = folder.call(&format!("up -i hosts.ini -l {limit}")).expect_code(REFUSED);
        assert!(result.stderr.contains(expected), "{result:?}");
    }
    let both = Folder::with_inventory("[masters]\na\nb\n")
        .call("up -i hosts.ini -l masteres")
        .expect_code(REFUSED);
    assert!(both.stderr.contains("2 voters") && both.stderr.contains("masteres"), "{both:?}");
}

#[test]
fn missing_inventory_is_an_error() {
    let empty = tempfile::tempdir().unwrap();
    for (source, expected) in [
        ("none.ini", "the file does not exist"),
        (empty.path().to_str().unwrap(), "the folder contains no inventory"),
    ] {
        let result = mesoform(&format!("status -i {source}")).expect_code(REFUSED);
        assert!(result.stderr.contains(expected), "{result:?}");
    }
}

#[test]
fn cluster_without_credentials_is_not_changed() {
    let folder = Folder::with_inventory("[masters]\na\n");
    for command in ["restart quorum", "down --yes"] {
        let result = folder.call(&format!("{command} -i hosts.ini")).expect_code(REFUSED);
        assert!(result.stderr.contains("`mesoform adopt` gets new ones"), "{result:?}");
    }
    // A first `up` that cannot connect leaves no folder behind, either.
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    std::thread::spawn(move || listener.incoming().for_each(drop));
    let inventory = format!("[masters]\na ansible_host=127.0.0.1 ansible_port={port}\n");
    folder.write("hosts.ini", inventory.as_bytes());
    for command in ["up", "adopt"] {
        folder.call(&format!("{command} -i hosts.ini")).expect_code(UNREACHABLE);
    }
    // The user's cache has the times of the connections.
    assert_eq!(folder.names(), ["cache", "hosts.ini"]);
}

#[test]
fn renamed_inventory_suggests_old_name() {
    let folder = Folder::with_inventory("[masters]\na\n");
    OperatorDir::open_or_create(&folder.path().join(".mesoform/hosts"), "hosts").unwrap();
    std::fs::rename(folder.path().join("hosts.ini"), folder.path().join("new.ini")).unwrap();
    let result = folder.call("down --yes -i new.ini").expect_code(REFUSED);
    let expected =
        "if the inventory was renamed, set mesoform_cluster_name=hosts; otherwise `mesoform adopt`";
    assert!(result.stderr.contains(expected), "{result:?}");
}

#[test]
fn binary_inventory_is_refused() {
    let folder = Folder::with_inventory("");
    folder.write("disk.img", &[0; 4096]);
    let result = folder.call("status -i disk.img").expect_code(REFUSED);
    assert_eq!(result.stderr.lines().count(), 1, "{result:?}");
    assert!(
        result.stderr.contains("disk.img: is a binary file (it contains a NUL byte)"),
        "{result:?}"
    );
}
