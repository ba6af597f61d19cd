//! Tells a dead WireGuard tunnel from a dead instance. The agent stays connected in both cases.

use mesoform_subnets::{PROBE_PORT, Subnet, TUNNELS_FILE};
use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::net::IpAddr;
use std::time::Duration;
use tokio::net::TcpStream;

const TIMEOUT: Duration = Duration::from_secs(2);

/// Whether `address`, of a host or a container, is behind a tunnel that does not answer.
pub async fn is_cut_off(address: IpAddr) -> bool {
    let json = tokio::fs::read(TUNNELS_FILE).await.unwrap_or_default();
    let peers: BTreeMap<Subnet, IpAddr> = serde_json::from_slice(&json).unwrap_or_default();
    let is_behind = |(subnet, host): &(Subnet, IpAddr)| {
        *host == address || matches!(address, IpAddr::V4(it) if subnet.net().contains(&it))
    };
    let Some((subnet, _)) = peers.into_iter().find(is_behind) else { return false };
    let result =
        tokio::time::timeout(TIMEOUT, TcpStream::connect((subnet.gateway(), PROBE_PORT))).await;
    result.map_or(true, |it| it.is_err_and(|error| error.kind() != ErrorKind::ConnectionRefused))
}
