//! The inventory contains no hosts. Machines boot at different times, with one cloud-config for masters and one for
//! agents, and form a cluster. `mesoform serve` adds each host that joins to the inventory.

use std::time::Duration;

use mesoform_tests::{Host, Rig, eventually};

use crate::boots_from_user_data::has_joined;

const TIMEOUT: Duration = Duration::from_secs(400);

#[test]
fn unknown_masters_join_long() {
    // Not `Rig::with_binary`, since the hosts must download the binary.
    let Some(rig) = Rig::new("unknown_masters_join") else { return };
    let address = format!("{}:8000", rig.operator_address());
    // There are no hosts yet, so the inventory has no addresses. `serve` accepts HTTP and HTTPS on the same port.
    let cluster = rig.cluster(&format!(
        "[all:vars]\nmesoform_artifact_url=http://{address}/\nmesoform_join_url=https://{address}\n"
    ));
    let path = cluster.inventory().display().to_string();
    let render = ["render", "--cloud-config", "--count", "3", "--role"];
    let [masters, agents] = ["master,agent", "agent"]
        .map(|role| cluster.run(&[&render[..], &[role]].concat()).expect_success().stdout);
    let serve = || rig.start_mesoform(&["serve", "-i", &path, "--listen", &address]);
    let server = serve();

    let [n1, n2, n3, a1] = ["n1", "n2", "n3", "a1"].map(|name| rig.cloud_host(name));
    for (host, document) in [(&n1, &masters), (&n2, &masters), (&n3, &masters), (&a1, &agents)] {
        host.write_user_data(document);
    }
    n2.boot();
    eventually("the first host waits for the others", TIMEOUT, || {
        is_waiting(&n2, "1 of 3 masters")
    });
    a1.boot();
    eventually("an agent waits for masters", TIMEOUT, || {
        is_waiting(&a1, "masters of the cluster have not joined yet")
    });
    rig.log("two hosts wait, and run no services");
    assert!(!n2.run("systemctl is-active mesoform-quorum").success());
    // n2 remains one of the joined masters after a restart of the server and its own power failure.
    drop(server);
    n2.kill();
    n2.boot();
    let _server = serve();
    n3.boot();
    eventually("the second host waits", TIMEOUT, || {
        is_waiting(&n3, "2 of 3 masters have joined (n2, n3)")
    });
    n1.boot();
    for host in [&n1, &n2, &n3, &a1] {
        eventually("all hosts have joined", TIMEOUT, || has_joined(host));
    }
    rig.log("all hosts have joined");
    let leads = || cluster.call_api("GET", "/v2/leader", None).status == 200;
    eventually("a scheduler leads", TIMEOUT, leads);
    cluster.create_web("/web", 4).expect_responding(4);
    rig.log("the cluster runs an app");

    let changes = cluster.run(&["up", "--output", "json"]).expect_success().changes();
    assert!(changes.is_empty(), "{changes:#?}");
    cluster.expect_healthy();
}

fn is_waiting(host: &Host, text: &str) -> bool {
    host.run("journalctl -b -u mesoform-join -o cat").has_output(text)
}
