//! A binary that cannot read the stored data is refused before any change. The story writes data in
//! format 99, as a later version would.

use std::time::Duration;

use mesoform_tests::{Rig, eventually};

const RECORD: &str = "/mesoform/scheduler/groups/later";
const LATER: &str = r#"{"format":99}"#;
const VERSIONS: &str = "ls /opt/mesoform/versions; readlink /opt/mesoform/bin/*";

#[test]
fn downgrade_is_refused_long() {
    let Some(rig) = Rig::with_binary("downgrade_is_refused") else { return };
    let h1 = rig.host("h1");
    let cluster = rig.cluster("[mesos_masters]\nh1\n\n[mesos_slaves]\nh1\n");
    cluster.up().expect_success();
    let versions = h1.run(VERSIONS).stdout;
    let etcdctl = |args: &[&str]| cluster.etcdctl(&[&h1], args).expect_success();

    let granted = etcdctl(&["lease", "grant", "600"]).stdout;
    etcdctl(&["put", "/locks/a", "x", "--lease", granted.split(' ').nth(1).unwrap()]);
    cluster.run(&["backup", "-o", "usable.backup"]).expect_success();
    etcdctl(&["put", RECORD, LATER]);
    cluster.run(&["backup", "-o", "later.backup"]).expect_success();
    let images = "/var/lib/mesoform/agent/images.json";
    h1.run(&format!("echo '{LATER}' >{images}")).expect_success();

    let refused = cluster.upgrade().expect_refused().expect_output("nothing was changed");
    let refused = refused.expect_output(&format!("the record {RECORD} is in format 99"));
    println!("{}", refused.expect_output(&format!("{images} is in format 99")));
    assert_eq!(h1.run(VERSIONS).stdout, versions);
    h1.run(&format!("rm {images}")).expect_success();

    let restore = |file| cluster.run(&["restore", file, "--overwrite", "--yes"]);
    restore("later.backup").expect_refused().expect_output("in the backup, the record");

    // The error of a scheduler that finds the record has a priority in the journal.
    h1.run("systemctl restart --no-block mesoform-scheduler").expect_success();
    eventually("the journal has the error", Duration::from_secs(60), || {
        h1.run("journalctl -u mesoform-scheduler -p warning").text().contains("format 99")
    });

    let restored = restore("usable.backup").expect_success();
    println!("{}", restored.expect_output("their keys are deleted (1: /locks/a)"));
}
