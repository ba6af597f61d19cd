//! One boot document (user data) sets up several agents that are not in the inventory. They report
//! their own names. `mesoform serve` adds them to the inventory, and `up` changes nothing.

use std::time::Duration;

use mesoform_tests::{Rig, eventually};

use crate::boots_from_user_data::has_joined;

const TIMEOUT: Duration = Duration::from_secs(400);

#[test]
fn unknown_agents_join_long() {
    // Not `Rig::with_binary`, since the agents must download the binary.
    let Some(rig) = Rig::new("unknown_agents_join") else { return };
    let _master = rig.host("m1");
    let [a1, a2, a3] = ["a1", "a2", "a3"].map(|name| rig.cloud_host(name));
    let address = format!("{}:8000", rig.operator_address());
    // `serve` accepts HTTP and HTTPS on the same port.
    let cluster = rig.cluster(&format!(
        "[masters]\nm1\n\n[all:vars]\nmesoform_artifact_url=http://{address}/\nmesoform_join_url=https://{address}\n"
    ));
    cluster.up().expect_success();
    let path = cluster.inventory().display().to_string();
    let _server = rig.start_mesoform(&["serve", "-i", &path, "--listen", &address]);
    let render = ["render", "--cloud-config", "--role", "agent", "--count", "2"];
    let document = cluster.run(&render).expect_success().stdout;
    for host in [&a1, &a2] {
        host.write_user_data(&document);
        host.boot();
        eventually("the host has joined", TIMEOUT, || has_joined(host));
    }
    rig.log("two agents have joined that were not in the inventory");
    cluster.create_web("/web", 2).expect_responding(2);
    a3.write_user_data(&document);
    a3.boot();
    eventually("a third host is refused, since the token is for two", TIMEOUT, || {
        a3.run("journalctl -u mesoform-join -o cat").has_output("this token is for 2 hosts")
    });
    assert!(!has_joined(&a3));

    let text = std::fs::read_to_string(cluster.inventory()).unwrap();
    assert!(
        text.ends_with(&format!(
            "\n[agents]\na1 ansible_host={}\na2 ansible_host={}\n",
            a1.address(),
            a2.address()
        )),
        "{text}"
    );
    let changes = cluster.run(&["up", "--output", "json"]).expect_success().changes();
    assert!(changes.is_empty(), "{changes:#?}");
    cluster.expect_healthy();
}
