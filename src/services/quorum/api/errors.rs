//! Converts errors to etcd's codes and messages (its package `rpctypes`), since clients compare both.

use crate::commands::Refusal;
use crate::etcd_errors::{LEADER_LOST, NO_LEADER, STOPPED, TIMED_OUT, TOO_MANY_REQUESTS};
use crate::leader_transfer::TransferError;
use crate::lease::RenewError;
use crate::mvcc::{InvalidRequest, MvccError};
use crate::propose::ProposeError;
use crate::read_index::ReadError;
use crate::state_machine::DefragmentError;
use tonic::{Code, Status};

pub fn permission_denied() -> Status {
    Status::permission_denied("etcdserver: permission denied")
}

pub fn too_large() -> Status {
    Status::invalid_argument("etcdserver: request is too large")
}

/// In etcd this error means that the quota is exceeded; here the disk is nearly full. The remedy is the same.
pub fn no_space() -> Status {
    Status::resource_exhausted("etcdserver: mvcc: database space exceeded")
}

pub fn ttl_too_large() -> Status {
    Status::out_of_range("etcdserver: too large lease TTL")
}

pub fn not_supported(operation: &str) -> Status {
    Status::unimplemented(format!("etcdserver: {operation} is not supported by mesoform"))
}

/// Converts an error for the Election and the Lock service. In etcd these two services are clients
/// of the KV and Lease services, and pass on most errors with their message, but without their
/// code.
pub fn as_client_error(status: Status) -> Status {
    match status.code() {
        Code::Unavailable | Code::PermissionDenied | Code::ResourceExhausted => status,
        _ => Status::unknown(status.message()),
    }
}

impl From<Refusal> for Status {
    fn from(refusal: Refusal) -> Self {
        match refusal {
            Refusal::Unknown => Self::unimplemented(
                "etcdserver: a voter of an older version does not know this request",
            ),
            Refusal::KeyNotFound => Self::invalid_argument("etcdserver: key not found"),
            Refusal::LeaseNotFound => Self::not_found("etcdserver: requested lease not found"),
            Refusal::LeaseExists => Self::failed_precondition("etcdserver: lease already exists"),
            Refusal::Compacted => {
                Self::out_of_range("etcdserver: mvcc: required revision has been compacted")
            }
            Refusal::FutureRevision => {
                Self::out_of_range("etcdserver: mvcc: required revision is a future revision")
            }
        }
    }
}

impl From<InvalidRequest> for Status {
    fn from(error: InvalidRequest) -> Self {
        Self::invalid_argument(match error {
            InvalidRequest::EmptyKey => "etcdserver: key is not provided",
            InvalidRequest::ValueProvided => "etcdserver: value is provided",
            InvalidRequest::LeaseProvided => "etcdserver: lease is provided",
            InvalidRequest::TooManyOps => "etcdserver: too many operations in txn request",
            InvalidRequest::DuplicateKey => "etcdserver: duplicate key given in txn request",
            InvalidRequest::InvalidSortOption => "etcdserver: invalid sort option",
            // etcd returns this message for an empty operation, although no key is missing.
            InvalidRequest::EmptyOperation => "etcdserver: key not found",
        })
    }
}

impl From<ProposeError> for Status {
    fn from(error: ProposeError) -> Self {
        match error {
            ProposeError::NoLeader => Self::unavailable(NO_LEADER),
            ProposeError::TimedOut => Self::unavailable(TIMED_OUT),
            ProposeError::LeaderLost => Self::unavailable(LEADER_LOST),
            ProposeError::TooMany => Self::resource_exhausted(TOO_MANY_REQUESTS),
            ProposeError::Stopped => Self::unavailable(STOPPED),
        }
    }
}

impl From<ReadError> for Status {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::NoLeader => Self::unavailable(NO_LEADER),
            ReadError::TimedOut => Self::unavailable(TIMED_OUT),
            ReadError::TooMany => Self::resource_exhausted(TOO_MANY_REQUESTS),
            ReadError::Stopped => Self::unavailable(STOPPED),
        }
    }
}

impl From<RenewError> for Status {
    fn from(error: RenewError) -> Self {
        Self::unavailable(match error {
            RenewError::NoLeader => NO_LEADER,
            RenewError::TimedOut => TIMED_OUT,
        })
    }
}

impl From<TransferError> for Status {
    fn from(error: TransferError) -> Self {
        match error {
            TransferError::NotLeader => Self::failed_precondition("etcdserver: not leader"),
            TransferError::NoSuccessor => {
                Self::failed_precondition("etcdserver: bad leader transferee")
            }
            TransferError::TimedOut => {
                Self::unavailable("etcdserver: request timed out, leader transfer took too long")
            }
        }
    }
}

impl From<DefragmentError> for Status {
    fn from(error: DefragmentError) -> Self {
        let message = format!("etcdserver: {error}");
        match error {
            DefragmentError::NoSpace(_) => Self::resource_exhausted(message),
            DefragmentError::TooManyWrites | DefragmentError::Replaced => {
                Self::unavailable(message)
            }
            DefragmentError::ShuttingDown => Self::unavailable(STOPPED),
            DefragmentError::Different | DefragmentError::File(_) | DefragmentError::Storage(_) => {
                Self::internal(message)
            }
        }
    }
}

impl From<MvccError> for Status {
    fn from(error: MvccError) -> Self {
        match error {
            MvccError::Refused(refusal) => refusal.into(),
            MvccError::Storage(_) | MvccError::Damaged(_) | MvccError::Level(_) => {
                Self::internal(error.to_string())
            }
        }
    }
}
