use super::*;
use crate::Service;
use crate::network::{Blocked, Need, Port, Route};
use mesoform_inventory::{ExtraVars, Inventory};
use proptest::prelude::*;
use std::net::IpAddr;

const HEALTHY: &str = "@packages dnf\n@time-source\n@selinux Enforcing\n@label system_u:object_r:usr_t:s0\n\
    @disk /opt/mesoform 4096 5000000 4000000 0 0 xfs rw,relatime /\n@engine running Podman\n";

fn address(host: u8) -> IpAddr {
    IpAddr::from([192, 0, 2, host])
}

fn route(source: u8, target: u8, address_of_target: IpAddr, mtu: u32) -> ((String, String), Route) {
    let route = Route::Found {
        address: address_of_target,
        source: address(source),
        device: "eth1".into(),
        mtu,
    };
    ((format!("h{source}"), format!("h{target}")), route)
}

fn working_network() -> Survey {
    let pairs = [(1, 2), (1, 3), (2, 1), (2, 3), (3, 1), (3, 2)];
    Survey {
        routes: pairs.map(|(from, to)| route(from, to, address(to), 1500)).into(),
        ..Survey::default()
    }
}

fn blocked(source: &str, target: &str, service: Service, port: u16) -> Blocked {
    let need = Need {
        source: source.into(),
        target: target.into(),
        address: target.into(),
        port: Port::of(service, port),
    };
    Blocked { need, cause: "no answer".into() }
}

/// The findings for three hosts, if the script of h1 also prints `lines`.
fn findings(lines: &str, survey: &Survey) -> String {
    let spec =
        crate::resolve(&Inventory::load("h1,h2,h3,", &ExtraVars::default()).unwrap()).unwrap();
    let systems = [lines, "", ""].map(|lines| SystemState::parse(&format!("{HEALTHY}{lines}")));
    let facts = [1, 2, 3].map(|host| Facts { addresses: vec![address(host)], ..Facts::default() });
    let observed = &HostState::default();
    let hosts = spec.hosts.iter().zip(&facts).zip(&systems);
    let hosts = hosts.map(|((spec, facts), system)| {
        (&*spec.name, ExaminedHost { spec, facts, observed, system, problems: vec![] })
    });
    let mut diagnosis = Diagnosis::new("hosts.ini".as_ref(), " -i hosts.ini".into());
    evaluate(&mut diagnosis, &spec, &hosts.collect(), survey);
    let text = |it: &Finding| {
        format!("{:?} {}: {}\n  {}\n", it.severity, it.hosts.join(","), it.message, it.command)
    };
    diagnosis.findings().iter().map(text).collect()
}

#[test]
fn healthy_hosts_have_no_findings() {
    assert_eq!(findings("", &working_network()), "");
}

#[test]
fn faults_of_a_host_have_commands() {
    let faults = [
        "@label system_u:object_r:var_t:s0",
        "@denial denied { read } for comm=\"mesoform-master\"",
        "@disk /opt/mesoform 4096 5000000 4000000 0 0 xfs rw,noexec /my\\x20disk",
        "@disk /etc/mesoform 4096 5000000 4000000 0 0 ext4 ro /etc",
        "@disk /var/lib/mesoform/agent 4096 5000000 256000 9000 9000 ext4 rw /var",
        "@disk /var/lib/mesoform/agent 4096 5000000 4000000 9000 3 ext4 rw /var",
        "@disk /var/lib/mesoform/quorum 4096 25600 25600 0 0 tmpfs rw /var",
        "@engine stopped podman.socket",
        "@engine silent",
        "@incoming ufw\n@dns-closed",
    ];
    insta::assert_snapshot!(faults.map(|lines| findings(lines, &working_network())).concat());
}

#[test]
fn each_firewall_has_its_own_command() {
    let mut survey = working_network();
    for source in ["h2", "h3"] {
        survey.blocked.extend([
            blocked(source, "h1", Service::Quorum, 2380),
            blocked(source, "h1", Service::Overlay, 4789),
        ]);
    }
    let firewalls = [
        "@incoming ufw",
        "@incoming firewalld\n@zone eth1 internal",
        "@incoming nftables inet filter input",
        "",
    ];
    let incoming = firewalls.map(|lines| findings(lines, &survey)).concat();
    survey.blocked = vec![blocked("h1", "h2", Service::Master, 5055)];
    insta::assert_snapshot!(incoming + &findings("@outgoing iptables", &survey));
}

#[test]
fn wrong_names_and_packet_sizes_are_found() {
    let mut survey = working_network();
    survey.routes.extend([
        (("h1".to_owned(), "h3".to_owned()), Route::Unresolved),
        route(2, 3, address(1), 1500),
        route(3, 1, "127.0.1.1".parse().unwrap(), 1500),
        route(1, 2, address(2), 9000),
        // The network translates this address.
        route(3, 2, "203.0.113.2".parse().unwrap(), 1500),
    ]);
    survey.lose_large_packets.push(blocked("h3", "h2", Service::Agent, 5051).need);
    insta::assert_snapshot!(findings("", &survey));
}

proptest! {
    #[test]
    fn any_output_concerns_only_its_host(
        lines in "((@disk /opt/mesoform|@engine|@incoming|@label|@denial)( (stopped|nftables|ro|[0-9]{1,20}|[ -~]{1,4})){0,8}\n){0,6}",
    ) {
        let text = findings(&lines, &working_network());
        prop_assert!(text.lines().step_by(2).all(|line| line.contains(" h1: ")), "{text}");
    }
}

#[test]
fn faults_that_only_apps_notice_have_commands() {
    let path = |target: &str, goal| crate::network::BlockedPath {
        source: "h1".into(),
        bridge: "mesoform0".into(),
        target: target.into(),
        goal,
    };
    let (port, container) = (crate::network::Goal::HostPort, crate::network::Goal::Container);
    let mut survey = working_network();
    survey.from_containers = (9, vec![path("h1", port), path("h2", container), path("h3", port)]);
    survey.outside.open.push(("h2".into(), 31005, "shop_db.instance-1._app.1".into()));
    let ufw =
        findings("@incoming ufw\n@no-memory-controller /boot/firmware/cmdline.txt\n", &survey);
    survey.outside.open.clear();
    let firewalld = findings("@incoming firewalld\n@engine running Docker 28\n@swap\n", &survey);
    insta::assert_snapshot!(format!("{ufw}\n{firewalld}"));
}
