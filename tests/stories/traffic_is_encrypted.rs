//! With `mesoform_overlay=encrypted`, a marker in the traffic of apps never appears on the wire.

use mesoform_tests::{App, Cluster, Host, Rig, Task, Wire, eventually, with_background};
use serde_json::{Value, json};
use std::sync::atomic::Ordering;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(180);
const MARKER: &str = "confidential-marker";
const SETTINGS: &str = "[all:vars]\nmesoform_domain=apps.test\nmesoform_expose=labelled\n\
    mesoform_host_ports=cluster\nmesoform_safeguards=yes\n";
const BLOCK: &str = "nft 'add table inet block; add chain inet block in { type filter hook input priority 0; }; \
    add rule inet block in udp dport 5059 drop'";
const SHOW_CLIENT: &str = r"#!/bin/sh\necho; echo $REMOTE_ADDR";
const OWN_PORTS: [u16; 2] = [5432, 8125];
const UNBLOCK: &str = "nft delete table inet block";
const ALLOW_PLAIN: [&str; 3] = ["up", "--allow", "disable-encryption"];

fn cluster<'a>(rig: &'a Rig, hosts: &str, overlay: &str) -> Cluster<'a> {
    rig.cluster(&format!("{hosts}\n{SETTINGS}mesoform_overlay={overlay}\n"))
}

/// Starts a public web server on `host`. Its page needs many full packets, and ends with the marker.
fn serve(cluster: &Cluster<'_>, mut app: Value, listen: &str, host: &Host) -> Task {
    app["cmd"] = json!(format!(
        "mkdir -p w/cgi-bin; (seq 9999; echo {MARKER}) >w/index.html; printf '{SHOW_CLIENT}' >w/cgi-bin/client; chmod +x w/cgi-bin/*; exec busybox httpd -f -h w -p {listen}"
    ));
    app["constraints"] = json!([["hostname", "IS", host.name()]]);
    app["labels"]["MESOFORM_EXPOSE"] = json!("true");
    cluster.call_api("POST", "/v2/apps", Some(&app.to_string())).expect_status(201);
    cluster.app(app["id"].as_str().unwrap()).expect_running(1).remove(0)
}

/// A container with a service port and a published port outside the usual ranges.
fn with_own_ports(id: &str, [service, published]: [u16; 2]) -> Value {
    let mut app = App::web_in_container(id, 1);
    app["labels"] = json!({ "HAPROXY_GROUP": "external", "HAPROXY_0_PORT": service.to_string() });
    app["container"]["docker"]["parameters"] =
        json!([{ "key": "publish", "value": format!("{published}:80") }]);
    app
}

fn get(target: impl std::fmt::Display) -> String {
    format!("curl -sf -m 5 -A {MARKER} {target}")
}

fn through_balancer(app: &str) -> String {
    get(format!("-H Host:{app}.apps.test 127.0.0.1"))
}

/// Runs a program of the host in the network of its only container.
fn in_container(command: &str) -> String {
    format!("nsenter -n -t $(docker inspect -f '{{{{.State.Pid}}}}' $(docker ps -q)) {command}")
}

/// The requests from `client` to a container and a command on `server`, on each kind of path.
struct Paths<'a> {
    client: &'a Host,
    requests: Vec<String>,
    wire: Wire,
}

impl<'a> Paths<'a> {
    fn start(
        rig: &Rig,
        cluster: &Cluster<'_>,
        [client, server]: &'a [Host; 2],
        address: &str,
    ) -> Self {
        serve(cluster, App::web_in_container("/client", 1), "80", client);
        let container = serve(cluster, with_own_ports("/container", OWN_PORTS), "80", server);
        let command = serve(cluster, App::web("/command", 1), &format!("{address}:$PORT0"), server);
        let state = cluster.call_api("GET", "/v2/apps/container/tasks", None).json();
        let own = get(state["tasks"][0]["ipAddresses"][0]["ipAddress"].as_str().unwrap());
        let mut requests = vec![in_container(&own), own, through_balancer("command")];
        // Containers have only IPv4.
        if !address.contains(':') {
            requests.push(through_balancer("container"));
            requests.extend(OWN_PORTS.map(|port| get(format!("{address}:{port}"))));
            requests.extend([container, command].map(|task| in_container(&get(task.address))));
        }
        Self { client, requests, wire: rig.watch_wire(MARKER) }
    }

    #[track_caller]
    fn expect(&self, is_plain: bool) {
        for request in &self.requests {
            eventually(request, TIMEOUT / 3, || self.client.run(request).has_output(MARKER));
            assert_eq!(
                self.wire.take_count() > 0,
                is_plain,
                "is the marker on the wire? {request}"
            );
        }
    }
}

/// The clients already wait when the ports open.
fn expect_new_ports_never_plain(cluster: &Cluster<'_>, [client, server]: &[Host; 2], wire: &Wire) {
    let ports = [3306, 6379];
    for port in ports {
        let request = get(format!("{}:{port}", server.address()));
        client
            .run(&format!("systemd-run sh -c 'until {request} >/run/{port}; do sleep 0.05; done'"))
            .expect_success();
    }
    serve(cluster, with_own_ports("/late", ports), "80", server);
    for port in ports {
        eventually("the client has its answer", TIMEOUT, || {
            client.run(&format!("tail /run/{port}")).has_output(MARKER)
        });
    }
    assert_eq!(wire.take_count(), 0);
}

#[test]
fn up_points_to_encryption_at_public_addresses_long() {
    const HINT: &str = "at public addresses (h2); mesoform_overlay=encrypted protects it";
    let Some(rig) = &Rig::with_binary("hint_at_encryption") else { return };
    let hosts @ [h1, h2] = &rig.hosts(["h1", "h2"]);
    hosts.iter().for_each(Host::install_wireguard);
    h1.run("ip route add 203.0.113.0/24 dev host0").expect_success();
    h2.run("ip address add 203.0.113.12/24 dev host0").expect_success();
    for (address, overlay, has_hint) in [
        ("203.0.113.12", "yes", true),
        ("203.0.113.12", "no", true),
        ("203.0.113.12", "encrypted", false),
        ("10.77.0.12", "yes", false),
    ] {
        let hosts = format!("[masters]\nh1\n[agents]\nh2 mesoform_address={address}");
        let checked = cluster(rig, &hosts, overlay).run(&["up", "--check"]);
        assert_eq!(checked.has_output(HINT), has_hint, "{address}, {overlay}: {}", checked.text());
        checked.expect_output("would");
    }
}

#[test]
fn running_cluster_switches_to_wireguard_and_back() {
    let Some(rig) = &Rig::with_binary("traffic_is_encrypted") else { return };
    let (_registry, hosts @ [h1, h2]) = (rig.start_registry(), &rig.docker_hosts(["h1", "h2"]));
    let with =
        |overlay| cluster(rig, "[masters]\nh1\n[balancers]\nh1\nh2\n[agents]\nh1\nh2", overlay);
    let cluster = with("yes");
    cluster.up().expect_success();
    let paths = Paths::start(rig, &cluster, hosts, &h2.address().to_string());
    let tasks =
        || ["/client", "/container", "/command"].map(|id| cluster.app(id).tasks().remove(0));
    let before = tasks();
    paths.expect(true);

    let from_outside =
        |task: &Task| rig.run("curl", &["-sf", "-m", "1", &task.address.to_string()]).success();
    assert!(!before[1..].iter().any(from_outside), "the host ports are closed");
    cluster.app("/container").expect_unlocked();
    let mut labels = with_own_ports("/container", OWN_PORTS)["labels"].take();
    for name in ["MESOFORM_EXPOSE", "MESOFORM_OPEN_HOST_PORTS"] {
        labels[name] = json!("true");
    }
    cluster.app("/container").update(&json!({ "labels": labels }));
    eventually("the label opens them", TIMEOUT, || from_outside(&before[1]));

    if !h2.run("unshare --net ip link add test type wireguard").success() {
        with("encrypted").up().expect_refused().expect_output("has no WireGuard");
    }
    hosts.iter().for_each(Host::install_wireguard);
    h2.run(BLOCK).expect_success();
    with("encrypted")
        .up()
        .expect_refused()
        .expect_output("UDP port 5059 for WireGuard gets no packets from h1");
    h2.run(UNBLOCK).expect_success();
    cluster.create_app("/udp", &json!({ "cmd": "true", "instances": 0, "portDefinitions": [{ "port": 0, "protocol": "udp" }] }));
    let send = format!(
        "exec >/dev/udp/{}/31999; while sleep 0.1; do echo datagram-marker; done",
        h2.address()
    );
    h1.run(&format!("systemd-run bash -c '{send}'")).expect_success();
    let datagrams = rig.watch_wire("datagram-marker");
    eventually("a flow of UDP is plain", TIMEOUT, || datagrams.take_count() > 0);
    let (address, port) = (h2.address(), 31998);
    h2.run(&format!("systemd-run systemd-socket-activate --listen {port} --accept --inetd cat"))
        .expect_success();
    h1.run(&format!(
        "systemd-run -u old -p Restart=always bash -c 'exec cat </dev/tcp/{address}/{port}'"
    ))
    .expect_success();
    let balancer = h1.service("balancer").pid();
    cluster.up().expect_success().expect_output("the UDP host ports of /udp only");
    assert_ne!(h1.service("balancer").pid(), balancer);
    rig.log("the cluster has switched");
    datagrams.take_count();
    paths.expect(false);
    assert!(!h1.run("ip link show mesoform-vxlan").success());
    for task in &before[1..] {
        let request = get(format!("{}/cgi-bin/client", task.address));
        for request in [in_container(&request), request] {
            h1.run(&request).expect_output(&h1.address().to_string());
        }
    }
    cluster.status().expect_output(&format!("h2:{port} are from before the switch"));
    h1.run("systemctl restart old").expect_success();
    eventually("the warning ends", TIMEOUT, || !cluster.status().has_output("before the switch"));
    h1.run("ip link delete mesoform-wg").expect_success();
    paths.expect(false);
    assert_eq!(datagrams.take_count(), 0);
    expect_new_ports_never_plain(&cluster, hosts, &paths.wire);

    with("yes").up().expect_refused().expect_output("--allow disable-encryption");
    cluster.run(&ALLOW_PLAIN).expect_success();
    eventually("no tunnel is left", TIMEOUT, || {
        hosts.iter().all(|it| !it.run("ip route; iptables -S").has_output("mesoform-wg"))
    });
    paths.expect(true);
    with("encrypted").up().expect_success();
    paths.expect(false);
    assert_eq!(tasks(), before);
}

#[test]
fn hosts_with_firewalls_switch_one_by_one_long() {
    for is_ipv6 in [false, true] {
        let Some(rig) = &Rig::with_binary("encryption_with_firewalls") else { return };
        let _registry = rig.start_registry();
        let hosts =
            &[rig.current_docker_host("h1", &["firewalld"]), rig.current_podman_host("h2", &[])];
        for host in hosts {
            host.boot();
            host.install_wireguard();
        }
        hosts[1].run("ufw allow 22,5432/tcp && ufw --force enable").expect_success();
        let (prefix, server) =
            if is_ipv6 { ("fd77::", "[fd77::12]") } else { ("10.77.0.", "10.77.0.12") };
        let inventory = format!(
            "[masters]\nh1\n[balancers]\nh1\nh2\n[agents]\nh1 mesoform_address={prefix}11\nh2 mesoform_address={prefix}12"
        );
        let with = |overlay| cluster(rig, &inventory, overlay);
        let cluster = with("yes");
        cluster
            .run(&[
                "play",
                concat!(env!("CARGO_MANIFEST_DIR"), "/../playbooks/firewall.yml"),
                "-e",
                r#"{"client_networks": ["10.77.0.1"]}"#,
            ])
            .expect_success();
        cluster.up().expect_success();
        let paths = Paths::start(rig, &cluster, hosts, server);
        paths.expect(true);
        with("encrypted").run(&["up", "--limit", "h2"]).expect_success();
        paths.expect(true);
        cluster.status().expect_output("its traffic with h1 is not yet encrypted");
        cluster.up().expect_success();
        paths.expect(false);
        hosts[1].run("iptables -I INPUT -p icmp -j DROP; iptables -I INPUT -i mesoform-wg -p tcp --dport 22 -j DROP").expect_success();
        cluster.run(&["doctor"]).expect_no_output("5059");
        hosts[1].run("iptables -D INPUT 1").expect_success();
        with("yes").run(&[&ALLOW_PLAIN[..], &["--limit", "h1"]].concat()).expect_success();
        paths.expect(false);
        cluster.down().expect_success();
        for host in hosts {
            host.run("ip route show table all; iptables-save; ip6tables-save")
                .expect_no_output("mesoform-wg");
        }
    }
}

/// Its health check has the marker, too.
fn checked_app() -> Value {
    let mut app = App::web("/web", 1);
    app["healthChecks"] = json!([{ "protocol": "HTTP", "path": format!("/?{MARKER}"), "intervalSeconds": 3, "timeoutSeconds": 2, "maxConsecutiveFailures": 3 }]);
    app
}

#[test]
fn no_fault_leads_to_plain_text_long() {
    let Some(rig) = &Rig::with_binary("encryption_with_faults") else { return };
    let hosts @ [master, front, back] = &rig.hosts(["master", "front", "back"]);
    hosts.iter().for_each(Host::install_wireguard);
    let (cluster, wire) = (
        cluster(rig, "[masters]\nmaster\n[balancers]\nfront\n[agents]\nback", "encrypted"),
        rig.watch_wire(MARKER),
    );
    cluster.up().expect_success();
    serve(&cluster, checked_app(), "$PORT0", back);
    let url = format!("{}/?{MARKER}", front.address());
    let is_served = || {
        rig.run(
            "curl",
            &["-sf", "-m", "2", "--rate", "10/s", "-H", "Host: web.apps.test", &url, &url],
        )
        .has_output(MARKER)
    };
    let after = |what: &str| {
        let took = eventually(what, TIMEOUT, is_served);
        assert_eq!(wire.take_count(), 0, "{what}");
        rig.log(&format!("served {took:.1?} after {what}"));
    };
    let peers = || front.run("wg show mesoform-wg peers | sort").text().to_owned();
    let faults = || {
        after("the start");
        hosts.iter().for_each(|it| _ = it.run("nft flush ruleset").expect_success());
        after("a flush of all firewalls");
        front.service("overlay").stop();
        after("the stop of the service");
        front.run("nft flush ruleset").expect_success();
        assert!(!is_served(), "the receiver refuses plain text");

        let keys = peers();
        master.kill();
        front.kill();
        front.boot();
        after("a reboot without masters");
        master.boot();
        back.kill();
        back.boot();
        after("a reboot of the app's host");
        assert_eq!(peers(), keys);

        back.reinstall();
        back.install_wireguard();
        cluster.up().expect_success();
        after("a reinstallation");
        assert!(peers() != keys && peers().lines().count() == 2);
        let key = back
            .run("find /var/lib/mesoform/overlay/wireguard.key -perm 600 | xargs cut -d ' ' -f 2")
            .text()
            .to_owned();
        assert_eq!(key.len(), 64);
        master.run(&format!("grep -rl {key} /var/lib/mesoform /etc/mesoform")).expect_code(1);
        back.run("journalctl").expect_no_output(&key);

        cluster.etcdctl(&[master], &["del", "/mesoform/master/overlay"]).expect_success();
        cluster.restart("master").expect_success();
        after("the loss of the leases");
        let keys = peers();
        cluster.run(&["rotate", "--yes"]).expect_success();
        after("a rotation");
        assert!(peers().lines().all(|key| !keys.contains(key)));

        cluster.run(&["up", "-e", "mesoform_ports=25000-26000"]).expect_success();
        cluster.restart("balancer").expect_success();
        after("a change of the host ports");
        back.run(&BLOCK.replace("drop", "udp length > 1400 drop")).expect_success();
        cluster.run(&["doctor"]).expect_output("loses large packets to back");
        back.run(UNBLOCK).expect_success();

        let tasks = cluster.app("/web").tasks();
        back.run(BLOCK).expect_success();
        eventually("`status` names the tunnel", TIMEOUT, || {
            cluster.status().has_output("its WireGuard tunnel to")
        });
        cluster
            .run(&["doctor"])
            .expect_output("5059/udp (overlay) of back")
            .expect_no_output("(tasks)");
        back.run(UNBLOCK).expect_success();
        after("a blocked port");
        assert_eq!(cluster.app("/web").tasks(), tasks, "the checks have killed nothing");
        cluster.expect_healthy();
    };
    with_background(
        |stopped| {
            while !stopped.load(Ordering::Relaxed) {
                is_served();
            }
        },
        faults,
    );
}

#[test]
fn kernels_exchange_encrypted_traffic_long() {
    let Some(rig) = &Rig::with_binary("encryption_in_the_kernel") else { return };
    rig.host("master").install_wireguard();
    let machines @ [client, server] = &std::thread::scope(|scope| {
        ["vm1", "vm2"]
            .map(|name| scope.spawn(|| rig.emulated_host(name)))
            .map(|it| it.join().unwrap())
    });
    rig.log("the machines have booted");
    // Agents would miss their pings on emulated processors.
    let hosts =
        "[masters]\nmaster\n[agents]\nmaster\n[balancers]\nvm1\nvm2\n[all:vars]\nmesoform_dns=no";
    let up = |overlay| {
        cluster(rig, hosts, overlay);
        let arguments = [&ALLOW_PLAIN[..], &["-i", "cluster.ini", "--timeout", "600"]].concat();
        rig.mesoform_with_timeout(TIMEOUT * 5, &arguments).expect_success();
    };
    up("encrypted");
    let (wire, address) = (rig.watch_wire(MARKER), format!("{}:31000", server.address()));
    server
        .ssh("root", &format!("(seq 9999; echo {MARKER}) >index.html; busybox httpd -p {address}"))
        .expect_success();
    let request = get(address);
    let expect = |what: &str, is_plain| {
        eventually(what, TIMEOUT, || client.ssh("root", &request).has_output(MARKER));
        assert_eq!(wire.take_count() > 0, is_plain, "{what}");
        rig.log(what);
    };
    expect("the kernels have a tunnel", false);
    for fault in [
        "nft flush ruleset",
        "ip link delete mesoform-wg",
        "rm /var/lib/mesoform/overlay/wireguard.key; systemctl restart mesoform-overlay",
    ] {
        machines.iter().for_each(|it| _ = it.ssh("root", fault).expect_success());
        expect(fault, false);
    }
    for machine in machines {
        machine.ssh("root", "ip link show type wireguard").expect_output("mesoform-wg");
        assert_eq!(machine.ssh("root", "wg show mesoform-wg peers").text().lines().count(), 2);
    }
    up("yes");
    eventually("the device is removed", TIMEOUT, || {
        !client.ssh("root", "ip link").has_output("mesoform-wg")
    });
    expect("switched back", true);
    up("encrypted");
    expect("switched again", false);
}

#[test]
fn status_names_tunnels_that_lose_traffic_long() {
    let Some(rig) = &Rig::with_binary("encryption_with_losses") else { return };
    let hosts @ [_, filtering, narrow] = &rig.hosts(["h1", "h2", "h3"]);
    hosts.iter().for_each(Host::install_wireguard);
    let cluster = cluster(rig, "[masters]\nh1\n[agents]\nh2\nh3", "encrypted");
    cluster.up().expect_success();
    let only_hosts = "ct state new iif != lo ip saddr != 10.77.0.0/24";
    filtering.run(&BLOCK.replace("udp dport 5059", only_hosts)).expect_success();
    narrow.run(&BLOCK.replace("drop", "udp length > 1400 drop")).expect_success();
    for problem in ["drops its traffic in the tunnel to h2", "tunnel to h3 loses large packets"] {
        eventually(problem, TIMEOUT, || cluster.status().has_output(problem));
    }
    let cure = "nft insert rule inet block in iifname mesoform-wg accept";
    cluster.run(&["doctor"]).expect_output(cure);
    filtering.run(cure).expect_success();
    narrow.run(UNBLOCK).expect_success();
    eventually("both problems end", TIMEOUT, || cluster.status().success());
}
