//! The query with which the watchdog checks the server.

use mesoform_endpoints::names::PROBE_QUERY;
use socket2::Socket;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::net::UdpSocket;
use tokio::time::timeout;

const RETRY_INTERVAL: Duration = Duration::from_secs(1);

pub struct Probe {
    pub(super) address: SocketAddr,
    /// The server's socket for UDP.
    pub(super) server: Socket,
}

impl Probe {
    /// Returns when the server answers, or if the query does not reach it, which no restart would repair.
    pub async fn ask(&self) -> io::Result<()> {
        let client = UdpSocket::bind((self.address.ip(), 0)).await?;
        client.connect(self.address).await?;
        loop {
            client.send(&PROBE_QUERY).await?;
            if timeout(RETRY_INTERVAL, client.recv(&mut [0; PROBE_QUERY.len()])).await.is_ok() {
                return Ok(());
            }
            // Fails if no query waits for the server.
            self.server.peek_sender()?;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Resolvers, Server};
    use super::*;
    use tokio::sync::watch;

    /// A free UDP port may be in use for TCP.
    fn server() -> Server {
        (0..20).find_map(|_| Server::bind(([127, 0, 0, 1], 0).into()).ok()).unwrap()
    }

    #[tokio::test]
    async fn the_probe_waits_until_the_server_answers() {
        let server = server();
        let probe = server.probe().unwrap();
        assert!(timeout(RETRY_INTERVAL * 3 / 2, probe.ask()).await.is_err());

        let (resolvers, tables) = (Resolvers::in_file("/dev/null".into()), watch::channel(None).1);
        tokio::select! {
            () = server.serve("test", resolvers, tables) => panic!("the server has ended"),
            answer = timeout(RETRY_INTERVAL * 30, probe.ask()) => answer.unwrap().unwrap(),
        }
    }

    #[tokio::test]
    async fn a_query_that_does_not_arrive_is_no_hang() {
        let server = server();
        let elsewhere = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let probe = Probe { address: elsewhere.local_addr().unwrap(), ..server.probe().unwrap() };
        assert_eq!(probe.ask().await.unwrap_err().kind(), io::ErrorKind::WouldBlock);
    }
}
