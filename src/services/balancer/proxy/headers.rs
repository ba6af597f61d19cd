//! Rewrites the headers of requests and responses for the next connection (RFC 9110, 7.6.1).

use super::refusal::Refusal;
use super::{Client, PortKind};
use crate::access_log::Entry;
use http::header::{
    CONNECTION, CONTENT_LENGTH, CONTENT_TYPE, COOKIE, EXPECT, HOST, TE, TRANSFER_ENCODING, UPGRADE,
};
use http::request::Parts;
use http::{HeaderMap, HeaderName, HeaderValue, Version};
use std::borrow::Cow;
use std::net::IpAddr;

static FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");
static FORWARDED_HOST: HeaderName = HeaderName::from_static("x-forwarded-host");
static FORWARDED_PORT: HeaderName = HeaderName::from_static("x-forwarded-port");
static FORWARDED_PROTO: HeaderName = HeaderName::from_static("x-forwarded-proto");

/// The protocol in which a request goes to an instance.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Exchange {
    Http1,
    /// HTTP/1.1 with a switch to another protocol, usually WebSocket.
    Upgrade,
    /// HTTP/2 without TLS.
    Grpc,
}

impl Exchange {
    pub fn of(head: &Parts) -> Self {
        if head.version == Version::HTTP_2 {
            let content_type = head.headers.get(CONTENT_TYPE).map(HeaderValue::as_bytes);
            return match content_type.and_then(|text| text.strip_prefix(b"application/grpc")) {
                Some([] | [b'+' | b';', ..]) => Self::Grpc,
                _ => Self::Http1,
            };
        }
        // After a switch to HTTP/2, further requests would pass without routing.
        let is_upgrade = head.version == Version::HTTP_11
            && head.headers.contains_key(UPGRADE)
            && has_token(&head.headers, &CONNECTION, "upgrade")
            && !tokens(&head.headers, &UPGRADE)
                .any(|name| name.to_ascii_lowercase().starts_with("h2"));
        if is_upgrade { Self::Upgrade } else { Self::Http1 }
    }
}

/// Who has sent a request, according to the trusted proxies before the balancer.
#[derive(Debug, Clone, Copy)]
pub(super) struct Sender {
    pub address: IpAddr,
    pub uses_tls: bool,
}

impl Sender {
    pub fn of(client: &Client, headers: &HeaderMap) -> Self {
        let mut sender = Self { address: client.address, uses_tls: client.uses_tls };
        if !client.is_trusted_proxy {
            return sender;
        }
        if let Some(scheme) = tokens(headers, &FORWARDED_PROTO).next_back() {
            sender.uses_tls = ["https", "wss"].iter().any(|it| scheme.eq_ignore_ascii_case(it));
        }
        // Each proxy appends the address of its client. Anything before the first one is unproven.
        for entry in tokens(headers, &FORWARDED_FOR).rev() {
            if !client.state.trusts(sender.address) {
                break;
            }
            sender.address = parse_address(entry).unwrap_or(IpAddr::from([0; 4]));
        }
        sender
    }
}

/// Proxies also write ports, brackets, quotation marks, zones, and IPv4 addresses mapped to IPv6.
fn parse_address(text: &str) -> Option<IpAddr> {
    let text = text.trim_matches('"');
    let address = match text.strip_prefix('[') {
        Some(rest) => rest.split_once(']')?.0,
        None => {
            text.split_once(':').filter(|(_, port)| !port.contains(':')).map_or(text, |it| it.0)
        }
    };
    address.split('%').next()?.parse().ok().map(|address: IpAddr| address.to_canonical())
}

/// The port in a value of `Host`.
pub(super) fn port_in(host: &HeaderValue) -> Option<u16> {
    host.to_str().ok()?.rsplit_once(':')?.1.parse().ok()
}

/// Whether the headers ask for, or carry, a login that lasts as long as their connection.
pub(super) fn binds_connection(headers: &HeaderMap, name: &HeaderName) -> bool {
    let schemes =
        headers.get_all(name).into_iter().flat_map(|it| it.as_bytes().split(|byte| *byte == b','));
    schemes.filter_map(|it| it.trim_ascii_start().split(|byte| *byte == b' ').next()).any(
        |scheme| {
            ["ntlm", "negotiate", "kerberos"]
                .iter()
                .any(|it| scheme.eq_ignore_ascii_case(it.as_bytes()))
        },
    )
}

/// Records a status of gRPC in the headers or trailers, if it stands for a fault of the server.
pub(super) fn note_grpc_failure(headers: &HeaderMap, entry: &mut Entry) {
    const FAULTS: [(&str, &str); 6] = [
        ("2", "UNKNOWN"),
        ("4", "DEADLINE_EXCEEDED"),
        ("12", "UNIMPLEMENTED"),
        ("13", "INTERNAL"),
        ("14", "UNAVAILABLE"),
        ("15", "DATA_LOSS"),
    ];
    let status = headers.get("grpc-status");
    if let Some((_, name)) =
        status.and_then(|status| FAULTS.iter().find(|(code, _)| status == code))
    {
        entry.has_failed = true;
        entry.cause.get_or_insert_with(|| {
            format!("The call has ended with the gRPC status {name}.").into()
        });
    }
}

/// The items of a header that is a list. A value that is not ASCII counts as one invalid item.
fn tokens<'a>(
    headers: &'a HeaderMap,
    name: &HeaderName,
) -> impl DoubleEndedIterator<Item = &'a str> + use<'a> {
    let values = headers.get_all(name).into_iter().map(|value| value.to_str().unwrap_or("?"));
    values.flat_map(|value| value.split(',')).map(str::trim)
}

fn has_token(headers: &HeaderMap, name: &HeaderName, token: &str) -> bool {
    tokens(headers, name).any(|item| item.eq_ignore_ascii_case(token))
}

/// Checks size and framing, and makes `Host` the only place of the host name.
pub(super) fn validate(head: &mut Parts, max_size: u32) -> Result<(), Refusal> {
    let target = head.uri.path_and_query().map_or("", |target| target.as_str());
    let fields = head.headers.iter().map(|(name, value)| name.as_str().len() + value.len());
    if target.len() + fields.sum::<usize>() > max_size as usize {
        return Err(Refusal::LargeHead(max_size));
    }
    if !head.uri.path().starts_with('/') && head.method != http::Method::OPTIONS {
        return Err(Refusal::BadPath);
    }
    if tokens(&head.headers, &TRANSFER_ENCODING).nth(1).is_some() {
        return Err(Refusal::TransferEncoding);
    }
    if head.headers.get_all(HOST).iter().nth(1).is_some() {
        return Err(Refusal::BadHost);
    }
    if let Some(authority) = head.uri.authority() {
        let host = HeaderValue::from_str(authority.as_str()).map_err(|_| Refusal::BadHost)?;
        head.headers.insert(HOST, host);
    }
    Ok(())
}

/// The name in `Host`: in lower case, without the port and without a final dot.
pub(super) fn host_name(headers: &HeaderMap) -> Option<Cow<'_, str>> {
    let host = headers.get(HOST)?.to_str().ok()?;
    let is_port = |port: &str| port.bytes().all(|byte| byte.is_ascii_digit());
    let name =
        host.rsplit_once(':').filter(|(_, port)| is_port(port)).map_or(host, |(name, _)| name);
    let name = name.strip_suffix('.').unwrap_or(name);
    let is_valid = |byte: u8| byte.is_ascii_alphanumeric() || b"-._".contains(&byte);
    let is_ipv6 = name.starts_with('[') && name.ends_with(']');
    if name.is_empty() || !(is_ipv6 || name.bytes().all(is_valid)) {
        return None;
    }
    let has_upper_case = name.bytes().any(|byte| byte.is_ascii_uppercase());
    Some(if has_upper_case { name.to_ascii_lowercase().into() } else { name.into() })
}

pub(super) fn prepare_request(
    head: &mut Parts,
    client: &Client,
    sender: Sender,
    exchange: Exchange,
) {
    let headers = &mut head.headers;
    let accepts_trailers = has_token(headers, &TE, "trailers");
    // `forward` decides about `Expect`. CGI would turn `Proxy` into the variable `HTTP_PROXY`.
    remove_for_next_hop(headers, exchange == Exchange::Upgrade, |name| {
        name == EXPECT
            || name == "proxy"
            || (!client.is_trusted_proxy && describes_sender(name.as_str()))
    });
    if accepts_trailers {
        headers.insert(TE, HeaderValue::from_static("trailers"));
    }
    if head.version == Version::HTTP_2 && exchange != Exchange::Grpc {
        join(headers, &COOKIE, b"; ");
    }
    let scheme = if client.uses_tls { "https" } else { "http" };
    if headers.append(&FORWARDED_FOR, client.address_header.clone()) {
        join(headers, &FORWARDED_FOR, b", ");
    }
    let port = match client.is_trusted_proxy && headers.contains_key(&FORWARDED_PROTO) {
        true => port_at_proxy(headers, client, sender).into(),
        false => client.port_header.clone(),
    };
    headers.entry(&FORWARDED_PROTO).or_insert(HeaderValue::from_static(scheme));
    headers.entry(&FORWARDED_PORT).or_insert(port);
    if let Some(host) = headers.get(HOST).cloned() {
        headers.entry(&FORWARDED_HOST).or_insert(host);
    }
}

/// The port that the sender has used at a proxy which names only the scheme.
fn port_at_proxy(headers: &HeaderMap, client: &Client, sender: Sender) -> u16 {
    let is_of_other_scheme =
        |port: &u16| *port == client.port && sender.uses_tls != (client.kind == PortKind::Https);
    let named = headers.get(&FORWARDED_HOST).or(headers.get(HOST)).and_then(port_in);
    named.filter(|port| !is_of_other_scheme(port)).unwrap_or(if sender.uses_tls { 443 } else { 80 })
}

pub(super) fn prepare_response(headers: &mut HeaderMap, is_upgrade: bool) {
    let is_chunked = headers.contains_key(TRANSFER_ENCODING);
    remove_for_next_hop(headers, is_upgrade, |name| is_chunked && name == CONTENT_LENGTH);
}

/// Whether apps believe what this header says about the client. CGI reads `_` like `-`.
fn describes_sender(name: &str) -> bool {
    matches!(name, "forwarded" | "x-real-ip" | "x_real_ip" | "x-real_ip" | "x_real-ip")
        || (matches!(name.get(..2), Some("x-" | "x_")) && name[2..].starts_with("forwarded"))
}

/// Removes the hop-by-hop headers, and those that are `unwanted`. Usually there are none, and then
/// this allocates nothing.
fn remove_for_next_hop(
    headers: &mut HeaderMap,
    is_upgrade: bool,
    unwanted: impl Fn(&HeaderName) -> bool,
) {
    let connection = headers.contains_key(CONNECTION).then(|| {
        join(headers, &CONNECTION, b",");
        headers.remove(CONNECTION)
    });
    let listed = connection.flatten();
    let listed = listed.as_ref().and_then(|value| value.to_str().ok()).unwrap_or_default();
    let must_go = |name: &&HeaderName| match name.as_str() {
        "upgrade" => !is_upgrade,
        "keep-alive" | "te" | "transfer-encoding" | "http2-settings" => true,
        "proxy-connection" | "proxy-authenticate" | "proxy-authorization" => true,
        "host" => false,
        text => {
            unwanted(name) || listed.split(',').any(|item| item.trim().eq_ignore_ascii_case(text))
        }
    };
    for name in headers.keys().filter(must_go).cloned().collect::<Vec<_>>() {
        headers.remove(name);
    }
    if is_upgrade {
        headers.insert(CONNECTION, HeaderValue::from_static("Upgrade"));
    }
}

/// Makes one line of a header that has several.
fn join(headers: &mut HeaderMap, name: &HeaderName, separator: &[u8]) {
    if headers.get_all(name).iter().nth(1).is_none() {
        return;
    }
    let values: Vec<_> = headers.get_all(name).iter().map(HeaderValue::as_bytes).collect();
    if let Ok(joined) = HeaderValue::from_bytes(&values.join(separator)) {
        headers.insert(name, joined);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_read_as_proxies_write_them() {
        for text in
            ["10.0.0.1", "10.0.0.1:4711", "::ffff:10.0.0.1", "[::ffff:10.0.0.1]:80", "\"10.0.0.1\""]
        {
            assert_eq!(parse_address(text), Some([10, 0, 0, 1].into()), "{text}");
        }
        for text in ["fe80::1", "[fe80::1]", "[fe80::1]:443", "fe80::1%eth0"] {
            assert_eq!(parse_address(text), "fe80::1".parse().ok(), "{text}");
        }
        assert_eq!(parse_address("unknown"), None);
    }
}
