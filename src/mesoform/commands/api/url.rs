//! The values of `--url`.

use crate::exit::CommandError;
use reqwest::Url;
use std::net::IpAddr;

/// The port of a scheduler, for an address without a scheme.
const DEFAULT_PORT: u16 = 8080;

#[derive(Debug, PartialEq, Eq)]
pub struct SchedulerUrl {
    pub uses_tls: bool,
    /// An IPv6 address has no brackets.
    pub host: String,
    pub port: u16,
}

impl SchedulerUrl {
    /// Accepts `https://h1:8080`, an address that was copied from the web UI, and `h1`.
    pub fn parse(text: &str) -> Result<Self, CommandError> {
        // The message does not repeat the URL, which may contain a password.
        let invalid = |cause: &str| CommandError::Usage(format!("--url: {cause}"));
        let (text, example) = (text.trim(), "use an address such as https://h1:8080");
        // A scheme without a default port keeps any port that the text has.
        let has_scheme = text.contains("://");
        let url = Url::parse(&if has_scheme { text.to_owned() } else { format!("api://{text}") });
        let url = url.map_err(|error| invalid(&format!("{error}; {example}")))?;
        if !url.username().is_empty() || url.password().is_some() {
            return Err(invalid("other users can see a password in a URL; use --token-file"));
        }
        let is_http = !has_scheme || ["http", "https"].contains(&url.scheme());
        let host = url.host_str().filter(|_| is_http).ok_or_else(|| invalid(example))?;
        if !["", "ui", "v2", "v2/apps"].contains(&url.path().trim_matches('/')) {
            return Err(invalid(&format!("the API cannot be below a path; {example}")));
        }
        Ok(Self {
            uses_tls: url.scheme() != "http",
            host: host.trim_matches(['[', ']']).to_owned(),
            port: url.port_or_known_default().unwrap_or(DEFAULT_PORT),
        })
    }

    pub fn is_loopback(&self) -> bool {
        self.host == "localhost" || self.host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_are_read_as_people_write_them() {
        for (text, uses_tls, host, port) in [
            ("https://h1:8080/", true, "h1", 8080),
            ("https://apps.example.com", true, "apps.example.com", 443),
            ("http://[::1]:18080/ui/#/apps", false, "::1", 18080),
            ("h1", true, "h1", 8080),
            (" 10.0.0.1:443", true, "10.0.0.1", 443),
        ] {
            let expected = SchedulerUrl { uses_tls, host: host.to_owned(), port };
            assert_eq!(SchedulerUrl::parse(text).unwrap(), expected);
        }
        for text in ["", "ftp://h1", "https://h1/marathon", "h1:x", "https://admin:hunter2@h1"] {
            let error = SchedulerUrl::parse(text).unwrap_err().to_string();
            assert!(error.starts_with("--url: ") && !error.contains("hunter2"), "{error}");
        }
    }
}
