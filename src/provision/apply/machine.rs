use crate::{PlanSecrets, Result};
use mesoform_plan::{Change, Event, HostState, Plan, StateQuery, UnitState};
use std::collections::BTreeMap;
use std::path::Path;

/// The interface through which hosts are examined and changed.
///
/// To support another kind of host, implement this trait. [`crate::Host`] implements it for this
/// machine and for folders. Callers pass the result of `observe` to [`mesoform_plan::changes`]; a
/// dry run calls no other method.
pub trait Machine {
    /// Returns the state that `query` asks for.
    ///
    /// # Errors
    /// A path leads through an untrusted symlink, or systemd does not answer.
    fn observe(&self, query: &StateQuery) -> Result<HostState>;

    /// The content of a file, which may be secret. `None` if it cannot be read as text of at most `limit` bytes.
    fn text(&self, path: &Path, limit: u64) -> Option<String>;

    /// Makes one change that [`mesoform_plan::changes`] returned, except `Start` and `Restart`.
    /// `on_event` receives the progress of long changes.
    ///
    /// # Errors
    /// The change failed. Each file has its old or its new content.
    fn make_change(
        &mut self,
        plan: &Plan,
        change: &Change,
        plan_secrets: &PlanSecrets,
        on_event: &mut dyn FnMut(Event),
    ) -> Result<()>;

    /// Makes systemd reload its unit files if any have changed. Called after a series of changes.
    ///
    /// # Errors
    /// systemd cannot reload them.
    fn reload_units(&mut self) -> Result<()>;

    /// Returns the state of several units, with one call of `systemctl`.
    ///
    /// # Errors
    /// systemd does not answer.
    fn units(&self, units: &[String]) -> Result<BTreeMap<String, UnitStatus>>;

    /// Sends a command to systemd, and does not wait for its completion.
    ///
    /// # Errors
    /// systemd refuses it.
    fn control_units(&mut self, verb: UnitCommand, units: &[String]) -> Result<()>;

    /// Records the fingerprint of the input files that a unit was started with. `None` deletes
    /// the record.
    ///
    /// # Errors
    /// The record cannot be written.
    fn record_inputs(&mut self, unit: &str, inputs: Option<&str>) -> Result<()>;

    /// Returns the last journal lines of a unit, oldest first.
    ///
    /// # Errors
    /// There is no journal.
    fn journal(&self, unit: &str, lines: u32) -> Result<Vec<String>>;
}

/// A systemctl command for units.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UnitCommand {
    Start,
    Restart,
    Stop,
    /// Resets the failed state and the restart counter.
    ResetFailed,
    /// Reloads all unit files.
    DaemonReload,
}

/// State of a unit, with details that plans do not need.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct UnitStatus {
    pub state: UnitState,
    /// `SubState`: `running`, `auto-restart`, …
    pub sub: String,
    /// `StatusText`, which the service sets itself.
    pub status: String,
    /// systemd's `InvocationID`, which changes with each start of the unit.
    pub invocation: String,
    /// Whether systemd has a pending job for the unit.
    pub pending: bool,
    /// `success`, `exit-code`, `timeout`, …
    pub result: String,
    /// Number of automatic restarts.
    pub restarts: u32,
}
