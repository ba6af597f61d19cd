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
