//! Builds the HTTP clients for the cluster's own services. Those for other servers come from `mesoform-download`.

mod any_certificate;

pub use any_certificate::AnyCertificate;

use std::time::Duration;

/// Interval of the probes that detect a host which has failed while it sends a response.
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(10);

/// A client that connects directly, and follows no redirects: both could take its certificate to
/// another server. `connect_timeout` includes the TLS handshake.
pub fn builder(tls: &rustls::ClientConfig, connect_timeout: Duration) -> reqwest::ClientBuilder {
    reqwest::Client::builder()
        .no_proxy()
        .redirect(reqwest::redirect::Policy::none())
        .connect_timeout(connect_timeout)
        .tcp_keepalive(KEEP_ALIVE_INTERVAL)
        .tls_backend_preconfigured(tls.clone())
}

/// For connections with their own pings and time limits, whose receiver may pause, as a database does while it loads a dump.
/// With [`builder`], the kernel ends a connection whose receiver has read nothing for 30 s.
pub fn session_builder(
    tls: &rustls::ClientConfig,
    connect_timeout: Duration,
) -> reqwest::ClientBuilder {
    let builder = builder(tls, connect_timeout);
    #[cfg(target_os = "linux")]
    let builder = builder.tcp_user_timeout(None);
    builder
}
