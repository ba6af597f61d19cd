//! Reads the header with which a proxy for TCP names its client: versions 1 and 2 of
//! <https://www.haproxy.org/download/3.0/doc/proxy-protocol.txt>.

use ppp::{v1, v2};
use std::io;
use std::net::IpAddr;
use std::time::Duration;
use tokio::io::AsyncReadExt as _;
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

const V1_PREFIX: &[u8] = b"PROXY ";
const MAX_V1_BYTES: usize = 107;
/// Version 2 may have further fields, such as the client's certificate.
const MAX_BYTES: usize = 4096;
/// Proxies send the header in one piece, so the wait for its rest need not be quick.
const PAUSE: Duration = Duration::from_millis(20);
/// Stands for a client that the proxy does not name. It has none of the proxy's rights.
const UNKNOWN: IpAddr = IpAddr::V4(std::net::Ipv4Addr::UNSPECIFIED);

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Origin {
    pub address: IpAddr,
    /// To which the client has connected.
    pub port: Option<u16>,
    /// The proxy has ended it.
    pub uses_tls: bool,
}

#[derive(Debug, PartialEq, Eq)]
enum Start {
    Incomplete,
    Invalid,
    /// The length is 0 without a header. Without an origin, the connection is the proxy's own.
    Header {
        length: usize,
        origin: Option<Origin>,
    },
}

/// Takes the header out of `stream`, if it has one. A connection that sends nothing for `silence` has none.
pub(super) async fn read(stream: &mut TcpStream, silence: Duration) -> io::Result<Option<Origin>> {
    let mut buffer = vec![0; MAX_BYTES];
    while let Ok(count) = timeout(silence, stream.peek(&mut buffer)).await {
        match (count?, &buffer) {
            (0, _) => break,
            (count, bytes) => match parse(&bytes[..count]) {
                Start::Incomplete if count < MAX_BYTES => sleep(PAUSE).await,
                Start::Incomplete | Start::Invalid => return Err(io::ErrorKind::InvalidData.into()),
                Start::Header { length, origin } => {
                    return stream.read_exact(&mut buffer[..length]).await.map(|_| origin);
                }
            },
        }
    }
    Ok(None)
}

fn parse(bytes: &[u8]) -> Start {
    if bytes.starts_with(V1_PREFIX) {
        return parse_v1(bytes);
    }
    if bytes.starts_with(v2::PROTOCOL_PREFIX) {
        return parse_v2(bytes);
    }
    match V1_PREFIX.starts_with(bytes) || v2::PROTOCOL_PREFIX.starts_with(bytes) {
        true => Start::Incomplete,
        false => Start::Header { length: 0, origin: None },
    }
}

fn parse_v1(bytes: &[u8]) -> Start {
    let Some(end) = bytes.iter().take(MAX_V1_BYTES).position(|byte| *byte == b'\n') else {
        return if bytes.len() < MAX_V1_BYTES { Start::Incomplete } else { Start::Invalid };
    };
    let line = Some(&bytes[..=end]).filter(|line| line.is_ascii() && line.ends_with(b"\r\n"));
    let (address, port) =
        match line.and_then(|line| v1::Header::try_from(line).ok()).map(|it| it.addresses) {
            Some(v1::Addresses::Tcp4(it)) => (it.source_address.into(), Some(it.destination_port)),
            Some(v1::Addresses::Tcp6(it)) => {
                (it.source_address.to_canonical(), Some(it.destination_port))
            }
            Some(v1::Addresses::Unknown) => (UNKNOWN, None),
            None => return Start::Invalid,
        };
    Start::Header { length: end + 1, origin: Some(Origin { address, port, uses_tls: false }) }
}

fn parse_v2(bytes: &[u8]) -> Start {
    let header = match v2::Header::try_from(bytes) {
        Ok(header) => header,
        Err(v2::ParseError::Incomplete(_) | v2::ParseError::Partial(..)) => {
            return Start::Incomplete;
        }
        Err(_) => return Start::Invalid,
    };
    let origin = match header.addresses {
        _ if header.command == v2::Command::Local => None,
        v2::Addresses::IPv4(it) => Some((it.source_address.into(), Some(it.destination_port))),
        v2::Addresses::IPv6(it) => {
            Some((it.source_address.to_canonical(), Some(it.destination_port)))
        }
        v2::Addresses::Unspecified | v2::Addresses::Unix(_) => Some((UNKNOWN, None)),
    };
    let is_tls = |field: v2::TypeLengthValue| {
        field.kind == u8::from(v2::Type::SSL)
            && field.value.first().is_some_and(|flags| flags & 1 == 1)
    };
    let uses_tls = header.tlvs().map_while(Result::ok).any(is_tls);
    let origin = origin.map(|(address, port)| Origin { address, port, uses_tls });
    Start::Header { length: header.len(), origin }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const V1: &[u8] = b"PROXY TCP4 192.0.2.7 192.0.2.1 56324 443\r\n";
    const V2: &[u8] =
        b"\r\n\r\n\0\r\nQUIT\n\x21\x11\0\x0c\xc0\0\x02\x07\xc0\0\x02\x01\xdc\x04\x01\xbb";

    #[test]
    fn a_header_may_arrive_in_parts() {
        for header in [V1, V2] {
            assert!((1..header.len()).all(|length| parse(&header[..length]) == Start::Incomplete));
            let origin =
                Some(Origin { address: [192, 0, 2, 7].into(), port: Some(443), uses_tls: false });
            assert_eq!(
                parse(&[header, b"\x16\xff"].concat()),
                Start::Header { length: header.len(), origin }
            );
        }
        assert_eq!(parse(b"POST /"), Start::Header { length: 0, origin: None });
        assert_eq!(parse(b"PROXY TCP4 nonsense\r\n"), Start::Invalid);
    }

    #[test]
    fn a_proxy_can_say_that_it_has_ended_tls() {
        let mut bytes = [V2, b"\x20\0\x05\x01\0\0\0\0"].concat();
        bytes[15] += 8;
        assert!(matches!(
            parse(&bytes),
            Start::Header { origin: Some(Origin { uses_tls: true, .. }), .. }
        ));
    }

    proptest! {
        #[test]
        fn damaged_headers_cause_no_panic(is_v1: bool, changes: Vec<(prop::sample::Index, u8)>, rest: Vec<u8>) {
            let mut bytes = [if is_v1 { V1 } else { V2 }, &rest].concat();
            changes.iter().take(3).for_each(|(at, byte)| *at.get_mut(&mut bytes) = *byte);
            if let Start::Header { length, .. } = parse(&bytes) {
                prop_assert!(length <= bytes.len());
            }
        }
    }
}
