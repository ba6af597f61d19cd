//! The kernel's tables of TCP connections.

use crate::error::Result;
use crate::{Arguments, ModuleError};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, ToSocketAddrs as _};

/// TCP states, keyed by their hex codes in `/proc/net/tcp`.
const STATES: [(&str, &str); 6] = [
    ("01", "ESTABLISHED"),
    ("02", "SYN_SENT"),
    ("03", "SYN_RECV"),
    ("04", "FIN_WAIT1"),
    ("05", "FIN_WAIT2"),
    ("06", "TIME_WAIT"),
];

/// Selects the connections that must close for `wait_for` with `state: drained`.
pub struct ConnectionFilter {
    /// Addresses of this host. An unspecified address, such as `0.0.0.0`, matches any address.
    local: Vec<IpAddr>,
    /// Connections with these remote addresses are ignored.
    excluded: Vec<IpAddr>,
    /// The codes of the states that count as active.
    states: Vec<&'static str>,
}

impl ConnectionFilter {
    /// # Errors
    /// A host or a state is unknown.
    pub fn new(arguments: &Arguments) -> Result<Self> {
        let mut excluded = Vec::new();
        for host in arguments.list("exclude_hosts") {
            excluded.extend(addresses(&host)?);
        }
        let wanted = arguments.list("active_connection_states");
        for name in &wanted {
            if !STATES.iter().any(|(_, known)| known == name) {
                let message = format!("unknown active_connection_state ({name}) defined");
                return Err(ModuleError::new(message));
            }
        }
        let is_wanted = |name: &str| wanted.is_empty() || wanted.iter().any(|state| state == name);
        let states = STATES.iter().filter(|(_, name)| is_wanted(name)).map(|(number, _)| *number);
        Ok(Self { local: addresses(&arguments.value("host"))?, excluded, states: states.collect() })
    }

    /// Whether the filter matches a connection to a local port.
    pub fn has_match(&self, port: u16) -> bool {
        ["/proc/net/tcp", "/proc/net/tcp6"].into_iter().any(|path| {
            let table = std::fs::read_to_string(path).unwrap_or_default();
            table.lines().skip(1).any(|line| self.is_match(line, port).unwrap_or(false))
        })
    }

    /// Whether the filter matches the connection in a line of the kernel's table. `None` if the line cannot be parsed.
    fn is_match(&self, line: &str, port: u16) -> Option<bool> {
        let mut fields = line.split_whitespace().skip(1);
        let (local, remote) = (fields.next()?, fields.next()?);
        let state = fields.next()?;
        let (address, local_port) = local.split_once(':')?;
        let is_port = u16::from_str_radix(local_port, 16).ok()? == port;
        let address = parse_address(address)?;
        let is_local = self.local.iter().any(|local| local.is_unspecified() || *local == address);
        let remote = parse_address(remote.split_once(':')?.0)?;
        Some(
            is_port && is_local && self.states.contains(&state) && !self.excluded.contains(&remote),
        )
    }
}

fn addresses(host: &str) -> Result<Vec<IpAddr>> {
    let found = (host, 0).to_socket_addrs();
    let found =
        found.map_err(|error| ModuleError::new(format!("cannot resolve {host}: {error}")))?;
    Ok(found.map(|address| address.ip()).collect())
}

/// Parses an address as the kernel writes it: 32-bit hex words in native byte order. Converts IPv4-mapped IPv6
/// addresses to IPv4.
fn parse_address(text: &str) -> Option<IpAddr> {
    let mut bytes = Vec::new();
    for at in (0..text.len()).step_by(8) {
        let word = u32::from_str_radix(text.get(at..at + 8)?, 16).ok()?;
        bytes.extend(word.to_ne_bytes());
    }
    if let Ok(bytes) = <[u8; 4]>::try_from(&bytes[..]) {
        return Some(IpAddr::V4(Ipv4Addr::from(bytes)));
    }
    let bytes = <[u8; 16]>::try_from(&bytes[..]).ok()?;
    Some(IpAddr::V6(Ipv6Addr::from(bytes)).to_canonical())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[cfg(target_endian = "little")]
    fn active_connections_are_found() {
        let filter = |local: &str, excluded: &str| ConnectionFilter {
            local: vec![local.parse().unwrap()],
            excluded: vec![excluded.parse().unwrap()],
            states: vec!["01"],
        };
        // From 127.0.0.1:8080 to 10.0.0.2, in the state ESTABLISHED.
        let line = "0: 0100007F:1F90 0200000A:D431 01 00000000:00000000 00:00000000 00000000 0 0 1";
        let found = |local, excluded, port| filter(local, excluded).is_match(line, port).unwrap();
        assert!(found("127.0.0.1", "1.1.1.1", 8080) && found("0.0.0.0", "1.1.1.1", 8080));
        assert!(!found("127.0.0.2", "1.1.1.1", 8080) && !found("127.0.0.1", "1.1.1.1", 80));
        assert!(!found("127.0.0.1", "10.0.0.2", 8080));
        let mapped = parse_address("0000000000000000FFFF00000100007F").unwrap();
        assert_eq!(mapped, IpAddr::from([127, 0, 0, 1]));
    }
}
