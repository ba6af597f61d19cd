//! Finds the ports of sshd, which all tables spare. Behind NAT, the inventory has another one.

use std::collections::BTreeSet;
use std::fs;

pub fn ssh_ports() -> BTreeSet<u16> {
    let included = fs::read_dir("/etc/ssh/sshd_config.d").into_iter().flatten().flatten();
    let files = included.map(|entry| entry.path()).chain(["/etc/ssh/sshd_config".into()]);
    let texts = files.filter_map(|path| fs::read_to_string(path).ok());
    texts.flat_map(|text| ports_in(&text)).chain([22]).collect()
}

pub fn ports_in(config: &str) -> Vec<u16> {
    let port = |line: &str| {
        let mut words = line.split([' ', '\t', '=', '"']).filter(|word| !word.is_empty());
        match (words.next()?.to_ascii_lowercase().as_str(), words.next()?) {
            ("port", port) => port.parse().ok(),
            ("listenaddress", address) if address.parse::<std::net::IpAddr>().is_err() => {
                address.rsplit_once(':')?.1.parse().ok()
            }
            _ => None,
        }
    };
    config.lines().filter_map(port).collect()
}
