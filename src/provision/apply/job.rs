//! A job is the process that executes a run: it applies one plan or document (a `#cloud-config`)
//! to this host.

use crate::journal::Journal;
use crate::plan_changes::{make_changes, pending_changes};
use crate::runs::RunFolder;
use crate::{ApplyError, DocumentExecutor, Host, Machine, PlanSecrets, Result};
use mesoform_plan::{Event, Failure, Outcome, Plan, state_query};
use nix::fcntl::Flock;
use std::fs::{self, File};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::time::{Duration, Instant};

/// How long a job waits for its run's lock. Other processes take the lock only briefly, to check
/// whether the job is running.
const RUN_LOCK_TIMEOUT: Duration = Duration::from_secs(2);

/// Executes the run in the folder `dir`, independent of any connection: `mesoform apply --job`.
///
/// Writes progress to `journal.jsonl` and the result to `outcome.json` in this folder.
///
/// # Errors
/// The folder does not belong to a run, another process executes the run, or the files of the run
/// cannot be written. A failed step is an outcome, not an error.
pub fn job(dir: &Path, documents: &dyn DocumentExecutor) -> Result<Outcome> {
    // The error is ignored: the process of a systemd unit already leads a session.
    let _ = nix::unistd::setsid();
    run_job(&mut Host::of_this_machine()?, Some(documents), dir)
}

/// Same as [`job`], for any machine. Without `documents`, only plans can be applied.
pub fn run_job(
    machine: &mut dyn Machine,
    documents: Option<&dyn DocumentExecutor>,
    dir: &Path,
) -> Result<Outcome> {
    let run = RunFolder::at(dir)?;
    let Some(_job_lock) = lock_run(&run)? else {
        return Err(ApplyError::JobStillRuns { id: run.id });
    };
    if let Some(outcome) = run.outcome() {
        return Ok(outcome);
    }
    let mut journal = Journal::open(&run.journal_file(), &run.id)?;
    let execute = AssertUnwindSafe(|| execute_run(machine, documents, &run, &mut journal));
    let outcome = match catch_unwind(execute) {
        Ok(Ok(outcome)) => outcome,
        Ok(Err(error)) => failed(error.failure()),
        Err(_) => {
            failed(Failure::new("mesoform", "the job crashed (a bug in mesoform)", "report it"))
        }
    };
    // Write the outcome before the event, so that a reader of the event finds the outcome file.
    let write_result = run.write_outcome(&outcome);
    journal.record_end(&outcome);
    write_result.map(|()| outcome)
}

fn execute_run(
    machine: &mut dyn Machine,
    documents: Option<&dyn DocumentExecutor>,
    run: &RunFolder,
    journal: &mut Journal,
) -> Result<Outcome> {
    if let (Some(request), Some(documents)) = (run.document()?, documents) {
        run.delete_secrets();
        journal.write(&Event::RunStarted { run_id: run.id.clone(), changes: 0 });
        return Ok(documents.execute(&request, &mut |event| journal.write(&event)));
    }
    let plan = Plan::parse(&read(&run.plan_file())?)?;
    let plan_secrets: PlanSecrets = serde_json::from_str(&read(&run.plan_secrets_file())?)
        .map_err(|error| ApplyError::io("read", run.plan_secrets_file())(error.into()))?;
    // Delete the file as soon as it was read, so that a killed job leaves no secrets on the disk.
    run.delete_secrets();
    let todo = pending_changes(&plan, &machine.observe(&state_query(&plan))?);
    journal.write(&Event::RunStarted { run_id: run.id.clone(), changes: todo.len() });
    Ok(make_changes(machine, &plan, &todo, &plan_secrets, &mut |event| journal.write(&event)))
}

/// Locks the run for this process. Returns `None` if another process still executes it after
/// [`RUN_LOCK_TIMEOUT`].
fn lock_run(run: &RunFolder) -> Result<Option<Flock<File>>> {
    let deadline = Instant::now() + RUN_LOCK_TIMEOUT;
    loop {
        match run.try_lock_job()? {
            None if Instant::now() < deadline => std::thread::sleep(Duration::from_millis(5)),
            lock => return Ok(lock),
        }
    }
}

fn read(path: &Path) -> Result<String> {
    fs::read_to_string(path).map_err(ApplyError::io("read", path))
}

fn failed(failure: Failure) -> Outcome {
    Outcome::Failed { changed: 0, step: None, failure }
}
