//! What distinguishes apps, pods and runs of jobs. All three are an [`AppDefinition`].

use super::{AppDefinition, Pod};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The origin of a run specification.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum RunKind {
    #[default]
    App,
    /// The specification has the total resources and all ports of the pod's containers.
    Pod(Arc<Pod>),
    /// One attempt to run a job.
    JobRun,
}

/// Whether an instance is launched again after its tasks have ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RestartRule {
    Always,
    Never,
}

impl AppDefinition {
    pub fn is_app(&self) -> bool {
        self.kind == RunKind::App
    }

    pub fn pod(&self) -> Option<&Pod> {
        match &self.kind {
            RunKind::Pod(pod) => Some(pod),
            RunKind::App | RunKind::JobRun => None,
        }
    }

    pub fn restart_rule(&self) -> RestartRule {
        match self.kind {
            RunKind::App | RunKind::Pod(_) => RestartRule::Always,
            RunKind::JobRun => RestartRule::Never,
        }
    }

    /// The containers of a pod. The single task of an app or a job has no name.
    pub fn container_names(&self) -> Vec<String> {
        self.pod().map(Pod::container_names).unwrap_or_default()
    }
}
