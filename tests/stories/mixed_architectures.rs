//! A cluster with x86_64 and aarch64 hosts needs no additional steps.

use mesoform_tests::{App, Rig};
use serde_json::json;

#[test]
fn mixed_architectures_long() {
    let Some(rig) = Rig::new("mixed_architectures") else { return };
    let _others = rig.hosts(["h1", "h2"]);
    let arm = rig.aarch64_host("arm");
    let took = arm.boot();
    assert_eq!(arm.run("uname -m").text(), "aarch64");
    rig.log(&format!("the emulated host answered after {:.1} s", took.as_secs_f32()));

    let cluster = rig.cluster("[masters]\nh[1:2]\narm\n\n[agents]\nh[1:2]\narm\n");
    let up = cluster.up().expect_success();
    rig.log(&format!("up took {:.1} s", up.took.as_secs_f32()));
    cluster.expect_healthy().expect_output("agents: 3 of 3").expect_output("aarch64");
    let voters = cluster.etcdctl(&[&arm], &["member", "list"]).expect_success();
    assert_eq!(voters.stdout.matches("started").count(), 3, "{voters}");

    // An app that runs only on aarch64. Each agent reports its architecture as an attribute.
    let mut web = App::web("/web", 1);
    web["constraints"] = json!([["arch", "CLUSTER", "aarch64"]]);
    cluster.call_api("POST", "/v2/apps", Some(&web.to_string())).expect_status(201);
    let tasks = cluster.app("/web").expect_responding(1);
    assert_eq!(tasks[0].host, "arm");
    rig.log("an instance runs on the aarch64 host");
    cluster.up().expect_success().expect_output("0 changes on 3 hosts");
    cluster.expect_healthy();
}
