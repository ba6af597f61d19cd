use crate::host::{HostReader, HostWriter, LocalReader, LocalWriter, STATE_DIR};
use crate::{Action, ApplyContext, ApplyOptions, CloudInitError, Document, Result, apply};
use mesoform_apply::DocumentExecutor;
use mesoform_plan::{DocumentRequest, Event, Failure, Outcome};
use nix::fcntl::{Flock, FlockArg};
use nix::sys::stat::{Mode, umask};
use std::fs::File;
use std::path::Path;

/// Applies documents on this machine, one at a time.
#[derive(Debug, Clone, Copy, Default)]
pub struct CloudConfigExecutor;

impl DocumentExecutor for CloudConfigExecutor {
    fn execute(&self, request: &DocumentRequest, on_event: &mut dyn FnMut(Event)) -> Outcome {
        let failed = |failure| Outcome::Failed { changed: 0, step: None, failure };
        let document = match Document::parse(&request.name, request.text.expose(), &LocalReader) {
            Ok(document) => document,
            // Each error contains its own remedy.
            Err(errors) => return failed(Failure::new(&request.name, errors.to_string(), "")),
        };
        let options = ApplyOptions { check: request.check, diff: request.diff };
        if request.check {
            let writer = &mut ReadOnlyWriter;
            return apply(
                &document,
                ApplyContext { reader: &LocalReader, writer, options, report: on_event },
            );
        }
        match lock_for_changes() {
            Ok((mut writer, _document_lock)) => {
                let writer = &mut writer;
                apply(
                    &document,
                    ApplyContext { reader: &LocalReader, writer, options, report: on_event },
                )
            }
            Err(error) => failed(error.failure()),
        }
    }
}

/// Prepares this machine for changes, and takes a lock so that no other document is applied at the
/// same time.
fn lock_for_changes() -> Result<(LocalWriter, Flock<File>)> {
    // Set the usual umask, since commands would otherwise inherit that of the caller.
    umask(Mode::S_IWGRP | Mode::S_IWOTH);
    let writer = LocalWriter::new()?;
    let folder = Path::new(STATE_DIR);
    let file = File::open(folder).map_err(CloudInitError::io("opening", folder))?;
    let locked = Flock::lock(file, FlockArg::LockExclusiveNonblock).map_err(|_| {
        let cause = "another document is being applied on this host";
        CloudInitError::host(STATE_DIR, cause, "wait until it is finished")
    })?;
    Ok((writer, locked))
}

/// The writer of a dry run, which refuses all changes.
struct ReadOnlyWriter;

impl HostWriter for ReadOnlyWriter {
    fn perform(&mut self, _: &dyn HostReader, _: &Action) -> Result<()> {
        Err(CloudInitError::host(
            "check",
            "a check must not change the host",
            "this is a bug in mesoform; please report it",
        ))
    }

    fn flush(&mut self) -> Result<()> {
        Ok(())
    }
}
