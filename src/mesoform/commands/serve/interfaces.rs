use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// Maximum number of IP addresses in the server's certificate. A machine with many containers may
/// have thousands of addresses.
const MAX_ADDRESSES: usize = 64;

/// The addresses of this machine, from the kernel.
pub fn addresses() -> Vec<IpAddr> {
    let read = |path| std::fs::read_to_string(path).unwrap_or_default();
    let (v4, v6) = (read("/proc/net/fib_trie"), read("/proc/net/if_inet6"));
    parse_ipv4(&v4).into_iter().chain(parse_ipv6(&v6)).take(MAX_ADDRESSES).collect()
}

/// The host name of this machine, if it can be used in a certificate.
pub fn host_name() -> Option<String> {
    let name = std::fs::read_to_string("/proc/sys/kernel/hostname").ok()?.trim().to_owned();
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || c == '-' || c == '.';
    (!name.is_empty() && name != "(none)" && name.chars().all(is_allowed)).then_some(name)
}

/// Parses `/proc/net/fib_trie`. The leaves of the trie contain an address and its type.
fn parse_ipv4(trie: &str) -> BTreeSet<IpAddr> {
    let (mut found, mut last) = (BTreeSet::new(), None::<Ipv4Addr>);
    for line in trie.lines().map(str::trim) {
        if let Some(address) = line.strip_prefix("|-- ") {
            last = address.parse().ok();
        } else if line.starts_with("/32 host LOCAL") {
            found.extend(last.map(IpAddr::from));
        }
    }
    found
}

/// Parses `/proc/net/if_inet6`. Ignores link-local addresses, which are useless as server addresses
/// in boot documents (user data).
fn parse_ipv6(table: &str) -> BTreeSet<IpAddr> {
    let names = table.lines().filter_map(|line| line.split_whitespace().next());
    let addresses = names.filter_map(|hex| u128::from_str_radix(hex, 16).ok());
    let addresses = addresses.map(Ipv6Addr::from_bits);
    addresses.filter(|address| !address.is_unicast_link_local()).map(IpAddr::from).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kernel_interface_table_is_parsed() {
        let trie = "Main:\n  +-- 0.0.0.0/0 3 0 5\n     |-- 0.0.0.0\n        /0 universe UNICAST\n     \
            |-- 192.0.2.7\n        /32 host LOCAL\n     |-- 192.0.2.255\n        /32 link BROADCAST\n     \
            |-- 127.0.0.1\n        /32 host LOCAL\n";
        let texts = |found: BTreeSet<IpAddr>| {
            found.iter().map(ToString::to_string).collect::<Vec<_>>().join(" ")
        };
        assert_eq!(texts(parse_ipv4(trie)), "127.0.0.1 192.0.2.7");
        let table = "00000000000000000000000000000001 01 80 10 80       lo\n\
            fe80000000000000020c29fffe000001 02 40 20 80     eth0\n\
            20010db8000000000000000000000005 02 40 00 80     eth0\n";
        assert_eq!(texts(parse_ipv6(table)), "::1 2001:db8::5");
    }

    #[test]
    fn own_addresses_are_found() {
        assert!(addresses().contains(&IpAddr::from([127, 0, 0, 1])));
    }
}
