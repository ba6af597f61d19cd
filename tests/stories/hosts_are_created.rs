//! `up` creates the hosts of a cluster at a simulated cloud provider. If `up` is killed meanwhile,
//! the next `up` continues with the same hosts. `up` also sets reinstalled hosts up again, and
//! `down --destroy` deletes all created hosts. After errors of the provider's API, `up` repeats its
//! requests; if a machine fails, `up --replace-failed` creates another one. `up` replaces one-time
//! host keys, and refuses a machine that has reported a wrong key. A cluster can also contain hosts
//! that the provider did not create.

use std::time::Duration;

use mesoform_tests::clouds::{ApiFault, Hetzner, Metal, Prism};
use mesoform_tests::{App, Cluster, Host, Rig, Task, eventually};
use serde_json::{Value, json};

const LIMIT: Duration = Duration::from_secs(100);
const PORT: u16 = 4010;
const PRISM_PORT: u16 = 4011;
/// A host key that none of the hosts has.
const WRONG_KEY: &str =
    "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAILIG2T/B0l0gaqj3puu510tu9N1OkQ4znY3LYuEm5zCF";

#[test]
fn hosts_are_created_long() {
    let Some(rig) = Rig::with_binary("hosts_are_created") else { return };
    let hosts = ["m1", "m2", "m3"].map(|name| rig.cloud_host(name));
    let metal = Metal::of_rig(&rig, PORT, &hosts);
    // Checks all requests and responses against the provider's OpenAPI document.
    let prism = Prism::of_rig(&rig, PRISM_PORT, &metal.url(), "metal/openapi3.yaml");
    let (url, metadata_url, project) = (prism.url(), metal.url(), Metal::PROJECT);
    // The last host has no metadata service, so it gets a one-time host key.
    let cluster_with = |agents: &str| {
        let inventory = format!(
            "[masters]\nm[1:3]\nm3 mesoform_metal_metadata_url=none\n\n[agents]\n{agents}\n\n[all:vars]\n\
             mesoform_provider=metal\nmesoform_metal_url={url}\nmesoform_metal_metadata_url={metadata_url}\n\
             mesoform_metal_project={project}\nmesoform_metal_plan=c3.small.x86\nmesoform_metal_os=debian_12\n\
             mesoform_metal_token_file=token\n"
        );
        rig.cluster_at_provider(Metal::TOKEN, &inventory)
    };
    let cluster = cluster_with("m[1:3]");
    let check = cluster.check().expect_success();
    check.expect_output("m1: create a machine at Equinix Metal: c3.small.x86 with debian_12 in any, 0.75 USD an hour");
    assert!(metal.hostnames().is_empty());

    let inventory = cluster.inventory().display().to_string();
    let mut killed = rig.start_mesoform(&["up", "-i", &inventory]);
    eventually("the machines are ordered", LIMIT, || metal.hostnames().len() == 3);
    killed.kill_without_children();
    rig.log("the first run was killed");
    cluster.up().expect_success().expect_no_output(Metal::TOKEN);
    assert_eq!(metal.hostnames(), ["m1", "m2", "m3"]);
    rig.log("the cluster is up");
    let has_one_time_key = |host| metal.order(host)["userdata"].to_string().contains("PRIVATE KEY");
    assert_eq!(["m1", "m2", "m3"].map(has_one_time_key), [false, false, true]);
    for host in &hosts {
        expect_keys(&rig, &cluster, host, &metal.order(host.name())["userdata"]);
    }

    let web = cluster.create_web("/web", 3);
    let tasks = web.expect_responding(3);
    cluster.up().expect_success().expect_output("0 changes");
    cluster.expect_healthy();
    rig.log("a second run has changed nothing");
    quorum_restarts(&cluster, &hosts, &web, &tasks);
    rig.log("the quorum has restarted");
    // m2 reports its new host key, and m3 has its one-time key again.
    for host in &hosts[1..] {
        host_is_reinstalled(&cluster, host);
        expect_keys(&rig, &cluster, host, &metal.order(host.name())["userdata"]);
        web.expect_responding(3);
        rig.log(&format!("{} was reinstalled", host.name()));
    }
    cluster.up().expect_success().expect_output("0 changes");

    let check = cluster_with("m[1:4]").check().expect_success();
    check
        .expect_output("m4: create a machine at Equinix Metal")
        .expect_output("1 machine would be created, and ")
        .expect_output(" on 3 hosts; nothing was changed");
    assert_eq!(metal.hostnames().len(), 3);
    // Writes the inventory without m4 again.
    let cluster = cluster_with("m[1:3]");
    rig.log("existing hosts are compared while a machine is missing");

    cluster.run(&["down", "--destroy"]).expect_refused().expect_output("m1: delete machine");
    assert_eq!(metal.hostnames().len(), 3);
    cluster.run(&["down", "--destroy", "--yes"]).expect_success();
    assert!(metal.hostnames().is_empty() && !hosts.iter().any(|host| host.has_power()));
}

/// Checks that the host's SSH host key is not the one from its user-data, and that mesoform accepts
/// no other host key. Only the operator's key can log in.
fn expect_keys(rig: &Rig, cluster: &Cluster<'_>, host: &Host, user_data: &Value) {
    let name = host.name();
    let without_comment =
        |line: &str| line.split_whitespace().take(2).collect::<Vec<_>>().join(" ");
    let key = host.run("ssh-keygen -y -f /etc/ssh/ssh_host_ed25519_key").expect_success();
    let key = without_comment(key.text());
    assert!(!user_data.as_str().unwrap().contains(&key), "{name} has its one-time key");
    let machines = cluster.run(&["hosts", "list", "--output", "json"]).expect_success().events();
    let machine = machines.iter().find(|machine| machine["host"] == name).unwrap();
    assert_eq!(machine["host_keys"], json!([key]), "{name}");

    let authorized = host.run("cat /root/.ssh/authorized_keys").expect_success();
    let authorized: Vec<String> = authorized.text().lines().map(without_comment).collect();
    let operator = std::fs::read_to_string(rig.key().with_extension("pub")).unwrap();
    assert_eq!(authorized, [without_comment(&operator)], "{name}");
}

/// Restarts the quorum (the key-value store), although only the provider knows the addresses of the
/// hosts. `tasks` are the instances of `web`.
fn quorum_restarts(cluster: &Cluster<'_>, hosts: &[Host], web: &App<'_>, tasks: &[Task]) {
    let ready_times = || hosts.iter().map(|host| host.service("quorum").ready_at());
    let before: Vec<_> = ready_times().collect();
    let prober = web.probe(tasks);
    let restart = cluster.restart("quorum").expect_success();
    restart.expect_output("the quorum was restarted on 3 hosts").expect_no_output(Metal::TOKEN);
    for ((host, before), after) in hosts.iter().zip(before).zip(ready_times()) {
        let name = host.name();
        assert!(after > before, "the quorum of {name} was ready at {before:?}, then at {after:?}");
        assert_eq!(host.service("quorum").state(), "active", "{name}");
    }
    prober.expect_all_answered();
    assert_eq!(web.expect_responding(3), tasks);
}

/// The host names a volume, or the scheduler does if the host cannot be reached.
fn volumes_prevent_the_erasure(cluster: &Cluster<'_>, host: &Host) {
    let definition = serde_json::json!({
        "cmd": "sleep 10000", "constraints": [["hostname", "IS", host.name()]],
        "container": { "type": "MESOS", "volumes": [{ "containerPath": "data", "persistent": { "size": 8 } }] },
    });
    let database = cluster.create_app(&format!("/db-{}", host.name()), &definition);
    database.expect_running(1);
    database.remove();
    let refused =
        |action: &str| cluster.run(&["hosts", action, host.name(), "--yes"]).expect_refused();
    refused("reinstall").expect_output("the persistent volume data of /db");
    host.run("systemctl stop 'ssh.*'").expect_success();
    refused("delete").expect_output("the volume data of /db");
}

/// The host loses all its data, and the next `up` sets it up.
fn host_is_reinstalled(cluster: &Cluster<'_>, host: &Host) {
    let name = host.name();
    host.run("touch /var/lib/old-installation").expect_success();
    cluster.run(&["hosts", "reinstall", name]).expect_refused().expect_output("lose all data");
    volumes_prevent_the_erasure(cluster, host);
    let reinstalled =
        cluster.run(&["hosts", "reinstall", name, "--yes", "--delete-volumes"]).expect_success();
    reinstalled.expect_output(&format!("{name} is being installed"));
    let up = cluster.up().expect_success();
    up.expect_output("the cluster \"cloud\" is running").expect_no_output(Metal::TOKEN);
    host.run("ls /var/lib/old-installation").expect_code(2);
    for service in ["quorum", "master", "scheduler", "agent"] {
        assert_eq!(host.service(service).state(), "active", "{service} on {name}");
    }
    cluster.expect_healthy().expect_output("agents: 3 of 3");
}

#[test]
fn hosts_are_created_despite_errors_long() {
    let Some(rig) = Rig::with_binary("hosts_are_created_despite_errors") else { return };
    let host = rig.cloud_host("m1");
    let metal = Metal::of_rig(&rig, PORT, std::slice::from_ref(&host));
    let (url, project) = (metal.url(), Metal::PROJECT);
    let cluster = rig.cluster_at_provider(
        Metal::TOKEN,
        &format!(
            "[masters]\nm1\n\n[agents]\nm1\n\n[all:vars]\nmesoform_provider=metal\nmesoform_metal_url={url}\n\
             mesoform_metal_metadata_url={url}\nmesoform_metal_project={project}\nmesoform_metal_plan=c3.small.x86\n\
             mesoform_metal_os=debian_12\nmesoform_metal_token_file=token\n"
        ),
    );
    metal.return_nulls();
    metal.inject("GET", ApiFault::RateLimit);
    metal.inject("GET", ApiFault::BadGateway);
    metal.fail_next();
    cluster.up().expect_problem().expect_output("Provision failed: no disk");
    rig.log("the failed machine was reported");

    metal.inject("POST", ApiFault::LostResponse);
    metal.replace_next_reported_key(WRONG_KEY);
    let up = cluster.run(&["up", "--replace-failed"]).expect_unreachable();
    up.expect_output("was lost")
        .expect_output("the provider's labels record a different host key")
        .expect_output("these machines exist and cost money: m1;")
        .expect_no_output(Metal::TOKEN);
    assert_eq!(metal.hostnames(), ["m1"]);
    let log = host.run("journalctl -u ssh -o cat").expect_output("Server listening");
    log.expect_no_output("Accepted");
    rig.log("the wrong host key was refused");

    cluster.run(&["hosts", "reinstall", "m1", "--yes"]).expect_success();
    cluster.up().expect_success().expect_no_output(Metal::TOKEN);
    cluster.create_web("/web", 1).expect_responding(1);
    cluster.up().expect_success().expect_output("0 changes");
}

#[test]
fn hosts_are_created_at_hetzner() {
    let Some(rig) = Rig::with_binary("hosts_are_created_at_hetzner") else { return };
    let hosts = ["m1", "agents-1"].map(|name| rig.cloud_host(name));
    // The cluster also has a host that is not a machine of the provider.
    let existing = rig.host("h1");
    let hetzner = Hetzner::of_rig(&rig, PORT, &hosts);
    let prism = Prism::of_rig(&rig, PRISM_PORT, &hetzner.url(), "hetzner/hcloud.json");
    let cluster = rig.cluster_at_provider(
        Hetzner::TOKEN,
        &format!(
            "[masters]\nm1\n\n[agents]\nm1\nh1 ansible_host={}\n\n[agents:vars]\nmesoform_count=1\n\n\
             [all:vars]\nmesoform_provider=hetzner\n\
             mesoform_hetzner_url={}\nmesoform_hetzner_type=cx23\nmesoform_hetzner_location=fsn1\n\
             mesoform_hetzner_image=debian-12\nmesoform_hetzner_token_file=token\n",
            existing.address(),
            prism.url()
        ),
    );
    cluster.up().expect_success().expect_no_output(Hetzner::TOKEN);
    assert_eq!(hetzner.names(), ["cloud-agents-1", "cloud-m1"]);
    for host in &hosts {
        let order = hetzner.order(&format!("cloud-{}", host.name()));
        expect_keys(&rig, &cluster, host, &order["user_data"]);
    }
    cluster.expect_healthy().expect_output("agents: 3 of 3");
    cluster.create_web("/web", 3).expect_responding(3);
    cluster.up().expect_success().expect_output("0 changes");
    let shown = cluster.run(&["down", "--destroy"]).expect_refused();
    shown.expect_output("m1: delete machine").expect_output("h1: remove the services");
    cluster.run(&["down", "--destroy", "--yes"]).expect_success();
    assert!(hetzner.names().is_empty() && !hosts.iter().any(|host| host.has_power()));
    assert_eq!(existing.service("agent").state(), "inactive", "only its services are removed");
}
