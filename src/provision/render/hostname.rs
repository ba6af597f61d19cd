use std::net::IpAddr;

/// Host name for a machine: its name in the inventory without the domain, which would interfere
/// with the resolution of service names. `None` if the inventory uses an address or an invalid host
/// name; the machine then keeps its name.
pub fn hostname(name: &str) -> Option<String> {
    if name.parse::<IpAddr>().is_ok() {
        return None;
    }
    let label = name.split('.').next().unwrap_or_default();
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || c == '-';
    let is_valid = (1..=63).contains(&label.len())
        && label.chars().all(is_allowed)
        && !label.starts_with('-')
        && !label.ends_with('-');
    is_valid.then(|| label.to_ascii_lowercase())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn domain_is_removed_and_addresses_are_rejected() {
        assert_eq!(hostname("M1.example.org").as_deref(), Some("m1"));
        assert_eq!(hostname("h1").as_deref(), Some("h1"));
        for none in ["10.0.0.1", "fe80::1", "a_b", "-a", "", ".org"] {
            assert_eq!(hostname(none), None, "{none}");
        }
    }
}
