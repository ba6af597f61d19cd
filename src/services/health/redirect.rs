use crate::{http, tls};
use std::io;
use std::net::SocketAddr;
use tokio::net::TcpStream;
use tokio::time::Instant;
use url::{Host, Url};

/// An HTTP or HTTPS URL, with the addresses of its host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ResolvedUrl {
    /// Whether the scheme is HTTPS.
    pub tls: bool,
    /// All addresses of the host, with the port. The first that accepts a connection is used.
    pub addresses: Vec<SocketAddr>,
    /// The host name or IP address, without a port.
    pub host: String,
    /// The request path, including the query.
    pub path: String,
}

impl ResolvedUrl {
    pub fn port(&self) -> u16 {
        self.addresses.first().map_or(0, SocketAddr::port)
    }

    /// Sends a `GET` request. If `with_location` is set, it also reads the `Location` header of a
    /// redirect.
    pub async fn get(
        &self,
        stream: TcpStream,
        with_location: bool,
        deadline: Instant,
    ) -> io::Result<http::Response> {
        let request = http::request(&self.host, self.port(), self.tls, &self.path);
        if self.tls {
            let address = stream.peer_addr()?.ip();
            let stream = tls::connect(stream, &self.host, address).await?;
            http::exchange(stream, &request, with_location, deadline).await
        } else {
            http::exchange(stream, &request, with_location, deadline).await
        }
    }

    /// The URL of a redirect to `location`, which may be relative. The error is a message for users.
    pub async fn resolve_redirect(&self, location: &str) -> Result<Self, String> {
        let url = self.url().and_then(|url| url.join(location));
        let url = url.map_err(|error| format!("a redirect to an invalid URL: {error}"))?;
        let tls = match url.scheme() {
            "http" => false,
            "https" => true,
            other => return Err(format!("a redirect to {other}, not to http or https")),
        };
        let port = url.port_or_known_default().unwrap_or_default();
        let (host, addresses) = match url.host() {
            Some(Host::Ipv4(ip)) => (ip.to_string(), vec![SocketAddr::new(ip.into(), port)]),
            Some(Host::Ipv6(ip)) => (ip.to_string(), vec![SocketAddr::new(ip.into(), port)]),
            Some(Host::Domain(name)) => (name.to_owned(), resolve(name, port).await?),
            None => return Err("a redirect to a URL without a host".to_owned()),
        };
        let query = url.query().map(|query| format!("?{query}")).unwrap_or_default();
        Ok(Self { tls, addresses, host, path: format!("{}{query}", url.path()) })
    }

    fn url(&self) -> Result<Url, url::ParseError> {
        let scheme = if self.tls { "https" } else { "http" };
        let host =
            if self.host.contains(':') { format!("[{}]", self.host) } else { self.host.clone() };
        let slash = if self.path.starts_with('/') { "" } else { "/" };
        Url::parse(&format!("{scheme}://{host}:{}{slash}{}", self.port(), self.path))
    }
}

async fn resolve(name: &str, port: u16) -> Result<Vec<SocketAddr>, String> {
    match tokio::net::lookup_host((name, port)).await.map(Vec::from_iter) {
        Ok(addresses) if addresses.is_empty() => {
            Err(format!("a redirect to {name}, which has no address"))
        }
        Ok(addresses) => Ok(addresses),
        Err(error) => Err(format!("a redirect to {name}, which cannot be resolved: {error}")),
    }
}
