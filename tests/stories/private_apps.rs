//! Only the cluster reaches a private app, on current hosts: Docker with ufw on one, Podman with firewalld on another.

use std::fs;
use std::sync::atomic::Ordering;
use std::time::Duration;

use mesoform_tests::{App, Cluster, Host, Rig, Run, eventually, with_background};
use serde_json::{Value, json};

const TIMEOUT: Duration = Duration::from_secs(120);
const FIREWALL: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../playbooks/firewall.yml");
/// The host ports of the apps. Each runs on both hosts.
const WEB: u16 = 31_001;
const DATABASE: u16 = 31_002;
const COMMAND: u16 = 31_003;
/// A container in the host's network listens there, and its definition does not say so.
const UNDECLARED: u16 = 31_999;
const PRIVATE: [u16; 3] = [DATABASE, COMMAND, UNDECLARED];

struct Site<'a> {
    cluster: Cluster<'a>,
    hosts: [Host; 2],
    stranger: Host,
}

#[test]
fn private_apps() {
    let Some(rig) = Rig::with_binary("private_apps") else { return };
    let _registry = rig.start_registry();
    let site = Site::start(&rig);
    let (cluster, [docker, podman]) = (&site.cluster, &site.hosts);
    site.expect_private();
    let through_balancer = |name| {
        let host = format!("-H 'Host: {name}.example.test' http://{}", docker.address());
        site.stranger.run(&format!("curl -sm 9 -o /dev/null -w '%{{http_code}}' {host}")).stdout
    };
    eventually("the balancer serves the web app", TIMEOUT, || through_balancer("web") == "200");
    assert_eq!(through_balancer("db"), "404");
    let show = |app| cluster.run(&["app", "show", app]).expect_success();
    show("db")
        .expect_output("private: the cluster's hosts")
        .expect_output(&format!("{}:{DATABASE}", podman.address()));
    show("web").expect_output("everyone who reaches");
    rig.log("a stranger reaches only the web app");

    for host in &site.hosts {
        let names = format!(
            "timeout 9 wget -qO- http://$HOST:{DATABASE} h1:{COMMAND} h2:{COMMAND} db.marathon.mesos"
        );
        in_web(host, &names).expect_success();
        in_web(host, "grep -c CERTIFICATE $MESOFORM_CA_FILE").expect_success();
    }
    let api = "curl -sS --cacert $MESOFORM_CA_FILE https://marathon.mesos:8080/ping && cd ~ && test $PWD = $MESOS_SANDBOX";
    cluster.run(&["app", "exec", "command", "--", "sh", "-c", api]).expect_success();
    cluster.run(&["doctor"]).expect_success().expect_output("closed to this machine");
    rig.log("names work in tasks");

    let tasks = cluster.app("/db").expect_running(2);
    for (label, is_open) in [("true", true), ("false", false)] {
        let labels = json!({ "MESOFORM_EXPOSE": label, "MESOFORM_OPEN_HOST_PORTS": "true", "MESOFORM_MIN_RUN_SECONDS": "0" });
        let body = json!({ "labels": labels }).to_string();
        cluster.call_api("PUT", "/v2/apps/db?force=true", Some(&body)).expect_status(200);
        let ports = if is_open { vec![WEB, DATABASE] } else { vec![WEB] };
        eventually("the label takes effect", TIMEOUT, || {
            site.open_ports() == [ports.clone(), ports.clone()]
        });
    }
    assert_eq!(cluster.app("/db").expect_running(2), tasks);
    docker.run("ufw reload").expect_success();
    podman.run("firewall-cmd --reload").expect_success();
    assert!(site.open_ports().concat().iter().all(|port| *port == WEB));
    rig.log("a label opens and closes the ports of running instances; a reload opens none");

    cluster.down().expect_success();
    for host in &site.hosts {
        host.run("nft list tables").expect_success().expect_no_output("mesoform");
    }
}

#[test]
fn private_apps_stay_private_through_faults_long() {
    let Some(rig) = Rig::with_binary("private_apps_stay_private") else { return };
    let _registry = rig.start_registry();
    let site = Site::start(&rig);
    let (cluster, [docker, podman]) = (&site.cluster, &site.hosts);
    site.expect_private();

    docker
        .run("ufw delete allow in on mesoform0 && ufw delete allow 31000:32000/tcp")
        .expect_success();
    let cure = "ufw allow in on mesoform0";
    cluster
        .run(&["doctor"])
        .expect_problem()
        .expect_output("host ports of their own host")
        .expect_output(cure);
    docker.run(cure).expect_success();
    cluster.run(&["doctor"]).expect_success();
    docker.run("ufw allow 31000:32000/tcp").expect_success();
    rig.log("doctor finds a path that only containers lack");

    let probe = |stopped: &std::sync::atomic::AtomicBool| {
        let attempt = |host: &Host, port| format!("curl -sm 0.05 http://{}:{port}", host.address());
        let attempts =
            [DATABASE, COMMAND].map(|port| [attempt(docker, port), attempt(podman, port)]).concat();
        while !stopped.load(Ordering::Relaxed) {
            let answers =
                site.stranger.run(&format!("for _ in 1 2 3; do {}; done", attempts.join(" & ")));
            assert_eq!(answers.stdout, "");
        }
    };
    with_background(probe, || {
        for app in ["db", "command"] {
            cluster.run(&["app", "restart", app]).expect_success();
        }
        rig.log("new tasks are private from their start");
        podman.kill();
        podman.boot();
        site.expect_reachable_inside();
        rig.log("they are private after a reboot");

        docker
            .run("systemctl stop mesoform-scheduler mesoform-master mesoform-quorum")
            .expect_success();
        for host in &site.hosts {
            host.run("systemctl restart mesoform-agent").expect_success();
        }
        site.expect_reachable_inside();
        cluster.up().expect_success();
        rig.log("without the control plane, the hosts still reach each other");
        podman
            .run("nft flush ruleset; firewall-cmd --reload; podman network reload --all")
            .expect_success();
        site.expect_reachable_inside();
    });

    rig.log("the rules outlast those of everyone else");

    let trusted = format!("mesoform_trusted_networks={}", site.stranger.address());
    cluster.run(&["up", "-e", &trusted]).expect_success();
    eventually("a trusted network is served", TIMEOUT, || site.open_ports()[0].len() == 4);
    rig.log("a trusted network is served");
    // Otherwise, `down` waits for instances that have no other host.
    for app in ["web", "db", "command", "undeclared"] {
        cluster.run(&["app", "scale", app, "1"]).expect_success();
    }
    cluster.run(&["down", "-l", "h2", "--yes"]).expect_success();
    let database = format!("curl -sm 1 http://{}:{DATABASE}", docker.address());
    eventually("a removed host is a stranger", TIMEOUT, || {
        docker.run(&database).success() && !podman.run(&database).success()
    });
}

#[test]
fn services_of_the_host_change_under_running_tasks_long() {
    let Some(rig) = Rig::with_binary("services_of_the_host_change") else { return };
    let _registry = rig.start_registry();
    let hosts = ["h1", "h2"].map(|name| rig.current_docker_host(name, &["systemd-resolved"]));
    for host in &hosts {
        host.boot();
        host.run("ln -sf /run/systemd/resolve/stub-resolv.conf /etc/resolv.conf").expect_success();
    }
    // firewalld is installed, and stopped.
    let cluster =
        rig.cluster("[masters]\nh1\n[agents]\nh1\nh2\n[all:vars]\nmesoform_overlay=yes\n");
    cluster.up().expect_success();
    let mut web = App::web_in_container("/web", 2);
    web["constraints"] = json!([["hostname", "UNIQUE"]]);
    cluster.create_app("/web", &web).expect_responding(2);

    let pod = json!({
        "id": "/pod", "networks": [{ "mode": "container/bridge" }],
        "containers": [{ "name": "main", "resources": { "cpus": 0.1, "mem": 32 }, "exec": { "command": { "shell": "sleep 9999" } } }],
    });
    fs::write(rig.dir().join("pod.json"), pod.to_string()).unwrap();
    cluster.run(&["app", "deploy", "pod.json"]).expect_success();
    for host in &hosts {
        host.run("resolvectl domain host0 corp.example").expect_success();
        eventually("resolved replaces its file", TIMEOUT, || {
            host.run("grep corp /etc/resolv.conf").success()
        });
    }
    let resolve = ["app", "exec", "pod", "--", "getent", "hosts", "web.marathon.mesos"];
    eventually("the command in the pod resolves names", TIMEOUT, || {
        cluster.run(&resolve).success()
    });
    rig.log("a command keeps its name servers");

    // Docker then leaves its bridge in no zone, as when firewalld is slow at boot.
    let [h1, h2] = &hosts;
    let ports =
        format!("--add-rich-rule 'rule family=ipv4 source address={} accept'", h1.address());
    h2.run(&format!("firewall-offline-cmd {ports} && systemctl start firewalld")).expect_success();
    eventually("the overlay service trusts the subnet", TIMEOUT, || {
        h2.run("firewall-cmd --zone=trusted --list-sources").has_output("/24")
    });
    eventually("doctor finds no problem", TIMEOUT, || cluster.run(&["doctor"]).success());
    h2.run("systemctl restart docker").expect_success();
}

impl<'a> Site<'a> {
    fn start(rig: &'a Rig) -> Self {
        let hosts =
            [rig.current_docker_host("h1", &[]), rig.current_podman_host("h2", &["firewalld"])];
        let stranger = rig.unbooted_host("stranger");
        stranger.add_ipv6_address();
        hosts.iter().for_each(Host::power_on);
        stranger.boot();
        let [docker, podman] = &hosts;
        for host in &hosts {
            eventually("the host has booted", TIMEOUT, || host.ssh("admin", "true").success());
        }
        // The firewalls let strangers use the ports of tasks, so only the cluster's own rules can close them.
        docker
            .run("ufw allow 22/tcp && ufw allow 31000:32000/tcp && ufw --force enable")
            .expect_success();
        let open = "firewall-cmd --add-port 31000-32000/tcp && firewall-cmd --runtime-to-permanent";
        eventually("firewalld answers", TIMEOUT, || podman.run(open).success());

        rig.mesoform(&["init", "admin@h1", "admin@h2", "--domain", "example.test"])
            .expect_success();
        let inventory = fs::read_to_string(rig.dir().join("hosts.ini")).unwrap();
        let cluster = rig.cluster(&inventory);
        let operator =
            json!({ "client_networks": ["10.77.0.1/32"], "cluster_networks": ["10.77.0.64/26"] })
                .to_string();
        cluster.run(&["play", FIREWALL, "-e", &operator]).expect_success();
        // A machine that joins by itself reaches all ports, and a stranger does not.
        stranger
            .run("ip address add 10.77.0.70/24 dev $(ip -o route get 10.77.0.1 | cut -d ' ' -f 3)")
            .expect_success();
        for host in &hosts {
            host.run("systemd-run --unit listener busybox httpd -f -p 5056").expect_success();
            let reaches = |source: &str| {
                stranger
                    .run(&format!("curl -sm 2 --interface {source} {}:5056", host.address()))
                    .success()
            };
            eventually("`cluster_networks` reach the host", TIMEOUT, || reaches("10.77.0.70"));
            assert!(!reaches(&stranger.address().to_string()));
            host.run("systemctl stop listener").expect_success();
        }
        cluster.up().expect_success().expect_output(&format!("http://{}:80", docker.address()));
        rig.log("the cluster is up");

        let container = |id, port: u16| {
            let mut app = App::web_in_container(id, 2);
            app["container"]["portMappings"][0]["hostPort"] = json!(port);
            app["container"]["docker"]["parameters"] =
                json!([{ "key": "label", "value": format!("app={id}") }]);
            app
        };
        let mut web = container("/web", WEB);
        web["labels"] = json!({ "MESOFORM_EXPOSE": "true" });
        let mut command = App::web("/command", 2);
        (command["portDefinitions"], command["requirePorts"]) =
            (json!([{ "port": COMMAND }]), json!(true));
        let undeclared = json!({
            "id": "/undeclared", "instances": 2, "cpus": 0.1, "mem": 32, "portDefinitions": [],
            "cmd": format!("echo data | exec serve {UNDECLARED}"),
            "container": { "type": "DOCKER", "docker": { "image": "example/webapp:v1" } },
        });
        let on_both_hosts = |mut app: Value| {
            app["constraints"] = json!([["hostname", "UNIQUE"]]);
            app["upgradeStrategy"] =
                json!({ "minimumHealthCapacity": 0, "maximumOverCapacity": 0 });
            app["labels"]["MESOFORM_MIN_RUN_SECONDS"] = json!("0");
            // With the inventory from `init`, public apps need this label. It must open no private one.
            app["labels"]["MESOFORM_OPEN_HOST_PORTS"] = json!("true");
            app
        };
        let apps = [web, container("/db", DATABASE), command, undeclared].map(on_both_hosts);
        fs::write(rig.dir().join("apps.json"), json!(apps).to_string()).unwrap();
        cluster
            .run(&["app", "deploy", "apps.json"])
            .expect_success()
            .expect_output("MESOFORM_EXPOSE=true gives it one");
        rig.log("the apps run");
        Self { cluster, hosts, stranger }
    }

    fn expect_private(&self) {
        self.expect_reachable_inside();
        eventually("only the web app is open", TIMEOUT, || self.open_ports() == [[WEB], [WEB]]);
        // Commands listen on both versions of IP, and Docker's proxy does so, too.
        let [docker, podman] = &self.hosts;
        let by_ipv6 = |from: &Host, to: &Host, port| {
            from.run(&format!("curl -sm 2 'http://[{}]:{port}'", to.ipv6_address())).success()
        };
        assert!(by_ipv6(&self.stranger, docker, WEB));
        for (from, to, port) in
            [(podman, docker, DATABASE), (podman, docker, COMMAND), (docker, podman, COMMAND)]
        {
            assert_eq!(
                [by_ipv6(from, to, port), by_ipv6(&self.stranger, to, port)],
                [true, false],
                "{port}"
            );
        }
    }

    /// The web app reaches each private app on each host.
    fn expect_reachable_inside(&self) {
        let urls = self
            .hosts
            .iter()
            .flat_map(|host| PRIVATE.map(|port| format!("http://{}:{port}", host.address())));
        let command = format!("timeout 5 wget -qO- {}", Vec::from_iter(urls).join(" "));
        for host in &self.hosts {
            let what = format!("the web app on {} reaches the private apps", host.name());
            eventually(&what, TIMEOUT, || in_web(host, &command).success());
        }
    }

    /// The ports of each host that answer the stranger.
    fn open_ports(&self) -> [Vec<u16>; 2] {
        self.hosts.each_ref().map(|host| {
            let attempt = |port| {
                format!("curl -sm 2 -o /dev/null {}:{port} && echo {port} &\n", host.address())
            };
            let script: String = PRIVATE.iter().chain(&[WEB]).map(attempt).collect();
            let open = self.stranger.run(&(script + "wait"));
            let mut ports: Vec<u16> =
                open.text().lines().map(|port| port.parse().unwrap()).collect();
            ports.sort_unstable();
            ports
        })
    }
}

fn in_web(host: &Host, command: &str) -> Run {
    let engine = if host.name() == "h1" { "docker" } else { "podman" };
    host.run(&format!("{engine} exec $({engine} ps -qf label=app=/web) sh -c '{command}'"))
}
