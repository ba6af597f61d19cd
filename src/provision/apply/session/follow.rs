use super::serve::Session;
use crate::journal::JournalReader;
use crate::runs::{self, RunFolder, try_lock};
use crate::{ApplyError, Result};
use mesoform_plan::{Event, Outcome, Reply};
use std::fs::File;
use std::time::{Duration, Instant};

/// Bounds of the journal's poll interval. The interval is 1/20 of the time since the last event, so that short jobs are
/// not delayed.
const MIN_POLL_INTERVAL: Duration = Duration::from_millis(1);
const MAX_POLL_INTERVAL: Duration = Duration::from_millis(10);

impl Session {
    /// Forwards the events of a run's job until it ends, skipping the first `skip` events. Keeps the
    /// files open, since the plan may remove their folder.
    pub(super) fn follow(&mut self, run: &RunFolder, skip: u64) -> Result<Reply> {
        if !run.dir.exists() {
            return Err(ApplyError::UnknownRun { id: run.id.clone() });
        }
        let mut reader = JournalReader::open(&run.journal_file())?;
        let job_lock_file = run.open_job_lock_file()?;
        let since = Instant::now();
        let mut has_started = false;
        let mut current_change = None;
        let mut last_event = Instant::now();
        loop {
            // Check for the end of the job before reading, so that its last events are not missed.
            let has_ended = has_started && !is_job_running(&job_lock_file)?;
            let events_before = reader.events_read;
            if let Some(outcome) = self.forward_events(&mut reader, skip, &mut current_change)? {
                return Ok(Reply::Applied { run_id: run.id.clone(), outcome });
            }
            if reader.events_read > events_before {
                last_event = Instant::now();
            } else if last_event.elapsed() >= self.launcher.repeat_interval()
                && let Some(text) = &current_change
            {
                self.output.send_event(Event::Progress { text: text.clone() })?;
                last_event = Instant::now();
            }
            if self.input.is_closed() {
                return Err(ApplyError::Closed);
            }
            // The job has ended without a final event: it was killed, or could not write its
            // journal. `resolve_outcome` returns `None` while another process holds the job lock to
            // check whether the job is running.
            if has_ended && let Some(outcome) = runs::resolve_outcome(run)? {
                return Ok(Reply::Applied { run_id: run.id.clone(), outcome });
            }
            let start_timeout = self.launcher.start_timeout();
            has_started |= reader.events_read > 0;
            if !has_started && since.elapsed() > start_timeout {
                prevent_start(run, start_timeout)?;
                has_started = true;
            }
            let interval = last_event.elapsed() / 20;
            std::thread::sleep(interval.clamp(MIN_POLL_INTERVAL, MAX_POLL_INTERVAL));
        }
    }

    /// Returns the outcome if the run has ended. Sets `current_change` to the change that was started last.
    fn forward_events(
        &mut self,
        reader: &mut JournalReader,
        skip: u64,
        current_change: &mut Option<String>,
    ) -> Result<Option<Outcome>> {
        while let Some(event) = reader.next()? {
            let outcome = match &event {
                Event::RunEnded { outcome, .. } => Some(outcome.clone()),
                Event::ChangeStarted { change } => {
                    *current_change = Some(change.to_string());
                    None
                }
                _ => None,
            };
            if reader.events_read > skip {
                self.output.send(&Reply::Event { offset: reader.events_read, event })?;
            }
            if outcome.is_some() {
                return Ok(outcome);
            }
        }
        Ok(None)
    }
}

fn is_job_running(job_lock_file: &File) -> Result<bool> {
    let second_handle = job_lock_file.try_clone().map_err(ApplyError::io("open", "running"))?;
    Ok(try_lock(second_handle, std::path::Path::new("running"))?.is_none())
}

/// Prevents a late start of a job that has not started within `limit`. Does nothing if the job has started.
///
/// # Errors
/// The job has not started.
fn prevent_start(run: &RunFolder, limit: Duration) -> Result<()> {
    let waited_ms = u64::try_from(limit.as_millis()).unwrap_or(u64::MAX);
    let error = ApplyError::JobNotStarted { id: run.id.clone(), waited_ms };
    if run.prevent_start(error.failure())? { Err(error) } else { Ok(()) }
}
