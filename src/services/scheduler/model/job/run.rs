use crate::model::{AppId, Timestamp};
pub use mesoform_api::jobs::{Attempt, Trigger};
use serde::{Deserialize, Serialize};

/// The number of ended attempts that a run keeps.
const MAX_ATTEMPTS: usize = 5;
/// Maximum length of the message of an attempt, in characters.
const MAX_MESSAGE: usize = 300;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    Succeeded,
    Failed,
    TimedOut,
    /// The result is unknown, since the agent was unreachable or has lost the task.
    Lost,
    /// A user or a later run has stopped the run.
    Killed,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Phase {
    /// The run waits for the end of an earlier one.
    Waiting,
    /// The attempt with this specification is in the launch queue, or has a task.
    Started(AppId),
    /// An attempt has failed, and the next one starts after a delay.
    Retrying,
    /// The task of an asynchronous job has ended, but the result was not reported yet.
    Detached,
    Ended {
        outcome: Outcome,
        at: Timestamp,
    },
}

/// One execution of a job, with its retries.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct JobRun {
    /// The runs of a job are numbered from 1.
    pub number: u64,
    pub trigger: Trigger,
    pub due: Timestamp,
    /// They replace the job's arguments.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub arguments: Option<Vec<String>>,
    pub phase: Phase,
    /// The number of attempts before the current one.
    pub attempt: u32,
    /// The last attempts whose tasks have ended, oldest first.
    pub attempts: Vec<Attempt>,
    /// Set while the run is being stopped.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stopping_as: Option<Outcome>,
    /// The exit code that a request has reported for the current attempt of an asynchronous job.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reported_code: Option<i32>,
}

impl Outcome {
    pub fn is_error(self) -> bool {
        matches!(self, Self::Failed | Self::TimedOut | Self::Lost)
    }
}

impl JobRun {
    pub fn new(number: u64, trigger: Trigger, due: Timestamp) -> Self {
        Self {
            number,
            trigger,
            due,
            arguments: None,
            phase: Phase::Waiting,
            attempt: 0,
            attempts: Vec::new(),
            stopping_as: None,
            reported_code: None,
        }
    }

    /// The id of the current attempt's specification.
    pub fn specification_id(&self) -> Option<&AppId> {
        match &self.phase {
            Phase::Started(id) => Some(id),
            _ => None,
        }
    }

    pub fn add_attempt(&mut self, attempt: Attempt) {
        let message = attempt.message.chars().take(MAX_MESSAGE).collect();
        self.attempts.push(Attempt { message, ..attempt });
        self.attempts.drain(..self.attempts.len().saturating_sub(MAX_ATTEMPTS));
    }
}
