use crate::{ClientNetwork, RateLimiter};
use std::net::IpAddr;
use std::time::{Duration, Instant};

/// Limit for the body of a join request, in bytes. A body with five certificate requests has about
/// 3 KiB.
pub const MAX_JOIN_REQUEST: usize = 64 << 10;

/// Maximum number of addresses with recent join requests. Requests from further addresses are refused.
const MAX_ADDRESSES: usize = 4096;

/// Limits the join requests of each address and network, so that a client cannot guess tokens or
/// keep the server busy with verifying signatures.
#[derive(Debug)]
pub struct JoinRateLimiter {
    /// A burst of 30 requests, and then one every 10 s.
    addresses: RateLimiter<IpAddr>,
    /// A burst of 1000 requests, and then 100 a second, since a cluster's hosts often share one /64 network and boot
    /// together. An address is tracked for 10 s after a request, so a network uses at most half of [`MAX_ADDRESSES`].
    networks: RateLimiter<ClientNetwork>,
}

impl Default for JoinRateLimiter {
    fn default() -> Self {
        Self {
            addresses: RateLimiter::new(30, Duration::from_secs(10), MAX_ADDRESSES),
            networks: RateLimiter::new(1000, Duration::from_millis(10), MAX_ADDRESSES),
        }
    }
}

impl JoinRateLimiter {
    /// Counts a request. Returns false if it is above a limit.
    pub fn allow(&mut self, address: IpAddr, now: Instant) -> bool {
        // The network is checked first, so that requests above its limit add no entries to
        // `addresses`.
        self.networks.allow(address.into(), now) && self.addresses.allow(address, now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::Ipv6Addr;

    fn address(network: u16, host: u16) -> IpAddr {
        Ipv6Addr::new(0x2001, 0xdb8, 0, network, 0, 0, 0, host).into()
    }

    #[test]
    fn client_with_many_addresses_blocks_no_other_network() {
        let (mut limiter, start) = (JoinRateLimiter::default(), Instant::now());
        for second in 0..40 {
            let now = start + Duration::from_secs(second.into());
            let hosts = second * 1500..(second + 1) * 1500;
            let allowed = hosts.filter(|host| limiter.allow(address(1, *host), now)).count();
            assert_eq!(allowed, if second == 0 { 1000 } else { 100 });
            assert!(limiter.allow(address(2, second), now), "{second}");
        }
    }

    #[test]
    fn each_host_of_a_network_has_its_own_limit() {
        let (mut limiter, now) = (JoinRateLimiter::default(), Instant::now());
        for host in 0..25 {
            let allowed = (0..40).filter(|_| limiter.allow(address(1, host), now)).count();
            assert_eq!(allowed, 30, "{host}");
        }
    }
}
