use crate::background::results_file;
use crate::error::Result;
use crate::{Argument, Arguments, Module, ModuleError, Outcome, System};
use serde_json::{Map, Value};
use std::fs;

/// Returns the status and result of an `async` task.
pub struct AsyncStatus;

impl Module for AsyncStatus {
    fn names(&self) -> &'static [&'static str] {
        &["async_status"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[&[
            Argument::text("jid").required(),
            Argument::text("mode").default("status").one_of(&["status", "cleanup"]),
        ]];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let id = arguments.value("jid");
        let file = results_file(&system.home, &id)?;
        let path = file.display().to_string();
        let Ok(text) = fs::read(&file) else {
            if system.check {
                // In check mode, the `async` task has not started a job.
                return Ok(Outcome::skipped("The job does not run in check mode")
                    .with("ansible_job_id", id)
                    .with("started", true)
                    .with("finished", true)
                    .with("rc", 0)
                    .with("stdout", "")
                    .with("stderr", ""));
            }
            // As in Ansible, a missing job counts as finished, which ends loops with `until`.
            return Err(ModuleError::new("could not find job")
                .with("ansible_job_id", id)
                .with("results_file", path)
                .with("started", true)
                .with("finished", true));
        };
        if arguments.value("mode") == "cleanup" {
            fs::remove_file(&file).map_err(ModuleError::io("cannot remove", &file))?;
            return Ok(Outcome::new(false)
                .with("ansible_job_id", id)
                .with("erased", path)
                .with("started", false)
                .with("finished", false));
        }
        let fields: Map<String, Value> = serde_json::from_slice(&text)
            .map_err(|error| ModuleError::new(format!("{path} is damaged: {error}")))?;
        let changed = fields.get("changed") == Some(&Value::Bool(true));
        Ok(Outcome::new(changed).with_all(fields).with("results_file", path))
    }
}
