//! Host names and addresses with optional ports.

use crate::InventoryErrorKind;
use std::net::Ipv6Addr;

/// Whether a host name may contain ranges such as `[1:3]`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Ranges {
    Allowed,
    Refused,
}

/// Whether the text is a host name or address (or a range of them) with an optional port, by the
/// rules of Ansible's `parse_address`.
pub(crate) fn is_address(text: &str) -> bool {
    let (host, _) = split_port(text);
    is_host(host, Ranges::Allowed)
}

/// Splits a host and its port. Like Ansible, accepts most names that are not valid addresses, but
/// rejects obvious typos.
pub(crate) fn host_and_port(
    text: &str,
    ranges: Ranges,
) -> Result<(&str, Option<u16>), InventoryErrorKind> {
    let is_name_byte =
        |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'-' | b'_');
    if !text.is_empty() && text.bytes().all(is_name_byte) {
        return Ok((text, None));
    }
    let (host, port) = split_port(text);
    let (host, port) = if is_host(host, ranges) { (host, port) } else { (text, None) };
    let port = match port {
        None => None,
        Some(port) => match port.parse() {
            Ok(0) | Err(_) => return Err(InventoryErrorKind::Port { port: port.to_owned() }),
            Ok(port) => Some(port),
        },
    };
    check_name(host, ranges)?;
    Ok((host, port))
}

/// Splits the name of a host that a playbook adds, such as `host:22`. As in Ansible, anything but a valid `name:port`
/// is taken whole as the name.
pub fn name_and_port(text: &str) -> (&str, Option<u16>) {
    let (host, port) = split_port(text);
    match port.map(str::parse::<u16>) {
        Some(Ok(port)) if is_host(host, Ranges::Refused) => (host, Some(port)),
        _ => (text, None),
    }
}

/// Splits at the last colon if only digits follow.
fn split_port(text: &str) -> (&str, Option<&str>) {
    let Some((host, port)) = text.rsplit_once(':') else { return (text, None) };
    if port.is_empty() || !port.bytes().all(|b| b.is_ascii_digit()) {
        return (text, None);
    }
    if let Some(inner) = host.strip_prefix('[').and_then(|h| h.strip_suffix(']')) {
        // `[::1]:22`, but not the range in `[1:3]:22`.
        if !inner.contains(['[', ']']) && !is_range(inner) {
            return (inner, Some(port));
        }
    }
    match without_brackets(host) {
        Some(rest) if !rest.contains(':') => (host, Some(port)),
        _ => (text, None),
    }
}

/// Removes bracketed parts. Returns `None` if brackets are unbalanced.
fn without_brackets(text: &str) -> Option<String> {
    let mut rest = String::new();
    let mut inside = false;
    for c in text.chars() {
        match (c, inside) {
            ('[', false) => inside = true,
            (']', true) => inside = false,
            ('[' | ']', _) => return None,
            (c, false) => rest.push(c),
            (_, true) => {}
        }
    }
    (!inside).then_some(rest)
}

fn is_host(text: &str, ranges: Ranges) -> bool {
    if ranges == Ranges::Refused && text.contains('[') {
        return false;
    }
    is_ipv6(text) || is_hostname(text)
}

/// A range can replace a part of an address: `fd00::[1:9]`. A link-local address can have a zone: `fe80::1%eth0`.
fn is_ipv6(text: &str) -> bool {
    if !text.contains(':') {
        return false;
    }
    let mut plain = String::new();
    let is_zone = |zone: &str| {
        !zone.is_empty() && zone.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c))
    };
    let mut rest = match text.split_once('%') {
        Some((address, zone)) if is_zone(zone) => address,
        _ => text,
    };
    while let Some(open) = rest.find('[') {
        let Some(close) = rest[open..].find(']').map(|at| open + at) else { return false };
        if !is_hexadecimal_range(&rest[open + 1..close]) {
            return false;
        }
        plain.push_str(&rest[..open]);
        plain.push('0');
        rest = &rest[close + 1..];
    }
    plain.push_str(rest);
    plain.parse::<Ipv6Addr>().is_ok()
}

/// Labels of letters, digits, `_`, `-` and ranges, joined by dots.
fn is_hostname(text: &str) -> bool {
    let mut rest = text;
    let mut at_label_start = true;
    let mut last = None;
    while let Some(c) = rest.chars().next() {
        if c == '[' {
            let Some(close) = rest.find(']') else { return false };
            if !is_range(&rest[1..close]) {
                return false;
            }
            (last, at_label_start) = (Some(']'), false);
            rest = &rest[close + 1..];
            continue;
        }
        match c {
            '.' if at_label_start || matches!(last, Some('-' | '_')) => return false,
            '.' => at_label_start = true,
            '-' if at_label_start => return false,
            c if c.is_alphanumeric() || c == '_' || c == '-' => at_label_start = false,
            _ => return false,
        }
        last = Some(c);
        rest = &rest[c.len_utf8()..];
    }
    !at_label_start && !matches!(last, Some('-' | '_'))
}

/// Whether `text` is the content of a range's brackets, such as `1:3`, `a:c` or `01:10:2`.
fn is_range(text: &str) -> bool {
    let digits = |s: &str| !s.is_empty() && s.bytes().all(|b| b.is_ascii_digit());
    let letter = |s: &str| s.len() == 1 && s.bytes().all(|b| b.is_ascii_alphabetic());
    let parts: Vec<&str> = text.split(':').collect();
    let (begin, end) = match parts[..] {
        [begin, end] => (begin, end),
        [begin, end, step] if digits(step) => (begin, end),
        _ => return false,
    };
    (digits(begin) && digits(end)) || (letter(begin) && letter(end))
}

fn is_hexadecimal_range(text: &str) -> bool {
    let hex = |s: &str| !s.is_empty() && s.bytes().all(|b| b.is_ascii_hexdigit());
    let parts: Vec<&str> = text.split(':').collect();
    matches!(parts[..], [b, e] if hex(b) && hex(e))
        || matches!(parts[..], [b, e, s] if hex(b) && hex(e) && s.bytes().all(|b| b.is_ascii_digit()))
}

/// Rejects names that Ansible accepts but that are obviously typos.
fn check_name(name: &str, ranges: Ranges) -> Result<(), InventoryErrorKind> {
    let error_kind = |hint| Err(InventoryErrorKind::HostName { name: name.to_owned(), hint });
    if name.is_empty() {
        return error_kind("a line must begin with the name of a host");
    }
    if name.contains('=') {
        return error_kind("a line must begin with the name of a host, followed by key=value");
    }
    let Some(plain) = without_brackets(name) else {
        return error_kind("close every [ with a ]");
    };
    if ranges == Ranges::Refused && name.contains('[') {
        return error_kind(
            "ranges work in inventory files only; separate several hosts with commas",
        );
    }
    if plain.contains(':') && !is_ipv6(name) {
        return error_kind(
            "only a port can follow a colon; write IPv6 addresses with a port as [address]:port, \
             and ranges with a port as web[0:2]:22, not web[:2]:22",
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::{Ranges, host_and_port, is_address, name_and_port};

    #[test]
    fn port_is_split_from_the_host() {
        let parse = |text| host_and_port(text, Ranges::Allowed).ok();
        assert_eq!(parse("h:22"), Some(("h", Some(22))));
        assert_eq!(parse("web[1:2]:22"), Some(("web[1:2]", Some(22))));
        assert_eq!(parse("[::1]:22"), Some(("::1", Some(22))));
        assert_eq!(parse("fd00::1"), Some(("fd00::1", None)));
        assert_eq!(parse("fd00::[1:3]"), Some(("fd00::[1:3]", None)));
        assert_eq!(parse("10.0.0.1:2222"), Some(("10.0.0.1", Some(2222))));
        assert_eq!(parse("user@host"), Some(("user@host", None)));
        assert_eq!(parse("fe80::1%eth0"), Some(("fe80::1%eth0", None)));
        assert_eq!(parse("[fe80::1%eth0]:22"), Some(("fe80::1%eth0", Some(22))));
        let typos = ["h:", "h:70000", "h:0", "", "h:ssh", "web[:2]:22", "a[1:2", "x=1"];
        for typo in typos.into_iter().chain(["fe80::1%eth0:22", "fe80::1%"]) {
            assert!(host_and_port(typo, Ranges::Allowed).is_err(), "{typo}");
        }
    }

    #[test]
    fn names_of_added_hosts_can_have_a_port() {
        for (text, name, port) in [
            ("h", "h", None),
            ("h.example.net:2222", "h.example.net", Some(2222)),
            ("10.0.0.1:22", "10.0.0.1", Some(22)),
            ("[::1]:22", "::1", Some(22)),
            ("fd00::1", "fd00::1", None),
            ("web[1:2]:22", "web[1:2]:22", None),
            ("a b:22", "a b:22", None),
            ("h:ssh", "h:ssh", None),
        ] {
            assert_eq!(name_and_port(text), (name, port), "{text}");
        }
    }

    #[test]
    fn addresses_are_recognised() {
        for yes in ["a", "a.b-c", "web[1:3].x", "[a:c]x", "1.2.3.4", "::1", "_a", "a[0:9:3]:80"] {
            assert!(is_address(yes), "{yes}");
        }
        for no in ["a:b", "web*", "a-", "a..b", "web[0]", "web[:2]", "~x", "!a", "-a", "", "a."] {
            assert!(!is_address(no), "{no}");
        }
    }
}
