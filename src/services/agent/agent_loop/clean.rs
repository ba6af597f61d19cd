//! Removes the folders of old tasks, unused images, and containers whose executor has died.

use super::{AgentLoop, Event};
use crate::core::Task;
use crate::engine::containers::{self, AgentContainer};
use crate::engine::{Engine, EngineError, EngineInfo, images};
use crate::executor::now_ms;
use crate::{gc, host};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::task::JoinHandle;
use tokio::time::Instant;

/// An engine is idle if no container has run for this time.
const IDLE_AFTER: Duration = Duration::from_secs(5 * 60);
/// Interval of the clean-up of an idle Podman, since each clean-up starts its service.
const IDLE_INTERVAL: Duration = Duration::from_secs(60 * 60);

/// A clean-up of the container engine. With a slow engine, a clean-up can still be running when the
/// next one is due.
#[derive(Default)]
pub struct EngineCleanup {
    task: Option<JoinHandle<()>>,
    started: Option<Instant>,
}

impl EngineCleanup {
    /// Starts `cleanup`, unless the previous one still runs: both would write `images.json`.
    fn start(&mut self, cleanup: impl Future<Output = ()> + Send + 'static) {
        if self.task.as_ref().is_none_or(JoinHandle::is_finished) {
            self.task = Some(tokio::spawn(cleanup));
            self.started = Some(Instant::now());
        }
    }

    fn ran_within(&self, time: Duration) -> bool {
        self.started.is_some_and(|started| started.elapsed() < time)
    }
}

impl AgentLoop {
    /// Starts to remove old task folders. Each removal is reported as an event.
    pub(super) fn start_task_cleanup(&mut self) {
        let ended = self.core.tasks().filter(|(key, task)| {
            // A task whose end cannot be stored keeps its executor, but its files may fill the disk.
            task.is_ended_and_acknowledged()
                && (!self.executor_watches.contains_key(*key) || self.unsaved.has_task(key))
                && !self.removing.contains(*key)
        });
        let ended = ended.map(|(key, task)| gc::EndedTask {
            key: key.clone(),
            ended_ms: task.progress.ended_ms.unwrap_or(task.launch.requested_ms),
        });
        let usage = host::disk_usage(&self.store.paths.work_dir).unwrap_or(0.0);
        for key in gc::tasks_to_remove(ended.collect(), usage, now_ms()) {
            tracing::info!(task = %key, "removing the sandbox of an ended task");
            self.removing.insert(key.clone());
            let (store, events) = (self.store.clone(), self.context.events.clone());
            tokio::spawn(async move {
                let task = key.clone();
                let _ = tokio::task::spawn_blocking(move || store.remove(&task)).await;
                let _ = events.send(Event::FolderRemoved(key)).await;
            });
        }
    }

    /// Starts to remove unused images and containers.
    pub(super) fn start_engine_cleanup(&mut self) {
        let Some(info) = self.condition.borrow().engine().cloned() else {
            // Containers may be left from the outage, so clean up as soon as the engine answers.
            self.engine_cleanup.started = None;
            return;
        };
        if info.is_podman()
            && self.is_engine_idle()
            && self.engine_cleanup.ran_within(IDLE_INTERVAL)
        {
            return;
        }
        let (events, labels) =
            (self.context.events.clone(), self.defaults.containers.labels.clone());
        let work_dir = self.store.paths.work_dir.clone();
        self.engine_cleanup.start(async move {
            let cleaned = async {
                let engine = Engine::connect(&info.socket).await?;
                let found = containers::list(&engine, &labels).await?;
                if !found.is_empty() {
                    let _ = events.send(Event::Containers(found)).await;
                }
                images::clean(&engine, &work_dir, max_image_age(&info), now_ms()).await
            };
            if let Err(error) = cleaned.await {
                tracing::warn!(%error, "cannot remove old containers and images; trying again later");
            }
        });
    }

    /// Whether no container has run for a while, and no disk is full.
    fn is_engine_idle(&self) -> bool {
        let is_recent =
            |ended_ms| Duration::from_millis(now_ms().saturating_sub(ended_ms)) < IDLE_AFTER;
        let uses_engine =
            |task: &Task| task.has_image() && task.progress.ended_ms.is_none_or(is_recent);
        self.condition.borrow().obstacles().is_empty()
            && !self.core.tasks().any(|(_, task)| uses_engine(task))
    }

    /// Removes containers of tasks that have ended, if their executors have not done so.
    pub(super) fn remove_stale_containers(&self, found: Vec<AgentContainer>) {
        let running = self.core.tasks().filter(|(_, task)| !task.is_ended());
        let running: BTreeSet<String> = running.map(|(key, _)| key.short_name()).collect();
        let stale: Vec<AgentContainer> =
            found.into_iter().filter(|container| !running.contains(&container.task)).collect();
        let engine = self.condition.borrow().engine().cloned();
        let Some(info) = engine.filter(|_| !stale.is_empty()) else { return };
        tokio::spawn(async move {
            let removed = async {
                let engine = Engine::connect(&info.socket).await?;
                for container in &stale {
                    tracing::info!(
                        task = container.task,
                        "removing a container whose task has ended"
                    );
                    containers::remove(&engine, &container.id).await?;
                }
                Ok::<_, EngineError>(())
            };
            if let Err(error) = removed.await {
                tracing::warn!(%error, "cannot remove the containers of ended tasks; trying again later");
            }
        });
    }
}

/// The fuller their disk, the shorter unused images are kept.
fn max_image_age(info: &EngineInfo) -> Duration {
    let usage = info.data_dirs.first().and_then(|dir| host::disk_usage(dir));
    gc::max_age(usage.unwrap_or(0.0))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};
    use tokio::sync::Semaphore;

    #[tokio::test]
    async fn no_cleanup_starts_while_another_one_runs() {
        let (started, finish_permits) =
            (Arc::new(AtomicUsize::new(0)), Arc::new(Semaphore::new(0)));
        let cleanup = || {
            let (started, finish_permits) = (started.clone(), finish_permits.clone());
            async move {
                started.fetch_add(1, Ordering::Relaxed);
                finish_permits.acquire().await.unwrap().forget();
            }
        };
        let mut engine_cleanup = EngineCleanup::default();
        for expected in [1, 2] {
            engine_cleanup.start(cleanup());
            engine_cleanup.start(cleanup());
            finish_permits.add_permits(1);
            engine_cleanup.task.as_mut().unwrap().await.unwrap();
            assert_eq!(started.load(Ordering::Relaxed), expected);
        }
    }

    #[test]
    fn images_are_kept_for_less_time_if_the_disk_of_the_engine_is_fuller() {
        let max_age = |data_dirs| max_image_age(&EngineInfo { data_dirs, ..Default::default() });
        assert_eq!(max_age(vec![]), gc::max_age(0.0));
        assert!(max_age(vec![env!("CARGO_MANIFEST_DIR").into()]) < max_age(vec![]));
    }
}
