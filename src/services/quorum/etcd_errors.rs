//! Error messages of etcd that several modules use. Clients compare the texts, so they must match
//! etcd's exactly.

use crate::mvcc::InvalidRequest;
use tonic::Status;

pub const NO_LEADER: &str = "etcdserver: no leader";
pub const TIMED_OUT: &str = "etcdserver: request timed out";
pub const LEADER_LOST: &str =
    "etcdserver: request timed out, possibly due to previous leader failure";
pub const TOO_MANY_REQUESTS: &str = "etcdserver: too many requests";
pub const STOPPED: &str = "etcdserver: server stopped";

/// Replaces tonic's error for a request that it cannot decode by etcd's.
pub fn reword_decode_error(status: Status) -> Status {
    // Only transactions can be nested, so only a transaction can exceed the recursion limit.
    if status.message().ends_with("recursion limit reached") {
        return InvalidRequest::TooManyOps.into();
    }
    let sizes = status.message().strip_prefix("Error, decoded message length too large: found ");
    let sizes = sizes.and_then(|sizes| sizes.strip_suffix(" bytes"));
    match sizes.and_then(|sizes| sizes.split_once(" bytes, the limit is: ")) {
        Some((found, limit)) => Status::resource_exhausted(format!(
            "grpc: received message larger than max ({found} vs. {limit})"
        )),
        None => status,
    }
}
