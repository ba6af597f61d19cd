use crate::app_ports::PortSelection;
use crate::error::{OverlayError, Result};
use crate::findings::{self, PeerFaults, Status};
use crate::firewall::Iptables;
use crate::leasing::{LeaseState, Leasing, leases_file};
use crate::masters::{ClaimError, Masters};
use crate::network::Network;
use crate::paths::{Fault, Paths};
use crate::published::{publish, withdraw};
use crate::switch::Switch;
use crate::topology::{Encryption, Topology};
use crate::underlay::{Underlay, own_address};
use crate::{firewall, wireguard};
use async_recursion::async_recursion as boxed;
use futures::future::OptionFuture;
use mesoform_api::Timestamp;
use mesoform_api::monitoring::Problem;
use mesoform_endpoints::{OverlayFindings, Repairs, port_files};
use mesoform_identity::{Identity, Role};
use mesoform_notify::Notifier;
use mesoform_settings::OverlaySettings;
use mesoform_subnets::{BRIDGE_INTERFACE, Claim, HostNetwork, Leases, OverlayRange, TUNNELS_FILE};
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

/// Interval at which the service repairs what other programs have removed.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// The same for firewalld, whose client takes long to start.
const FIREWALLD_INTERVAL: Duration = Duration::from_secs(30);
/// Both ends should move their route at the same time, since each drops the packets that take the other one.
const HANDSHAKE_INTERVAL: Duration = Duration::from_millis(50);
/// READY waits this long for a switch to WireGuard, so that the balancers restart after it.
const SWITCH_TIMEOUT: Duration = Duration::from_secs(15);
/// With VXLAN, each host probes only the peers with the next subnets, so its cost does not grow with the cluster.
const MAX_PROBED_PEERS: usize = 8;
/// How long a host that leaves the network tries to tell the masters.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(5);

/// Runs the service until `shutdown`, and leaves the network in place. Reports READY when the host has its subnet and
/// routes.
///
/// # Errors
/// The settings or the certificate are unusable.
#[boxed]
pub async fn run(settings: OverlaySettings, shutdown: CancellationToken) -> Result<()> {
    let notifier = Notifier::default();
    let result = tokio::select! {
        () = shutdown.cancelled() => Ok(()),
        result = serve(&settings, notifier.clone()) => result.map(drop),
        // The service answers no requests. The watchdog shares its task, and so stops if that blocks.
        never = mesoform_notify::feed_watchdog(&[], || async {}) => match never {},
    };
    notifier.stopping();
    withdraw(OverlayFindings::FILE.as_ref())?;
    result
}

/// Removes the network from this host, whose service must have stopped, and tells the masters if they answer.
///
/// # Errors
/// The kernel or a firewall refuses.
#[boxed]
pub async fn tear_down(settings: OverlaySettings) -> Result<()> {
    let published = std::fs::read(&settings.network_file).unwrap_or_default();
    let subnet = serde_json::from_slice(&published).ok().map(|it: HostNetwork| it.subnet);
    withdraw(&settings.network_file)?;
    withdraw(OverlayFindings::FILE.as_ref())?;
    Network::connect()?.remove().await?;
    firewall::close(subnet).await?;
    if let Ok(identity) = identity(&settings) {
        let (range, missing) = (settings.range.try_into()?, Leases::default());
        let claim =
            Claim { range, address: None, subnet: None, tunnel: None, digest: None, missing };
        // If this fails, the lease expires.
        let mut masters = Masters::new(&settings.masters, &identity)?;
        let _ = timeout(RELEASE_TIMEOUT, masters.claim(&claim)).await;
    }
    Ok(())
}

fn identity(settings: &OverlaySettings) -> Result<Identity> {
    Ok(Identity::load(&settings.pki)?.require(Role::Overlay, &settings.cluster)?)
}

async fn serve(settings: &OverlaySettings, notifier: Notifier) -> Result<Infallible> {
    let (identity, range) = (identity(settings)?, settings.range.try_into()?);
    let masters = Masters::new(&settings.masters, &identity)?;
    let network = Network::connect()?;
    let address = loop {
        match own_address(&network.kernel, &settings.address, &settings.masters).await {
            Ok(address) => break address,
            Err(error) => findings::report(&notifier, Err(error), &Repairs::default()),
        }
        sleep(CHECK_INTERVAL).await;
    };
    let host = identity.host();
    let file = leases_file(settings);
    let stored = LeaseState::load(&file);
    let switch = Switch::new(settings, stored.leases.get(host).and_then(|it| it.tunnel.as_ref()))?;
    let leasing = Leasing {
        masters,
        host: host.to_owned(),
        address,
        range,
        file,
        tunnel: switch.tunnel.subscribe(),
    };
    let (sender, state) = watch::channel(stored);
    let service = Service {
        settings,
        host,
        address,
        range,
        network,
        notifier,
        switch,
        paths: Paths::default(),
        iptables: Iptables::default(),
        repairs: Repairs::default(),
        started_at: Instant::now(),
        is_ready: false,
        next_firewalld_check: Instant::now(),
        checked_interfaces: [false; 3],
    };
    tokio::select! {
        never = leasing.run(sender) => Ok(never),
        never = service.run(state) => Ok(never),
    }
}

/// Keeps the host's network in line with the leases.
struct Service<'a> {
    settings: &'a OverlaySettings,
    host: &'a str,
    address: IpAddr,
    range: OverlayRange,
    network: Network,
    notifier: Notifier,
    switch: Switch,
    paths: Paths,
    iptables: Iptables,
    repairs: Repairs,
    started_at: Instant,
    is_ready: bool,
    next_firewalld_check: Instant,
    /// Whether the bridge, VXLAN and WireGuard existed at that check.
    checked_interfaces: [bool; 3],
}

impl Service<'_> {
    async fn run(mut self, mut states: watch::Receiver<LeaseState>) -> Infallible {
        loop {
            let state = states.borrow_and_update().clone();
            self.switch.update_ports();
            let status = self.apply(&state).await;
            for part in std::mem::take(&mut self.network.repaired) {
                self.repairs.record(part, Timestamp::now());
            }
            findings::report(&self.notifier, status, &self.repairs);
            let new_ports =
                OptionFuture::from(self.switch.ports.as_ref().map(PortSelection::changed));
            tokio::select! {
                _ = timeout(CHECK_INTERVAL, states.changed()) => {}
                true = self.wait_for_handshake() => {}
                Some(()) = new_ports => {}
                never = self.guard_filter(), if self.switch.ports.is_some() => return never,
            }
        }
    }

    /// Returns false if none is expected.
    async fn wait_for_handshake(&self) -> bool {
        let awaited = &self.network.wireguard.awaited() | &self.switch.awaited;
        let is_expected = !awaited.is_empty();
        loop {
            sleep(HANDSHAKE_INTERVAL).await;
            if !is_expected || !wireguard::connected().is_disjoint(&awaited) {
                return is_expected;
            }
        }
    }

    async fn guard_filter(&self) -> Infallible {
        // The next check repairs the filter, or reports why it cannot.
        let _ = self.network.guard_filter().await;
        std::future::pending().await
    }

    async fn apply(&mut self, state: &LeaseState) -> Result<Status> {
        let waiting = |summary| Ok(Status { summary, findings: Vec::new() });
        let subnet = state.leases.get(self.host).map(|lease| lease.subnet);
        let subnet = match (subnet.filter(|subnet| self.range.contains(*subnet)), &state.error) {
            (_, Some(ClaimError::Refused(message))) => {
                withdraw(&self.settings.network_file)?;
                return Err(OverlayError::Refused(message.clone()));
            }
            (Some(subnet), _) => subnet,
            (None, Some(ClaimError::NoLeader(cause))) => {
                return waiting(format!("waiting for a subnet: {cause}"));
            }
            (None, None) => return waiting("waiting for a subnet".into()),
        };
        let (peers, unreachable) = (state.leases.peers_of(self.host, self.range).into_iter())
            .partition(|(_, peer)| peer.is_ipv4() == self.address.is_ipv4());
        let underlay = Underlay::of(&self.network.kernel, self.address).await?;
        let (range, port) = (self.range, self.settings.port);
        let mut topology = Topology { range, port, subnet, underlay, peers, encryption: None };
        self.switch.encrypt(&self.network.kernel, &mut topology, &state.leases, self.host).await?;
        self.network.apply(&topology).await?;
        self.open_firewalls(&topology).await?;
        // For some seconds after a switch, plain connections are not refused yet. New ports wait for that.
        let accepts_plain =
            |encryption: &Encryption| encryption.own.is_required && !encryption.refuses_plain;
        let is_settling =
            !topology.has_vxlan() && topology.encryption.as_ref().is_some_and(accepts_plain);
        match &self.switch.ports {
            Some(_) if is_settling => {}
            Some(ports) => publish(port_files::ENCRYPTED.as_ref(), ports.handled())?,
            None => withdraw(port_files::ENCRYPTED.as_ref())?,
        }
        publish(&self.settings.network_file, HostNetwork { subnet, mtu: topology.mtu() })?;
        let tunnels = topology.encrypted_peers().map(|(subnet, peer)| (subnet, peer.address));
        publish(TUNNELS_FILE.as_ref(), BTreeMap::from_iter(tunnels))?;
        let is_switching = topology.is_encrypted()
            && topology.has_vxlan()
            && self.started_at.elapsed() < SWITCH_TIMEOUT;
        if !is_switching && !std::mem::replace(&mut self.is_ready, true) {
            self.notifier.ready();
        }
        if let Some(peer) = unreachable.into_values().next() {
            return Err(OverlayError::OtherFamily { peer, own: self.address });
        }
        let findings = match &topology.encryption {
            Some(encryption) => self.check_tunnels(&topology).findings(Some(encryption.own.port)),
            None => self.check_vxlan(&topology, &state.leases),
        };
        Ok(Status { summary: describe(&topology, state.error.is_none()), findings })
    }

    /// Finds only the loss of large packets. The agents find the peers that cannot be reached at all.
    fn check_vxlan(&mut self, topology: &Topology, leases: &Leases) -> Vec<Problem> {
        let peers =
            topology.peers.range(topology.subnet..).chain(topology.peers.range(..topology.subnet));
        let probed = peers.map(|(subnet, _)| *subnet).take(MAX_PROBED_PEERS);
        self.paths.check(probed.collect(), topology.vxlan_mtu());
        let lossy = (leases.others(self.host))
            .filter(|(_, lease)| self.paths.has(lease.subnet, Fault::LosesLargePackets))
            .map(|(name, _)| name.clone());
        PeerFaults { lossy: lossy.collect(), ..PeerFaults::default() }.findings(None)
    }

    fn check_tunnels(&mut self, topology: &Topology) -> PeerFaults {
        let mut faults = PeerFaults {
            old_connections: self.network.plain_connections(topology),
            ..PeerFaults::default()
        };
        for (subnet, peer) in topology.encryption.iter().flat_map(|it| &it.peers) {
            if topology.peers.contains_key(subnet) {
                faults.plain.push(peer.name.clone());
            } else if !self.network.wireguard.answers(peer) {
                faults.silent.push(peer.name.clone());
            } else if self.paths.has(*subnet, Fault::Filtered) {
                faults.filtered.push(peer.name.clone());
            } else if self.paths.has(*subnet, Fault::LosesLargePackets) {
                faults.lossy.push(peer.name.clone());
            }
        }
        let answering =
            topology.encrypted_peers().filter(|(_, it)| self.network.wireguard.answers(it));
        self.paths.check(answering.map(|(subnet, _)| *subnet).collect(), topology.wireguard_mtu());
        faults
    }

    async fn open_firewalls(&mut self, topology: &Topology) -> Result<()> {
        // The engine creates the bridge for the first container.
        let has_bridge = Path::new("/sys/class/net").join(BRIDGE_INTERFACE).exists();
        let interfaces = [has_bridge, topology.has_vxlan(), topology.encryption.is_some()];
        if Instant::now() >= self.next_firewalld_check || interfaces != self.checked_interfaces {
            if firewall::open_firewalld(topology).await? && interfaces == self.checked_interfaces {
                self.network.repaired.insert("its zone of firewalld");
            }
            self.next_firewalld_check = Instant::now() + FIREWALLD_INTERVAL;
            self.checked_interfaces = interfaces;
        }
        if self.iptables.update(topology, has_bridge).await? {
            self.network.repaired.insert("its rules of iptables");
        }
        self.network.bridge.is_expected = self.iptables.has_docker_network();
        Ok(())
    }
}

fn describe(topology: &Topology, has_master: bool) -> String {
    let count = topology.peers.len() + topology.encrypted_peers().count();
    let kind = if topology.is_encrypted() { ", WireGuard" } else { "" };
    let peers = if count == 1 { "peer" } else { "peers" };
    let note = if has_master { "" } else { " (last known; no master answers)" };
    format!("subnet {}, MTU {}, {count} {peers}{kind}{note}", topology.subnet, topology.mtu())
}
