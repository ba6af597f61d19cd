use super::Api;
use super::errors::{no_space, permission_denied, too_large};
use crate::blocking::blocking;
use crate::commands::command::Kind;
use crate::commands::{Command, Refusal, reply};
use crate::etcd_errors::{NO_LEADER, STOPPED};
use crate::grpc_server::caller;
use crate::leadership::Leader;
use crate::mvcc::{MvccError, ReadTables, check_command};
use crate::state_machine::Size;
use mesoform_identity::Role;
use prost::Message;
use tonic::{Request, Status};

/// etcd's default for `--max-request-bytes`, less the bytes that etcd adds to a request.
const MAX_REQUEST_BYTES: usize = 3 * 512 * 1024 - 14;
/// The gRPC metadata key with which a client asks that its call fails if there is no leader.
const REQUIRE_LEADER: &str = "hasleader";
/// How much data a read visits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReadSize {
    /// Single keys, so the read is quick.
    Small,
    /// Any number of keys, so the read can take long.
    Unbounded,
}

/// The roles that may use this API, at least to read. Agents may not: they do not need the
/// API, and a task that compromises an agent's host must not be able to read the secrets of all
/// apps.
pub const READ_ROLES: &[Role] = &[Role::Quorum, Role::Master, Role::Scheduler, Role::Operator];

/// Whether callers with this role may write data.
fn may_write(role: Role) -> bool {
    matches!(role, Role::Master | Role::Scheduler | Role::Operator)
}

pub fn check_may_write<T>(request: &Request<T>) -> Result<(), Status> {
    if may_write(caller(request)?.role) { Ok(()) } else { Err(permission_denied()) }
}

/// Checks that the caller may change the members and the leader. Operators may, and so may the
/// servers of the quorum, which could make the same changes with Raft messages. `mesoform up` uses
/// the certificates of these servers.
pub fn check_may_change_members<T>(request: &Request<T>) -> Result<(), Status> {
    let is_allowed = matches!(caller(request)?.role, Role::Operator | Role::Quorum);
    if is_allowed { Ok(()) } else { Err(permission_denied()) }
}

fn requires_leader<T>(request: &Request<T>) -> bool {
    request.metadata().get(REQUIRE_LEADER).is_some_and(|value| value == "true")
}

impl Api {
    /// Fails if the call requires a leader and there is none.
    pub fn check_required_leader<T>(&self, request: &Request<T>) -> Result<(), Status> {
        if requires_leader(request) && !self.has_leader() {
            return Err(Status::unavailable(NO_LEADER));
        }
        Ok(())
    }

    /// Whether this voter knows a leader and receives its entries. Log replication to a voter is
    /// paused while its disk is nearly full. The voter then answers as if it had no leader, so that
    /// clients use another voter.
    pub fn has_leader(&self) -> bool {
        self.leadership.current() != Leader::None && !self.alarms.is_paused()
    }

    /// Waits until a stream must end: when the service shuts down, or when there is no leader although the
    /// call requires one.
    pub fn end_of_stream<T>(&self, request: &Request<T>) -> impl Future<Output = Status> + use<T> {
        let required = requires_leader(request);
        let (leadership, stop_token) = (self.leadership.clone(), self.stop_token.clone());
        let alarms = self.alarms.clone();
        async move {
            tokio::select! {
                () = stop_token.cancelled() => Status::unavailable(STOPPED),
                () = leadership.wait_until_lost(), if required => Status::unavailable(NO_LEADER),
                () = alarms.wait_until_paused(), if required => Status::unavailable(NO_LEADER),
            }
        }
    }

    /// Proposes a command. Returns the reply, and the term in which the command was applied.
    pub async fn propose(&self, kind: Kind) -> Result<(reply::Kind, u64), Status> {
        let command = Command::from(kind);
        check_command(&command)?;
        if command.encoded_len() > MAX_REQUEST_BYTES {
            return Err(too_large());
        }
        if self.alarms.is_paused() {
            return Err(Status::unavailable(NO_LEADER));
        }
        if !self.alarms.may_propose(&command) {
            return Err(no_space());
        }
        let (reply, term) = self.proposer.propose(command).await?;
        match reply.kind {
            Some(reply::Kind::Refused(refusal)) => {
                Err(Refusal::try_from(refusal).unwrap_or(Refusal::Unknown).into())
            }
            Some(answer) => Ok((answer, term)),
            None => Err(unexpected_reply()),
        }
    }

    /// The last measured size of the state machine.
    pub fn size(&self) -> Size {
        Size::last_measured(&self.state)
    }

    /// Reads from the state machine. Reads that can take long, or must wait for a write,
    /// run on a thread that may block.
    pub async fn read<T: Send + 'static>(
        &self,
        size: ReadSize,
        read: impl FnOnce(&ReadTables) -> Result<T, MvccError> + Send + 'static,
    ) -> Result<T, Status> {
        let state = self.state.clone();
        let work = move || read(&state.read()?);
        let answer = if size == ReadSize::Unbounded || self.state.is_busy() {
            blocking(work).await.map_err(|e| Status::internal(e.to_string()))?
        } else {
            work()
        };
        Ok(answer?)
    }
}

/// The error for a reply of the wrong kind, which a voter of another version may send.
pub fn unexpected_reply() -> Status {
    Status::internal(
        "etcdserver: an unexpected answer from the leader; run the same version of mesoform on all voters",
    )
}
