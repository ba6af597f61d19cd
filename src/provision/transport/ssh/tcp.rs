//! TCP connections to hosts with several addresses.

use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use tokio::net::{TcpSocket, TcpStream, lookup_host};

use crate::target::{AddressFamily, Target};

/// After this time without a connection, the next address is tried as well (RFC 8305).
const NEXT_ADDRESS_DELAY: Duration = Duration::from_millis(250);

/// Connects to whichever of the target's addresses answers first.
pub(super) async fn connect(target: &Target) -> io::Result<TcpStream> {
    let sources = bind_addresses(target).await?;
    let source_for = |address: &SocketAddr| {
        sources.iter().find(|source| source.is_ipv4() == address.is_ipv4()).copied()
    };
    let is_allowed = |address: &SocketAddr| {
        let has_family = match target.address_family {
            Some(AddressFamily::V4) => address.is_ipv4(),
            Some(AddressFamily::V6) => address.is_ipv6(),
            None => true,
        };
        has_family && (target.bind_address.is_none() || source_for(address).is_some())
    };
    let resolved = lookup_host((target.address.as_str(), target.port)).await?;
    let addresses: Vec<SocketAddr> = resolved.filter(is_allowed).collect();
    first_success(addresses, |address| connect_from(source_for(&address), address)).await
}

/// The addresses of `BindAddress`, with port 0; none without this setting.
async fn bind_addresses(target: &Target) -> io::Result<Vec<SocketAddr>> {
    let Some(name) = &target.bind_address else { return Ok(Vec::new()) };
    let resolved = lookup_host((name.as_str(), 0)).await.map_err(|error| {
        io::Error::new(ErrorKind::AddrNotAvailable, format!("BindAddress {name}: {error}"))
    })?;
    Ok(resolved.collect())
}

async fn connect_from(source: Option<SocketAddr>, address: SocketAddr) -> io::Result<TcpStream> {
    let Some(source) = source else { return TcpStream::connect(address).await };
    let socket = if source.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
    socket.bind(source)?;
    socket.connect(address).await
}

/// Tries the addresses one after the other, without waiting for a slow one. Returns the last error if all fail.
async fn first_success<T, F: Future<Output = io::Result<T>>>(
    addresses: Vec<SocketAddr>,
    connect: impl Fn(SocketAddr) -> F,
) -> io::Result<T> {
    let mut addresses = addresses.into_iter();
    let mut attempts = FuturesUnordered::new();
    let text = "the host has no address of the kind that AddressFamily and BindAddress allow";
    let mut error = io::Error::new(ErrorKind::AddrNotAvailable, text);
    loop {
        attempts.extend(addresses.next().map(&connect));
        let has_more = addresses.len() > 0;
        tokio::select! {
            result = attempts.next() => match result {
                Some(Ok(connected)) => return Ok(connected),
                Some(Err(failed)) => error = failed,
                None => return Err(error),
            },
            () = tokio::time::sleep(NEXT_ADDRESS_DELAY), if has_more => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    /// Port 1 does not answer, port 2 refuses, and the others answer.
    async fn attempt(address: SocketAddr) -> io::Result<u16> {
        match address.port() {
            1 => std::future::pending().await,
            2 => Err(ErrorKind::ConnectionRefused.into()),
            port => Ok(port),
        }
    }

    async fn result(ports: &[u16]) -> Result<u16, ErrorKind> {
        let addresses = ports.iter().map(|port| ([127, 0, 0, 1], *port).into()).collect();
        first_success(addresses, attempt).await.map_err(|error| error.kind())
    }

    #[tokio::test]
    async fn address_without_answer_does_not_block_the_next_one() {
        assert_eq!(result(&[1, 2, 3]).await, Ok(3));
        assert_eq!(result(&[2, 2]).await, Err(ErrorKind::ConnectionRefused));
        assert_eq!(result(&[]).await, Err(ErrorKind::AddrNotAvailable));
    }

    /// Connects to 127.0.0.1 with this `BindAddress`, and returns the address that the connection comes from.
    async fn source(bind_address: &str) -> io::Result<String> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let mut target = Target::ssh("h1", "127.0.0.1", listener.local_addr()?.port(), "ann");
        target.bind_address = Some(bind_address.to_owned());
        Ok(connect(&target).await?.local_addr()?.ip().to_string())
    }

    #[tokio::test]
    async fn bind_address_is_never_ignored() {
        assert_eq!(source("127.0.0.2").await.unwrap(), "127.0.0.2");
        // The short form 127.2 is resolved like a host name, but without DNS.
        assert_eq!(source("127.2").await.unwrap(), "127.0.0.2");
        assert_eq!(source("::1").await.unwrap_err().kind(), ErrorKind::AddrNotAvailable);
    }
}
