//! The operator's side of a session with a host: requests and replies as lines of JSON, over a
//! channel of the SSH connection.

use crate::RunError;
use crate::report::HostReport;
use mesoform_plan::{
    DocumentRequest, Event, Failure, HEARTBEATS_SINCE, Lock, Outcome, PROTOCOL, Plan,
    REPORTS_SINCE, Reply, Request, Secret, SignedChain, SigningRequest, StartUnit, StartedUnit,
    StateQuery, UNDO_SINCE, UnitState,
};
use mesoform_transport::{Channel, ChannelEnd, ChannelReader, ChannelWriter};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use thiserror::Error;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::sync::Mutex;
use tokio::time::MissedTickBehavior;
use tokio_util::task::AbortOnDropHandle;

/// Maximum line length in bytes, in both directions. A single line can contain all files of a plan.
const LINE_MAX: u64 = 16 * 1024 * 1024;
/// Idle timeout for the host's output. A busy host resends the progress event of its current
/// change every 30 s.
const HOST_TIMEOUT: Duration = Duration::from_secs(180);
/// Idle timeout for documents (`#cloud-config`), whose commands may run
/// for a long time without output.
const DOCUMENT_TIMEOUT: Duration = Duration::from_secs(4 * 3600);
/// How long to wait for the exit status after EOF.
const EXIT_TIMEOUT: Duration = Duration::from_secs(2);

/// Interval of heartbeats to the host.
const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(Lock::HEARTBEAT_MS.unsigned_abs());

/// Why a session with a host failed.
#[derive(Debug, Error)]
pub enum SessionError {
    #[error(
        "the connection was lost: {0}; the current work on the host continues; run the command \
         again to complete it"
    )]
    Lost(String),
    #[error("the host did not answer for {} s; check the host, then run the command again", .0.as_secs())]
    TimedOut(Duration),
    #[error("the answer of the host is not valid: {0}")]
    Protocol(String),
    #[error("{0}")]
    Failed(Failure),
    /// Another run has locked the host, and may have an active job there.
    #[error("{}", busy_message(lock, *now_ms, *has_active_job))]
    Busy { lock: Lock, now_ms: i64, has_active_job: bool },
    /// The host did not complete the plan or document.
    #[error("{}", outcome_message(.0))]
    Incomplete(Outcome),
}

impl From<SessionError> for RunError {
    fn from(error: SessionError) -> Self {
        let message = error.to_string();
        match error {
            SessionError::Lost(_) | SessionError::TimedOut(_) => Self::Unreachable(message),
            SessionError::Busy { .. } => Self::Refused(message),
            _ => Self::Failed(message),
        }
    }
}

/// Returns the seconds between two millisecond timestamps of the host, or 0 if the difference is negative.
fn seconds(from_ms: i64, to_ms: i64) -> i64 {
    to_ms.saturating_sub(from_ms).max(0) / 1000
}

fn busy_message(lock: &Lock, now_ms: i64, has_active_job: bool) -> String {
    let last_contact = match lock.last_message_ms {
        Some(time) => format!(", last contact {} s ago", seconds(time, now_ms)),
        None => String::new(),
    };
    // Rounded up.
    let seconds_left = lock.free_within_ms(now_ms).saturating_add(999) / 1000;
    let unlock_time = match has_active_job {
        true => format!("at most {seconds_left} s after the changes in progress have ended"),
        false => format!("in at most {seconds_left} s"),
    };
    format!(
        "{} is changing this host (run {}, for {} s{last_contact}); wait until it has finished; if \
         it was aborted, the host is unlocked {unlock_time}",
        lock.owner,
        lock.run_id,
        seconds(lock.since_ms, now_ms),
    )
}

fn outcome_message(outcome: &Outcome) -> String {
    match outcome {
        Outcome::Done { .. } => "done".into(),
        Outcome::Failed { failure, .. } => failure.to_string(),
        Outcome::Interrupted { .. } => {
            "the job on the host was interrupted; run the command again".into()
        }
    }
}

/// A session with `mesoform apply --session` on a host.
pub(crate) struct Session {
    /// Locked while a request waits for its replies.
    replies: Mutex<Replies>,
    requests: Arc<Mutex<ChannelWriter>>,
    /// The protocol version that both sides support.
    protocol: u32,
    heartbeats: Option<AbortOnDropHandle<()>>,
}

struct Replies {
    lines: BufReader<ChannelReader>,
    /// Dropping this field ends the command on the host.
    end: ChannelEnd,
    /// Whether a request has no answer yet. If the session stopped waiting for that answer, further
    /// requests fail, since they would mistake the late answer for their own.
    is_answer_missing: bool,
}

/// Receives the events of a host during a request.
pub(crate) type EventHandler<'a> = &'a (dyn Fn(&Event) + Send + Sync);

impl Session {
    /// Starts the session and negotiates the protocol version.
    pub async fn open(channel: Channel) -> Result<Self, SessionError> {
        Self::open_with_heartbeats(channel, HEARTBEAT_INTERVAL).await
    }

    async fn open_with_heartbeats(
        channel: Channel,
        interval: Duration,
    ) -> Result<Self, SessionError> {
        let Channel { stdin, stdout, end } = channel;
        let requests = Arc::new(Mutex::new(stdin));
        let lines = BufReader::new(stdout);
        let replies = Mutex::new(Replies { lines, end, is_answer_missing: false });
        let mut session = Self { replies, requests, protocol: 0, heartbeats: None };
        match session.send_request(&Request::Hello { protocol: PROTOCOL }, &|_| ()).await? {
            Reply::Hello { protocol, .. } => session.protocol = protocol,
            other => return Err(unexpected(&other)),
        }
        if session.protocol >= HEARTBEATS_SINCE {
            let heartbeats = tokio::spawn(send_heartbeats(Arc::clone(&session.requests), interval));
            session.heartbeats = Some(AbortOnDropHandle::new(heartbeats));
        }
        Ok(session)
    }

    /// Returns the state of the host's services, or `None` if the host's version does not support
    /// this request.
    pub async fn report(&self) -> Result<Option<HostReport>, SessionError> {
        if self.protocol < REPORTS_SINCE {
            return Ok(None);
        }
        match self.send_request(&Request::Report, &|_| ()).await? {
            Reply::Reported { report } => serde_json::from_value(report)
                .map(Some)
                .map_err(|error| SessionError::Protocol(error.to_string())),
            other => Err(unexpected(&other)),
        }
    }

    pub async fn unit_states(
        &self,
        units: BTreeSet<String>,
    ) -> Result<BTreeMap<String, UnitState>, SessionError> {
        let query = StateQuery { units, ..StateQuery::default() };
        match self.send_request(&Request::Observe { query }, &|_| ()).await? {
            Reply::Observed { observed } => Ok(observed.units),
            other => Err(unexpected(&other)),
        }
    }

    pub async fn lock(&mut self, owner: &str, run_id: &str) -> Result<(), SessionError> {
        let request = Request::TakeLock { owner: owner.into(), run_id: run_id.into() };
        match self.send_request(&request, &|_| ()).await? {
            Reply::Locked { .. } => Ok(()),
            other => Err(unexpected(&other)),
        }
    }

    pub async fn unlock(&mut self) -> Result<(), SessionError> {
        self.send_request(&Request::ReleaseLock, &|_| ()).await.map(drop)
    }

    /// Applies a plan, and returns the number of changes. `sign` converts signing requests to
    /// certificate chains.
    pub async fn apply(
        &mut self,
        run_id: &str,
        plan: Plan,
        secrets: BTreeMap<String, Secret>,
        sign: impl Fn(&SigningRequest) -> Result<String, Failure>,
        on_event: EventHandler<'_>,
    ) -> Result<usize, SessionError> {
        let request = Request::Apply { run_id: run_id.into(), plan, secrets };
        let mut reply = self.send_request(&request, on_event).await?;
        if let Reply::Requests { requests, .. } = &reply {
            let signed = |r: &SigningRequest| Ok(SignedChain { step: r.step, chain_pem: sign(r)? });
            let chains: Result<Vec<_>, Failure> = requests.iter().map(signed).collect();
            let chains = chains.map_err(SessionError::Failed)?;
            let request = Request::Certificates { run_id: run_id.into(), chains };
            reply = self.send_request(&request, on_event).await?;
        }
        changes_made(reply)
    }

    /// Reverts the last plan of this session. Returns the number of changes.
    pub async fn undo(
        &mut self,
        run_id: &str,
        on_event: EventHandler<'_>,
    ) -> Result<usize, SessionError> {
        if self.protocol < UNDO_SINCE {
            return Err(SessionError::Failed(Failure::new(
                "its new binary",
                "it cannot revert changes",
                "",
            )));
        }
        changes_made(self.send_request(&Request::Undo { run_id: run_id.into() }, on_event).await?)
    }

    /// Applies a `#cloud-config`. Returns the number of changes.
    pub async fn apply_document(
        &mut self,
        run_id: &str,
        document: DocumentRequest,
        on_event: EventHandler<'_>,
    ) -> Result<usize, SessionError> {
        let request = Request::Document { run_id: run_id.into(), document };
        changes_made(self.send_request_within(DOCUMENT_TIMEOUT, &request, on_event).await?)
    }

    /// Starts units and waits until they are active.
    pub async fn start(
        &mut self,
        units: Vec<StartUnit>,
        restart: bool,
        deadline: Duration,
        on_event: EventHandler<'_>,
    ) -> Result<Vec<StartedUnit>, SessionError> {
        let request =
            Request::Start { units, restart, deadline_ms: crate::progress::millis(deadline) };
        match self
            .send_request_within(HOST_TIMEOUT.saturating_add(deadline), &request, on_event)
            .await?
        {
            Reply::Started { units } => Ok(units),
            other => Err(unexpected(&other)),
        }
    }

    /// Stops units and waits until they have ended.
    pub async fn stop(
        &mut self,
        units: Vec<String>,
        deadline: Duration,
    ) -> Result<(), SessionError> {
        let request = Request::Stop { units, deadline_ms: crate::progress::millis(deadline) };
        match self
            .send_request_within(HOST_TIMEOUT.saturating_add(deadline), &request, &|_| ())
            .await?
        {
            Reply::Stopped { .. } => Ok(()),
            other => Err(unexpected(&other)),
        }
    }

    async fn send_request(
        &self,
        request: &Request,
        on_event: EventHandler<'_>,
    ) -> Result<Reply, SessionError> {
        self.send_request_within(HOST_TIMEOUT, request, on_event).await
    }

    /// Sends a request and returns the final reply. `limit` is the time limit for each reply.
    async fn send_request_within(
        &self,
        limit: Duration,
        request: &Request,
        on_event: EventHandler<'_>,
    ) -> Result<Reply, SessionError> {
        let mut line =
            serde_json::to_vec(request).map_err(|e| SessionError::Protocol(e.to_string()))?;
        line.push(b'\n');
        if line.len() as u64 > LINE_MAX {
            return Err(SessionError::Failed(Failure::new(
                "request",
                format!("the files for this host have more than {} MiB in total", LINE_MAX >> 20),
                "copy large files to the host in another way, for example with scp",
            )));
        }
        let send = async {
            let mut requests = self.requests.lock().await;
            requests.write_all(&line).await?;
            requests.flush().await
        };
        let mut replies = self.replies.lock().await;
        if replies.is_answer_missing {
            return Err(SessionError::Lost("the host has not answered an earlier request".into()));
        }
        replies.is_answer_missing = true;
        let answer = match timeout(limit, send).await {
            Ok(Ok(())) => replies.answer(limit, on_event).await,
            Ok(Err(error)) => Err(SessionError::Lost(error.to_string())),
            Err(error) => Err(error),
        };
        replies.is_answer_missing = matches!(answer, Err(SessionError::TimedOut(_)));
        answer
    }
}

impl Replies {
    /// Reads replies until the final one.
    async fn answer(
        &mut self,
        limit: Duration,
        on_event: EventHandler<'_>,
    ) -> Result<Reply, SessionError> {
        loop {
            match self.next(limit).await? {
                Reply::Event { event, .. } => on_event(&event),
                Reply::Failed { failure } => return Err(SessionError::Failed(failure)),
                Reply::Busy { lock, now_ms, has_active_job } => {
                    return Err(SessionError::Busy { lock, now_ms, has_active_job });
                }
                reply => return Ok(reply),
            }
        }
    }

    async fn next(&mut self, limit: Duration) -> Result<Reply, SessionError> {
        let mut line = Vec::new();
        let mut bounded = (&mut self.lines).take(LINE_MAX);
        let read = timeout(limit, bounded.read_until(b'\n', &mut line)).await?;
        match read {
            Ok(0) => Err(SessionError::Lost(self.close_reason().await)),
            Ok(_) if line.ends_with(b"\n") => {
                serde_json::from_slice(&line).map_err(|e| SessionError::Protocol(e.to_string()))
            }
            Ok(_) if line.len() as u64 == LINE_MAX => {
                Err(SessionError::Protocol(format!("a line has more than {LINE_MAX} bytes")))
            }
            Ok(_) => Err(SessionError::Lost("the connection ended within a line".into())),
            Err(e) => Err(SessionError::Lost(e.to_string())),
        }
    }

    /// Returns the reason why the host closed the connection, as far as it is known.
    async fn close_reason(&mut self) -> String {
        let ended = tokio::time::timeout(EXIT_TIMEOUT, self.end.wait()).await;
        match (ended, self.end.stderr().trim()) {
            (Ok(Err(error)), _) => error.to_string(),
            (Ok(Ok(exit)), "") => format!("the host's session ended ({exit})"),
            (_, "") => "the host closed the connection".to_owned(),
            (_, output) => output.to_owned(),
        }
    }
}

/// Sends heartbeats until the connection fails. The current or next request reports the failure.
async fn send_heartbeats(requests: Arc<Mutex<ChannelWriter>>, interval: Duration) {
    let Ok(mut line) = serde_json::to_vec(&Request::Heartbeat) else { return };
    line.push(b'\n');
    let mut ticker = tokio::time::interval(interval);
    ticker.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticker.tick().await;
        let mut requests = requests.lock().await;
        if requests.write_all(&line).await.is_err() || requests.flush().await.is_err() {
            return;
        }
    }
}

async fn timeout<T>(limit: Duration, future: impl Future<Output = T>) -> Result<T, SessionError> {
    tokio::time::timeout(limit, future).await.map_err(|_| SessionError::TimedOut(limit))
}

fn changes_made(reply: Reply) -> Result<usize, SessionError> {
    match reply {
        Reply::Applied { outcome: Outcome::Done { changed }, .. } => Ok(changed),
        Reply::Applied { outcome, .. } => Err(SessionError::Incomplete(outcome)),
        other => Err(unexpected(&other)),
    }
}

fn unexpected(reply: &Reply) -> SessionError {
    SessionError::Protocol(format!("{reply:?}").chars().take(200).collect())
}

#[cfg(test)]
pub(crate) mod tests;
