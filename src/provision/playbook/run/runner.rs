//! Runs the module calls of an interpreter.
//!
//! The operator's machine evaluates all tasks of a play: conditions, templates and loops. A host
//! evaluates the same tasks without waiting for the operator's machine (it "runs ahead"), and sends
//! the module results. The results are only data: a host cannot choose what the operator's machine
//! does.

use super::{Position, Segment, Target, interpret};
use mesoform_modules::{Become, Call, PredictedFiles, Worker};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::sleep;
use std::time::{Duration, Instant};

type Fields = Map<String, Value>;

/// Maximum size of a result in bytes.
const MAX_RESULT_SIZE: usize = 15 * 1024 * 1024;

/// Why a host cannot be reached.
#[derive(Debug, Clone)]
pub struct Unreachable(pub String);

/// Identifies a module call of a host in a play.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallId {
    pub position: Position,
    /// The index of the item in the task's loop.
    pub item: usize,
    pub module: String,
}

/// The result of a module on a host.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct ModuleResult {
    pub id: CallId,
    pub result: Fields,
}

/// Runs the module calls of one host.
pub trait ModuleRunner {
    /// Runs a module. `segment` has the state of the host before the call. `user` is the task's user, if any.
    ///
    /// # Errors
    /// The host cannot be reached.
    fn run(
        &mut self,
        segment: &Segment,
        target: &Target,
        id: &CallId,
        call: Call,
        user: Option<&Become>,
    ) -> Result<Fields, Unreachable>;

    /// Waits for the result of a call that the host has already started. `None`: the caller must use [`Self::run`].
    ///
    /// # Errors
    /// The host cannot be reached.
    fn receive_result(
        &mut self,
        target: &Target,
        id: &CallId,
    ) -> Result<Option<Fields>, Unreachable> {
        let _ = (target, id);
        Ok(None)
    }

    /// Waits between loop items, or between retries of a task.
    fn pause(&mut self, time: Duration) {
        sleep(time);
    }

    /// Waits until the host has ended the segment.
    ///
    /// # Errors
    /// The host has run a module that the segment does not contain.
    fn finish(&mut self) -> Result<(), Unreachable> {
        Ok(())
    }
}

/// Runs modules on this machine.
pub struct LocalRunner<'a> {
    pub worker: &'a Worker,
    /// For check mode: the state that the files would have if earlier tasks had changed them.
    pub predicted: Arc<Mutex<PredictedFiles>>,
}

impl ModuleRunner for LocalRunner<'_> {
    fn run(
        &mut self,
        segment: &Segment,
        _: &Target,
        _: &CallId,
        call: Call,
        user: Option<&Become>,
    ) -> Result<Fields, Unreachable> {
        // Without `--check`, all tasks see the real files, even tasks with `check_mode: yes`.
        if !segment.common.check {
            return Ok(self.worker.run(call, user).0);
        }
        let mut predicted = self.predicted.lock().unwrap_or_else(PoisonError::into_inner);
        let call = Call { predicted: std::mem::take(&mut *predicted), ..call };
        let (result, files) = self.worker.run(call, user);
        *predicted = files;
        Ok(result)
    }
}

/// Runs a segment (a part of a play) on the machine of `target`, and sends the results of its modules to the operator's
/// machine. Stops at the first task with another target.
pub fn run_ahead(
    segment: Segment,
    target: &Target,
    runner: LocalRunner<'_>,
    send: &mut dyn FnMut(ModuleResult),
) {
    let mut runner = SendingRunner { runner, target, send, has_stopped: false };
    // The result is not needed: the operator's machine determines the end of the segment with its
    // own interpreter.
    drop(interpret(segment, &mut runner, &mut |_| ()));
}

struct SendingRunner<'a> {
    runner: LocalRunner<'a>,
    target: &'a Target,
    send: &'a mut dyn FnMut(ModuleResult),
    /// A task had another target. This flag keeps further modules from running, since the
    /// interpreter continues after the error if the task has `ignore_unreachable`.
    has_stopped: bool,
}

impl ModuleRunner for SendingRunner<'_> {
    fn run(
        &mut self,
        segment: &Segment,
        target: &Target,
        id: &CallId,
        call: Call,
        user: Option<&Become>,
    ) -> Result<Fields, Unreachable> {
        self.has_stopped |= target != self.target;
        if self.has_stopped {
            return Err(Unreachable("the task needs another connection".to_owned()));
        }
        let mut result = self.runner.run(segment, target, id, call, user)?;
        // The operator's machine removes these fields. Remove them here, too, so that both
        // interpreters evaluate the same result.
        result.retain(|name, _| !name.starts_with("_ansible_"));
        if serde_json::to_string(&result).is_ok_and(|text| text.len() > MAX_RESULT_SIZE) {
            result = too_large_result(&result);
        }
        (self.send)(ModuleResult { id: id.clone(), result: result.clone() });
        Ok(result)
    }
}

fn too_large_result(result: &Fields) -> Fields {
    let mut failed = super::task::failed(
        "the result is larger than 15 MiB, which is the limit for hosts; let the task return less, or copy a large \
         file with fetch"
            .to_owned(),
    );
    failed.extend(result.get("changed").map(|changed| ("changed".to_owned(), changed.clone())));
    failed
}

/// A connection to a host that runs segments (parts of a play) with its own interpreter.
pub trait HostLink {
    /// Sends a segment, which the host starts to run.
    ///
    /// # Errors
    /// The host cannot be reached.
    fn start(&mut self, target: &Target, segment: &Segment) -> Result<(), Unreachable>;

    /// The next result. `None`: the host has ended the segment.
    ///
    /// # Errors
    /// The connection is lost.
    fn receive(&mut self) -> Result<Option<ModuleResult>, Unreachable>;
}

/// Receives the results of a host that runs ahead. The host creates its module calls itself, so
/// none are sent.
pub struct RemoteRunner<L> {
    link: L,
    /// The target of the last segment.
    target: Target,
    is_running: bool,
    next: Option<ModuleResult>,
    /// The connection error, kept until the next call returns it.
    connection_error: Option<Unreachable>,
}

impl<L: HostLink> RemoteRunner<L> {
    pub fn new(link: L) -> Self {
        Self {
            link,
            target: Target::default(),
            is_running: false,
            next: None,
            connection_error: None,
        }
    }

    /// Waits for the next result of a running host.
    fn receive(&mut self) {
        if !self.is_running || self.next.is_some() {
            return;
        }
        match self.link.receive() {
            Ok(next) => {
                self.is_running = next.is_some();
                self.next = next;
            }
            Err(connection_error) => {
                self.is_running = false;
                self.connection_error = Some(connection_error);
            }
        }
    }
}

impl<L: HostLink> ModuleRunner for RemoteRunner<L> {
    fn run(
        &mut self,
        segment: &Segment,
        target: &Target,
        id: &CallId,
        _: Call,
        _: Option<&Become>,
    ) -> Result<Fields, Unreachable> {
        if *target != self.target {
            self.finish()?;
            self.target.clone_from(target);
        }
        if let Some(result) = self.receive_result(target, id)? {
            return Ok(result);
        }
        if !self.is_running {
            self.link.start(target, segment)?;
            self.is_running = true;
            if let Some(result) = self.receive_result(target, id)? {
                return Ok(result);
            }
        }
        let received = self.next.take().map_or("none".to_owned(), |next| next.id.module);
        Err(Unreachable(format!(
            "it did not run the tasks of the playbook: a result of '{}' was expected, and the result was of '{received}'",
            id.module
        )))
    }

    fn receive_result(
        &mut self,
        target: &Target,
        id: &CallId,
    ) -> Result<Option<Fields>, Unreachable> {
        if *target != self.target {
            return Ok(None);
        }
        self.receive();
        if let Some(connection_error) = self.connection_error.take() {
            return Err(connection_error);
        }
        let result = self.next.take_if(|next| next.id == *id).map(|next| next.result);
        Ok(result.map(|mut result| {
            // Only the operator's machine may set fields with this prefix.
            result.retain(|name, _| !name.starts_with("_ansible_"));
            result
        }))
    }

    fn pause(&mut self, time: Duration) {
        // If the host is still running the segment, it makes the same pause itself, so waiting for
        // its next result is enough. If it sends no result, sleep here for the rest of the time.
        let start = Instant::now();
        self.receive();
        if self.next.is_none() && self.connection_error.is_none() {
            sleep(time.saturating_sub(start.elapsed()));
        }
    }

    fn finish(&mut self) -> Result<(), Unreachable> {
        self.receive();
        // Ignore a lost connection, since the interpreter has all results that it needs. The next
        // module call finds out whether the host can be reached.
        self.connection_error = None;
        match self.next.take() {
            None => Ok(()),
            Some(next) => {
                self.is_running = false;
                let module = next.id.module;
                Err(Unreachable(format!(
                    "it ran '{module}', which the playbook does not contain at this point"
                )))
            }
        }
    }
}
