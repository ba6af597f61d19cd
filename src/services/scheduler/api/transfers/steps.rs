//! Takes the steps of a transfer in the core, waits for their effects, and connects to the volumes.

use crate::api::role::LeaderHandle;
use crate::api::streams::{Agents, task_of};
use crate::core::{Command, Destination, RequestSource, TransferStep, View};
use crate::model::{Instance, InstanceId};
use mesoform_streams::agent::{Exec, IdPattern, Search};
use mesoform_streams::exec;
use mesoform_streams::transfer::{Channel, Direction, OpenVolume};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

pub const PLACEMENT_TIMEOUT: Duration = Duration::from_secs(20);
/// For a stop or a start, with grace periods and pulls.
pub const TASK_TIMEOUT: Duration = Duration::from_secs(600);
/// How long a restored scheduler may wait for agents.
const RESTORE_TIMEOUT: Duration = Duration::from_secs(90);
/// For another transfer of the same volumes.
const TURN_TIMEOUT: Duration = Duration::from_secs(30);
const RETRY_DELAY: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub struct Steps {
    pub handle: LeaderHandle,
    pub agents: Agents,
    pub source: RequestSource,
}

/// Dropping it ends the transfer, so that its instances run again whatever has failed.
pub struct Transfer {
    steps: Steps,
    instances: Vec<InstanceId>,
}

impl Drop for Transfer {
    fn drop(&mut self) {
        let (steps, instances) = (self.steps.clone(), std::mem::take(&mut self.instances));
        tokio::spawn(async move {
            while !instances.is_empty()
                && steps.take(&instances, TransferStep::End).await.is_err()
                && !steps.handle.commands.is_closed()
            {
                sleep(RETRY_DELAY).await;
            }
        });
    }
}

impl Steps {
    pub async fn begin(&self, instances: &[Arc<Instance>]) -> io::Result<Transfer> {
        self.wait(RESTORE_TIMEOUT, "the restore has not ended", |view| {
            (!view.is_restoring).then_some(())
        })
        .await?;
        // After this time, the core names what is in the way.
        let is_busy = |view: &View, id| {
            view.state.transfers.contains_key(id)
                || view.state.instance_with_volumes(id).is_some_and(|it| it.trial().is_some())
        };
        let _ = self
            .wait(TURN_TIMEOUT, "", |view| {
                (!instances.iter().any(|it| is_busy(view, &it.id))).then_some(())
            })
            .await;
        let (steps, instances) =
            (self.clone(), Vec::from_iter(instances.iter().map(|it| it.id.clone())));
        // In a task, so that a caller that leaves meanwhile drops the transfer.
        tokio::spawn(async {
            steps
                .take(&instances, TransferStep::Begin)
                .await
                .map(|()| Transfer { steps, instances })
        })
        .await?
    }

    pub async fn take(&self, instances: &[InstanceId], step: TransferStep) -> io::Result<()> {
        self.execute(Command::Transfer { instances: instances.to_vec(), step }).await
    }

    pub(super) async fn execute(&self, command: Command) -> io::Result<()> {
        let result = self.handle.execute_from(self.source.clone(), command).await;
        result.map(drop).map_err(|error| {
            io::Error::other(error.into_parts().1["message"].as_str().unwrap_or_default())
        })
    }

    /// Runs `work` while this scheduler leads. The next leader starts paused instances again.
    pub async fn while_leading<T>(
        &self,
        work: impl Future<Output = io::Result<T>>,
    ) -> io::Result<T> {
        self.handle
            .abdicate
            .run_until_cancelled(work)
            .await
            .ok_or_else(|| io::Error::other("the leader has changed; try again"))?
    }

    pub async fn wait<T>(
        &self,
        limit: Duration,
        failure: &str,
        find: impl Fn(&View) -> Option<T>,
    ) -> io::Result<T> {
        let (mut views, mut found) = (self.handle.view.clone(), None);
        drop(
            timeout(
                limit,
                views.wait_for(|view| {
                    found = find(view);
                    found.is_some()
                }),
            )
            .await,
        );
        found.ok_or_else(|| io::Error::other(failure))
    }

    /// Returns the instance with the new volumes.
    pub async fn reserve(
        &self,
        source: &Instance,
        destination: Destination,
    ) -> io::Result<Arc<Instance>> {
        let (subject, cure) = match &destination {
            Destination::Host(host) => (
                format!("{host} cannot"),
                "; wipe old copies there, or choose another host with --to",
            ),
            Destination::AnyExcept(_) => (
                "no other host can".to_owned(),
                "; if a constraint names its host, first deploy the app without that, with --no-wait",
            ),
            Destination::Scratch { .. } => ("no host can".to_owned(), ""),
        };
        self.take(std::slice::from_ref(&source.id), TransferStep::Reserve(destination)).await?;
        let copy = self.wait(PLACEMENT_TIMEOUT, "", |view| {
            view.state.copy_of(&source.id).filter(|it| it.has_created_volumes()).cloned()
        });
        copy.await.map_err(|_| {
            let obstacles = self
                .handle
                .view()
                .state
                .transfers
                .get(&source.id)
                .cloned()
                .unwrap_or_default()
                .obstacles;
            let causes = match obstacles.is_empty() {
                true => "it needs a connected agent that is not drained".to_owned(),
                false => Vec::from_iter(
                    obstacles.iter().take(5).map(|(host, cause)| format!("{host}: {cause}")),
                )
                .join("; "),
            };
            io::Error::other(format!("{subject} take a copy of {} ({causes}){cure}", source.app))
        })
    }

    /// Whether the agent of `instance` says that no task uses its volumes; `None` if it does not answer.
    pub async fn has_stopped(&self, instance: &Instance, guests: &[Arc<Instance>]) -> Option<bool> {
        let users = guests.iter().map(|it| &it.id).chain([&instance.id]);
        let search = Search {
            patterns: users.map(|id| IdPattern::StartsWith(id.to_string())).collect(),
            max_ended: 0,
        };
        let tasks = match self.agents.search_on(&instance.agent_id, &search).await {
            // A host that was installed again has another id.
            Err(_) => self.agents.search_on(&instance.host, &search).await,
            tasks => tasks,
        };
        tasks.ok().map(|tasks| tasks.is_empty())
    }

    pub async fn open(
        &self,
        instance: &Instance,
        path: &str,
        direction: Direction,
    ) -> io::Result<Channel> {
        self.open_with(instance, &request_for(instance, path, direction)?).await
    }

    pub async fn open_with(
        &self,
        instance: &Instance,
        request: &OpenVolume,
    ) -> io::Result<Channel> {
        let (opened, peer) =
            (self.agents.open_volume(&instance.agent_id, request).await, agent_of(instance));
        opened
            .map(|it| Channel::new(it, &peer))
            .map_err(|cause| io::Error::other(format!("{peer}: {cause}")))
    }

    /// Runs a program in the instance; of a pod, in the first container.
    pub async fn run(&self, instance: &Instance, arguments: &[&str]) -> io::Result<Channel> {
        let command = exec::Command {
            arguments: arguments.iter().copied().map(String::from).collect(),
            ..exec::Command::default()
        };
        let exec = Exec { task: task_of(instance.task_id(), &self.handle.view().state), command };
        let opened = self.agents.exec(&instance.agent_id, &exec).await;
        opened
            .map(|it| Channel::new(it, "its command"))
            .map_err(|cause| io::Error::other(format!("{}: {cause}", agent_of(instance))))
    }
}

pub fn request_for(
    instance: &Instance,
    path: &str,
    direction: Direction,
) -> io::Result<OpenVolume> {
    let volume = instance.all_volumes().find(|volume| volume.container_path == path);
    let volume =
        volume.ok_or_else(|| io::Error::other(format!("{} has no volume {path}", instance.app)))?;
    Ok(OpenVolume::new(volume.persistence_id.clone(), direction))
}

fn agent_of(instance: &Instance) -> String {
    format!("the agent on {}", instance.host)
}

impl Transfer {
    /// Stops all users of the volumes. Returns whether their agents confirm that, since the scheduler gives a task up when the
    /// master cannot reach it.
    pub async fn pause(&self) -> io::Result<bool> {
        let before = self.steps.handle.view();
        self.steps.take(&self.instances, TransferStep::Pause).await?;
        self.steps
            .wait(TASK_TIMEOUT, "the instance does not stop", |View { state, .. }| {
                let has_guests = |it: &Instance| {
                    !it.is_set_aside()
                        && state
                            .guests_of(&it.app)
                            .iter()
                            .any(|guest| guest.unreachable_since.is_none())
                };
                let mut all =
                    self.instances.iter().filter_map(|id| state.instance_with_volumes(id));
                all.all(|it| it.is_stopped() && !has_guests(it)).then_some(())
            })
            .await?;
        for id in &self.instances {
            let Some(instance) =
                before.state.instance_with_volumes(id).filter(|it| !it.is_set_aside())
            else {
                continue;
            };
            if self.steps.has_stopped(instance, &before.state.guests_of(&instance.app)).await
                != Some(true)
            {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Fails unless the stop is confirmed.
    pub async fn pause_for_reading(&self) -> io::Result<()> {
        self.pause().await?.then_some(()).ok_or_else(|| {
            io::Error::other("its agent does not confirm that the instance has stopped")
        })
    }

    /// Takes a step after which the transfer has the id of its `copy`.
    pub async fn continue_as(self, copy: &Instance, step: TransferStep) -> io::Result<Self> {
        let next = Self { steps: self.steps.clone(), instances: vec![copy.id.clone()] };
        // In a task, so that the new id ends after the step, also if the caller leaves.
        tokio::spawn(async { self.end(step).await.map(|()| next) }).await?
    }

    pub async fn end(mut self, step: TransferStep) -> io::Result<()> {
        self.steps.take(&self.instances, step).await.map(|()| self.instances.clear())
    }
}
