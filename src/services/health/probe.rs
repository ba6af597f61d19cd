use crate::http::{self, Page};
use crate::redirect::ResolvedUrl;
use mesoform_errors::cause;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout_at};

/// Longer timeouts are reduced to this one, so that computing the deadline cannot overflow.
const MAX_TIMEOUT: Duration = Duration::from_secs(24 * 60 * 60);
/// curl's default limit of redirects. Mesos runs curl for its HTTP checks.
const MAX_REDIRECTS: usize = 50;

/// A health check over the network.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Probe {
    /// A `GET` request. A status from 200 to 399 is healthy.
    Http {
        /// Use HTTPS. Certificates are not verified, as in Marathon and Mesos.
        tls: bool,
        address: SocketAddr,
        /// The name for the `Host` header and TLS (SNI), without a port.
        host: String,
        /// The request path, including the query.
        path: String,
        /// Ignore responses with a status from 100 to 199 instead of counting them as failures.
        ignore_1xx: bool,
    },
    /// Healthy if a connection is accepted.
    Tcp { address: SocketAddr },
}

impl Probe {
    /// Runs the check. Returns `None` for a response that `ignore_1xx` ignores: then the task's health does not
    /// change. The error is a message for users, such as `connection refused` or `status 503`.
    /// As in Marathon, a redirect is not followed and counts as healthy.
    pub async fn run(&self, timeout: Duration) -> Option<Result<(), String>> {
        match self.status(0, timeout).await {
            Ok(Some(100..=199)) if matches!(self, Self::Http { ignore_1xx: true, .. }) => None,
            Err(_) if !Self::can_run() => None,
            status => Some(status.and_then(Self::judge)),
        }
    }

    /// False if this process gets no socket. A failure is then not the fault of the app.
    pub fn can_run() -> bool {
        tokio::net::TcpSocket::new_v4().is_ok()
    }

    /// Follows redirects as Mesos does, and returns the status of the last response; `None` for TCP.
    /// # Errors
    /// There is no response or connection.
    pub async fn final_status(&self, timeout: Duration) -> Result<Option<u16>, String> {
        self.status(MAX_REDIRECTS, timeout).await
    }

    /// # Errors
    /// This result of [`Self::final_status`] is unhealthy.
    pub fn judge(status: Option<u16>) -> Result<(), String> {
        match status {
            None | Some(200..=399) => Ok(()),
            Some(status) => Err(format!("status {status}")),
        }
    }

    /// Follows at most `max_redirects`. `timeout` limits the total duration of all requests.
    async fn status(&self, max_redirects: usize, timeout: Duration) -> Result<Option<u16>, String> {
        let timeout = timeout.min(MAX_TIMEOUT);
        let deadline = Instant::now() + timeout;
        let mut url = match self.clone() {
            Self::Tcp { address } => {
                return connect(&[address], deadline, timeout).await.map(|_| None);
            }
            Self::Http { tls, address, host, path, .. } => {
                ResolvedUrl { tls, addresses: vec![address], host, path }
            }
        };
        let no_response = || format!("no response within {timeout:?}");
        for followed in 0..=max_redirects {
            let request = async {
                let stream = connect(&url.addresses, deadline, timeout).await?;
                let response =
                    timeout_at(deadline, url.get(stream, max_redirects > 0, deadline)).await;
                response.map_err(|_| no_response())?.map_err(|error| cause(&error))
            };
            let response = match request.await {
                Ok(response) => response,
                Err(cause) if followed > 0 => {
                    let (host, port) = (&url.host, url.port());
                    return Err(format!("after a redirect to {host}, port {port}: {cause}"));
                }
                Err(cause) => return Err(cause),
            };
            match (response.status, response.location) {
                (300..=399, Some(location)) if max_redirects > 0 => {
                    let next = timeout_at(deadline, url.resolve_redirect(&location)).await;
                    url = next.map_err(|_| no_response())??;
                }
                (status, _) => return Ok(Some(status)),
            }
        }
        Err(format!("more than {max_redirects} redirects"))
    }
}

/// The response to a `GET` request, with at most `max_body` bytes of its body. The caller limits the time.
///
/// # Errors
/// There is no response. The message is for users.
pub async fn read_page(
    tls: bool,
    address: SocketAddr,
    host: Option<&str>,
    path: &str,
    max_body: usize,
) -> Result<Page, String> {
    let host = host.map_or_else(|| address.ip().to_string(), str::to_owned);
    let request = http::request(&host, address.port(), tls, path);
    let read = async {
        let stream = TcpStream::connect(address).await?;
        match tls {
            true => {
                http::read_page(
                    crate::tls::connect(stream, &host, address.ip()).await?,
                    &request,
                    max_body,
                )
                .await
            }
            false => http::read_page(stream, &request, max_body).await,
        }
    };
    read.await.map_err(|error| cause(&error))
}

/// Tries the addresses in sequence.
async fn connect(
    addresses: &[SocketAddr],
    deadline: Instant,
    timeout: Duration,
) -> Result<TcpStream, String> {
    match timeout_at(deadline, TcpStream::connect(addresses)).await {
        Ok(Ok(stream)) => Ok(stream),
        Ok(Err(error)) => Err(cause(&error)),
        Err(_) => Err(format!("no connection within {timeout:?}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::net::{TcpListener, TcpSocket};

    #[tokio::test]
    async fn the_second_address_is_tried_if_the_first_refuses() {
        // Bound but not listening: connections are refused, and no other process can take the port.
        let closed = TcpSocket::new_v4().unwrap();
        closed.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let server = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let addresses = [closed.local_addr().unwrap(), server.local_addr().unwrap()];
        let timeout = Duration::from_secs(60);
        let stream = connect(&addresses, Instant::now() + timeout, timeout).await.unwrap();
        assert_eq!(stream.peer_addr().unwrap(), addresses[1]);
    }
}
