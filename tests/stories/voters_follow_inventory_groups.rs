//! The inventory of a running cluster gets the group `[zookeeper]` of another playbook. This group
//! selects the voters (the servers of the key-value store), so `up` asks for confirmation before it
//! moves the voters to other hosts, also with `--limit`.

use mesoform_tests::Rig;

use crate::quorum_grows_and_shrinks::expect_voters;

const ROLES: &str = "[masters]\nh1\n\n[agents]\nh1\nh2\nh3\n";

#[test]
fn voters_follow_inventory_groups_only_on_request_long() {
    let Some(rig) = Rig::with_binary("voters_follow_inventory_groups_only_on_request") else {
        return;
    };
    let hosts = rig.hosts(["h1", "h2", "h3"]);
    let with_group = |voters: &str| rig.cluster(&format!("{ROLES}\n[zookeeper]\n{voters}\n"));
    rig.cluster(ROLES).up().expect_success();
    rig.log("the cluster runs with one voter");

    // `--limit` selects only the new voter's host, which does not know the current voters.
    let output = with_group("h3").run(&["up", "--limit", "h3", "--yes"]).expect_refused();
    output.expect_output("none of the current voters (h1) is a voter in the inventory");
    let three = with_group("h1\nh2\nh3");
    let question = "the quorum runs on h1, and the groups of the inventory move it to h1, h2, h3";
    for args in [&["up"][..], &["up", "--limit", "h2"]] {
        let output = three.run(args).expect_refused().expect_output(question);
        output.expect_output("use --yes to confirm");
    }
    three.check().expect_success().expect_output(question);
    expect_voters(&three, &hosts[0], "h1");
    rig.log("nothing moved without an answer");

    three.run(&["up", "--yes"]).expect_success();
    expect_voters(&three, &hosts[0], "h1 h2 h3");
    three.up().expect_success().expect_output("0 changes").expect_no_output(question);
}
