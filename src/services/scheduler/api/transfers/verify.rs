//! Restores an archive or a dump into a scratch copy, beside the running app.

use super::Operation;
use super::dumps::start_time;
use super::steps::{PLACEMENT_TIMEOUT, TASK_TIMEOUT, Transfer};
use crate::core::{Destination, TransferStep};
use crate::model::{Instance, InstanceId};
use mesoform_streams::exec::Frame;
use mesoform_streams::transfer::{Channel, Direction};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// Succeeds when a port is open. It stands for the health checks that need the network.
const LISTENS: &str = "grep -qs ' 0A ' /proc/net/tcp /proc/net/tcp6";

impl Operation {
    /// Only a fault of the backup is an error. If the cluster cannot try it, the client gets the cause as data.
    pub(super) async fn verify(&mut self, has_dump: bool) -> io::Result<()> {
        let obstacle = match self.create_scratch(has_dump).await {
            Ok((_transfer, copy, mut guard)) => {
                let restore = async {
                    self.receive_archives(&copy).await?;
                    if has_dump { self.load_in_scratch(&copy.id, &copy).await } else { Ok(()) }
                };
                tokio::select! {
                    biased;
                    Err(obstacle) = guard.receiver.finish() => obstacle,
                    result = restore => return result,
                }
            }
            Err(obstacle) => obstacle,
        };
        self.client.sender.send(Frame::Stdout(obstacle.to_string().into())).await
    }

    /// The channel fails when the disk of the copy has no more room.
    async fn create_scratch(
        &self,
        loads_dump: bool,
    ) -> io::Result<(Transfer, Arc<Instance>, Channel)> {
        let source = &self.instance;
        if loads_dump && self.reader_of_dump()?.0.scratch_run(source.app.clone(), source).is_none()
        {
            return Err(io::Error::other(
                "only an app with an image and without a pullConfig can be cut off from the network",
            ));
        }
        let transfer = self.steps.begin(std::slice::from_ref(source)).await?;
        let copy = self.steps.reserve(source, Destination::Scratch { loads_dump }).await?;
        let path = self
            .paths
            .first()
            .or(copy.all_volumes().next().map(|it| &it.container_path))
            .cloned()
            .unwrap_or_default();
        let mut guard = self.steps.open(&copy, &path, Direction::Guard).await?;
        guard.receiver.finish().await?;
        Ok((transfer.continue_as(&copy, TransferStep::Detach).await?, copy, guard))
    }

    /// `transfer` is the id under which the transfer to `copy` runs.
    pub(super) async fn load_in_scratch(
        &mut self,
        transfer: &InstanceId,
        copy: &Instance,
    ) -> io::Result<()> {
        let transfer = std::slice::from_ref(transfer);
        self.steps.take(transfer, TransferStep::StartScratch).await?;
        let is_full = format!(
            "{} has no room for the task that reads the dump, which reserves 32 MiB",
            copy.host
        );
        let launched = self.steps.wait(PLACEMENT_TIMEOUT, &is_full, |view| {
            match view.state.scratch_run_of(&copy.id) {
                Some(run) => view.state.instances_of(&run.id).next().map(|it| {
                    format!(
                        "; `mesoform app logs {}` has the output of the scratch instance",
                        it.id.short_name()
                    )
                }),
                None => Some(String::new()),
            }
        });
        let hint = launched.await?;
        let (app, tool) = self.reader_of_dump()?;
        let failure =
            &*format!("the app does not start with empty volumes and without a network{hint}");
        let started = self.steps.wait(TASK_TIMEOUT, failure, |view| {
            match view.state.scratch_run_of(&copy.id) {
                Some(run) => {
                    view.state.instances_of(&run.id).find(|it| it.is_running()).cloned().map(Some)
                }
                None => Some(None),
            }
        });
        let task = started.await?.ok_or_else(|| io::Error::other(failure))?;
        let check = app
            .health_checks
            .iter()
            .find_map(|it| it.command.as_ref())
            .map_or(LISTENS, |it| &it.value);
        let healthy = async {
            while self
                .steps
                .run(&task, &["sh", "-c", check])
                .await?
                .receiver
                .finish()
                .await
                .is_err()
            {
                sleep(Duration::from_secs(1)).await;
            }
            io::Result::Ok(())
        };
        let _ = timeout(start_time(&app, &tool), healthy).await;
        let loaded = self.steps.load_dump(&task, &tool, &mut self.client.receiver).await;
        loaded.map_err(|error| io::Error::other(format!("{error}{hint}")))?;
        self.steps.take(transfer, TransferStep::StopScratch).await?;
        self.steps
            .wait(TASK_TIMEOUT, "the scratch instance does not stop", |view| {
                view.state.scratch_run_of(&copy.id).is_none().then_some(())
            })
            .await
    }
}
