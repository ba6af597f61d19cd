//! Machines with boot documents (user data) start in any order. They download the binary, join with
//! their tokens, and form a cluster without any login by the operator.

use std::time::Duration;

use mesoform_tests::{Host, Rig, eventually};

/// cloud-init needs a while on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(400);

#[test]
fn boots_from_user_data() {
    let Some(rig) = Rig::new("boots_from_user_data") else { return };
    let hosts = ["h1", "h2", "h3"].map(|name| rig.cloud_host(name));
    let address = format!("{}:8000", rig.operator_address());
    // `serve` accepts HTTP and HTTPS on the same port.
    let cluster = rig.cluster(&format!(
        "[masters]\nh[1:3]\n\n[agents]\nh[1:3]\n\n[all:vars]\nmesoform_artifact_url=http://{address}/\n\
         mesoform_join_url=https://{address}\n"
    ));
    let documents = rig.dir().join("documents");
    let render = ["render", "--cloud-config", "-o", &documents.display().to_string()];
    cluster.run(&render).expect_success().expect_output("valid once and until");
    for host in &hosts {
        let document = documents.join(format!("{}.yaml", host.name()));
        host.write_user_data(&std::fs::read_to_string(document).unwrap());
    }
    // Disables logins, so that everything comes from the documents.
    for host in &hosts {
        std::fs::remove_file(host.root().join("root/.ssh/authorized_keys")).unwrap();
    }

    let [h1, h2, h3] = &hosts;
    h3.boot();
    eventually("cloud-init is done with the last host", TIMEOUT, || is_document_applied(h3));
    rig.log("one host has booted, and no server is running");
    assert!(!has_joined(h3));
    let inventory = cluster.inventory().display().to_string();
    let server = rig.start_mesoform(&["serve", "-i", &inventory, "--listen", &address]);
    eventually("the first host has joined", TIMEOUT, || has_joined(h3));
    h1.boot();
    eventually("the second host has joined", TIMEOUT, || has_joined(h1));
    rig.log("two hosts have joined; the quorum waits for the third");
    h2.boot();
    eventually("all hosts have joined", TIMEOUT, || has_joined(h2));
    let leads = || cluster.call_api("GET", "/v2/leader", None).status == 200;
    eventually("a scheduler leads", TIMEOUT, leads);
    cluster.create_web("/web", 3).expect_responding(3);
    rig.log("the cluster runs an app");
    drop(server);

    for host in &hosts {
        assert!(!has_token(host), "{}", host.name());
        host.kill();
    }
    for host in &hosts {
        host.boot();
    }
    cluster.app("/web").expect_responding(3);
    rig.log("all hosts have booted again");
}

/// Whether cloud-init has applied the document without errors.
fn is_document_applied(host: &Host) -> bool {
    let status = host.run("cloud-init status");
    assert!(
        !status.has_output("error"),
        "{status}\n{}",
        host.run("cat /var/log/cloud-init-output.log")
    );
    status.has_output("done")
}

/// Whether the host has the certificate of its agent, and its join unit has finished and removed itself.
pub fn has_joined(host: &Host) -> bool {
    let has_certificate = "test -e /etc/mesoform/pki/agent.crt";
    let unit_removed = "test ! -e /etc/systemd/system/mesoform-join.service";
    host.run(&format!("{has_certificate} && {unit_removed}")).success()
}

/// Whether a token is left outside of the provider's user data. Tokens begin with `mesoform-join-1`.
fn has_token(host: &Host) -> bool {
    let search = "grep -rlI mesoform-join-1 /etc /var/lib/mesoform /run/systemd /opt/mesoform/bin; \
                  journalctl -o cat | grep mesoform-join-1";
    !host.run(search).text().is_empty()
}
