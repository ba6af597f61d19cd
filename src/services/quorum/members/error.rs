use thiserror::Error;
use tonic::Status;

/// Why a membership change was refused. The messages are etcd's, since clients compare them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum MemberError {
    #[error("etcdserver: member not found")]
    NotFound,
    #[error("etcdserver: can only promote a learner member")]
    NotLearner,
    #[error("etcdserver: can only promote a learner member which is in sync with leader")]
    LearnerNotReady,
    #[error("etcdserver: re-configuration failed due to not enough started members")]
    NotEnoughStarted,
    #[error("etcdserver: unhealthy cluster")]
    Unhealthy,
    #[error("etcdserver: given member URLs are invalid")]
    BadUrls,
    #[error("etcdserver: Peer URLs already exists")]
    UrlExists,
    #[error("etcdserver: no leader")]
    NoLeader,
    #[error("etcdserver: request timed out")]
    TimedOut,
    /// etcd has no such error, since there the cluster chooses a member's id.
    #[error(
        "etcdserver: a voter of mesoform chooses its member id itself and joins as a learner when it \
         starts; add its host to the inventory and run `mesoform up`"
    )]
    AddNotSupported,
}

impl From<MemberError> for Status {
    fn from(error: MemberError) -> Self {
        let message = error.to_string();
        match error {
            MemberError::NotFound => Self::not_found(message),
            MemberError::BadUrls => Self::invalid_argument(message),
            MemberError::Unhealthy | MemberError::NoLeader | MemberError::TimedOut => {
                Self::unavailable(message)
            }
            MemberError::NotLearner
            | MemberError::LearnerNotReady
            | MemberError::NotEnoughStarted
            | MemberError::UrlExists
            | MemberError::AddNotSupported => Self::failed_precondition(message),
        }
    }
}
