//! Keeps the [`HostCondition`] up to date.

use super::firewall::Loss;
use super::{HostCondition, disk_space, firewall};
use crate::engine::{self, EngineInfo, SearchResult, SocketState};
use mesoform_nftables::Connection;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// Interval of the checks that take only a few system calls: the disks, and the engine's socket.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Interval between two searches while no engine answers.
const SEARCH_INTERVAL: Duration = Duration::from_secs(2);
/// Interval between two queries of an engine that answers.
const QUERY_INTERVAL: Duration = Duration::from_secs(10);
/// Interval between two checks of the engine's firewall rules.
const FIREWALL_INTERVAL: Duration = Duration::from_secs(5);

pub struct Monitor {
    pub work_dir: PathBuf,
    /// The sockets at which an engine may listen.
    pub sockets: Vec<PathBuf>,
    pub condition: watch::Sender<HostCondition>,
    /// Whether a container was launched since the last query of the engine.
    pub engine_used: Arc<AtomicBool>,
}

impl Monitor {
    pub async fn run(self, shutdown: CancellationToken) {
        let disks = async {
            loop {
                tokio::time::sleep(CHECK_INTERVAL).await;
                self.check_disks().await;
            }
        };
        tokio::select! {
            () = disks => {}
            () = self.watch_engine() => {}
            () = self.watch_firewall() => {}
            () = self.log_changes() => {}
            () = shutdown.cancelled() => {}
        }
    }

    pub async fn check_disks(&self) {
        let (work_dir, before) = (self.work_dir.clone(), self.condition.borrow().clone());
        let checked = tokio::task::spawn_blocking(move || {
            let was_blocked = before.engine_disk_error.is_some();
            let mut engine_dirs = before.last_engine.iter().flat_map(|engine| &engine.data_dirs);
            (
                disk_space::check_own(&work_dir, before.disk_error.is_some()),
                engine_dirs.find_map(|dir| disk_space::check_other(dir, was_blocked)),
            )
        });
        let Ok(errors) = checked.await else { return };
        self.update(|condition| (condition.disk_error, condition.engine_disk_error) = errors);
    }

    pub async fn check_engine(&self) {
        self.engine_used.store(false, Ordering::Relaxed);
        let result = engine::find(&self.sockets).await;
        self.update(|condition| apply_search(condition, result));
    }

    async fn watch_engine(&self) {
        let mut last_query = Instant::now();
        loop {
            tokio::time::sleep(CHECK_INTERVAL).await;
            let engine = self.condition.borrow().engine().cloned();
            let was_used = self.engine_used.load(Ordering::Relaxed);
            let has_stopped =
                engine.as_ref().is_some_and(|e| SocketState::of(&e.socket) != SocketState::Open);
            if has_stopped || is_query_due(engine.as_ref(), last_query.elapsed(), was_used) {
                self.check_engine().await;
                last_query = Instant::now();
            }
        }
    }

    async fn watch_firewall(&self) {
        let mut checked = None;
        loop {
            let engine = self.condition.borrow().engine().cloned();
            let state = Connection::generation().map(|generation| (generation, engine));
            let was_lost = self.condition.borrow().lost_rules.is_some();
            if was_lost || state.is_none() || state != checked {
                let mut is_lost = self.has_lost_rules().await;
                if is_lost && !was_lost {
                    // The rules are also missing for a moment while Docker restarts or firewalld reloads.
                    tokio::time::sleep(SEARCH_INTERVAL).await;
                    is_lost = self.has_lost_rules().await;
                }
                let loss = if is_lost { Some(Loss::limit().await) } else { None };
                self.update(|condition| condition.lost_rules = loss);
                checked = state;
            }
            tokio::time::sleep(FIREWALL_INTERVAL).await;
        }
    }

    async fn has_lost_rules(&self) -> bool {
        let Some(engine) = self.condition.borrow().engine().cloned() else { return false };
        firewall::has_lost_rules(&engine).await
    }

    async fn log_changes(&self) {
        let (mut condition, mut before) = (self.condition.subscribe(), Vec::new());
        loop {
            let obstacles = condition.borrow_and_update().obstacles();
            for new in obstacles.iter().filter(|obstacle| !before.contains(*obstacle)) {
                tracing::warn!(tasks = ?new.tasks, reason = new.reason, "tasks cannot start");
            }
            if obstacles.is_empty() && !before.is_empty() {
                tracing::info!("all tasks can start again");
            }
            before = obstacles;
            if condition.changed().await.is_err() {
                return;
            }
        }
    }

    fn update(&self, change: impl FnOnce(&mut HostCondition)) {
        self.condition.send_if_modified(|condition| {
            let before = condition.clone();
            change(condition);
            *condition != before
        });
    }
}

/// Podman's service exits after 5 idle seconds, and each query would start it again. So it is only
/// queried if it `was_used` for a launch.
fn is_query_due(engine: Option<&EngineInfo>, since_last: Duration, was_used: bool) -> bool {
    match engine {
        Some(engine) => since_last >= QUERY_INTERVAL && (was_used || !engine.is_podman()),
        None => since_last >= SEARCH_INTERVAL,
    }
}

fn apply_search(condition: &mut HostCondition, result: SearchResult) {
    let last = condition.last_engine.as_ref();
    let name = last.map_or("the container engine", |engine| &engine.kind);
    let stopped = |socket: &PathBuf| {
        format!("{name} has stopped: no process listens on {}", socket.display())
    };
    condition.is_engine_stopped =
        matches!(result, SearchResult::Stopped(_) | SearchResult::NoSocket);
    condition.engine_error = match result {
        SearchResult::Found(engine) => {
            if condition.engine() != Some(&engine) {
                tracing::info!(
                    %engine, socket = %engine.socket.display(),
                    "found a container engine"
                );
            }
            condition.last_engine = Some(engine);
            None
        }
        SearchResult::NoAnswer(socket) => {
            Some(format!("{name} does not answer at {}", socket.display()))
        }
        SearchResult::Stopped(socket) => Some(stopped(&socket)),
        SearchResult::NoSocket => last.map(|engine| stopped(&engine.socket)),
    };
}

#[cfg(test)]
mod tests {
    use super::*;

    fn engine(kind: &str) -> EngineInfo {
        EngineInfo { socket: "/e.sock".into(), kind: kind.into(), ..Default::default() }
    }

    #[test]
    fn only_a_host_that_had_an_engine_misses_it() {
        let mut condition = HostCondition::default();
        let mut error_after = |result| {
            apply_search(&mut condition, result);
            condition.engine_error.clone().unwrap_or_default()
        };
        assert_eq!(error_after(SearchResult::NoSocket), "");
        assert_eq!(
            error_after(SearchResult::Stopped("/e.sock".into())),
            "the container engine has stopped: no process listens on /e.sock"
        );
        assert_eq!(error_after(SearchResult::Found(engine("docker"))), "");
        assert_eq!(
            error_after(SearchResult::NoSocket),
            "docker has stopped: no process listens on /e.sock"
        );
        assert_eq!(
            error_after(SearchResult::NoAnswer("/e.sock".into())),
            "docker does not answer at /e.sock"
        );
    }

    #[test]
    fn an_idle_podman_is_not_queried() {
        let is_due = |kind, was_used| is_query_due(Some(&engine(kind)), QUERY_INTERVAL, was_used);
        assert!(is_due("docker", false) && is_due("podman", true));
        assert!(!is_due("podman", false));
    }
}
