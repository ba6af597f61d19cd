use crate::raft::{Config, LogId, Vote};
use crate::wire::AppendResponse;
use openraft::EntryPayload;
use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse};
use tokio_util::task::AbortOnDropHandle;
use tonic::Status;

/// Entries above this size may take longer to send than openraft waits for a response.
const LARGE_BYTES: usize = 64 * 1024;

/// Large entries that are being sent to a voter.
///
/// openraft cancels an append without a response after one heartbeat interval, and then sends the same
/// entries again. Entries that need more time would never arrive. So a background task sends them
/// once, and its response also answers openraft's later attempts.
pub struct InflightAppend {
    vote: Vote,
    previous: Option<LogId>,
    last: Option<LogId>,
    /// The address to which the entries are sent.
    pub address: String,
    pub response: AbortOnDropHandle<Result<AppendResponse, Status>>,
}

impl InflightAppend {
    pub fn new(
        rpc: &AppendEntriesRequest<Config>,
        address: String,
        response: AbortOnDropHandle<Result<AppendResponse, Status>>,
    ) -> Self {
        Self { vote: rpc.vote, previous: rpc.prev_log_id, last: last_of(rpc), address, response }
    }

    /// Whether `rpc` starts with the same entry as this append. `rpc` may have more or fewer
    /// entries, but those that both have are equal, since a leader never changes an entry.
    pub fn starts_like(&self, rpc: &AppendEntriesRequest<Config>) -> bool {
        self.vote == rpc.vote && self.previous == rpc.prev_log_id
    }

    /// The response to `rpc` after the entries in flight were stored.
    pub fn response_to(&self, rpc: &AppendEntriesRequest<Config>) -> AppendEntriesResponse<u64> {
        match self.last >= last_of(rpc) {
            true => AppendEntriesResponse::Success,
            false => AppendEntriesResponse::PartialSuccess(self.last),
        }
    }
}

fn last_of(rpc: &AppendEntriesRequest<Config>) -> Option<LogId> {
    rpc.entries.last().map_or(rpc.prev_log_id, |entry| Some(entry.log_id))
}

pub fn is_large(rpc: &AppendEntriesRequest<Config>) -> bool {
    let sizes = rpc.entries.iter().map(|entry| match &entry.payload {
        EntryPayload::Normal(proposal) => proposal.0.len(),
        EntryPayload::Blank | EntryPayload::Membership(_) => 0,
    });
    sizes.sum::<usize>() > LARGE_BYTES
}
