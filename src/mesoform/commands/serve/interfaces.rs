use std::collections::BTreeSet;
use std::net::IpAddr;

/// Maximum number of IP addresses in the server's certificate. A machine with many containers may
/// have thousands of addresses.
const MAX_ADDRESSES: usize = 64;

/// The addresses of this machine. Omits link-local ones of IPv6, which are useless in boot documents (user data).
pub fn addresses() -> Vec<IpAddr> {
    let all = nix::ifaddrs::getifaddrs().into_iter().flatten().filter_map(|interface| {
        let address = interface.address?;
        let v6 =
            address.as_sockaddr_in6().map(|v6| v6.ip()).filter(|ip| !ip.is_unicast_link_local());
        v6.map(IpAddr::from).or_else(|| Some(address.as_sockaddr_in()?.ip().into()))
    });
    all.collect::<BTreeSet<IpAddr>>().into_iter().take(MAX_ADDRESSES).collect()
}

/// The host name of this machine, if it can be used in a certificate.
pub fn host_name() -> Option<String> {
    let name = mesoform_platform::host_name();
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || c == '-' || c == '.';
    (!name.is_empty() && name != "(none)" && name.chars().all(is_allowed)).then_some(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn own_addresses_are_found() {
        assert!(addresses().contains(&IpAddr::from([127, 0, 0, 1])));
    }
}
