//! Starts and stops units, and waits until systemd has done so. The units that one request starts
//! together are called a wave.

use super::serve::Session;
use crate::wave::{StartAction, UnitProgress, Wave};
use crate::{ApplyError, Result, UnitCommand, UnitStatus};
use mesoform_plan::{Event, PathDetail, Reply, StartUnit, StateQuery};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Bounds of the pause between two checks of the units.
const MIN_PAUSE: Duration = Duration::from_millis(60);
const MAX_PAUSE: Duration = Duration::from_secs(1);
/// Journal lines that an error shows.
const JOURNAL_LINES: u32 = 30;

impl Session {
    pub(super) fn start(
        &mut self,
        units: &[StartUnit],
        restart: bool,
        limit: Duration,
    ) -> Result<Reply> {
        self.require_lock()?;
        let names: Vec<String> = units.iter().map(|unit| unit.name.clone()).collect();
        let (statuses, pause) = self.check_before_change(&names)?;
        let mut wave = self.plan_wave(units, &statuses, restart)?;
        self.begin_wave(&wave, &statuses)?;
        let since = Instant::now();
        loop {
            let statuses = self.machine.units(&names)?;
            for progress in wave.update(&statuses) {
                self.report_progress(progress)?;
            }
            let Some(waiting) = wave.first_waiting() else {
                return Ok(Reply::Started { units: wave.started() });
            };
            if since.elapsed() >= limit {
                let (unit, status) = (&waiting.unit, &waiting.last_status);
                return Err(self.timeout_error(unit, status, since.elapsed()));
            }
            self.pause(pause)?;
        }
    }

    pub(super) fn stop(&mut self, units: Vec<String>, limit: Duration) -> Result<Reply> {
        self.require_lock()?;
        let is_running = |status: &UnitStatus| {
            !matches!(status.state.active.as_str(), "inactive" | "failed" | "")
        };
        // Stop inactive units as well, since they may be about to start again. Skip units that are
        // not loaded, since `systemctl stop` fails for them.
        let (statuses, pause) = self.check_before_change(&units)?;
        let loaded_units: Vec<String> = loaded(&statuses);
        if !loaded_units.is_empty() {
            self.machine.control_units(UnitCommand::Stop, &loaded_units)?;
        }
        let since = Instant::now();
        loop {
            let statuses = self.machine.units(&loaded_units)?;
            let Some((unit, status)) = statuses.iter().find(|(_, status)| is_running(status))
            else {
                return Ok(Reply::Stopped { units });
            };
            if since.elapsed() >= limit {
                return Err(self.timeout_error(unit, status, since.elapsed()));
            }
            self.pause(pause)?;
        }
    }

    fn plan_wave(
        &self,
        units: &[StartUnit],
        statuses: &BTreeMap<String, UnitStatus>,
        restart: bool,
    ) -> Result<Wave> {
        // A running unit restarts if its input files differ from those that it was started with.
        let mut query = StateQuery::default();
        for unit in units {
            query.units.insert(unit.name.clone());
            unit.inputs.iter().for_each(|path| query.add_path(path, PathDetail::Hash));
        }
        let observed = self.machine.observe(&query)?;
        Ok(Wave::new(units, &observed, statuses, restart))
    }

    fn begin_wave(&mut self, wave: &Wave, statuses: &BTreeMap<String, UnitStatus>) -> Result<()> {
        if statuses.values().any(|status| status.state.needs_reload) {
            self.machine.control_units(UnitCommand::DaemonReload, &[])?;
        }
        let (start, restart) =
            (wave.units_with(StartAction::Start), wave.units_with(StartAction::Restart));
        let failed =
            |unit: &&String| statuses.get(*unit).is_some_and(|v| v.state.active == "failed");
        let failed: Vec<String> = start.iter().filter(failed).cloned().collect();
        for (verb, units) in [
            (UnitCommand::ResetFailed, failed),
            (UnitCommand::Start, start),
            (UnitCommand::Restart, restart),
        ] {
            if !units.is_empty() {
                self.machine.control_units(verb, &units)?;
            }
        }
        // Record the fingerprints of the input files before the units are active. Otherwise, if the
        // connection is lost while they start, the next run would restart them.
        for unit in wave.units.iter().filter(|unit| unit.action != StartAction::Await) {
            self.machine.record_inputs(&unit.unit, unit.inputs.as_deref())?;
        }
        Ok(())
    }

    fn report_progress(&mut self, progress: UnitProgress) -> Result<()> {
        match progress {
            UnitProgress::StatusChanged { unit, active, status } => {
                self.output.send_event(Event::Unit { unit, active, status })
            }
            UnitProgress::Failed { unit, cause } => {
                // Delete the fingerprint, so that the next run restarts the unit even if it is active again.
                self.machine.record_inputs(&unit, None)?;
                let lines = self.last_journal_lines(&unit);
                Err(ApplyError::UnitFailed { unit, cause, lines })
            }
        }
    }

    fn timeout_error(&self, unit: &str, status: &UnitStatus, waited: Duration) -> ApplyError {
        ApplyError::UnitTimeout {
            unit: unit.to_owned(),
            waited_ms: u64::try_from(waited.as_millis()).unwrap_or(u64::MAX),
            active: status.state.active.clone(),
            status: status.status.clone(),
            lines: self.last_journal_lines(unit),
        }
    }

    /// Returns no lines if the journal cannot be read, so that the caller can still report the unit's error.
    fn last_journal_lines(&self, unit: &str) -> Vec<String> {
        self.machine.journal(unit, JOURNAL_LINES).unwrap_or_default()
    }

    /// Also returns the pause between later checks: three times the duration of this one, so that they leave the CPU of a
    /// slow host to its services. Later checks compete with the starting services, and say nothing about the host.
    fn check_before_change(
        &self,
        units: &[String],
    ) -> Result<(BTreeMap<String, UnitStatus>, Duration)> {
        let start = Instant::now();
        let statuses = self.machine.units(units)?;
        Ok((statuses, (start.elapsed() * 3).clamp(MIN_PAUSE, MAX_PAUSE)))
    }

    /// Fails if the connection has ended.
    fn pause(&self, duration: Duration) -> Result<()> {
        if self.input.is_closed() {
            return Err(ApplyError::Closed);
        }
        std::thread::sleep(duration);
        Ok(())
    }
}

fn loaded(statuses: &BTreeMap<String, UnitStatus>) -> Vec<String> {
    let loaded = statuses.iter().filter(|(_, status)| status.state.loaded);
    loaded.map(|(unit, _)| unit.clone()).collect()
}
