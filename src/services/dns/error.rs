use std::io;
use std::net::SocketAddr;
use thiserror::Error;

/// Why the DNS service does not work.
#[derive(Debug, Error)]
pub enum DnsError {
    #[error(transparent)]
    Feed(#[from] mesoform_endpoints::FeedError),
    #[error("port {} of {} cannot be used for DNS: {cause}; {}", .address.port(), .address.ip(), cure(.address, .cause))]
    Listen { address: SocketAddr, cause: io::Error },
    #[error("the network interface {name} cannot be {action}: {cause}")]
    Interface { name: &'static str, action: &'static str, cause: String },
    #[error(
        "systemd-resolved does not know the cluster's names, since `resolvectl {command}` failed: {cause}"
    )]
    Resolved { command: String, cause: String },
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
