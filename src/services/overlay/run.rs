use crate::error::{OverlayError, Result};
use crate::firewall;
use crate::leasing::{LeaseState, Leasing, leases_file};
use crate::masters::{ClaimError, Masters};
use crate::network::Network;
use crate::topology::Topology;
use crate::underlay::{Underlay, own_address};
use async_recursion::async_recursion as boxed;
use mesoform_identity::{Identity, Role};
use mesoform_notify::Notifier;
use mesoform_settings::OverlaySettings;
use mesoform_subnets::{BRIDGE_INTERFACE, Claim, HostNetwork, Leases, OverlayRange, Subnet};
use std::convert::Infallible;
use std::io;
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
/// How long a host that leaves the network tries to tell the masters.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(5);

/// Runs the service until `shutdown`, and leaves the network in place. Reports READY when the host has its subnet and
/// routes. STATUS starts with `problem: ` while the operator has to act.
///
/// # Errors
/// The settings or the certificate are unusable.
#[boxed]
pub async fn run(settings: OverlaySettings, shutdown: CancellationToken) -> Result<()> {
    let notifier = Notifier::default();
    let result = shutdown.run_until_cancelled(serve(&settings, notifier.clone())).await;
    notifier.stopping();
    result.transpose().map(drop)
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
    Network::connect()?.remove().await?;
    firewall::close(subnet).await?;
    if let Ok(identity) = identity(&settings) {
        let (range, missing) = (settings.range.try_into()?, Leases::default());
        let claim = Claim { range, address: None, subnet: None, digest: None, missing };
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
            Err(error) => notifier.set_status(&format!("problem: {error}")),
        }
        sleep(CHECK_INTERVAL).await;
    };
    let host = identity.host();
    let file = leases_file(settings);
    let leasing = Leasing { masters, host: host.to_owned(), address, range, file };
    let (sender, state) = watch::channel(leasing.load());
    let service = Service {
        settings,
        host,
        address,
        range,
        network,
        notifier,
        is_ready: false,
        next_firewalld_check: Instant::now(),
        had_bridge: false,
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
    is_ready: bool,
    next_firewalld_check: Instant,
    had_bridge: bool,
}

impl Service<'_> {
    async fn run(mut self, mut states: watch::Receiver<LeaseState>) -> Infallible {
        loop {
            let state = states.borrow_and_update().clone();
            let status = self.apply(&state).await;
            self.notifier.set_status(&status.unwrap_or_else(|error| format!("problem: {error}")));
            let _ = timeout(CHECK_INTERVAL, states.changed()).await;
        }
    }

    /// Returns the status of the service.
    async fn apply(&mut self, state: &LeaseState) -> Result<String> {
        let subnet = state.leases.get(self.host).map(|lease| lease.subnet);
        let subnet = match (subnet.filter(|subnet| self.range.contains(*subnet)), &state.error) {
            (_, Some(ClaimError::Refused(message))) => {
                withdraw(&self.settings.network_file)?;
                return Ok(format!("problem: {message}"));
            }
            (Some(subnet), _) => subnet,
            (None, Some(ClaimError::NoLeader(cause))) => {
                return Ok(format!("waiting for a subnet: {cause}"));
            }
            (None, None) => return Ok("waiting for a subnet".into()),
        };
        let (peers, unreachable) = (state.leases.peers_of(self.host, self.range).into_iter())
            .partition(|(_, peer)| peer.is_ipv4() == self.address.is_ipv4());
        let underlay = Underlay::of(&self.network.kernel, self.address).await?;
        let (range, port) = (self.range, self.settings.port);
        let topology = Topology { range, port, subnet, underlay, peers };
        self.network.apply(&topology).await?;
        self.open_firewalls(subnet).await?;
        publish(&self.settings.network_file, HostNetwork { subnet, mtu: topology.mtu() })?;
        if !std::mem::replace(&mut self.is_ready, true) {
            self.notifier.ready();
        }
        Ok(match unreachable.values().next() {
            Some(peer) => format!(
                "problem: the host {peer} cannot be reached from {}; give all hosts a \
                 mesoform_address of the same IP version",
                self.address
            ),
            None => describe(&topology, state.error.is_none()),
        })
    }

    async fn open_firewalls(&mut self, subnet: Subnet) -> Result<()> {
        // The engine creates the bridge for the first container.
        let has_bridge = Path::new("/sys/class/net").join(BRIDGE_INTERFACE).exists();
        if Instant::now() >= self.next_firewalld_check || has_bridge != self.had_bridge {
            firewall::open_firewalld(subnet).await?;
            self.next_firewalld_check = Instant::now() + FIREWALLD_INTERVAL;
            self.had_bridge = has_bridge;
        }
        firewall::open_iptables().await
    }
}

fn describe(topology: &Topology, has_master: bool) -> String {
    let count = topology.peers.len();
    let peers = if count == 1 { "peer" } else { "peers" };
    let note = if has_master { "" } else { " (last known; no master answers)" };
    format!("subnet {}, MTU {}, {count} {peers}{note}", topology.subnet, topology.mtu())
}

/// Tells executors that containers may start.
fn publish(path: &Path, network: HostNetwork) -> Result<()> {
    let write = || -> io::Result<()> {
        let json = serde_json::to_vec(&network)?;
        if std::fs::read(path).is_ok_and(|found| found == json) {
            return Ok(());
        }
        std::fs::create_dir_all(mesoform_files::folder_of(path))?;
        mesoform_files::write_atomic(path, &json, 0o644)
    };
    write().map_err(|cause| OverlayError::File { path: path.to_owned(), cause })
}

fn withdraw(path: &Path) -> Result<()> {
    match std::fs::remove_file(path) {
        Err(cause) if cause.kind() != io::ErrorKind::NotFound => {
            Err(OverlayError::File { path: path.to_owned(), cause })
        }
        _ => Ok(()),
    }
}
