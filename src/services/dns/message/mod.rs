//! DNS messages (RFC 1035, with EDNS of RFC 6891).

mod request;
mod response;

pub use request::{Request, Transport};
pub use response::{Owner, Response, Section, write_name};

const HEADER_SIZE: usize = 12;
/// The largest response over UDP. It stays on the host, so fragments do no harm, and HAProxy does not use TCP.
const MAX_UDP_SIZE: u16 = 16 * 1024;
