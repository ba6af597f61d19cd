//! How far a release has come. Only the methods here change that, so its phase cannot contradict its record.

use super::{AppId, Timestamp};
pub use mesoform_api::releases::Phase;
use serde::{Deserialize, Serialize};

/// It is stored with the fields that earlier versions of mesoform read.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Progress {
    #[serde(rename = "reached")]
    step: u32,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    is_rollback: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    canary_percent: Option<u8>,
    /// The app of the canary and its step, if the release has other apps.
    #[serde(skip_serializing_if = "Option::is_none")]
    canary_among_others: Option<(AppId, u32)>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    commands: Vec<PendingCommand>,
}

impl Progress {
    pub fn new(step: u32, is_rollback: bool, commands: Vec<PendingCommand>) -> Self {
        Self { step, is_rollback, commands, ..Self::default() }
    }

    pub fn phase(&self) -> Phase {
        if self.is_rollback || self.failed_command().is_some() {
            Phase::Undoing
        } else if self.due_commands().next().is_some() {
            Phase::Migration
        } else if self.awaits_promotion(self.step) {
            Phase::Canary
        } else if self.canary_percent.is_some() || !self.commands.is_empty() {
            Phase::Dependencies
        } else {
            Phase::Rolling
        }
    }

    /// The latest step that has started. It never decreases: if an app fails later, the apps that depend on it are not
    /// changed back.
    pub fn step(&self) -> u32 {
        self.step
    }

    /// Whether the release undoes another one. Then it has no deadline.
    pub fn is_rollback(&self) -> bool {
        self.is_rollback
    }

    /// The share of the requests for the canary, until it is promoted.
    pub fn canary_percent(&self) -> Option<u8> {
        self.canary_percent
    }

    /// Whether `app`, which is in this release, has the canary.
    pub fn is_canary(&self, app: &AppId) -> bool {
        self.canary_percent.is_some()
            && self.canary_among_others.as_ref().is_none_or(|(canary, _)| canary == app)
    }

    /// Whether the apps of `step` keep their old versions until a canary is promoted.
    pub fn awaits_promotion(&self, step: u32) -> bool {
        self.canary_percent.is_some()
            && self.canary_among_others.as_ref().is_none_or(|(_, first)| step >= *first)
    }

    /// The migrations that have not succeeded yet.
    pub fn commands(&self) -> &[PendingCommand] {
        &self.commands
    }

    /// Those whose step has started, and that have not failed.
    pub fn due_commands(&self) -> impl Iterator<Item = &PendingCommand> {
        self.commands.iter().filter(|it| it.step <= self.step && it.failure.is_none())
    }

    pub fn failed_command(&self) -> Option<&PendingCommand> {
        self.commands.iter().find(|command| command.failure.is_some())
    }

    pub fn begin_step(&mut self, step: u32) {
        self.step = self.step.max(step);
    }

    pub fn begin_canary(&mut self, percent: u8, among_others: Option<(AppId, u32)>) {
        (self.canary_percent, self.canary_among_others) = (Some(percent), among_others);
    }

    pub fn change_share(&mut self, percent: u8) {
        self.canary_percent = self.canary_percent.and(Some(percent));
    }

    pub fn promote(&mut self) {
        (self.canary_percent, self.canary_among_others) = (None, None);
    }

    /// An error is the cause of the command's failure.
    pub fn end_command(&mut self, run: &AppId, result: Result<(), String>) {
        let Some(index) = self.commands.iter().position(|it| it.run == *run) else { return };
        match result {
            Ok(()) => drop(self.commands.remove(index)),
            Err(cause) => self.commands[index].failure = Some(cause),
        }
    }

    /// Forgets the commands of the apps that another release has taken.
    pub fn drop_commands(&mut self, is_taken: impl Fn(&AppId) -> bool) {
        self.commands.retain(|command| !is_taken(&command.app));
    }
}

/// A command of a deployment that has not succeeded yet. The apps of its step wait for it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingCommand {
    pub app: AppId,
    pub step: u32,
    pub run: AppId,
    pub failure: Option<String>,
}

impl PendingCommand {
    /// Versions are unique, but one may have several commands, whose apps have the same first letters.
    pub fn new(app: &AppId, step: u32, version: Timestamp, index: usize) -> Self {
        let number = version.millis().unsigned_abs() * 10_000 + index as u64;
        Self {
            app: app.clone(),
            step,
            run: AppId::of_job_run(&format!("pre-deploy{app}"), number),
            failure: None,
        }
    }
}
