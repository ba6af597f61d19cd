//! Protection against DNS rebinding: a web page whose host name suddenly resolves to 127.0.0.1 can
//! send requests to local ports. These requests still have the page's host name in `Host` or
//! `Origin`.

use http::request::Parts;
use http::{HeaderMap, Uri, Version, header};
use std::net::IpAddr;

/// The reason to reject a request to a loopback address; `None` if it is addressed to this machine.
pub(crate) fn rejection_cause(parts: &Parts) -> Option<&'static str> {
    let host = authority(&parts.uri, &parts.headers);
    // Browsers always send a host name. Simple health checks use HTTP/1.0 and send no host name.
    let is_simple_check = parts.version < Version::HTTP_11 && has_no_host(parts);
    if !is_simple_check && !host.is_some_and(|host| is_local(&host)) {
        return Some("its Host header is not this machine; use 127.0.0.1 or localhost");
    }
    let mut origins = parts.headers.get_all(header::ORIGIN).iter();
    if !origins.all(|origin| origin.to_str().is_ok_and(origin_is_local)) {
        return Some("its Origin header is another site");
    }
    None
}

fn has_no_host(parts: &Parts) -> bool {
    !parts.headers.contains_key(header::HOST) && parts.uri.authority().is_none()
}

/// The host and port that the request names; `None` if there is not exactly one.
pub(crate) fn authority(uri: &Uri, headers: &HeaderMap) -> Option<String> {
    let mut hosts = headers.get_all(header::HOST).iter();
    match (hosts.next(), hosts.next(), uri.authority()) {
        (Some(value), None, None) => value.to_str().ok().map(str::to_owned),
        (Some(value), None, Some(in_uri)) if value.as_bytes() == in_uri.as_str().as_bytes() => {
            Some(in_uri.as_str().to_owned())
        }
        // HTTP/2 has `:authority` instead of Host.
        (None, None, Some(in_uri)) => Some(in_uri.as_str().to_owned()),
        _ => None,
    }
}

fn origin_is_local(origin: &str) -> bool {
    let rest = origin.strip_prefix("http://").or_else(|| origin.strip_prefix("https://"));
    rest.is_some_and(is_local)
}

/// Whether `authority` (`host` or `host:port`) is this machine: `localhost` or a loopback address.
/// Unlike other host names, these cannot be rebound.
fn is_local(authority: &str) -> bool {
    let Some(host) = without_port(authority) else { return false };
    if host.eq_ignore_ascii_case("localhost") {
        return true;
    }
    let bare = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host);
    bare.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
}

/// The host in `authority`; `None` if the port is not a number.
fn without_port(authority: &str) -> Option<&str> {
    let end_of_host = authority.rfind(']').unwrap_or(0);
    match authority[end_of_host..].split_once(':') {
        None => Some(authority),
        Some((_, port)) if !port.bytes().all(|byte| byte.is_ascii_digit()) => None,
        Some((_, port)) => Some(&authority[..authority.len() - port.len() - 1]),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::Request;

    fn passes(host: &str, origin: Option<&str>) -> bool {
        let mut request = Request::get("/").header("host", host);
        if let Some(origin) = origin {
            request = request.header("origin", origin);
        }
        rejection_cause(&request.body(()).unwrap().into_parts().0).is_none()
    }

    #[test]
    fn local_names_pass_with_any_port() {
        for host in ["localhost", "LOCALHOST:5050", "127.0.0.1:1", "127.0.0.2", "[::1]", "[::1]:80"]
        {
            assert!(passes(host, None), "{host}");
            assert!(passes(host, Some(&format!("http://{host}"))), "{host}");
        }
    }

    #[test]
    fn foreign_names_are_rejected() {
        for host in [
            "",
            "evil.example",
            "localhost.evil.example",
            "127.0.0.1.evil.example",
            "10.0.0.1",
            "0.0.0.0",
            "evil.example:80@127.0.0.1",
            "localhost:80:80",
            "[::1",
            "[::1]x",
        ] {
            assert!(!passes(host, None), "{host}");
        }
        for origin in
            ["null", "http://evil.example", "http://localhost.evil.example", "file://", ""]
        {
            assert!(!passes("localhost", Some(origin)), "{origin}");
        }
    }

    #[test]
    fn exactly_one_host_is_required() {
        let two = Request::get("/").header("host", "localhost").header("host", "evil.example");
        assert!(rejection_cause(&two.body(()).unwrap().into_parts().0).is_some());
        assert!(rejection_cause(&Request::get("/").body(()).unwrap().into_parts().0).is_some());
        let differ = Request::get("http://evil.example/").header("host", "localhost");
        assert!(rejection_cause(&differ.body(()).unwrap().into_parts().0).is_some());
        let passes_over_http10 = |request: http::request::Builder| {
            let request = request.version(Version::HTTP_10).body(()).unwrap();
            rejection_cause(&request.into_parts().0).is_none()
        };
        assert!(passes_over_http10(Request::get("/")));
        assert!(!passes_over_http10(Request::get("/").header("host", "evil.example")));
        assert!(!passes_over_http10(Request::get("http://evil.example/")));
        assert!(!passes_over_http10(Request::get("/").header("origin", "http://evil.example")));
    }
}
