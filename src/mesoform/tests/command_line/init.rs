use crate::kit::{Folder, REFUSED, USAGE};

#[test]
fn first_inventory_is_written_once() {
    let folder = Folder::empty();
    let line = "init root@192.0.2.11 root@192.0.2.12:2222,root@B.example.com --domain Example.com";
    let output = folder.call(line).expect_code(0);
    let inventory = folder.read("hosts.ini");
    insta::assert_snapshot!(format!("{}\n{inventory}", output.stdout));
    assert_eq!(folder.read(".mesoform/.gitignore"), "*\n");
    folder.call("render --cloud-config").expect_code(0);

    assert!(folder.call("init other").expect_code(REFUSED).stderr.contains("hosts.ini exists"));
    assert_eq!(folder.read("hosts.ini"), inventory);
}

#[test]
fn all_mistakes_are_named_before_anything_is_written() {
    let folder = Folder::empty();
    let output = folder
        .call("init hosts.ini a a 192.0.2.300 --domain https://example.com")
        .expect_code(USAGE);
    assert_eq!(output.stderr.lines().count(), 4, "{output:?}");
    assert_eq!(folder.names(), [""; 0]);
}

#[test]
fn named_cluster_keeps_its_keys_out_of_git_in_a_clone() {
    let folder = Folder::empty();
    folder.call("init 127.0.0.2 --name shop.eu").expect_code(USAGE);
    folder.call("init 127.0.0.2 --name shop").expect_code(0);
    std::fs::remove_dir_all(folder.path().join(".mesoform")).unwrap();
    folder.write(".git/HEAD", b"");
    folder.write("out/.gitignore", b"other");
    let binaries = Folder::with_binaries("");
    let line = "render --cloud-config -o out -e mesoform_artifact_url=http://127.0.0.1:1/ -e mesoform_join_url=https://127.0.0.1:1";
    for _ in 0..2 {
        crate::kit::CommandOutput::of(folder.command(line).env("MESOFORM_DIST", binaries.path()))
            .expect_code(0);
    }
    assert_eq!(folder.read(".mesoform/shop/.gitignore"), "*\n");
    assert_eq!(folder.read("out/.gitignore"), "other\n/node1.yaml\n");
}
