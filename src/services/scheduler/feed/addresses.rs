//! Resolves the hosts that the inventory gives names instead of addresses, since DNS and balancers
//! need addresses.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::time::Duration;
use tokio::task::JoinSet;

const LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
pub struct Addresses {
    /// `None`: no lookup has succeeded yet.
    by_name: BTreeMap<String, Option<IpAddr>>,
    lookups: JoinSet<(String, Option<IpAddr>)>,
    /// The address from which this host reaches other hosts.
    own: Option<IpAddr>,
    has_changed: bool,
}

impl Addresses {
    /// The address of a host. For a new name, starts a lookup and returns `None`.
    pub fn get(&mut self, host: &str) -> Option<IpAddr> {
        let address = match host.parse::<IpAddr>() {
            Ok(address) => address,
            Err(_) => match self.resolved(host)? {
                // On Debian, a host's own name resolves to a loopback address.
                address if address.is_loopback() => return self.own.or(Some(address)),
                address => address,
            },
        };
        if self.own.is_none() && !address.is_loopback() && !self.by_name.is_empty() {
            self.own = source_address_for(address);
            self.has_changed |= self.own.is_some();
        }
        Some(address)
    }

    fn resolved(&mut self, name: &str) -> Option<IpAddr> {
        if !self.by_name.contains_key(name) {
            self.by_name.insert(name.to_owned(), None);
            self.lookups.spawn(look_up(name.to_owned()));
        }
        *self.by_name.get(name)?
    }

    /// Looks up all names again. A name keeps its address if its lookup fails.
    pub fn refresh(&mut self) {
        for name in self.by_name.keys() {
            self.lookups.spawn(look_up(name.clone()));
        }
    }

    /// Waits for one lookup. Returns `None` if none is running. Can be cancelled.
    pub async fn finish_lookup(&mut self) -> Option<()> {
        match self.lookups.join_next().await? {
            Ok((name, Some(address))) => {
                self.has_changed |= self.by_name.insert(name, Some(address)) != Some(Some(address));
            }
            Ok((name, None)) => tracing::warn!(name, "the address of a host cannot be resolved"),
            Err(_) => {}
        }
        Some(())
    }

    /// Whether earlier results of [`Self::get`] are outdated.
    pub fn take_change(&mut self) -> bool {
        std::mem::take(&mut self.has_changed)
    }
}

async fn look_up(name: String) -> (String, Option<IpAddr>) {
    let lookup = tokio::net::lookup_host((name.clone(), 0));
    let found = tokio::time::timeout(LOOKUP_TIMEOUT, lookup).await.ok().and_then(Result::ok);
    // The services of a host with a name listen on IPv4.
    let addresses = found.into_iter().flatten().map(|found| found.ip());
    (name, addresses.min_by_key(|address| (address.is_loopback(), address.is_ipv6())))
}

/// Asks the routing table; sends no packet.
fn source_address_for(other: IpAddr) -> Option<IpAddr> {
    let any: IpAddr = match other {
        IpAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        IpAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    };
    let socket = UdpSocket::bind(SocketAddr::new(any, 0)).ok()?;
    socket.connect(SocketAddr::new(other, 9)).ok()?;
    Some(socket.local_addr().ok()?.ip())
}
