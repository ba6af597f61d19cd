//! Runs an app on a copy of its volumes, cut off from everything else.

use super::Steps;
use super::steps::{PLACEMENT_TIMEOUT, TASK_TIMEOUT};
use crate::core::TransferStep;
use crate::model::{AppDefinition, Instance, InstanceId};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// Succeeds when a port is open. It stands for the health checks that need the network.
const LISTENS: &str = "grep -qs ' 0A ' /proc/net/tcp /proc/net/tcp6";

pub struct Scratch<'a> {
    pub steps: &'a Steps,
    /// The id under which the transfer to `copy` runs.
    pub transfer: &'a InstanceId,
    pub copy: &'a Instance,
}

impl Scratch<'_> {
    /// Returns the running task, and a hint for the errors of what is done in it.
    pub async fn start(&self) -> io::Result<(Arc<Instance>, String)> {
        let Self { steps, copy, .. } = self;
        steps.take(std::slice::from_ref(self.transfer), TransferStep::StartScratch).await?;
        let is_full =
            format!("{} has no room for the scratch instance, which reserves 32 MiB", copy.host);
        let launched = steps.wait(PLACEMENT_TIMEOUT, &is_full, |view| {
            let Some(run) = view.state.scratch_run_of(&copy.id) else { return Some(String::new()) };
            let name = view.state.instances_of(&run.id).next()?.id.short_name();
            Some(format!("; `mesoform app logs {name}` has the output of the scratch instance"))
        });
        let hint = launched.await?;
        let failure = &*format!("the app does not start on the copy, without a network{hint}");
        let started = steps.wait(TASK_TIMEOUT, failure, |view| {
            let Some(run) = view.state.scratch_run_of(&copy.id) else { return Some(None) };
            view.state.instances_of(&run.id).find(|task| task.is_running()).cloned().map(Some)
        });
        Ok((started.await?.ok_or_else(|| io::Error::other(failure))?, hint))
    }

    /// The caller limits the time.
    pub async fn await_health(&self, app: &AppDefinition, task: &Instance) -> io::Result<()> {
        let command = app.health_checks.iter().find_map(|check| check.command.as_ref());
        let check = command.map_or(LISTENS, |command| &command.value);
        while self.steps.run(task, &["sh", "-c", check]).await?.receiver.finish().await.is_err() {
            sleep(Duration::from_secs(1)).await;
        }
        Ok(())
    }

    pub async fn stop(&self) -> io::Result<()> {
        self.steps.take(std::slice::from_ref(self.transfer), TransferStep::StopScratch).await?;
        let stopped = self.steps.wait(TASK_TIMEOUT, "the scratch instance does not stop", |view| {
            view.state.scratch_run_of(&self.copy.id).is_none().then_some(())
        });
        stopped.await
    }
}
