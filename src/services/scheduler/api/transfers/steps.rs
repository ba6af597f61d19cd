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

const PLACEMENT_TIMEOUT: Duration = Duration::from_secs(20);
/// For a stop or a start, with grace periods and pulls.
const TASK_TIMEOUT: Duration = Duration::from_secs(600);
/// How long a restored scheduler may wait for agents.
const RESTORE_TIMEOUT: Duration = Duration::from_secs(90);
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
        let command = Command::Transfer { instances: instances.to_vec(), step };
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
        host: Option<&str>,
        avoided: &[String],
    ) -> io::Result<Arc<Instance>> {
        let others = Destination::AnyExcept([avoided, std::slice::from_ref(&source.host)].concat());
        let destination = host.map_or(others, |host| Destination::Host(host.to_owned()));
        self.take(std::slice::from_ref(&source.id), TransferStep::Reserve(destination)).await?;
        let subject = host.map_or("no other host can".to_owned(), |host| format!("{host} cannot"));
        let app = self.handle.view().state.versions_of(&source.app).serving();
        let constraints = String::from_iter(
            app.iter()
                .flat_map(|app| &app.constraints)
                .map(|it| format!(" meets the constraint {},", serde_json::json!(it))),
        );
        let failure = format!(
            "{subject} take a copy of {}: it needs a connected agent that is not drained,{constraints} and has its CPUs, memory, ports and disk free",
            source.app
        );
        self.wait(PLACEMENT_TIMEOUT, &failure, |view| {
            view.state.copy_of(&source.id).filter(|it| it.has_created_volumes()).cloned()
        })
        .await
    }

    /// Waits until the instance runs. `None`: it is not meant to run.
    pub async fn started(&self, id: &InstanceId) -> io::Result<Option<Arc<Instance>>> {
        self.wait(
            TASK_TIMEOUT,
            "the instance does not start on its new volumes; `mesoform app show` says why",
            |view| {
                let instance = view.state.instance_with_volumes(id).filter(|it| it.is_active());
                instance
                    .is_none_or(|it| it.is_running() && !it.is_stopped())
                    .then(|| instance.cloned())
            },
        )
        .await
    }

    pub async fn open(
        &self,
        instance: &Instance,
        path: &str,
        direction: Direction,
    ) -> io::Result<Channel> {
        self.open_folder(instance, path, None, direction).await
    }

    pub async fn open_folder(
        &self,
        instance: &Instance,
        path: &str,
        subfolder: Option<String>,
        direction: Direction,
    ) -> io::Result<Channel> {
        let volume = instance.all_volumes().find(|volume| volume.container_path == path);
        let id = volume
            .ok_or_else(|| io::Error::other(format!("{} has no volume {path}", instance.app)))?
            .persistence_id
            .clone();
        let (opened, peer) = (
            self.agents
                .open_volume(&instance.agent_id, &OpenVolume { id, direction, subfolder })
                .await,
            agent_of(instance),
        );
        opened
            .map(|it| Channel::new(it, &peer))
            .map_err(|cause| io::Error::other(format!("{peer}: {cause}")))
    }

    /// Runs a shell command in the instance; of a pod, in the first container.
    pub async fn run(&self, instance: &Instance, script: &str) -> io::Result<Channel> {
        let command = exec::Command {
            arguments: ["sh", "-c", script].map(String::from).into(),
            terminal: None,
        };
        let exec = Exec { task: task_of(instance.task_id(), &self.handle.view().state), command };
        let opened = self.agents.exec(&instance.agent_id, &exec).await;
        opened
            .map(|it| Channel::new(it, "its command"))
            .map_err(|cause| io::Error::other(format!("{}: {cause}", agent_of(instance))))
    }
}

fn agent_of(instance: &Instance) -> String {
    format!("the agent on {}", instance.host)
}

impl Transfer {
    /// Returns when the scheduler counts all users of the volumes as stopped.
    pub async fn pause(&self) -> io::Result<()> {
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
            .await
    }

    /// Also asks the agents, since the scheduler gives a task up when the master cannot reach it.
    pub async fn pause_for_reading(&self) -> io::Result<()> {
        let view = self.steps.handle.view();
        self.pause().await?;
        for id in &self.instances {
            let Some(instance) =
                view.state.instance_with_volumes(id).filter(|it| !it.is_set_aside())
            else {
                continue;
            };
            let users = view.state.guests_of(&instance.app).into_iter().chain([instance.clone()]);
            let search = Search {
                patterns: users.map(|it| IdPattern::StartsWith(it.id.to_string())).collect(),
                max_ended: 0,
            };
            if !self
                .steps
                .agents
                .search_on(&instance.agent_id, &search)
                .await
                .is_ok_and(|tasks| tasks.is_empty())
            {
                return Err(io::Error::other(format!(
                    "{} does not confirm that the instance has stopped",
                    agent_of(instance)
                )));
            }
        }
        Ok(())
    }

    pub async fn end(mut self, step: TransferStep) -> io::Result<()> {
        self.steps.take(&self.instances, step).await.map(|()| self.instances.clear())
    }
}
