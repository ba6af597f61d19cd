//! Whether this scheduler leads, and access to the engine (the leader's event loop) if it does.

use super::reply::ErrorResponse;
use super::request::ApiRequest;
use crate::core::{Command, CommandResult, RequestSource, View};
use crate::engine::{CommandError, CommandRequest};
use mesoform_api::risks::Risk;
use mesoform_http::SharedResponses;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot, watch};
use tokio_util::sync::CancellationToken;

/// Time limit for queueing a command, and again for its result. It is longer than the timeouts for
/// requests to the key-value store.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(20);

/// The addresses of a scheduler, as stored in its record for the leader election.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Candidate {
    pub host: String,
    /// `host:port` of its API.
    pub http: String,
    /// `http` or `https`; `None`: the scheme of the scheduler that reads this record.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scheme: Option<String>,
}

/// Identifies one leadership: the revision at which the leader's key was created. Later leaders have higher terms.
pub type Term = i64;

/// The winner of the election.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ElectedLeader {
    pub candidate: Candidate,
    pub term: Term,
}

/// The current role of this scheduler.
#[derive(Debug, Clone)]
pub enum Role {
    /// The state of the election is not known yet.
    Starting,
    /// Another scheduler leads, or there is no leader.
    Standby {
        leader: Option<ElectedLeader>,
    },
    Leading(LeaderHandle),
}

/// Reads the state, and executes commands if this scheduler leads. While no scheduler leads, a
/// read-only handle answers reads from a copy of the stored state, and rejects all commands
/// ([`super::Standby`]).
#[derive(Debug, Clone)]
pub struct LeaderHandle {
    /// `None` if this scheduler does not lead.
    pub term: Option<Term>,
    pub view: watch::Receiver<Arc<View>>,
    pub commands: mpsc::Sender<CommandRequest>,
    /// Cancelling it ends this leadership.
    pub abdicate: CancellationToken,
    /// Lets concurrent requests share one large response.
    pub responses: SharedResponses,
    /// Why this scheduler rejects all changes; `None` if it accepts them.
    pub read_only_reason: Option<String>,
}

impl LeaderHandle {
    /// The committed state.
    pub fn view(&self) -> Arc<View> {
        self.view.borrow().clone()
    }

    /// Sends the command of `request` to the engine and waits for the result.
    pub async fn execute(
        &self,
        request: &ApiRequest,
        command: Command,
    ) -> Result<CommandResult, ErrorResponse> {
        if let Some(store) = &request.store {
            super::admission::check_content(store, &self.view().state, &command).await?;
        }
        self.execute_from(request.source(), command).await
    }

    /// Refuses the request unless it may take these risks.
    pub async fn take_risks(
        &self,
        request: &ApiRequest,
        risks: Vec<Risk>,
    ) -> Result<(), ErrorResponse> {
        if risks.is_empty() {
            return Ok(());
        }
        self.execute(request, Command::TakeRisks(risks)).await.map(drop)
    }

    pub async fn execute_from(
        &self,
        source: RequestSource,
        command: Command,
    ) -> Result<CommandResult, ErrorResponse> {
        if let Some(cause) = &self.read_only_reason {
            return Err(CommandError::NotCommitted(cause.clone()).into());
        }
        let (reply, result) = oneshot::channel();
        let request = CommandRequest { command, source, reply };
        let sent = self.commands.send_timeout(request, COMMAND_TIMEOUT).await;
        if sent.is_err() {
            return Err(not_leading().into());
        }
        match tokio::time::timeout(COMMAND_TIMEOUT, result).await {
            Ok(Ok(result)) => Ok(result?),
            // The engine has stopped before it received the command.
            Ok(Err(_)) => Err(not_leading().into()),
            Err(_) => {
                let cause = format!("no answer within {} s", COMMAND_TIMEOUT.as_secs());
                Err(CommandError::Unknown(cause).into())
            }
        }
    }
}

fn not_leading() -> CommandError {
    CommandError::NotCommitted("this scheduler does not lead any more; try again".to_owned())
}
