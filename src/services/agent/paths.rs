use crate::core::TaskKey;
use mesoform_settings::AcceptedQuorum;
use std::path::PathBuf;

/// The absolute paths of the agent's files.
#[derive(Debug, Clone)]
pub struct AgentPaths {
    /// The folder for everything that survives a reboot.
    pub work_dir: PathBuf,
    /// The folder for the sockets of executors.
    pub run_dir: PathBuf,
}

impl AgentPaths {
    pub fn agent_state(&self) -> PathBuf {
        self.work_dir.join("agent.json")
    }

    /// The file in which the operator allows the agent to follow the masters of another quorum (the
    /// key-value store).
    pub fn accepted_quorum(&self) -> PathBuf {
        self.work_dir.join(AcceptedQuorum::FILE)
    }

    /// The folder that contains the folders of all tasks.
    pub fn tasks(&self) -> PathBuf {
        self.work_dir.join("tasks")
    }

    /// The folder that contains the reservations and the folders of all persistent volumes.
    pub fn volumes(&self) -> PathBuf {
        self.work_dir.join("volumes")
    }

    /// The cache for fetched files.
    pub fn fetch_cache(&self) -> PathBuf {
        self.work_dir.join("fetch-cache")
    }

    /// The folder of a task.
    pub fn spare_images(&self) -> PathBuf {
        self.tasks().with_file_name(crate::engine::SPARE_IMAGES)
    }

    pub fn task(&self, key: &TaskKey) -> PathBuf {
        self.tasks().join(key.short_name())
    }

    pub fn sandbox(&self, key: &TaskKey) -> PathBuf {
        self.task(key).join("sandbox")
    }

    /// The socket of a task's executor.
    pub fn socket(&self, key: &TaskKey) -> PathBuf {
        self.run_dir.join(format!("{}.sock", key.short_name()))
    }
}
