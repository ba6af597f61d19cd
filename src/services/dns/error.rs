use mesoform_api::monitoring::{Kind, Problem};
use std::io;
use std::net::SocketAddr;
use thiserror::Error;

/// Why the DNS service does not work.
#[derive(Debug, Error)]
pub enum DnsError {
    #[error(transparent)]
    Feed(#[from] mesoform_endpoints::FeedError),
    #[error("{}; {}", no_port(.address, .cause), cure(.address, .cause))]
    Listen { address: SocketAddr, cause: io::Error },
    #[error("the network interface {name} cannot be {action}: {cause}")]
    Interface { name: &'static str, action: &'static str, cause: String },
    #[error(
        "systemd-resolved does not know the cluster's names, since `resolvectl {command}` failed: {cause}"
    )]
    Resolved { command: String, cause: String },
}

impl DnsError {
    pub(crate) fn finding(&self) -> Problem {
        let (cause, cure) = match self {
            Self::Listen { address, cause } => (no_port(address, cause), cure(address, cause)),
            other => (other.to_string(), "`mesoform logs dns` has the details"),
        };
        Problem::new(Kind::DnsReport, "port", cause, cure)
    }
}

fn no_port(address: &SocketAddr, cause: &io::Error) -> String {
    format!("port {} of {} cannot be used for DNS: {cause}", address.port(), address.ip())
}

fn cure(address: &SocketAddr, cause: &io::Error) -> &'static str {
    match (address.ip().is_loopback(), cause.kind()) {
        (true, _) => "choose another port with mesoform_dns_port",
        (false, io::ErrorKind::AddrInUse) => {
            "make the other DNS server listen on single addresses and run `mesoform restart dns`, \
             or set mesoform_dns=no"
        }
        (false, _) => "see `journalctl -u mesoform-dns.service`, or set mesoform_dns=no",
    }
}
