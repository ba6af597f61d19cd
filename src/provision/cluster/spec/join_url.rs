//! URL of the server for joining hosts.

use mesoform_inventory::Var;
use std::net::IpAddr;

/// `https://host:port` of `mesoform serve`.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub struct JoinUrl {
    host: String,
    port: u16,
}

impl JoinUrl {
    /// Description of valid values.
    pub(super) const VALID_VALUES: &str =
        "https://HOST:PORT of `mesoform serve`, as hosts reach it";

    pub(super) fn of(var: &Var) -> Option<Self> {
        let text = var.as_text()?;
        let rest = text.strip_prefix("https://")?;
        let rest = rest.strip_suffix('/').unwrap_or(rest);
        let (host, port) = rest.rsplit_once(':')?;
        let port = port.parse().ok().filter(|port| *port > 0)?;
        let (host, is_v6) = match host.strip_prefix('[') {
            Some(inner) => (inner.strip_suffix(']')?, true),
            None => (host, false),
        };
        let address = host.parse::<IpAddr>();
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-.".contains(c);
        let named = !host.is_empty() && host.len() <= 253 && host.chars().all(is_allowed);
        let is_valid = match address {
            Ok(address) => address.is_ipv6() == is_v6,
            Err(_) => named && !is_v6,
        };
        is_valid.then(|| Self { host: host.to_owned(), port })
    }

    /// The host name or address that the server's certificate must contain.
    pub fn host(&self) -> &str {
        &self.host
    }
}

impl std::fmt::Display for JoinUrl {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.host.contains(':') {
            true => write!(f, "https://[{}]:{}", self.host, self.port),
            false => write!(f, "https://{}:{}", self.host, self.port),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use mesoform_inventory::Origin;

    fn of(text: &str) -> Option<JoinUrl> {
        JoinUrl::of(&Var::new(text.into(), Origin::option("-e")))
    }

    #[test]
    fn host_and_port_are_accepted() {
        for (text, host, shown) in [
            ("https://10.0.0.1:8000/", "10.0.0.1", "https://10.0.0.1:8000"),
            ("https://ops.example.org:443", "ops.example.org", "https://ops.example.org:443"),
            ("https://[2001:db8::1]:8000", "2001:db8::1", "https://[2001:db8::1]:8000"),
        ] {
            let url = of(text).unwrap();
            assert_eq!((url.host(), url.to_string().as_str()), (host, shown));
        }
    }

    #[test]
    fn other_urls_are_refused() {
        for text in [
            "http://10.0.0.1:8000",
            "https://10.0.0.1",
            "https://:8000",
            "https://h:0",
            "https://u:p@h:1",
            "https://h:1/path",
            "https://2001:db8::1:8000",
            "https://[h]:1",
            "https://a b:1",
            "",
        ] {
            assert_eq!(of(text), None, "{text}");
        }
    }
}
