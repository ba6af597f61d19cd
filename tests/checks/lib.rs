//! Checks an etcd v3 service while its members fail: a [`Workload`] sends requests and records the responses, and
//! the checkers compare them with etcd's guarantees.
//!
//! The test stops, kills or disconnects members while the workload runs. Afterwards it repairs the cluster and reads
//! the complete history of all keys ([`Timeline`]).
//!
//! | checker | what it verifies |
//! |---|---|
//! | [`check_keys`] | each key is linearizable, judged only by requests and responses |
//! | [`check_revisions`] | revisions are unique, increase with time, and contain exactly what was requested |
//! | [`check_watch`] | events are ordered, unique, atomic and complete; a watch can be resumed |
//! | [`check_lease`] | no lease expires early, and all expire |
//! | [`check_fence`] | only the elected leader writes |
//!
//! Written values must be unique, since the checkers use them to find the request of each change.
//!
//! Tests and benches of several crates also use [`client`], [`etcd`], and the functions for certificates and ports.

// Only tests use this crate.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, clippy::print_stderr)]

mod checkers;
pub mod client;
pub mod etcd;
mod history;
mod pki;
mod rng;
mod workload;

pub use checkers::{
    KeyEvent, LeaseHistory, Model, Operation, ReceivedResponse, Renewal, Rule, Session, Timeline,
    Verdict, Violation, Watch, check_fence, check_keys, check_lease, check_revisions, check_watch,
    linearize,
};
pub use history::{Call, Change, ClientRequest, ClientResponse, Clock, FoundKey, Keys, Outcome};
pub use mesoform_skip::Port;
pub use pki::{issue, issue_for};
pub use rng::SeededRng;
pub use workload::{
    ELECTION, FENCED_KEY, Failure, GrpcChannel, RunSummary, TestRun, Workload, WorkloadConfig,
    grpc_channel, send_and_classify, send_request,
};

use std::time::Duration;

/// Timeout for steps that should always succeed.
pub const TEST_TIMEOUT: Duration = Duration::from_secs(60);

#[cfg(test)]
mod tests;
