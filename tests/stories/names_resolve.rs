//! Hosts, containers and an operator's HAProxy find apps by their DNS names.

use std::collections::BTreeSet;
use std::fs;
use std::net::{Ipv4Addr, UdpSocket};
use std::time::Duration;

use hickory_proto::op::{Message, Query, ResponseCode};
use hickory_proto::rr::{Name, RData, Record, RecordType};
use mesoform_tests::{App, Cluster, Host, Rig, User, eventually};
use serde_json::json;

const TIMEOUT: Duration = Duration::from_secs(120);
const INVENTORY: &str = "[masters]\nh1\n\n[agents]\nh1\n";
const SERVICE: &str = "169.254.53.53";
/// The only name that the resolver of the test network knows.
const OUTSIDE: &str = "outside.example";

#[test]
fn names_resolve_long() {
    let Some(rig) = Rig::with_binary("names_resolve") else { return };
    let _registry = rig.start_registry();
    let [host] = rig.docker_hosts(["h1"]);
    let resolver = start_resolver(&rig, &host);
    host.install_resolved_and_haproxy();
    host.run(&format!("resolvectl dns host0 {resolver}")).expect_success();
    let cluster = rig.cluster(INVENTORY);
    cluster.up().expect_success();
    let (web, containers) = start_apps(&cluster, &host, "docker");
    rig.log("the apps run");

    let address = host.address().to_string();
    let resolves = |name: &str| host.run(&format!("getent hosts {name}")).has_output(&address);
    for name in ["web.marathon.mesos", "web.service.consul", "www.weave.local", "leader.mesos"] {
        eventually(&format!("the host resolves {name}"), TIMEOUT, || resolves(name));
    }
    containers.expect_reaching(&["www", "web.marathon.mesos", "web.service.consul", OUTSIDE]);
    haproxy_follows(&host, &web);
    neighbours_are_refused(&rig, &host);

    // A restart keeps the socket, so that no query is refused.
    let socket = || host.run(&format!("ss -Hlune src {SERVICE}:53 | grep -o 'ino:[0-9]*'"));
    let before = socket().expect_success();
    cluster.restart("dns").expect_success();
    assert_eq!(socket().text(), before.text());
    containers.expect_reaching(&["www"]);

    host.service("dns").stop();
    host.run("resolvectl flush-caches").expect_success();
    assert!(resolves(OUTSIDE));
    containers.expect_reaching(&[OUTSIDE]);

    cluster.down().expect_success();
    host.run("ip link; resolvectl; ls /etc/systemd/system").expect_no_output("mesoform");
    assert!(resolves(OUTSIDE));
}

#[test]
fn names_resolve_with_podman_and_without_resolved_long() {
    let Some(rig) = Rig::with_binary("names_resolve_with_podman") else { return };
    let _registry = rig.start_registry();
    let host = rig.podman_host("h1");
    host.boot();
    start_resolver(&rig, &host);
    let cluster = rig.cluster(&format!(
        "{INVENTORY}\n[all:vars]\nmesoform_docker=yes\n\
         mesoform_docker_registries={{'mirrors': ['http://{}:5000']}}\n",
        rig.operator_address()
    ));
    cluster.up().expect_success();
    let (_web, containers) = start_apps(&cluster, &host, "podman");
    containers.expect_reaching(&["www", "web.marathon.mesos", OUTSIDE]);

    // The service answers from its copy of the table.
    host.service("scheduler").stop();
    host.service("dns").stop();
    containers.expect_reaching(&[OUTSIDE]);
    host.service("dns").systemctl("start").expect_success();
    containers.expect_reaching(&["www"]);
}

#[test]
fn port_of_another_dns_server_is_not_taken_long() {
    let Some(rig) = Rig::with_binary("dns_port_is_in_use") else { return };
    let host = rig.host("h1");
    let start_other = || {
        host.run("systemd-run --unit other -p Type=forking busybox httpd -p 0.0.0.0:53")
            .expect_success()
    };
    start_other();
    let cluster = rig.cluster(INVENTORY);
    cluster.up().expect_success();
    let expect_problem = |text: &str| {
        eventually(text, TIMEOUT, || cluster.status().has_output(text));
        cluster.status().expect_problem();
    };
    expect_problem("port 53 of 169.254.53.53 cannot be used for DNS");
    host.run("ip link").expect_no_output("mesoform-dns");

    // After a reboot, the other server may start later than the service.
    host.kill();
    host.boot();
    expect_problem("it was in use before the host booted");
    start_other();

    host.run("systemctl stop other").expect_success();
    cluster.restart("dns").expect_success();
    eventually("the service answers", TIMEOUT, || {
        let lookup = host.run(&format!("busybox nslookup -type=a leader.mesos {SERVICE}"));
        lookup.has_output(&host.address().to_string())
    });
}

#[test]
fn local_cluster_answers_on_loopback_long() {
    let Some(rig) = Rig::new("local_cluster_answers") else { return };
    let user = User::new(&rig);
    let mut cluster = user.start_local_cluster("--data-dir data");
    cluster.expect_up();
    eventually("the leader has a name", TIMEOUT, || {
        rig.run("dig", &["+short", "@127.0.0.1", "-p", "8600", "leader.mesos"]).text()
            == "127.0.0.1"
    });
}

/// Containers on the engine's bridge and on the host's network.
struct Clients<'a> {
    host: &'a Host,
    engine: &'a str,
    /// The host port of an instance of `/web`.
    port: u16,
}

impl Clients<'_> {
    /// Each container reaches the instance under each name.
    #[track_caller]
    fn expect_reaching(&self, names: &[&str]) {
        let Self { host, engine, port } = self;
        let ids = host.run(&format!("{engine} ps -q --filter label=client")).expect_success();
        assert_eq!(ids.text().lines().count(), 2);
        for (id, name) in ids.text().lines().flat_map(|id| names.iter().map(move |name| (id, name)))
        {
            let request = format!("{engine} exec {id} wget -qO- http://{name}:{port}");
            eventually(&request, TIMEOUT, || host.run(&request).has_output("web."));
        }
    }
}

/// Starts `/web`, whose containers have the host name `www`, and two clients without settings for DNS.
fn start_apps<'a>(
    cluster: &'a Cluster<'_>,
    host: &'a Host,
    engine: &'a str,
) -> (App<'a>, Clients<'a>) {
    let mut definition = App::web_in_container("/web", 1);
    definition["container"]["docker"]["parameters"] =
        json!([{ "key": "hostname", "value": "www.weave.local" }]);
    let web = cluster.create_app("/web", &definition);
    let clients = [("/bridged", "BRIDGE"), ("/on-host", "HOST")].map(|(id, network)| {
        let parameters = json!([{ "key": "label", "value": "client=yes" }]);
        let docker = json!({ "image": "debian:12", "network": network, "parameters": parameters });
        cluster.create_app(
            id,
            &json!({ "cmd": "sleep 10000", "container": { "type": "DOCKER", "docker": docker } }),
        )
    });
    for client in clients {
        client.expect_running(1);
    }
    let port = web.expect_responding(1)[0].address.port();
    (web, Clients { host, engine, port })
}

/// With the configuration from the manual, HAProxy sends requests to all instances, also to a new one.
fn haproxy_follows(host: &Host, web: &App<'_>) {
    let page = include_str!("../../docs/apps/discovery.md");
    let config = page.split("```haproxy\n").nth(1).unwrap().split("```").next().unwrap();
    fs::write(host.root().join("etc/haproxy/haproxy.cfg"), config).unwrap();
    host.run("systemd-run --unit proxy haproxy -db -f /etc/haproxy/haproxy.cfg").expect_success();
    for instances in [1, 2] {
        web.scale(instances);
        let tasks = web.expect_responding(instances).into_iter();
        let tasks: BTreeSet<String> = tasks.map(|task| task.id).collect();
        eventually("HAProxy uses all instances", TIMEOUT, || {
            let answers = host.run("curl -s 'http://127.0.0.1:8000/?[1-6]'");
            tasks == answers.text().lines().map(str::to_owned).collect()
        });
    }
}

/// Another machine in the host's network gets no answers, even with a route to the service.
fn neighbours_are_refused(rig: &Rig, host: &Host) {
    rig.run("ip", &["route", "add", SERVICE, "via", &host.address().to_string()]).expect_success();
    let socket = rig.inside(|| UdpSocket::bind("0.0.0.0:0")).unwrap();
    socket.set_read_timeout(Some(TIMEOUT)).unwrap();
    for name in ["leader.mesos", OUTSIDE] {
        let mut query = Message::query();
        query.add_query(Query::query(Name::from_ascii(name).unwrap(), RecordType::A));
        socket.send_to(&query.to_vec().unwrap(), (SERVICE, 53)).unwrap();
        let mut packet = [0; 512];
        let size = socket.recv(&mut packet).unwrap();
        let response = Message::from_vec(&packet[..size]).unwrap();
        assert_eq!(
            (response.metadata.response_code, response.answers.len()),
            (ResponseCode::Refused, 0)
        );
    }
    rig.run("dig", &["+tcp", "+tries=1", &format!("@{SERVICE}"), "leader.mesos"]).expect_code(9);
}

/// Gives the host a resolver on the operator's machine, for which [`OUTSIDE`] is the host's address. It runs until the
/// test ends.
fn start_resolver(rig: &Rig, host: &Host) -> Ipv4Addr {
    let (resolver, address) = (rig.operator_address(), host.address());
    let socket = rig.inside(move || UdpSocket::bind((resolver, 53))).unwrap();
    fs::write(host.root().join("etc/resolv.conf"), format!("nameserver {resolver}\n")).unwrap();
    std::thread::spawn(move || {
        let mut packet = [0; 1500];
        while let Ok((size, client)) = socket.recv_from(&mut packet) {
            let mut response = Message::from_vec(&packet[..size]).unwrap().into_response();
            response.metadata.recursion_available = true;
            let Query { name, query_type, .. } = response.queries[0].clone();
            if name.to_ascii() != format!("{OUTSIDE}.") {
                response.metadata.response_code = ResponseCode::NXDomain;
            } else if query_type == RecordType::A {
                response.add_answer(Record::from_rdata(name, 0, RData::A(address.into())));
            }
            let _ = socket.send_to(&response.to_vec().unwrap(), client);
        }
    });
    resolver
}
