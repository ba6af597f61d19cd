//! The throughput of the encrypted overlay network, beside a tunnel that was set up by hand on the same two hosts.
//! With `KERNEL=true`, the hosts are emulated machines with the kernel's WireGuard.

#![allow(
    clippy::unwrap_used,
    clippy::print_stdout,
    reason = "benches print their results and stop at the first error"
)]

use mesoform_benches::{runs, selected};
use mesoform_tests::{Host, Rig};
use serde_json::Value;

fn main() {
    let Some(rig) = &Rig::with_binary("bench_wireguard") else { return };
    let has_kernel = selected("KERNEL", vec![false]) == [true];
    let with_go = |name| {
        let host = rig.host(name);
        host.install_wireguard();
        host
    };
    with_go("master");
    let hosts @ [client, server] =
        &["h1", "h2"].map(|name| if has_kernel { rig.emulated_host(name) } else { with_go(name) });
    let cluster = rig
        .cluster("[masters]\nmaster\n[agents]\nmaster\n[balancers]\nh1\nh2\n[all:vars]\nmesoform_dns=no\nmesoform_overlay=encrypted\n");
    cluster.run(&["up", "--timeout", "600"]).expect_success();
    connect_by_hand(hosts, has_kernel);
    run(server, "iperf3 --server --daemon --port 31000");
    let gateway =
        run(server, r"ip route show dev mesoform-wg | sed -n '1s/.* src \([0-9.]*\).*/\1/p'");
    let targets = [
        ("by hand", "192.168.77.2".to_owned()),
        ("overlay address", gateway),
        ("host port", server.address().to_string()),
    ];
    let rounds = Vec::from_iter(
        (0..runs(7)).map(|_| targets.each_ref().map(|(_, address)| megabits(client, address))),
    );
    let median = |mut values: Vec<f64>| {
        values.sort_by(f64::total_cmp);
        values[values.len() / 2]
    };
    for (index, (name, _)) in targets.iter().enumerate() {
        let rate = median(rounds.iter().map(|round| round[index]).collect());
        let ratio = median(rounds.iter().map(|round| round[index] / round[0]).collect());
        println!("{name:<16} {rate:>6.0} Mbit/s {ratio:>5.2}");
    }
}

fn connect_by_hand(hosts: &[Host; 2], has_kernel: bool) {
    let keys = hosts.each_ref().map(|host| run(host, "wg genkey | tee key | wg pubkey"));
    let create = if has_kernel { "ip link add hand type wireguard" } else { "wireguard-go hand" };
    for (index, host) in hosts.iter().enumerate() {
        let (key, address, number) = (&keys[1 - index], hosts[1 - index].address(), index + 1);
        run(host, create);
        run(
            host,
            &format!(
                "wg set hand private-key key listen-port 51820 peer {key} endpoint {address}:51820 allowed-ips 192.168.77.0/24"
            ),
        );
        run(
            host,
            &format!("ip address add 192.168.77.{number}/24 dev hand && ip link set hand up"),
        );
    }
}

fn megabits(client: &Host, address: &str) -> f64 {
    let report = run(client, &format!("iperf3 --client {address} --port 31000 --time 3 --json"));
    let report: Value = serde_json::from_str(&report).unwrap();
    report["end"]["sum_received"]["bits_per_second"].as_f64().unwrap() / 1e6
}

fn run(host: &Host, command: &str) -> String {
    host.ssh("root", command).expect_success().text().to_owned()
}
