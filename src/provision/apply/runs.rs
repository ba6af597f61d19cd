//! The folder of each run on this host: its plan or document, secrets, events and outcome. A run
//! applies one plan or document, in a separate process called a job. A document is a
//! `#cloud-config`.

use crate::journal::{self, Journal};
use crate::state::{StateDir, make_folder, write_file, write_unflushed};
use crate::{ApplyError, PlanSecrets, Result};
use mesoform_plan::{DocumentRequest, Failure, LastRun, Outcome, Plan};
use nix::fcntl::{Flock, FlockArg};
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

/// Number of runs to keep.
const MAX_RUNS: usize = 20;

/// The folder of one run.
#[derive(Debug, Clone)]
pub struct RunFolder {
    pub id: String,
    pub dir: PathBuf,
}

impl RunFolder {
    /// The folder that was passed to a job.
    pub fn at(dir: &Path) -> Result<Self> {
        let id = dir.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        check_id(id)?;
        Ok(Self { id: id.to_owned(), dir: dir.to_owned() })
    }

    /// The folder of the run `id`, which may not exist.
    pub fn of(state: &StateDir, id: &str) -> Result<Self> {
        check_id(id)?;
        Ok(Self { id: id.to_owned(), dir: state.runs_folder().join(id) })
    }

    /// Creates the folder with all files that the job needs, and records this run as the last one.
    pub fn create(
        state: &StateDir,
        id: &str,
        plan: &Plan,
        plan_secrets: &PlanSecrets,
    ) -> Result<Self> {
        Self::create_with(state, id, |run| {
            write_unflushed(&run.plan_file(), &plan.to_json()?, 0o600)?;
            run.write_secret(&run.plan_secrets_file(), plan_secrets)
        })
    }

    /// Same as [`RunFolder::create`], for a document.
    pub fn create_for_document(
        state: &StateDir,
        id: &str,
        document: &DocumentRequest,
    ) -> Result<Self> {
        Self::create_with(state, id, |run| run.write_secret(&run.document_file(), document))
    }

    fn create_with(
        state: &StateDir,
        id: &str,
        write_inputs: impl FnOnce(&Self) -> Result<()>,
    ) -> Result<Self> {
        let run = Self::of(state, id)?;
        state.prepare()?;
        if run.dir.exists() {
            return Err(ApplyError::RunExists { id: id.to_owned() });
        }
        prune(state);
        // On failure, overwrite the secrets and remove the incomplete folder.
        run.create_files(state, write_inputs).inspect_err(|_| {
            run.delete_secrets();
            drop(fs::remove_dir_all(&run.dir));
        })?;
        Ok(run)
    }

    fn write_secret(&self, path: &Path, value: &impl serde::Serialize) -> Result<()> {
        let text = serde_json::to_string(value)
            .map_err(|error| ApplyError::io("write", path)(error.into()))?;
        write_unflushed(path, &text, 0o600)
    }

    fn create_files(
        &self,
        state: &StateDir,
        write_inputs: impl FnOnce(&Self) -> Result<()>,
    ) -> Result<()> {
        make_folder(&self.dir, 0o700)?;
        write_inputs(self)?;
        write_unflushed(&self.journal_file(), "", 0o600)?;
        write_unflushed(&self.job_lock_file(), "", 0o600)?;
        // The content of the files is not flushed: after a crash of the host, no job needs it. The
        // folder is flushed, since `resolve_last_run` fails if the files are missing.
        let folder = File::open(&self.dir).and_then(|folder| folder.sync_all());
        folder.map_err(ApplyError::io("flush", &self.dir))?;
        write_file(&state.last_run_file(), &format!("{}\n", self.id), 0o644)
    }

    pub fn plan_file(&self) -> PathBuf {
        self.dir.join("plan.json")
    }

    pub fn plan_secrets_file(&self) -> PathBuf {
        self.dir.join("secrets")
    }

    fn document_file(&self) -> PathBuf {
        self.dir.join("document")
    }

    /// The document of this run, or `None` if the run applies a plan.
    pub fn document(&self) -> Result<Option<DocumentRequest>> {
        let path = self.document_file();
        let text = match fs::read_to_string(&path) {
            Ok(text) => text,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(ApplyError::io("read", path)(error)),
        };
        let request = serde_json::from_str(&text);
        request.map(Some).map_err(|error| ApplyError::io("read", path)(error.into()))
    }

    pub fn journal_file(&self) -> PathBuf {
        self.dir.join("journal.jsonl")
    }

    fn outcome_file(&self) -> PathBuf {
        self.dir.join("outcome.json")
    }

    /// The job holds a `flock` on this file while it runs.
    fn job_lock_file(&self) -> PathBuf {
        self.dir.join("running")
    }

    /// Returns `None` if a job of this run is active.
    pub fn try_lock_job(&self) -> Result<Option<Flock<File>>> {
        self.open_job_lock_file().and_then(|file| try_lock(file, &self.job_lock_file()))
    }

    pub fn open_job_lock_file(&self) -> Result<File> {
        File::open(self.job_lock_file()).map_err(ApplyError::io("open", self.job_lock_file()))
    }

    pub fn outcome(&self) -> Option<Outcome> {
        let text = fs::read_to_string(self.outcome_file()).ok()?;
        serde_json::from_str(&text).ok()
    }

    /// Deletes the secrets, and writes the outcome, unless the run has removed its own folder.
    pub fn write_outcome(&self, outcome: &Outcome) -> Result<()> {
        self.delete_secrets();
        if !self.dir.exists() {
            return Ok(());
        }
        let text = serde_json::to_string(outcome)
            .map_err(|error| ApplyError::io("write", self.outcome_file())(error.into()))?;
        write_file(&self.outcome_file(), &format!("{text}\n"), 0o600)
    }

    /// Records `failure` as the outcome, if the job has not started. A job that starts later finds
    /// this outcome and does nothing. Returns `false` if the job has started.
    pub fn prevent_start(&self, failure: Failure) -> Result<bool> {
        // Hold the lock until the outcome is written, so that the job cannot start in between.
        let Some(_job_lock) = self.try_lock_job()? else { return Ok(false) };
        let has_events = fs::metadata(self.journal_file()).is_ok_and(|journal| journal.len() > 0);
        if has_events || self.outcome().is_some() {
            return Ok(false);
        }
        self.write_outcome(&Outcome::Failed { changed: 0, step: None, failure })?;
        Ok(true)
    }

    /// Overwrites secrets before it deletes them, also in the hidden files of interrupted writes.
    pub fn delete_secrets(&self) {
        let files = fs::read_dir(&self.dir).into_iter().flatten().flatten();
        let hidden = files.filter(|file| file.file_name().as_encoded_bytes().starts_with(b"."));
        let hidden = hidden.map(|file| file.path());
        for path in [self.plan_secrets_file(), self.document_file()].into_iter().chain(hidden) {
            drop(overwrite(&path));
            drop(fs::remove_file(&path));
        }
    }
}

/// Returns the last run and its outcome. A run whose job ended without an outcome is recorded as
/// interrupted. The caller must hold the lock of the host, since otherwise the job may be about to
/// start.
pub fn resolve_last_run(state: &StateDir) -> Result<Option<LastRun>> {
    let Some(run) = last_run_folder(state) else { return Ok(None) };
    Ok(Some(LastRun { outcome: resolve_outcome(&run)?, id: run.id }))
}

/// Returns the last run, with its outcome if that is recorded.
pub fn recorded_last_run(state: &StateDir) -> Option<LastRun> {
    last_run_folder(state).map(|run| LastRun { outcome: run.outcome(), id: run.id })
}

/// Whether a job of the last run is active.
pub fn is_job_running(state: &StateDir) -> bool {
    last_run_folder(state).is_some_and(|run| run.try_lock_job().is_ok_and(|lock| lock.is_none()))
}

fn last_run_folder(state: &StateDir) -> Option<RunFolder> {
    let id = fs::read_to_string(state.last_run_file()).ok()?;
    RunFolder::of(state, id.trim()).ok().filter(|run| run.dir.exists())
}

/// Returns the outcome of a run, or `None` if it has not ended. If its job was killed, records
/// the run as interrupted.
pub fn resolve_outcome(run: &RunFolder) -> Result<Option<Outcome>> {
    if let Some(outcome) = run.outcome() {
        return Ok(Some(outcome));
    }
    let Some(_job_lock) = run.try_lock_job()? else { return Ok(None) };
    if let Some(outcome) = run.outcome() {
        return Ok(Some(outcome));
    }
    let outcome =
        Outcome::Interrupted { changed: journal::count_done_changes(&run.journal_file()) };
    run.write_outcome(&outcome)?;
    if let Ok(mut journal) = Journal::open(&run.journal_file(), &run.id) {
        journal.record_end(&outcome);
    }
    Ok(Some(outcome))
}

pub fn try_lock(file: File, path: &Path) -> Result<Option<Flock<File>>> {
    match Flock::lock(file, FlockArg::LockExclusiveNonblock) {
        Ok(lock) => Ok(Some(lock)),
        Err((_, nix::errno::Errno::EWOULDBLOCK)) => Ok(None),
        Err((_, errno)) => Err(ApplyError::errno("lock", path)(errno)),
    }
}

fn overwrite(path: &Path) -> io::Result<()> {
    let length = usize::try_from(fs::metadata(path)?.len()).unwrap_or(0);
    let mut file = OpenOptions::new().write(true).open(path)?;
    file.write_all(&vec![0; length])?;
    file.sync_all()
}

/// The id is the name of a folder and part of a unit name. `last` is reserved for a file in the runs folder.
fn check_id(id: &str) -> Result<()> {
    let has_valid_chars = id.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c));
    if id.is_empty()
        || id.len() > 64
        || !has_valid_chars
        || id.starts_with(['.', '-'])
        || id == "last"
    {
        return Err(ApplyError::InvalidRunId { id: id.to_owned() });
    }
    Ok(())
}

/// Removes the oldest runs, so that at most [`MAX_RUNS`] exist once the next run is created.
/// Ignores errors, which only cost disk space.
fn prune(state: &StateDir) {
    let Ok(folder) = fs::read_dir(state.runs_folder()) else { return };
    let mut runs: Vec<(SystemTime, PathBuf)> = folder
        .flatten()
        .filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()))
        .filter_map(|entry| Some((entry.metadata().ok()?.modified().ok()?, entry.path())))
        .collect();
    runs.sort();
    for (_, dir) in runs.iter().take((runs.len() + 1).saturating_sub(MAX_RUNS)) {
        drop(fs::remove_dir_all(dir));
    }
}
