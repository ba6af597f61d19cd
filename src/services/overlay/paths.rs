//! Finds tunnels that are up, but do not carry all traffic of apps. A peer refuses the port of the discard protocol,
//! which shows that a packet has arrived.

use futures::{FutureExt as _, StreamExt as _, stream};
use mesoform_subnets::{PROBE_PORT, Subnet};
use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::Interest;
use tokio::net::{TcpStream, UdpSocket};
use tokio::time::{sleep, timeout};
use tokio_util::task::AbortOnDropHandle;

const PAUSE: Duration = Duration::from_secs(10);
/// Small packets show that the peer is alive, so the loss of large ones can be confirmed sooner.
const PAUSE_AFTER_LOSS: Duration = Duration::from_secs(2);
const TIMEOUT: Duration = Duration::from_secs(2);
/// That takes longer than a peer needs to count as silent.
const ROUNDS: u32 = 3;
const CONCURRENT_PROBES: usize = 32;
/// Of IPv4 and UDP.
const HEADER_BYTES: usize = 28;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fault {
    Filtered,
    LosesLargePackets,
}

#[derive(Default)]
pub struct Paths {
    round: Option<AbortOnDropHandle<Vec<(Subnet, Fault)>>>,
    /// For how many rounds each has lasted.
    faults: BTreeMap<(Subnet, Fault), u32>,
}

impl Paths {
    /// Takes the result of a finished round, and starts the next one.
    pub fn check(&mut self, peers: Vec<Subnet>, mtu: u32) {
        // The probes to a peer that has fallen silent have failed for that reason.
        self.faults.retain(|(peer, _), _| peers.contains(peer));
        if let Some(round) = &mut self.round {
            let Some(found) = round.now_or_never() else { return };
            let count =
                |it| (it, self.faults.get(&it).map_or(1, |rounds| rounds.saturating_add(1)));
            self.faults = found.unwrap_or_default().into_iter().map(count).collect();
        }
        let is_unconfirmed_loss = |((_, fault), rounds): (&(Subnet, Fault), &u32)| {
            *fault == Fault::LosesLargePackets && *rounds < ROUNDS
        };
        let has_filter = self.faults.keys().any(|(_, fault)| *fault == Fault::Filtered);
        let is_urgent = !has_filter && self.faults.iter().any(is_unconfirmed_loss);
        self.round = Some(AbortOnDropHandle::new(tokio::spawn(async move {
            sleep(if is_urgent { PAUSE_AFTER_LOSS } else { PAUSE }).await;
            let probes =
                stream::iter(peers).map(|it| async move { Some((it, probe(it, mtu).await?)) });
            probes
                .buffer_unordered(CONCURRENT_PROBES)
                .filter_map(std::future::ready)
                .collect()
                .await
        })));
    }

    pub fn has(&self, peer: Subnet, fault: Fault) -> bool {
        self.faults.get(&(peer, fault)).is_some_and(|rounds| *rounds >= ROUNDS)
    }
}

async fn probe(peer: Subnet, mtu: u32) -> Option<Fault> {
    let target = SocketAddr::from((peer.gateway(), PROBE_PORT));
    if arrives(send_datagram(target, (mtu as usize).saturating_sub(HEADER_BYTES))).await {
        None
    } else if arrives(send_datagram(target, 0)).await {
        Some(Fault::LosesLargePackets)
    } else {
        // A firewall may only drop ICMP, with which datagrams are refused.
        (!arrives(TcpStream::connect(target)).await).then_some(Fault::Filtered)
    }
}

async fn arrives<T>(attempt: impl Future<Output = io::Result<T>>) -> bool {
    let result = timeout(TIMEOUT, attempt).await;
    result.is_ok_and(|it| it.err().is_none_or(|error| error.kind() == ErrorKind::ConnectionRefused))
}

/// Ends with the error that the peer answers.
async fn send_datagram(target: SocketAddr, size: usize) -> io::Result<()> {
    let socket = UdpSocket::bind("0.0.0.0:0").await?;
    socket.connect(target).await?;
    socket.send(&vec![0; size]).await?;
    socket.ready(Interest::ERROR).await?;
    socket.take_error()?.map_or(Ok(()), Err)
}
