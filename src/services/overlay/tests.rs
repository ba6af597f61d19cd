//! Tests with the real kernel. Each host is a thread in a network namespace of its own.

use crate::OverlayError;
use crate::filter;
use crate::network::Network;
use crate::topology::Topology;
use crate::underlay::{Underlay, own_address};
use mesoform_nftables::Connection;
use mesoform_subnets::{Ipv4Net, Subnet};
use nix::sched::{CloneFlags, unshare};
use std::net::{IpAddr, Ipv4Addr, UdpSocket};
use std::process::Command;
use std::sync::mpsc;
use std::time::Duration;
use tokio::runtime::Runtime;

const IPV4: [&str; 2] = ["192.0.2.1", "192.0.2.2"];
const IPV6: [&str; 2] = ["2001:db8::1", "2001:db8::2"];
const PORT: u16 = 4789;

type Work = Box<dyn FnOnce(&Runtime, &mut Network) + Send>;

struct Host {
    work: mpsc::Sender<Work>,
}

impl Host {
    fn new() -> Option<Self> {
        mesoform_skip::needs("root");
        let (work, queue) = mpsc::channel::<Work>();
        let (started, result) = mpsc::channel();
        std::thread::spawn(move || {
            let unshared = unshare(CloneFlags::CLONE_NEWNET);
            started.send(unshared).unwrap();
            if unshared.is_ok() {
                let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
                let runtime = runtime.unwrap();
                let mut network = runtime.block_on(async { Network::connect() }).unwrap();
                queue.into_iter().for_each(|work| work(&runtime, &mut network));
            }
        });
        if result.recv().unwrap().is_err() {
            mesoform_skip::skip_outside_ci("network namespaces need root");
            return None;
        }
        let host = Self { work };
        host.ip("link set lo up");
        Some(host)
    }

    fn run<T: Send + 'static>(
        &self,
        work: impl AsyncFnOnce(&mut Network) -> T + Send + 'static,
    ) -> T {
        let (done, result) = mpsc::channel();
        let work: Work =
            Box::new(move |runtime, network| drop(done.send(runtime.block_on(work(network)))));
        self.work.send(work).unwrap();
        result.recv().unwrap()
    }

    fn ip(&self, line: &str) -> String {
        let mut command = Command::new("ip");
        command.args(line.split(' '));
        let output = self.run(async move |_| command.output().unwrap());
        assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    }

    /// Connects `name` of this host to `eth0` of `other`.
    fn connect(&self, name: &str, other: &Self, addresses: [&str; 2], mtu: u32) {
        let thread = other.run(async |_| nix::unistd::gettid());
        self.ip(&format!("link add {name} type veth peer name eth0 netns {thread}"));
        for (host, name, address) in [(self, name, addresses[0]), (other, "eth0", addresses[1])] {
            let suffix = if address.contains(':') { "64 nodad" } else { "24" };
            host.ip(&format!("address add dev {name} {address}/{suffix}"));
            host.ip(&format!("link set {name} mtu {mtu} up"));
        }
    }

    /// Sets up the subnet `10.32.NUMBER.0/24`.
    fn apply(&self, number: u8, address: &str, peers: &[(u8, &str)]) -> Result<(), OverlayError> {
        let address: IpAddr = address.parse().unwrap();
        let peers = peers.iter().map(|(n, peer)| (subnet(*n), peer.parse().unwrap())).collect();
        self.run(async move |network| {
            let underlay = Underlay::of(&network.kernel, address).await?;
            let (range, subnet) = ("10.32.0.0/12".parse().unwrap(), subnet(number));
            network
                .apply(&Topology { range, port: PORT, subnet, underlay, peers, encryption: None })
                .await
        })
    }

    fn bind(&self, port: u16) -> UdpSocket {
        self.run(async move |_| UdpSocket::bind(("0.0.0.0", port)).unwrap())
    }

    /// Sends a datagram to `address`. Returns its source address, if `receiver` gets it.
    fn send(&self, receiver: &Self, address: &str) -> Option<String> {
        let (from, to) = (self.bind(0), receiver.bind(0));
        to.set_read_timeout(Some(Duration::from_millis(500))).unwrap();
        let target = (address, to.local_addr().unwrap().port());
        // The first datagram may be lost while a new link starts.
        (0..4).find_map(|_| {
            from.send_to(b"x", target).ok()?;
            to.recv_from(&mut [0]).ok().map(|(_, source)| source.ip().to_string())
        })
    }
}

fn subnet(number: u8) -> Subnet {
    Ipv4Net::new_assert(Ipv4Addr::new(10, 32, number, 0), 24).try_into().unwrap()
}

/// Two hosts with the subnets 1 and 2.
fn two_peers(addresses: [&str; 2], mtu: u32) -> Option<[Host; 2]> {
    let (a, b) = (Host::new()?, Host::new()?);
    a.connect("eth0", &b, addresses, mtu);
    a.apply(1, addresses[0], &[(2, addresses[1])]).unwrap();
    b.apply(2, addresses[1], &[(1, addresses[0])]).unwrap();
    Some([a, b])
}

#[test]
#[ignore = "needs root"]
fn peers_reach_each_other_with_the_mtu_of_their_network() {
    for (addresses, mtu) in [(IPV4, "mtu 8950 "), (IPV6, "mtu 8930 ")] {
        let Some([a, b]) = two_peers(addresses, 9000) else { return };
        assert_eq!(a.send(&b, "10.32.2.1").as_deref(), Some("10.32.1.1"));
        assert!(a.ip("link show mesoform-vxlan").contains(mtu));
    }
}

#[test]
#[ignore = "needs root"]
fn containers_keep_their_address_and_pass_a_strict_reverse_path_filter() {
    let Some([a, b]) = two_peers(IPV4, 1500) else { return };
    let container = Host::new().unwrap();
    a.connect("mesoform0", &container, ["10.32.1.1", "10.32.1.2"], 1450);
    container.ip("route add default via 10.32.1.1");
    for host in [&a, &b] {
        for setting in ["ip_forward", "conf/all/rp_filter"] {
            let path = format!("/proc/sys/net/ipv4/{setting}");
            host.run(async move |_| std::fs::write(path, "1").unwrap());
        }
    }
    a.apply(1, IPV4[0], &[(2, IPV4[1])]).unwrap();
    assert_eq!(container.send(&b, "10.32.2.1").as_deref(), Some("10.32.1.2"));
    assert_eq!(b.send(&container, "10.32.1.2").as_deref(), Some("10.32.2.1"));

    b.ip("route add 10.32.1.2 via 192.0.2.1");
    assert_eq!(b.send(&container, "10.32.1.2"), None, "only VXLAN leads to containers");
}

#[test]
#[ignore = "needs root"]
fn only_peers_are_accepted() {
    for addresses in [IPV4, IPV6] {
        let Some([a, b]) = two_peers(addresses, 1500) else { return };
        b.apply(2, addresses[1], &[]).unwrap();
        assert_eq!(a.send(&b, "10.32.2.1"), None);
        assert_eq!(b.ip("route show dev mesoform-vxlan").lines().count(), 1, "only the range");
        assert_eq!(b.ip("neighbour show dev mesoform-vxlan nud permanent"), "");

        b.run(async |_| Connection::open().unwrap().remove(filter::TABLE).unwrap());
        assert!(a.send(&b, "10.32.2.1").is_some(), "it was the filter that dropped the packets");
        b.apply(2, addresses[1], &[]).unwrap();
        assert_eq!(a.send(&b, "10.32.2.1"), None);
    }
}

#[test]
#[ignore = "needs root"]
fn network_is_repaired_and_follows_the_address_of_a_peer() {
    let Some([a, b]) = two_peers(IPV4, 1500) else { return };
    let link = a.ip("link show mesoform-vxlan");
    b.ip("address add 192.0.2.3/24 dev eth0");
    b.apply(2, "192.0.2.3", &[(1, IPV4[0])]).unwrap();
    a.ip("link set mesoform-vxlan down");
    a.apply(1, IPV4[0], &[(2, "192.0.2.3")]).unwrap();
    assert!(a.send(&b, "10.32.2.1").is_some() && b.send(&a, "10.32.1.1").is_some());
    assert_eq!(a.ip("link show mesoform-vxlan"), link, "the interface is the same");
}

/// A container at 10.32.1.2, on the bridge of `host`.
fn container_on(host: &Host) -> Host {
    let container = Host::new().unwrap();
    host.run(async |_| std::fs::write("/proc/sys/net/ipv4/ip_forward", "1").unwrap());
    host.connect("veth0", &container, ["198.51.100.1", "10.32.1.2"], 1450);
    for line in [
        "address flush dev veth0",
        "link add mesoform0 type bridge",
        "address add 10.32.1.1/24 dev mesoform0",
        "link set veth0 master mesoform0",
        "link set mesoform0 up",
    ] {
        host.ip(line);
    }
    container.ip("route add default via 10.32.1.1");
    container
}

#[test]
#[ignore = "needs root"]
fn each_deleted_part_is_restored_and_reported() {
    let Some([a, b]) = two_peers(IPV4, 1500) else { return };
    let container = container_on(&a);
    let repairs = |peers| {
        a.apply(1, IPV4[0], peers).unwrap();
        a.run(async |network| std::mem::take(&mut network.repaired))
    };
    let peers = &[(2, IPV4[1]), (3, "192.0.2.3")];
    assert!(repairs(peers).is_empty(), "a new peer and a new bridge are no repairs");
    for (fault, part) in [
        ("route del 10.32.2.0/24", "routes"),
        ("route del 10.32.1.0/24", "routes"),
        ("neighbour del 10.32.2.1 dev mesoform-vxlan", "the VXLAN interface"),
        ("link del mesoform-vxlan", "the VXLAN interface"),
        ("address del 10.32.1.1/24 dev mesoform0", "the bridge"),
        ("link set mesoform0 down", "the bridge"),
        ("link set veth0 nomaster", "the bridge"),
        ("link set veth0 down", "the bridge"),
        ("link del mesoform0", "the bridge"),
    ] {
        a.ip(fault);
        assert!(repairs(peers).contains(part), "{fault}");
        assert!(repairs(peers).is_empty(), "{fault}");
        assert_eq!(b.send(&container, "10.32.1.2").as_deref(), Some("10.32.2.1"), "{fault}");
    }

    a.ip("link del veth0");
    a.ip("link del mesoform0");
    assert!(repairs(peers).is_empty(), "the engine has removed its network");
    assert!(!a.ip("link").contains("mesoform0"));
}

#[test]
#[ignore = "needs root"]
fn containers_reach_the_outside_without_the_rules_of_their_engine() {
    let Some([a, b]) = two_peers(IPV4, 1500) else { return };
    let container = container_on(&a);
    a.apply(1, IPV4[0], &[(2, IPV4[1])]).unwrap();
    assert_eq!(container.send(&b, IPV4[1]).as_deref(), Some(IPV4[0]));
    assert_eq!(container.send(&b, "10.32.2.1").as_deref(), Some("10.32.1.2"));
}

#[test]
#[ignore = "needs root"]
fn remembered_mtu_of_a_path_is_no_route() {
    let Some([a, b]) = two_peers(IPV4, 1500) else { return };
    let container = container_on(&a);
    a.ip("link set mesoform0 mtu 1300");
    assert!(b.send(&container, "10.32.1.2").is_some());
    b.bind(0).send_to(&[0; 1400], "10.32.1.2:9").unwrap();
    assert!(b.send(&container, "10.32.1.2").is_some());
    assert!(b.ip("route show cache").contains("mtu 1300"));
    b.apply(2, IPV4[1], &[(1, IPV4[0])]).unwrap();
}

#[test]
#[ignore = "needs root"]
fn lost_elements_of_a_set_are_noticed() {
    let Some(host) = Host::new() else { return };
    host.run(async |_| {
        let underlay = Underlay { address: [192, 0, 2, 1].into(), is_local: false, mtu: 1500 };
        let (range, peers) =
            ("10.32.0.0/12".parse().unwrap(), [(subnet(2), [192, 0, 2, 2].into())]);
        let topology = Topology {
            range,
            port: PORT,
            subnet: subnet(1),
            underlay,
            peers: peers.into(),
            encryption: None,
        };
        let (kernel, table) = (Connection::open().unwrap(), filter::table(&topology, true));
        let mut emptied = table.clone();
        emptied.sets[0].elements.clear();
        kernel.write(&emptied).unwrap();
        assert!(!kernel.is_complete(&table));
        kernel.write(&table).unwrap();
        assert!(kernel.is_complete(&table));
    });
}

#[test]
#[ignore = "needs root"]
fn many_peers_are_added_and_removal_leaves_nothing() {
    let Some(host) = Host::new() else { return };
    let before = host.ip("-4 route show table all");
    host.run(async |network| {
        let peer = |n: u32| {
            let net = Ipv4Net::new_assert(Ipv4Addr::from_bits(0x0a20_0000 + (n << 8)), 24);
            (net.try_into().unwrap(), Ipv4Addr::from_bits(0xc612_0000 + n).into())
        };
        let underlay = Underlay { address: [192, 0, 2, 1].into(), is_local: false, mtu: 1500 };
        let (range, peers) = ("10.32.0.0/12".parse().unwrap(), (1..1500).map(peer).collect());
        let topology =
            Topology { range, port: PORT, subnet: subnet(0), underlay, peers, encryption: None };
        network.apply(&topology).await.unwrap();
        network.apply(&topology).await.unwrap();
        assert!(Connection::open().unwrap().is_complete(&filter::table(&topology, true)));
    });
    assert_eq!(host.ip("route").lines().count(), 1500);
    for _ in 0..2 {
        host.run(async |_| Network::connect().unwrap().remove().await.unwrap());
    }
    assert_eq!(host.ip("-4 route show table all"), before);
    assert_eq!(
        host.run(async |_| Connection::open().unwrap().count_rules(filter::TABLE).unwrap()),
        0
    );
}

#[test]
#[ignore = "needs root"]
fn checksum_offload_of_the_interface_can_be_switched_off() {
    let Some(host) = Host::new() else { return };
    assert!(host.run(async |_| crate::offload::switch_off()).is_err(), "there is no interface");
    host.apply(1, IPV4[0], &[]).unwrap();
    host.run(async |_| crate::offload::switch_off()).unwrap();
}

#[test]
#[ignore = "needs root"]
fn used_range_or_port_is_refused_before_anything_changes() {
    let Some(host) = Host::new() else { return };
    let socket = host.bind(PORT);
    assert!(matches!(host.apply(1, IPV4[0], &[]), Err(OverlayError::PortInUse(PORT))));
    drop(socket);
    host.ip("route add 10.0.0.0/8 dev lo");
    let error = host.apply(1, IPV4[0], &[]).unwrap_err().to_string();
    assert!(error.contains("overlaps this host's route to 10.0.0.0/8"), "{error}");
    assert!(!host.ip("link").contains("mesoform"));
    assert_eq!(
        host.run(async |_| Connection::open().unwrap().count_rules(filter::TABLE).unwrap()),
        0
    );
}

#[test]
#[ignore = "needs root"]
fn name_with_a_loopback_address_is_replaced() {
    let Some([a, _b]) = two_peers(IPV4, 1500) else { return };
    let masters = ["127.0.1.1:5055", "192.0.2.2:5055"].map(String::from);
    let found =
        a.run(async move |network| own_address(&network.kernel, "127.0.1.1", &masters).await);
    assert_eq!(found.unwrap().to_string(), IPV4[0]);
}

/// The kernel sends a long list of interfaces in several messages, and marks it as incomplete if an interface is added meanwhile.
#[test]
#[ignore = "needs root"]
fn all_interfaces_are_read_while_others_come_and_go() {
    const PAIRS: usize = 60;
    let Some(host) = Host::new() else { return };
    for number in 0..PAIRS {
        host.ip(&format!("link add a{number} type veth peer name b{number}"));
    }
    host.run(async |network| {
        let changes = "for i in $(seq 30); do ip link add c type veth peer name d && ip link del c || exit; done";
        let mut changing = Command::new("sh").args(["-c", changes]).spawn().unwrap();
        while changing.try_wait().unwrap().is_none() {
            let links = crate::netlink::links(&network.kernel).await.unwrap();
            assert!(links.len() > 2 * PAIRS, "{} interfaces", links.len());
        }
        assert!(changing.wait().unwrap().success());
    });
}
