//! Determines the name and address of this host.

use std::io::{Error, Result};
use std::net::{IpAddr, Ipv6Addr, SocketAddr, ToSocketAddrs as _, UdpSocket};

/// Host name without its domain, and the local address of a connection to one of `endpoints`.
pub fn name_and_address(endpoints: &[String]) -> Result<(String, IpAddr)> {
    let name = std::fs::read_to_string("/proc/sys/kernel/hostname")?;
    let name = name.trim().split('.').next().unwrap_or_default().to_ascii_lowercase();
    if matches!(name.as_str(), "" | "localhost" | "(none)") {
        return Err(Error::other("this machine has no host name yet"));
    }
    let mut last_error =
        Error::other("cannot determine the local address: no join endpoint is set");
    for endpoint in endpoints {
        match address_to(endpoint.trim_start_matches("https://").trim_end_matches('/')) {
            Ok(address) => return Ok((name, address)),
            Err(error) => last_error = error,
        }
    }
    Err(last_error)
}

/// The local address that the kernel uses to reach `endpoint`. Connecting a UDP socket selects this
/// address, and sends nothing.
fn address_to(endpoint: &str) -> Result<IpAddr> {
    let resolved = endpoint.to_socket_addrs()?.next();
    let endpoint = resolved.ok_or_else(|| Error::other(format!("cannot resolve {endpoint}")))?;
    let any: SocketAddr = match endpoint {
        SocketAddr::V4(_) => ([0, 0, 0, 0], 0).into(),
        SocketAddr::V6(_) => (Ipv6Addr::UNSPECIFIED, 0).into(),
    };
    let socket = UdpSocket::bind(any)?;
    socket.connect(endpoint)?;
    Ok(socket.local_addr()?.ip())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn own_address_is_detected() {
        let local = IpAddr::from([127, 0, 0, 1]);
        assert_eq!(address_to("127.0.0.1:8000").unwrap(), local);
        assert!(address_to("no-port").is_err());
        assert!(name_and_address(&[]).is_err());
    }
}
