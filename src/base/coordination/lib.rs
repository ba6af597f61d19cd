//! The services' client for the quorum (the key-value store): reads, watches that resume after
//! failures, elections, and writes of leaders.
//!
//! The quorum has the etcd v3 API, so an external etcd can replace it. An elected service has a
//! [`Leadership`]. Its writes are transactions that succeed only while the key of its candidacy exists, so
//! that a former leader cannot write any more.

mod call;
mod compare_and_swap;
mod coordination;
mod election;
mod endpoint;
mod entry;
mod error;
mod external_etcd;
mod health_check;
mod keys;
mod list;
mod observe;
mod op;
mod patience;
mod pool;
mod position;
mod request_stream;
mod snapshot;
mod voters;
mod watch;
mod write_error;

pub use call::describe_status;
pub use compare_and_swap::CasResult;
pub use coordination::Coordination;
pub use election::Leadership;
pub use endpoint::{dial, dial_etcd};
pub use entry::{Entry, Leader};
pub use error::{CoordinationError, Result};
pub use keys::election_prefix;
pub use op::{MAX_OPS, Op};
pub use position::Position;
pub use voters::VoterStatus;
pub use watch::WatchEvent;
pub use write_error::WriteError;
