//! Gets and renews a certificate for each host name, with ACME's HTTP challenge (RFC 8555).
//!
//! The ACME server may send its challenge to any balancer, and limits the certificates per name. So
//! only the first balancer that is up orders; it gives the others the answer to the challenge, and
//! they fetch the certificate from it (`peers`). None of this needs the masters.
//!
//! `issuer` decides which names are ordered together, `need` when a name is tried again, and
//! `renewal` whether the server wants a certificate replaced early.

mod issuer;
mod need;
mod order;
mod peers;
mod renewal;
mod store;
mod transport;

pub(crate) use issuer::{Issuer, hosts, order_error};
pub(crate) use peers::peer_routes;
pub(crate) use store::Store;
