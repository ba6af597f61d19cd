//! A boot document (user data) sets up an agent, which joins a running cluster through a master.
//! Another machine with a copy of the document is refused, and the master logs this.

use std::time::Duration;

use mesoform_tests::{Rig, eventually};

use crate::boots_from_user_data::has_joined;

const TIMEOUT: Duration = Duration::from_secs(400);

#[test]
fn agents_join_through_masters_long() {
    // Not `Rig::with_binary`, since the agents must download the binary.
    let Some(rig) = Rig::new("agents_join_through_masters") else { return };
    let master = rig.host("m1");
    let [agent, copy] = ["a1", "a2"].map(|name| rig.cloud_host(name));
    let address = format!("{}:8000", rig.operator_address());
    let cluster = rig.cluster(&format!(
        "[masters]\nm1\n\n[agents]\na1\n\n[all:vars]\nmesoform_artifact_url=http://{address}/\n"
    ));
    cluster.run(&["up", "--limit", "m1"]).expect_success();
    let inventory = cluster.inventory().display().to_string();
    let _server = rig.start_mesoform(&["serve", "-i", &inventory, "--listen", &address]);
    let render = ["render", "--cloud-config", "--host", "a1", "--enrol-at", "masters"];
    let document = cluster.run(&render).expect_success().stdout;
    agent.write_user_data(&document);
    agent.boot();
    eventually("the agent has joined", TIMEOUT, || has_joined(&agent));
    rig.log("the agent has joined");
    cluster.expect_healthy();
    cluster.create_web("/web", 1).expect_responding(1);
    let changes = cluster.run(&["up", "--output", "json"]).expect_success().changes();
    assert!(!changes.contains_key("a1"), "{changes:#?}");

    copy.write_user_data(&document);
    copy.boot();
    let refused = "journalctl -u mesoform-master -o cat | grep 'this token was used on'";
    eventually("the copy is refused", TIMEOUT, || master.run(refused).success());
    assert!(!copy.run("ls /etc/mesoform/pki/agent.crt").success());
    let log = "journalctl -u mesoform-join -o cat";
    eventually("the log of the copied host contains the reason", TIMEOUT, || {
        copy.run(log).has_output("this token was used on")
    });
    // The log must not contain a token. All tokens have this prefix.
    assert!(!copy.run(log).has_output("mesoform-join-1"));
}
