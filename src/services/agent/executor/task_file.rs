use crate::container::{CommandVolumes, Container};
use crate::disk::Stored;
use mesoform_fetch::Proxies;
use mesoform_mesos::{CommandUri, HealthCheck};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

/// The program of a task.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Program {
    /// A command line for `/bin/sh -c`.
    Shell(String),
    /// A program from PATH, and its arguments, starting with argv[0].
    Argv { path: String, arguments: Vec<String> },
}

/// `task.json`: the task, written by the agent for the executor.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub struct TaskFile {
    pub format: u32,
    /// The task's id, for log messages.
    pub task: String,
    pub program: Program,
    /// The complete environment of the task.
    pub environment: BTreeMap<String, String>,
    /// The working directory, which also contains `stdout` and `stderr`.
    pub sandbox: PathBuf,
    /// The path of the executor's socket.
    pub socket: PathBuf,
    /// The user of the task; `None`: the task runs as the executor's user.
    pub user: Option<String>,
    /// Time between SIGTERM and SIGKILL when the host stops the executor, or the health checks have failed.
    pub grace_ms: u64,
    /// Maximum size of `stdout` and `stderr` each, before they are rotated.
    pub log_bytes: u64,
    /// Files to fetch into the sandbox before the task starts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub uris: Vec<CommandUri>,
    /// The folder of the cache for fetched files.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fetch_cache: Option<PathBuf>,
    #[serde(default, skip_serializing_if = "Proxies::is_empty")]
    pub proxies: Proxies,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub health_check: Option<HealthCheck>,
    /// A check whose results are only reported.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub check: Option<HealthCheck>,
    /// Volumes of a plain process.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub volumes: Option<CommandVolumes>,
    /// The container of the task, in which `program` runs; `None`: a plain process.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub container: Option<Container>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub network: Option<SharedNetwork>,
}

/// The network of a task group, if it is not the host's.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SharedNetwork {
    /// A process in the network's namespace.
    pub pid: i32,
    pub addresses: Vec<IpAddr>,
}

impl TaskFile {
    /// The format of a task in a group, with external volumes, or with folders that the agent manages.
    pub const FORMAT_WITH_VOLUMES: u32 = 3;

    /// The format version of the file. A task with a container has format 2, so that versions of
    /// mesoform without container support reject the file instead of running the task as a plain
    /// process.
    pub fn format_of(container: Option<&Container>) -> u32 {
        match container {
            Some(container) if container.has_external_volumes() => Self::FORMAT_WITH_VOLUMES,
            Some(_) => 2,
            None => 1,
        }
    }

    /// The files from the cluster's store, with their names.
    pub fn stored_files(&self) -> impl Iterator<Item = (mesoform_oci::Digest, &str)> {
        self.uris.iter().filter_map(|uri| {
            Some((
                mesoform_oci::file_digest(&uri.value)?,
                uri.output_file.as_deref().unwrap_or(&uri.value),
            ))
        })
    }

    /// The path of `task.json` in a task's folder.
    pub fn path(dir: &Path) -> PathBuf {
        dir.join("task.json")
    }
}

impl Stored for TaskFile {
    const FORMAT: u32 = 3;
}

/// Environments and command lines may contain secrets, so `Debug` does not show them.
impl fmt::Debug for TaskFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TaskFile")
            .field("task", &self.task)
            .field("sandbox", &self.sandbox)
            .finish_non_exhaustive()
    }
}
