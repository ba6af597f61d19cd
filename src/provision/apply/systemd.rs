use crate::commands::{CommandLine, CommandRunner, run_checked};
use crate::{ApplyError, Result, UnitCommand, UnitStatus};
use mesoform_plan::UnitState;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Time limit for `systemctl stop`. It exceeds systemd's default `TimeoutStopSec` of 90 s.
const STOP_TIMEOUT: Duration = Duration::from_secs(120);
/// Limits for journal output: lines, and characters per line.
const MAX_LINES: u32 = 1000;
const MAX_LINE: usize = 500;

const PROPERTIES: &str = "--property=Id,LoadState,ActiveState,SubState,UnitFileState,\
     NeedDaemonReload,StatusText,InvocationID,Job,Result,NRestarts";

/// Calls `systemctl` and `journalctl`.
pub struct Systemd<'a>(pub &'a dyn CommandRunner);

impl Systemd<'_> {
    pub fn show(&self, units: &[String]) -> Result<BTreeMap<String, UnitStatus>> {
        if units.is_empty() {
            return Ok(BTreeMap::new());
        }
        let call = CommandLine::new("systemctl", &["show", PROPERTIES, "--"]).with_args(units);
        Ok(parse(&run_checked(self.0, &call)?.stdout))
    }

    pub fn run(&self, verb: UnitCommand, units: &[String]) -> Result<()> {
        let args: &[&str] = match verb {
            UnitCommand::Start => &["start", "--no-block", "--"],
            UnitCommand::Restart => &["restart", "--no-block", "--"],
            UnitCommand::Stop => &["stop", "--no-block", "--"],
            UnitCommand::ResetFailed => &["reset-failed", "--"],
            UnitCommand::DaemonReload => &["daemon-reload"],
        };
        run_checked(self.0, &CommandLine::new("systemctl", args).with_args(units)).map(drop)
    }

    pub fn set_enabled(&self, unit: &str, enabled: bool) -> Result<()> {
        let verb = if enabled { "enable" } else { "disable" };
        // `--no-reload`, since one reload follows after all changes.
        run_checked(
            self.0,
            &CommandLine::new("systemctl", &[verb, "--no-reload", "--quiet", "--", unit]),
        )
        .map(drop)
    }

    /// Stops the unit and waits for it. Retries if systemd cancels the stop job, which happens when a service with
    /// `Wants=` on this unit restarts meanwhile.
    pub fn stop(&self, unit: &str) -> Result<()> {
        let call = CommandLine::new("systemctl", &["stop", "--", unit]).with_timeout(STOP_TIMEOUT);
        let (canceled, began) = (format!("Job for {unit} canceled"), Instant::now());
        loop {
            match run_checked(self.0, &call) {
                Err(ApplyError::Command { cause, .. })
                    if cause.contains(&canceled) && began.elapsed() < STOP_TIMEOUT => {}
                result => return result.map(drop),
            }
        }
    }

    pub fn journal(&self, unit: &str, lines: u32) -> Result<Vec<String>> {
        let lines = lines.min(MAX_LINES).to_string();
        let args = ["--no-pager", "--quiet", "-o", "cat", "-n", &lines, "-u", unit];
        let done = run_checked(self.0, &CommandLine::new("journalctl", &args))?;
        Ok(done.stdout.lines().map(|line| line.chars().take(MAX_LINE).collect()).collect())
    }
}

/// Parses lines with `Property=value`. The order of the properties is not fixed, and a blank line
/// separates units.
fn parse(text: &str) -> BTreeMap<String, UnitStatus> {
    let mut all = BTreeMap::new();
    for block in text.split("\n\n") {
        let properties: BTreeMap<String, String> = block
            .lines()
            .filter_map(|line| line.split_once('='))
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .collect();
        if let Some(id) = properties.get("Id") {
            all.insert(id.clone(), unit_status(&properties));
        }
    }
    all
}

fn unit_status(properties: &BTreeMap<String, String>) -> UnitStatus {
    let value = |name: &str| properties.get(name).cloned().unwrap_or_default();
    UnitStatus {
        state: UnitState::from_properties(properties),
        sub: value("SubState"),
        status: value("StatusText"),
        invocation: value("InvocationID"),
        pending: !matches!(value("Job").as_str(), "" | "0"),
        result: value("Result"),
        restarts: value("NRestarts").parse().unwrap_or(0),
    }
}
