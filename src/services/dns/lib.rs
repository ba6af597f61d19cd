//! The DNS server of each host. It answers the names of Mesos-DNS, Consul and WeaveDNS from the table of endpoints,
//! and forwards all other names to the host's resolvers.
//!
//! `names` turns the table into an index, `responder` decides about a packet without IO, and `server` has the sockets.
//! `host` gives the service its address. To add a name, add an entry in `names/app.rs` or `names/cluster.rs`.

mod error;
mod host;
mod message;
mod names;
mod port;
mod responder;
mod run;
mod server;

pub use error::DnsError;
pub use host::{set_up_host, tear_down_host};
pub use run::run;
pub use server::{Resolvers, Server};
