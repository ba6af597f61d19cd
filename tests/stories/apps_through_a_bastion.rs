//! An operator manages apps with `mesoform app`, while firewalls close one way to the cluster after
//! the other.

use std::time::Duration;

use mesoform_tests::{Request, Rig, eventually};
use serde_json::json;

use crate::voters::leading_host;

const TIMEOUT: Duration = Duration::from_secs(180);
const GROUPS: &str = "[mesos_masters]\nh[1:3]\n\n[mesos_slaves]\nh[1:3]\n";

#[test]
fn apps_through_a_bastion_long() {
    let Some(rig) = Rig::with_binary("apps_through_a_bastion") else { return };
    let [h1, h2, h3, bastion] = rig.hosts(["h1", "h2", "h3", "bastion"]);
    let hosts = [h1, h2, h3];
    let cluster = rig.cluster(GROUPS);
    let up = cluster.up().expect_success();
    let printed = up.stdout.lines().find_map(|line| line.strip_prefix("Start a first app:"));
    let words: Vec<&str> = printed.unwrap().split_whitespace().skip(1).collect();
    rig.mesoform(&words).expect_success().expect_output("2 of 2 instances healthy");
    let shown = cluster.run(&["app", "show", "hello", "-o", "json"]).expect_success();
    let instance = shown.events()[0]["instances"][0].clone();
    let host = hosts.iter().find(|host| instance["host"] == host.name()).unwrap();
    let url = format!("http://{}:{}/", host.address(), instance["ports"][0]);
    let greeting = rig.http(&Request::get(&url)).expect_status(200).body;
    assert!(greeting.contains(instance["id"].as_str().unwrap()), "{greeting}");

    hosts.iter().for_each(|host| host.block_port(8080));
    let list = cluster.run(&["app", "list"]).expect_success().expect_output("2/2");
    rig.log(&format!("only SSH reaches the hosts: the list took {:?}", list.took));

    hosts.iter().for_each(|host| host.block_port(22));
    let config = format!(
        "Host {0}\n  ProxyJump none\nHost *\n  ProxyJump {0}\n  User root\n  IdentityFile {1}\n  \
         UserKnownHostsFile {2}\n",
        bastion.address(),
        rig.key().display(),
        rig.known_hosts().display()
    );
    let config_file = rig.dir().join("ssh_config");
    std::fs::write(&config_file, config).unwrap();
    let arguments = format!("ansible_ssh_common_args='-F {}'", config_file.display());
    let cluster = rig.cluster(&format!("{GROUPS}\n[all:vars]\n{arguments}"));
    let scale = cluster.run(&["app", "scale", "hello", "3"]);
    scale.expect_success().expect_output("3 of 3 instances healthy");
    rig.log("only the bastion reaches the hosts");

    let forbid = "echo 'DisableForwarding yes' >>/etc/ssh/sshd_config && systemctl restart ssh";
    hosts.iter().for_each(|host| drop(host.run(forbid).expect_success()));
    let file = rig.dir().join("broken.json").display().to_string();
    let checks = json!([{ "protocol": "TCP" }]);
    let cmd = "echo no such database >&2; exit 3";
    let broken =
        json!({ "id": "hello", "cmd": cmd, "cpus": 0.1, "instances": 3, "healthChecks": checks });
    std::fs::write(&file, broken.to_string()).unwrap();
    let failed = cluster.run(&["app", "deploy", &file]).expect_problem();
    failed.expect_output("exited with status 3").expect_output("| no such database");
    cluster.run(&["app", "rollback", "hello"]).expect_success().expect_output("3 of 3");
    rig.log("sshd forwards no connections");

    // The app starts only after its leader, and the host that the command talks to, have failed.
    let leader = leading_host(&cluster, &hosts, "leading_scheduler");
    let check = json!({ "protocol": "COMMAND", "command": { "value": "test -e /tmp/go" }, "intervalSeconds": 1, "delaySeconds": 0 });
    let slow = json!({ "id": "slow", "cmd": "sleep 1000", "cpus": 0.1, "healthChecks": [check] });
    std::fs::write(&file, slow.to_string()).unwrap();
    let inventory = cluster.inventory().display().to_string();
    let deploy = rig.start_mesoform(&["app", "deploy", &file, "-i", &inventory]);
    eventually("the command waits", TIMEOUT, || deploy.stderr().contains("0 of 1"));
    for host in [leader, &hosts[0]] {
        host.service("scheduler").stop();
    }
    hosts.iter().for_each(|host| drop(host.run("touch /tmp/go").expect_success()));
    deploy.wait(TIMEOUT).expect_success().expect_output("/slow is running");
}
