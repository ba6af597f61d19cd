//! With `mesoform_overlay=yes`, containers on different hosts find each other by name, and reach each other at their
//! own addresses.

use std::collections::BTreeSet;
use std::time::Duration;

use mesoform_tests::{App, Cluster, Host, Rig, definitions, eventually};
use serde_json::{Value, json};

const TIMEOUT: Duration = Duration::from_secs(120);
const FIRST: &str = "/demo/group1/first";
const SECOND: &str = "/demo/group2/second";
/// Prints everything of the overlay network that is in the kernel or in a container engine.
const TRACES: &str = "{ ip link; ip route show table all; iptables-save; docker network ls; podman network ls; } \
    2>/dev/null | grep -e mesoform0 -e mesoform-vxlan -e ' mesoform ' -e '10\\.3[2-9]\\.' -e '10\\.4[0-7]\\.'";

#[test]
fn containers_reach_each_other_long() {
    let Some(guides) = definitions("guides") else { return };
    let Some(rig) = Rig::with_binary("containers_reach_each_other") else { return };
    let _registry = rig.start_registry();
    let hosts = rig.docker_hosts(["h1", "h2"]);
    let cluster = rig.cluster(
        "[masters]\nh1\n\n[agents]\nh1\nh2\n\n\
         [all:vars]\nmesoform_overlay=yes\nmesoform_dns_zone=overlay.local\n",
    );
    cluster.up().expect_success();
    rig.log("the cluster is up");
    let (_, two_groups) = guides.iter().find(|(name, _)| name == "two-groups").unwrap();
    cluster.call_api("POST", "/v2/groups", Some(two_groups)).expect_status(201);

    let servers = containers(&cluster, FIRST, 2, &hosts);
    let clients = containers(&cluster, SECOND, 2, &hosts);
    assert_ne!(servers[0].host.name(), servers[1].host.name());
    servers.iter().for_each(Container::start_server);
    let client = &clients[0];
    let addresses: BTreeSet<&str> = servers.iter().map(|server| &*server.address).collect();
    eventually("the name has both addresses", TIMEOUT, || {
        let found = client.run("nslookup -type=a first.overlay.local");
        addresses.iter().all(|address| found.split_whitespace().any(|word| word == *address))
    });
    servers.iter().for_each(|server| client.expect_reaches(server));
    assert_eq!(client.run("timeout 5 wget -qO- http://first/cgi-bin/peer"), client.address);
    assert_eq!(client.run("cat /sys/class/net/eth0/mtu"), "1450");
    rig.log("the containers reach each other");

    start_app_from_dcos(&cluster, 1, &hosts).iter().for_each(Container::start_server);
    eventually("its VIP answers", TIMEOUT, || {
        client
            .run("timeout 5 wget -qO- http://shopapi.marathon.l4lb.thisdcos.directory/cgi-bin/peer")
            == client.address
    });

    only_peers_are_accepted(&rig, &hosts);
    cluster.down().expect_success();
    hosts.iter().for_each(expect_no_traces);
}

/// An app with a VIP, in a container network without a name.
fn start_app_from_dcos<'a>(
    cluster: &Cluster<'_>,
    count: usize,
    hosts: &'a [Host],
) -> Vec<Container<'a>> {
    let port = json!({ "containerPort": 80, "labels": { "VIP_0": "/shop/api:80" } });
    let definition = json!({
        "id": "/dcos", "cmd": "sleep 9999", "instances": count, "cpus": 0.01, "mem": 16, "backoffSeconds": 0,
        "networks": [{ "mode": "container" }], "container": { "docker": { "image": "debian:12" }, "portMappings": [port] },
    });
    cluster.call_api("POST", "/v2/apps", Some(&definition.to_string())).expect_status(201);
    containers(cluster, "/dcos", count, hosts)
}

/// The operator's machine is in the hosts' network, but not in the cluster.
fn only_peers_are_accepted(rig: &Rig, [host, peer]: &[Host; 2]) {
    // A VXLAN packet with a frame of a protocol for experiments, which the interface counts as dropped.
    let packet = r"\x08\0\0\0\0\x0c\x80\0\xff\xff\xff\xff\xff\xff\x02\0\0\0\0\x01\x88\xb5payload";
    let send = format!("printf '{packet}' >/dev/udp/{}/4789", host.address());
    let dropped = || {
        let count = host.run("cat /sys/class/net/mesoform-vxlan/statistics/rx_dropped");
        count.expect_success().text().parse::<u32>().unwrap()
    };
    let before = dropped();
    for _ in 0..3 {
        rig.run("bash", &["-c", &send]).expect_success();
    }
    peer.run(&format!("bash -c \"{send}\"")).expect_success();
    eventually("the peer's packet arrives", TIMEOUT, || dropped() > before);
    assert_eq!(dropped(), before + 1, "only the peer's packet reaches the interface");
}

#[track_caller]
fn expect_no_traces(host: &Host) {
    assert_eq!(host.run(TRACES).text(), "", "{}", host.name());
    // The packet filter would drop this datagram. Without it, the closed port refuses the second one.
    let refused = "bash -c 'exec 3>/dev/udp/127.0.0.1/4789; echo >&3; echo >&3'";
    host.run(refused).expect_output("Connection refused");
}

#[test]
fn overlay_survives_changes_long() {
    let Some(rig) = Rig::with_binary("overlay_survives_changes") else { return };
    let _registry = rig.start_registry();
    let master = rig.host("m1");
    let hosts = [rig.docker_host("docker"), rig.podman_host("podman"), rig.docker_host("added")];
    for host in &hosts {
        host.boot();
    }
    let [docker, podman, added] = &hosts;
    let inventory = |agents: &str, overlay: &str| {
        rig.cluster(&format!(
            "[masters]\nm1\n\n[agents]\n{agents}\n\n[all:vars]\nmesoform_overlay={overlay}\n"
        ))
    };
    let agents = "docker\npodman mesoform_docker=yes \
        mesoform_docker_registries=\"{'mirrors': ['http://10.77.0.1:5000']}\"";
    let cluster = inventory(agents, "no");
    cluster.up().expect_success();
    let one_per_host = |id: &str| {
        let mut definition = App::web_in_container(id, 2);
        definition["constraints"] = json!([["hostname", "UNIQUE"]]);
        let hostname = json!({ "key": "hostname", "value": format!("{}.weave.local", &id[1..]) });
        definition["container"]["docker"]["parameters"] = json!([hostname]);
        cluster.call_api("POST", "/v2/apps", Some(&definition.to_string())).expect_status(201);
        cluster.app(id)
    };
    let old = one_per_host("/old");
    let old_tasks = old.expect_responding(2);

    let cluster = inventory(agents, "yes");
    podman.run("podman network create --subnet 10.40.0.0/24 shop").expect_success();
    docker
        .run("ip link add other type vxlan id 9 dstport 4789 && ip link set other up")
        .expect_success();
    let refused = cluster.up().expect_output("container network shop (10.40.0.0/24)");
    assert!(!refused.expect_output("UDP port 4789").success());
    podman.run("podman network rm shop").expect_success();
    docker.run("ip link delete other").expect_success();
    cluster.up().expect_success();
    assert_eq!(old.expect_responding(2), old_tasks);
    rig.log("the overlay network is on, and the containers are the same");

    let web = one_per_host("/web");
    let all_reach_each_other = |count: usize| {
        web.expect_responding(count);
        let all = containers(&cluster, "/web", count, &hosts);
        all.iter().for_each(Container::start_server);
        for client in &all {
            all.iter().for_each(|server| client.expect_reaches(server));
            assert_eq!(client.run("cat /sys/class/net/eth0/mtu"), "1450");
            eventually("the name has all addresses", TIMEOUT, || {
                let found = client.run("nslookup -type=a web.weave.local");
                all.iter().all(|server| found.split_whitespace().any(|word| word == server.address))
            });
            let registry =
                format!("timeout 5 wget -qO- http://{}:5000/v2/", rig.operator_address());
            assert_eq!(client.run(&registry), "{}", "the way out");
            master.run(&format!("curl -sf -m 5 http://{}/", client.address)).expect_success();
        }
        all
    };
    let all = all_reach_each_other(2);
    for old in containers(&cluster, "/old", 2, &hosts) {
        for new in &all {
            assert_ne!(old.run(&format!("timeout 5 wget -qO- http://{}/", new.address)), "");
        }
    }
    old.remove();
    rig.log("Docker and Podman reach each other");

    // The rule with which Docker 28 protects a container, and a firewall that has replaced all rules.
    let on_docker = all.iter().find(|container| container.host.name() == "docker").unwrap();
    let protect = format!("-t raw -A PREROUTING -d {} ! -i mesoform0 -j DROP", on_docker.address);
    docker.run(&format!("iptables {protect}")).expect_success();
    podman.run("iptables -F FORWARD && iptables -P FORWARD DROP").expect_success();
    all[0].expect_reaches(&all[1]);
    all[1].expect_reaches(&all[0]);
    docker.run(&format!("iptables {}", protect.replace("-A", "-D"))).expect_success();
    podman.run("iptables -P FORWARD ACCEPT").expect_success();
    docker.run("systemctl restart docker").expect_success();
    eventually("the container is replaced", TIMEOUT, || {
        web.tasks().iter().all(|task| task.id != on_docker.task)
    });
    let all = all_reach_each_other(2);
    rig.log("the network has survived other rules and a restart of Docker");

    let subnets = [docker, podman].map(subnet);
    [docker, podman].iter().for_each(|host| host.service("overlay").stop());
    master.kill();
    all[0].expect_reaches(&all[1]);
    podman.kill();
    podman.boot();
    let on_docker = all.iter().find(|container| container.host.name() == "docker").unwrap();
    let request = format!("curl -sf -m 2 http://{}/", on_docker.address);
    eventually("the network returns without a master", TIMEOUT, || podman.run(&request).success());
    master.boot();
    let cluster = inventory(&format!("added\n{agents}"), "yes");
    cluster.up().expect_success();
    web.scale(3);
    eventually("the instance of the rebooted host is replaced", TIMEOUT, || {
        web.answering().len() == 3
    });
    all_reach_each_other(3);
    assert_eq!([docker, podman].map(subnet), subnets);
    cluster.up().expect_success().expect_output("0 changes");
    rig.log("a rebooted host and a new one are in the network");

    // As after the restore of a backup from before the overlay network.
    let (key, lease) = ("/mesoform/master/overlay", subnet(podman));
    podman.service("overlay").stop();
    cluster.etcdctl(&[&master], &["del", key]).expect_success();
    master.service("master").systemctl("restart").expect_success();
    eventually("other hosts report the lease of the stopped service", TIMEOUT, || {
        cluster.etcdctl(&[&master], &["get", key]).has_output(&lease)
    });
    podman.service("overlay").systemctl("start").expect_success();
    all_reach_each_other(3);

    let route = format!("ip route | grep {}", subnet(added));
    web.scale(2);
    web.expect_responding(2);
    podman.run(&route).expect_success();
    cluster.run(&["down", "-l", "added", "--yes"]).expect_success();
    expect_no_traces(added);
    eventually("the removed host is no peer", TIMEOUT, || !podman.run(&route).success());

    start_app_from_dcos(&cluster, 4, &hosts);
    inventory(agents, "no").up().expect_success();
    eventually("no container runs without its network", TIMEOUT, || {
        cluster.call_api("GET", "/v2/apps/dcos", None).json()["app"]["tasksRunning"] == 0
    });
    cluster.app("/dcos").remove();
    [&master, docker, podman].into_iter().for_each(expect_no_traces);
    web.expect_responding(2);
}

/// The subnet that the service reports.
fn subnet(host: &Host) -> String {
    let status = host.service("overlay").status();
    let subnet = status.strip_prefix("subnet ").and_then(|rest| rest.split(',').next());
    subnet.unwrap_or_else(|| panic!("{status}")).to_owned()
}

struct Container<'a> {
    host: &'a Host,
    task: String,
    /// From `ipAddresses` in the API.
    address: String,
    /// The command line that runs a program in the container.
    exec: String,
}

fn containers<'a>(
    cluster: &Cluster<'_>,
    app: &str,
    count: usize,
    hosts: &'a [Host],
) -> Vec<Container<'a>> {
    let tasks = cluster.app(app).expect_running(count);
    let listed = cluster.call_api("GET", &format!("/v2/apps{app}/tasks"), None);
    let listed: Value = serde_json::from_str(&listed.body).unwrap();
    let container = |task: mesoform_tests::Task| {
        let host = hosts.iter().find(|host| host.name() == task.host).unwrap();
        let mut all = listed["tasks"].as_array().unwrap().iter();
        let found = all.find(|listed| listed["id"] == *task.id).unwrap();
        let address = found["ipAddresses"][0]["ipAddress"].as_str().unwrap().to_owned();
        let engine = if host.name() == "podman" { "podman" } else { "docker" };
        let find = format!(
            "{engine} inspect -f '{{{{.State.Pid}}}}' $({engine} ps -q --filter label=MESOS_TASK_ID={})",
            task.id
        );
        let exec = format!("nsenter -t {} -m -u -n -p -r", host.run(&find).expect_success().text());
        Container { host, task: task.id, address, exec }
    };
    tasks.into_iter().map(container).collect()
}

impl Container<'_> {
    fn run(&self, command: &str) -> String {
        self.host.run(&format!("{} sh <<'END'\ncd /\n{command}\nEND", self.exec)).text().to_owned()
    }

    /// Serves the address of the client, and a file that needs many full packets. If the container already has a
    /// web server, that one serves them.
    fn start_server(&self) {
        self.run(
            "mkdir -p /tmp/www/cgi-bin && cd /tmp/www && head -c 1000000 /dev/zero >large\n\
             printf '#!/bin/sh\\necho\\necho $REMOTE_ADDR | grep -o \"10[0-9.]*\"\\n' >cgi-bin/peer\n\
             chmod +x cgi-bin/peer && httpd -p 80 </dev/null >/dev/null 2>&1",
        );
    }

    #[track_caller]
    fn expect_reaches(&self, server: &Self) {
        let get = |path| format!("timeout 10 wget -qO- http://{}/{path}", server.address);
        let what = format!("{} reaches {} with its own address", self.address, server.address);
        eventually(&what, TIMEOUT / 2, || self.run(&get("cgi-bin/peer")) == self.address);
        assert_eq!(self.run(&format!("{} | wc -c", get("large"))), "1000000");
    }
}
