//! Carries out the effects that the agent's state machine (`Core`) returns.

use super::AgentLoop;
use crate::AgentError;
use crate::core::{Effect, ExecutorEvent, TaskKey};
use crate::executor::protocol::ExecutorRequest;
use crate::live_task::LiveTask;
use crate::master_connection::Outgoing;
use crate::watch::{ConnectMode, ExecutorWatch};
use crate::{launcher, prepare};
use std::sync::atomic::Ordering;
use tokio::sync::oneshot;

impl AgentLoop {
    pub(super) async fn perform(&mut self, effect: Effect) -> Result<(), AgentError> {
        if self.unsaved.must_delay(&effect) {
            self.unsaved.delay(effect);
            return Ok(());
        }
        match effect {
            Effect::StoreNewestLeader(leader) => {
                self.stored.set_newest_leader(leader);
                self.save_state().await;
            }
            Effect::StoreAgentId(agent_id) => {
                tracing::info!(%agent_id, "registered under a new id");
                self.stored.agent_id = Some(agent_id);
                self.save_state().await;
            }
            Effect::StoreReservations(change) => {
                for effect in self.save_reservations(*change).await {
                    Box::pin(self.perform(effect)).await?;
                }
            }
            Effect::RegisterAgain => self.send(Outgoing::RegisterAgain),
            Effect::StoreLaunch { key, launch } => self.save_launch(key, *launch).await,
            Effect::StoreProgress { key, progress } => self.save_task(key, *progress).await,
            Effect::Launch { key } => {
                self.serve_executor(&key).await;
                self.launch(key);
            }
            Effect::Reconnect { key, may_be_starting } => {
                self.serve_executor(&key).await;
                self.reconnect(key, may_be_starting);
            }
            Effect::Kill { key, grace } => {
                let grace_ms = u64::try_from(grace.as_millis()).unwrap_or(u64::MAX);
                self.send_request(&key, ExecutorRequest::Kill { grace_ms });
            }
            Effect::Instruct { key, request } => self.send_request(&key, request),
            Effect::Release { key } => {
                self.send_request(&key, ExecutorRequest::Acknowledge);
                self.executor_watches.remove(&key);
                self.subscribers.remove(&key);
            }
            Effect::ToExecutor { key, event } => self.send_to_executor(&key, event),
            Effect::Report(report) => self.send(Outgoing::Report(report)),
            Effect::Pong(_) if self.has_dropped_notice => {
                self.has_dropped_notice = self.outgoing.try_send(Outgoing::RegisterAgain).is_err();
            }
            Effect::Pong(pong) => self.send(Outgoing::Pong(pong)),
            Effect::RejectMessage { sender: leader, newest_leader } => {
                tracing::warn!(
                    %leader, %newest_leader,
                    "rejected a message from a former master or from another quorum"
                );
                self.send(Outgoing::Disconnect);
            }
            Effect::IgnoreMessage => {
                tracing::warn!("ignored a message of an unknown kind from the master")
            }
            Effect::Deregister { reason } => return self.deregister(reason).await,
        }
        Ok(())
    }

    fn launch(&mut self, key: TaskKey) {
        let Some(task) = self.core.task(&key).cloned() else { return };
        let paths = self.store.paths.clone();
        tracing::info!(task = %key, dir = %paths.task(&key).display(), "starting");
        let (agent, defaults) = (self.core.agent_id().cloned(), self.defaults.clone());
        let (condition, task_key) = (self.condition.borrow().clone(), key.clone());
        let (group, guard) = (self.core.group_of(&task), self.guard.clone());
        let has_image = task.has_image();
        self.engine_used.fetch_or(has_image, Ordering::Relaxed);
        // The framework may have accepted an offer before the master learned of the obstacle. A
        // task whose state was not stored fails here, too.
        let obstacle = condition.obstacle_for(has_image);
        let prepare = move || match obstacle {
            Some(reason) => Err(format!("this host cannot start the task: {reason}")),
            None => {
                guard.admit(LiveTask::of(&task_key, &task))?;
                let (agent, engine) = (agent.as_ref(), condition.engine());
                prepare::prepare(&task_key, &task, group.as_ref(), agent, &paths, &defaults, engine)
            }
        };
        self.watch(key, ConnectMode::Launch(Box::new(prepare)));
    }

    pub(super) fn weigh_new_container(&self, key: &TaskKey, event: &ExecutorEvent) {
        let (Some(task), ExecutorEvent::Running(running)) = (self.core.task(key), event) else {
            return;
        };
        let docker = task.info().container.iter().flat_map(|container| &container.docker);
        let mut parameters = docker.flat_map(|docker| &docker.parameters);
        let has_own_weight = parameters.any(|it| ["cpu-shares", "c"].contains(&it.key.as_str()));
        let is_new = task.running.as_ref().is_none_or(|earlier| earlier.pid != running.pid);
        if task.has_image() && is_new && !has_own_weight {
            let cpus = launcher::amount(&task.info().resources, "cpus");
            tokio::spawn(launcher::set_container_weight(running.pid, cpus));
        }
    }

    fn reconnect(&mut self, key: TaskKey, may_be_starting: bool) {
        let (checked, receiver) = oneshot::channel();
        self.executor_checks.push(receiver);
        self.watch(key, ConnectMode::Reconnect { may_be_starting, checked });
    }

    fn watch(&mut self, key: TaskKey, mode: ConnectMode) {
        let context = self.context.clone();
        let requests = ExecutorWatch::begin(key.clone(), &self.store.paths, context, mode);
        self.executor_watches.insert(key, requests);
    }

    fn send_request(&self, key: &TaskKey, request: ExecutorRequest) {
        let Some(requests) = self.executor_watches.get(key) else { return };
        // An executor that has died needs no acknowledgement.
        if requests.try_send(request).is_err() && request != ExecutorRequest::Acknowledge {
            tracing::warn!(
                task = %key,
                "dropped a request to the task's executor, which does not read the earlier ones"
            );
        }
    }

    /// Sends a message to the master. If the queue is full, the message is dropped, and the core sends it again later.
    fn send(&mut self, outgoing: Outgoing) {
        let is_notice = matches!(&outgoing, Outgoing::Report(it) if it.executor.is_some());
        if self.outgoing.try_send(outgoing).is_err() {
            self.has_dropped_notice |= is_notice;
            tracing::debug!(
                "dropped a message, since the master reads too slowly; the agent will send it again"
            );
        }
    }
}
