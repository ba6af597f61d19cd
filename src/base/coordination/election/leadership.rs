use super::effects::Candidacy;
use super::task::CandidacyState;
use super::write_fence::WriteFence;
use crate::call::{
    ATTEMPT_TIMEOUT, CALL_TIMEOUT, EXTRA_TIME, describe_status, is_overloaded, is_permanent,
    is_retryable_refusal,
};
use crate::op::{created_at_revision, modified_at_revision};
use crate::pool::VoterConnection;
use crate::{MAX_OPS, Op, WriteError};
use mesoform_etcd::client::KvClient;
use mesoform_etcd::pb::request_op::Request;
use mesoform_etcd::pb::response_op::Response;
use mesoform_etcd::pb::{PutRequest, RangeRequest, RequestOp, TxnRequest, TxnResponse};
use mesoform_etcd::was_never_sent;
use std::sync::Arc;
use std::time::Instant;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tokio::time::{sleep, sleep_until};
use tokio_util::sync::{CancellationToken, DropGuard};
use tonic::{Code, Status};

/// Held by the winner of an election. Dropping it gives up the leadership in the background;
/// [`Self::resign`] also waits until the lease is revoked.
pub struct Leadership {
    pub(super) candidacy: Arc<Candidacy>,
    pub(super) key: Vec<u8>,
    pub(super) lease: i64,
    pub(super) quorum_id: u64,
    pub(super) revision: i64,
    pub(super) fence: WriteFence,
    pub(super) state: watch::Receiver<CandidacyState>,
    pub(super) ended: CancellationToken,
    /// Tells `task` that a write failed because the leader's key does not exist any more.
    pub(super) deposed: mpsc::Sender<()>,
    /// Dropping it makes `task` withdraw the candidacy.
    pub(super) guard: DropGuard,
    pub(super) task: JoinHandle<()>,
}

impl Leadership {
    /// The id of the quorum (the key-value store) that elected this leader: etcd's cluster id,
    /// never 0. A quorum that was recreated after data loss has a different id.
    pub fn quorum_id(&self) -> u64 {
        self.quorum_id
    }

    /// The create revision of the leader's key, higher than that of any leader before in the same
    /// quorum: together with [`Self::quorum_id`] it is the fencing token.
    pub fn revision(&self) -> i64 {
        self.revision
    }

    /// Cancelled when the leadership has ended: the lease could not be renewed for two thirds of
    /// its TTL, it has expired, or the key was deleted.
    pub fn lost(&self) -> CancellationToken {
        self.ended.clone()
    }

    /// Whether this leadership is still valid now. After a pause of the whole process, this method
    /// detects the end of the leadership earlier than [`Self::lost`]. Call it before side effects
    /// other than [`Self::write`], since only writes are fenced by the quorum.
    pub fn is_current(&self) -> bool {
        match &*self.state.borrow() {
            CandidacyState::Leading { until, .. } => Instant::now() < *until,
            CandidacyState::Waiting | CandidacyState::Ended(_) => false,
        }
    }

    /// Applies all of `ops` in one transaction, or none, if this leadership is still valid.
    /// Returns the revision of the write.
    ///
    /// If the future is dropped before it is ready, write nothing more under this leadership: the
    /// unfinished write could be applied after a later one.
    ///
    /// # Errors
    /// See [`WriteError`]. Nothing was written unless the error is `Unknown`: a request that may
    /// have reached a voter is not retried.
    pub async fn write(&self, ops: Vec<Op>) -> Result<i64, WriteError> {
        if ops.len() > MAX_OPS {
            return Err(WriteError::TooManyOps { ops: ops.len(), max: MAX_OPS });
        }
        if let Some(unresolved) = self.fence.unresolved() {
            self.put_key(unresolved).await?;
        }
        let mut request = self.transaction(ops);
        loop {
            if !self.is_current() {
                return Err(WriteError::Deposed);
            }
            let mod_revision = self.fence.mod_revision();
            request.compare = vec![
                created_at_revision(self.key.clone(), self.revision),
                modified_at_revision(self.key.clone(), mod_revision),
            ];
            let answer = self.send(&request).await.inspect_err(|error| {
                if matches!(error, WriteError::Unknown { .. }) {
                    self.fence.record_unknown();
                }
            })?;
            if answer.succeeded {
                return Ok(answer.header.map_or(0, |header| header.revision));
            }
            match self.mod_revision_in(&answer) {
                // An earlier put of the key was applied although its response was lost.
                Some(current) if current != mod_revision => self.fence.record_revision(current),
                _ => return Err(self.report_deposed()),
            }
        }
    }

    /// Checks whether the quorum accepts writes, by putting the leader's key again. After that, no
    /// earlier write with unknown outcome can still be applied.
    ///
    /// # Errors
    /// As for [`Self::write`], but never `Unknown`.
    pub async fn confirm(&self) -> Result<(), WriteError> {
        self.put_key(self.fence.unresolved().unwrap_or(0)).await
    }

    /// Puts the leader's key again. After that, the first `unresolved` writes with unknown outcome can no longer be
    /// applied.
    async fn put_key(&self, unresolved: u64) -> Result<(), WriteError> {
        if !self.is_current() {
            return Err(WriteError::Deposed);
        }
        let put = PutRequest {
            key: self.key.clone().into(),
            value: self.candidacy.candidate.clone().into(),
            lease: self.lease,
            ..Default::default()
        };
        let request = TxnRequest {
            compare: vec![created_at_revision(self.key.clone(), self.revision)],
            success: vec![RequestOp { request: Some(Request::RequestPut(put)) }],
            failure: Vec::new(),
        };
        let answer = self.send(&request).await.map_err(|error| match error {
            // An unknown outcome is harmless here: if this put is applied later, it changes only
            // the key's mod revision.
            WriteError::Unknown { cause } => WriteError::Unavailable { cause },
            other => other,
        })?;
        if !answer.succeeded {
            return Err(self.report_deposed());
        }
        self.fence.record_put(unresolved, answer.header.map_or(0, |header| header.revision));
        Ok(())
    }

    /// Tells the election task that the leader's key is gone, which ends this leadership.
    fn report_deposed(&self) -> WriteError {
        let _ = self.deposed.try_send(());
        WriteError::Deposed
    }

    /// The transaction for `ops`, to which the caller adds the comparisons. If a comparison fails,
    /// the response contains the leader's key.
    fn transaction(&self, ops: Vec<Op>) -> TxnRequest {
        let get = RangeRequest { key: self.key.clone().into(), ..Default::default() };
        TxnRequest {
            compare: Vec::new(),
            success: ops
                .into_iter()
                .map(|op| op.request(|key| self.candidacy.pool.key(key)))
                .collect(),
            failure: vec![RequestOp { request: Some(Request::RequestRange(get)) }],
        }
    }

    /// The mod revision of the leader's key in the response to a failed transaction; `None` if the
    /// key is gone.
    fn mod_revision_in(&self, answer: &TxnResponse) -> Option<i64> {
        match answer.responses.first()?.response.as_ref()? {
            Response::ResponseRange(found) => {
                let key = found.kvs.first()?;
                (key.create_revision == self.revision).then_some(key.mod_revision)
            }
            _ => None,
        }
    }

    /// Sends `request` to one voter. Tries the next voter only if the request certainly had no
    /// effect. [`CALL_TIMEOUT`] limits all attempts together.
    async fn send(&self, request: &TxnRequest) -> Result<TxnResponse, WriteError> {
        let pool = &self.candidacy.pool;
        let deadline = Instant::now() + pool.patience.adapt(CALL_TIMEOUT);
        let mut attempts = 0;
        loop {
            let connection = pool.connection();
            let mut client = KvClient::new(connection.channel.clone());
            let call = client.txn(request.clone());
            let answer = self.wait_for_answer(&connection, deadline, call).await;
            let (status, cause) = match answer {
                Ok(answer) => return Ok(answer.into_inner()),
                Err(Some(status)) => {
                    let cause = describe_status(&status);
                    (Some(status), cause)
                }
                Err(None) => (None, "no answer in time".to_owned()),
            };
            let error = write_error(status.as_ref(), cause.clone());
            // Another voter would reject the request too.
            let is_overloaded = status.as_ref().is_some_and(is_overloaded);
            if !is_overloaded && !matches!(error, WriteError::Refused { .. }) {
                pool.switch_voter(&connection, &cause);
            }
            attempts += 1;
            let retry = matches!(error, WriteError::Unavailable { .. })
                && !is_overloaded
                && attempts < pool.voter_count();
            // With little time left, a voter may apply the request but answer too late.
            if !retry || Instant::now() + ATTEMPT_TIMEOUT >= deadline {
                return Err(error);
            }
        }
    }

    /// Returns the response of `call`, or `Err(None)` on timeout. The wait ends early if another call finds that the
    /// voter hangs, and late if the voter works.
    async fn wait_for_answer<T>(
        &self,
        connection: &VoterConnection,
        deadline: Instant,
        call: impl Future<Output = Result<T, Status>>,
    ) -> Result<T, Option<Status>> {
        let pool = &self.candidacy.pool;
        let voter_hangs = async {
            pool.wait_until_replaced(connection).await;
            sleep(pool.patience.adapt(ATTEMPT_TIMEOUT)).await;
        };
        let give_up = async {
            tokio::select! {
                () = voter_hangs => {}
                () = sleep_until(deadline.into()) => {}
            }
            while pool.is_working(connection)
                && Instant::now() < deadline + pool.patience.adapt(EXTRA_TIME)
            {
                sleep(ATTEMPT_TIMEOUT).await;
            }
        };
        tokio::select! {
            answer = call => answer.map_err(Some),
            () = give_up => Err(None),
        }
    }

    /// Gives up the leadership and waits until the lease is revoked, so that the next candidate
    /// leads at once.
    pub async fn resign(self) {
        drop(self.guard);
        // The task ends by itself within seconds and does not panic.
        let _ = self.task.await;
    }
}

/// The error for a transaction that failed with `status`, or timed out if there is none.
fn write_error(status: Option<&Status>, cause: String) -> WriteError {
    let Some(status) = status else { return WriteError::Unknown { cause } };
    // etcd reports "no leader" before it proposes anything, whereas other `Unavailable` errors can
    // also occur after the proposal.
    let no_leader = status.code() == Code::Unavailable && cause.contains("no leader");
    let was_refused = is_overloaded(status) || is_retryable_refusal(status);
    if no_leader || was_never_sent(status) || was_refused {
        return WriteError::Unavailable { cause };
    }
    match is_permanent(status) {
        true => WriteError::Refused { cause },
        false => WriteError::Unknown { cause },
    }
}

impl std::fmt::Debug for Leadership {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Leadership")
            .field("quorum_id", &self.quorum_id)
            .field("revision", &self.revision)
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_old_auth_revision_is_a_temporary_write_error() {
        let status = Status::invalid_argument("etcdserver: revision of auth store is old");
        let error = write_error(Some(&status), describe_status(&status));
        assert!(matches!(error, WriteError::Unavailable { .. }), "{error:?}");
    }
}
